/* object_meta: what an object has besides its bytes, and how a request supplies it. */
#ifndef S3_OBJECT_META_H
#define S3_OBJECT_META_H

#include "client/s3/base/s3_base.h"
#include "client/s3/crypt/s3_crypt.h"
#include "client/s3/request/s3_request.h"
#include "common/objects/objects.h"
#include "object_lock.h"

#define OBJECT_VERSION_BYTES 40
#define OBJECT_HEADERS_MAX   100U /* a response needs room for its own too */

struct object_part {
    uint64_t size_bytes;
    uint32_t number;
    struct checksum checksum;
};

struct object_meta {
    char etag[OBJECT_ETAG_BYTES];       /* without quotes */
    char version[OBJECT_VERSION_BYTES]; /* "": the null version */
    char upload_id[33];                 /* of the multipart upload that made it; "": none */
    struct fields headers;              /* content-type, x-amz-meta-* and the like */
    struct fields tags;                 /* sorted by key */
    const struct s3_acl *acl;           /* for object_commit; NULL: the default */
    struct sse sse;
    struct object_lock lock; /* of an upload; that of an object is in its attributes */
    struct checksum checksum;
    bool is_composite;               /* the checksum is of the parts' checksums */
    uint32_t part_count;             /* 0: it was not a multipart upload */
    const struct object_part *parts; /* for object_commit, and from object_load_parts */
};

/* Refuses headers or fields that ask for what is not supported, such as appending. */
enum s3_err object_refuse_unsupported(struct request *request,
                                      const struct fields *fields) GFS_MUST_CHECK;
/* The same, and takes the headers, metadata, encryption, ACL and tags, also a form's `tagging`. */
enum s3_err object_meta_from_fields(struct request *request, const struct fields *fields,
                                    struct object_meta *ret_meta) GFS_MUST_CHECK;
/* Whether a header of this name, in lower case, is kept with an object. */
bool object_meta_keeps(const char *name);
/* Spells the name of such a header as MinIO does: X-Amz-Meta-Name, but content-type. */
void object_meta_capitalize(char *inout_name);
/* False: its bytes were written by other means, or are a copy of such a file. */
bool object_meta_is_upload(const struct object_meta *meta);
/* The time from which lifecycle rules count the age of a current version. */
int64_t object_meta_since_ms(const struct object_meta *meta, const struct gfs_inode_attr *attr);
/* As S3 shows it: base64, and the number of parts if it is composite. */
const char *object_meta_checksum(struct request *request, const struct object_meta *meta);
const char *object_meta_checksum_scope(const struct object_meta *meta); /* its ChecksumType */
/* Adds the headers of the checksum and its type to the response, if there is one. */
void object_meta_send_checksum(struct request *request, const struct object_meta *meta);
/* The same as XML elements. */
void object_meta_write_checksum(struct request *request, const struct object_meta *meta, FILE *out);

#endif
