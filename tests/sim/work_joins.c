/*
 * A scene (work_scene.c): a chunk with two replicas is being written, and may have no committed
 * bytes yet. One of its servers dies, or one or both fill up. Other servers must take their place,
 * unless neither disk has space for a new version.
 */
#include <string.h>

#include "chunkserver/chunkserver.h"
#include "chunkserver/store/store.h"
#include "master/cluster/servers/servers.h"
#include "master/cluster/servers/servers_module.h"
#include "master/fs/inodes/namespace.h"
#include "sim_disk.h"
#include "work.h"

#define JOINS_PATH       "/joins"
#define JOINS_BYTES      3000U
#define JOINS_FREE_BYTES (900U << 10) /* below free_min */
#define JOINS_STEP_US    (500 * SIM_MS)
#define JOINS_NOTICE_US  (6 * SIM_S) /* a silent server counts as dead by then */

static uint32_t count_writable(void)
{
    const struct service *service = sim_service_of(sim_master());
    uint32_t count = 0;
    for (size_t i = 0; service != NULL && i < service_registry(service)->count; i++) {
        const struct registry_server *server = service_registry(service)->servers[i];
        count += server->up && !server->load.read_only && server->duty == REGISTRY_IN_SERVICE;
    }
    return count;
}

/* Returns how many servers have written to the chunk. */
static uint32_t find_holders(struct sim_node *ret_holders[SIM_SERVERS_MAX])
{
    const struct namespace *ns = sim_namespace_of(sim_master());
    struct inode *file;
    if (ns == NULL || ns_lookup(ns, JOINS_PATH, strlen(JOINS_PATH), &file) != GFS_OK ||
        ns_chunk_at(ns, file, 0) == NULL) {
        return 0;
    }
    uint32_t count = 0;
    for (uint32_t i = 0; i < sim->server_count; i++) {
        const struct chunkserver *cs = sim_chunkserver_of(sim_server(i));
        struct store_chunk stored;
        if (cs != NULL &&
            store_chunk_get(cs->store, ns_chunk_at(ns, file, 0)->handle, &stored) == GFS_OK &&
            stored.length_bytes > 0) {
            ret_holders[count++] = sim_server(i);
        }
    }
    return count;
}

static void on_kill(void *arg)
{
    sim_crash(arg, false);
}

/* True: there is not even space for a new version. */
static bool fill_disk(struct sim_disk *disk)
{
    bool is_completely = work_draw(2);
    if (is_completely) {
        disk->full_until_us = UINT64_MAX;
    } else {
        disk->capacity_bytes = disk->used_bytes + JOINS_FREE_BYTES;
    }
    return is_completely;
}

static void check_sync(struct gfs_file *file, const char bytes[JOINS_BYTES], enum gfs_err expected)
{
    enum gfs_err err = gfs_sync(file);
    if (err != expected) {
        sim_fail("the writer of %s got %s instead of %s", JOINS_PATH, gfs_err_name(err),
                 gfs_err_name(expected));
    }
    char found[JOINS_BYTES];
    size_t len;
    if (err == GFS_OK && gfs_pread(file, 0, found, sizeof(found), &len) == GFS_OK &&
        (len != sizeof(found) || memcmp(found, bytes, len) != 0)) {
        sim_fail("%s lacks bytes that were written before it lost a server", JOINS_PATH);
    }
}

static void play(struct gfs_file *file)
{
    char bytes[JOINS_BYTES];
    memset(bytes, 'u', sizeof(bytes));
    bool commits = work_draw(2);
    /* The second write makes the library send the first, and stays in its buffer. */
    if (gfs_pwrite(file, 1, bytes + 1, sizeof(bytes) - 1) != GFS_OK ||
        (commits && gfs_sync(file) != GFS_OK) || gfs_pwrite(file, 0, bytes, 1) != GFS_OK) {
        return;
    }
    sim_sleep_us(JOINS_STEP_US);
    struct sim_node *holders[SIM_SERVERS_MAX];
    uint32_t writable = count_writable();
    if (find_holders(holders) != 2 || writable < 3) {
        return;
    }
    uint64_t first = work_draw(2);
    bool is_stuck = false;
    if (!commits && work_draw(2)) { /* otherwise repair would decide when the writer goes on */
        sim_after(NULL, 0, "kill", on_kill, holders[first]);
    } else {
        is_stuck = fill_disk(holders[first]->disk);
        is_stuck &= writable > 3 && work_draw(2) && fill_disk(holders[1 - first]->disk);
    }
    sim_sleep_us(1 + work_draw(JOINS_NOTICE_US));
    check_sync(file, bytes, is_stuck ? GFS_ERR_NO_SPACE : GFS_OK);
}

void work_joins_play(struct gfs *fs)
{
    struct gfs_create_options create = work_create_options();
    struct gfs_file *file = NULL;
    create.goal = 2;
    if (gfs_open(fs, JOINS_PATH, GFS_OPEN_READ | GFS_OPEN_WRITE | GFS_OPEN_CREATE, &create,
                 &file) == GFS_OK) {
        play(file);
    }
    gfs_abandon(file);
}
