/* Connects the recorder to the tree, the requests and the journal. Layer 6. */
#include "service_watch.h"

#include <stdlib.h>

#include "master/cluster/ca/ca_module.h"
#include "master/cluster/pairs/pairs.h"
#include "master/fs/sessions/sessions.h"
#include "master/fs/sessions/sessions_module.h"
#include "master/objects/versions/versions_module.h"

#define UNHEARD_EVENTS 1000000U /* that a primary may have made since its last round */

struct change_batch service_watch_batch(struct service *service)
{
    return (struct change_batch){.changes = service_changes(service),
                                 .sequence = journal_appended(service_journal(service)) + 1,
                                 .wall_ms = service_wall_ms(),
                                 .now_ms = (int64_t)loop_now_ms(),
                                 .origin_epoch = ns_origin(service_ns(service))->epoch};
}

uint64_t service_watch_durable(const struct service *service)
{
    return change_log_durable(&module_watch(service)->log,
                              journal_durable(service_journal(service)));
}

void service_watch_take_over(struct service *service, uint64_t peer_event, const char *missed)
{
    const struct change_batch batch = service_watch_batch(service);
    change_log_leap(&module_watch(service)->log, &batch,
                    min_u64(peer_event, INT64_MAX) + UNHEARD_EVENTS);
    if (missed != NULL) {
        service_rule_check_gap(service, missed);
    }
}

void service_watch_hand_over(struct service *service, uint64_t dir)
{
    struct service_watch *watch = module_watch(service);
    const struct change_batch batch = service_watch_batch(service);
    for (struct change_pending *pending = watch->recorder.pending; pending != NULL;
         pending = pending->hh.next) {
        struct inode *file = NULL;
        if (ns_inode(service_ns(service), pending->inode, &file) == GFS_OK &&
            ns_is_within(service_ns(service), file, dir)) {
            recorder_complete(&watch->recorder, file);
        }
    }
    watch->is_handing_over = true;
    recorder_flush(&watch->recorder, &batch);
    watch->is_handing_over = false;
}

Gfs__ChangeEvent *service_watch_unpack(struct op *op, const struct change_entry *entry)
{
    Gfs__ChangeEvent *event =
        gfs__change_event__unpack(&op->arena.allocator, entry->len_bytes, entry->packed);
    op->err = event != NULL ? op->err : GFS_ERR_NO_MEMORY;
    return event;
}

/* ---- recording ---- */

static void name_actor(struct service *service, const struct request *request,
                       struct change_actor *actor)
{
    const Gfs__Caller *caller = request->context != NULL ? request->context->caller : NULL;
    const struct auth_subject *peer = rpc_conn_subject(request->rpc->conn);
    const char *addr = rpc_conn_peer_addr(request->rpc->conn), *port = strrchr(addr, ':');
    struct change_client *client = &actor->client;
    static_assert(sizeof(actor->user_agent) == 256);
    if (caller != NULL &&
        sscanf(caller->origin, "%31s %23s %47s %64s %255[^\n]", actor->operation, actor->request_id,
               client->address, client->user, actor->user_agent) >= 4) {
        return;
    }
    (void)snprintf(client->address, sizeof(client->address), "%.*s",
                   port != NULL ? (int)(port - addr) : 0, addr);
    if (caller != NULL) {
        COPY_TEXT(client->user, service_ca_user_name(service, caller->uid));
    } else if (peer == NULL || peer->role != AUTH_ROLE_CHUNKSERVER) { /* it reports appends */
        COPY_TEXT(client->user, rpc_conn_peer_user(request->rpc->conn));
    }
}

/* With `writeback`, a mount creates a file by linking a temporary one, which it has kept open. */
static bool names_spare(const struct request *request)
{
    return request->returned != NULL && request->change.source == REQUEST_LINKED &&
           request->is_open_to_write;
}

static void enter(struct service *service, struct request *request)
{
    struct service_watch *watch = module_watch(service);
    const struct request_change *change = &request->change;
    watch->actor_of = NULL;
    if (request_has(request, REQUEST_READ_ONLY) || !ns_says_events(request->ns)) {
        return;
    }
    watch->actor_of = request;
    watch->actor = (struct change_actor){
        .creates_file = change->source == REQUEST_NEW_FILE || names_spare(request),
        .restores = request_is_exempt(request, EXEMPT_VERSIONING),
        .publishes = change->source == REQUEST_PUBLISHED,
        .sets_attributes =
            request->path_count == 1 && request->paths[0].effect == REQUEST_CHANGES_INODE,
        .changes_versions = change->source == REQUEST_NO_NAME &&
                            (change->adds_version || change->removed_version != NULL),
    };
    name_actor(service, request, &watch->actor);
}

/* Buckets whose events begin again, or that move with a directory above them, send no events. */
static void note_gaps(struct service *service, enum ns_activity activity,
                      const struct dentry *dentry)
{
    const struct webhook *slots = module_watch(service)->webhooks.slots;
    if ((activity != NS_EVENTS_BEGUN && activity != NS_NAME_LEAVING && activity != NS_NAME_ADDED) ||
        !change_is_above_watched(service_ns(service), dentry)) {
        return;
    }
    struct change_place place;
    change_place_init(&place, service_ns(service), dentry);
    for (const struct webhook *webhook = slots; webhook < slots + WEBHOOKS_MAX; webhook++) {
        if (webhook->record != NULL &&
            (activity == NS_EVENTS_BEGUN || webhook_bucket_bytes(webhook, place.path) == 0)) {
            service_rule_check_gap_of(service, webhook, place.path);
        }
    }
}

static void observe(void *arg, enum ns_activity activity, const struct dentry *dentry,
                    const struct changes *changes)
{
    static const struct change_actor nobody;
    static const struct change_actor rollback = {.operation = "SNAPSHOTS_ROLLBACK",
                                                 .restores = true,
                                                 .publishes = true};
    const struct change_actor *other =
        ns_is_exempt(service_ns(arg), EXEMPT_VERSIONING) ? &rollback : &nobody;
    struct service_watch *watch = module_watch(arg);
    bool is_known = watch->actor_of != NULL && watch->actor_of == service_current_request(arg);
    if (activity == NS_NAME_LEAVING || activity == NS_NAME_ADDED) {
        webhooks_note_name(&watch->webhooks, service_ns(arg), dentry, activity == NS_NAME_LEAVING);
    }
    note_gaps(arg, activity, dentry);
    recorder_note(&watch->recorder, activity, dentry, changes, is_known ? &watch->actor : other);
}

static void note_version(struct op *op, const struct request *request)
{
    struct service_watch *watch = module_watch(op->service);
    if (watch->actor_of != request || !watch->actor.changes_versions ||
        request_is_exempt(request, EXEMPT_VERSIONING)) {
        return;
    }
    const Gfs__Version *removed = request->change.removed_version;
    struct ns_object object;
    struct ns_version version = {0};
    struct ns_version_name name;
    if (service_version_object(op, request, &object) != GFS_OK ||
        (removed == NULL && ns_version_archived(request->ns, &object, NULL, &version) != GFS_OK)) {
        watch->log.is_open = false;
        return;
    }
    ns_version_resolve(request->ns, &object, NULL, &name);
    recorder_note_version(&watch->recorder, &name.at,
                          removed != NULL ? (struct version_id){removed->stamp, removed->serial}
                                          : version.id,
                          removed != NULL, service_changes(op->service), &watch->actor);
}

static bool has_writer(void *arg, uint64_t inode)
{
    return sessions_in_grace(service_sessions(arg)) ||
           sessions_has_writer(service_sessions(arg), inode);
}

static void writers_closed(struct service *service, struct inode *file)
{
    recorder_complete(&module_watch(service)->recorder, file);
}

/* The primary has notified of a standby's changes. */
static void emit(void *arg, const struct change_batch *batch, const Gfs__ChangeEvent *event)
{
    struct service_watch *watch = module_watch(arg);
    struct ns_resolved at;
    if (event->is_incomplete && strcmp(event->path, "/") == 0) {
        service_rule_check_gap(arg, "/"); /* a file has too many names */
    }
    Gfs__ChangeEvent whole = *event;
    struct change_metadata metadata;
    change_metadata_add(&metadata, service_ns(arg), &whole);
    ns_resolve(service_ns(arg), event->path, strlen(event->path), &at);
    if (!watch->is_handing_over && at.dir != NULL &&
        service_pairing(arg, at.dir) >= SERVICE_STANDBY) {
        change_log_append(&watch->log, batch, whole);
    } else {
        webhooks_append(&watch->webhooks, &watch->log, service_ns(arg), batch, whole);
    }
}

static void saving(struct service *service, struct changes *changes)
{
    struct service_watch *watch = module_watch(service);
    bool opens = !watch->log.is_open && ns_says_events(service_ns(service)) && watch->has_started &&
                 !service_is_outdated(service);
    if (watch->recorder.notes != NULL || watch->webhooks.unsaved != 0 ||
        watch->stale != watch->log.stale || opens) {
        struct change_batch batch = service_watch_batch(service);
        batch.changes = changes;
        recorder_flush(&watch->recorder, &batch);
        change_log_open(&watch->log, &batch);
        if (watch->stale != watch->log.stale) {
            watch->stale = watch->log.stale;
            service_rule_check_gap(service, "/");
        }
        webhooks_flush(&watch->webhooks, &watch->log, service_ns(service), &batch);
    }
}

static void maintain(struct service *service)
{
    struct service_watch *watch = module_watch(service);
    const struct master_options *options = service_options(service);
    uint64_t lost[WEBHOOKS_MAX] = {0};
    if ((!ns_says_events(service_ns(service)) && watch->log.end == 0 &&
         watch->recorder.pending == NULL) ||
        journal_full(service_journal(service))) {
        return;
    }
    const struct change_batch batch = service_watch_batch(service);
    watch->log.is_open &=
        watch->log.origin_epoch == batch.origin_epoch; /* a rollback was accepted */
    change_log_open(&watch->log, &batch);
    recorder_flush(&watch->recorder, &batch);
    recorder_expire(&watch->recorder, &batch);
    webhooks_expand(&watch->webhooks, &watch->log, service_ns(service), &batch);
    change_log_trim(&watch->log, &batch, options->watch_keep_s * 1000, options->watch_memory, lost);
    for (uint32_t slot = 0; slot < WEBHOOKS_MAX; slot++) {
        struct webhook *webhook = &watch->webhooks.slots[slot];
        if (lost[slot] > 0) {
            webhook->record->lost += lost[slot];
            enum gfs_err ignored =
                webhook_save(webhook, batch.changes); /* its next delivery saves it too */
            (void)ignored;
        }
    }
    service_end_change(service);
}

/* ---- life ---- */

/* Readers are answered once in a tick, however busy the tree is. */
static void wake(struct service *service)
{
    struct service_watch *watch = module_watch(service);
    for (size_t i = watch->waiter_count; i-- > 0;) {
        const struct watch_waiter waiter = watch->waiters[i];
        if (service_is_stopping(service) || waiter.until_ms <= loop_now_ms() ||
            waiter.last != service_watch_durable(service)) {
            watch->waiters[i] = watch->waiters[--watch->waiter_count];
            pipeline_restart(service, waiter.request, true);
        }
    }
}

static enum gfs_err init(struct service *service)
{
    module_watch(service)->recorder = (struct recorder){.ns = service_ns(service),
                                                        .arg = service,
                                                        .has_writer = has_writer,
                                                        .emit = emit};
    return GFS_OK;
}

static enum gfs_err load(struct service *service, const struct change *record)
{
    struct service_watch *watch = module_watch(service);
    if (record_is(RECORD_TYPE_CHANGE, record->key, record->key_bytes)) {
        return change_log_load(&watch->log, record);
    }
    if (record_is(RECORD_TYPE_CHANGE_PENDING, record->key, record->key_bytes)) {
        return recorder_load(&watch->recorder, record);
    }
    return record_is(RECORD_TYPE_WEBHOOK, record->key, record->key_bytes)
               ? webhooks_load(&watch->webhooks, record)
               : GFS_ERR_CORRUPT;
}

static void start(struct service *service)
{
    struct service_watch *watch = module_watch(service);
    const struct change_batch now = service_watch_batch(service);
    change_log_start(&watch->log, &now);
    webhooks_start(&watch->webhooks, &watch->log, now.now_ms);
    ns_set_observer(service_ns(service), observe, service);
    watch->has_started = true;
}

static void release(struct service *service)
{
    struct service_watch *watch = module_watch(service);
    ns_set_observer(service_ns(service), NULL, NULL);
    change_log_release(&watch->log);
    recorder_release(&watch->recorder);
    webhooks_release(&watch->webhooks);
    free(watch->waiters);
}

const struct master_module watch_module = {
    .state_bytes = sizeof(struct service_watch),
    .init = init,
    .load = load,
    .start = start,
    .tick = wake,
    .maintain = maintain,
    .each_second = service_rule_check_run,
    .stop = wake,
    .release = release,
    .enter = enter,
    .commit = note_version,
    .saving = saving,
    .writers_closed = writers_closed,
};
