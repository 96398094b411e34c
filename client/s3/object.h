/*
 * object: a file and its metadata. Every kind of upload creates a private file, fills it and
 * commits it, so an object appears whole or not at all.
 */
#ifndef S3_OBJECT_H
#define S3_OBJECT_H

#include "bucket.h"
#include "checksum.h"

#define OBJECT_ETAG_BYTES    48
#define OBJECT_VERSION_BYTES 40
#define OBJECT_PARTS_MAX     10000U
#define OBJECT_PUT_MAX_BYTES (5ULL << 30)

struct object_part {
    uint32_t number;
    uint64_t size_bytes;
    struct checksum checksum;
};

struct object_meta {
    char etag[OBJECT_ETAG_BYTES];       /* without quotes */
    char version[OBJECT_VERSION_BYTES]; /* "": the null version */
    struct fields headers;              /* content-type, x-amz-meta-* and the like */
    struct fields tags;
    struct checksum checksum;
    bool is_composite;               /* the checksum is of the parts' checksums */
    uint32_t part_count;             /* 0: it was not a multipart upload */
    const struct object_part *parts; /* only for object_commit */
};

/* Takes the headers, metadata and tags from a request's headers or a form's fields. Refuses those
 * that ask for what is not supported, such as encryption or object lock. */
enum s3_err object_meta_from_fields(struct request *request, const struct fields *fields,
                                    struct object_meta *ret_meta) GFS_MUST_CHECK;
/* To keep it with a multipart upload. The results live as long as the request. */
void object_meta_pack(struct request *request, const struct object_meta *meta,
                      const void **ret_data, size_t *ret_len_bytes);
bool object_meta_unpack(struct request *request, const void *data, size_t len_bytes,
                        struct object_meta *ret_meta);

/* ---- writing, into request->bucket ---- */

struct object_writer; /* dropped when the request ends, unless it was committed */

/* size_bytes may be REQUEST_NO_LENGTH. With a `like`, the file can share that file's chunks. */
enum s3_err object_create(struct request *request, const char *key, uint64_t size_bytes,
                          const struct gfs_inode_attr *like,
                          struct object_writer **ret_writer) GFS_MUST_CHECK;
/* A request_sink_fn that appends. */
enum s3_err object_append(void *writer, const uint8_t *data, size_t len_bytes) GFS_MUST_CHECK;
struct gfs_file *object_file(struct object_writer *writer);
/* Publishes the object durably, under the request's If-Match and If-None-Match, and keeps the
 * previous version if the bucket says so. Adds x-amz-version-id to the response. */
enum s3_err object_commit(struct object_writer *writer,
                          struct object_meta *inout_meta) GFS_MUST_CHECK;

/* ---- reading ---- */

struct object {
    struct gfs_file *file; /* closed when the request ends */
    struct gfs_inode_attr attr;
    struct object_meta meta;
};

/* Opens what x-amz-copy-source names, and checks the x-amz-copy-source-if-* headers. */
enum s3_err object_open_copy_source(struct request *request,
                                    struct object **ret_object) GFS_MUST_CHECK;

/* ---- listing and removing ---- */

/* The name of the extended attribute that holds the metadata. */
#define OBJECT_RECORD_XATTR "user.s3.object"
/* The ETag of a listed file. `record` is NULL if the file has none. */
void object_etag(const struct gfs_inode_attr *attr, const void *record, size_t len_bytes,
                 char ret_etag[OBJECT_ETAG_BYTES]);

/* As DeleteObject in request->bucket. A NULL version means the key. A non-zero if_inode spares an
 * object that has been replaced since. */
enum s3_err object_delete(struct request *request, const char *key, const char *version,
                          uint64_t if_inode) GFS_MUST_CHECK;

#endif
