/*
 * download: a range of an open object, read in order. The downloads of a gateway share a limited
 * amount of memory for reading ahead; one that gets none reads on demand.
 */
#ifndef S3_DOWNLOAD_H
#define S3_DOWNLOAD_H

#include "object.h"
#include "range.h"

struct download; /* lives as long as the request */

/* If it reads ahead, it waits for the first data, so that an outage is still an S3 error.
 * REQUIRES: object_unlock has accepted the object. */
enum s3_err download_new(struct request *request, const struct object *object, struct range range,
                         struct download **ret_download) GFS_MUST_CHECK;
/* A response_source_fn. It fails rather than mix the bytes of two versions, but the file may grow.
 */
enum s3_err download_read(void *download, uint64_t offset, uint8_t *buf, size_t len_bytes);
/* Passes the whole range to `sink`, under request_keep_alive. */
enum s3_err download_into(struct request *request, const struct object *object, struct range range,
                          request_sink_fn *sink, void *arg) GFS_MUST_CHECK;
/* The same, and computes its MD5, and a checksum of the given type unless that is NONE. */
enum s3_err download_digested(struct request *request, const struct object *object,
                              struct range range, request_sink_fn *sink, void *arg,
                              struct checksum *ret_md5,
                              struct checksum *inout_checksum) GFS_MUST_CHECK;

#endif
