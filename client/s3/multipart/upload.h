/*
 * upload: a multipart upload in request->bucket, as the cluster stores it
 * (docs/internals/disk-format-s3.md).
 *
 * An upload is an empty file, which is listed under the upload's key and id, and a directory with
 * the staging file and a record for each part. The listed file is made first and removed last, so
 * whatever a crash leaves can be aborted. The upload accepts requests only while its directory
 * exists.
 */
#ifndef S3_UPLOAD_H
#define S3_UPLOAD_H

#include "client/s3/object/s3_object.h"

#define UPLOAD_ID_BYTES       33 /* the time in ms and a random number, in hexadecimal */
#define UPLOAD_PART_MIN_BYTES (5ULL << 20)
#define UPLOAD_STAGING_NAME   "staging"
/* Where data is coded as it is written, the largest chunk size of a staging file. A part is coded
 * in the chunks that it has for itself, and this size divides the part sizes of most clients. */
#define UPLOAD_CODED_CHUNK_BYTES (8U << 20)

struct upload {
    const char *key;
    const char *id;
    uint64_t area; /* the inode of BUCKET_UPLOADS */
    uint64_t dir;
    const char *dir_name;       /* in the area */
    struct gfs_inode_attr attr; /* of the listed file */
    struct object_meta meta;    /* of the checksum, only the type */
};

/* Asks for encrypted disks if the key's directory requires them and the staging area does not.
 * Gives the error of a PUT if that directory would refuse the object. */
enum s3_err upload_inherit_encryption(struct request *request,
                                      struct sse *inout_sse) GFS_MUST_CHECK;
enum s3_err upload_create(struct request *request, const struct object_meta *meta,
                          char ret_id[UPLOAD_ID_BYTES]) GFS_MUST_CHECK;
/* For the files of its parts. They are as closed as its listed file. */
uint32_t upload_file_mode(const struct request *request, const struct gfs_inode_attr *listed);
/* The upload that the request's key and uploadId name. NO_SUCH_UPLOAD. */
enum s3_err upload_find(struct request *request, struct upload **ret_upload) GFS_MUST_CHECK;
/* Sets upload->meta.acl, which names the owner too. */
enum s3_err upload_load_acl(struct request *request, struct upload *upload) GFS_MUST_CHECK;
/* Gives the new object the limit that upload_hide_like has set. */
enum s3_err upload_pass_mode(struct request *request, const struct upload *upload,
                             struct object_writer *writer) GFS_MUST_CHECK;
/* Before a part is copied: as object_copy_limit. Also as file_acl_for_copy, unless the upload was
 * created with an ACL. */
enum s3_err upload_hide_like(struct request *request, struct upload *upload,
                             const struct object *source) GFS_MUST_CHECK;
/* Bypasses the trash. NO_SUCH_UPLOAD: nothing was left of it. */
enum s3_err upload_remove(struct request *request, const char *key, const char *id) GFS_MUST_CHECK;

/* The distance between parts in the staging file, given that the first attempt of a part of this
 * number and size is arriving; 0: it is not known yet. It may wait. REQUIRES: size_bytes > 0. */
enum s3_err upload_part_size(struct request *request, const struct upload *upload, uint32_t number,
                             uint64_t size_bytes, uint64_t *ret_part_bytes) GFS_MUST_CHECK;

/* ---- listing, by key and then by age ---- */

struct upload_entry {
    const char *key;
    const char *id;
    uint32_t uid;
    int64_t initiated_ms; /* by the clock of a gateway */
    int64_t stored_ms;    /* by the master's */
};
typedef void upload_entry_fn(void *arg, const struct upload_entry *entry);

/* A position in that order. A zeroed one is the beginning. */
struct upload_cursor {
    char after[COMPOUND_KEY_BYTES];
};

/* After one upload, or after all of the key if `id` is NULL. REQUIRES: both have legal lengths. */
void upload_cursor_after(const char *key, const char *id, struct upload_cursor *ret_cursor);
/* Moves it past all keys with that prefix, and never back. */
void upload_cursor_skip_prefix(const char *prefix, struct upload_cursor *inout_cursor);
/* Lists at most `limit` uploads, and advances the cursor. The entry is valid during the call. */
enum s3_err upload_list(struct request *request, const char *prefix,
                        struct upload_cursor *inout_cursor, uint32_t limit, upload_entry_fn *each,
                        void *arg, bool *ret_more) GFS_MUST_CHECK;

#endif
