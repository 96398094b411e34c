/*
 * Chunk reports: compares the replicas that chunkservers report with the master's locations.
 *
 * A report covers a range of handles, so it also shows which replicas are missing. If the master
 * has more locations for the server in a stripe of handles than the report lists
 * (master/chunks/map/tally.h), every handle of the stripe is checked. That runs in slices between
 * other work; the reply waits for it.
 */
#include <stdlib.h>
#include <string.h>
#include <utlist.h>

#include "master/chunks/lease/lease_module.h"
#include "master/chunks/placement/placement_module.h"
#include "master/cluster/lineage/lineage_module.h"
#include "master/cluster/servers/servers.h"
#include "master/cluster/servers/servers_module.h"
#include "replicas.h"

#define SWEEP_SLICE 5000u
#define SWEEPS_MAX  256u
#define UNKNOWN_MAX 10000u /* unknown handles in one reply */

struct service_sweep {
    struct rpc_request *request;
    uint16_t slot;
    bool by_walk; /* walk all chunks: they are fewer than the handles in the spans */
    uint32_t walk_at;
    bool all_located;   /* all listed chunks have a location (usual): no second lookup */
    bool ends_pass;     /* the range reaches the end of all handles */
    uint64_t resume_at; /* ReportTurn.first */
    struct service_sweep *prev, *next;
    uint32_t span_count;
    struct tally_span spans[]; /* still to be looked at, the last one first */
};

struct service_sweeps {
    struct service *service;
    struct service_sweep *list; /* full reports being compared */
    struct loop_task task;
    bool posted;
    struct report_pace pace;
};

/* ---- one replica --------------------------------------------------------------------------- */

static void believe(struct service *service, struct chunk *chunk, uint16_t slot, uint32_t version)
{
    struct chunkmap *map = ns_chunkmap(service_ns(service));
    if (lease_is_moving(service_leases(service), chunk->handle) ||
        journal_full(service_journal(service))) {
        return; /* it is reported again */
    }
    enum gfs_err err =
        ns_chunk_set_version(service_ns(service), chunk, version, 0, service_changes(service));
    if (err != GFS_OK) {
        service_end_change(service);
        return;
    }
    service_save(service);
    service_event(service, EVENT_LATER_VERSION_BELIEVED, "handle=%016llx version=%u",
                  (unsigned long long)chunk->handle, version);
    for (uint32_t i = 0; i < chunk->location_count; i++) {
        struct chunk_location location = chunk_location(map, chunk, i);
        if (location.state == CHUNK_LOCATION_OK) {
            service_locate(service, chunk, location.server, CHUNK_LOCATION_STALE);
        }
    }
    service_locate(service, chunk, slot, CHUNK_LOCATION_OK);
}

void service_delete_replica(struct service *service, struct chunk *chunk, uint16_t slot)
{
    if (ns_origin(service_ns(service))->keeps_unknown || !service_may_delete(service) ||
        service_uses_chunk(service, chunk->handle)) {
        return;
    }
    /* A failed round may have left the replica with a later version than the chunk's. */
    uint32_t version = lease_version_over(service_leases(service), chunk->handle, chunk->version);
    /* If the server's delete list is full, a later report retries. */
    enum gfs_err err = collect_add(service_collect(service), slot, chunk->handle, version);
    if (err == GFS_OK) {
        (void)chunk_remove_location(ns_chunkmap(service_ns(service)), chunk, slot);
    }
}

/* A stale replica is of no use once there are as many good ones as there should be. */
static void judge_stale(struct service *service, struct chunk *chunk, uint16_t slot)
{
    if (service_good_replicas(service, chunk, slot) >= chunk_copies(chunk) &&
        service_may_delete(service) && !ns_origin(service_ns(service))->keeps_unknown &&
        !lease_is_live(service_leases(service), chunk->handle)) {
        service_delete_replica(service, chunk, slot);
    } else {
        service_locate(service, chunk, slot, CHUNK_LOCATION_STALE);
    }
}

static void tell_corrupt(struct service *service, const struct chunk *chunk, uint16_t slot)
{
    enum chunk_location_state state;
    if (chunk_find_location(ns_chunkmap(service_ns(service)), chunk, slot, &state) &&
        state == CHUNK_LOCATION_CORRUPT) {
        return; /* already logged */
    }
    service_event(service, EVENT_REPLICA_BAD, "handle=%016llx addr=%s err=CORRUPT",
                  (unsigned long long)chunk->handle,
                  registry_get(service_registry(service), slot)->addr);
}

/* True if another server has a good replica. any_server: also one that has followed the fork. */
static bool has_other_replica(const struct service *service, const struct chunk *chunk,
                              uint16_t slot, bool any_server)
{
    const struct chunkmap *map = ns_chunkmap(service_ns(service));
    for (uint32_t i = 0; i < chunk->location_count; i++) {
        struct chunk_location location = chunk_location(map, chunk, i);
        if (location.state == CHUNK_LOCATION_OK && location.server != slot &&
            (any_server || !module_lineage(service)->diverged[location.server])) {
            return true;
        }
    }
    return false;
}

/*
 * For a replica with a later version than the chunk's. After a fork, that does not mean that it has
 * this history's writes: it counts only if no replica of the chunk's version is left.
 */
static enum report_verdict judge_later(struct service *service, const struct chunk *chunk,
                                       uint16_t slot, enum report_verdict verdict)
{
    if (service_is_outdated(service)) {
        bool is_foreign =
            module_lineage(service)->forked && module_lineage(service)->diverged[slot];
        if (verdict == REPORT_BELIEVE || (verdict == REPORT_OK && is_foreign)) {
            return is_foreign ? REPORT_STALE : REPORT_EARLY;
        }
        return verdict;
    }
    const struct lineage_run *origin =
        verdict == REPORT_BELIEVE ? service_lineage_origin(service) : NULL;
    if (origin == NULL || !origin->forked) {
        return verdict;
    }
    if (has_other_replica(service, chunk, slot, false)) {
        return REPORT_STALE;
    }
    if (!module_lineage(service)->confirmed) {
        module_lineage(service)->deferred = true;
        return REPORT_STALE;
    }
    /* A server that has followed the fork still holds this history's replicas of the chunks that
     * the fork did not write there. All servers have reported, so the locations show those. */
    if (service_lineage_has_own_version(service, chunk) &&
        has_other_replica(service, chunk, slot, true)) {
        return REPORT_STALE;
    }
    if (!service_lineage_save_own_version(service, chunk)) {
        return REPORT_EARLY; /* it is reported again */
    }
    return REPORT_BELIEVE;
}

/* An empty replica may be left of a chunk whose creation never became durable. */
static bool was_never_issued(const struct service *service, const Gfs__ChunkState *state)
{
    return state->handle >= ns_handle_limit(service_ns(service)) ||
           (service_parts(service)->lineage != NULL && state->length > 0 &&
            lineage_skipped(service_parts(service)->lineage, state->handle));
}

static void note_unknown(struct service *service, uint16_t slot, uint64_t handle)
{
    const struct master_options *options = service_options(service);
    const struct registry_server *server = registry_get(service_registry(service), slot);
    uint64_t limit = server->load.chunk_count * options->collect_unknown_percent / 100;
    limit = limit > options->collect_unknown_min ? limit : options->collect_unknown_min;
    limit += server->missed_deletions;
    bool was_held = collect_unconfirmed(service_collect(service), slot) > 0;
    collect_set_limit(service_collect(service), slot,
                      options->collect_unknown_percent > 0 ? limit : COLLECT_NO_LIMIT);
    collect_unknown(service_collect(service), slot, handle, loop_now_ms());
    if (!was_held && collect_unconfirmed(service_collect(service), slot) > 0) {
        service_event(service, EVENT_ORPHANS_HELD,
                      "addr=%s unknown=%zu chunks=%llu hint=\"if no files are missing: gfsctl "
                      "orphans give-up\"",
                      server->addr, collect_unconfirmed(service_collect(service), slot),
                      (unsigned long long)server->load.chunk_count);
    }
}

/*
 * A server that was not given the chunk's version has at best a stale replica, whatever it reports.
 * Otherwise it could be read from, made primary, or sent the chunk as a repair. Exceptions: it may
 * be joining in the current round, and after a restore the keeper records are out of date.
 */
static enum report_verdict distrust(const struct service *service, uint16_t slot, uint64_t handle,
                                    enum report_verdict verdict)
{
    bool counts = verdict == REPORT_OK || verdict == REPORT_CORRUPT || verdict == REPORT_BELIEVE;
    if (service_parts(service)->mint == NULL || !counts ||
        ns_origin(service_ns(service))->keeps_unknown ||
        !chunkmap_excludes(ns_chunkmap(service_ns(service)), handle,
                           registry_get(service_registry(service), slot)->keeper)) {
        return verdict;
    }
    return lease_is_moving(service_leases(service), handle) ? REPORT_EARLY : REPORT_STALE;
}

/* For a report of an incoming replica. The commit of a part that a client wrote may overtake it. */
static bool predates_commit(const struct service *service, const struct chunk *chunk, uint16_t slot)
{
    enum chunk_location_state state;
    return chunk_is_part(chunk) && chunk->version == 1 &&
           chunk_find_location(ns_chunkmap(service_ns(service)), chunk, slot, &state) &&
           state == CHUNK_LOCATION_OK;
}

/* chunk: NULL if the master does not know it. */
static enum report_verdict judge(struct service *service, uint16_t slot, const struct chunk *chunk,
                                 const Gfs__ChunkState *state)
{
    struct report_chunk known = {
        .known = chunk != NULL,
        .never_given = chunk == NULL && was_never_issued(service, state),
    };
    if (chunk != NULL) {
        known.released = chunk_released(chunk);
        known.version = chunk->version;
        known.length_bytes = known.released ? 0 : chunk->length_bytes;
        known.lost_epoch = ns_origin(service_ns(service))->epoch;
        known.leased = lease_is_live(service_leases(service), chunk->handle);
    }
    struct report_replica replica = {
        .version = state->version,
        .length_bytes = state->length,
        .corrupt = state->corrupt,
        .incoming = state->incoming,
    };
    enum report_verdict verdict = report_judge(&known, &replica, service_parts(service)->epoch);
    verdict = distrust(service, slot, state->handle, verdict);
    if (chunk != NULL && state->version > chunk->version) {
        verdict = judge_later(service, chunk, slot, verdict);
    }
    if (chunk != NULL && !known.released && verdict != REPORT_IMPOSSIBLE &&
        !chunk_has_replicas(ns_chunkmap(service_ns(service)), chunk)) {
        verdict = service_uses_chunk(service, chunk->handle) ? REPORT_EARLY : REPORT_STALE;
    }
    return verdict;
}

static enum report_verdict apply(struct service *service, uint16_t slot, struct chunk *chunk,
                                 const Gfs__ChunkState *state)
{
    enum report_verdict verdict = judge(service, slot, chunk, state);
    switch (verdict) {
    case REPORT_OK:
        service_locate(service, chunk, slot, CHUNK_LOCATION_OK);
        service_keepers_adopt(service, chunk);
        service_lazy_note_report(service, chunk, slot, state->length);
        service_lengths_note(service, chunk, slot, state);
        break;
    case REPORT_STALE:
        judge_stale(service, chunk, slot);
        break;
    case REPORT_CORRUPT:
        tell_corrupt(service, chunk, slot);
        service_locate(service, chunk, slot, CHUNK_LOCATION_CORRUPT);
        break;
    case REPORT_INCOMING:
        if (!predates_commit(service, chunk, slot)) {
            service_locate(service, chunk, slot, CHUNK_LOCATION_INCOMING);
        }
        break;
    case REPORT_BELIEVE:
        believe(service, chunk, slot, state->version);
        if (chunk->version == state->version) {
            service_lengths_note(service, chunk, slot, state);
        }
        break;
    case REPORT_RELEASED:
        service_locate(service, chunk, slot, CHUNK_LOCATION_OK);
        break;
    case REPORT_UNKNOWN:
        if (!service_uses_chunk(service, state->handle)) {
            note_unknown(service, slot, state->handle);
        }
        break;
    case REPORT_IMPOSSIBLE:
        service_lineage_impossible(service, registry_get(service_registry(service), slot), state);
        break;
    case REPORT_EARLY:
        break;
    }
    return verdict;
}

/* True if an unfinished round (say, the master died) left the replica with a later version than the
 * chunk's. A shadow knows no rounds, so its tokens do not cover that version. */
static bool is_out_of_reach(const struct service *service, const struct chunk *chunk,
                            const Gfs__ChunkState *state)
{
    return state->version > chunk->version && service_parts(service)->mint != NULL &&
           !lease_is_live(service_leases(service), state->handle) &&
           !lease_is_moving(service_leases(service), state->handle);
}

/* An unsettled or corrupt replica needs a settle round. */
static void apply_and_settle(struct service *service, uint16_t slot, struct chunk *chunk,
                             const Gfs__ChunkState *state)
{
    enum report_verdict verdict = apply(service, slot, chunk, state);
    if (verdict == REPORT_CORRUPT ||
        (verdict == REPORT_OK && (state->unsettled || is_out_of_reach(service, chunk, state)))) {
        service_settle_want(service, state->handle);
    }
}

void service_apply_report(struct service *service, uint16_t slot, const Gfs__ChunkState *state)
{
    struct chunk *chunk = chunkmap_find(ns_chunkmap(service_ns(service)), state->handle);
    apply_and_settle(service, slot, chunk, state);
}

/* ---- a range of replicas --------------------------------------------------------------------- */

static int compare_handle(const void *key, const void *element)
{
    uint64_t handle = *(const uint64_t *)key;
    const Gfs__ChunkState *state = *(Gfs__ChunkState *const *)element;
    return handle < state->handle ? -1 : handle > state->handle;
}

static void end_sweep(struct service *service, struct service_sweep *take_sweep)
{
    DL_DELETE(module_reports(service)->list, take_sweep);
    struct registry_server *server = registry_get(service_registry(service), take_sweep->slot);
    const Gfs__ChunkReportRequest *msg = (const void *)take_sweep->request->msg;
    Gfs__ReportTurn turn =
        service_book_turn(&module_reports(service)->pace, service_registry(service), server, msg);
    turn.first = take_sweep->resume_at;
    service_start_note_report(service, server, msg->last, turn.pause_ms);
    if (take_sweep->ends_pass && !server->reported) {
        server->reported = true;
        server->known = true;
        module_servers(service)->unheard[server->slot] = false;
        service_event(service, EVENT_CHUNKSERVER_REPORTED, "addr=%s", server->addr);
    }
    Gfs__ChunkReportReply reply = GFS__CHUNK_REPORT_REPLY__INIT;
    reply.turn = &turn;
    uint64_t *unknown = take_sweep->all_located ? NULL : malloc(UNKNOWN_MAX * sizeof(*unknown));
    for (size_t i = 0; unknown != NULL && i < msg->n_chunks; i++) {
        uint64_t handle = msg->chunks[i]->handle;
        if (reply.n_unknown < UNKNOWN_MAX &&
            chunkmap_find(ns_chunkmap(service_ns(service)), handle) == NULL) {
            unknown[reply.n_unknown++] = handle;
        }
    }
    reply.unknown = unknown;
    rpc_reply(take_sweep->request, &reply.base, NULL);
    free(unknown);
    free(take_sweep);
}

/* The next chunk of the range; false: there is none. *ret_chunk may be NULL, or out of the range.
 */
static bool next_chunk(const struct chunkmap *map, struct service_sweep *sweep,
                       struct chunk **ret_chunk)
{
    if (sweep->by_walk) {
        *ret_chunk = chunkmap_walk(map, &sweep->walk_at);
        return *ret_chunk != NULL;
    }
    if (sweep->span_count == 0) {
        return false;
    }
    struct tally_span *span = &sweep->spans[sweep->span_count - 1];
    span->first = tally_after_leap(&map->tally, span->first);
    sweep->span_count -= span->first >= span->last;
    *ret_chunk = chunkmap_find(map, span->first++);
    return true;
}

static bool report_lists(const Gfs__ChunkReportRequest *msg, uint64_t handle)
{
    return msg->n_chunks > 0 && bsearch(&handle, msg->chunks, msg->n_chunks, sizeof(*msg->chunks),
                                        compare_handle) != NULL;
}

/* One slice; true when done. Skips leased chunks: they may not have existed at report time. */
static bool sweep_slice(struct service *service, struct service_sweep *sweep)
{
    const Gfs__ChunkReportRequest *msg = (const void *)sweep->request->msg;
    struct chunkmap *map = ns_chunkmap(service_ns(service));
    for (uint32_t i = 0; i < SWEEP_SLICE; i++) {
        struct chunk *chunk;
        enum chunk_location_state state;
        if (!next_chunk(map, sweep, &chunk)) {
            return true;
        }
        if (chunk != NULL && chunk->handle >= msg->first && chunk->handle <= msg->last &&
            chunk_find_location(map, chunk, sweep->slot, &state) &&
            !report_lists(msg, chunk->handle) &&
            !lease_is_live(service_leases(service), chunk->handle)) {
            (void)chunk_remove_location(map, chunk, sweep->slot);
        }
    }
    return false;
}

static void post_sweep(struct service *service)
{
    if (module_reports(service)->list != NULL && !module_reports(service)->posted) {
        module_reports(service)->posted = true;
        loop_post(service_loop(service), &module_reports(service)->task);
    }
}

static void run_sweeps(struct loop_task *task)
{
    struct service *service = container_of(task, struct service_sweeps, task)->service;
    module_reports(service)->posted = false;
    struct service_sweep *sweep = module_reports(service)->list;
    if (sweep == NULL) {
        return;
    }
    if (sweep_slice(service, sweep)) {
        end_sweep(service, sweep);
    } else { /* round-robin */
        DL_DELETE(module_reports(service)->list, sweep);
        DL_APPEND(module_reports(service)->list, sweep);
    }
    post_sweep(service);
}

static enum gfs_err service_sweep_init(struct service *service)
{
    module_reports(service)->service = service;
    module_reports(service)->task.fn = run_sweeps;
    return GFS_OK;
}

Gfs__ReportTurn service_first_turn(struct service *service, const struct registry_server *server)
{
    return service_book_turn(&module_reports(service)->pace, service_registry(service), server,
                             NULL);
}

void service_sweep_drop(struct service *service, uint16_t slot)
{
    struct service_sweep *sweep, *tmp;
    DL_FOREACH_SAFE (module_reports(service)->list, sweep, tmp) {
        if (sweep->slot == slot) {
            DL_DELETE(module_reports(service)->list, sweep);
            service_refuse(sweep->request, GFS_ERR_UNKNOWN_SERVER, "register first");
            free(sweep);
        }
    }
}

static const char *report_fault(const Gfs__ChunkReportRequest *msg)
{
    if (msg->first > msg->last) {
        return "the range ends before it begins";
    }
    uint64_t least = msg->first;
    for (size_t i = 0; i < msg->n_chunks; i++) {
        uint64_t handle = msg->chunks[i]->handle;
        if (handle < least || handle > msg->last || (i > 0 && handle == least)) {
            return "the chunks are not in order, or outside of the range";
        }
        least = handle;
    }
    return NULL;
}

static bool is_located(const struct chunkmap *map, const struct chunk *chunk, uint16_t slot)
{
    enum chunk_location_state state;
    return chunk != NULL && chunk_find_location(map, chunk, slot, &state);
}

void service_prefetch_reported(const struct chunkmap *map, Gfs__ChunkState *const *states,
                               size_t count, size_t at)
{
    if (at % INDEX_PREFETCH_MAX == 0) {
        uint64_t handles[INDEX_PREFETCH_MAX] = {0};
        size_t group = min_u64(count - at, INDEX_PREFETCH_MAX);
        for (size_t i = 0; i < group; i++) {
            handles[i] = states[at + i]->handle;
        }
        chunkmap_prefetch_all(map, handles, group);
    }
}

/* True: every listed chunk now has a location on this server. */
static bool apply_all(struct service *service, uint16_t slot, const Gfs__ChunkReportRequest *msg)
{
    const struct chunkmap *map = ns_chunkmap(service_ns(service));
    bool all_located = true;
    for (size_t i = 0; i < msg->n_chunks; i++) {
        service_prefetch_reported(map, msg->chunks, msg->n_chunks, i);
        struct chunk *chunk = chunkmap_find(map, msg->chunks[i]->handle);
        apply_and_settle(service, slot, chunk, msg->chunks[i]);
        assert_slow(chunk == chunkmap_find(map, msg->chunks[i]->handle));
        all_located = all_located && is_located(map, chunk, slot);
    }
    return all_located;
}

/* After applying the report, finds the stripes that may hold locations it did not list. */
static void plan_sweep(const struct chunkmap *map, struct service_sweep *sweep)
{
    const Gfs__ChunkReportRequest *msg = (const void *)sweep->request->msg;
    uint32_t last = tally_stripe_of(&map->tally, msg->last);
    /* Half a stripe cannot be checked by its count, so the next part repeats it. */
    if (msg->kind != GFS__REPORT_KIND__REPORT_KIND_UNPACED && msg->last != UINT64_MAX &&
        msg->n_chunks > 0 &&
        map->tally.stripes[last].first > msg->chunks[msg->n_chunks / 2]->handle) {
        sweep->resume_at = map->tally.stripes[last--].first;
    }
    uint64_t handles = 0;
    size_t at = 0;
    for (uint32_t stripe = tally_stripe_of(&map->tally, msg->first); stripe <= last; stripe++) {
        struct tally_span span = map->tally.stripes[stripe];
        uint32_t listed = 0;
        for (; at < msg->n_chunks && msg->chunks[at]->handle <= span.last; at++) {
            listed += sweep->all_located ||
                      is_located(map, chunkmap_find(map, msg->chunks[at]->handle), sweep->slot);
        }
        span.first = span.first > msg->first ? span.first : msg->first;
        span.last = span.last < msg->last ? span.last : msg->last;
        if (span.first <= span.last && !tally_is(&map->tally, sweep->slot, stripe, listed)) {
            sweep->spans[sweep->span_count++] = span;
            handles += tally_width(&map->tally, span);
        }
    }
    sweep->by_walk = handles > map->live_count;
}

static void serve_chunk_report(struct service *service, struct rpc_request *take_request)
{
    const Gfs__ChunkReportRequest *msg = (const void *)take_request->msg;
    const char *fault = report_fault(msg);
    if (fault != NULL) {
        service_refuse(take_request, GFS_ERR_INVAL, fault);
        return;
    }
    const struct registry_server *server =
        registry_find(service_registry(service), take_request->peer_id);
    if (server == NULL || !server->up || server->link != take_request->conn) {
        service_refuse(take_request, GFS_ERR_UNKNOWN_SERVER, "register first");
        return;
    }
    struct report_pace *pace = &module_reports(service)->pace;
    if (service_defer_part(pace, service_registry(service), server, take_request)) {
        return;
    }
    size_t waiting;
    struct service_sweep *sweep;
    DL_COUNT(module_reports(service)->list, sweep, waiting);
    const struct chunkmap *map = ns_chunkmap(service_ns(service));
    size_t bytes = sizeof(*sweep) + map->tally.stripe_count * sizeof(sweep->spans[0]);
    sweep = waiting < SWEEPS_MAX ? calloc(1, bytes) : NULL;
    if (sweep == NULL) {
        service_refuse(take_request, GFS_ERR_BUSY, "too many reports at once");
        return;
    }
    uint64_t began_us = clock_now_us();
    sweep->all_located = apply_all(service, server->slot, msg);
    sweep->request = take_request;
    sweep->slot = server->slot;
    plan_sweep(map, sweep);
    report_pace_measure(pace, msg->n_chunks, clock_now_us() - began_us, clock_now_us());
    sweep->ends_pass = msg->last == UINT64_MAX;
    DL_APPEND(module_reports(service)->list, sweep);
    if (sweep->span_count == 0) {
        end_sweep(service, sweep);
    }
    post_sweep(service);
}

const struct request_type request_chunk_report = {
    .flags = REQUEST_WHILE_OUTDATED,
    .serve = serve_chunk_report,
};

const struct master_module reports_module = {
    .state_bytes = sizeof(struct service_sweeps),
    .init = service_sweep_init,
};
