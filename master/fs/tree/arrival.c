#include "arrival.h"

#include "master/fs/files/files.h"
#include "master/fs/inodes/internal.h"

#define SWEEP_LOOKS 50000U
#define SWEEP_SLICE 2000U

/* ---- files that come below a higher goal --------------------------------------------------- */

static bool raise_goal(struct inode *file, uint32_t goal)
{
    if (ns_file_format(file) != NS_FORMAT_REGULAR || file->goal >= goal) {
        return false;
    }
    file->goal = goal; /* conversion raises those of its chunks */
    file->goal_is_set = 0;
    return true;
}

/* For an inode whose previous directory is not known. */
static void goal_note_arrival(struct namespace *ns, struct inode *inode, const struct inode *to)
{
    if (ns_is_populated(inode) && inode->goal == 0) {
        goal_set_due(ns, inode, true);
    }
    (void)raise_goal(inode, policy_goal(ns, to));
}

bool policy_leaves_encryption(const struct namespace *ns, const struct inode *inode,
                              const struct inode *from, const struct inode *to)
{
    return from != NULL && from != to &&
           ns_label(ns, inode->is_dir ? inode : from) == LABEL_ENCRYPTED &&
           ns_label(ns, to) != LABEL_ENCRYPTED;
}

/* The inode comes from one directory (NULL: none) into another, where it replaces `there` (NULL:
 * nothing). It gets the higher goal of either, and the encryption that `there` requires. The caller
 * records the inode. */
static void goal_note_name(struct namespace *ns, struct inode *inode, const struct inode *from,
                           const struct inode *to, const struct inode *there)
{
    if (ns_is_exempt(ns, EXEMPT_INHERITING)) {
        return;
    }
    if (!inode->is_dir && policy_leaves_encryption(ns, inode, from, to)) {
        inode->encrypted = 1; /* it may be older than the label */
    }
    /* A goal that was lowered on purpose stays, unless the new directory asks for more. */
    uint32_t goal = from != NULL && from != to ? policy_goal(ns, to) : 0;
    if (goal != 0 && (goal > policy_goal(ns, from) || goal_is_due_above(ns, from))) {
        goal_note_arrival(ns, inode, to);
    }
    if (there != NULL && ns_file_format(there) == NS_FORMAT_REGULAR &&
        ns_file_format(inode) == NS_FORMAT_REGULAR) {
        (void)raise_goal(inode, there->goal);
        inode->goal_is_set |= there->goal_is_set && inode->goal == there->goal;
        inode->encrypted |= there->encrypted;
    }
}

struct sweep {
    struct namespace *ns;
    const struct inode *top;
    struct changes *changes;
};

static enum ns_visit sweep_visit(void *arg, struct inode *inode)
{
    const struct sweep *sweep = arg;
    struct namespace *ns = sweep->ns;
    if (inode->is_dir) {
        return inode->goal == 0 || inode == sweep->top ? NS_VISIT_ON : NS_VISIT_OVER;
    }
    int64_t came_ms = ns_since(ns, sweep->top);
    bool is_set_since = inode->goal_is_set && (int64_t)inode->ctime_ms > came_ms;
    if (!is_set_since && raise_goal(inode, policy_goal(ns, sweep->top))) {
        record_put_inode(ns, inode, sweep->changes);
    }
    return NS_VISIT_ON;
}

void ns_goal_sweep(struct namespace *ns, struct changes *changes)
{
    struct ns_walk *walk = goal_walk(ns);
    const struct inode *due = walk->top == 0 ? goal_find_due(ns, SWEEP_LOOKS) : NULL;
    if (due != NULL) {
        ns_walk_release(walk);
        ns_walk_init(walk, due->id);
    }
    if (walk->top == 0 ||
        changes_reserve(changes, (SWEEP_SLICE + 1) * (size_t)RECORD_INODE_MAX_BYTES) != GFS_OK) {
        return;
    }
    struct inode *top = inode_find(ns, walk->top);
    struct sweep sweep = {ns, top, changes};
    bool more = true;
    if (ns_walk_run(ns, walk, SWEEP_SLICE, sweep_visit, &sweep, &more) != GFS_OK) {
        goal_set_due(ns, top, true); /* it begins again when it is next found */
    } else if (!more) {
        goal_set_due(ns, top, false);
        record_put_inode(ns, top, changes);
    }
}

/* ---- all policies ---------------------------------------------------------------------------- */

void ns_arrive_from(struct namespace *ns, struct inode *inode, const struct inode *from,
                    const struct inode *to, const struct inode *there)
{
    retention_note_name(ns, inode, from, to);
    goal_note_name(ns, inode, from, to, there);
}

void ns_arrive_linked(struct namespace *ns, struct inode *file, const struct inode *to)
{
    retention_note_link(ns, file, to);
    goal_note_name(ns, file, inode_parent(ns, file), to, NULL);
}

void ns_arrive(struct namespace *ns, struct inode *inode, const struct inode *to)
{
    retention_note_name(ns, inode, NULL, to);
    goal_note_arrival(ns, inode, to);
}

void ns_arrive_copied(struct namespace *ns, struct inode *copy, const struct inode *from,
                      const struct inode *to)
{
    retention_note_name(ns, copy, NULL, to); /* a copy has its original's goal, but no retention */
    goal_note_name(ns, copy, from, to, NULL);
}

void ns_arrive_published(struct namespace *ns, struct inode *file, const struct inode *to,
                         const struct inode *there)
{
    if (!file->retained) {
        retention_note_name(ns, file, NULL, to);
    }
    if (there != NULL) {
        file->goal_is_set = there->goal_is_set && file->goal == there->goal;
    }
}

void ns_arrive_restored(struct namespace *ns, struct inode *file)
{
    retention_note_write(ns, file);
}
