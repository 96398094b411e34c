/* Policies of directories are set, and copied with them. */
#include <stdio.h>
#include <string.h>

#include "master/fs/inodes/inodes.h"
#include "master/fs/inodes/internal.h"
#include "save.h"

enum gfs_err policy_copy(struct namespace *ns, const struct inode *from, struct inode *to,
                         struct changes *changes)
{
    const struct policy *said = policy_at(ns, from);
    if (said == NULL) {
        return GFS_OK;
    }
    struct policy *policy;
    enum gfs_err err = policy_make(ns, to, &policy);
    if (err == GFS_OK) {
        policy->set = said->set & ~POLICY_OF_PLACE;
        memcpy(policy->values, said->values, sizeof(policy->values));
        memcpy(policy->label, said->label, sizeof(policy->label));
        policy_count_said(ns, 0, policy->set);
        record_put_policy(policy, changes);
        if (policy->set == 0) {
            policy_drop(ns, to);
        }
    }
    return err;
}

static void policy_set_one(const struct namespace *ns, struct inode *dir, struct policy *policy,
                           const struct policy_change *change)
{
    if (policy_is_about_safety(change->key)) {
        inode_mark(ns, dir);
    }
    if (change->key == POLICY_GOAL) {
        bool is_root = dir == ns_root(ns);
        uint32_t above = is_root ? ns_options(ns)->goal_default : 0;
        dir->goal = change->unset ? above : change->value;
        dir->goal_is_set = !change->unset;
    } else if (change->unset) {
        policy->set &= ~(1u << change->key);
    } else {
        policy->set |= 1u << change->key;
        policy->values[change->key] = change->value;
        if (change->key == POLICY_LABEL) {
            snprintf(policy->label, sizeof(policy->label), "%s", change->word);
        }
    }
}

static bool has_events(const struct namespace *ns, const struct inode *dir)
{
    struct policy_value value;
    return ns_policy(ns, dir, POLICY_EVENTS, &value) && value.value != 0;
}

static bool ends_events(const struct namespace *ns, const struct inode *dir,
                        const struct policy_change *change)
{
    struct policy_value above;
    return change->key == POLICY_EVENTS &&
           (change->unset ? !ns_policy_above(ns, dir, POLICY_EVENTS, &above) || above.value == 0
                          : change->value == 0);
}

enum gfs_err ns_policy_set(struct namespace *ns, struct inode *dir,
                           const struct policy_change *list, size_t count, int64_t now_ms,
                           struct changes *changes)
{
    if (!dir->is_dir) {
        return GFS_ERR_NOT_DIR;
    }
    for (size_t i = 0; i < count; i++) {
        if (!list[i].unset && !policy_allows(list[i].key, list[i].value, list[i].word)) {
            return GFS_ERR_INVAL;
        }
    }
    enum gfs_err err = ns_save(ns, dir, changes);
    if (err == GFS_OK) {
        err = changes_reserve(changes, RECORD_INODE_MAX_BYTES + RECORD_POLICY_MAX_BYTES);
    }
    struct policy *policy = NULL;
    if (err == GFS_OK) {
        err = policy_make(ns, dir, &policy);
    }
    if (err != GFS_OK) {
        return err;
    }
    uint32_t was_set = policy->set;
    bool had_events = has_events(ns, dir);
    for (size_t i = 0; i < count; i++) {
        if (ends_events(ns, dir, &list[i])) {
            NS_OBSERVE(ns, NS_EVENTS_ENDING, inode_dentry(ns, dir), changes);
        }
        policy_set_one(ns, dir, policy, &list[i]);
    }
    policy_count_said(ns, was_set, policy->set);
    record_put_policy(policy, changes);
    if (policy->set == 0) {
        policy_drop(ns, dir);
    }
    if (!had_events && has_events(ns, dir)) {
        NS_OBSERVE(ns, NS_EVENTS_BEGUN, inode_dentry(ns, dir), changes);
    }
    ns_stamp(ns, dir, NS_STAMP_CTIME, now_ms);
    record_put_inode(ns, dir, changes);
    return GFS_OK;
}
