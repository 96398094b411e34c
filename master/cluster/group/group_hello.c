/* group_hello: the hellos that masters exchange, and how a new master acts on them. */
#include <stdio.h>
#include <string.h>

#include "common/process/process.h"
#include "group_int.h"

#define SILENCE_MS (UINT64_C(3) * GROUP_HELLO_MS)

static void get_cluster(struct group *group, uint8_t ret_id[GFS_UUID_BYTES])
{
    pthread_mutex_lock(&group->lock);
    memcpy(ret_id, group->cluster_id, GFS_UUID_BYTES);
    pthread_mutex_unlock(&group->lock);
}

void group_hello_fill(struct group *group, struct group_hello_text *text, Gfs__MasterHello *hello)
{
    struct members *members = &group->form.members;
    gfs__master_hello__init(hello);
    for (uint32_t i = 0; i < members->count; i++) {
        text->peers[i] = members->addr[i];
    }
    hello->n_peers = members->count;
    hello->peers = text->peers;
    hello->addr = (char *)group->options.listen;
    get_cluster(group, text->cluster_id);
    if (!uuid_is_zero(text->cluster_id)) {
        hello->cluster_id = (ProtobufCBinaryData){GFS_UUID_BYTES, text->cluster_id};
    }
    raft_node_stat(group->node, &text->stat);
    hello->id = text->stat.self_id;
    hello->group = text->stat.group_id;
    hello->role = text->stat.role;
    hello->term = text->stat.term;
    hello->last_index = text->stat.last_index;
    hello->applied_index = text->stat.applied_index;
    hello->log_error = raft_node_lacks(group->node);
    const struct credential_state credential = credential_state(group->options.auth, false);
    hello->credential_until_s = credential.until_s;
    hello->credential_renews = credential.renews;
    hello->newest_format = RECORD_FORMAT;
    hello->version = (char *)version_number();
    hello->many_links = true;
    hello->replays = true;
    hello->format = replica_format(group->replica);
    hello->reported_servers = group->led ? 0 : atomic_load(group->options.reported_servers);
    hello->damaged = atomic_load(&group->damaged);
    hello->leads = group->led && group_leads(group); /* after the index was read */
    for (size_t i = 0; hello->group != 0 && i < text->stat.peer_count; i++) {
        gfs__group_member__init(&text->members[i]);
        text->members[i].id = text->stat.peers[i].member.id;
        text->members[i].addr = text->stat.peers[i].member.address;
        text->member_list[i] = &text->members[i];
        hello->n_members = i + 1;
    }
    hello->members = text->member_list;
}

/* ---- what another one said ----------------------------------------------------------------- */

static void cluster_task(struct loop_task *task)
{
    struct group *group = container_of(task, struct group, cluster);
    uint8_t cluster_id[GFS_UUID_BYTES];
    get_cluster(group, cluster_id);
    group->events.on_cluster(group->events.arg, cluster_id);
}

static void learn_cluster(struct group *group, const ProtobufCBinaryData *told)
{
    uint8_t known[GFS_UUID_BYTES];
    get_cluster(group, known);
    if (uuid_is_zero(known) && told->len == GFS_UUID_BYTES && !uuid_is_zero(told->data)) {
        group_set_cluster(group, told->data);
        group->cluster.fn = cluster_task;
        loop_post(group->options.loop, &group->cluster);
    }
}

static void note_said(struct group *group, uint32_t at, const Gfs__MasterHello *hello)
{
    struct form_said *said = &group->form.said[at];
    memset(said, 0, sizeof(*said));
    said->at_ms = loop_now_ms();
    group_format_heard(group, hello);
    said->id = hello->id;
    said->group = hello->group;
    said->leads = hello->leads;
    said->applied_index = hello->applied_index;
    said->reported_servers = hello->reported_servers;
    said->same_list = members_equal(&group->form.members, hello->peers, hello->n_peers);
    for (size_t i = 0; i < hello->n_members && said->member_count < MEMBERS_MAX; i++) {
        if (strlen(hello->members[i]->addr) < ADDR_TEXT_MAX_BYTES) {
            said->member_id[said->member_count] = hello->members[i]->id;
            strcpy(said->member_addr[said->member_count++], hello->members[i]->addr);
        }
    }
    struct raft_node_stat stat;
    raft_node_stat(group->node, &stat);
    if (hello->group != 0 && hello->group == stat.group_id) {
        learn_cluster(group, &hello->cluster_id);
    }
}

static void note_greeting(struct group *group, uint32_t at, const struct auth_subject *subject)
{
    if (subject == NULL) {
        return;
    }
    pthread_mutex_lock(&group->lock);
    snprintf(group->greetings[at].name, sizeof(group->greetings[at].name), "%s", subject->name);
    group->greetings[at].at_ms = loop_now_ms();
    pthread_mutex_unlock(&group->lock);
}

void group_visit_peers(void *arg, void (*visit)(void *arg, const char *name), void *visit_arg)
{
    struct group *group = arg;
    pthread_mutex_lock(&group->lock);
    for (uint32_t i = 0; i < MEMBERS_MAX; i++) {
        const struct group_greeting *greeting = &group->greetings[i];
        if (greeting->at_ms != 0 && loop_now_ms() - greeting->at_ms < SILENCE_MS) {
            visit(visit_arg, greeting->name);
        }
    }
    pthread_mutex_unlock(&group->lock);
}

static void note_presence(struct group *group, uint64_t now_ms)
{
    const struct members *members = &group->form.members;
    struct group_presence presence[MEMBERS_MAX] = {0};
    for (uint32_t i = 0; i < members->count; i++) {
        const struct group_peer *peer = group->peers[i];
        uint64_t said_ms = group->form.said[i].at_ms;
        COPY_TEXT(presence[i].addr,
                  peer != NULL && peer->addr[0] != '\0' ? peer->addr : members->addr[i]);
        presence[i].is_up = i == members->self || (said_ms != 0 && now_ms < said_ms + SILENCE_MS);
    }
    pthread_mutex_lock(&group->lock);
    memcpy(group->presence, presence, sizeof(presence));
    pthread_mutex_unlock(&group->lock);
}

void group_visit_members(void *arg, void (*visit)(void *arg, const char *addr, bool is_up),
                         void *visit_arg)
{
    struct group *group = arg;
    struct group_presence presence[MEMBERS_MAX];
    pthread_mutex_lock(&group->lock);
    memcpy(presence, group->presence, sizeof(presence));
    pthread_mutex_unlock(&group->lock);
    for (uint32_t i = 0; i < MEMBERS_MAX && presence[i].addr[0] != '\0'; i++) {
        visit(visit_arg, presence[i].addr, presence[i].is_up);
    }
}

void group_hello_answer(struct group *group, struct rpc_request *take_request)
{
    const Gfs__MasterHello *hello = (const Gfs__MasterHello *)take_request->msg;
    uint32_t at = members_find(&group->form.members, hello->addr);
    if (group->node == NULL) {
        rpc_reply_error(take_request, GFS_ERR_STARTING, GROUP_TICK_MS, NULL);
        return;
    }
    if (at < group->form.members.count && at != group->form.members.self) {
        note_said(group, at, hello);
        note_greeting(group, at, rpc_conn_subject(take_request->conn));
    }
    struct group_hello_text text;
    Gfs__MasterHello reply;
    group_hello_fill(group, &text, &reply);
    rpc_reply(take_request, &reply.base, NULL);
}

static void hello_done(void *arg, const struct rpc_answer *answer)
{
    struct group_peer *peer = arg;
    uint32_t at = members_find(&peer->group->form.members, peer->name);
    peer->hello_out = false;
    if (answer->err == GFS_ERR_CREDENTIAL) {
        credential_log_refusal(peer->name, answer->detail);
    }
    peer->answers = answer->err == GFS_OK &&
                    strcmp(((const Gfs__MasterHello *)answer->msg)->addr, peer->name) == 0;
    if (at < peer->group->form.members.count && peer->group->node != NULL) {
        struct form_said *said = &peer->group->form.said[at];
        if (answer->err == GFS_OK) {
            note_said(peer->group, at, (const Gfs__MasterHello *)answer->msg);
        } else if (answer->err != GFS_ERR_CONN && answer->err != GFS_ERR_TIMEOUT) {
            snprintf(said->problem, sizeof(said->problem), "%.90s",
                     answer->detail[0] != '\0' ? answer->detail : gfs_err_text(answer->err));
        }
    }
    group_peer_release(peer);
}

static void hello_send(struct group *group)
{
    struct group_hello_text text;
    Gfs__MasterHello hello;
    group_hello_fill(group, &text, &hello);
    for (uint32_t i = 0; i < group->form.members.count; i++) {
        struct group_peer *peer = group->peers[i];
        if (i == group->form.members.self || peer->hello_out || peer->addr[0] == '\0') {
            continue;
        }
        group_peer_hold(peer);
        peer->hello_out = true;
        group_call(group, peer->addr, GFS_MSG_MASTER_HELLO, &hello.base, GROUP_HELLO_MS, hello_done,
                   peer);
    }
}

/* ---- the founding -------------------------------------------------------------------------- */

static void form_done(void *arg, enum gfs_err err)
{
    struct group *group = arg;
    group->forming = false;
    if (err != GFS_OK) {
        log_event(LOG_ERROR, "group_not_formed", "err=%s", gfs_err_name(err));
    }
}

static void found(struct group *group)
{
    const struct form *form = &group->form;
    struct raft_node_member list[RAFT_NODE_MEMBERS_MAX] = {{0}};
    for (uint32_t i = 0; i < form->members.count; i++) {
        list[i].id = i == form->members.self ? form->self_id : form->said[i].id;
        snprintf(list[i].address, sizeof(list[i].address), "%s", form->members.addr[i]);
        list[i].voter = true;
    }
    uint64_t id = group_id_new();
    log_event(LOG_INFO, "group_founded", "group=%016llx masters=%u", (unsigned long long)id,
              form->members.count);
    group->forming = true;
    raft_node_form(group->node, id, list, form->members.count, form_done, group);
}

static void take_part(struct group *group, const struct form_said *said)
{
    struct raft_node_member list[RAFT_NODE_MEMBERS_MAX] = {{0}};
    for (uint32_t i = 0; i < said->member_count; i++) {
        list[i].id = said->member_id[i];
        snprintf(list[i].address, sizeof(list[i].address), "%s", said->member_addr[i]);
        list[i].voter = true;
    }
    log_event(LOG_INFO, "group_joined", "group=%016llx masters=%u", (unsigned long long)said->group,
              said->member_count);
    group->forming = true;
    raft_node_form(group->node, said->group, list, said->member_count, form_done, group);
}

static void form_tick(struct group *group, uint64_t now_ms)
{
    struct form_plan plan;
    form_decide(&group->form, now_ms, &plan);
    switch (plan.verdict) {
    case FORM_FOUND:
        found(group);
        break;
    case FORM_JOIN:
        take_part(group, &group->form.said[plan.by]);
        break;
    case FORM_WAIT:
    case FORM_REFUSE:
        if (strcmp(group->told, plan.words) != 0) {
            log_event(plan.verdict == FORM_WAIT ? LOG_INFO : LOG_ERROR,
                      plan.verdict == FORM_WAIT ? "group_waits" : "group_refused", "for=\"%s\"",
                      plan.words);
            snprintf(group->told, sizeof(group->told), "%s", plan.words);
        }
        break;
    }
}

/* Being left out counts only if it lasts: a membership change may be under way. */
bool group_see_left_out(struct group *group, uint64_t now_ms)
{
    const struct members *members = &group->form.members;
    struct raft_node_stat stat;
    char by[ADDR_TEXT_MAX_BYTES];
    strcpy(by, group->left_out_by);
    raft_node_stat(group->node, &stat);
    uint32_t at =
        stat.group_id == 0 ? members->count : form_left_out_by(&group->form, stat.group_id, now_ms);
    if (group->leader.id != 0) {
        group->left_out_ms = 0;
        by[0] = '\0';
    } else if (at == members->count) { /* no leader now: keep the last verdict */
        group->left_out_ms = 0;
    } else if (group->left_out_ms == 0) {
        group->left_out_ms = now_ms;
    } else if (now_ms - group->left_out_ms >= GROUP_LEFT_OUT_MS) {
        strcpy(by, members->addr[at]);
    }
    if (strcmp(by, group->left_out_by) == 0) {
        return false;
    }
    if (by[0] != '\0') {
        log_event(LOG_ERROR, "group_refused",
                  "for=\"this master was removed from the group that %s leads: stop it, or run "
                  "gfsctl masters add\"",
                  by);
    }
    strcpy(group->left_out_by, by);
    return true;
}

void group_hello_tick(struct group *group, uint64_t now_ms)
{
    note_presence(group, now_ms);
    struct raft_node_stat stat;
    uint8_t cluster_id[GFS_UUID_BYTES];
    raft_node_stat(group->node, &stat);
    get_cluster(group, cluster_id);
    /* A master that knows its group and cluster still says hello now and then, for those that do
     * not. */
    bool eager = stat.group_id == 0 || uuid_is_zero(cluster_id);
    if (eager || now_ms - group->hello_at_ms >= GROUP_HELLO_MS) {
        group->hello_at_ms = now_ms;
        hello_send(group);
    }
    if (stat.group_id == 0 && !group->forming) {
        form_tick(group, now_ms);
    }
}
