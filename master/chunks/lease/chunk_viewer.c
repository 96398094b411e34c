#include "chunk_viewer.h"

#include "leases.h"
#include "master/chunks/placement/placement_module.h"
#include "master/cluster/servers/servers_module.h"

#include <string.h>

#define STREAM_MIN_BYTES (2U << 20) /* every replica caches smaller writes */

struct replica_list {
    uint32_t count;
    uint16_t slots[CHUNK_LOCATIONS_MAX];
    Gfs__ReplicaState states[CHUNK_LOCATIONS_MAX];
};

static void list_add(struct replica_list *list, uint16_t slot, Gfs__ReplicaState state)
{
    if (list->count < CHUNK_LOCATIONS_MAX) {
        list->slots[list->count] = slot;
        list->states[list->count++] = state;
    }
}

/* only_good: only up-to-date replicas on servers that are up. turn: where the list begins. */
static void list_replicas(const struct chunk_viewer *viewer, const struct chunk *chunk,
                          bool only_good, uint32_t turn, struct replica_list *ret_list)
{
    const struct chunkmap *map = viewer->map;
    const struct registry *registry = viewer->view.registry;
    for (uint32_t i = 0; i < chunk->location_count; i++) {
        struct chunk_location location =
            chunk_location(map, chunk, (i + turn) % chunk->location_count);
        Gfs__ReplicaState state = service_replica_state(registry, &location);
        if (!only_good || state == GFS__REPLICA_STATE__REPLICA_OK) {
            list_add(ret_list, location.server, state);
        }
    }
}

/* Lists good replicas on servers that are up, slow or failing servers last. If there are none,
 * lists replicas that may still yield some bytes, which the reader verifies anyway: corrupt ones,
 * else those on servers that are down. */
static void list_readable(struct service *service, const struct chunk *chunk, bool is_cached,
                          struct replica_list *ret_list)
{
    const struct chunkmap *map = ns_chunkmap(service_ns(service));
    uint32_t turn = (uint32_t)placement_random(service_random(service));
    turn = is_cached ? 0 : turn; /* leases go to the first location */
    uint32_t version;
    uint16_t primary = CHUNK_SERVER_MAX;
    enum chunk_location_state state;
    /* List the primary first: only it knows which writes all replicas have. */
    if (lease_holder(service_leases(service), chunk->handle, &version, &primary) &&
        registry_is_up(service_registry(service), primary) &&
        chunk_find_location(map, chunk, primary, &state) && state == CHUNK_LOCATION_OK) {
        list_add(ret_list, primary, GFS__REPLICA_STATE__REPLICA_OK);
    } else {
        primary = CHUNK_SERVER_MAX;
    }
    for (int pass = 0; pass < 4 && (pass < 2 || ret_list->count == 0); pass++) {
        for (uint32_t i = 0; i < chunk->location_count; i++) {
            struct chunk_location location =
                chunk_location(map, chunk, (i + turn % 64) % chunk->location_count);
            const struct registry_server *server =
                registry_get(service_registry(service), location.server);
            bool good = location.state == CHUNK_LOCATION_OK;
            bool well = !server->slow && !registry_is_failing(server);
            if (location.server == primary) {
                continue;
            }
            bool fits = pass == 0   ? server->up && good && well
                        : pass == 1 ? server->up && good && !well
                        : pass == 2 ? server->up && location.state == CHUNK_LOCATION_CORRUPT
                                    : !server->up && !server->forgotten && good;
            if (fits) {
                list_add(ret_list, location.server,
                         service_replica_state(service_registry(service), &location));
            }
        }
    }
}

static Gfs__Replica **make_replicas(const struct chunk_viewer *viewer, uint64_t handle,
                                    uint32_t version, const struct replica_list *list)
{
    struct op *op = viewer->op;
    Gfs__Replica **replicas = op_make_list(op, &gfs__replica__descriptor, list->count);
    if (replicas == NULL) {
        return NULL;
    }
    uint32_t over =
        op->service != NULL ? lease_version_over(service_leases(op->service), handle, version) : 0;
    for (uint32_t i = 0; i < list->count; i++) {
        const struct registry_server *server = registry_get(viewer->view.registry, list->slots[i]);
        replicas[i]->server = op_copy(op, server->uuid, GFS_UUID_BYTES);
        replicas[i]->addr = op_copy_text(op, server->addr);
        replicas[i]->host = op_copy_text(op, server->host);
        replicas[i]->rack = op_copy_text(op, server->rack);
        replicas[i]->state = list->states[i];
        const struct token_wanted wanted = {viewer->holder, server,  TOKEN_READ,
                                            handle,         version, over};
        uint8_t token[TOKEN_BYTES];
        if (token_fill_make(viewer->view.mint, &wanted, token).len > 0) {
            replicas[i]->token = op_copy(op, token, sizeof(token));
        }
    }
    return replicas;
}

/* A chunk with additional replicas has many readers, who should use them all. */
bool viewer_is_first_cached(const struct chunk_viewer *viewer, const struct chunk *chunk)
{
    return viewer->is_recent && !viewer->all_replicas && chunk->length_bytes >= STREAM_MIN_BYTES &&
           chunk->location_count > 1 && chunk->location_count <= chunk_copies(chunk);
}

size_t viewer_replicas(const struct chunk_viewer *viewer, const struct chunk *chunk,
                       Gfs__Replica ***ret_replicas)
{
    struct replica_list list = {.count = 0};
    if (!chunk_has_replicas(viewer->map, chunk)) {
        return 0;
    }
    if (viewer->is_follower) { /* it knows neither leases nor the health of servers */
        uint32_t turn = (uint32_t)placement_random(viewer->view.random_state) % 64;
        list_replicas(viewer, chunk, !viewer->all_replicas, turn, &list);
        if (list.count == 0) {
            list_replicas(viewer, chunk, false, turn, &list);
        }
    } else if (viewer->all_replicas) {
        list_replicas(viewer, chunk, false, 0, &list);
    } else {
        list_readable(viewer->op->service, chunk, viewer_is_first_cached(viewer, chunk), &list);
    }
    if (list.count == 0 ||
        (viewer->only_up && list.states[0] == GFS__REPLICA_STATE__REPLICA_MISSING)) {
        return 0;
    }
    *ret_replicas = make_replicas(viewer, chunk->handle, chunk->version, &list);
    return *ret_replicas != NULL ? list.count : 0;
}

/* With parts that have no replicas yet. */
static Gfs__Stripes *make_stripes(struct op *op, const struct layout *layout)
{
    uint32_t count = code_parts(layout->striping.code);
    Gfs__Stripes *stripes = op_alloc(op, 1, sizeof(*stripes));
    Gfs__Part **parts = op_make_list(op, &gfs__part__descriptor, count);
    if (stripes == NULL || parts == NULL) {
        return NULL;
    }
    striping_give(&layout->striping, stripes);
    for (uint32_t i = 0; i < count; i++) {
        parts[i]->handle = layout->first_part + i;
        parts[i]->version = LEASE_VERSION_FIRST;
    }
    stripes->parts = parts;
    stripes->n_parts = count;
    return stripes;
}

Gfs__Stripes *viewer_stripes(const struct chunk_viewer *viewer, const struct layout *layout)
{
    Gfs__Stripes *stripes = layout->first_part != 0 ? make_stripes(viewer->op, layout) : NULL;
    for (size_t i = 0; stripes != NULL && i < stripes->n_parts; i++) {
        Gfs__Part *part = stripes->parts[i];
        const struct chunk *chunk = chunkmap_find(viewer->map, part->handle);
        part->version = chunk->version;
        part->n_replicas = viewer_replicas(viewer, chunk, &part->replicas);
    }
    return stripes;
}

Gfs__Stripes *viewer_new_stripes(const struct chunk_viewer *viewer, const struct layout *layout,
                                 const uint16_t *slots)
{
    const struct striping *striping = &layout->striping;
    Gfs__Stripes *stripes = make_stripes(viewer->op, layout);
    for (uint32_t i = 0; stripes != NULL && i < stripes->n_parts; i++) {
        Gfs__Part *part = stripes->parts[i];
        struct replica_list list = {.count = 0};
        if (code_part_bytes(striping->code, striping->length_bytes, i) > 0) {
            list_add(&list, slots[i], GFS__REPLICA_STATE__REPLICA_OK);
            part->replicas = make_replicas(viewer, part->handle, part->version, &list);
            part->n_replicas = part->replicas != NULL;
        }
    }
    return stripes;
}
