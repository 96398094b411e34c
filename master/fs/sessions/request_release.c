/* RELEASE: closes open files of a session. */

#include "sessions_shell.h"

static enum gfs_err apply(struct op *op, struct request *request)
{
    const Gfs__ReleaseRequest *msg = request->msg;
    struct session *session = NULL;
    const char *why = "";
    if (msg->n_handles > SESSION_REQUEST_ITEMS_MAX) {
        return op_refuse(op, GFS_ERR_INVAL, "more than %u handles in one request",
                         SESSION_REQUEST_ITEMS_MAX);
    }
    enum gfs_err err =
        service_session_renew(op->service, request->rpc, msg->session, &session, &why);
    if (err != GFS_OK) {
        return op_refuse(op, err, "%s", why);
    }
    for (size_t i = 0; i < msg->n_handles; i++) {
        session_close_file(op->service, session, msg->handles[i]);
    }
    return GFS_OK;
}

const struct request_type request_release = {.flags = REQUEST_READ_ONLY, .apply = apply};
