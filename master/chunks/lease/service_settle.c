/*
 * Chunks whose replicas have to be reconciled though nobody asks to write them: a server does not
 * know how its last mutations ended, or holds a bad block. A round raises the version, makes the
 * replicas alike (a corrupt one from a good one) and grants, so that the primary tells the others
 * that all is settled.
 *
 * Rounds are paced, and a long list takes several ticks. A round that fails is asked for again by
 * the server's next report.
 */
#include <stdlib.h>
#include <uthash.h>

#include "lease_module.h"
#include "master/chunks/placement/placement_module.h"
#include "master/cluster/servers/servers_module.h"

#define SETTLE_MAX      100000u
#define SETTLE_AT_ONCE  64u   /* begun in one tick */
#define SETTLE_LOOK     5000u /* chunks in one tick */
#define SETTLE_AGAIN_MS 2000u /* between two rounds of one chunk */
/* A server that has just left often returns; a round without it makes its replicas stale. */
#define SETTLE_PATIENCE_MS 5000u
#define SETTLE_LIKELY_MS   15000u

struct service_settle {
    uint64_t handle;
    uint64_t due_ms;
    uint64_t since_ms;   /* when it was first wanted */
    bool wanted;         /* false: a round was begun; kept to hold back the next one */
    bool lacks_replicas; /* at the last try: repair must come first */
    UT_hash_handle hh;
};

struct service_settles {
    struct service_settle *table; /* chunks to be reconciled */
    struct service_settle *next;  /* where the next tick continues; NULL: at the first */
};

void service_settle_want(struct service *service, uint64_t handle)
{
    struct chunk *chunk = chunkmap_find(ns_chunkmap(service_ns(service)), handle);
    if (chunk != NULL) {
        chunk_doubt(ns_chunkmap(service_ns(service)), chunk, true);
    }
    struct service_settle *settle;
    HASH_FIND(hh, module_settle(service)->table, &handle, sizeof(handle), settle);
    if (settle == NULL) {
        settle = HASH_COUNT(module_settle(service)->table) < SETTLE_MAX ? calloc(1, sizeof(*settle))
                                                                        : NULL;
        if (settle == NULL) {
            return; /* it is reported again */
        }
        settle->handle = handle;
        HASH_ADD(hh, module_settle(service)->table, handle, sizeof(settle->handle), settle);
    }
    if (!settle->wanted) {
        settle->since_ms = loop_now_ms();
    }
    settle->wanted = true;
    service_chunk_event(service, (struct chunk_event){CHUNK_EVENT_IN_DOUBT, .handle = handle});
}

bool service_settle_is_wanted(const struct service *service, uint64_t handle)
{
    const struct service_settle *settle;
    HASH_FIND(hh, module_settle(service)->table, &handle, sizeof(handle), settle);
    return settle != NULL && settle->wanted;
}

bool service_settle_is_likely(const struct service *service, uint64_t handle)
{
    const struct service_settle *settle;
    HASH_FIND(hh, module_settle(service)->table, &handle, sizeof(handle), settle);
    return settle != NULL && settle->wanted && !settle->lacks_replicas &&
           loop_now_ms() < settle->since_ms + SETTLE_LIKELY_MS;
}

static void forget(struct service *service, struct service_settle *take_settle)
{
    HASH_DEL(module_settle(service)->table, take_settle);
    free(take_settle);
}

/* Good replicas and, behind them, corrupt ones that can be made good. */
static void fill_chunk(const struct service *service, const struct chunk *chunk,
                       struct lease_chunk *ret_chunk)
{
    const struct chunkmap *map = ns_chunkmap(service_ns(service));
    service_lease_chunk(service, chunk, NULL, 0, ret_chunk);
    for (uint32_t i = 0; i < chunk->location_count && ret_chunk->count < LAYOUT_SERVERS_MAX; i++) {
        struct chunk_location location = chunk_location(map, chunk, i);
        if (location.state == CHUNK_LOCATION_CORRUPT &&
            registry_is_up(service_registry(service), location.server)) {
            ret_chunk->bad |= (uint16_t)(1u << ret_chunk->count);
            ret_chunk->replicas[ret_chunk->count++] = location.server;
        }
    }
}

/* The server of a good replica has left, or (awaited) may not have reported to this master yet. */
static bool misses_somebody(const struct service *service, const struct chunk *chunk, bool awaited)
{
    const struct chunkmap *map = ns_chunkmap(service_ns(service));
    uint64_t now_ms = loop_now_ms();
    if (awaited && chunk_count_locations(map, chunk, CHUNK_LOCATION_OK) < chunk_copies(chunk)) {
        return true;
    }
    for (uint32_t i = 0; i < chunk->location_count; i++) {
        struct chunk_location location = chunk_location(map, chunk, i);
        if (location.state == CHUNK_LOCATION_OK &&
            registry_may_come_back(registry_get(service_registry(service), location.server), now_ms,
                                   SERVICE_COMES_BACK_MS)) {
            return true;
        }
    }
    return false;
}

/* When one server has just returned, others may follow. */
static bool is_early(const struct service *service, const struct service_settle *settle)
{
    uint64_t now_ms = loop_now_ms();
    uint64_t from_ms = settle->since_ms > module_servers(service)->came_back_ms
                           ? settle->since_ms
                           : module_servers(service)->came_back_ms;
    return now_ms < from_ms + SETTLE_PATIENCE_MS &&
           now_ms < settle->since_ms + SERVICE_COMES_BACK_MS;
}

/* True: the round has begun, or there is no reason for one. */
static bool settle_chunk(struct service *service, struct service_settle *settle, bool awaited)
{
    uint64_t handle = settle->handle;
    const struct chunk *chunk = service_live_chunk(service, handle);
    struct lease_chunk state;
    if (chunk == NULL || !chunk_has_replicas(ns_chunkmap(service_ns(service)), chunk)) {
        return true;
    }
    if (chunk_is_part(chunk) && service_good_replicas(service, chunk, SERVICE_NO_SLOT) == 0) {
        return true; /* repair rebuilds it */
    }
    if (lease_is_moving(service_leases(service), handle)) {
        return false;
    }
    if (misses_somebody(service, chunk, awaited) && is_early(service, settle)) {
        return false;
    }
    fill_chunk(service, chunk, &state);
    if (state.count == 0 || state.bad == (1u << state.count) - 1u ||
        service_awaits_replicas(service, &state)) {
        return false;
    }
    enum gfs_err err =
        lease_ask(service_leases(service), &state, chunk->version, NULL, loop_now_ms());
    settle->lacks_replicas = err == GFS_ERR_NO_REPLICA;
    if (err != GFS_OK) {
        return false;
    }
    service_event(service, EVENT_CHUNK_SETTLE, "handle=%016llx version=%u bad=%x",
                  (unsigned long long)handle, chunk->version, state.bad);
    service_run_effects(service);
    return true;
}

static void service_settle_tick(struct service *service)
{
    uint64_t now_ms = loop_now_ms();
    uint32_t begun = 0;
    bool awaited = service_awaits_reports(service);
    struct journal_stall stall;
    if (module_settle(service)->table != NULL &&
        journal_stalled(service_journal(service), &stall)) {
        return; /* a version that cannot be saved would make the settled replicas unreadable too */
    }
    if (module_settle(service)->next == NULL) {
        module_settle(service)->next = module_settle(service)->table;
    }
    for (uint32_t i = 0; i < SETTLE_LOOK && module_settle(service)->next != NULL; i++) {
        struct service_settle *settle = module_settle(service)->next;
        module_settle(service)->next = settle->hh.next;
        if (now_ms < settle->due_ms || begun >= SETTLE_AT_ONCE) {
            continue;
        }
        if (!settle->wanted) {
            forget(service, settle);
        } else if (settle_chunk(service, settle, awaited)) {
            settle->wanted = false;
            settle->due_ms = now_ms + SETTLE_AGAIN_MS;
            begun++;
        } else {
            settle->due_ms = now_ms + SETTLE_AGAIN_MS / 4;
        }
    }
}

static void service_settle_free(struct service *service)
{
    module_settle(service)->next = NULL;
    HASH_FREE_ALL(module_settle(service)->table);
}

/* The recovery of lengths may ask for rounds. */
static void maintain(struct service *service)
{
    service_lazy_tick(service, service_settle_want);
    service_settle_tick(service);
}

static void stop(struct service *service)
{
    if (service_may_flush(service)) {
        service_lazy_tick(service, service_settle_want);
    }
}

const struct master_module settle_module = {
    .state_bytes = sizeof(struct service_settles),
    .maintain = maintain,
    .stop = stop,
    .release = service_settle_free,
};
