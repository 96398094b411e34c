/*
 * libgfs: inodes, links, extended attributes, sessions and locks. See docs/reference/library.md.
 *
 * These calls need a master that has them. An older one gives UNSUPPORTED, and nothing is sent.
 *
 * A file is named by (base, path). With base 0 the path is absolute. Otherwise it is relative to
 * the inode `base`, and "" names that inode itself; STALE_HANDLE: there is no such inode. Symbolic
 * links are followed in all but the last component, unless the call's flags say otherwise.
 *
 * Every struct begins with struct_size, which the caller sets to its sizeof, in outputs too. Other
 * fields default to 0. Every `ret_attr` and every `call` may be NULL.
 */
#ifndef GFS_INODE_H
#define GFS_INODE_H

#include "gfs.h"

#ifdef __cplusplus
extern "C" {
#endif

/* ---- options of a call ---- */

/* The user for whom a mount or gateway acts. Its credential must allow that. */
#define GFS_CALLER_GROUPS_MAX 1024U
struct gfs_caller {
    size_t struct_size;
    uint32_t uid;
    uint32_t gid;
    const uint32_t *groups; /* supplementary */
    size_t group_count;
    /* For the events of an S3 request: "OPERATION REQUEST_ID ADDRESS USER", and optionally a space
     * and the client's User-Agent. May be NULL. */
    const char *origin;
};

enum gfs_call_flags {
    GFS_CALL_FOLLOW = 1,      /* also follow a symbolic link in the last component */
    GFS_CALL_NO_SYMLINKS = 2, /* follow none at all */
    /* For the attributes of the inode `base`, or a link to it: if it is refused, the call is
     * repeated with a file that this client has open for the same caller; for gfs_stat_at, for any
     * caller. */
    GFS_CALL_OPEN_FILES = 4,
    GFS_CALL_OBJECT_KEY = 8, /* paths are object keys; see gfs_object.h */
    /* For gfs_open_at: the file is private, as one of gfs_open. It shares no cache, cannot be
     * locked, and may become unusable once it is unlinked. Opened only for reading, it takes one
     * request, which also locates its first chunks. */
    GFS_CALL_NO_SESSION = 16,
    /* For gfs_stat_at and gfs_open_at, whatever their result: when the call ends, this client has
     * received the invalidations of names and data for all changes that other clients had
     * completed when it began. It waits only if there are any. An older master ignores it. */
    GFS_CALL_AFTER_INVALIDATIONS = 32,
    /* Overrides the governance retention of a file that the call removes, replaces or renames, or
     * whose retention it sets. It has effect only for administrators and the bucket's owner,
     * and never allows a write to a protected file. */
    GFS_CALL_BYPASS_GOVERNANCE = 256,
};

/* An extended attribute to fetch with a file, in the same request. */
struct gfs_xattr_fetch {
    size_t struct_size;
    const char *name;
    char *value; /* set on success, as by gfs_getxattr_at; NULL: the file has none */
    size_t len_bytes;
};

struct gfs_xattr {
    size_t struct_size;
    const char *name;
    const void *value;
    size_t len_bytes;
};

#define GFS_ASYNC_CALLS_MAX 1024U /* in flight for one struct gfs */

struct gfs_cancel_token; /* ends waits for locks */

struct gfs_call {
    size_t struct_size;
    uint32_t flags;                  /* enum gfs_call_flags */
    const struct gfs_caller *caller; /* NULL: the connection's own user */
    /* An open file of the inode `base`: the call gets the access that the file was opened with,
     * also after it was unlinked. It must stay open until the call ends. */
    struct gfs_file *file;
    /* For gfs_remove_at, gfs_publish, gfs_open_at with CREATE, and `to` of gfs_rename_at: fail with
     * PRECONDITION unless the name refers to this inode and, if if_change is not 0, its change
     * counter has that value. */
    uint64_t if_inode;
    uint64_t if_change;
    struct gfs_cancel_token *cancel; /* for gfs_setlk and gfs_flock; must outlive the call */
    /*
     * Makes the call asynchronous. If it returns GFS_OK, `done` is called exactly once with the
     * result. Otherwise nothing has happened and `done` is not called; BUSY: GFS_ASYNC_CALLS_MAX
     * are in flight. Inputs are copied. Outputs must stay valid until `done`.
     *
     * `done` runs on a worker thread of the library, where gfs_last_error describes `err`. Several
     * run at once, in no order, possibly before the call returns. It may make further calls, but
     * must not wait for a lock or for another `done`, nor call gfs_disconnect, which waits for it.
     *
     * There are up to 64 workers. A call occupies none while it waits for the master's reply about
     * a name or attribute, or for another owner's lock. Sync, close, publish and truncation do.
     * Reads have no asynchronous form, and writes return once they are buffered.
     */
    void (*done)(void *arg, enum gfs_err err);
    void *arg;
    struct gfs_xattr_fetch *fetch; /* for gfs_stat_at, and for gfs_open_at without CREATE */
    /* For gfs_remove_at and gfs_publish: fail with PRECONDITION unless the directory `base` has
     * this extended attribute with this value. A missing attribute counts as empty. */
    const struct gfs_xattr *if_base_xattr;
};

/* ---- attributes ---- */

/* See docs/reference/object-lock.md. */
enum gfs_retention_mode {
    GFS_RETENTION_NONE = 0,
    GFS_RETENTION_GOVERNANCE = 1, /* GFS_CALL_BYPASS_GOVERNANCE overrides it */
    GFS_RETENTION_COMPLIANCE = 2, /* it can only be extended */
};

struct gfs_inode_attr {
    size_t struct_size;
    uint64_t inode;      /* 0: the call made it, but it was removed before the reply was repeated */
    uint64_t change;     /* never 0; differs after every change of the data or attributes */
    uint64_t size_bytes; /* with this client's unsynced writes */
    uint64_t rdev;
    int64_t atime_s; /* since the epoch */
    int64_t mtime_s;
    int64_t ctime_s;
    uint32_t atime_ns;
    uint32_t mtime_ns;
    uint32_t ctime_ns;
    uint32_t mode; /* type and permissions, as st_mode */
    uint32_t nlink;
    uint32_t uid;
    uint32_t gid;
    uint32_t goal;
    uint32_t chunk_size_bytes;
    uint32_t chunk_count;
    uint32_t entry_count; /* as in struct gfs_attr */
    bool has_xattrs;      /* ACLs included */
    /* size_bytes without the holes that gfs_extents shows. This client's unsynced writes count
     * as new data. */
    uint64_t allocated_bytes;
    /* Changes when a named file's mtime is set. With the mtime it shows every write, even if a
     * program restores the mtime afterwards. */
    uint32_t mtime_sets;
    bool is_encrypted;       /* it was made with GFS_OPEN_ENCRYPTED, or under label=encrypted */
    int64_t retain_until_ms; /* since the epoch; it stays after the retention has ended */
    uint8_t retention_mode;  /* enum gfs_retention_mode; of a directory: that of its default */
    bool legal_hold;
    bool is_retained; /* a change or a removal now fails with RETAINED */
    /* Of a directory: whether it has object lock, and the period of its default retention. */
    bool object_lock;
    uint16_t retention_days;
    uint16_t retention_years;
    /* It can still be renamed and given an mtime. Setting its retention ends that. */
    bool retention_in_grace;
};

/* With a base, the whole path may also be ".", for any inode, or "..", for a directory's parent. */
GFS_API enum gfs_err gfs_stat_at(struct gfs *fs, uint64_t base, const char *path,
                                 struct gfs_inode_attr *ret_attr,
                                 const struct gfs_call *call) GFS_MUST_CHECK;

/*
 * gfs_stat and gfs_readdir with these attributes as well. Unlike the other calls here, they follow
 * no links, begin no session and work with an older master, which gives a `change` of 0, one link
 * and whole milliseconds. The mode of a struct gfs_attr has the type of links and special files
 * only.
 */
GFS_API enum gfs_err gfs_stat_inode(struct gfs *fs, const char *path, struct gfs_attr *ret_attr,
                                    struct gfs_inode_attr *ret_inode) GFS_MUST_CHECK;
GFS_API enum gfs_err gfs_readdir_inode(struct gfs_dir *dir, struct gfs_dirent *ret_entry,
                                       struct gfs_inode_attr *ret_inode) GFS_MUST_CHECK;

enum gfs_set_flags {
    GFS_SET_MODE = 1, /* the permission bits; the type is ignored */
    GFS_SET_UID = 2,
    GFS_SET_GID = 4,
    GFS_SET_SIZE = 8, /* as gfs_truncate, in a step of its own before the others */
    GFS_SET_ATIME = 16,
    GFS_SET_MTIME = 32,
    GFS_SET_ATIME_NOW = 64,
    GFS_SET_MTIME_NOW = 128,
    /* retention_mode and retain_until_ms. RETAINED: the present retention forbids that. RANGE: the
     * date is too far away, or the clocks of client and master differ by over 15 minutes. */
    GFS_SET_RETENTION = 256,
    GFS_SET_LEGAL_HOLD = 512,
    /* Turns a directory's object lock on, for good, and sets its default: retention_mode, and
     * retention_days or retention_years. PRECONDITION: it is no bucket with versioning enabled. */
    GFS_SET_OBJECT_LOCK = 1024,
};
/* Sets the fields of `attr` that `which` (enum gfs_set_flags) selects. */
GFS_API enum gfs_err gfs_setattr_at(struct gfs *fs, uint64_t base, const char *path,
                                    const struct gfs_inode_attr *attr, uint32_t which,
                                    struct gfs_inode_attr *ret_attr,
                                    const struct gfs_call *call) GFS_MUST_CHECK;

/* gfs_policy_get of gfs_admin.h. UNSUPPORTED: the master is too old. */
GFS_API enum gfs_err gfs_policy_get_at(struct gfs *fs, uint64_t base, const char *path,
                                       struct gfs_policy **ret_policy,
                                       const struct gfs_call *call) GFS_MUST_CHECK;

enum gfs_xattr_flags {
    GFS_XATTR_CREATE = 1,  /* EXISTS if it is there */
    GFS_XATTR_REPLACE = 2, /* NO_ATTR if it is not */
};
/* *ret_value is followed by a NUL, which is not counted. Free it with gfs_free. */
GFS_API enum gfs_err gfs_getxattr_at(struct gfs *fs, uint64_t base, const char *path,
                                     const char *name, char **ret_value, size_t *ret_len_bytes,
                                     const struct gfs_call *call) GFS_MUST_CHECK;
/* The names, each followed by a NUL, as in listxattr(2). Free *ret_names with gfs_free. */
GFS_API enum gfs_err gfs_listxattr_at(struct gfs *fs, uint64_t base, const char *path,
                                      char **ret_names, size_t *ret_len_bytes,
                                      const struct gfs_call *call) GFS_MUST_CHECK;
GFS_API enum gfs_err gfs_setxattr_at(struct gfs *fs, uint64_t base, const char *path,
                                     const char *name, const void *value, size_t len_bytes,
                                     uint32_t flags, const struct gfs_call *call) GFS_MUST_CHECK;
GFS_API enum gfs_err gfs_removexattr_at(struct gfs *fs, uint64_t base, const char *path,
                                        const char *name,
                                        const struct gfs_call *call) GFS_MUST_CHECK;

/* ---- directories and names ---- */

struct gfs_listing; /* a page of directory entries; free it with gfs_free */

/*
 * Up to `limit` entries (0: as many as the master sends) in byte order of their names, beginning
 * after the name `after` (NULL or "": with the first). That name need not exist any more, so a
 * listing resumes correctly while the directory changes. There are no entries "." and "..".
 */
GFS_API enum gfs_err gfs_list_at(struct gfs *fs, uint64_t base, const char *path, const char *after,
                                 uint32_t limit, struct gfs_listing **ret_listing,
                                 const struct gfs_call *call) GFS_MUST_CHECK;
GFS_API size_t gfs_listing_count(const struct gfs_listing *listing);
/* Whether more entries follow this page. */
GFS_API bool gfs_listing_more(const struct gfs_listing *listing);
/* The name of an entry, valid as long as the listing; NULL: there is no such index. */
GFS_API const char *gfs_listing_entry(const struct gfs_listing *listing, size_t index,
                                      struct gfs_inode_attr *ret_attr);

/* Modes are exact here: 0 is no permission at all, and no umask applies. */
#define GFS_MKDIR_PARENTS 1U /* make missing parents; an existing directory is no error */
GFS_API enum gfs_err gfs_mkdir_at(struct gfs *fs, uint64_t base, const char *path, uint32_t mode,
                                  uint32_t flags, struct gfs_inode_attr *ret_attr,
                                  const struct gfs_call *call) GFS_MUST_CHECK;
/* An empty file, FIFO, socket or device node, by the type in `mode`. */
GFS_API enum gfs_err gfs_mknod_at(struct gfs *fs, uint64_t base, const char *path, uint32_t mode,
                                  uint64_t rdev, struct gfs_inode_attr *ret_attr,
                                  const struct gfs_call *call) GFS_MUST_CHECK;
GFS_API enum gfs_err gfs_symlink_at(struct gfs *fs, uint64_t base, const char *path,
                                    const char *target, struct gfs_inode_attr *ret_attr,
                                    const struct gfs_call *call) GFS_MUST_CHECK;
/* Also of a link that was made with GFS_MODE_LINK. Free *ret_target with gfs_free. */
GFS_API enum gfs_err gfs_readlink_at(struct gfs *fs, uint64_t base, const char *path,
                                     char **ret_target, const struct gfs_call *call) GFS_MUST_CHECK;
/* A hard link: `to` becomes another name of the file `from`. */
GFS_API enum gfs_err gfs_link_at(struct gfs *fs, uint64_t from_base, const char *from,
                                 uint64_t to_base, const char *to, struct gfs_inode_attr *ret_attr,
                                 const struct gfs_call *call) GFS_MUST_CHECK;

/* gfs_trash_open and gfs_undelete for a caller, which may be NULL. */
GFS_API enum gfs_err gfs_trash_open_as(struct gfs *fs, const struct gfs_caller *caller,
                                       const char *path,
                                       struct gfs_trash **ret_trash) GFS_MUST_CHECK;
GFS_API enum gfs_err gfs_undelete_as(struct gfs *fs, const struct gfs_caller *caller,
                                     const char *path, const char *to,
                                     bool recursive) GFS_MUST_CHECK;

enum gfs_remove_flags {
    GFS_REMOVE_DIR = 1,  /* an empty directory, as rmdir; otherwise as unlink */
    GFS_REMOVE_NOW = 2,  /* bypass the trash */
    GFS_REMOVE_TREE = 4, /* a file, or a directory with all below it, in one step */
};
GFS_API enum gfs_err gfs_remove_at(struct gfs *fs, uint64_t base, const char *path, uint32_t flags,
                                   const struct gfs_call *call) GFS_MUST_CHECK;

enum gfs_rename_flags {
    GFS_RENAME_NO_REPLACE = 1, /* EXISTS if `to` is there */
    GFS_RENAME_EXCHANGE = 2,   /* swap two existing names */
    GFS_RENAME_WHITEOUT = 4,   /* leave a character device 0:0 at `from`, for overlayfs */
};
GFS_API enum gfs_err gfs_rename_at(struct gfs *fs, uint64_t from_base, const char *from,
                                   uint64_t to_base, const char *to, uint32_t flags,
                                   const struct gfs_call *call) GFS_MUST_CHECK;

/* ---- open files ---- */

/* How a new file is made. NULL: with the mode of gfs_open, and the defaults. */
struct gfs_new_file {
    size_t struct_size;
    uint32_t mode; /* exact; with ATOMIC, GFS_MODE_LINK may be added */
    uint32_t goal; /* this and the next two: as in struct gfs_create_options */
    uint32_t chunk_size_bytes;
    uint64_t expected_bytes;
    bool parents;     /* with ATOMIC: missing directories are made when it is published */
    bool first_chunk; /* it will be written from its start: the first lease comes with the file */
    /* With ATOMIC, which implies first_chunk: it stays empty, or shares chunks. Quotas do not limit
     * its writes until it is published. */
    bool no_first_chunk;
};

/*
 * Opens a file for the calls of gfs.h; `flags` are those of gfs_open. Permissions are checked now,
 * and the file stays usable after it is unlinked. All files of one inode that are opened this way
 * share cached locations, read-ahead and unsynced writes. The cache is dropped at each open, when a
 * lock is taken, and when the master reports a change. After a failed write, unless a quota refused
 * it, every write and sync of those files fails until they are reopened.
 *
 * The file belongs to the client's session, which begins with the first such file. Once the session
 * has expired, every call on the file fails with SESSION_EXPIRED; close it and open it again. An
 * ATOMIC file is private, needs no session and cannot be locked.
 */
GFS_API enum gfs_err gfs_open_at(struct gfs *fs, uint64_t base, const char *path, int flags,
                                 const struct gfs_new_file *new_file, struct gfs_file **ret_file,
                                 struct gfs_inode_attr *ret_attr,
                                 const struct gfs_call *call) GFS_MUST_CHECK;
/*
 * The same for a new file without a name in the directory `path`, as with O_TMPFILE. `flags` must
 * include WRITE, and none of CREATE, EXCLUSIVE and ATOMIC. gfs_link_at with call->file gives it a
 * name; otherwise it is freed when it is closed or its session ends.
 */
GFS_API enum gfs_err gfs_tmpfile_at(struct gfs *fs, uint64_t base, const char *path, int flags,
                                    const struct gfs_new_file *new_file, struct gfs_file **ret_file,
                                    struct gfs_inode_attr *ret_attr,
                                    const struct gfs_call *call) GFS_MUST_CHECK;
GFS_API uint64_t gfs_file_inode(const struct gfs_file *file);
/* For callers that cache data. If only this client's syncs have changed the open file since it had
 * the counter `change`, returns the counter after the last of them; otherwise `change`. It asks
 * nobody, so another client may have changed the file after that sync. */
GFS_API uint64_t gfs_change_after_syncs(const struct gfs_file *file, uint64_t change);
/* gfs_sync and gfs_close with a `call`, for their asynchronous form. */
GFS_API enum gfs_err gfs_fsync(struct gfs_file *file, const struct gfs_call *call) GFS_MUST_CHECK;
GFS_API enum gfs_err gfs_fclose(struct gfs_file *file, const struct gfs_call *call) GFS_MUST_CHECK;

/* Syncs, then makes the file at least so long. Unlike gfs_ftruncate, it never removes what another
 * client has just written. It reserves no space. */
GFS_API enum gfs_err gfs_extend(struct gfs_file *file, uint64_t size_bytes) GFS_MUST_CHECK;

/* Syncs, then makes the range read as zeros, durably; the size stays. A chunk is freed if all its
 * data is in the range, and other data there is overwritten. After a failure, any part may be done.
 * As with gfs_ftruncate, unsynced writes through gfs_open in a freed chunk are lost. While another
 * session has the file open, only chunks that lie wholly in the range are freed. */
GFS_API enum gfs_err gfs_punch_hole(struct gfs_file *file, uint64_t offset,
                                    uint64_t len_bytes) GFS_MUST_CHECK;

/* Limits the unacknowledged data of all files together; 0, the default: only that of each file is
 * limited. Beyond it, each file still gets one request of request_bytes. */
GFS_API void gfs_set_write_memory(struct gfs *fs, uint64_t max_bytes);

/* Whether this client encodes the file's new chunks itself, as it does for an ATOMIC file under a
 * policy with a code and a code_after_s of 0. */
GFS_API bool gfs_writes_stripes(const struct gfs_file *file);
/* Allows the same for a file with a name. The caller promises to write the range in order, and that
 * until it syncs nobody else reads or writes the chunks that begin in the range. Call it once,
 * before the first write to a file that is open with GFS_CALL_NO_SESSION; otherwise INVAL. */
GFS_API enum gfs_err gfs_claim_range(struct gfs_file *file, uint64_t offset,
                                     uint64_t len_bytes) GFS_MUST_CHECK;

#define GFS_SHARE_CHUNKS_MAX 256U /* in one call */
/*
 * Syncs both files, then copies a range to the same offset of `to` by sharing its chunks, as a
 * snapshot does. *ret_len_bytes: how much of its beginning was shared, which is whole chunks, or
 * all up to the end of `from`; 0 if no chunk begins at the offset. INVAL: `to` has a chunk in the
 * range, or differs in chunk size, goal or label, or `from` is unlinked. The user who opened `to`
 * needs permission to read `from`.
 */
GFS_API enum gfs_err gfs_share_chunks(struct gfs_file *from, struct gfs_file *to, uint64_t offset,
                                      uint64_t len_bytes, uint64_t *ret_len_bytes) GFS_MUST_CHECK;

struct gfs_publish_options {
    size_t struct_size;
    const struct gfs_inode_attr *attr; /* with `which`, as in gfs_setattr_at, but not the size */
    uint32_t which;
    const struct gfs_xattr *xattrs;
    size_t xattr_count;
    /* Makes it a symbolic link. Write the target as its contents too, for older clients. */
    const char *target;
    bool no_replace; /* EXISTS if the name is taken, as if it had been opened with EXCLUSIVE */
    bool keeps_file; /* after EXISTS or PRECONDITION the file stays open, for another try */
    /* If the file is named by an object key: a non-empty directory that is deleted in the same
     * step, as by TREE and NOW. Quotas count it as gone. NOT_FOUND: it does not exist. */
    uint64_t removed_base;
    const char *removed_path; /* NULL: none */
};
/*
 * gfs_close of an ATOMIC file from gfs_open_at: it gets its name, data and attributes in one step,
 * or not at all. The condition is that of `call`, or else that of gfs_open_at. `options` may be
 * NULL. The file is freed whatever the result, unless an asynchronous call is not accepted or
 * keeps_file applies.
 */
GFS_API enum gfs_err gfs_publish(struct gfs_file *file, const struct gfs_publish_options *options,
                                 struct gfs_inode_attr *ret_attr,
                                 const struct gfs_call *call) GFS_MUST_CHECK;

/* ---- advisory locks, on files from gfs_open_at ---- */

enum gfs_lock_type {
    GFS_LOCK_NONE = 0, /* unlock */
    GFS_LOCK_SHARED = 1,
    GFS_LOCK_EXCLUSIVE = 2,
};

struct gfs_lock {
    size_t struct_size;
    enum gfs_lock_type type;
    bool flock; /* of the whole file; as in Linux, it never conflicts with a byte range */
    uint64_t start;
    uint64_t len_bytes; /* 0: however long the file becomes */
    /* Locks of one owner replace each other. 0: this struct gfs_file. An owner's locks on the inode
     * end when a file that it has locked through is closed. */
    uint64_t owner;
    uint32_t pid;     /* for display; 0: this process */
    uint64_t session; /* set by gfs_getlk */
};

/* A flock of this owner conflicts only with that of the same owner in another session. Mounts hold
 * it while they append. */
#define GFS_LOCK_OWNER_APPEND UINT64_MAX
/* Likewise. While a session holds it on a file that it has open for writing, other clients wait to
 * open or truncate the file. Mounts with async_close hold it from a close to the end of its sync.
 */
#define GFS_LOCK_OWNER_CLOSE (UINT64_MAX - 1)

#define GFS_WAIT_FOREVER UINT32_MAX
/*
 * Takes, changes or releases a lock, waiting at most wait_ms for others. WOULD_BLOCK: it is still
 * held by another owner. CANCELLED: see gfs_cancel. Taking a lock drops what is cached of the file.
 * Releasing or weakening one syncs the file first; if that fails, its error is returned and the
 * lock is released all the same.
 */
GFS_API enum gfs_err gfs_setlk(struct gfs_file *file, const struct gfs_lock *lock, uint32_t wait_ms,
                               const struct gfs_call *call) GFS_MUST_CHECK;
/* gfs_setlk of a flock that the file itself owns. */
GFS_API enum gfs_err gfs_flock(struct gfs_file *file, enum gfs_lock_type type, uint32_t wait_ms,
                               const struct gfs_call *call) GFS_MUST_CHECK;
/* A lock that conflicts with `lock`; its type is NONE if there is none. */
GFS_API enum gfs_err gfs_getlk(struct gfs_file *file, const struct gfs_lock *lock,
                               struct gfs_lock *ret_conflict,
                               const struct gfs_call *call) GFS_MUST_CHECK;

/* The library fills it in. It is valid during the callback. */
struct gfs_lock_info {
    size_t struct_size;
    const struct gfs_lock *lock;
    uint64_t inode;
    const char *path; /* "": the file is unlinked */
    const char *user; /* of the session; "": the cluster has no credentials */
    bool waiting;     /* the lock is requested, not held */
};
typedef void gfs_lock_info_fn(void *arg, const struct gfs_lock_info *info);
/* For administrators: calls `each` on this thread for the locks of all clients, file by file, with
 * the waiters in order of arrival. A long listing is not a snapshot. */
GFS_API enum gfs_err gfs_list_locks(struct gfs *fs, gfs_lock_info_fn *each,
                                    void *arg) GFS_MUST_CHECK;

GFS_API enum gfs_err gfs_cancel_new(struct gfs *fs,
                                    struct gfs_cancel_token **ret_cancel) GFS_MUST_CHECK;
/* Ends the present and future waits that use `cancel`, and returns at once. Such a call fails with
 * CANCELLED, or succeeds if the lock was granted first. Any thread, but not a signal handler. */
GFS_API void gfs_cancel(struct gfs_cancel_token *cancel);
GFS_API void gfs_cancel_free(struct gfs_cancel_token *cancel);

/* The format of the cluster's metadata. It never decreases, and masters of releases that predate it
 * cannot read the metadata. */
GFS_API enum gfs_err gfs_metadata_format(struct gfs *fs, uint32_t *ret_format) GFS_MUST_CHECK;

/* ---- the session ---- */

/* What may have changed. The library fills it in. */
struct gfs_invalidation {
    size_t struct_size;
    uint64_t inode;   /* its attributes; 0: everything that was ever cached */
    const char *name; /* also this entry of the directory; NULL: none */
    bool data;        /* also its contents, or all its entries */
    bool no_xattrs;   /* it had no extended attributes when this was sent; false: not known */
};
/*
 * From now on, `invalidate` is called when something changes that a call of this header has
 * returned. That needs a session, which those calls begin. It runs on a thread of its own, one call
 * at a time, and may block and make calls other than gfs_disconnect. It can overtake the result
 * that it is about, so do not cache a result whose inode was invalidated while the call ran.
 * EXISTS: there is a callback already.
 *
 * Everything is invalidated after a failover, after the session ends, and when the callback is
 * 16,384 invalidations behind. For close-to-open consistency, see GFS_CALL_AFTER_INVALIDATIONS.
 */
GFS_API enum gfs_err gfs_watch(struct gfs *fs,
                               void (*invalidate)(void *arg, const struct gfs_invalidation *what),
                               void *arg) GFS_MUST_CHECK;
/* What `gfsctl sessions` shows for sessions that begin later; cut at 255 bytes. */
GFS_API void gfs_set_session_name(struct gfs *fs, const char *name);
/* The current session; 0: there is none. */
GFS_API uint64_t gfs_session_id(struct gfs *fs);

/* ---- the sessions of all clients, for administrators ---- */

/* The library fills it in. It is valid during the callback. */
struct gfs_session_info {
    size_t struct_size;
    uint64_t id;
    const char *user;
    const char *addr; /* from which it was opened */
    const char *name;
    const char *state; /* "active", "reclaiming" or "expiring" */
    int64_t opened_ms; /* since the epoch */
    uint64_t silent_ms;
    uint32_t pid;
    uint32_t open_files;
    uint32_t locks;
};
/* Calls `each` for every session, in the order of their ids, on the caller's thread. */
GFS_API enum gfs_err gfs_sessions(struct gfs *fs,
                                  void (*each)(void *arg, const struct gfs_session_info *session),
                                  void *arg) GFS_MUST_CHECK;
/* Ends a session as if it had expired. Its locks pass on a little later, once its writes are
 * fenced. NOT_FOUND: there is no such session. */
GFS_API enum gfs_err gfs_evict(struct gfs *fs, uint64_t session) GFS_MUST_CHECK;

#ifdef __cplusplus
}
#endif

#endif
