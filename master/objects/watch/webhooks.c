#include "webhooks.h"

#include "common/pack/pack.h"
#include "master/fs/inodes/internal.h"
#include "store.pb-c.h"

#define KEY_BYTES   2U
#define HANDOVER_MS 5000 /* gateways ask for work more often */

void webhooks_release(struct webhooks *webhooks)
{
    for (struct webhook *webhook = webhooks->slots; webhook < webhooks->slots + WEBHOOKS_MAX;
         webhook++) {
        gfs__webhook__free_unpacked(webhook->record, NULL);
        tree_strays_release(&webhook->strays);
    }
}

enum gfs_err webhooks_load(struct webhooks *webhooks, const struct change *record)
{
    Gfs__Webhook *stored = gfs__webhook__unpack(NULL, record->value_bytes, record->value);
    if (stored == NULL || stored->slot >= WEBHOOKS_MAX || stored->slot != record->key[1] ||
        !webhook_trees_are_valid(stored)) {
        gfs__webhook__free_unpacked(stored, NULL);
        return GFS_ERR_CORRUPT;
    }
    webhooks->slots[stored->slot].record = stored;
    return GFS_OK;
}

void webhooks_start(struct webhooks *webhooks, struct change_log *log, int64_t now_ms)
{
    for (size_t i = log->first; i < log->end; i++) {
        struct change_entry *entry = log->entries[i];
        for (uint32_t slot = 0; slot < WEBHOOKS_MAX && entry->targets >> slot != 0; slot++) {
            const Gfs__Webhook *record = webhooks->slots[slot].record;
            if (record == NULL || entry->number <= record->cursor) {
                change_log_acknowledge(log, entry, slot);
            }
        }
    }
    for (struct webhook *webhook = webhooks->slots; webhook < webhooks->slots + WEBHOOKS_MAX;
         webhook++) {
        bool is_held = webhook->record != NULL && webhook->record->holder != 0;
        webhook->claimed_until_ms = is_held ? now_ms + WEBHOOK_CLAIM_MS : 0;
    }
}

struct webhook *webhooks_find(struct webhooks *webhooks, const char *name)
{
    for (struct webhook *webhook = webhooks->slots; webhook < webhooks->slots + WEBHOOKS_MAX;
         webhook++) {
        if (webhook->record == NULL ? name == NULL
                                    : name != NULL && strcmp(webhook->record->name, name) == 0) {
            return webhook;
        }
    }
    return NULL;
}

enum gfs_err webhook_save(const struct webhook *webhook, struct changes *changes)
{
    const uint8_t key[KEY_BYTES] = {RECORD_KIND_WEBHOOK, (uint8_t)webhook->record->slot};
    enum gfs_err err = changes_reserve(changes, CHANGES_HEAD_BYTES + KEY_BYTES +
                                                    gfs__webhook__get_packed_size(webhook->record));
    if (err == GFS_OK) {
        record_put(changes, key, KEY_BYTES, &webhook->record->base);
    }
    return err;
}

enum gfs_err webhooks_add(struct webhooks *webhooks, const struct change_log *log,
                          const Gfs__Webhook *wanted, struct changes *changes)
{
    struct webhook *webhook = webhooks_find(webhooks, wanted->name);
    Gfs__Webhook record = GFS__WEBHOOK__INIT;
    if (webhook != NULL) {
        record = *webhook->record;
    } else if ((webhook = webhooks_find(webhooks, NULL)) != NULL) {
        record.name = wanted->name;
        record.directory = wanted->directory;
        record.slot = (uint32_t)(webhook - webhooks->slots);
        record.cursor = log->last;
    } else {
        return GFS_ERR_TOO_LARGE;
    }
    record.url = wanted->url;
    record.ca = wanted->ca;
    record.token = wanted->token;
    const struct webhook added = {.record = (Gfs__Webhook *)pack_copy(&record.base)};
    enum gfs_err err = added.record != NULL ? webhook_save(&added, changes) : GFS_ERR_NO_MEMORY;
    gfs__webhook__free_unpacked(err == GFS_OK ? webhook->record : added.record, NULL);
    if (err == GFS_OK) {
        webhook->record = added.record;
        webhook->error[0] = webhook->test_answer[0] = '\0';
    }
    return err;
}

enum gfs_err webhook_remove(struct webhook *webhook, struct change_log *log,
                            struct changes *changes)
{
    const uint8_t key[KEY_BYTES] = {RECORD_KIND_WEBHOOK, (uint8_t)webhook->record->slot};
    enum gfs_err err = changes_reserve(changes, CHANGES_HEAD_BYTES + KEY_BYTES);
    if (err != GFS_OK) {
        return err;
    }
    for (size_t i = log->end; i-- > log->first && log->backlog[key[1]] > 0;) {
        change_log_acknowledge(log, log->entries[i], key[1]);
    }
    changes_delete(changes, key, KEY_BYTES);
    gfs__webhook__free_unpacked(webhook->record, NULL);
    tree_strays_release(&webhook->strays);
    *webhook = (struct webhook){0};
    return GFS_OK;
}

/* ---- rules ---- */

size_t webhook_bucket_bytes(const struct webhook *webhook, const char *path)
{
    const char *directory = webhook->record->directory;
    size_t len = strcmp(directory, "/") == 0 ? 0 : strlen(directory);
    return strncmp(path, directory, len) == 0 && path[len] == '/'
               ? len + 1 + strcspn(path + len + 1, "/")
               : 0;
}

Gfs__NotificationRules *webhooks_rules_of(const struct namespace *ns, const struct inode *bucket)
{
    static const struct ns_bytes name = {(const uint8_t *)BUCKET_NOTIFICATION_XATTR,
                                         sizeof(BUCKET_NOTIFICATION_XATTR) - 1};
    struct ns_bytes value;
    return ns_file_format(bucket) == NS_FORMAT_DIR &&
                   xattr_list_find(ns_rare(ns, bucket)->xattrs, name, &value) &&
                   value.len_bytes <= NOTIFICATION_RULES_MAX_BYTES
               ? gfs__notification_rules__unpack(NULL, value.len_bytes, value.data)
               : NULL;
}

/* Sets the rules and the owner. A bucket that has itself left is no longer at the event's path. */
static void load_bucket(const struct namespace *ns, Gfs__WebhookTree *inout_tree)
{
    const Gfs__ChangeEvent *event = inout_tree->event;
    struct inode *bucket = NULL;
    struct inode_attr attr;
    bool is_bucket = event->path[inout_tree->bucket_bytes] == '\0';
    if (is_bucket) {
        bucket = inode_find(ns, event->inode);
    } else if (ns_lookup(ns, event->path, inout_tree->bucket_bytes, &bucket) != GFS_OK) {
        return;
    }
    if (bucket != NULL) {
        ns_attr(ns, bucket, &attr);
        inout_tree->owner = attr.uid;
        inout_tree->rules = webhooks_rules_of(ns, bucket);
    }
}

/* Without memory, the next save has the change. */
static void save_if_possible(const struct webhook *webhook, const struct change_batch *batch)
{
    enum gfs_err ignored = webhook_save(webhook, batch->changes);
    (void)ignored;
}

struct matches {
    size_t count;
    Gfs__ChangeTarget targets[WEBHOOKS_MAX], *list[WEBHOOKS_MAX];
    char ids[WEBHOOKS_MAX][NOTIFICATION_ID_MAX_BYTES + 1];
};

void webhooks_append(struct webhooks *webhooks, struct change_log *log, const struct namespace *ns,
                     const struct change_batch *batch, Gfs__ChangeEvent event)
{
    struct matches found;
    struct notification notification;
    Gfs__ChangeEvent top = event;
    Gfs__WebhookTree tree = GFS__WEBHOOK_TREE__INIT;
    tree.event = &top;
    tree.next_inode = ns_inode_next(ns);
    top.n_restrictions = 0;
    found.count = 0;
    for (struct webhook *webhook = webhooks->slots; webhook < webhooks->slots + WEBHOOKS_MAX;
         webhook++) {
        size_t bucket_bytes =
            webhook->record != NULL ? webhook_bucket_bytes(webhook, event.path) : 0;
        if (bucket_bytes == 0) {
            continue;
        }
        if (bucket_bytes != tree.bucket_bytes) {
            gfs__notification_rules__free_unpacked(tree.rules, NULL);
            tree.rules = NULL;
            tree.bucket_bytes = (uint32_t)bucket_bytes;
            /* The events of a departed bucket's files have found no rules. */
            top.is_incomplete = event.is_incomplete || (event.path[bucket_bytes] == '\0' &&
                                                        notification_is_departure(&event));
            if (notification_of(&top, bucket_bytes, &notification)) {
                load_bucket(ns, &tree);
            }
        }
        Gfs__ChangeTarget *target = found.list[found.count] = &found.targets[found.count];
        gfs__change_target__init(target);
        if (!notification_match(tree.rules, webhook->record->name, &notification, target)) {
            continue;
        }
        if (top.is_incomplete && event.kind != GFS__CHANGE_KIND__CHANGE_MODIFIED) {
            webhook_trees_add(&(struct tree_step){webhook->record, log, ns, batch}, &tree);
            save_if_possible(webhook, batch);
            continue;
        }
        COPY_TEXT(found.ids[found.count], target->rule);
        target->rule = found.ids[found.count++];
        target->slot = webhook->record->slot;
        target->owner = tree.owner;
        target->gets_metadata =
            target->is_minio && change_metadata_is_for_owner(ns, &event, bucket_bytes);
    }
    gfs__notification_rules__free_unpacked(tree.rules, NULL);
    event.targets = found.list;
    event.n_targets = found.count;
    change_log_append(log, batch, event);
}

/* ---- trees ---- */

void webhooks_note_name(struct webhooks *webhooks, const struct namespace *ns,
                        const struct dentry *dentry, bool is_leaving)
{
    for (uint32_t slot = 0; slot < WEBHOOKS_MAX; slot++) {
        struct webhook *webhook = &webhooks->slots[slot];
        if (webhook->record == NULL || webhook->record->n_trees == 0) {
            continue;
        }
        if (is_leaving) {
            webhook_trees_note(webhook->record, ns, dentry, &webhook->strays);
        }
        if (is_leaving ? webhook->strays.count > 0
                       : webhook_trees_note_added(webhook->record, ns, dentry)) {
            webhooks->unsaved |= 1U << slot;
        }
    }
}

void webhooks_flush(struct webhooks *webhooks, struct change_log *log, const struct namespace *ns,
                    const struct change_batch *batch)
{
    for (uint32_t slot = 0; slot < WEBHOOKS_MAX && webhooks->unsaved >> slot != 0; slot++) {
        struct webhook *webhook = &webhooks->slots[slot];
        if ((webhooks->unsaved >> slot & 1) != 0 && webhook->record != NULL) {
            webhook_trees_flush(&(struct tree_step){webhook->record, log, ns, batch},
                                &webhook->strays);
            save_if_possible(webhook, batch);
        }
    }
    webhooks->unsaved = 0;
}

void webhooks_expand(struct webhooks *webhooks, struct change_log *log, const struct namespace *ns,
                     const struct change_batch *batch)
{
    for (uint32_t count = 0; count < WEBHOOKS_MAX; count++) {
        webhooks->expanded = (webhooks->expanded + 1) % WEBHOOKS_MAX;
        struct webhook *webhook = &webhooks->slots[webhooks->expanded];
        if (webhook->record != NULL && webhook->record->n_trees > 0 &&
            webhook_trees_expand(&(struct tree_step){webhook->record, log, ns, batch})) {
            save_if_possible(webhook, batch);
            return;
        }
    }
}

/* ---- delivery ---- */

struct change_entry *webhook_next(struct webhook *webhook, const struct change_log *log,
                                  uint64_t last)
{
    Gfs__Webhook *record = webhook->record;
    record->cursor = max_u64(record->cursor, log->backlog[record->slot] > 0 ? log->stale : last);
    for (struct change_entry *entry;
         (entry = change_log_after(log, record->cursor)) != NULL && entry->number <= last;) {
        if ((entry->targets >> record->slot & 1) != 0) {
            return entry;
        }
        record->cursor = entry->number;
    }
    return NULL;
}

static bool outbids(const struct webhook *webhook, const Gfs__WebhookPullRequest *msg)
{
    bool is_current = msg->sends_tests;
    return webhook->bid != 0 && is_current != webhook->has_current_bid ? is_current
                                                                       : msg->holder > webhook->bid;
}

static struct webhook *find_claim(struct webhooks *webhooks, const Gfs__WebhookPullRequest *msg,
                                  uint32_t gateway, int64_t now_ms)
{
    struct webhook *unserved = NULL;
    for (struct webhook *webhook = webhooks->slots; webhook < webhooks->slots + WEBHOOKS_MAX;
         webhook++) {
        if (webhook->record == NULL || strcmp(webhook->record->directory, msg->directory) != 0) {
            continue;
        }
        if (webhook->record->holder == msg->holder) {
            return webhook;
        }
        if (!msg->claims) {
            continue;
        }
        if (webhook->claimed_until_ms <= now_ms ||
            (webhook->record->holder == 0 && webhook->successor == gateway)) {
            unserved = webhook;
        } else if (webhook->record->holder != 0 && webhook->gateway != gateway &&
                   outbids(webhook, msg)) {
            webhook->has_current_bid = msg->sends_tests;
            webhook->successor = gateway;
            webhook->bid = msg->holder;
        }
    }
    return unserved;
}

enum gfs_err webhooks_pull(struct webhooks *webhooks, struct change_log *log,
                           const struct change_batch *batch, const Gfs__WebhookPullRequest *msg,
                           uint32_t gateway, struct webhook **ret_webhook)
{
    struct webhook *webhook =
        msg->holder != 0 ? find_claim(webhooks, msg, gateway, batch->now_ms) : NULL;
    /* A holder has no request under way while it asks, so a successor cannot overtake one. A
     * gateway of 0.5.0 skips the kinds of events that it does not know. */
    bool hands_over =
        webhook != NULL && webhook->bid != 0 &&
        (msg->gives_way || (!msg->sends_tests && !msg->claims && webhook->has_current_bid));
    *ret_webhook = msg->releases || hands_over ? NULL : webhook;
    if (webhook == NULL) {
        return GFS_OK;
    }
    Gfs__Webhook *record = webhook->record;
    const Gfs__Webhook before = *record;
    /* A cursor beyond the log is from before a restore. */
    for (struct change_entry *entry;
         msg->cursor <= log->last && (entry = webhook_next(webhook, log, msg->cursor)) != NULL;) {
        record->delivered += change_log_acknowledge(log, entry, record->slot);
    }
    record->holder = *ret_webhook != NULL ? msg->holder : 0;
    record->announced_lost =
        min_u64(max_u64(record->announced_lost, msg->announced_lost), record->lost + record->gaps);
    webhook->claimed_until_ms =
        msg->releases ? 0 : batch->now_ms + (hands_over ? HANDOVER_MS : WEBHOOK_CLAIM_MS);
    webhook->gateway = gateway;
    webhook->bid = msg->claims ? 0 : webhook->bid;
    /* A new holder has yet to try. */
    if (msg->error[0] != '\0' || record->delivered != before.delivered ||
        log->backlog[record->slot] == 0) {
        COPY_TEXT(webhook->error, msg->error);
    }
    if (msg->test_answer[0] != '\0' || !msg->sends_tests) {
        COPY_TEXT(webhook->test_answer, msg->test_answer);
        webhook->test_until_ms = 0;
    }
    return record->holder != before.holder || record->delivered != before.delivered ||
                   record->announced_lost != before.announced_lost
               ? webhook_save(webhook, batch->changes)
               : GFS_OK;
}
