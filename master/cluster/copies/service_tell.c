/*
 * Sends durable metadata records to chunkservers in the background (master/cluster/copies). Changed
 * keys are queued per server, a thread reads their records, and each server gets one TELL at a
 * time. A pass sends all records to the servers whose contents are unknown.
 */
#include <stdlib.h>
#include <string.h>

#include "copies.h"
#include "master/cluster/lineage/lineage_module.h"
#include "master/cluster/servers/servers_module.h"
#include "rebuild.pb-c.h"
#include "service_changes.h"

#define TELL_TICK_MS     50u
#define TELL_GAP_MS      200u  /* between TELLs to one server, to batch frequent changes */
#define TELL_QUIET_MS    1000u /* without a new server, before a pass begins */
#define TELL_AGAIN_MS    5000u /* after a failure */
#define TELL_CALL_MS     60000u
#define TELL_EPOCH_SHIFT 40
#define TELL_PASS_CALLS  50u   /* in one tick, so the loop can serve other work */
#define TELL_PASS_FACTS  3000U /* at once */
/* With many servers, the gap grows. */
#define TELL_CALLS_PER_S 400U
#define TELL_GAP_MAX_MS  5000U

enum call_kind {
    CALL_KEYS,
    CALL_PASS,
    CALL_END,
};

struct tell_call {
    struct service_tell *tell;
    enum call_kind kind;
    uint16_t slot;
    uint64_t pass; /* the server's pass as known when the call was sent */
    size_t count;
    enum gfs_err err;
    uint64_t reply_pass;
    uint8_t at[1024];
    size_t at_bytes;
    struct loop_task task;
};

static void step(struct service_tell *tell);

/* ---- calls --------------------------------------------------------------------------------- */

static void send_end(struct service_tell *tell, uint16_t slot, const uint8_t *at, size_t at_bytes);

static void set_behind(struct service_tell *tell, uint16_t slot, bool behind)
{
    struct registry_server *server = registry_get(service_registry(tell->service), slot);
    server->unsaved = server->unsaved || server->behind != behind;
    server->behind = behind;
}

static void end_arrived(struct service_tell *tell, const struct tell_call *call)
{
    tell->pass_calls--;
    if (call->err != GFS_OK) {
        tell_pass_drop(tell->tell, call->slot);
    } else if (call->at_bytes > 0 && !service_is_stopping(tell->service)) {
        send_end(tell, call->slot, call->at, call->at_bytes);
    } else {
        tell_pass_ended(tell->tell, call->slot);
        set_behind(tell, call->slot, false);
    }
}

static uint64_t gap_ms(const struct service_tell *tell)
{
    uint64_t wanted_ms = service_registry(tell->service)->count * 1000 / TELL_CALLS_PER_S;
    return min_u64(max_u64(wanted_ms, TELL_GAP_MS), TELL_GAP_MAX_MS);
}

static void call_arrived(struct loop_task *task)
{
    struct tell_call *call = container_of(task, struct tell_call, task);
    struct service_tell *tell = call->tell;
    bool told = call->err == GFS_OK;
    tell->told += told ? call->count : 0;
    switch (call->kind) {
    case CALL_KEYS:
        tell->calling[call->slot] = false;
        tell->next_ms[call->slot] = loop_now_ms() + (told ? gap_ms(tell) : TELL_AGAIN_MS);
        tell_done(tell->tell, call->slot, told);
        if (told && call->pass == tell_pass_of(tell->tell, call->slot)) {
            tell_check_pass(tell->tell, call->slot, call->reply_pass);
        }
        break;
    case CALL_PASS:
        tell->pass_calls--;
        if (!told) {
            tell_pass_drop(tell->tell, call->slot);
        }
        break;
    case CALL_END:
        end_arrived(tell, call);
        break;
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
        call->reply_pass = reply->pass;
        if (reply->at.len > 0 && reply->at.len <= sizeof(call->at)) {
            call->at_bytes = reply->at.len;
            memcpy(call->at, reply->at.data, reply->at.len);
        }
    }
    call->task.fn = call_arrived;
    loop_post(service_loop(call->tell->service), &call->task);
}

/* False: the server is down, or out of memory. */
static bool send(struct service_tell *tell, enum call_kind kind, uint16_t slot,
                 const Gfs__TellRequest *msg)
{
    const struct registry_server *server = registry_get(service_registry(tell->service), slot);
    struct tell_call *call = takes_copies(tell, slot) && service_may_export(tell->service)
                                 ? calloc(1, sizeof(*call))
                                 : NULL;
    if (call == NULL) {
        return false;
    }
    call->tell = tell;
    call->kind = kind;
    call->slot = slot;
    call->pass = tell_pass_of(tell->tell, slot);
    call->count = msg->n_facts;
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

static void send_end(struct service_tell *tell, uint16_t slot, const uint8_t *at, size_t at_bytes)
{
    Gfs__TellRequest msg = GFS__TELL_REQUEST__INIT;
    msg.ends_pass = true;
    msg.pass = tell_pass_stamp(tell->tell);
    /* After a metadata loss, chunkservers may hold records that this master lacks: keep them. */
    msg.drops = !ns_origin(service_ns(tell->service))->keeps_unknown;
    tell->has_kept_unknown |= !msg.drops;
    msg.at.data = (uint8_t *)(uintptr_t)at;
    msg.at.len = at_bytes;
    if (send(tell, CALL_END, slot, &msg)) {
        tell->pass_calls++;
    } else {
        tell_pass_drop(tell->tell, slot);
    }
}

/* ---- records that were read ---------------------------------------------------------------- */

static void send_names(struct service_tell *tell, struct tell_job *job)
{
    Gfs__TellRequest msg = GFS__TELL_REQUEST__INIT;
    Gfs__Fact *facts[TELL_BATCH_MAX];
    for (size_t i = 0; i < job->fact_count; i++) {
        facts[i] = &job->facts[i];
    }
    for (size_t i = job->fact_count; i < job->name_count; i++) {
        tell_put_back(tell->tell, job->slot, &job->names[i]);
    }
    msg.facts = facts;
    msg.n_facts = job->fact_count;
    if (job->err != GFS_OK || !send(tell, CALL_KEYS, job->slot, &msg)) {
        tell->calling[job->slot] = false;
        tell->next_ms[job->slot] = loop_now_ms() + TELL_AGAIN_MS;
        tell_done(tell->tell, job->slot, false);
    }
}

static void send_share(struct service_tell *tell, uint16_t slot)
{
    const struct tell_job *scan = tell->scan;
    Gfs__TellRequest msg = GFS__TELL_REQUEST__INIT;
    msg.facts = scan->shares + scan->first[slot];
    msg.n_facts = scan->first[slot + 1] - scan->first[slot];
    if (msg.n_facts == 0 || !tell_pass_has(tell->tell, slot)) {
        return;
    }
    if (send(tell, CALL_PASS, slot, &msg)) {
        tell->tick_calls++;
        tell->pass_calls++;
    } else {
        tell_pass_drop(tell->tell, slot);
    }
}

/* Sends the batch to the next few servers; the rest follow when these have answered. */
static void send_scanned(struct service_tell *tell)
{
    struct tell_job *scan = tell->scan;
    uint32_t end = scan->first[tell->scan_slot] + TELL_PASS_FACTS;
    for (; tell->scan_slot < scan->ring->slot_count && tell->tick_calls < TELL_PASS_CALLS &&
           (tell->pass_calls == 0 || scan->first[tell->scan_slot] < end);
         tell->scan_slot++) {
        send_share(tell, tell->scan_slot);
    }
    if (tell->scan_slot < scan->ring->slot_count) {
        return;
    }
    if (scan->fact_count > 0) {
        tell->cursor = scan->last;
    }
    tell->scanned = !scan->more;
    tell->scan = NULL;
    tell_job_free(scan);
}

static void job_arrived(struct loop_task *task)
{
    struct tell_job *job = container_of(task, struct tell_job, done);
    struct service_tell *tell = job->service_tell;
    tell->job_under_way = false;
    if (job->ring != NULL && job->err == GFS_OK) {
        tell->scan = job;
        tell->scan_slot = 0;
    } else {
        if (job->ring == NULL && !service_is_stopping(tell->service)) {
            send_names(tell, job);
        }
        tell_job_free(job); /* a failed scan is repeated */
    }
    step(tell);
}

/* ---- what comes next ----------------------------------------------------------------------- */

static struct tell_job *new_job(struct service_tell *tell)
{
    struct tell_job *job = calloc(1, sizeof(*job));
    if (job != NULL) {
        job->done.fn = job_arrived;
        job->service_tell = tell;
        job->stamp = ++tell->stamp;
    }
    return job;
}

static void give(struct service_tell *tell, struct tell_job *job)
{
    tell->job_under_way = true;
    tell_reader_give(tell->reader, job);
}

/* False: there is nothing to send to this server now. */
static bool tell_one(struct service_tell *tell, uint16_t slot, uint64_t now_ms)
{
    if (tell->calling[slot] || now_ms < tell->next_ms[slot] || !takes_copies(tell, slot)) {
        return false;
    }
    /* Most of up to a thousand servers have nothing queued: reuse the job until one does. */
    if (tell->taken == NULL) {
        tell->taken = malloc(TELL_BATCH_MAX * sizeof(*tell->taken));
    }
    struct tell_job *job = tell->spare != NULL ? tell->spare : new_job(tell);
    tell->spare = job;
    if (job == NULL || tell->taken == NULL) {
        return false;
    }
    size_t count = tell_take(tell->tell, slot, tell->taken, TELL_BATCH_MAX);
    if (count == 0 && !tell->check[slot]) {
        return false;
    }
    job->stamp = ++tell->stamp;
    job->slot = slot;
    job->names = tell->taken;
    job->name_count = count;
    tell->taken = NULL;
    tell->spare = NULL;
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

/* Marks servers that need a pass but miss this one. They may still hold deleted records, and would
 * bring them back in a rebuild after the master is lost. */
static void mark_behind(struct service_tell *tell)
{
    for (uint16_t slot = 0; slot < service_registry(tell->service)->count; slot++) {
        if (!registry_get(service_registry(tell->service), slot)->forgotten &&
            !tell_pass_has(tell->tell, slot) && tell_pass_of(tell->tell, slot) == 0) {
            set_behind(tell, slot, true);
        }
    }
    service_records_save(tell->service);
}

static void begin_pass(struct service_tell *tell)
{
    bool up[TELL_SERVERS_MAX] = {false};
    for (uint16_t slot = 0; slot < service_registry(tell->service)->count; slot++) {
        up[slot] = takes_copies(tell, slot);
    }
    memset(&tell->cursor, 0, sizeof(tell->cursor));
    tell->scanned = false;
    tell->ending = false;
    tell_pass_begin(tell->tell, ++tell->stamp, up);
    mark_behind(tell);
}

static bool some_up_wants(const struct service_tell *tell)
{
    for (uint16_t slot = 0; slot < service_registry(tell->service)->count; slot++) {
        if (takes_copies(tell, slot) && tell_knows_server(tell->tell, slot) &&
            tell_pass_of(tell->tell, slot) == 0) {
            return true;
        }
    }
    return false;
}

/* Like some_up_wants, but also counts new servers that the next tick has yet to add, and known
 * ones while none has returned after the master's start. */
static bool some_want_all(const struct service_tell *tell)
{
    const struct registry *registry = service_registry(tell->service);
    for (uint16_t slot = 0; slot < registry->count; slot++) {
        if (takes_copies(tell, slot) && tell_pass_of(tell->tell, slot) == 0) {
            return true;
        }
    }
    return registry->count > 0 && registry->up_count == 0 && tell->told == 0;
}

static void scan_more(struct service_tell *tell)
{
    struct tell_job *job = new_job(tell);
    struct tell_ring *ring = malloc(sizeof(*ring));
    if (job == NULL || ring == NULL) {
        free(ring);
        tell_job_free(job);
        return; /* the next tick tries again */
    }
    *ring = *tell_ring(tell->tell);
    job->ring = ring;
    job->after = tell->cursor;
    give(tell, job);
}

static void go_on_with_pass(struct service_tell *tell, uint64_t now_ms)
{
    if (tell->pass_calls > 0 || now_ms < tell->pass_next_ms) {
        return;
    }
    if (tell->scan != NULL) {
        send_scanned(tell);
        return;
    }
    if (tell_pass_is_void(tell->tell)) {
        tell_pass_end(tell->tell);
        return;
    }
    if (!tell->scanned) {
        tell->pass_next_ms = now_ms + TELL_TICK_MS;
        scan_more(tell);
        return;
    }
    if (!tell->ending) {
        tell->ending = true;
        tell->scan_slot = 0;
    }
    for (; tell->scan_slot < service_registry(tell->service)->count &&
           tell->pass_calls < TELL_PASS_CALLS;
         tell->scan_slot++) {
        if (tell_pass_has(tell->tell, tell->scan_slot)) {
            send_end(tell, tell->scan_slot, NULL, 0);
        }
    }
    if (tell->pass_calls > 0) {
        return;
    }
    tell_pass_end(tell->tell);
    tell->next_pass_ms = now_ms + (some_up_wants(tell) ? TELL_AGAIN_MS : 0);
    service_event(tell->service, EVENT_NAMESPACE_TOLD, "facts=%llu",
                  (unsigned long long)tell->told);
}

/* See tell_outlives_record. */
static void chunk_event(struct service *service, const struct chunk_event *event)
{
    struct chunkmap *map = ns_chunkmap(service_ns(service));
    if (event->kind == CHUNK_EVENT_COLLECTED && service_parts(service)->inbox != NULL &&
        chunk_codings(map, chunkmap_find(map, event->handle)) > 0) {
        uint8_t key[RECORD_NAME_KEY_BYTES] = {RECORD_KIND_CHUNK};
        be64_put(key + 1, event->handle);
        tell_note(module_tell(service)->tell, key, sizeof(key));
    }
}

static void step(struct service_tell *tell)
{
    uint64_t now_ms = loop_now_ms();
    if (service_is_stopping(tell->service) || tell->job_under_way ||
        !service_may_export(tell->service) || service_adopt_is_busy(tell->service)) {
        return;
    }
    uint64_t least = (uint64_t)service_parts(tell->service)->epoch << TELL_EPOCH_SHIFT;
    tell->stamp = tell->stamp > least ? tell->stamp : least;
    /* Their chunks are being deleted, so a rebuild must not bring those files back. */
    if (tell->has_kept_unknown && !ns_origin(service_ns(tell->service))->keeps_unknown &&
        !tell_pass_runs(tell->tell)) {
        tell->has_kept_unknown = false;
        tell_lost(tell->tell);
    }
    if (tell_somebody(tell, now_ms)) {
        return;
    }
    if (tell_pass_runs(tell->tell)) {
        go_on_with_pass(tell, now_ms);
    } else if (now_ms - tell->quiet_since_ms >= TELL_QUIET_MS && now_ms >= tell->next_pass_ms &&
               some_up_wants(tell)) {
        begin_pass(tell);
        go_on_with_pass(tell, now_ms);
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
    loop_timer_arm(timer, tell->has_mail ? 1 : TELL_TICK_MS);
}

/* ---- life ---------------------------------------------------------------------------------- */

/* Call after the registry is set up. Does nothing without an inbox. */
static enum gfs_err service_tell_init(struct service *service)
{
    if (service_parts(service)->inbox == NULL) {
        return GFS_OK;
    }
    struct service_tell *tell = module_tell(service);
    tell->service = service;
    enum gfs_err err = tell_new(&tell->tell);
    if (err == GFS_OK) {
        err = tell_reader_new(service_loop(service), service_parts(service)->kv,
                              service_options(service)->auth, &tell->reader);
    }
    if (err == GFS_OK) {
        err = loop_timer_init(&tell->timer, service_loop(service), on_timer);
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
    tell_reader_free(module_tell(service)->reader);
    module_tell(service)->reader = NULL;
}

static void service_tell_free(struct service *service)
{
    tell_reader_free(module_tell(service)->reader);
    tell_mail_release(&module_tell(service)->mail);
    tell_free(module_tell(service)->tell);
    tell_job_free(module_tell(service)->spare);
    tell_job_free(module_tell(service)->scan);
    free(module_tell(service)->taken);
}

void service_tell_server_up(struct service *service, uint16_t slot)
{
    module_tell(service)->check[slot] = true;
    module_tell(service)->next_ms[slot] = 0;
}

void service_tell_progress(const struct service *service, Gfs__RebuildReply *ret_reply)
{
    const struct service_tell *tell = module_tell(service);
    ret_reply->told = tell->told;
    ret_reply->waiting = tell_waiting(tell->tell) +
                         (tell->has_mail || tell_inbox_has(service_parts(service)->inbox));
    ret_reply->pass = tell_pass_runs(tell->tell) || some_want_all(tell);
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
