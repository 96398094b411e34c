/*
 * object_record: an object's metadata as extended attributes (docs/internals/disk-format-s3.md).
 * Pure.
 *
 * Whoever may write a file can set these attributes, so their contents are checked like any input.
 * A record that cannot be parsed counts as none. `record` is NULL if the file has none.
 */
#ifndef S3_OBJECT_RECORD_H
#define S3_OBJECT_RECORD_H

#include "object_meta.h"

#define OBJECT_PARTS_XATTR "user.s3.parts"

/* The value of the attribute for a file with the mtime and size of `attr`. */
struct gfs_xattr object_record_pack(struct arena *arena, const struct object_meta *meta,
                                    const struct gfs_inode_attr *attr, struct version_id id);
/* The same record with other tags. */
struct gfs_xattr object_record_retag(struct arena *arena, const void *record, size_t len_bytes,
                                     const struct fields *tags);
/* REQUIRES: meta->parts is set, in ascending order. */
struct gfs_xattr object_record_pack_parts(struct arena *arena, const struct object_meta *meta);
/* Sets inout_meta->parts. False: the table does not fit that object. */
bool object_record_unpack_parts(struct arena *arena, const void *table, size_t len_bytes,
                                uint64_t size_bytes, struct object_meta *inout_meta);

/* A file that was written or changed by other means gets an ETag and a version from `attr`. The
 * strings of ret_meta are in the arena. ret_id may be NULL. */
void object_record_unpack(struct arena *arena, const struct gfs_inode_attr *attr,
                          const void *record, size_t len_bytes, struct object_meta *ret_meta,
                          struct version_id *ret_id);
/* Only the ETag, the version, and the size that clients see: less than the file's with SSE-C. */
struct object_identity object_record_identity(const struct gfs_inode_attr *attr, const void *record,
                                              size_t len_bytes);
/* The ETag of a listed file. */
void object_etag(const struct gfs_inode_attr *attr, const void *record, size_t len_bytes,
                 char ret_etag[OBJECT_ETAG_BYTES]);

/* To keep it with a multipart upload. The results live as long as the request. */
void object_meta_pack(struct request *request, const struct object_meta *meta,
                      const void **ret_data, size_t *ret_len_bytes);
bool object_meta_unpack(struct request *request, const void *data, size_t len_bytes,
                        struct object_meta *ret_meta);

#endif
