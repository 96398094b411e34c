/*
 * Derives invalidations from the journal. Every change of an inode or a name passes through it,
 * whichever request, slice or chunkserver caused it, so no handler has to remember them.
 */
#include "sessions_shell.h"

#define NOTIFY_SLICE 4000U

void session_work_soon(struct service *service)
{
    struct service_sessions *state = module_sessions(service);
    if (!state->is_armed && !service_is_stopping(service)) {
        state->is_armed = true;
        loop_timer_arm(&state->timer, 0);
    }
}

/* ---- the current request ------------------------------------------------------------------- */

static void watch_targets(struct service *service, const struct request *request)
{
    const struct auth_ids *ids = request->user.ids;
    if (request->file.access != REQUEST_NO_FILE) {
        session_watch(service_sessions(service), request->session, request->file.id, ids);
    }
    for (uint32_t i = 0; i < request->path_count; i++) {
        const struct ns_resolved *at = &request->paths[i].at;
        if (at->dir != NULL) { /* also if the name is missing: clients cache that */
            session_watch(service_sessions(service), request->session, inode_id(at->dir), ids);
        }
        if (at->inode != NULL) {
            session_watch(service_sessions(service), request->session, inode_id(at->inode), ids);
        }
    }
}

void session_enter(struct service *service, struct request *request)
{
    if (request->session != NULL) {
        watch_targets(service, request);
    }
}

void session_leave(struct service *service, const struct request *request)
{
    session_polls_wake(service); /* watches may have been evicted */
}

void session_describe(const struct op *op, const struct inode *inode, Gfs__Attr *inout_attr)
{
    struct session *session = op_session(op);
    if (session != NULL) {
        session_watch(service_sessions(op->service), session, inout_attr->inode,
                      service_user(op->request).ids);
    }
}

/* ---- the journal --------------------------------------------------------------------------- */

static bool is_directory(const struct namespace *ns, uint64_t id)
{
    struct inode *inode = NULL;
    struct inode_attr attr = {0};
    if (ns_inode(ns, id, &inode) == GFS_OK) {
        ns_attr(ns, inode, &attr);
    }
    return attr.type == INODE_DIR;
}

/* A change of a file's data or attributes always writes its inode's record, with new times. A
 * request may also journal changes that its client cannot foresee: those have no origin. */
static void note_change(const struct service *service, const struct change *change,
                        uint64_t sequence)
{
    static const struct request NO_REQUEST = {0};
    const struct request *actor = service_current_request(service);
    actor = actor != NULL ? actor : &NO_REQUEST;
    if (change->key_bytes < RECORD_NAME_KEY_BYTES) {
        return;
    }
    struct inode_change noted = {.sequence = sequence,
                                 .inode = be64_get(change->key + 1),
                                 .author = actor->session_id};
    bool is_name = change->key[0] == RECORD_KIND_NAME;
    if ((!is_name && change->key[0] != RECORD_KIND_INODE) ||
        !sessions_is_watched(service_sessions(service), noted.inode)) {
        return;
    }
    if (is_name) {
        noted.name = change->key + RECORD_NAME_KEY_BYTES;
        noted.name_bytes = (uint16_t)(change->key_bytes - RECORD_NAME_KEY_BYTES);
        noted.origin = actor->path_count > 0 ? actor->session_id : 0;
    } else {
        noted.deleted = !change->put;
        noted.data = !request_has(actor, REQUEST_KEEPS_DATA) &&
                     !is_directory(service_ns(service), noted.inode);
        noted.origin = noted.inode == actor->file.id ? actor->session_id : 0;
    }
    sessions_changed(service_sessions(service), &noted);
}

void session_changes_saving(struct service *service, struct changes *changes)
{
    const struct sessions_counters *counters = sessions_counters(service_sessions(service));
    struct change change;
    size_t at = 0;
    while (counters->watches + counters->open_files > 0 && changes_next(changes, &at, &change)) {
        note_change(service, &change, journal_appended(service_journal(service)) + 1);
    }
}

void session_changes_durable(struct service *service)
{
    if (sessions_has_changes(service_sessions(service)) ||
        module_sessions(service)->ending != NULL) {
        session_work_soon(service);
    }
}

static bool may_list(void *arg, const struct auth_ids *ids, uint64_t dir)
{
    const struct namespace *ns = arg;
    const struct ns_user user = {ids};
    struct inode *inode = NULL;
    return ns_inode(ns, dir, &inode) == GFS_OK && ns_access_file(ns, &user, dir, false) == GFS_OK;
}

bool session_changes_notify(struct service *service)
{
    return sessions_notify(service_sessions(service), journal_durable(service_journal(service)),
                           NOTIFY_SLICE, may_list, service_ns(service));
}

/* The request's session, if it has releases or invalidations to handle first; NULL: none. */
static struct session *awaited_session(struct service *service, struct rpc_request *request)
{
    const Gfs__Context *context = request_context(request->msg);
    struct session *session = NULL;
    const char *why = NULL;
    if (context == NULL || (!context->after_invalidations && context->n_released == 0) ||
        service_is_stopping(service) ||
        service_session_find(service, request, context->session, &session, &why) != GFS_OK ||
        session->state != SESSION_ACTIVE) {
        return NULL; /* the pipeline refuses a session that is not active */
    }
    return session;
}

static bool admit_after_invalidations(struct service *service, struct session *session,
                                      struct rpc_request *request)
{
    bool has_backlog = session_changes_notify(service);
    session_polls_wake(service);
    if (has_backlog) {
        session_barrier_refuse(request);
        return false;
    }
    if (session_has_handled(session, session->queue.mark)) {
        return true;
    }
    session_barrier_hold(service, session, request);
    session_poll_answer(service, session);
    return false;
}

bool session_receive(struct service *service, struct rpc_request *request)
{
    struct session *session = awaited_session(service, request);
    if (session == NULL) {
        return true;
    }
    const Gfs__Context *context = request_context(request->msg);
    for (size_t i = 0; i < context->n_released && i < SESSION_REQUEST_ITEMS_MAX; i++) {
        session_close_file(service, session, context->released[i]);
    }
    return !context->after_invalidations || admit_after_invalidations(service, session, request);
}
