#include "leader.h"

#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "rpc.pb-c.h"

#define LEADER_PING_MS      1000u
#define LEADER_PAUSE_MS     25u
#define LEADER_FIRST_MS     500u /* shorter-lived clients never fetch the member list */
#define LEADER_LEARN_MS     10000u
#define LEADER_LEARN_QUIETS 8ull /* or after so many quiet_ms, if that is longer */

struct leader_ping {
    struct leader *leader;
    uint32_t at; /* in the list */
    char addr[ADDR_TEXT_MAX_BYTES];
};

void leader_init(struct leader *leader)
{
    pthread_mutex_init(&leader->lock, NULL);
    pthread_cond_init(&leader->changed, NULL);
    leader->learn_ms = loop_now_ms() + LEADER_FIRST_MS;
}

static void on_resolved(void *arg, const struct masters *fresh)
{
    struct leader *leader = arg;

    pthread_mutex_lock(&leader->lock);
    masters_renew(&leader->masters, fresh);
    pthread_mutex_unlock(&leader->lock);
}

enum gfs_err leader_follow_names(struct leader *leader, const char *list)
{
    return resolver_new(list, on_resolved, leader, &leader->resolver);
}

void leader_release(struct leader *leader)
{
    resolver_free(leader->resolver);
    pthread_cond_destroy(&leader->changed);
    pthread_mutex_destroy(&leader->lock);
}

/* Lock held. Called when a call to addr is answered or fails. */
static void no_more_silent(struct leader *leader, const char *addr)
{
    if (strcmp(leader->silent, addr) == 0)
        leader->silent[0] = '\0';
}

/* If another master is now known to lead, fails the calls to the silent one, for a retry there. */
static void leave_silent(struct leader *leader)
{
    const struct masters *masters = &leader->masters;
    char silent[ADDR_TEXT_MAX_BYTES] = "";

    pthread_mutex_lock(&leader->lock);
    if (leader->silent[0] && masters->known && strcmp(masters_now(masters), leader->silent) != 0) {
        strcpy(silent, leader->silent);
        leader->silent[0] = '\0';
    }
    pthread_mutex_unlock(&leader->lock);
    if (silent[0])
        rpc_client_drop(leader->rpc, silent);
}

/* A sole master that fails may have become one of a group, which the credential then lists. */
static void add_listed(struct leader *leader)
{
    char listed[AUTH_MASTERS_BYTES];
    auth_get_masters(leader->auth, listed);
    pthread_mutex_lock(&leader->lock);
    bool has_grown = masters_add_group(&leader->masters, listed);
    pthread_mutex_unlock(&leader->lock);
    if (has_grown) {
        rpc_client_judge_masters(leader->rpc);
    }
}

static void look_up_after(struct leader *leader, enum gfs_err err)
{
    /* The address of a master that has moved often does not even refuse connections. */
    if (masters_is_fault(err) || err == GFS_ERR_TIMEOUT) {
        resolver_refresh(leader->resolver);
    }
}

static void ping_done(void *arg, const struct rpc_answer *answer)
{
    struct leader_ping *ping = arg;
    struct leader *leader = ping->leader;

    pthread_mutex_lock(&leader->lock);
    leader->pinged[ping->at] = false;
    leader->pings++;
    no_more_silent(leader, ping->addr);
    if (answer->err == GFS_OK)
        masters_heard_pong(&leader->masters, ping->addr, answer->term,
                           (const Gfs__Pong *)answer->msg);
    else
        masters_failed(&leader->masters, ping->addr, answer->err, answer->detail, NULL);
    if (answer->err == GFS_ERR_CREDENTIAL)
        snprintf(leader->refusal, sizeof(leader->refusal), "%s", answer->detail);
    pthread_cond_broadcast(&leader->changed);
    pthread_mutex_unlock(&leader->lock);
    look_up_after(leader, answer->err);
    leave_silent(leader);
    free(ping);
}

static void send_ping(struct leader_ping *take_ping, rpc_done_fn *done)
{
    const Gfs__Ping msg = GFS__PING__INIT;
    const struct rpc_call_args args = {.type = GFS_MSG_PING,
                                       .msg = &msg.base,
                                       .timeout_ms = LEADER_PING_MS,
                                       .done = done,
                                       .arg = take_ping};
    rpc_client_call(take_ping->leader->rpc, take_ping->addr, &args);
}

/* Pings each master that has no ping pending and is not known to be silent. */
static void ping_all(struct leader *leader)
{
    struct leader_ping *pings[MASTERS_MAX];
    uint32_t count = 0;

    pthread_mutex_lock(&leader->lock);
    for (uint32_t i = 0; i < leader->masters.count; i++) {
        const struct masters_one *one = &leader->masters.list[i];
        struct leader_ping *ping;

        if (leader->pinged[i] || (one->foreign && leader->masters.known) ||
            strcmp(one->addr, leader->silent) == 0 || !(ping = malloc(sizeof(*ping))))
            continue;
        leader->pinged[i] = true;
        ping->leader = leader;
        ping->at = i;
        memcpy(ping->addr, one->addr, sizeof(ping->addr));
        pings[count++] = ping;
    }
    pthread_mutex_unlock(&leader->lock);
    for (uint32_t i = 0; i < count; i++)
        send_ping(pings[i], ping_done);
}

/* A timeout of this ping does not count against the master. */
static void learn_done(void *arg, const struct rpc_answer *answer)
{
    struct leader_ping *ping = arg;
    struct leader *leader = ping->leader;

    if (answer->err == GFS_OK) {
        pthread_mutex_lock(&leader->lock);
        masters_heard_pong(&leader->masters, ping->addr, answer->term,
                           (const Gfs__Pong *)answer->msg);
        bool is_list = leader->masters.count > 1;
        pthread_mutex_unlock(&leader->lock);
        if (is_list)
            rpc_client_judge_masters(leader->rpc);
    }
    free(ping);
}

/* Refreshes the member list, when due, from the master that has just answered. */
static void learn(struct leader *leader, const char *addr)
{
    uint64_t now_ms = loop_now_ms();

    pthread_mutex_lock(&leader->lock);
    bool is_time = now_ms >= leader->learn_ms;
    if (is_time)
        leader->learn_ms =
            now_ms + max_u64(LEADER_LEARN_MS, LEADER_LEARN_QUIETS * leader->quiet_ms);
    pthread_mutex_unlock(&leader->lock);
    struct leader_ping *ping = is_time ? malloc(sizeof(*ping)) : NULL;
    if (!ping)
        return;
    ping->leader = leader;
    strcpy(ping->addr, addr);
    send_ping(ping, learn_done);
}

static bool any_awaited(const struct leader *leader)
{
    for (uint32_t i = 0; i < leader->masters.count; i++)
        if (leader->pinged[i])
            return true;
    return false;
}

bool leader_seek(struct leader *leader, const struct retry *retry)
{
    bool known;

    for (;;) {
        pthread_mutex_lock(&leader->lock);
        known = leader->masters.known;
        masters_prefer_answering(&leader->masters);
        pthread_mutex_unlock(&leader->lock);
        if (known || retry_left_ms(retry, loop_now_ms()) <= 2 * LEADER_PAUSE_MS)
            return known;
        ping_all(leader);
        pthread_mutex_lock(&leader->lock);
        uint32_t before = leader->pings;
        while (!leader->masters.known && leader->pings == before && any_awaited(leader))
            pthread_cond_wait(&leader->changed, &leader->lock);
        known = leader->masters.known;
        pthread_mutex_unlock(&leader->lock);
        if (!known)
            clock_sleep_us(LEADER_PAUSE_MS * 1000);
    }
}

enum gfs_err leader_settle(struct leader *leader, uint32_t budget_ms, struct retry *ret_retry)
{
    struct retry retry;
    bool settled, refused = false;

    retry_init(&retry, loop_now_ms(), budget_ms);
    for (;;) {
        pthread_mutex_lock(&leader->lock);
        settled = leader->masters.settled;
        pthread_mutex_unlock(&leader->lock);
        if (settled || refused || retry_left_ms(&retry, loop_now_ms()) <= 2 * LEADER_PAUSE_MS)
            break;
        ping_all(leader);
        pthread_mutex_lock(&leader->lock);
        while (!masters_is_enough(&leader->masters) && any_awaited(leader))
            pthread_cond_wait(&leader->changed, &leader->lock);
        masters_settle(&leader->masters);
        settled = leader->masters.settled;
        refused = !settled && leader->refusal[0] && !masters_may_be_slow(&leader->masters);
        if (settled && leader->masters.count > 1)
            rpc_client_set_cluster(leader->rpc, leader->masters.cluster_id);
        pthread_mutex_unlock(&leader->lock);
        if (!settled && !refused)
            clock_sleep_us(LEADER_PAUSE_MS * 1000);
    }
    *ret_retry = retry;
    return settled ? GFS_OK : refused ? GFS_ERR_CREDENTIAL : GFS_ERR_CONN;
}

void leader_addr(struct leader *leader, char ret_addr[ADDR_TEXT_MAX_BYTES])
{
    pthread_mutex_lock(&leader->lock);
    strcpy(ret_addr, masters_now(&leader->masters));
    pthread_mutex_unlock(&leader->lock);
}

enum gfs_err leader_note(struct leader *leader, const char *addr, const struct rpc_answer *answer)
{
    struct masters *masters = &leader->masters;
    enum gfs_err err = answer->err;

    if (masters_is_fault(err)) {
        add_listed(leader);
    }
    pthread_mutex_lock(&leader->lock);
    if (err == GFS_ERR_UNSUPPORTED && answer->term == 0) {
        /* Nothing was sent to this older master. Find out whether it still leads. */
        pthread_mutex_unlock(&leader->lock);
        learn(leader, addr);
        return err;
    }
    no_more_silent(leader, addr);
    if (!masters_is_fault(err)) {
        if (!masters_answered(masters, addr, answer->term))
            err = GFS_ERR_NOT_LEADER;
    }
    /* A sole master that was merely slow is still the leader. */
    if (masters_is_fault(err) && (masters->count > 1 || answer->leader))
        masters_failed(masters, addr, err, answer->detail, answer->leader);
    if (err == GFS_ERR_OTHER_CLUSTER && masters->count > 1) {
        err = GFS_ERR_CONN; /* our master is not there, and may return: the call is retried */
    }
    pthread_mutex_unlock(&leader->lock);
    if (err == GFS_OK)
        learn(leader, addr);
    look_up_after(leader, err);
    return err;
}

bool leader_moved(struct leader *leader, const char *addr)
{
    pthread_mutex_lock(&leader->lock);
    const struct masters *masters = &leader->masters;
    bool moved = masters->known && strcmp(masters_now(masters), addr) != 0;
    pthread_mutex_unlock(&leader->lock);
    return moved;
}

void leader_on_silent(void *arg, const char *addr)
{
    struct leader *leader = arg;

    add_listed(leader);
    pthread_mutex_lock(&leader->lock);
    bool is_list = leader->masters.count > 1;
    bool is_leader = strcmp(masters_now(&leader->masters), addr) == 0;
    if (is_leader)
        strcpy(leader->silent, addr);
    pthread_mutex_unlock(&leader->lock);
    if (!is_leader) {
        leave_silent(leader);
        return;
    }
    resolver_refresh(leader->resolver);
    if (is_list) {
        ping_all(leader);
    }
}

bool leader_is_list(struct leader *leader)
{
    pthread_mutex_lock(&leader->lock);
    bool is_list = leader->masters.count > 1;
    pthread_mutex_unlock(&leader->lock);
    return is_list;
}

uint32_t leader_others(struct leader *leader, uint32_t turn,
                       char ret_addrs[MASTERS_MAX][ADDR_TEXT_MAX_BYTES])
{
    const struct masters *masters = &leader->masters;
    uint32_t count = 0;

    pthread_mutex_lock(&leader->lock);
    for (int pass = 0; pass < 2; pass++) {
        for (uint32_t i = 0; i < masters->count; i++) {
            const struct masters_one *one = &masters->list[(i + turn) % masters->count];

            if (!one->foreign && !one->leads && one->answered == (pass == 0))
                strcpy(ret_addrs[count++], one->addr);
        }
    }
    pthread_mutex_unlock(&leader->lock);
    return count;
}

void leader_text(struct leader *leader, char ret_text[MASTERS_TEXT_BYTES])
{
    pthread_mutex_lock(&leader->lock);
    masters_text(&leader->masters, ret_text);
    pthread_mutex_unlock(&leader->lock);
}

/* ---- for those that do not wait ---- */

struct leader_call {
    struct leader *leader;
    rpc_done_fn *done;
    void *arg;
    char addr[ADDR_TEXT_MAX_BYTES];
};

static void leader_call_done(void *arg, const struct rpc_answer *answer)
{
    struct leader_call *call = arg;
    struct rpc_answer noted = *answer;

    noted.err = leader_note(call->leader, call->addr, answer);
    if (noted.err != GFS_OK)
        noted.msg = NULL;
    /* Perhaps no thread is in leader_seek: ping now, so that the next call finds the leader
     * sooner. */
    pthread_mutex_lock(&call->leader->lock);
    bool seek = !call->leader->masters.known;
    pthread_mutex_unlock(&call->leader->lock);
    if (seek)
        ping_all(call->leader);
    call->done(call->arg, &noted);
    free(call);
}

void leader_call(struct leader *leader, const struct rpc_call_args *args)
{
    struct leader_call *call = malloc(sizeof(*call));
    struct rpc_call_args own = *args;

    if (!call)
        abort(); /* as rpc does: there is no way to refuse */
    if (args->type == GFS_MSG_KEEPALIVE) {
        leader->quiet_ms = args->quiet_ms;
    }
    call->leader = leader;
    call->done = args->done;
    call->arg = args->arg;
    leader_addr(leader, call->addr);
    own.done = leader_call_done;
    own.arg = call;
    rpc_client_call(leader->rpc, call->addr, &own);
}
