#include "condition.h"

#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <strings.h>

#include "common/base/base.h"
#include "pattern.h"

#define DIGITS      "0123456789"
#define MAPPED_BITS 96U /* before an IPv4 address in struct ip_address */

enum type { TYPE_STRING, TYPE_NUMBER, TYPE_DATE, TYPE_BOOL, TYPE_ADDRESS, TYPE_NULL };
enum order { LESS = 1, EQUAL = 2, GREATER = 4 };
enum quantifier { FOR_ONE_VALUE, FOR_ANY_VALUE, FOR_ALL_VALUES };

static const struct comparison {
    const char *name;
    enum type type;
    uint32_t how; /* enum pattern_flags for strings, enum order for numbers and dates */
    bool is_negated;
} COMPARISONS[] = {
    {"StringEquals", TYPE_STRING, 0, false},
    {"StringNotEquals", TYPE_STRING, 0, true},
    {"StringEqualsIgnoreCase", TYPE_STRING, PATTERN_ANY_CASE, false},
    {"StringNotEqualsIgnoreCase", TYPE_STRING, PATTERN_ANY_CASE, true},
    {"StringLike", TYPE_STRING, PATTERN_WILDCARDS, false},
    {"StringNotLike", TYPE_STRING, PATTERN_WILDCARDS, true},
    {"ArnEquals", TYPE_STRING, PATTERN_WILDCARDS, false},
    {"ArnNotEquals", TYPE_STRING, PATTERN_WILDCARDS, true},
    {"ArnLike", TYPE_STRING, PATTERN_WILDCARDS, false},
    {"ArnNotLike", TYPE_STRING, PATTERN_WILDCARDS, true},
    {"NumericEquals", TYPE_NUMBER, EQUAL, false},
    {"NumericNotEquals", TYPE_NUMBER, EQUAL, true},
    {"NumericLessThan", TYPE_NUMBER, LESS, false},
    {"NumericLessThanEquals", TYPE_NUMBER, LESS | EQUAL, false},
    {"NumericGreaterThan", TYPE_NUMBER, GREATER, false},
    {"NumericGreaterThanEquals", TYPE_NUMBER, GREATER | EQUAL, false},
    {"DateEquals", TYPE_DATE, EQUAL, false},
    {"DateNotEquals", TYPE_DATE, EQUAL, true},
    {"DateLessThan", TYPE_DATE, LESS, false},
    {"DateLessThanEquals", TYPE_DATE, LESS | EQUAL, false},
    {"DateGreaterThan", TYPE_DATE, GREATER, false},
    {"DateGreaterThanEquals", TYPE_DATE, GREATER | EQUAL, false},
    {"Bool", TYPE_BOOL, EQUAL, false},
    {"IpAddress", TYPE_ADDRESS, 0, false},
    {"NotIpAddress", TYPE_ADDRESS, 0, true},
    {"Null", TYPE_NULL, EQUAL, false},
};

struct network {
    struct ip_network range;
    bool is_v6; /* as written; the two families never match each other */
};

union operand {
    struct pattern pattern;
    double number; /* also seconds since the epoch, and 0 or 1 */
    struct network network;
};

struct condition {
    const struct comparison *comparison;
    enum quantifier quantifier;
    bool if_exists;
    enum iam_key key;
    const char *tag;
    union operand *operands;
    size_t operand_count;
    const struct condition *next;
};

/* ---- values ---- */

static bool parse_number(const char *text, double *ret_number)
{
    char *end = NULL;
    *ret_number = strtod(text, &end);
    return end != text && *end == '\0' && text[strspn(text, DIGITS "+-.e")] == '\0';
}

/* ISO 8601, or seconds since the epoch. A fraction of a second is dropped. */
static bool parse_date(const char *text, double *ret_time_s)
{
    static const char *const formats[] = {"%Y-%m-%dT%H:%M:%S%z", "%Y%m%dT%H%M%S%z",
                                          "%Y-%m-%dT%H:%M%z", "%Y-%m-%d", NULL};
    if (text[strspn(text, DIGITS)] == '\0') {
        return parse_number(text, ret_time_s);
    }
    int64_t time_s;
    if (!text_parse_fractional_date(text, formats, &time_s)) {
        return false;
    }
    *ret_time_s = (double)time_s;
    return true;
}

static bool parse_network(const char *text, struct network *ret_network)
{
    char plain[IP_TEXT_BYTES + sizeof("/128")];
    size_t len = strcspn(text, "/");
    const char *bits = text + len + (text[len] == '/');
    while (bits[0] == '0' && bits[1] != '\0') { /* a policy may have any number of leading zeros */
        bits++;
    }
    int plain_len = snprintf(plain, sizeof(plain), "%.*s%s", (int)len + 1, text, bits);
    ret_network->is_v6 = strchr(text, ':') != NULL;
    return plain_len < (int)sizeof(plain) && ip_network_parse(plain, &ret_network->range);
}

/* REQUIRES: the type is not TYPE_STRING. */
static bool parse_value(enum type type, const char *text, union operand *ret_value)
{
    switch (type) {
    case TYPE_NUMBER:
        return parse_number(text, &ret_value->number);
    case TYPE_DATE:
        return parse_date(text, &ret_value->number);
    case TYPE_ADDRESS:
        return parse_network(text, &ret_value->network);
    default:
        ret_value->number = strcasecmp(text, "true") == 0;
        return strcasecmp(text, "true") == 0 || strcasecmp(text, "false") == 0;
    }
}

/* ---- parsing ---- */

static bool parse_operand(struct parse *parse, const struct comparison *comparison,
                          const cJSON *item, union operand *ret_operand)
{
    static const char *const expected[] = {
        [TYPE_NUMBER] = "a number",
        [TYPE_DATE] = "a time such as 2026-11-28T10:30:00Z",
        [TYPE_BOOL] = "true or false",
        [TYPE_ADDRESS] = "an IP address or a range such as 10.0.0.0/8",
        [TYPE_NULL] = "true or false",
    };
    char number[32];
    const char *text = cJSON_GetStringValue(item);
    if (cJSON_IsBool(item)) {
        text = cJSON_IsTrue(item) ? "true" : "false";
    } else if (cJSON_IsNumber(item)) {
        snprintf(number, sizeof(number), "%.15g", item->valuedouble);
        text = number;
    }
    if (text == NULL) {
        return document_fail(parse, "The values of %s must be strings, numbers or booleans.",
                             comparison->name);
    }
    if (comparison->type == TYPE_STRING) {
        return pattern_parse(parse, text, comparison->how | PATTERN_VARIABLES,
                             &ret_operand->pattern);
    }
    return parse_value(comparison->type, text, ret_operand) ||
           document_fail(parse, "%s needs %s, not '%.80s'.", comparison->name,
                         expected[comparison->type], text);
}

static bool skip_prefix(const char **inout_text, const char *prefix)
{
    if (strncmp(*inout_text, prefix, strlen(prefix)) != 0) {
        return false;
    }
    *inout_text += strlen(prefix);
    return true;
}

/* Sets the comparison and its modifiers. False: there is no such operator. */
static bool parse_operator(const char *name, struct condition *ret_condition)
{
    if (skip_prefix(&name, "ForAnyValue:")) {
        ret_condition->quantifier = FOR_ANY_VALUE;
    } else if (skip_prefix(&name, "ForAllValues:")) {
        ret_condition->quantifier = FOR_ALL_VALUES;
    }
    for (size_t i = 0; i < sizeof(COMPARISONS) / sizeof(COMPARISONS[0]); i++) {
        const char *rest = name;
        if (skip_prefix(&rest, COMPARISONS[i].name) &&
            (rest[0] == '\0' || strcmp(rest, "IfExists") == 0)) {
            ret_condition->comparison = &COMPARISONS[i];
            ret_condition->if_exists = rest[0] != '\0';
            return COMPARISONS[i].type != TYPE_NULL ||
                   (!ret_condition->if_exists && ret_condition->quantifier == FOR_ONE_VALUE);
        }
    }
    return false;
}

static bool parse_key(struct parse *parse, const cJSON *member, struct condition *inout_condition)
{
    size_t count = document_count(member);
    if (!document_parse_key(parse, member->string, &inout_condition->key, &inout_condition->tag)) {
        return false;
    }
    if (count == 0) {
        return document_fail(parse, "The condition on '%.80s' has no value.", member->string);
    }
    inout_condition->operands = document_alloc(parse, count * sizeof(union operand));
    inout_condition->operand_count = count;
    const cJSON *item = document_first(member);
    for (size_t i = 0; i < count; i++, item = item->next) {
        if (!parse_operand(parse, inout_condition->comparison, item,
                           &inout_condition->operands[i])) {
            return false;
        }
        if (inout_condition->key == IAM_KEY_SOURCE_IP &&
            inout_condition->comparison->type == TYPE_STRING && cJSON_IsString(item) &&
            strchr(item->valuestring, '/') != NULL &&
            !document_mistake(parse, "%s never matches a range; use IpAddress or NotIpAddress.",
                              inout_condition->comparison->name)) {
            return false;
        }
    }
    return true;
}

bool condition_needs_listing(const struct condition *list)
{
    for (; list != NULL; list = list->next) {
        bool needs_value = list->quantifier == FOR_ANY_VALUE ||
                           (list->quantifier == FOR_ONE_VALUE && !list->if_exists &&
                            !list->comparison->is_negated && list->comparison->type != TYPE_NULL);
        if (needs_value && list->key >= IAM_KEY_PREFIX && list->key <= IAM_KEY_MAX_KEYS) {
            return true;
        }
    }
    return false;
}

bool condition_parse(struct parse *parse, const cJSON *element, const struct condition **ret_list)
{
    if (!cJSON_IsObject(element)) {
        return document_fail(parse, "The Condition must be an object.");
    }
    const struct condition *list = NULL;
    for (const cJSON *block = element->child; block != NULL; block = block->next) {
        struct condition shared = {0};
        parse->item = block;
        if (!parse_operator(block->string, &shared)) {
            return document_fail(parse, "The condition operator '%.80s' is not supported.",
                                 block->string);
        }
        if (!cJSON_IsObject(block) || block->child == NULL) {
            return document_fail(parse, "%s must be an object with condition keys.", block->string);
        }
        for (const cJSON *member = block->child; member != NULL; member = member->next) {
            parse->item = member;
            if (cJSON_GetObjectItemCaseSensitive(block, member->string) != member) {
                return document_fail(parse, "'%.80s' is given twice; list its values in an array.",
                                     member->string);
            }
            struct condition *condition = document_alloc(parse, sizeof(*condition));
            *condition = shared;
            condition->next = list;
            list = condition;
            if (!parse_key(parse, member, condition)) {
                return false;
            }
        }
    }
    *ret_list = list;
    return true;
}

/* ---- evaluating ---- */

static enum order order_of(double value, double operand)
{
    if (value < operand) {
        return LESS;
    }
    return value > operand ? GREATER : EQUAL;
}

/* Without the negation. A value of the wrong type matches no operand. */
static bool matches_an_operand(const struct condition *condition, const char *text,
                               const struct iam_request *request)
{
    const struct comparison *comparison = condition->comparison;
    union operand value = {0};
    if (comparison->type != TYPE_STRING && !parse_value(comparison->type, text, &value)) {
        return false;
    }
    bool matches = false;
    for (size_t i = 0; i < condition->operand_count && !matches; i++) {
        const union operand *operand = &condition->operands[i];
        if (comparison->type == TYPE_STRING) {
            matches = pattern_matches(&operand->pattern, text, request);
        } else if (comparison->type == TYPE_ADDRESS) {
            matches = operand->network.is_v6 == value.network.is_v6 &&
                      ip_network_contains(&operand->network.range, &value.network.range.address);
        } else {
            matches = (comparison->how & order_of(value.number, operand->number)) != 0;
        }
    }
    return matches;
}

static bool holds(const struct condition *condition, const struct iam_request *request)
{
    bool is_negated = condition->comparison->is_negated;
    const char *value = document_value(request, condition->key, condition->tag, 0);
    if (condition->comparison->type == TYPE_NULL) {
        return matches_an_operand(condition, value == NULL ? "true" : "false", request);
    }
    if (value == NULL && condition->if_exists && condition->quantifier == FOR_ONE_VALUE) {
        return true;
    }
    /* A plain negated operator asks that no value matches, which holds for a missing key. */
    bool needs_all = condition->quantifier == FOR_ALL_VALUES ||
                     (condition->quantifier == FOR_ONE_VALUE && is_negated);
    for (size_t next = 1; value != NULL; next++) {
        bool passes = matches_an_operand(condition, value, request) != is_negated;
        if (passes != needs_all) {
            return passes;
        }
        value = document_value(request, condition->key, condition->tag, next);
    }
    return needs_all;
}

bool condition_holds(const struct condition *list, const struct iam_request *request,
                     bool if_waived)
{
    for (; list != NULL; list = list->next) {
        bool is_waived = (request->waived_keys & IAM_KEY_BIT(list->key)) != 0;
        if (!(is_waived ? if_waived : holds(list, request))) {
            return false;
        }
    }
    return true;
}

/* As at AWS, a range that is wider than /8, or /32 in IPv6, counts as everybody. */
static bool is_narrow(enum type type, const union operand *operand)
{
    if (type == TYPE_ADDRESS) {
        return operand->network.range.bits >= (operand->network.is_v6 ? 32U : MAPPED_BITS + 8U);
    }
    return type == TYPE_STRING && operand->pattern.is_fixed &&
           !pattern_matches(&operand->pattern, IAM_ANONYMOUS, NULL);
}

bool condition_limits_callers(const struct condition *list)
{
    for (; list != NULL; list = list->next) {
        bool limits = list->key <= IAM_KEY_SOURCE_IP && !list->comparison->is_negated &&
                      !list->if_exists && list->quantifier != FOR_ALL_VALUES;
        for (size_t i = 0; limits && i < list->operand_count; i++) {
            limits = is_narrow(list->comparison->type, &list->operands[i]);
        }
        if (limits) {
            return true;
        }
    }
    return false;
}
