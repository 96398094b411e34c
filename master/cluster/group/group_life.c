#include "group.h"

#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "common/process/process.h"
#include "group_int.h"

/* ---- roles --------------------------------------------------------------------------------- */

static void lead_task(struct loop_task *task)
{
    struct group *group = container_of(task, struct group, lead);
    group->events.on_lead(group->events.arg, group->lead_term);
}

static void fail_task(struct loop_task *task)
{
    struct group *group = container_of(task, struct group, fail);
    group->events.on_failed(group->events.arg);
}

static void on_broken(void *arg, enum gfs_err err, const char *words)
{
    struct group *group = arg;
    log_event(LOG_ERROR, "group_failed", "err=%s detail=\"%s\" action=exit", gfs_err_name(err),
              words);
    if (!atomic_exchange(&group->failed, true)) {
        pthread_mutex_lock(&group->lock);
        pthread_cond_broadcast(&group->stopped);
        pthread_mutex_unlock(&group->lock);
        loop_post(group->options.loop, &group->fail);
    }
}

/* STOPPING: nothing is damaged, the log only has to be read again. */
static void on_log_failed(void *arg, enum gfs_err err, const char *words)
{
    if (err != GFS_ERR_STOPPING) {
        on_broken(arg, err, words);
        return;
    }
    log_event(LOG_WARN, "group_taken_back", "detail=\"%s\" action=\"begins anew\"", words);
    group_tell_anew(arg);
}

_Static_assert(RPC_MASTERS_BYTES >= MEMBERS_MAX * ADDR_TEXT_MAX_BYTES, "all fit");

/* Publishes the leader and the list of masters to clients and chunkservers. */
static void tell_standing(struct group *group)
{
    bool left_out = group->left_out_by[0] != '\0';
    uint32_t at =
        members_find(&group->form.members, left_out ? group->left_out_by : group->leader.address);
    if (atomic_load(&group->stopping) || atomic_load(&group->lost)) {
        return;
    }
    struct rpc_standing standing = {
        .term = group->elected_term > UINT32_MAX ? UINT32_MAX : (uint32_t)group->elected_term,
        .follows = group->role != RAFT_NODE_LEADER,
    };
    if ((left_out || group->leader.id != 0) && at < group->form.members.count) {
        strcpy(standing.leader, group->peers[at]->addr);
    }
    for (uint32_t i = 0; i < group->form.members.count; i++) {
        size_t used = strlen(standing.masters);
        if (group->peers[i]->addr[0] != '\0') {
            snprintf(standing.masters + used, sizeof(standing.masters) - used, "%s%s",
                     used > 0 ? "," : "", group->peers[i]->addr);
        }
    }
    pthread_mutex_lock(&group->lock);
    strcpy(group->leader_addr, standing.leader);
    group->leading = !standing.follows;
    pthread_mutex_unlock(&group->lock);
    group->events.on_standing(group->events.arg, &standing);
}

/* It has voted for another master, which does not lead yet. */
static bool is_electing_another(const struct group *group)
{
    struct raft_node_stat stat;
    raft_node_stat(group->node, &stat);
    return group->leader.id == 0 && group->role == RAFT_NODE_FOLLOWER && stat.voted_for != 0 &&
           stat.voted_for != stat.self_id;
}

/* At each change of role or term after it has led. */
static void lose(struct group *group)
{
    if (!atomic_exchange(&group->lost, true)) {
        group->anew_at_ms = loop_now_ms() + group->options.election_ms;
        group->events.on_lost(group->events.arg);
        pthread_mutex_lock(&group->lock);
        group->leader_addr[0] = '\0';
        pthread_cond_broadcast(&group->stopped);
        pthread_mutex_unlock(&group->lock);
    }
    if (!is_electing_another(group)) {
        group_tell_anew(group);
    }
}

static void on_role(void *arg, enum raft_node_role role, uint64_t term,
                    const struct raft_node_leader *leader)
{
    struct group *group = arg;
    bool changed = role != group->role || leader->id != group->leader.id;
    group->role = role;
    group->term = term;
    group->leader = *leader;
    if (role == RAFT_NODE_LEADER || leader->id != 0) {
        group->elected_term = term;
    }
    if (changed) {
        log_event(LOG_INFO, "role", "role=%s term=%llu leader=%s", group_role_name(role),
                  (unsigned long long)term, leader->id != 0 ? leader->address : "none");
    }
    if (atomic_load(&group->stopping)) {
        return;
    }
    if (group->led && (role != RAFT_NODE_LEADER || term != group->lead_term)) {
        lose(group);
        return;
    }
    tell_standing(group);
    if (role == RAFT_NODE_LEADER && term != group->lead_term) {
        atomic_store(&group->has_resigned, false);
        group->led = true;
        group->lead_term = (uint32_t)term;
        group_format_refresh(group);
        loop_post(group->options.loop, &group->lead);
    }
}

static void on_saved(void *arg, uint64_t index)
{
    struct group *group = arg;
    if (group->node != NULL) {
        raft_node_saved(group->node, index);
    }
}

static void on_format(void *arg, uint32_t format)
{
    struct group *group = arg;
    group->events.on_format(group->events.arg, format);
}

/* ---- ticks --------------------------------------------------------------------------------- */

static void on_tick(struct loop_timer *timer)
{
    struct group *group = container_of(timer, struct group, tick);
    uint64_t now_ms = loop_now_ms();
    struct raft_node_stat stat;
    char why[GROUP_WHY_BYTES] = "";
    if (atomic_load(&group->failed)) {
        raft_node_give_up(group->node); /* whoever waits is to see the end */
        return;
    }
    if (group->load_until_ms != 0 && now_ms >= group->load_until_ms) {
        log_event(LOG_WARN, "load_waits", "hint=\"is its disk full?\" action=\"begins anew\"");
        group->load_until_ms = 0;
        lose(group); /* it leads and serves nothing: another one may do better */
    }
    /* Likewise: what is committed may wait for space to be applied. */
    if (atomic_load(&group->lost) || atomic_load(&group->stopping)) {
        raft_node_give_up(group->node);
    }
    if (atomic_load(&group->lost) && now_ms >= group->anew_at_ms) {
        group_tell_anew(group);
    }
    bool moved = group_peers_tick(group, now_ms);
    group_format_refresh(group);
    group_hello_tick(group, now_ms);
    if (group_see_left_out(group, now_ms) || moved) {
        tell_standing(group);
    }
    group_follow_tick(group);
    group_change_tick(group);
    group_resign_tick(group, now_ms);
    group_stall_tick(group, now_ms);
    group_behind_tick(group, now_ms);
    if (group->leader.id == 0) {
        raft_node_stat(group->node, &stat);
        group_why(group, &stat, now_ms, why);
    }
    pthread_mutex_lock(&group->lock);
    strcpy(group->why, why);
    pthread_mutex_unlock(&group->lock);
    loop_timer_arm(&group->tick, GROUP_TICK_MS);
}

/* ---- life ---------------------------------------------------------------------------------- */

static enum gfs_err open_log(struct group *group, char *ret_detail)
{
    struct raft_node_options options = {
        .dir = group->dir,
        .address = group->options.listen,
        .applied = replica_applied(group->replica),
        .election_ms = group->options.election_ms,
        .heartbeat_ms = group->options.election_ms / 5,
        .keep = group->options.log_entries,
    };
    struct raft_node_io io = {
        .arg = group,
        .send = group_send,
        .on_role = on_role,
        .apply = group_follow_apply,
        .on_failed = on_log_failed,
        .on_behind = group_on_behind,
    };
    return raft_node_new(group->loop, &options, &io, &group->node, ret_detail, GROUP_DETAIL_BYTES);
}

static enum gfs_err make_parts(struct group *group, char *ret_detail)
{
    struct replica_events events = {group_follow_applied, on_saved, on_broken, group, on_format};
    enum gfs_err err = loop_new("group", &group->loop);
    if (err == GFS_OK) {
        err = loop_new("names", &group->names);
    }
    if (err == GFS_OK) {
        err = loop_timer_init(&group->tick, group->loop, on_tick);
    }
    if (err == GFS_OK) {
        err = replica_new(group->options.kv, group->options.data_dir, group->dir,
                          2 * group->options.log_entries, group->loop, &events, &group->replica);
    }
    if (err == GFS_OK) {
        struct rpc_identity identity = {.role = GFS_ROLE_MASTER, .auth = group->options.auth};
        struct rpc_limits limits = {.silence_ms = 0};
        struct rpc_events client_events = {0};
        memcpy(identity.cluster_id, group->options.cluster_id, GFS_UUID_BYTES);
        memcpy(identity.peer_id, group->options.server_id, GFS_UUID_BYTES);
        err = rpc_client_new(group->loop, &identity, &limits, &client_events, &group->client);
    }
    return err == GFS_OK ? open_log(group, ret_detail) : err;
}

static void warn_of_list(const struct group *group, const struct members *given)
{
    if (group->options.peers[0] != '\0' && !members_same(given, &group->form.members)) {
        log_event(LOG_WARN, "peers_differ",
                  "hint=\"the group's members differ from --peers, which applies only to the first "
                  "start and can be omitted\"");
    }
}

/* Detects a copy of a member's directory, which would vote under the same id as the original. */
static bool is_elsewhere(const struct group *group, const struct raft_node_stat *stat,
                         char *ret_detail)
{
    for (size_t i = 0; i < stat->peer_count; i++) {
        const struct raft_node_member *member = &stat->peers[i].member;
        if (member->id == stat->self_id && strcmp(member->address, group->options.listen) != 0) {
            snprintf(ret_detail, GROUP_DETAIL_BYTES,
                     "this directory belongs to the group's master at %.80s: a master cannot "
                     "change its --listen or be copied; a new master needs another, empty --data",
                     member->address);
            return true;
        }
    }
    return false;
}

/* Opening the log creates it, so open it only if it will be used. */
static enum gfs_err open_group(struct group *group, char *ret_detail)
{
    const struct group_options *options = &group->options;
    struct raft_node_stat stat;
    struct members given;
    enum gfs_err wrong = group_read_list(options, &given, ret_detail);
    bool has_data = !uuid_is_zero(options->cluster_id);
    bool was_here = group_was_here(options->data_dir);
    if (wrong != GFS_OK && !was_here) {
        return wrong;
    }
    if (!has_data || was_here) {
        char detail[GROUP_DETAIL_BYTES] = "";
        enum gfs_err err = make_parts(group, detail);
        if (err != GFS_OK) {
            strcpy(ret_detail, detail);
            return err;
        }
        raft_node_stat(group->node, &stat);
        group->form.self_id = stat.self_id;
    }
    if (has_data && (!was_here || stat.group_id == 0)) {
        snprintf(ret_detail, GROUP_DETAIL_BYTES, GROUP_WAS_SINGLE);
        return GFS_ERR_BAD_FORMAT;
    }
    if (wrong != GFS_OK && stat.group_id == 0) {
        return wrong;
    }
    ret_detail[0] = '\0';
    if (is_elsewhere(group, &stat, ret_detail)) {
        return GFS_ERR_INVAL;
    }
    enum gfs_err err = group_peers_begin(group, &given, ret_detail);
    if (err == GFS_OK && stat.peer_count > 0) {
        warn_of_list(group, &given);
    }
    return err;
}

enum gfs_err group_new(const struct group_options *options, const struct group_events *events,
                       struct group **ret_group, char *ret_detail)
{
    struct group *group = calloc(1, sizeof(*group));
    ret_detail[0] = '\0';
    if (group == NULL) {
        return GFS_ERR_NO_MEMORY;
    }
    group->options = *options;
    group->events = *events;
    group->lead.fn = lead_task;
    group->fail.fn = fail_task;
    group->giver.kv = options->kv;
    group->giver.data_dir = options->data_dir;
    memcpy(group->cluster_id, options->cluster_id, GFS_UUID_BYTES);
    pthread_mutex_init(&group->lock, NULL);
    pthread_cond_init(&group->stopped, NULL);
    snprintf(group->dir, sizeof(group->dir), "%.4000s/raft", options->data_dir);
    enum gfs_err err = open_group(group, ret_detail);
    if (err == GFS_ERR_CORRUPT) {
        size_t used = strlen(ret_detail);
        snprintf(ret_detail + used, GROUP_DETAIL_BYTES - used,
                 "; it cannot vote: run gfsctl masters remove, start it with a new --data, run "
                 "masters add");
    }
    if (err != GFS_OK) {
        group_free(group);
        return err;
    }
    group->giver.loop = group->loop;
    group_follow_init(group);
    *ret_group = group;
    return GFS_OK;
}

enum gfs_err group_start(struct group *group)
{
    tell_standing(group); /* or it would pass for a single master until the log reports a role */
    loop_timer_arm(&group->tick, 0);
    enum gfs_err err = loop_start(group->names);
    if (err == GFS_OK) {
        err = loop_start(group->loop);
        group->started = err == GFS_OK;
    }
    return err;
}

struct loop *group_loop(struct group *group)
{
    return group->loop;
}

/* Posted to the raft loop at the end; whoever stops waits for it. */
struct ending {
    struct loop_task task;
    struct group *group;
    bool done;
};

static void end_task(struct loop_task *task)
{
    struct ending *ending = (struct ending *)task;
    struct group *group = ending->group;
    loop_timer_release(&group->tick);
    state_copy_free(group->behind.copy);
    group->behind = (struct group_behind){0};
    backup_giver_stop(&group->giver);
    group_confirm_end(group);
    replica_stop(group->replica); /* it may be reading entries of the log */
    raft_node_free(group->node);
    group->node = NULL;
    group_resign_end(group);
    group_change_end(group);
    pthread_mutex_lock(&group->lock);
    ending->done = true;
    pthread_cond_broadcast(&group->stopped);
    pthread_mutex_unlock(&group->lock);
}

void group_stop(struct group *group)
{
    if (group != NULL) {
        pthread_mutex_lock(&group->lock);
        atomic_store(&group->stopping, true);
        pthread_cond_broadcast(&group->stopped);
        pthread_mutex_unlock(&group->lock);
    }
}

void group_end(struct group *group)
{
    struct ending ending = {.task.fn = end_task, .group = group};
    if (group == NULL || !group->started) {
        return;
    }
    loop_post(group->loop, &ending.task);
    pthread_mutex_lock(&group->lock);
    while (!ending.done) {
        pthread_cond_wait(&group->stopped, &group->lock);
    }
    pthread_mutex_unlock(&group->lock);
    rpc_client_free(group->client);
    group->client = NULL;
}

bool group_drain(struct group *group)
{
    if (group == NULL || !group->started) {
        return false;
    }
    bool moved = loop_drain(group->names);
    return loop_drain(group->loop) || moved;
}

void group_free(struct group *group)
{
    if (group == NULL) {
        return;
    }
    rpc_client_free(group->client);
    loop_timer_release(&group->tick); /* these three: of one that was never started */
    replica_stop(group->replica);
    raft_node_free(group->node);
    group->node = NULL;
    loop_free(group->names); /* it posts to the other one */
    loop_free(group->loop);
    group_peers_release(group);
    replica_free(group->replica);
    group_follow_release(group);
    pthread_cond_destroy(&group->stopped);
    pthread_mutex_destroy(&group->lock);
    free(group);
}

/* ---- requests ------------------------------------------------------------------------------ */

static void request_take(struct group *group, struct rpc_request *take_request)
{
    switch (take_request->type) {
    case GFS_MSG_RAFT:
        group_receive(group, take_request);
        break;
    case GFS_MSG_INVITE:
        group_invited(group, take_request);
        break;
    case GFS_MSG_MASTERS_CHANGE:
        group_change(group, take_request);
        break;
    case GFS_MSG_STATE_POINT:
        group_point_answer(group, take_request);
        break;
    case GFS_MSG_BACKUP:
        if (group->node != NULL) {
            group->giver.applied_index = replica_ended(group->replica);
            backup_give(&group->giver, take_request);
        } else {
            rpc_reply_error(take_request, GFS_ERR_STOPPING, 0, NULL);
        }
        break;
    case GFS_MSG_MASTER_HELLO:
        group_hello_answer(group, take_request);
        break;
    default:
        if (group->left_out_by[0] != '\0') { /* it does not know who the masters are */
            group_redirect(group, take_request);
        } else {
            group_masters(group, take_request);
        }
        break;
    }
}

static void request_task(struct loop_task *task)
{
    struct rpc_request *request = container_of(task, struct rpc_request, task);
    request_take(request->arg, request);
}

static bool is_of_group(const struct rpc_request *request)
{
    uint32_t type = request->type;
    return (type == GFS_MSG_BACKUP && request->peer_role == GFS_ROLE_MASTER) ||
           type == GFS_MSG_RAFT || type == GFS_MSG_MASTER_HELLO || type == GFS_MSG_MASTERS ||
           type == GFS_MSG_STATE_POINT || type == GFS_MSG_INVITE || type == GFS_MSG_MASTERS_CHANGE;
}

bool group_takes(struct group *group, struct rpc_request *request)
{
    if (!is_of_group(request)) {
        return false;
    }
    if (loop_is_current(group->loop)) {
        request_take(group, request);
        return true;
    }
    request->arg = group;
    request->task.fn = request_task;
    loop_post(group->loop, &request->task);
    return true;
}
