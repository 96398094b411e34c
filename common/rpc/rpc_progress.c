/*
 * rpc_progress: tracks data transfer with the peer, and extends the deadlines of calls. Floor 4.
 *
 * A call's timeout is meant for the peer's work, not for the network: data ahead of a request or
 * its reply takes as long as the link needs. So a call that is past its deadline continues while
 *   - its request has not reached the peer yet, and the peer's kernel is accepting bytes;
 *   - its reply may be queued behind earlier replies, and those are arriving;
 *   - the peer, which forwards data for us, reports progress (its pongs say how long ago);
 *   - the peer is silent, and rpc_silence.c has not decided yet.
 * The first two end when the bytes are transferred, the third after a multiple of the timeout, the
 * last when the connection closes or the peer is heard. Without progress, the call fails one
 * timeout after the last progress.
 *
 * A pong reports an age, not "now", so a report that circles among servers ages and expires.
 */
#include <linux/sockios.h>
#include <sys/ioctl.h>

#include "rpc.pb-c.h"
#include "rpc_conn.h"

#define RPC_PROGRESS_QUEUE_BYTES 4096u /* less does not count as a transfer */
#define RPC_PROGRESS_SLACK_BYTES 65536u
#define RPC_PROGRESS_AGE_MAX_MS  60000u
#define RPC_PROGRESS_BULK_TIMES  12u /* timeouts a push may last if the peer reports progress */
#define RPC_PROGRESS_TIMES       4u  /* likewise for calls without bulk data */

static void rpc_progress_share(const struct rpc_conn *conn, uint64_t moved_ms)
{
    struct rpc_moves *moves = conn->owner->limits.moves;

    if (moves && conn->peer_role == GFS_ROLE_CHUNKSERVER &&
        moved_ms > atomic_load_explicit(&moves->moved_ms, memory_order_relaxed))
        atomic_store_explicit(&moves->moved_ms, moved_ms, memory_order_relaxed);
}

void rpc_progress_sample(struct rpc_conn *conn, uint64_t now_ms)
{
    uint64_t before_bytes = conn->taken_bytes, was_queued_bytes = conn->queued_bytes;
    int queued_bytes = 0;

    if (conn->fd < 0 || ioctl(conn->fd, SIOCOUTQ, &queued_bytes))
        return;
    /* TLS and Unix sockets count more bytes than we gave, so taken_bytes can also fall. */
    conn->queued_bytes = (uint64_t)queued_bytes + rpc_secure_unsent(conn);
    conn->taken_bytes =
        conn->sent_bytes > conn->queued_bytes ? conn->sent_bytes - conn->queued_bytes : 0;
    if (conn->taken_bytes <= before_bytes || was_queued_bytes < RPC_PROGRESS_QUEUE_BYTES)
        return;
    conn->out_moved_ms = now_ms;
    if (conn->is_outgoing)
        rpc_progress_share(conn, now_ms);
}

void rpc_progress_received(struct rpc_conn *conn, size_t bytes, uint64_t now_ms)
{
    conn->received_bytes += bytes;
    if (bytes >= RPC_PROGRESS_QUEUE_BYTES || conn->in.in_payload)
        conn->in_moved_ms = now_ms;
}

void rpc_progress_told(struct rpc_conn *conn, const Gfs__Pong *pong, uint64_t now_ms)
{
    uint64_t moved_ms;

    if (pong->moved_ago_ms == 0 || pong->moved_ago_ms > RPC_PROGRESS_AGE_MAX_MS ||
        pong->moved_ago_ms >= now_ms)
        return;
    moved_ms = now_ms - pong->moved_ago_ms;
    if (moved_ms <= conn->peer_moved_ms)
        return;
    conn->peer_moved_ms = moved_ms;
    if (conn->is_outgoing)
        rpc_progress_share(conn, moved_ms);
}

void rpc_progress_tell(const struct rpc_conn *conn, uint64_t now_ms, Gfs__Pong *pong)
{
    const struct rpc_moves *moves = conn->owner->limits.moves;
    uint64_t moved_ms = moves ? atomic_load_explicit(&moves->moved_ms, memory_order_relaxed) : 0;

    if (moved_ms && now_ms < moved_ms + RPC_PROGRESS_AGE_MAX_MS)
        pong->moved_ago_ms = moved_ms < now_ms ? (uint32_t)(now_ms - moved_ms) : 1;
}

uint64_t rpc_progress_until_ms(const struct rpc_conn *conn, struct rpc_call *call, uint64_t now_ms)
{
    uint64_t moved_ms = 0;
    uint32_t times = call->is_bulk ? RPC_PROGRESS_BULK_TIMES : RPC_PROGRESS_TIMES;

    if (rpc_life_is_doubted(conn, now_ms))
        return now_ms + call->timeout_ms;
    if (call->type->type == GFS_MSG_PING)
        return 0;
    if (call->is_queued || conn->taken_bytes < call->end_bytes) {
        moved_ms = conn->out_moved_ms;
    } else {
        if (!call->is_delivered)
            moved_ms = conn->out_moved_ms; /* its timeout starts at about that time */
        call->is_delivered = true;
        if (conn->received_bytes < call->due_bytes)
            moved_ms = max_u64(moved_ms, conn->in_moved_ms);
        if (!call->dest && now_ms < call->sent_ms + (uint64_t)times * call->timeout_ms)
            moved_ms = max_u64(moved_ms, conn->peer_moved_ms);
    }
    return moved_ms && moved_ms + call->timeout_ms > now_ms ? moved_ms + call->timeout_ms : 0;
}

uint64_t rpc_progress_due_bytes(const struct rpc_conn *conn)
{
    return conn->received_bytes + conn->calls->owed_bytes + RPC_PROGRESS_SLACK_BYTES;
}
