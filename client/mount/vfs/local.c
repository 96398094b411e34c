/*
 * Changes in delegated directories, which return before the master knows of them. Layer 6.
 *
 * The master must not refuse them later. So only the plain cases are made here: by the user to whom
 * the directory is delegated, on names and inodes that are known, and without special bits,
 * extended attributes or a retention. All others go to the master, after the log.
 */
#include <fcntl.h>
#include <sys/stat.h>

#include "op.h"

#define SPECIAL_BITS (S_ISUID | S_ISGID | S_ISVTX)
#define NS_PER_S     1000000000

/* ---- what may be changed ---- */

/* NULL: the operation cannot change it here. */
static struct node_delegation *own_dir(const struct op *op, uint64_t inode)
{
    struct node_table *nodes = op->vfs->nodes;
    struct node_delegation *held = node_held_delegation(nodes, inode);
    if (held == NULL || !op_is_user(op, held->user)) {
        return NULL;
    }
    const struct node *dir = node_use_delegation(nodes, inode)->dir;
    uint32_t own_changes = dir == op->task.node && op->task.has_place;
    bool is_quiet = dir->running[NODE_CHANGES] == own_changes && dir->interrupted == 0;
    return is_quiet && node_has_current_attr(nodes, dir) ? held : NULL;
}

static bool lacks(const struct op *op, struct node *dir, const char *name)
{
    return node_lacks_name(op->vfs->nodes, dir, name);
}

static bool is_plain_file(const struct op *op, const struct node *node)
{
    if (node == NULL || !S_ISREG(node->attr.mode) || node->has_loss || node->sync.has_failed ||
        node->interrupted > 0) {
        return false;
    }
    const struct gfs_inode_attr *attr = &node->attr;
    /* Another name may be in a bucket, or in a directory that is not delegated. So several must all
     * be in `logged.dir`, which the mount keeps while the file has changes in the log. */
    bool has_own_names = attr->nlink == 1 || (attr->nlink > 1 && node->logged.count > 0 &&
                                              attr->nlink == node->logged.nlink);
    return has_own_names && !attr->has_xattrs && attr->retention_mode == 0 && !attr->legal_hold &&
           (node->logged.count > 0 || node_has_current_attr(op->vfs->nodes, node));
}

/* ---- the log ---- */

static struct node_change change_of(const struct op *op, enum gfs_msg type, struct node *dir,
                                    struct node *target)
{
    return (struct node_change){
        .what = {.type = type,
                 .time_ns = fs_stamp(op->vfs->fs),
                 .name = op->req->name,
                 .attr = target != NULL ? target->attr : op->attr},
        .dir = dir,
        .target = target,
    };
}

/* The operation then ends as if the master had answered. */
static void log_change(struct op *op, const struct node_change *change)
{
    nodes_log(op->vfs->nodes, change);
    op_note_changer(op);
    op->err = GFS_OK;
    op->extras = (struct inode_extras){.has_dirs = true, .dirs = {change->dir->attr}};
    if (change->dir2 != NULL) {
        op->extras.dirs[1] = change->dir2->attr;
    }
}

static void set_times(struct gfs_inode_attr *inout_attr, int64_t time_ns)
{
    inout_attr->atime_s = inout_attr->mtime_s = inout_attr->ctime_s = time_ns / NS_PER_S;
    inout_attr->atime_ns = inout_attr->mtime_ns = inout_attr->ctime_ns = time_ns % NS_PER_S;
}

/* ---- new names ---- */

static void made_spare(struct op *op)
{
    op_stock_spare(op);
    op->has_made_spare = true;
    if (op_then(op, op->after_log)) {
        op->after_log(op);
    }
}

static void make_spare(struct op *op)
{
    op_work(op, op_make_spare, made_spare);
}

static bool create(struct op *op)
{
    const struct vfs_op *req = op->req;
    struct node_delegation *held = own_dir(op, req->inode);
    uint32_t mode = req->mode & ~req->umask & ALLPERMS;
    op->open.flags = op_open_flags(req->flags);
    if (held == NULL || (req->flags & O_TMPFILE) == O_TMPFILE ||
        !(op->open.flags & GFS_OPEN_WRITE) || (mode & SPECIAL_BITS) != 0 ||
        !lacks(op, held->dir, req->name)) {
        return false;
    }
    op->open.wants_chunk = op_follows_writes(op, 1);
    struct spare_pool *pool = op_find_spares(op, held, mode);
    if (pool == NULL || !op_take_spare(op, pool)) {
        if (pool != NULL && !op->has_made_spare) {
            op_queue(op, NODE_CHANGES, make_spare);
        }
        return pool != NULL && !op->has_made_spare;
    }
    struct node_change change = change_of(op, GFS_MSG_LINK, held->dir, NULL);
    set_times(&op->attr, change.what.time_ns);
    op->err = GFS_OK;
    op->open.was_created = true;
    struct vfs_handle *handle = op_give_created(op);
    handle->refs++;
    handle->is_nameless = true;
    vfs_handle_save_unsynced(handle);
    change.target = handle->core.node;
    change.handle = &handle->core;
    change.what.file = handle->file;
    log_change(op, &change);
    op->req->entry.attr.nlink = 1;
    op_complete(op);
    return true;
}

static bool make_dir(struct op *op)
{
    const struct vfs_op *req = op->req;
    struct node_table *nodes = op->vfs->nodes;
    struct node_delegation *held = own_dir(op, req->inode);
    uint32_t mode = req->mode & ~req->umask & ALLPERMS;
    if (held == NULL || (mode & (SPECIAL_BITS | S_IRWXU)) != S_IRWXU ||
        !lacks(op, held->dir, req->name)) {
        return false;
    }
    op->attr = (struct gfs_inode_attr){.struct_size = sizeof(op->attr),
                                       .inode = nodes_next_inode(nodes, held),
                                       .mode = S_IFDIR | mode,
                                       .nlink = 2,
                                       .uid = held->grant.uid,
                                       .gid = held->grant.gid,
                                       .goal = held->dir->attr.goal};
    if (op->attr.inode == 0) {
        return false;
    }
    struct node_change change = change_of(op, GFS_MSG_MKDIR, held->dir, NULL);
    set_times(&op->attr, change.what.time_ns);
    op->attr.change = (uint64_t)change.what.time_ns + 1;
    op->err = GFS_OK;
    op->extras.has_dirs = true;
    op_give_made(op);
    change.target = node_ref(nodes, op->attr.inode);
    log_change(op, &change);
    node_unref(nodes, change.target);
    op_complete(op);
    return true;
}

static bool make_link(struct op *op)
{
    struct node *file = op->task.node;
    const struct node_delegation *held = own_dir(op, op->req->inode2);
    if (held == NULL || file->logged.count == 0 || file->logged.dir != held->dir->inode ||
        !is_plain_file(op, file) || (file->attr.uid != held->grant.uid && !held->grant.may_chown) ||
        file->attr.nlink > 1 || !lacks(op, held->dir, op->req->name2) || !op_knows_attr(op)) {
        return false;
    }
    struct node_change change = change_of(op, GFS_MSG_LINK, held->dir, file);
    change.what.name = op->req->name2;
    vfs_sync_open_file(op->vfs, file->inode);
    log_change(op, &change);
    op->attr.nlink = file->attr.nlink;
    op_give_entry(op, op->node2, op->req->name2);
    op_complete(op);
    return true;
}

/* ---- removals and renames ---- */

static bool remove_name(struct op *op)
{
    const struct vfs_op *req = op->req;
    const struct node_delegation *held = own_dir(op, req->inode);
    struct node *target = held != NULL ? node_named(op->vfs->nodes, held->dir, req->name) : NULL;
    if (target == NULL) {
        return false;
    }
    const struct node_delegation *below =
        req->type == VFS_RMDIR ? own_dir(op, target->inode) : NULL;
    bool is_empty = below != NULL && below->grant.is_removable && target->attr.entry_count == 0;
    if (req->type == VFS_RMDIR ? !is_empty : !is_plain_file(op, target)) {
        return false;
    }
    struct node_change change = change_of(op, GFS_MSG_REMOVE, held->dir, target);
    change.what.which = req->type == VFS_RMDIR ? GFS_REMOVE_DIR : 0;
    log_change(op, &change);
    op_removed(op);
    return true;
}

static bool move_name(struct op *op)
{
    const struct vfs_op *req = op->req;
    struct node_table *nodes = op->vfs->nodes;
    const struct node_delegation *from = own_dir(op, req->inode), *to = own_dir(op, req->inode2);
    if (from == NULL || to == NULL || from->grant.policies != to->grant.policies ||
        (req->flags & ~(uint32_t)GFS_RENAME_NO_REPLACE) != 0 || op->vfs->lost_closers != NULL) {
        return false;
    }
    struct node *file = node_named(nodes, from->dir, req->name);
    struct node *replaced = node_named(nodes, to->dir, req->name2);
    bool may_replace = req->flags == 0 && replaced != file && is_plain_file(op, replaced);
    if (!is_plain_file(op, file) || (file->attr.nlink > 1 && from != to) ||
        !(replaced != NULL ? may_replace : lacks(op, to->dir, req->name2))) {
        return false;
    }
    struct node_change change = change_of(op, GFS_MSG_RENAME, from->dir, file);
    change.what.name2 = req->name2;
    change.dir2 = to->dir;
    change.replaced = replaced;
    vfs_sync_open_file(op->vfs, file->inode);
    log_change(op, &change);
    op->rename.has_freed_name = true;
    node_note_missing(nodes, &op->task, req->name);
    op_moved(op);
    return true;
}

/* ---- attributes ---- */

/* Of a delegated directory, or of a file that has changes in the log. */
static const struct node_delegation *dir_of_new(const struct op *op)
{
    const struct node *node = op->task.node;
    if (node->delegation != NULL) {
        return own_dir(op, node->inode);
    }
    return node->logged.count > 0 && is_plain_file(op, node) ? own_dir(op, node->logged.dir) : NULL;
}

static bool may_set(const struct op *op, const struct node_delegation *held,
                    const struct gfs_inode_attr *before, const struct gfs_inode_attr *after)
{
    bool keeps_owner = after->uid == before->uid && after->gid == before->gid;
    bool is_allowed = held->grant.may_chown || (keeps_owner && before->uid == held->grant.uid);
    /* Others may be using what is below a directory that the master has. */
    bool is_unsent = held->made_at > op->vfs->nodes->log.settled;
    bool closes_dir = S_ISDIR(after->mode) &&
                      ((before->mode & ~after->mode) != 0 || (!keeps_owner && !is_unsent));
    return is_allowed && !closes_dir && ((after->mode | before->mode) & SPECIAL_BITS) == 0 &&
           (uint64_t)after->atime_s <= UINT32_MAX && (uint64_t)after->mtime_s <= UINT32_MAX;
}

static bool set_attr(struct op *op)
{
    const uint32_t owner = GFS_SET_UID | GFS_SET_GID, which = op->req->flags;
    struct node *node = op->task.node;
    const struct node_delegation *held = dir_of_new(op);
    if (held == NULL || (which & GFS_SET_SIZE) || !op_knows_attr(op)) {
        return false;
    }
    struct node_change change = change_of(op, GFS_MSG_SETATTR, held->dir, node);
    struct node_deferred now = {.which = (which & GFS_SET_ATIME_NOW ? GFS_SET_ATIME : 0) |
                                         (which & GFS_SET_MTIME_NOW ? GFS_SET_MTIME : 0)};
    struct gfs_inode_attr *after = &change.what.attr;
    set_times(&now.attr, change.what.time_ns);
    node_overlay(&(struct node_deferred){.which = which, .attr = op->req->attr}, after);
    node_overlay(&now, after);
    bool keeps_owner = after->uid == op->attr.uid && after->gid == op->attr.gid;
    change.what.which = (which | now.which) &
                        (GFS_SET_MODE | GFS_SET_ATIME | GFS_SET_MTIME | (keeps_owner ? 0 : owner));
    /* The file's sync can take it along. */
    bool may_defer = keeps_owner && node->logged.which == 0 && op_may_defer(op);
    /* A chown that changes nothing would set only the ctime, as the changes in the log will. */
    if (may_defer || !may_set(op, held, &op->attr, after) ||
        (change.what.which == 0 && node->logged.count == 0)) {
        return false;
    }
    if (change.what.which != 0) {
        vfs_sync_open_file(op->vfs, node->inode);
        nodes_log(op->vfs->nodes, &change);
        op_note_changer(op);
        node_overlay(&(struct node_deferred){.which = change.what.which, .attr = *after},
                     &op->attr);
    }
    op->err = GFS_OK;
    op_complete_attr(op);
    return true;
}

bool op_changes_locally(struct op *op, op_step_fn *again)
{
    static bool (*const CHANGES[VFS_OP_TYPES])(struct op * op) = {
        [VFS_CREATE] = create,      [VFS_MKDIR] = make_dir,    [VFS_LINK] = make_link,
        [VFS_UNLINK] = remove_name, [VFS_RMDIR] = remove_name, [VFS_RENAME] = move_name,
        [VFS_SETATTR] = set_attr,
    };
    const struct node_log *log = &op->vfs->nodes->log;
    if (CHANGES[op->req->type] == NULL || log->delegations == NULL || op->task.is_retry ||
        op->req->is_resent || (log->session != 0 && log->session != op->vfs->guarded_session)) {
        return false;
    }
    if (log->count >= NODE_LOG_MAX) {
        op_await_change(op, log->settled + 1, again);
        return true;
    }
    if (node_awaits_grant(op->task.node) && !op->has_awaited_grant) {
        op->has_awaited_grant = true;
        op_wait(op, node_wait_grant, again);
        return true;
    }
    op->after_log = again;
    return CHANGES[op->req->type](op);
}
