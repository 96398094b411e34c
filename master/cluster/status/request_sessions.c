/* SESSIONS: lists the sessions in the order of their ids, a page at a time. */

#include "master/fs/locks/locks_module.h"
#include "master/fs/sessions/sessions_module.h"

#define SESSIONS_PAGE 256U

static const char *state_text(enum session_state state)
{
    if (state == SESSION_ACTIVE) {
        return "active";
    }
    return state == SESSION_RECLAIMING ? "reclaiming" : "expiring";
}

static void describe(struct op *op, const struct session *session, Gfs__SessionInfo *info)
{
    const struct session_record *record = &session->record;
    info->session = record->id;
    info->user = op_copy_text(op, record->user);
    info->addr = op_copy_text(op, record->addr);
    info->name = op_copy_text(op, record->name);
    info->pid = record->pid;
    info->opened_ms = record->opened_ms;
    info->silent_ms = session_silent_ms(service_sessions(op->service), session);
    info->open_files = session->open_count - min_u64(session->idle_handles, session->open_count);
    info->locks = service_locks_count(op->service, record->id);
    info->state = op_copy_text(op, state_text(session->state));
}

static enum gfs_err apply(struct op *op, struct request *request)
{
    const Gfs__SessionsRequest *msg = request->msg;
    const struct sessions *table = service_sessions(op->service);
    Gfs__SessionsReply *reply = op->reply;
    Gfs__SessionInfo **infos =
        (Gfs__SessionInfo **)op_make_list(op, &gfs__session_info__descriptor, SESSIONS_PAGE);
    if (infos == NULL) {
        return GFS_ERR_NO_MEMORY;
    }
    const struct session *session = sessions_after(table, msg->after);
    while (session != NULL && reply->n_sessions < SESSIONS_PAGE) {
        describe(op, session, infos[reply->n_sessions++]);
        session = sessions_after(table, session->record.id);
    }
    reply->sessions = infos;
    reply->more = session != NULL;
    return GFS_OK;
}

const struct request_type request_sessions = {.flags = REQUEST_STATUS, .apply = apply};
