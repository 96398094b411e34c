/* Requests about names: lookup, listing, directories, removal, renaming. */
#include "master/repair/repair.h"
#include "master/service/chunks/chunks.h"
#include "names.h"

#define LIST_PAGE_MAX   256u   /* entries in one reply: a millisecond or two with cold caches */
#define LIST_CHUNKS_MAX 20000u /* whose replicas are counted for one reply */

void service_lookup(struct service *service, struct rpc_request *take_request)
{
    const Gfs__LookupRequest *msg = (const void *)take_request->msg;
    struct inode *inode;
    if (msg->at_ms != 0) {
        service_lookup_at(service, take_request);
        return;
    }
    enum gfs_err err = ns_lookup(service->parts.ns, msg->path.data, msg->path.len, &inode);
    if (err != GFS_OK) {
        service_fail(service, take_request, err, NULL);
        return;
    }
    struct op *op = op_new(service, take_request);
    if (op == NULL) {
        return;
    }
    op_make_lookup(op, inode);
    if (op->reply != NULL) {
        ns_anonymous_touch(service->parts.ns, inode, ns_uptime_ms(service->parts.ns));
    }
    op_finish(op);
}

static void count_replicas(const struct service *service, const struct ns_entry *entries,
                           Gfs__ReaddirReply *reply)
{
    struct repair_view view;
    service_repair_view(service, &view);
    uint32_t chunks_left = LIST_CHUNKS_MAX;
    for (size_t i = 0; i < reply->n_entries; i++) {
        Gfs__DirEntry *entry = reply->entries[i];
        if (entry->attr->chunk_count > chunks_left) {
            continue;
        }
        chunks_left -= entry->attr->chunk_count;
        for (uint32_t index = 0; index < entry->attr->chunk_count; index++) {
            const struct chunk *chunk = ns_chunk_at(service->parts.ns, entries[i].inode, index);
            if (chunk == NULL || chunk->length_bytes == 0) {
                continue;
            }
            struct repair_health health;
            repair_health(&view, chunk, &health);
            if (!entry->replicas_counted || health.good.count < entry->replicas) {
                entry->replicas = health.good.count;
            }
            entry->replicas_counted = true;
        }
    }
}

void service_readdir(struct service *service, struct rpc_request *take_request)
{
    const Gfs__ReaddirRequest *msg = (const void *)take_request->msg;
    struct inode *dir;
    if (msg->at_ms != 0) {
        service_readdir_at(service, take_request);
        return;
    }
    enum gfs_err err = ns_lookup(service->parts.ns, msg->path.data, msg->path.len, &dir);
    if (err == GFS_OK && msg->after.len > GFS_NAME_MAX_BYTES) {
        err = GFS_ERR_NAME_TOO_LONG;
    }
    struct ns_entry entries[LIST_PAGE_MAX];
    size_t max = msg->limit == 0 || msg->limit > LIST_PAGE_MAX ? LIST_PAGE_MAX : msg->limit;
    size_t count = 0;
    bool more = false;
    if (err == GFS_OK) {
        err = ns_list(service->parts.ns, dir, msg->after.data, msg->after.len, entries, max, &count,
                      &more);
    }
    if (err != GFS_OK) {
        service_fail(service, take_request, err, NULL);
        return;
    }
    struct op *op = op_new(service, take_request);
    if (op != NULL) {
        Gfs__ReaddirReply *reply = op_make_listing(op, entries, count, more);
        if (reply != NULL && msg->count_replicas) {
            count_replicas(service, entries, reply);
        }
        op_finish(op);
    }
}

/* True if this is a retry of a finished operation, which must not run again. */
static bool was_done(const struct op *op, ProtobufCBinaryData id)
{
    struct opwindow_result result;
    return op_find_done(op, id, &result);
}

/* Ends an operation whose reply is empty: `err` is what the namespace said. */
static void end_change(struct op *op, enum gfs_err err, ProtobufCBinaryData id)
{
    if (err != GFS_OK) {
        changes_clear(&op->service->changes);
        op_fail(op, err, 0, NULL);
        return;
    }
    struct service *service = op->service;
    op_record_done(op, id, &(struct opwindow_result){.kind = op->request->type});
    op_answer_empty(op);
    op_commit(op);
    service_wait_check(service);
}

/* What every change begins with. NULL: the request has been answered. */
static struct op *begin_change(struct service *service, struct rpc_request *take_request,
                               ProtobufCBinaryData id)
{
    if (service_is_full(service, take_request)) {
        return NULL;
    }
    struct op *op = op_new(service, take_request);
    if (op == NULL) {
        return NULL;
    }
    if (was_done(op, id)) {
        op_answer_empty(op);
        op_finish(op);
        return NULL;
    }
    enum gfs_err err = opwindow_reserve(&service->changes);
    if (err != GFS_OK) {
        op_fail(op, err, 0, NULL);
        return NULL;
    }
    return op;
}

void service_mkdir(struct service *service, struct rpc_request *take_request)
{
    const Gfs__MkdirRequest *msg = (const void *)take_request->msg;
    struct op *op = begin_change(service, take_request, msg->op_id);
    if (op == NULL) {
        return;
    }
    struct ns_mkdir_args args = {
        .path = msg->path.data,
        .path_bytes = msg->path.len,
        .mode = msg->mode,
        .uid = msg->uid,
        .gid = msg->gid,
        .parents = msg->parents,
    };
    op_new_owner(op, msg->path, &args.uid, &args.gid);
    struct inode *inode;
    size_t new_bytes;
    enum gfs_err err = service_snapshot_touch_name(service, msg->path, &new_bytes);
    if (err == GFS_OK) {
        err = ns_mkdir(service->parts.ns, &args, service_wall_ms(), &service->changes, &inode);
    }
    if (err == GFS_OK && !changes_empty(&service->changes)) {
        service_snapshot_entered(service, msg->path, new_bytes);
    }
    end_change(op, err, msg->op_id);
}

void service_remove(struct service *service, struct rpc_request *take_request)
{
    const Gfs__RemoveRequest *msg = (const void *)take_request->msg;
    struct op *op = begin_change(service, take_request, msg->op_id);
    if (op == NULL) {
        return;
    }
    size_t new_bytes;
    struct service_bin store;
    const struct ns_bin *bin =
        msg->now ? NULL : service_bin(service, take_request, msg->path, &store);
    enum gfs_err err = service_snapshot_touch_name(service, msg->path, &new_bytes);
    if (err == GFS_OK) {
        err = ns_remove(service->parts.ns, msg->path.data, msg->path.len, msg->directory,
                        msg->recursive, bin, service_wall_ms(), &service->changes);
    }
    end_change(op, err, msg->op_id);
}

void service_rename(struct service *service, struct rpc_request *take_request)
{
    const Gfs__RenameRequest *msg = (const void *)take_request->msg;
    struct op *op = begin_change(service, take_request, msg->op_id);
    if (op == NULL) {
        return;
    }
    size_t new_bytes;
    struct service_bin from_store, to_store;
    const struct ns_bin *from_bin =
        service_bin_moved(service, take_request, msg->from, &from_store);
    const struct ns_bin *to_bin = service_bin(service, take_request, msg->to, &to_store);
    enum gfs_err err = service_snapshot_touch_name(service, msg->from, &new_bytes);
    if (err == GFS_OK) {
        err = service_snapshot_touch_name(service, msg->to, &new_bytes);
    }
    if (err == GFS_OK) {
        err = ns_rename(service->parts.ns, msg->from.data, msg->from.len, msg->to.data, msg->to.len,
                        msg->no_replace, from_bin, to_bin, service_wall_ms(), &service->changes);
    }
    if (err == GFS_OK && !changes_empty(&service->changes)) {
        service_snapshot_entered(service, msg->to, new_bytes);
    }
    end_change(op, err, msg->op_id);
}
