/* The lease table: its life, and how it sees a chunk. service_lease.c carries out its effects. */
#include "chunks.h"

/* How good a replica's server is as a member of a lease. */
enum lease_fitness {
    LEASE_FIT,
    LEASE_BEHIND,  /* not as the primary: it will be down soon */
    LEASE_LEAVING, /* no member if there are enough others: slow or draining */
    LEASE_UNFIT,   /* only if the chunk cannot be written otherwise: failing disk */
};

static bool is_listed(const uint16_t *slots, size_t count, uint16_t slot)
{
    for (size_t i = 0; i < count; i++) {
        if (slots[i] == slot) {
            return true;
        }
    }
    return false;
}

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

uint32_t service_least_members(const struct service *service, uint32_t goal)
{
    uint32_t least = (uint32_t)service_options(service)->min_replicas;
    return least < goal ? least : goal;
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
    ret_chunk->goal = chunk->goal < GFS_GOAL_MAX ? (uint8_t)chunk->goal : GFS_GOAL_MAX;
    /* Best servers first: the first becomes the primary. */
    for (enum lease_fitness fitness = LEASE_FIT; fitness <= LEASE_UNFIT; fitness++) {
        uint32_t enough = fitness == LEASE_UNFIT ? service_least_members(service, ret_chunk->goal)
                          : fitness == LEASE_LEAVING ? ret_chunk->goal
                                                     : GFS_GOAL_MAX;
        for (uint32_t i = 0; i < chunk->location_count && ret_chunk->count < enough; i++) {
            struct chunk_location location = chunk_location(map, chunk, i);
            const struct registry_server *server =
                registry_get(service_registry(service), location.server);
            if (location.state == CHUNK_LOCATION_OK && server->up &&
                fitness_of(server) == fitness &&
                !is_listed(exclude, exclude_count, location.server)) {
                ret_chunk->replicas[ret_chunk->count++] = location.server;
            }
        }
    }
}

uint32_t service_margin_ms(const struct service *service)
{
    uint64_t lease_ms = service_options(service)->lease_ms;
    uint64_t margin_ms = service_options(service)->lease_margin_ms;
    return (uint32_t)(margin_ms < lease_ms / 2 ? margin_ms : lease_ms / 2);
}

bool service_awaits_replicas(const struct service *service, const struct lease_chunk *chunk,
                             uint32_t goal)
{
    return chunk->goal > 0 && chunk->count < goal && service_is_starting(service) &&
           !lease_is_live(service_leases(service), chunk->handle) &&
           service_awaits_reports(service);
}

static enum gfs_err init(struct service *service)
{
    const struct master_options *options = service_options(service);
    struct lease_options lease_options = {
        .lease_ms = (uint32_t)options->lease_ms,
        .min_replicas = (uint32_t)options->min_replicas,
        .waiters_max = (uint32_t)options->ops_max,
        .epoch = service_parts(service)->epoch,
        .version_offset = service_parts(service)->version_offset,
    };
    return lease_table_new(&lease_options, &module_leases(service)->table);
}

static void configure(struct service *service)
{
    lease_set_min_replicas(service_leases(service),
                           (uint32_t)service_options(service)->min_replicas);
}

static void tick(struct service *service)
{
    lease_tick(service_leases(service), loop_now_ms());
}

static void stop(struct service *service)
{
    if (service_leases(service) != NULL) {
        lease_table_close(service_leases(service));
        service_run_effects(service);
    }
}

static void release(struct service *service)
{
    lease_table_free(service_leases(service));
}

const struct master_module leases_module = {
    .state_bytes = sizeof(struct service_leases),
    .init = init,
    .configure = configure,
    .tick = tick,
    .end_tick = service_run_effects,
    .stop = stop,
    .release = release,
};
