#include "notification.h"

#include <ctype.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "gfs_limits.h"

#define FORMAT_REGULAR 0100000U

static const struct type {
    Gfs__ChangeKind kind;
    const char *operation; /* NULL: any */
    const char *name, *minio_name, *lifecycle_name;
} TYPES[] = {
#define TYPE(kind, operation, name, minio_name)                                                    \
    {                                                                                              \
        GFS__CHANGE_KIND__CHANGE_##kind, operation, "s3:Object" name, "s3:Object" minio_name, NULL \
    }
#define REMOVAL(kind, name)                                                                        \
    {                                                                                              \
        GFS__CHANGE_KIND__CHANGE_##kind, NULL, "s3:ObjectRemoved:" name, "s3:ObjectRemoved:" name, \
            "s3:LifecycleExpiration:" name                                                         \
    }
#define SAME(kind, operation, name) TYPE(kind, operation, name, name)
    SAME(CREATED, "CopyObject", "Created:Copy"),
    SAME(CREATED, "PostObject", "Created:Post"),
    SAME(CREATED, "CompleteMultipartUpload", "Created:CompleteMultipartUpload"),
    SAME(CREATED, NULL, "Created:Put"),
    SAME(MODIFIED, NULL, "Created:Put"),
    SAME(MOVED_TO, NULL, "Created:Put"),
    REMOVAL(REMOVED, "Delete"),
    REMOVAL(MOVED_FROM, "Delete"),
    REMOVAL(VERSION_REMOVED, "Delete"),
    REMOVAL(DELETE_MARKER, "DeleteMarkerCreated"),
    TYPE(ATTRIBUTES, "PutObjectTagging", "Tagging:Put", "Created:PutTagging"),
    TYPE(ATTRIBUTES, "DeleteObjectTagging", "Tagging:Delete", "Created:DeleteTagging"),
    SAME(ATTRIBUTES, "PutObjectAcl", "Acl:Put"),
    TYPE(ATTRIBUTES, "PutObjectRetention", "Retention:Put", "Created:PutRetention"),
    TYPE(ATTRIBUTES, "PutObjectLegalHold", "LegalHold:Put", "Created:PutLegalHold"),
};
#define TYPES_END (TYPES + sizeof(TYPES) / sizeof(TYPES[0]))

bool notification_of(const Gfs__ChangeEvent *event, size_t bucket_bytes,
                     struct notification *ret_notification)
{
    char path[GFS_PATH_MAX_BYTES + sizeof("/.s3f-")];
    size_t path_bytes = strlen(event->path);
    if (event->is_side_effect || path_bytes < bucket_bytes ||
        (!event->is_incomplete &&
         (event->format != FORMAT_REGULAR || path_bytes == bucket_bytes))) {
        return false;
    }
    /* A tree without an event for each file has the key of its folder, and a bucket an empty one.
     */
    bool is_bucket = path_bytes == bucket_bytes;
    (void)snprintf(path, sizeof(path), "%s%s", event->path + bucket_bytes + !is_bucket,
                   event->is_incomplete ? "/.s3f-" : "");
    Gfs__ChangeKind kind = notification_is_departure(event) && event->is_versioned
                               ? GFS__CHANGE_KIND__CHANGE_DELETE_MARKER
                               : event->kind;
    kind = event->changes_object ? GFS__CHANGE_KIND__CHANGE_MODIFIED : kind;
    bool has_expired = strcmp(event->operation, NOTIFICATION_EXPIRY) == 0;
    for (const struct type *type = TYPES; type < TYPES_END; type++) {
        if (type->kind == kind &&
            (type->operation == NULL || strcmp(type->operation, event->operation) == 0)) {
            ret_notification->name = type->name;
            ret_notification->is_tree = event->is_incomplete;
            ret_notification->minio_name = type->minio_name;
            ret_notification->is_removal = strstr(type->name, "Removed") != NULL;
            ret_notification->lifecycle_name = has_expired ? type->lifecycle_name : NULL;
            ret_notification->key[0] = '\0';
            return is_bucket || stored_path_listed_key(path, ret_notification->key);
        }
    }
    return false;
}

static bool begins(const char *text, const char *prefix)
{
    return strncmp(text, prefix, strlen(prefix)) == 0;
}

static bool covers(const char *pattern, const char *name)
{
    size_t family_bytes = (size_t)(strrchr(name, ':') + 1 - name);
    return strcmp(pattern, name) == 0 ||
           (strncmp(pattern, name, family_bytes) == 0 && strcmp(pattern + family_bytes, "*") == 0);
}

/* Whether the key begins with the pattern, or else ends with it. A star stands for any text. */
static bool fits(const char *key, const char *pattern, bool is_prefix)
{
    const char *at = key, *end = key + strlen(key);
    for (const char *part = pattern;; part++) {
        size_t len = strcspn(part, "*");
        bool is_last = part[len] == '\0';
        if (len > (size_t)(end - at)) {
            return false;
        }
        const char *from = !is_prefix && is_last ? end - len : at;
        at = memmem(from, is_prefix && part == pattern ? len : (size_t)(end - from), part, len);
        if (at == NULL || is_last) {
            return at != NULL;
        }
        at += len;
        part += len;
    }
}

/* AWS has filters encoded as in a form. A malformed escape stands for itself. */
static void decode(const char *text, char ret_text[STORED_PATH_KEY_MAX_BYTES + 1])
{
    size_t len = 0;
    for (const char *at = text; *at != '\0' && len < STORED_PATH_KEY_MAX_BYTES; at++) {
        bool is_escape =
            *at == '%' && isxdigit((unsigned char)at[1]) && isxdigit((unsigned char)at[2]);
        long byte = is_escape ? strtol((const char[]){at[1], at[2], '\0'}, NULL, 16) : 0;
        ret_text[len++] = (char)(byte != 0 ? byte : *at == '+' ? ' ' : *at);
        at += byte != 0 ? 2 : 0;
    }
    ret_text[len] = '\0';
}

/* A tree passes if one of its files might. */
static bool passes(const struct notification *notification, const char *prefix, const char *suffix)
{
    const char *key = notification->key;
    if (notification->is_tree) {
        return strncmp(key, prefix, strnlen(key, strcspn(prefix, "*"))) == 0;
    }
    return fits(key, prefix, true) && fits(key, suffix, false);
}

static bool is_minio(const Gfs__NotificationRule *rule)
{
    return begins(rule->arn, "arn:minio:");
}

static bool asks_for(const Gfs__NotificationRule *rule, const struct notification *notification,
                     bool as_lifecycle)
{
    char prefix[STORED_PATH_KEY_MAX_BYTES + 1], suffix[STORED_PATH_KEY_MAX_BYTES + 1];
    bool has_event = false;
    for (size_t i = 0; !has_event && i < rule->n_events; i++) {
        const char *event = rule->events[i];
        has_event = as_lifecycle ? covers(event, notification->lifecycle_name)
                                 : covers(event, notification->name) ||
                                       strcmp(event, notification->minio_name) == 0 ||
                                       (is_minio(rule) && covers(event, notification->minio_name));
    }
    if (!has_event || passes(notification, rule->prefix, rule->suffix)) {
        return has_event;
    }
    decode(rule->prefix, prefix);
    decode(rule->suffix, suffix);
    return !is_minio(rule) && passes(notification, prefix, suffix);
}

bool notification_match(const Gfs__NotificationRules *rules, const char *webhook,
                        const struct notification *notification, Gfs__ChangeTarget *inout_target)
{
    for (int pass = notification->lifecycle_name != NULL; rules != NULL && pass >= 0; pass--) {
        for (size_t i = 0; i < rules->n_rules && i < NOTIFICATION_RULES_MAX; i++) {
            const Gfs__NotificationRule *rule = rules->rules[i];
            if (strcmp(rule->webhook, webhook) == 0 && asks_for(rule, notification, pass > 0)) {
                inout_target->rule = rule->id;
                inout_target->is_minio = is_minio(rule);
                inout_target->is_lifecycle = pass > 0;
                return true;
            }
        }
    }
    return false;
}

bool notification_is_known(const char *pattern)
{
    for (const struct type *type = TYPES; type < TYPES_END; type++) {
        if (covers(pattern, type->name) || covers(pattern, type->minio_name) ||
            (type->lifecycle_name != NULL && covers(pattern, type->lifecycle_name))) {
            return true;
        }
    }
    /* mc asks for these by default. */
    return begins(pattern, "s3:ObjectAccessed:") || begins(pattern, "s3:BucketCreated:") ||
           begins(pattern, "s3:BucketRemoved:");
}
