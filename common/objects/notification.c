#include "notification.h"

#include <stdio.h>
#include <string.h>

#include "gfs_limits.h"

#define FORMAT_REGULAR 0100000U

static const struct type {
    Gfs__ChangeKind kind;
    const char *operation; /* NULL: any */
    const char *name, *minio_name;
} TYPES[] = {
#define TYPE(kind, operation, name, minio_name)                                              \
    {                                                                                        \
        GFS__CHANGE_KIND__CHANGE_##kind, operation, "s3:Object" name, "s3:Object" minio_name \
    }
#define SAME(kind, operation, name) TYPE(kind, operation, name, name)
    SAME(CREATED, "CopyObject", "Created:Copy"),
    SAME(CREATED, "PostObject", "Created:Post"),
    SAME(CREATED, "CompleteMultipartUpload", "Created:CompleteMultipartUpload"),
    SAME(CREATED, NULL, "Created:Put"),
    SAME(MODIFIED, NULL, "Created:Put"),
    SAME(MOVED_TO, NULL, "Created:Put"),
    SAME(REMOVED, NULL, "Removed:Delete"),
    SAME(MOVED_FROM, NULL, "Removed:Delete"),
    SAME(VERSION_REMOVED, NULL, "Removed:Delete"),
    SAME(DELETE_MARKER, NULL, "Removed:DeleteMarkerCreated"),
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
    if (event->is_side_effect || strlen(event->path) <= bucket_bytes + 1 ||
        (event->format != FORMAT_REGULAR && !event->is_incomplete)) {
        return false;
    }
    /* A tree that is too large for an event for each file has the key of its folder. */
    (void)snprintf(path, sizeof(path), "%s%s", event->path + bucket_bytes + 1,
                   event->is_incomplete ? "/.s3f-" : "");
    bool loses_name = event->kind == GFS__CHANGE_KIND__CHANGE_REMOVED ||
                      event->kind == GFS__CHANGE_KIND__CHANGE_MOVED_FROM;
    Gfs__ChangeKind kind =
        loses_name && event->is_versioned ? GFS__CHANGE_KIND__CHANGE_DELETE_MARKER : event->kind;
    kind = event->changes_object ? GFS__CHANGE_KIND__CHANGE_MODIFIED : kind;
    for (const struct type *type = TYPES; type < TYPES_END; type++) {
        if (type->kind == kind &&
            (type->operation == NULL || strcmp(type->operation, event->operation) == 0)) {
            ret_notification->name = type->name;
            ret_notification->is_tree = event->is_incomplete;
            ret_notification->minio_name = type->minio_name;
            ret_notification->is_removal = strstr(type->name, "Removed") != NULL;
            return stored_path_key(path, ret_notification->key);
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

bool notification_is_minio(const Gfs__NotificationRule *rule)
{
    return begins(rule->arn, "arn:minio:");
}

bool notification_matches(const Gfs__NotificationRule *rule,
                          const struct notification *notification)
{
    size_t key_bytes = strlen(notification->key), suffix_bytes = strlen(rule->suffix);
    bool has_prefix = begins(notification->key, rule->prefix);
    bool has_suffix = suffix_bytes <= key_bytes &&
                      strcmp(notification->key + key_bytes - suffix_bytes, rule->suffix) == 0;
    if (notification->is_tree ? !has_prefix && !begins(rule->prefix, notification->key)
                              : !has_prefix || !has_suffix) {
        return false;
    }
    for (size_t i = 0; i < rule->n_events; i++) {
        if (covers(rule->events[i], notification->name) ||
            strcmp(rule->events[i], notification->minio_name) == 0 ||
            (notification_is_minio(rule) && covers(rule->events[i], notification->minio_name))) {
            return true;
        }
    }
    return false;
}

bool notification_is_known(const char *pattern)
{
    for (const struct type *type = TYPES; type < TYPES_END; type++) {
        if (covers(pattern, type->name) || covers(pattern, type->minio_name)) {
            return true;
        }
    }
    /* mc asks for these by default. */
    return strcmp(pattern, "s3:ObjectAccessed:*") == 0 || begins(pattern, "s3:BucketCreated:") ||
           begins(pattern, "s3:BucketRemoved:");
}
