/*
 * group_peers: who the other masters are, and where.
 *
 *   the first start: --peers, --join ---> the list <--- from then on: the members in the log
 *                                           |
 *                                           +--- names, looked up on a loop of their own
 *
 * So nobody has to be started anew when the group changes. A member that has not got the log yet
 * knows its leader, since that one speaks to it. A candidate that was added while we were down is
 * not on our list, and may need our vote: it is answered as a guest (Raft dissertation, 4.1).
 *
 * A master that does not answer may have moved, so its name is looked up again.
 */
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "common/masters/masters.h"
#include "common/process/process.h"
#include "group_int.h"

#define PEERS_AGAIN_MS 2000u /* between lookups of a peer that does not answer */
#define PEERS_SELF_MS  5000u /* between lookups of our own name */
#define PEERS_ADDRS    16u   /* of one name */

/* ---- names --------------------------------------------------------------------------------- */
struct look_up {
    struct loop_task task; /* to the loop of names, then to the raft loop */
    struct group *group;
    group_named *done;
    void *arg;
    char name[ADDR_TEXT_MAX_BYTES];
    char addr[ADDR_TEXT_MAX_BYTES];
};

static void look_up_told(struct loop_task *task)
{
    struct look_up *ask = (struct look_up *)task;
    ask->done(ask->arg, ask->addr);
    free(ask);
}

/* ask->addr stays if the lookup fails, or if it is still one of the name's addresses. */
static void resolve(struct look_up *ask)
{
    char addrs[PEERS_ADDRS][ADDR_TEXT_MAX_BYTES];
    size_t count;
    if (addr_resolve_all(ask->name, GFS_PORT_MASTER_DEFAULT, addrs, PEERS_ADDRS, &count) !=
        GFS_OK) {
        return;
    }
    for (size_t i = 0; i < count; i++) {
        if (strcmp(addrs[i], ask->addr) == 0) {
            return;
        }
    }
    strcpy(ask->addr, addrs[0]);
}

static void look_up_task(struct loop_task *task)
{
    struct look_up *ask = (struct look_up *)task;
    if (!atomic_load(&ask->group->stopping)) { /* a slow resolver would delay the stop */
        resolve(ask);
    }
    ask->task.fn = look_up_told;
    loop_post(ask->group->loop, &ask->task);
}

enum gfs_err group_look_up(struct group *group, const char *name, const char *last_addr,
                           group_named *done, void *arg)
{
    struct look_up *ask = calloc(1, sizeof(*ask));
    if (ask == NULL) {
        return GFS_ERR_NO_MEMORY;
    }
    ask->task.fn = look_up_task;
    ask->group = group;
    ask->done = done;
    ask->arg = arg;
    snprintf(ask->name, sizeof(ask->name), "%s", name);
    strcpy(ask->addr, last_addr);
    loop_post(group->names, &ask->task);
    return GFS_OK;
}

/* ---- one of them --------------------------------------------------------------------------- */
static struct group_peer *peer_new(struct group *group, const char *name)
{
    struct group_peer *peer = calloc(1, sizeof(*peer));
    if (peer != NULL) {
        peer->group = group;
        peer->refs = 1;
        snprintf(peer->name, sizeof(peer->name), "%s", name);
    }
    return peer;
}

void group_peer_hold(struct group_peer *peer)
{
    peer->refs++;
}

void group_peer_release(struct group_peer *peer)
{
    if (peer != NULL && --peer->refs == 0) {
        free(peer);
    }
}

struct group_peer *group_peer_at(struct group *group, const char *name)
{
    const struct members *members = &group->form.members;
    uint32_t at = members_find(members, name);
    return at == members->count || at == members->self || group->peers[at]->addr[0] == '\0'
               ? NULL
               : group->peers[at];
}

static bool is_self(const struct group *group, const struct group_peer *peer)
{
    return strcmp(peer->name, group->options.listen) == 0;
}

static void peer_move(struct group *group, struct group_peer *peer, const char *addr)
{
    bool had_addr = peer->addr[0] != '\0';
    bool must_listen = had_addr && is_self(group, peer);
    if (must_listen && !addr_is_local(addr)) {
        return;
    }
    if (had_addr) {
        log_event(LOG_INFO, "master_moved", "name=%s addr=%s before=%s%s", peer->name, addr,
                  peer->addr, must_listen ? " action=\"restarts itself to listen there\"" : "");
    }
    strcpy(peer->addr, addr);
    group->peers_moved = true;
    if (must_listen) {
        group_tell_anew(group);
    }
}

static void peer_named(void *arg, const char *addr)
{
    struct group_peer *peer = arg;
    peer->asked = false;
    peer->asked_ms = loop_now_ms();
    if (peer->group->node != NULL && strcmp(addr, peer->addr) != 0) {
        peer_move(peer->group, peer, addr);
    }
    group_peer_release(peer);
}

/* Unless its address is known to be right, or was asked for lately. */
static void peer_look_up(struct group *group, struct group_peer *peer, uint64_t now_ms)
{
    bool has_addr = peer->addr[0] != '\0';
    if (peer->asked || (has_addr && (peer->answers || !masters_has_names(peer->name)))) {
        return;
    }
    uint64_t pause_ms = has_addr && is_self(group, peer) ? PEERS_SELF_MS : PEERS_AGAIN_MS;
    if (peer->asked_ms != 0 && now_ms < peer->asked_ms + pause_ms) {
        return;
    }
    peer->asked_ms = now_ms;
    if (group_look_up(group, peer->name, peer->addr, peer_named, peer) == GFS_OK) {
        peer->asked = true;
        group_peer_hold(peer);
    }
}

/* NULL: no memory. */
static struct group_peer *guest_at(struct group *group, const char *name)
{
    for (uint32_t i = 0; i < MEMBERS_MAX; i++) {
        if (group->guests[i] != NULL && strcmp(group->guests[i]->name, name) == 0) {
            return group->guests[i];
        }
    }
    struct group_peer **place = &group->guests[group->guest_next++ % MEMBERS_MAX];
    group_peer_release(*place);
    *place = peer_new(group, name);
    return *place;
}

struct group_peer *group_peer_reach(struct group *group, const char *name)
{
    if (members_find(&group->form.members, name) < group->form.members.count) {
        return group_peer_at(group, name);
    }
    struct group_peer *guest = guest_at(group, name);
    if (guest == NULL) {
        return NULL;
    }
    peer_look_up(group, guest, loop_now_ms());
    return guest->addr[0] != '\0' ? guest : NULL;
}

/* ---- the list ------------------------------------------------------------------------------ */
/* Peers on both lists keep their state. False: out of memory, and nothing has changed. */
static bool peers_set(struct group *group, const struct members *next)
{
    const struct members *members = &group->form.members;
    struct group_peer *peers[MEMBERS_MAX] = {0};
    struct form_said said[MEMBERS_MAX] = {{0}};
    bool done = true;
    for (uint32_t i = 0; done && i < next->count; i++) {
        uint32_t at = members_find(members, next->addr[i]);
        if (at < members->count) {
            peers[i] = group->peers[at];
            said[i] = group->form.said[at];
            group_peer_hold(peers[i]);
        } else {
            peers[i] = peer_new(group, next->addr[i]);
            done = peers[i] != NULL;
        }
    }
    for (uint32_t i = 0; i < MEMBERS_MAX; i++) {
        group_peer_release(done ? group->peers[i] : peers[i]);
    }
    if (done) {
        memcpy(group->peers, peers, sizeof(peers));
        memcpy(group->form.said, said, sizeof(said));
        group->form.members = *next;
    }
    return done;
}

/* The members of the log; those that were on the list keep their order. */
static void peers_of_log(const struct group *group, const struct raft_node_stat *stat,
                         struct members *ret_members)
{
    const struct members *before = &group->form.members;
    struct members now = {0}, next = {0};
    for (size_t i = 0; i < stat->peer_count; i++) {
        const struct raft_node_member *member = &stat->peers[i].member;
        members_put(&now, member->id == stat->self_id ? group->options.listen : member->address);
    }
    if (stat->peer_count == 0) {
        now = *before;
    }
    if (stat->leader.id != 0 && members_find(&now, stat->leader.address) == now.count) {
        now.count -= now.count == MEMBERS_MAX;
        members_put(&now, stat->leader.address);
    }
    for (uint32_t i = 0; i < before->count; i++) {
        if (members_find(&now, before->addr[i]) < now.count) {
            members_put(&next, before->addr[i]);
        }
    }
    for (uint32_t i = 0; i < now.count; i++) {
        members_put(&next, now.addr[i]);
    }
    next.self = members_find(&next, group->options.listen);
    *ret_members = next;
}

/* False: the list already has the members of the log. */
static bool peers_next(const struct group *group, struct members *ret_next)
{
    struct raft_node_stat stat;
    raft_node_stat(group->node, &stat);
    if (stat.group_id == 0) {
        return false;
    }
    peers_of_log(group, &stat, ret_next);
    return !members_same(ret_next, &group->form.members);
}

bool group_peers_lag(const struct group *group)
{
    struct members next;
    return peers_next(group, &next);
}

bool group_peers_tick(struct group *group, uint64_t now_ms)
{
    struct members next;
    if (peers_next(group, &next) && peers_set(group, &next)) {
        group->peers_moved = true;
    }
    for (uint32_t i = 0; i < group->form.members.count; i++) {
        peer_look_up(group, group->peers[i], now_ms);
    }
    bool moved = group->peers_moved;
    group->peers_moved = false;
    return moved;
}

enum gfs_err group_peers_begin(struct group *group, const struct members *members,
                               char ret_detail[GROUP_DETAIL_BYTES])
{
    struct raft_node_stat stat;
    struct members first = *members;
    raft_node_stat(group->node, &stat);
    if (stat.peer_count > 0) {
        peers_of_log(group, &stat, &first);
    }
    if (!peers_set(group, &first)) {
        return GFS_ERR_NO_MEMORY;
    }
    for (uint32_t i = 0; i < first.count; i++) {
        struct group_peer *peer = group->peers[i];
        if (addr_resolve(peer->name, GFS_PORT_MASTER_DEFAULT, peer->addr) != GFS_OK) {
            log_event(LOG_WARN, "master_unknown",
                      "addr=%s hint=\"its host name cannot be resolved\"", peer->name);
            peer->addr[0] = '\0';
            peer->asked_ms = loop_now_ms();
        }
        for (uint32_t j = 0; stat.group_id == 0 && j < i; j++) {
            if (peer->addr[0] != '\0' && strcmp(peer->addr, group->peers[j]->addr) == 0) {
                snprintf(ret_detail, GROUP_DETAIL_BYTES, GROUP_SAME_MASTER, group->peers[j]->name,
                         peer->name);
                return GFS_ERR_INVAL;
            }
        }
    }
    return GFS_OK;
}

void group_peers_release(struct group *group)
{
    for (uint32_t i = 0; i < MEMBERS_MAX; i++) {
        group_peer_release(group->peers[i]);
        group_peer_release(group->guests[i]);
    }
}
