/*
 * Copies versions into their archives before a request destroys them. The copies share their
 * chunks, so the leases of the source end first, as for a snapshot. Nothing else changes the source
 * meanwhile (version_guard.c), and the request runs again in the turn that finishes the last copy.
 */
#include "master/fs/policies/policies.h"
#include "master/fs/retention/retention_module.h"
#include "master/fs/snapshots/snapshots.h"
#include "versions_impl.h"

#define WALK_SLICE 500U
#define COPY_SLICE 500U

struct visit {
    struct op *op;
    struct inode *unkept;
    enum gfs_err err;
};

/* The walk stays at a file until all its versions are kept. */
static enum ns_visit visit_inode(void *arg, struct inode *inode)
{
    struct visit *visit = arg;
    const struct version_keep *keep = visit->op->state;
    struct ns_object object;
    struct ns_version version;
    visit->err = ns_version_unkept(visit->op->ns, inode, keep->keep, &object, &version);
    visit->unkept = version.file;
    return visit->err != GFS_OK || version.file != NULL ? NS_VISIT_STOP : NS_VISIT_ON;
}

/* A writer may keep the file open after it has lost its key. Gateways that are still reading it
 * notice a write only if that drops an ETag. */
static enum gfs_err fix_identity(struct service *service, struct inode *file)
{
    struct namespace *ns = service_ns(service);
    const struct object_identity identity = ns_identify(ns, file);
    if (identity.is_recorded) {
        return GFS_OK;
    }
    enum gfs_err err = service_before_change(service, file);
    if (err == GFS_OK) {
        err = ns_identity_fix(ns, file, &identity, service_wall_ms(), service_changes(service));
        service_save(service);
    }
    return err;
}

/* The file may have left its bucket with a directory above it. The copy is then dropped. */
static enum gfs_err add_copy(struct op *op, struct inode *file, struct ns_snapshot *copy)
{
    struct service *service = op->service;
    struct version_keep *keep = op->state;
    struct ns_object object;
    struct ns_version version;
    enum gfs_err err = ns_version_unkept(op->ns, file, keep->keep, &object, &version);
    if (err != GFS_OK || version.file == NULL) {
        return err;
    }
    err = ns_quota_check_gain(service_ns(service), keep->gains.move);
    if (err == GFS_OK) {
        err = ns_quota_check_gain(service_ns(service), keep->gains.replacement);
    }
    if (err != GFS_OK) {
        return err;
    }
    bool keeps_id = keep->keep.rule == NS_KEEP_IDS && ns_version_would_lose_id(op->ns, &object);
    if (version.is_current && !keeps_id) {
        err = version_order(service, &object, false);
        version = ns_version_current(op->ns, &object);
    }
    if (err == GFS_OK && version.is_current && keep->frees_space && !keeps_id) {
        err = fix_identity(service, file);
    }
    if (err == GFS_OK) {
        err = version_prepare_name(service, &object, &version.id);
    }
    if (err == GFS_OK) {
        const struct ns_version_change change = version_change_of(service, &object);
        uint64_t id = copy->copy;
        struct inode *added = NULL;
        copy->ignores_quota = keep->frees_space;
        err = ns_version_add_copy(&change, &version, copy);
        if (err == GFS_OK && ns_inode(op->ns, id, &added) == GFS_OK &&
            keep->keep.rule == NS_KEEP_IDS) {
            err = ns_retention_copy(change.ns, file, added, change.now_ms, change.changes);
        }
        service_save(service);
        if (added != NULL) {
            keep->gains = (struct version_gains){0};
            service_retain_closed(service, added);
        }
    }
    return err;
}

/* One slice of the copy of one file. BUSY: later. */
static enum gfs_err copy_some(struct op *op, struct ns_snapshot *copy)
{
    struct service *service = op->service;
    struct namespace *ns = service_ns(service);
    struct inode *file = NULL;
    bool more = !copy->built;
    enum gfs_err err = ns_inode_live(ns, copy->walk.top, &file);
    if (err == GFS_OK && more) {
        err = ns_snapshot_run(ns, copy, COPY_SLICE, service_wall_ms(), service_changes(service),
                              &more);
        service_save(service);
    }
    if (err == GFS_OK && !more) {
        err = add_copy(op, file, copy);
    }
    if (err == GFS_OK && !more) {
        ns_snapshot_release(ns, copy);
        *copy = (struct ns_snapshot){0};
    }
    return err;
}

static enum gfs_err step(struct op *op, struct ns_walk *walk, struct ns_snapshot *copy,
                         bool *ret_more)
{
    const struct version_keep *keep = op->state;
    *ret_more = !keep->only_leases;
    if (keep->only_leases) {
        return GFS_OK;
    }
    if (copy->walk.top == 0) {
        struct visit visit = {.op = op};
        enum gfs_err err = ns_walk_run(op->ns, walk, WALK_SLICE, visit_inode, &visit, ret_more);
        if (err != GFS_OK || visit.err != GFS_OK || visit.unkept == NULL) {
            return err != GFS_OK ? err : visit.err;
        }
        ns_walk_init(&copy->walk, inode_id(visit.unkept));
    }
    return copy_some(op, copy);
}

static void done(struct op *take_op)
{
    struct service *service = take_op->service;
    const struct version_keep keep = *(const struct version_keep *)take_op->state;
    /* A tree has not changed since it was authorized, because it was held. */
    pipeline_continue(service, op_give_up_request(take_op), keep.kept.tops[0], &keep.kept);
}

void version_keep_begin(struct op *take_op, const struct inode *top,
                        const struct version_keep *keep)
{
    static const struct service_hold hold = {.step = step, .done = done};
    struct version_keep *state = take_op->state = op_alloc(take_op, 1, sizeof(*state));
    if (state == NULL) {
        op_finish(take_op);
        return;
    }
    *state = *keep;
    state->kept.file = ns_is_populated(top) ? 0 : inode_id(top);
    if (ns_is_populated(top)) {
        state->kept.tops[state->kept.tops[0] != 0] = inode_id(top);
    }
    service_hold_begin(take_op, top, keep->kept.tops[0], &hold);
}
