/*
 * sim_silence: common/rpc/rpc_silence.c without its pings: whether one would be answered is known
 * here. A master of several that owes a reply and cannot be reached, or stands still, ends its
 * connections; in seeds with overload a chunkserver too. Who reaches nobody judges nobody.
 */
#include "sim_overload.h"
#include "sim_rpc.h"

#define SILENCE_LOOK_US (50 * SIM_MS)

static bool answers(const struct rpc_conn *conn)
{
    const struct sim_node *peer = conn->pipe->nodes[!sim_pipe_side(conn->pipe, conn)];
    const struct sim_node *node = conn->owner->node;

    return peer->up && !sim_overload_is_paused(peer) && sim_net_reaches(node, peer) &&
           sim_net_reaches(peer, node);
}

/* Another one, or there is none. */
static bool hears_others(const struct rpc_conn *conn)
{
    bool any = false;

    for (const struct rpc_conn *other = conn->owner->conns; other; other = other->next) {
        if (other == conn || other->state != SIM_CONN_OPEN)
            continue;
        if (answers(other))
            return true;
        any = true;
    }
    return !any;
}

static void on_look(struct sim_event *event)
{
    struct rpc_conn *conn = (struct rpc_conn *)((char *)event - offsetof(struct rpc_conn, silence));
    const struct rpc_events *events = &conn->owner->events;
    uint64_t silence_us = conn->owner->limits.silence_ms * SIM_MS;

    if (conn->state != SIM_CONN_OPEN || !conn->calls)
        return;
    if (answers(conn) || !hears_others(conn)) {
        conn->silent_us = 0;
        sim_schedule(event, conn->owner->node, silence_us / 3);
        return;
    }
    if (!conn->silent_us)
        conn->silent_us = sim->now_us;
    if (sim->now_us >= conn->silent_us + silence_us * 2 / 3) {
        sim_rpc_lost(conn, "it does not answer, not even a ping");
        return;
    }
    sim_schedule(event, conn->owner->node, SILENCE_LOOK_US);
    if (events->on_silent)
        events->on_silent(events->arg, conn->peer_addr);
}

void sim_silence_watch(struct rpc_conn *conn)
{
    bool is_watched = conn->with.role == GFS_ROLE_MASTER
                          ? conn->owner->limits.judges_masters
                          : conn->with.role == GFS_ROLE_CHUNKSERVER && sim_overload_is_enabled();

    if (!conn->owner->limits.silence_ms || conn->state != SIM_CONN_OPEN || !is_watched ||
        sim_is_scheduled(&conn->silence))
        return;
    conn->silence.fn = on_look;
    conn->silence.what = "silence";
    conn->silent_us = 0;
    sim_schedule(&conn->silence, conn->owner->node, conn->owner->limits.silence_ms * SIM_MS / 3);
}
