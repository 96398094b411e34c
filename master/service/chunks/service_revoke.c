/*
 * Revokes the leases of chunks that a truncation drops. Their primaries would otherwise go on
 * acknowledging writes that no file has. A dropped chunk gets no new lease, so its writer is
 * refused, asks the master, and sends the write to a new chunk.
 */
#include <stdlib.h>

#include "chunks.h"

#define REVOKE_LOOK_CHUNKS 256U /* from the end of the file */
#define REVOKE_GRACE_MS    100U

struct revoke_call {
    struct service_revocation *revocation;
    struct loop *loop;
    struct loop_task task;
    uint64_t handle;
    uint16_t slot;
    bool has_timer;
    struct loop_timer timer;
};

static void call_arrived(struct loop_task *task)
{
    struct revoke_call *call =
        (struct revoke_call *)((char *)task - offsetof(struct revoke_call, task));
    struct service_revocation *revocation = call->revocation;
    if (call->has_timer) {
        loop_timer_release(&call->timer);
    }
    free(call);
    if (--revocation->pending == 0) {
        revocation->done(revocation->op);
    }
}

/* On any loop. After an error the lease expires: it is not extended. */
static void call_done(void *arg, const struct rpc_answer *answer)
{
    struct revoke_call *call = arg;
    call->task.fn = call_arrived;
    loop_post(call->loop, &call->task);
}

static void call_send(struct revoke_call *take_call)
{
    const struct service *service = take_call->revocation->op->service;
    const struct registry_server *server = registry_get(&service->registry, take_call->slot);
    if (server == NULL || !server->up || service->saw_impossible) {
        call_done(take_call, NULL);
        return;
    }
    Gfs__GrantLeaseRequest msg = GFS__GRANT_LEASE_REQUEST__INIT;
    msg.handle = take_call->handle;
    msg.version = UINT32_MAX;
    msg.revoke = true;
    struct rpc_call_args args = {
        .type = GFS_MSG_GRANT_LEASE,
        .msg = &msg.base,
        .timeout_ms = (uint32_t)service->parts.options->set_version_timeout_ms,
        .done = call_done,
        .arg = take_call,
    };
    rpc_call(server->link, &args);
}

static void call_due(struct loop_timer *timer)
{
    call_send((struct revoke_call *)((char *)timer - offsetof(struct revoke_call, timer)));
}

static void revoke_at(struct service_revocation *revocation, uint64_t handle, uint16_t slot,
                      uint64_t delay_ms)
{
    struct revoke_call *call = need_memory(sizeof(*call));
    *call = (struct revoke_call){.revocation = revocation,
                                 .loop = revocation->op->service->parts.loop,
                                 .handle = handle,
                                 .slot = slot};
    revocation->pending++;
    call->has_timer = delay_ms > 0 && loop_timer_init(&call->timer, call->loop, call_due) == GFS_OK;
    if (call->has_timer) {
        loop_timer_arm(&call->timer, delay_ms);
    } else {
        call_send(call);
    }
}

/* A new lease of an empty chunk gets time for its first write. Otherwise a series of truncations
 * would starve the writer. */
static uint64_t grace_ms(const struct service *service, const struct chunk *chunk)
{
    struct lease_grant grant;
    if (chunk->length_bytes > 0 ||
        !lease_find_granted(service->leases, chunk->handle, loop_now_ms(), &grant)) {
        return 0;
    }
    uint64_t age_ms = service->parts.options->lease_ms - grant.remaining_ms;
    return age_ms < REVOKE_GRACE_MS ? REVOKE_GRACE_MS - age_ms : 0;
}

static void revoke_chunk(struct service_revocation *revocation, const struct chunk *chunk)
{
    const struct service *service = revocation->op->service;
    uint32_t version = 0;
    uint16_t primary = 0;
    if (lease_holder(service->leases, chunk->handle, &version, &primary)) {
        revoke_at(revocation, chunk->handle, primary, grace_ms(service, chunk));
        return;
    }
    /* The lease from before a round, or from an earlier master, may be on any replica. */
    bool is_young = loop_now_ms() - service->started_ms < service->parts.options->lease_ms;
    if (is_young || lease_is_known(service->leases, chunk->handle)) {
        for (uint32_t i = 0; i < chunk->location_count; i++) {
            revoke_at(revocation, chunk->handle,
                      chunk_location(ns_chunkmap(service->parts.ns), chunk, i).server, 0);
        }
    }
}

void service_revoke_dropped(struct service_revocation *revocation, const struct inode *inode,
                            uint64_t length_bytes)
{
    const struct service *service = revocation->op->service;
    const struct namespace *ns = service->parts.ns;
    struct inode_attr attr;
    ns_attr(ns, inode, &attr);
    if (attr.type != INODE_FILE) {
        return;
    }
    uint32_t end = attr.chunk_count;
    for (; end > 0 && (uint64_t)(end - 1) * attr.chunk_size_bytes >= length_bytes; end--) {
        if (attr.chunk_count - end == REVOKE_LOOK_CHUNKS) {
            break;
        }
        const struct chunk *chunk = ns_chunk_at(ns, inode, end - 1);
        if (chunk != NULL) {
            revoke_chunk(revocation, chunk);
        }
    }
    if (attr.chunk_count - end < REVOKE_LOOK_CHUNKS) {
        return;
    }
    /* A long file: go by the leases instead. Writers of the chunks that stay ask for new ones. */
    const void *cursor = NULL;
    struct lease_grant grant;
    while (lease_next_granted(service->leases, &cursor, &grant)) {
        const struct chunk *chunk = chunkmap_find(ns_chunkmap(service->parts.ns), grant.handle);
        if (chunk != NULL && ns_chunk_owner(ns, chunk) == inode) {
            revoke_at(revocation, grant.handle, grant.members[0], 0);
        }
    }
}
