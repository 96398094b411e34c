#include <assert.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "common/base/base.h"
#include "common/coding/coding.h"
#include "policy_inner.h"

#define BELOW_INODES_MAX 2048u  /* a tree up to this size is looked through, */
#define BELOW_STEPS_MAX  20000u /* else so many steps are taken from the policies upwards */

enum policy_type {
    POLICY_TYPE_COUNT,
    POLICY_TYPE_POWER,
    POLICY_TYPE_WORD,
    POLICY_TYPE_CODE,
    POLICY_TYPE_MODE,
    POLICY_TYPE_SCHEDULE,
    POLICY_TYPE_SWITCH,
};

struct policy_rule {
    uint32_t number;
    enum policy_type type;
    uint64_t min, max;
};

static const struct policy_rule policy_rules[POLICY_KEYS] = {
#define POLICY(NAME, name, number, type, min, max, unit, help) \
    [POLICY_##NAME] = {number, POLICY_TYPE_##type, min, max},
#include "gfs_policy.tbl"
#undef POLICY
};

bool policy_find_key(uint32_t number, enum policy_key *ret_key)
{
    for (uint32_t key = 0; key < POLICY_KEYS; key++) {
        if (policy_rules[key].number == number) {
            *ret_key = key;
            return true;
        }
    }
    return false;
}

uint32_t policy_number(enum policy_key key)
{
    return policy_rules[key].number;
}

bool policy_needs_format_3(enum policy_key key)
{
    return key == POLICY_CODE || key == POLICY_CODE_AFTER_S || key == POLICY_RETAIN_S ||
           key == POLICY_RETAIN_MODE || key == POLICY_RETAIN_AFTER_S;
}

bool policy_allows(enum policy_key key, uint64_t value, const char *word)
{
    const struct policy_rule *rule = &policy_rules[key];
    return value >= rule->min && value <= rule->max &&
           (rule->type != POLICY_TYPE_POWER || (value & (value - 1)) == 0) &&
           (rule->type != POLICY_TYPE_CODE || code_policy_is_valid(value)) &&
           (rule->type != POLICY_TYPE_SCHEDULE || schedule_is_valid(value)) &&
           (rule->type != POLICY_TYPE_WORD || (word != NULL && label_is(value, word)));
}

/* ---- the side table ------------------------------------------------------------------------ */
struct policy *policy_at(const struct namespace *ns, const struct inode *dir)
{
    struct policy *policy = NULL;
    uint64_t id = dir->id;
    if (dir->has_policy) {
        HASH_FIND(hh, ns->policies, &id, sizeof(id), policy);
    }
    return policy;
}

void policy_count_said(struct namespace *ns, uint32_t was_set, uint32_t is_set)
{
    uint32_t quotas = 1u << POLICY_QUOTA_BYTES | 1u << POLICY_QUOTA_FILES;
    ns->quota_count += ((is_set & quotas) != 0);
    ns->quota_count -= ((was_set & quotas) != 0);
    ns->label_count += is_set >> POLICY_LABEL & 1;
    ns->label_count -= was_set >> POLICY_LABEL & 1;
    ns->code_count += is_set >> POLICY_CODE & 1;
    ns->code_count -= was_set >> POLICY_CODE & 1;
    ns->racks_count += is_set >> POLICY_RACKS & 1;
    ns->racks_count -= was_set >> POLICY_RACKS & 1;
    ns->events_count += is_set >> POLICY_EVENTS & 1;
    ns->events_count -= was_set >> POLICY_EVENTS & 1;
    ns->retention.policies += is_set >> POLICY_RETAIN_S & 1;
    ns->retention.policies -= was_set >> POLICY_RETAIN_S & 1;
    ns->saved.schedules += is_set >> POLICY_SNAPSHOTS & 1;
    ns->saved.schedules -= was_set >> POLICY_SNAPSHOTS & 1;
}

enum gfs_err policy_make(struct namespace *ns, struct inode *dir, struct policy **ret_policy)
{
    struct policy *policy = policy_at(ns, dir);
    if (policy == NULL) {
        if (ns_limit_check(ns, LIMIT_POLICIES, 1) != GFS_OK) {
            return GFS_ERR_BUSY;
        }
        policy = calloc(1, sizeof(*policy));
        if (policy == NULL) {
            return GFS_ERR_NO_MEMORY;
        }
        policy->inode = dir->id;
        HASH_ADD(hh, ns->policies, inode, sizeof(policy->inode), policy);
        dir->has_policy = 1;
    }
    *ret_policy = policy;
    return GFS_OK;
}

void policy_drop(struct namespace *ns, struct inode *dir)
{
    struct policy *policy = policy_at(ns, dir);
    if (policy != NULL) {
        policy_count_said(ns, policy->set, 0);
        HASH_DEL(ns->policies, policy);
        free(policy);
        dir->has_policy = 0;
    }
}

void policy_release(struct namespace *ns)
{
    free(ns->goals.walk.path);
    HASH_FREE_ALL(ns->policies);
}

/* ---- what is said, and what holds ---------------------------------------------------------- */
static bool policy_says(const struct namespace *ns, const struct inode *dir, enum policy_key key,
                        uint64_t *ret_value)
{
    if (key == POLICY_GOAL) {
        *ret_value = dir->goal;
        return dir->goal != 0;
    }
    const struct policy *policy = policy_at(ns, dir);
    if (policy == NULL || !(policy->set & 1u << key)) {
        return false;
    }
    *ret_value = policy->values[key];
    return true;
}

static bool policy_search(const struct namespace *ns, const struct inode *dir, enum policy_key key,
                          struct policy_value *ret_value)
{
    for (; dir != NULL; dir = inode_parent(ns, dir)) {
        uint64_t value;
        if (policy_says(ns, dir, key, &value)) {
            *ret_value = (struct policy_value){value, dir};
            return true;
        }
    }
    return false;
}

bool ns_policy_above(const struct namespace *ns, const struct inode *dir, enum policy_key key,
                     struct policy_value *ret_value)
{
    return policy_search(ns, inode_parent(ns, dir), key, ret_value);
}

bool ns_policy(const struct namespace *ns, const struct inode *inode, enum policy_key key,
               struct policy_value *ret_value)
{
    if (policy_search(ns, inode->is_dir ? inode : inode_parent(ns, inode), key, ret_value)) {
        return true;
    }
    switch (key) {
    case POLICY_GOAL: /* of what was removed */
        *ret_value = (struct policy_value){inode_at(ns, ns->root)->goal, NULL};
        return true;
    case POLICY_CHUNK_SIZE:
        *ret_value = (struct policy_value){ns->options.chunk_size_bytes, NULL};
        return true;
    default:
        return false;
    }
}

static uint64_t highest_in_tree(const struct namespace *ns, const struct inode *dir,
                                enum policy_key key)
{
    uint32_t todo[BELOW_INODES_MAX];
    size_t count = 0;
    uint64_t highest = 0;
    todo[count++] = dir->first;
    while (count > 0) {
        const struct dentry *dentry = dentry_at(ns, todo[--count]);
        const struct inode *inode = dentry_inode(ns, dentry);
        const uint32_t next[] = {dentry->left, dentry->right, inode->is_dir ? inode->first : 0};
        uint64_t value;
        if (policy_says(ns, inode, key, &value) && value > highest) {
            highest = value;
        }
        for (size_t i = 0; i < sizeof(next) / sizeof(next[0]); i++) {
            if (next[i] != 0) {
                assert(count < BELOW_INODES_MAX);
                todo[count++] = next[i];
            }
        }
    }
    return highest;
}

/* True too when the steps are used up. */
static bool may_be_below(const struct namespace *ns, uint64_t id, const struct inode *dir,
                         uint32_t *inout_steps)
{
    const struct inode *at = *inout_steps > 0 ? inode_find(ns, id) : NULL;
    for (; at != NULL && at != dir && *inout_steps > 0; --*inout_steps) {
        at = inode_parent(ns, at);
    }
    return at == dir || *inout_steps == 0;
}

uint64_t ns_policy_highest_below(const struct namespace *ns, const struct inode *dir,
                                 enum policy_key key)
{
    if (!dir->is_dir || ns->policies == NULL || dir_use_at(ns, dir)->directories == 0) {
        return 0;
    }
    if (dir_use_at(ns, dir)->inodes <= BELOW_INODES_MAX) {
        return highest_in_tree(ns, dir, key);
    }
    uint64_t highest = 0;
    uint32_t steps = BELOW_STEPS_MAX;
    for (const struct policy *policy = ns->policies; policy != NULL; policy = policy->hh.next) {
        if (policy->set & 1u << key && policy->values[key] > highest && policy->inode != dir->id &&
            may_be_below(ns, policy->inode, dir, &steps)) {
            highest = policy->values[key];
        }
    }
    return highest;
}

uint32_t policy_goal(const struct namespace *ns, const struct inode *dir)
{
    struct policy_value value;
    return ns_policy(ns, dir, POLICY_GOAL, &value) ? (uint32_t)value.value : 0;
}

void goal_set_due(struct namespace *ns, struct inode *dir, bool is_due)
{
    ns->goals.due -= dir->goal_due;
    dir->goal_due = is_due;
    ns->goals.due += dir->goal_due;
    if (ns->goals.walk.top == dir->id) {
        ns->goals.walk.top = 0; /* its walk ends, or begins again */
    }
}

bool goal_is_due_above(const struct namespace *ns, const struct inode *dir)
{
    while (ns->goals.due > 0 && dir != NULL && !dir->goal_due) {
        dir = inode_parent(ns, dir);
    }
    return dir != NULL && dir->goal_due;
}

const struct inode *goal_find_due(struct namespace *ns, uint32_t looks)
{
    for (; looks > 0 && ns->goals.due > 0; looks--) {
        ns->goals.at = inode_next_ref(ns, ns->goals.at + 1);
        const struct inode *inode = inode_at(ns, ns->goals.at);
        if (inode == NULL || (inode->goal_due && !ns_is_removed(ns, inode))) {
            return inode;
        }
    }
    return NULL;
}

struct ns_walk *goal_walk(struct namespace *ns)
{
    return &ns->goals.walk;
}

uint32_t ns_goal_of(const struct namespace *ns, const struct inode *inode)
{
    return inode->goal != 0 ? inode->goal : policy_goal(ns, inode);
}

uint32_t policy_chunk_size_bytes(const struct namespace *ns, const struct inode *dir)
{
    struct policy_value value;
    return ns_policy(ns, dir, POLICY_CHUNK_SIZE, &value) ? (uint32_t)value.value : 0;
}

/* REQUIRES: the file is anonymous or temporary. */
static struct ns_placement placement_of_unnamed(const struct namespace *ns,
                                                const struct inode *file)
{
    uint32_t at = inode_dentry(ns, file)->placement_at;
    return at != 0 ? ns->placements[at - 1] : (struct ns_placement){0};
}

/* Release 0.1.0, which recorded no time for a name, gave each new directory a copy of the goal. */
static bool has_copied_goal(const struct namespace *ns, const struct inode *dir)
{
    return dir->goal != 0 && !dir->goal_is_set && inode_dentry(ns, dir)->since_ms == 0 &&
           dir->goal == policy_goal(ns, inode_parent(ns, dir));
}

struct ns_placement ns_placement(const struct namespace *ns, const struct inode *inode)
{
    struct ns_placement placement = {0};
    const struct inode *dir = inode->is_dir ? inode : inode_parent(ns, inode);
    struct policy_value value;
    if (inode->anonymous || inode->tmpfile) {
        placement = placement_of_unnamed(ns, inode);
    } else if (ns->policies != NULL) {
        placement.racks = policy_search(ns, dir, POLICY_RACKS, &value) ? (uint8_t)value.value : 0;
        if (ns->code_count > 0 && policy_search(ns, dir, POLICY_CODE, &value)) {
            placement.code = (uint16_t)value.value;
            placement.nearer_goal = !inode->is_dir && inode->goal_is_set ? inode->goal : 0;
            for (; dir != value.from && placement.nearer_goal == 0; dir = inode_parent(ns, dir)) {
                placement.nearer_goal = has_copied_goal(ns, dir) ? 0 : dir->goal;
            }
        }
    }
    placement.label = ns_label(ns, inode);
    return placement;
}

uint64_t ns_label(const struct namespace *ns, const struct inode *inode)
{
    struct policy_value value;
    if (inode->encrypted) {
        return LABEL_ENCRYPTED;
    }
    if (inode->anonymous || inode->tmpfile) {
        return placement_of_unnamed(ns, inode).label;
    }
    return ns->label_count > 0 && ns_policy(ns, inode, POLICY_LABEL, &value) ? value.value : 0;
}

const char *ns_label_word(const struct namespace *ns, const struct inode *dir)
{
    const struct policy *policy = policy_at(ns, dir);
    return policy != NULL && policy->set >> POLICY_LABEL & 1 ? policy->label : "";
}

static bool is_same(const struct ns_placement *one, const struct ns_placement *other)
{
    return one->label == other->label && one->code == other->code && one->racks == other->racks &&
           one->nearer_goal == other->nearer_goal;
}

uint16_t policy_placement_at(struct namespace *ns, const struct inode *dir)
{
    const struct ns_placement none = {0};
    const struct ns_placement placement = dir != NULL ? ns_placement(ns, dir) : none;
    uint32_t at = 0;
    while (at < ns->placements_known && !is_same(&ns->placements[at], &placement)) {
        at++;
    }
    if (is_same(&placement, &none) || at == NS_PLACEMENTS_MAX) {
        return 0;
    }
    ns->placements[at] = placement;
    ns->placements_known += at == ns->placements_known;
    return (uint16_t)(at + 1);
}

bool ns_says_label(const struct namespace *ns)
{
    return ns->label_count > 0;
}

bool ns_says_racks(const struct namespace *ns)
{
    return ns->racks_count > 0;
}

bool ns_says_code(const struct namespace *ns)
{
    return ns->code_count > 0;
}

bool ns_says_events(const struct namespace *ns)
{
    return ns->events_count > 0;
}

bool ns_may_have_events_below(const struct namespace *ns, const struct inode *dir)
{
    enum { SEARCHED_MAX = 256 };
    if (dir->count == 0 || HASH_COUNT(ns->policies) > SEARCHED_MAX) {
        return dir->has_policy || dir->count > 0;
    }
    for (const struct policy *policy = ns->policies; policy != NULL; policy = policy->hh.next) {
        const struct inode *holder =
            (policy->set >> POLICY_EVENTS & 1) != 0 ? inode_find(ns, policy->inode) : NULL;
        if (holder != NULL && ns_is_below(ns, holder, dir->id)) {
            return true;
        }
    }
    return false;
}

void ns_set_observer(struct namespace *ns, ns_observer_fn *observer, void *arg)
{
    ns->observer = observer;
    ns->observer_arg = arg;
}
