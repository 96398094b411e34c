/*
 * APPENDED: a primary reports records that have reached every replica (decision 12). One journal
 * change makes all lengths in the message durable; then the primary answers its clients. In a
 * long run of appends the reply does not wait for that: see service_lazy.c.
 */
#include <stdlib.h>

#include "lease_module.h"
#include "master/cluster/lineage/lineage_module.h"
#include "master/cluster/servers/servers_module.h"
#include "master/fs/retention/retention_module.h"
#include "master/fs/sessions/sessions_module.h"
#include "master/fs/wait/wait.h"

#define APPENDED_MAX 4096u

static enum gfs_err append_one(struct service *service, uint16_t slot,
                               const Gfs__AppendedChunk *told, uint64_t *ret_inode)
{
    struct chunk *chunk = service_live_chunk(service, told->handle);
    uint32_t version;
    uint16_t holder;
    if (chunk == NULL) {
        return GFS_ERR_STALE_HANDLE;
    }
    if (!lease_holder(service_leases(service), told->handle, &version, &holder) || holder != slot ||
        version != told->version || chunk->version != version || chunk->references != 1) {
        return GFS_ERR_STALE_VERSION;
    }
    const struct inode *file = ns_chunk_owner(service_ns(service), chunk);
    if (file != NULL && service_check_write(service, file, NULL) != GFS_OK) {
        return GFS_ERR_STALE_VERSION; /* the producer asks for a lease, and learns why */
    }
    if (file != NULL &&
        !sessions_recall_delegations(service_sessions(service), inode_id(file), NULL)) {
        session_polls_wake(service);
        return GFS_ERR_STALE_VERSION; /* the next primary reports the records again */
    }
    return service_append_commit(service, chunk, told->length, ret_inode);
}

/* The primary learns of the commit before the records are acknowledged. */
static void add_mark(struct op *op)
{
    Gfs__AppendedReply *reply = op->reply;
    struct lineage_mark *mark = op_alloc(op, 1, sizeof(*mark));
    if (mark != NULL) {
        reply->mark = service_lineage_mark(op->service, mark);
    }
}

static void append_all(struct op *op, uint16_t slot, const Gfs__AppendedRequest *msg)
{
    struct service *service = op->service;
    Gfs__AppendedReply *reply = op->reply;
    uint32_t *errors = op_alloc(op, msg->n_chunks + 1, sizeof(*errors));
    uint64_t *inodes = calloc(msg->n_chunks + 1, sizeof(*inodes));
    if (errors == NULL || inodes == NULL) {
        free(inodes);
        op_fail(op, GFS_ERR_NO_MEMORY, 0, NULL);
        return;
    }
    bool all_listed = true;
    for (size_t i = 0; i < msg->n_chunks; i++) {
        errors[i] = (uint32_t)append_one(service, slot, msg->chunks[i], &inodes[i]);
        all_listed &= service_lazy_note_append(service, msg->chunks[i]->handle, errors[i]);
    }
    reply->errors = errors;
    reply->n_errors = msg->n_chunks;
    size_t count = msg->n_chunks; /* the message may be gone after this */
    op->sending = add_mark;
    service_lazy_commit(op, all_listed);
    for (size_t i = 0; i < count; i++) {
        if (inodes[i] != 0) {
            service_wait_wake(service, inodes[i]);
        }
    }
    free(inodes);
}

static void serve_appended(struct service *service, struct rpc_request *take_request)
{
    const Gfs__AppendedRequest *msg = (const void *)take_request->msg;
    const struct registry_server *server =
        registry_find(service_registry(service), take_request->peer_id);
    if (server == NULL || !server->up || server->link != take_request->conn) {
        service_refuse(take_request, GFS_ERR_UNKNOWN_SERVER, "register first");
        return;
    }
    if (msg->n_chunks > APPENDED_MAX) {
        service_refuse(take_request, GFS_ERR_INVAL, "too many chunks");
        return;
    }
    uint16_t slot = server->slot;
    struct op *op = service_is_full(service, take_request) ? NULL : op_new(service, take_request);
    if (op != NULL) {
        append_all(op, slot, msg);
    }
}

const struct request_type request_appended = {.serve = serve_appended};
