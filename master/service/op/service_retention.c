#include "service_retention.h"

#include <inttypes.h>
#include <stdio.h>
#include <string.h>
#include <time.h>

#include "service_op.h"

static bool asks_for_bypass(const struct request *request)
{
    return request->context != NULL && request->context->bypass_governance;
}

bool service_retention_is_bypassed(const struct request *request, const struct inode *file)
{
    return asks_for_bypass(request) && ns_retention_may_release(request->ns, &request->user, file);
}

bool service_is_retained(const struct namespace *ns, const struct inode *file)
{
    if (ns_rare(ns, file)->retention == NULL) {
        return false;
    }
    struct inode_attr attr;
    ns_attr(ns, file, &attr);
    return attr.type == INODE_FILE && !attr.anonymous &&
           ns_retention_check(ns, file, service_wall_ms(), false) != GFS_OK;
}

enum gfs_err service_retention_refuse(struct op *op, const struct inode *inode)
{
    const size_t cap = sizeof(op->detail);
    if (ns_file_format(inode) == NS_FORMAT_DIR) {
        (void)snprintf(op->detail, cap, "protected files below the directory: %" PRIu64,
                       ns_retention_count(op->ns, inode));
        return GFS_ERR_RETAINED;
    }
    const Gfs__RetentionRecord *record = ns_rare(op->ns, inode)->retention;
    int64_t uptime_left_ms = (int64_t)record->end_uptime_ms - ns_uptime_ms(op->ns);
    bool is_past = service_wall_ms() >= record->until_ms;
    if (record->legal_hold && is_past && uptime_left_ms <= 0) {
        (void)snprintf(op->detail, cap, "it has a legal hold");
        return GFS_ERR_RETAINED;
    }
    const time_t until_s = record->until_ms / 1000;
    struct tm until = {0};
    char date[32] = "";
    char delay[80] = "";
    (void)gmtime_r(&until_s, &until);
    (void)strftime(date, sizeof(date), "%Y-%m-%d %H:%M:%S UTC", &until);
    if (is_past) {
        (void)snprintf(delay, sizeof(delay), ", and for %" PRId64 " s more of the cluster's uptime",
                       (uptime_left_ms + 999) / 1000);
    }
    (void)snprintf(op->detail, cap, "it has %s%s retention until %s%s",
                   record->legal_hold ? "a legal hold, and " : "",
                   retention_mode_name(record->mode), date, delay);
    return GFS_ERR_RETAINED;
}

enum gfs_err service_retention_check(struct op *op, const struct request *request,
                                     const struct inode *inode)
{
    int64_t now_ms = service_wall_ms();
    if (inode == NULL || ns_retention_check(request->ns, inode, now_ms, false) == GFS_OK) {
        return GFS_OK;
    }
    if (ns_file_format(inode) == NS_FORMAT_DIR) {
        ns_retention_expire(request->ns, now_ms); /* its count may be out of date */
    }
    bool bypass = service_retention_is_bypassed(request, inode);
    if (ns_retention_check(request->ns, inode, now_ms, bypass) == GFS_OK) {
        return GFS_OK;
    }
    enum gfs_err err = service_retention_refuse(op, inode);
    if (asks_for_bypass(request) && !bypass) {
        size_t used = strlen(op->detail);
        (void)snprintf(op->detail + used, sizeof(op->detail) - used, "; you may not bypass it");
    }
    return err;
}

enum gfs_err service_retention_check_write(struct op *op, const struct inode *file)
{
    return service_is_retained(op->ns, file) ? service_retention_refuse(op, file) : GFS_OK;
}

/* ---- the stage of the pipeline ---- */

static bool is_checked(const struct request *request, uint32_t index)
{
    const struct inode *inode = request->paths[index].at.inode;
    if (inode == NULL || (request->change.adds_version && index == request->path_count - 1)) {
        return false;
    }
    bool is_rename = request->change.source == REQUEST_MOVED;
    if (ns_file_format(inode) == NS_FORMAT_DIR) { /* otherwise it must be empty anyway */
        return is_rename || request->recursive;
    }
    return !(is_rename && index == 0 && ns_retention_in_grace(request->ns, inode));
}

static enum gfs_err check_names(struct op *op, const struct request *request)
{
    enum gfs_err err = GFS_OK;
    for (uint32_t i = 0; err == GFS_OK && i < request->path_count; i++) {
        const struct request_path *path = &request->paths[i];
        if (!request_changes_name(path) || path->access == NS_ACCESS_CREATE) {
            continue;
        }
        err = service_retention_check(op, request, ns_key_shadowed_file(request->ns, &path->at));
        if (err == GFS_OK && is_checked(request, i)) {
            err = service_retention_check(op, request, path->at.inode);
        }
    }
    return err;
}

static enum gfs_err check_xattr(struct op *op, const struct inode *inode,
                                const struct request_change *change)
{
    const Gfs__Xattr *xattr = change->xattr;
    const struct ns_xattr_edit edit = {.name = {xattr->name.data, xattr->name.len},
                                       .value = {xattr->value.data, xattr->value.len},
                                       .remove = change->removes_xattr};
    enum gfs_err err = ns_retention_check_xattr(op->ns, inode, &edit, service_wall_ms());
    if (err != GFS_OK) {
        (void)snprintf(op->detail, sizeof(op->detail), "%s",
                       ns_file_format(inode) == NS_FORMAT_DIR
                           ? "a bucket with object lock keeps its versioning"
                           : "the attribute describes a locked object");
    }
    return err;
}

/* Of the inode at the request's first path. A further name could not be removed again. */
static enum gfs_err check_inode(struct op *op, const struct request *request,
                                const struct inode *inode)
{
    const struct request_change *change = &request->change;
    bool links = change->source == REQUEST_LINKED;
    if (change->xattr != NULL) {
        return check_xattr(op, inode, change);
    }
    if (change->write == REQUEST_OPENS_TO_WRITE) {
        return service_retention_check_write(op, inode);
    }
    if (links && request_restores(request)) {
        return GFS_OK;
    }
    const struct inode *dir = links ? ns_parent(request->ns, inode) : NULL;
    if (dir != NULL && !ns_retention_has_default(request->ns, dir) &&
        ns_retention_has_default(request->ns, request->paths[1].at.dir)) {
        (void)snprintf(op->detail, sizeof(op->detail),
                       "the directory has a default retention, which would freeze the file under "
                       "its other name too; copy it instead");
        return GFS_ERR_PERM;
    }
    return (change->mtime.is_set || links) && !ns_retention_in_grace(request->ns, inode)
               ? service_retention_check_write(op, inode)
               : GFS_OK;
}

enum gfs_err service_retention_check_request(struct op *op, const struct request *request)
{
    struct inode *file = NULL;
    enum gfs_err err = check_names(op, request);
    if (err == GFS_OK && request->path_count > 0 && request->paths[0].at.inode != NULL) {
        err = check_inode(op, request, request->paths[0].at.inode);
    }
    if (err == GFS_OK && request->file.access == REQUEST_FILE_WRITE &&
        ns_inode(request->ns, request->file.id, &file) == GFS_OK) {
        err = service_retention_check_write(op, file);
    }
    return err;
}

bool service_retention_admit(struct service *service, const struct request *request)
{
    if (!ns_retention_is_used(request->ns)) {
        return true;
    }
    struct op probe = {.service = service, .ns = request->ns, .request = request->rpc};
    struct opwindow_result result;
    enum gfs_err err = service_retention_check_request(&probe, request);
    /* A retry may find the file that its first try has protected. */
    if (err == GFS_OK ||
        (request->op_id.len > 0 && op_find_done(&probe, request->op_id, &result))) {
        return true;
    }
    service_fail(service, request->rpc, err, probe.detail);
    return false;
}
