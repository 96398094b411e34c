/*
 * versions: the versions of one key (docs/internals/disk-format-s3.md). The master keeps them, so
 * each change is one request. A bucket that has never been versioned needs none of those requests.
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
    uint64_t size_bytes;          /* as clients see it */
    char etag[OBJECT_ETAG_BYTES]; /* "" for a delete marker */
};

struct versions {
    struct request *request;
    const struct bucket *bucket;
    const char *key;
    uint64_t archive; /* its inode; 0: the bucket has none */
    uint32_t tries;
};

/* The request's call, for paths that are keys. */
struct gfs_call versions_call(const struct request *request);
/* The same for a change that keeps no version. PRECONDITION also means that the bucket is versioned
 * by now. */
struct gfs_call versions_plain_call(const struct request *request);
/* Zeros for NULL. */
struct gfs_version versions_id_for_call(const struct version_id *id);
/* The archive is looked up if the bucket has ever been versioned, and made too if `to_write`. */
enum s3_err versions_init(struct versions *versions, struct request *request,
                          const struct bucket *bucket, const char *key,
                          bool to_write) GFS_MUST_CHECK;

/* A version that is not there is no error for these two. */
enum gfs_err versions_current(const struct versions *versions,
                              struct version *ret_version) GFS_MUST_CHECK;
/* A NULL id means the current version, or else the newest other one. */
enum gfs_err versions_find(const struct versions *versions, const struct version_id *wanted,
                           struct version *ret_version) GFS_MUST_CHECK;

/* After PRECONDITION: reloads the bucket's versioning, and tells whether to try again. */
bool versions_retry(struct versions *versions);
/* The outcome of an operation. */
enum s3_err versions_result(const struct versions *versions, enum gfs_err err) GFS_MUST_CHECK;

#endif
