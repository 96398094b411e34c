/* NAME_LEASE, and the changes that have to wait for such leases and their delegations. Layer 6. */

#include "sessions_impl.h"
#include "sessions_shell.h"

#define RENEW_PERCENT 85U /* the client uses nine tenths of a lease */

static void grant(struct service *service, struct session *session,
                  const Gfs__NameLeaseRequest *msg, Gfs__NameLeaseReply *reply)
{
    struct sessions *table = service_sessions(service);
    uint32_t long_ms = min_u64(session_pace_ms(service), session_longest_lease_ms(session));
    struct inode_filter dirs;
    inode_filter_decode(msg->dirs.data, msg->dirs.len, &dirs);
    if (long_ms <= SESSION_NAME_LEASE_MS || inode_filter_is_empty(&dirs) ||
        !session_cover_dirs(service, session, &dirs)) {
        reply->duration_ms = session_grant_lease(table, session) ? SESSION_NAME_LEASE_MS : 0;
        reply->delegation_epoch =
            session_may_delegate(service) ? session_delegation_epoch(session) : 0;
    } else if (session_grant_long_lease(table, session, long_ms)) {
        reply->duration_ms = long_ms;
        reply->is_long = true;
        reply->renew_ms = long_ms * RENEW_PERCENT / 100;
    }
}

static enum gfs_err apply(struct op *op, struct request *request)
{
    const Gfs__NameLeaseRequest *msg = request->msg;
    struct service *service = op->service;
    struct session *session = NULL;
    const char *why = "";
    enum gfs_err err = service_session_renew(service, request->rpc, msg->session, &session, &why);
    if (err != GFS_OK) {
        return op_refuse(op, err, "%s", why);
    }
    Gfs__NameLeaseReply *reply = op->reply;
    /* A snapshot gets its name at its end, and recalls no lease for that. */
    if (!service_is_copying(service)) {
        grant(service, session, msg, reply);
    }
    if (reply->duration_ms == 0) {
        reply->renew_ms = min_u64(session_pace_ms(service), NAME_LEASE_BAR_MS);
    }
    return GFS_OK;
}

const struct request_type request_name_lease = {.flags = REQUEST_READ_ONLY, .apply = apply};

/* Their paths do not show all directories that they change. */
static bool changes_any_directory(const struct request *request)
{
    return request->change.source == REQUEST_COPIED || request->change.source == REQUEST_RESTORED;
}

/* Whether it removes or replaces a name through which paths may lead. */
static bool changes_paths(const struct request *request, const struct request_path *path)
{
    const struct ns_resolved *at = &path->at;
    if (!request_changes_name(path) || at->dir == NULL || at->inode == NULL) {
        return false;
    }
    return ns_file_format(at->inode) == NS_FORMAT_LINK ||
           (ns_file_format(at->inode) == NS_FORMAT_DIR &&
            request->change.source != REQUEST_NEW_DIR);
}

static bool recall_for_path(struct sessions *table, const struct request *request,
                            const struct request_path *path)
{
    const struct ns_resolved *at = &path->at;
    if (path->effect == REQUEST_CHANGES_INODE && at->inode != NULL &&
        ns_file_format(at->inode) == NS_FORMAT_DIR) {
        return sessions_recall_path_leases(table, inode_id(at->inode), request->session);
    }
    /* The directories of a key go with its last object. */
    bool prunes = path->effect == REQUEST_REMOVES_NAME && path->address.follow == NS_FOLLOW_KEY;
    bool may_change = true;
    if (changes_paths(request, path)) {
        may_change = sessions_recall_path_leases(table, inode_id(at->dir), request->session);
    }
    for (const struct inode *dir = request_changes_name(path) ? at->dir : NULL; dir != NULL;
         dir = prunes && dir != at->base ? ns_parent(request->ns, dir) : NULL) {
        may_change &= sessions_recall_leases(table, inode_id(dir), request->session);
    }
    return may_change;
}

/* An open for writing has recalled the delegations of its file. */
static bool recall_delegations(struct sessions *table, const struct request *request)
{
    bool may_change = !request_has(request, REQUEST_CHANGES_USERS) ||
                      sessions_recall_delegations_below(table, 0, NULL);
    if ((request->file.access == REQUEST_FILE_WRITE || request->file.changes) &&
        !request->is_open_to_write) {
        may_change &= sessions_recall_delegations(table, request->file.id, request->session);
    }
    for (uint32_t i = 0; i < request->path_count; i++) {
        const struct inode *inode = request->paths[i].at.inode;
        if (request->paths[i].effect == REQUEST_READS || inode == NULL) {
            continue;
        }
        if (ns_file_format(inode) != NS_FORMAT_DIR) {
            may_change &= sessions_recall_delegations(table, inode_id(inode), request->session);
        } else if (request->change.source != REQUEST_NEW_DIR) {
            may_change &=
                sessions_recall_delegations_below(table, inode_id(inode), request->session);
        }
    }
    return may_change;
}

bool service_leases_admit(struct op *take_op, const struct request *request)
{
    struct service *service = take_op->service;
    bool may_change = !changes_any_directory(request) ||
                      sessions_recall_leases(service_sessions(service), 0, NULL);
    for (uint32_t i = 0; i < request->path_count; i++) {
        may_change &= recall_for_path(service_sessions(service), request, &request->paths[i]);
    }
    may_change &= recall_delegations(service_sessions(service), request);
    if (!may_change) {
        op_set_failure(take_op, GFS_ERR_BUSY, SESSION_RECALL_RETRY_MS, SESSION_RECALL_TEXT);
        op_finish_after(take_op, 0);
    }
    return may_change;
}
