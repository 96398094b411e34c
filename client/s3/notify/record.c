#include "record.h"

#include <inttypes.h>
#include <stdlib.h>
#include <string.h>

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

void record_write(FILE *out, const char *region, const Gfs__ChangeEvent *event, size_t bucket_bytes,
                  const struct notification *notification, const Gfs__ChangeTarget *target)
{
    char date[TEXT_DATE_BYTES], bucket[GFS_NAME_MAX_BYTES + 2],
        *escaped = key_escape(notification->key);
    const char *key = escaped != NULL ? escaped : notification->key;
    const char *name = target->is_minio ? notification->minio_name : notification->name;
    const char *begin = (const char *)memrchr(event->path, '/', bucket_bytes) + 1;
    (void)snprintf(bucket, sizeof(bucket), "%.*s/", (int)(event->path + bucket_bytes - begin),
                   begin);
    text_iso_date(event->time_ms, date);
    put(out, "{\"EventName\":", name, "");
    put(out, ",\"Key\":", bucket, key);
    bucket[strlen(bucket) - 1] = '\0';
    put(out, ",\"Records\":[{\"eventVersion\":", target->is_minio ? "2.0" : "2.1", "");
    put(out, ",\"eventSource\":", target->is_minio ? "minio" : "aws", ":s3");
    put(out, ",\"awsRegion\":", region, "");
    put(out, ",\"eventTime\":", date, "");
    put(out, ",\"eventName\":", name + (target->is_minio ? 0 : strlen("s3:")), "");
    put(out, ",\"userIdentity\":{\"principalId\":", event->user, "");
    put(out, "},\"requestParameters\":{\"sourceIPAddress\":", event->address, "");
    put(out, "},\"responseElements\":{\"x-amz-id-2\":\"\",\"x-amz-request-id\":", event->request_id,
        "");
    if (target->is_minio) {
        put(out, "},\"source\":{\"port\":\"\",\"userAgent\":\"\",\"host\":", event->address, "");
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
    if (event->version[0] != '\0') {
        put(out, ",\"versionId\":", event->version, "");
    }
    (void)fputs(event->is_incomplete ? ",\"incomplete\":true}}}]}\n" : "}}}]}\n", out);
    free(escaped);
}
