/* notification: what an event about a file means in S3. Layer 4, pure. */
#ifndef COMMON_OBJECTS_NOTIFICATION_H
#define COMMON_OBJECTS_NOTIFICATION_H

#include "stored_path.h"
#include "watch.pb-c.h"

#define BUCKET_NOTIFICATION_XATTR    "system.s3.notification"
#define NOTIFICATION_RULES_MAX       100U
#define NOTIFICATION_RULES_MAX_BYTES (16U << 10)
#define NOTIFICATION_ID_MAX_BYTES    255U
#define WEBHOOKS_MAX                 32U
/* A gateway ends its requests to a webhook within this time after it has renewed its claim. */
#define WEBHOOK_CLAIM_MS 15000U

struct notification {
    const char *name, *minio_name; /* "s3:ObjectCreated:Put" */
    bool is_tree;                  /* it stands for all keys that begin with its own */
    bool is_removal;
    char key[STORED_PATH_KEY_MAX_BYTES + 1];
};

/* bucket_bytes: the length of the bucket's path. False: no object has changed. */
bool notification_of(const Gfs__ChangeEvent *event, size_t bucket_bytes,
                     struct notification *ret_notification);
bool notification_is_minio(const Gfs__NotificationRule *rule);
bool notification_matches(const Gfs__NotificationRule *rule,
                          const struct notification *notification);
/* Whether a rule may have this event. Some of them never occur. */
bool notification_is_known(const char *pattern);

#endif
