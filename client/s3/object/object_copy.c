/* CopyObject. The copy shares the source's chunks unless their policies or
 * encryption differ, or SSE-C is used. */
#include <stdlib.h>
#include <string.h>
#include <sys/param.h>

#include "client/s3/bucket/s3_bucket.h"
#include "client/s3/request/s3_request.h"
#include "download.h"
#include "object_access.h"
#include "object_crypt.h"
#include "overwrite.h"

static enum s3_err read_directive(struct request *request, const char *name, bool *ret_replaces)
{
    const char *value = request_header(request, name);
    *ret_replaces = value != NULL && strcmp(value, "REPLACE") == 0;
    return value == NULL || *ret_replaces || strcmp(value, "COPY") == 0
               ? S3_OK
               : request_fail(request, S3_ERR_INVALID_ARGUMENT, "%s is COPY or REPLACE.", name);
}

/* *ret_type: the checksum that has to be computed; NONE: that of the source stays. */
static enum s3_err read_algorithm(struct request *request, const struct object_meta *source,
                                  enum checksum_type *ret_type)
{
    const char *name = request_header(request, "x-amz-checksum-algorithm");
    enum checksum_type type = name != NULL ? checksum_named(name) : CHECKSUM_NONE;
    if (name != NULL && type == CHECKSUM_NONE) {
        return request_fail(request, checksum_refusal(name), "%s is not a supported checksum.",
                            name);
    }
    *ret_type = type == source->checksum.type && !source->is_composite ? CHECKSUM_NONE : type;
    return S3_OK;
}

/* Conditions on the request's tags were waived until now. */
static enum s3_err check_copied_tags(struct request *request, const struct object *source)
{
    request->copied_tags = &source->meta.tags;
    enum s3_err err = access_check_key(request, IAM_PUT_OBJECT, request->key, NULL);
    if (err != S3_OK || source->meta.tags.count == 0) {
        return err;
    }
    err = object_access_also(request, source, IAM_GET_OBJECT_TAGGING);
    if (err == S3_ERR_ACCESS_DENIED) {
        return request_fail(request, err, "Copying the source's tags needs s3:GetObjectTagging.");
    }
    return err == S3_OK ? access_check_upload(request, IAM_PUT_OBJECT_TAGGING) : err;
}

static enum s3_err make_meta(struct request *request, const struct object *source,
                             struct object_meta *ret_meta)
{
    struct object_meta *given = request_alloc(request, sizeof(*given));
    bool replaces_headers = false;
    bool replaces_tags = false;
    enum s3_err err = read_directive(request, "x-amz-metadata-directive", &replaces_headers);
    if (err == S3_OK) {
        err = read_directive(request, "x-amz-tagging-directive", &replaces_tags);
    }
    if (err == S3_OK && !replaces_tags) {
        err = check_copied_tags(request, source);
    }
    if (err == S3_OK) {
        err = object_meta_from_fields(request, &request->headers, given);
    }
    if (err != S3_OK) {
        return err;
    }
    bool is_itself = source->bucket->inode == request->bucket->inode && source->version == NULL &&
                     strcmp(source->key, request->key) == 0;
    bool is_encrypted =
        given->sse.on_disks || given->sse.by_customer || source->meta.sse.by_customer;
    if (is_itself && !replaces_headers && !replaces_tags && !is_encrypted &&
        request_header(request, "x-amz-storage-class") == NULL &&
        request_header(request, "x-amz-checksum-algorithm") == NULL) {
        return request_fail(
            request, S3_ERR_INVALID_REQUEST,
            "A copy of an object onto itself must change its metadata or encryption.");
    }
    *ret_meta = source->meta;
    ret_meta->upload_id[0] = '\0';
    ret_meta->acl = given->acl;
    ret_meta->sse = given->sse;
    ret_meta->lock = given->lock;
    if (replaces_headers) {
        ret_meta->headers = given->headers;
    }
    if (replaces_tags) {
        ret_meta->tags = given->tags;
    }
    return file_acl_for_copy(request, source->bucket, &source->attr, &ret_meta->acl);
}

/* *ret_bytes: how much of the beginning is shared. */
static enum s3_err share(struct request *request, const struct object *source, struct gfs_file *to,
                         uint64_t *ret_bytes)
{
    uint64_t offset = 0;
    uint64_t shared_bytes = 1;
    enum gfs_err err = GFS_OK;
    while (err == GFS_OK && shared_bytes > 0 && offset < source->attr.size_bytes) {
        shared_bytes = 0;
        err = gfs_share_chunks(source->file, to, offset, source->attr.size_bytes - offset,
                               &shared_bytes);
        offset += shared_bytes;
    }
    *ret_bytes = offset;
    /* STALE_HANDLE: the source has been replaced, but its data may still be readable. ACCESS: it
     * was opened for another user than the copy. */
    return err == GFS_ERR_INVAL || err == GFS_ERR_STALE_HANDLE || err == GFS_ERR_ACCESS
               ? S3_OK
               : request_gfs(request, err, S3_ERR_NO_SUCH_KEY);
}

struct copy {
    struct request *request;
    struct gfs_file *to;
    struct hasher *hasher; /* NULL: only what is not shared is read */
    uint64_t shared_bytes;
    uint64_t offset;
};

static enum s3_err copy_block(void *arg, const uint8_t *data, size_t len_bytes)
{
    struct copy *copy = arg;
    if (copy->hasher != NULL) {
        hasher_update(copy->hasher, data, len_bytes);
    }
    enum gfs_err err = copy->offset + len_bytes > copy->shared_bytes
                           ? gfs_pwrite(copy->to, copy->offset, data, len_bytes)
                           : GFS_OK;
    copy->offset += len_bytes;
    return request_gfs(copy->request, err, S3_ERR_INTERNAL_ERROR);
}

static enum s3_err fill(struct request *request, const struct object *source, struct gfs_file *to,
                        enum checksum_type computed, struct object_meta *inout_meta)
{
    struct hasher *hasher = computed != CHECKSUM_NONE ? hasher_new(computed) : NULL;
    if (computed != CHECKSUM_NONE && hasher == NULL) {
        return S3_ERR_SLOW_DOWN;
    }
    struct copy copy = {.request = request, .to = to, .hasher = hasher};
    enum s3_err err = share(request, source, to, &copy.shared_bytes);
    copy.offset = hasher != NULL ? 0 : MIN(copy.shared_bytes, source->attr.size_bytes);
    const struct range rest = {.offset = copy.offset,
                               .len_bytes = source->attr.size_bytes - copy.offset};
    err = err == S3_OK ? download_into(request, source, rest, copy_block, &copy) : err;
    if (hasher != NULL) {
        hasher_finish(hasher, &inout_meta->checksum);
        hasher_free(hasher);
        inout_meta->is_composite = false;
    }
    return err == S3_OK ? overwrite_check(request, source) : err;
}

static enum s3_err share_object(struct request *request, const struct object *source,
                                enum checksum_type computed, struct object_meta *inout_meta,
                                struct object_writer **ret_writer)
{
    enum s3_err err = object_create(request, source->attr.size_bytes, source->attr.chunk_size_bytes,
                                    &inout_meta->sse, ret_writer);
    return err == S3_OK ? fill(request, source, object_file(*ret_writer), computed, inout_meta)
                        : err;
}

/* With SSE-C on either side, the copy is stored as if its plain text had come in one PUT. */
static enum s3_err rewrite_object(struct request *request, const struct object *source,
                                  enum checksum_type computed, struct object_meta *inout_meta,
                                  struct object_writer **ret_writer)
{
    const struct range all = {.len_bytes = source->attr.size_bytes};
    if (all.len_bytes > OBJECT_PUT_MAX_BYTES) {
        return request_fail(request, S3_ERR_INVALID_REQUEST,
                            "With SSE-C, a source of more than 5 GiB needs UploadPartCopy.");
    }
    struct checksum md5;
    inout_meta->checksum.type = computed != CHECKSUM_NONE ? computed : inout_meta->checksum.type;
    inout_meta->is_composite = false;
    inout_meta->part_count = 0;
    enum s3_err err = object_create(request, all.len_bytes, 0, &inout_meta->sse, ret_writer);
    if (err == S3_OK) {
        err = download_digested(request, source, all, object_append, *ret_writer, &md5,
                                &inout_meta->checksum);
    }
    if (err == S3_OK) {
        hex_encode(md5.bytes, CHECKSUM_MD5_BYTES, inout_meta->etag);
    }
    return err;
}

static enum s3_err copy_object(struct request *request)
{
    struct object *source = NULL;
    struct object_meta *meta = request_alloc(request, sizeof(*meta));
    enum checksum_type computed = CHECKSUM_NONE;
    enum s3_err err = object_open_copy_source(request, &source);
    err = err == S3_OK ? object_unlock(request, SSE_COPY_FROM, source) : err;
    err = err == S3_OK ? object_load_parts(request, source) : err;
    err = err == S3_OK ? make_meta(request, source, meta) : err;
    err = err == S3_OK ? read_algorithm(request, meta, &computed) : err;
    if (err != S3_OK) {
        return err;
    }
    request_keep_alive(request);
    struct object_writer *writer = NULL;
    err = source->meta.sse.by_customer || meta->sse.by_customer
              ? rewrite_object(request, source, computed, meta, &writer)
              : share_object(request, source, computed, meta, &writer);
    err = err == S3_OK ? object_limit_mode(writer, object_copy_limit(request, source)) : err;
    err = err == S3_OK ? object_commit(writer, meta) : err;
    if (err == S3_OK) {
        FILE *out = response_xml(request, "CopyObjectResult");
        xml_date(out, "LastModified", object_attr(writer)->mtime_s * 1000);
        xml_text(out, "ETag", request_printf(request, "\"%s\"", meta->etag));
        object_meta_write_checksum(request, meta, out);
    }
    return err;
}

OPERATION_DEFINE(copy_object, copy_object, 0);
