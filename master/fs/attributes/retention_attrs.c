#include "retention_attrs.h"

#include <inttypes.h>
#include <sys/param.h>

#include "master/cluster/format/format_module.h"
#include "master/fs/retention/retention_module.h"
#include "master/fs/snapshots/snapshots.h"

#define CLOCK_SKEW_MAX_MS (15 * 60 * 1000LL) /* as between an S3 client and its server */
#define DAY_S             86400ULL
#define YEAR_S            (365 * DAY_S)

static enum gfs_err check_period(struct op *op, uint64_t period_s)
{
    uint64_t max_s = service_options(op->service)->retention_max_s;
    if (period_s <= max_s) {
        return GFS_OK;
    }
    return op_refuse(op, GFS_ERR_RANGE,
                     "the retention is longer than the master's option retention_max_s, %" PRIu64,
                     max_s);
}

static enum gfs_err draft_object_lock(struct op *op, const struct request *request,
                                      const Gfs__RetentionChange *change, struct ns_draft *draft)
{
    unsigned periods = (change->days != 0) + (change->years != 0);
    if (ns_file_format(draft->inode) != NS_FORMAT_DIR) {
        return GFS_ERR_NOT_DIR;
    }
    if (change->set_retention || change->set_legal_hold ||
        periods != (change->mode != GFS_RETENTION_NONE)) {
        return op_refuse(op, GFS_ERR_INVAL, "a default retention has a mode, and days or years");
    }
    if (!ns_owns(request->ns, &request->user, draft->inode)) {
        return op_refuse(op, GFS_ERR_PERM, "only the directory's owner may set object lock");
    }
    enum gfs_err err = check_period(op, change->days * DAY_S + change->years * YEAR_S);
    if (err != GFS_OK) {
        return err;
    }
    err = ns_draft_object_lock(draft, (enum gfs_retention_mode)change->mode, change->days,
                               change->years);
    return err == GFS_OK ? err : op_refuse(op, err, "object lock needs versioning to be enabled");
}

/* The period is the date minus the time, so one wrong clock would make it wrong. */
static enum gfs_err check_date(struct op *op, const struct request *request,
                               const Gfs__RetentionChange *change)
{
    if (change->now_ms < request->now_ms - CLOCK_SKEW_MAX_MS ||
        change->now_ms > request->now_ms + CLOCK_SKEW_MAX_MS) {
        return op_refuse(op, GFS_ERR_RANGE,
                         "the clocks of the master and its client differ by more than 15 minutes");
    }
    if (change->until_ms <= 0) {
        return op_refuse(op, GFS_ERR_INVAL, "a retention needs a date");
    }
    return check_period(op, (uint64_t)MAX(change->until_ms - request->now_ms, 0) / 1000);
}

static enum gfs_err draft_retention(struct op *op, const struct request *request,
                                    const Gfs__RetentionChange *change, struct ns_draft *draft)
{
    int64_t now_ms = request->now_ms;
    if (change->mode != GFS_RETENTION_NONE) {
        enum gfs_err err = check_date(op, request, change);
        if (err != GFS_OK) {
            return err;
        }
        now_ms = MIN(now_ms, change->now_ms);
    }
    enum gfs_err err =
        ns_draft_retention(draft, (enum gfs_retention_mode)change->mode, change->until_ms, now_ms,
                           service_retention_is_bypassed(request, draft->inode));
    return err == GFS_OK ? err : service_retention_refuse(op->ns, draft->inode, op->detail);
}

static enum gfs_err authorize_file(struct op *op, const struct request *request,
                                   const Gfs__RetentionChange *change, const struct inode *file,
                                   const struct inode *dir)
{
    const Gfs__RetentionRecord *old = ns_rare(request->ns, file)->retention;
    bool releases = change->set_legal_hold && !change->legal_hold && old != NULL && old->legal_hold;
    if (ns_file_format(file) != NS_FORMAT_REGULAR) {
        return op_refuse(op, GFS_ERR_INVAL, "only a regular file has a retention or a legal hold");
    }
    if (releases && !ns_retention_may_release(request->ns, &request->user, file)) {
        return op_refuse(op, GFS_ERR_PERM,
                         "only an administrator or the bucket's owner may release a legal hold");
    }
    if (!ns_retention_may_set(request->ns, &request->user, file, dir)) {
        return op_refuse(
            op, GFS_ERR_PERM,
            "users may protect only their own files, below retain_s or in a bucket with "
            "object lock");
    }
    return GFS_OK;
}

static enum gfs_err draft_file(struct op *op, const struct request *request,
                               const Gfs__RetentionChange *change, const struct inode *dir,
                               struct ns_draft *draft)
{
    enum gfs_err err = authorize_file(op, request, change, draft->inode, dir);
    if (err == GFS_OK && change->set_retention) {
        err = draft_retention(op, request, change, draft);
    }
    if (err == GFS_OK && change->set_legal_hold) {
        ns_draft_legal_hold(draft, change->legal_hold);
    }
    return err;
}

/* Validates and authorizes the change, and adds it to the draft. `dir` is where the inode is, or is
 * being published. The cause of an error is in op->detail. */
static enum gfs_err retention_attrs_draft(struct op *op, struct request *request,
                                          const Gfs__RetentionChange *change,
                                          const struct inode *dir, struct ns_draft *draft)
{
    if (change->mode > GFS_RETENTION_COMPLIANCE) {
        return op_refuse(op, GFS_ERR_INVAL, "unknown retention mode");
    }
    enum gfs_err err = change->set_object_lock ? draft_object_lock(op, request, change, draft)
                                               : draft_file(op, request, change, dir, draft);
    return err == GFS_OK ? request_need_format(op, request, RECORD_FORMAT_CODING) : err;
}

static enum gfs_err do_nothing(struct op *op, struct ns_walk *walk, struct ns_snapshot *copy,
                               bool *ret_more)
{
    *ret_more = false;
    return GFS_OK;
}

static void end_leases(struct op *take_op, const struct request *request)
{
    static const struct service_hold hold = {.step = do_nothing, .done = pipeline_resume};
    take_op->inode = inode_id(request->paths[0].at.inode);
    service_hold_begin(take_op, request->paths[0].at.inode, 0, &hold);
}

/* A writer with a lease does not ask the master, so a file's leases end before it is protected.
 * For the file at the first path. It may postpone the request. */
static enum gfs_err retention_attrs_end_leases(struct op *op, struct request *request,
                                               struct ns_draft *draft)
{
    const struct inode *inode = draft->inode;
    if (request_is_exempt(request, EXEMPT_GOVERNANCE)) { /* the date is the primary's */
        draft->args.ends_retention_due = true;
    } else {
        ns_draft_due(draft, request->now_ms);
    }
    if (op->inode != 0) { /* they have ended just now */
        return op->inode == inode_id(inode) ? GFS_OK : GFS_ERR_BUSY;
    }
    if (!service_is_retained(request->ns, inode)) {
        request->then = end_leases;
        request->postponed = true;
    }
    return GFS_OK;
}

/* ---- the requests ---- */

enum gfs_err retention_check_setattr(struct op *op, const struct request *request)
{
    const Gfs__SetattrRequest *msg = request->msg;
    const struct inode *inode = request->paths[0].at.inode;
    if (msg->commit != NULL || msg->recursive || msg->set_goal) {
        return op_refuse(op, GFS_ERR_INVAL, "a retention takes no commit, recursion or goal");
    }
    if (!ns_is_below(request->ns, inode, NS_ROOT_INODE)) {
        return op_refuse(op, GFS_ERR_STALE_HANDLE, "a file without a name cannot be protected");
    }
    return GFS_OK;
}

enum gfs_err retention_draft_setattr(struct op *op, struct request *request, struct ns_draft *draft)
{
    const Gfs__SetattrRequest *msg = request->msg;
    const struct inode *inode = draft->inode;
    enum gfs_err err =
        retention_attrs_draft(op, request, msg->retention, ns_parent(request->ns, inode), draft);
    if (err != GFS_OK || ns_file_format(inode) == NS_FORMAT_DIR || draft->rare.retention == NULL) {
        return err;
    }
    return retention_attrs_end_leases(op, request, draft);
}

enum gfs_err retention_draft_publish(struct op *op, struct request *request,
                                     const Gfs__RetentionChange *change, struct ns_draft *draft)
{
    const Gfs__PublishRequest *msg = request->msg;
    const struct inode *dir = request->paths[request->path_count - 1].at.dir;
    if (change != NULL && msg->target.len > 0) {
        return op_refuse(op, GFS_ERR_INVAL, "a symbolic link has no retention");
    }
    enum gfs_err err =
        change != NULL ? retention_attrs_draft(op, request, change, dir, draft) : GFS_OK;
    if (err == GFS_OK) {
        ns_draft_published(draft, dir, msg->follow == GFS__FOLLOW__FOLLOW_KEY, request->now_ms);
    }
    return err;
}

enum gfs_err retention_draft_archived(struct op *op, struct request *request,
                                      const Gfs__ArchiveRetention *wanted, struct ns_draft *draft)
{
    static const Gfs__ArchiveRetention none = GFS__ARCHIVE_RETENTION__INIT;
    const struct inode *dir = ns_parent(request->ns, draft->inode);
    bool is_dir = ns_file_format(draft->inode) == NS_FORMAT_DIR;
    if (wanted == NULL && (is_dir || draft->rare.retention == NULL)) {
        return GFS_OK;
    }
    wanted = wanted != NULL ? wanted : &none;
    Gfs__RetentionChange change = GFS__RETENTION_CHANGE__INIT;
    change.set_object_lock = is_dir;
    change.set_retention = change.set_legal_hold = !change.set_object_lock;
    change.mode = wanted->mode;
    change.until_ms = wanted->until_ms;
    change.legal_hold = wanted->legal_hold;
    change.days = wanted->days;
    change.years = wanted->years;
    change.now_ms = ((const Gfs__ArchiveSetRequest *)request->msg)->now_ms;
    /* Compliance comes with a bypass of governance, which a period that is over must not use. */
    if (wanted->mode == GFS_RETENTION_COMPLIANCE && draft->rare.retention != NULL &&
        wanted->until_ms < draft->rare.retention->until_ms && wanted->until_ms <= request->now_ms) {
        change.set_retention = false;
    }
    enum gfs_err err = retention_attrs_draft(op, request, &change, dir, draft);
    if (err == GFS_ERR_RETAINED) { /* the stricter one stays */
        op->detail[0] = '\0';
        change.set_retention = false;
        err = retention_attrs_draft(op, request, &change, dir, draft);
    }
    if (err != GFS_OK || change.set_object_lock || draft->rare.retention == NULL) {
        return err;
    }
    draft->rare.retention->by_policy |= wanted->by_policy;
    if (request_is_exempt(request, EXEMPT_GOVERNANCE)) { /* the grace period begins once */
        const Gfs__RetentionRecord *old = ns_rare(request->ns, draft->inode)->retention;
        draft->rare.retention->has_grace = old != NULL ? old->has_grace : wanted->in_grace;
        if (old != NULL && old->has_grace) {
            draft->rare.retention->since_uptime_ms = old->since_uptime_ms;
        }
    }
    return retention_attrs_end_leases(op, request, draft);
}

Gfs__ArchiveRetention *retention_make_archived(struct op *op, const Gfs__RetentionRecord *record)
{
    Gfs__ArchiveRetention *retention = op_make_message(op, &gfs__archive_retention__descriptor);
    if (retention != NULL) {
        retention->mode = record->mode;
        retention->until_ms = record->until_ms;
        retention->legal_hold = record->legal_hold;
        retention->by_policy = record->by_policy;
        retention->days = record->days;
        retention->years = record->years;
    }
    return retention;
}
