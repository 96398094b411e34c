/* group_change: a master is added, removed, or leads next, because somebody said so (gfsctl
 * masters).
 *
 *   add: gfsctl --MASTERS_CHANGE--> leader --MASTER_HELLO--> the new master: who is it?
 *                                   leader --INVITE--> the new master: it is of the group
 *                                   leader adds it to the members: it gets state and log, then it
 *                                   votes
 */
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "common/masters/masters.h"
#include "common/process/process.h"
#include "group_int.h"
#include "rpc.pb-c.h"

#define CHANGE_ANSWER_MS 5000u /* a master that was just started may take its time */
#define CHANGE_AGAIN_MS  500u
/* A new leader has not heard from every master yet, and the previous one may be restarting. So a
 * removal or transfer waits this long for masters to answer before it is refused. */
#define CHANGE_PATIENCE_MS 60000u

enum change_what {
    CHANGE_ADD = 1,
    CHANGE_REMOVE = 2,
    CHANGE_TRANSFER = 3,
};

/* One on its way; the raft loop. */
struct change_op {
    struct group *group;
    struct rpc_request *request;
    uint64_t id;
    uint64_t retry_until_ms;
    bool is_committed; /* its reply waits for the next tick */
    char addr[ADDR_TEXT_MAX_BYTES];
    char at[ADDR_TEXT_MAX_BYTES]; /* the same, numeric */
};

static void change_refuse(struct rpc_request *take_request, enum gfs_err err, const char *words)
{
    rpc_reply_error(take_request, err, err == GFS_ERR_BUSY ? CHANGE_AGAIN_MS : 0, words);
}

static void change_end(struct change_op *take_op, enum gfs_err err, const char *words)
{
    static const Gfs__EmptyReply done = GFS__EMPTY_REPLY__INIT;
    if (err == GFS_OK) {
        rpc_reply(take_op->request, &done.base, NULL);
    } else {
        change_refuse(take_op->request, err, words);
    }
    free(take_op);
}

static const char *change_words(enum change_what what, enum gfs_err err)
{
    switch (err) {
    case GFS_ERR_BUSY:
        return "another change of the group is under way";
    case GFS_ERR_CANNOT_MEET:
        if (what == CHANGE_TRANSFER) {
            return "it does not answer, is too far behind, or its database is damaged: gfsctl "
                   "masters shows who can lead";
        }
        return "without it, no majority of masters would be up";
    case GFS_ERR_EXISTS:
        return "the group has a master at that address: remove that one first";
    case GFS_ERR_INVAL:
        return what == CHANGE_REMOVE
                   ? "it is the leader: transfer leadership first (gfsctl masters transfer)"
                   : NULL;
    case GFS_ERR_TIMEOUT:
        return what == CHANGE_ADD ? "it does not answer, or has not caught up: check that it is "
                                    "running, and repeat the command"
                                  : NULL;
    default:
        return NULL;
    }
}

/* A transfer also ends when this master has lost the leadership and another one has won it. */
static bool change_missed_target(const struct change_op *op)
{
    struct raft_node_stat stat;
    if (op->id == 0 || op->group->node == NULL) {
        return false;
    }
    raft_node_stat(op->group->node, &stat);
    return stat.leader.id != op->id;
}

static void change_done(void *arg, enum gfs_err err)
{
    struct change_op *op = arg;
    const Gfs__MastersChangeRequest *msg = (const void *)op->request->msg;
    if (err == GFS_ERR_CANNOT_MEET && loop_now_ms() < op->retry_until_ms &&
        op->group->node != NULL && op->group->waiting_change == NULL) {
        op->group->waiting_change = op;
        return;
    }
    /* The caller's next request must see the new list of masters, which the tick publishes. */
    if (err == GFS_OK && msg->what != CHANGE_TRANSFER && !op->is_committed &&
        op->group->node != NULL && op->group->waiting_change == NULL &&
        group_peers_lag(op->group)) {
        op->is_committed = true;
        op->group->waiting_change = op;
        return;
    }
    /* The outcome is open, and every change can be repeated: the client asks the next leader. */
    if (err == GFS_ERR_CANCELLED ||
        (err == GFS_OK && msg->what == CHANGE_TRANSFER && change_missed_target(op))) {
        err = GFS_ERR_NOT_LEADER;
    }
    log_event(err == GFS_OK ? LOG_INFO : LOG_WARN, "group_changed",
              "what=%s master=%016llx addr=%s result=%s",
              msg->what == CHANGE_ADD      ? "add"
              : msg->what == CHANGE_REMOVE ? "remove"
                                           : "transfer",
              (unsigned long long)op->id, op->addr, gfs_err_name(err));
    change_end(op, err, change_words((enum change_what)msg->what, err));
}

/* The member that the request names; NULL: none. */
static const struct raft_node_member *change_find(const struct raft_node_stat *stat,
                                                  const Gfs__MastersChangeRequest *msg)
{
    for (size_t i = 0; i < stat->peer_count; i++) {
        const struct raft_node_member *member = &stat->peers[i].member;
        if (msg->id != 0 ? member->id == msg->id : strcmp(member->address, msg->addr) == 0) {
            return member;
        }
    }
    return NULL;
}

/* ---- a new one ----------------------------------------------------------------------------- */
static void change_invited(void *arg, const struct rpc_answer *answer)
{
    struct change_op *op = arg;
    if (answer->err != GFS_OK || op->group->node == NULL) {
        change_end(op, answer->err != GFS_OK ? answer->err : GFS_ERR_STOPPING, answer->detail);
        return;
    }
    struct group *group = op->group;
    raft_node_add(group->node, op->id, op->addr, change_done, op);
    group_format_refresh(group);
}

static void change_invite(struct change_op *op, uint64_t group_id)
{
    Gfs__InviteRequest msg = GFS__INVITE_REQUEST__INIT;
    msg.group = group_id;
    msg.id = op->id;
    group_call(op->group, op->at, GFS_MSG_INVITE, &msg.base, CHANGE_ANSWER_MS, change_invited, op);
}

/* It has told who it is. */
static void change_met(void *arg, const struct rpc_answer *answer)
{
    struct change_op *op = arg;
    const Gfs__MasterHello *hello = (const void *)answer->msg;
    const Gfs__MastersChangeRequest *msg = (const void *)op->request->msg;
    struct raft_node_stat stat;
    if (op->group->node == NULL) {
        change_end(op, GFS_ERR_STOPPING, NULL);
        return;
    }
    if (answer->err == GFS_ERR_OTHER_CLUSTER) {
        change_end(op, GFS_ERR_INVAL,
                   "the master there belongs to another cluster: check the address, or start it "
                   "with a new --data and --join");
        return;
    }
    if (answer->err != GFS_OK) {
        char words[256];
        snprintf(words, sizeof(words),
                 MASTERS_ABSENT ": start it, with a new --data and --join (%.120s)",
                 answer->detail[0] != '\0' ? answer->detail : gfs_err_text(answer->err));
        change_end(op, GFS_ERR_INVAL, words);
        return;
    }
    raft_node_stat(op->group->node, &stat);
    const struct raft_node_member *member = change_find(&stat, msg);
    char detail[GROUP_DETAIL_BYTES];
    op->id = hello->id;
    group_format_heard(op->group, hello);
    if (hello->group != 0 && hello->group != stat.group_id) {
        change_end(op, GFS_ERR_INVAL,
                   "the master there belongs to another group: check the address, or start it with "
                   "a new --data and --join");
    } else if (strcmp(hello->addr, op->addr) != 0) {
        change_end(op, GFS_ERR_INVAL,
                   "the master there has another --listen: both have to be the same address");
    } else if (!group_format_admits(op->group, hello->newest_format, detail)) {
        change_end(op, GFS_ERR_UNSUPPORTED, detail);
    } else if (stat.is_changing) {
        change_end(op, GFS_ERR_BUSY, change_words(CHANGE_ADD, GFS_ERR_BUSY));
    } else if (member != NULL && member->id != op->id) {
        change_end(op, GFS_ERR_EXISTS, change_words(CHANGE_ADD, GFS_ERR_EXISTS));
    } else if (member != NULL && member->voter) {
        change_done(op, GFS_OK); /* it is there: the answer got lost, or it took long */
    } else {
        change_invite(op, stat.group_id);
    }
}

static void change_placed(void *arg, const char *addr)
{
    struct change_op *op = arg;
    struct group_hello_text text;
    Gfs__MasterHello hello;
    if (addr[0] == '\0' || op->group->node == NULL) {
        change_end(op, addr[0] == '\0' ? GFS_ERR_INVAL : GFS_ERR_STOPPING,
                   addr[0] == '\0' ? "its host name cannot be resolved" : NULL);
        return;
    }
    strcpy(op->at, addr);
    group_hello_fill(op->group, &text, &hello);
    group_call(op->group, op->at, GFS_MSG_MASTER_HELLO, &hello.base, CHANGE_ANSWER_MS, change_met,
               op);
}

static void change_add(struct group *group, struct change_op *take_op)
{
    enum gfs_err err = GFS_ERR_INVAL;
    if (addr_is_valid(take_op->addr) && strchr(take_op->addr, ':') != NULL) {
        err = group_look_up(group, take_op->addr, "", change_placed, take_op);
    }
    if (err != GFS_OK) {
        change_end(take_op, err, err == GFS_ERR_INVAL ? "the address is not HOST:PORT" : NULL);
    }
}

static void invite_done(void *arg, enum gfs_err err)
{
    struct change_op *op = arg;
    op->group->forming = false;
    change_end(op, err, "it cannot join the group");
}

void group_invited(struct group *group, struct rpc_request *take_request)
{
    const Gfs__InviteRequest *msg = (const void *)take_request->msg;
    struct change_op *op = group->node != NULL ? calloc(1, sizeof(*op)) : NULL;
    if (op == NULL || group->forming) {
        free(op);
        change_refuse(take_request, GFS_ERR_BUSY, "it is starting");
        return;
    }
    if (msg->id != group->form.self_id) {
        free(op);
        change_refuse(take_request, GFS_ERR_INVAL,
                      "the master at that address has just changed; try again");
        return;
    }
    *op = (struct change_op){.group = group, .request = take_request};
    log_event(LOG_INFO, "group_joins", "group=%016llx", (unsigned long long)msg->group);
    group->forming = true;
    raft_node_join(group->node, msg->group, invite_done, op);
}

/* ---- all changes --------------------------------------------------------------------------- */
static void change_member(struct group *group, const struct raft_node_stat *stat, uint32_t what,
                          struct change_op *take_op)
{
    const Gfs__MastersChangeRequest *msg = (const void *)take_op->request->msg;
    const struct raft_node_member *member = change_find(stat, msg);
    bool any = what == CHANGE_TRANSFER && msg->id == 0 && msg->addr[0] == '\0';
    if (member == NULL && !any) {
        change_end(take_op, GFS_ERR_NOT_FOUND, "the group has no such master");
        return;
    }
    take_op->id = member != NULL ? member->id : 0;
    if (member != NULL) {
        snprintf(take_op->addr, sizeof(take_op->addr), "%.*s", (int)sizeof(take_op->addr) - 1,
                 member->address);
    }
    if (what == CHANGE_REMOVE) {
        raft_node_remove(group->node, take_op->id, change_done, take_op);
    } else if (take_op->id == stat->self_id) {
        change_done(take_op, GFS_OK); /* it leads */
    } else {
        group_transfer(group, take_op->id, change_done, take_op);
    }
}

bool group_adds(const struct rpc_request *request)
{
    return request->type == GFS_MSG_MASTERS_CHANGE &&
           ((const Gfs__MastersChangeRequest *)(const void *)request->msg)->what == CHANGE_ADD;
}

void group_change(struct group *group, struct rpc_request *take_request)
{
    const Gfs__MastersChangeRequest *msg = (const void *)take_request->msg;
    struct raft_node_stat stat = {0};
    if (group->node != NULL) {
        raft_node_stat(group->node, &stat);
    }
    if (stat.role != RAFT_NODE_LEADER) {
        group_redirect(group, take_request);
        return;
    }
    /* During a change the membership may still be rolled back. */
    if (stat.is_changing || group->waiting_change != NULL) {
        change_refuse(take_request, GFS_ERR_BUSY, change_words(CHANGE_REMOVE, GFS_ERR_BUSY));
        return;
    }
    struct change_op *op = calloc(1, sizeof(*op));
    if (op == NULL || msg->what < CHANGE_ADD || msg->what > CHANGE_TRANSFER ||
        strlen(msg->addr) >= sizeof(op->addr)) {
        change_refuse(take_request, op == NULL ? GFS_ERR_NO_MEMORY : GFS_ERR_INVAL, NULL);
        free(op);
        return;
    }
    *op = (struct change_op){.group = group, .request = take_request};
    strcpy(op->addr, msg->addr);
    if (msg->what == CHANGE_ADD) {
        change_add(group, op);
    } else {
        /* Half of the caller's time at most, so that it still learns why it was refused. */
        uint64_t now_ms = loop_now_ms();
        uint64_t half_ms =
            take_request->deadline_ms > now_ms ? (take_request->deadline_ms - now_ms) / 2 : 0;
        op->retry_until_ms = now_ms + (half_ms < CHANGE_PATIENCE_MS ? half_ms : CHANGE_PATIENCE_MS);
        change_member(group, &stat, msg->what, op);
    }
}

void group_change_tick(struct group *group)
{
    struct change_op *op = group->waiting_change;
    struct raft_node_stat stat;
    if (op == NULL) {
        return;
    }
    group->waiting_change = NULL;
    if (op->is_committed) {
        change_done(op, GFS_OK);
        return;
    }
    raft_node_stat(group->node, &stat);
    if (stat.role != RAFT_NODE_LEADER) {
        group_redirect(group, op->request);
        free(op);
        return;
    }
    const Gfs__MastersChangeRequest *msg = (const void *)op->request->msg;
    change_member(group, &stat, msg->what, op);
}

void group_change_end(struct group *group)
{
    if (group->waiting_change != NULL) {
        change_end(group->waiting_change, GFS_ERR_STOPPING, NULL);
        group->waiting_change = NULL;
    }
}

/* ---- the end of a leader ------------------------------------------------------------------- */
#define STALLED_MS 5000U

static void hand_over_done(void *arg, enum gfs_err err)
{
    struct group *group = arg;
    if (err != GFS_OK && err != GFS_ERR_CANCELLED) { /* CANCELLED: it leads no more, and ended */
        log_event(LOG_WARN, "not_handed_over", "err=%s", gfs_err_name(err));
    }
    atomic_store(&group->handing_over, false);
}

static void hand_over_task(struct loop_task *task)
{
    struct group *group = container_of(task, struct group, hand_over);
    if (group->node == NULL || group->role != RAFT_NODE_LEADER) {
        atomic_store(&group->handing_over, false);
        return;
    }
    raft_node_transfer(group->node, 0, hand_over_done, group);
}

void group_hand_over(struct group *group)
{
    if (group != NULL && !atomic_exchange(&group->handing_over, true)) {
        group->hand_over.fn = hand_over_task;
        loop_post(group->loop, &group->hand_over);
    }
}

/* A majority of the others has logged all entries, and applied all that are committed. */
static bool is_only_obstacle(const struct group *group, const struct raft_node_stat *stat)
{
    const struct form *form = &group->form;
    size_t voters = 0;
    size_t writers = 0;
    for (size_t i = 0; i < stat->peer_count; i++) {
        const struct raft_node_peer_stat *peer = &stat->peers[i];
        uint32_t at = members_find(&form->members, peer->member.address);
        voters += peer->member.voter;
        writers += peer->member.voter && peer->member.id != stat->self_id &&
                   peer->match_index >= stat->last_index && peer->heard_ms < STALLED_MS &&
                   at < form->members.count && form->said[at].applied_index >= stat->commit_index;
    }
    return 2 * writers > voters;
}

void group_stall_tick(struct group *group, uint64_t now_ms)
{
    struct raft_node_stat stat;
    raft_node_stat(group->node, &stat);
    if (stat.role != RAFT_NODE_LEADER || stat.applied_index == stat.last_index ||
        stat.applied_index != group->progress_index || !is_only_obstacle(group, &stat)) {
        group->progress_index = stat.applied_index;
        group->progress_ms = now_ms;
    } else if (now_ms - group->progress_ms >= STALLED_MS) {
        log_event(LOG_WARN, "leader_stalled", "hint=\"is its disk full, or does it hang?\"");
        group->progress_ms = now_ms;
        group_hand_over(group);
    }
}

bool group_hands_over(const struct group *group)
{
    return group != NULL && atomic_load(&group->handing_over);
}
