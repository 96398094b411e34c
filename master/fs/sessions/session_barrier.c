/*
 * Holds a request with `after_invalidations` until its session has acknowledged the invalidations
 * of names and data that were due when it arrived. Layer 6.
 *
 * The durable changes include all that any client knows to be done, since service_sessions_admit
 * first waits for those with early replies. A new leader serves a session only after it has
 * reclaimed, and that queues an invalidation of everything.
 */
#include <assert.h>
#include <stdlib.h>
#include <utlist.h>

#include "sessions_shell.h"

/* Far below the requests that a connection may have in service, so a KEEPALIVE is still read. */
#define BARRIER_SESSION_MAX 128U
#define BARRIER_WAIT_MAX_MS 1000U
#define BARRIER_RETRY_MS    5U

struct held_request {
    struct rpc_request *rpc;
    uint64_t mark;
    uint64_t until_ms;
    struct held_request *prev, *next;
};

void session_barrier_refuse(struct rpc_request *take_request)
{
    rpc_reply_error(take_request, GFS_ERR_BUSY, BARRIER_RETRY_MS,
                    "the session has not acknowledged its invalidations");
}

void session_barrier_hold(struct service *service, struct session *session,
                          struct rpc_request *take_request)
{
    struct session_shell *shell = shell_of(session);
    struct service_sessions *state = module_sessions(service);
    bool fits = shell->held_count < BARRIER_SESSION_MAX &&
                state->held_count < service_options(service)->ops_max;
    struct held_request *held = fits ? malloc(sizeof(*held)) : NULL;
    if (held == NULL) {
        session_barrier_refuse(take_request);
        return;
    }
    *held = (struct held_request){
        .rpc = take_request,
        .mark = session->queue.mark,
        .until_ms = loop_now_ms() + BARRIER_WAIT_MAX_MS,
    };
    DL_APPEND(shell->held, held);
    shell->held_count++;
    state->held_count++;
}

static struct held_request take_first(struct service *service, struct session_shell *shell)
{
    struct held_request *first = shell->held;
    const struct held_request held = *first;
    assert(shell->held_count > 0 && module_sessions(service)->held_count >= shell->held_count);
    DL_DELETE(shell->held, first);
    free(first);
    shell->held_count--;
    module_sessions(service)->held_count--;
    return held;
}

void session_barrier_release(struct service *service, struct session *session)
{
    struct session_shell *shell = shell_of(session);
    while (shell->held != NULL && session_has_handled(session, shell->held->mark)) {
        const struct held_request held = take_first(service, shell);
        pipeline_restart(service, held.rpc, false);
    }
}

void session_barrier_expire(struct service *service, struct session *session, uint64_t now_ms)
{
    struct session_shell *shell = shell_of(session);
    while (shell->held != NULL && shell->held->until_ms <= now_ms) {
        session_barrier_refuse(take_first(service, shell).rpc);
    }
}
