/*
 * part: a part of a multipart upload, as the cluster stores it (docs/internals/disk-format-s3.md).
 *
 * Only the attempt that creates a part's record file may write to the part's range of the staging
 * file. Every other attempt writes a file of its own. The record is set once the data is durable,
 * so the data that a record names never changes.
 */
#ifndef S3_PART_H
#define S3_PART_H

#include "upload.h"

struct part {
    uint32_t number;
    uint64_t size_bytes;
    uint64_t stored_bytes; /* more with SSE-C */
    uint64_t file;         /* names a file of its own; 0: it is in the staging file */
    uint64_t offset;       /* in that file */
    int64_t modified_ms;
    struct checksum md5; /* as its ETag shows it */
    struct checksum checksum;
    bool hides_checksum; /* it has one, but the request lacks the key of SSE-C */
};

struct part_writer; /* dropped when the request ends, unless it was committed */

enum s3_err part_create(struct request *request, const struct upload *upload, uint32_t number,
                        uint64_t size_bytes, struct part_writer **ret_writer) GFS_MUST_CHECK;
/* A request_sink_fn. REQUIRES: the size is not exceeded. */
enum s3_err part_append(void *writer, const uint8_t *data, size_t len_bytes) GFS_MUST_CHECK;
/* Makes this attempt the part, durably, and adds its encryption to the response.
 * REQUIRES: all of its bytes were appended. */
enum s3_err part_commit(struct part_writer *writer, const struct checksum *md5,
                        const struct checksum *checksum, struct part *ret_part) GFS_MUST_CHECK;

/* Opens a `file` of struct part for reading. The caller closes it. ret_attr may be NULL. */
enum gfs_err part_open(struct request *request, const struct upload *upload, uint64_t file,
                       struct gfs_file **ret_file, struct gfs_inode_attr *ret_attr) GFS_MUST_CHECK;

typedef void part_fn(void *arg, const struct part *part);
/* Calls `each` for the first `limit` parts with a number above `after`, in order. */
enum s3_err part_list(struct request *request, const struct upload *upload, uint32_t after,
                      uint32_t limit, part_fn *each, void *arg) GFS_MUST_CHECK;

const char *part_etag(struct request *request, const struct part *part); /* with quotes */
/* The elements ETag and Checksum..., if it has one. */
void part_write_digests(struct request *request, FILE *out, const struct part *part);

#endif
