/* SESSION_CLOSE: a client ends its session. One that has ended already is no error. */

#include "sessions_shell.h"

static enum gfs_err apply(struct op *op, struct request *request)
{
    const Gfs__SessionCloseRequest *msg = request->msg;
    struct session *session = NULL;
    const char *why = "";
    enum gfs_err err =
        service_session_find(op->service, request->rpc, msg->session, &session, &why);
    if (err == GFS_OK) {
        for (size_t i = 0; i < msg->n_released && i < SESSION_REQUEST_ITEMS_MAX; i++) {
            session_close_file(op->service, session, msg->released[i]);
        }
        session_return_lease(service_sessions(op->service), session);
        return session_end_by_request(op->service, session);
    }
    if (err == GFS_ERR_SESSION_EXPIRED) {
        return GFS_OK;
    }
    return op_refuse(op, err, "%s", why);
}

const struct request_type request_session_close = {.apply = apply};
