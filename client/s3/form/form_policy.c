#include "form_policy.h"

#include <cjson/cJSON.h>
#include <string.h>
#include <sys/param.h>

#include "client/s3/base/s3_base.h"

/* cJSON recurses for each, and a connection's thread has a small stack. */
#define BRACKETS_MAX 200U

struct check {
    struct request *request;
    const struct fields *form;
    struct form_limits limits;
    bool is_covered[REQUEST_FIELDS_MAX];
    bool covers_bucket;
    const char *failed; /* the first field that breaks a condition */
};

static enum s3_err invalid(const struct check *check, const char *why)
{
    return request_fail(check->request, S3_ERR_INVALID_POLICY_DOCUMENT, "Invalid policy: %s.", why);
}

/* A browser uses the last of several content types, so each one must match. */
static bool all_start_with(const char *list, const char *prefix)
{
    for (const char *item = list; text_has_prefix(item, prefix);
         item += 1 + strspn(item + 1, " ")) {
        item = strchr(item, ',');
        if (item == NULL) {
            return true;
        }
    }
    return false;
}

/* A missing field counts as empty. */
static void match(struct check *check, const char *name, const char *wanted, bool is_prefix)
{
    const char *value = "";
    for (size_t i = 0; i < check->form->count; i++) {
        if (strcasecmp(check->form->items[i].name, name) == 0) {
            value = check->form->items[i].value;
            check->is_covered[i] = true;
        }
    }
    if (strcasecmp(name, "bucket") == 0) {
        value = check->request->bucket_name;
        check->covers_bucket = true;
    }
    bool holds = !is_prefix                              ? strcmp(value, wanted) == 0
                 : strcasecmp(name, "content-type") == 0 ? all_start_with(value, wanted)
                                                         : text_has_prefix(value, wanted);
    if (!holds && check->failed == NULL) {
        check->failed = name;
    }
}

static bool parse_size(const cJSON *item, uint64_t *ret_bytes)
{
    if (cJSON_IsString(item)) {
        return text_parse_u64(item->valuestring, ret_bytes);
    }
    if (!cJSON_IsNumber(item) || !(item->valuedouble >= 0)) {
        return false;
    }
    *ret_bytes = (uint64_t)MIN(item->valuedouble, (double)INT64_MAX);
    return true;
}

static enum s3_err apply_array(struct check *check, const cJSON *condition)
{
    const char *verb = cJSON_GetStringValue(condition->child);
    if (cJSON_GetArraySize(condition) != 3 || verb == NULL) {
        return invalid(check, "a condition has an operator and two arguments");
    }
    const cJSON *first = condition->child->next;
    if (strcasecmp(verb, "content-length-range") == 0) {
        struct form_limits range;
        if (!parse_size(first, &range.min_bytes) || !parse_size(first->next, &range.max_bytes)) {
            return invalid(check, "content-length-range takes two sizes");
        }
        check->limits.min_bytes = MAX(check->limits.min_bytes, range.min_bytes);
        check->limits.max_bytes = MIN(check->limits.max_bytes, range.max_bytes);
        return S3_OK;
    }
    const char *name = cJSON_GetStringValue(first);
    const char *wanted = cJSON_GetStringValue(first->next);
    bool is_prefix = strcasecmp(verb, "starts-with") == 0;
    if ((!is_prefix && strcasecmp(verb, "eq") != 0) || name == NULL || name[0] != '$' ||
        wanted == NULL) {
        return invalid(check, "expected eq or starts-with, a $field and a string");
    }
    match(check, name + 1, wanted, is_prefix);
    return S3_OK;
}

static enum s3_err apply_condition(struct check *check, const cJSON *condition)
{
    if (cJSON_IsArray(condition)) {
        return apply_array(check, condition);
    }
    if (!cJSON_IsObject(condition) || cJSON_GetArraySize(condition) != 1 ||
        !cJSON_IsString(condition->child)) {
        return invalid(check, "a condition is an array, or an object with one string");
    }
    match(check, condition->child->string, condition->child->valuestring, false);
    return S3_OK;
}

static bool needs_condition(const char *name)
{
    return !text_is_among(name, "policy signature x-amz-signature awsaccesskeyid") &&
           !text_has_prefix(name, "x-ignore-") && !text_has_prefix(name, "x-amz-checksum-");
}

/* NULL: the policy covers them all. */
static const char *find_extra_field(const struct check *check)
{
    for (size_t i = 0; i < check->form->count; i++) {
        if (!check->is_covered[i] && needs_condition(check->form->items[i].name)) {
            return check->form->items[i].name;
        }
    }
    return check->covers_bucket ? NULL : "bucket";
}

static enum s3_err apply_policy(struct check *check, const cJSON *policy, int64_t now_s)
{
    const char *expiration =
        cJSON_GetStringValue(cJSON_GetObjectItemCaseSensitive(policy, "expiration"));
    const cJSON *conditions = cJSON_GetObjectItemCaseSensitive(policy, "conditions");
    int64_t end_s = 0;
    if (expiration == NULL || !text_parse_iso_date(expiration, &end_s)) {
        return invalid(check, "it needs an expiration such as 2030-01-01T00:00:00Z");
    }
    if (!cJSON_IsArray(conditions)) {
        return invalid(check, "it needs an array of conditions");
    }
    for (const cJSON *item = conditions->child; item != NULL; item = item->next) {
        enum s3_err err = apply_condition(check, item);
        if (err != S3_OK) {
            return err;
        }
    }
    if (now_s > end_s) {
        return request_fail(check->request, S3_ERR_ACCESS_DENIED, "The policy has expired.");
    }
    if (check->failed != NULL) {
        return request_fail(check->request, S3_ERR_ACCESS_DENIED,
                            "The policy's condition for %s does not hold.", check->failed);
    }
    const char *extra = find_extra_field(check);
    return extra == NULL ? S3_OK
                         : request_fail(check->request, S3_ERR_ACCESS_DENIED,
                                        "The policy has no condition for %s.", extra);
}

enum s3_err form_policy_check(struct request *request, const char *base64,
                              const struct fields *form, int64_t now_s,
                              struct form_limits *inout_limits)
{
    struct check check = {.request = request, .form = form, .limits = *inout_limits};
    /* Some encoders break lines. */
    char *compact = request_alloc(request, strlen(base64) + 1);
    size_t len_bytes = 0;
    for (const char *at = base64; *at != '\0'; at++) {
        if (*at != '\r' && *at != '\n') {
            compact[len_bytes++] = *at;
        }
    }
    char *json = request_alloc(request, len_bytes + 1);
    if (!text_parse_base64(compact, (uint8_t *)json, len_bytes, &len_bytes)) {
        return invalid(&check, "it is not base64");
    }
    size_t brackets = 0;
    for (size_t i = 0; i < len_bytes; i++) {
        brackets += json[i] == '[' || json[i] == '{';
    }
    if (brackets > BRACKETS_MAX) {
        return invalid(&check, "it has too many conditions");
    }
    cJSON *policy = cJSON_ParseWithLength(json, len_bytes);
    enum s3_err err = cJSON_IsObject(policy) ? apply_policy(&check, policy, now_s)
                                             : invalid(&check, "it is not a JSON object");
    cJSON_Delete(policy);
    *inout_limits = check.limits;
    return err;
}
