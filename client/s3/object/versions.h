/*
 * versions: the versions of one key (docs/disk-format-s3.md, decision 87).
 *
 * The current version is the plain file. The others, and all delete markers, are in the bucket's
 * archive. There are no locks: each step is one conditional request to the master, and an operation
 * that loses a race looks again. A version gets its name in the archive before it loses its plain
 * name, so no crash loses it, and it may have both names for a while.
 */
#ifndef S3_VERSIONS_H
#define S3_VERSIONS_H

#include "client/s3/bucket/s3_bucket.h"
#include "object_record.h"

struct version {
    bool exists;
    bool is_current; /* it is the plain file */
    struct version_id id;
    struct gfs_inode_attr attr;
    char etag[OBJECT_ETAG_BYTES]; /* "" for a delete marker */
};

struct versions {
    struct request *request;
    const struct bucket *bucket;
    const char *key;
    uint64_t archive; /* its inode; 0: the bucket has none */
    uint32_t races;
};

/* The request's call, for paths that are keys. */
struct gfs_call versions_call(const struct request *request);
/* The same for replacing or removing a current version. PRECONDITION also means that the bucket
 * now keeps more versions than `bucket` says. */
struct gfs_call versions_change_call(const struct request *request, const struct bucket *bucket);
/* The archive is looked up if the bucket has ever been versioned, and made too if `to_write`. */
enum s3_err versions_init(struct versions *versions, struct request *request,
                          const struct bucket *bucket, const char *key,
                          bool to_write) GFS_MUST_CHECK;

/* ---- looking: a version that is not there is no error ---- */

enum gfs_err versions_current(const struct versions *versions,
                              struct version *ret_version) GFS_MUST_CHECK;
/* The current version, and the newest other one. */
enum gfs_err versions_newest(const struct versions *versions, struct version *ret_current,
                             struct version *ret_other) GFS_MUST_CHECK;
enum gfs_err versions_find(const struct versions *versions, struct version_id wanted,
                           struct version *ret_version) GFS_MUST_CHECK;

/* ---- changing: PRECONDITION means that another request came between ---- */

/* An id that is newer than both, by the bucket's versioning. A delete marker has no `now_ns`. */
struct version_id versions_next_id(const struct versions *versions, const struct version *current,
                                   const struct version *other, uint64_t now_ns);
/* Before the current version is replaced or removed: links it into the archive, unless the bucket
 * does not keep it. Updates its change counter. */
enum gfs_err versions_preserve(const struct versions *versions,
                               struct version *inout_current) GFS_MUST_CHECK;
/* Removes this one name. */
enum gfs_err versions_unlink(const struct versions *versions,
                             const struct version *version) GFS_MUST_CHECK;
/* Makes an archived version current in one step, in place of `current`, which need not exist. */
enum gfs_err versions_promote(const struct versions *versions, const struct version *version,
                              const struct version *current) GFS_MUST_CHECK;
enum gfs_err versions_add_marker(const struct versions *versions,
                                 struct version_id id) GFS_MUST_CHECK;
/* After PRECONDITION: pauses, reloads the bucket's versioning, and tells whether to try again. */
bool versions_retry(struct versions *versions);

/* ---- ending a change; these retry by themselves ---- */

/* After this version was added: removes the null version that it replaces, and archives a current
 * version that a concurrent request has left older than another. */
enum gfs_err versions_added(struct versions *versions, struct version_id id) GFS_MUST_CHECK;
/* After this version was removed: makes the next one current if it has become the newest. */
enum gfs_err versions_removed(struct versions *versions, struct version_id id,
                              bool was_current) GFS_MUST_CHECK;
/* The outcome of an operation. */
enum s3_err versions_result(const struct versions *versions, enum gfs_err err) GFS_MUST_CHECK;

#endif
