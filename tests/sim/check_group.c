/*
 * What a group of masters promises: one leader a term, one order of entries, and what a majority
 * had is in every later leader's log. At the end all databases are the same.
 */
#include <assert.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "check.h"
#include "master/cluster/group/group_int.h"
#include "master/core/service/core.h"
#include "sim_disk.h"

#define GROUP_KEY_BYTES  9u  /* of an entry: "e", index, big-endian; see raft_store.h */
#define GROUP_SUM_BYTES  4u  /* its value begins with a sum over key, term and data */
#define GROUP_EVERY      32u /* events */
#define GROUP_BEHIND_MAX 32u /* entries, with no fault for long */

struct group_known {
    uint32_t sum;  /* of the entry that was committed; 0: not seen */
    uint64_t term; /* of the master that said so first */
};

static struct {
    uint32_t leaders[SIM_TERMS_MAX]; /* by term: number of the node, + 1 */
    struct group_known *known;       /* by index */
    uint64_t count;                  /* of known */
    uint64_t seen[SIM_MASTERS_MAX];  /* of that master's log, what it said is committed */
    uint32_t lives[SIM_MASTERS_MAX];
    uint32_t elected[SIM_MASTERS_MAX]; /* in which term, last */
    uint32_t demoted[SIM_MASTERS_MAX]; /* the last tenure whose end was checked */
} all;

uint32_t sim_tenure_of(const struct sim_node *node)
{
    const struct group *group = sim_group_of(node);
    uint32_t term = group != NULL ? group->lead_term : 0;

    return (node->incarnation * SIM_TERMS_MAX + term) * SIM_MASTERS_MAX + node->number;
}

static struct sim_db *db_of(const struct sim_node *node, const char *name)
{
    char path[SIM_PATH_MAX];

    snprintf(path, sizeof(path), "/%s/%s", node->name, name);
    return sim_db_find(node->disk, path);
}

/* 0: it is not there: cut off, or not written yet. */
static uint32_t sum_at(struct sim_db *db, uint64_t index)
{
    uint8_t key[GROUP_KEY_BYTES] = {'e'};
    const struct sim_version *version;
    const struct sim_key *found;
    uint32_t sum;

    for (uint32_t i = 0; i < 8; i++)
        key[1 + i] = (uint8_t)(index >> (56 - 8 * i));
    found = sim_key_before(db, key, sizeof(key), NULL)->next[0];
    if (!found || sim_key_order(found, key, sizeof(key)) != 0)
        return 0;
    version = sim_version_at(found, db->last_number);
    if (!version || version->len_bytes < GROUP_SUM_BYTES)
        return 0;
    memcpy(&sum, version->bytes, sizeof(sum));
    return sum ? sum : 1;
}

static struct group_known *known_at(uint64_t index)
{
    while (index >= all.count) {
        uint64_t count = all.count ? 2 * all.count : 1024;

        all.known = realloc(all.known, count * sizeof(*all.known));
        assert(all.known);
        memset(all.known + all.count, 0, (count - all.count) * sizeof(*all.known));
        all.count = count;
    }
    return &all.known[index];
}

static void check_entry(const struct sim_node *node, struct sim_db *db, uint64_t index)
{
    uint32_t sum = sum_at(db, index);

    if (sum && known_at(index)->sum && sum != known_at(index)->sum)
        sim_fail("%s has another entry %llu than the one that was committed", node->name,
                 (unsigned long long)index);
}

/* Promise: what was committed at an index is there for ever, on whoever says that it is. */
static void check_committed(const struct sim_node *node, uint64_t term, uint64_t commit_index)
{
    struct sim_db *db = db_of(node, "raft");

    for (uint64_t *seen = &all.seen[node->number]; *seen < commit_index;) {
        struct group_known *known = known_at(++*seen);

        check_entry(node, db, *seen);
        if (!known->sum)
            *known = (struct group_known){sum_at(db, *seen), term};
    }
}

/* Promise: one leader a term, and it has all that was committed up to that term. */
static void check_elected(const struct sim_node *node, uint32_t term, uint64_t last_index)
{
    struct sim_db *db = db_of(node, "raft");

    if (term >= SIM_TERMS_MAX)
        sim_fail("term %u: masters elect without an end", term);
    if (all.leaders[term] && all.leaders[term] != node->number + 1)
        sim_fail("%s and m%u both lead in term %u", node->name, all.leaders[term] - 1, term);
    all.leaders[term] = node->number + 1;
    for (uint64_t index = 1; index < all.count; index++) {
        if (all.known[index].term > term)
            continue; /* it stood still after its election, and the others went on */
        if (all.known[index].sum && index > last_index)
            sim_fail("%s leads in term %u without entry %llu, which was committed", node->name,
                     term, (unsigned long long)index);
        check_entry(node, db, index);
    }
}

void check_group(const struct sim_node *node)
{
    const struct group *group = sim_group_of(node);
    uint32_t *elected = &all.elected[node->number];
    struct raft_node_stat stat;

    /* Promise: it takes no request from then on, although it restarts only later. */
    if (group != NULL && group->lost && sim_service_of(node) != NULL) {
        sim_fail("%s has lost its leadership, and still serves from its memory", node->name);
    }
    /* Promise: after a hand-over it has the memory of a follower. */
    if (group != NULL && group->lead_term != 0 && !group->led && sim_memory_of(node) != NULL &&
        all.demoted[node->number] != sim_tenure_of(node)) {
        all.demoted[node->number] = sim_tenure_of(node);
        check_demoted(node, sim_memory_of(node));
    }
    if (!group || !group->node ||
        (sim->events % GROUP_EVERY != 0 && (!group->led || *elected == group->lead_term)))
        return;
    raft_node_stat(group->node, &stat);
    if (all.lives[node->number] != node->incarnation) {
        all.lives[node->number] = node->incarnation;
        all.seen[node->number] = 0;
    }
    if (group->led && *elected != group->lead_term) {
        *elected = group->lead_term;
        check_elected(node, group->lead_term, stat.last_index);
    }
    check_committed(node, stat.term, stat.commit_index);
}

/* ---- the end --------------------------------------------------------------------------------- */

static const struct sim_key *next_there(const struct sim_db *db, const struct sim_key *key)
{
    while (key && !sim_version_at(key, db->visible_number))
        key = key->next[0];
    return key;
}

static void check_same_database(const struct sim_node *one, const struct sim_node *other)
{
    const struct sim_db *a = db_of(one, "meta"), *b = db_of(other, "meta");
    const struct sim_key *x = next_there(a, a->head.next[0]), *y = next_there(b, b->head.next[0]);

    while (x && y) {
        const struct sim_version *u = sim_version_at(x, a->visible_number);
        const struct sim_version *v = sim_version_at(y, b->visible_number);

        if (sim_key_order(x, y->bytes, y->len_bytes) != 0 || u->len_bytes != v->len_bytes ||
            memcmp(u->bytes, v->bytes, u->len_bytes) != 0)
            break;
        x = next_there(a, x->next[0]);
        y = next_there(b, y->next[0]);
    }
    if (x || y)
        sim_fail("the databases of %s and %s differ at a record %c", one->name, other->name,
                 x ? x->bytes[0] : y->bytes[0]);
}

/* What one has applied and told; false: it is just at it, or nobody takes it for a member. */
static bool applied_by(const struct sim_node *node, uint64_t *ret_index)
{
    const struct group *group = sim_group_of(node);
    struct raft_node_stat stat;

    if (!node->up || !group || !group->node)
        sim_fail("%s is not there at the end", node->name);
    raft_node_stat(group->node, &stat);
    *ret_index = stat.group_id ? stat.applied_index : UINT64_MAX / 2;
    return stat.group_id && stat.applied_index == stat.commit_index;
}

/* Promise: the next leader knows every epoch that was used. One that began while a leader ran may
 * be in no record of the database, although chunkservers have versions of it. */
static void check_epoch_kept(const struct sim_node *leader, const struct sim_node *node)
{
    const struct service *service = sim_service_of(leader);

    if (service != NULL && node->epoch < service_parts(service)->epoch) {
        sim_fail("%s has kept epoch %u, and the leader uses %u", node->name, node->epoch,
                 service_parts(service)->epoch);
    }
}

void check_group_at_end(void)
{
    const struct sim_node *leader = sim_master();
    uint64_t there, here;
    bool idle = sim->master_count > 1 && applied_by(leader, &there);

    for (uint32_t i = 0; i < sim->master_count && sim->master_count > 1; i++) {
        const struct sim_node *node = sim_master_at(i);
        bool is_idle = applied_by(node, &here);

        if (here + GROUP_BEHIND_MAX < there)
            sim_fail("%s has applied %llu entries, and the leader %llu", node->name,
                     (unsigned long long)here, (unsigned long long)there);
        if (idle && is_idle && here == there) {
            check_same_database(leader, node);
            check_epoch_kept(leader, node);
        }
    }
}
