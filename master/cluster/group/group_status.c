/* group_status: what `gfsctl masters` shows, and why nobody leads. */
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "group_int.h"

#define STATUS_ASK_MS 700u

const char *group_role_name(enum raft_node_role role)
{
    switch (role) {
    case RAFT_NODE_NEW:
        return "new";
    case RAFT_NODE_LEARNER:
        return "learner";
    case RAFT_NODE_FOLLOWER:
        return "follower";
    case RAFT_NODE_CANDIDATE:
        return "candidate";
    case RAFT_NODE_LEADER:
        return "leader";
    }
    return "";
}

/* One MASTERS on its way: the others are asked, all at once. The raft loop. */
struct status {
    struct group *group;
    struct rpc_request *request;
    uint32_t awaited;
    uint32_t count;
    uint32_t format; /* the highest of any master's database */
    bool has_leader;
    struct {
        Gfs__MasterInfo info;
        uint64_t last_index; /* of its log */
        char state[96];
        char version[VERSION_NUMBER_BYTES];
        char addr[ADDR_TEXT_MAX_BYTES]; /* the list may change meanwhile */
    } of[MEMBERS_MAX];
};

struct status_call {
    struct status *status;
    uint32_t at;
};

static const char *status_state(const Gfs__MasterHello *hello)
{
    if (hello->log_error == GFS_ERR_NO_SPACE) {
        return "its disk is full: free space on it";
    }
    if (hello->log_error != GFS_OK) {
        return "it cannot write its log: see event=raft_waits in its output";
    }
    return hello->damaged ? "its database is damaged: it copies the leader's" : "up";
}

static void status_put(struct status *status, uint32_t at, const Gfs__MasterHello *hello)
{
    Gfs__MasterInfo *info = &status->of[at].info;
    status->of[at].last_index = hello->last_index;
    status->has_leader |= hello->role == RAFT_NODE_LEADER;
    status->format = hello->format > status->format ? hello->format : status->format;
    info->newest_format = hello->newest_format != 0 ? hello->newest_format : RECORD_FORMAT_BASE;
    snprintf(status->of[at].version, sizeof(status->of[at].version), "%s", hello->version);
    info->version = status->of[at].version;
    info->id = hello->id;
    info->role = (char *)group_role_name((enum raft_node_role)hello->role);
    info->term = hello->term;
    info->credential_until_s = hello->credential_until_s;
    info->credential_renews = hello->credential_renews;
    info->index = hello->applied_index;
    info->state = (char *)status_state(hello);
}

static void status_end(struct status *status)
{
    Gfs__MasterInfo *list[MEMBERS_MAX];
    Gfs__MastersReply reply = GFS__MASTERS_REPLY__INIT;
    uint64_t most = 0;
    for (uint32_t i = 0; i < status->count; i++) {
        list[i] = &status->of[i].info;
        /* A restarted master applies its log only under a leader, and would look nearly empty. */
        if (!status->has_leader) {
            list[i]->index = status->of[i].last_index;
        }
        most = list[i]->index > most ? list[i]->index : most;
    }
    for (uint32_t i = 0; i < status->count; i++) {
        if (list[i]->newest_format != 0 && list[i]->newest_format < status->format) {
            list[i]->state = (char *)"its release cannot read the metadata: upgrade it";
        }
        if (most > 0 && strcmp(list[i]->role, group_role_name(RAFT_NODE_NEW)) == 0) {
            list[i]->state = (char *)"it has no metadata: it is new, or its disk is not mounted";
        }
        /* Nothing is known to be applied on a master that did not answer. */
        bool has_answered = list[i]->newest_format != 0;
        list[i]->lag = has_answered || most > 0 ? most - list[i]->index : 1;
    }
    reply.n_masters = status->count;
    reply.masters = list;
    reply.format = status->format;
    rpc_reply(status->request, &reply.base, NULL);
    free(status);
}

static void status_told(void *arg, const struct rpc_answer *answer)
{
    struct status_call *call = arg;
    struct status *status = call->status;
    Gfs__MasterInfo *info = &status->of[call->at].info;
    if (answer->err == GFS_OK) {
        status_put(status, call->at, (const Gfs__MasterHello *)answer->msg);
        info->age_ms = 0;
    } else if (answer->err == GFS_ERR_OTHER_CLUSTER) { /* the detail, with two ids, does not fit */
        info->state = (char *)"it belongs to another cluster: is every master's disk mounted?";
    } else if (auth_refusal_clock(answer->detail, status->of[call->at].state,
                                  sizeof(status->of[call->at].state)) != 0) {
        /* the state names its clock */
    } else if (answer->err == GFS_ERR_TIMEOUT || answer->err == GFS_ERR_CONN) {
        const char *cause = strrchr(answer->detail, ':'); /* of a connection that failed */
        snprintf(status->of[call->at].state, sizeof(status->of[call->at].state), "down%.80s",
                 cause != NULL && cause[1] == ' ' ? cause : "");
    } else {
        snprintf(status->of[call->at].state, sizeof(status->of[call->at].state), "%.90s",
                 answer->detail[0] != '\0' ? answer->detail : gfs_err_text(answer->err));
    }
    free(call);
    if (--status->awaited == 0) {
        status_end(status);
    }
}

static void status_ask(struct status *status, uint32_t at, const Gfs__MasterHello *hello)
{
    struct group *group = status->group;
    struct group_peer *peer = group->peers[at];
    struct status_call *call = peer->addr[0] != '\0' ? malloc(sizeof(*call)) : NULL;
    if (call == NULL) {
        snprintf(status->of[at].state, sizeof(status->of[at].state),
                 "its host name cannot be resolved");
        return;
    }
    *call = (struct status_call){status, at};
    status->awaited++;
    group_call(group, peer->addr, GFS_MSG_MASTER_HELLO, &hello->base, STATUS_ASK_MS, status_told,
               call);
}

/* Fills in what the log knows of a master, even a silent one. Age: since it was last heard; 0:
 * never. */
static void status_of_log(Gfs__MasterInfo *info, const struct raft_node_stat *stat)
{
    for (size_t i = 0; i < stat->peer_count; i++) {
        const struct raft_node_member *member = &stat->peers[i].member;
        uint64_t heard_ms = stat->peers[i].heard_ms;
        if (strcmp(member->address, info->addr) == 0) {
            info->id = member->id;
            info->role =
                (char *)group_role_name(member->voter ? RAFT_NODE_FOLLOWER : RAFT_NODE_LEARNER);
            info->age_ms = heard_ms == UINT64_MAX  ? 0
                           : heard_ms > UINT32_MAX ? UINT32_MAX
                                                   : (uint32_t)heard_ms;
        }
    }
}

void group_masters(struct group *group, struct rpc_request *take_request)
{
    const struct members *members = &group->form.members;
    struct group_hello_text text;
    Gfs__MasterHello hello;
    struct status *status =
        group->node != NULL && !group_peers_lag(group) ? calloc(1, sizeof(*status)) : NULL;
    if (status == NULL) {
        rpc_reply_error(take_request, GFS_ERR_BUSY, GROUP_TICK_MS, NULL);
        return;
    }
    group_hello_fill(group, &text, &hello);
    status->group = group;
    status->request = take_request;
    status->count = members->count;
    status->awaited = 1;
    for (uint32_t i = 0; i < members->count; i++) {
        Gfs__MasterInfo *info = &status->of[i].info;
        gfs__master_info__init(info);
        strcpy(status->of[i].addr, members->addr[i]);
        info->addr = status->of[i].addr;
        info->state = status->of[i].state;
        if (i == members->self) {
            status_put(status, i, &hello);
        } else {
            status_of_log(info, &text.stat);
            status_ask(status, i, &hello);
        }
    }
    if (--status->awaited == 0) {
        status_end(status);
    }
}

void group_why(struct group *group, const struct raft_node_stat *stat, uint64_t now_ms,
               char ret_text[GROUP_WHY_BYTES])
{
    const struct members *members = &group->form.members;
    uint64_t quiet_ms = 4 * (uint64_t)group->options.election_ms;
    size_t used = 0;
    uint32_t up = members->self < members->count;
    char missing[GROUP_WHY_BYTES / 2] = "";
    if (stat->group_id == 0) {
        snprintf(ret_text, GROUP_WHY_BYTES,
                 "this master is not in a group yet; waiting for: %.250s", group->told);
        return;
    }
    if (group->left_out_by[0] != '\0') {
        snprintf(ret_text, GROUP_WHY_BYTES,
                 "this master was removed from the group that %s leads: stop it, or add it again",
                 group->left_out_by);
        return;
    }
    for (uint32_t i = 0; i < members->count; i++) {
        const struct form_said *said = &group->form.said[i];
        if (i == members->self) {
            continue;
        }
        bool answers = said->at_ms != 0 && now_ms - said->at_ms < GROUP_HELLO_MS + quiet_ms;
        if (answers && said->group != 0) {
            up++;
            continue;
        }
        used += (size_t)snprintf(missing + used, sizeof(missing) - used, "%s%s%s",
                                 used > 0 ? ", " : "", members->addr[i], answers ? " (empty)" : "");
        used = used < sizeof(missing) ? used : sizeof(missing) - 1;
    }
    if (used > 0 && up * 2 <= members->count) {
        snprintf(ret_text, GROUP_WHY_BYTES, "no majority of masters: %u of %u are up, missing: %s",
                 up, members->count, missing);
    } else {
        snprintf(ret_text, GROUP_WHY_BYTES, "the masters are electing a leader%s%s",
                 used > 0 ? ", without " : "", missing);
    }
}
