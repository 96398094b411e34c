/*
 * iam: policy documents in the language of AWS IAM, for buckets and for access keys
 * (docs/reference/s3-access.md). Public header of common/iam. Layer 2, pure.
 *
 * A parsed policy never changes, so threads can share it. The parser refuses every element, action,
 * operator and condition key that it does not know, because a misspelled Deny would deny nothing.
 * A part that is valid but can never match is a mistake. It is refused in a new statement that
 * restricts access, and otherwise gives the policy a warning.
 */
#ifndef COMMON_IAM_H
#define COMMON_IAM_H

#include <stdbool.h>
#include <stddef.h>
#include <stdint.h>

#include "gfs_err.h"

#define IAM_POLICY_MAX_BYTES (20U << 10)
#define IAM_NESTING_MAX      8U
#define IAM_MESSAGE_BYTES    256
#define IAM_ANONYMOUS        "anonymous" /* as aws:userid and aws:PrincipalAccount */
#define IAM_ARN_PREFIX       "arn:aws:s3:::"

enum iam_action {
    IAM_NO_ACTION, /* no statement matches it */
#define IAM_ACTION(name, text, resource) IAM_##name,
#include "actions.tbl"
#undef IAM_ACTION
    IAM_ACTION_COUNT
};

enum iam_key {
#define IAM_KEY(name, text) IAM_KEY_##name,
#include "keys.tbl"
#undef IAM_KEY
    IAM_KEY_COUNT
};

#define IAM_KEY_BIT(key) (1ULL << (key))

const char *iam_action_name(enum iam_action action); /* "s3:GetObject" */
const char *iam_key_name(enum iam_key key);          /* "aws:SourceIp" */

/* ---- parsing ---- */

struct iam_policy;

/* These return INVAL for an invalid policy, and then set only ret_message, to a sentence. */

/* The stored policy of an access key or a session. Its statements have no Principal. */
enum gfs_err iam_parse_identity(const char *json, size_t len_bytes, struct iam_policy **ret_policy,
                                char ret_message[IAM_MESSAGE_BYTES]) GFS_MUST_CHECK;
/* Checks a new one, and removes a byte order mark and the white space outside of its strings. On
 * success, ret_message is its warning, or empty. */
enum gfs_err iam_compact_identity(char *inout_json,
                                  char ret_message[IAM_MESSAGE_BYTES]) GFS_MUST_CHECK;
/* A stored policy with only its Deny statements, on the heap; NULL: it has none. */
enum gfs_err iam_copy_denials(const char *json, char **ret_json) GFS_MUST_CHECK;
/* A NULL bucket skips the checks that only catch mistakes, such as a Resource in another bucket.
 * The statements of `replaced`, which may be NULL, do not count as new. */
enum gfs_err iam_parse_bucket(const char *json, size_t len_bytes, const char *bucket,
                              const char *replaced, struct iam_policy **ret_policy,
                              char ret_message[IAM_MESSAGE_BYTES]) GFS_MUST_CHECK;
/* A stored one, without those checks, because the bucket may have been renamed or copied since. The
 * resources that restrict access then apply under its present name; those that grant do not. */
enum gfs_err iam_parse_stored(const char *json, size_t len_bytes, const char *bucket,
                              struct iam_policy **ret_policy,
                              char ret_message[IAM_MESSAGE_BYTES]) GFS_MUST_CHECK;

/* Returns another reference, which needs its own iam_policy_free. Both accept NULL. */
struct iam_policy *iam_policy_share(struct iam_policy *policy);
void iam_policy_free(struct iam_policy *policy);

/* Whether it allows something to everybody, without a condition that fixes the user or network. */
bool iam_policy_is_public(const struct iam_policy *policy);
/* The first mistake that was not refused; NULL: it has none. Accepts NULL. */
const char *iam_policy_warning(const struct iam_policy *policy);
/* The names of users that a new Deny has as its Principal; NULL: there are no more. */
const char *iam_policy_denied_user(const struct iam_policy *policy, size_t index);
/* What gateways of release 0.4.0 would deny only in part, as the text for gateways_check_rule;
 * NULL: nothing. The second takes the policy of an access key. Both accept NULL. */
const char *iam_policy_newer_rule(const struct iam_policy *policy, bool has_versions);
const char *iam_identity_newer_rule(const char *json);
/* The length of the byte order mark that begins the text, or 0. */
size_t iam_mark_bytes(const char *json, size_t len_bytes);
/* Whether a condition or a variable names the key. */
bool iam_policy_uses(const struct iam_policy *policy, enum iam_key key);

/* A list of identity policies that have names. */
struct iam_grant {
    struct iam_grant *next;
    struct iam_policy *policy;
    char name[];
};

/* ---- evaluating ---- */

struct iam_request {
    enum iam_action action;
    const char *resource; /* an ARN */
    const char *user;     /* NULL: anonymous */
    uint32_t uid;
    /* The value of a condition key with this index; NULL: it has no more. `tag` is what follows the
     * slash in a key such as s3:ExistingObjectTag/TAG, else "". A NULL function: no key is set. */
    const char *(*value)(void *arg, enum iam_key key, const char *tag, size_t index);
    void *arg;
    /* IAM_KEY_BITs of keys that were checked by an earlier request. A condition on one of them
     * holds in an Allow statement, and fails in a Deny statement. */
    uint64_t waived_keys;
};

enum iam_effect { IAM_NO_MATCH, IAM_ALLOW, IAM_DENY };

enum iam_effect iam_evaluate(const struct iam_policy *policy, const struct iam_request *request);

#endif
