/* rules: a bucket's notification configuration. Layer 7. */
#ifndef S3_NOTIFY_RULES_H
#define S3_NOTIFY_RULES_H

#include "client/s3/bucket/s3_bucket.h"

/* The rules live as long as the request and the elements. */
enum s3_err rules_parse(struct request *request, const struct xml_element *root,
                        Gfs__NotificationRules *ret_rules) GFS_MUST_CHECK;
enum s3_err rules_add_event(struct request *request, Gfs__NotificationRule *rule,
                            const char *name) GFS_MUST_CHECK;
/* Turns on the events of request->bucket, if it may use these webhooks. */
enum s3_err rules_enable(struct request *request, char **webhooks, size_t count) GFS_MUST_CHECK;
/* It lives as long as the request. */
Gfs__Context *rules_context(struct request *request, const struct gfs_caller *caller);

#endif
