/*
 * Promises of repair, balancing and collection. Decisions are checked when they are made, against
 * what the master knows then: the linker sends them through here. Results are checked at the end.
 */
#include "check.h"
#include "chunkserver/chunkserver.h"
#include "chunkserver/store/store.h"
#include "master/chunks/repair/repair_impl.h"
#include "master/chunks/repair/repair_module.h"
#include "master/chunks/replicas/replicas.h"
#include "master/cluster/servers/servers_module.h"
#include "master/core/service/core.h"
#include "master/fs/inodes/record.h"
#include "sim_coding.h"
#include "sim_disk.h"

#define HEAL_QUARANTINE_US (SIM_S / 2) /* less than the shortest one, on the fastest clock */

/* Of a chunk's good replicas. */
struct heal_count {
    uint32_t serving, awaited;
    uint64_t racks;    /* of those that serve, a bit each */
    uint64_t machines; /* likewise */
    uint32_t shared;   /* pairs of them on one machine */
};

static bool serves(const struct registry_server *server)
{
    return server->up && !server->load.hangs && !registry_is_failing(server) &&
           server->duty != REGISTRY_DRAINING;
}

static bool is_awaited(const struct repair_view *view, const struct registry_server *server)
{
    return !server->up &&
           (view->now_ms < server->down_since_ms + view->limits.grace_ms ||
            (server->duty == REGISTRY_MAINTENANCE && view->now_ms < server->maintenance_until_ms));
}

/* The chunk's good replicas without the one on `removed`, and with one on `added`. Either may be
 * CHUNK_SERVER_MAX. */
static struct heal_count count_moved(const struct repair_view *view, const struct chunk *chunk,
                                     uint16_t removed, uint16_t added)
{
    struct heal_count count = {0};
    uint32_t on_machine[64] = {0};

    for (uint32_t i = 0; i < chunk->location_count + (added != CHUNK_SERVER_MAX ? 1u : 0u); i++) {
        struct chunk_location location = i < chunk->location_count
                                             ? chunk_location(view->map, chunk, i)
                                             : (struct chunk_location){added, CHUNK_LOCATION_OK};
        const struct registry_server *server = registry_get(view->registry, location.server);

        if (location.state != CHUNK_LOCATION_OK || location.server == removed)
            continue;
        count.awaited += is_awaited(view, server);
        if (serves(server)) {
            count.serving++;
            count.racks |= 1ull << server->rack_id % 64;
            count.machines |= 1ull << server->machine_id % 64;
            count.shared += on_machine[server->machine_id % 64]++;
        }
    }
    return count;
}

static struct heal_count count_without(const struct repair_view *view, const struct chunk *chunk,
                                       uint16_t slot)
{
    return count_moved(view, chunk, slot, CHUNK_SERVER_MAX);
}

static uint32_t count_bits(uint64_t bits)
{
    return (uint32_t)__builtin_popcountll(bits);
}

static bool costs_spread(const struct repair_view *view, const struct chunk *chunk, uint16_t from,
                         uint16_t to)
{
    struct heal_count before = count_without(view, chunk, CHUNK_SERVER_MAX);
    struct heal_count after = count_moved(view, chunk, from, to);

    return count_bits(after.racks) < count_bits(before.racks) ||
           count_bits(after.machines) < count_bits(before.machines) || after.shared > before.shared;
}

/* ---- decisions ------------------------------------------------------------------------------- */

typeof(repair_plan) __real_repair_plan, __wrap_repair_plan;
typeof(repair_plan_move) __real_repair_plan_move, __wrap_repair_plan_move;
typeof(repair_victim) __real_repair_victim, __wrap_repair_victim;
typeof(collect_unknown) __real_collect_unknown, __wrap_collect_unknown;

/* Promise: copies go to servers in service. A short absence or a maintenance starts none while two
 * replicas are left, though a drain may. */
enum repair_plan __wrap_repair_plan(const struct repair_slot *slots, const struct repair_view *view,
                                    const struct chunk *chunk, uint16_t *ret_source,
                                    uint16_t *ret_target)
{
    enum repair_plan plan = __real_repair_plan(slots, view, chunk, ret_source, ret_target);
    struct heal_count count = count_without(view, chunk, CHUNK_SERVER_MAX);
    struct repair_verdict verdict;

    if (plan == REPAIR_PLAN_OK &&
        registry_get(view->registry, *ret_target)->duty != REGISTRY_IN_SERVICE)
        sim_fail("%016llx is copied to a server out of service", (unsigned long long)chunk->handle);
    repair_judge(view, chunk, &verdict);
    if (verdict.health.draining == 0 && count.serving >= 2 && count.serving < chunk->copies &&
        count.serving + count.awaited >= chunk->copies)
        sim_fail("%016llx is to be copied while its server is waited for",
                 (unsigned long long)chunk->handle);
    return plan;
}

/* Promise: only chunks at their goal are moved, and never into fewer racks or machines. */
enum repair_plan __wrap_repair_plan_move(const struct repair_slot *slots,
                                         const struct repair_view *view, const struct chunk *chunk,
                                         struct repair_move *ret_move)
{
    enum repair_plan plan = __real_repair_plan_move(slots, view, chunk, ret_move);

    if (plan != REPAIR_PLAN_OK || chunk_released(chunk) || chunk->length_bytes == 0)
        return plan;
    sim_trace("balance moves %016llx", (unsigned long long)chunk->handle);
    if (count_without(view, chunk, CHUNK_SERVER_MAX).serving < chunk->copies)
        sim_fail("%016llx is moved while below its goal", (unsigned long long)chunk->handle);
    if (!chunk_is_part(chunk) && costs_spread(view, chunk, ret_move->relieved, ret_move->target))
        sim_fail("%016llx is moved into fewer racks or machines",
                 (unsigned long long)chunk->handle);
    return plan;
}

/* Promise: the replica that goes costs neither the goal, a machine nor, but for a label, a rack. */
uint16_t __wrap_repair_victim(const struct repair_slot *slots, const struct repair_view *view,
                              const struct chunk *chunk)
{
    uint16_t victim = __real_repair_victim(slots, view, chunk);
    struct heal_count before = count_without(view, chunk, CHUNK_SERVER_MAX);
    struct heal_count after = count_without(view, chunk, victim);

    if (after.serving < chunk->copies)
        sim_fail("%016llx is trimmed below its goal", (unsigned long long)chunk->handle);
    if (!repair_policy_of(view, chunk).label && after.racks != before.racks &&
        count_bits(after.racks) < chunk->copies)
        sim_fail("%016llx is trimmed into fewer racks", (unsigned long long)chunk->handle);
    if (after.machines != before.machines && count_bits(after.machines) < chunk->copies)
        sim_fail("%016llx is trimmed onto fewer machines", (unsigned long long)chunk->handle);
    return victim;
}

/* Promise: an orphan is in quarantine before it is deleted. */
void __wrap_collect_unknown(struct collect *collect, uint16_t slot, uint64_t handle,
                            uint64_t now_ms)
{
    struct check_chunk *chunk = check_chunk_of(handle);
    size_t due = collect_due_count(collect, slot);

    if (chunk->orphan_us == 0)
        chunk->orphan_us = sim->now_us;
    __real_collect_unknown(collect, slot, handle, now_ms);
    if (collect_due_count(collect, slot) > due &&
        sim->now_us < chunk->orphan_us + HEAL_QUARANTINE_US)
        sim_fail("the orphan %016llx is deleted without quarantine", (unsigned long long)handle);
}

/* Promise: a deletion is queued only after its reason is durable. The queue does not wait for that:
 * a journal barrier that began earlier may end at any time, and send it. */
static void check_reason_durable(const struct chunk *chunk, uint16_t slot, uint32_t version)
{
    uint8_t key[RECORD_NAME_KEY_BYTES];

    check_switch_durable(slot, chunk->handle, version);
    record_set_key(key, RECORD_KIND_CHUNK, chunk->handle);
    if (chunk->references == 0 && sim_disk_has_record(sim_master(), key, sizeof(key))) {
        sim_fail("%016llx is deleted before its release is durable",
                 (unsigned long long)chunk->handle);
    }
}

typeof(collect_add) __real_collect_add, __wrap_collect_add;

enum gfs_err __wrap_collect_add(struct collect *collect, uint16_t slot, uint64_t handle,
                                uint32_t version)
{
    struct service *service = sim_service_of(sim_master());
    const struct chunk *chunk = service != NULL && service_collect(service) == collect
                                    ? chunkmap_find(ns_chunkmap(service_ns(service)), handle)
                                    : NULL;

    if (chunk != NULL) {
        check_reason_durable(chunk, slot, version);
    }
    for (uint32_t i = 0; chunk != NULL && i < sim->server_count; i++) {
        const uint8_t *id = registry_get(service_registry(service), slot)->uuid;
        if (memcmp(sim_server(i)->server_id, id, GFS_UUID_BYTES) == 0) {
            check_chunk_of(handle)->old_goal[i] = chunk_copies(chunk);
        }
    }
    return __real_collect_add(collect, slot, handle, version);
}

typeof(service_delete_replica) __real_service_delete_replica, __wrap_service_delete_replica;

/* Promise: a good replica is deleted only after a round, in which the others have answered. */
void __wrap_service_delete_replica(struct service *service, struct chunk *chunk, uint16_t slot)
{
    const struct chunkmap *map = ns_chunkmap(service_ns(service));
    enum chunk_location_state state = CHUNK_LOCATION_STALE;

    if (chunk_has_replicas(map, chunk) && chunk_find_location(map, chunk, slot, &state) &&
        state == CHUNK_LOCATION_OK) {
        sim_fail("a replica of %016llx is deleted while it counts as good",
                 (unsigned long long)chunk->handle);
    }
    __real_service_delete_replica(service, chunk, slot);
}

/* ---- results --------------------------------------------------------------------------------- */

static bool has_garbage(const struct chunkmap *map, const struct chunkserver *cs)
{
    struct store_chunk stored;

    for (uint64_t from = 0; store_list(cs->store, from, &stored, 1) > 0; from = stored.handle + 1) {
        const struct chunk *chunk = chunkmap_find(map, stored.handle);

        if (!chunk || chunk_released(chunk) || !chunk_has_replicas(map, chunk))
            return true;
    }
    return false;
}

static bool has_good(const struct repair_view *view, const struct chunk *chunk, uint16_t slot)
{
    enum chunk_location_state state;

    return !chunk_released(chunk) && chunk_find_location(view->map, chunk, slot, &state) &&
           state == CHUNK_LOCATION_OK;
}

static double fill_percent(const struct repair_view *view, const struct registry_server *server)
{
    const struct chunk *chunk;
    uint64_t bytes = 0;
    uint32_t at = 0;

    while ((chunk = chunkmap_walk(view->map, &at)) != NULL)
        bytes += has_good(view, chunk, server->slot) ? chunk->length_bytes : 0;
    return 100.0 * (double)bytes / (double)server->load.capacity_bytes;
}

/* The master rounds capacities: a tenth of the margin is allowed for that. */
static bool should_move(const struct repair_view *view, const struct registry_server *from,
                        const struct registry_server *to)
{
    const struct chunk *chunk;
    uint32_t at = 0;

    if (!serves(from) || !registry_takes_chunks(to) || to->slow ||
        fill_percent(view, from) <= fill_percent(view, to) + 1.1 * view->limits.balance_percent)
        return false;
    /* A larger chunk would leave the target almost as full as the source was, and must stay. */
    double max_bytes = (fill_percent(view, from) - fill_percent(view, to)) / 100 *
                       (double)to->load.capacity_bytes / (1.1 * 1.5);
    while ((chunk = chunkmap_walk(view->map, &at)) != NULL)
        if (has_good(view, chunk, from->slot) && !has_good(view, chunk, to->slot) &&
            chunk->length_bytes > 0 && chunk->length_bytes < max_bytes &&
            !repair_policy_of(view, chunk).label && !chunk_is_part(chunk) &&
            !costs_spread(view, chunk, from->slot, to->slot))
            return true;
    return false;
}

const char *check_untidy(void)
{
    const struct service *service = sim_service_of(sim_master());
    struct repair_view view;

    if (!service)
        return "no master leads";
    sim->current = sim_master(); /* for its clock */
    service_repair_view(service, &view);
    sim->current = NULL;
    for (uint32_t i = 0; i < sim->server_count; i++) {
        const struct chunkserver *cs = sim_chunkserver_of(sim_server(i));

        if (cs && has_garbage(view.map, cs))
            return "a server keeps a chunk that no file has, or a replica of a coded one";
    }
    if (sim_disk_rots(sim_server(0)->disk))
        return NULL; /* chunks may stay below their goal, and those are not moved */
    for (size_t i = 0; i < view.registry->count; i++)
        for (size_t j = 0; j < view.registry->count; j++)
            if (should_move(&view, view.registry->servers[i], view.registry->servers[j]))
                return "a server is fuller than another by more than the margin";
    return NULL;
}
