/* The searches for files that are due, and for retentions that have ended. Layer 5. */
#include <stdlib.h>

#include "master/fs/inodes/internal.h"
#include "retention.h"

#define EXPIRE_SLICE 5000U
#define MARK_SLICE   1000U
/* While only the wall clock is awaited, which may be set at any time. */
#define WALL_CHECK_MS 60000

static void expire_file(struct namespace *ns, struct inode *file, int64_t now_ms)
{
    const Gfs__RetentionRecord *record = rare_of(ns, file)->retention;
    if (ns_retention_check(ns, file, now_ms, false) == GFS_OK) {
        rare_set_retained(ns, file, false);
    } else if (!record->legal_hold) {
        uint64_t end_ms = record->end_uptime_ms;
        if (end_ms <= (uint64_t)ns_uptime_ms(ns)) {
            end_ms = (uint64_t)ns_uptime_ms(ns) +
                     min_u64((uint64_t)(record->until_ms - now_ms), WALL_CHECK_MS);
        }
        retention_state(ns)->expire_uptime_ms =
            min_u64(retention_state(ns)->expire_uptime_ms, end_ms);
    }
}

void ns_retention_expire(struct namespace *ns, int64_t now_ms)
{
    struct ns_retentions *state = retention_state(ns);
    if (state->expire_at == 0) {
        if (state->records == 0 || (uint64_t)ns_uptime_ms(ns) < state->expire_uptime_ms) {
            return;
        }
        state->expire_uptime_ms = UINT64_MAX;
    }
    for (uint32_t i = 0; i < EXPIRE_SLICE; i++) {
        struct inode *inode = rare_next(ns, &state->expire_at);
        if (inode == NULL) {
            return;
        }
        if (inode->retained) {
            expire_file(ns, inode, now_ms);
        }
    }
}

bool ns_retention_is_any_due(const struct namespace *ns)
{
    return retention_state(ns)->due > 0;
}

struct inode *ns_retention_next_due(struct namespace *ns, uint32_t *inout_look)
{
    struct ns_retentions *state = retention_state(ns);
    while (state->due > 0 && *inout_look > 0) {
        --*inout_look;
        state->due_at = inode_next_ref(ns, state->due_at + 1);
        struct inode *inode = inode_at(ns, state->due_at);
        if (inode == NULL || inode->retention_due) {
            return inode;
        }
    }
    return NULL;
}

bool ns_retention_is_ready(const struct namespace *ns, const struct inode *inode, int64_t now_ms)
{
    struct policy_value delay = {0};
    if (!inode->retention_due || inode_live_dentry(ns, inode, NULL) == NULL) {
        return false;
    }
    /* The ctime is ahead of a clock that was set back. */
    return inode->is_dir || !ns_policy(ns, inode, POLICY_RETAIN_AFTER_S, &delay) ||
           llabs(now_ms - (int64_t)inode->ctime_ms) >= (int64_t)delay.value * 1000;
}

void ns_retention_closed(struct inode *file)
{
    file->unclosed = 0;
}

bool ns_retention_may_have_writer(const struct inode *file)
{
    return file->unclosed;
}

struct marking {
    struct namespace *ns;
    struct changes *changes;
};

static enum ns_visit mark(void *arg, struct inode *inode)
{
    const struct marking *marking = arg;
    if (inode->is_dir) {
        return retention_rules_of(marking->ns, inode).is_private ? NS_VISIT_OVER : NS_VISIT_ON;
    }
    if (!retention_has_outside_name(marking->ns, inode)) {
        retention_set_due(marking->ns, inode, true);
        record_put_inode(marking->ns, inode, marking->changes);
    }
    return NS_VISIT_ON;
}

enum gfs_err ns_retention_mark_tree(struct namespace *ns, struct ns_walk *walk,
                                    struct changes *changes, bool *ret_more)
{
    struct marking marking = {ns, changes};
    enum gfs_err err = changes_reserve(changes, (MARK_SLICE + 1) * (size_t)RECORD_INODE_MAX_BYTES);
    if (err == GFS_OK) {
        err = ns_walk_run(ns, walk, MARK_SLICE, mark, &marking, ret_more);
    }
    if (err == GFS_OK && !*ret_more) {
        struct inode *top = inode_find(ns, walk->top);
        retention_set_due(ns, top, false);
        record_put_inode(ns, top, changes);
    }
    return err;
}
