/* ListObjectVersions. */
#include <string.h>
#include <sys/param.h>

#include "client/s3/request/s3_request.h"
#include "listed_meta.h"
#include "version_walk.h"

#define PAGE_KEYS_MAX 1000U

struct listing {
    struct request *request;
    struct version_query query;
    bool is_url_encoded;
    FILE *out;
    const char *prefixes[PAGE_KEYS_MAX];
    size_t prefix_count;
};

/* Clients sort versions by it, so a file that came with an old mtime shows when it came. Otherwise
 * it equals what HeadObject shows. */
static int64_t time_of(const struct version_entry *entry)
{
    int64_t mtime_ms = entry->attr.mtime_s * 1000 + entry->attr.mtime_ns / 1000000;
    int64_t stamp_ms = (int64_t)(entry->id.stamp / 1000000);
    return entry->id.stamp != 0 && stamp_ms > mtime_ms + 1000 ? stamp_ms : mtime_ms;
}

static void write_version(const struct listing *listing, const struct version_entry *entry)
{
    FILE *out = listing->out;
    const char *element = entry->is_marker ? "DeleteMarker" : "Version";
    xml_open(out, element);
    xml_key(out, "Key", entry->key, listing->is_url_encoded);
    xml_text(out, "VersionId", entry->version);
    xml_bool(out, "IsLatest", entry->is_latest);
    xml_date(out, "LastModified", time_of(entry));
    if (!entry->is_marker) {
        char etag[OBJECT_ETAG_BYTES + 2];
        snprintf(etag, sizeof(etag), "\"%s\"", entry->etag);
        xml_text(out, "ETag", etag);
        xml_number(out, "Size", entry->size_bytes);
        xml_text(out, "StorageClass", "STANDARD");
        const struct listed_file file = {entry->key, entry->version, &entry->attr, entry->record,
                                         entry->record_bytes};
        listed_meta_write(listing->request, out, &file);
    }
    bucket_write_owner(listing->request, out, "Owner", entry->attr.uid);
    xml_close(out, element);
}

static enum s3_err write_entries(struct listing *listing, uint64_t max_keys)
{
    struct request *request = listing->request;
    struct version_walk *walk = NULL;
    const struct version_entry *entry = NULL;
    const char *next_key = NULL;
    const char *next_version = NULL;
    enum s3_err err = version_walk_begin(request, &listing->query, &walk);
    for (uint64_t count = 0; err == S3_OK && max_keys > 0; count++) {
        err = version_walk_next(walk, &entry);
        if (err != S3_OK || entry == NULL || count == max_keys) {
            break;
        }
        if (entry->is_prefix) {
            listing->prefixes[listing->prefix_count++] = request_printf(request, "%s", entry->key);
        } else {
            write_version(listing, entry);
        }
        if (count + 1 == max_keys) {
            next_key = request_printf(request, "%s", entry->key);
            next_version = entry->is_prefix ? NULL : request_printf(request, "%s", entry->version);
        }
    }
    xml_bool(listing->out, "IsTruncated", entry != NULL);
    if (entry != NULL && next_key != NULL) {
        xml_key(listing->out, "NextKeyMarker", next_key, listing->is_url_encoded);
        xml_text(listing->out, "NextVersionIdMarker", next_version);
    }
    return err;
}

static enum s3_err list_versions(struct request *request)
{
    struct listing *listing = request_alloc(request, sizeof(*listing));
    uint64_t max_keys = PAGE_KEYS_MAX;
    enum s3_err err = request_query_number(request, "max-keys", &max_keys);
    err = err == S3_OK ? request_query_encoding(request, &listing->is_url_encoded) : err;
    if (err != S3_OK) {
        return err;
    }
    const struct version_query query = {.prefix = request_query_key(request, "prefix"),
                                        .delimiter = request_query_key(request, "delimiter"),
                                        .key_marker = request_query_key(request, "key-marker"),
                                        .version_marker =
                                            fields_get_or(&request->query, "version-id-marker", ""),
                                        .expected = (uint32_t)MIN(max_keys, PAGE_KEYS_MAX)};
    if (query.version_marker[0] != '\0' && query.key_marker[0] == '\0') {
        return request_fail(request, S3_ERR_INVALID_ARGUMENT,
                            "version-id-marker needs key-marker.");
    }
    FILE *out = listing->out = response_xml(request, "ListVersionsResult");
    bool is_url_encoded = listing->is_url_encoded;
    listing->request = request;
    listing->query = query;
    xml_text(out, "Name", request->bucket->name);
    xml_key(out, "Prefix", query.prefix, is_url_encoded);
    xml_key(out, "KeyMarker", query.key_marker, is_url_encoded);
    xml_text(out, "VersionIdMarker", query.version_marker);
    xml_number(out, "MaxKeys", max_keys);
    if (query.delimiter[0] != '\0') {
        xml_key(out, "Delimiter", query.delimiter, is_url_encoded);
    }
    xml_text(out, "EncodingType", is_url_encoded ? "url" : NULL);
    err = write_entries(listing, query.expected);
    for (size_t i = 0; i < listing->prefix_count; i++) {
        xml_common_prefix(out, listing->prefixes[i], is_url_encoded);
    }
    return err;
}

OPERATION_DEFINE(list_object_versions, list_versions, 0);
