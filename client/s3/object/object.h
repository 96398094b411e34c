/*
 * object: a file and its metadata. Every kind of upload creates a private file, fills it and
 * commits it, so an object appears whole or not at all.
 */
#ifndef S3_OBJECT_H
#define S3_OBJECT_H

#include "client/s3/bucket/s3_bucket.h"
#include "object_record.h"

#define OBJECT_PUT_MAX_BYTES (5ULL << 30)

/* ---- object_write.c: at request->key ---- */

struct object_writer; /* dropped when the request ends, unless it was committed */

/* size_bytes may be REQUEST_NO_LENGTH. chunk_size_bytes: that of a file whose chunks it will share;
 * 0: there is none. Its goal is always that of its directory. sse: of the meta that is committed.
 */
enum s3_err object_create(struct request *request, uint64_t size_bytes, uint32_t chunk_size_bytes,
                          const struct sse *sse, struct object_writer **ret_writer) GFS_MUST_CHECK;
/* A request_sink_fn that appends, up to OBJECT_PUT_MAX_BYTES. */
enum s3_err object_append(void *writer, const uint8_t *data, size_t len_bytes) GFS_MUST_CHECK;
struct gfs_file *object_file(struct object_writer *writer);
/* The mode of new objects, without permissions for those who cannot search its directories. */
uint32_t object_mode_below(struct request *request, const char *key);
/* The permissions that a copy of this object may have, so that no further user can read it. */
uint32_t object_copy_limit(struct request *request, const struct object *source);
/* Takes the other permissions away from the new object. */
enum s3_err object_limit_mode(struct object_writer *writer, uint32_t limit) GFS_MUST_CHECK;
/* The commit deletes this directory in the same step, and needs no quota for what that frees. If it
 * is missing, the commit fails with NO_SUCH_BUCKET. The path is borrowed. */
void object_remove_on_commit(struct object_writer *writer, uint64_t base, const char *path);
/* Publishes the object durably, under the request's If-Match and If-None-Match, and keeps the
 * previous version if the bucket says so. Adds its version and encryption to the response. An empty
 * ETag is replaced by one that is no MD5. */
enum s3_err object_commit(struct object_writer *writer,
                          struct object_meta *inout_meta) GFS_MUST_CHECK;
/* Of the committed file. */
const struct gfs_inode_attr *object_attr(const struct object_writer *writer);

/* ---- object_read.c ---- */

struct object {
    const struct bucket *bucket;
    const char *key;
    const char *version;             /* that the client named, or NULL */
    struct gfs_file *file;           /* closed when the request ends; NULL after object_stat */
    const struct gfs_caller *caller; /* who has found it */
    struct gfs_inode_attr attr;
    struct object_meta meta;
    const void *record; /* NULL: the file has none */
    size_t record_bytes;
    /* Of an SSE-C object, from object_unlock: the same file as it is stored. */
    const struct object *ciphertext;
    struct sse_layout layout;
};

/* A version of request->key; NULL: the current one. Both need permission to read the file, and
 * authorize request->action if that depends on the object. If it is a delete marker, the response
 * gets headers that say so. */
enum s3_err object_stat(struct request *request, const char *version,
                        struct object **ret_object) GFS_MUST_CHECK;
enum s3_err object_open(struct request *request, const char *version,
                        struct object **ret_object) GFS_MUST_CHECK;
/* For new tags or a new ACL. Of a current version with an archived copy it returns the file at the
 * key, from which the master updates the copy. */
enum s3_err object_stat_to_change(struct request *request,
                                  struct object **ret_object) GFS_MUST_CHECK;
/* Opens what x-amz-copy-source names, and checks the x-amz-copy-source-if-* headers. Adds
 * x-amz-copy-source-version-id to the response. */
enum s3_err object_open_copy_source(struct request *request,
                                    struct object **ret_object) GFS_MUST_CHECK;
/* Sets object->meta.parts. Without a table that fits, it sets part_count to 0. */
enum s3_err object_load_parts(struct request *request, struct object *object) GFS_MUST_CHECK;
/* Adds the version to the response under this name, if its bucket has ever been versioned. */
void object_send_version(struct request *request, const struct object *object, const char *header);
/* SHORT: the file ends earlier. */
enum gfs_err object_read_exactly(struct gfs_file *file, uint64_t offset, uint8_t *buf,
                                 size_t len_bytes) GFS_MUST_CHECK;

/* ---- object_delete.c ---- */

/* As DeleteObject in request->bucket. A NULL version means the key. It spares a file that
 * no longer has the inode and change counter of `seen`: PRECONDITION_FAILED. */
enum s3_err object_delete(struct request *request, const char *key, const char *version,
                          const struct gfs_inode_attr *seen) GFS_MUST_CHECK;

#endif
