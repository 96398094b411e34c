/* The system calls that open files and change names. See sim_kernel.h. */
#include <assert.h>
#include <fcntl.h>
#include <stdlib.h>
#include <string.h>
#include <sys/stat.h>

#include "sim_kernel_names.h"

#define DIRENT_PLUS_BYTES 152U /* without its name */

/* ---- new names ---- */

/* Sends `op`, which gives the negative *dentry an inode. */
static enum gfs_err add_name(const struct walk *walk, struct kernel_dentry **dentry,
                             struct vfs_op *op)
{
    enum gfs_err err = walk_check_permission(walk, walk->dir->inode);
    if (err != GFS_OK) {
        return err;
    }
    err = kernel_call(walk->caller, op);
    if (err == GFS_ERR_EXISTS) {
        dentry_invalidate(*dentry);
    }
    if (err != GFS_OK) {
        return err;
    }
    if (op->entry.attr.inode == 0 || ((op->entry.attr.mode ^ op->mode) & S_IFMT) != 0) {
        sim_fail("%s of %s gave an invalid entry", vfs_op_name(op->type), walk->name);
    }
    err = dentry_instantiate(walk->caller->kernel, dentry, &op->entry, 0);
    walk->dir->inode->stale = KERNEL_STALE_ALL;
    return err;
}

static enum gfs_err make_last(struct walk *walk)
{
    struct kernel_dentry *dentry = NULL;
    struct vfs_op op = dentry_op(walk->dir, VFS_MKNOD, walk->name);
    op.type = S_ISDIR(walk->mode) ? VFS_MKDIR : S_ISLNK(walk->mode) ? VFS_SYMLINK : VFS_MKNOD;
    op.mode = walk->mode;
    op.name2 = walk->path2;
    kernel_down(&walk->dir->inode->sem, true);
    enum gfs_err err = walk_lookup_locked(walk, true, &dentry);
    walk->is_final = err != GFS_OK;
    if (err == GFS_OK) {
        err = dentry->inode != NULL ? GFS_ERR_EXISTS : add_name(walk, &dentry, &op);
    }
    kernel_up(&walk->dir->inode->sem);
    dentry_put(dentry);
    return err;
}

enum gfs_err kernel_make(struct kernel_caller *caller, const char *path, uint32_t mode,
                         const char *target)
{
    struct walk walk = {.caller = caller, .mode = mode, .path2 = target};
    caller->makes_name = true;
    enum gfs_err err = walk_run(&walk, path, make_last);
    caller->makes_name = false;
    return err;
}

/* ---- open and close ---- */

/* Sets walk->file if it sent CREATE. The caller puts *ret_dentry in any case. */
static enum gfs_err find_or_create(struct walk *walk, struct kernel_dentry **ret_dentry)
{
    bool is_exclusive = (walk->flags & O_EXCL) != 0;
    if (walk->caller->kernel->options.is_recent && !is_exclusive) {
        enum gfs_err err = walk_lookup_cached(walk, ret_dentry);
        if (err != GFS_OK || (*ret_dentry != NULL && (*ret_dentry)->inode != NULL)) {
            return err;
        }
        dentry_put(*ret_dentry);
        *ret_dentry = NULL;
    }
    kernel_down(&walk->dir->inode->sem, true);
    enum gfs_err err = walk_lookup_locked(walk, is_exclusive, ret_dentry);
    if (err == GFS_OK && (*ret_dentry)->inode == NULL) {
        struct vfs_op op = dentry_op(walk->dir, VFS_CREATE, walk->name);
        op.flags = (uint32_t)walk->flags;
        op.mode = S_IFREG | 0666;
        err = add_name(walk, ret_dentry, &op);
        if (err == GFS_OK) {
            walk->file = kernel_file_new((*ret_dentry)->inode, walk->flags, &op);
        }
    } else if (err == GFS_OK && is_exclusive) {
        err = GFS_ERR_EXISTS;
    }
    kernel_up(&walk->dir->inode->sem);
    return err;
}

/* The daemon hears nothing of a FIFO's open. */
static enum gfs_err open_inode(struct walk *walk, struct kernel_inode *inode)
{
    struct vfs_op op = {.type = S_ISDIR(inode->attr.mode) ? VFS_OPENDIR : VFS_OPEN,
                        .inode = inode->attr.inode,
                        .flags = (uint32_t)(walk->flags & ~(O_CREAT | O_EXCL | O_TRUNC))};
    enum gfs_err err = walk_check_permission(walk, inode);
    if (err == GFS_OK && !S_ISFIFO(inode->attr.mode)) {
        err = kernel_call(walk->caller, &op);
    }
    if (err != GFS_OK) {
        return err;
    }
    struct kernel_file *file = kernel_file_new(inode, walk->flags, &op);
    struct vfs_op truncation = {.flags = GFS_SET_SIZE}; /* without the handle */
    if ((walk->flags & O_TRUNC) != 0 &&
        kernel_inode_setattr(walk->caller, inode, &truncation) != GFS_OK) {
        kernel_file_put(file);
        return truncation.err;
    }
    walk->file = file;
    return GFS_OK;
}

static enum gfs_err open_last(struct walk *walk)
{
    struct kernel_dentry *dentry = NULL;
    enum gfs_err err = GFS_OK;
    if (walk->name[0] == '\0') {
        dentry = walk->dir;
        dentry->refs++;
    } else if ((walk->flags & O_CREAT) != 0) {
        err = find_or_create(walk, &dentry);
    } else {
        err = walk_lookup(walk, &dentry);
    }
    if (err == GFS_OK && walk->file == NULL) {
        err = open_inode(walk, dentry->inode);
    }
    if (err != GFS_OK) {
        dentry_put(dentry);
        return err;
    }
    assert(walk->file != NULL);
    walk->file->dentry = dentry;
    return GFS_OK;
}

enum gfs_err kernel_open(struct kernel_caller *caller, const char *path, int flags,
                         struct kernel_file **ret_file)
{
    struct walk walk = {.caller = caller, .flags = flags};
    caller->walks_on = (flags & O_CREAT) != 0;
    enum gfs_err err = walk_run(&walk, path, open_last);
    caller->walks_on = false;
    *ret_file = walk.file;
    return err;
}

enum gfs_err kernel_flush(struct kernel_caller *caller, struct kernel_file *file)
{
    struct vfs_op op = {.type = VFS_FLUSH,
                        .inode = file->inode->attr.inode,
                        .handle = file->handle,
                        .lock.owner = caller->id};
    return S_ISREG(file->inode->attr.mode) ? kernel_call(caller, &op) : GFS_OK;
}

enum gfs_err kernel_close(struct kernel_caller *caller, struct kernel_file *file)
{
    enum gfs_err err = kernel_flush(caller, file);
    dentry_put(file->dentry);
    kernel_file_put(file);
    return err;
}

/* ---- stat, unlink and rename ---- */

static enum gfs_err stat_last(struct walk *walk)
{
    struct kernel_dentry *dentry = NULL;
    enum gfs_err err = walk_lookup(walk, &dentry);
    if (err == GFS_OK) {
        err = kernel_inode_refresh(walk->caller, dentry->inode, 0, KERNEL_STALE_ALL, walk->attr);
        dentry_put(dentry);
    }
    return err;
}

enum gfs_err kernel_stat(struct kernel_caller *caller, const char *path,
                         struct gfs_inode_attr *ret_attr)
{
    struct walk walk = {.caller = caller, .attr = ret_attr};
    return walk_run(&walk, path, stat_last);
}

static void note_unlinked(struct kernel_dentry *dentry)
{
    struct kernel_inode *inode = dentry->inode;
    kernel_inode_touch(inode, KERNEL_STALE_CTIME);
    inode->is_dead = S_ISDIR(inode->attr.mode);
    dentry_invalidate(dentry);
}

static enum gfs_err remove_name(const struct walk *walk, struct kernel_dentry *dentry)
{
    struct kernel_inode *inode = dentry->inode;
    enum gfs_err err =
        inode != NULL ? walk_check_permission(walk, walk->dir->inode) : GFS_ERR_NOT_FOUND;
    if (err != GFS_OK) {
        return err;
    }
    struct vfs_op op =
        dentry_op(walk->dir, S_ISDIR(inode->attr.mode) ? VFS_RMDIR : VFS_UNLINK, walk->name);
    kernel_down(&inode->sem, true);
    err = kernel_call(walk->caller, &op);
    if (err == GFS_OK) {
        walk->dir->inode->stale = KERNEL_STALE_ALL;
        note_unlinked(dentry);
    } else if (err == GFS_ERR_CANCELLED || err == GFS_ERR_NOT_FOUND) {
        dentry_invalidate(dentry);
    }
    kernel_up(&inode->sem);
    return err;
}

static enum gfs_err remove_last(struct walk *walk)
{
    struct kernel_dentry *dentry = NULL;
    kernel_down(&walk->dir->inode->sem, true);
    enum gfs_err err = walk_lookup_locked(walk, false, &dentry);
    if (err == GFS_OK) {
        err = remove_name(walk, dentry);
    }
    kernel_up(&walk->dir->inode->sem);
    dentry_put(dentry);
    return err;
}

enum gfs_err kernel_remove(struct kernel_caller *caller, const char *path)
{
    struct walk walk = {.caller = caller};
    return walk_run(&walk, path, remove_last);
}

/* In the order of their numbers, which puts a parent first. `b` may be NULL or equal to `a`. */
static void lock_both(struct kernel_inode *a, struct kernel_inode *b)
{
    bool is_b_first = b != NULL && b->attr.inode < a->attr.inode;
    kernel_down(is_b_first ? &b->sem : &a->sem, true);
    if (b != NULL && b != a) {
        kernel_down(is_b_first ? &a->sem : &b->sem, true);
    }
}

static void unlock_both(struct kernel_inode *a, struct kernel_inode *b)
{
    kernel_up(&a->sem);
    if (b != NULL && b != a) {
        kernel_up(&b->sem);
    }
}

static enum gfs_err move_name(const struct walk *from, const struct walk *to,
                              struct kernel_dentry *source, struct kernel_dentry *target)
{
    if (source->inode == target->inode) {
        return GFS_OK;
    }
    enum gfs_err err = walk_check_permission(from, from->dir->inode);
    if (err != GFS_OK) {
        return err;
    }
    struct vfs_op op = dentry_op(from->dir, VFS_RENAME, from->name);
    op.inode2 = to->dir->inode->attr.inode;
    op.name2 = to->name;
    lock_both(source->inode, target->inode);
    err = kernel_call(from->caller, &op);
    if (err == GFS_OK) {
        source->inode->stale |= KERNEL_STALE_CTIME;
        from->dir->inode->stale = KERNEL_STALE_ALL;
        to->dir->inode->stale = KERNEL_STALE_ALL;
        if (target->inode != NULL) {
            note_unlinked(target);
        }
        dentry_move(source, target);
    } else if (err == GFS_ERR_CANCELLED || err == GFS_ERR_NOT_FOUND) {
        dentry_invalidate(source);
        dentry_invalidate(target);
    }
    unlock_both(source->inode, target->inode);
    return err;
}

static enum gfs_err rename_locked(const struct walk *from, const struct walk *to)
{
    struct kernel_dentry *source = NULL;
    struct kernel_dentry *target = NULL;
    enum gfs_err err = walk_lookup_locked(from, false, &source);
    if (err == GFS_OK) {
        err = source->inode != NULL ? walk_lookup_locked(to, true, &target) : GFS_ERR_NOT_FOUND;
    }
    if (err == GFS_OK) {
        err = move_name(from, to, source, target);
    }
    dentry_put(target);
    dentry_put(source);
    return err;
}

static enum gfs_err rename_last(struct walk *from)
{
    struct kernel_sem *rename_mutex = &from->caller->kernel->rename_mutex;
    struct walk to = *from;
    enum gfs_err err = walk_to_parent(&to, from->path2);
    if (err == GFS_OK) {
        if (to.dir != from->dir) {
            kernel_down(rename_mutex, true);
        }
        lock_both(from->dir->inode, to.dir->inode);
        err = rename_locked(from, &to);
        unlock_both(from->dir->inode, to.dir->inode);
        if (to.dir != from->dir) {
            kernel_up(rename_mutex);
        }
    }
    dentry_put(to.dir);
    return err;
}

enum gfs_err kernel_rename(struct kernel_caller *caller, const char *from, const char *to)
{
    struct walk walk = {.caller = caller, .path2 = to};
    caller->walks_on = true;
    enum gfs_err err = walk_run(&walk, from, rename_last);
    caller->walks_on = false;
    return err;
}

/* ---- listings ---- */

enum gfs_err kernel_list(struct kernel_caller *caller, struct kernel_file *dir)
{
    struct kernel_inode *inode = dir->inode;
    uint64_t offset = 0;
    for (bool has_more = true; has_more;) {
        struct vfs_op op = {.type = VFS_READDIR,
                            .inode = inode->attr.inode,
                            .handle = dir->handle,
                            .flags = VFS_PLUS,
                            .mode = DIRENT_PLUS_BYTES,
                            .offset = offset,
                            .len_bytes = KERNEL_PAGE_BYTES};
        kernel_down(&inode->sem, false);
        kernel_down(&inode->lookup_mutex, !inode->kernel->options.has_parallel_lookups);
        uint64_t version = inode->kernel->attr_version;
        enum gfs_err err = inode->is_dead ? GFS_ERR_NOT_FOUND : kernel_call(caller, &op);
        kernel_up(&inode->lookup_mutex);
        const struct kernel_dirent *entries = op.result;
        for (uint64_t i = 0; i < op.count; i++) {
            if (entries[i].dirent.is_entry) {
                dentry_link(dir->dentry, entries[i].name, &entries[i].dirent.entry, version);
            }
            offset = entries[i].dirent.next;
        }
        kernel_up(&inode->sem);
        free(op.result);
        if (err != GFS_OK) {
            return err;
        }
        has_more = op.count > 0;
        caller->listed_count = offset;
    }
    return GFS_OK;
}
