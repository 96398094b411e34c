/*
 * rpc_silence: is the chunkserver that owes us a reply alive? Floor 4. A killed one closes its
 * connections. A frozen or partitioned one is just silent, as is one with a slow disk or a full
 * link. But event loops never block, so a live peer answers a ping at once, and pings overtake
 * data:
 *
 *      last life          a third of silence_ms        patience later
 *   ------+----------------------+----------------------------+------> time
 *         |   nothing comes      | ping                       | nothing came, others were heard
 *
 * Then the connection ends, and its calls fail with CONN.
 *
 * Signs of life are bytes received, and data that the peer's kernel accepted. A peer that has
 * stopped reading because it is at its request limit does not see the ping, so it sends unsolicited
 * pongs.
 *
 * Patience is the rest of silence_ms on an idle link, and RPC_SILENCE_STRAINED times silence_ms on
 * one that is not: packets were lost on it lately, the round trip is long, or data was under way
 * when the silence began. There TCP waits 0.2, 0.6, 1.4, 3 s before it sends a lost packet again.
 *
 * Once the ping is sent the owner is notified (on_silent): it may have another server to ask.
 *
 * If we hear from no peer at all, we are the ones cut off, and declare nobody dead. So before a
 * peer is given up, our other peers are pinged, and one of them must answer. After an outage of our
 * own the peer gets one and a half times as long as it has been silent, and as much again from its
 * first sign of life: TCP backs off at both ends and per connection, and its timeout stays long
 * after the first acknowledgement.
 *
 * A stall of our own process is not the peer's silence: patience starts only when we send the ping,
 * and unread bytes in our socket count as life.
 */
#include <linux/sockios.h>
#include <linux/tcp.h>
#include <netinet/in.h>
#include <string.h>
#include <sys/ioctl.h>
#include <sys/socket.h>

#include "rpc.pb-c.h"
#include "rpc_conn.h"

#define RPC_SILENCE_TELL_MS     200u /* between unsolicited pongs while not reading */
#define RPC_SILENCE_STRAINED    5u
#define RPC_SILENCE_LOSSY_MS    10000u  /* a link counts as lossy for this long */
#define RPC_SILENCE_RTT_US      100000u /* a longer round trip has queues in it */
#define RPC_SILENCE_FLIGHT      4u      /* packets: more under way than pings and orders */
#define RPC_SILENCE_WITNESS_MAX 8

static void rpc_silence_info(const struct rpc_conn *conn, struct tcp_info *ret_info)
{
    socklen_t len = sizeof(*ret_info);

    memset(ret_info, 0, sizeof(*ret_info));
    if (getsockopt(conn->fd, IPPROTO_TCP, TCP_INFO, ret_info, &len))
        memset(ret_info, 0, sizeof(*ret_info));
}

/* Notes lost packets. They count only once the peer is heard again: a dead peer loses them all. */
static void rpc_silence_note_loss(struct rpc_conn *conn, const struct tcp_info *info)
{
    uint64_t lost = (uint64_t)info->tcpi_total_retrans + info->tcpi_rcv_ooopack;

    conn->is_losing |= lost > conn->lost_seen;
    conn->lost_seen = lost;
}

/* While a handshake waits for its turn TCP may send its last packet again, though none was lost. */
void rpc_silence_after_handshake(struct rpc_conn *conn)
{
    struct tcp_info info;

    rpc_silence_info(conn, &info);
    rpc_silence_note_loss(conn, &info);
    conn->is_losing = false;
}

static uint32_t rpc_silence_spared_ms(const struct rpc_conn *conn, uint64_t now_ms)
{
    return RPC_SILENCE_STRAINED * conn->owner->limits.silence_ms +
           (uint32_t)(conn->spared_ms - now_ms);
}

static uint32_t rpc_silence_patience_ms(const struct rpc_conn *conn, const struct tcp_info *info,
                                        uint64_t now_ms)
{
    uint32_t silence_ms = conn->owner->limits.silence_ms;
    bool is_strained = info->tcpi_rtt >= RPC_SILENCE_RTT_US ||
                       info->tcpi_unacked > RPC_SILENCE_FLIGHT ||
                       (conn->lossy_ms && now_ms < conn->lossy_ms + RPC_SILENCE_LOSSY_MS);

    if (now_ms < conn->spared_ms)
        return rpc_silence_spared_ms(conn, now_ms);
    return is_strained ? RPC_SILENCE_STRAINED * silence_ms : silence_ms - silence_ms / 3;
}

static void rpc_silence_ping(struct rpc_conn *conn, uint32_t timeout_ms)
{
    static const Gfs__Ping ping = GFS__PING__INIT;

    rpc_call(conn, &(struct rpc_call_args){.type = GFS_MSG_PING,
                                           .msg = &ping.base,
                                           .timeout_ms = timeout_ms});
}

static bool rpc_silence_is_witness(const struct rpc_conn *conn, const struct rpc_conn *other)
{
    return other != conn && other->loop == conn->loop && other->state == RPC_CONN_OPEN;
}

static void rpc_silence_ask_others(struct rpc_conn *conn, uint64_t now_ms)
{
    struct rpc_owner *owner = conn->owner;
    int count = 0;

    conn->witness_ms = now_ms;
    pthread_mutex_lock(&owner->lock);
    for (struct rpc_conn *at = owner->conns; at && count < RPC_SILENCE_WITNESS_MAX;
         at = at->owner_next) {
        if (!rpc_silence_is_witness(conn, at))
            continue;
        rpc_silence_ping(at, owner->limits.silence_ms);
        count++;
    }
    pthread_mutex_unlock(&owner->lock);
}

/* Whether somebody else was heard since the others were asked, or there is nobody else. */
static bool rpc_silence_is_witnessed(struct rpc_conn *conn)
{
    struct rpc_owner *owner = conn->owner;
    bool heard = false, any = false;

    pthread_mutex_lock(&owner->lock);
    for (const struct rpc_conn *at = owner->conns; at && !heard; at = at->owner_next) {
        if (!rpc_silence_is_witness(conn, at))
            continue;
        any = true;
        heard = at->heard_ms >= conn->witness_ms;
    }
    pthread_mutex_unlock(&owner->lock);
    return heard || !any;
}

/* The wait for the peer is over: CONN, unless we are the ones cut off. */
static enum gfs_err rpc_silence_judge(struct rpc_conn *conn, uint64_t now_ms)
{
    uint32_t silence_ms = conn->owner->limits.silence_ms;

    if (!rpc_silence_is_witnessed(conn)) {
        conn->was_alone = conn->had_outage = true;
        if (now_ms >= conn->witness_ms + silence_ms)
            rpc_silence_ask_others(conn, now_ms);
        return GFS_OK;
    }
    if (conn->was_alone) {
        rpc_life_outage_end(conn, now_ms);
        conn->asked_ms = now_ms;
        conn->patience_ms = rpc_silence_spared_ms(conn, now_ms);
        return GFS_OK;
    }
    conn->was_silent = true;
    return rpc_conn_fail(conn, GFS_ERR_CONN, "%s does not answer, not even a ping",
                         conn->peer_addr);
}

static void rpc_silence_report(const struct rpc_conn *conn)
{
    const struct rpc_events *events = &conn->owner->events;

    if (events->on_silent)
        events->on_silent(events->arg, conn->peer_addr);
}

enum gfs_err rpc_silence_check(struct rpc_conn *conn, uint64_t now_ms)
{
    uint32_t silence_ms = conn->owner->limits.silence_ms;
    struct tcp_info info;
    int unread_bytes = 0;

    if (!rpc_life_matters(conn)) {
        if (conn->is_outgoing && silence_ms && now_ms >= conn->active_ms + silence_ms / 3 &&
            (conn->state == RPC_CONN_CONNECTING || conn->state == RPC_CONN_SHAKING ||
             conn->state == RPC_CONN_HELLO))
            rpc_silence_report(conn);
        rpc_life_sign(conn, now_ms);
        return GFS_OK;
    }
    if (now_ms < rpc_life_quiet_until_ms(conn)) {
        return GFS_OK;
    }
    rpc_silence_info(conn, &info);
    rpc_silence_note_loss(conn, &info);
    if (conn->out_moved_ms == now_ms)
        rpc_life_sign(conn, now_ms);
    if (!conn->asked_ms) {
        bool is_quiet = now_ms >= conn->life_ms + silence_ms / 3;

        if (!is_quiet && now_ms < conn->pinged_ms + silence_ms)
            return GFS_OK;
        conn->pinged_ms = now_ms; /* if the peer is not silent, this polls its progress */
        rpc_silence_ping(conn, silence_ms);
        if (is_quiet) {
            conn->asked_ms = now_ms;
            conn->patience_ms = rpc_silence_patience_ms(conn, &info, now_ms);
        }
        return GFS_OK;
    }
    rpc_silence_report(conn);
    if (conn->witness_ms < conn->asked_ms && now_ms >= conn->asked_ms + conn->patience_ms / 2)
        rpc_silence_ask_others(conn, now_ms);
    if (now_ms < conn->asked_ms + conn->patience_ms ||
        (ioctl(conn->fd, SIOCINQ, &unread_bytes) == 0 && unread_bytes > 0))
        return GFS_OK;
    return rpc_silence_judge(conn, now_ms);
}

void rpc_silence_tell(struct rpc_conn *conn, uint64_t now_ms)
{
    Gfs__Pong pong = GFS__PONG__INIT;

    if (!conn->is_paused || conn->state != RPC_CONN_OPEN || conn->out.last_small ||
        now_ms < conn->told_ms + RPC_SILENCE_TELL_MS)
        return;
    conn->told_ms = now_ms;
    rpc_progress_tell(conn, now_ms, &pong);
    enum gfs_err err = rpc_conn_send_control(conn, GFS_MSG_PING, FRAME_FLAG_REPLY, &pong.base);
    (void)err; /* out of memory: the next pong may succeed */
}
