#include "retention_attrs.h"

#include <inttypes.h>
#include <sys/param.h>

#include "master/cluster/format/format_module.h"
#include "master/fs/snapshots/snapshots.h"
#include "retention.h"
#include "service_retention.h"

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

enum gfs_err retention_attrs_draft(struct op *op, struct request *request,
                                   const Gfs__RetentionChange *change, const struct inode *dir,
                                   struct ns_draft *draft)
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

enum gfs_err retention_attrs_end_leases(struct op *op, struct request *request,
                                        struct ns_draft *draft)
{
    const struct inode *inode = draft->inode;
    if (request->updates_standby) { /* the date is the primary's */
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
