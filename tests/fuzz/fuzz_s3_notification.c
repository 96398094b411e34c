/* A bucket's notification rules, as XML. */
#include <assert.h>
#include <string.h>

#include "client/s3/notify/rules.h"

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t len_bytes);

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t len_bytes)
{
    static struct gateway gateway;
    struct request request;
    const struct xml_element *root = NULL;
    Gfs__NotificationRules rules = GFS__NOTIFICATION_RULES__INIT;
    const struct notification put = {.name = "s3:ObjectCreated:Put",
                                     .minio_name = "s3:ObjectCreated:Put",
                                     .key = "in/a.jpg"};
    request_init(&request, &gateway);
    if (bucket_parse_xml(&request, arena_copy(&request.arena, (const char *)data, len_bytes),
                         &root) == S3_OK &&
        root != NULL && rules_parse(&request, root, &rules) == S3_OK) {
        assert(rules.n_rules <= NOTIFICATION_RULES_MAX);
        for (size_t i = 0; i < rules.n_rules; i++) {
            const Gfs__NotificationRule *rule = rules.rules[i];
            assert(rule->n_events > 0 && strlen(rule->id) <= NOTIFICATION_ID_MAX_BYTES);
            const Gfs__NotificationRules one = {.n_rules = 1, .rules = &rules.rules[i]};
            Gfs__ChangeTarget target = GFS__CHANGE_TARGET__INIT;
            assert(!notification_match(&one, rule->webhook, &put, &target) ||
                   strncmp(put.key, rule->prefix, strcspn(rule->prefix, "*%+")) == 0);
        }
    }
    request_release(&request);
    return 0;
}
