/*
 * Fencing: stops the writes of a session that has ended, before its locks pass on.
 *
 * A write needs a lease, which names one version of a chunk, and the session gets no new lease. So
 * a chunk is fenced as soon as its version is higher than it was when the session ended: the
 * replicas have then been reconciled, and refuse the old version. While too few replicas are
 * reachable for a new version, the lease is not extended, and the chunk is fenced when it expires.
 *
 * Writes that were never committed may have reached the replicas. So the files' change counters
 * move at the end, and clients drop their cached pages.
 *
 * The progress is not journaled. A new leader finds the session, and fences it again.
 */
#include <assert.h>
#include <stdlib.h>
#include <utlist.h>

#include "lease_module.h"
#include "master/cluster/lineage/lineage_module.h"
#include "master/cluster/servers/servers_module.h"
#include "master/fs/sessions/sessions_module.h"
#include "master/objects/buckets/buckets.h"

#define FENCE_CHUNKS_MAX 4096U  /* of all fences together; the scan waits for room */
#define FENCE_SCAN       16384U /* files and chunks in one tick */
#define FENCE_ROUNDS     64U    /* begun in one tick */
#define FENCE_TOUCHES    1000U  /* in one tick */
#define FENCE_RETRY_MS   1000U

/* A chunk that the session may be able to write. */
struct fenced_chunk {
    struct fence *fence;
    uint64_t handle;
    uint32_t version;
    uint64_t expires_ms; /* its lease, at the latest */
    uint64_t retry_ms;
    struct fenced_chunk *prev, *next;
};

struct service_fences {
    struct fenced_chunk *chunks;
    uint32_t chunk_count;
};

static void chunk_event(struct service *service, const struct chunk_event *event)
{
    if (event->kind == CHUNK_EVENT_LEASED && session_fences(service) != NULL) {
        service_stable_note_grant(service, event->handle);
    }
}

/* When all leases of earlier leaders have expired. This one extends none of them. */
static uint64_t inherited_expiry_ms(const struct service *service)
{
    return module_servers(service)->started_ms + service_options(service)->lease_ms;
}

/* When the chunk's lease expires unless it is extended again; 0: it has none. */
static uint64_t lease_expiry_ms(const struct service *service, const struct chunk *chunk,
                                uint64_t now_ms)
{
    if (!chunk_has_replicas(ns_chunkmap(service_ns(service)), chunk)) {
        return 0;
    }
    /* The table forgets a lease whose primary has gone down, and the chunk is then in doubt. */
    if (chunk->doubted || lease_is_known(service_leases(service), chunk->handle)) {
        return now_ms + service_options(service)->lease_ms;
    }
    bool is_inherited = chunk->version >> LEASE_EPOCH_SHIFT < module_lineage(service)->first_epoch;
    return is_inherited ? inherited_expiry_ms(service) : 0;
}

/* False: there is no room for it now. */
static bool add_chunk(struct service *service, struct fence *fence, const struct chunk *chunk,
                      uint64_t now_ms)
{
    struct service_fences *fences = module_fence(service);
    uint64_t expires_ms = lease_expiry_ms(service, chunk, now_ms);
    if (expires_ms <= now_ms || chunk->references > 1) { /* a shared chunk is never written */
        return true;
    }
    struct fenced_chunk *fenced =
        fences->chunk_count < FENCE_CHUNKS_MAX ? calloc(1, sizeof(*fenced)) : NULL;
    if (fenced == NULL) {
        return false;
    }
    *fenced = (struct fenced_chunk){.fence = fence,
                                    .handle = chunk->handle,
                                    .version = chunk->version,
                                    .expires_ms = expires_ms};
    DL_APPEND(fences->chunks, fenced);
    fences->chunk_count++;
    fence->chunk_count++;
    lease_stop_extending(service_leases(service), chunk->handle);
    return true;
}

static void scan(struct service *service, struct fence *fence, uint32_t *inout_budget,
                 uint64_t now_ms)
{
    struct namespace *ns = service_ns(service);
    for (; fence->next_file<fence->file_count && * inout_budget> 0; fence->next_file++) {
        struct inode *inode = NULL;
        struct inode_attr attr = {0};
        if (ns_inode(ns, fence->files[fence->next_file], &inode) == GFS_OK) {
            ns_attr(ns, inode, &attr);
        }
        for (; fence->next_index < attr.chunk_count; fence->next_index++) {
            const struct chunk *chunk = ns_chunk_at(ns, inode, fence->next_index);
            if (*inout_budget == 1 ||
                (chunk != NULL && !add_chunk(service, fence, chunk, now_ms))) {
                return;
            }
            --*inout_budget;
        }
        --*inout_budget;
        fence->next_index = 0;
    }
}

/* False: not now. */
static bool begin_round(struct service *service, const struct chunk *chunk)
{
    struct lease_chunk state;
    service_lease_chunk(service, chunk, NULL, 0, &state);
    return !journal_full(service_journal(service)) && !service_awaits_replicas(service, &state) &&
           lease_settle(service_leases(service), &state, NULL) == GFS_OK;
}

static void remove_chunk(struct service_fences *fences, struct fenced_chunk *take_fenced)
{
    assert(take_fenced->fence->chunk_count > 0 && fences->chunk_count > 0);
    take_fenced->fence->chunk_count--;
    fences->chunk_count--;
    DL_DELETE(fences->chunks, take_fenced);
    free(take_fenced);
}

static void raise_versions(struct service *service, uint64_t now_ms)
{
    uint32_t rounds = 0;
    struct fenced_chunk *fenced, *next;
    DL_FOREACH_SAFE (module_fence(service)->chunks, fenced, next) {
        const struct chunk *chunk = service_live_chunk(service, fenced->handle);
        if (chunk == NULL || chunk->version != fenced->version) {
            remove_chunk(module_fence(service), fenced);
        } else if (now_ms >= fenced->expires_ms) {
            service_settle_want(service, fenced->handle); /* a write may have ended halfway */
            remove_chunk(module_fence(service), fenced);
        } else if (rounds < FENCE_ROUNDS && now_ms >= fenced->retry_ms &&
                   begin_round(service, chunk)) {
            fenced->retry_ms = now_ms + FENCE_RETRY_MS;
            rounds++;
        }
    }
}

/* A lease outlasts a commit, so more writes may have followed a recent one. But a file with a valid
 * ETag has had no writer. */
static bool was_being_written(const struct service *service, const struct inode *inode)
{
    const struct master_options *options = service_options(service);
    struct inode_attr attr;
    ns_attr(service_ns(service), inode, &attr);
    int64_t age_ms = service_wall_ms() - attr.mtime_ms;
    return age_ms > -NS_CLOCK_SKEW_MS &&
           age_ms < (int64_t)(options->session_timeout_ms + 3 * options->lease_ms) &&
           !ns_identify(service_ns(service), inode).is_recorded;
}

static enum gfs_err touch(struct service *service, const struct fence *fence, struct inode *file)
{
    struct namespace *ns = service_ns(service);
    const struct object_identity before = ns_identify(ns, file);
    bool is_written = was_being_written(service, file);
    enum gfs_err err = ns_touch(ns, file, is_written, service_wall_ms(), service_changes(service));
    if (err == GFS_OK && is_written &&
        !service_stable_was_leased(service, inode_id(file), fence->began_ms)) {
        ns_version_keep_id(ns, file, &before, service_wall_ms(), service_changes(service));
    }
    return err;
}

/* True: it has come to the last file. */
static bool touch_files(struct service *service, struct fence *fence, uint32_t *inout_budget)
{
    struct namespace *ns = service_ns(service);
    for (; fence->touched_count < fence->file_count; fence->touched_count++) {
        struct inode *inode = NULL;
        if (*inout_budget == 0 || service_is_outdated(service) ||
            journal_full(service_journal(service))) {
            return false;
        }
        --*inout_budget;
        if (ns_inode(ns, fence->files[fence->touched_count], &inode) != GFS_OK ||
            ns_is_removed(ns, inode)) {
            continue;
        }
        if (touch(service, fence, inode) != GFS_OK) {
            return false;
        }
        service_save(service);
    }
    return true;
}

/* The caller runs the effects. */
static void service_fence_tick(struct service *service)
{
    if (session_fences(service) == NULL) {
        return;
    }
    uint64_t now_ms = loop_now_ms();
    uint32_t budget = FENCE_SCAN;
    struct fence *fence, *next;
    DL_FOREACH (session_fences(service), fence) {
        scan(service, fence, &budget, now_ms);
    }
    raise_versions(service, now_ms);
    budget = FENCE_TOUCHES;
    DL_FOREACH_SAFE (session_fences(service), fence, next) {
        if (fence->next_file == fence->file_count && fence->chunk_count == 0 &&
            (!fence->unknown_files || now_ms >= inherited_expiry_ms(service)) &&
            touch_files(service, fence, &budget)) {
            session_fence_end(service, fence);
        }
    }
}

static void service_fence_free(struct service *service)
{
    struct service_fences *fences = module_fence(service);
    while (fences->chunks != NULL) {
        remove_chunk(fences, fences->chunks);
    }
}

const struct master_module fence_module = {
    .state_bytes = sizeof(struct service_fences),
    .maintain = service_fence_tick,
    .release = service_fence_free,
    .chunk_event = chunk_event,
};
