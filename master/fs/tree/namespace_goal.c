/* Goals, that is how many replicas are wanted, owners and permissions: of one inode or of all below
 * it, in slices. */
#include "access.h"
#include "master/fs/files/files.h"
#include "master/fs/inodes/inodes.h"
#include "master/fs/inodes/internal.h"

#define GOAL_CHUNKS 4u /* as much work as one inode */
#define SWEEP_LOOKS 50000U
#define SWEEP_SLICE 2000U

void ns_goal_init(struct ns_goal *change, uint64_t top_id, uint32_t goal, bool recursive)
{
    *change = (struct ns_goal){.goal = goal, .recursive = recursive};
    ns_walk_init(&change->walk, top_id);
}

void ns_goal_release(struct ns_goal *change)
{
    ns_walk_release(&change->walk);
}

struct goal_slice {
    struct namespace *ns;
    struct ns_goal *change;
    struct changes *changes;
    int64_t now_ms;
    uint32_t chunks_left;
    enum gfs_err err;
};

enum gfs_err ns_chunk_set_goal(struct namespace *ns, struct chunk *chunk, uint32_t goal,
                               struct changes *changes)
{
    enum gfs_err err = changes_reserve(changes, RECORD_CHUNK_MAX_BYTES + RECORD_INODE_MAX_BYTES);
    if (err == GFS_OK) {
        chunk->copies = goal;
        record_put_chunk(ns, chunk, changes);
    }
    return err;
}

static bool goal_set_chunk(struct goal_slice *slice, const struct inode *inode, uint32_t index)
{
    struct chunk *chunk = ns_chunk_at(slice->ns, inode, index);
    uint32_t goal = slice->change->goal;
    if (chunk == NULL || chunk_copies(chunk) == goal) {
        return true;
    }
    /* Never lower the goal of a shared chunk: other files need it. A code may need it too, so
     * conversion lowers that. */
    if (chunk_copies(chunk) > goal &&
        (chunk->references > 1 || ns_placement(slice->ns, inode).code != CODE_NUMBER_NONE)) {
        return true;
    }
    slice->err = ns_chunk_set_goal(slice->ns, chunk, goal, slice->changes);
    return slice->err == GFS_OK;
}

/* Set the inode first, so that chunks made meanwhile get the new goal. Do not skip an inode that
 * has the goal already: an earlier try may have stopped among its chunks. */
static bool goal_set(struct goal_slice *slice, struct inode *inode)
{
    struct ns_goal *change = slice->change;
    /* Subdirectories inherit the goal from now on. */
    uint32_t goal = inode->is_dir && inode->id != change->walk.top ? 0 : change->goal;
    bool is_set = inode->is_dir ? goal != 0 : !change->recursive;
    if (inode->goal != goal || inode->goal_is_set != is_set) {
        slice->err = changes_reserve(slice->changes, RECORD_INODE_MAX_BYTES);
        if (slice->err != GFS_OK) {
            return false;
        }
        change->changed += inode->goal != change->goal;
        inode->goal = goal;
        inode->goal_is_set = is_set;
        ns_stamp(slice->ns, inode, NS_STAMP_CTIME, slice->now_ms);
        record_put_inode(slice->ns, inode, slice->changes);
    }
    for (; change->chunk < inode_chunk_count(inode); change->chunk++) {
        if (slice->chunks_left == 0 || !goal_set_chunk(slice, inode, change->chunk)) {
            return false;
        }
        slice->chunks_left--;
    }
    return true;
}

static enum ns_visit goal_visit(void *arg, struct inode *inode)
{
    struct goal_slice *slice = arg;
    struct ns_goal *change = slice->change;
    const struct ns_setattr_args *attr = &change->attr;
    if (!ns_owns(slice->ns, &(const struct ns_user){change->user}, inode)) {
        slice->err = GFS_ERR_ACCESS;
        return NS_VISIT_STOP;
    }
    enum gfs_err err = ns_save(slice->ns, inode, slice->changes);
    if (err != GFS_OK) {
        slice->err = err == GFS_ERR_BUSY ? GFS_OK : err;
        return NS_VISIT_STOP;
    }
    if (change->at != inode->id) { /* else the last slice ended among its chunks */
        if (ns_sets_rights(attr)) {
            slice->err = ns_setattr(slice->ns, inode, attr, slice->now_ms, slice->changes);
            if (slice->err != GFS_OK) {
                return NS_VISIT_STOP;
            }
            change->changed += change->goal == 0;
        }
        change->at = inode->id;
        change->chunk = 0;
    }
    if (change->goal != 0 && !goal_set(slice, inode)) {
        return NS_VISIT_STOP;
    }
    change->at = 0;
    return change->recursive ? NS_VISIT_ON : NS_VISIT_OVER;
}

enum gfs_err ns_goal_run(struct namespace *ns, struct ns_goal *change, uint32_t max, int64_t now_ms,
                         struct changes *changes, bool *ret_more)
{
    struct goal_slice slice = {
        .ns = ns,
        .change = change,
        .changes = changes,
        .now_ms = now_ms,
        .chunks_left = max * GOAL_CHUNKS,
    };
    enum gfs_err err = ns_walk_run(ns, &change->walk, max, goal_visit, &slice, ret_more);
    return err == GFS_OK ? slice.err : err;
}

/* ---- files that come below a higher goal --------------------------------------------------- */

static bool is_below_due(const struct namespace *ns, const struct inode *dir)
{
    while (ns->goals.due > 0 && dir != NULL && !dir->goal_due) {
        dir = inode_parent(ns, dir);
    }
    return dir != NULL && dir->goal_due;
}

static bool raise_goal(struct inode *file, uint32_t goal)
{
    if (ns_file_format(file) != NS_FORMAT_REGULAR || file->goal >= goal) {
        return false;
    }
    file->goal = goal; /* the walk of conversion raises those of its chunks */
    file->goal_is_set = 0;
    return true;
}

void goal_note_arrival(struct namespace *ns, struct inode *inode, const struct inode *to)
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

void goal_note_name(struct namespace *ns, struct inode *inode, const struct inode *from,
                    const struct inode *to, const struct inode *there)
{
    if (ns->is_restoring) {
        return;
    }
    if (!inode->is_dir && policy_leaves_encryption(ns, inode, from, to)) {
        inode->encrypted = 1; /* it may be older than the label */
    }
    /* A goal that was lowered on purpose stays, unless the new directory asks for more. */
    uint32_t goal = from != NULL && from != to ? policy_goal(ns, to) : 0;
    if (goal != 0 && (goal > policy_goal(ns, from) || is_below_due(ns, from))) {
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
        return inode->goal == 0 ? NS_VISIT_ON : NS_VISIT_OVER;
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
    struct ns_walk *walk = &ns->goals.walk;
    for (uint32_t i = 0; i < SWEEP_LOOKS && ns->goals.due > 0 && walk->top == 0; i++) {
        ns->goals.at = slab_next_used(&ns->inodes, ns->goals.at + 1);
        const struct inode *inode = inode_at(ns, ns->goals.at);
        if (inode == NULL) {
            return;
        }
        if (inode->goal_due && !ns_is_removed(ns, inode)) {
            ns_walk_release(walk);
            ns_walk_init(walk, inode->id);
        }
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
