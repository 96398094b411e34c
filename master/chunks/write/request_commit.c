/* COMMIT: records the lengths that a writer has made durable on every replica. */
#include "master/chunks/lease/lease_module.h"
#include "master/fs/sessions/sessions.h"
#include "write.h"

static void parse(struct request *request)
{
    const Gfs__CommitRequest *msg = request->msg;
    request->file =
        (struct request_file){.access = REQUEST_FILE_WRITE, .id = msg->inode, .changes = true};
    request->change.write = REQUEST_COMMITS;
}

enum gfs_err service_commit(struct op *op, struct inode *inode, const Gfs__CommitRequest *msg,
                            int64_t now_ms)
{
    struct ns_commit_chunk *chunks = op_alloc(op, msg->n_chunks, sizeof(*chunks));
    if (chunks == NULL) {
        return GFS_ERR_NO_MEMORY;
    }
    for (size_t i = 0; i < msg->n_chunks; i++) {
        chunks[i] = (struct ns_commit_chunk){
            .index = msg->chunks[i]->index,
            .handle = msg->chunks[i]->handle,
            .version = msg->chunks[i]->version,
            .length_bytes = msg->chunks[i]->length,
        };
    }
    service_stable_note_commit(op->service, inode_id(inode));
    enum gfs_err err =
        ns_commit_written(service_ns(op->service), inode, msg->length, chunks, msg->n_chunks,
                          msg->written_ns, now_ms, service_changes(op->service));
    for (size_t i = 0; err == GFS_OK && i < msg->n_chunks; i++) {
        lease_note_commit(service_leases(op->service), chunks[i].handle, chunks[i].version,
                          journal_appended(service_journal(op->service)) + 1);
    }
    return err;
}

void service_committed(const struct request *request, const Gfs__CommitRequest *msg,
                       Gfs__CommitReply *reply)
{
    struct inode_attr attr;
    ns_attr(request->ns, request->file.inode, &attr);
    reply->change_after = attr.change;
    reply->length = attr.length_bytes;
    if (msg->ends_reservation && request->session != NULL) {
        ns_reservation_end(request->ns, attr.inode, request->session->record.id, 0);
    }
}

/* If such a commit is lost, the data is not. */
static bool changes_only_times(const struct service *service, const struct inode *inode,
                               const Gfs__CommitRequest *msg)
{
    const struct namespace *ns = service_ns(service);
    uint64_t durable = journal_durable(service_journal(service));
    struct inode_attr attr;
    ns_attr(ns, inode, &attr);
    for (size_t i = 0; i < msg->n_chunks; i++) {
        const Gfs__CommitChunk *written = msg->chunks[i];
        const struct chunk *chunk = ns_chunk_at(ns, inode, written->index);
        if (chunk == NULL || written->length > chunk->length_bytes ||
            ns_pending_chunk(ns, chunk->handle) > durable ||
            !lease_may_lose_commit(service_leases(service), chunk->handle, written->version,
                                   durable)) {
            return false;
        }
    }
    return msg->n_chunks > 0 && msg->length <= attr.length_bytes;
}

static enum gfs_err apply(struct op *op, struct request *request)
{
    const Gfs__CommitRequest *msg = request->msg;
    struct inode *inode = request->file.inode;
    Gfs__CommitReply *reply = op->reply;
    ns_anonymous_touch(request->ns, inode, ns_uptime_ms(request->ns));
    reply->change_before = ns_change(request->ns, inode);
    reply->is_early = msg->data_only && changes_only_times(op->service, inode, msg);
    enum gfs_err err = service_commit(op, inode, msg, request->now_ms);
    if (err == GFS_OK && ns_change(request->ns, inode) < msg->confirms) {
        err = ns_commit_times(request->ns, inode, msg->written_ns, request->now_ms,
                              service_changes(op->service));
    }
    if (err == GFS_OK) {
        op->is_early = reply->is_early;
        service_committed(request, msg, reply);
        reply->attr = request->session != NULL ? op_make_attr(op, inode) : NULL;
    }
    return err;
}

const struct request_type request_commit = {
    .flags = REQUEST_GROWS_FILE,
    .parse = parse,
    .apply = apply,
};
