/* Administrators define webhooks, and gateways fetch their events. Layer 6. */
#include <stdlib.h>
#include <sys/param.h>

#include "common/fetch/fetch.h"
#include "master/cluster/format/format_module.h"
#include "master/objects/keys/keys.h"
#include "service_watch.h"

#define TOKEN_MAX_BYTES 4096U
#define TOKEN_OVERHEAD  (GFS_UUID_BYTES + AUTH_TAG_BYTES)
#define TEST_MS         20000 /* a gateway may be pausing, and then waits for the answer */
#define FOR_TOKENS      "gfs webhook token"

/* ---- tokens ---- */

static enum gfs_err encrypt_token(struct op *op, ProtobufCBinaryData *inout_token)
{
    uint8_t key[AUTH_HMAC_BYTES], *stored = op_alloc(op, 1, inout_token->len + TOKEN_OVERHEAD);
    if (stored == NULL) {
        return GFS_ERR_NO_MEMORY;
    }
    uuid_make(stored);
    enum gfs_err err = key_secret_derive(op, FOR_TOKENS, stored, key);
    if (err == GFS_OK &&
        !auth_encrypt(key, inout_token->data, inout_token->len, stored + GFS_UUID_BYTES)) {
        err = GFS_ERR_NO_MEMORY;
    }
    explicit_bzero(key, sizeof(key));
    *inout_token = (ProtobufCBinaryData){inout_token->len + TOKEN_OVERHEAD, stored};
    return err;
}

/* Empty if the masters' key has changed; the receiver then refuses, which the listing shows. */
static ProtobufCBinaryData decrypt_token(struct op *op, ProtobufCBinaryData stored)
{
    uint8_t key[AUTH_HMAC_BYTES],
        *token = stored.len > TOKEN_OVERHEAD ? op_alloc(op, 1, stored.len) : NULL;
    bool is_done =
        token != NULL && key_secret_derive(op, FOR_TOKENS, stored.data, key) == GFS_OK &&
        auth_decrypt(key, stored.data + GFS_UUID_BYTES, stored.len - TOKEN_OVERHEAD, token);
    explicit_bzero(key, sizeof(key));
    return (ProtobufCBinaryData){is_done ? stored.len - TOKEN_OVERHEAD : 0, token};
}

/* ---- WEBHOOK_CHANGE ---- */

static const char *check_settings(const Gfs__Webhook *wanted, const struct webhook *existing)
{
    if (!auth_name_is_valid(wanted->name) || strchr(wanted->name, ':') != NULL) {
        return "a webhook's name has up to 64 letters, digits and . _ - @";
    }
    if (!auth_directory_is_valid(wanted->directory)) {
        return "a directory is an absolute path of at most 255 bytes, without . or .. or a final /";
    }
    if (existing != NULL && strcmp(existing->record->directory, wanted->directory) != 0) {
        return "the webhook exists for another directory; remove it first";
    }
    for (size_t i = 0; i < wanted->token.len; i++) {
        if (i == TOKEN_MAX_BYTES || wanted->token.data[i] < ' ' || wanted->token.data[i] > '~') {
            return "a token is one line of at most 4,096 ASCII characters";
        }
    }
    return fetch_check(wanted->url, wanted->ca, false);
}

static enum gfs_err add(struct op *op, const Gfs__WebhookChangeRequest *msg,
                        const struct webhook *existing)
{
    struct service_watch *watch = module_watch(op->service);
    Gfs__Webhook wanted = msg->webhook != NULL ? *msg->webhook : (Gfs__Webhook)GFS__WEBHOOK__INIT;
    wanted.name = msg->name;
    const char *why = check_settings(&wanted, existing);
    if (why != NULL) {
        return op_refuse(op, GFS_ERR_INVAL, "%s", why);
    }
    enum gfs_err err = service_upgrade_check(op->service, RECORD_FORMAT_4, "webhooks", op->detail);
    if (err == GFS_OK && wanted.token.len > 0) {
        err = encrypt_token(op, &wanted.token);
    }
    if (err == GFS_OK) {
        err = webhooks_add(&watch->webhooks, &watch->log, &wanted, service_changes(op->service));
    }
    if (err == GFS_OK) {
        struct webhook *added = webhooks_find(&watch->webhooks, wanted.name);
        added->test_until_ms = (int64_t)loop_now_ms() + TEST_MS;
        if (existing == NULL) {
            service_rule_check_gap_of(op->service, added, "/"); /* rules may be older than it */
        }
    }
    return err == GFS_ERR_TOO_LARGE
               ? op_refuse(op, err, "a cluster has at most %u webhooks", WEBHOOKS_MAX)
               : err;
}

static enum gfs_err apply_change(struct op *op, struct request *request)
{
    const Gfs__WebhookChangeRequest *msg = request->msg;
    struct service_watch *watch = module_watch(op->service);
    struct webhook *webhook = webhooks_find(&watch->webhooks, msg->name);
    if (msg->action == GFS__WEBHOOK_ACTION__WEBHOOK_ADD) {
        return add(op, msg, webhook);
    }
    if (webhook == NULL || msg->action > GFS__WEBHOOK_ACTION__WEBHOOK_CLEAR) {
        return op_refuse(op, GFS_ERR_INVAL, "there is no such webhook; see gfsctl webhook ls");
    }
    if (msg->action == GFS__WEBHOOK_ACTION__WEBHOOK_REMOVE) {
        return webhook_remove(webhook, &watch->log, service_changes(op->service));
    }
    struct change_entry *next =
        webhook_next(webhook, &watch->log, service_watch_durable(op->service));
    if (msg->action == GFS__WEBHOOK_ACTION__WEBHOOK_CLEAR) {
        Gfs__Webhook *record = webhook->record;
        record->gaps =
            record->lost + record->gaps > record->announced_lost; /* a notice stays due */
        record->lost = record->announced_lost = 0;
    } else if (next != NULL && webhook->has_skipped && webhook->error[0] == '\0') {
        return op_refuse(op, GFS_ERR_BUSY, "the receiver has not refused the next event");
    } else if (next != NULL) {
        char *path = strndup((const char *)next->packed + next->path_at, next->path_bytes);
        if (path == NULL) {
            return GFS_ERR_NO_MEMORY;
        }
        if (webhook->record->skipped != protobuf_c_empty_string) {
            free(webhook->record->skipped);
        }
        webhook->record->skipped = path;
        change_log_acknowledge(&watch->log, next, webhook->record->slot);
        webhook->record->cursor = next->number;
        webhook->error[0] = '\0';
        webhook->has_skipped = true;
    } else {
        return op_refuse(op, GFS_ERR_INVAL, "no event waits for that webhook");
    }
    return webhook_save(webhook, service_changes(op->service));
}

const struct request_type request_webhook_change = {.parse = request_parse_op_id,
                                                    .apply = apply_change};

/* ---- WEBHOOKS ---- */

uint64_t service_webhooks_backlog(const struct service *service)
{
    uint64_t sum = 0;
    for (uint32_t slot = 0; slot < WEBHOOKS_MAX; slot++) {
        sum += module_watch(service)->log.backlog[slot];
    }
    return sum;
}

/* An event that was loaded has waited for longer than this leader's monotonic clock knows. */
static uint64_t lag_of(struct op *op, const struct change_entry *entry)
{
    const Gfs__ChangeEvent *loaded = entry->sequence == 0 ? service_watch_unpack(op, entry) : NULL;
    int64_t lag_ms = (int64_t)loop_now_ms() - entry->at_ms;
    if (loaded != NULL && loaded->time_ms > 0) {
        lag_ms = MAX(lag_ms, service_wall_ms() - loaded->time_ms);
    }
    return (uint64_t)lag_ms / 1000;
}

size_t service_webhooks_list(struct op *op, Gfs__Webhook ***ret_list)
{
    struct service_watch *watch = module_watch(op->service);
    int64_t now_ms = (int64_t)loop_now_ms();
    size_t count = 0;
    *ret_list = (Gfs__Webhook **)op_make_list(op, &gfs__webhook__descriptor, WEBHOOKS_MAX);
    for (uint32_t slot = 0; *ret_list != NULL && slot < WEBHOOKS_MAX; slot++) {
        struct webhook *webhook = &watch->webhooks.slots[slot];
        if (webhook->record != NULL) {
            const struct change_entry *next =
                webhook_next(webhook, &watch->log, service_watch_durable(op->service));
            Gfs__Webhook *info = (*ret_list)[count++];
            info->name = op_copy_text(op, webhook->record->name);
            info->slot = slot;
            info->delivered = webhook->record->delivered;
            info->lost = webhook->record->lost;
            info->backlog = watch->log.backlog[slot] + webhook->record->n_trees;
            info->lag_s = next != NULL ? lag_of(op, next) : 0;
            info->is_served = webhook->claimed_until_ms > now_ms;
        }
    }
    return count;
}

static enum gfs_err apply_list(struct op *op, struct request *request)
{
    Gfs__WebhooksReply *reply = op->reply;
    reply->n_webhooks = service_webhooks_list(op, &reply->webhooks);
    for (size_t i = 0; i < reply->n_webhooks; i++) {
        Gfs__Webhook *info = reply->webhooks[i];
        struct service_watch *watch = module_watch(op->service);
        struct webhook *webhook = &watch->webhooks.slots[info->slot];
        const struct change_entry *next =
            webhook_next(webhook, &watch->log, service_watch_durable(op->service));
        const Gfs__ChangeEvent *oldest = next != NULL ? service_watch_unpack(op, next) : NULL;
        info->oldest = oldest != NULL ? oldest->path : info->oldest;
        info->skipped = op_copy_text(op, webhook->record->skipped);
        info->is_testing = webhook->test_until_ms > (int64_t)loop_now_ms();
        info->test_answer = op_copy_text(op, webhook->test_answer);
        info->url = op_copy_text(op, webhook->record->url);
        info->directory = op_copy_text(op, webhook->record->directory);
        info->error = op_copy_text(op, webhook->error);
    }
    return GFS_OK;
}

const struct request_type request_webhooks = {.flags = REQUEST_STATUS, .apply = apply_list};

/* ---- WEBHOOK_PULL ---- */

static void add_events(struct op *op, struct webhook *webhook, Gfs__WebhookPullReply *reply)
{
    const struct change_log *log = &module_watch(op->service)->log;
    uint64_t last = service_watch_durable(op->service),
             backlog = log->backlog[webhook->record->slot];
    const struct change_entry *first = webhook_next(webhook, log, last);
    size_t most = min_u64(backlog, WATCH_PAGE_EVENTS), bytes = 0;
    reply->events = first != NULL ? (Gfs__ChangeEvent **)op_alloc(op, most, sizeof(void *)) : NULL;
    if (reply->events == NULL) {
        return;
    }
    const struct change_entry *entry = first;
    for (size_t scans = 0; entry != NULL && entry->number <= last && scans < WATCH_PAGE_SCANS &&
                           reply->n_events < most && bytes < WATCH_PAGE_BYTES;
         scans++, entry = change_log_after(log, entry->number)) {
        if ((entry->targets >> webhook->record->slot & 1) != 0) {
            reply->events[reply->n_events++] = service_watch_unpack(op, entry);
            bytes += entry->len_bytes;
        }
    }
    reply->more = entry != NULL && entry->number <= last && reply->n_events < backlog;
}

/* It waits for no other client's changes. */
static void reply_at_once(struct op *take_op, const struct request *request)
{
    op_finish_after(take_op, 0);
}

static enum gfs_err apply_pull(struct op *op, struct request *request)
{
    const Gfs__WebhookPullRequest *msg = request->msg;
    struct service_watch *watch = module_watch(op->service);
    const struct change_batch batch = service_watch_batch(op->service);
    struct webhook *webhook = NULL;
    Gfs__WebhookPullReply *reply = op->reply;
    enum gfs_err err = GFS_OK;
    if (key_requests_is_gateway(op) &&
        ns_confine_has_path(request->user.ids, msg->directory, strlen(msg->directory))) {
        const char *addr = rpc_conn_peer_addr(request->rpc->conn);
        service_rule_check_add_root(op->service, msg->directory);
        err = webhooks_pull(&watch->webhooks, &watch->log, &batch, msg,
                            crc32c(0, addr, strlen(addr)), &webhook);
    }
    request->then = changes_empty(batch.changes) ? reply_at_once : NULL;
    if (err != GFS_OK || webhook == NULL) {
        return err;
    }
    reply->webhook = op_make_message(op, &gfs__webhook__descriptor);
    if (reply->webhook != NULL) {
        reply->webhook->name = op_copy_text(op, webhook->record->name);
        reply->webhook->slot = webhook->record->slot;
        add_events(op, webhook, reply);
        reply->webhook->is_testing = webhook->test_until_ms > batch.now_ms;
        if (webhook->record->lost + webhook->record->gaps > webhook->record->announced_lost) {
            reply->webhook->lost = webhook->record->lost + webhook->record->gaps;
        }
        if (reply->n_events > 0 || reply->webhook->is_testing || reply->webhook->lost > 0) {
            reply->webhook->url = op_copy_text(op, webhook->record->url);
            reply->webhook->ca = op_copy_text(op, webhook->record->ca);
            reply->webhook->token = decrypt_token(op, webhook->record->token);
        }
    }
    return GFS_OK;
}

const struct request_type request_webhook_pull = {.apply = apply_pull};
