/* GetObjectAttributes. */
#include <string.h>
#include <sys/param.h>

#include "client/s3/base/s3_base.h"
#include "client/s3/request/s3_request.h"
#include "object_crypt.h"

#define PAGE_PARTS_MAX 1000U

enum attribute { ETAG, CHECKSUM, OBJECT_PARTS, STORAGE_CLASS, OBJECT_SIZE, ATTRIBUTE_COUNT };

static const char *const NAMES[ATTRIBUTE_COUNT] = {"ETag", "Checksum", "ObjectParts",
                                                   "StorageClass", "ObjectSize"};

struct wanted {
    bool has[ATTRIBUTE_COUNT];
    uint64_t max_parts;
    uint64_t part_marker;
};

static bool add_names(struct request *request, const char *list, struct wanted *wanted)
{
    char *state = NULL;
    char *copy = request_printf(request, "%s", list);
    for (const char *name = strtok_r(copy, ", ", &state); name != NULL;
         name = strtok_r(NULL, ", ", &state)) {
        size_t i = 0;
        while (i < ATTRIBUTE_COUNT && strcmp(NAMES[i], name) != 0) {
            i++;
        }
        if (i == ATTRIBUTE_COUNT) {
            return false;
        }
        wanted->has[i] = true;
    }
    return true;
}

static enum s3_err read_wanted(struct request *request, struct wanted *ret_wanted)
{
    *ret_wanted = (struct wanted){.max_parts = PAGE_PARTS_MAX};
    for (size_t i = 0; i < request->headers.count; i++) {
        const struct field *header = &request->headers.items[i];
        bool is_valid = true;
        if (strcmp(header->name, "x-amz-object-attributes") == 0) {
            is_valid = add_names(request, header->value, ret_wanted);
        } else if (strcmp(header->name, "x-amz-max-parts") == 0) {
            is_valid = text_parse_u64(header->value, &ret_wanted->max_parts);
        } else if (strcmp(header->name, "x-amz-part-number-marker") == 0) {
            is_valid = text_parse_u64(header->value, &ret_wanted->part_marker);
        }
        if (!is_valid) {
            return request_fail(request, S3_ERR_INVALID_ARGUMENT, "%s is not valid.", header->name);
        }
    }
    ret_wanted->max_parts = MIN(ret_wanted->max_parts, PAGE_PARTS_MAX);
    return request_header(request, "x-amz-object-attributes") != NULL
               ? S3_OK
               : request_fail(request, S3_ERR_INVALID_REQUEST,
                              "x-amz-object-attributes is required.");
}

static void write_parts(FILE *out, const struct object_meta *meta, const struct wanted *wanted)
{
    size_t first = 0;
    while (first < meta->part_count && meta->parts[first].number <= wanted->part_marker) {
        first++;
    }
    size_t end = MIN(meta->part_count, first + wanted->max_parts);
    xml_open(out, "ObjectParts");
    xml_number(out, "PartsCount", meta->part_count);
    xml_number(out, "PartNumberMarker", wanted->part_marker);
    xml_number(out, "NextPartNumberMarker",
               end > first ? meta->parts[end - 1].number : wanted->part_marker);
    xml_number(out, "MaxParts", wanted->max_parts);
    xml_bool(out, "IsTruncated", end < meta->part_count);
    for (const struct object_part *part = &meta->parts[first]; part < &meta->parts[end]; part++) {
        xml_open(out, "Part");
        xml_number(out, "PartNumber", part->number);
        xml_number(out, "Size", part->size_bytes);
        if (part->checksum.type != CHECKSUM_NONE) {
            char text[CHECKSUM_TEXT_BYTES];
            checksum_format(&part->checksum, text);
            xml_text(out, checksum_info(part->checksum.type)->element, text);
        }
        xml_close(out, "Part");
    }
    xml_close(out, "ObjectParts");
}

static enum s3_err get_attributes(struct request *request)
{
    struct wanted wanted;
    struct object *object = NULL;
    enum s3_err err = read_wanted(request, &wanted);
    err = err == S3_OK ? object_refuse_unsupported(request, &request->headers) : err;
    if (err == S3_OK) {
        err = object_stat(request, request_query(request, "versionId"), &object);
    }
    if (err == S3_OK) {
        err = object_unlock(request, SSE_READ, object);
    }
    err = err == S3_OK && wanted.has[OBJECT_PARTS] ? object_load_parts(request, object) : err;
    if (err != S3_OK) {
        return err;
    }
    const struct object_meta *meta = &object->meta;
    char date[TEXT_DATE_BYTES];
    text_http_date(object->attr.mtime_s, date);
    response_header(request, "Last-Modified", "%s", date);
    object_send_version(request, object, "x-amz-version-id");
    FILE *out = response_xml(request, "GetObjectAttributesResponse");
    xml_text(out, "ETag", wanted.has[ETAG] ? meta->etag : NULL);
    if (wanted.has[CHECKSUM] && meta->checksum.type != CHECKSUM_NONE) {
        xml_open(out, "Checksum");
        object_meta_write_checksum(request, meta, out);
        xml_close(out, "Checksum");
    }
    if (wanted.has[OBJECT_PARTS] && meta->part_count > 0) {
        write_parts(out, meta, &wanted);
    }
    xml_text(out, "StorageClass", wanted.has[STORAGE_CLASS] ? "STANDARD" : NULL);
    if (wanted.has[OBJECT_SIZE]) {
        xml_number(out, "ObjectSize", object->attr.size_bytes);
    }
    return S3_OK;
}

OPERATION_DEFINE(get_object_attributes, get_attributes, OPERATION_AUTHORIZES);
