/* EVICT: an administrator ends a session, as if it had expired. */

#include "sessions_shell.h"

static enum gfs_err apply(struct op *op, struct request *request)
{
    const Gfs__EvictRequest *msg = request->msg;
    struct service *service = op->service;
    struct session *session = sessions_find(service_sessions(service), msg->session);
    if (session == NULL) {
        return op_refuse(op, GFS_ERR_NOT_FOUND, "there is no session %016llx; see gfsctl sessions",
                         (unsigned long long)msg->session);
    }
    bool had_ended = session->state >= SESSION_ENDING;
    enum gfs_err err = session_end_by_request(service, session);
    if (err == GFS_OK && !had_ended) {
        service_event(service, EVENT_SESSION_EVICTED, "session=%016llx client=%s open_files=%u",
                      (unsigned long long)msg->session, session->record.addr, session->open_count);
    }
    return err;
}

const struct request_type request_evict = {.parse = request_parse_op_id, .apply = apply};
