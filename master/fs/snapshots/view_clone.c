#include "view_clone.h"

#include <stdlib.h>
#include <string.h>

#include "master/fs/files/files.h"
#include "master/fs/inodes/internal.h"
#include "namespace_snapshot.h"

#define SLICE_STEPS 256U         /* a step makes one view */
#define SLICE_BYTES (256U << 10) /* of changes */

struct slice {
    struct view_clone *clone;
    struct namespace *ns;
    const struct ns_user *user;
    int64_t now_ms;
    struct changes *changes;
    uint32_t steps;
};

void view_clone_init(struct view_clone *clone, struct namespace *ns, struct ns_snapshot *snapshot,
                     const struct inode *to, view_clone_check_fn *check)
{
    *clone = (struct view_clone){.ns = ns,
                                 .snapshot = snapshot,
                                 .check = check,
                                 .is_encrypted = ns_label(ns, to) == LABEL_ENCRYPTED,
                                 .task = {.from = snapshot->walk.top, .goal = policy_goal(ns, to)}};
}

void view_clone_release(struct view_clone *clone)
{
    free(clone->waiting);
}

static bool is_full(const struct slice *slice)
{
    return slice->steps >= SLICE_STEPS || slice->changes->len_bytes >= SLICE_BYTES;
}

/* ---- today's policies ---- */

/* snapshot_add has copied those of `live`. NULL: the directory is gone, so its old ones hold. */
static enum gfs_err adapt_policy(const struct slice *slice, const struct inode *view,
                                 const struct inode *live, struct inode *copy)
{
    struct ns_original old = {0};
    struct policy_change list[POLICY_KEYS + 1];
    size_t count = 0;
    if (live == NULL) {
        ns_original(slice->ns, NULL, view, &old);
    }
    for (uint32_t key = 0; key < POLICY_KEYS; key++) {
        if (key != POLICY_GOAL && (old.policy_set & ~POLICY_OF_PLACE) >> key & 1) {
            list[count++] = (struct policy_change){key, false, old.policy_values[key], old.label};
        }
    }
    if (slice->clone->is_encrypted && (count > 0 || copy->has_policy)) {
        list[count++] = (struct policy_change){.key = POLICY_LABEL, .unset = true};
    }
    return count > 0 ? ns_policy_set(slice->ns, copy, list, count, slice->now_ms, slice->changes)
                     : GFS_OK;
}

static void adapt_file(const struct slice *slice, const struct inode *view,
                       const struct inode *live, struct inode *copy)
{
    if (live != NULL && live->goal >= copy->goal) {
        copy->goal = live->goal;
        copy->goal_is_set = live->goal_is_set;
    }
    if (slice->clone->task.goal > copy->goal) {
        copy->goal = slice->clone->task.goal;
        copy->goal_is_set = 0;
    }
    copy->encrypted |= ns_label(slice->ns, view) == LABEL_ENCRYPTED ||
                       (live != NULL && ns_label(slice->ns, live) == LABEL_ENCRYPTED);
}

static enum gfs_err adapt(const struct slice *slice, const struct inode *view, struct inode *copy)
{
    const struct inode *live = inode_find(slice->ns, view->id);
    enum gfs_err err = changes_reserve(slice->changes, RECORD_INODE_MAX_BYTES);
    if (err != GFS_OK) {
        return err;
    }
    if (ns_file_format(copy) == NS_FORMAT_REGULAR) {
        adapt_file(slice, view, live, copy);
    } else if (copy->is_dir && live != NULL) {
        copy->goal = live->goal;
        copy->goal_is_set = live->goal_is_set;
        /* The top of a snapshot admits only the users whom its directory admits today. */
        if (inode_parent(slice->ns, view)->id == view->id) {
            copy->mode = ns_narrow_mode(slice->ns, copy, live);
        }
    }
    if (copy->goal != view->goal || copy->goal_is_set != view->goal_is_set ||
        copy->encrypted != view->encrypted || copy->mode != view->mode) {
        record_put_inode(slice->ns, copy, slice->changes);
    }
    return copy->is_dir ? adapt_policy(slice, view, live, copy) : GFS_OK;
}

/* ---- the walk ---- */

/* into NULL: it is the top. */
static enum gfs_err add(struct slice *slice, const struct inode *view, struct inode *into)
{
    struct view_clone *clone = slice->clone;
    struct namespace *ns = slice->ns;
    clone->refused =
        into != NULL ? clone->check(ns, slice->user, inode_parent(ns, view), view, false) : NULL;
    if (clone->refused != NULL) {
        return GFS_ERR_ACCESS;
    }
    if (!ARRAY_RESERVE(clone->waiting, clone->cap, clone->count + 1)) {
        return GFS_ERR_NO_MEMORY;
    }
    struct inode *copy = NULL;
    enum gfs_err err = snapshot_add(ns, clone->snapshot, inode_dentry(ns, view), into,
                                    slice->now_ms, slice->changes, &copy);
    if (err == GFS_OK) {
        err = adapt(slice, view, copy);
    }
    if (err == GFS_OK && !copy->has_links &&
        (view->is_dir || inode_chunk_count(view) > SNAPSHOT_PART_CHUNKS)) {
        clone->waiting[clone->count++] =
            (struct view_clone_task){.from = inode_id(view),
                                     .copy = copy->id,
                                     .goal = copy->goal != 0 ? copy->goal : clone->task.goal,
                                     .chunk = SNAPSHOT_PART_CHUNKS};
    }
    return err;
}

static enum gfs_err add_page(struct slice *slice, const struct inode *dir, struct inode *into,
                             bool *ret_more)
{
    struct view_clone *clone = slice->clone;
    struct ns_view_page page;
    enum gfs_err err =
        ns_view_list(slice->ns, dir, (struct path_name){clone->after, clone->after_bytes},
                     NS_VIEW_PAGE, &page);
    for (size_t i = 0; err == GFS_OK && i < page.count; i++) {
        err = add(slice, page.entries[i].inode, into);
        if (slice->changes->len_bytes >= SLICE_BYTES) {
            page.last = page.entries[i].name;
            page.more = true;
            break;
        }
    }
    if (err != GFS_OK) {
        return err;
    }
    if (page.more) {
        clone->after_bytes = page.last.len_bytes;
        memcpy(clone->after, page.last.data, page.last.len_bytes);
    }
    slice->steps += page.more ? SLICE_STEPS : (uint32_t)page.count;
    *ret_more = page.more;
    return GFS_OK;
}

static enum gfs_err run_task(struct slice *slice, const struct inode *view, bool *ret_more)
{
    struct view_clone_task *task = &slice->clone->task;
    for (const struct inode *at = view; at->is_view; at = inode_parent(slice->ns, at)) {
        slice->steps++;
    }
    if (task->copy == 0) {
        return add(slice, view, NULL);
    }
    struct inode *copy = inode_find(slice->ns, task->copy);
    if (view->is_dir) {
        return add_page(slice, view, copy, ret_more);
    }
    enum gfs_err err = snapshot_share_part(slice->ns, copy, view, task->chunk, slice->changes);
    task->chunk += SNAPSHOT_PART_CHUNKS;
    *ret_more = task->chunk < inode_chunk_count(view);
    return err;
}

enum gfs_err view_clone_run(struct view_clone *clone, const struct ns_user *user, int64_t now_ms,
                            struct changes *changes)
{
    struct slice slice = {clone, clone->ns, user, now_ms, changes, 0};
    enum gfs_err err = GFS_OK;
    while (err == GFS_OK && clone->task.from != 0 && !is_full(&slice)) {
        uint32_t views = ns_views_mark(clone->ns);
        bool more = false;
        err = ns_view_open(clone->ns, clone->task.from, NULL, NULL);
        if (err == GFS_OK) {
            err = run_task(&slice, inode_find(clone->ns, clone->task.from), &more);
        }
        ns_views_release(clone->ns, views);
        if (!more) {
            clone->task =
                clone->count > 0 ? clone->waiting[--clone->count] : (struct view_clone_task){0};
            clone->after_bytes = 0;
        }
    }
    clone->snapshot->built = err == GFS_OK && clone->task.from == 0;
    return err;
}
