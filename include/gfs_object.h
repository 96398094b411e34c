/*
 * libgfs: files as objects with keys, for gateways. See docs/reference/library.md.
 *
 * With GFS_CALL_OBJECT_KEY, the path in a call of gfs_inode.h is a key below the directory `base`.
 * A key is any non-empty string: the master maps it to names that a directory can hold. "" still
 * names the inode `base` itself. A call that adds a key makes its directories, and one that removes
 * a key prunes them. A master without object keys gives UNSUPPORTED. See
 * docs/reference/object-keys.md.
 */
#ifndef GFS_OBJECT_H
#define GFS_OBJECT_H

#include "gfs_inode.h"

#ifdef __cplusplus
extern "C" {
#endif

#define GFS_OBJECT_KEY_MAX_BYTES 2200U
/* A name in `base` that no key maps to and no listing of objects shows. */
#define GFS_OBJECT_PRIVATE_DIR ".s3"
/*
 * An object of at most this size that is opened by its key, and only for reading, is opened as with
 * GFS_CALL_NO_SESSION. A larger one belongs to the session, so it outlives its key.
 */
#define GFS_OBJECT_SMALL_BYTES (1U << 20)

struct gfs_object_query {
    size_t struct_size;
    const char *prefix;    /* NULL: "" */
    const char *delimiter; /* keys that have it after the prefix are rolled up; NULL: none */
    /* Only keys and common prefixes that sort after this one; NULL: all. */
    const char *after;
    uint32_t limit;    /* 0: 1,000 */
    const char *xattr; /* fetch this attribute of each file too; NULL: none */
};

/* The library fills it in. It is valid during the callback. */
struct gfs_object_entry {
    size_t struct_size;
    const char *key;
    const struct gfs_inode_attr *attr; /* NULL: the key is a common prefix */
    const void *xattr;                 /* NULL: the file has none, or the caller may not read it */
    size_t xattr_bytes;
};
typedef void gfs_object_fn(void *arg, const struct gfs_object_entry *entry);

/*
 * Calls `each` on this thread for the regular files below `base`, in byte order of their whole
 * keys, until the limit is reached or none is left. *ret_more is exact: whether another entry
 * follows. Directories that the caller may not list are left out. After an error, `each` may have
 * been called for the first entries. In an asynchronous call it runs on a worker thread.
 */
GFS_API enum gfs_err gfs_list_objects(struct gfs *fs, uint64_t base,
                                      const struct gfs_object_query *query, gfs_object_fn *each,
                                      void *arg, bool *ret_more,
                                      const struct gfs_call *call) GFS_MUST_CHECK;

/* ---- versions: docs/internals/versions.md ---- */

/* `bucket` is a directory with the attribute system.s3.versioning and the directory .s3/versions;
 * otherwise these calls give INVAL. A master that does not keep versions gives UNSUPPORTED. The
 * other calls keep no version when they are given a key. */

struct gfs_version {
    size_t struct_size;
    uint64_t stamp;  /* greater is newer */
    uint64_t serial; /* odd: a delete marker. 0 or 1: the null version, which any stamp names */
    bool is_current; /* set by gfs_version_stat: it is the file at the key */
};

/* gfs_publish of a file that was opened by its key in `bucket`. In the same step, the file that had
 * the key becomes an earlier version. */
GFS_API enum gfs_err gfs_version_publish(struct gfs_file *file,
                                         const struct gfs_publish_options *options,
                                         struct gfs_version *ret_version,
                                         const struct gfs_call *call) GFS_MUST_CHECK;
/* A NULL `wanted` means the current version, or else the newest other one. It takes call->fetch. */
GFS_API enum gfs_err gfs_version_stat(struct gfs *fs, uint64_t bucket, const char *key,
                                      const struct gfs_version *wanted,
                                      struct gfs_version *ret_version,
                                      struct gfs_inode_attr *ret_attr,
                                      const struct gfs_call *call) GFS_MUST_CHECK;
/* Removes a version, and makes the next one current if it was the newest. With a NULL `wanted` it
 * adds a delete marker instead. call->if_inode is about the file that gfs_version_stat finds. */
GFS_API enum gfs_err gfs_version_remove(struct gfs *fs, uint64_t bucket, const char *key,
                                        const struct gfs_version *wanted,
                                        struct gfs_version *ret_version,
                                        const struct gfs_call *call) GFS_MUST_CHECK;

/* ---- access keys: docs/reference/s3-keys.md ---- */

#define GFS_ACCESS_KEY_CHARS    20U
#define GFS_ACCESS_KEY_ALPHABET "ABCDEFGHIJKLMNOPQRSTUVWXYZ234567"
#define GFS_SECRET_KEY_CHARS    40U
#define GFS_ACCESS_KEY_GIDS_MAX 32U

struct gfs_access_key {
    size_t struct_size;
    char access_key[GFS_ACCESS_KEY_CHARS + 1];
    char secret_key[GFS_SECRET_KEY_CHARS + 1]; /* "" in listings */
    char user[65];
    bool is_usable; /* false: it was made before the cluster got its present credentials */
    uint32_t uid;
    uint32_t gid_count;
    uint32_t gids[GFS_ACCESS_KEY_GIDS_MAX]; /* the primary group first */
    int64_t created_ms;
    char directory[256]; /* with credentials, the key is for gateways whose root is inside */
};

/* These three are for administrators. A NULL directory is /buckets. */
GFS_API enum gfs_err gfs_access_key_add(struct gfs *fs, const char *user, uint32_t uid,
                                        const uint32_t *gids, size_t gid_count,
                                        const char *directory,
                                        struct gfs_access_key *ret_key) GFS_MUST_CHECK;
/* Removes that key, or else all keys of that user. NOT_FOUND: there is none. */
GFS_API enum gfs_err gfs_access_key_remove(struct gfs *fs,
                                           const char *access_key_or_user) GFS_MUST_CHECK;
GFS_API enum gfs_err gfs_access_keys(struct gfs *fs,
                                     void (*each)(void *arg, const struct gfs_access_key *key),
                                     void *arg) GFS_MUST_CHECK;
/* For a gateway: a key with its secret. NOT_FOUND: there is no such usable key. ACCESS: the
 * credential may not act for the key's user, or cannot reach all of its directory. */
GFS_API enum gfs_err gfs_access_key_get(struct gfs *fs, const char *access_key,
                                        struct gfs_access_key *ret_key) GFS_MUST_CHECK;

/*
 * The calls below also know imported keys and keys with a scope. gfs_access_key_get does not return
 * those, and gfs_access_keys cuts long ids short.
 */
#define GFS_S3_ACCESS_KEY_MAX_BYTES 128U
#define GFS_S3_SECRET_KEY_MAX_BYTES 256U
#define GFS_S3_BUCKET_MAX_BYTES     255U
#define GFS_S3_PREFIX_MAX_BYTES     1024U
#define GFS_S3_POLICY_MAX_BYTES     10240U
#define GFS_S3_SESSION_KEY_BYTES    32U
/* Begins the ids of temporary credentials, which have GFS_ACCESS_KEY_CHARS characters. */
#define GFS_S3_TEMPORARY_PREFIX "GFST"

enum gfs_s3_access { GFS_S3_READ_WRITE = 0, GFS_S3_READ_ONLY = 1, GFS_S3_WRITE_ONLY = 2 };

struct gfs_s3_key {
    size_t struct_size;
    char access_key[GFS_S3_ACCESS_KEY_MAX_BYTES + 1];
    char secret_key[GFS_S3_SECRET_KEY_MAX_BYTES + 1]; /* "" in listings */
    char user[65];
    uint32_t uid;
    uint32_t gid_count;
    uint32_t gids[GFS_ACCESS_KEY_GIDS_MAX];
    char directory[256];
    bool is_admin; /* it may manage keys through a gateway, and has no scope */

    /* The scope: either these three or a policy. */
    char bucket[GFS_S3_BUCKET_MAX_BYTES + 1]; /* "": all */
    char prefix[GFS_S3_PREFIX_MAX_BYTES + 1];
    uint32_t access; /* enum gfs_s3_access */
    char *policy;    /* an IAM policy document; NULL: none */

    /* Set by the master. */
    int64_t created_ms;
    bool is_usable;
    bool is_imported;
    bool has_session_key; /* from gfs_s3_key_get, unless the master is older */
    uint8_t session_key[GFS_S3_SESSION_KEY_BYTES];

    /* Since 0.5.0, and set by the caller. */
    int64_t expires_ms; /* 0: never */
    char label[65];     /* what the key is for */
};

/* Erases a key that a call has returned, and frees its policy. */
GFS_API void gfs_s3_key_release(struct gfs_s3_key *key);

/* Replaces a key of that id. If the secret is the same, its temporary credentials stay valid. */
#define GFS_S3_KEY_REPLACE 1U

/*
 * These three are for administrators, with a NULL admin_key. A gateway passes the id of the admin
 * key that has signed its request. It then reaches only keys that its credential may fetch, inside
 * the admin key's directory.
 *
 * gfs_s3_key_add makes up an empty access_key or secret_key; an imported secret is not returned.
 * With an admin_key and no gids, the ids are those of the user's other keys.
 */
GFS_API enum gfs_err gfs_s3_key_add(struct gfs *fs, const char *admin_key,
                                    const struct gfs_s3_key *key, unsigned flags,
                                    struct gfs_s3_key *ret_key) GFS_MUST_CHECK;
GFS_API enum gfs_err gfs_s3_key_remove(struct gfs *fs, const char *admin_key,
                                       const char *access_key) GFS_MUST_CHECK;
/* In order of their ids, beginning behind `after` (NULL: with the first), until `each` returns
 * false. The key is valid during the callback. */
GFS_API enum gfs_err gfs_s3_keys(struct gfs *fs, const char *admin_key, const char *after,
                                 bool (*each)(void *arg, const struct gfs_s3_key *key),
                                 void *arg) GFS_MUST_CHECK;
/* As gfs_policy_set with `force`, but only for quotas, and below the admin key's directory. */
GFS_API enum gfs_err gfs_s3_quota_set(struct gfs *fs, const char *admin_key, const char *path,
                                      const struct gfs_policy_change *changes,
                                      size_t count) GFS_MUST_CHECK;
/* As gfs_access_key_get. The caller must enforce the key's scope. */
GFS_API enum gfs_err gfs_s3_key_get(struct gfs *fs, const char *access_key,
                                    struct gfs_s3_key *ret_key) GFS_MUST_CHECK;

#ifdef __cplusplus
}
#endif

#endif
