/*
 * An operator, who drains servers, takes them back, and says that they will be away. What is
 * promised of it: a duty that was answered stays until it is taken back, over every restart of the
 * master; and when a server is told to be drained, no chunk would miss its replica. See work.h.
 */
#include <string.h>

#include "master/cluster/servers/servers.h"
#include "master/cluster/servers/servers_module.h"
#include "master/core/service/core.h"
#include "work.h"

#define DUTY_PAUSE_US   (3 * SIM_S)
#define DUTY_LOOKS_MAX  12u
#define DUTY_MAINTAIN_S 40u
#define DUTY_OVER_US    (40 * SIM_S)

/* The one that `fits`; false: not now. Where a server was lost for good, another one has its
 * address: what was answered holds for the id. */
static bool find_server(struct worker *worker, const char *name,
                        bool (*fits)(const struct gfs_server_info *server, const char *name),
                        struct gfs_server_info *ret_server)
{
    struct gfs_server_info *servers;
    size_t count;
    enum gfs_err err = gfs_servers(worker->fs, &servers, &count);
    bool found = false;

    work_judge(worker, err, "servers", name);
    if (err != GFS_OK)
        return false;
    for (size_t i = 0; i < count && !found; i++) {
        found = fits(&servers[i], name);
        if (found)
            *ret_server = servers[i];
    }
    gfs_free(servers);
    return found;
}

static bool is_up_at(const struct gfs_server_info *server, const char *addr)
{
    return server->up && strcmp(server->addr, addr) == 0;
}

static bool has_id(const struct gfs_server_info *server, const char *id)
{
    return strcmp(server->id, id) == 0;
}

/* Of the good replicas of the chunk; *ret_there: one is on that server. */
static uint32_t count_elsewhere(const struct service *service, const struct chunk *chunk,
                                uint16_t slot, bool *ret_there)
{
    const struct chunkmap *map = ns_chunkmap(service_ns(service));
    uint32_t count = 0;

    *ret_there = false;
    for (uint32_t i = 0; i < chunk->location_count; i++) {
        struct chunk_location location = chunk_location(map, chunk, i);

        if (location.state != CHUNK_LOCATION_OK)
            continue;
        count += location.server != slot;
        *ret_there = *ret_there || location.server == slot;
    }
    return count;
}

static const struct registry_server *find_known(const struct service *service, const char *id)
{
    uint8_t uuid[GFS_UUID_BYTES];

    return uuid_parse(id, uuid) ? registry_find(service_registry(service), uuid) : NULL;
}

/* A chunk that would miss its replica there, 0: none, or it is not drained any more. */
static uint64_t find_missed(const struct gfs_server_info *drained)
{
    struct service *service = sim_service_of(sim_master());
    const struct registry_server *server = service ? find_known(service, drained->id) : NULL;
    const struct chunk *chunk;
    uint32_t at = 0, others = sim->server_count - 1;

    if (!server || !server->drain.drained)
        return 0;
    while ((chunk = chunkmap_walk(ns_chunkmap(service_ns(service)), &at)) != NULL) {
        uint32_t wanted = chunk->copies < others ? chunk->copies : others;
        bool there;

        if (!chunk_released(chunk) && chunk->length_bytes > 0 &&
            count_elsewhere(service, chunk, server->slot, &there) < wanted && there)
            return chunk->handle;
    }
    return 0;
}

static bool has_corrupt(const struct service *service, const struct chunk *chunk)
{
    for (uint32_t i = 0; i < chunk->location_count; i++)
        if (chunk_location(ns_chunkmap(service_ns(service)), chunk, i).state ==
            CHUNK_LOCATION_CORRUPT)
            return true;
    return false;
}

/* Whether a part can be decoded without this server. */
static bool has_siblings(const struct service *service, const struct chunk *chunk, uint16_t slot)
{
    const struct chunkmap *map = ns_chunkmap(service_ns(service));
    const struct stripe_set *set = chunk_is_part(chunk) ? chunk_stripe_set(map, chunk) : NULL;
    uint32_t count = 0;

    for (uint32_t i = 0; set != NULL && i < code_parts(set->code); i++) {
        const struct chunk *part = stripe_set_part(map, set, i);
        bool there = false;

        count += part->length_bytes == 0 || count_elsewhere(service, part, slot, &there) > 0 ||
                 has_corrupt(service, part);
    }
    return set != NULL && count >= set->code.data;
}

/* Promise: nobody is sent into maintenance with the last replica of a chunk, unless by force. What
 * others lose while the answer is on its way is nobody's fault: they are counted, up or not, and so
 * is a replica that may have been found damaged since. */
static void check_maintained(const struct gfs_server_info *server)
{
    struct service *service = sim_service_of(sim_master());
    const struct registry_server *away = service ? find_known(service, server->id) : NULL;
    const struct chunk *chunk;
    uint32_t at = 0;

    if (!away || service_is_somebody_unheard(service))
        return;
    while ((chunk = chunkmap_walk(ns_chunkmap(service_ns(service)), &at)) != NULL) {
        bool there;

        if (!chunk_released(chunk) && chunk->length_bytes > 0 &&
            count_elsewhere(service, chunk, away->slot, &there) == 0 && there &&
            !has_corrupt(service, chunk) && !has_siblings(service, chunk, away->slot))
            sim_fail("%s is in maintenance with the last replica of %016llx", server->addr,
                     (unsigned long long)chunk->handle);
    }
}

/* What is committed, or made good, after the count is in the next. */
static void check_drained(const struct gfs_server_info *drained)
{
    if (find_missed(drained) == 0)
        return;
    sim_sleep_us(SIM_S);
    uint64_t handle = find_missed(drained);
    if (handle != 0)
        sim_fail("%s is drained, and %016llx would miss its replica", drained->addr,
                 (unsigned long long)handle);
}

static void must_have(const struct gfs_server_info *server, enum gfs_server_duty duty)
{
    if (server->duty != duty)
        sim_fail("%s has duty %d, and %d was answered", server->addr, server->duty, duty);
}

/* Until it succeeds: at the end every server is in service. */
static void take_back(struct worker *worker, const char *id,
                      enum gfs_err (*step)(struct gfs *fs, const char *server,
                                           struct gfs_server_ref *ret_server))
{
    struct gfs_server_info server;
    enum gfs_err err;

    for (;;) {
        err = step(worker->fs, id, NULL);
        /* It was restarted before the master wrote down that it knows it. */
        if (err == GFS_OK || err == GFS_ERR_NO_SUCH_SERVER)
            break;
        work_judge(worker, err, "take back", id);
        sim_sleep_us(DUTY_PAUSE_US / 4);
    }
    if (find_server(worker, id, has_id, &server))
        must_have(&server, GFS_SERVER_IN_SERVICE);
}

static void drain_one(struct worker *worker, const char *id)
{
    struct gfs_server_info server;
    enum gfs_err err = gfs_drain_force(worker->fs, id, NULL);

    /* Only runs with coding set the policy `racks`, which may need the server. */
    if (err != GFS_ERR_NO_SUCH_SERVER && !(err == GFS_ERR_CANNOT_MEET && sim->options.coding))
        work_judge(worker, err, "drain", id);
    for (uint32_t i = 0; err == GFS_OK && i < DUTY_LOOKS_MAX; i++) {
        sim_sleep_us(work_draw(DUTY_PAUSE_US));
        if (!find_server(worker, id, has_id, &server))
            continue;
        must_have(&server, GFS_SERVER_DRAINING);
        if (server.drain.drained) {
            sim_trace("%s is drained", server.addr);
            check_drained(&server);
        }
    }
    take_back(worker, id, gfs_undrain);
}

/* A short one ends by itself; later where a wall clock is set back, and the master restarted. */
static void maintain_shortly(struct worker *worker, const char *id)
{
    struct gfs_server_info server = {.duty = GFS_SERVER_MAINTENANCE};
    uint64_t end_us = sim->now_us + DUTY_OVER_US;

    if (gfs_maintenance(worker->fs, id, 1 + work_draw(2000), true, NULL) != GFS_OK)
        return;
    while (server.duty == GFS_SERVER_MAINTENANCE && sim->now_us < end_us) {
        sim_sleep_us(DUTY_PAUSE_US / 2);
        if (!find_server(worker, id, has_id, &server))
            return;
    }
    must_have(&server, GFS_SERVER_IN_SERVICE);
}

static void maintain_one(struct worker *worker, const char *id)
{
    struct gfs_server_info server;
    bool force = work_draw(4) == 0;
    enum gfs_err err = gfs_maintenance(worker->fs, id, DUTY_MAINTAIN_S * 1000, force, NULL);
    uint64_t began_us = sim->now_us;

    if (err != GFS_ERR_NO_SUCH_SERVER && err != GFS_ERR_UNSAFE)
        work_judge(worker, err, "maintenance", id);
    if (err == GFS_OK) {
        sim_sleep_us(work_draw(DUTY_PAUSE_US));
        /* Clocks that are set back or forth may end it sooner after a restart. */
        if (find_server(worker, id, has_id, &server)) {
            if (server.duty == GFS_SERVER_DRAINING)
                sim_fail("%s is drained, and nobody asked for it", server.addr);
            if (!force && server.duty == GFS_SERVER_MAINTENANCE)
                check_maintained(&server);
        }
        sim_trace("%s: maintenance for %llu ms", id,
                  (unsigned long long)((sim->now_us - began_us) / SIM_MS));
    }
    take_back(worker, id, gfs_end_maintenance);
}

/* What a life before left. */
static void take_all_back(struct worker *worker)
{
    struct gfs_server_info *servers;
    size_t count;

    while (gfs_servers(worker->fs, &servers, &count) != GFS_OK)
        sim_sleep_us(DUTY_PAUSE_US);
    for (size_t at = 0; at < count; at++) {
        if (servers[at].duty == GFS_SERVER_DRAINING)
            take_back(worker, servers[at].id, gfs_undrain);
        else if (servers[at].duty == GFS_SERVER_MAINTENANCE)
            take_back(worker, servers[at].id, gfs_end_maintenance);
    }
    gfs_free(servers);
}

void work_duty_run(struct worker *worker)
{
    if (worker->lives > 1)
        take_all_back(worker);
    for (; worker->left > 0; worker->left--) {
        const char *addr = sim_server((uint32_t)work_draw(sim->server_count))->addr;
        struct gfs_server_info server;

        if (!find_server(worker, addr, is_up_at, &server))
            sim_trace("%s is not up", addr);
        else if (work_draw(3) > 0)
            drain_one(worker, server.id);
        else if (work_draw(4) > 0)
            maintain_one(worker, server.id);
        else
            maintain_shortly(worker, server.id);
        sim_sleep_us(work_draw(DUTY_PAUSE_US));
    }
}
