#include "forecast.h"

#include <assert.h>
#include <math.h>
#include <stdio.h>
#include <stdlib.h>

#include "space.h"
#include "spread.h"

#define SIMULATED_MAX 192U /* servers times replicas, which take a few milliseconds */
#define SLICES        24U  /* steps in which a disk is filled */
#define BOUND_ROUNDS  64U
#define FULL          0.999999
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

enum level { LEVEL_DISK, LEVEL_MACHINE, LEVEL_RACK, LEVELS };

struct job {
    struct disk *disks;
    size_t count;
    uint32_t replicas;
    bool takes_full;
    uint32_t least[LEVELS]; /* the chunkservers, machines and racks that a chunk must have */
};

struct end {
    uint64_t usable_bytes;
    const struct registry_server *server; /* the last that became full; may be NULL */
    enum level level;
};

static size_t list_disks(const struct registry *registry, struct disk *ret_disks)
{
    size_t up = 0, count = 0;
    const struct registry_server **servers = space_list_servers(registry, NULL, &up);
    for (size_t i = 0; i < up; i++) {
        if (servers[i]->duty != REGISTRY_IN_SERVICE || registry_is_failing(servers[i])) {
            continue;
        }
        struct disk *disk = &ret_disks[count++];
        bool shares = count > 1 && space_is_shared(disk[-1].server, servers[i]);
        *disk = (struct disk){.server = servers[i], .owner = shares ? disk[-1].owner : disk};
        struct disk *owner = disk->owner;
        owner->sharers++;
        uint64_t bytes = servers[i]->load.read_only ? 0 : space_writable_bytes(servers[i]);
        owner->left_bytes = owner->first_bytes = max_u64(owner->first_bytes, bytes);
        owner->progress = owner->left_bytes > 0 ? 0 : INFINITY;
    }
    free((void *)servers);
    return count;
}

/* As placement would. NULL: all other disks are full. */
static struct disk *choose(const struct job *job, const struct spread *chosen)
{
    struct disk *best = NULL;
    uint32_t least_cost = UINT32_MAX;
    for (struct disk *disk = job->disks; disk < job->disks + job->count; disk++) {
        if ((disk->owner->left_bytes == 0 && !job->takes_full) ||
            spread_has(chosen, disk->server)) {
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

/* Returns the servers of the next chunk, which may be too few. */
static struct spread place(const struct job *job, struct disk **ret_owners)
{
    struct spread chosen = {0};
    for (uint32_t i = 0; i < job->replicas; i++) {
        const struct disk *disk = choose(job, &chosen);
        if (disk == NULL) {
            break;
        }
        ret_owners[i] = disk->owner;
        spread_add(&chosen, disk->server);
    }
    return chosen;
}

/* The widest level at which the chunk has too few. LEVELS: none. */
static enum level find_lack(const struct job *job, const struct spread *chosen)
{
    const struct spread_score score = spread_score(chosen, 0, NULL, NULL);
    if (score.racks < job->least[LEVEL_RACK] && job->least[LEVEL_RACK] > 1) {
        return LEVEL_RACK;
    }
    bool lacks = chosen->count < job->replicas || score.machines < job->least[LEVEL_MACHINE];
    return lacks ? LEVEL_MACHINE : LEVELS;
}

/* Each step fills a slice of the smallest disk that it has chosen. */
static struct end simulate(const struct job *job)
{
    struct end end = {0};
    for (;;) {
        struct disk *owners[SPREAD_SERVERS_MAX] = {0};
        const struct spread chosen = place(job, owners);
        end.level = find_lack(job, &chosen);
        if (end.level != LEVELS) {
            return end;
        }
        uint64_t step_bytes = UINT64_MAX;
        for (uint32_t i = 0; i < chosen.count; i++) {
            assert(owners[i] != NULL);
            step_bytes = min_u64(step_bytes, owners[i]->first_bytes / SLICES + 1);
            step_bytes = min_u64(step_bytes, owners[i]->left_bytes);
        }
        for (uint32_t i = 0; i < chosen.count; i++) {
            end.usable_bytes += min_u64(step_bytes, owners[i]->left_bytes);
            fill(owners[i], step_bytes);
            end.server = owners[i]->left_bytes == 0 ? owners[i]->server : end.server;
        }
    }
}

/* ---- clusters that are too large to simulate ---- */
/* A file system, a machine or a rack. */
struct domain {
    uint32_t id;
    const struct registry_server *server;
    uint64_t bytes;
    uint32_t most; /* replicas of one chunk */
    double weight; /* in placement */
    double filled; /* 0 to 1 */
};

static int by_id(const void *a, const void *b)
{
    const struct domain *one = a, *other = b;
    return (one->id > other->id) - (one->id < other->id);
}

static size_t list_domains(const struct job *job, enum level level, struct domain *ret_domains)
{
    size_t listed = 0, count = 0;
    for (const struct disk *disk = job->disks; disk < job->disks + job->count; disk++) {
        const uint32_t ids[LEVELS] = {(uint32_t)(disk - job->disks), disk->server->machine_id,
                                      disk->server->rack_id};
        if (disk->first_bytes > 0) {
            ret_domains[listed++] =
                (struct domain){.id = ids[level],
                                .server = disk->server,
                                .bytes = disk->first_bytes,
                                .most = level == LEVEL_DISK ? disk->sharers
                                                            : job->replicas - job->least[level] + 1,
                                .weight = sqrt((double)disk->first_bytes) * disk->sharers};
        }
    }
    qsort(ret_domains, listed, sizeof(*ret_domains), by_id);
    for (size_t i = 0; i < listed; i++) {
        if (count > 0 && ret_domains[count - 1].id == ret_domains[i].id) {
            ret_domains[count - 1].bytes += ret_domains[i].bytes;
            ret_domains[count - 1].weight += ret_domains[i].weight;
        } else {
            ret_domains[count++] = ret_domains[i];
        }
    }
    return count;
}

/* What the domain can hold of files with that many bytes. */
static uint64_t held_bytes(const struct domain *domain, uint64_t file_bytes)
{
    return file_bytes > domain->bytes / domain->most ? domain->bytes : file_bytes * domain->most;
}

/* What ideal placement fits, if no domain gets more than its most replicas of everything. */
static uint64_t ideal_file_bytes(const struct domain *domains, size_t count, uint32_t replicas)
{
    uint64_t file_bytes = UINT64_MAX;
    for (uint64_t round = 0, before = 0; round < BOUND_ROUNDS && file_bytes != before; round++) {
        uint64_t sum_bytes = 0;
        for (size_t i = 0; i < count; i++) {
            sum_bytes += held_bytes(&domains[i], file_bytes);
        }
        before = file_bytes;
        file_bytes = min_u64(before, (sum_bytes + replicas - 1) / replicas);
    }
    return file_bytes;
}

/* Placement gives each of a few machines or racks its part of every chunk, however small it is. The
 * remaining replicas go to those that have less than their weight asks for. */
static void share_out(const struct domain *domains, size_t count, uint32_t replicas,
                      double *ret_shares)
{
    uint32_t each = replicas / (uint32_t)count;
    double low = 0, high = replicas;
    for (uint32_t round = 0; round < BOUND_ROUNDS; round++) {
        double scale = (low + high) / 2, sum = 0;
        for (size_t i = 0; i < count; i++) {
            double weight = domains[i].weight * sqrt(1 - domains[i].filled);
            ret_shares[i] = fmin(fmax(scale * weight, each), each + 1);
            sum += ret_shares[i];
        }
        low = sum < replicas ? scale : low;
        high = sum < replicas ? high : scale;
    }
}

/* REQUIRES: there are no more domains than replicas. */
static struct end fill_few(const struct job *job, enum level level, struct domain *domains,
                           size_t count)
{
    struct end end = {.level = level};
    while (count >= job->least[level]) {
        double step_bytes = INFINITY, shares[SPREAD_SERVERS_MAX];
        share_out(domains, count, job->replicas, shares);
        for (size_t i = 0; i < count; i++) {
            double slice = fmin(1.0 / SLICES, 1 - domains[i].filled);
            step_bytes = fmin(step_bytes, slice * (double)domains[i].bytes / shares[i]);
        }
        end.usable_bytes += (uint64_t)(step_bytes * job->replicas);
        for (size_t i = count; i-- > 0;) {
            domains[i].filled += step_bytes * shares[i] / (double)domains[i].bytes;
            if (domains[i].filled > FULL) {
                end.server = domains[i].server;
                domains[i] = domains[--count];
            }
        }
    }
    return end;
}

static struct end bound_level(const struct job *job, enum level level, struct domain *domains)
{
    size_t count = list_domains(job, level, domains);
    uint64_t file_bytes = ideal_file_bytes(domains, count, job->replicas), largest_bytes = 0;
    struct end end = {.usable_bytes = file_bytes * job->replicas, .level = level};
    for (const struct domain *one = domains; one < domains + count; one++) {
        if (held_bytes(one, file_bytes) == one->bytes && one->bytes > largest_bytes) {
            largest_bytes = one->bytes;
            end.server = one->server;
        }
    }
    if (level != LEVEL_DISK && job->least[level] > 1 && count >= job->least[level] &&
        count <= job->replicas) {
        const struct end few = fill_few(job, level, domains, count);
        end = few.usable_bytes < end.usable_bytes ? few : end;
    }
    return end;
}

/* With many servers this is close, unless a few of them have a large part of all space. */
static struct end bound(const struct job *job)
{
    struct domain *domains = need_memory((job->count + 1) * sizeof(*domains));
    struct end end = bound_level(job, LEVEL_DISK, domains);
    for (enum level level = LEVEL_MACHINE; level < LEVELS; level++) {
        const struct end other = bound_level(job, level, domains);
        end = other.usable_bytes < end.usable_bytes ? other : end;
    }
    free(domains);
    return end;
}

struct forecast forecast_make(const struct registry *registry, uint32_t replicas, uint32_t racks)
{
    assert(replicas > 0 && replicas <= SPREAD_SERVERS_MAX);
    struct disk *disks = need_memory((registry->count + 1) * sizeof(*disks));
    struct job job = {.disks = disks, .count = list_disks(registry, disks), .replicas = replicas};
    struct disk *owners[SPREAD_SERVERS_MAX];
    job.takes_full = true; /* or the forecast would rise when the limiting disk becomes full */
    const struct spread first = place(&job, owners);
    const struct registry_server *full = NULL;
    for (uint32_t i = 0; i < first.count; i++) {
        full = full == NULL && owners[i]->left_bytes == 0 ? owners[i]->server : full;
    }
    job.takes_full = false;
    job.replicas = first.count > 0 ? first.count : 1;
    const struct spread_score score = spread_score(&first, 0, NULL, NULL);
    job.least[LEVEL_DISK] = job.replicas;
    job.least[LEVEL_MACHINE] = score.machines;
    job.least[LEVEL_RACK] = (uint32_t)min_u64(score.racks, racks);
    uint64_t free_bytes = 0;
    for (size_t i = 0; i < job.count; i++) {
        free_bytes += disks[i].first_bytes;
    }
    const struct spread next = place(&job, owners);
    struct end end = {.server = full, .level = find_lack(&job, &next)};
    if (end.level == LEVELS) {
        end = job.count * replicas <= SIMULATED_MAX ? simulate(&job) : bound(&job);
    }
    struct forecast forecast = {.usable_bytes = min_u64(end.usable_bytes, free_bytes),
                                .replicas = replicas,
                                .machines = score.machines};
    forecast.unusable_bytes = free_bytes - forecast.usable_bytes;
    if (end.server != NULL && forecast.unusable_bytes > forecast.usable_bytes / NOTABLE_SHARE) {
        if (end.level == LEVEL_RACK) {
            snprintf(forecast.limited_by, sizeof(forecast.limited_by), RACK_PREFIX "%.*s",
                     (int)(sizeof(forecast.limited_by) - sizeof(RACK_PREFIX)), end.server->rack);
        } else {
            COPY_TEXT(forecast.limited_by, end.server->machine);
        }
    }
    free(disks);
    return forecast;
}
