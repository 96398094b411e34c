/*
 * Permission checks on files, for every request that gfs_msg.tbl marks FILE. Without credentials,
 * for users of the group admin, and for masters everything is allowed.
 */
#include <assert.h>
#include <stdio.h>

#include "request.h"

struct ns_user service_user(const struct rpc_request *request)
{
    const struct auth_subject *who = rpc_conn_subject(request->conn);
    if (auth_delegates(who)) {
        assert(request->caller.delegation == &who->delegation);
        return (struct ns_user){&request->caller};
    }
    bool may_all = who == NULL || who->role == AUTH_ROLE_MASTER ||
                   request->peer_role != GFS_ROLE_CLIENT || auth_is_in_group(who, AUTH_GROUP_ADMIN);
    return (struct ns_user){may_all                   ? NULL
                            : request->caller.has_uid ? &request->caller
                                                      : &who->ids};
}

void request_new_owner(const struct request *request, uint32_t *inout_uid, uint32_t *inout_gid)
{
    /* A privileged credential without a uid must not create files for nobody, whom many share. */
    static const struct auth_ids root = {.has_uid = true, .gid_count = 1};
    const struct auth_subject *who = rpc_conn_subject(request->rpc->conn);
    struct ns_user owner = request->user;
    const Gfs__Caller *caller = request->context != NULL ? request->context->caller : NULL;
    if (caller != NULL) { /* if there are credentials, ns_new_owner maps them */
        *inout_uid = caller->uid;
        *inout_gid = caller->gid;
    }
    if (who != NULL && owner.ids == NULL) {
        owner.ids = who->ids.has_uid ? &who->ids : &root;
    }
    static const struct ns_resolved nowhere;
    const struct ns_resolved *at = request->path_count > 0 ? &request->paths[0].at : &nowhere;
    ns_new_owner(request->ns, &owner, at, inout_uid, inout_gid);
}

/* An open file that the path names by itself can be read or written as it was opened. */
static enum ns_access_mode access_to_check(const struct request *request,
                                           const struct request_path *path)
{
    bool is_open = path->at.base_is_open && path->address.path_bytes == 0 && path->at.links == 0;
    bool is_granted = is_open && ((path->access == NS_ACCESS_READ && request->is_open_to_read) ||
                                  (path->access == NS_ACCESS_WRITE && request->is_open_to_write));
    return is_granted ? NS_ACCESS_STAT : path->access;
}

enum gfs_err request_authorize_targets(struct request *request)
{
    const struct request_file *file = &request->file;
    enum gfs_err err = GFS_OK;
    if (file->access != REQUEST_NO_FILE) {
        /* request_find_session has checked an open file. */
        bool is_open = request->open_file != NULL && !ns_view_is_private(request->ns, file->id);
        err = is_open ? GFS_OK
                      : ns_access_file(request->ns, &request->user, file->id,
                                       file->access == REQUEST_FILE_WRITE);
    } else if (request->path_count == 0 && !request->historic) {
        err = GFS_ERR_ACCESS;
    }
    for (uint32_t i = 0; err == GFS_OK && i < request->path_count; i++) {
        const struct request_path *path = &request->paths[i];
        err = ns_access(request->ns, &request->user, &path->at, access_to_check(request, path),
                        &request->denial);
        request->denied_path = err != GFS_OK ? path : NULL;
    }
    return err;
}

static bool is_squashed(const struct rpc_request *request)
{
    const struct auth_subject *who = rpc_conn_subject(request->conn);
    return who != NULL && who->is_squashed;
}

void service_denial_text(const struct rpc_request *request, const struct ns_denial *denial,
                         const struct ns_address *address, char ret_text[SERVICE_ACCESS_BYTES])
{
    /* The base is shown by its number: its path may be none of the user's business. */
    const char *path = denial->path_bytes > 0 ? address->path : "";
    char base[32] = "";
    if (address->base != 0) {
        snprintf(base, sizeof(base), "inode %llu%s", (unsigned long long)address->base,
                 path[0] != '\0' && path[0] != '/' ? "/" : "");
    } else if (denial->path_bytes == 0) {
        base[0] = '/';
    }
    snprintf(ret_text, SERVICE_ACCESS_BYTES, "may not %s %s%.*s%s", denial->what, base,
             (int)denial->path_bytes, path,
             is_squashed(request) ? " (nobody by --root-squash)" : "");
}

static const char *explain(const struct request *request, enum gfs_err err,
                           char buffer[REQUEST_DENIAL_BYTES])
{
    const struct rpc_request *rpc = request->rpc;
    char text[SERVICE_ACCESS_BYTES];
    if (request->denied_path == NULL) {
        return err == GFS_ERR_ACCESS && is_squashed(rpc) ? "--root-squash maps you to nobody here"
                                                         : request->denied_why;
    }
    service_denial_text(rpc, &request->denial, &request->denied_path->at.address, text);
    const struct auth_subject *who = rpc_conn_subject(rpc->conn);
    if (auth_delegates(who)) {
        snprintf(buffer, REQUEST_DENIAL_BYTES, "%s (for uid %u, confined to %.120s) %.350s",
                 who->name, auth_uid(request->user.ids), who->delegation.directory, text);
    } else {
        snprintf(buffer, REQUEST_DENIAL_BYTES, "%s %s", who->name, text);
    }
    return buffer;
}

static const char *explain_caller(const struct request *request, char buffer[REQUEST_DENIAL_BYTES])
{
    const struct auth_subject *who = rpc_conn_subject(request->rpc->conn);
    const Gfs__Caller *caller = request->context->caller;
    snprintf(buffer, REQUEST_DENIAL_BYTES,
             "the credential of %s may not act for uid %u, gid %u: %s", who->name, caller->uid,
             caller->gid,
             auth_delegates(who) ? "they are outside its ranges"
                                 : "it was issued without --caller-uids");
    return buffer;
}

/* A removed file is its owner's alone. To anybody else it is gone, so a mount that has raced with
 * the removal looks the name up again. */
static bool is_denied_as_removed(const struct request *request)
{
    const struct request_path *path = request->denied_path;
    struct inode *inode = path != NULL && !path->at.base_is_open ? path->at.base : NULL;
    if (path == NULL && request->opens &&
        ns_inode(request->ns, request->file.id, &inode) != GFS_OK) {
        return false;
    }
    return inode != NULL && ns_has_lost_names(request->ns, inode);
}

/* Only a user who can reach the snapshots learns that there are any. */
static enum gfs_err refuse_snapshot(struct request *request, char buffer[REQUEST_DENIAL_BYTES],
                                    const char **ret_detail)
{
    for (uint32_t i = 0; i < request->path_count; i++) {
        if (ns_access(request->ns, &request->user, &request->paths[i].at, NS_ACCESS_STAT,
                      &request->denial) != GFS_OK) {
            request->denied_path = &request->paths[i];
            *ret_detail = explain(request, GFS_ERR_ACCESS, buffer);
            return GFS_ERR_ACCESS;
        }
    }
    if (request->snapshot_err == GFS_ERR_IN_SNAPSHOT) {
        *ret_detail = "their files can only be listed, read and copied";
    }
    return request->snapshot_err;
}

static bool is_rolled_back(const struct namespace *ns, const struct inode *inode)
{
    return inode != NULL && ns_rollback_covers(ns, inode_id(inode));
}

enum gfs_err request_check_rollback(const struct request *request, const char **ret_why)
{
    const struct namespace *ns = request->ns;
    if (ns_rollback(ns) == NULL || request_has(request, REQUEST_ROLLS_BACK)) {
        return GFS_OK;
    }
    bool is_of_tree = request->recursive || request_has(request, REQUEST_LISTS_TREE);
    bool waits = request->historic || (request->file.access != REQUEST_NO_FILE &&
                                       ns_rollback_covers(ns, request->file.id));
    for (uint32_t i = 0; i < request->path_count; i++) {
        const struct ns_resolved *at = &request->paths[i].at;
        waits |= at->links > 0 || is_rolled_back(ns, at->dir) || is_rolled_back(ns, at->inode) ||
                 (at->address.base != 0 && ns_rollback_covers(ns, at->address.base)) ||
                 (is_of_tree && ns_rollback_overlaps(ns, at->inode));
    }
    if (waits) {
        *ret_why = REQUEST_AWAITS_ROLLBACK;
    }
    return waits ? GFS_ERR_BUSY : GFS_OK;
}

enum gfs_err request_authorize(struct request *request, char buffer[REQUEST_DENIAL_BYTES],
                               const char **ret_detail)
{
    if (request_check_rollback(request, ret_detail) != GFS_OK) {
        return GFS_ERR_BUSY;
    }
    if (request->refuses_caller) {
        *ret_detail = explain_caller(request, buffer);
        return GFS_ERR_ACCESS;
    }
    if (request->snapshot_err != GFS_OK) {
        return refuse_snapshot(request, buffer, ret_detail);
    }
    if (request->user.ids == NULL || gfs_msg_right(request->rpc->type) != GFS_RIGHT_FILE) {
        return GFS_OK;
    }
    if (request_is_from_peer(request)) {
        return GFS_ERR_ACCESS;
    }
    enum gfs_err err = request->type->authorize != NULL ? request->type->authorize(request)
                                                        : request_authorize_targets(request);
    if (err == GFS_ERR_ACCESS && is_denied_as_removed(request)) {
        return GFS_ERR_STALE_HANDLE;
    }
    if (err != GFS_OK) {
        *ret_detail = explain(request, err, buffer);
    }
    return err;
}

bool request_is_privileged(const struct request *request)
{
    return request->user.ids == NULL && (request->context == NULL || !request->context->caller);
}

bool request_is_from_peer(const struct request *request)
{
    return request->rpc != NULL && auth_pair_of(rpc_conn_subject(request->rpc->conn)) != 0;
}

/* Replication's module refuses a writer that has lost its claim. */
unsigned request_find_exemptions(const struct request *request)
{
    if (!request_is_privileged(request)) {
        return 0;
    }
    if (request->rpc != NULL && rpc_standby_writer(request->rpc->peer_id) != 0) {
        return EXEMPTIONS_OF_REPLICATION;
    }
    return request->context != NULL && request->context->restores ? EXEMPTIONS_OF_RESTORE : 0;
}
