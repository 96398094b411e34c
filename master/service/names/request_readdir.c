/* READDIR: a page of a directory, now or at an earlier time. */
#include "master/repair/repair.h"
#include "master/service/chunks/chunks.h"
#include "names.h"

#define LIST_PAGE_MAX   256U   /* entries in one reply: a millisecond or two with cold caches */
#define LIST_CHUNKS_MAX 20000U /* whose replicas are counted for one reply */
#define LIST_PAST_MAX   10000U /* history records read per request */

static void parse(struct request *request)
{
    const Gfs__ReaddirRequest *msg = request->msg;
    request->stale_ms = msg->shadow_ms;
    request->historic = msg->at_ms != 0;
    if (!request->historic) {
        request_add_path_at(request, msg->base_inode, msg->path, msg->follow, NS_ACCESS_READ,
                            REQUEST_READS);
    }
}

/* NULL: no memory. */
static Gfs__ReaddirReply *make_listing(struct op *op, const struct ns_entry *entries, size_t count,
                                       bool more)
{
    Gfs__ReaddirReply *reply = op_make_reply(op, &gfs__readdir_reply__descriptor);
    Gfs__DirEntry **list = op_alloc(op, count, sizeof(*list));
    Gfs__DirEntry *items = op_alloc(op, count, sizeof(*items));
    Gfs__Attr *attrs = op_alloc(op, count, sizeof(*attrs));
    if (reply == NULL || list == NULL || items == NULL || attrs == NULL) {
        return NULL;
    }
    for (size_t i = 0; i < count; i++) {
        gfs__dir_entry__init(&items[i]);
        items[i].name = op_copy(op, entries[i].name.data, entries[i].name.len_bytes);
        op_set_attr(op, entries[i].inode, &attrs[i]);
        items[i].attr = &attrs[i];
        list[i] = &items[i];
    }
    reply->entries = list;
    reply->n_entries = count;
    reply->more = more;
    return reply;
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

/* A page of the current entries; with a time, without those that did not exist then. */
static enum gfs_err list_present(struct op *op, const struct request *request,
                                 const struct inode *dir)
{
    const Gfs__ReaddirRequest *msg = request->msg;
    struct ns_entry entries[LIST_PAGE_MAX];
    bool is_limited = !request->historic && msg->limit > 0 && msg->limit < LIST_PAGE_MAX;
    size_t count = 0;
    bool more = false;
    enum gfs_err err = msg->after.len > GFS_NAME_MAX_BYTES
                           ? GFS_ERR_NAME_TOO_LONG
                           : ns_list(op->ns, dir, msg->after.data, msg->after.len, entries,
                                     is_limited ? msg->limit : LIST_PAGE_MAX, &count, &more);
    if (err != GFS_OK) {
        return err;
    }
    struct path_name last = count > 0 ? entries[count - 1].name : (struct path_name){0};
    if (request->historic) {
        count = ns_keep_at(op->ns, msg->at_ms, entries, count);
    }
    Gfs__ReaddirReply *reply = make_listing(op, entries, count, more);
    if (reply == NULL) {
        return GFS_ERR_NO_MEMORY;
    }
    reply->age_ms = request->age_ms;
    if (request->historic) {
        reply->after = op_copy(op, last.data, last.len_bytes);
    } else if (msg->count_replicas && request->follower == NULL) {
        count_replicas(op->service, entries, reply);
    }
    return GFS_OK;
}

/* A page of the entries that existed at that time and have gone since. */
static enum gfs_err list_past(struct op *op, const struct request *request, const struct inode *dir)
{
    const Gfs__ReaddirRequest *msg = request->msg;
    struct ns_entry entries[LIST_PAGE_MAX];
    struct ns_trash_place place = {msg->seq, msg->ref};
    size_t count = 0;
    bool more = false;
    ns_list_past(op->ns, &request->user, dir, msg->at_ms, &place, LIST_PAST_MAX, entries,
                 LIST_PAGE_MAX, &count, &more);
    Gfs__ReaddirReply *reply = make_listing(op, entries, count, more);
    if (reply == NULL) {
        return GFS_ERR_NO_MEMORY;
    }
    reply->seq = place.seq;
    reply->ref = place.ref;
    return GFS_OK;
}

static enum gfs_err apply(struct op *op, struct request *request)
{
    const Gfs__ReaddirRequest *msg = request->msg;
    if (!request->historic) {
        const struct ns_resolved *at = &request->paths[0].at;
        return at->err == GFS_OK ? list_present(op, request, at->inode) : at->err;
    }
    struct inode *dir = NULL;
    const struct ns_address address = request_address(msg->base_inode, msg->path, msg->follow);
    enum gfs_err err = service_lookup_at(op, &address, msg->at_ms, true, &dir);
    if (err != GFS_OK) {
        return err;
    }
    return msg->past ? list_past(op, request, dir) : list_present(op, request, dir);
}

static void depends(struct read_deps *deps)
{
    const Gfs__ReaddirReply *reply = deps->reply;
    if (deps->inode == NULL) {
        return;
    }
    read_require(deps, ns_pending_entries(deps->ns, deps->inode));
    if (reply == NULL) {
        read_require(deps, ns_pending_attr(deps->ns, inode_id(deps->inode)));
    }
    for (size_t i = 0; reply != NULL && i < reply->n_entries; i++) {
        read_require(deps, ns_pending_attr(deps->ns, reply->entries[i]->attr->inode));
    }
}

const struct request_type request_readdir = {
    .flags = REQUEST_READ_ONLY | REQUEST_SHOWS_LENGTHS | REQUEST_PUBLIC,
    .parse = parse,
    .apply = apply,
    .depends = depends,
};
