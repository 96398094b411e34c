#include "statement.h"

#include <ctype.h>
#include <fnmatch.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <strings.h>

#define IAM_USER_PREFIX "arn:aws:iam::"

enum resource_kind { ON_SERVICE = 1, ON_BUCKET = 2, ON_OBJECT = 4 };

static const enum resource_kind RESOURCE_KINDS[IAM_ACTION_COUNT] = {
#define IAM_ACTION(name, text, resource) [IAM_##name] = ON_##resource,
#include "actions.tbl"
#undef IAM_ACTION
};

#define ON_ANYTHING (ON_SERVICE | ON_BUCKET | ON_OBJECT)

/* A Deny of the first also denies the second, or a version id would be a way around it. */
static const enum iam_action FOR_VERSIONS[][2] = {
    {IAM_DELETE_OBJECT, IAM_DELETE_OBJECT_VERSION},
    {IAM_DELETE_OBJECT_TAGGING, IAM_DELETE_OBJECT_VERSION_TAGGING},
    {IAM_GET_OBJECT, IAM_GET_OBJECT_VERSION},
    {IAM_GET_OBJECT_ACL, IAM_GET_OBJECT_VERSION_ACL},
    {IAM_GET_OBJECT_TAGGING, IAM_GET_OBJECT_VERSION_TAGGING},
    {IAM_LIST_BUCKET, IAM_LIST_BUCKET_VERSIONS},
    {IAM_PUT_OBJECT_ACL, IAM_PUT_OBJECT_VERSION_ACL},
    {IAM_PUT_OBJECT_TAGGING, IAM_PUT_OBJECT_VERSION_TAGGING},
};

static bool has_prefix(const char *text, const char *prefix)
{
    return strncmp(text, prefix, strlen(prefix)) == 0;
}

bool statement_check_members(struct parse *parse, const cJSON *object, const char *const *names)
{
    for (const cJSON *member = object->child; member != NULL; member = member->next) {
        const char *const *name = names;
        while (*name != NULL && strcmp(*name, member->string) != 0) {
            name++;
        }
        if (*name == NULL) {
            parse->item = member;
            return document_fail(parse, "The element '%.80s' is unknown.", member->string);
        }
        if (cJSON_GetObjectItemCaseSensitive(object, *name) != member) {
            return document_fail(parse, "%s is given twice.", *name);
        }
    }
    return true;
}

/* The element NAME or NotNAME; NULL: the parse has failed. */
static const cJSON *find_either(struct parse *parse, const cJSON *object, const char *not_name,
                                bool *ret_is_not)
{
    const char *name = not_name + strlen("Not");
    const cJSON *plain = cJSON_GetObjectItemCaseSensitive(object, name);
    const cJSON *negated = cJSON_GetObjectItemCaseSensitive(object, not_name);
    if ((plain == NULL) == (negated == NULL)) {
        document_fail(parse, "It needs either %s or %s.", name, not_name);
        return NULL;
    }
    *ret_is_not = negated != NULL;
    return plain != NULL ? plain : negated;
}

static bool check_strings(struct parse *parse, const cJSON *element)
{
    parse->item = element;
    size_t count = document_count(element);
    bool is_valid = count > 0;
    const cJSON *item = document_first(element);
    for (size_t i = 0; i < count; i++, item = item->next) {
        is_valid &= cJSON_IsString(item) != 0;
    }
    return is_valid ||
           document_fail(parse, "%s must be a string or a list of strings.", element->string);
}

/* ---- principals ---- */

/* Each user is an account, which has the uid as its number. */
static bool add_user(struct parse *parse, const char *text, struct statement *statement)
{
    if (strcmp(text, "*") == 0) {
        statement->is_for_everybody = true;
        return true;
    }
    const char *name = text;
    size_t len = strlen(text);
    bool is_account = true;
    if (has_prefix(text, IAM_USER_PREFIX)) {
        name = text + strlen(IAM_USER_PREFIX);
        len = strcspn(name, ":");
        if (has_prefix(name + len, ":user/")) {
            name = strrchr(name, '/') + 1;
            len = strlen(name);
            is_account = false;
        } else if (strcmp(name + len, ":root") != 0) {
            len = 0;
        }
    }
    if (len == 0 || strcspn(name, ":*?") < len) {
        return document_fail(parse,
                             "The principal '%.80s' is not \"*\", a user's name, a uid, "
                             "arn:aws:iam::UID:root or arn:aws:iam:::user/NAME.",
                             text);
    }
    for (size_t i = 0; i < len; i++) {
        if ((name[i] <= ' ' || name[i] > '~' || strchr(",/$", name[i]) != NULL) &&
            !document_mistake(parse, "No user can have the name '%.80s'.", text)) {
            return false;
        }
    }
    struct named_user *user = document_alloc(parse, sizeof(*user));
    if (is_account && strspn(name, "0123456789") == len) {
        user->uid = strtoull(name, NULL, 10);
    } else {
        user->name = document_copy(parse, name, len);
    }
    user->next = statement->users;
    statement->users = user;
    return true;
}

static bool parse_principal(struct parse *parse, const cJSON *object, struct statement *statement)
{
    static const char *const kinds[] = {"AWS", "CanonicalUser", "Service", "Federated", NULL};
    const cJSON *element = find_either(parse, object, "NotPrincipal", &statement->is_not_principal);
    if (element == NULL) {
        return false;
    }
    if (statement->is_not_principal && statement->effect == IAM_ALLOW) {
        return document_fail(parse, "NotPrincipal needs the Effect Deny.");
    }
    const cJSON *only = document_count(element) == 1 ? document_first(element) : NULL;
    if (only != NULL && cJSON_IsString(only) && strcmp(only->valuestring, "*") == 0) {
        statement->is_for_everybody = true;
        return true;
    }
    if (!cJSON_IsObject(element) || element->child == NULL) {
        return document_fail(parse, "%s must be \"*\" or an object such as {\"AWS\": \"ann\"}.",
                             element->string);
    }
    if (!statement_check_members(parse, element, kinds)) {
        return false;
    }
    for (const cJSON *kind = element->child; kind != NULL; kind = kind->next) {
        if (!check_strings(parse, kind)) {
            return false;
        }
        if (strcmp(kind->string, "Service") == 0 || strcmp(kind->string, "Federated") == 0) {
            continue; /* no request comes from one */
        }
        const cJSON *item = document_first(kind);
        for (size_t left = document_count(kind); left > 0; left--, item = item->next) {
            parse->item = item;
            if (!add_user(parse, item->valuestring, statement)) {
                return false;
            }
        }
    }
    return true;
}

static bool names_caller(const struct statement *statement, const struct iam_request *request)
{
    if (statement->is_for_everybody || request->user == NULL) {
        return statement->is_for_everybody;
    }
    for (const struct named_user *user = statement->users; user != NULL; user = user->next) {
        if (user->name != NULL ? strcmp(user->name, request->user) == 0
                               : user->uid == request->uid) {
            return true;
        }
    }
    return false;
}

/* ---- actions ---- */

/* SERVICE:NAME. In a Deny, an action of S3 after another service is taken for a typing mistake. */
static bool is_of_other_service(const char *text, enum iam_effect effect)
{
    const char *name = strchr(text, ':') + 1;
    bool is_valid = name > text + 1 && *name != '\0' && strchr(name, ':') == NULL;
    for (const char *at = text; *at != '\0'; at++) {
        is_valid &= isalnum((unsigned char)*at) || strchr(":-*?", *at) != NULL;
    }
    bool may_be_typo = effect == IAM_DENY && strncasecmp(text, "s3-", strlen("s3-")) != 0;
    for (enum iam_action action = IAM_NO_ACTION + 1; action < IAM_ACTION_COUNT; action++) {
        is_valid &= !may_be_typo || strcasecmp(name, iam_action_name(action) + strlen("s3:")) != 0;
    }
    return is_valid;
}

static bool add_actions(struct parse *parse, const char *text, const struct statement_rules *rules,
                        struct statement *statement)
{
    struct pattern pattern;
    if (!pattern_parse(parse, text, PATTERN_WILDCARDS | PATTERN_ANY_CASE, &pattern)) {
        return false;
    }
    bool is_known = false;
    for (enum iam_action action = IAM_NO_ACTION + 1; action < IAM_ACTION_COUNT; action++) {
        if (pattern_matches(&pattern, iam_action_name(action), NULL) &&
            (!rules->has_principal || has_prefix(iam_action_name(action), "s3:"))) {
            statement->actions[action] = true;
            is_known = true;
        }
    }
    /* A user's policy may be about other services too. */
    if (!is_known && !rules->has_principal && strchr(text, ':') != NULL &&
        strncasecmp(text, "s3:", strlen("s3:")) != 0) {
        return is_of_other_service(text, statement->effect) ||
               document_mistake(parse, "The action '%.80s' is unknown.", text);
    }
    return is_known || document_fail(parse, "The action '%.80s' is unknown.", text);
}

static bool parse_actions(struct parse *parse, const cJSON *object,
                          const struct statement_rules *rules, struct statement *statement)
{
    bool is_not = false;
    const cJSON *element = find_either(parse, object, "NotAction", &is_not);
    if (element == NULL || !check_strings(parse, element)) {
        return false;
    }
    const cJSON *item = document_first(element);
    for (size_t left = document_count(element); left > 0; left--, item = item->next) {
        parse->item = item;
        if (!add_actions(parse, item->valuestring, rules, statement)) {
            return false;
        }
    }
    for (enum iam_action action = IAM_NO_ACTION + 1; action < IAM_ACTION_COUNT; action++) {
        statement->actions[action] ^= is_not;
    }
    for (size_t i = 0; i < sizeof(FOR_VERSIONS) / sizeof(FOR_VERSIONS[0]); i++) {
        if (statement->effect == IAM_DENY && !is_not && statement->actions[FOR_VERSIONS[i][0]] &&
            !statement->actions[FOR_VERSIONS[i][1]]) {
            statement->actions[FOR_VERSIONS[i][1]] = true;
            parse->policy->denies_unnamed_versions = true;
        }
    }
    return true;
}

/* ---- resources ---- */

/* What the ARN can match in the bucket: a set of enum resource_kind. */
static uint32_t kinds_in_bucket(struct parse *parse, const char *arn, const char *bucket)
{
    if (!has_prefix(arn, IAM_ARN_PREFIX)) {
        return strcmp(arn, "*") == 0 ? ON_BUCKET | ON_OBJECT : 0;
    }
    const char *path = arn + strlen(IAM_ARN_PREFIX);
    const char *name = document_copy(parse, path, strcspn(path, "/"));
    struct pattern pattern;
    if (!pattern_parse(parse, name, PATTERN_WILDCARDS, &pattern) ||
        !(pattern_matches(&pattern, bucket, NULL) || strstr(name, "${") != NULL)) {
        return 0;
    }
    if (strchr(path, '/') != NULL) {
        return ON_OBJECT;
    }
    return strchr(name, '*') != NULL ? ON_BUCKET | ON_OBJECT : ON_BUCKET;
}

/* The same in any bucket. 0: it is malformed, or of another service. */
static uint32_t kinds_of(struct parse *parse, const char *arn)
{
    static const char *const fields[] = {"arn", "aws", "s3", "", ""};
    char *rest = document_copy(parse, arn, strlen(arn));
    for (size_t i = 0; i < sizeof(fields) / sizeof(fields[0]); i++) {
        const char *field = strsep(&rest, ":");
        if (fnmatch(field, fields[i], 0) != 0 || rest == NULL) {
            /* A star also matches colons. */
            size_t len = strcspn(arn, "*");
            return rest == NULL && arn[len] == '*' && strncmp(arn, IAM_ARN_PREFIX, len) == 0
                       ? ON_ANYTHING
                       : 0;
        }
    }
    const char *name = strsep(&rest, "/");
    if (strstr(name, "${") != NULL) {
        return rest != NULL ? ON_OBJECT : ON_ANYTHING;
    }
    bool is_valid = name[0] != '\0' && name[0] != ' ' && name[strlen(name) - 1] != ' ';
    for (const char *at = name; *at != '\0'; at++) {
        is_valid &= (unsigned char)*at >= ' ' && *at != ':' && *at != '\\';
    }
    if (!is_valid || rest != NULL) {
        return is_valid && *rest != '\0' ? ON_OBJECT : 0;
    }
    return strchr(name, '*') != NULL ? ON_ANYTHING : ON_BUCKET;
}

/* Whether one of the statement's Actions is no action of S3, or matches more than those. */
static bool names_other_service(const cJSON *object)
{
    const cJSON *element = cJSON_GetObjectItemCaseSensitive(object, "Action");
    const cJSON *item = document_first(element);
    bool is_named = element == NULL;
    for (size_t left = document_count(element); left > 0; left--, item = item->next) {
        is_named |= strncasecmp(item->valuestring, "s3:", strlen("s3:")) != 0;
    }
    return is_named;
}

static bool check_arn(struct parse *parse, const cJSON *object, const char *arn)
{
    const char *star = strrchr(arn, '*');
    if (star != NULL && star[1] == ' ' && star[1 + strspn(star + 1, " ")] == '\0') {
        return document_mistake(parse, "The resource '%.80s' ends with a space; remove it.", arn);
    }
    bool is_of_s3 = fnmatch("arn:*:[Ss]3:*", arn, 0) == 0 || fnmatch("arn:[Ss]3:*", arn, 0) == 0;
    return kinds_of(parse, arn) != 0 || (!is_of_s3 && names_other_service(object)) ||
           document_mistake(parse,
                            "The resource '%.80s' can never match; write " IAM_ARN_PREFIX
                            "BUCKET or " IAM_ARN_PREFIX "BUCKET/KEY, where KEY may be *.",
                            arn);
}

/* Each Action of a Deny must apply to one of its resources. */
static bool check_deny(struct parse *parse, const cJSON *object, uint32_t kinds)
{
    const cJSON *element = cJSON_GetObjectItemCaseSensitive(object, "Action");
    const cJSON *item = document_first(element);
    for (size_t left = document_count(element); left > 0; left--, item = item->next) {
        uint32_t needed = 0;
        for (enum iam_action action = IAM_NO_ACTION + 1; action < IAM_ACTION_COUNT; action++) {
            if (fnmatch(item->valuestring, iam_action_name(action), FNM_CASEFOLD) == 0) {
                needed |= RESOURCE_KINDS[action];
            }
        }
        parse->item = item;
        if ((needed != 0 ? (needed & kinds) == 0 : (kinds & ON_SERVICE) == 0) &&
            !document_mistake(
                parse,
                "The action '%.60s' applies to no Resource. A bucket is " IAM_ARN_PREFIX
                "BUCKET, and its objects are " IAM_ARN_PREFIX "BUCKET/*.",
                item->valuestring)) {
            return false;
        }
    }
    return true;
}

static bool check_actions_apply(struct parse *parse, const struct statement *statement,
                                uint32_t kinds, const char *bucket)
{
    for (enum iam_action action = 0; action < IAM_ACTION_COUNT; action++) {
        if (statement->actions[action] && (RESOURCE_KINDS[action] & kinds) != 0) {
            return true;
        }
    }
    return document_fail(parse,
                         "No Action applies to its Resource. The bucket is " IAM_ARN_PREFIX
                         "%.63s, and its objects are " IAM_ARN_PREFIX "%.63s/*.",
                         bucket, bucket);
}

/* The ARN with this bucket's name, if it has that of another one. */
static const char *move_to_bucket(struct parse *parse, const char *arn, const char *bucket)
{
    if (!has_prefix(arn, IAM_ARN_PREFIX) || kinds_in_bucket(parse, arn, bucket) != 0) {
        return arn;
    }
    const char *name = arn + strlen(IAM_ARN_PREFIX);
    size_t len = strcspn(name, "/");
    size_t bytes = strlen(arn) + strlen(bucket) + 1;
    char *moved = document_alloc(parse, bytes);
    /* A star in the name also matches keys. */
    snprintf(moved, bytes, IAM_ARN_PREFIX "%s%s%s", bucket,
             memchr(name, '*', len) != NULL ? "*" : "", name + len);
    return moved;
}

static bool parse_resources(struct parse *parse, const cJSON *object,
                            const struct statement_rules *rules, struct statement *statement)
{
    const char *bucket = rules->bucket;
    const cJSON *element = find_either(parse, object, "NotResource", &statement->is_not_resource);
    if (element == NULL || !check_strings(parse, element)) {
        return false;
    }
    statement->resource_count = document_count(element);
    statement->resources =
        document_alloc(parse, statement->resource_count * sizeof(*statement->resources));
    uint32_t all_kinds = 0;
    const cJSON *all_keys = NULL;
    const cJSON *item = document_first(element);
    for (size_t i = 0; i < statement->resource_count; i++, item = item->next) {
        const char *arn = item->valuestring;
        parse->item = item;
        if (strcmp(arn, "*") != 0 && !has_prefix(arn, "arn:")) {
            return document_fail(parse,
                                 "The resource '%.80s' is not an ARN such as " IAM_ARN_PREFIX
                                 "BUCKET/*.",
                                 arn);
        }
        bool restricts = (statement->effect == IAM_DENY) != statement->is_not_resource;
        if (restricts && rules->stored_in != NULL) {
            arn = move_to_bucket(parse, arn, rules->stored_in);
        }
        if (!pattern_parse(parse, arn, PATTERN_WILDCARDS | PATTERN_VARIABLES,
                           &statement->resources[i])) {
            return false;
        }
        uint32_t kinds =
            bucket != NULL ? kinds_in_bucket(parse, arn, bucket) : kinds_of(parse, arn);
        if (kinds == 0 && bucket != NULL) {
            return document_fail(parse, "The resource '%.80s' is not in the bucket %.63s.", arn,
                                 bucket);
        }
        if (!check_arn(parse, object, arn)) {
            return false;
        }
        all_kinds |= kinds != 0 ? kinds : ON_SERVICE; /* another one */
        all_keys = strcmp(arn + strcspn(arn, "/"), "/*") == 0 ? item : all_keys;
    }
    if (statement->is_for_everybody && statement->actions[IAM_LIST_BUCKET]) {
        bool covers_bucket = statement->is_not_resource || (all_kinds & ON_BUCKET) != 0;
        parse->allows_listing |= statement->effect == IAM_ALLOW && covers_bucket;
        if (statement->effect == IAM_DENY && !covers_bucket && all_keys != NULL) {
            parse->denied_keys = all_keys;
        }
    }
    if (statement->is_not_resource) {
        return true;
    }
    return (bucket == NULL || check_actions_apply(parse, statement, all_kinds, bucket)) &&
           (statement->effect != IAM_DENY || check_deny(parse, object, all_kinds));
}

static bool names_resource(const struct statement *statement, const struct iam_request *request)
{
    for (size_t i = 0; i < statement->resource_count; i++) {
        if (pattern_matches(&statement->resources[i], request->resource, request)) {
            return true;
        }
    }
    return false;
}

/* ---- the whole ---- */

/* Each Action of a Deny must be able to meet its conditions. */
static bool check_deny_conditions(struct parse *parse, const cJSON *object,
                                  const struct statement *statement)
{
    static const enum iam_action listings[] = {IAM_LIST_BUCKET, IAM_LIST_BUCKET_VERSIONS,
                                               IAM_LIST_BUCKET_MULTIPART_UPLOADS, IAM_LIST_TRASH};
    if (statement->effect != IAM_DENY || !condition_needs_listing(statement->conditions)) {
        return true;
    }
    const cJSON *element = cJSON_GetObjectItemCaseSensitive(object, "Action");
    const cJSON *item = document_first(element);
    for (size_t left = document_count(element); left > 0; left--, item = item->next) {
        bool lists = false;
        for (size_t i = 0; i < sizeof(listings) / sizeof(listings[0]); i++) {
            lists |= fnmatch(item->valuestring, iam_action_name(listings[i]), FNM_CASEFOLD) == 0;
        }
        parse->item = item;
        if (!lists) {
            return document_mistake(parse,
                                    "'%.40s' has no s3:prefix, s3:delimiter or s3:max-keys. Name "
                                    "its objects in the Resource: BUCKET/PREFIX*.",
                                    item->valuestring);
        }
    }
    return true;
}

bool statement_parse(struct parse *parse, const cJSON *object, const struct statement_rules *rules,
                     struct statement *ret_statement)
{
    static const char *const members[] = {"Sid",       "Effect",    "Principal", "NotPrincipal",
                                          "Action",    "NotAction", "Resource",  "NotResource",
                                          "Condition", NULL};
    if (!cJSON_IsObject(object)) {
        return document_fail(parse, "It must be an object.");
    }
    if (!statement_check_members(parse, object, members)) {
        return false;
    }
    const char *effect = cJSON_GetStringValue(cJSON_GetObjectItemCaseSensitive(object, "Effect"));
    if (effect == NULL || (strcmp(effect, "Allow") != 0 && strcmp(effect, "Deny") != 0)) {
        return document_fail(parse, "The Effect must be Allow or Deny.");
    }
    *ret_statement = (struct statement){
        .effect = strcmp(effect, "Allow") == 0 ? IAM_ALLOW : IAM_DENY,
        .is_for_everybody = !rules->has_principal,
    };
    parse->is_in_deny = ret_statement->effect == IAM_DENY;
    if (rules->has_principal) {
        if (!parse_principal(parse, object, ret_statement)) {
            return false;
        }
    } else if (cJSON_HasObjectItem(object, "Principal") ||
               cJSON_HasObjectItem(object, "NotPrincipal")) {
        return document_fail(parse, "Only a bucket policy has a Principal.");
    }
    const cJSON *condition = cJSON_GetObjectItemCaseSensitive(object, "Condition");
    return parse_actions(parse, object, rules, ret_statement) &&
           parse_resources(parse, object, rules, ret_statement) &&
           (condition == NULL || condition_parse(parse, condition, &ret_statement->conditions)) &&
           check_deny_conditions(parse, object, ret_statement);
}

bool statement_applies(const struct statement *statement, const struct iam_request *request)
{
    return statement->actions[request->action] &&
           names_caller(statement, request) != statement->is_not_principal &&
           names_resource(statement, request) != statement->is_not_resource &&
           condition_holds(statement->conditions, request, statement->effect == IAM_ALLOW);
}

bool statement_is_public(const struct statement *statement)
{
    return statement->effect == IAM_ALLOW && statement->is_for_everybody &&
           !condition_limits_callers(statement->conditions);
}
