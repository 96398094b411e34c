/* Garbage collection: has chunkservers delete the chunks whose release is durable, in slices. */
#include <stdlib.h>

#include "master/chunks/lease/lease_module.h"
#include "master/cluster/lineage/lineage_module.h"
#include "master/cluster/servers/servers_module.h"
#include "master/core/service/core.h"

#define RELEASE_SLICE 2000u

struct service_collect {
    struct service *service;
    struct journal_wait wait; /* until the releases of chunks are durable */
    bool waiting;
    uint64_t released[CHUNK_QUEUES]; /* queue lengths when that wait began */
};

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
    struct delete_call *call = container_of(task, struct delete_call, task);
    struct service *service = call->service;
    const struct registry_server *server = registry_get(service_registry(service), call->slot);
    if (server->link == call->link) {
        collect_done(service_collect(service), call->slot, call->err == GFS_OK);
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
    loop_post(service_loop(call->service), &call->task);
}

static void send_deletes(struct service *service, const struct registry_server *server)
{
    static_assert(COLLECT_BATCH_MAX * 13 < GFS_MESSAGE_MAX_BYTES, "a batch fits a message");
    uint64_t handles[COLLECT_BATCH_MAX];
    uint32_t versions[COLLECT_BATCH_MAX];
    if (collect_due_count(service_collect(service), server->slot) == 0) {
        return;
    }
    struct delete_call *call = calloc(1, sizeof(*call));
    size_t count =
        call != NULL ? collect_take(service_collect(service), server->slot, handles, versions) : 0;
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
    struct chunkmap *map = ns_chunkmap(service_ns(service));
    while (chunk->location_count > 0) {
        struct chunk_location location = chunk_location(map, chunk, 0);
        if (!registry_is_up(service_registry(service), location.server)) {
            registry_miss_deletions(service_registry(service), location.server, 1);
        } else if (collect_add(service_collect(service), location.server, chunk->handle,
                               COLLECT_ANY_VERSION) != GFS_OK) {
            return false;
        }
        (void)chunk_remove_location(map, chunk, location.server);
    }
    lease_drop(service_leases(service), chunk->handle, GFS_ERR_STALE_HANDLE);
    service_chunk_event(service,
                        (struct chunk_event){CHUNK_EVENT_COLLECTED, .handle = chunk->handle});
    chunkmap_drop(map, chunk);
    return true;
}

static bool is_over(const struct service *service, const struct chunk *chunk)
{
    int64_t age_s = (int64_t)ns_chunkmap(service_ns(service))->now_s - (int64_t)chunk->released_s;
    return age_s > (int64_t)service_options(service)->collect_delay_s;
}

/* The delay only serves clients still reading a file that was removed without asking for immediate
 * deletion; nothing else depends on it. Returns the number of chunks collected. */
static uint64_t collect_queue(struct service *service, enum chunk_queue queue, uint64_t max)
{
    uint64_t done = 0;
    for (; done < max && done < module_collect(service)->released[queue]; done++) {
        struct chunk *chunk = chunkmap_released_first(ns_chunkmap(service_ns(service)), queue);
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
    struct service *service = container_of(wait, struct service_collect, wait)->service;
    module_collect(service)->waiting = false;
    if (!service_may_delete(service)) {
        return;
    }
    uint64_t done = 0;
    if (err == GFS_OK) {
        done = collect_queue(service, CHUNK_QUEUE_AT_ONCE, RELEASE_SLICE);
        done += collect_queue(service, CHUNK_QUEUE_LATER, RELEASE_SLICE - done);
    }
    service_run_effects(service);
    for (size_t i = 0; i < service_registry(service)->count; i++) {
        struct registry_server *server = service_registry(service)->servers[i];
        if (server->up) {
            send_deletes(service, server);
        }
        if (!server->known) { /* it may have had any of them */
            registry_miss_deletions(service_registry(service), server->slot, done);
        } else if (server->missed_deletions > 0 && server->up && server->reported &&
                   collect_suspects(service_collect(service), server->slot) == 0) {
            server->missed_deletions = 0;
            server->unsaved = true;
        }
    }
}

static void begin_collect(struct service *service)
{
    if (module_collect(service)->waiting) {
        return;
    }
    module_collect(service)->service = service;
    module_collect(service)->waiting = true;
    for (enum chunk_queue queue = 0; queue < CHUNK_QUEUES; queue++) {
        module_collect(service)->released[queue] =
            ns_chunkmap(service_ns(service))->released[queue].count;
    }
    module_collect(service)->wait.done = collect_released;
    journal_barrier(service_journal(service), &module_collect(service)->wait);
}

const struct master_module collect_module = {
    .state_bytes = sizeof(struct service_collect),
    .maintain = begin_collect,
};
