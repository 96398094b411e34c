/*
 * Counts the chunks left on each draining server, in slices of a walk over all chunks. Repair does
 * the moving: it does not count replicas on a draining server. Also moves leases: a lease with
 * unfit members gets a round that drops them or picks another primary.
 */
#include <string.h>

#include "common/process/process.h"
#include "drain.h"
#include "master/chunks/coding/coding_module.h"
#include "master/chunks/lease/lease_module.h"
#include "master/chunks/repair/repair.h"
#include "master/chunks/repair/repair_module.h"
#include "master/cluster/servers/servers_module.h"

#define DRAIN_SLICE       10000u
#define DRAIN_LEASES_LOOK 20000u /* at most, in one tick */
#define DRAIN_MOVES_MAX   16u    /* likewise */
#define DRAIN_LEAVING_MS  10000u /* longest wait for a server's leases to move */

struct service_drain {
    struct op *leaving; /* see service_leaving_add */
    bool counting;      /* a walk counts the chunks left to drain */
    uint32_t at;
    struct shortage_count shortages; /* of that walk */
    bool awaits_servers;             /* it began before all had reported to a new master */
};

/* ---- leases -------------------------------------------------------------------------------- */

/* Would a round now have other members, or another primary? */
static bool is_to_move(const struct service *service, const struct lease_grant *grant,
                       const struct lease_chunk *state)
{
    if (state->count == 0 || state->count < service_least_members(service, state->copies)) {
        return false;
    }
    if (state->replicas[0] != grant->members[0] &&
        service_lease_shuns(registry_get(service_registry(service), grant->members[0]))) {
        return true;
    }
    for (uint8_t i = 0; i < grant->count; i++) {
        bool stays = lease_lists_slot(state->replicas, state->count, grant->members[i]);
        const struct registry_server *member =
            registry_get(service_registry(service), grant->members[i]);
        if (!stays && member->up && service_lease_shuns(member)) {
            return true;
        }
    }
    return false;
}

/* The round fences off the holder's version; its client asks again and gets the new lease. */
static void move_lease(struct service *service, uint64_t handle)
{
    const struct chunk *chunk = service_live_chunk(service, handle);
    struct lease_chunk state;
    if (chunk == NULL) {
        return;
    }
    service_lease_chunk(service, chunk, NULL, 0, &state);
    enum gfs_err err =
        lease_ask(service_leases(service), &state, chunk->version, NULL, loop_now_ms());
    log_event(LOG_INFO, "lease_moved", "handle=%016llx version=%u err=%s",
              (unsigned long long)handle, chunk->version, gfs_err_name(err));
    service_run_effects(service);
}

static void count_open(struct service *service, const struct lease_grant *grant)
{
    for (uint8_t i = 0; i < grant->count; i++) {
        struct registry_server *server = registry_get(service_registry(service), grant->members[i]);
        server->drain_open += server->duty == REGISTRY_DRAINING;
    }
}

static void look_at_leases(struct service *service)
{
    uint64_t moves[DRAIN_MOVES_MAX];
    size_t move_count = 0;
    const void *cursor = NULL;
    struct lease_grant grant;
    for (size_t i = 0; i < service_registry(service)->count; i++) {
        service_registry(service)->servers[i]->drain_open = 0;
        service_registry(service)->servers[i]->leases_to_move = 0;
    }
    for (uint32_t i = 0; i < DRAIN_LEASES_LOOK; i++) {
        if (!lease_next_granted(service_leases(service), &cursor, &grant)) {
            break;
        }
        const struct chunk *chunk = service_live_chunk(service, grant.handle);
        if (chunk == NULL) {
            continue;
        }
        count_open(service, &grant);
        bool shunned = false;
        for (uint8_t j = 0; j < grant.count; j++) {
            shunned = shunned || service_lease_shuns(
                                     registry_get(service_registry(service), grant.members[j]));
        }
        struct lease_chunk state;
        if (shunned) {
            service_lease_chunk(service, chunk, NULL, 0, &state);
        }
        if (!shunned || !is_to_move(service, &grant, &state)) {
            continue;
        }
        registry_get(service_registry(service), grant.members[0])->leases_to_move++;
        if (move_count < DRAIN_MOVES_MAX) {
            moves[move_count++] = grant.handle;
        }
    }
    for (size_t i = 0; i < move_count; i++) {
        move_lease(service, moves[i]);
    }
}

/* ---- maintenance ---------------------------------------------------------------------------- */

void service_leaving_add(struct op *take_op)
{
    service_duty_of(take_op)->wait_until_ms = loop_now_ms() + DRAIN_LEAVING_MS;
    service_duty_of(take_op)->leaving_next = module_drain(take_op->service)->leaving;
    module_drain(take_op->service)->leaving = take_op;
}

static bool can_go(const struct service *service, const struct op *op)
{
    if (loop_now_ms() >= service_duty_of(op)->wait_until_ms) {
        return true;
    }
    const struct registry_server *server;
    size_t at = 0;
    while ((server = registry_next_selected(service_registry(service),
                                            &service_duty_of(op)->servers, &at)) != NULL) {
        if (server->up &&
            (server->leases_to_move > 0 ||
             lease_moves_with(service_leases(service), server->slot, DRAIN_LEASES_LOOK))) {
            return false;
        }
    }
    return true;
}

/* Call after look_at_leases. */
static void answer_leaving(struct service *service)
{
    struct op **at = &module_drain(service)->leaving;
    while (*at != NULL) {
        struct op *op = *at;
        if (can_go(service, op)) {
            *at = service_duty_of(op)->leaving_next;
            op_finish(op);
        } else {
            at = &service_duty_of(op)->leaving_next;
        }
    }
}

static void service_leaving_stop(struct service *service)
{
    while (module_drain(service)->leaving != NULL) {
        struct op *op = module_drain(service)->leaving;
        module_drain(service)->leaving = service_duty_of(op)->leaving_next;
        op_fail(op, GFS_ERR_STOPPING, 0, NULL);
    }
}

/* ---- counting ------------------------------------------------------------------------------ */

static bool is_blocked(struct service *service, const struct repair_view *view,
                       const struct chunk *chunk)
{
    if (module_drain(service)->awaits_servers) {
        return false;
    }
    struct shortage_count *shortages = &module_drain(service)->shortages;
    struct repair_verdict verdict;
    repair_judge(view, chunk, &verdict);
    const struct repair_health *health = &verdict.health;
    uint32_t missing = chunk_copies(chunk) - min_u64(health->staying.count, chunk_copies(chunk));
    if (repair_outlook(view, chunk, health, missing, shortages).shortage != SHORTAGE_NONE) {
        return true;
    }
    bool awaits_parts =
        chunk_is_part(chunk) && health->draining > 0 && verdict.cls == REPAIR_AWAITED;
    shortages->chunks[SHORTAGE_REBUILD] += awaits_parts;
    return awaits_parts;
}

static bool is_complete_elsewhere(const struct repair_view *view, const struct chunk *chunk)
{
    struct repair_health health;
    repair_health(view, chunk, &health);
    return health.staying.count >= chunk_copies(chunk);
}

static void count_chunk(struct service *service, const struct repair_view *view,
                        const struct chunk *chunk)
{
    if (chunk_released(chunk) || chunk->length_bytes == 0) {
        return;
    }
    /* Without a good replica, the corrupt ones have the last copies of their intact blocks. */
    bool is_damaged =
        !chunk_is_part(chunk) && chunk_count_locations(view->map, chunk, CHUNK_LOCATION_OK) == 0;
    enum chunk_location_state needed = is_damaged ? CHUNK_LOCATION_CORRUPT : CHUNK_LOCATION_OK;
    bool judged = false, blocked = false;
    for (uint32_t i = 0; i < chunk->location_count; i++) {
        struct chunk_location location = chunk_location(view->map, chunk, i);
        struct registry_server *server = registry_get(service_registry(service), location.server);
        if (server->duty != REGISTRY_DRAINING || location.state != needed) {
            continue;
        }
        /* A server that is down cannot delete the replica, and may never return. */
        if (!server->up && is_complete_elsewhere(view, chunk)) {
            continue;
        }
        module_drain(service)->shortages.chunks[SHORTAGE_SOURCE] += is_damaged && !judged;
        blocked = judged ? blocked : is_damaged || is_blocked(service, view, chunk);
        judged = true;
        server->counting.chunks++;
        server->counting.bytes += chunk->length_bytes;
        server->counting.blocked += blocked;
    }
}

/* The operator stops a drained server, and a later leader then knows only its record. True: that
 * record is durable. */
static bool save_state(struct service *service, struct registry_server *server, bool has_changed)
{
    const struct journal *journal = service_journal(service);
    if (has_changed) {
        server->drain.saved_sequence = UINT64_MAX;
        server->unsaved = true;
        service_records_save_one(service, server);
    }
    if (server->drain.saved_sequence == UINT64_MAX && !server->unsaved) {
        server->drain.saved_sequence = journal_appended(journal);
    }
    return server->drain.saved_sequence <= journal_durable(journal);
}

static void end_count(struct service *service)
{
    bool starting = service_is_starting(service);
    service_direct_count_drained(service);
    for (size_t i = 0; i < service_registry(service)->count; i++) {
        struct registry_server *server = service_registry(service)->servers[i];
        if (server->duty != REGISTRY_DRAINING || !server->drain_counting) {
            continue;
        }
        server->counting.open += server->drain_open;
        server->counting.shortage = shortage_worst(&module_drain(service)->shortages);
        struct drain *drain = &server->drain;
        bool was_finished = drain_is_finished(drain);
        drain->was_drained &= !server->up;
        bool all_known =
            (server->known || drain->was_drained) && !starting && (server->reported || !server->up);
        drain->is_empty = all_known && drain_count_is_zero(&server->counting);
        bool is_saved = save_state(service, server, drain_is_finished(drain) != was_finished);
        if (drain_counted(drain, &server->counting, all_known && is_saved, loop_now_ms())) {
            service_event(service, EVENT_SERVER_DRAINED, "server=%s addr=%s", server->id,
                          server->addr);
        }
    }
}

/* Servers whose drain begins in the middle of a count are in the next one. */
static void begin_count(struct service *service)
{
    const struct chunkmap *map = ns_chunkmap(service_ns(service));
    bool has_replicas = false;
    for (size_t i = 0; i < service_registry(service)->count; i++) {
        struct registry_server *server = service_registry(service)->servers[i];
        server->drain_counting = server->duty == REGISTRY_DRAINING;
        module_drain(service)->counting = module_drain(service)->counting || server->drain_counting;
        has_replicas |= server->drain_counting && (chunkmap_usage(map, server->slot).replicas > 0 ||
                                                   server->load.chunk_count > 0);
        memset(&server->counting, 0, sizeof(server->counting));
    }
    /* A server that is drained and not yet forgotten costs no walk. */
    module_drain(service)->at = has_replicas ? 0 : map->chunks.next;
    module_drain(service)->awaits_servers =
        service_is_starting(service) && service_is_somebody_unheard(service);
    module_drain(service)->shortages = (struct shortage_count){0};
}

static void count_slice(struct service *service)
{
    struct repair_view view;
    service_repair_view(service, &view);
    for (uint32_t i = 0; i < DRAIN_SLICE; i++) {
        const struct chunk *chunk = chunkmap_walk(view.map, &module_drain(service)->at);
        if (chunk == NULL) {
            end_count(service);
            module_drain(service)->counting = false;
            return;
        }
        count_chunk(service, &view, chunk);
    }
}

/* Counts a slice of the chunks left to drain, and moves leases off servers that should lose
 * them. */
static void service_drain_tick(struct service *service)
{
    bool shuns = false;
    for (size_t i = 0; i < service_registry(service)->count; i++) {
        const struct registry_server *server = service_registry(service)->servers[i];
        shuns = shuns || (server->up && service_lease_shuns(server)) || server->drain_open > 0;
    }
    if (shuns) {
        look_at_leases(service);
    }
    answer_leaving(service);
    if (!module_drain(service)->counting) {
        begin_count(service);
    }
    if (module_drain(service)->counting) {
        count_slice(service);
    }
}

const struct master_module drain_module = {
    .state_bytes = sizeof(struct service_drain),
    .maintain = service_drain_tick,
    .stop = service_leaving_stop,
};
