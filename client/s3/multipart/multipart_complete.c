/*
 * CompleteMultipartUpload. The object shares the chunks of the staging file, and the parts that are
 * not at their final offsets are copied over them. A late writer of the staging file therefore
 * cannot change the object. The master publishes the object and deletes the parts in one step, so a
 * failure leaves the upload as it was, and only one of several concurrent requests publishes. A
 * lock on the staging file only keeps them from copying at the same time.
 */
#include <inttypes.h>
#include <stdlib.h>
#include <string.h>
#include <sys/param.h>

#include "client/s3/base/s3_base.h"
#include "client/s3/request/s3_request.h"
#include "part.h"

#define LOCK_WAIT_MS 1000U /* between looks at the client */

struct listed_part {
    uint32_t number;
    const struct xml_element *element;
    struct checksum md5; /* from its ETag; NONE: that is no MD5 */
    struct part stored;  /* number 0: there is no such part */
    uint64_t offset;     /* in the object's file */
};

struct completion {
    struct request *request;
    struct upload *upload;
    struct listed_part *parts;
    uint32_t count;
    uint64_t size_bytes;
    uint64_t stored_bytes;
    char etag[OBJECT_ETAG_BYTES];
    struct gfs_file *staging;
    struct gfs_file *locked; /* the same, in the gateway's session; NULL: nothing was copied */
    struct gfs_inode_attr staging_attr;
    struct object_writer *writer;
};

/* ---- the list of parts ---- */

static void parse_etag(struct request *request, const char *etag, struct checksum *ret_md5)
{
    size_t len = strlen(etag);
    if (len >= 2 && etag[0] == '"' && etag[len - 1] == '"') {
        etag = arena_copy(&request->arena, etag + 1, len - 2);
    }
    ret_md5->type =
        text_parse_hex(etag, ret_md5->bytes, CHECKSUM_MD5_BYTES) ? CHECKSUM_MD5 : CHECKSUM_NONE;
}

static enum s3_err parse_list(struct completion *self)
{
    struct request *request = self->request;
    const struct xml_element *first = xml_child(request->xml, "Part");
    for (const struct xml_element *element = first; element != NULL; element = xml_next(element)) {
        self->count++;
    }
    if (first == NULL || self->count > OBJECT_PARTS_MAX ||
        strcmp(request->xml->name, "CompleteMultipartUpload") != 0) {
        return request_fail(request, S3_ERR_MALFORMED_XML,
                            "The body must be a CompleteMultipartUpload with 1 to %u parts.",
                            OBJECT_PARTS_MAX);
    }
    self->parts = request_alloc(request, self->count * sizeof(*self->parts));
    struct listed_part *part = self->parts;
    for (const struct xml_element *element = first; element != NULL; element = xml_next(element)) {
        const char *number_text = xml_child_text(element, "PartNumber");
        const char *etag = xml_child_text(element, "ETag");
        uint64_t number = 0;
        if (number_text == NULL || etag == NULL || !text_parse_u64(number_text, &number)) {
            return request_fail(request, S3_ERR_MALFORMED_XML,
                                "A Part needs a PartNumber and an ETag.");
        }
        if (number < 1 || number > OBJECT_PARTS_MAX) {
            return request_fail(request, S3_ERR_INVALID_PART, "Parts are numbered from 1 to %u.",
                                OBJECT_PARTS_MAX);
        }
        if (part > self->parts && number <= part[-1].number) {
            return S3_ERR_INVALID_PART_ORDER;
        }
        *part = (struct listed_part){.number = (uint32_t)number, .element = element};
        parse_etag(request, etag, &part->md5);
        part++;
    }
    return S3_OK;
}

/* The digest of the listed parts' MD5s, or of the stored parts' checksums. */
static enum s3_err digest_of_digests(const struct completion *self, enum checksum_type type,
                                     struct checksum *ret_checksum)
{
    struct hasher *hasher = hasher_new(type);
    if (hasher == NULL) {
        return S3_ERR_SLOW_DOWN;
    }
    for (const struct listed_part *part = self->parts; part < self->parts + self->count; part++) {
        hasher_update(hasher, type == CHECKSUM_MD5 ? part->md5.bytes : part->stored.checksum.bytes,
                      checksum_info(type)->len_bytes);
    }
    hasher_finish(hasher, ret_checksum);
    hasher_free(hasher);
    return S3_OK;
}

static enum s3_err compute_etag(struct completion *self)
{
    struct checksum md5;
    enum s3_err err = digest_of_digests(self, CHECKSUM_MD5, &md5);
    if (err == S3_OK) {
        char hex[TEXT_HEX_BYTES(CHECKSUM_MD5_BYTES)];
        hex_encode(md5.bytes, CHECKSUM_MD5_BYTES, hex);
        snprintf(self->etag, sizeof(self->etag), "%s-%" PRIu32, hex, self->count);
    }
    return err;
}

static int compare_number(const void *number, const void *part)
{
    uint32_t a = *(const uint32_t *)number;
    uint32_t b = ((const struct listed_part *)part)->number;
    return (a > b) - (a < b);
}

static void take_stored(void *arg, const struct part *stored)
{
    const struct completion *self = arg;
    struct listed_part *part =
        bsearch(&stored->number, self->parts, self->count, sizeof(*part), compare_number);
    if (part != NULL) {
        part->stored = *stored;
    }
}

static bool checksums_match(const struct listed_part *part)
{
    for (enum checksum_type type = CHECKSUM_CRC32; type < CHECKSUM_MD5; type++) {
        const char *text = xml_child_text(part->element, checksum_info(type)->element);
        struct checksum listed;
        /* Some clients send an empty element for each type. */
        if (text != NULL && text[0] != '\0' &&
            !(checksum_parse(type, text, &listed) &&
              checksum_equal(&listed, &part->stored.checksum))) {
            return false;
        }
    }
    return true;
}

static enum s3_err check_parts(struct completion *self)
{
    struct request *request = self->request;
    enum s3_err err = part_list(request, self->upload, 0, OBJECT_PARTS_MAX, take_stored, self);
    for (uint32_t i = 0; err == S3_OK && i < self->count; i++) {
        struct listed_part *part = &self->parts[i];
        if (part->stored.hides_checksum) {
            err = request_fail(request, S3_ERR_INVALID_REQUEST,
                               "The parts have checksums, so the request needs the "
                               "customer-provided key of the upload.");
        } else if (part->stored.number == 0 || !checksum_equal(&part->md5, &part->stored.md5) ||
                   !checksums_match(part)) {
            err = request_fail(request, S3_ERR_INVALID_PART,
                               "Part %" PRIu32 " is missing, or has another ETag or checksum.",
                               part->number);
        }
        part->offset = self->stored_bytes;
        self->stored_bytes += part->stored.stored_bytes;
        self->size_bytes += part->stored.size_bytes;
    }
    for (uint32_t i = 0; err == S3_OK && i + 1 < self->count; i++) {
        if (self->parts[i].stored.size_bytes < UPLOAD_PART_MIN_BYTES) {
            err = request_fail(request, S3_ERR_ENTITY_TOO_SMALL,
                               "Part %" PRIu32 " has less than 5 MiB, and is not the last.",
                               self->parts[i].number);
        }
    }
    const char *size_text = request_header(request, "x-amz-mp-object-size");
    uint64_t size_bytes = 0;
    if (err == S3_OK && size_text != NULL &&
        !(text_parse_u64(size_text, &size_bytes) && size_bytes == self->size_bytes)) {
        err = request_fail(request, S3_ERR_INVALID_REQUEST,
                           "The parts have %" PRIu64 " bytes, unlike x-amz-mp-object-size.",
                           self->size_bytes);
    }
    return err;
}

/* ---- the object's checksum ---- */

/* An upload that began without an algorithm takes that of this request's checksum. */
static enum s3_err choose_checksum(struct request *request, struct object_meta *inout_meta)
{
    const char *kind = request_header(request, "x-amz-checksum-type");
    for (size_t i = 0; i < request->headers.count; i++) {
        enum checksum_type type = checksum_of_header(request->headers.items[i].name);
        if (type != CHECKSUM_NONE && inout_meta->checksum.type == CHECKSUM_NONE) {
            bool is_whole = type == CHECKSUM_CRC64NVME || (checksum_is_crc(type) && kind != NULL &&
                                                           strcasecmp(kind, "FULL_OBJECT") == 0);
            inout_meta->checksum.type = type;
            inout_meta->is_composite = !is_whole;
        } else if (type != CHECKSUM_NONE && type != inout_meta->checksum.type) {
            return request_fail(request, S3_ERR_INVALID_REQUEST, "The upload uses %s checksums.",
                                checksum_info(inout_meta->checksum.type)->name);
        }
    }
    if (kind != NULL && inout_meta->checksum.type != CHECKSUM_NONE &&
        strcasecmp(kind, object_meta_checksum_scope(inout_meta)) != 0) {
        return request_fail(request, S3_ERR_BAD_DIGEST, "The upload's checksum type is %s.",
                            object_meta_checksum_scope(inout_meta));
    }
    return S3_OK;
}

static enum s3_err compute_checksum(const struct completion *self, struct object_meta *inout_meta)
{
    enum checksum_type type = inout_meta->checksum.type;
    for (uint32_t i = 0; i < self->count; i++) {
        if (self->parts[i].stored.checksum.type != type) {
            return request_fail(self->request, S3_ERR_INVALID_REQUEST,
                                "Part %" PRIu32 " has no %s checksum.", self->parts[i].number,
                                checksum_info(type)->name);
        }
    }
    if (inout_meta->is_composite || !checksum_is_crc(type)) {
        return digest_of_digests(self, type, &inout_meta->checksum);
    }
    inout_meta->checksum = self->parts[0].stored.checksum;
    for (uint32_t i = 1; i < self->count; i++) {
        const struct part *part = &self->parts[i].stored;
        checksum_combine(&inout_meta->checksum, &part->checksum, part->size_bytes);
    }
    return S3_OK;
}

/* Clients send a composite checksum with or without the number of parts. */
static enum s3_err verify_checksum(struct request *request, const struct object_meta *meta)
{
    const char *sent = request_header(request, checksum_info(meta->checksum.type)->header);
    char bare[CHECKSUM_TEXT_BYTES];
    checksum_format(&meta->checksum, bare);
    bool is_right = sent == NULL || strcmp(sent, bare) == 0 ||
                    strcmp(sent, object_meta_checksum(request, meta)) == 0;
    return is_right ? S3_OK : S3_ERR_BAD_DIGEST;
}

static enum s3_err make_meta(const struct completion *self, struct object_meta *inout_meta)
{
    struct request *request = self->request;
    snprintf(inout_meta->etag, sizeof(inout_meta->etag), "%s", self->etag);
    snprintf(inout_meta->upload_id, sizeof(inout_meta->upload_id), "%s", self->upload->id);
    inout_meta->part_count = self->count;
    enum s3_err err = choose_checksum(request, inout_meta);
    bool has_checksum = inout_meta->checksum.type != CHECKSUM_NONE;
    if (err == S3_OK && has_checksum) {
        err = compute_checksum(self, inout_meta);
        err = err == S3_OK ? verify_checksum(request, inout_meta) : err;
    }
    struct object_part *parts = request_alloc(request, self->count * sizeof(*parts));
    for (uint32_t i = 0; i < self->count; i++) {
        const struct part *part = &self->parts[i].stored;
        parts[i] = (struct object_part){.number = part->number, .size_bytes = part->size_bytes};
        if (has_checksum) {
            parts[i].checksum = part->checksum;
        }
    }
    inout_meta->parts = parts;
    return err;
}

/* ---- the object's data ---- */

static bool is_in_place(const struct listed_part *part)
{
    return part->stored.file == 0 && part->stored.offset == part->offset;
}

/* Shares every chunk up to the last part that is in place, as far as the master allows. */
static enum s3_err share_staging(const struct completion *self, uint64_t *ret_shared_bytes)
{
    struct gfs_file *object = object_file(self->writer);
    uint64_t end = 0;
    for (const struct listed_part *part = self->parts; part < self->parts + self->count; part++) {
        end = is_in_place(part) ? part->offset + part->stored.stored_bytes : end;
    }
    uint64_t chunks_end = roundup(end, self->staging_attr.chunk_size_bytes);
    uint64_t shared_bytes = 0;
    enum gfs_err err = GFS_OK;
    for (uint64_t step = 1; err == GFS_OK && step > 0 && shared_bytes < end; shared_bytes += step) {
        step = 0;
        err =
            gfs_share_chunks(self->staging, object, shared_bytes, chunks_end - shared_bytes, &step);
    }
    /* INVAL: the two files differ in their goal or label. */
    err = err == GFS_ERR_INVAL ? GFS_OK : err;
    if (err == GFS_OK && shared_bytes > self->stored_bytes) {
        err = gfs_ftruncate(object, self->stored_bytes);
    }
    *ret_shared_bytes = shared_bytes;
    return request_gfs(self->request, err, S3_ERR_NO_SUCH_UPLOAD);
}

static enum gfs_err copy_part(const struct completion *self, const struct listed_part *part)
{
    const struct part *stored = &part->stored;
    struct gfs_file *own = NULL;
    enum gfs_err err = stored->file != 0
                           ? part_open(self->request, self->upload, stored->file, &own, NULL)
                           : GFS_OK;
    if (err != GFS_OK) {
        return err;
    }
    struct gfs_file *source = own != NULL ? own : self->staging;
    gfs_seek(source, stored->offset);
    for (uint64_t done = 0; err == GFS_OK && done < stored->stored_bytes;) {
        const void *data = NULL;
        size_t len_bytes = 0;
        err = gfs_read_borrow(source, stored->stored_bytes - done, &data, &len_bytes);
        if (err == GFS_OK) {
            err = len_bytes > 0
                      ? gfs_pwrite(object_file(self->writer), part->offset + done, data, len_bytes)
                      : GFS_ERR_CORRUPT;
        }
        done += len_bytes;
        self->request->gateway->counters.multipart_copied_bytes += len_bytes;
    }
    gfs_abandon(own);
    return err;
}

/* Waits for a request that is copying on any gateway. NO_SUCH_UPLOAD: that one has published. */
static enum s3_err lock_upload(struct completion *self)
{
    struct request *request = self->request;
    struct gfs *fs = request->gateway->fs;
    enum gfs_err err = gfs_open_at(fs, self->upload->dir, UPLOAD_STAGING_NAME, GFS_OPEN_READ, NULL,
                                   &self->locked, NULL, &request->call);
    if (err != GFS_OK) {
        return request_gfs(request, err, S3_ERR_NO_SUCH_UPLOAD);
    }
    do {
        err = gfs_flock(self->locked, GFS_LOCK_EXCLUSIVE, LOCK_WAIT_MS, NULL);
    } while (err == GFS_ERR_WOULD_BLOCK && request_keep_alive(request));
    if (err == GFS_ERR_WOULD_BLOCK) {
        return request_fail(request, S3_ERR_SLOW_DOWN, "Another request is completing the upload.");
    }
    if (err == GFS_OK) {
        err = gfs_stat_at(fs, self->upload->area, self->upload->dir_name, NULL, &request->call);
    }
    return request_gfs(request, err, S3_ERR_NO_SUCH_UPLOAD);
}

static enum s3_err assemble(struct completion *self)
{
    uint64_t shared_bytes = 0;
    enum s3_err err =
        object_create(self->request, REQUEST_NO_LENGTH, self->staging_attr.chunk_size_bytes,
                      &self->upload->meta.sse, &self->writer);
    err = err == S3_OK ? share_staging(self, &shared_bytes) : err;
    for (uint32_t i = 0; err == S3_OK && i < self->count; i++) {
        const struct listed_part *part = &self->parts[i];
        if (is_in_place(part) && part->offset + part->stored.stored_bytes <= shared_bytes) {
            continue;
        }
        err = self->locked == NULL ? lock_upload(self) : S3_OK;
        if (err == S3_OK) {
            /* A late attempt of the part may have replaced its file, so the client should retry. */
            err = request_gfs(self->request, copy_part(self, part), S3_ERR_SLOW_DOWN);
        }
    }
    return err;
}

/* Returns no error: the next request for the upload, or a lifecycle rule, tries again. */
static void remove_upload(struct request *request)
{
    enum s3_err err = upload_remove(request, request->key, request_query(request, "uploadId"));
    (void)err;
}

static enum s3_err publish(struct completion *self)
{
    struct upload *upload = self->upload;
    request_keep_alive(self->request);
    enum s3_err err = assemble(self);
    err = err == S3_OK ? upload_pass_mode(self->request, upload, self->writer) : err;
    if (err != S3_OK) {
        return err;
    }
    object_remove_on_commit(self->writer, upload->area, upload->dir_name);
    err = object_commit(self->writer, &upload->meta);
    if (err == S3_OK) {
        remove_upload(self->request);
    }
    return err == S3_ERR_NO_SUCH_BUCKET ? S3_ERR_NO_SUCH_UPLOAD : err;
}

/* ---- the operation ---- */

static void respond(struct request *request, const struct object_meta *meta)
{
    FILE *out = response_xml(request, "CompleteMultipartUploadResult");
    xml_text(out, "Location", request_object_url(request));
    xml_text(out, "Bucket", request->bucket_name);
    xml_key(out, "Key", request->key, false);
    xml_text(out, "ETag", request_printf(request, "\"%s\"", meta->etag));
    object_meta_write_checksum(request, meta, out);
}

/* Answers for an earlier request that has published the object. False: there was none. */
static bool repeat_response(const struct completion *self)
{
    struct request *request = self->request;
    const char *id = request_query(request, "uploadId");
    struct object *object = NULL;
    enum s3_err err = object_stat(request, NULL, &object);
    request->response.headers.count = 0; /* those of a delete marker */
    if (err != S3_OK || id[0] == '\0' || strcmp(object->meta.upload_id, id) != 0 ||
        strcmp(object->meta.etag, self->etag) != 0) {
        return false;
    }
    struct object_meta *meta = &object->meta;
    if (sse_unlock(request, SSE_SEE_PARTS, &meta->sse) != S3_OK) {
        return false;
    }
    if (meta->sse.key != NULL) {
        meta->checksum = sse_mask(&meta->sse, 0, NULL, &meta->sse.checksum);
    }
    remove_upload(request);
    object_send_version(request, object, "x-amz-version-id");
    sse_send_headers(request, &meta->sse);
    respond(request, &object->meta);
    return true;
}

static enum s3_err complete(struct completion *self)
{
    struct request *request = self->request;
    enum s3_err err = upload_find(request, &self->upload);
    if (err == S3_OK) {
        err = upload_load_acl(request, self->upload);
    }
    err = err == S3_OK ? sse_unlock(request, SSE_SEE_PARTS, &self->upload->meta.sse) : err;
    err = err == S3_OK ? check_parts(self) : err;
    err = err == S3_OK ? make_meta(self, &self->upload->meta) : err;
    if (err == S3_OK) {
        err = request_gfs(request,
                          part_open(request, self->upload, 0, &self->staging, &self->staging_attr),
                          S3_ERR_NO_SUCH_UPLOAD);
    }
    err = err == S3_OK ? publish(self) : err;
    gfs_abandon(self->staging);
    gfs_abandon(self->locked);
    if (err == S3_OK) {
        respond(request, &self->upload->meta);
    }
    return err;
}

static enum s3_err complete_multipart_upload(struct request *request)
{
    struct completion self = {.request = request,
                              .staging_attr.struct_size = sizeof(self.staging_attr)};
    enum s3_err err = object_refuse_unsupported(request, &request->headers);
    err = err == S3_OK ? parse_list(&self) : err;
    err = err == S3_OK ? compute_etag(&self) : err;
    if (err != S3_OK || repeat_response(&self)) {
        return err;
    }
    err = complete(&self);
    /* A client that gave up on its first request may have lost a race against it. */
    bool may_be_done = err != S3_OK && err != S3_ERR_SERVICE_UNAVAILABLE;
    return may_be_done && repeat_response(&self) ? S3_OK : err;
}

OPERATION_DEFINE(complete_multipart_upload, complete_multipart_upload,
                 OPERATION_XML_BODY | OPERATION_OBJECT_CHECKSUM);
