/* How the lease table sees a chunk and its servers. */
#include "lease_module.h"
#include "master/chunks/placement/placement_module.h"
#include "master/cluster/servers/servers_module.h"

/* How good a replica's server is as a member of a lease. */
enum lease_fitness {
    LEASE_FIT,
    LEASE_BEHIND,  /* not as the primary: it will be down soon */
    LEASE_LEAVING, /* no member if there are enough others: slow or draining */
    LEASE_UNFIT,   /* only if the chunk cannot be written otherwise: failing disk */
};

static enum lease_fitness fitness_of(const struct registry_server *server)
{
    if (registry_is_failing(server)) {
        return LEASE_UNFIT;
    }
    if (server->slow || server->duty == REGISTRY_DRAINING) {
        return LEASE_LEAVING;
    }
    return server->duty == REGISTRY_MAINTENANCE ? LEASE_BEHIND : LEASE_FIT;
}

bool service_lease_shuns(const struct registry_server *server)
{
    return fitness_of(server) != LEASE_FIT;
}

uint32_t service_least_members(const struct service *service, uint32_t copies)
{
    uint32_t least = (uint32_t)service_options(service)->min_replicas;
    return least < copies ? least : copies;
}

void service_lease_chunk(const struct service *service, const struct chunk *chunk,
                         const uint16_t *exclude, size_t exclude_count,
                         struct lease_chunk *ret_chunk)
{
    const struct chunkmap *map = ns_chunkmap(service_ns(service));
    memset(ret_chunk, 0, sizeof(*ret_chunk));
    ret_chunk->handle = chunk->handle;
    ret_chunk->version = chunk->version;
    ret_chunk->length_bytes = chunk->length_bytes;
    ret_chunk->cut = chunk->truncating;
    if (!chunk_has_replicas(map, chunk)) {
        return;
    }
    ret_chunk->copies = (uint8_t)chunk_copies(chunk);
    /* Best servers first: the first becomes the primary. */
    for (enum lease_fitness fitness = LEASE_FIT; fitness <= LEASE_UNFIT; fitness++) {
        uint32_t enough = fitness == LEASE_UNFIT ? service_least_members(service, ret_chunk->copies)
                          : fitness == LEASE_LEAVING ? ret_chunk->copies
                                                     : LAYOUT_SERVERS_MAX;
        for (uint32_t i = 0; i < chunk->location_count && ret_chunk->count < enough; i++) {
            struct chunk_location location = chunk_location(map, chunk, i);
            const struct registry_server *server =
                registry_get(service_registry(service), location.server);
            if (location.state == CHUNK_LOCATION_OK && server->up &&
                fitness_of(server) == fitness &&
                !lease_lists_slot(exclude, exclude_count, location.server)) {
                ret_chunk->replicas[ret_chunk->count++] = location.server;
            }
        }
    }
}

static bool shares_machine(const struct registry *registry, const struct lease_chunk *chunk,
                           uint16_t slot)
{
    const char *host = registry_get(registry, slot)->host;
    for (uint8_t i = 0; i < chunk->count; i++) {
        if (strcmp(registry_get(registry, chunk->replicas[i])->host, host) == 0) {
            return true;
        }
    }
    return false;
}

void service_lease_add_joining(struct service *service, const struct chunk *chunk, uint32_t total,
                               struct lease_chunk *inout_chunk)
{
    const struct spread_policy policy = service_spread_policy(service, chunk);
    const struct placement_want want = {.copies = inout_chunk->copies,
                                        .least = 1,
                                        .label = policy.label,
                                        .racks = policy.racks,
                                        .exclude = inout_chunk->replicas,
                                        .exclude_count = inout_chunk->count,
                                        .topology = service_topology(service)};
    const struct registry *registry = service_registry(service);
    uint16_t slots[LAYOUT_SERVERS_MAX];
    size_t count = placement_choose(registry, &want, service_random(service), slots);
    total = (uint32_t)min_u64(total, LAYOUT_SERVERS_MAX);
    for (size_t i = 0; i < 2 * count && inout_chunk->count < total; i++) {
        uint16_t slot = slots[i < count ? i : i - count];
        if (i < count ? !shares_machine(registry, inout_chunk, slot)
                      : !lease_lists_slot(inout_chunk->replicas, inout_chunk->count, slot)) {
            inout_chunk->join |= 1U << inout_chunk->count;
            inout_chunk->replicas[inout_chunk->count++] = slot;
        }
    }
    inout_chunk->bad = inout_chunk->join;
}

enum lease_members service_lease_add_members(struct service *service, const struct chunk *chunk,
                                             struct lease_chunk *inout_chunk)
{
    struct lease_chunk up;
    service_lease_chunk(service, chunk, NULL, 0, &up);
    struct lease_chunk next = up;
    uint8_t writable = 0;
    uint8_t full = 0;
    for (uint8_t i = 0; i < up.count; i++) {
        const struct registry_server *server =
            registry_get(service_registry(service), up.replicas[i]);
        if (!server->load.read_only) {
            next.replicas[writable++] = up.replicas[i];
        } else if (!registry_is_failing(server)) {
            full++;
        }
    }
    uint32_t needed = service_least_members(service, up.copies);
    bool is_left_to_repair = full == 0 && (writable == 0 || up.length_bytes > 0);
    if (writable >= needed || is_left_to_repair || up.cut) {
        return LEASE_MEMBERS_UNCHANGED;
    }
    /* Without a writable replica, the others stay as sources until the writer reports them. */
    uint8_t kept = writable > 0 ? writable : up.count;
    next.count = kept;
    service_lease_add_joining(service, chunk, kept - writable + up.copies, &next);
    if ((uint32_t)(writable + next.count - kept) < needed) {
        return writable + full >= needed ? LEASE_MEMBERS_FULL : LEASE_MEMBERS_UNCHANGED;
    }
    *inout_chunk = next;
    return writable > 0 ? LEASE_MEMBERS_ADDED : LEASE_MEMBERS_MOVED;
}

uint32_t service_margin_ms(const struct service *service)
{
    uint64_t lease_ms = service_options(service)->lease_ms;
    uint64_t margin_ms = service_options(service)->lease_margin_ms;
    return (uint32_t)(margin_ms < lease_ms / 2 ? margin_ms : lease_ms / 2);
}

bool service_awaits_replicas(const struct service *service, const struct lease_chunk *chunk)
{
    bool is_writable = chunk->count >= service_options(service)->min_replicas;
    if (chunk->count >= chunk->copies || lease_is_live(service_leases(service), chunk->handle) ||
        !(is_writable ? service_has_just_started(service) : service_is_starting(service))) {
        return false;
    }
    const struct chunk *stored = service_live_chunk(service, chunk->handle);
    return service_awaits_reports(service) ||
           (stored != NULL &&
            service_has_late_replica(service, stored, service_options(service)->startup_wait_ms));
}
