/*
 * KEEPALIVE: renews a session, and waits for its invalidations. A session has one waiting request
 * at most, which does not count toward ops_max. Replies do not wait for the journal: invalidations
 * are of durable changes only, and a stalled disk must not make clients give their sessions up.
 */
#include <utlist.h>

#include "sessions_shell.h"

#define POLLS_IN_A_TIMEOUT 3U
#define ANSWERS_SLICE      8192U /* invalidations in one turn */
#define ANSWER_COST        64U   /* of a reply, in invalidations */
#define ANSWERS_PAUSE_MS   5U    /* so that a run of changes does not cost a round trip each */

static void fail(struct service *service, struct rpc_request *take_request, enum gfs_err err,
                 const char *why)
{
    struct op *op = op_new(service, take_request);
    if (op != NULL) {
        op_set_failure(op, err, 0, why);
        op_finish_after(op, 0);
    }
}

/* The kernel asks a mount for an extended attribute before every write. And the mount may have the
 * attributes already, from the reply to its own change. */
static void describe(const struct namespace *ns, Gfs__Invalidation *item)
{
    struct inode *inode = NULL;
    if (ns_inode(ns, item->inode, &inode) == GFS_OK) {
        item->no_xattrs = !op_has_xattrs(ns, inode);
        item->change = ns_change(ns, inode);
    }
}

static void fill_invalidations(struct op *op, const struct invalidation_batch *batch,
                               Gfs__KeepaliveReply *reply)
{
    Gfs__Invalidation **items =
        (Gfs__Invalidation **)op_make_list(op, &gfs__invalidation__descriptor, batch->count);
    if (items == NULL) {
        return;
    }
    for (uint32_t i = 0; i < batch->count; i++) {
        const struct invalidation *from = &batch->items[i];
        items[i]->inode = from->inode;
        items[i]->data = from->data;
        describe(service_ns(op->service), items[i]);
        if (from->name != NULL) {
            items[i]->name = op_copy(op, from->name, from->name_bytes);
        }
    }
    reply->invalidations = items;
    reply->n_invalidations = batch->count;
}

static void answer(struct service *service, struct session *session,
                   struct rpc_request *take_request)
{
    struct op *op = op_new(service, take_request);
    if (op == NULL) {
        return;
    }
    Gfs__KeepaliveReply *reply = op->reply;
    struct invalidation_batch batch;
    session_next_batch(session, &batch);
    reply->sequence = batch.sequence;
    reply->invalidate_all = batch.all;
    reply->timeout_ms = session->record.timeout_ms;
    reply->wall_ms = service_wall_ms();
    reply->takes_releases = true;
    reply->pace_ms = session_pace_ms(service);
    reply->delegation_epoch = session_delegation_epoch(session);
    fill_invalidations(op, &batch, reply);
    op_finish_after(op, 0);
}

static struct rpc_request *take_poll(struct service *service, const struct session *session)
{
    struct session_shell *shell = shell_of(session);
    struct rpc_request *poll = shell->poll;
    shell->poll = NULL;
    if (shell->delayed_prev != NULL) {
        DL_DELETE2(module_sessions(service)->delayed, shell, delayed_prev, delayed_next);
        shell->delayed_prev = NULL;
    }
    return poll;
}

void session_poll_answer(struct service *service, struct session *session)
{
    struct rpc_request *poll = take_poll(service, session);
    if (poll != NULL) {
        answer(service, session, poll);
    }
}

void session_poll_fail(struct service *service, struct session *session, enum gfs_err err)
{
    struct rpc_request *poll = take_poll(service, session);
    session_barrier_expire(service, session, UINT64_MAX);
    if (poll != NULL && err == GFS_ERR_STOPPING) {
        service_refuse(poll, err, NULL);
    } else if (poll != NULL) {
        fail(service, poll, err, NULL);
    }
}

void session_polls_wake(struct service *service)
{
    struct service_sessions *state = module_sessions(service);
    if (sessions_any_ready(service_sessions(service)) && !state->answers_are_armed &&
        !service_is_stopping(service)) {
        uint64_t now_ms = loop_now_ms();
        state->answers_are_armed = true;
        loop_timer_arm(&state->answer_timer,
                       state->answers_from_ms > now_ms ? state->answers_from_ms - now_ms : 0);
    }
}

void session_polls_on_timer(struct loop_timer *timer)
{
    struct service_sessions *state = container_of(timer, struct service_sessions, answer_timer);
    struct service *service = state->service;
    uint64_t now_ms = loop_now_ms();
    for (uint32_t work = 0;
         work < ANSWERS_SLICE && sessions_any_ready(service_sessions(service));) {
        struct session *session = sessions_next_ready(service_sessions(service));
        struct session_shell *shell = shell_of(session);
        work += ANSWER_COST + session->queue.count;
        if (session_has_urgent(session) || now_ms >= shell->poll_until_ms) {
            session_poll_answer(service, session);
        } else if (shell->poll != NULL && shell->delayed_prev == NULL &&
                   session_has_invalidations(session)) {
            DL_APPEND2(state->delayed, shell, delayed_prev, delayed_next);
        }
    }
    if (!sessions_any_ready(service_sessions(service))) {
        state->answers_from_ms = now_ms + ANSWERS_PAUSE_MS;
    }
    state->answers_are_armed = false;
    session_polls_wake(service);
}

static void serve(struct service *service, struct rpc_request *take_request)
{
    const Gfs__KeepaliveRequest *msg = (const void *)take_request->msg;
    struct session *session = NULL;
    const char *why = NULL;
    enum gfs_err err = service_session_renew(service, take_request, msg->session, &session, &why);
    if (err != GFS_OK) {
        fail(service, take_request, err, why);
        return;
    }
    bool is_current = service_peer_format(take_request->conn) == RECORD_FORMAT;
    session->client_release = is_current ? SESSION_CLIENT_CURRENT : SESSION_CLIENT_OLDER;
    session->delays_own = msg->delays_own;
    session->idle_handles = msg->idle_handles;
    session_acknowledge(service_sessions(service), session, msg->acknowledged);
    session_poll_answer(service, session); /* the client has given that one up */
    session_barrier_release(service, session);
    if (msg->wait_ms == 0 || session->queue.count >= SESSION_BATCH_MAX ||
        shell_of(session)->held != NULL) {
        answer(service, session, take_request);
        return;
    }
    uint32_t wait_max_ms = session->record.timeout_ms / POLLS_IN_A_TIMEOUT;
    take_request->is_patient = true;
    shell_of(session)->poll = take_request;
    shell_of(session)->poll_until_ms =
        loop_now_ms() + (msg->wait_ms < wait_max_ms ? msg->wait_ms : wait_max_ms);
    session_polls_wake(service);
}

const struct request_type request_keepalive = {.flags = REQUEST_READ_ONLY, .serve = serve};
