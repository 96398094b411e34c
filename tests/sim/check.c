/* What is looked at after events: versions only rise, nothing live is deleted. See check.h. */
#include "check.h"

#include <assert.h>
#include <stdlib.h>
#include <string.h>

#include "chunkserver/chunkserver.h"
#include "chunkserver/store/store.h"
#include "master/chunks/repair/repair_impl.h"
#include "master/chunks/repair/repair_module.h"
#include "master/cluster/servers/servers_module.h"
#include "master/core/service/core.h"
#include "sim_coding.h"
#include "sim_disk.h"

#define CHECK_EVERY        8u  /* events of a server */
#define CHECK_MASTER_EVERY 64u /* events of the master */
#define CHECK_LIST         256u

static struct check the_check;

struct check_chunk *check_chunk_of(uint64_t handle)
{
    struct check_chunk *chunk;

    HASH_FIND(hh, sim->check->chunks, &handle, sizeof(handle), chunk);
    if (chunk)
        return chunk;
    chunk = calloc(1, sizeof(*chunk));
    assert(chunk);
    chunk->handle = handle;
    HASH_ADD(hh, sim->check->chunks, handle, sizeof(chunk->handle), chunk);
    return chunk;
}

void check_begin(void)
{
    memset(&the_check, 0, sizeof(the_check));
    sim->check = &the_check;
}

/* ---- servers --------------------------------------------------------------------------------- */

static bool is_damaged(uint32_t server)
{
    return sim_disk_damages(sim_server(server)->disk) > 0;
}

static uint32_t copies_of(const struct check_chunk *chunk, uint32_t version)
{
    uint32_t count = 0;

    for (uint32_t i = 0; i < sim->server_count; i++)
        count += chunk->there[i] && chunk->versions[i] >= version && !chunk->corrupt[i];
    return count;
}

/* Promise: nothing live is collected. */
static void check_deleted(struct check_chunk *chunk, uint32_t server)
{
    struct namespace *ns = sim_namespace_of(sim_master());
    const struct chunk *live = ns ? chunkmap_find(ns_chunkmap(ns), chunk->handle) : NULL;
    uint32_t version = chunk->versions[server];
    uint32_t old_goal = chunk->old_goal[server];

    chunk->there[server] = false;
    chunk->old_goal[server] = 0;
    chunk->deletable[server] = 0;
    if (!live || chunk_released(live) || version < live->version || is_damaged(server) ||
        chunk->corrupt[server] || chunk->unjoined[server] ||
        !chunk_has_replicas(ns_chunkmap(ns), live))
        return;
    if (live->version == 1 && live->length_bytes == 0 && version > 1 && chunk->empty[server])
        return; /* made by a first round that failed; the others may not have made theirs yet */
    /* A higher goal cannot call back a deletion that is under way. */
    uint32_t goal = old_goal != 0 && old_goal < live->copies ? old_goal : live->copies;
    if (copies_of(chunk, live->version) < goal)
        sim_fail("%s has deleted %016llx, a good replica at version %u of a chunk of goal %u",
                 sim_server(server)->name, (unsigned long long)chunk->handle, version,
                 live->copies);
}

/* Like a copy in the making, a rebuilt part may be given up until a round makes it count. */
static void note_rebuilt(struct check_chunk *chunk, const struct store_chunk *stored,
                         uint32_t server)
{
    bool is_good = !stored->corrupt && !stored->incoming;
    if (is_good && (!chunk->there[server] || chunk->incoming[server])) {
        struct namespace *ns = sim_namespace_of(sim_master());
        const struct chunk *live = ns ? chunkmap_find(ns_chunkmap(ns), chunk->handle) : NULL;
        chunk->unjoined[server] = chunk->was_good && live != NULL && chunk_is_part(live) &&
                                  stored->version == live->version;
    } else if (stored->version != chunk->versions[server]) {
        chunk->unjoined[server] = false;
    }
    chunk->was_good = chunk->was_good || is_good;
}

/* Promise: versions only rise, over restarts and power cuts. */
static void check_stored(const struct store_chunk *stored, uint32_t server)
{
    struct check_chunk *chunk = check_chunk_of(stored->handle);

    if (chunk->there[server] && stored->version < chunk->versions[server] &&
        chunk->versions[server] <= chunk->deletable[server]) {
        check_deleted(chunk, server); /* and made again, between two samples */
    }
    if (chunk->there[server] && stored->version < chunk->versions[server] && !is_damaged(server) &&
        !(stored->incoming && chunk->incoming[server]))
        sim_fail("%s had %016llx at version %u, and has it at %u", sim_server(server)->name,
                 (unsigned long long)stored->handle, chunk->versions[server], stored->version);
    note_rebuilt(chunk, stored, server);
    chunk->there[server] = true;
    chunk->incoming[server] = stored->incoming;
    chunk->versions[server] = stored->version;
    chunk->corrupt[server] = stored->corrupt || stored->incoming;
    chunk->empty[server] = stored->length_bytes == 0;
    chunk->looks[server] = (uint32_t)sim->check->looks;
}

static void check_store(struct store *store, uint32_t server)
{
    static struct store_chunk list[CHECK_LIST];
    struct check_chunk *chunk, *next;
    uint64_t from = 0;
    size_t count;

    sim->check->looks++;
    do {
        count = store_list(store, from, list, CHECK_LIST);
        for (size_t i = 0; i < count; i++) {
            check_stored(&list[i], server);
            from = list[i].handle + 1;
        }
    } while (count == CHECK_LIST);
    HASH_ITER (hh, sim->check->chunks, chunk, next)
        if (chunk->there[server] && chunk->looks[server] != (uint32_t)sim->check->looks)
            check_deleted(chunk, server);
}

bool check_all_stores(void)
{
    bool are_all_up = true;

    for (uint32_t i = 0; i < sim->server_count; i++) {
        struct chunkserver *cs = sim_chunkserver_of(sim_server(i));

        if (cs != NULL) {
            check_store(cs->store, i);
        }
        are_all_up = are_all_up && cs != NULL;
    }
    return are_all_up;
}

/* ---- the master ------------------------------------------------------------------------------ */

/* Promise: what a lease was used under is durable at the master: its next start knows it. */
static void check_master(struct namespace *ns)
{
    uint32_t life = sim_tenure_of(sim_master());
    const struct chunk *chunk;
    uint32_t at = 0;

    while ((chunk = chunkmap_walk(ns_chunkmap(ns), &at)) != NULL) {
        struct check_chunk *known = check_chunk_of(chunk->handle);

        if (chunk_released(chunk))
            continue;
        if (chunk->version < known->used_version)
            sim_fail("%016llx was led under version %u, and the master has %u",
                     (unsigned long long)chunk->handle, known->used_version, chunk->version);
        if (known->master_life == life && chunk->version < known->master_version)
            sim_fail("the master had %016llx at version %u, and has it at %u",
                     (unsigned long long)chunk->handle, known->master_version, chunk->version);
        known->master_version = chunk->version;
        known->master_life = life;
        check_parts_spread(sim_service_of(sim_master()), chunk, false);
    }
}

/* Promise: never more copies at once than allowed. */
static void check_copies(const struct service *service)
{
    const struct repair *repair = service_repair_core(service);
    static uint32_t from[REGISTRY_SERVERS_MAX], to[REGISTRY_SERVERS_MAX];

    memset(from, 0, service_registry(service)->count * sizeof(from[0]));
    memset(to, 0, service_registry(service)->count * sizeof(to[0]));
    for (uint32_t i = 0; i < repair->copy_count; i++) {
        const struct repair_copy *copy = &repair->copies[i];

        if (copy->state != REPAIR_COPYING)
            continue;
        if (++from[copy->source] > service_options(service)->repair_copies_server ||
            ++to[copy->target] > service_options(service)->repair_copies_server)
            sim_fail("more copies of one server are under way than allowed, %016llx the last",
                     (unsigned long long)copy->handle);
    }
}

static bool has_chunks(uint32_t server)
{
    for (const struct check_chunk *chunk = sim->check->chunks; chunk; chunk = chunk->hh.next)
        if (chunk->there[server])
            return true;
    return false;
}

/* Promise: a master that begins to serve takes no empty server in the place of one with chunks,
 * whatever it heard before. A disk is seldom lost just then, so it is asked what it would do. */
static void check_places_held(const struct registry *registry)
{
    static const uint8_t stranger[GFS_UUID_BYTES] = {1};

    for (uint32_t i = 0; i < sim->server_count; i++) {
        const struct sim_node *node = sim_server(i);
        const struct registry_server *server = registry_find(registry, node->server_id);
        const struct registry_claim claim = {.uuid = stranger, .addr = node->addr};

        if (server && !server->forgotten && !server->only_heard && has_chunks(i) &&
            !registry_holder(registry, &claim))
            sim_fail("an empty server would be taken in the place of %s, which has chunks",
                     node->name);
    }
}

void check_note_deletion(const uint8_t *server_id, uint64_t handle, uint32_t version)
{
    for (uint32_t i = 0; i < sim->server_count; i++) {
        if (memcmp(sim_server(i)->server_id, server_id, GFS_UUID_BYTES) == 0) {
            check_chunk_of(handle)->deletable[i] = version;
        }
    }
}

void check_after_event(void)
{
    const struct sim_node *node = sim->ran;
    struct chunkserver *cs;

    if (!node || !node->up || sim->rolled_back)
        return;
    cs = sim_chunkserver_of(node);
    if (cs) {
        check_leases(node->number);
        if (sim->events % CHECK_EVERY == 0)
            check_store(cs->store, node->number);
        return;
    }
    if (node->role != SIM_MASTER)
        return;
    if (sim_service_of(node) && service_is_outdated(sim_service_of(node))) {
        sim_fail("%s takes its metadata for outdated, and no disk went back in time", node->name);
    }
    check_group(node);
    check_clocks(node);
    if (sim_service_of(node) && sim->check->served[node->number] != sim_tenure_of(node)) {
        sim->check->served[node->number] = sim_tenure_of(node);
        check_places_held(service_registry(sim_service_of(node)));
    }
    if (node == sim_master())
        check_safety(node);
    if (node == sim_master() && sim_namespace_of(node) && sim->events % CHECK_MASTER_EVERY == 0) {
        check_master(sim_namespace_of(node));
        check_copies(sim_service_of(node));
        check_lost(sim_service_of(node));
        check_quotas(sim_namespace_of(node));
    }
}
