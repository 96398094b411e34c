/* rpc_life: when the peer last gave a sign of life; what follows is in rpc_silence.c. Floor 4. */
#include <sys/param.h>

#include "rpc_conn.h"

#define RPC_LIFE_BACKOFF_MS 120000u /* TCP's longest pause */

/* TCP's next pause may be a little longer than the silence so far: it doubles its pauses, and it
 * takes the first acknowledgement after them for a round trip that lasted the whole silence. */
void rpc_life_outage_end(struct rpc_conn *conn, uint64_t now_ms)
{
    uint64_t silent_ms = now_ms - conn->life_ms;

    conn->was_alone = false;
    conn->spared_ms = now_ms + MIN(silent_ms + silent_ms / 2, RPC_LIFE_BACKOFF_MS);
}

void rpc_life_sign(struct rpc_conn *conn, uint64_t now_ms)
{
    if (conn->had_outage)
        rpc_life_outage_end(conn, now_ms);
    conn->had_outage = false;
    conn->life_ms = now_ms;
    conn->asked_ms = 0;
    if (conn->is_losing)
        conn->lossy_ms = now_ms;
    conn->is_losing = false;
}

void rpc_life_begin(struct rpc_conn *conn, uint64_t now_ms)
{
    conn->pinged_ms = now_ms;
    rpc_life_sign(conn, now_ms);
}

void rpc_life_heard(struct rpc_conn *conn, uint64_t now_ms)
{
    conn->heard_ms = now_ms;
    rpc_life_sign(conn, now_ms);
}

bool rpc_life_matters(const struct rpc_conn *conn)
{
    return conn->owner->limits.silence_ms && conn->state == RPC_CONN_OPEN && !conn->is_paused &&
           (conn->peer_role == GFS_ROLE_CHUNKSERVER ||
            (conn->peer_role == GFS_ROLE_MASTER && atomic_load(&conn->owner->judges_masters))) &&
           conn->calls && conn->calls->count;
}

bool rpc_life_is_doubted(const struct rpc_conn *conn, uint64_t now_ms)
{
    return conn->asked_ms && rpc_life_matters(conn) &&
           (conn->was_alone || (conn->patience_ms > conn->owner->limits.silence_ms &&
                                now_ms < conn->asked_ms + conn->patience_ms));
}

uint64_t rpc_life_quiet_until_ms(const struct rpc_conn *conn)
{
    const struct rpc_calls *calls = conn->calls;

    if (conn->state != RPC_CONN_OPEN || conn->is_paused || conn->asked_ms || !calls ||
        !calls->poll || calls->count > 1) {
        return 0;
    }
    return MIN(conn->life_ms + calls->poll->quiet_ms, calls->poll->deadline_ms);
}
