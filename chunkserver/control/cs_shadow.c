/*
 * cs_shadow: shadow masters get the same reports as the leader, so that each knows the chunk
 * locations when it takes over, and can answer reads. Control thread.
 *
 *   [not told] --REGISTER--> report part after part --> heartbeats with the changes since
 *       ^-------- any error: all of it again, after a pause -------------/
 *
 * One call to each is under way at a time. They give no orders: a master's term counts only where
 * it leads (cs_master.c), so nothing of this is kept on the disk.
 */
#include <stdlib.h>
#include <string.h>

#include "control_inner.h"

#define CS_SHADOW_TICK_MS   100u
#define CS_SHADOW_PAUSE_MS  1000u
#define CS_SHADOW_CALL_MS   5000u
#define CS_SHADOW_REPORT_MS 30000u

struct shadow_call {
    struct chunkserver *cs;
    uint32_t at; /* in the list of masters */
};

static void begin_anew(struct cs_shadow *shadow)
{
    delta_clear(&shadow->delta);
    shadow->registered = false;
}

static bool is_reporting(const struct cs_shadow *shadow)
{
    return shadow->registered && shadow->report.is_full;
}

static bool is_part_due(const struct cs_shadow *shadow)
{
    return is_reporting(shadow) && loop_now_ms() >= shadow->report.next_ms;
}

static void call(struct chunkserver *cs, uint32_t at, enum gfs_msg type,
                 const ProtobufCMessage *msg, uint32_t timeout_ms, rpc_done_fn *done)
{
    struct shadow_call *arg = malloc(sizeof *arg);

    if (!arg)
        return; /* at a later tick */
    *arg = (struct shadow_call){cs, at};
    cs->shadows.list[at].calling = true;
    rpc_client_call(cs->control.client, cs->masters.list.list[at].addr,
                    &(struct rpc_call_args){.type = type,
                                            .msg = msg,
                                            .timeout_ms = timeout_ms,
                                            .done = done,
                                            .arg = arg});
}

/* The answer to a call; NULL: it failed, and all begins anew. */
static struct cs_shadow *call_end(void *arg, const struct rpc_answer *answer)
{
    struct shadow_call *call = arg;
    struct cs_shadow *shadow = &call->cs->shadows.list[call->at];

    free(call);
    shadow->calling = false;
    if (answer->err == GFS_OK)
        return shadow;
    begin_anew(shadow);
    shadow->next_ms = loop_now_ms() + CS_SHADOW_PAUSE_MS;
    return NULL;
}

static void tell_again(struct cs_shadow *shadow, const uint64_t *handles, size_t count)
{
    for (size_t i = 0; i < count; i++)
        delta_mark(&shadow->delta, handles[i]);
}

static void register_done(void *arg, const struct rpc_answer *answer)
{
    struct chunkserver *cs = ((struct shadow_call *)arg)->cs;
    struct cs_shadow *shadow = call_end(arg, answer);
    const Gfs__RegisterReply *reply = (const Gfs__RegisterReply *)answer->msg;

    if (!shadow)
        return;
    begin_anew(shadow);
    cs_keys_take(cs, reply->token_keys, reply->n_token_keys);
    shadow->registered = true;
    cs_report_begin(&shadow->report, reply->turn);
    shadow->heartbeat_ms = max_u64(reply->heartbeat_ms, CS_SHADOW_TICK_MS);
}

static void report_done(void *arg, const struct rpc_answer *answer)
{
    struct chunkserver *cs = ((struct shadow_call *)arg)->cs;
    struct cs_shadow *shadow = call_end(arg, answer);
    const Gfs__ChunkReportReply *reply = (const Gfs__ChunkReportReply *)answer->msg;

    if (!shadow)
        return;
    tell_again(shadow, reply->again, reply->n_again);
    cs_report_advance(cs, &shadow->report, reply->turn);
    if (is_reporting(shadow) && !cs->closed) {
        uint32_t pause_ms = reply->turn != NULL ? reply->turn->pause_ms : CS_SHADOW_TICK_MS;

        loop_timer_arm(&cs->shadows.timer, min_u64(pause_ms, CS_SHADOW_TICK_MS));
    }
}

static void heartbeat_done(void *arg, const struct rpc_answer *answer)
{
    struct chunkserver *cs = ((struct shadow_call *)arg)->cs;
    struct cs_shadow *shadow = call_end(arg, answer);
    const Gfs__HeartbeatReply *reply = (const Gfs__HeartbeatReply *)answer->msg;

    if (!shadow)
        return;
    cs_keys_take(cs, reply->token_keys, reply->n_token_keys);
    delta_acked(&shadow->delta);
    tell_again(shadow, reply->again, reply->n_again);
    if (reply->heartbeat_ms >= CS_SHADOW_TICK_MS) {
        shadow->heartbeat_ms = reply->heartbeat_ms;
    }
    shadow->next_ms = loop_now_ms() + shadow->heartbeat_ms;
}

static void tell(struct chunkserver *cs, uint32_t at)
{
    struct cs_shadow *shadow = &cs->shadows.list[at];

    if (delta_overflowed(&shadow->delta))
        begin_anew(shadow);
    if (!shadow->registered) {
        Gfs__RegisterRequest msg = GFS__REGISTER_REQUEST__INIT;
        uint64_t key_ids[TOKEN_RING_KEYS];

        cs_register_fill(cs, key_ids, &msg);
        msg.shadow = true;
        call(cs, at, GFS_MSG_REGISTER, &msg.base, CS_SHADOW_CALL_MS, register_done);
    } else if (is_part_due(shadow)) {
        struct cs_report report;

        if (!cs_report_init(cs, &shadow->report, &report))
            return;
        report.msg.shadow = true;
        call(cs, at, GFS_MSG_CHUNK_REPORT, &report.msg.base, CS_SHADOW_REPORT_MS, report_done);
        cs_report_release(&report);
    } else {
        Gfs__HeartbeatRequest msg = GFS__HEARTBEAT_REQUEST__INIT;
        struct cs_changes *changes = malloc(sizeof *changes);

        if (!changes)
            return;
        cs_heartbeat_fill(cs, &shadow->delta, changes, &msg);
        msg.shadow = true;
        call(cs, at, GFS_MSG_HEARTBEAT, &msg.base, CS_SHADOW_CALL_MS, heartbeat_done);
        free(changes);
    }
}

static void on_timer(struct loop_timer *timer)
{
    struct chunkserver *cs = container_of(timer, struct chunkserver, shadows.timer);
    const struct masters *masters = &cs->masters.list;

    if (cs->closed)
        return;
    for (uint32_t i = 0; i < masters->count; i++) {
        struct cs_shadow *shadow = &cs->shadows.list[i];
        const struct masters_one *one = &masters->list[i];
        bool follows = one->answered && !one->leads && !one->foreign;

        if (shadow->calling)
            continue;
        /* A stale leader is called too: it refuses, but learns our term. */
        if (!masters_is_old(masters, i) && (!follows || strcmp(one->addr, cs->master_addr) == 0))
            begin_anew(shadow);
        else if (loop_now_ms() >= shadow->next_ms || is_part_due(shadow))
            tell(cs, i);
    }
    loop_timer_arm(&cs->shadows.timer, CS_SHADOW_TICK_MS);
}

enum gfs_err cs_shadow_init(struct chunkserver *cs)
{
    for (uint32_t i = 0; i < MASTERS_MAX; i++)
        delta_init(&cs->shadows.list[i].delta, CS_SHADOW_DELTA_MAX);
    return loop_timer_init(&cs->shadows.timer, cs->control.loop, on_timer);
}

void cs_shadow_go(struct chunkserver *cs)
{
    if (cs->masters.list.count > 1)
        loop_timer_arm(&cs->shadows.timer, CS_SHADOW_TICK_MS);
}

void cs_shadow_release(struct chunkserver *cs)
{
    loop_timer_release(&cs->shadows.timer);
}

void cs_shadow_drop(struct chunkserver *cs)
{
    for (uint32_t i = 0; i < MASTERS_MAX; i++)
        delta_release(&cs->shadows.list[i].delta);
}
