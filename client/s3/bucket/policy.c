#include "policy.h"

#include <cjson/cJSON.h>
#include <pthread.h>
#include <string.h>
#include <strings.h>

#define COUNT(array) (sizeof(array) / sizeof((array)[0]))
#define ARN_PREFIX   "arn:aws:s3:::"
#define ON_OBJECTS   (POLICY_GET | POLICY_GET_VERSION)
#define NESTING_MAX  8U

struct named_grant {
    const char *name;
    uint32_t grants;
};

static const struct named_grant ACLS[] = {
    {"private", 0},
    {"public-read", POLICY_READ},
    {"public-read-write", POLICY_READ | POLICY_WRITE},
};

static const struct named_grant ACTIONS[] = {
    {"s3:GetObject", POLICY_GET},
    {"s3:GetObjectVersion", POLICY_GET_VERSION},
    {"s3:ListBucket", POLICY_LIST},
    {"s3:ListBucketVersions", POLICY_LIST_VERSIONS},
    {"s3:GetBucketLocation", POLICY_LOCATION},
};

bool policy_parse_acl(const char *name, uint32_t *ret_grants)
{
    for (size_t i = 0; i < COUNT(ACLS); i++) {
        if (strcmp(name, ACLS[i].name) == 0) {
            *ret_grants = ACLS[i].grants;
            return true;
        }
    }
    return false;
}

const char *policy_acl_name(uint32_t grants)
{
    for (size_t i = 0; i < COUNT(ACLS); i++) {
        if (ACLS[i].grants == grants) {
            return ACLS[i].name;
        }
    }
    return NULL;
}

/* The state of one parse. The first failure is kept. */
struct parse {
    const char *bucket_name;
    enum s3_err err;
    const char *reason;
};

static uint32_t fail(struct parse *parse, enum s3_err err, const char *reason)
{
    if (parse->err == S3_OK) {
        parse->err = err;
        parse->reason = reason;
    }
    return 0;
}

static uint32_t of_action(struct parse *parse, const char *action)
{
    for (size_t i = 0; i < COUNT(ACTIONS); i++) {
        if (strcasecmp(action, ACTIONS[i].name) == 0) {
            return ACTIONS[i].grants;
        }
    }
    return fail(parse, S3_ERR_NOT_IMPLEMENTED,
                "A policy can allow only s3:GetObject, s3:GetObjectVersion, s3:ListBucket, "
                "s3:ListBucketVersions and s3:GetBucketLocation.");
}

/* Returns the grants that apply to such a resource. */
static uint32_t of_resource(struct parse *parse, const char *arn)
{
    if (strcmp(arn, ARN_PREFIX "*") == 0) {
        return POLICY_READ;
    }
    if (strcmp(arn, ARN_PREFIX "*/*") == 0) {
        return ON_OBJECTS;
    }
    size_t name_bytes = strlen(parse->bucket_name);
    if (strncmp(arn, ARN_PREFIX, strlen(ARN_PREFIX)) == 0 &&
        strncmp(arn + strlen(ARN_PREFIX), parse->bucket_name, name_bytes) == 0) {
        const char *rest = arn + strlen(ARN_PREFIX) + name_bytes;
        if (rest[0] == '\0') {
            return POLICY_READ & ~(uint32_t)ON_OBJECTS;
        }
        if (strcmp(rest, "/*") == 0) {
            return ON_OBJECTS;
        }
        if (rest[0] == '/') {
            return fail(parse, S3_ERR_NOT_IMPLEMENTED, "A policy must cover all objects or none.");
        }
    }
    return fail(parse, S3_ERR_MALFORMED_POLICY, "A Resource is not this bucket.");
}

static uint32_t of_principal(struct parse *parse, const char *principal)
{
    return strcmp(principal, "*") == 0
               ? POLICY_READ
               : fail(parse, S3_ERR_NOT_IMPLEMENTED,
                      "The Principal must be \"*\". Give users access with file permissions.");
}

/* The union over a string or an array of strings. */
static uint32_t of_strings(struct parse *parse, const cJSON *value,
                           uint32_t (*of_one)(struct parse *parse, const char *text))
{
    if (cJSON_IsString(value)) {
        return of_one(parse, value->valuestring);
    }
    if (value == NULL || !cJSON_IsArray(value) || value->child == NULL) {
        return fail(parse, S3_ERR_MALFORMED_POLICY,
                    "A statement needs a Principal, an Action and a Resource.");
    }
    uint32_t grants = 0;
    for (const cJSON *item = value->child; item != NULL; item = item->next) {
        grants |= cJSON_IsString(item)
                      ? of_one(parse, item->valuestring)
                      : fail(parse, S3_ERR_MALFORMED_POLICY, "A list must hold strings.");
    }
    return grants;
}

/* Whether the object has only members of the NULL-terminated list, and each at most once. */
static bool has_only(const cJSON *object, const char *const *names)
{
    int known = 0;
    for (; *names != NULL; names++) {
        known += cJSON_GetObjectItemCaseSensitive(object, *names) != NULL;
    }
    return known == cJSON_GetArraySize(object);
}

static uint32_t of_statement(struct parse *parse, const cJSON *statement)
{
    static const char *const members[] = {"Sid", "Effect", "Principal", "Action", "Resource", NULL};
    const char *effect =
        cJSON_GetStringValue(cJSON_GetObjectItemCaseSensitive(statement, "Effect"));
    if (effect == NULL || (strcmp(effect, "Allow") != 0 && strcmp(effect, "Deny") != 0)) {
        return fail(parse, S3_ERR_MALFORMED_POLICY, "The Effect must be Allow or Deny.");
    }
    if (strcmp(effect, "Allow") == 0 && cJSON_HasObjectItem(statement, "NotPrincipal")) {
        return fail(parse, S3_ERR_MALFORMED_POLICY, "NotPrincipal needs the Effect Deny.");
    }
    if (strcmp(effect, "Deny") == 0 || !has_only(statement, members)) {
        return fail(parse, S3_ERR_NOT_IMPLEMENTED,
                    "A statement can only allow, without conditions or exceptions.");
    }
    const cJSON *principal = cJSON_GetObjectItemCaseSensitive(statement, "Principal");
    if (cJSON_IsObject(principal)) {
        if (cJSON_GetArraySize(principal) != 1 || strcmp(principal->child->string, "AWS") != 0) {
            return of_principal(parse, "");
        }
        principal = principal->child;
    }
    uint32_t grants = of_strings(parse, principal, of_principal);
    grants &= of_strings(parse, cJSON_GetObjectItemCaseSensitive(statement, "Action"), of_action);
    grants &=
        of_strings(parse, cJSON_GetObjectItemCaseSensitive(statement, "Resource"), of_resource);
    return grants != 0 ? grants
                       : fail(parse, S3_ERR_MALFORMED_POLICY,
                              "No Action of a statement applies to its Resource.");
}

static uint32_t of_policy(struct parse *parse, const cJSON *policy)
{
    static const char *const members[] = {"Version", "Id", "Statement", NULL};
    const cJSON *statements = cJSON_GetObjectItemCaseSensitive(policy, "Statement");
    if (statements == NULL || statements->child == NULL || !has_only(policy, members)) {
        return fail(parse, S3_ERR_MALFORMED_POLICY, "A policy is a JSON object with statements.");
    }
    if (cJSON_IsObject(statements)) {
        return of_statement(parse, statements);
    }
    uint32_t grants = 0;
    for (const cJSON *item = statements->child; item != NULL; item = item->next) {
        grants |= of_statement(parse, item);
    }
    return grants;
}

/* cJSON recurses for each level, and cuts a string at an escaped NUL. */
static bool is_safe_to_parse(const char *json)
{
    unsigned depth = 0;
    bool is_in_string = false;
    for (const char *at = json; *at != '\0' && depth <= NESTING_MAX; at++) {
        if (*at == '"') {
            is_in_string = !is_in_string;
        } else if (is_in_string && *at == '\\' && at[1] != '\0') {
            if (strncmp(++at, "u0000", 5) == 0) {
                return false;
            }
        } else if (!is_in_string && (*at == '[' || *at == '{')) {
            depth++;
        } else if (!is_in_string && (*at == ']' || *at == '}')) {
            depth--;
        }
    }
    return depth == 0;
}

enum s3_err policy_parse(const char *json, const char *bucket_name, uint32_t *ret_grants,
                         const char **ret_reason)
{
    static pthread_mutex_t lock = PTHREAD_MUTEX_INITIALIZER; /* cJSON sets a global variable */
    cJSON *policy = NULL;
    if (is_safe_to_parse(json)) {
        pthread_mutex_lock(&lock);
        policy = cJSON_ParseWithOpts(json, NULL, true);
        pthread_mutex_unlock(&lock);
    }
    struct parse parse = {.bucket_name = bucket_name};
    uint32_t grants = of_policy(&parse, policy);
    cJSON_Delete(policy);
    if (parse.err == S3_OK) {
        *ret_grants = grants;
    } else {
        *ret_reason = parse.reason;
    }
    return parse.err;
}
