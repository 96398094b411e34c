/*
 * cs_masters: finds the leader among several masters. Control thread. All but the one it is
 * registered with are pinged, four times between heartbeats and ten times a second while it has
 * none; on hearing from a leader with a later term the server switches to it at once, ignoring the
 * old one's messages and pending replies. A server given one address asks that master for the
 * others, and looks in its credential if that master fails.
 *
 * The term tells the leader's orders from late orders of a former leader. It is on the disk (STAMP)
 * before this server registers under it, so that a restart forgets nothing.
 */
#include <stdlib.h>
#include <string.h>

#include "common/process/process.h"
#include "control_inner.h"
#include "rpc.pb-c.h"

#define CS_MASTERS_PING_MS     1000u
#define CS_MASTERS_SEEK_MS     100u
#define CS_MASTERS_TURNS       4u /* between two heartbeats: its master may stand still */
#define CS_MASTERS_LEARN_MS    5000u
#define CS_MASTERS_LEARN_BEATS 5ull
#define CS_MASTERS_OLD_MS      2000u
#define CS_MASTERS_FOREIGN_MS  2000u

struct master_ping {
    struct chunkserver *cs;
    uint32_t at; /* in the list */
    char addr[ADDR_TEXT_MAX_BYTES];
};

void cs_masters_all_foreign(struct chunkserver *cs)
{
    char ours[37];

    if (cs->masters.all_foreign) {
        return;
    }
    cs->masters.all_foreign = true;
    uuid_format(cs->dir->cluster_id, ours);
    log_event(LOG_ERROR, "other_cluster",
              "master=%s dir=\"%s\" cluster=%s hint=\"the master belongs to another cluster than "
              "this directory: check that the master's disk is mounted, and --master. Keep this "
              "directory: the server waits, and joins when its master is back\"",
              cs->master_addr, cs->dir->path, ours);
}

/* Logs each master of another cluster once. */
static void tell_foreign(struct chunkserver *cs)
{
    const struct masters *list = &cs->masters.list;
    uint32_t foreign = 0;

    for (uint32_t i = 0; i < list->count; i++) {
        foreign += list->list[i].foreign;
        if (!list->list[i].foreign || cs->masters.told[i])
            continue;
        cs->masters.told[i] = true;
        log_event(
            LOG_WARN, "master_of_other_cluster",
            "master=%s hint=\"check that its disk is mounted, and that it belongs in --master\"",
            list->list[i].addr);
    }
    if (foreign == list->count)
        cs_masters_all_foreign(cs);
}

/* Warns once until a leader is known: the only master left may be one restored from a backup. */
static void tell_old(struct chunkserver *cs)
{
    const struct masters *list = &cs->masters.list;

    for (uint32_t i = 0; i < list->count && !cs->masters.told_old; i++) {
        const struct masters_one *one = &list->list[i];

        if (!masters_is_old(list, i))
            continue;
        cs->masters.told_old = true;
        log_event(LOG_WARN, "master_of_old_term",
                  "master=%s term=%u obeyed=%u hint=\"if no newer master remains, start it with "
                  "--term %u\"",
                  one->addr, one->term, list->term, list->term);
    }
}

/* A group that was rolled back has an old term, and learns of the rollback only from a server that
 * registers. So when no other leader appears, the old one is tried. The term on disk still decides
 * whose orders count. */
static void try_old_leader(struct chunkserver *cs)
{
    struct cs_masters *masters = &cs->masters;
    bool has_old = false;

    for (uint32_t i = 0; i < masters->list.count && !masters->was_known; i++) {
        has_old = has_old || masters_is_old(&masters->list, i);
    }
    if (!has_old) {
        masters->old_since_ms = 0;
    } else if (masters->old_since_ms == 0) {
        masters->old_since_ms = loop_now_ms();
    } else if (loop_now_ms() - masters->old_since_ms >= CS_MASTERS_OLD_MS) {
        masters->list.term = 0;
    }
}

/* Acts on new information about the masters. */
static void follow(struct chunkserver *cs)
{
    struct masters *list = &cs->masters.list;
    bool is_news;

    if (cs->closed)
        return;
    tell_foreign(cs);
    if (!list->settled && masters_is_enough(list))
        masters_settle(list);
    is_news = !cs->masters.was_known || strcmp(masters_now(list), cs->master_addr) != 0;
    cs->masters.was_known = list->settled && list->known;
    cs->masters.told_old = cs->masters.told_old && !cs->masters.was_known;
    if (!cs->masters.was_known)
        tell_old(cs);
    try_old_leader(cs);
    if (cs->masters.was_known && is_news)
        cs->masters.leads(cs, masters_now(list));
}

/* The list has grown from one master to several. */
static void learnt(struct chunkserver *cs)
{
    log_event(LOG_INFO, "masters_learnt", "from=%s masters=%u", cs->master_addr,
              cs->masters.list.count);
    cs_shadow_go(cs);
}

static void changed(struct chunkserver *cs, bool was_one)
{
    follow(cs);
    if (was_one && !cs->closed && cs->masters.list.count > 1) {
        learnt(cs);
        cs_masters_look(cs);
    }
}

static void ping_done(void *arg, const struct rpc_answer *answer)
{
    struct master_ping *ping = arg;
    struct chunkserver *cs = ping->cs;
    struct masters *list = &cs->masters.list;
    bool was_one = list->count == 1;

    cs->masters.pinged[ping->at] = false;
    if (answer->err == GFS_ERR_CREDENTIAL) {
        credential_log_refusal(ping->addr, answer->detail);
    }
    if (answer->err == GFS_OK) {
        masters_heard_pong(list, ping->addr, answer->term, (const Gfs__Pong *)answer->msg);
    } else if (!was_one && (!cs->master.registered || strcmp(ping->addr, cs->master_addr) != 0)) {
        masters_failed(list, ping->addr, answer->err, answer->detail, NULL);
        cs_names_look_up(cs, changed);
    }
    free(ping);
    if (cs->closed || list->count == 1)
        return;
    changed(cs, was_one);
}

static void ping(struct chunkserver *cs, uint32_t at)
{
    const Gfs__Ping msg = GFS__PING__INIT;
    struct master_ping *call = malloc(sizeof *call);

    if (!call)
        return; /* at the next turn */
    call->cs = cs;
    call->at = at;
    strcpy(call->addr, cs->masters.list.list[at].addr);
    cs->masters.pinged[at] = true;
    rpc_client_call(cs->control.client, call->addr,
                    &(struct rpc_call_args){.type = GFS_MSG_PING,
                                            .msg = &msg.base,
                                            .timeout_ms = CS_MASTERS_PING_MS,
                                            .done = ping_done,
                                            .arg = call});
}

void cs_masters_look(struct chunkserver *cs)
{
    const struct masters *list = &cs->masters.list;
    uint32_t pause_ms =
        cs->master.registered ? cs->master.heartbeat_ms / CS_MASTERS_TURNS : CS_MASTERS_SEEK_MS;

    if (cs->closed)
        return;
    if (list->count == 1) {
        if (cs->master.registered && !cs->masters.pinged[0])
            ping(cs, 0);
        loop_timer_arm(&cs->masters.timer,
                       max_u64(CS_MASTERS_LEARN_MS,
                               CS_MASTERS_LEARN_BEATS * cs->master.heartbeat_ms));
        return;
    }
    bool asks_foreign = loop_now_ms() >= cs->masters.foreign_ms;

    if (asks_foreign) {
        cs->masters.foreign_ms = loop_now_ms() + CS_MASTERS_FOREIGN_MS;
    }
    for (uint32_t i = 0; i < list->count; i++) {
        bool is_ours = cs->master.registered && strcmp(list->list[i].addr, cs->master_addr) == 0;

        if (!cs->masters.pinged[i] && (asks_foreign || !list->list[i].foreign) && !is_ours)
            ping(cs, i);
    }
    loop_timer_arm(&cs->masters.timer, pause_ms);
}

void cs_masters_failed(struct chunkserver *cs, const char *addr, const struct rpc_answer *answer,
                       enum gfs_err err)
{
    struct masters *list = &cs->masters.list;
    bool was_one = list->count == 1;
    char listed[AUTH_MASTERS_BYTES];

    if (err == GFS_ERR_CREDENTIAL) {
        credential_log_refusal(addr, answer->detail);
    }
    if (!masters_is_fault(err) && err != GFS_ERR_TIMEOUT)
        return;
    cs_names_look_up(cs, changed);
    auth_get_masters(cs->options->auth, listed);
    masters_add_group(list, listed);
    if (list->count == 1 && !answer->leader)
        return;
    masters_failed(list, addr, err, answer->detail, answer->leader);
    if (was_one && list->count > 1)
        learnt(cs);
    follow(cs);
    cs_masters_look(cs);
}

static void on_timer(struct loop_timer *timer)
{
    cs_masters_look(container_of(timer, struct chunkserver, masters.timer));
}

enum gfs_err cs_masters_init(struct chunkserver *cs,
                             void (*leads)(struct chunkserver *cs, const char *addr))
{
    enum gfs_err err = loop_timer_init(&cs->masters.timer, cs->control.loop, on_timer);

    cs->masters.leads = leads;
    return err == GFS_OK ? cs_names_init(cs) : err;
}

bool cs_masters_go(struct chunkserver *cs)
{
    struct masters *list = &cs->masters.list;

    cs_names_go(cs);
    if (list->count < 2)
        return true;
    if (!uuid_is_zero(cs->dir->cluster_id)) {
        memcpy(list->cluster_id, cs->dir->cluster_id, GFS_UUID_BYTES);
        list->settled = true;
        list->term = cs->dir->term; /* a former leader may answer first */
    }
    cs_masters_look(cs);
    return false;
}

void cs_masters_release(struct chunkserver *cs)
{
    loop_timer_release(&cs->masters.timer);
    cs_names_release(cs);
}
