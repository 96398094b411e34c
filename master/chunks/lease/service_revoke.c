/*
 * Revokes the leases of chunks that a truncation drops. Their primaries would otherwise go on
 * acknowledging writes that no file has. A dropped chunk gets no new lease, so its writer is
 * refused, asks the master, and sends the write to a new chunk.
 *
 * If the primary cannot be told, a round raises the version of the other replicas. They then refuse
 * its writes, and a write needs all replicas.
 */
#include <stdlib.h>
#include <sys/param.h>

#include "lease_module.h"
#include "master/chunks/placement/placement_module.h"
#include "master/cluster/servers/servers_module.h"

#define REVOKE_LOOK_CHUNKS 256U /* from the end of the file */
#define REVOKE_GRACE_MS    100U

struct revoke_call {
    struct service_revocation *revocation;
    struct loop *loop;
    struct loop_task task;
    uint64_t handle;
    uint32_t length_bytes; /* of the chunk, before it was dropped */
    uint16_t slot;         /* SERVICE_NO_SLOT: the primary is not known */
    bool was_told;
    bool has_timer;
    struct loop_timer timer;
    struct op round; /* the round's waiter: an op without a request */
};

static void call_end(struct revoke_call *take_call)
{
    struct service_revocation *revocation = take_call->revocation;
    if (take_call->has_timer) {
        loop_timer_release(&take_call->timer);
    }
    free(take_call);
    if (--revocation->pending == 0) {
        revocation->done(revocation->op);
    }
}

/* The round of a dropped chunk fails, but only after its replicas have the new version. */
static void round_ended(struct op *op, enum gfs_err err, const struct lease_grant *grant)
{
    call_end(container_of(op, struct revoke_call, round));
}

/* False: the lease is left to expire. It is not extended. */
static bool begin_round(struct service *service, struct revoke_call *call)
{
    const struct chunk *chunk = chunkmap_find(ns_chunkmap(service_ns(service)), call->handle);
    if (chunk == NULL || service_is_stopping(service) || service_is_outdated(service)) {
        return false;
    }
    struct lease_chunk state;
    service_lease_chunk(service, chunk, &call->slot, 1, &state);
    if (chunk_released(chunk)) { /* it has neither field any more */
        state.length_bytes = call->length_bytes;
        state.cut = false;
    }
    call->round = (struct op){.service = service, .leased = round_ended};
    return lease_settle(service_leases(service), &state, &call->round.waiter) == GFS_OK;
}

static void call_arrived(struct loop_task *task)
{
    struct revoke_call *call = container_of(task, struct revoke_call, task);
    struct service *service = call->revocation->op->service;
    if (!call->was_told && begin_round(service, call)) {
        service_run_effects(service);
    } else {
        call_end(call);
    }
}

/* On any loop. answer is NULL if nothing was sent. */
static void call_done(void *arg, const struct rpc_answer *answer)
{
    struct revoke_call *call = arg;
    call->was_told = answer != NULL && answer->err == GFS_OK;
    call->task.fn = call_arrived;
    loop_post(call->loop, &call->task);
}

static void call_send(struct revoke_call *take_call)
{
    const struct service *service = take_call->revocation->op->service;
    const struct registry_server *server = registry_get(service_registry(service), take_call->slot);
    if (server == NULL || !server->up || service_is_outdated(service)) {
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
        .timeout_ms = (uint32_t)service_options(service)->set_version_timeout_ms,
        .done = call_done,
        .arg = take_call,
    };
    rpc_call(server->link, &args);
}

static void call_due(struct loop_timer *timer)
{
    call_send(container_of(timer, struct revoke_call, timer));
}

static void revoke_at(struct service_revocation *revocation, const struct chunk *chunk,
                      uint16_t slot, uint64_t delay_ms)
{
    struct revoke_call *call = need_memory(sizeof(*call));
    *call = (struct revoke_call){.revocation = revocation,
                                 .loop = service_loop(revocation->op->service),
                                 .handle = chunk->handle,
                                 .length_bytes = chunk->length_bytes,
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
        !lease_find_granted(service_leases(service), chunk->handle, loop_now_ms(), &grant)) {
        return 0;
    }
    uint64_t age_ms = service_options(service)->lease_ms - grant.remaining_ms;
    return age_ms < REVOKE_GRACE_MS ? REVOKE_GRACE_MS - age_ms : 0;
}

static void revoke_chunk(struct service_revocation *revocation, const struct chunk *chunk)
{
    const struct service *service = revocation->op->service;
    uint32_t version = 0;
    uint16_t primary = 0;
    if (lease_holder(service_leases(service), chunk->handle, &version, &primary)) {
        revoke_at(revocation, chunk, primary, grace_ms(service, chunk));
        return;
    }
    if (chunk->references > 1 || !chunk_has_replicas(ns_chunkmap(service_ns(service)), chunk)) {
        return; /* it has no lease */
    }
    /* The lease from before a round, or from an earlier master, may be on any replica. */
    if (service_is_young(service) || lease_is_known(service_leases(service), chunk->handle)) {
        for (uint32_t i = 0; i < chunk->location_count; i++) {
            revoke_at(revocation, chunk,
                      chunk_location(ns_chunkmap(service_ns(service)), chunk, i).server, 0);
        }
    }
    /* Or on a server that has not reported, or has gone down, which leaves the chunk in doubt. */
    if (chunk->doubted ||
        (service_is_young(service) && chunk->location_count < chunk_copies(chunk) &&
         service_is_somebody_unheard(service))) {
        revoke_at(revocation, chunk, SERVICE_NO_SLOT, 0);
    }
}

/* The chunks that a truncation drops, as far as they are examined one by one. */
struct dropped {
    uint32_t first, end;
};

static struct dropped find_dropped(const struct namespace *ns, const struct inode *inode,
                                   uint64_t length_bytes)
{
    struct inode_attr attr;
    ns_attr(ns, inode, &attr);
    uint32_t end = attr.type == INODE_FILE ? attr.chunk_count : 0;
    uint32_t first = end;
    while (first > 0 && end - first < REVOKE_LOOK_CHUNKS &&
           (uint64_t)(first - 1) * attr.chunk_size_bytes >= length_bytes) {
        first--;
    }
    return (struct dropped){first, end};
}

bool service_revoke_range_awaits_reports(const struct service *service, const struct inode *inode,
                                         uint32_t first, uint32_t count)
{
    bool is_starting = service_is_young(service) && service_is_starting(service);
    bool has_lost_lease =
        module_servers(service)->doubted_ms != 0 &&
        loop_now_ms() < module_servers(service)->doubted_ms + service_options(service)->lease_ms;
    if (!is_starting && !has_lost_lease) {
        return false;
    }
    for (uint32_t i = first; i < first + count; i++) {
        const struct chunk *chunk = ns_chunk_at(service_ns(service), inode, i);
        if (chunk == NULL || chunk->references > 1) {
            continue;
        }
        struct lease_chunk state;
        service_lease_chunk(service, chunk, NULL, 0, &state);
        if (is_starting && service_awaits_replicas(service, &state)) {
            return true;
        }
        /* No round can fence its lease, so that must expire, or the replicas return. */
        if (has_lost_lease && chunk->doubted &&
            state.count < MIN(chunk_copies(chunk), service_options(service)->min_replicas)) {
            return true;
        }
    }
    return false;
}

bool service_revoke_awaits_reports(const struct service *service, const struct inode *inode,
                                   uint64_t length_bytes)
{
    struct dropped dropped = find_dropped(service_ns(service), inode, length_bytes);
    return service_revoke_range_awaits_reports(service, inode, dropped.first,
                                               dropped.end - dropped.first);
}

void service_revoke_range(struct service_revocation *revocation, const struct inode *inode,
                          uint32_t first, uint32_t count)
{
    for (uint32_t i = first + count; i > first; i--) {
        const struct chunk *chunk = ns_chunk_at(service_ns(revocation->op->service), inode, i - 1);
        if (chunk != NULL) {
            revoke_chunk(revocation, chunk);
        }
    }
}

void service_revoke_dropped(struct service_revocation *revocation, const struct inode *inode,
                            uint64_t length_bytes)
{
    const struct service *service = revocation->op->service;
    const struct namespace *ns = service_ns(service);
    struct dropped dropped = find_dropped(ns, inode, length_bytes);
    service_revoke_range(revocation, inode, dropped.first, dropped.end - dropped.first);
    if (dropped.end - dropped.first < REVOKE_LOOK_CHUNKS) {
        return;
    }
    /* A long file: go by the leases instead. Writers of the chunks that stay ask for new ones. */
    const void *cursor = NULL;
    struct lease_grant grant;
    while (lease_next_granted(service_leases(service), &cursor, &grant)) {
        const struct chunk *chunk = chunkmap_find(ns_chunkmap(service_ns(service)), grant.handle);
        if (chunk != NULL && ns_chunk_owner(ns, chunk) == inode) {
            revoke_at(revocation, chunk, grant.members[0], 0);
        }
    }
}
