#include "record.h"

#include <inttypes.h>
#include <stdlib.h>
#include <string.h>

#include "client/s3/object/s3_object.h"
#include "gfs_limits.h"

/* Writes JSON as it is, and then a string that is made of two texts. */
static void put(FILE *out, const char *json, const char *first, const char *second)
{
    size_t len = strlen(first) + strlen(second);
    char *text = need_memory(len + 1 + JSON_TEXT_BYTES(len)),
         *quoted = stpcpy(stpcpy(text, first), second) + 1;
    (void)fprintf(out, "%s%.*s", json, (int)(json_text_put(quoted, text, len, NULL) - quoted),
                  quoted);
    free(text);
}

/* As in a form. AWS keeps the slashes. */
static void put_key(FILE *out, const char *key, bool is_minio)
{
    (void)fputc('"', out);
    for (const char *at = key; *at != '\0'; at++) {
        text_write_url(out, *at == ' ' ? "+" : (const char[]){*at, '\0'},
                       *at == ' ' ? "+"
                       : is_minio ? ""
                                  : "/");
    }
    (void)fputc('"', out);
}

/* Clients look names up as in X-Amz-Meta-Name. */
static void put_headers(FILE *out, ProtobufCBinaryData record)
{
    struct arena arena = {0};
    struct object_meta meta;
    object_record_unpack(&arena, &(struct gfs_inode_attr){0}, record.data, record.len, &meta, NULL);
    const struct fields *headers = &meta.headers;
    const char *type = fields_get(headers, "content-type");
    if (type != NULL) {
        put(out, ",\"contentType\":", type, "");
    }
    (void)fputs(",\"userMetadata\":{", out);
    for (size_t i = 0; i < headers->count; i++) {
        size_t bytes = strlen(headers->items[i].name) + 1;
        char *name = memcpy(need_memory(bytes), headers->items[i].name, bytes);
        object_meta_capitalize(name);
        put(out, i > 0 ? "," : "", name, "");
        put(out, ":", headers->items[i].value, "");
        free(name);
    }
    (void)fputc('}', out);
    arena_release(&arena);
}

void record_write(FILE *out, const char *region, const Gfs__ChangeEvent *event, size_t bucket_bytes,
                  const struct notification *notification, const Gfs__ChangeTarget *target)
{
    char date[TEXT_DATE_BYTES], address[64], bucket[GFS_NAME_MAX_BYTES + 2],
        *escaped = key_escape(notification->key);
    const char *key = escaped != NULL ? escaped : notification->key;
    const char *name = target->is_minio ? notification->minio_name : notification->name;
    if (target->is_lifecycle && notification->lifecycle_name != NULL) {
        name = notification->lifecycle_name;
    }
    const char *begin = (const char *)memrchr(event->path, '/', bucket_bytes) + 1;
    (void)snprintf(bucket, sizeof(bucket), "%.*s/", (int)(event->path + bucket_bytes - begin),
                   begin);
    text_iso_date(event->time_ms, date);
    /* Receivers parse it. Expiry and the master's own changes have none. */
    const char *from = strpbrk(event->address, ".:") != NULL ? event->address : "0.0.0.0";
    (void)snprintf(address, sizeof(address), "%.*s", (int)strcspn(from + (from[0] == '['), "]"),
                   from + (from[0] == '['));
    put(out, "{\"EventName\":", name, "");
    put(out, ",\"Key\":", bucket, key);
    bucket[strlen(bucket) - 1] = '\0';
    put(out, ",\"Records\":[{\"eventVersion\":", target->is_minio ? "2.0" : "2.1", "");
    put(out, ",\"eventSource\":", target->is_minio ? "minio" : "aws", ":s3");
    put(out, ",\"awsRegion\":", region, "");
    put(out, ",\"eventTime\":", date, "");
    put(out, ",\"eventName\":", name + (target->is_minio ? 0 : strlen("s3:")), "");
    put(out, ",\"userIdentity\":{\"principalId\":", event->user, "");
    put(out, "},\"requestParameters\":{\"sourceIPAddress\":", address, "");
    put(out, "},\"responseElements\":{\"x-amz-id-2\":\"\",\"x-amz-request-id\":", event->request_id,
        "");
    if (target->is_minio) {
        put(out, "},\"source\":{\"port\":\"\",\"userAgent\":", event->user_agent, "");
        put(out, ",\"host\":", address, "");
    }
    put(out, "},\"s3\":{\"s3SchemaVersion\":\"1.0\",\"configurationId\":", target->rule, "");
    put(out, ",\"bucket\":{\"name\":", bucket, "");
    put(out, ",\"arn\":", IAM_ARN_PREFIX, bucket);
    (void)fprintf(out, ",\"ownerIdentity\":{\"principalId\":\"%" PRIu32 "\"}},\"object\":{\"key\":",
                  target->owner);
    if (target->slot == RECORD_FOR_LISTENER) {
        put(out, "", key, "");
    } else {
        put_key(out, key, target->is_minio);
    }
    (void)fprintf(out, ",\"sequencer\":\"%016" PRIX64 "\"", event->number);
    if (!notification->is_removal) {
        (void)fprintf(out, ",\"size\":%" PRIu64, event->size);
        put(out, ",\"eTag\":", event->etag, "");
    }
    if (target->gets_metadata && event->metadata != NULL) {
        put_headers(out, event->metadata->record);
    }
    if (event->version[0] != '\0') {
        put(out, ",\"versionId\":", event->version, "");
    }
    (void)fputs(event->is_incomplete ? ",\"incomplete\":true}}}]}\n" : "}}}]}\n", out);
    free(escaped);
}
