#include "document.h"

#include <assert.h>
#include <stdarg.h>
#include <stdatomic.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <strings.h>

_Static_assert(IAM_KEY_COUNT < 64, "a set of keys is a uint64_t");

const char *iam_action_name(enum iam_action action)
{
    static const char *const names[] = {
        [IAM_NO_ACTION] = "",
#define IAM_ACTION(name, text, resource) [IAM_##name] = (text),
#include "actions.tbl"
#undef IAM_ACTION
    };
    assert(action < IAM_ACTION_COUNT);
    return names[action];
}

const char *iam_key_name(enum iam_key key)
{
    static const char *const names[] = {
#define IAM_KEY(name, text) [IAM_KEY_##name] = (text),
#include "keys.tbl"
#undef IAM_KEY
    };
    assert(key < IAM_KEY_COUNT);
    return names[key];
}

struct iam_policy *iam_policy_share(struct iam_policy *policy)
{
    if (policy != NULL) {
        size_t before = atomic_fetch_add(&policy->references, 1);
        assert(before > 0);
    }
    return policy;
}

void iam_policy_free(struct iam_policy *policy)
{
    if (policy == NULL || atomic_fetch_sub(&policy->references, 1) > 1) {
        return;
    }
    arena_release(&policy->arena);
    free(policy);
}

bool iam_policy_is_public(const struct iam_policy *policy)
{
    return policy != NULL && policy->is_public;
}

const char *iam_policy_warning(const struct iam_policy *policy)
{
    return policy != NULL ? policy->warning : NULL;
}

bool iam_policy_uses(const struct iam_policy *policy, enum iam_key key)
{
    return policy != NULL && (policy->used_keys & IAM_KEY_BIT(key)) != 0;
}

void *document_alloc(struct parse *parse, size_t bytes)
{
    return arena_alloc(&parse->policy->arena, bytes);
}

char *document_copy(struct parse *parse, const char *text, size_t len_bytes)
{
    return arena_copy(&parse->policy->arena, text, len_bytes);
}

/* Counts the names and strings in front of the item, and returns whether it was among these. */
static bool count_strings(const cJSON *list, const cJSON *item, size_t *inout_count)
{
    for (; list != NULL && list != item; list = list->next) {
        *inout_count += (size_t)(list->string != NULL) + (size_t)(cJSON_IsString(list) != 0);
        if (count_strings(list->child, item, inout_count)) {
            return true;
        }
    }
    return list != NULL;
}

/* cJSON keeps no positions, so this is the line of the first string of the item. */
static size_t line_of_item(const struct parse *parse)
{
    size_t before = 0;
    count_strings(parse->root, parse->item, &before);
    size_t line = 1;
    size_t quotes = 0;
    for (size_t i = 0; i < parse->len_bytes && quotes <= 2 * before; i++) {
        line += parse->json[i] == '\n';
        quotes += parse->json[i] == '"';
        i += parse->json[i] == '\\';
    }
    return line;
}

__attribute__((format(printf, 2, 0))) static void set_message(struct parse *parse, const char *fmt,
                                                              va_list args)
{
    char text[IAM_MESSAGE_BYTES];
    char statement[48] = "";
    char line[32] = "";
    vsnprintf(text, sizeof(text), fmt, args);
    if (parse->statement_number > 0) {
        snprintf(statement, sizeof(statement), "Statement %zu: ", parse->statement_number);
    }
    if (parse->item != NULL) {
        snprintf(line, sizeof(line), " See line %zu.", line_of_item(parse));
    }
    int room = (int)(sizeof(parse->message) - strlen(statement) - strlen(line) - 1);
    snprintf(parse->message, sizeof(parse->message), "%s%.*s%s", statement, room, text, line);
    for (char *at = parse->message; *at != '\0'; at++) {
        if ((unsigned char)*at < ' ' || *at == 0x7f) {
            *at = '?';
        }
    }
}

bool document_fail(struct parse *parse, const char *fmt, ...)
{
    va_list args;
    va_start(args, fmt);
    set_message(parse, fmt, args);
    va_end(args);
    return false;
}

bool document_mistake(struct parse *parse, const char *fmt, ...)
{
    if (parse->is_strict || parse->policy->warning == NULL) {
        va_list args;
        va_start(args, fmt);
        set_message(parse, fmt, args);
        va_end(args);
        parse->policy->warning = document_copy(parse, parse->message, strlen(parse->message));
    }
    return !parse->is_strict;
}

size_t document_count(const cJSON *element)
{
    return cJSON_IsArray(element) ? (size_t)cJSON_GetArraySize(element) : element != NULL;
}

const cJSON *document_first(const cJSON *element)
{
    return element != NULL && cJSON_IsArray(element) ? element->child : element;
}

bool document_parse_key(struct parse *parse, const char *name, enum iam_key *ret_key,
                        const char **ret_tag)
{
    for (enum iam_key key = 0; key < IAM_KEY_COUNT; key++) {
        const char *known = iam_key_name(key);
        size_t len = strlen(known);
        bool takes_tag = known[len - 1] == '/';
        if (strncasecmp(name, known, len) == 0 && (name[len] != '\0') == takes_tag) {
            parse->policy->used_keys |= IAM_KEY_BIT(key);
            parse->policy->denies_by_tag |= takes_tag && parse->is_in_deny;
            *ret_key = key;
            *ret_tag = document_copy(parse, name + len, strlen(name + len));
            return true;
        }
    }
    return document_fail(parse, "The condition key '%.80s' is not supported.", name);
}

const char *document_value(const struct iam_request *request, enum iam_key key, const char *tag,
                           size_t index)
{
    return request->value != NULL ? request->value(request->arg, key, tag, index) : NULL;
}
