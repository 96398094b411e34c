/*
 * Derives invalidations from the journal. Every change of an inode or a name passes through it,
 * whichever request, slice or chunkserver caused it, so no handler has to remember them.
 */
#include "sessions_impl.h"

#define NOTIFY_SLICE 4000U

void session_work_soon(struct service *service)
{
    struct service_sessions *state = service->session_state;
    if (!state->is_armed && !service->stopping) {
        state->is_armed = true;
        loop_timer_arm(&state->timer, 0);
    }
}

/* ---- the current request ------------------------------------------------------------------- */

static void watch_targets(struct service *service, const struct request *request)
{
    const struct auth_ids *ids = request->user.ids;
    if (request->file.access != REQUEST_NO_FILE) {
        session_watch(service->sessions, request->session, request->file.id, ids);
    }
    for (uint32_t i = 0; i < request->path_count; i++) {
        const struct ns_resolved *at = &request->paths[i].at;
        if (at->dir != NULL) { /* also if the name is missing: clients cache that */
            session_watch(service->sessions, request->session, inode_id(at->dir), ids);
        }
        if (at->inode != NULL) {
            session_watch(service->sessions, request->session, inode_id(at->inode), ids);
        }
    }
}

struct session_actor service_sessions_enter(struct service *service, const struct request *request)
{
    struct service_sessions *state = service->session_state;
    struct session_actor outer = state->actor;
    state->actor = (struct session_actor){
        .file = request->file.id,
        .has_paths = request->path_count > 0,
        .keeps_contents = request_has(request, REQUEST_KEEPS_DATA),
    };
    if (request->session != NULL) {
        state->actor.session = request->session->record.id;
        watch_targets(service, request);
    }
    return outer;
}

void service_sessions_leave(struct service *service, struct session_actor outer)
{
    service->session_state->actor = outer;
    session_polls_wake(service); /* watches may have been evicted */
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
    const struct session_actor *actor = &service->session_state->actor;
    if (change->key_bytes < RECORD_NAME_KEY_BYTES) {
        return;
    }
    struct inode_change noted = {.sequence = sequence,
                                 .inode = record_get_u64(change->key + 1),
                                 .author = actor->session};
    bool is_name = change->key[0] == RECORD_KIND_NAME;
    if ((!is_name && change->key[0] != RECORD_KIND_INODE) ||
        !sessions_is_watched(service->sessions, noted.inode)) {
        return;
    }
    if (is_name) {
        noted.name = change->key + RECORD_NAME_KEY_BYTES;
        noted.name_bytes = (uint16_t)(change->key_bytes - RECORD_NAME_KEY_BYTES);
        noted.origin = actor->has_paths ? actor->session : 0;
        noted.is_early = sequence == service->early_sequence;
    } else {
        noted.deleted = !change->put;
        noted.data = !actor->keeps_contents && !is_directory(service->parts.ns, noted.inode);
        noted.origin = noted.inode == actor->file ? actor->session : 0;
    }
    sessions_changed(service->sessions, &noted);
}

void session_changes_appended(void *service, const struct changes *changes, uint64_t sequence)
{
    const struct sessions_counters *counters =
        sessions_counters(((struct service *)service)->sessions);
    struct change change;
    size_t at = 0;
    while (counters->watches + counters->open_files > 0 && changes_next(changes, &at, &change)) {
        note_change(service, &change, sequence);
    }
}

void session_changes_durable(void *arg, uint64_t sequence)
{
    struct service *service = arg;
    if (sessions_has_changes(service->sessions) || service->session_state->ending != NULL) {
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
    return sessions_notify(service->sessions, journal_durable(service->parts.journal), NOTIFY_SLICE,
                           may_list, service->parts.ns);
}

/* The request's session, if it has releases or invalidations to handle first; NULL: none. */
static struct session *awaited_session(struct service *service, struct rpc_request *request)
{
    const Gfs__Context *context =
        request_type_of(request->type) != NULL ? request_context(request->msg) : NULL;
    struct session *session = NULL;
    const char *why = NULL;
    if (context == NULL || (!context->after_invalidations && context->n_released == 0) ||
        service->stopping ||
        service_session_find(service, request, context->session, &session, &why) != GFS_OK ||
        session->state != SESSION_ACTIVE) {
        return NULL; /* the pipeline refuses a session that is not active */
    }
    return session;
}

static bool admit_after_invalidations(struct service *service, struct session *session,
                                      struct rpc_request *request, session_resume_fn *resume)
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
    session_barrier_hold(service, session, request, resume);
    session_poll_answer(service, session);
    return false;
}

static void early_changes_durable(struct journal_wait *wait, enum gfs_err err)
{
    struct op *op = (struct op *)((char *)wait - offsetof(struct op, wait));
    struct service *service = op->service;
    session_resume_fn *resume = *(session_resume_fn **)op->state;
    struct rpc_request *request = op_give_up_request(op);
    if (err != GFS_OK) {
        service_refuse(request, GFS_ERR_STOPPING, NULL);
        return;
    }
    struct session *session = awaited_session(service, request);
    if (session == NULL || admit_after_invalidations(service, session, request, resume)) {
        resume(service, request);
    }
}

/* Another client knows of changes whose invalidations are not due yet. */
static void await_early_changes(struct service *service, struct rpc_request *take_request,
                                session_resume_fn *resume)
{
    struct op *op = op_new(service, take_request);
    if (op == NULL) {
        return;
    }
    op->state = op_alloc(op, 1, sizeof(resume));
    if (op->state == NULL) {
        op_finish(op);
        return;
    }
    *(session_resume_fn **)op->state = resume;
    op->wait.done = early_changes_durable;
    journal_barrier(service->parts.journal, &op->wait);
}

bool service_sessions_admit(struct service *service, struct rpc_request *request,
                            session_resume_fn *resume)
{
    struct session *session = awaited_session(service, request);
    if (session == NULL) {
        return true;
    }
    const Gfs__Context *context = request_context(request->msg);
    for (size_t i = 0; i < context->n_released && i < SESSION_REQUEST_ITEMS_MAX; i++) {
        session_close_file(service, session, context->released[i]);
    }
    if (!context->after_invalidations) {
        return true;
    }
    if (session->early_sequence > journal_durable(service->parts.journal)) {
        await_early_changes(service, request, resume);
        return false;
    }
    return admit_after_invalidations(service, session, request, resume);
}
