/* form_policy: the document that says what a signed POST form may contain. Pure. */
#ifndef S3_FORM_POLICY_H
#define S3_FORM_POLICY_H

#include "client/s3/request/s3_request.h"

struct form_limits {
    uint64_t min_bytes;
    uint64_t max_bytes;
};

/* Checks the form's fields and request->bucket_name against a policy in base64, and narrows the
 * limits of the file's size. */
enum s3_err form_policy_check(struct request *request, const char *base64,
                              const struct fields *form, int64_t now_s,
                              struct form_limits *inout_limits) GFS_MUST_CHECK;

#endif
