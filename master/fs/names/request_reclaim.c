/*
 * RECLAIM: a session tells a new leader its open files and locks. Parts only add to what is known,
 * so they may be repeated. Once the last one has come, further parts are ignored: a late one must
 * not bring back what was released since.
 */

#include "master/fs/locks/locks_module.h"
#include "master/fs/sessions/sessions_module.h"

static enum gfs_err reclaim_lock(struct op *op, struct session *session, const Gfs__Lock *lock)
{
    if (!session_has_open(service_sessions(op->service), session, lock->inode)) {
        return op_refuse(op, GFS_ERR_BAD_HANDLE, "a lock of inode %llu, which is not open",
                         (unsigned long long)lock->inode);
    }
    session_keep_lock(op->service, session, lock->inode);
    return service_locks_reclaim(op->service, session->record.id, lock);
}

static enum gfs_err reclaim(struct op *op, struct session *session, const Gfs__ReclaimRequest *msg)
{
    struct service *service = op->service;
    sessions_advance(service_sessions(service), loop_now_ms());
    session_renew(service_sessions(service), session);
    enum gfs_err err = session_reclaim_files(op, session, msg->files, msg->n_files);
    for (size_t i = 0; err == GFS_OK && i < msg->n_locks; i++) {
        err = reclaim_lock(op, session, msg->locks[i]);
    }
    if (err == GFS_OK && msg->last) {
        session_reclaimed(service_sessions(service), session);
        session_check_grace(service);
    }
    return err;
}

static enum gfs_err apply(struct op *op, struct request *request)
{
    const Gfs__ReclaimRequest *msg = request->msg;
    struct session *session = NULL;
    const char *why = "";
    if (msg->n_files > SESSION_REQUEST_ITEMS_MAX || msg->n_locks > SESSION_REQUEST_ITEMS_MAX) {
        return op_refuse(op, GFS_ERR_INVAL, "more than %u files or locks in one request",
                         SESSION_REQUEST_ITEMS_MAX);
    }
    enum gfs_err err =
        service_session_find(op->service, request->rpc, msg->session, &session, &why);
    if (err != GFS_OK) {
        return op_refuse(op, err, "%s", why);
    }
    Gfs__ReclaimReply *reply = op->reply;
    reply->leader = session_leader(op->service);
    bool is_ours = msg->leader == 0 || msg->leader == reply->leader;
    return is_ours && session->state == SESSION_RECLAIMING ? reclaim(op, session, msg) : GFS_OK;
}

const struct request_type request_reclaim = {.flags = REQUEST_READ_ONLY, .apply = apply};
