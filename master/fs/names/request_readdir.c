/* READDIR: a page of a directory, now or at an earlier time. */
#include <sys/param.h>

#include "master/chunks/coding/coding_module.h"
#include "master/chunks/repair/repair.h"
#include "master/chunks/repair/repair_module.h"
#include "master/core/service/core.h"
#include "master/fs/sessions/sessions_module.h"
#include "master/fs/trash/trash.h"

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
    if (msg->past) {
        request->flags &= ~(unsigned)REQUEST_PUBLIC;
    }
}

/* From at most `samples` chunks, evenly spaced, and the last one, which is often shorter. */
static int64_t saved_bytes(struct namespace *ns, const struct inode *file, const Gfs__Attr *attr,
                           uint32_t samples)
{
    int64_t sum = 0;
    uint32_t step = attr->chunk_count / samples + 1;
    for (uint32_t index = 0; index < attr->chunk_count;) {
        const struct chunk *chunk = ns_chunk_at(ns, file, index);
        uint32_t after = attr->chunk_count - 1 - index;
        uint32_t weight = after == 0 ? 1 : MIN(step, after);
        if (chunk != NULL) {
            const struct layout layout = chunk_layout(ns_chunkmap(ns), chunk);
            if (layout.first_part != 0) {
                sum += coded_saved_bytes(layout_totals(&layout, chunk->length_bytes, attr->goal)) *
                       weight;
            }
        }
        index += weight;
    }
    return sum;
}

/* NULL: no memory. */
static Gfs__ReaddirReply *make_listing(struct op *op, const struct request *request,
                                       const struct ns_entry *entries, size_t count, bool more)
{
    const Gfs__ReaddirRequest *msg = request->msg;
    Gfs__ReaddirReply *reply = op->reply;
    Gfs__DirEntry **items = op_make_list(op, &gfs__dir_entry__descriptor, count);
    Gfs__Attr *attrs = op_alloc(op, count, sizeof(*attrs));
    if (items == NULL || attrs == NULL) {
        return NULL;
    }
    for (size_t i = 0; i < count; i++) {
        items[i]->name = op_copy(op, entries[i].name.data, entries[i].name.len_bytes);
        op_set_attr(op, entries[i].inode, &attrs[i]);
        items[i]->attr = &attrs[i];
        if (msg->count_replicas && ns_chunkmap(request->ns)->part_count > 0) {
            items[i]->saved_bytes = saved_bytes(request->ns, entries[i].inode, &attrs[i],
                                                LIST_CHUNKS_MAX / (uint32_t)count);
        }
    }
    reply->entries = items;
    reply->n_entries = count;
    reply->more = more;
    return reply;
}

/* Returns how many parts it looked at. */
static uint32_t count_file(struct op *op, const struct repair_view *view, const struct inode *file,
                           Gfs__DirEntry *entry)
{
    struct redundancy worst = {.good = UINT32_MAX};
    uint32_t parts = 0;
    for (uint32_t index = 0; index < entry->attr->chunk_count; index++) {
        const struct chunk *chunk = ns_chunk_at(op->ns, file, index);
        if (chunk == NULL || chunk->length_bytes == 0) {
            continue;
        }
        struct repair_health health;
        repair_health(view, chunk, &health);
        const struct redundancy redundancy = redundancy_of(view->map, chunk, &health);
        if (!entry->replicas_counted || redundancy_copies(redundancy) < entry->replicas) {
            entry->replicas = redundancy_copies(redundancy);
        }
        entry->replicas_counted = true;
        worst = redundancy_worse(worst, redundancy);
        parts += code_parts(health.parts.code);
    }
    if (worst.code.data > 0) {
        char code[CODE_TEXT_BYTES] = "";
        entry->code = (char *)op_copy(op, code_format(worst.code, code), sizeof(code)).data;
        entry->good_parts = worst.good;
    }
    return parts;
}

static void count_replicas(struct op *op, const struct ns_entry *entries, Gfs__ReaddirReply *reply)
{
    struct repair_view view;
    service_repair_view(op->service, &view);
    uint32_t looks = 0;
    for (size_t i = 0; i < reply->n_entries; i++) {
        Gfs__DirEntry *entry = reply->entries[i];
        if ((uint64_t)looks + entry->attr->chunk_count <= LIST_CHUNKS_MAX) {
            looks += entry->attr->chunk_count + count_file(op, &view, entries[i].inode, entry);
        }
    }
}

/* A page of the current entries; with a time, without those that did not exist then. */
static enum gfs_err list_present(struct op *op, const struct request *request,
                                 const struct inode *dir)
{
    const Gfs__ReaddirRequest *msg = request->msg;
    bool is_limited = !request->historic && msg->limit > 0 && msg->limit < LIST_PAGE_MAX;
    const struct path_name after = {msg->after.data, (uint32_t)msg->after.len};
    struct ns_view_page page;
    enum gfs_err err =
        msg->after.len > GFS_NAME_MAX_BYTES
            ? GFS_ERR_NAME_TOO_LONG
            : ns_view_list(request->ns, dir, after, is_limited ? msg->limit : LIST_PAGE_MAX, &page);
    if (err != GFS_OK) {
        return err;
    }
    if (page.count == 0 && page.more && service_peer_format(op->request->conn) < RECORD_FORMAT_4) {
        return op_refuse(op, GFS_ERR_UNSUPPORTED, "this client is too old to list that snapshot");
    }
    if (request->historic) {
        page.count = ns_keep_at(op->ns, msg->at_ms, page.entries, page.count);
    }
    Gfs__ReaddirReply *reply = make_listing(op, request, page.entries, page.count, page.more);
    if (reply == NULL) {
        return GFS_ERR_NO_MEMORY;
    }
    reply->age_ms = request->age_ms;
    if (msg->wants_delegation && !request->historic && !page.more &&
        msg->base_inode >> GFS_SNAPSHOTS_SHIFT == 0) {
        reply->delegation_epoch = service_delegate_listing(op, request, dir);
    }
    if (request->historic || page.count == 0) {
        reply->after = op_copy(op, page.last.data, page.last.len_bytes);
    } else if (msg->count_replicas && request->follower == NULL) {
        count_replicas(op, page.entries, reply);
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
    Gfs__ReaddirReply *reply = make_listing(op, request, entries, count, more);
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
    .flags = REQUEST_READ_ONLY | REQUEST_SHOWS_LENGTHS | REQUEST_PUBLIC | REQUEST_LISTS_LENGTHS |
             REQUEST_READS_SNAPSHOTS,
    .parse = parse,
    .apply = apply,
    .depends = depends,
};
