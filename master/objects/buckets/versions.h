/*
 * versions: the versions of objects in buckets that keep them. Part of buckets.h. Layer 5,
 * pure. docs/internals/versions.md has the rules.
 *
 *   bucket/KEY                        the current version, a plain file
 *   bucket/.s3/versions/KEY+ID        the archive: older versions, and delete markers
 *
 * Invariants: the bytes of a file in the archive never change. A current version enters it under
 * the id that it had, and that id is newer than all others of its key.
 */
#ifndef MASTER_NAMESPACE_VERSIONS_H
#define MASTER_NAMESPACE_VERSIONS_H

#include "common/objects/objects.h"
#include "master/fs/tree/tree.h"

/* A key in a bucket. The pointers are valid for one turn of the loop. */
struct ns_object {
    struct inode *bucket;
    struct inode *archive; /* NULL: the bucket keeps no versions */
    bool is_suspended;
    char key[GFS_OBJECT_KEY_MAX_BYTES + 1];
};

struct ns_version {
    struct inode *file; /* NULL: there is no such version */
    struct version_id id;
    bool is_current;
};

/* One of the names of an object, resolved. It must not be moved. */
struct ns_version_name {
    struct ns_resolved at;
    uint8_t path[NS_KEY_PATH_MAX_BYTES];
};

/* NOT_DIR, BAD_PATH, NAME_TOO_LONG: the key leaves no room for a version id. */
enum gfs_err ns_object_init(const struct namespace *ns, struct inode *bucket, struct ns_bytes key,
                            struct ns_object *ret_object) GFS_MUST_CHECK;
/* Whether the version is older than the last suspension of versioning. */
bool ns_predates_suspension(const struct namespace *ns, const struct inode *bucket,
                            struct version_id id);
/* The bucket with an archive whose objects may be in this directory; NULL: there is none. */
struct inode *ns_versioned_bucket(const struct namespace *ns, const struct inode *dir);
/* A bucket above the file that has versioning, but has lost its archive; NULL: there is none. */
struct inode *ns_bucket_without_archive(const struct namespace *ns, const struct inode *file);
/* Whether the directory is an archive, or is inside one. */
bool ns_is_in_archive(const struct namespace *ns, const struct inode *dir);
/* Whether ns_next_version finds any. */
bool ns_is_version(const struct namespace *ns, struct inode *file);
/* Iterates over the names of a file that are versions in such buckets. *inout_at starts at 0. */
bool ns_next_version(const struct namespace *ns, struct inode *file, uint32_t *inout_at,
                     struct ns_object *ret_object, struct ns_version *ret_version);
/* The same for one name. */
bool ns_version_at(const struct namespace *ns, const struct ns_resolved *at,
                   struct ns_object *ret_object, struct ns_version *ret_version);
/* Gives ret_object the prefix of the keys below a directory in such a bucket. False: it has none.
 */
bool ns_prefix_of(const struct namespace *ns, const struct inode *dir,
                  struct ns_object *ret_object);
/* Whether a file at this path would take the id of a locked version. A directory tree is not
 * searched, and is assumed to if the bucket has any. REQUIRES: ns_resolved_has_name. */
bool ns_would_hide_locked(const struct namespace *ns, const struct ns_resolved *at, bool is_tree);
/* Whether the user may add or remove this name, if it is in an archive or leads to one. A version
 * needs the permissions of its key's directories, and a tree the bucket's owner. REQUIRES:
 * ns_resolved_has_name. */
bool ns_may_change_archive(const struct namespace *ns, const struct ns_user *user,
                           const struct ns_resolved *at, bool is_tree);
/* Whether the file has an archived name, and no other. */
bool ns_is_archived(const struct namespace *ns, const struct inode *file);

/* A NULL id means the current version. */
void ns_version_resolve(const struct namespace *ns, const struct ns_object *object,
                        const struct version_id *id, struct ns_version_name *ret_name);
struct ns_version ns_version_current(const struct namespace *ns, const struct ns_object *object);
/* The newest in the archive; unless `before` is NULL, among those that are older than that. */
enum gfs_err ns_version_archived(const struct namespace *ns, const struct ns_object *object,
                                 const struct version_id *before,
                                 struct ns_version *ret_version) GFS_MUST_CHECK;
/* Of two files with the id, a locked one is preferred, and then the archived one. For the null
 * version it may look at all versions of the key. */
enum gfs_err ns_version_find(const struct namespace *ns, const struct ns_object *object,
                             struct version_id wanted,
                             struct ns_version *ret_version) GFS_MUST_CHECK;
/* The same in the archive alone. */
enum gfs_err ns_version_find_archived(const struct namespace *ns, const struct ns_object *object,
                                      struct version_id wanted,
                                      struct ns_version *ret_version) GFS_MUST_CHECK;
/* For a version made now, which is to be newer than `newest`. */
uint64_t ns_version_stamp(const struct ns_version *newest, int64_t now_ms);

/* Whether the contents of the file, or of the files below the directory, are kept as versions when
 * they lose their names. */
bool ns_keeps_versions(const struct namespace *ns, struct inode *inode);
/* Call after a fence has moved the mtime of a file that may be a version. */
void ns_version_keep_id(struct namespace *ns, struct inode *file,
                        const struct object_identity *before, int64_t now_ms,
                        struct changes *changes);

#endif
