/* Goals, that is how many replicas are wanted, owners and permissions: of one inode or of all below
 * it, in slices. */
#include "access.h"
#include "master/fs/files/files.h"
#include "master/fs/inodes/inodes.h"
#include "master/fs/inodes/internal.h"

#define GOAL_CHUNKS 4u /* as much work as one inode */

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
        chunkmap_set_copies(ns_chunkmap(ns), chunk, goal);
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
        inode_mark(slice->ns, inode);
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
