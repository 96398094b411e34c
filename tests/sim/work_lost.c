/*
 * An operator, who says of a server whose disk was lost that it will not come back. Until then the
 * empty one in its place must not be taken: it could as well be a disk that is not mounted. See
 * work.h.
 */
#include <assert.h>
#include <string.h>

#include "check.h"
#include "common/base/base.h"
#include "master/cluster/servers/servers.h"
#include "master/cluster/servers/servers_module.h"
#include "master/core/service/core.h"
#include "sim_int.h"
#include "work.h"

#define LOST_MAX      4u
#define LOST_FIRST_US (6 * SIM_S) /* at most, until somebody looks after it */
#define LOST_LOOK_US  (500 * SIM_MS)

struct lost {
    uint8_t id[GFS_UUID_BYTES];
    bool had_chunks;  /* and the master knew it */
    uint32_t telling; /* the life of the client that tells the master, and 1; 0: nobody does */
};

static struct {
    struct lost servers[LOST_MAX];
    uint32_t count;
} all;

static const struct registry_server *known(const struct lost *lost, const struct service *service)
{
    const struct registry_server *server =
        service ? registry_find(service_registry(service), lost->id) : NULL;

    return server && !server->forgotten ? server : NULL;
}

static void tell_main(void *arg)
{
    struct lost *lost = arg;
    struct gfs_options options = {.timeout_ms = WORK_TIMEOUT_MS};
    struct gfs *fs;
    char id[37];

    uuid_format(lost->id, id);
    if (gfs_connect(sim_masters(), &options, &fs) == GFS_OK) {
        /* Whatever comes of it is seen with the next look. */
        enum gfs_err err = gfs_forget(fs, id, true, NULL);

        sim_trace("forget %s: %s", id, gfs_err_name(err));
        gfs_disconnect(fs);
    }
    lost->telling = 0;
}

static void on_look(void *arg)
{
    struct lost *lost = arg;
    struct sim_node *client = sim_client(0);

    if (client->up && lost->telling != client->incarnation + 1 &&
        known(lost, sim_service_of(sim_master()))) {
        lost->telling = client->incarnation + 1;
        sim_spawn(client, "operator", tell_main, lost);
    }
    sim_after(NULL, LOST_LOOK_US, "look after lost servers", on_look, lost);
}

void work_lost_begin(void)
{
    memset(&all, 0, sizeof(all));
}

void work_lost(const uint8_t id[GFS_UUID_BYTES])
{
    struct lost *lost = &all.servers[all.count++];
    const struct registry_server *server;

    assert(all.count <= LOST_MAX);
    memcpy(lost->id, id, GFS_UUID_BYTES);
    server = known(lost, sim_service_of(sim_master()));
    lost->had_chunks = server && server->load.chunk_count > 0;
    sim_after(NULL, work_draw(LOST_FIRST_US), "look after lost servers", on_look, lost);
}

void check_lost(const struct service *service)
{
    for (uint32_t i = 0; i < all.count; i++) {
        const struct registry_server *lost = known(&all.servers[i], service);

        /* Forgotten at the operator's word: its place may be taken, also if that leader dies before
         * the word is durable. */
        if (!lost && service && registry_find(service_registry(service), all.servers[i].id))
            all.servers[i].had_chunks = false;
        /* What is drained has nothing that anybody waits for; a master that has started since has
         * to count again before it knows. */
        if (lost && lost->duty == REGISTRY_DRAINING && lost->drain.drained)
            all.servers[i].had_chunks = false;
        for (size_t j = 0;
             lost && all.servers[i].had_chunks && j < service_registry(service)->count; j++) {
            const struct registry_server *other = service_registry(service)->servers[j];

            if (other != lost && other->up && strcmp(other->addr, lost->addr) == 0)
                sim_fail("an empty server is taken at %s, where another one has chunks",
                         lost->addr);
        }
    }
}
