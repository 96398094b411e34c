/*
 * Promise: one usable lease holder a chunk. A holder that the master has cut out may not know it
 * yet; its lease is not usable, since a member of it has a higher version and refuses. And no
 * holder believes in its lease for longer than the master does, however their clocks run.
 */
#include <string.h>

#include "check.h"
#include "chunkserver/chunkserver.h"
#include "chunkserver/mutation/mutation_impl.h"
#include "chunkserver/store/store.h"
#include "master/chunks/lease/lease_impl.h"
#include "master/chunks/lease/lease_module.h"
#include "master/cluster/servers/servers_module.h"
#include "master/core/service/core.h"
#include "sim_disk.h"

#define REMOVED_TICKS                                                           \
    15u /* looks of the master, until the leases of what was removed have ended \
         */

static const struct mutation_chunk *held(const struct chunkserver *cs, uint64_t handle,
                                         const struct sim_node *node)
{
    const struct mutation_chunk *chunk = mutation_chunk_find(cs->mutations, handle);

    if (!chunk || !chunk->group || chunk->broken != GFS_OK ||
        sim_local_ms(node) >= chunk->lease_expires_ms)
        return NULL;
    return chunk;
}

/* Would the server take an order under this version? */
static bool obeys(uint32_t server, uint64_t handle, uint32_t version)
{
    const struct chunkserver *cs = sim_chunkserver_of(sim_server(server));
    const struct mutation_chunk *chunk = cs ? mutation_chunk_find(cs->mutations, handle) : NULL;
    struct store_chunk stored;

    if (!cs || (chunk && chunk->version > version))
        return false;
    if (store_chunk_get(cs->store, handle, &stored) == GFS_OK)
        return stored.version <= version;
    /* The first version comes to be with an order. To a server in the place of one that was lost
     * the order may go too; what it makes there is refused by the master at the commit. */
    return version == LEASE_VERSION_FIRST && sim_server(server)->disk->wipes == 0;
}

static bool is_usable(const struct mutation_chunk *chunk, uint32_t server)
{
    /* A fresh chunk whose primary's answer was lost goes to other servers; no client was told. */
    if (chunk->fresh && chunk->next_serial == mutation_serial_first(chunk->version))
        return false;
    if (!obeys(server, chunk->handle, chunk->version))
        return false;
    for (uint32_t i = 0; i < sim->server_count; i++)
        for (uint32_t j = 0; j < chunk->group->count; j++)
            if (strcmp(sim_server(i)->addr, chunk->group->addrs[j]) == 0 &&
                !obeys(i, chunk->handle, chunk->version))
                return false;
    return true;
}

static void check_others(const struct mutation_chunk *chunk, uint32_t server)
{
    if (chunk->chunk_size_bytes == GFS_CHUNK_SIZE_MAX_BYTES) {
        return; /* a part: nobody writes under its leases, and a rebuilt one has no old member */
    }
    for (uint32_t i = 0; i < sim->server_count; i++) {
        const struct sim_node *node = sim_server(i);
        const struct chunkserver *cs = sim_chunkserver_of(node);
        const struct mutation_chunk *other =
            i != server && cs ? held(cs, chunk->handle, node) : NULL;

        if (!other)
            continue;
        if (other->version == chunk->version || (is_usable(other, i) && is_usable(chunk, server)))
            sim_fail("%s and %s both lead %016llx, at versions %u and %u", node->name,
                     sim_server(server)->name, (unsigned long long)chunk->handle, other->version,
                     chunk->version);
    }
}

static uint64_t ends_us(const struct sim_node *node, uint64_t expires_ms)
{
    uint64_t now_ms = sim_local_ms(node);
    uint64_t left_us = expires_ms > now_ms ? (expires_ms - now_ms) * 1000 : 0;

    return sim->now_us + (uint64_t)((int64_t)left_us * 1000000 / (1000000 + node->drift_ppm));
}

static void check_master_view(const struct mutation_chunk *chunk, uint32_t server)
{
    struct service *service = sim_service_of(sim_master());
    const struct registry_server *slot;
    const struct lease *lease;
    uint64_t here_us, there_us;

    if (!service || !sim_master()->up)
        return;
    slot = registry_find(service_registry(service), sim_server(server)->server_id);
    lease = lease_find(service_leases(service), chunk->handle);
    if (!slot || !lease || lease->state != LEASE_GRANTED || lease->version != chunk->version)
        return;
    if (lease->members[0] != slot->slot)
        sim_fail("%s leads %016llx at version %u, which the master gave to another",
                 sim_server(server)->name, (unsigned long long)chunk->handle, chunk->version);
    here_us = ends_us(sim_server(server), chunk->lease_expires_ms);
    there_us = ends_us(sim_master(), lease->expires_ms);
    if (here_us > there_us)
        sim_fail("%s believes in its lease of %016llx for %llu us longer than the master",
                 sim_server(server)->name, (unsigned long long)chunk->handle,
                 (unsigned long long)(here_us - there_us));
}

/* A round could end it. */
static bool can_end(const struct service *service, const struct chunk *stored)
{
    struct lease_chunk state;
    uint32_t least = (uint32_t)service_options(service)->min_replicas;

    service_lease_chunk(service, stored, NULL, 0, &state);
    least = least < state.copies ? least : state.copies;
    return state.count >= least && state.count > 0 && !journal_full(service_journal(service));
}

/* A lease that the master knows of does not outlast the file's removal and last close by much. */
static void check_removed(const struct mutation_chunk *chunk, struct check_chunk *known)
{
    const struct service *service = sim_master()->up ? sim_service_of(sim_master()) : NULL;
    const struct namespace *ns = service ? service_ns(service) : NULL;
    const struct chunk *stored =
        ns ? chunkmap_find(ns_chunkmap(service_ns(service)), chunk->handle) : NULL;
    const struct inode *owner = stored ? ns_chunk_owner(ns, stored) : NULL;
    uint32_t version;
    uint16_t slot;

    if (owner && !ns_is_removed(ns, owner))
        known->live_version = chunk->version;
    /* Of a version that came later no client was told. */
    if (!owner || !ns_is_kept(ns, owner) || !ns_is_removed(ns, owner) ||
        chunk->version != known->live_version ||
        !lease_holder(service_leases(service), chunk->handle, &version, &slot) ||
        version != chunk->version || !can_end(service, stored)) {
        known->trash_tick = 0;
        return;
    }
    if (known->trash_tick == 0 || known->trash_tick > service_load(service).tick_count)
        known->trash_tick = service_load(service).tick_count + 1;
    if (service_load(service).tick_count > known->trash_tick + REMOVED_TICKS)
        sim_fail("%016llx is in the trash and can be written still",
                 (unsigned long long)chunk->handle);
}

void check_leases(uint32_t server)
{
    const struct sim_node *node = sim_server(server);
    const struct chunkserver *cs = sim_chunkserver_of(node);

    for (const struct mutation_chunk *chunk = cs->mutations->by_handle; chunk;
         chunk = chunk->hh.next) {
        struct check_chunk *known;

        if (!chunk->group || !held(cs, chunk->handle, node))
            continue;
        known = check_chunk_of(chunk->handle);
        check_removed(chunk, known);
        if (chunk->version == known->led[server] &&
            sim->events % 4 != 0) /* every change at once, else now and then */
            continue;
        known->led[server] = chunk->version;
        if (chunk->version > known->used_version)
            known->used_version = chunk->version;
        check_others(chunk, server);
        check_master_view(chunk, server);
    }
}
