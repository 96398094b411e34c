/* ListObjects and ListObjectsV2. The master orders the keys and rolls up common prefixes. */
#include <stdlib.h>
#include <string.h>
#include <strings.h>

#include "client/s3/base/s3_base.h"
#include "client/s3/request/s3_request.h"
#include "gfs_object.h"
#include "listed_meta.h"

#define KEYS_MAX 1000U

struct page {
    struct request *request;
    struct gfs_object_query query;
    uint64_t max_keys;
    bool url_encoded;
    bool with_owner;
    FILE *out;
    /* Common prefixes follow all objects, because some parsers need like elements in a row. */
    FILE *prefixes;
    uint64_t count;
    char last[GFS_OBJECT_KEY_MAX_BYTES + 1];
    bool is_truncated;
};

static void add_entry(void *arg, const struct gfs_object_entry *entry)
{
    struct page *page = arg;
    COPY_TEXT(page->last, entry->key);
    page->count++;
    if (entry->attr == NULL) {
        xml_common_prefix(page->prefixes, entry->key, page->url_encoded);
        return;
    }
    const struct object_identity identity =
        object_record_identity(entry->attr, entry->xattr, entry->xattr_bytes);
    xml_open(page->out, "Contents");
    xml_key(page->out, "Key", entry->key, page->url_encoded);
    xml_date(page->out, "LastModified", entry->attr->mtime_s * 1000);
    fprintf(page->out, "<ETag>&quot;%s&quot;</ETag>", identity.etag);
    xml_number(page->out, "Size", identity.size_bytes);
    if (page->with_owner) {
        bucket_write_owner(page->request, page->out, "Owner", entry->attr->uid);
    }
    const struct listed_file file = {entry->key, NULL, entry->attr, entry->xattr,
                                     entry->xattr_bytes};
    listed_meta_write(page->request, page->out, &file);
    fputs("<StorageClass>STANDARD</StorageClass></Contents>", page->out);
}

static const char *non_empty(const char *text)
{
    return text != NULL && text[0] != '\0' ? text : NULL;
}

static enum s3_err parse_query(struct request *request, struct page *page)
{
    static const char *const keys[] = {"prefix", "delimiter", "marker", "start-after"};
    for (size_t i = 0; i < sizeof(keys) / sizeof(keys[0]); i++) {
        if (strlen(request_query_key(request, keys[i])) > GFS_OBJECT_KEY_MAX_BYTES) {
            return request_fail(request, S3_ERR_INVALID_ARGUMENT, "The %s is too long.", keys[i]);
        }
    }
    page->max_keys = KEYS_MAX;
    enum s3_err err = request_query_number(request, "max-keys", &page->max_keys);
    page->query = (struct gfs_object_query){
        .struct_size = sizeof(page->query),
        .prefix = non_empty(request_query_key(request, "prefix")),
        .delimiter = non_empty(request_query_key(request, "delimiter")),
        .limit = page->max_keys < KEYS_MAX ? (uint32_t)page->max_keys : KEYS_MAX,
        .xattr = OBJECT_RECORD_XATTR,
    };
    return err == S3_OK ? request_query_encoding(request, &page->url_encoded) : err;
}

static void skip_entry(void *arg, const struct gfs_object_entry *entry)
{
}

/* Writes the entries, and what both versions have in common. */
static enum s3_err write_page(struct page *page)
{
    struct request *request = page->request;
    char *prefixes = NULL;
    size_t prefixes_bytes = 0;
    page->prefixes = open_memstream(&prefixes, &prefixes_bytes);
    if (page->prefixes == NULL) {
        return S3_ERR_SLOW_DOWN;
    }
    page->out = response_xml(request, "ListBucketResult");
    xml_text(page->out, "Name", request->bucket->name);
    xml_number(page->out, "MaxKeys", page->max_keys);
    xml_key(page->out, "Delimiter", page->query.delimiter, page->url_encoded);
    xml_text(page->out, "EncodingType", page->url_encoded ? "url" : NULL);
    bool is_empty = page->max_keys == 0; /* the master still checks the permission */
    bool more = false;
    page->query.limit += is_empty;
    enum s3_err err = request_gfs(request,
                                  gfs_list_objects(request->gateway->fs, request->bucket->inode,
                                                   &page->query, is_empty ? skip_entry : add_entry,
                                                   page, &more, &request->call),
                                  S3_ERR_NO_SUCH_BUCKET);
    page->is_truncated = more && !is_empty;
    bool is_written = ferror(page->prefixes) == 0;
    if (fclose(page->prefixes) == 0 && is_written && prefixes != NULL) {
        fputs(prefixes, page->out);
    } else if (err == S3_OK) {
        err = S3_ERR_SLOW_DOWN;
    }
    free(prefixes);
    xml_bool(page->out, "IsTruncated", page->is_truncated);
    return err;
}

/* Some clients decode the prefix of version 1 and some do not, so it is encoded only if it must. */
static bool needs_encoding(const char *text)
{
    for (; *text != '\0'; text++) {
        if (*text == '%' || *text == '+' || ((unsigned char)*text < ' ' && *text != '\n')) {
            return true;
        }
    }
    return false;
}

static enum s3_err list_objects(struct request *request)
{
    struct page page = {.request = request, .with_owner = true};
    enum s3_err err = parse_query(request, &page);
    page.query.after = non_empty(request_query_key(request, "marker"));
    if (err == S3_OK) {
        err = write_page(&page);
    }
    if (err != S3_OK) {
        return err;
    }
    const char *prefix = page.query.prefix != NULL ? page.query.prefix : "";
    xml_key(page.out, "Prefix", prefix, page.url_encoded && needs_encoding(prefix));
    xml_key(page.out, "Marker", page.query.after != NULL ? page.query.after : "", page.url_encoded);
    if (page.is_truncated && page.query.delimiter != NULL) {
        xml_key(page.out, "NextMarker", page.last, page.url_encoded);
    }
    return S3_OK;
}

OPERATION_DEFINE(list_objects, list_objects, 0);

/* A token is the last key or common prefix of the previous page, in base64. */
static enum s3_err parse_token(struct request *request, const char *token, const char **ret_after)
{
    char *after = request_alloc(request, GFS_OBJECT_KEY_MAX_BYTES + 1);
    size_t len_bytes = 0;
    if (!text_parse_base64(token, (uint8_t *)after, GFS_OBJECT_KEY_MAX_BYTES, &len_bytes) ||
        strlen(after) != len_bytes) {
        return request_fail(request, S3_ERR_INVALID_ARGUMENT,
                            "The continuation token is not valid.");
    }
    *ret_after = after;
    return S3_OK;
}

static enum s3_err list_objects_v2(struct request *request)
{
    if (strcmp(request_query(request, "list-type"), "2") != 0) {
        return list_objects(request);
    }
    const char *fetch_owner = request_query(request, "fetch-owner");
    const char *start_after = non_empty(request_query_key(request, "start-after"));
    const char *token = request_query(request, "continuation-token");
    struct page page = {
        .request = request,
        .with_owner = fetch_owner != NULL && strcasecmp(fetch_owner, "true") == 0,
    };
    enum s3_err err = parse_query(request, &page);
    page.query.after = start_after;
    if (err == S3_OK && non_empty(token) != NULL) {
        err = parse_token(request, token, &page.query.after);
    }
    if (err == S3_OK) {
        err = write_page(&page);
    }
    if (err != S3_OK) {
        return err;
    }
    xml_key(page.out, "Prefix", page.query.prefix != NULL ? page.query.prefix : "",
            page.url_encoded);
    xml_number(page.out, "KeyCount", page.count);
    xml_text(page.out, "ContinuationToken", token);
    xml_key(page.out, "StartAfter", start_after, page.url_encoded);
    if (page.is_truncated) {
        char next[TEXT_BASE64_BYTES(GFS_OBJECT_KEY_MAX_BYTES)];
        text_base64((const uint8_t *)page.last, strlen(page.last), next);
        xml_text(page.out, "NextContinuationToken", next);
    }
    return S3_OK;
}

OPERATION_DEFINE(list_objects_v2, list_objects_v2, 0);
