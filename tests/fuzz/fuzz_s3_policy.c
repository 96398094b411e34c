/* A policy of a bucket or an access key, which is evaluated if it parses. The same text is also a
 * stored ACL, and the value of every condition key. */
#include <assert.h>
#include <string.h>

#include "client/s3/bucket/s3_bucket.h"

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t len_bytes);

static const char *value(void *text, enum iam_key key, const char *tag, size_t index)
{
    static const char *const others[] = {"10.0.0.1", "2026-11-28T10:30:00Z", "7", "true", NULL};
    return index == 0 ? text : others[index - 1];
}

static void check_policy(struct iam_policy *policy, const char *message, const char *text)
{
    assert((policy == NULL) == (message[0] != '\0') && strchr(message, '\n') == NULL);
    struct iam_request request = {.resource = IAM_ARN_PREFIX "b/ann/k",
                                  .user = "ann",
                                  .value = value,
                                  .arg = (void *)text};
    assert(policy == NULL || iam_evaluate(policy, &request) == IAM_NO_MATCH);
    for (request.action = IAM_GET_OBJECT; policy != NULL && request.action <= IAM_LIST_BUCKET;
         request.action++) {
        request.waived_keys = 0;
        enum iam_effect effect = iam_evaluate(policy, &request);
        request.waived_keys = UINT64_MAX;
        assert(effect != IAM_ALLOW || iam_evaluate(policy, &request) == IAM_ALLOW);
    }
    iam_policy_free(policy);
}

static void check_acl(const char *text)
{
    struct s3_acl acl;
    char once[ACL_TEXT_BYTES];
    char twice[ACL_TEXT_BYTES];
    acl_parse(text, 1, &acl);
    acl_format(&acl, 1, once);
    size_t count = acl.count;
    acl_parse(once, 1, &acl);
    acl_format(&acl, 1, once);
    acl_parse(once, 1, &acl);
    acl_format(&acl, 1, twice);
    assert(acl.count == count && strcmp(once, twice) == 0);
}

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t len_bytes)
{
    struct arena arena = {0};
    const char *json = len_bytes > 0 ? (const char *)data : "";
    const char *text = arena_copy(&arena, json, len_bytes);
    bool is_valid[3];
    for (size_t kind = 0; kind < 3; kind++) {
        struct iam_policy *policy = NULL;
        char message[IAM_MESSAGE_BYTES] = "";
        enum gfs_err err = kind == 0 ? iam_parse_identity(json, len_bytes, &policy, message)
                                     : iam_parse_bucket(json, len_bytes, kind == 1 ? "b" : NULL,
                                                        NULL, &policy, message);
        is_valid[kind] = err == GFS_OK;
        check_policy(policy, message, text);
    }
    assert(!is_valid[1] || (is_valid[2] && !is_valid[0]));
    check_acl(text);
    arena_release(&arena);
    return 0;
}
