/* A policy as a whole: its JSON, and the combination of its statements. Layer 2. */
#include <assert.h>
#include <pthread.h>
#include <stdio.h>
#include <string.h>

#include "common/base/base.h"
#include "statement.h"

size_t iam_mark_bytes(const char *json, size_t len_bytes)
{
    return len_bytes >= 3 && memcmp(json, "\xef\xbb\xbf", 3) == 0 ? 3 : 0;
}

/* cJSON accepts these, but no name of a request would match. */
static bool check_characters(struct parse *parse, const char *text)
{
    size_t line = 1;
    bool is_in_string = false;
    for (size_t len = 0; *text != '\0'; text += len) {
        len = utf8_len((const unsigned char *)text);
        if (len == 0) {
            return document_mistake(parse, "Line %zu is not UTF-8; save the policy as UTF-8.",
                                    line);
        }
        if (is_in_string && (unsigned char)*text < ' ') {
            return document_mistake(parse,
                                    "A string in line %zu has a line break or a control character.",
                                    line);
        }
        line += *text == '\n';
        is_in_string ^= *text == '"';
        len += text[0] == '\\' && (text[1] == '"' || text[1] == '\\');
    }
    return true;
}

/* cJSON recurses for each level, and cuts a string at a NUL. */
static bool check_text(struct parse *parse, const char *json, size_t len_bytes)
{
    if (len_bytes > IAM_POLICY_MAX_BYTES) {
        return document_fail(parse, "A policy has at most 20 KiB.");
    }
    int depth = 0;
    bool is_in_string = false;
    for (size_t i = 0; i < len_bytes; i++) {
        if (json[i] == '\0') {
            return document_fail(parse,
                                 "The policy has a NUL byte, as UTF-16 does; save it as UTF-8.");
        }
        if (len_bytes - i >= 6 && memcmp(json + i, "\\u0000", 6) == 0) {
            return document_fail(parse, "A policy cannot contain a NUL character.");
        }
        if (json[i] == '"') {
            is_in_string = !is_in_string;
        } else if (is_in_string) {
            i += json[i] == '\\';
        } else if (json[i] == ']' || json[i] == '}') {
            depth--;
        } else if ((json[i] == '[' || json[i] == '{') && ++depth > (int)IAM_NESTING_MAX) {
            return document_fail(parse, "A policy has at most %u levels of nesting.",
                                 IAM_NESTING_MAX);
        }
    }
    return true;
}

/* NULL: the parse has failed. */
static cJSON *parse_json(struct parse *parse, const char *json, size_t len_bytes)
{
    static pthread_mutex_t lock = PTHREAD_MUTEX_INITIALIZER; /* cJSON sets a global variable */
    if (!check_text(parse, json, len_bytes)) {
        return NULL;
    }
    const char *end = json;
    pthread_mutex_lock(&lock);
    cJSON *root = cJSON_ParseWithLengthOpts(json, len_bytes, &end, false);
    pthread_mutex_unlock(&lock);
    while (root != NULL && end < json + len_bytes && (unsigned char)*end <= ' ') {
        end++;
    }
    if (root != NULL && end == json + len_bytes) {
        return root;
    }
    cJSON_Delete(root);
    size_t line = 1;
    for (const char *at = json; at < end; at++) {
        line += *at == '\n';
    }
    bool is_odd = false; /* cJSON stops at the character, or just after it */
    for (const char *at = end > json ? end - 1 : end; at <= end && at < json + len_bytes; at++) {
        is_odd |= (unsigned char)*at > 0x7f;
    }
    document_fail(parse, "The policy is not valid JSON, in line %zu.%s", line,
                  is_odd ? " It has a typographic quote, a no-break space or the like there." : "");
    return NULL;
}

/* The Version decides what a variable means, so a change of it makes all statements new. */
static const cJSON *statements_to_repeat(const cJSON *replaced, const cJSON *root)
{
    const cJSON *before = cJSON_GetObjectItemCaseSensitive(replaced, "Version");
    const cJSON *now = cJSON_GetObjectItemCaseSensitive(root, "Version");
    bool is_same = (before == NULL && now == NULL) || cJSON_Compare(before, now, true);
    return is_same ? cJSON_GetObjectItemCaseSensitive(replaced, "Statement") : NULL;
}

static bool is_repeated(const struct parse *parse, const cJSON *statement)
{
    const cJSON *item = document_first(parse->replaced);
    for (size_t left = document_count(parse->replaced); left > 0; left--, item = item->next) {
        if (cJSON_Compare(item, statement, true)) {
            return true;
        }
    }
    return false;
}

static bool is_denial(const cJSON *statement)
{
    const char *effect =
        cJSON_GetStringValue(cJSON_GetObjectItemCaseSensitive(statement, "Effect"));
    return effect != NULL && strcmp(effect, "Deny") == 0;
}

/* Such as NotResource or StringNotEquals. */
static bool has_negated_member(const cJSON *object)
{
    const cJSON *member = cJSON_IsObject(object) ? object->child : NULL;
    while (member != NULL && strcasestr(member->string, "Not") == NULL) {
        member = member->next;
    }
    return member != NULL;
}

/* Whether a part of it that never matches would give access that its author means to withhold. */
static bool is_new_restriction(const struct parse *parse, const cJSON *statement)
{
    return (is_denial(statement) || has_negated_member(statement) ||
            has_negated_member(cJSON_GetObjectItemCaseSensitive(statement, "Condition"))) &&
           !is_repeated(parse, statement);
}

static bool has_new_restriction(const struct parse *parse)
{
    const cJSON *element = cJSON_GetObjectItemCaseSensitive(parse->root, "Statement");
    const cJSON *item = document_first(element);
    for (size_t left = document_count(element); left > 0; left--, item = item->next) {
        if (is_new_restriction(parse, item)) {
            return true;
        }
    }
    return false;
}

static bool parse_document(struct parse *parse, const cJSON *root,
                           const struct statement_rules *rules)
{
    static const char *const members[] = {"Version", "Id", "Statement", NULL};
    const cJSON *element = cJSON_GetObjectItemCaseSensitive(root, "Statement");
    size_t count = document_count(element);
    if (count == 0 && cJSON_IsString(cJSON_GetObjectItemCaseSensitive(root, "Policy"))) {
        return document_fail(parse, "The policy is wrapped in {\"Policy\": ...}. Unwrap it with "
                                    "aws s3api get-bucket-policy --query Policy --output text.");
    }
    if (!cJSON_IsObject(root) || count == 0) {
        return document_fail(parse, "A policy is a JSON object with at least one Statement.");
    }
    if (!statement_check_members(parse, root, members)) {
        return false;
    }
    const cJSON *version = cJSON_GetObjectItemCaseSensitive(root, "Version");
    const char *date = version != NULL ? cJSON_GetStringValue(version) : "2008-10-17";
    bool is_stored = rules->has_principal && rules->bucket == NULL;
    parse->has_variables = date != NULL && strcmp(date, "2012-10-17") == 0;
    if (!parse->has_variables && !is_stored && (date == NULL || strcmp(date, "2008-10-17") != 0)) {
        return document_fail(parse, "The Version must be 2012-10-17 or 2008-10-17.");
    }
    struct iam_policy *policy = parse->policy;
    struct statement *statements = document_alloc(parse, count * sizeof(*statements));
    const cJSON *item = document_first(element);
    bool has_new_statement = false;
    for (size_t i = 0; i < count; i++, item = item->next) {
        parse->statement_number = i + 1;
        parse->item = item;
        parse->is_strict = rules->is_new && is_new_restriction(parse, item);
        if (!statement_parse(parse, item, rules, &statements[i])) {
            return false;
        }
        statements[i].is_repeated = is_repeated(parse, item);
        has_new_statement |= !statements[i].is_repeated;
        policy->is_public |= rules->has_principal && statement_is_public(&statements[i]);
    }
    policy->statements = statements;
    policy->statement_count = count;
    parse->statement_number = 0;
    parse->item = parse->denied_keys;
    parse->is_strict = rules->is_new && has_new_statement;
    return !parse->allows_listing || parse->denied_keys == NULL ||
           document_mistake(parse, "A Deny on BUCKET/* does not deny the listing that this policy "
                                   "allows, as it does at MinIO. Add the Resource " IAM_ARN_PREFIX
                                   "BUCKET, or write the Action s3:*Object*.");
}

static enum gfs_err parse_policy(const char *json, size_t len_bytes,
                                 const struct statement_rules *rules,
                                 struct iam_policy **ret_policy,
                                 char ret_message[IAM_MESSAGE_BYTES])
{
    struct parse parse = {.policy = need_memory(sizeof(*parse.policy)),
                          .json = json,
                          .len_bytes = len_bytes};
    *parse.policy = (struct iam_policy){.references = 1};
    cJSON *root = parse_json(&parse, json, len_bytes);
    struct parse earlier = {0};
    cJSON *replaced = rules->replaced != NULL
                          ? parse_json(&earlier, rules->replaced, strlen(rules->replaced))
                          : NULL;
    parse.root = root;
    parse.replaced = statements_to_repeat(replaced, root);
    parse.is_strict = rules->is_new && has_new_restriction(&parse);
    bool is_valid = root != NULL &&
                    check_characters(&parse, document_copy(&parse, json, len_bytes)) &&
                    parse_document(&parse, root, rules);
    cJSON_Delete(root);
    cJSON_Delete(replaced);
    if (!is_valid) {
        assert(parse.message[0] != '\0');
        iam_policy_free(parse.policy);
        memcpy(ret_message, parse.message, IAM_MESSAGE_BYTES);
        return GFS_ERR_INVAL;
    }
    *ret_policy = parse.policy;
    return GFS_OK;
}

enum gfs_err iam_parse_identity(const char *json, size_t len_bytes, struct iam_policy **ret_policy,
                                char ret_message[IAM_MESSAGE_BYTES])
{
    const struct statement_rules rules = {.has_principal = false};
    return parse_policy(json, len_bytes, &rules, ret_policy, ret_message);
}

enum gfs_err iam_compact_identity(char *inout_json, char ret_message[IAM_MESSAGE_BYTES])
{
    const struct statement_rules rules = {.is_new = true};
    size_t len_bytes = strlen(inout_json);
    struct iam_policy *policy = NULL;
    enum gfs_err err = parse_policy(inout_json, len_bytes, &rules, &policy, ret_message);
    if (err != GFS_OK) {
        return err;
    }
    snprintf(ret_message, IAM_MESSAGE_BYTES, "%s", policy->warning != NULL ? policy->warning : "");
    iam_policy_free(policy);
    char *out = inout_json;
    bool is_in_string = false, is_escaped = false;
    for (const char *at = inout_json + iam_mark_bytes(inout_json, len_bytes); *at != '\0'; at++) {
        is_in_string ^= *at == '"' && !is_escaped;
        is_escaped = *at == '\\' && !is_escaped;
        if (is_in_string || (unsigned char)*at > ' ') {
            *out++ = *at;
        }
    }
    *out = '\0';
    return GFS_OK;
}

enum gfs_err iam_copy_denials(const char *json, char **ret_json)
{
    cJSON *root = cJSON_Parse(json);
    cJSON *element = cJSON_GetObjectItemCaseSensitive(root, "Statement");
    for (cJSON *next = cJSON_IsArray(element) ? element->child : NULL; next != NULL;) {
        cJSON *statement = next;
        next = next->next;
        if (!is_denial(statement)) {
            cJSON_Delete(cJSON_DetachItemViaPointer(element, statement));
        }
    }
    bool has_any = is_denial(document_first(element));
    *ret_json = has_any ? cJSON_PrintUnformatted(root) : NULL;
    bool has_failed = root == NULL || (has_any && *ret_json == NULL);
    cJSON_Delete(root);
    return has_failed ? GFS_ERR_NO_MEMORY : GFS_OK;
}

enum gfs_err iam_parse_bucket(const char *json, size_t len_bytes, const char *bucket,
                              const char *replaced, struct iam_policy **ret_policy,
                              char ret_message[IAM_MESSAGE_BYTES])
{
    const struct statement_rules rules = {.has_principal = true,
                                          .is_new = bucket != NULL,
                                          .replaced = replaced,
                                          .bucket = bucket};
    return parse_policy(json, len_bytes, &rules, ret_policy, ret_message);
}

enum gfs_err iam_parse_stored(const char *json, size_t len_bytes, const char *bucket,
                              struct iam_policy **ret_policy, char ret_message[IAM_MESSAGE_BYTES])
{
    const struct statement_rules rules = {.has_principal = true, .stored_in = bucket};
    return parse_policy(json, len_bytes, &rules, ret_policy, ret_message);
}

const char *iam_policy_denied_user(const struct iam_policy *policy, size_t index)
{
    for (size_t i = 0; i < policy->statement_count; i++) {
        const struct statement *statement = &policy->statements[i];
        if (statement->effect != IAM_DENY || statement->is_not_principal ||
            statement->is_repeated) {
            continue;
        }
        for (const struct named_user *user = statement->users; user != NULL; user = user->next) {
            if (user->name != NULL && index-- == 0) {
                return user->name;
            }
        }
    }
    return NULL;
}

const char *iam_policy_newer_rule(const struct iam_policy *policy, bool has_versions)
{
    if (policy != NULL && policy->denies_by_tag) {
        return "a Deny with a condition on a tag;";
    }
    return policy != NULL && policy->denies_unnamed_versions && has_versions
               ? "a Deny for versions; add their actions, such as s3:GetObjectVersion, or"
               : NULL;
}

const char *iam_identity_newer_rule(const char *json)
{
    struct iam_policy *policy = NULL;
    char message[IAM_MESSAGE_BYTES];
    if (json == NULL || iam_parse_identity(json, strlen(json), &policy, message) != GFS_OK) {
        return NULL;
    }
    const char *rule = iam_policy_newer_rule(policy, true);
    iam_policy_free(policy);
    return rule;
}

enum iam_effect iam_evaluate(const struct iam_policy *policy, const struct iam_request *request)
{
    assert(request->action < IAM_ACTION_COUNT);
    enum iam_effect effect = IAM_NO_MATCH;
    for (size_t i = 0; i < policy->statement_count && effect != IAM_DENY; i++) {
        const struct statement *statement = &policy->statements[i];
        if (statement->effect != effect && statement_applies(statement, request)) {
            effect = statement->effect;
        }
    }
    return effect;
}
