/*
 * group_follow: what the group has committed, into the database and then into the memory of a
 * master that follows.
 *
 *   log --apply--> replica (a thread) --applied--> on_news (the metadata loop) --> applied
 *                  one list at a time              skipped by a leader: it has it already
 *
 * After a start the log replays entries that the database may have already (replica.h). Until the
 * replay is over the database may be inconsistent, and memory waits. The end of the log, at the
 * start or since, is past anything ever applied; a database copied from another master records the
 * index at which it is consistent.
 */

#include "common/process/process.h"
#include "group_int.h"

bool group_news_next(struct group_news *news, struct changes *ret_changes)
{
    struct entry_whole whole;
    while (news->at < news->count) {
        const struct raft_node_entry *entry = &news->list[news->at++];
        if (entry->size_bytes == 0) {
            entry_join_see(&news->join, entry->term);
            continue;
        }
        /* The database has taken it, so it is well formed: what fails is memory. */
        while (entry_join_add(&news->join, entry->term, entry->data, entry->size_bytes, &whole) !=
               GFS_OK) {
            clock_sleep_us(1000);
        }
        if (whole.kind == ENTRY_CHANGES) {
            *ret_changes = whole.changes;
            return true;
        }
    }
    return false;
}

static void see_rest(struct group_news *news)
{
    struct changes changes;
    while (group_news_next(news, &changes)) {
    }
}

static void write_database(struct group *group, const struct raft_node_entry *list, size_t count)
{
    group->follow.news.list = list;
    group->follow.news.count = count;
    group->follow.news.at = 0;
    group->follow.writing = true;
    replica_apply(group->replica, list, count);
}

/* Lets the log deliver more entries. Once the node is freed, its entries are gone too. */
static void end_list(struct group *group)
{
    struct group_follow *follow = &group->follow;
    if (group->node == NULL) {
        return;
    }
    if (follow->news.count > 0) {
        follow->news.count = 0;
        raft_node_applied(group->node, follow->applied);
    } else if (follow->next_count > 0) {
        size_t count = follow->next_count;
        follow->next_count = 0;
        write_database(group, follow->next, count);
    }
}

static void to_memory(struct loop_task *task)
{
    struct group *group = container_of(task, struct group, follow.to_memory);
    group->follow.has_parked = group->follow.is_paused;
    if (group->follow.has_parked) {
        return;
    }
    if (!atomic_load(&group->stopping)) {
        group->events.on_news(group->events.arg, &group->follow.news);
        see_rest(&group->follow.news);
    }
    loop_post(group->loop, &group->follow.from_memory);
}

void group_follow_again(struct group *group)
{
    group->follow.is_paused = false;
    if (group->follow.has_parked) {
        to_memory(&group->follow.to_memory);
    }
}

/* ---- how old it is ------------------------------------------------------------------------- */
static void see_age(struct group_follow *follow)
{
    if (follow->asked_index != 0 && follow->in_memory >= follow->asked_index) {
        atomic_store(&follow->as_of_ms, follow->asked_ms);
        follow->asked_index = 0;
    }
}

static void ask_done(void *arg, const struct rpc_answer *answer)
{
    struct group_follow *follow = arg;
    const Gfs__MasterHello *hello = (const Gfs__MasterHello *)answer->msg;
    follow->asking = false;
    /* Keep a pending target index, or a slow follower would never reach one. */
    if (answer->err == GFS_OK && hello->leads && follow->asked_index == 0) {
        follow->asked_index = hello->applied_index;
        follow->asked_ms = follow->asking_ms;
        see_age(follow);
    }
}

static void ask_leader(struct group *group)
{
    const struct group_peer *peer = group_peer_at(group, group->leader.address);
    struct group_hello_text text;
    Gfs__MasterHello hello;
    if (group->led || !group->follow.begun || group->follow.asking || group->leader.id == 0 ||
        peer == NULL) {
        return;
    }
    group->follow.asking_ms = loop_now_ms();
    group->follow.asking = true;
    group_hello_fill(group, &text, &hello);
    group_call(group, peer->addr, GFS_MSG_MASTER_HELLO, &hello.base, GROUP_HELLO_MS, ask_done,
               &group->follow);
}

uint64_t group_as_of_ms(const void *arg)
{
    const struct group *group = arg;
    return atomic_load(&group->follow.as_of_ms);
}

/* ---- on their way -------------------------------------------------------------------------- */
static void from_memory(struct loop_task *task)
{
    struct group *group = container_of(task, struct group, follow.from_memory);
    group->follow.out = false;
    group->follow.in_memory = group->follow.applied;
    if (group->node != NULL && !atomic_load(&group->damaged)) {
        raft_node_set_fitness(group->node, RAFT_NODE_FIT);
    }
    see_age(&group->follow);
    end_list(group);
}

static bool is_whole(struct group *group)
{
    struct group_follow *follow = &group->follow;
    if (!follow->begun) {
        struct raft_node_stat stat;
        raft_node_stat(group->node, &stat);
        follow->whole_at = stat.last_index < follow->whole_at ? stat.last_index : follow->whole_at;
    }
    return follow->applied >= follow->whole_at && follow->applied >= replica_whole(group->replica);
}

static void send_news(struct group *group)
{
    group->follow.begun = true;
    group->follow.out = true;
    loop_post(group->options.loop, &group->follow.to_memory);
}

void group_follow_apply(void *arg, const struct raft_node_entry *list, size_t count)
{
    struct group *group = arg;
    if (group->follow.out) {
        group->follow.next = list;
        group->follow.next_count = count;
        return;
    }
    write_database(group, list, count);
}

void group_follow_applied(void *arg, uint64_t index)
{
    struct group *group = arg;
    group->follow.writing = false;
    group->follow.applied = index;
    if (group->node == NULL) {
        return;
    }
    if (!group->led && is_whole(group)) {
        send_news(group);
        return;
    }
    if (!group->led) {
        see_rest(&group->follow.news); /* the end of a long commit may be news */
    }
    end_list(group);
}

/* As the leader it would have to load the metadata and await reports, which can take minutes. */
static void yield_if_cold(struct group *group)
{
    uint32_t reported = atomic_load(group->options.reported_servers);
    bool yields = !group->led && form_has_warmer(&group->form, reported, loop_now_ms());
    if (yields != group->follow.yields) {
        log_event(LOG_INFO, "standby_yields", "yields=%s reported_servers=%u",
                  yields ? "true" : "false", reported);
    }
    group->follow.yields = yields;
    raft_node_set_yields(group->node, yields);
}

void group_follow_tick(struct group *group)
{
    struct group_follow *follow = &group->follow;
    if (!follow->begun && !follow->writing && !group->led && is_whole(group)) {
        send_news(group);
    }
    ask_leader(group);
    yield_if_cold(group);
}

void group_follow_init(struct group *group)
{
    group->follow.to_memory.fn = to_memory;
    group->follow.from_memory.fn = from_memory;
    group->follow.whole_at = UINT64_MAX;
    group->follow.applied = replica_applied(group->replica);
    (void)is_whole(group);
}

void group_follow_release(struct group *group)
{
    entry_join_release(&group->follow.news.join);
}
