/* lifecycle: the rules by which a bucket's objects, versions and uploads expire. */
#ifndef S3_LIFECYCLE_H
#define S3_LIFECYCLE_H

#include "bucket.h"
#include "tags.h"

#define LIFECYCLE_DAY_MS 86400000
#define LIFECYCLE_NEVER  INT64_MAX

struct lifecycle_rule {
    const char *id; /* NULL: the client gave none */
    bool is_enabled;
    /* It applies to objects that meet all of these. */
    const char *prefix;
    struct field tags[TAGS_MAX];
    size_t tag_count;
    uint64_t min_bytes;
    uint64_t max_bytes;
    /* A number of days is 0 if the rule lacks that action. */
    uint64_t days;
    int64_t date_ms; /* or LIFECYCLE_NEVER */
    bool expires_markers;
    uint64_t noncurrent_days;
    uint64_t noncurrent_kept;
    uint64_t upload_days;
};

struct lifecycle {
    struct lifecycle_rule *rules;
    size_t count;
    int64_t day_ms;
};

enum lifecycle_kind {
    LIFECYCLE_CURRENT,
    LIFECYCLE_NONCURRENT,
    LIFECYCLE_LONE_MARKER, /* a delete marker that is the only version of its key */
    LIFECYCLE_UPLOAD,
};

struct lifecycle_item {
    enum lifecycle_kind kind;
    const char *key;
    const struct fields *tags; /* NULL: none */
    uint64_t size_bytes;
    int64_t since_ms;          /* when it was written, or became noncurrent */
    uint64_t newer_noncurrent; /* versions of its key */
};

/* The bucket's rules, none if it has no configuration. They live as long as the request. */
enum s3_err lifecycle_load(struct request *request, struct lifecycle *ret_lifecycle) GFS_MUST_CHECK;
bool lifecycle_rule_acts_on(const struct lifecycle_rule *rule, enum lifecycle_kind kind);
/* When the item expires, or LIFECYCLE_NEVER. *ret_rule is set if it does, and may be NULL. */
int64_t lifecycle_expiry_ms(const struct lifecycle *lifecycle, const struct lifecycle_item *item,
                            const struct lifecycle_rule **ret_rule);
/* A file's time in ms, within the years that a date can have. */
int64_t lifecycle_time_ms(int64_t time_s, uint32_t time_ns);

/* Adds x-amz-expiration to the response if a rule will expire this current version. */
void lifecycle_send_expiration(struct request *request, const char *key, uint64_t size_bytes,
                               const struct fields *tags, int64_t since_ms);

#endif
