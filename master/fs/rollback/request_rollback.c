/*
 * SNAPSHOTS_ROLLBACK, and the module that carries it out. Layer 6.
 *
 *   request --> leases end --> one journal entry: the snapshot of the present, the rollback's
 * record and the operation id --> slices, on whichever master leads --> the record is cleared
 *
 * While the record is there, request_check_rollback turns other requests away. The client repeats
 * its own until the rollback has ended.
 */
#include <inttypes.h>
#include <stdio.h>
#include <string.h>

#include "master/chunks/coding/coding_module.h"
#include "master/chunks/repair/repair_module.h"
#include "master/cluster/pairs/pairs.h"
#include "master/fs/retention/retention_module.h"
#include "master/fs/sessions/sessions_module.h"
#include "master/fs/snapshots/snapshots.h"
#include "rollback.h"
#include "snapshots.pb-c.h"

#define SLICE_WORK        20000U
#define ENTRIES_MAX       1000U
#define ENTRIES_MAX_BYTES (40U << 10)
#define CURSOR_MAX_BYTES  (16U << 10)
#define DEPTH_BYTES       2U
#define TEXT_BYTES        (GFS_PATH_MAX_BYTES + RPC_DETAIL_MAX_BYTES + 128U)
#define POLL_MS           20U
#define OUTCOME(name)     GFS__ROLLBACK_OUTCOME__ROLLBACK_##name

/* One rollback, or one page of a dry run. */
struct run {
    struct rollback job;
    struct op *op; /* has the memory of the reply */
    Gfs__SnapshotsRollbackReply *reply;
    size_t entry_bytes;
    struct service_bin bins[2];
};

struct service_tree_rollback {
    struct service_work work;
    bool works;
    struct op op;   /* without a request */
    struct run run; /* the present one, or the last one of this master */
};

/* ---- the report ---- */

/* A longer path ends with the last directory that fits. */
static char *path_of(const struct run *run, char buffer[GFS_PATH_MAX_BYTES + 1])
{
    struct inode *dir = NULL;
    size_t bytes = 0;
    memset(buffer, 0, GFS_PATH_MAX_BYTES + 1);
    if (run->job.target.dir != NS_ROOT_INODE &&
        ns_inode(run->job.ns, run->job.target.dir, &dir) == GFS_OK) {
        bytes = min_u64(ns_path(run->job.ns, dir, buffer, GFS_PATH_MAX_BYTES), GFS_PATH_MAX_BYTES);
    }
    (void)rollback_path(&run->job, (uint8_t *)buffer + bytes, GFS_PATH_MAX_BYTES - bytes);
    buffer[0] = '/';
    return buffer;
}

static const char *cause_of(const struct run *run, const struct rollback_report *report,
                            char buffer[RPC_DETAIL_MAX_BYTES])
{
    switch (report->present != NULL ? report->err : GFS_OK) {
    case GFS_ERR_RETAINED:
        return service_retention_refuse(run->job.ns, report->present, buffer) != GFS_OK ? buffer
                                                                                        : "";
    case GFS_ERR_NOT_EMPTY:
        return "it or a directory below it has snapshots";
    case GFS_ERR_PERM:
        return "it or a directory below it is replicated; see gfsctl replication";
    case GFS_ERR_ACCESS:
        return "the bucket admits more users than in the snapshot; close it, or add --force";
    default:
        return gfs_err_text(report->err);
    }
}

static Gfs__RollbackOutcome describe(const struct run *run, const struct rollback_report *report,
                                     const char *path, char ret_text[TEXT_BYTES])
{
    char buffer[RPC_DETAIL_MAX_BYTES];
    bool is_leftover = report->finding == ROLLBACK_NOT_REMOVED;
    ret_text[0] = '\0';
    if (report->finding == ROLLBACK_RESTORED || report->finding == ROLLBACK_REMOVED) {
        return report->finding == ROLLBACK_RESTORED ? OUTCOME(RESTORED) : OUTCOME(REMOVED);
    }
    if (report->finding == ROLLBACK_KEEPS_SETTINGS) {
        (void)snprintf(ret_text, TEXT_BYTES, "%s keeps its present settings", path);
        return OUTCOME(WARNING);
    }
    if (report->finding == ROLLBACK_STAYS_CLOSED) {
        (void)snprintf(ret_text, TEXT_BYTES,
                       "%s does not get its old permissions, which would show newer files or "
                       "snapshots below it to more users",
                       path);
        return OUTCOME(WARNING);
    }
    if (is_leftover && report->err == GFS_ERR_RETAINED) {
        (void)snprintf(ret_text, TEXT_BYTES, "protected files are not removed: %s", path);
        return OUTCOME(WARNING);
    }
    (void)snprintf(ret_text, TEXT_BYTES, "%s: not %s: %s", path,
                   is_leftover ? "removed" : "replaced",
                   is_leftover && report->err == GFS_ERR_NOT_EMPTY ? "it has snapshots"
                                                                   : cause_of(run, report, buffer));
    /* These must not keep a standby from being promoted. */
    bool is_fixed = report->err == GFS_ERR_RETAINED || report->err == GFS_ERR_NOT_EMPTY;
    return is_fixed && run->job.target.is_standby ? OUTCOME(WARNING) : OUTCOME(FAILED);
}

static bool is_full(const struct run *run)
{
    return run->reply->n_entries + 3 >= ENTRIES_MAX || run->entry_bytes >= ENTRIES_MAX_BYTES;
}

static void add_entry(struct run *run, Gfs__RollbackOutcome outcome, const char *path,
                      const char *text)
{
    Gfs__SnapshotsRollbackReply *reply = run->reply;
    reply->failed += outcome == OUTCOME(FAILED);
    if (reply->n_entries < ENTRIES_MAX && (run->job.is_dry || !is_full(run))) {
        Gfs__RollbackEntry *entry = reply->entries[reply->n_entries++];
        entry->outcome = outcome;
        entry->path = op_copy(run->op, path, strlen(path));
        entry->text = op_copy_text(run->op, text);
        run->entry_bytes += strlen(path) + strlen(text);
    }
}

/* NULL: it is not. The unchanged files of a directory that returns are never visited. */
static const char *why_unreadable(struct run *run, const struct inode *source)
{
    const struct service *service = run->op->service;
    if (ns_file_format(source) == NS_FORMAT_DIR) {
        return service_replica_counts(service).lost > 0
                   ? "the cluster has lost chunks, so some of its files may be unreadable"
                   : NULL;
    }
    size_t chunks = 0;
    bool is_unreadable = service_is_unreadable(service, source, &chunks);
    run->job.work += chunks;
    return is_unreadable ? "it is unreadable, because a chunk has no good replica" : NULL;
}

static void add_report(void *arg, const struct rollback_report *report)
{
    struct run *run = arg;
    char path[GFS_PATH_MAX_BYTES + 1], text[TEXT_BYTES];
    const char *why = report->bytes > 0 ? why_unreadable(run, report->source) : NULL;
    run->reply->files += report->files;
    run->reply->bytes += report->bytes;
    run->reply->removed += report->finding == ROLLBACK_REMOVED;
    if (run->job.is_dry || report->finding > ROLLBACK_REMOVED) {
        add_entry(run, describe(run, report, path_of(run, path), text), path, text);
    }
    if (why != NULL) {
        (void)snprintf(text, sizeof(text), "%s in the snapshot: %s; see gfsctl fsck",
                       path_of(run, path), why);
        add_entry(run, OUTCOME(WARNING), path, text);
    }
}

static void count_tree(const struct run *run)
{
    rollback_count_tree(&run->job, &run->reply->tree_files, &run->reply->tree_directories);
}

/* ---- running ---- */

static const struct ns_bin *bin_for(void *arg, const struct ns_resolved *at, bool moves)
{
    struct run *run = arg;
    static const struct ns_bin none = {.forgets = true};
    return ns_is_exempt(run->job.ns, EXEMPT_KEEPING)
               ? &none
               : service_own_bin(run->op->service, at, moves, &run->bins[moves]);
}

static enum rollback_pairing pairing_of(void *arg, const struct inode *inode)
{
    const struct service *service = ((struct run *)arg)->op->service;
    enum service_pairing pairing = service_pairing(service, inode);
    if (pairing >= SERVICE_STANDBY) {
        return ROLLBACK_STANDBY;
    }
    if (ns_file_format(inode) != NS_FORMAT_DIR || !service_holds_pair(service, inode)) {
        return ROLLBACK_UNPAIRED;
    }
    return pairing == SERVICE_PRIMARY ? ROLLBACK_PRIMARY : ROLLBACK_ABOVE_PAIR;
}

static enum gfs_err run_init(struct run *run, struct op *op, const struct ns_rollback *target,
                             bool is_dry)
{
    *run = (struct run){.job = {.ns = service_ns(op->service),
                                .target = *target,
                                .is_dry = is_dry,
                                .arg = run,
                                .report = add_report,
                                .bin = bin_for,
                                .pairing = pairing_of},
                        .op = op,
                        .bins = {{.by = "rollback"}, {.by = "rollback"}}};
    Gfs__RollbackEntry **entries = op_make_list(op, &gfs__rollback_entry__descriptor, ENTRIES_MAX);
    run->reply = op_make_message(op, &gfs__snapshots_rollback_reply__descriptor);
    if (entries == NULL || run->reply == NULL) {
        run->job.target.id = 0;
        return GFS_ERR_NO_MEMORY;
    }
    run->reply->entries = entries;
    return GFS_OK;
}

static void release(struct service *service)
{
    struct service_tree_rollback *state = module_tree_rollback(service);
    rollback_release(&state->run.job);
    if (state->op.service != NULL) {
        msg_arena_release(&state->op.arena);
    }
}

static void pause_work(struct service_work *work)
{
    struct service_tree_rollback *state = container_of(work, struct service_tree_rollback, work);
    service_work_end(state->op.service, work);
    state->works = false;
}

static void slice(struct service_work *work)
{
    struct service_tree_rollback *state = container_of(work, struct service_tree_rollback, work);
    struct service *service = state->op.service;
    struct rollback *job = &state->run.job;
    bool goes_on = !service_is_outdated(service);
    for (uint64_t end = job->work + SLICE_WORK; goes_on && !job->is_done && job->work < end;) {
        goes_on = rollback_step(job, service_wall_ms(), service_changes(service));
        service_end_change(service);
    }
    if (job->is_done &&
        rollback_record(job->ns, &(struct ns_rollback){0}, service_changes(service)) == GFS_OK) {
        const Gfs__SnapshotsRollbackReply *reply = state->run.reply;
        service_save(service);
        count_tree(&state->run);
        service_convert_policies_changed(service);
        service_event(service, EVENT_SNAPSHOT_RESTORED,
                      "path=\"%s%s%.*s\" files=%" PRIu64 " removed=%" PRIu64 " failed=%" PRIu64,
                      path_of(&state->run, (char[GFS_PATH_MAX_BYTES + 1]){""}),
                      job->target.name_bytes > 0 && job->target.dir != NS_ROOT_INODE ? "/" : "",
                      job->target.name_bytes, job->target.name, reply->files, reply->removed,
                      reply->failed);
    }
    if (job->is_done || !goes_on) {
        pause_work(work);
    }
}

/* Begins the recorded rollback, or goes on with it. */
static void resume(struct service *service)
{
    struct service_tree_rollback *state = module_tree_rollback(service);
    const struct ns_rollback *target = ns_rollback(service_ns(service));
    if (target == NULL || state->works) {
        return;
    }
    if (state->run.job.target.id != target->id) {
        release(service);
        op_init(&state->op, service_ns(service), NULL);
        state->op.service = service;
        if (run_init(&state->run, &state->op, target, false) != GFS_OK) {
            return;
        }
    }
    state->work = (struct service_work){.slice = slice, .stop = pause_work};
    state->works = true;
    service_work_begin(service, &state->work);
}

/* Name leases would hide its changes from mounts. */
static bool is_copying(const struct service *service)
{
    return ns_rollback(service_ns(service)) != NULL;
}

const struct master_module tree_rollback_module = {
    .state_bytes = sizeof(struct service_tree_rollback),
    .maintain = resume,
    .release = release,
    .is_copying = is_copying,
};

/* ---- the request ---- */

static void parse(struct request *request)
{
    const Gfs__SnapshotsRollbackRequest *msg = request->msg;
    request_add_path(request, msg->path, NS_ACCESS_WRITE, REQUEST_READS);
    request->op_id = msg->op_id;
}

static struct path_name name_of(ProtobufCBinaryData name)
{
    return (struct path_name){name.data, (uint32_t)name.len};
}

/* The op's request is resolved again, because it may have waited. */
static enum gfs_err find_target(struct op *op, struct ns_rollback *ret_target,
                                const struct inode **ret_holder)
{
    const Gfs__SnapshotsRollbackRequest *msg = (const void *)op->request->msg;
    struct request request;
    const char *why = "";
    request_init(&request, service_ns(op->service), op->request);
    const struct ns_resolved *at = &request.paths[0].at;
    if (ns_rollback(op->ns) != NULL) {
        return op_refuse(op, GFS_ERR_BUSY, REQUEST_AWAITS_ROLLBACK);
    }
    *ret_target = (struct ns_rollback){.is_forced = msg->is_forced,
                                       .is_standby = request_is_exempt(&request, EXEMPT_STANDBY)};
    enum gfs_err err = rollback_find(op->ns, at, name_of(msg->name), ret_target, ret_holder, &why);
    if (err == GFS_ERR_NO_ATTR) {
        return op_refuse(op, GFS_ERR_NOT_FOUND,
                         "it has no snapshot named %.*s; see gfsctl snapshots list",
                         (int)msg->name.len, (const char *)msg->name.data);
    }
    if (err != GFS_OK) {
        return op_refuse(op, err, "%s", why);
    }
    if (!msg->is_dry &&
        (msg->keep.len == 0 ? !ret_target->is_standby : history_is_of_pair(name_of(msg->keep)))) {
        return op_refuse(op, GFS_ERR_INVAL, "the snapshot of the present needs a name of its own");
    }
    return GFS_OK;
}

/* A cursor is the keeping_depth, in DEPTH_BYTES, and the path. */
static enum gfs_err list_page(struct op *op, const struct ns_rollback *target)
{
    const Gfs__SnapshotsRollbackRequest *msg = (const void *)op->request->msg;
    uint8_t cursor[CURSOR_MAX_BYTES];
    size_t cursor_bytes = 0;
    struct run run;
    enum gfs_err err = run_init(&run, op, target, true);
    if (err == GFS_OK && msg->after.len > DEPTH_BYTES) {
        const uint8_t *after = msg->after.data;
        rollback_seek(&run.job,
                      (struct ns_bytes){after + DEPTH_BYTES, msg->after.len - DEPTH_BYTES},
                      service_wall_ms());
        run.job.keeping_depth = min_u64(after[0] << 8 | after[1], run.job.depth);
        run.job.work = 0;
    }
    while (err == GFS_OK && !run.job.is_done && cursor_bytes == 0) {
        err = rollback_step(&run.job, service_wall_ms(), service_changes(op->service))
                  ? GFS_OK
                  : GFS_ERR_NO_MEMORY;
        if ((is_full(&run) || run.job.work >= SLICE_WORK) && rollback_is_between_names(&run.job)) {
            cursor[0] = (uint8_t)(run.job.keeping_depth >> 8);
            cursor[1] = (uint8_t)run.job.keeping_depth;
            cursor_bytes = DEPTH_BYTES + rollback_path(&run.job, cursor + DEPTH_BYTES,
                                                       sizeof(cursor) - DEPTH_BYTES);
            err = cursor_bytes <= sizeof(cursor) ? err : GFS_ERR_NAME_TOO_LONG;
        }
    }
    if (err == GFS_OK) {
        count_tree(&run);
        run.reply->after = op_copy(op, cursor, cursor_bytes);
        op->reply = run.reply;
    }
    rollback_release(&run.job);
    return err;
}

static enum gfs_err answer(struct op *op, uint64_t id)
{
    const struct run *run = &module_tree_rollback(op->service)->run;
    const struct ns_rollback *running = ns_rollback(op->ns);
    Gfs__SnapshotsRollbackReply *reply = op->reply;
    if (running != NULL && running->id == id) {
        return op_refuse(op, GFS_ERR_BUSY, REQUEST_AWAITS_ROLLBACK);
    }
    if (run->job.target.id != id) {
        reply->is_forgotten = true;
        return GFS_OK;
    }
    /* The next rollback may begin before this reply is sent. */
    *reply = *run->reply;
    reply->entries = op_make_list(op, &gfs__rollback_entry__descriptor, reply->n_entries);
    for (size_t i = 0; reply->entries != NULL && i < reply->n_entries; i++) {
        const Gfs__RollbackEntry *entry = run->reply->entries[i];
        reply->entries[i]->outcome = entry->outcome;
        reply->entries[i]->path = op_copy(op, entry->path.data, entry->path.len);
        reply->entries[i]->text = op_copy_text(op, entry->text != NULL ? entry->text : "");
    }
    return GFS_OK;
}

static enum gfs_err replay(struct op *op, struct request *request)
{
    return answer(op, request->result.inode);
}

/* The step of a hold. op->inode becomes the rollback's id. */
static enum gfs_err begin(struct op *op, struct ns_walk *walk, struct ns_snapshot *copy,
                          bool *ret_more)
{
    const Gfs__SnapshotsRollbackRequest *msg = (const void *)op->request->msg;
    struct service *service = op->service;
    struct opwindow_result result = {.kind = GFS_MSG_SNAPSHOTS_ROLLBACK};
    struct ns_rollback target;
    const struct inode *holder = NULL;
    *ret_more = false;
    if (op_find_done(op, msg->op_id, &result)) {
        op->inode = result.inode;
        return GFS_OK;
    }
    enum gfs_err err = find_target(op, &target, &holder);
    if (err == GFS_OK && inode_id(holder) != walk->top) {
        return GFS_ERR_STALE_HANDLE;
    }
    if (err == GFS_OK && (!sessions_recall_leases(service_sessions(service), 0, NULL) ||
                          service_snapshot_overlaps(service, target.dir, true))) {
        return GFS_ERR_BUSY;
    }
    err = err == GFS_OK ? opwindow_reserve(service_changes(service)) : err;
    if (err == GFS_OK && msg->keep.len > 0) {
        err = service_histories_take(op, walk->top, name_of(msg->keep));
        target.undo = ns_view_number(ns_view_by_name(op->ns, walk->top, name_of(msg->keep)));
    }
    err = err == GFS_OK ? rollback_record(service_ns(service), &target, service_changes(service))
                        : err;
    if (err == GFS_OK) {
        op->inode = result.inode = target.id;
        op_record_done(op, msg->op_id, &result);
    }
    service_end_change(service);
    return err;
}

static void failed(struct op *op, enum gfs_err err, const char *detail)
{
    op_fail(op, err, err == GFS_ERR_BUSY ? POLL_MS : 0, detail != NULL ? detail : op->detail);
}

static void finish(struct op *op, enum gfs_err err)
{
    if (err != GFS_OK) {
        failed(op, err, NULL);
    } else {
        op_finish(op);
    }
}

/* Most rollbacks end in their first slice. */
static void begun(struct op *op)
{
    struct service_tree_rollback *state = module_tree_rollback(op->service);
    resume(op->service);
    if (state->works) {
        slice(&state->work);
    }
    finish(op, answer(op, op->inode));
}

static void start(struct op *op, struct request *request)
{
    static const struct service_hold HOLD = {.step = begin,
                                             .done = begun,
                                             .failed = failed,
                                             .is_instant = true};
    const Gfs__SnapshotsRollbackRequest *msg = request->msg;
    struct ns_rollback target;
    const struct inode *holder = NULL;
    enum gfs_err err =
        request_is_privileged(request) ? find_target(op, &target, &holder) : GFS_ERR_ACCESS;
    if (err != GFS_OK || msg->is_dry) {
        finish(op, err == GFS_OK ? list_page(op, &target) : err);
        return;
    }
    err = msg->keep.len > 0 ? service_histories_check(op, holder, name_of(msg->keep))
                            : service_histories_check_now(op, holder);
    if (err != GFS_OK) {
        finish(op, err);
    } else {
        service_hold_begin(op, holder, 0, &HOLD);
    }
}

const struct request_type request_snapshots_rollback = {
    .flags = REQUEST_SHOWS_LENGTHS | REQUEST_ROLLS_BACK,
    .parse = parse,
    .replay = replay,
    .start = start,
};
