/*
 * A scene (work_scene.c): a delayed grant of a chunk's old version takes effect while the new
 * version is being stored. The server has no session then, so nothing fences it. The grant of the
 * new version finds a lease, and must still load the chunk's appends: else a retried append is
 * stored twice. Then a delayed order to delete the old version arrives, and must change nothing.
 */
#include <string.h>

#include "chunkserver/chunkserver.h"
#include "chunkserver/mutation/mutation_impl.h"
#include "chunkserver/store/store.h"
#include "control.pb-c.h"
#include "master/chunks/lease/lease_impl.h"
#include "master/chunks/lease/lease_module.h"
#include "master/cluster/servers/servers_module.h"
#include "master/core/service/core.h"
#include "master/fs/inodes/namespace.h"
#include "work.h"

#define LATE_PATH     "/scene-log"
#define LATE_LOOK_US  50u /* no write to a disk is faster */
#define LATE_IDLE_US  (500 * SIM_MS)
#define LATE_IDLE_MAX 60u /* times that */

static struct {
    struct gfs_file *file;
    uint64_t handle;
    uint32_t version; /* under which the first record was appended */
    bool appending;
    enum gfs_err err;
} late;

static enum gfs_err append(void)
{
    uint64_t offset;

    return gfs_append(late.file, "record", 6, &offset);
}

static void append_main(void *arg)
{
    late.err = append();
    late.appending = false;
}

static bool handle_find(void)
{
    const struct namespace *ns = sim_namespace_of(sim_master());
    struct inode *inode;

    if (!ns || ns_lookup(ns, LATE_PATH, strlen(LATE_PATH), &inode) != GFS_OK) {
        return false;
    }
    late.handle = ns_chunk_at(ns, inode, 0)->handle;
    late.version = ns_chunk_at(ns, inode, 0)->version;
    return true;
}

static const struct mutation_chunk *session_of(uint32_t server)
{
    const struct chunkserver *cs = sim_chunkserver_of(sim_server(server));

    return cs ? mutation_chunk_find(cs->mutations, late.handle) : NULL;
}

static bool sessions_end(void)
{
    uint32_t server = 0;

    for (uint32_t waits = 0; server < sim->server_count && waits < LATE_IDLE_MAX;) {
        if (session_of(server)) {
            sim_sleep_us(LATE_IDLE_US);
            waits++;
        } else {
            server++;
        }
    }
    return server == sim->server_count;
}

static bool is_next_primary(uint32_t server)
{
    struct service *service = sim_service_of(sim_master());
    const struct lease *lease = service ? lease_find(service_leases(service), late.handle) : NULL;
    const struct registry_server *known =
        lease ? registry_find(service_registry(service), sim_server(server)->server_id) : NULL;

    return known && lease->version > late.version && lease->members[0] == known->slot;
}

/* What the end of the delayed grant does, if the server is storing the next version just now. */
static void grant_late(uint32_t server)
{
    struct chunkserver *cs = sim_chunkserver_of(sim_server(server));
    struct store_chunk stored;
    struct store_stat stat;

    if (!cs || session_of(server) || !is_next_primary(server) ||
        store_chunk_get(cs->store, late.handle, &stored) != GFS_OK) {
        return;
    }
    store_stat(cs->store, &stat);
    if (stat.submitted == stat.completed || stored.version != late.version) {
        return;
    }
    const struct mutation_have have = {true, stored.version, stored.length_bytes, stored.serial};
    const struct mutation_lease lease = {.handle = late.handle,
                                         .version = late.version,
                                         .chunk_size_bytes = GFS_CHUNK_SIZE_MAX_BYTES,
                                         .expires_ms = UINT64_MAX};
    enum gfs_err err =
        mutation_grant(cs->mutations, &lease, &have, NULL, sim_local_ms(sim_server(server)));

    sim_trace("%s gets a late grant: %s", sim_server(server)->name, gfs_err_name(err));
}

static void check_primary(void)
{
    for (uint32_t server = 0; server < sim->server_count; server++) {
        const struct mutation_chunk *session = session_of(server);

        if (session && session->group && session->version > late.version &&
            (!session->window || window_count(session->window) < 2)) {
            sim_fail("%s leads %016llx, and would not recognize a retry of its first append",
                     sim_server(server)->name, (unsigned long long)late.handle);
        }
    }
}

static void on_deleted(void *arg, const struct rpc_answer *answer)
{
    const struct sim_node *node = arg;
    const struct chunkserver *cs = sim_chunkserver_of(node);
    struct store_chunk stored;

    if (answer->err == GFS_OK && cs != NULL &&
        (!session_of(node->number) || store_chunk_get(cs->store, late.handle, &stored) != GFS_OK)) {
        sim_fail("%s gave up %016llx for an order to delete an older version", node->name,
                 (unsigned long long)late.handle);
    }
}

static void delete_late(void *arg)
{
    struct service *service = sim_service_of(sim_master());
    Gfs__DeleteChunksRequest msg = GFS__DELETE_CHUNKS_REQUEST__INIT;

    msg.n_handles = msg.n_versions = 1;
    msg.handles = &late.handle;
    msg.versions = &late.version;
    for (uint32_t server = 0; server < sim->server_count; server++) {
        if (!session_of(server) || !is_next_primary(server)) {
            continue;
        }
        struct sim_node *node = sim_server(server);
        const struct registry_server *known =
            registry_find(service_registry(service), node->server_id);
        const struct rpc_call_args args = {.type = GFS_MSG_DELETE_CHUNKS,
                                           .msg = &msg.base,
                                           .done = on_deleted,
                                           .arg = node};
        if (known->link != NULL) {
            rpc_call(known->link, &args);
        }
    }
}

void work_late_grant_play(struct gfs *fs)
{
    struct gfs_create_options create = work_create_options();

    if (gfs_open(fs, LATE_PATH, GFS_OPEN_WRITE | GFS_OPEN_CREATE, &create, &late.file) == GFS_OK &&
        append() == GFS_OK && handle_find() && sessions_end()) {
        late.appending = true;
        sim_spawn(sim_client(0), "append", append_main, NULL);
        while (late.appending) {
            for (uint32_t server = 0; server < sim->server_count; server++) {
                grant_late(server);
            }
            sim_sleep_us(LATE_LOOK_US);
        }
        if (late.err == GFS_OK) {
            check_primary();
            sim_after(sim_master(), 0, "late deletion", delete_late, NULL);
            sim_sleep_us(LATE_IDLE_US);
        }
    }
    gfs_abandon(late.file);
}
