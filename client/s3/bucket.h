/*
 * bucket: a directory below the root, and its configuration, which is kept in extended attributes.
 * Buckets are cached for a second, so a change made through another gateway can take that long.
 */
#ifndef S3_BUCKET_H
#define S3_BUCKET_H

#include "request.h"

enum bucket_versioning { BUCKET_UNVERSIONED, BUCKET_VERSIONED, BUCKET_SUSPENDED };

struct bucket {
    const char *name;
    uint64_t inode;
    uint32_t uid;
    uint32_t gid;
    uint32_t file_mode; /* for new objects */
    enum bucket_versioning versioning;
    bool is_public_read;
    bool is_public_write;
    bool has_cors;
    bool has_lifecycle;
};

struct bucket_cache *bucket_cache_new(void); /* NULL: out of memory */
void bucket_cache_free(struct bucket_cache *cache);

/* As the request's principal. The result lives as long as the request. NO_SUCH_BUCKET. */
enum s3_err bucket_find(struct request *request, const char *name,
                        const struct bucket **ret_bucket) GFS_MUST_CHECK;
/* ACCESS_DENIED if the request is anonymous and the bucket is not public for an operation with
 * these flags. Signed requests are left to the master. */
enum s3_err bucket_admit(struct request *request, const struct bucket *bucket,
                         uint32_t operation_flags) GFS_MUST_CHECK;

enum bucket_area { BUCKET_VERSIONS, BUCKET_UPLOADS };

/* The inode of a hidden directory of the bucket, as a base for keys. Unless `create` is set, it is
 * 0 if the directory does not exist. */
enum s3_err bucket_area(struct request *request, const struct bucket *bucket, enum bucket_area area,
                        bool create, uint64_t *ret_inode) GFS_MUST_CHECK;

enum bucket_document { BUCKET_CORS, BUCKET_LIFECYCLE, BUCKET_TAGGING };

/* *ret_root is NULL if there is no such document. */
enum s3_err bucket_get_document(struct request *request, const struct bucket *bucket,
                                enum bucket_document which,
                                const struct xml_element **ret_root) GFS_MUST_CHECK;
/* Only the bucket's owner may. A NULL root removes the document. */
enum s3_err bucket_put_document(struct request *request, const struct bucket *bucket,
                                enum bucket_document which,
                                const struct xml_element *root) GFS_MUST_CHECK;

/* <Owner> or the like, with the ID and DisplayName of that user. */
void bucket_write_owner(struct request *request, FILE *out, const char *element, uint32_t uid);

#endif
