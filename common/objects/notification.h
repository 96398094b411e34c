/* notification: what an event about a file means in S3. Layer 4, pure. */
#ifndef COMMON_OBJECTS_NOTIFICATION_H
#define COMMON_OBJECTS_NOTIFICATION_H

#include "stored_path.h"
#include "watch.pb-c.h"

#define BUCKET_NOTIFICATION_XATTR    "system.s3.notification"
#define NOTIFICATION_RULES_MAX       100U
#define NOTIFICATION_RULES_MAX_BYTES (16U << 10)
#define NOTIFICATION_ID_MAX_BYTES    255U
#define NOTIFICATION_EXPIRY          "LifecycleExpiration" /* as an event's operation */
#define NOTIFICATION_AGENT_MAX_BYTES 255
#define WEBHOOKS_MAX                 32U
/* A gateway ends its requests to a webhook within this time after it has renewed its claim. */
#define WEBHOOK_CLAIM_MS 15000U

struct notification {
    const char *name, *minio_name; /* "s3:ObjectCreated:Put" */
    const char *lifecycle_name;    /* NULL: the object has not expired */
    bool is_tree;                  /* it stands for all keys that begin with its own */
    bool is_removal;
    char key[GFS_OBJECT_KEY_MAX_BYTES + 1];
};

static inline bool notification_is_departure(const Gfs__ChangeEvent *event)
{
    return event->kind == GFS__CHANGE_KIND__CHANGE_REMOVED ||
           event->kind == GFS__CHANGE_KIND__CHANGE_MOVED_FROM;
}

/* bucket_bytes: the length of the bucket's path. False: no object has changed. */
bool notification_of(const Gfs__ChangeEvent *event, size_t bucket_bytes,
                     struct notification *ret_notification);
/* Whether a rule for that webhook matches. Sets the target's rule, which it borrows, and format.
 * `rules` may be NULL. */
bool notification_match(const Gfs__NotificationRules *rules, const char *webhook,
                        const struct notification *notification, Gfs__ChangeTarget *inout_target);
/* Whether a rule may have this event. Some of them never occur. */
bool notification_is_known(const char *pattern);

#endif
