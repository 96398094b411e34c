/*
 * group_confirm: asks the other masters whether this one still leads, for clusters that do not
 * trust clocks for that (option leader_lease).
 *
 * A read made before the round began is valid if a majority is still in the leader's term
 * afterwards: a member that voted for another leader is in a later term, and any two majorities
 * share a member. One round runs at a time; requests that arrive meanwhile wait for the next.
 */
#include <stdlib.h>

#include "group_int.h"

struct group_confirm {
    struct loop_task task; /* to the raft loop, then to the metadata loop */
    struct group *group;
    void (*done)(void *arg, bool leads);
    void *arg;
    bool leads;
    struct group_confirm *next;
};

static void told(struct loop_task *task)
{
    struct group_confirm *confirm = (struct group_confirm *)task;
    confirm->done(confirm->arg, confirm->leads);
    free(confirm);
}

static void tell_all(struct group *group, struct group_confirm *list, bool leads)
{
    while (list != NULL) {
        struct group_confirm *confirm = list;
        list = confirm->next;
        confirm->leads = leads;
        confirm->task.fn = told;
        loop_post(group->options.loop, &confirm->task);
    }
}

static void begin_round(struct group *group);

static void end_round(struct group *group, bool leads)
{
    struct group_confirm *asked = group->confirms.asked;
    group->confirms.asked = NULL;
    group->confirms.round++;
    tell_all(group, asked, leads);
    begin_round(group);
}

/* Counts this one, and those whose ids have said yes. */
static bool is_majority(struct group *group)
{
    struct raft_node_stat stat;
    uint32_t voters = 0, yes = 0;
    raft_node_stat(group->node, &stat);
    for (size_t i = 0; i < stat.peer_count; i++) {
        const struct raft_node_member *member = &stat.peers[i].member;
        bool said = member->id == stat.self_id;
        for (uint32_t k = 0; k < group->confirms.yes_count; k++) {
            said = said || group->confirms.yes[k] == member->id;
        }
        voters += member->voter;
        yes += member->voter && said;
    }
    return 2 * yes > voters;
}

struct confirm_call {
    struct group *group;
    uint32_t round;
};

static void confirm_done(void *arg, const struct rpc_answer *answer)
{
    struct confirm_call *call = arg;
    struct group *group = call->group;
    const Gfs__MasterHello *hello = (const Gfs__MasterHello *)answer->msg;
    bool is_late = call->round != group->confirms.round || group->confirms.asked == NULL;
    free(call);
    if (is_late || group->node == NULL) {
        return;
    }
    group->confirms.awaited--;
    if (answer->err == GFS_OK && hello->term == group->term) {
        group->confirms.yes[group->confirms.yes_count++] = hello->id;
    }
    if (group->led && !atomic_load(&group->lost) && is_majority(group)) {
        end_round(group, true);
    } else if (group->confirms.awaited == 0) {
        end_round(group, false);
    }
}

static void ask(struct group *group, const char *addr, const Gfs__MasterHello *hello)
{
    struct confirm_call *call = malloc(sizeof(*call));
    if (call == NULL) {
        return;
    }
    *call = (struct confirm_call){group, group->confirms.round};
    group->confirms.awaited++;
    group_call(group, addr, GFS_MSG_MASTER_HELLO, &hello->base, GROUP_HELLO_MS, confirm_done, call);
}

static void begin_round(struct group *group)
{
    struct group_hello_text text;
    Gfs__MasterHello hello;
    if (group->confirms.asked != NULL || group->confirms.waiting == NULL) {
        return;
    }
    group->confirms.asked = group->confirms.waiting;
    group->confirms.waiting = NULL;
    group->confirms.yes_count = 0;
    group->confirms.awaited = 0;
    group_hello_fill(group, &text, &hello);
    for (uint32_t i = 0; i < group->form.members.count; i++) {
        if (i != group->form.members.self && group->peers[i]->addr[0] != '\0') {
            ask(group, group->peers[i]->addr, &hello);
        }
    }
    if (group->confirms.awaited == 0) {
        end_round(group, is_majority(group));
    }
}

static void confirm_arrived(struct loop_task *task)
{
    struct group_confirm *confirm = (struct group_confirm *)task;
    struct group *group = confirm->group;
    if (group->node == NULL || !group->led || atomic_load(&group->has_resigned)) {
        tell_all(group, confirm, false);
        return;
    }
    confirm->next = group->confirms.waiting;
    group->confirms.waiting = confirm;
    begin_round(group);
}

void group_confirm(void *arg, void (*done)(void *arg, bool leads), void *done_arg)
{
    struct group *group = arg;
    struct group_confirm *confirm = calloc(1, sizeof(*confirm));
    if (confirm == NULL) {
        abort(); /* only a few bytes, and the request cannot be failed otherwise */
    }
    *confirm = (struct group_confirm){.task.fn = confirm_arrived,
                                      .group = group,
                                      .done = done,
                                      .arg = done_arg};
    loop_post(group->loop, &confirm->task);
}

void group_confirm_end(struct group *group)
{
    struct group_confirm *asked = group->confirms.asked, *waiting = group->confirms.waiting;
    group->confirms.asked = group->confirms.waiting = NULL;
    tell_all(group, asked, false);
    tell_all(group, waiting, false);
}
