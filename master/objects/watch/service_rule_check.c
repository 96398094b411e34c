/* Finds the buckets whose notification rules cannot deliver. It reads the rules themselves, which
 * outlast the webhooks in a rebuild, a promotion or a copy. Layer 6. */
#include "master/cluster/pairs/pairs.h"
#include "service_watch.h"

#define SLICE_BUCKETS 2000U
#define DEFAULT_ROOT  "/buckets"

void service_rule_check_add_root(struct service *service, const char *directory)
{
    struct rule_check *check = &module_watch(service)->rule_check;
    size_t at = 0;
    while (at < check->root_count && strcmp(check->roots[at], directory) != 0) {
        at++;
    }
    if (at == check->root_count && at < RULE_CHECK_ROOTS_MAX &&
        auth_directory_is_valid(directory)) {
        COPY_TEXT(check->roots[at], directory);
        check->root_count++;
    }
}

static void check_bucket(struct service *service, const char *root, bool is_linked,
                         const struct ns_entry *bucket)
{
    struct service_watch *watch = module_watch(service);
    const struct namespace *ns = service_ns(service);
    Gfs__NotificationRules *rules = webhooks_rules_of(ns, bucket->inode);
    const char *missing = NULL;
    struct policy_value policy;
    for (size_t i = 0; rules != NULL && i < rules->n_rules; i++) {
        const struct webhook *webhook = webhooks_find(&watch->webhooks, rules->rules[i]->webhook);
        if (webhook == NULL || strcmp(webhook->record->directory, root) != 0) {
            missing = rules->rules[i]->webhook;
        }
    }
    struct broken_rules *found = &watch->rule_check.found;
    if (rules != NULL && rules->n_rules > 0 &&
        service_pairing(service, bucket->inode) < SERVICE_STANDBY &&
        (is_linked || missing != NULL || !ns_policy(ns, bucket->inode, POLICY_EVENTS, &policy) ||
         policy.value == 0) &&
        found->count++ < RULE_CHECK_CAUSES) {
        (void)snprintf(found->causes[found->count - 1], sizeof(found->causes[0]), "%.*s %s%.64s",
                       (int)bucket->name.len_bytes, (const char *)bucket->name.data,
                       is_linked         ? "needs a root without symbolic links instead of "
                       : missing != NULL ? "needs the webhook "
                                         : "needs the policy ",
                       is_linked         ? root
                       : missing != NULL ? missing
                                         : "events=on");
    }
    gfs__notification_rules__free_unpacked(rules, NULL);
}

/* A gateway follows symbolic links to its buckets, but rules apply only to real paths. */
static bool find_root(const struct namespace *ns, const char *root, struct inode **ret_dir,
                      bool *ret_is_linked)
{
    struct ns_resolved at;
    uint8_t path[NS_KEY_PATH_MAX_BYTES];
    const struct ns_address address = {.path = root,
                                       .path_bytes = strlen(root),
                                       .follow = NS_FOLLOW_ALL};
    ns_resolve_any(ns, &address, NULL, NULL, path, &at);
    *ret_is_linked = ns_lookup(ns, root, strlen(root), ret_dir) != GFS_OK || *ret_dir != at.inode;
    *ret_dir = at.inode;
    return at.err == GFS_OK;
}

void service_rule_check_run(struct service *service)
{
    struct service_watch *watch = module_watch(service);
    struct rule_check *check = &watch->rule_check;
    const struct namespace *ns = service_ns(service);
    service_rule_check_add_root(service, DEFAULT_ROOT);
    for (uint32_t slot = 0; slot < WEBHOOKS_MAX; slot++) {
        const Gfs__Webhook *record = watch->webhooks.slots[slot].record;
        service_rule_check_add_root(service, record != NULL ? record->directory : DEFAULT_ROOT);
    }
    for (uint32_t done = 0; done < SLICE_BUCKETS && check->at < check->root_count; done++) {
        const char *root = check->roots[check->at];
        struct inode *dir = NULL;
        struct ns_entry entry;
        size_t count = 0;
        bool more = false, is_linked = false;
        if (!find_root(ns, root, &dir, &is_linked) ||
            ns_list(ns, dir, check->after, check->after_bytes, &entry, 1, &count, &more) !=
                GFS_OK ||
            count == 0) {
            check->at++;
            check->after_bytes = 0;
            continue;
        }
        memcpy(check->after, entry.name.data, entry.name.len_bytes);
        check->after_bytes = entry.name.len_bytes;
        check_bucket(service, root, is_linked, &entry);
    }
    if (check->at == check->root_count) {
        check->result = check->found;
        check->found.count = check->at = 0;
    }
}

static bool has_rule_for(const struct namespace *ns, const struct inode *bucket, const char *name)
{
    Gfs__NotificationRules *rules = webhooks_rules_of(ns, bucket);
    bool has_rule = false;
    for (size_t i = 0; rules != NULL && i < rules->n_rules; i++) {
        has_rule |= strcmp(rules->rules[i]->webhook, name) == 0;
    }
    gfs__notification_rules__free_unpacked(rules, NULL);
    return has_rule;
}

/* Among more than a slice of buckets, one is taken to have a rule. */
static bool has_rule_below(const struct namespace *ns, const struct webhook *webhook,
                           const char *path)
{
    const char *root = webhook->record->directory;
    size_t bucket_bytes = webhook_bucket_bytes(webhook, path),
           len = strcmp(path, "/") != 0 ? strlen(path) : 0;
    struct inode *dir = NULL;
    if (bucket_bytes > 1) {
        return ns_lookup(ns, path, bucket_bytes, &dir) == GFS_OK &&
               has_rule_for(ns, dir, webhook->record->name);
    }
    bool more = strncmp(root, path, len) == 0 && (root[len] == '/' || root[len] == '\0') &&
                ns_lookup(ns, root, strlen(root), &dir) == GFS_OK;
    struct ns_entry entry = {0};
    for (size_t done = 0, count = 0; more && done < SLICE_BUCKETS; done++) {
        if (ns_list(ns, dir, entry.name.data, entry.name.len_bytes, &entry, 1, &count, &more) !=
                GFS_OK ||
            count == 0) {
            return false;
        }
        if (has_rule_for(ns, entry.inode, webhook->record->name)) {
            return true;
        }
    }
    return more;
}

void service_rule_check_gap_of(struct service *service, const struct webhook *webhook,
                               const char *path)
{
    if (has_rule_below(service_ns(service), webhook, path)) {
        webhook->record->gaps++;
        module_watch(service)->webhooks.unsaved |= 1U << webhook->record->slot;
    }
}

void service_rule_check_gap(struct service *service, const char *path)
{
    const struct webhook *slots = module_watch(service)->webhooks.slots;
    for (const struct webhook *webhook = slots; webhook < slots + WEBHOOKS_MAX; webhook++) {
        if (webhook->record != NULL) {
            service_rule_check_gap_of(service, webhook, path);
        }
    }
}

void service_rule_check_fill(struct op *op, bool hides_paths, Gfs__StatusReply *reply)
{
    const struct broken_rules *result = &module_watch(op->service)->rule_check.result;
    service_rule_check_run(op->service);
    size_t count = hides_paths ? 0 : min_u64(result->count, RULE_CHECK_CAUSES);
    reply->broken_rules = result->count;
    reply->broken_rule_causes = (char **)op_alloc(op, RULE_CHECK_CAUSES, sizeof(char *));
    for (size_t i = 0; reply->broken_rule_causes != NULL && i < count; i++) {
        reply->broken_rule_causes[reply->n_broken_rule_causes++] =
            op_copy_text(op, result->causes[i]);
    }
}
