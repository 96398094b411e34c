/*
 * The master's periodic work, every TICK_MS: silent chunkservers, expired leases, removed or
 * abandoned files, chunks to delete, replica counts. Always in slices.
 */
#include <stdlib.h>

#include "common/process/process.h"
#include "service_impl.h"

#define TICK_MS         100u
#define TICKS_PER_S     (1000u / TICK_MS)
#define REAP_SLICE      1000u
#define RELEASE_SLICE   2000u
#define ANONYMOUS_SLICE 100u

struct service_maintain {
    struct service *service;
    struct loop_timer timer;
    struct journal_wait wait; /* until the releases of chunks are durable */
    bool waiting;
    uint64_t released[CHUNK_QUEUES]; /* queue lengths when that wait began */
};

/* ---- chunks to delete ---------------------------------------------------------------------- */

struct delete_call {
    struct service *service;
    uint16_t slot;
    void *link; /* the registration it was sent under */
    enum gfs_err err;
    size_t count;
    struct loop_task task;
};

static void delete_arrived(struct loop_task *task)
{
    struct delete_call *call =
        (struct delete_call *)((char *)task - offsetof(struct delete_call, task));
    struct service *service = call->service;
    const struct registry_server *server = registry_get(&service->registry, call->slot);
    if (server->link == call->link) {
        collect_done(service->collect, call->slot, call->err == GFS_OK);
        service_event(service,
                      call->err == GFS_OK ? EVENT_CHUNKS_DELETED : EVENT_CHUNKS_NOT_DELETED,
                      "addr=%s count=%zu err=%s", server->addr, call->count,
                      gfs_err_name(call->err));
    }
    free(call);
}

static void delete_done(void *arg, const struct rpc_answer *answer)
{
    struct delete_call *call = arg;
    call->err = answer->err;
    call->task.fn = delete_arrived;
    loop_post(call->service->parts.loop, &call->task);
}

static void send_deletes(struct service *service, const struct registry_server *server)
{
    static_assert(COLLECT_BATCH_MAX * 13 < GFS_MESSAGE_MAX_BYTES, "a batch fits a message");
    uint64_t handles[COLLECT_BATCH_MAX];
    uint32_t versions[COLLECT_BATCH_MAX];
    if (collect_due_count(service->collect, server->slot) == 0) {
        return;
    }
    struct delete_call *call = calloc(1, sizeof(*call));
    size_t count =
        call != NULL ? collect_take(service->collect, server->slot, handles, versions) : 0;
    if (count == 0) {
        free(call);
        return;
    }
    call->service = service;
    call->slot = server->slot;
    call->link = server->link;
    call->count = count;
    Gfs__DeleteChunksRequest msg = GFS__DELETE_CHUNKS_REQUEST__INIT;
    msg.handles = handles;
    msg.n_handles = count;
    msg.versions = versions;
    msg.n_versions = count;
    struct rpc_call_args args = {
        .type = GFS_MSG_DELETE_CHUNKS,
        .msg = &msg.base,
        .done = delete_done,
        .arg = call,
    };
    rpc_call(server->link, &args);
}

/* Queues the chunk for deletion on the servers that hold it. Servers that are down report it when
 * they return, and it is then unknown. False: a queue is full. */
static bool collect_chunk(struct service *service, struct chunk *chunk)
{
    struct chunkmap *map = ns_chunkmap(service->parts.ns);
    while (chunk->location_count > 0) {
        struct chunk_location location = chunk_location(map, chunk, 0);
        if (!registry_is_up(&service->registry, location.server)) {
            registry_miss_deletions(&service->registry, location.server, 1);
        } else if (collect_add(service->collect, location.server, chunk->handle,
                               COLLECT_ANY_VERSION) != GFS_OK) {
            return false;
        }
        (void)chunk_remove_location(map, chunk, location.server);
    }
    lease_drop(service->leases, chunk->handle, GFS_ERR_STALE_HANDLE);
    service_tell_collected(service, chunk);
    chunkmap_drop(map, chunk);
    return true;
}

static bool is_over(const struct service *service, const struct chunk *chunk)
{
    int64_t age_s = (int64_t)ns_chunkmap(service->parts.ns)->now_s - (int64_t)chunk->released_s;
    return age_s > (int64_t)service->parts.options->collect_delay_s;
}

/* The delay only serves clients still reading a file that was removed without asking for immediate
 * deletion; nothing else depends on it. Returns the number of chunks collected. */
static uint64_t collect_queue(struct service *service, enum chunk_queue queue, uint64_t max)
{
    uint64_t done = 0;
    for (; done < max && done < service->maintain->released[queue]; done++) {
        struct chunk *chunk = chunkmap_released_first(ns_chunkmap(service->parts.ns), queue);
        if (chunk == NULL || (queue == CHUNK_QUEUE_LATER && !is_over(service, chunk)) ||
            !collect_chunk(service, chunk)) {
            break;
        }
    }
    return done;
}

/* The releases from before the barrier are durable: nothing can bring these chunks back. */
static void collect_released(struct journal_wait *wait, enum gfs_err err)
{
    struct service *service =
        ((struct service_maintain *)((char *)wait - offsetof(struct service_maintain, wait)))
            ->service;
    service->maintain->waiting = false;
    if (!service_may_delete(service)) {
        return;
    }
    uint64_t done = 0;
    if (err == GFS_OK) {
        done = collect_queue(service, CHUNK_QUEUE_AT_ONCE, RELEASE_SLICE);
        done += collect_queue(service, CHUNK_QUEUE_LATER, RELEASE_SLICE - done);
    }
    service_run_effects(service);
    for (size_t i = 0; i < service->registry.count; i++) {
        struct registry_server *server = service->registry.servers[i];
        if (server->up) {
            send_deletes(service, server);
        }
        if (!server->known) { /* it may have had any of them */
            registry_miss_deletions(&service->registry, server->slot, done);
        } else if (server->missed_deletions > 0 && server->up && server->reported &&
                   collect_suspects(service->collect, server->slot) == 0) {
            server->missed_deletions = 0;
            server->unsaved = true;
        }
    }
}

static void begin_collect(struct service *service)
{
    if (service->maintain->waiting) {
        return;
    }
    service->maintain->waiting = true;
    for (enum chunk_queue queue = 0; queue < CHUNK_QUEUES; queue++) {
        service->maintain->released[queue] = ns_chunkmap(service->parts.ns)->released[queue].count;
    }
    service->maintain->wait.done = collect_released;
    journal_barrier(service->parts.journal, &service->maintain->wait);
}

/* ---- files nobody wants -------------------------------------------------------------------- */

static void drop_anonymous(struct service *service)
{
    int64_t now_ms = ns_uptime_ms(service->parts.ns);
    int64_t ttl_ms = (int64_t)service->parts.options->anonymous_ttl_s * 1000;
    for (uint32_t i = 0; i < ANONYMOUS_SLICE; i++) {
        int64_t seen_ms;
        struct inode *inode = ns_anonymous_oldest(service->parts.ns, &seen_ms);
        if (inode == NULL || now_ms - seen_ms < ttl_ms || journal_full(service->parts.journal)) {
            return;
        }
        if (ns_is_held(inode) || sessions_in_grace(service->sessions)) {
            ns_anonymous_touch(service->parts.ns, inode, now_ms);
            continue;
        }
        service_event(service, EVENT_ANONYMOUS_FILE_DROPPED, "inode=%llu",
                      (unsigned long long)inode_id(inode));
        enum gfs_err err =
            ns_abandon(service->parts.ns, inode, service_wall_ms(), &service->changes);
        if (err != GFS_OK) {
            changes_clear(&service->changes);
            return;
        }
        journal_append(service->parts.journal, &service->changes, NULL);
    }
}

static void sweep_goals(struct service *service)
{
    if (service->saw_impossible || journal_full(service->parts.journal)) {
        return;
    }
    ns_goal_sweep(service->parts.ns, &service->changes);
    if (!changes_empty(&service->changes)) {
        journal_append(service->parts.journal, &service->changes, NULL);
    }
}

static void reap(struct service *service)
{
    if (journal_full(service->parts.journal)) {
        return;
    }
    (void)ns_reap(service->parts.ns, REAP_SLICE, service_wall_ms(), &service->changes);
    if (!changes_empty(&service->changes)) {
        journal_append(service->parts.journal, &service->changes, NULL);
    }
}

/* ---- the clock ----------------------------------------------------------------------------- */

static void on_tick(struct loop_timer *timer)
{
    struct service *service =
        ((struct service_maintain *)((char *)timer - offsetof(struct service_maintain, timer)))
            ->service;
    uint64_t now_ms = loop_now_ms();
    if (!journal_failed(service->parts.journal)) {
        service_clock_tick(service);
        service_drop_silent(service);
        service_duty_tick(service);
        service_rollback_tick(service);
        lease_tick(service->leases, now_ms);
        service_stable_tick(service);
        service_sessions_tick(service);
        if (!service->saw_impossible) {
            service_lengths_tick(service);
            service_lazy_tick(service, service_settle_want);
            service_spares_tick(service);
            service_direct_tick(service);
            service_drain_tick(service);
            service_settle_tick(service);
            service_retain_tick(service);
            service_removed_tick(service);
            service_fence_tick(service);
            service_snapshot_drop_unnamed(service);
            reap(service);
            service_cut(service);
            sweep_goals(service);
            service_trash_tick(service);
            service_yield_tick(service);
            service_format_tick(service);
            service_ca_tick(service);
            service_access_keys_tick(service);
            early_tick(service);
            drop_anonymous(service);
            begin_collect(service);
        }
        service_events_save(service);
        journal_hurry(service->parts.journal);
        op_reads_tick(service);
        service_locks_tick(service);
        service_count_slice(service);
        service_limits_check_quotas(service);
        if (++service->tick_count % TICKS_PER_S == 0) {
            registry_decay(&service->registry);
            if (service->parts.foreign != NULL) {
                foreign_expire(service->parts.foreign, &service->registry, now_ms);
            }
            service_recount_tick(service);
            service_heat_tick(service);
            service_status_tick(service);
            service_tenants_tick(service);
            service_history_tick(service);
            service_limits_warn(service);
            collect_tick(service->collect, now_ms);
        }
        if (lease_epoch_wanted(service->leases)) {
            service_epoch_begin(service, 0);
        }
        service_run_effects(service);
    }
    loop_timer_arm(&service->maintain->timer, TICK_MS);
}

enum gfs_err service_maintain_init(struct service *service)
{
    service->maintain = service_alloc(service, sizeof(*service->maintain));
    if (service->maintain == NULL) {
        return GFS_ERR_NO_MEMORY;
    }
    service->maintain->service = service;
    enum gfs_err err = loop_timer_init(&service->maintain->timer, service->parts.loop, on_tick);
    if (err == GFS_OK) {
        loop_timer_arm(&service->maintain->timer, TICK_MS);
    }
    return err;
}

void service_maintain_stop(struct service *service)
{
    if (service->maintain != NULL) {
        loop_timer_release(&service->maintain->timer);
    }
}
