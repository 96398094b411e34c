/* ListParts and ListMultipartUploads. */
#include <string.h>
#include <sys/param.h>

#include "client/s3/request/s3_request.h"
#include "part.h"

#define PAGE_MAX 1000U
/* With a delimiter, the rest of such a batch may all have one common prefix. */
#define BATCH_MAX 100U

static void write_owners(struct request *request, FILE *out, uint32_t uid)
{
    bucket_write_owner(request, out, "Initiator", uid);
    bucket_write_owner(request, out, "Owner", uid);
    xml_text(out, "StorageClass", "STANDARD");
}

/* ---- parts ---- */

struct part_page {
    struct request *request;
    FILE *out;
    uint64_t left;
    uint64_t last;
    bool is_truncated;
};

static void write_part(void *arg, const struct part *part)
{
    struct part_page *page = arg;
    if (page->left == 0) {
        page->is_truncated = true;
        return;
    }
    page->left--;
    page->last = part->number;
    xml_open(page->out, "Part");
    xml_number(page->out, "PartNumber", part->number);
    xml_date(page->out, "LastModified", part->modified_ms);
    xml_number(page->out, "Size", part->size_bytes);
    part_write_digests(page->request, page->out, part);
    xml_close(page->out, "Part");
}

static enum s3_err list_parts(struct request *request)
{
    struct part_page page = {.request = request, .left = PAGE_MAX};
    struct upload *upload = NULL;
    enum s3_err err = request_query_number(request, "max-parts", &page.left);
    err = err == S3_OK ? request_query_number(request, "part-number-marker", &page.last) : err;
    err = err == S3_OK ? upload_find(request, &upload) : err;
    if (err == S3_OK) {
        err = upload_load_acl(request, upload);
    }
    err = err == S3_OK ? sse_unlock(request, SSE_SEE_PARTS, &upload->meta.sse) : err;
    if (err != S3_OK) {
        return err;
    }
    page.left = MIN(page.left, PAGE_MAX);
    page.out = response_xml(request, "ListPartsResult");
    xml_text(page.out, "Bucket", request->bucket_name);
    xml_key(page.out, "Key", upload->key, false);
    xml_text(page.out, "UploadId", upload->id);
    write_owners(request, page.out, upload->meta.acl->owner_uid);
    if (upload->meta.checksum.type != CHECKSUM_NONE) {
        xml_text(page.out, "ChecksumAlgorithm", checksum_info(upload->meta.checksum.type)->name);
        xml_text(page.out, "ChecksumType", object_meta_checksum_scope(&upload->meta));
    }
    xml_number(page.out, "PartNumberMarker", page.last);
    xml_number(page.out, "MaxParts", page.left);
    err =
        part_list(request, upload, (uint32_t)page.last, (uint32_t)page.left + 1, write_part, &page);
    xml_number(page.out, "NextPartNumberMarker", page.last);
    xml_bool(page.out, "IsTruncated", page.is_truncated);
    return err;
}

OPERATION_DEFINE(list_parts, list_parts, 0);

/* ---- uploads ---- */

struct upload_page {
    struct request *request;
    const char *prefix;
    const char *delimiter;
    const char *key_marker;
    const char *id_marker;
    bool url_encoded;
    uint64_t limit;
    struct upload_entry *entries; /* one without an id is a common prefix */
    size_t count;
    bool is_truncated;
    const char *skipped; /* the common prefix of the latest upload; NULL: it has none */
};

static void add_upload(void *arg, const struct upload_entry *upload)
{
    struct upload_page *page = arg;
    struct request *request = page->request;
    if (page->is_truncated ||
        (page->skipped != NULL && text_has_prefix(upload->key, page->skipped))) {
        return;
    }
    const char *rest = upload->key + strnlen(upload->key, strlen(page->prefix));
    const char *found = page->delimiter[0] != '\0' ? strstr(rest, page->delimiter) : NULL;
    size_t len = found != NULL ? (size_t)(found - upload->key) + strlen(page->delimiter)
                               : strlen(upload->key);
    struct upload_entry entry = *upload;
    entry.key = arena_copy(&request->arena, upload->key, len);
    entry.id = found != NULL ? NULL : request_printf(request, "%s", upload->id);
    page->skipped = found != NULL ? entry.key : NULL;
    if (found != NULL && strcmp(entry.key, page->key_marker) <= 0) {
        return;
    }
    page->is_truncated = page->count == page->limit;
    if (!page->is_truncated) {
        page->entries[page->count++] = entry;
    }
}

static enum s3_err parse_listing(struct request *request, struct upload_page *ret_page)
{
    *ret_page =
        (struct upload_page){.request = request,
                             .prefix = request_query_key(request, "prefix"),
                             .delimiter = request_query_key(request, "delimiter"),
                             .key_marker = request_query_key(request, "key-marker"),
                             .id_marker = fields_get_or(&request->query, "upload-id-marker", ""),
                             .limit = PAGE_MAX};
    if (strlen(ret_page->key_marker) > REQUEST_KEY_MAX_BYTES ||
        strlen(ret_page->id_marker) >= UPLOAD_ID_BYTES) {
        return request_fail(request, S3_ERR_INVALID_ARGUMENT, "A marker is too long.");
    }
    enum s3_err err = request_query_number(request, "max-uploads", &ret_page->limit);
    ret_page->limit = MIN(ret_page->limit, PAGE_MAX);
    return err == S3_OK ? request_query_encoding(request, &ret_page->url_encoded) : err;
}

static enum s3_err fill_page(struct upload_page *page)
{
    struct upload_cursor cursor;
    upload_cursor_after(page->key_marker, page->id_marker[0] != '\0' ? page->id_marker : NULL,
                        &cursor);
    page->entries = request_alloc(page->request, (page->limit + 1) * sizeof(*page->entries));
    enum s3_err err = S3_OK;
    for (bool more = page->limit > 0; err == S3_OK && more && !page->is_truncated;) {
        uint32_t wanted = (uint32_t)(page->limit - page->count) + 1;
        err = upload_list(page->request, page->prefix, &cursor,
                          page->delimiter[0] != '\0' ? BATCH_MAX : wanted, add_upload, page, &more);
        if (page->skipped != NULL) {
            upload_cursor_skip_prefix(page->skipped, &cursor);
        }
    }
    return err;
}

static void write_entries(const struct upload_page *page, FILE *out)
{
    const struct upload_entry *end = page->entries + page->count;
    for (const struct upload_entry *entry = page->entries; entry < end; entry++) {
        if (entry->id != NULL) {
            xml_open(out, "Upload");
            xml_key(out, "Key", entry->key, page->url_encoded);
            xml_text(out, "UploadId", entry->id);
            write_owners(page->request, out, entry->uid);
            xml_date(out, "Initiated", entry->initiated_ms);
            xml_close(out, "Upload");
        }
    }
    for (const struct upload_entry *entry = page->entries; entry < end; entry++) {
        if (entry->id == NULL) {
            xml_common_prefix(out, entry->key, page->url_encoded);
        }
    }
}

static enum s3_err list_multipart_uploads(struct request *request)
{
    struct upload_page page;
    enum s3_err err = parse_listing(request, &page);
    err = err == S3_OK ? fill_page(&page) : err;
    if (err != S3_OK) {
        return err;
    }
    FILE *out = response_xml(request, "ListMultipartUploadsResult");
    xml_text(out, "Bucket", request->bucket_name);
    xml_key(out, "KeyMarker", page.key_marker, page.url_encoded);
    xml_text(out, "UploadIdMarker", page.id_marker);
    if (page.count > 0) {
        const struct upload_entry *last = &page.entries[page.count - 1];
        xml_key(out, "NextKeyMarker", last->key, page.url_encoded);
        xml_text(out, "NextUploadIdMarker", last->id != NULL ? last->id : "");
    }
    xml_key(out, "Prefix", page.prefix, page.url_encoded);
    if (page.delimiter[0] != '\0') {
        xml_key(out, "Delimiter", page.delimiter, page.url_encoded);
    }
    xml_text(out, "EncodingType", page.url_encoded ? "url" : NULL);
    xml_number(out, "MaxUploads", page.limit);
    xml_bool(out, "IsTruncated", page.is_truncated);
    write_entries(&page, out);
    return S3_OK;
}

OPERATION_DEFINE(list_multipart_uploads, list_multipart_uploads, 0);
