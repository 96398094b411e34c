#include "keepalive.h"

#include <assert.h>
#include <stdlib.h>
#include <sys/param.h>
#include <utlist.h>

#include "delegations.h"
#include "notify.h"
#include "reclaim.h"
#include "releases.h"
#include "replay.h"
#include "save.h"

#define KEEPALIVE_REPLY_PART   5U /* of the timeout, after which a request is repeated */
#define KEEPALIVE_REPLY_MIN_MS 2000U
#define KEEPALIVE_RELEASE_MAX  512U /* handles in a request */

static void pump(struct client_session *session);

static uint64_t lease_end_ms(const struct client_session *session, uint64_t sent_ms)
{
    return sent_ms + session->timeout_ms - session->timeout_ms / RENEWAL_DRIFT_PART;
}

/* `done` gets a reference to the session. */
static void send_request(struct client_session *session, enum gfs_msg type,
                         const ProtobufCMessage *msg, uint32_t wait_ms, rpc_done_fn *done)
{
    const struct rpc_call_args args = {
        .type = type,
        .msg = msg,
        .timeout_ms =
            wait_ms + MAX(session->timeout_ms / KEEPALIVE_REPLY_PART, KEEPALIVE_REPLY_MIN_MS),
        .quiet_ms =
            wait_ms > 0 ? renewal_plan_poll(session->timeout_ms, session->pace_ms).quiet_ms : 0,
        .done = done,
        .arg = session,
    };
    session->refs++;
    leader_call(&session->client->fs->leader, &args);
}

static void note_failure(struct client_session *session, enum gfs_err err)
{
    if (err == GFS_ERR_SESSION_EXPIRED) {
        session_lease_expire(&session->lease);
    }
    session->failures = MIN(session->failures + 1, RETRY_FREQUENT_TRIES);
    session->pause_until_ms =
        loop_now_ms() + retry_backoff_ms(session->failures, 0, fs_random(session->client->fs));
}

/* Ends a callback that holds the client's lock and a reference. */
static void pump_and_leave(struct client_session *session)
{
    struct inode_client *client = session->client;
    pump(session);
    client_session_unref(session);
    pthread_mutex_unlock(&client->lock);
}

static void keepalive_done(void *arg, const struct rpc_answer *answer)
{
    struct client_session *session = arg;
    pthread_mutex_lock(&session->client->lock);
    session->is_polling = false;
    session->is_healthy = answer->err == GFS_OK;
    if (answer->err != GFS_OK) {
        notify_lease(session, 0); /* the next leader may be of a release without leases */
    }
    if (answer->err == GFS_OK) {
        const Gfs__KeepaliveReply *reply = (const Gfs__KeepaliveReply *)answer->msg;
        session->failures = 0;
        session->acknowledged = reply->sequence;
        session->leader_takes_releases = reply->takes_releases;
        session->pace_ms = reply->pace_ms;
        delegations_note_epoch(session, reply->delegation_epoch);
        delegations_expire(session, loop_now_ms());
        replay_confirm(session, reply->durable);
        fs_sample_clock(session->client->fs, reply->wall_ms);
        if (reply->invalidate_all) {
            notify_all(session);
        }
        for (size_t i = 0; i < reply->n_invalidations; i++) {
            notify_one(session, reply->invalidations[i]);
        }
        session_lease_extend(&session->lease, lease_end_ms(session, session->sent_ms));
    } else if (answer->err == GFS_ERR_RECLAIM) {
        session->must_reclaim = true;
    } else {
        note_failure(session, answer->err);
    }
    pump_and_leave(session);
}

static void send_keepalive(struct client_session *session)
{
    Gfs__KeepaliveRequest msg = GFS__KEEPALIVE_REQUEST__INIT;
    msg.session = session->id;
    msg.acknowledged = session->acknowledged;
    msg.delays_own = inode_has_watcher(session->client);
    msg.idle_handles = session->delegations.idle_count;
    /* After a failure the lease is short, and a reply is needed at once. */
    bool may_wait = session->is_healthy && !session->was_in_jeopardy;
    msg.wait_ms = may_wait ? renewal_plan_poll(session->timeout_ms, session->pace_ms).wait_ms : 0;
    session->sent_ms = loop_now_ms();
    renewal_polled(&session->name_lease, session->sent_ms);
    session->is_polling = true;
    send_request(session, GFS_MSG_KEEPALIVE, &msg.base, msg.wait_ms, keepalive_done);
}

static void replay_done(void *arg, const struct rpc_answer *answer)
{
    struct client_session *session = arg;
    const Gfs__ReplayReply *reply = (const Gfs__ReplayReply *)answer->msg;
    pthread_mutex_lock(&session->client->lock);
    session->is_polling = false;
    if (answer->err == GFS_OK) {
        replay_confirm(session, reply->durable);
        if (reply->refusal[0] != '\0') {
            replay_give_up(session, reply->refusal);
        }
    } else if (gfs_err_class(answer->err) == GFS_ERR_CLASS_FINAL &&
               !masters_is_fault(answer->err)) {
        replay_give_up(session,
                       gfs_err_text(answer->err)); /* as by a master of an earlier release */
    } else {
        note_failure(session, answer->err);
    }
    pump_and_leave(session);
}

static void send_replay(struct client_session *session)
{
    ProtobufCBinaryData receipts[GFS_REPLAY_RECEIPTS_MAX];
    Gfs__ReplayRequest msg;
    replay_describe(session, receipts, &msg);
    session->is_polling = true;
    send_request(session, GFS_MSG_REPLAY, &msg.base, 0, replay_done);
}

/* A failed reclaim begins again with the present state. The lost reply may have been the last, and
 * a lock that was released since must not be reclaimed from yet another leader. */
static void forget_reclaim(struct client_session *session)
{
    reclaim_parts_free(session->parts);
    session->parts = NULL;
    session->reclaim_leader = 0;
}

static void reclaim_done(void *arg, const struct rpc_answer *answer)
{
    struct client_session *session = arg;
    const Gfs__ReclaimReply *reply = (const Gfs__ReclaimReply *)answer->msg;
    pthread_mutex_lock(&session->client->lock);
    session->is_polling = false;
    if (answer->err != GFS_OK) {
        forget_reclaim(session);
        note_failure(session, answer->err);
        if (gfs_err_class(answer->err) == GFS_ERR_CLASS_FINAL && !masters_is_fault(answer->err)) {
            session_lease_expire(&session->lease); /* a file or lock was refused */
        }
    } else if (session->reclaim_leader != 0 && reply->leader != session->reclaim_leader) {
        forget_reclaim(session);
    } else if (session->parts->next != NULL) {
        struct reclaim_part *part = session->parts;
        session->parts = part->next;
        free(part);
        session->reclaim_leader = reply->leader;
    } else {
        forget_reclaim(session);
        session->must_reclaim = false;
        session->acknowledged = session->delegations.epoch = 0;
        notify_all(session); /* the new leader does not know what is cached */
    }
    pump_and_leave(session);
}

static void send_reclaim(struct client_session *session)
{
    if (session->parts == NULL) {
        session->reclaims++;
        session->leader_takes_releases = false;
        notify_lease(session, 0);
        delegations_return(session, 0);
        session->parts = reclaim_parts_new(session);
    }
    const struct reclaim_part *part = session->parts;
    Gfs__ReclaimRequest *msg =
        part != NULL ? gfs__reclaim_request__unpack(NULL, part->len_bytes, part->data) : NULL;
    if (msg == NULL) {
        forget_reclaim(session);
        note_failure(session, GFS_ERR_NO_MEMORY);
        return;
    }
    msg->leader = session->reclaim_leader;
    msg->last = part->next == NULL;
    session->is_polling = true;
    send_request(session, GFS_MSG_RECLAIM, &msg->base, 0, reclaim_done);
    gfs__reclaim_request__free_unpacked(msg, NULL);
}

static void release_done(void *arg, const struct rpc_answer *answer)
{
    struct client_session *session = arg;
    pthread_mutex_lock(&session->client->lock);
    if (answer->err == GFS_OK) {
        releases_free(session, session->releasing);
    } else {
        note_failure(session, answer->err);
    }
    session->releasing = 0;
    pump_and_leave(session);
}

static void send_release(struct client_session *session)
{
    uint64_t numbers[KEEPALIVE_RELEASE_MAX];
    Gfs__ReleaseRequest msg = GFS__RELEASE_REQUEST__INIT;
    msg.session = session->id;
    msg.handles = numbers;
    for (const struct handle *handle = session->released;
         handle != NULL && msg.n_handles < KEEPALIVE_RELEASE_MAX; handle = handle->next) {
        numbers[msg.n_handles++] = handle->context.msg.handle;
    }
    session->releasing = (uint32_t)msg.n_handles;
    send_request(session, GFS_MSG_RELEASE, &msg.base, 0, release_done);
}

static void lease_done(void *arg, const struct rpc_answer *answer)
{
    struct client_session *session = arg;
    const Gfs__NameLeaseReply *reply = (const Gfs__NameLeaseReply *)answer->msg;
    pthread_mutex_lock(&session->client->lock);
    if (renewal_answered(&session->name_lease, answer->err == GFS_OK ? reply : NULL) &&
        !session->has_ended) {
        delegations_note_epoch(session, reply->delegation_epoch);
        session->delegations.is_leased = reply->delegation_epoch != 0;
        notify_lease(session, session->name_lease.until_ms);
    }
    pump_and_leave(session);
}

/* Returns when to call it again. */
static uint64_t renew_name_lease(struct client_session *session, uint64_t now_ms)
{
    if (!session->is_healthy || !session->leader_takes_releases) {
        return UINT64_MAX;
    }
    uint64_t due_ms = renewal_due_ms(&session->name_lease, now_ms);
    if (now_ms < due_ms) {
        return due_ms;
    }
    uint8_t dirs[INODE_FILTER_BYTES];
    Gfs__NameLeaseRequest msg = GFS__NAME_LEASE_REQUEST__INIT;
    msg.session = session->id;
    msg.dirs = (ProtobufCBinaryData){renewal_ask(&session->name_lease, now_ms, dirs), dirs};
    send_request(session, GFS_MSG_NAME_LEASE, &msg.base, 0, lease_done);
    return UINT64_MAX;
}

static void close_done(void *arg, const struct rpc_answer *answer)
{
    struct client_session *session = arg;
    pthread_mutex_lock(&session->client->lock);
    pump_and_leave(session);
}

static void end_session(struct client_session *session)
{
    session->has_ended = true;
    replay_give_up(session, "the session has ended");
    save_session_ended(session);
    if (session->has_timer) {
        loop_timer_release(&session->timer);
    }
    notify_all(session);
    if (!session->client->is_stopping) {
        /* The master may not have expired it yet, and others may wait for its locks. */
        Gfs__SessionCloseRequest msg = GFS__SESSION_CLOSE_REQUEST__INIT;
        msg.session = session->id;
        send_request(session, GFS_MSG_SESSION_CLOSE, &msg.base, 0, close_done);
    }
    assert(session->refs > 1);
    session->refs--; /* the timer's */
}

/* REQUIRES: the caller has a reference. */
static void pump(struct client_session *session)
{
    if (session->has_ended) {
        return;
    }
    if (!session_lease_is_valid(&session->lease)) {
        end_session(session);
        return;
    }
    bool in_jeopardy = session_lease_in_jeopardy(&session->lease);
    if (in_jeopardy && !session->was_in_jeopardy) {
        notify_all(session); /* others may get its locks, and change what is cached */
    }
    session->was_in_jeopardy = in_jeopardy;
    uint64_t now_ms = loop_now_ms();
    if (now_ms >= session->pause_until_ms) {
        if (!session->is_polling && session->must_reclaim && session->log.count > 0) {
            send_replay(session);
        } else if (!session->is_polling && session->must_reclaim) {
            send_reclaim(session);
        } else if (!session->is_polling) {
            send_keepalive(session);
        }
        if (session->released != NULL && session->releasing == 0 && !session->must_reclaim &&
            now_ms >= session->release_ms) {
            send_release(session);
        }
    }
    uint64_t wake_ms = atomic_load(&session->lease.until_ms);
    wake_ms += in_jeopardy ? session->lease.grace_ms : 0;
    uint64_t renew_ms = renew_name_lease(session, now_ms);
    wake_ms = MIN(wake_ms, renew_ms);
    if (session->pause_until_ms > now_ms) {
        wake_ms = MIN(wake_ms, session->pause_until_ms);
    }
    if (session->release_ms > now_ms) {
        wake_ms = MIN(wake_ms, session->release_ms);
    }
    loop_timer_arm(&session->timer, wake_ms > now_ms ? wake_ms - now_ms : 0);
}

static void on_timer(struct loop_timer *timer)
{
    struct client_session *session = container_of(timer, struct client_session, timer);
    pthread_mutex_lock(&session->client->lock);
    session->refs++;
    pump_and_leave(session);
}

static void on_task(struct loop_task *task)
{
    struct client_session *session = container_of(task, struct client_session, task);
    pthread_mutex_lock(&session->client->lock);
    session->is_posted = false;
    if (!session->has_timer && !session->has_ended) {
        session->has_timer =
            loop_timer_init(&session->timer, session->client->fs->loop, on_timer) == GFS_OK;
        if (!session->has_timer) {
            session_lease_expire(&session->lease);
        }
    }
    pump_and_leave(session);
}

struct client_session *keepalive_start(struct inode_client *client, uint64_t id,
                                       uint32_t timeout_ms, uint64_t sent_ms)
{
    struct client_session *session = calloc(1, sizeof(*session));
    if (session == NULL) {
        return NULL;
    }
    session->client = client;
    session->id = id;
    session->timeout_ms = timeout_ms;
    atomic_init(&session->lease.until_ms, lease_end_ms(session, sent_ms));
    session->lease.grace_ms = client->fs->opts.timeout_ms;
    session->refs = 2; /* the caller's and the timer's */
    session->task.fn = on_task;
    client_session_wake(session);
    return session;
}
