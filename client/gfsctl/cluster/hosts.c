#include "hosts.h"

#include <stdlib.h>
#include <string.h>

static int by_name(const void *one, const void *other)
{
    return strcmp(((const struct gfs_fact *)one)->name, ((const struct gfs_fact *)other)->name);
}

enum gfs_err hosts_load(struct gfs *fs, struct hosts *ret_hosts)
{
    enum gfs_err err = gfs_server_hosts(fs, &ret_hosts->by_id, &ret_hosts->count);
    if (err == GFS_OK) {
        qsort(ret_hosts->by_id, ret_hosts->count, sizeof(*ret_hosts->by_id), by_name);
    }
    return err;
}

void hosts_release(struct hosts *hosts)
{
    gfs_free(hosts->by_id);
}

const char *hosts_of_server(const struct hosts *hosts, const char *id)
{
    const struct gfs_fact key = {.name = id};
    const struct gfs_fact *found =
        hosts->count > 0 ? bsearch(&key, hosts->by_id, hosts->count, sizeof(key), by_name) : NULL;
    return found != NULL ? found->value : "";
}

uint32_t hosts_of_replicas(const struct hosts *hosts, const struct gfs_replica *replicas,
                           uint32_t count)
{
    uint32_t distinct = 0;
    for (uint32_t i = 0; i < count; i++) {
        const char *host = hosts_of_server(hosts, replicas[i].server);
        bool is_new = replicas[i].state == GFS_REPLICA_OK;
        for (uint32_t j = 0; j < i && is_new; j++) {
            is_new = replicas[j].state != GFS_REPLICA_OK ||
                     strcmp(host, hosts_of_server(hosts, replicas[j].server)) != 0;
        }
        distinct += is_new;
    }
    return distinct;
}
