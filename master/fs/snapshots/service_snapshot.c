/*
 * SNAPSHOT: ends all leases below the source, then the namespace makes the copy in slices.
 *
 *   request --> HELD: look, in slices, for chunks that may have a lease; settle them --> COPYING,
 * in ^                                       |                              slices
 *                 +---------- look again -----------------+  servers came or went
 *
 * While a source is held, no lease, fresh chunk or truncation of a chunk is allowed below it
 * (service_snapshot_holds). Names, commits and lengths may change. Chunks that enter the source
 * behind the scan, or come into doubt, are settled too (service_snapshot_entered, _doubts). When
 * all are settled, copying begins, and the snapshot is the tree at that moment. From then on the
 * hold is over, and a file not yet copied is copied before it changes (service_snapshot_touch).
 *
 * Invariant: when copying begins, no server accepts a mutation, at the current version, of a chunk
 * that will be shared. A lease may be in use although the lease table does not show it as live: it
 * was granted before this master started, its server has gone down since, or a failed round
 * followed it. Chunks that may have such a lease are settled too, as are chunks whose replicas may
 * hold unacknowledged writes. Chunks that are already shared have neither.
 * Failures: a chunk with too few replicas (NO_REPLICA), timeout (BUSY), the source removed; the
 * copy then goes to the trash. A retry of the request takes over the work of its first try.
 * A source in a read-only snapshot has no leases and cannot change, so copying begins at once.
 * Every other retry is first told of any progress, which gives the client more time.
 */
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <utlist.h>

#include "gfs_progress.h"
#include "master/chunks/lease/lease_module.h"
#include "master/cluster/pairs/pairs.h"
#include "master/cluster/servers/servers_module.h"
#include "service_snapshot.h"
#include "snapshots.h"

#define SNAPSHOTS_MAX       16u
#define SNAPSHOT_PAUSE_MS   50u
#define HOLD_PAUSE_MS       2u
#define SNAPSHOT_COPY_SLICE 500u
#define SNAPSHOT_STAYS                                                                         \
    "a snapshot keeps owners and modes, so you could not remove this one: copy it, or ask an " \
    "administrator"

/* True if the operation is already done: the first try may finish while its retry is running. */
static bool was_done(const struct op *op)
{
    const Gfs__SnapshotRequest *msg = (const void *)op->request->msg;
    struct opwindow_result result;
    return op_find_done(op, msg->op_id, &result);
}

static const char *authorize_below(const struct namespace *ns, const struct ns_user *user,
                                   const struct inode *dir, const struct inode *inode, bool is_top)
{
    if (ns_access_file(ns, user, inode_id(inode), false) != GFS_OK) {
        return "you may not read a file below it";
    }
    return is_top || ns_could_take(ns, user, dir, inode) ? NULL : SNAPSHOT_STAYS;
}

/* NULL: the snapshot gets no name. */
static const struct ns_resolved *target_of(const struct request *request)
{
    return request->path_count > 1 ? &request->paths[1].at : NULL;
}

static void finish_unnamed(struct service_snapshot *snapshot, uint64_t session)
{
    enum gfs_err err = snapshot_keep_unnamed(snapshot->service, session, &snapshot->copy);
    if (err != GFS_OK) {
        snapshot_fail(snapshot, err, "too many backups are running");
    } else {
        op_finish(snapshot_let_go(snapshot));
    }
}

/* Publishes the finished copy. False: try again later. */
static bool finish(struct service_snapshot *snapshot)
{
    struct service *service = snapshot->service;
    const Gfs__SnapshotRequest *msg = (const void *)snapshot->op->request->msg;
    struct opwindow_result result = {.kind = GFS_MSG_SNAPSHOT};
    if (snapshot->copy.is_unnamed) {
        finish_unnamed(snapshot, msg->context->session);
        return true;
    }
    if (was_done(snapshot->op)) {
        op_finish(snapshot_let_go(snapshot));
        return true;
    }
    struct request request;
    struct ns_denial denial;
    request_init(&request, service_ns(service), snapshot->op->request);
    const struct ns_resolved *to = &request.paths[1].at;
    enum gfs_err err = ns_access(request.ns, &request.user, to, NS_ACCESS_REPLACE, &denial);
    if (err == GFS_OK) {
        err = pipeline_check_waiter(snapshot->op);
    }
    if (err == GFS_ERR_BUSY) {
        return false;
    }
    if (err != GFS_OK) {
        snapshot_fail(snapshot, err, "the target's permissions have changed");
        return true;
    }
    err = service_before_name_change(service, to);
    if (err != GFS_OK) {
        return false; /* the target is in another snapshot, which has too many new entries */
    }
    err = opwindow_reserve(service_changes(service));
    if (err == GFS_OK) {
        err = ns_snapshot_finish(service_ns(service), &snapshot->copy, to, service_wall_ms(),
                                 service_changes(service));
    }
    if (err != GFS_OK) {
        service_end_change(service);
        snapshot_fail(snapshot, err, snapshot_detail(err));
        return true;
    }
    op_record_done(snapshot->op, msg->op_id, &result);
    const struct rpc_request *rpc = snapshot->op->request;
    op_name_paths(snapshot->op, &request);
    ProtobufCBinaryData from_path = rpc->path.len > 0 ? rpc->path : msg->from;
    ProtobufCBinaryData to_path = rpc->to_path.len > 0 ? rpc->to_path : msg->to;
    service_event(service, EVENT_SNAPSHOT, "from=\"%.*s\" to=\"%.*s\" settled=%u inodes=%llu",
                  (int)from_path.len, (const char *)from_path.data, (int)to_path.len,
                  (const char *)to_path.data, HASH_COUNT(snapshot->settled),
                  (unsigned long long)snapshot->copy.inodes);
    struct op *op = snapshot_let_go(snapshot);
    service_name_added(service, to);
    op_commit(op);
    return true;
}

/* ---- steps --------------------------------------------------------------------------------- */

/* False: it has ended, or pauses. */
static bool run_hold(struct service_snapshot *snapshot)
{
    bool more = true;
    enum gfs_err err = pipeline_check_waiter(snapshot->op);
    if (err == GFS_OK) {
        snapshot->has_stepped = true;
        err = snapshot->hold->step(snapshot->op, &snapshot->hold_walk, &snapshot->copy, &more);
    }
    if (err == GFS_ERR_BUSY) {
        snapshot_works(snapshot, false);
        loop_timer_arm(&snapshot->timer, HOLD_PAUSE_MS);
    } else if (err != GFS_OK) {
        snapshot_fail(snapshot, err, snapshot_detail(err));
    } else if (!more) {
        snapshot->hold->done(snapshot_let_go(snapshot));
    } else {
        snapshot_more_time(snapshot);
    }
    return err == GFS_OK && more;
}

/* Everything is settled: the source as it is now becomes the snapshot. False: the snapshot failed
 * or was already done. */
static bool begin_copying(struct service_snapshot *snapshot)
{
    if (!snapshot_has_closes(snapshot)) {
        return false;
    }
    if (snapshot->hold != NULL) {
        return !snapshot->in_slice || run_hold(snapshot);
    }
    if (was_done(snapshot->op)) {
        op_finish(snapshot_let_go(snapshot));
        return false;
    }
    if (snapshot->is_range) {
        if (snapshot->in_slice) {
            snapshot_range_finish(snapshot);
        }
        return snapshot->op != NULL;
    }
    struct request request; /* names may have changed during the wait */
    request_init(&request, service_ns(snapshot->service), snapshot->op->request);
    enum gfs_err err =
        ns_snapshot_begin(request.ns, &request.paths[0].at, target_of(&request), &snapshot->copy);
    if (err == GFS_OK && snapshot->copy.walk.top != snapshot->root) {
        err = GFS_ERR_BUSY; /* the path names another inode by now */
    }
    if (err == GFS_OK && service_check_moment(snapshot->op, request.paths[0].at.inode) != GFS_OK) {
        snapshot_fail(snapshot, GFS_ERR_STARTING, snapshot->op->detail);
        return false;
    }
    if (err != GFS_OK) {
        snapshot_fail(snapshot, err, snapshot_detail(err));
        return false;
    }
    snapshot->copying = true;
    return true;
}

static void copy_slice(struct service_snapshot *snapshot)
{
    struct service *service = snapshot->service;
    bool more = !snapshot->copy.built;
    enum gfs_err err = GFS_OK;
    if (more && ns_view_number(snapshot->root) != 0) {
        const struct ns_user user = service_user(snapshot->op->request);
        err = view_clone_run(&snapshot->clone, &user, service_wall_ms(), service_changes(service));
        more = !snapshot->copy.built;
        service_save(service);
    } else if (more) {
        err = ns_snapshot_run(service_ns(service), &snapshot->copy, SNAPSHOT_COPY_SLICE,
                              service_wall_ms(), service_changes(service), &more);
        service_save(service);
    }
    if (err != GFS_OK) {
        snapshot_fail(snapshot, err,
                      err == GFS_ERR_ACCESS ? snapshot->clone.refused : snapshot_detail(err));
    } else if (!more && !finish(snapshot)) {
        snapshot_works(snapshot, false);
        loop_timer_arm(&snapshot->timer, SNAPSHOT_PAUSE_MS);
    }
}

/* One step; true: there is another. */
static bool step(struct service_snapshot *snapshot)
{
    if (snapshot->closes_until_ms != 0) {
        snapshot_begin(snapshot);
        return false;
    }
    snapshot_settle_some(snapshot);
    service_run_effects(snapshot->service);
    if (snapshot->op == NULL) {
        return false;
    }
    if (loop_now_ms() >= snapshot->until_ms) {
        snapshot_fail(snapshot, GFS_ERR_BUSY, "the leases below it did not end in time");
        return false;
    }
    if (snapshot->looked && snapshot->settling == 0) {
        snapshot_recheck_empty(snapshot);
    }
    if (snapshot->no_memory) {
        snapshot_fail(snapshot, GFS_ERR_NO_MEMORY, snapshot_detail(GFS_ERR_NO_MEMORY));
        return false;
    }
    if (snapshot->settling > 0 || snapshot->todo_next < snapshot->todo_count) {
        if (snapshot->looked || snapshot->todo_count - snapshot->todo_next >= SNAPSHOT_TODO_MAX) {
            snapshot_works(snapshot, false);
        }
        loop_timer_arm(&snapshot->timer, SNAPSHOT_PAUSE_MS);
        return false;
    }
    snapshot->todo_count = snapshot->todo_next = 0;
    if (snapshot->looked) {
        bool again = snapshot->look_again ||
                     snapshot->look_servers != module_servers(snapshot->service)->server_changes;
        if (!(again ? snapshot_begin_look(snapshot) : begin_copying(snapshot))) {
            return false;
        }
    }
    snapshot_works(snapshot, true);
    return false;
}

/* Reentrant: a settle round that ends during a step only sets `again`. */
static void run(struct service_snapshot *snapshot)
{
    snapshot->again = true;
    if (snapshot->running) {
        return;
    }
    snapshot->running = true;
    while (snapshot->again && snapshot->op != NULL) {
        snapshot->again = false;
        snapshot->again = step(snapshot) || snapshot->again;
    }
    snapshot->running = snapshot->in_slice = false;
    if (snapshot->op == NULL && snapshot->settling == 0) {
        snapshot_release(snapshot);
    }
}

static void on_timer(struct loop_timer *timer)
{
    struct service_snapshot *snapshot = container_of(timer, struct service_snapshot, timer);
    if (snapshot->copying) {
        snapshot_works(snapshot, true);
    } else {
        run(snapshot);
    }
}

static void work_slice(struct service_work *work)
{
    struct service_snapshot *snapshot = (struct service_snapshot *)work;
    snapshot->has_progress |= snapshot->copying ? !snapshot->copy.built : !snapshot->looked;
    if (!snapshot->copying) {
        if (snapshot->looked || snapshot_look_slice(snapshot)) {
            snapshot->in_slice = true;
            run(snapshot);
            return;
        }
    } else if (snapshot->is_range) {
        snapshot_range_finish(snapshot);
    } else {
        copy_slice(snapshot);
    }
    if (snapshot->op == NULL && snapshot->settling == 0) {
        snapshot_release(snapshot);
    }
}

static void work_stop(struct service_work *work)
{
    struct service_snapshot *snapshot = (struct service_snapshot *)work;
    snapshot_fail(snapshot, GFS_ERR_STOPPING, NULL);
    if (snapshot->settling == 0) {
        snapshot_release(snapshot);
    }
}

/* ---- the request --------------------------------------------------------------------------- */

static struct service_snapshot *add_snapshot(struct service *service, struct op *op, uint64_t root)
{
    size_t count;
    struct service_snapshot *snapshot;
    DL_COUNT(module_snapshots(service)->list, snapshot, count);
    snapshot = count < SNAPSHOTS_MAX ? calloc(1, sizeof(*snapshot)) : NULL;
    if (snapshot == NULL ||
        loop_timer_init(&snapshot->timer, service_loop(service), on_timer) != GFS_OK) {
        free(snapshot);
        return NULL;
    }
    snapshot->work.slice = work_slice;
    snapshot->work.stop = work_stop;
    snapshot->service = service;
    snapshot->on_settled = run;
    snapshot->op = op;
    snapshot->root = root;
    snapshot_more_time(snapshot);
    DL_APPEND(module_snapshots(service)->list, snapshot);
    return snapshot;
}

/* Finds the running first try of a retried request. */
static struct service_snapshot *find_first_try(const struct service *service,
                                               const struct rpc_request *retry,
                                               ProtobufCBinaryData id)
{
    const Gfs__SnapshotRequest *again = (const void *)retry->msg;
    struct service_snapshot *snapshot;
    DL_FOREACH (module_snapshots(service)->list, snapshot) {
        if (snapshot->hold != NULL) {
            continue;
        }
        const Gfs__SnapshotRequest *msg = (const void *)snapshot->op->request->msg;
        if (id.len > 0 && msg->op_id.len == id.len && snapshot->op->request->type == retry->type &&
            msg->range_length == again->range_length &&
            memcmp(msg->op_id.data, id.data, id.len) == 0 &&
            service_retrier(snapshot->op->request) == service_retrier(retry)) {
            return snapshot;
        }
    }
    return NULL;
}

static void parse(struct request *request)
{
    const Gfs__SnapshotRequest *msg = request->msg;
    request_add_path_at(request, msg->from_base, msg->from, msg->follow, NS_ACCESS_READ,
                        REQUEST_READS);
    request->op_id = msg->op_id;
    if (msg->range_length != 0) {
        request->file = (struct request_file){.access = REQUEST_FILE_WRITE, .id = msg->to_base};
        return;
    }
    request_add_path_at(request, msg->to_base, msg->to, msg->follow, NS_ACCESS_REPLACE,
                        REQUEST_READS);
    request->recursive = true;
    request->change.source = REQUEST_COPIED;
}

static enum gfs_err authorize(struct request *request)
{
    const struct inode *from = request->paths[0].at.inode;
    const struct ns_resolved *to = &request->paths[1].at;
    enum gfs_err err = request_authorize_targets(request);
    if (err == GFS_OK && from != NULL && request->path_count > 1 && ns_resolved_has_name(to) &&
        !ns_could_take(request->ns, &request->user, to->dir, from)) {
        request->denied_why = SNAPSHOT_STAYS;
        return GFS_ERR_ACCESS;
    }
    return err;
}

static void take_retry(struct service_snapshot *snapshot, struct op *op)
{
    if (snapshot->has_progress && !snapshot->was_reported) {
        char detail[64];
        snprintf(detail, sizeof(detail), GFS_IN_PROGRESS "%llu files and directories copied",
                 (unsigned long long)snapshot->copy.inodes);
        snapshot->has_progress = false;
        snapshot->was_reported = true;
        op_fail(op, GFS_ERR_BUSY, 0, detail);
        return;
    }
    struct op *first = snapshot->op;
    snapshot->op = op;
    snapshot->was_reported = false;
    op_fail(first, GFS_ERR_BUSY, 0, "superseded by a retry");
}

static void start(struct op *op, struct request *request)
{
    const Gfs__SnapshotRequest *msg = request->msg;
    struct service *service = op->service;
    struct service_snapshot *snapshot = find_first_try(service, op->request, msg->op_id);
    if (snapshot != NULL) {
        take_retry(snapshot, op);
        return;
    }
    const struct inode *from = request->paths[0].at.inode;
    if (from != NULL && ns_view_number(inode_id(from)) == NS_VIEW_ENTRANCE) {
        op_fail(op, GFS_ERR_INVAL, 0, "name one snapshot, or a path in it");
        return;
    }
    struct ns_snapshot checked;
    const char *why = NULL;
    enum gfs_err err =
        msg->range_length != 0
            ? snapshot_range_check(service, request, &why)
            : ns_snapshot_begin(request->ns, &request->paths[0].at, target_of(request), &checked);
    if (err == GFS_OK && (err = service_check_moment(op, request->paths[0].at.inode)) != GFS_OK) {
        why = op->detail; /* its hold would stop the round that it waits for */
    }
    if (err != GFS_OK) {
        op_fail(op, err, 0, why != NULL ? why : snapshot_detail(err));
        return;
    }
    snapshot = add_snapshot(service, op, inode_id(request->paths[0].at.inode));
    if (snapshot == NULL) {
        op_fail(op, GFS_ERR_BUSY, 0, "too many snapshots are being made");
        return;
    }
    snapshot->is_range = msg->range_length != 0;
    snapshot->is_unnamed = !snapshot->is_range && target_of(request) == NULL;
    if (ns_view_number(snapshot->root) == 0) {
        snapshot_begin(snapshot);
        return;
    }
    if (!snapshot->is_range) {
        snapshot->copy = checked;
        view_clone_init(&snapshot->clone, request->ns, &snapshot->copy, request->paths[1].at.dir,
                        authorize_below);
    }
    snapshot->copying = true;
    snapshot_works(snapshot, true);
}

void service_hold_begin(struct op *take_op, const struct inode *top, uint64_t earlier_top,
                        const struct service_hold *hold)
{
    struct service_snapshot *snapshot = add_snapshot(take_op->service, take_op, inode_id(top));
    if (snapshot == NULL && hold->failed != NULL) {
        hold->failed(take_op, GFS_ERR_BUSY, "too many snapshots are being made");
        return;
    }
    if (snapshot == NULL) {
        op_fail(take_op, GFS_ERR_BUSY, HOLD_PAUSE_MS, "too many snapshots are being made");
        return;
    }
    snapshot->hold = hold;
    snapshot->earlier_top = earlier_top;
    ns_walk_init(&snapshot->hold_walk, snapshot->root);
    snapshot_begin(snapshot);
}

const struct request_type request_snapshot = {
    .flags = REQUEST_UNBOUNDED | REQUEST_READS_SNAPSHOTS,
    .parse = parse,
    .authorize = authorize,
    .authorize_below = authorize_below,
    .start = start,
};

static void parse_unnamed(struct request *request)
{
    const Gfs__SnapshotRequest *msg = request->msg;
    request_add_path(request, msg->from, NS_ACCESS_READ, REQUEST_READS);
    request->op_id = msg->op_id;
}

static void start_unnamed(struct op *op, struct request *request)
{
    const Gfs__SnapshotRequest *msg = request->msg;
    if (!request_is_privileged(request)) {
        op_fail(op, GFS_ERR_ACCESS, 0, NULL);
    } else if (request->session == NULL || msg->range_length != 0) {
        op_fail(op, GFS_ERR_INVAL, 0, "it needs a session, and takes no range");
    } else if (service_snapshot_of(op->service, msg->context->session) != NULL) {
        op_finish(op);
    } else {
        start(op, request);
    }
}

const struct request_type request_archive_snapshot = {
    .flags = REQUEST_UNBOUNDED,
    .parse = parse_unnamed,
    .start = start_unnamed,
};

static void service_snapshot_stop(struct service *service)
{
    service_snapshot_drop_unnamed(service);
    struct service_snapshot *snapshot, *tmp;
    DL_FOREACH_SAFE (module_snapshots(service)->list, snapshot, tmp) {
        snapshot_fail(snapshot, GFS_ERR_STOPPING, NULL);
        run(snapshot); /* its settle rounds, if any, end with the lease table */
    }
}

static bool is_copying(const struct service *service)
{
    return module_snapshots(service)->list != NULL;
}

const struct master_module snapshots_module = {
    .state_bytes = sizeof(struct service_snapshots),
    .maintain = service_snapshot_drop_unnamed,
    .stop = service_snapshot_stop,
    .before_change = service_snapshot_touch,
    .before_name_change = service_snapshot_touch_name,
    .name_added = service_snapshot_entered,
    .is_copying = is_copying,
    .chunk_event = service_snapshot_chunk_event,
};
