#include "forecast.h"

#include <assert.h>
#include <math.h>
#include <stdlib.h>

#include "space.h"
#include "spread.h"

#define SIMULATED_MAX 192U /* servers times replicas, which take a few milliseconds */
#define SLICES        24U  /* steps in which a disk is filled */
#define BOUND_ROUNDS  64U
#define NOTABLE_SHARE 10U

struct disk {
    const struct registry_server *server;
    struct disk *owner; /* the first one on its file system, which has the fields below */
    uint32_t sharers;
    uint64_t first_bytes, left_bytes;
    /* How far the square root of its free space has fallen. Placement gives each server a share
     * in proportion to that root, so it keeps this equal as far as the spread allows. */
    double progress;
};

static size_t list_disks(const struct registry *registry, struct disk *ret_disks)
{
    size_t up = 0, count = 0;
    const struct registry_server **servers = space_list_servers(registry, NULL, &up);
    for (size_t i = 0; i < up; i++) {
        if (!space_is_writable(servers[i])) {
            continue;
        }
        struct disk *disk = &ret_disks[count++];
        bool shares = count > 1 && space_is_shared(disk[-1].server, servers[i]);
        *disk = (struct disk){.server = servers[i], .owner = shares ? disk[-1].owner : disk};
        struct disk *owner = disk->owner;
        owner->sharers++;
        owner->first_bytes = max_u64(owner->first_bytes, space_writable_bytes(servers[i]));
        owner->left_bytes = owner->first_bytes;
    }
    free((void *)servers);
    return count;
}

/* As placement would. NULL: all other disks are full. */
static struct disk *choose(struct disk *disks, size_t count, const struct spread *chosen)
{
    struct disk *best = NULL;
    uint32_t least_cost = UINT32_MAX;
    for (struct disk *disk = disks; disk < disks + count; disk++) {
        if (disk->owner->left_bytes == 0 || spread_has(chosen, disk->server)) {
            continue;
        }
        uint32_t cost = spread_cost(chosen, (struct spread_policy){0}, disk->server);
        if (best == NULL || cost < least_cost ||
            (cost == least_cost && disk->owner->progress < best->owner->progress)) {
            best = disk;
            least_cost = cost;
        }
    }
    return best;
}

static void fill(struct disk *owner, uint64_t bytes)
{
    double reserve_bytes = (double)owner->server->load.free_min_bytes;
    owner->left_bytes -= min_u64(bytes, owner->left_bytes);
    owner->progress = (sqrt((double)owner->first_bytes + reserve_bytes) -
                       sqrt((double)owner->left_bytes + reserve_bytes)) /
                      owner->sharers;
}

/* Each step fills a slice of the smallest disk that it has chosen. Returns the last full disk. */
static const struct disk *simulate(struct disk *disks, size_t count, uint32_t replicas)
{
    const struct disk *last_full = NULL;
    for (;;) {
        struct disk *owners[SPREAD_SERVERS_MAX];
        struct spread chosen = {0};
        uint64_t step_bytes = UINT64_MAX;
        for (uint32_t i = 0; i < replicas; i++) {
            const struct disk *disk = choose(disks, count, &chosen);
            if (disk == NULL) {
                return last_full;
            }
            spread_add(&chosen, disk->server);
            owners[i] = disk->owner;
            step_bytes = min_u64(step_bytes, owners[i]->first_bytes / SLICES + 1);
            step_bytes = min_u64(step_bytes, owners[i]->left_bytes);
        }
        for (uint32_t i = 0; i < replicas; i++) {
            fill(owners[i], step_bytes);
            last_full = owners[i]->left_bytes == 0 ? owners[i] : last_full;
        }
    }
}

/* What ideal placement leaves: no server can hold more than one replica of everything. With many
 * servers that is close, unless a few of them have a large part of all space. */
static const struct disk *bound(struct disk *disks, size_t count, uint32_t replicas)
{
    uint64_t file_bytes = UINT64_MAX / REGISTRY_SERVERS_MAX;
    for (uint64_t round = 0, before = 0; round < BOUND_ROUNDS && file_bytes != before; round++) {
        uint64_t sum_bytes = 0;
        for (size_t i = 0; i < count; i++) {
            sum_bytes += min_u64(disks[i].first_bytes, file_bytes * disks[i].sharers);
        }
        before = file_bytes;
        file_bytes = min_u64(before, (sum_bytes + replicas - 1) / replicas);
    }
    const struct disk *last_full = NULL;
    for (struct disk *disk = disks; disk < disks + count; disk++) {
        disk->left_bytes -= min_u64(disk->left_bytes, file_bytes * disk->sharers);
        if (disk->left_bytes == 0 &&
            (last_full == NULL || disk->first_bytes > last_full->first_bytes)) {
            last_full = disk;
        }
    }
    return last_full;
}

struct forecast forecast_make(const struct registry *registry, uint32_t replicas)
{
    assert(replicas > 0 && replicas <= SPREAD_SERVERS_MAX);
    struct disk *disks = need_memory((registry->count + 1) * sizeof(*disks));
    size_t count = list_disks(registry, disks);
    const struct disk *limit = count * replicas <= SIMULATED_MAX ? simulate(disks, count, replicas)
                                                                 : bound(disks, count, replicas);
    struct forecast forecast = {0};
    for (size_t i = 0; i < count; i++) {
        forecast.usable_bytes += disks[i].first_bytes - disks[i].left_bytes;
        forecast.unusable_bytes += disks[i].left_bytes;
    }
    if (limit != NULL && forecast.unusable_bytes > forecast.usable_bytes / NOTABLE_SHARE) {
        COPY_TEXT(forecast.limited_by, limit->server->machine);
    }
    free(disks);
    return forecast;
}
