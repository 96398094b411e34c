/* SNAPSHOTS_LIST and SNAPSHOTS_DIFF. Layer 6. */
#include "snapshots.h"
#include "snapshots.pb-c.h"

#define PAGE_DIRS      64U
#define PAGE_SNAPSHOTS 1000U
#define PAGE_STEPS     20000U /* of ns_view_relate */

static void parse_list(struct request *request)
{
    const Gfs__SnapshotsListRequest *msg = request->msg;
    request_add_path(request, msg->path, NS_ACCESS_READ, REQUEST_READS);
}

/* Returns the number of its snapshots. */
static size_t add_dir(struct op *op, const struct request *request, const struct inode *dir,
                      Gfs__SnapshotsListReply *reply)
{
    const Gfs__SnapshotRecord *records[GFS_SNAPSHOTS_MAX];
    size_t count = ns_snapshots_of(op->ns, inode_id(dir), records);
    Gfs__SnapshotInfo **infos = op_make_list(op, &gfs__snapshot_info__descriptor, count);
    if (count == 0 || infos == NULL) {
        return 0;
    }
    for (size_t i = 0; i < count; i++) {
        const Gfs__SnapshotRecord *record = records[count - 1 - i];
        infos[i]->name = op_copy(op, record->name.data, record->name.len);
        infos[i]->time_ms = record->time_ms;
        infos[i]->is_scheduled = record->periods != 0;
        if (request_is_privileged(request)) {
            infos[i]->held_bytes = service_histories_held_bytes(op->service, record->number);
        }
    }
    Gfs__SnapshotsOfDir *entry = reply->dirs[reply->n_dirs++];
    entry->path = op_copy_path(op, dir);
    entry->snapshots = infos;
    entry->n_snapshots = count;
    return count;
}

static enum gfs_err apply_list(struct op *op, struct request *request)
{
    const Gfs__SnapshotsListRequest *msg = request->msg;
    const struct ns_resolved *top = &request->paths[0].at;
    if (msg->below && !request_is_privileged(request)) {
        return op_refuse(op, GFS_ERR_ACCESS, "only administrators list those of a whole tree");
    }
    if (top->err != GFS_OK) {
        return top->err;
    }
    Gfs__SnapshotsListReply *reply = op->reply;
    if ((reply->dirs = op_make_list(op, &gfs__snapshots_of_dir__descriptor, PAGE_DIRS)) == NULL) {
        return GFS_ERR_NO_MEMORY;
    }
    if (!msg->below) {
        (void)add_dir(op, request, top->inode, reply);
        return GFS_OK;
    }
    size_t count = 0;
    reply->after = msg->after;
    while (count < PAGE_SNAPSHOTS && reply->n_dirs < PAGE_DIRS &&
           (reply->after = history_next_dir(op->ns, reply->after)) != 0) {
        struct inode *dir = NULL;
        if (ns_inode(op->ns, reply->after, &dir) == GFS_OK &&
            ns_is_below(op->ns, dir, inode_id(top->inode))) {
            count += add_dir(op, request, dir, reply);
        }
    }
    return GFS_OK;
}

static void depends_on_snapshots(struct read_deps *deps)
{
    read_require(deps, ns_pending_snapshots(deps->ns));
}

const struct request_type request_snapshots_list = {
    .flags = REQUEST_READ_ONLY,
    .parse = parse_list,
    .apply = apply_list,
    .depends = depends_on_snapshots,
};

static void parse_diff(struct request *request)
{
    const Gfs__SnapshotsDiffRequest *msg = request->msg;
    const uint64_t dirs[] = {msg->from_inode, msg->to_inode};
    for (size_t i = 0; i < 2; i++) {
        request_add_path_at(request, dirs[i], (ProtobufCBinaryData){0}, GFS__FOLLOW__FOLLOW_NONE,
                            NS_ACCESS_READ, REQUEST_READS);
    }
}

/* As ns_view_compare, for a directory that only this side has. */
static enum gfs_err list_side(struct namespace *ns, const struct inode *dir, size_t side,
                              struct path_name after, struct ns_view_page *ret_page)
{
    enum gfs_err err = ns_view_list(ns, dir, after, NS_VIEW_PAGE / 2, ret_page);
    for (size_t i = ret_page->count; err == GFS_OK && i > 0; i--) {
        struct ns_entry entry = ret_page->entries[i - 1], *pair = &ret_page->entries[2 * (i - 1)];
        pair[side] = entry;
        pair[1 - side] = (struct ns_entry){.name = entry.name};
    }
    ret_page->count *= 2;
    return err;
}

/* A directory's link count is 1 in a snapshot. */
static bool is_one_inode(const Gfs__SnapshotsDifference *difference)
{
    const Gfs__Attr *from = difference->from, *to = difference->to;
    return from != NULL && to != NULL &&
           (from->inode ^ to->inode) % (1ULL << GFS_SNAPSHOTS_SHIFT) == 0 &&
           (from->nlink == to->nlink || (enum inode_type)to->type == INODE_DIR);
}

static void describe(struct op *op, const struct inode *const dirs[2],
                     const struct ns_entry pair[2], Gfs__SnapshotsDifference *difference,
                     uint32_t *inout_steps)
{
    struct namespace *ns = service_ns(op->service);
    difference->name = op_copy(op, pair->name.data, pair->name.len_bytes);
    if (pair[0].inode != NULL) {
        difference->from = op_make_attr(op, pair[0].inode);
        difference->is_removed =
            ns_view_relate(ns, pair[0].inode, dirs[1], inout_steps) == NS_VIEW_ABSENT;
    }
    if (pair[1].inode != NULL) {
        enum ns_view_relation relation = ns_view_relate(ns, pair[1].inode, dirs[0], inout_steps);
        difference->to = op_make_attr(op, pair[1].inode);
        difference->is_added = relation == NS_VIEW_ABSENT;
        difference->is_modified = relation == NS_VIEW_MODIFIED;
        difference->is_same = relation == NS_VIEW_SAME && is_one_inode(difference);
    }
}

static enum gfs_err apply_diff(struct op *op, struct request *request)
{
    const Gfs__SnapshotsDiffRequest *msg = request->msg;
    const struct ns_resolved *from = &request->paths[0].at, *to = &request->paths[1].at;
    const struct path_name after = {msg->after.data, (uint32_t)msg->after.len};
    struct ns_view_page page;
    enum gfs_err err = from->err != GFS_OK ? from->err : to->err;
    const struct inode *dirs[] = {from->inode, to->inode};
    if (err == GFS_OK) {
        err = msg->only_from || msg->only_to
                  ? list_side(request->ns, dirs[msg->only_to], msg->only_to, after, &page)
                  : ns_view_compare(request->ns, dirs, after, &page);
    }
    if (err != GFS_OK) {
        return err;
    }
    if (msg->only_self) {
        page = (struct ns_view_page){{{.inode = from->inode}, {.inode = to->inode}}, .count = 2};
    }
    Gfs__SnapshotsDiffReply *reply = op->reply;
    Gfs__SnapshotsDifference **list =
        op_make_list(op, &gfs__snapshots_difference__descriptor, page.count / 2);
    if (list == NULL) {
        return GFS_ERR_NO_MEMORY;
    }
    size_t count = 0;
    for (uint32_t steps = 0; count < page.count / 2 && steps < PAGE_STEPS; count++) {
        describe(op, dirs, &page.entries[2 * count], list[count], &steps);
    }
    if (count < page.count / 2) {
        page.last = page.entries[2 * count - 1].name;
        page.more = true;
    }
    reply->differences = list;
    reply->n_differences = count;
    reply->after = op_copy(op, page.last.data, page.more ? page.last.len_bytes : 0);
    return GFS_OK;
}

const struct request_type request_snapshots_diff = {
    .flags = REQUEST_READ_ONLY | REQUEST_SHOWS_LENGTHS | REQUEST_READS_SNAPSHOTS,
    .parse = parse_diff,
    .apply = apply_diff,
    .depends = read_require_all,
};
