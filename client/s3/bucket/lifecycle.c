/* Also the operations that set, return and delete the configuration. */
#include "lifecycle.h"

#include <string.h>
#include <sys/param.h>

#include "bucket_config.h"
#include "client/s3/base/s3_base.h"
#include "client/s3/request/s3_request.h"
#include "lifecycle_paused.h"

#define ROOT                "LifecycleConfiguration"
#define RULES_MAX           1000U
#define ID_MAX_BYTES        255U
#define NONCURRENT_KEPT_MAX 100U
#define LAST_DATE_S         253402300799 /* the end of the year 9999 */

/* ---- parsing: an unknown element is refused, since it might have narrowed the rule ---- */

static bool is_named(const struct xml_element *element, const char *name)
{
    return strcmp(element->name, name) == 0;
}

static enum s3_err unexpected(struct request *request, const struct xml_element *element)
{
    return request_fail(request, S3_ERR_MALFORMED_XML, "%s is unexpected or not valid here.",
                        element->name);
}

/* Its children must have these names, each at most once. */
static enum s3_err check_children(struct request *request, const struct xml_element *parent,
                                  const char *names)
{
    for (const struct xml_element *child = parent->child; child != NULL; child = child->next) {
        if (!text_is_among(child->name, names) || xml_next(child) != NULL) {
            return unexpected(request, child);
        }
    }
    return S3_OK;
}

/* *inout_value stays if there is no such child. */
static enum s3_err parse_count(struct request *request, const struct xml_element *parent,
                               const char *name, uint64_t max, uint64_t *inout_value)
{
    const char *text = xml_child_text(parent, name);
    if (text != NULL &&
        (!text_parse_u64(text, inout_value) || *inout_value < 1 || *inout_value > max)) {
        return request_fail(request, S3_ERR_INVALID_ARGUMENT,
                            "%s must be an integer from 1 to %ju.", name, (uintmax_t)max);
    }
    return S3_OK;
}

static enum s3_err add_prefix(struct request *request, const struct xml_element *element,
                              struct lifecycle_rule *rule)
{
    const char *prefix = element->text;
    if (element->child != NULL) {
        return unexpected(request, element->child);
    }
    if (strlen(prefix) > REQUEST_KEY_MAX_BYTES ||
        strncmp(prefix, rule->prefix, MIN(strlen(prefix), strlen(rule->prefix))) != 0) {
        return request_fail(request, S3_ERR_INVALID_ARGUMENT, "No key can match the prefix.");
    }
    rule->prefix = strlen(prefix) > strlen(rule->prefix) ? prefix : rule->prefix;
    return S3_OK;
}

static enum s3_err add_tag(struct request *request, const struct xml_element *element,
                           struct lifecycle_rule *rule)
{
    const struct field tag = {xml_child_text(element, "Key"), xml_child_text(element, "Value")};
    if (tag.name == NULL || tag.name[0] == '\0' || tag.value == NULL) {
        return unexpected(request, element);
    }
    bool is_repeated = false;
    for (size_t i = 0; i < rule->tag_count; i++) {
        is_repeated |= strcmp(rule->tags[i].name, tag.name) == 0;
    }
    if (is_repeated || rule->tag_count == TAGS_MAX) {
        return request_fail(request, S3_ERR_INVALID_REQUEST,
                            "A filter has at most %u tags, with different keys.", TAGS_MAX);
    }
    rule->tags[rule->tag_count++] = tag;
    return S3_OK;
}

static enum s3_err add_predicate(struct request *request, const struct xml_element *element,
                                 struct lifecycle_rule *rule)
{
    if (is_named(element, "Prefix")) {
        return add_prefix(request, element, rule);
    }
    if (is_named(element, "Tag")) {
        return add_tag(request, element, rule);
    }
    bool is_lower = is_named(element, "ObjectSizeGreaterThan");
    uint64_t bytes = 0;
    if ((!is_lower && !is_named(element, "ObjectSizeLessThan")) ||
        !text_parse_u64(element->text, &bytes) || bytes > INT64_MAX) {
        return unexpected(request, element);
    }
    if (is_lower) {
        rule->min_bytes = MAX(rule->min_bytes, bytes + 1);
    } else if (bytes > 0) {
        rule->max_bytes = MIN(rule->max_bytes, bytes - 1);
    }
    return rule->min_bytes <= rule->max_bytes && (is_lower || bytes > 0)
               ? S3_OK
               : request_fail(request, S3_ERR_INVALID_REQUEST, "No size can match the filter.");
}

/* Several predicates must all hold, with or without And. */
static enum s3_err parse_filter(struct request *request, const struct xml_element *element,
                                struct lifecycle_rule *rule)
{
    const struct xml_element *prefix = xml_child(element, "Prefix");
    const struct xml_element *filter = xml_child(element, "Filter");
    if ((prefix == NULL) == (filter == NULL)) {
        return request_fail(request, S3_ERR_MALFORMED_XML, "A Rule has a Filter or a Prefix.");
    }
    if (prefix != NULL) {
        return add_prefix(request, prefix, rule);
    }
    bool has_text = filter->text[strspn(filter->text, " \t\r\n")] != '\0';
    enum s3_err err = has_text ? unexpected(request, filter) : S3_OK;
    for (const struct xml_element *item = filter->child; err == S3_OK && item != NULL;
         item = item->next) {
        if (!is_named(item, "And") || item->child == NULL) {
            err = add_predicate(request, item, rule);
            continue;
        }
        for (const struct xml_element *term = item->child; err == S3_OK && term != NULL;
             term = term->next) {
            err = add_predicate(request, term, rule);
        }
    }
    return err;
}

static enum s3_err parse_expiration(struct request *request, const struct xml_element *element,
                                    struct lifecycle_rule *rule)
{
    static const char names[] = "Days Date ExpiredObjectDeleteMarker";
    const char *date = xml_child_text(element, "Date");
    const char *markers = xml_child_text(element, "ExpiredObjectDeleteMarker");
    enum s3_err err = check_children(request, element, names);
    err = err == S3_OK ? parse_count(request, element, "Days", INT32_MAX, &rule->days) : err;
    if (err != S3_OK) {
        return err;
    }
    rule->expires_markers = markers != NULL && strcmp(markers, "true") == 0;
    if (element->child == NULL || (rule->days != 0) + (date != NULL) + rule->expires_markers > 1 ||
        (markers != NULL && !rule->expires_markers && strcmp(markers, "false") != 0)) {
        return request_fail(request, S3_ERR_MALFORMED_XML,
                            "An Expiration has one of Days, Date and ExpiredObjectDeleteMarker.");
    }
    int64_t date_s = 0;
    if (date != NULL &&
        (!text_parse_iso_date(date, &date_s) || date_s % (LIFECYCLE_DAY_MS / 1000) != 0)) {
        return request_fail(request, S3_ERR_INVALID_ARGUMENT,
                            "The Date must be a midnight in UTC.");
    }
    rule->date_ms = date != NULL ? date_s * 1000 : LIFECYCLE_NEVER;
    return S3_OK;
}

/* An action whose first child in `names` is its number of days. */
static enum s3_err parse_action(struct request *request, const struct xml_element *element,
                                const char *names, uint64_t *ret_days)
{
    if (element == NULL) {
        return S3_OK;
    }
    const char *days = arena_copy(&request->arena, names, strcspn(names, " "));
    if (xml_child(element, days) == NULL) {
        return request_fail(request, S3_ERR_MALFORMED_XML, "%s needs %s.", element->name, days);
    }
    enum s3_err err = check_children(request, element, names);
    return err == S3_OK ? parse_count(request, element, days, INT32_MAX, ret_days) : err;
}

static enum s3_err parse_actions(struct request *request, const struct xml_element *element,
                                 struct lifecycle_rule *rule)
{
    static const char of_versions[] = "NoncurrentDays NewerNoncurrentVersions";
    static const char of_uploads[] = "DaysAfterInitiation";
    const struct xml_element *expiration = xml_child(element, "Expiration");
    const struct xml_element *versions = xml_child(element, "NoncurrentVersionExpiration");
    const struct xml_element *uploads = xml_child(element, "AbortIncompleteMultipartUpload");
    if (expiration == NULL && versions == NULL && uploads == NULL) {
        return request_fail(request, S3_ERR_INVALID_REQUEST, "A Rule needs an action.");
    }
    enum s3_err err = expiration != NULL ? parse_expiration(request, expiration, rule) : S3_OK;
    err = err == S3_OK ? parse_action(request, versions, of_versions, &rule->noncurrent_days) : err;
    err = err == S3_OK ? parse_action(request, uploads, of_uploads, &rule->upload_days) : err;
    if (err == S3_OK) {
        err = parse_count(request, versions, "NewerNoncurrentVersions", NONCURRENT_KEPT_MAX,
                          &rule->noncurrent_kept);
    }
    bool has_filter = rule->tag_count > 0 || rule->min_bytes > 0 || rule->max_bytes < UINT64_MAX;
    if (err == S3_OK && has_filter && (uploads != NULL || rule->expires_markers)) {
        return request_fail(request, S3_ERR_INVALID_REQUEST,
                            "Uploads and delete markers cannot be filtered by tag or size.");
    }
    return err;
}

static enum s3_err parse_rule(struct request *request, const struct xml_element *element,
                              struct lifecycle_rule *ret_rule)
{
    static const char names[] = "ID Status Prefix Filter Expiration NoncurrentVersionExpiration "
                                "AbortIncompleteMultipartUpload";
    if (!is_named(element, "Rule")) {
        return unexpected(request, element);
    }
    if (xml_child(element, "Transition") != NULL ||
        xml_child(element, "NoncurrentVersionTransition") != NULL) {
        return request_fail(request, S3_ERR_NOT_IMPLEMENTED, "Transitions are not implemented.");
    }
    const char *status = xml_child_text(element, "Status");
    if (status == NULL || (strcmp(status, "Enabled") != 0 && strcmp(status, "Disabled") != 0)) {
        return request_fail(request, S3_ERR_MALFORMED_XML,
                            "The Status must be Enabled or Disabled.");
    }
    *ret_rule = (struct lifecycle_rule){.id = xml_child_text(element, "ID"),
                                        .is_enabled = strcmp(status, "Enabled") == 0,
                                        .prefix = "",
                                        .max_bytes = UINT64_MAX,
                                        .date_ms = LIFECYCLE_NEVER};
    if (ret_rule->id != NULL && strlen(ret_rule->id) > ID_MAX_BYTES) {
        return request_fail(request, S3_ERR_INVALID_ARGUMENT, "An ID has at most %u bytes.",
                            ID_MAX_BYTES);
    }
    enum s3_err err = check_children(request, element, names);
    err = err == S3_OK ? parse_filter(request, element, ret_rule) : err;
    return err == S3_OK ? parse_actions(request, element, ret_rule) : err;
}

static enum s3_err parse_rules(struct request *request, const struct xml_element *root,
                               struct lifecycle *inout_lifecycle)
{
    size_t count = 0;
    for (const struct xml_element *element = root->child; element != NULL;
         element = element->next) {
        count++;
    }
    if (count == 0 || count > RULES_MAX) {
        return request_fail(request, S3_ERR_MALFORMED_XML, "Expected 1 to %u rules.", RULES_MAX);
    }
    struct lifecycle_rule *rules = request_alloc(request, count * sizeof(*rules));
    struct lifecycle_rule *rule = rules;
    for (const struct xml_element *element = root->child; element != NULL;
         element = element->next) {
        enum s3_err err = parse_rule(request, element, rule++);
        if (err != S3_OK) {
            return err;
        }
    }
    inout_lifecycle->rules = rules;
    inout_lifecycle->count = count;
    return S3_OK;
}

enum s3_err lifecycle_load(struct request *request, struct lifecycle *ret_lifecycle)
{
    const struct xml_element *root = NULL;
    enum s3_err err = request->bucket->has_lifecycle
                          ? bucket_get_document(request, request->bucket, BUCKET_LIFECYCLE, &root)
                          : S3_OK;
    *ret_lifecycle = (struct lifecycle){.day_ms = LIFECYCLE_DAY_MS};
    return err == S3_OK && root != NULL ? parse_rules(request, root, ret_lifecycle) : err;
}

/* ---- applying ---- */

bool lifecycle_rule_acts_on(const struct lifecycle_rule *rule, enum lifecycle_kind kind)
{
    bool expires = rule->days != 0 || rule->date_ms != LIFECYCLE_NEVER;
    const bool acts[] = {
        [LIFECYCLE_CURRENT] = expires,
        [LIFECYCLE_NONCURRENT] = rule->noncurrent_days != 0,
        [LIFECYCLE_LONE_MARKER] = expires || rule->expires_markers,
        [LIFECYCLE_UPLOAD] = rule->upload_days != 0,
    };
    return rule->is_enabled && acts[kind];
}

static bool matches(const struct lifecycle_rule *rule, const struct lifecycle_item *item)
{
    for (size_t i = 0; i < rule->tag_count; i++) {
        const char *value = item->tags != NULL ? fields_get(item->tags, rule->tags[i].name) : NULL;
        if (value == NULL || strcmp(value, rule->tags[i].value) != 0) {
            return false;
        }
    }
    return text_has_prefix(item->key, rule->prefix) && item->size_bytes >= rule->min_bytes &&
           item->size_bytes <= rule->max_bytes;
}

/* S3 rounds up to midnight in UTC. The short days of tests have none. */
static int64_t after_days(const struct lifecycle *lifecycle, int64_t since_ms, uint64_t days)
{
    int64_t end_ms = since_ms + (int64_t)days * lifecycle->day_ms;
    return lifecycle->day_ms == LIFECYCLE_DAY_MS ? roundup(end_ms, LIFECYCLE_DAY_MS) : end_ms;
}

static int64_t rule_expiry_ms(const struct lifecycle *lifecycle, const struct lifecycle_rule *rule,
                              const struct lifecycle_item *item)
{
    if (!lifecycle_rule_acts_on(rule, item->kind) || !matches(rule, item)) {
        return LIFECYCLE_NEVER;
    }
    if (item->kind == LIFECYCLE_UPLOAD) {
        return after_days(lifecycle, item->since_ms, rule->upload_days);
    }
    if (item->kind == LIFECYCLE_NONCURRENT) {
        return item->newer_noncurrent >= rule->noncurrent_kept
                   ? after_days(lifecycle, item->since_ms, rule->noncurrent_days)
                   : LIFECYCLE_NEVER;
    }
    if (rule->expires_markers) {
        return 0;
    }
    return rule->days != 0 ? after_days(lifecycle, item->since_ms, rule->days) : rule->date_ms;
}

int64_t lifecycle_expiry_ms(const struct lifecycle *lifecycle, const struct lifecycle_item *item,
                            const struct lifecycle_rule **ret_rule)
{
    int64_t first_ms = LIFECYCLE_NEVER;
    for (size_t i = 0; i < lifecycle->count; i++) {
        int64_t expiry_ms = rule_expiry_ms(lifecycle, &lifecycle->rules[i], item);
        if (expiry_ms < first_ms && ret_rule != NULL) {
            *ret_rule = &lifecycle->rules[i];
        }
        first_ms = MIN(first_ms, expiry_ms);
    }
    return first_ms;
}

int64_t lifecycle_time_ms(int64_t time_s, uint32_t time_ns)
{
    return MIN(MAX(time_s, 0), LAST_DATE_S) * 1000 + time_ns / 1000000;
}

void lifecycle_send_expiration(struct request *request, const char *key, uint64_t size_bytes,
                               const struct fields *tags, int64_t since_ms)
{
    struct lifecycle lifecycle;
    if (lifecycle_load(request, &lifecycle) != S3_OK) {
        return;
    }
    const struct lifecycle_item item = {.kind = LIFECYCLE_CURRENT,
                                        .key = key,
                                        .tags = tags,
                                        .size_bytes = size_bytes,
                                        .since_ms = since_ms};
    const struct lifecycle_rule *rule = NULL;
    int64_t expiry_s = lifecycle_expiry_ms(&lifecycle, &item, &rule) / 1000;
    if (rule != NULL && expiry_s <= LAST_DATE_S) {
        char date[TEXT_DATE_BYTES];
        text_http_date(expiry_s, date);
        response_header(request, "x-amz-expiration", "expiry-date=\"%s\", rule-id=\"%s\"", date,
                        request_url_encode(request, rule->id != NULL ? rule->id : "", ""));
    }
}

/* ---- the operations ---- */

/* It has no effect without transitions, but Terraform waits until it reads its value back. */
#define SIZE_HEADER  "x-amz-transition-default-minimum-object-size"
#define SIZE_DEFAULT "all_storage_classes_128K"
#define SIZE_VARIES  "varies_by_storage_class"

static enum s3_err put_transition_size(struct request *request)
{
    const char *given = request_header(request, SIZE_HEADER);
    bool varies = given != NULL && strcmp(given, SIZE_VARIES) == 0;
    if (given != NULL && !varies && strcmp(given, SIZE_DEFAULT) != 0) {
        return request_fail(request, S3_ERR_INVALID_ARGUMENT,
                            SIZE_HEADER " is " SIZE_DEFAULT " or " SIZE_VARIES ".");
    }
    response_header(request, SIZE_HEADER, "%s", varies ? SIZE_VARIES : SIZE_DEFAULT);
    return bucket_put_text(request, BUCKET_TRANSITION_SIZE, varies ? given : NULL);
}

static enum s3_err check_ids(struct request *request, const struct lifecycle *lifecycle)
{
    const struct lifecycle_rule *rules = lifecycle->rules;
    for (size_t i = 0; i < lifecycle->count; i++) {
        for (size_t j = 0; rules[i].id != NULL && j < i; j++) {
            if (rules[j].id != NULL && strcmp(rules[i].id, rules[j].id) == 0) {
                return request_fail(request, S3_ERR_INVALID_ARGUMENT, "Two rules have one ID.");
            }
        }
    }
    return S3_OK;
}

/* A copy in which every rule has an ID. */
static const struct xml_element *with_ids(struct request *request, const struct xml_element *root)
{
    struct xml_element *copy = request_alloc(request, sizeof(*copy));
    *copy = *root;
    const struct xml_element **link = &copy->child;
    for (const struct xml_element *given = root->child; given != NULL; given = given->next) {
        struct xml_element *rule = request_alloc(request, sizeof(*rule));
        *rule = *given;
        if (xml_child(given, "ID") == NULL) {
            uint8_t random[GFS_UUID_BYTES];
            char *text = request_alloc(request, TEXT_HEX_BYTES(sizeof(random)));
            struct xml_element *id = request_alloc(request, sizeof(*id));
            uuid_make(random);
            hex_encode(random, sizeof(random), text);
            *id = (struct xml_element){.name = "ID", .text = text, .next = given->child};
            rule->child = id;
        }
        *link = rule;
        link = &rule->next;
    }
    return copy;
}

static enum s3_err put_bucket_lifecycle(struct request *request)
{
    struct lifecycle lifecycle = {0};
    enum s3_err err = parse_rules(request, request->xml, &lifecycle);
    err = err == S3_OK ? check_ids(request, &lifecycle) : err;
    err = err == S3_OK ? put_transition_size(request) : err;
    return err == S3_OK
               ? bucket_put_document(request, BUCKET_LIFECYCLE, with_ids(request, request->xml))
               : err;
}

static enum s3_err get_bucket_lifecycle(struct request *request)
{
    const char *size = NULL;
    enum s3_err err = lifecycle_resume(request);
    if (err == S3_OK) {
        err = bucket_get_text(request, BUCKET_TRANSITION_SIZE, &size);
    }
    if (err != S3_OK) {
        return err;
    }
    response_header(request, SIZE_HEADER, "%s", size != NULL ? SIZE_VARIES : SIZE_DEFAULT);
    return bucket_config_respond(request, BUCKET_LIFECYCLE, ROOT,
                                 S3_ERR_NO_SUCH_LIFECYCLE_CONFIGURATION);
}

static enum s3_err delete_bucket_lifecycle(struct request *request)
{
    enum s3_err err = lifecycle_drop_paused(request);
    return err == S3_OK ? bucket_config_remove(request, BUCKET_LIFECYCLE) : err;
}

BUCKET_CONFIG_PUT(put_bucket_lifecycle, ROOT);
BUCKET_CONFIG_OPERATION(get_bucket_lifecycle, 0);
BUCKET_CONFIG_OPERATION(delete_bucket_lifecycle, 0);
