#include "rules.h"

#include <string.h>

#include "client/lib/admin/admin.h"

#define RULE_EVENTS_MAX  32U
#define ARN_FIELDS       6U
#define ARN_MAX_BYTES    255U
#define LIFECYCLE_FORMAT 5U

static const struct {
    const char *name, *target;
} ELEMENTS[] = {{"QueueConfiguration", "Queue"},
                {"TopicConfiguration", "Topic"},
                {"CloudFunctionConfiguration", "CloudFunction"}};
#define ELEMENT_COUNT (sizeof(ELEMENTS) / sizeof(ELEMENTS[0]))

enum s3_err rules_add_event(struct request *request, Gfs__NotificationRule *rule, const char *name)
{
    if (!notification_is_known(name) || rule->n_events == RULE_EVENTS_MAX) {
        return request_fail(request, S3_ERR_INVALID_ARGUMENT, "The event '%.64s' is %s.", name,
                            notification_is_known(name) ? "one too many" : "not supported");
    }
    if (rule->events == NULL) {
        rule->events = (char **)request_alloc(request, RULE_EVENTS_MAX * sizeof(char *));
    }
    rule->events[rule->n_events++] = (char *)name;
    return S3_OK;
}

/* arn:ANY:ANY:REGION:NAME:webhook as in MinIO, or else the name is the last field, as at AWS. */
static enum s3_err parse_arn(struct request *request, Gfs__NotificationRule *rule)
{
    char *rest = request_printf(request, "%.*s", (int)ARN_MAX_BYTES, rule->arn), *previous = NULL;
    size_t count = 0;
    for (; rest != NULL; count++) {
        previous = rule->webhook;
        rule->webhook = strsep(&rest, ":");
    }
    if (count < ARN_FIELDS || !text_has_prefix(rule->arn, "arn:") ||
        strlen(rule->arn) > ARN_MAX_BYTES) {
        return request_fail(
            request, S3_ERR_INVALID_ARGUMENT,
            "A destination is arn:gfs:sqs::NAME:webhook, with a NAME from gfsctl webhook add.");
    }
    rule->webhook = strcmp(rule->webhook, "webhook") == 0 ? previous : rule->webhook;
    return S3_OK;
}

static enum s3_err parse_filter(struct request *request, const struct xml_element *filter,
                                Gfs__NotificationRule *rule)
{
    const struct xml_element *key = filter->child;
    bool is_valid = key == NULL || (strcmp(key->name, "S3Key") == 0 && key->next == NULL);
    for (const struct xml_element *item = key != NULL ? key->child : NULL; is_valid && item != NULL;
         item = item->next) {
        const char *name = xml_child_text(item, "Name"), *value = xml_child_text(item, "Value");
        char **field = name == NULL                      ? NULL
                       : strcasecmp(name, "prefix") == 0 ? &rule->prefix
                       : strcasecmp(name, "suffix") == 0 ? &rule->suffix
                                                         : NULL;
        is_valid = field != NULL && **field == '\0' && value != NULL &&
                   strlen(value) <= REQUEST_KEY_MAX_BYTES;
        if (is_valid) {
            *field = (char *)value;
        }
    }
    return is_valid
               ? S3_OK
               : request_fail(
                     request, S3_ERR_INVALID_ARGUMENT,
                     "A filter has one prefix and one suffix at most, of up to 1,024 bytes each.");
}

static enum s3_err parse_rule(struct request *request, const struct xml_element *element,
                              Gfs__NotificationRule *rule)
{
    while (rule->element < ELEMENT_COUNT &&
           strcmp(element->name, ELEMENTS[rule->element].name) != 0) {
        rule->element++;
    }
    if (rule->element == ELEMENT_COUNT) {
        return request_fail(request, S3_ERR_NOT_IMPLEMENTED, "%.64s is not supported.",
                            element->name);
    }
    enum s3_err err = S3_OK;
    for (const struct xml_element *item = element->child; err == S3_OK && item != NULL;
         item = item->next) {
        if (strcmp(item->name, "Event") == 0) {
            err = rules_add_event(request, rule, item->text);
        } else if (strcmp(item->name, "Filter") == 0) {
            err = parse_filter(request, item, rule);
        } else if (strcmp(item->name, ELEMENTS[rule->element].target) == 0) {
            rule->arn = (char *)item->text;
        } else if (strcmp(item->name, "Id") == 0 &&
                   strlen(item->text) <= NOTIFICATION_ID_MAX_BYTES) {
            rule->id = (char *)item->text;
        } else {
            err = request_fail(request, S3_ERR_MALFORMED_XML, "%.64s is unknown or too long.",
                               item->name);
        }
    }
    if (err == S3_OK && rule->n_events == 0) {
        return request_fail(request, S3_ERR_INVALID_ARGUMENT, "A rule needs an Event.");
    }
    return err == S3_OK ? parse_arn(request, rule) : err;
}

/* As when mc event add is run twice. */
static bool is_repeated(const Gfs__NotificationRules *rules, const Gfs__NotificationRule *last)
{
    bool is_same = false;
    for (size_t i = 0; !is_same && rules->rules[i] != last; i++) {
        const Gfs__NotificationRule *rule = rules->rules[i];
        is_same = strcmp(rule->arn, last->arn) == 0 && strcmp(rule->prefix, last->prefix) == 0 &&
                  strcmp(rule->suffix, last->suffix) == 0 && rule->n_events == last->n_events;
        for (size_t j = 0; is_same && j < rule->n_events; j++) {
            is_same = strcmp(rule->events[j], last->events[j]) == 0;
        }
    }
    return is_same;
}

enum s3_err rules_parse(struct request *request, const struct xml_element *root,
                        Gfs__NotificationRules *ret_rules)
{
    enum s3_err err = S3_OK;
    gfs__notification_rules__init(ret_rules);
    ret_rules->rules =
        (Gfs__NotificationRule **)request_alloc(request, NOTIFICATION_RULES_MAX * sizeof(void *));
    for (const struct xml_element *item = root->child; err == S3_OK && item != NULL;
         item = item->next) {
        if (ret_rules->n_rules == NOTIFICATION_RULES_MAX) {
            return request_fail(request, S3_ERR_INVALID_ARGUMENT,
                                "A bucket has at most 100 rules.");
        }
        Gfs__NotificationRule *rule = ret_rules->rules[ret_rules->n_rules++] =
            request_alloc(request, sizeof(*rule));
        gfs__notification_rule__init(rule);
        err = parse_rule(request, item, rule);
        ret_rules->n_rules -=
            err == S3_OK && xml_child_text(item, "Id") == NULL && is_repeated(ret_rules, rule);
    }
    if (err == S3_OK &&
        gfs__notification_rules__get_packed_size(ret_rules) > NOTIFICATION_RULES_MAX_BYTES) {
        return request_fail(request, S3_ERR_INVALID_ARGUMENT,
                            "A bucket's rules have at most 16 KiB.");
    }
    return err;
}

Gfs__Context *rules_context(struct request *request, const struct gfs_caller *caller)
{
    Gfs__Context *context = request_alloc(request, sizeof(*context));
    gfs__context__init(context);
    context->caller = request_alloc(request, sizeof(*context->caller));
    gfs__caller__init(context->caller);
    context->caller->uid = caller->uid;
    context->caller->gid = caller->gid;
    context->caller->groups = (uint32_t *)caller->groups;
    context->caller->n_groups = caller->group_count;
    return context;
}

enum s3_err rules_enable(struct request *request, char **webhooks, size_t count)
{
    const struct bucket *bucket = request->bucket;
    const struct gfs_caller owner = {.uid = bucket->uid, .gid = bucket->sharing.gid};
    Gfs__WatchEnableRequest msg = GFS__WATCH_ENABLE_REQUEST__INIT;
    msg.base_inode = bucket->inode;
    msg.webhooks = webhooks;
    msg.n_webhooks = count;
    msg.context =
        rules_context(request,
                      request->call.caller->uid == owner.uid ? request->call.caller : &owner);
    enum gfs_err err =
        newer_ask(request->gateway->fs, GFS_MSG_WATCH_ENABLE, &msg.base, "events", NULL);
    return err == GFS_ERR_INVAL
               ? request_fail(request, S3_ERR_INVALID_ARGUMENT, "%s", newer_detail(err))
               : request_gfs(request, err, S3_ERR_NO_SUCH_BUCKET);
}

/* Masters of release 0.5.0 would ignore that event. */
static enum s3_err check_release(struct request *request, const Gfs__NotificationRule *rule)
{
    uint32_t format = LIFECYCLE_FORMAT;
    enum gfs_err err = GFS_OK;
    for (size_t i = 0; err == GFS_OK && i < rule->n_events; i++) {
        if (text_has_prefix(rule->events[i], "s3:LifecycleExpiration:")) {
            err = gfs_metadata_format(request->gateway->fs, &format);
        }
    }
    return format < LIFECYCLE_FORMAT
               ? request_fail(request, S3_ERR_INVALID_ARGUMENT,
                              "s3:LifecycleExpiration is supported after gfsctl upgrade finish.")
               : request_gfs(request, err, S3_ERR_INTERNAL_ERROR);
}

static enum s3_err put_bucket_notification_configuration(struct request *request)
{
    Gfs__NotificationRules rules;
    char *webhooks[NOTIFICATION_RULES_MAX];
    enum s3_err err = rules_parse(request, request->xml, &rules);
    for (size_t i = 0; err == S3_OK && i < rules.n_rules; i++) {
        webhooks[i] = rules.rules[i]->webhook;
        err = check_release(request, rules.rules[i]);
    }
    if (err != S3_OK || rules.n_rules == 0) {
        return err != S3_OK ? err : bucket_put_text(request, BUCKET_NOTIFICATION, NULL);
    }
    uint8_t *packed = request_alloc(request, NOTIFICATION_RULES_MAX_BYTES);
    size_t len_bytes = gfs__notification_rules__pack(&rules, packed);
    err = rules_enable(request, webhooks, rules.n_rules);
    return err == S3_OK
               ? bucket_put_value(request, BUCKET_NOTIFICATION, (const char *)packed, len_bytes)
               : err;
}

static void write_filter_rule(FILE *out, const char *name, const char *value)
{
    if (value[0] != '\0') {
        xml_open(out, "FilterRule");
        xml_text(out, "Name", name);
        xml_text(out, "Value", value);
        xml_close(out, "FilterRule");
    }
}

static void write_rule(FILE *out, const Gfs__NotificationRule *rule)
{
    size_t element = rule->element % ELEMENT_COUNT;
    xml_open(out, ELEMENTS[element].name);
    xml_text(out, "Id", rule->id);
    xml_text(out, ELEMENTS[element].target, rule->arn);
    for (size_t i = 0; i < rule->n_events; i++) {
        xml_text(out, "Event", rule->events[i]);
    }
    if (rule->prefix[0] != '\0' || rule->suffix[0] != '\0') {
        (void)fputs("<Filter><S3Key>", out);
        write_filter_rule(out, "prefix", rule->prefix);
        write_filter_rule(out, "suffix", rule->suffix);
        (void)fputs("</S3Key></Filter>", out);
    }
    xml_close(out, ELEMENTS[element].name);
}

static enum s3_err get_bucket_notification_configuration(struct request *request)
{
    const char *packed = NULL;
    size_t len_bytes = 0;
    enum s3_err err =
        bucket_get_value(request, request->bucket, BUCKET_NOTIFICATION, &packed, &len_bytes);
    Gfs__NotificationRules *rules =
        packed != NULL ? gfs__notification_rules__unpack(NULL, len_bytes, (const uint8_t *)packed)
                       : NULL;
    FILE *out = response_xml(request, "NotificationConfiguration");
    for (size_t i = 0; rules != NULL && i < rules->n_rules; i++) {
        write_rule(out, rules->rules[i]);
    }
    gfs__notification_rules__free_unpacked(rules, NULL);
    return err;
}

BUCKET_CONFIG_OPERATION(get_bucket_notification_configuration, 0);
BUCKET_CONFIG_PUT(put_bucket_notification_configuration, "NotificationConfiguration");
