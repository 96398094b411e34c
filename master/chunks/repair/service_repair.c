/*
 * Carries out master/chunks/repair's decisions: sends CLONE_CHUNK, and runs the rounds that turn
 * copies into replicas and drop surplus replicas. One timer drives it all, so repair runs at most
 * once per turn of the loop, however many events arrive.
 */
#include <stdlib.h>
#include <string.h>

#include "common/process/process.h"
#include "master/chunks/compare/compare_module.h"
#include "master/chunks/lease/lease_module.h"
#include "master/chunks/placement/placement_module.h"
#include "master/chunks/replicas/replicas.h"
#include "master/cluster/servers/servers_module.h"
#include "repair.h"
#include "repair_impl.h"
#include "repair_module.h"
#include "service_build.h"
#include "service_view.h"

#define OUTDATED_MS      100u
#define EFFECTS_A_TURN   16u
#define SLICE_TIMEOUT_MS 20000u

struct service_repair {
    struct service *service;
    struct repair *core;
    struct loop_timer timer;
    struct service_view view;
};

void service_repair_view(const struct service *service, struct repair_view *ret_view)
{
    service_view_get(service, &module_repair(service)->view, ret_view);
}

/* ---- copying ------------------------------------------------------------------------------- */

struct slice_call {
    struct service *service;
    uint64_t handle;
    uint16_t target;
    bool rebuilds;
    struct repair_slice slice;
    struct loop_task task;
};

/* Records the partial replica, so that the next copy resumes there. */
static void note_incoming(struct service *service, const struct slice_call *call)
{
    struct chunkmap *map = ns_chunkmap(service_ns(service));
    struct chunk *chunk = chunkmap_find(map, call->handle);
    enum chunk_location_state state = CHUNK_LOCATION_STALE;
    if (chunk == NULL || chunk_released(chunk)) {
        return;
    }
    (void)chunk_find_location(map, chunk, call->target, &state);
    /* The good blocks of a corrupt part stay readable while it is rebuilt in place. */
    if (state == CHUNK_LOCATION_OK || (call->rebuilds && state == CHUNK_LOCATION_CORRUPT)) {
        return;
    }
    service_locate(service, chunk, call->target, CHUNK_LOCATION_INCOMING);
}

static void slice_outcome(struct service *service, const struct slice_call *call)
{
    struct repair_view view;
    if (call->slice.err == GFS_OK) {
        note_incoming(service, call);
    }
    service_repair_view(service, &view);
    repair_sliced(module_repair(service)->core, &view, call->handle, &call->slice);
}

static void slice_arrived(struct loop_task *task)
{
    struct slice_call *call = container_of(task, struct slice_call, task);
    struct service *service = call->service;
    if (call->slice.err != GFS_OK) {
        service_event(service, EVENT_COPY_FAILED, "handle=%016llx addr=%s err=%s",
                      (unsigned long long)call->handle,
                      registry_get(service_registry(service), call->target)->addr,
                      gfs_err_name(call->slice.err));
    }
    slice_outcome(service, call);
    free(call);
    if (!service_is_stopping(service)) {
        loop_timer_arm(&module_repair(service)->timer, 0);
    }
}

static void slice_done(void *arg, const struct rpc_answer *answer)
{
    struct slice_call *call = arg;
    call->slice.err = answer->err;
    if (answer->err == GFS_OK) {
        const Gfs__CloneChunkReply *reply = (const Gfs__CloneChunkReply *)answer->msg;
        call->slice.bytes = reply->bytes_copied;
        call->slice.blocks_done = reply->blocks_done;
        call->slice.blocks_total = reply->blocks_total;
        call->slice.done = reply->done;
    }
    call->task.fn = slice_arrived;
    loop_post(service_loop(call->service), &call->task);
}

static void do_slice(struct service *service, const struct repair_effect *effect)
{
    const struct registry_server *source = registry_get(service_registry(service), effect->source);
    const struct registry_server *target = registry_get(service_registry(service), effect->target);
    const struct chunkmap *map = ns_chunkmap(service_ns(service));
    const struct chunk *chunk = chunkmap_find(map, effect->handle);
    struct slice_call made = {
        .service = service,
        .handle = effect->handle,
        .target = effect->target,
        .slice.err = chunk == NULL || chunk_released(chunk) ? GFS_ERR_STALE_HANDLE : GFS_ERR_CONN,
    };
    bool possible = made.slice.err == GFS_ERR_CONN && source->up && target->up &&
                    !registry_is_first_release(target);
    struct slice_call *call = possible ? malloc(sizeof(*call)) : NULL;
    if (call == NULL) {
        slice_outcome(service, &made);
        return;
    }
    *call = made;
    Gfs__CloneChunkRequest msg = GFS__CLONE_CHUNK_REQUEST__INIT;
    msg.handle = effect->handle;
    msg.version = chunk->version;
    msg.source = (char *)source->addr;
    msg.source_host = (char *)source->host;
    msg.max_bytes = effect->max_bytes;
    msg.family = chunk_family(map, chunk);
    const struct token_wanted wanted = {target->link, source,      TOKEN_READ,
                                        msg.handle,   msg.version, 0};
    uint8_t token[TOKEN_BYTES];
    msg.token = token_fill_make(service_parts(service)->mint, &wanted, token);
    struct rpc_call_args args = {
        .type = GFS_MSG_CLONE_CHUNK,
        .msg = &msg.base,
        .timeout_ms = SLICE_TIMEOUT_MS,
        .done = slice_done,
        .arg = call,
    };
    rpc_call(target->link, &args);
}

static void rebuilt(void *arg, enum gfs_err err, uint64_t stored_bytes)
{
    struct slice_call *call = arg;
    call->slice.err = err;
    call->slice.bytes = stored_bytes;
    slice_arrived(&call->task);
}

static void do_rebuild(struct service *service, const struct repair_effect *effect)
{
    const struct chunkmap *map = ns_chunkmap(service_ns(service));
    const struct chunk *part = chunkmap_find(map, effect->handle);
    const struct stripe_set *set = part != NULL ? chunk_stripe_set(map, part) : NULL;
    struct slice_call *call = need_memory(sizeof(*call));
    *call = (struct slice_call){.service = service,
                                .handle = effect->handle,
                                .target = effect->target,
                                .rebuilds = true};
    enum gfs_err err = GFS_ERR_STALE_HANDLE;
    if (set != NULL) {
        uint32_t stripe_bytes = code_stripe_bytes(set->code);
        uint64_t stripes = min_u64(max_u64(effect->max_bytes / GFS_BLOCK_SIZE_BYTES, 1),
                                   GFS_BUILD_MAX_BYTES / stripe_bytes);
        struct repair_slice *slice = &call->slice;
        slice->blocks_total = (set->length_bytes + stripe_bytes - 1) / stripe_bytes;
        slice->blocks_done = (uint32_t)min_u64(effect->first_block + stripes, slice->blocks_total);
        slice->done = slice->blocks_done == slice->blocks_total;
        Gfs__BuildRequest msg = GFS__BUILD_REQUEST__INIT;
        msg.kind = GFS__BUILD_REQUEST__KIND__PART;
        msg.handle = part->handle;
        msg.version = part->version;
        msg.offset = effect->first_block * stripe_bytes;
        msg.length =
            (uint32_t)min_u64(stripes * stripe_bytes, set->length_bytes - (uint64_t)msg.offset);
        msg.attempt = effect->attempt;
        msg.first = effect->first_block == 0;
        msg.last = slice->done;
        msg.code = code_number(set->code);
        msg.part = (uint32_t)(part->handle - set->first_part);
        msg.background = true;
        const struct service_build build = {.msg = &msg,
                                            .target = effect->target,
                                            .source = part,
                                            .length_bytes = set->length_bytes,
                                            .done = rebuilt,
                                            .arg = call};
        err = service_build(service, &build);
    }
    if (err != GFS_OK) {
        rebuilt(call, err, 0);
    }
}

/* ---- rounds -------------------------------------------------------------------------------- */

/* A round's waiter: an op without a request. */
struct repair_round {
    struct op op;
    struct repair_effect effect; /* its target is the server that joins or is dropped */
};

static void round_outcome(struct service *service, const struct repair_effect *effect,
                          enum gfs_err err)
{
    struct repair_view view;
    service_repair_view(service, &view);
    if (effect->kind == REPAIR_EFFECT_JOIN) {
        repair_joined(module_repair(service)->core, &view, effect->handle, err);
    } else {
        repair_trimmed(module_repair(service)->core, &view, effect->handle, err);
    }
}

static enum gfs_err joined(struct service *service, const struct repair_effect *effect,
                           enum gfs_err err, const struct lease_grant *grant)
{
    if (err == GFS_OK && !lease_lists_slot(grant->members, grant->count, effect->target)) {
        err = GFS_ERR_REPLICA_FAILED;
    }
    service_event(service, err == GFS_OK ? EVENT_REPLICA_JOINED : EVENT_COPY_FAILED,
                  "handle=%016llx addr=%s version=%u err=%s", (unsigned long long)effect->handle,
                  registry_get(service_registry(service), effect->target)->addr, grant->version,
                  gfs_err_name(err));
    return err;
}

/* The remaining replicas have the new version on disk; the surplus one has an older version. */
static void trimmed(struct service *service, const struct repair_effect *effect)
{
    struct chunk *chunk = service_live_chunk(service, effect->handle);
    enum chunk_location_state state;
    if (chunk != NULL &&
        chunk_find_location(ns_chunkmap(service_ns(service)), chunk, effect->target, &state) &&
        state == CHUNK_LOCATION_STALE) {
        service_event(service, EVENT_REPLICA_SUPERFLUOUS, "handle=%016llx addr=%s",
                      (unsigned long long)effect->handle,
                      registry_get(service_registry(service), effect->target)->addr);
        service_delete_replica(service, chunk, effect->target);
    }
}

static void round_ended(struct op *op, enum gfs_err err, const struct lease_grant *grant)
{
    struct repair_round *round = (struct repair_round *)op;
    struct service *service = op->service;
    if (round->effect.kind == REPAIR_EFFECT_JOIN) {
        err = joined(service, &round->effect, err, grant);
    } else if (err == GFS_OK) {
        trimmed(service, &round->effect);
    }
    round_outcome(service, &round->effect, err);
    free(round);
    if (!service_is_stopping(service)) {
        loop_timer_arm(&module_repair(service)->timer, 0);
    }
}

/* A round with a grant at its end, so that the primary tells the others what is settled. */
static enum gfs_err ask_round(struct service *service, const struct repair_effect *effect,
                              const struct lease_chunk *state)
{
    if (lease_is_moving(service_leases(service), state->handle)) {
        return GFS_ERR_BUSY;
    }
    struct repair_round *round = calloc(1, sizeof(*round));
    if (round == NULL) {
        return GFS_ERR_NO_MEMORY;
    }
    round->op.service = service;
    round->op.leased = round_ended;
    round->effect = *effect;
    enum gfs_err err =
        lease_ask(service_leases(service), state, state->version, &round->op.waiter, loop_now_ms());
    if (err != GFS_OK) {
        free(round);
    }
    return err;
}

/*
 * A rescue replaces a last replica whose server cannot store a new version, and so cannot be
 * fenced. While no lease is out, the replica cannot change either. So the target synchronizes with
 * it at the present version, and takes its place in the round.
 */
struct rescue {
    struct loop_task task;
    struct service *service;
    struct repair_effect effect;
    uint32_t version;
    struct layout layout; /* a fill writes to an overlay without a lease */
    enum gfs_err err;
};

/* An earlier leader's leases are not in the table. */
static bool may_be_written(const struct service *service, uint64_t handle)
{
    return lease_is_live(service_leases(service), handle) ||
           loop_now_ms() < module_servers(service)->started_ms + service_options(service)->lease_ms;
}

static enum gfs_err begin_rescue_round(const struct rescue *rescue)
{
    struct service *service = rescue->service;
    const struct repair_effect *effect = &rescue->effect;
    const struct chunkmap *map = ns_chunkmap(service_ns(service));
    struct chunk *chunk = service_live_chunk(service, effect->handle);
    if (chunk == NULL || !chunk_has_replicas(map, chunk)) {
        return GFS_ERR_STALE_HANDLE;
    }
    const struct layout layout = chunk_layout(map, chunk);
    if (chunk->version != rescue->version || layout.first_part != rescue->layout.first_part ||
        layout.striping.filled != rescue->layout.striping.filled ||
        may_be_written(service, effect->handle)) {
        return GFS_ERR_BUSY;
    }
    enum chunk_location_state found;
    if (rescue->err == GFS_ERR_STALE_VERSION &&
        chunk_find_location(map, chunk, effect->target, &found) &&
        found == CHUNK_LOCATION_INCOMING) { /* a failed round has raised its version */
        service_delete_replica(service, chunk, effect->target);
        return GFS_ERR_STALE_HANDLE;
    }
    if (rescue->err != GFS_OK) {
        return rescue->err;
    }
    struct lease_chunk state;
    service_lease_chunk(service, chunk, NULL, 0, &state);
    state.replicas[0] = effect->target;
    state.count = 1;
    service_lease_add_joining(service, chunk, service_least_members(service, state.copies), &state);
    return ask_round(service, effect, &state);
}

static void rescue_arrived(struct loop_task *task)
{
    struct rescue *rescue = container_of(task, struct rescue, task);
    struct service *service = rescue->service;
    if (!service_is_stopping(service)) {
        enum gfs_err err = begin_rescue_round(rescue);
        if (err != GFS_OK) {
            round_outcome(service, &rescue->effect, err);
        }
        service_run_effects(service);
        loop_timer_arm(&module_repair(service)->timer, 0);
    }
    free(rescue);
}

static void rescue_synced(void *arg, const struct rpc_answer *answer)
{
    struct rescue *rescue = arg;
    rescue->err = answer->err;
    loop_post(service_loop(rescue->service), &rescue->task);
}

static enum gfs_err begin_rescue(struct service *service, const struct repair_effect *effect,
                                 const struct chunk *chunk)
{
    const struct registry_server *source = registry_get(service_registry(service), effect->source);
    const struct registry_server *target = registry_get(service_registry(service), effect->target);
    if (!target->up || may_be_written(service, chunk->handle)) {
        return GFS_ERR_BUSY;
    }
    struct rescue *rescue = need_memory(sizeof(*rescue));
    *rescue = (struct rescue){.task.fn = rescue_arrived,
                              .service = service,
                              .effect = *effect,
                              .version = chunk->version,
                              .layout = chunk_layout(ns_chunkmap(service_ns(service)), chunk)};
    Gfs__SyncChunkRequest msg = GFS__SYNC_CHUNK_REQUEST__INIT;
    msg.handle = chunk->handle;
    msg.version = chunk->version;
    msg.source = (char *)source->addr;
    msg.source_host = (char *)source->host;
    const struct token_wanted wanted = {target->link, source,      TOKEN_READ,
                                        msg.handle,   msg.version, 0};
    uint8_t token[TOKEN_BYTES];
    msg.token = token_fill_make(service_parts(service)->mint, &wanted, token);
    const struct rpc_call_args args = {
        .type = GFS_MSG_SYNC_CHUNK,
        .msg = &msg.base,
        .timeout_ms = (uint32_t)service_options(service)->sync_timeout_ms,
        .done = rescue_synced,
        .arg = rescue,
    };
    service_note_copy(service, chunk, effect->target);
    rpc_call(target->link, &args);
    return GFS_OK;
}

static uint8_t count_sound(const struct service *service, const struct lease_chunk *state)
{
    uint8_t count = 0;
    for (uint8_t i = 0; i < state->count; i++) {
        count += !registry_is_failing(registry_get(service_registry(service), state->replicas[i]));
    }
    return count;
}

static enum gfs_err begin_round(struct service *service, const struct repair_effect *effect)
{
    const struct chunk *chunk = service_live_chunk(service, effect->handle);
    struct lease_chunk state;
    if (chunk == NULL) {
        return GFS_ERR_STALE_HANDLE;
    }
    service_lease_chunk(service, chunk, &effect->target, 1, &state);
    if (effect->kind == REPAIR_EFFECT_JOIN) {
        if ((state.count == 0 && !effect->rebuilt) || state.count == LAYOUT_SERVERS_MAX) {
            return GFS_ERR_NO_REPLICA;
        }
        bool is_alone = state.count == 1 && state.replicas[0] == effect->source;
        if (effect->rescues && (is_alone || count_sound(service, &state) == 0) &&
            lease_lists_slot(state.replicas, state.count, effect->source) &&
            registry_get(service_registry(service), effect->source)->load.read_only) {
            return begin_rescue(service, effect, chunk);
        }
        state.count = effect->rebuilt ? 0 : state.count; /* it replaces the part's old replica */
        state.least = effect->strict ? count_sound(service, &state) + 1 : 0;
        state.bad = state.join = effect->rebuilt ? 0 : (uint16_t)(1u << state.count);
        state.replicas[state.count++] = effect->target;
    } else {
        if (state.count == 0 || state.count < state.copies) {
            return GFS_ERR_NO_REPLICA;
        }
        /* One that does not answer may be the only one on its machine. */
        state.least = state.count;
    }
    return ask_round(service, effect, &state);
}

/* ---- turns --------------------------------------------------------------------------------- */

static void run_effect(struct service *service, const struct repair_effect *effect)
{
    enum gfs_err err;
    struct journal_stall stall;
    /* A chunk cannot be read while its new version waits for the journal. */
    bool stalled = journal_stalled(service_journal(service), &stall);
    switch (effect->kind) {
    case REPAIR_EFFECT_SLICE:
        do_slice(service, effect);
        break;
    case REPAIR_EFFECT_REBUILD:
        do_rebuild(service, effect);
        break;
    case REPAIR_EFFECT_JOIN:
    case REPAIR_EFFECT_TRIM:
        err = stalled ? GFS_ERR_BUSY : begin_round(service, effect);
        if (err != GFS_OK) {
            round_outcome(service, effect, err);
        }
        break;
    }
}

static void on_timer(struct loop_timer *timer)
{
    struct service_repair *self = container_of(timer, struct service_repair, timer);
    struct service *service = self->service;
    struct repair_view view;
    struct repair_effect effect;
    uint64_t due_ms = 0;
    if (service_is_stopping(service) || journal_failed(service_journal(service))) {
        return;
    }
    if (service_is_outdated(service)) {
        loop_timer_arm(&self->timer, OUTDATED_MS);
        return;
    }
    service_repair_view(service, &view);
    repair_turn(self->core, &view);
    for (uint32_t i = 0; i < EFFECTS_A_TURN; i++) {
        if (!repair_next(self->core, &view, &effect, &due_ms)) {
            break;
        }
        run_effect(service, &effect);
    }
    service_run_effects(service);
    loop_timer_arm(&self->timer, due_ms > view.now_ms ? due_ms - view.now_ms : 1);
}

struct repair *service_repair_core(const struct service *service)
{
    return module_repair(service)->core;
}

void service_repair_hurry(struct service *service, uint64_t handle)
{
    repair_hurry(module_repair(service)->core, handle);
}

static enum gfs_err service_repair_init(struct service *service)
{
    struct service_repair *self = module_repair(service);
    self->service = service;
    enum gfs_err err = repair_new(&self->core);
    if (err == GFS_OK) {
        err = loop_timer_init(&self->timer, service_loop(service), on_timer);
    }
    if (err == GFS_OK) {
        loop_timer_arm(&self->timer, 1);
    }
    return err;
}

static void service_repair_stop(struct service *service)
{
    loop_timer_release(&module_repair(service)->timer);
}

static void service_repair_free(struct service *service)
{
    repair_free(module_repair(service)->core);
}

/* ---- one chunk's status ---------------------------------------------------------------------- */

const struct repair_copy *service_repair_copy(const struct service *service, uint64_t handle)
{
    return repair_copy_of(module_repair(service)->core, handle);
}

const struct master_module repair_module = {
    .state_bytes = sizeof(struct service_repair),
    .init = service_repair_init,
    .stop = service_repair_stop,
    .release = service_repair_free,
};
