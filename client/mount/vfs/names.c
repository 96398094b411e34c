/* Operations that look up, add and remove names. Layer 6. */
#include <string.h>
#include <sys/stat.h>

#include "op.h"

#define PIN_TRIES 100U /* how often a name may be replaced between its lookup and the open */

/* ---- lookups ---- */

static bool is_dots(const char *name)
{
    return strcmp(name, ".") == 0 || strcmp(name, "..") == 0;
}

/* If it is not known which call is repeated, the pin gets all the access that it can: a removed
 * file can be opened for writing only by a session that already writes it. */
static enum gfs_err open_pin(struct op *op, const struct gfs_call *call)
{
    static const int GUESSES[] = {GFS_OPEN_READ | GFS_OPEN_WRITE, GFS_OPEN_WRITE, GFS_OPEN_READ};
    struct lookup_state *self = &op->lookup;
    size_t count = self->repeated_flags != 0 ? 1 : sizeof(GUESSES) / sizeof(GUESSES[0]);
    enum gfs_err err = GFS_ERR_ACCESS;
    for (size_t i = 0; i < count && err == GFS_ERR_ACCESS; i++) {
        self->pin_flags = self->repeated_flags != 0 ? self->repeated_flags : GUESSES[i];
        err = gfs_open_at(op->vfs->fs, op->attr.inode, "", self->pin_flags, NULL, &op->new_file,
                          &op->attr, call);
        if (err == GFS_OK && i > 0 && op->attr.nlink == 0) {
            gfs_abandon(op->new_file);
            op->new_file = NULL;
            err = GFS_ERR_STALE_HANDLE;
        }
    }
    return err;
}

static enum gfs_err look_up(struct op *op)
{
    const struct vfs_op *req = op->req;
    struct op_call storage;
    const struct vfs_options *options = &op->vfs->options;
    struct gfs_call *call = op_call(op, &storage);
    bool stays =
        strcmp(req->name, ".") == 0 || (is_dots(req->name) && req->inode == options->root.inode);
    call->flags |= GFS_CALL_AFTER_INVALIDATIONS;
    for (uint32_t tries = 1;; tries++) {
        enum gfs_err err =
            gfs_stat_at(op->vfs->fs, req->inode, stays ? "" : req->name, &op->attr, call);
        /* The kernel asks for these names to open a file handle, which can name any inode. */
        if (err == GFS_OK && is_dots(req->name) && strcmp(options->root_path, "/") != 0) {
            err = inode_check_within(op->vfs->fs, op->attr.inode, options->root.inode, call);
        }
        if (err != GFS_OK ||
            !(S_ISLNK(op->attr.mode) ? op->lookup.wants_target : op->task.is_retry)) {
            return err;
        }
        /* The open or readlink that may follow must not find the inode removed. It reports other
         * failures. */
        if (S_ISREG(op->attr.mode)) {
            err = open_pin(op, call);
        } else if (S_ISLNK(op->attr.mode)) {
            err = gfs_readlink_at(op->vfs->fs, op->attr.inode, "", &op->lookup.target, call);
        }
        if (err != GFS_ERR_STALE_HANDLE || tries == PIN_TRIES) {
            return GFS_OK;
        }
    }
}

static void note_found(struct op *op, uint64_t inode)
{
    struct vfs_handle *pin = NULL;
    if (op->new_file != NULL) {
        pin = vfs_handle_new(op->vfs, inode, op->new_file, op->lookup.pin_flags);
        pin->uid = op->req->uid;
        inode_tag_file(pin->file, VFS_PIN_TAG | op->task.thread);
        op->new_file = NULL;
    }
    vfs_handle_unref(node_found(op->vfs->nodes, &op->task, inode, pin));
}

/* If the name was cached, ESTALE only makes the kernel ask again. That looks like the repetition of
 * a call that begins in the removed directory. */
static bool was_refusal_lost(const struct op *op)
{
    const struct vfs_host *host = &op->vfs->host;
    return op->err == GFS_ERR_STALE_HANDLE && op->task.repeats_refused &&
           op->task.node != op->vfs->nodes->root &&
           node_is_path_outdated(op->vfs->nodes, &op->task) &&
           (host->may_begin_in == NULL || !host->may_begin_in(host->arg, op->req));
}

/* Only a rename, a link or a creation goes on after a lookup that has found a file, or nothing. */
static bool is_later_call(const struct op *op)
{
    const struct vfs_host *host = &op->vfs->host;
    return op->task.is_retry && op->task.is_past_end && host->walks_once != NULL &&
           host->walks_once(host->arg, op->req);
}

static void found_nothing(struct op *op)
{
    struct vfs *vfs = op->vfs;
    op->task.is_retry &= !was_refusal_lost(op);
    op->task.is_retry &= !is_later_call(op);
    if (op->task.is_retry && (op->task.thread != 0 || op->err != GFS_ERR_STALE_HANDLE)) {
        note_found(op, 0);
    } else if ((op->err == GFS_ERR_STALE_HANDLE && op_is_repeated(op) != VFS_NO) ||
               (node_is_path_outdated(vfs->nodes, &op->task) && op_may_refuse(op))) {
        op_refuse_path(op);
        return;
    }
    if (vfs->options.caches_missing_names && !op->task.is_retry) {
        op->req->entry.name_s =
            node_give_name(vfs->nodes, &op->task, op->task.node, op->req->name, NULL);
    }
    op_end(op, GFS_OK);
}

static void looked_up(struct op *op)
{
    const char *name = op->req->name;
    bool is_missing =
        op->err == GFS_ERR_NOT_FOUND || (op->err == GFS_ERR_STALE_HANDLE && !op_is_in_snapshot(op));
    if (is_missing && is_dots(name)) {
        op_end(op, GFS_ERR_NOT_FOUND);
        return;
    }
    if (op->err == GFS_ERR_NOT_FOUND) {
        node_note_missing(op->vfs->nodes, &op->task, name);
    }
    if (is_missing && !op->req->is_abandoned) {
        found_nothing(op);
        return;
    }
    if (op_pauses_reply(op, looked_up)) {
        return;
    }
    bool is_cached = !op->task.is_retry && !is_dots(name);
    bool is_given = op_give_entry(op, op->task.node, is_cached ? name : NULL);
    if (is_given && op->lookup.target != NULL) {
        node_keep_target(op->vfs->nodes, op->attr.inode, &op->lookup.target);
    }
    if (is_given && op->task.is_retry) {
        note_found(op, op->attr.inode);
    }
    op_complete(op);
}

/* Whether the master would let the caller search the directory, as far as its mode tells. */
static bool may_search(const struct op *op)
{
    const struct vfs_options *options = &op->vfs->options;
    const struct node *dir = op->task.node;
    const uint32_t all = S_IXUSR | S_IXGRP | S_IXOTH;
    uint32_t uid = options->acts_for_callers ? op->req->uid : options->identity.uid;
    /* Root may be squashed, but then it does not own the directories that it makes. */
    bool is_itself = uid != 0 || (dir->maker != 0 && dir->maker == op->req->thread);
    uint32_t needed = uid == dir->attr.uid && is_itself ? S_IXUSR : all;
    return !options->identity.is_proven ||
           (node_has_current_attr(op->vfs->nodes, dir) && !dir->attr.has_xattrs &&
            (dir->attr.mode & needed) == needed);
}

/* The kernel asks again for a name that it has cached, before it creates or replaces that. */
static bool knows_entry(struct op *op)
{
    struct node_table *nodes = op->vfs->nodes;
    if (!node_is_delegated(op->task.node) || !node_has_lease(nodes, &op->task) || !may_search(op)) {
        return false;
    }
    const struct node_task of_entry = {.node = node_named(nodes, op->task.node, op->req->name)};
    const struct node *entry = of_entry.node;
    if (entry == NULL || S_ISLNK(entry->attr.mode) || entry->sync.is_wanted ||
        !node_knows_attr(nodes, &of_entry) || node_delays_reply(nodes, &entry->attr)) {
        return false;
    }
    op->attr = entry->attr;
    return true;
}

void op_lookup(struct op *op)
{
    struct node_table *nodes = op->vfs->nodes;
    const char *name = op->req->name;
    op->lookup.wants_target = op->task.is_retry || nodes_has_retries(nodes);
    op->wants_lease =
        !is_dots(name) && node_lacks_name(nodes, op->task.node, name) && may_search(op);
    if (op->wants_lease && node_has_lease(nodes, &op->task)) {
        op->err = GFS_ERR_NOT_FOUND;
        found_nothing(op);
    } else if (knows_entry(op)) {
        looked_up(op);
    } else {
        op_run(op, NODE_QUERIES, look_up, looked_up);
    }
}

static enum gfs_err read_link(struct op *op)
{
    struct op_call storage;
    char *target;
    enum gfs_err err =
        gfs_readlink_at(op->vfs->fs, op->req->inode, "", &target, op_call(op, &storage));
    if (err == GFS_OK) {
        op->req->result = target;
    }
    return err;
}

void op_readlink(struct op *op)
{
    const char *target = op->task.is_retry ? op->task.node->target : NULL;
    /* A repetition would have looked the link up, so this is a later call of the same thread. */
    op->task.is_retry = target != NULL;
    op->req->result = target != NULL ? strdup(target) : NULL;
    if (op->req->result != NULL) {
        op_end(op, GFS_OK);
    } else {
        op_run(op, NODE_QUERIES, read_link, op_complete);
    }
}

/* ---- new names ---- */

enum gfs_err op_new_mode(const struct op *op, bool dir_has_no_xattrs, const struct gfs_call *call,
                         uint32_t *ret_mode)
{
    const struct vfs_op *req = op->req;
    enum gfs_err err = GFS_ERR_NO_ATTR;
    if (!dir_has_no_xattrs) {
        char *acl = NULL;
        size_t acl_bytes;
        err = gfs_getxattr_at(op->vfs->fs, req->inode, "", "system.posix_acl_default", &acl,
                              &acl_bytes, call);
        gfs_free(acl);
    }
    if (err != GFS_OK && err != GFS_ERR_NO_ATTR) {
        return err;
    }
    *ret_mode = err == GFS_OK ? req->mode : req->mode & ~req->umask;
    return GFS_OK;
}

static enum gfs_err make(struct op *op)
{
    const struct vfs_op *req = op->req;
    struct gfs *fs = op->vfs->fs;
    struct op_call storage;
    const struct gfs_call *call = op_call_with_extras(op, &storage);
    if (req->type == VFS_SYMLINK) {
        return gfs_symlink_at(fs, req->inode, req->name, req->name2, &op->attr, call);
    }
    uint32_t mode;
    enum gfs_err err = op_new_mode(op, op->mknod.dir_has_no_xattrs, call, &mode);
    if (err != GFS_OK) {
        return err;
    }
    if (req->type == VFS_MKDIR) {
        return gfs_mkdir_at(fs, req->inode, req->name, mode & ALLPERMS, 0, &op->attr, call);
    }
    return gfs_mknod_at(fs, req->inode, req->name, mode, req->attr.rdev, &op->attr, call);
}

void op_give_made(struct op *op)
{
    /* The answer to a repeated request shows the directory as it is by then. */
    bool is_dir = op_give_entry(op, op->task.node, op->req->name) && op->req->type == VFS_MKDIR;
    if (is_dir) {
        node_note_maker(op->vfs->nodes, &op->task, op->attr.inode);
    }
    if (is_dir && op->extras.has_dirs) {
        node_begin_listing(op->vfs->nodes, &op->task, op->attr.inode, op->attr.change);
    }
}

static void made(struct op *op)
{
    op_give_made(op);
    op_complete(op);
}

void op_mknod(struct op *op)
{
    op->mknod.dir_has_no_xattrs = node_has_no_xattrs(op->vfs->nodes, op->task.node);
    op_run(op, NODE_CHANGES, make, made);
}

static enum gfs_err make_link(struct op *op)
{
    const struct vfs_op *req = op->req;
    struct op_call storage;
    return gfs_link_at(op->vfs->fs, req->inode, "", req->inode2, req->name2, &op->attr,
                       op_call_with_extras(op, &storage));
}

static void linked(struct op *op)
{
    node_changed(op->vfs->nodes, op->task.node, false);
    op_give_entry(op, op->node2, op->req->name2);
    op_complete(op);
}

/* The kernel has locked the directory, so it must not wait behind the file's writes. */
static void begin_link(struct op *op)
{
    const struct node *node = op->task.node;
    if (node->attr.nlink == 0 && node->sync.has_failed) {
        op_end(op, GFS_ERR_IO);
    } else {
        op_run(op, NODE_QUERIES, make_link, linked);
    }
}

/* The first name of a temporary file publishes it, and so must follow its data. */
void op_link(struct op *op)
{
    const struct node *node = op->task.node;
    if (node->attr.nlink > 0 || (!node->sync.is_wanted && !node->sync.is_running)) {
        begin_link(op);
    } else {
        op_wait(op, node_wait_sync, begin_link);
    }
}

/* ---- removals ---- */

static enum gfs_err remove_name(struct op *op)
{
    const struct vfs_op *req = op->req;
    struct op_call storage;
    return gfs_remove_at(op->vfs->fs, req->inode, req->name,
                         req->type == VFS_RMDIR ? GFS_REMOVE_DIR : 0,
                         op_call_with_extras(op, &storage));
}

void op_removed(struct op *op)
{
    if (op->err == GFS_OK && !op->req->is_abandoned && op->req->type == VFS_RMDIR) {
        const struct node *known = node_named(op->vfs->nodes, op->task.node, op->req->name);
        nodes_dir_removed(op->vfs->nodes, known != NULL ? known->inode : op->extras.named[0]);
    }
    if (op->err == GFS_OK && !op->req->is_abandoned) {
        node_name_removed(op->vfs->nodes, op->task.node, op->req->name);
    }
    if (op->err == GFS_OK && op->req->type == VFS_RMDIR) {
        node_expect_more_removals(op->vfs->nodes, op->task.node, op->req->uid);
    }
    /* The answer to a repeated request says nothing of the present. */
    if (op->err == GFS_OK && op->extras.has_dirs) {
        node_note_missing(op->vfs->nodes, &op->task, op->req->name);
    }
    op_complete(op);
}

void op_unlink(struct op *op)
{
    op_run(op, NODE_CHANGES, remove_name, op_removed);
}

static enum gfs_err move_name(struct op *op)
{
    const struct vfs_op *req = op->req;
    struct op_call storage;
    return gfs_rename_at(op->vfs->fs, req->inode, req->name, req->inode2, req->name2, req->flags,
                         op_call_with_extras(op, &storage));
}

void op_moved(struct op *op)
{
    const struct vfs_op *req = op->req;
    struct node_table *nodes = op->vfs->nodes;
    const uint64_t *named = op->extras.named;
    if (op->err != GFS_OK || req->is_abandoned) {
        op_complete(op);
        return;
    }
    if (!(req->flags & GFS_RENAME_EXCHANGE) && named[1] != named[0]) {
        nodes_dir_removed(nodes, named[1]);
    }
    node_name_moved(nodes, op->task.node, req->name, op->node2, req->name2,
                    (req->flags & GFS_RENAME_EXCHANGE) != 0);
    if (!nodes_may_inherit(nodes, named[0], named[1])) {
        op_complete(op);
    } else if (op_then(op, op_complete)) {
        node_wait_attr_drop(nodes, &op->task, named[0]);
    }
}

/* A resent rename may find none. */
static enum gfs_err find_source(struct op *op)
{
    const struct vfs_op *req = op->req;
    struct op_call storage;
    bool is_second = op->rename.is_second_source;
    op->attr = (struct gfs_inode_attr)OP_ATTR_INIT;
    enum gfs_err err =
        gfs_stat_at(op->vfs->fs, is_second ? req->inode2 : req->inode,
                    is_second ? req->name2 : req->name, &op->attr, op_call(op, &storage));
    return err == GFS_ERR_NOT_FOUND ? GFS_OK : err;
}

static void found_source(struct op *op);

static void source_synced(struct op *op)
{
    op_queue(op, NODE_CHANGES, found_source);
}

/* With `async`, a file that is still open counts as closed before its rename. */
static bool awaits_source_data(struct op *op)
{
    if (!op->vfs->options.async || op->attr.inode == 0 || op->rename.has_awaited_data) {
        return false;
    }
    op->rename.has_awaited_data = true;
    bool has_data = vfs_sync_open_file(op->vfs, op->attr.inode);
    if (has_data) {
        op_wait(op, node_wait_closes, source_synced);
    }
    return has_data;
}

/* A file with lost data must not be published. A directory may contain one. */
static bool takes_source_loss(const struct op *op)
{
    if (S_ISDIR(op->attr.mode)) {
        return op_take_loss(op) != GFS_OK;
    }
    return op_take_own_loss(op, op->attr.inode) || node_has_loss(op->vfs->nodes, op->attr.inode);
}

static void found_source(struct op *op)
{
    if (op->err != GFS_OK) {
        op_complete(op);
    } else if (awaits_source_data(op)) {
        return;
    } else if (takes_source_loss(op)) {
        op_end(op, GFS_ERR_IO);
    } else if (!op->rename.is_second_source && (op->req->flags & GFS_RENAME_EXCHANGE)) {
        op->rename = (struct rename_state){.is_second_source = true};
        op_work(op, find_source, found_source);
    } else {
        op_work(op, move_name, op_moved);
    }
}

void op_rename(struct op *op)
{
    const struct node_table *nodes = op->vfs->nodes;
    bool has_loss = nodes->loss_count > 0 || op->vfs->lost_closers != NULL;
    if (has_loss || (op->vfs->options.async && nodes->memory_bytes > 0)) {
        op_run(op, NODE_CHANGES, find_source, found_source);
    } else {
        op_run(op, NODE_CHANGES, move_name, op_moved);
    }
}
