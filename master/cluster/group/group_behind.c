/* group_behind: a member whose log ends before the leader's begins, or whose database is damaged,
 * fetches the leader's database (state.h). Both sides are here. */
#include <string.h>

#include "common/process/process.h"
#include "group_int.h"

#define BEHIND_ASK_MS   3000u
#define BEHIND_AGAIN_MS 2000u
#define BEHIND_FULL_MS  60000u /* after a copy for which there was no room */
#define BEHIND_KEEP_MS  5000u  /* how often the leader is asked to keep its log */
#define BEHIND_LEND_MS  60000u /* how long it then keeps it */
#define BEHIND_END_MS   60000u /* how long to retry asking for its final index */

/* ---- the leader ---------------------------------------------------------------------------- */
/* A leader's database has all that it has applied; a log that begins within a commit cannot be.
 *
 * One that is elected and has not committed anything yet gives its state, too: it may need just
 * this member for a majority. After a start its database may have entries beyond what it knows to
 * be applied: all of them are in its log. */
static uint64_t point_whole(const struct group *group, const struct raft_node_stat *stat)
{
    uint64_t copied = replica_whole(group->replica);
    if (stat->role == RAFT_NODE_LEADER) {
        return stat->commit_index;
    }
    return stat->last_index > copied ? stat->last_index : copied;
}

void group_point_answer(struct group *group, struct rpc_request *take_request)
{
    const Gfs__StatePointRequest *msg = (const void *)take_request->msg;
    Gfs__StatePointReply reply = GFS__STATE_POINT_REPLY__INIT;
    struct raft_node_stat stat = {0};
    struct raft_point point = {0};
    char detail[GROUP_DETAIL_BYTES];
    if (!group_format_admits(group, msg->newest_format, detail)) {
        rpc_reply_error(take_request, GFS_ERR_BAD_FORMAT, 0, detail);
        return;
    }
    if (group->node != NULL) {
        raft_node_stat(group->node, &stat);
    }
    if (!stat.elected || stat.group_id != msg->group ||
        raft_node_point(group->node, replica_ended(group->replica), &point) != GFS_OK) {
        rpc_reply_error(take_request, GFS_ERR_BUSY, GROUP_TICK_MS, "it does not lead this group");
        return;
    }
    raft_node_lend(group->node, msg->keep != 0 ? msg->keep : point.index, BEHIND_LEND_MS);
    reply.index = point.index;
    reply.term = point.term;
    reply.members_index = point.members_index;
    reply.members.data = point.members;
    reply.members.len = point.members_bytes;
    reply.whole = point_whole(group, &stat);
    rpc_reply(take_request, &reply.base, NULL);
    raft_point_release(&point);
}

/* ---- who is behind ------------------------------------------------------------------------- */
static void behind_end(struct group *group, uint64_t pause_ms)
{
    state_copy_free(group->behind.copy);
    group->behind = (struct group_behind){.again_ms = loop_now_ms() + pause_ms};
}

static void behind_done(void *arg, enum gfs_err err, const char *words)
{
    struct group *group = arg;
    if (err != GFS_OK) {
        log_event(LOG_WARN, "state_not_copied", "from=%s err=%s detail=\"%s\" action=\"again\"",
                  group->behind.leader, gfs_err_name(err), words);
        behind_end(group, err == GFS_ERR_NO_SPACE ? BEHIND_FULL_MS : BEHIND_AGAIN_MS);
        return;
    }
    log_event(LOG_INFO, "state_copied", "from=%s index=%llu action=\"begins anew\"",
              group->behind.leader, (unsigned long long)group->behind.index);
    group_tell_anew(group);
}

static void behind_ask(struct group *group, void (*told)(void *, const struct rpc_answer *))
{
    struct raft_node_stat stat;
    Gfs__StatePointRequest msg = GFS__STATE_POINT_REQUEST__INIT;
    raft_node_stat(group->node, &stat);
    msg.group = stat.group_id;
    msg.keep = group->behind.index;
    msg.newest_format = RECORD_FORMAT;
    group->behind.kept_ms = loop_now_ms();
    group_call(group, group->behind.leader, GFS_MSG_STATE_POINT, &msg.base, BEHIND_ASK_MS, told,
               group);
}

/* Only an index requested after the copy ended bounds its contents. Any leader can give it. */
static void behind_told_end(void *arg, const struct rpc_answer *answer)
{
    struct group *group = arg;
    if (group->node == NULL) {
        return;
    }
    if (answer->err == GFS_OK) {
        const Gfs__StatePointReply *reply = (const Gfs__StatePointReply *)answer->msg;
        state_copy_decide(group->behind.copy, reply->whole);
    } else if (loop_now_ms() - group->behind.copied_ms < BEHIND_END_MS) {
        group->behind.ends = false; /* the next tick asks again */
    } else {
        behind_done(group, answer->err, answer->detail);
    }
}

static void behind_ask_end(struct group *group)
{
    group->behind.ends = true;
    behind_ask(group, behind_told_end);
}

static void behind_copied(void *arg)
{
    struct group *group = arg;
    group->behind.copied_ms = loop_now_ms();
    behind_ask_end(group);
}

static void behind_copy(struct group *group, const Gfs__StatePointReply *reply)
{
    struct raft_node_stat stat;
    struct state_point point = {
        .log = {.index = reply->index, .term = reply->term, .members_index = reply->members_index}};
    struct state_copy_options options = {
        .data_dir = group->options.data_dir,
        .addr = group->behind.leader,
        .loop = group->loop,
        .auth = group->options.auth,
        .copied = behind_copied,
        .done = behind_done,
        .arg = group,
    };
    raft_node_stat(group->node, &stat);
    point.group = stat.group_id;
    enum gfs_err err = raft_point_set_members(&point.log, reply->members.data, reply->members.len);
    if (err == GFS_OK) {
        err = state_copy_new(&options, &point, &group->behind.copy);
    }
    if (err != GFS_OK) {
        behind_done(group, err, gfs_err_text(err));
        return;
    }
    group->behind.index = reply->index;
    log_event(LOG_INFO, "state_copying", "from=%s index=%llu", group->behind.leader,
              (unsigned long long)reply->index);
}

static void behind_told_point(void *arg, const struct rpc_answer *answer)
{
    struct group *group = arg;
    if (group->node == NULL) {
        return;
    }
    if (answer->err != GFS_OK) {
        behind_done(group, answer->err, answer->detail);
        return;
    }
    behind_copy(group, (const Gfs__StatePointReply *)answer->msg);
}

/* The reply is ignored. If the leader misses these calls for long it cuts its log; the copy is then
 * useless, which shows later. */
static void behind_told_kept(void *arg, const struct rpc_answer *answer)
{
}

void group_on_behind(void *arg, const struct raft_node_leader *leader)
{
    struct group *group = arg;
    const struct group_peer *peer = group_peer_at(group, leader->address);
    if (group->behind.leader[0] != '\0' || loop_now_ms() < group->behind.again_ms || peer == NULL) {
        return;
    }
    strcpy(group->behind.leader, peer->addr);
    behind_ask(group, behind_told_point);
}

/* If the leader changes, the old one has restarted and an unfinished copy cannot be completed. */
static void behind_watch(struct group *group)
{
    struct group_behind *behind = &group->behind;
    const struct group_peer *peer =
        group->leader.id != 0 ? group_peer_at(group, group->leader.address) : NULL;
    if (behind->copy == NULL || peer == NULL || strcmp(peer->addr, behind->leader) == 0) {
        return;
    }
    if (behind->copied_ms == 0) {
        state_copy_give_up(behind->copy);
    } else {
        strcpy(behind->leader, peer->addr);
    }
}

void group_mend(struct group *group)
{
    atomic_store(&group->damaged, true);
}

void group_behind_tick(struct group *group, uint64_t now_ms)
{
    if (atomic_load(&group->damaged) && !group->led) {
        raft_node_set_fitness(group->node, RAFT_NODE_UNFIT);
        if (group->leader.id != 0) {
            group_on_behind(group, &group->leader);
        }
    }
    behind_watch(group);
    if (group->behind.copied_ms != 0 && !group->behind.ends) {
        behind_ask_end(group);
    } else if (group->behind.index != 0 && group->behind.copied_ms == 0 &&
               now_ms - group->behind.kept_ms >= BEHIND_KEEP_MS) {
        behind_ask(group, behind_told_kept);
    }
}
