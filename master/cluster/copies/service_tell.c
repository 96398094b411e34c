/*
 * The shell of the export (export.h). A thread reads the log and the records, and each server gets
 * one TELL with its changes at a time. A pass sends its batches beside those.
 */
#include <stdlib.h>
#include <string.h>

#include "copies.h"
#include "master/cluster/lineage/lineage_module.h"
#include "master/cluster/servers/servers_module.h"
#include "rebuild.pb-c.h"
#include "service_changes.h"

#define TELL_TICK_MS     50u
#define TELL_QUIET_MS    1000u /* without a change of the servers, before a pass begins */
#define TELL_AGAIN_MS    5000u /* after a failure */
#define TELL_CALL_MS     60000u
#define TELL_EPOCH_SHIFT 40
#define TELL_PASS_CALLS  50u   /* in one tick, so the loop can serve other work */
#define TELL_PASS_FACTS  3000U /* at once */

static const struct export_key AFTER_ALL_KEYS = {1, {UINT8_MAX}};

enum call_kind {
    CALL_KEYS,
    CALL_PASS,
    CALL_END,
};

struct tell_call {
    struct service_tell *tell;
    enum call_kind kind;
    uint16_t slot;
    struct export_state expected, found;
    size_t count;
    enum gfs_err err;
    uint8_t at[1024];
    size_t at_bytes;
    struct loop_task task;
};

static void step(struct service_tell *tell);

/* ---- calls --------------------------------------------------------------------------------- */

static void send_end(struct service_tell *tell, uint16_t slot, const uint8_t *at, size_t at_bytes);

static void end_keys(struct service_tell *tell, uint16_t slot, bool has_arrived)
{
    tell->calling[slot] = false;
    tell->check[slot] |= !has_arrived;
    tell->next_ms[slot] = loop_now_ms() + (has_arrived ? service_tell_gap_ms(tell) : TELL_AGAIN_MS);
    export_done(tell->export, slot, has_arrived);
}

static void call_arrived(struct loop_task *task)
{
    struct tell_call *call = container_of(task, struct tell_call, task);
    struct service_tell *tell = call->tell;
    bool told = call->err == GFS_OK;
    if (told) {
        tell->told += call->count;
        export_verify(tell->export, call->slot, call->expected, call->found);
    }
    tell->pass_calls -= call->kind != CALL_KEYS;
    if (call->kind == CALL_KEYS) {
        end_keys(tell, call->slot, told);
    } else if (!told) {
        export_doubt(tell->export, call->slot);
    } else if (call->kind == CALL_END && call->at_bytes > 0) {
        send_end(tell, call->slot, call->at, call->at_bytes);
    } else if (call->kind == CALL_END) {
        export_confirm_pass(tell->export, call->slot);
    }
    /* A pass calls every server; it continues after the last reply. */
    bool leads_on = call->kind == CALL_KEYS || tell->pass_calls == 0;
    free(call);
    if (leads_on) {
        step(tell);
    }
}

static void call_done(void *arg, const struct rpc_answer *answer)
{
    struct tell_call *call = arg;
    call->err = answer->err;
    call->at_bytes = 0;
    if (answer->err == GFS_OK) {
        const Gfs__TellReply *reply = (const void *)answer->msg;
        call->found = (struct export_state){reply->pass, reply->serial};
        if (reply->at.len > 0 && reply->at.len <= sizeof(call->at)) {
            call->at_bytes = reply->at.len;
            memcpy(call->at, reply->at.data, reply->at.len);
        }
    }
    call->task.fn = call_arrived;
    loop_post(service_loop(call->tell->service), &call->task);
}

/* False: the server is down or may not get this, or out of memory. */
static bool send(struct service_tell *tell, enum call_kind kind, uint16_t slot,
                 Gfs__TellRequest *msg)
{
    const struct registry_server *server = registry_get(service_registry(tell->service), slot);
    bool is_verified = export_is_verified(tell->export, slot);
    bool may_send = takes_copies(tell, slot) && export_tracks(tell->export, slot) &&
                    (is_verified || kind == CALL_KEYS) && service_may_export(tell->service) &&
                    !service_is_stopping(tell->service);
    struct tell_call *call = may_send ? calloc(1, sizeof(*call)) : NULL;
    if (call == NULL) {
        return false;
    }
    call->tell = tell;
    call->kind = kind;
    call->slot = slot;
    call->expected = export_state_of(tell->export, slot);
    call->count = msg->n_facts;
    msg->position = export_log_head(service_parts(tell->service)->export_log);
    msg->min_serial = call->expected.serial;
    msg->max_position = is_verified ? 0 : tell->first_head;
    struct rpc_call_args args = {
        .type = GFS_MSG_TELL,
        .msg = &msg->base,
        .timeout_ms = TELL_CALL_MS,
        .done = call_done,
        .arg = call,
    };
    rpc_call(server->link, &args);
    return true;
}

static void send_for_pass(struct service_tell *tell, enum call_kind kind, uint16_t slot,
                          Gfs__TellRequest *msg)
{
    if (send(tell, kind, slot, msg)) {
        tell->tick_calls++;
        tell->pass_calls++;
    } else {
        export_doubt(tell->export, slot);
    }
}

static void send_end(struct service_tell *tell, uint16_t slot, const uint8_t *at, size_t at_bytes)
{
    Gfs__TellRequest msg = GFS__TELL_REQUEST__INIT;
    msg.ends_pass = true;
    msg.pass = export_pass(tell->export)->stamp;
    /* After a metadata loss, chunkservers may hold records that this master lacks: keep them. */
    msg.drops = !ns_origin(service_ns(tell->service))->keeps_unknown;
    msg.at.data = (uint8_t *)(uintptr_t)at;
    msg.at.len = at_bytes;
    send_for_pass(tell, CALL_END, slot, &msg);
}

/* ---- what was read ------------------------------------------------------------------------- */

static void add_group(const struct export_job *job, size_t group, Gfs__TellRequest *msg)
{
    size_t count = job->first[group + 1] - job->first[group];
    if (group < job->server_count) {
        msg->facts = job->grouped + job->first[group];
        msg->n_facts = count;
    } else {
        msg->moved = job->grouped + job->first[group];
        msg->n_moved = count;
    }
}

static void send_keys(struct service_tell *tell, const struct export_job *job)
{
    Gfs__TellRequest msg = GFS__TELL_REQUEST__INIT;
    if (job->err == GFS_OK) {
        for (size_t i = job->records; i < job->key_count; i++) {
            export_put_back(tell->export, job->slot, &job->keys[i]);
        }
        add_group(job, 0, &msg);
        add_group(job, 1, &msg);
        export_count_tombstones(tell->export, job->tombstones);
    }
    if (job->err != GFS_OK || !send(tell, CALL_KEYS, job->slot, &msg)) {
        end_keys(tell, job->slot, false);
    }
}

static void take_entries(struct service_tell *tell, struct export_job *job)
{
    if (job->err == GFS_OK) {
        tell->entries = job->entries;
        job->entries.data = NULL;
    } else if (job->err == GFS_ERR_CORRUPT) {
        export_doubt_all(tell->export);
        tell->entries.position = tell->entries.last;
    }
    service_tell_note(tell);
    if (has_unnoted_entries(tell)) {
        loop_timer_arm(&tell->timer, 1);
    }
}

static void job_arrived(struct loop_task *task)
{
    struct export_job *job = container_of(task, struct export_job, done);
    struct service_tell *tell = job->arg;
    bool has_failed = job->err != GFS_OK;
    tell->job_under_way = false;
    if (service_is_stopping(tell->service)) {
        export_job_free(job);
        return;
    }
    if (job->kind == EXPORT_JOB_LOG) {
        take_entries(tell, job);
    } else if (job->kind == EXPORT_JOB_KEYS) {
        send_keys(tell, job);
    } else if (!has_failed) {
        job->cursor = job->has_more ? job->cursor : AFTER_ALL_KEYS;
        tell->scan = job;
        tell->scan_group = 0;
        job = NULL;
    }
    export_job_free(job);
    if (!has_failed) { /* else the next tick tries again */
        step(tell);
    }
}

/* ---- changes ------------------------------------------------------------------------------- */

static struct export_job *new_job(struct service_tell *tell, enum export_job_kind kind)
{
    struct export_job *job = calloc(1, sizeof(*job));
    if (job != NULL) {
        job->kind = kind;
        job->done.fn = job_arrived;
        job->arg = tell;
        job->stamp = ++tell->stamp;
    }
    return job;
}

static void give(struct service_tell *tell, struct export_job *job)
{
    tell->job_under_way = true;
    export_reader_give(tell->reader, job);
}

static bool read_log(struct service_tell *tell)
{
    bool is_due = tell->entries.position < tell->entries.last && !has_unnoted_entries(tell);
    struct export_job *job = is_due ? new_job(tell, EXPORT_JOB_LOG) : NULL;
    if (job != NULL) {
        job->entries = tell->entries;
        give(tell, job);
    }
    return job != NULL;
}

static bool has_work_for(const struct service_tell *tell, uint16_t slot)
{
    return (tell->check[slot] || !export_is_verified(tell->export, slot) ||
            export_queued(tell->export, slot) > 0) &&
           export_tracks(tell->export, slot) && takes_copies(tell, slot);
}

/* False: there is nothing to send to this server now. */
static bool tell_one(struct service_tell *tell, uint16_t slot, uint64_t now_ms)
{
    if (tell->calling[slot] || now_ms < tell->next_ms[slot] || !has_work_for(tell, slot)) {
        return false;
    }
    size_t max = min_u64(export_queued(tell->export, slot), EXPORT_BATCH_MAX);
    struct export_job *job = new_job(tell, EXPORT_JOB_KEYS);
    struct export_key *keys = malloc((max + 1) * sizeof(*keys));
    if (job == NULL || keys == NULL) {
        export_job_free(job);
        free(keys);
        return false;
    }
    job->slot = slot;
    job->keys = keys;
    job->key_count = export_take(tell->export, slot, keys, max);
    if (export_may_have_moved(tell->export, slot)) {
        bool moves = export_mode_of(tell->export, slot) != EXPORT_NOTHING;
        job->ring = export_ring(tell->export);
        job->cursor = !moves               ? AFTER_ALL_KEYS
                      : tell->scan != NULL ? tell->scan->cursor
                                           : export_pass(tell->export)->cursor;
    }
    tell->check[slot] = false;
    tell->calling[slot] = true;
    give(tell, job);
    return true;
}

static bool tell_somebody(struct service_tell *tell, uint64_t now_ms)
{
    size_t count = service_registry(tell->service)->count;
    while (tell->turns_left > 0 && --tell->turns_left > 0) {
        tell->turn = (uint16_t)((tell->turn + 1U) % count);
        if (tell_one(tell, tell->turn, now_ms)) {
            return true;
        }
    }
    return false;
}

/* ---- the pass ------------------------------------------------------------------------------ */

static void begin_pass(struct service_tell *tell)
{
    export_begin_pass(tell->export, ++tell->stamp, tell->up);
    tell->scanned = false;
    tell->pass_sequence = UINT64_MAX;
    service_tell_mark_behind(tell);
}

/* Otherwise the next master would not know what the pass has changed on the servers. */
static bool pass_is_durable(struct service_tell *tell)
{
    struct journal *journal = service_journal(tell->service);
    if (tell->pass_sequence == UINT64_MAX && service_tell_save_checkpoint(tell)) {
        tell->pass_sequence = journal_appended(journal);
    }
    return journal_durable(journal) >= tell->pass_sequence;
}

static void scan_more(struct service_tell *tell)
{
    struct export_job *job = new_job(tell, EXPORT_JOB_SCAN);
    struct export_plan *plan = malloc(sizeof(*plan));
    if (job == NULL || plan == NULL) {
        free(plan);
        export_job_free(job);
        return; /* the next tick tries again */
    }
    export_get_plan(tell->export, plan);
    job->plan = plan;
    job->cursor = export_pass(tell->export)->cursor;
    give(tell, job);
}

/* A removal waits until the batch's copies have arrived, and cannot overtake a server's changes. */
static bool may_send_group(const struct service_tell *tell, size_t group, uint16_t slot)
{
    bool is_removal = group >= tell->scan->server_count;
    return !tell->calling[slot] || (!is_removal && export_is_verified(tell->export, slot));
}

/* Sends the batch to the next few servers; the rest follow when these have answered. */
static void send_scanned(struct service_tell *tell)
{
    struct export_job *scan = tell->scan;
    size_t end = (tell->scan_group < scan->server_count ? 1 : 2) * scan->server_count;
    uint32_t limit = scan->first[tell->scan_group] + TELL_PASS_FACTS;
    for (; tell->scan_group < end; tell->scan_group++) {
        size_t group = tell->scan_group;
        uint16_t slot = group % scan->server_count;
        Gfs__TellRequest msg = GFS__TELL_REQUEST__INIT;
        add_group(scan, group, &msg);
        if (msg.n_facts + msg.n_moved == 0 ||
            export_mode_of(tell->export, slot) == EXPORT_NOTHING) {
            continue;
        }
        if (tell->tick_calls >= TELL_PASS_CALLS || scan->first[group] >= limit ||
            !may_send_group(tell, group, slot)) {
            return;
        }
        send_for_pass(tell, CALL_PASS, slot, &msg);
    }
}

static void end_batch(struct service_tell *tell)
{
    export_advance(tell->export, &tell->scan->cursor, tell->scan->records);
    tell->scanned = !tell->scan->has_more;
    tell->scan_group = 0;
    export_job_free(tell->scan);
    tell->scan = NULL;
    if (tell->scanned) {
        service_tell_mark_behind(tell);
    }
}

static void end_pass(struct service_tell *tell, uint64_t now_ms)
{
    export_end_pass(tell->export, export_log_begun(service_parts(tell->service)->export_log));
    service_tell_save_checkpoint(tell);
    if (tell->scanned) {
        bool has_missed = export_needs_pass(tell->export, tell->up);
        tell->next_pass_ms = now_ms + (has_missed ? TELL_AGAIN_MS : 0);
        service_event(tell->service, EVENT_NAMESPACE_TOLD, "facts=%llu",
                      (unsigned long long)tell->told);
    }
}

static void go_on_with_pass(struct service_tell *tell, uint64_t now_ms)
{
    for (int part = 0; part < 2 && tell->scan != NULL && tell->pass_calls == 0; part++) {
        export_check_move(tell->export);
        send_scanned(tell);
    }
    if (tell->pass_calls > 0) {
        return;
    }
    if (tell->scan != NULL) {
        if (tell->scan_group < 2 * tell->scan->server_count) {
            return;
        }
        end_batch(tell);
    }
    if (!tell->scanned && (export_pass_has_mode(tell->export, EXPORT_ALL) ||
                           export_pass_has_mode(tell->export, EXPORT_MOVED))) {
        if (now_ms >= tell->pass_next_ms) {
            tell->pass_next_ms = now_ms + TELL_TICK_MS;
            scan_more(tell);
        }
        return;
    }
    export_check_move(tell->export);
    for (; tell->scanned && tell->scan_group < export_ring(tell->export)->slot_count &&
           tell->pass_calls < TELL_PASS_CALLS;
         tell->scan_group++) {
        if (export_mode_of(tell->export, tell->scan_group) == EXPORT_ALL) {
            send_end(tell, tell->scan_group, NULL, 0);
        }
    }
    if (tell->pass_calls == 0) {
        end_pass(tell, now_ms);
    }
}

/* ---- what comes next ----------------------------------------------------------------------- */

/* See tell_outlives_record. */
static void chunk_event(struct service *service, const struct chunk_event *event)
{
    if (event->kind == CHUNK_EVENT_COLLECTED && service_parts(service)->export_log != NULL) {
        uint8_t key[RECORD_NAME_KEY_BYTES] = {RECORD_KIND_CHUNK};
        be64_put(key + 1, event->handle);
        export_release(module_tell(service)->export, key, sizeof(key));
    }
}

static void step(struct service_tell *tell)
{
    uint64_t now_ms = loop_now_ms();
    if (service_is_stopping(tell->service) || tell->job_under_way || read_log(tell) ||
        !service_may_export(tell->service) || service_adopt_is_busy(tell->service) ||
        !pass_is_durable(tell)) {
        return;
    }
    uint64_t least = (uint64_t)service_parts(tell->service)->epoch << TELL_EPOCH_SHIFT;
    tell->stamp = tell->stamp > least ? tell->stamp : least;
    if (tell_somebody(tell, now_ms)) {
        return;
    }
    if (export_pass(tell->export)->stamp != 0) {
        go_on_with_pass(tell, now_ms);
    } else if (now_ms - tell->quiet_since_ms >= TELL_QUIET_MS && now_ms >= tell->next_pass_ms &&
               export_needs_pass(tell->export, tell->up) &&
               export_may_begin_pass(tell->export, tell->up)) {
        begin_pass(tell);
        pass_is_durable(tell);
    }
}

static void on_timer(struct loop_timer *timer)
{
    struct service_tell *tell = container_of(timer, struct service_tell, timer);
    service_tell_take_changes(tell);
    tell->tick_calls = 0;
    if (tell->turns_left == 0) {
        tell->turns_left = service_registry(tell->service)->count + 1;
    }
    step(tell);
    loop_timer_arm(timer, has_unnoted_entries(tell) ? 1 : TELL_TICK_MS);
}

/* ---- life ---------------------------------------------------------------------------------- */

/* Call after the registry is set up. Does nothing without a log. */
static enum gfs_err service_tell_init(struct service *service)
{
    if (service_parts(service)->export_log == NULL) {
        return GFS_OK;
    }
    struct service_tell *tell = module_tell(service);
    tell->service = service;
    enum gfs_err err = export_new(&tell->export);
    if (err == GFS_OK) {
        err = export_reader_new(service_loop(service), service_parts(service)->kv,
                                service_options(service)->auth, &tell->reader);
    }
    if (err == GFS_OK) {
        err = loop_timer_init(&tell->timer, service_loop(service), on_timer);
    }
    if (err == GFS_OK) {
        err = service_tell_resume(tell);
    }
    if (err == GFS_OK) {
        loop_timer_arm(&tell->timer, TELL_TICK_MS);
    }
    return err;
}

static void service_tell_stop(struct service *service)
{
    loop_timer_release(&module_tell(service)->timer);
}

static void service_tell_join(struct service *service)
{
    export_reader_free(module_tell(service)->reader);
    module_tell(service)->reader = NULL;
}

static void service_tell_free(struct service *service)
{
    export_reader_free(module_tell(service)->reader);
    export_free(module_tell(service)->export);
    export_job_free(module_tell(service)->scan);
    free(module_tell(service)->entries.data);
}

void service_tell_server_up(struct service *service, uint16_t slot)
{
    module_tell(service)->check[slot] = true;
    module_tell(service)->next_ms[slot] = 0;
    module_tell(service)->look_ms = 0;
}

/* A server that has not returned to this master counts only while none has. */
void service_tell_progress(const struct service *service, Gfs__RebuildReply *ret_reply)
{
    const struct service_tell *tell = module_tell(service);
    const struct registry *registry = service_registry(service);
    ret_reply->told = tell->told;
    ret_reply->waiting =
        export_log_head(service_parts(service)->export_log) - tell->entries.position;
    ret_reply->pass = export_pass(tell->export)->stamp != 0 ||
                      export_needs_pass(tell->export, tell->up) ||
                      (registry->count > 0 && registry->up_count == 0 && tell->told == 0);
    for (size_t slot = 0; slot < registry->count; slot++) {
        bool is_verified = export_is_verified(tell->export, slot);
        uint64_t queued = is_verified ? export_queued(tell->export, slot) : 0;
        ret_reply->waiting += max_u64(queued, tell->calling[slot] || has_work_for(tell, slot));
        ret_reply->pass |= takes_copies(tell, slot) && !export_is_current(tell->export, slot, 0);
    }
}

bool service_tell_is_done(const struct service *service)
{
    Gfs__RebuildReply progress;
    service_tell_progress(service, &progress);
    return progress.waiting == 0 && !progress.pass;
}

const struct master_module tell_module = {
    .state_bytes = sizeof(struct service_tell),
    .init = service_tell_init,
    .stop = service_tell_stop,
    .join = service_tell_join,
    .release = service_tell_free,
    .chunk_event = chunk_event,
};
