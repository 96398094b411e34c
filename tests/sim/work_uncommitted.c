/*
 * A scene (work_scene.c): one of the two servers of a new chunk dies or fills up, while its writer
 * has acknowledged bytes there that are not committed. Another server must take its place.
 */
#include <string.h>

#include "chunkserver/chunkserver.h"
#include "chunkserver/store/store.h"
#include "master/cluster/servers/servers.h"
#include "master/cluster/servers/servers_module.h"
#include "master/fs/inodes/namespace.h"
#include "sim_disk.h"
#include "work.h"

#define UNCOMMITTED_PATH      "/uncommitted"
#define UNCOMMITTED_BYTES     3000U
#define UNCOMMITTED_STEP_US   (500 * SIM_MS)
#define UNCOMMITTED_NOTICE_US (6 * SIM_S) /* a silent server counts as dead by then */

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

/* One of the servers, if exactly two have written to the chunk; otherwise NULL. */
static struct sim_node *draw_holder(void)
{
    const struct namespace *ns = sim_namespace_of(sim_master());
    struct inode *file;
    if (ns == NULL || ns_lookup(ns, UNCOMMITTED_PATH, strlen(UNCOMMITTED_PATH), &file) != GFS_OK ||
        ns_chunk_at(ns, file, 0) == NULL) {
        return NULL;
    }
    struct sim_node *holders[SIM_SERVERS_MAX];
    uint32_t count = 0;
    for (uint32_t i = 0; i < sim->server_count; i++) {
        const struct chunkserver *cs = sim_chunkserver_of(sim_server(i));
        struct store_chunk stored;
        if (cs != NULL &&
            store_chunk_get(cs->store, ns_chunk_at(ns, file, 0)->handle, &stored) == GFS_OK &&
            stored.length_bytes > 0) {
            holders[count++] = sim_server(i);
        }
    }
    return count == 2 ? holders[work_draw(2)] : NULL;
}

static void on_kill(void *arg)
{
    sim_crash(arg, false);
}

static void check_finishes(struct gfs_file *file, const char bytes[UNCOMMITTED_BYTES])
{
    enum gfs_err err = gfs_sync(file);
    if (err != GFS_OK) {
        sim_fail("%s has lost one of two servers, and its writer got %s", UNCOMMITTED_PATH,
                 gfs_err_name(err));
    }
    char found[UNCOMMITTED_BYTES];
    size_t len;
    if (gfs_pread(file, 0, found, sizeof(found), &len) == GFS_OK &&
        (len != sizeof(found) || memcmp(found, bytes, len) != 0)) {
        sim_fail("%s lacks bytes that were written before it lost a server", UNCOMMITTED_PATH);
    }
}

static void play(struct gfs_file *file)
{
    char bytes[UNCOMMITTED_BYTES];
    memset(bytes, 'u', sizeof(bytes));
    /* The second write makes the library send the first, and stays in its buffer. */
    if (gfs_pwrite(file, 1, bytes + 1, sizeof(bytes) - 1) != GFS_OK ||
        gfs_pwrite(file, 0, bytes, 1) != GFS_OK) {
        return;
    }
    sim_sleep_us(UNCOMMITTED_STEP_US);
    struct sim_node *node = draw_holder();
    if (node == NULL || count_writable() < 3) {
        return;
    }
    if (work_draw(2)) {
        sim_after(NULL, 0, "kill", on_kill, node);
    } else {
        node->disk->full_until_us = UINT64_MAX;
    }
    sim_sleep_us(1 + work_draw(UNCOMMITTED_NOTICE_US));
    check_finishes(file, bytes);
    node->disk->full_until_us = 0;
}

void work_uncommitted_play(struct gfs *fs)
{
    struct gfs_create_options create = work_create_options();
    struct gfs_file *file = NULL;
    create.goal = 2;
    if (gfs_open(fs, UNCOMMITTED_PATH, GFS_OPEN_READ | GFS_OPEN_WRITE | GFS_OPEN_CREATE, &create,
                 &file) == GFS_OK) {
        play(file);
    }
    gfs_abandon(file);
}
