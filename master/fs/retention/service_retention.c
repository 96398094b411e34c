#include "service_retention.h"

#include <inttypes.h>
#include <stdio.h>
#include <string.h>
#include <time.h>

#include "retention.h"

static bool asks_for_bypass(const struct request *request)
{
    return request_is_exempt(request, EXEMPT_GOVERNANCE) ||
           (request->context != NULL && request->context->bypass_governance);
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

enum gfs_err service_retention_refuse(const struct namespace *ns, const struct inode *inode,
                                      char ret_detail[RPC_DETAIL_MAX_BYTES])
{
    const size_t cap = RPC_DETAIL_MAX_BYTES;
    if (ns_file_format(inode) == NS_FORMAT_DIR) {
        (void)snprintf(ret_detail, cap, "protected files below the directory: %" PRIu64,
                       ns_retention_count(ns, inode));
        return GFS_ERR_RETAINED;
    }
    const Gfs__RetentionRecord *record = ns_rare(ns, inode)->retention;
    int64_t uptime_left_ms = (int64_t)record->end_uptime_ms - ns_uptime_ms(ns);
    bool is_past = service_wall_ms() >= record->until_ms;
    if (record->legal_hold && is_past && uptime_left_ms <= 0) {
        (void)snprintf(ret_detail, cap, "it has a legal hold");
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
    (void)snprintf(ret_detail, cap, "it has %s%s retention until %s%s",
                   record->legal_hold ? "a legal hold, and " : "",
                   retention_mode_name(record->mode), date, delay);
    return GFS_ERR_RETAINED;
}

enum gfs_err service_retention_check(const struct request *request, const struct inode *inode,
                                     char ret_detail[RPC_DETAIL_MAX_BYTES])
{
    int64_t now_ms = service_wall_ms();
    if (inode == NULL || ns_retention_check(request->ns, inode, now_ms, false) == GFS_OK) {
        return GFS_OK;
    }
    if (ns_file_format(inode) == NS_FORMAT_DIR) {
        ns_retention_expire(request->ns, now_ms); /* its count may be out of date */
    } else if (request_is_exempt(request, EXEMPT_GOVERNANCE) &&
               !ns_retention_binds_standby(request->ns, inode, now_ms)) {
        return GFS_OK;
    }
    bool bypass = service_retention_is_bypassed(request, inode);
    if (ns_retention_check(request->ns, inode, now_ms, bypass) == GFS_OK) {
        return GFS_OK;
    }
    enum gfs_err err = service_retention_refuse(request->ns, inode, ret_detail);
    if (asks_for_bypass(request) && !bypass) {
        size_t used = strlen(ret_detail);
        (void)snprintf(ret_detail + used, RPC_DETAIL_MAX_BYTES - used, "; you may not bypass it");
    }
    return err;
}

static enum gfs_err check_write(const struct namespace *ns, const struct inode *file,
                                char *ret_detail)
{
    if (!service_is_retained(ns, file)) {
        return GFS_OK;
    }
    return ret_detail != NULL ? service_retention_refuse(ns, file, ret_detail) : GFS_ERR_RETAINED;
}

enum gfs_err service_check_write(const struct service *service, const struct inode *file,
                                 char *ret_detail)
{
    return check_write(service_ns(service), file, ret_detail);
}

/* ---- the stage of the pipeline ---- */

static bool is_checked(const struct request *request, uint32_t index)
{
    const struct inode *inode = request->paths[index].at.inode;
    if (inode == NULL || ((request->change.adds_version || request->keeps_object) &&
                          index == request->path_count - 1)) {
        return false;
    }
    bool is_rename = request->change.source == REQUEST_MOVED;
    if (ns_file_format(inode) == NS_FORMAT_DIR) { /* otherwise it must be empty anyway */
        return is_rename || request->recursive;
    }
    return !(is_rename && index == 0 && ns_retention_in_grace(request->ns, inode));
}

static bool takes_name(const struct request_path *path)
{
    return request_changes_name(path) && path->access != NS_ACCESS_CREATE;
}

bool service_retention_guards_name(const struct request *request, uint32_t index)
{
    return takes_name(&request->paths[index]) && is_checked(request, index);
}

static enum gfs_err check_names(const struct request *request,
                                char ret_detail[RPC_DETAIL_MAX_BYTES])
{
    enum gfs_err err = GFS_OK;
    for (uint32_t i = 0; err == GFS_OK && i < request->path_count; i++) {
        const struct request_path *path = &request->paths[i];
        if (!takes_name(path)) {
            continue;
        }
        err = service_retention_check(request, ns_key_shadowed_file(request->ns, &path->at),
                                      ret_detail);
        if (err == GFS_OK && is_checked(request, i)) {
            err = service_retention_check(request, path->at.inode, ret_detail);
        }
    }
    return err;
}

static enum gfs_err check_xattr(const struct namespace *ns, const struct inode *inode,
                                const struct request_change *change,
                                char ret_detail[RPC_DETAIL_MAX_BYTES])
{
    const Gfs__Xattr *xattr = change->xattr;
    const struct ns_xattr_edit edit = {.name = {xattr->name.data, xattr->name.len},
                                       .value = {xattr->value.data, xattr->value.len},
                                       .remove = change->removes_xattr};
    enum gfs_err err = ns_retention_check_xattr(ns, inode, &edit, service_wall_ms());
    if (err != GFS_OK) {
        (void)snprintf(ret_detail, RPC_DETAIL_MAX_BYTES, "%s",
                       ns_file_format(inode) == NS_FORMAT_DIR
                           ? "a bucket with object lock keeps its versioning"
                           : "the attribute describes a locked object");
    }
    return err;
}

/* Of the inode at the request's first path. A further name could not be removed again. */
static enum gfs_err check_inode(const struct request *request, const struct inode *inode,
                                char ret_detail[RPC_DETAIL_MAX_BYTES])
{
    const struct request_change *change = &request->change;
    bool links = change->source == REQUEST_LINKED;
    if (change->xattr != NULL) {
        return check_xattr(request->ns, inode, change, ret_detail);
    }
    if (change->write == REQUEST_OPENS_TO_WRITE) {
        return check_write(request->ns, inode, ret_detail);
    }
    if (links && request_is_exempt(request, EXEMPT_CAUTION)) {
        return GFS_OK;
    }
    const struct inode *dir = links ? ns_parent(request->ns, inode) : NULL;
    if (dir != NULL && !ns_retention_has_default(request->ns, dir) &&
        ns_retention_has_default(request->ns, request->paths[1].at.dir)) {
        (void)snprintf(ret_detail, RPC_DETAIL_MAX_BYTES,
                       "the directory has a default retention, which would freeze the file under "
                       "its other name too; copy it instead");
        return GFS_ERR_PERM;
    }
    return (change->mtime.is_set || links) && !ns_retention_in_grace(request->ns, inode)
               ? check_write(request->ns, inode, ret_detail)
               : GFS_OK;
}

enum gfs_err service_retention_check_request(const struct request *request,
                                             char ret_detail[RPC_DETAIL_MAX_BYTES])
{
    /* A default binds links before it has protected any file. */
    if (!ns_retention_is_used(request->ns) && request->change.source != REQUEST_LINKED) {
        return GFS_OK;
    }
    struct inode *file = NULL;
    enum gfs_err err = check_names(request, ret_detail);
    if (err == GFS_OK && request->path_count > 0 && request->paths[0].at.inode != NULL) {
        err = check_inode(request, request->paths[0].at.inode, ret_detail);
    }
    if (err == GFS_OK && request->file.access == REQUEST_FILE_WRITE &&
        ns_inode(request->ns, request->file.id, &file) == GFS_OK) {
        err = check_write(request->ns, file, ret_detail);
    }
    return err;
}
