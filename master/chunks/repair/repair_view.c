/* Summarizes the servers once, so that judging a chunk does not take a pass over all of them. */
#include "repair_impl.h"

uint64_t repair_free_bytes(const struct registry_server *server)
{
    const struct registry_load *load = &server->load;
    if (load->capacity_bytes == 0) {
        return UINT64_MAX / REGISTRY_SERVERS_MAX; /* not known */
    }
    return load->capacity_bytes > load->used_bytes ? load->capacity_bytes - load->used_bytes : 0;
}

bool repair_has_room(const struct registry_server *server, const struct chunk *chunk)
{
    return chunk->length_bytes < repair_free_bytes(server);
}

bool repair_is_awaited(const struct repair_view *view, const struct registry_server *server)
{
    if (server->duty == REGISTRY_MAINTENANCE && view->now_ms < server->maintenance_until_ms) {
        return true;
    }
    /* A server that is up here has a hanging disk, and is not waited for. */
    return !server->up && view->now_ms < server->down_since_ms + view->limits.grace_ms;
}

static void sample_emptiest(struct repair_sample *sample, const struct registry *registry,
                            const struct registry_server *server)
{
    uint64_t bytes = repair_free_bytes(server);
    uint32_t at = sample->count;
    sample->count += sample->count < REPAIR_SAMPLE_MAX;
    for (; at > 0 && repair_free_bytes(registry->servers[sample->slots[at - 1]]) < bytes; at--) {
        if (at < REPAIR_SAMPLE_MAX) {
            sample->slots[at] = sample->slots[at - 1];
        }
    }
    if (at < REPAIR_SAMPLE_MAX) {
        sample->slots[at] = server->slot;
    }
}

/* Keeps the emptiest server of each rack, or of each machine, until the sample is full. */
static void sample_domain(struct repair_sample *sample, const struct registry *registry,
                          const struct registry_server *server, bool by_rack)
{
    if (sample->count == REPAIR_SAMPLE_MAX) {
        return;
    }
    for (uint32_t i = 0; i < sample->count; i++) {
        const struct registry_server *other = registry->servers[sample->slots[i]];
        if (by_rack ? other->rack_id == server->rack_id : other->machine_id == server->machine_id) {
            sample->slots[i] =
                repair_free_bytes(server) > repair_free_bytes(other) ? server->slot : other->slot;
            return;
        }
    }
    sample->slots[sample->count++] = server->slot;
}

static void pool_add(struct repair_pool *pool, const struct registry *registry,
                     const struct registry_server *server)
{
    pool->in_service++;
    if (server->load.read_only) {
        return;
    }
    pool->writable++;
    pool->free_bytes += repair_free_bytes(server);
    sample_emptiest(&pool->emptiest, registry, server);
    if (!server->slow) {
        sample_domain(&pool->racks, registry, server, true);
        sample_domain(&pool->machines, registry, server, false);
    }
}

static uint32_t pool_index(const struct repair_view *view, uint64_t label)
{
    uint32_t i = 0;
    while (i < view->pool_count && view->pools[i].label != label) {
        i++;
    }
    return i;
}

const struct repair_pool *repair_pool_of(const struct repair_view *view, uint64_t label)
{
    static const struct repair_pool EMPTY;
    uint32_t i = pool_index(view, label);
    return i < view->pool_count ? &view->pools[i] : &EMPTY;
}

static void add_server(struct repair_view *view, const struct registry_server *server)
{
    pool_add(&view->pools[0], view->registry, server);
    for (uint32_t i = 0; i < server->label_count; i++) {
        uint32_t at = pool_index(view, server->labels[i]);
        if (at == REPAIR_POOLS_MAX) {
            continue;
        }
        if (at == view->pool_count) {
            view->pools[view->pool_count++] = (struct repair_pool){.label = server->labels[i]};
        }
        pool_add(&view->pools[at], view->registry, server);
    }
}

void repair_view_assume_down(struct repair_view *view, const bool *down)
{
    view->assumed_down = down;
    view->pools[0] = (struct repair_pool){.label = 0};
    view->pools[1] = (struct repair_pool){.label = LABEL_ENCRYPTED};
    view->pool_count = 2;
    view->has_old_servers = false;
    for (size_t i = 0; i < view->registry->count; i++) {
        const struct registry_server *server = view->registry->servers[i];
        /* Among many servers, one has often just registered, and has sent no rate yet. */
        bool is_new = !server->load.counts && view->registry->count > TOPOLOGY_SMALL_SERVERS;
        view->has_old_servers |=
            repair_is_up(view, server) && server->load.repair_rate == 0 && !is_new;
        if (repair_is_up(view, server) && server->duty == REGISTRY_IN_SERVICE &&
            !registry_is_failing(server)) {
            add_server(view, server);
        }
    }
}

void repair_view_init(struct repair_view *ret_view, const struct chunkmap *map,
                      const struct registry *registry, const struct repair_limits *limits,
                      uint64_t now_ms)
{
    *ret_view = (struct repair_view){
        .map = map,
        .registry = registry,
        .limits = *limits,
        .now_ms = now_ms,
    };
    repair_view_assume_down(ret_view, NULL);
}

struct spread_policy repair_policy_of(const struct repair_view *view, const struct chunk *chunk)
{
    struct spread_policy policy = {0};
    if (view->label_of != NULL) {
        policy = view->label_of(view->label_arg, chunk);
    }
    policy.label = chunk->encrypted ? LABEL_ENCRYPTED : policy.label;
    return policy;
}

struct topology_search repair_search(const struct repair_view *view, const struct chunk *chunk,
                                     const struct repair_health *health,
                                     struct spread_policy policy)
{
    struct topology_search search = {.topology = view->topology,
                                     .registry = view->registry,
                                     .others = &health->staying,
                                     .policy = policy};
    if (chunk_is_part(chunk)) {
        search.others = &health->parts.servers;
        search.code = health->parts.code;
    }
    topology_search_begin(&search, index_mix(chunk->handle) + view->now_ms);
    return search;
}
