/* Opening, creating and releasing files. Layer 6. */
#include <fcntl.h>
#include <sys/param.h>
#include <sys/stat.h>
#include <unistd.h>

#include "op.h"

#define CREATE_RUN_FILES 16U
#define CREATE_TRIES     100U /* how often others may create and remove the name meanwhile */

int op_open_flags(uint32_t flags)
{
    uint32_t access = flags & O_ACCMODE;
    return (access != O_WRONLY ? GFS_OPEN_READ : 0) | (access != O_RDONLY ? GFS_OPEN_WRITE : 0);
}

/* Through its pages, the kernel would split an append at a page boundary. And they follow another
 * client's writes only with a delay. */
static bool bypasses_pages(const struct op *op)
{
    uint32_t flags = op->req->flags;
    const struct descriptor *opened = descriptor_of(op->new_file);
    return ((op->open.flags & GFS_OPEN_WRITE) && (flags & O_APPEND)) || (flags & VFS_UNCACHED) ||
           ((flags & VFS_MAY_BYPASS) && opened != NULL && opened->was_contended);
}

static struct vfs_handle *give_handle(struct op *op)
{
    struct vfs_op *req = op->req;
    struct vfs_handle *handle =
        vfs_handle_new(op->vfs, op->attr.inode, op->new_file, op->open.flags);
    handle->bypasses_pages = bypasses_pages(op);
    op->new_file = NULL;
    handle->uid = req->uid;
    handle->opener = req->thread;
    handle->has_hidden_opener = req->thread == 0;
    req->bypasses_pages = handle->bypasses_pages;
    req->opened = vfs_handle_give(handle, req);
    return handle;
}

/* ---- existing files ---- */

static enum gfs_err open_inode(struct op *op)
{
    struct op_call storage;
    struct gfs_call *call = op_call_with_extras(op, &storage);
    if (op->extras.wants_delegation &&
        inode_reopen(op->vfs->fs, op->req->inode, op->open.knows_attr ? &op->attr : NULL,
                     call->caller, &op->new_file)) {
        return GFS_OK;
    }
    call->flags |= GFS_CALL_AFTER_INVALIDATIONS;
    return gfs_open_at(op->vfs->fs, op->req->inode, "", op->open.flags, NULL, &op->new_file,
                       &op->attr, call);
}

static void size_raised(struct op *op)
{
    if (op->req->is_abandoned) {
        vfs_handle_release(vfs_handle_find(op->vfs, op->req->opened));
        op_end(op, GFS_ERR_CANCELLED);
    } else {
        op_end(op, GFS_OK);
    }
}

/* Only a lookup can give the kernel a smaller size. */
static void revalidated(struct op *op)
{
    if (op->req->is_abandoned || (!op->task.node->cache.has_size && op_may_refuse(op))) {
        op_end(op, GFS_ERR_STALE_HANDLE);
        return;
    }
    op->req->keeps_pages = true;
    give_handle(op);
    /* The lookup of a repeated open may have shown less, because a drop was still to come. */
    if (op->attr.size_bytes <= op->task.node->cache.size || !op_extends_size(op, size_raised)) {
        op_end(op, GFS_OK);
    }
}

static void opened(struct op *op)
{
    if (op->err == GFS_ERR_STALE_HANDLE && !op->task.is_retry) {
        op_refuse_path(op);
    } else if (op->err != GFS_OK) {
        op_complete(op);
    } else if (node_is_path_outdated(op->vfs->nodes, &op->task) && op_may_refuse(op)) {
        op_revalidate(op, op->new_file, NULL);
        op_refuse_path(op);
    } else {
        op_revalidate(op, op->new_file, revalidated);
    }
}

static void begin_open(struct op *op)
{
    const struct node_table *nodes = op->vfs->nodes;
    op->extras.wants_delegation = op->open.flags == GFS_OPEN_READ && op->vfs->options.names_max > 0;
    op->extras.prefetch = op->req->flags & O_DIRECT ? NULL : op->vfs->prefetch;
    op->open.knows_attr = node_may_reopen(nodes, &op->task);
    op->attr = op->open.knows_attr ? op->task.node->attr : op->attr;
    op_work(op, open_inode, opened);
}

static void queue_open(struct op *op)
{
    op_queue(op, NODE_QUERIES, begin_open);
}

void op_open(struct op *op)
{
    const struct node *node = op->task.node;
    struct vfs_handle *pin = node_take_pin(op->vfs->nodes, &op->task);
    op->open.flags = op_open_flags(op->req->flags);
    if (pin == NULL || pin->flags != op->open.flags || pin->uid != op->req->uid ||
        ((pin->flags & GFS_OPEN_WRITE) &&
         inode_file_session(pin->file) != op->vfs->guarded_session)) {
        op->handle2 = pin;
        if (!op_awaits_log(op, queue_open)) {
            queue_open(op);
        }
        return;
    }
    /* The lookup was part of this call, so its result is recent enough. */
    op->new_file = pin->file;
    pin->file = NULL;
    vfs_handle_unref(pin);
    op->attr = node->attr;
    op->task.ticket = node->attr_ticket;
    opened(op);
}

/* ---- new files ---- */

struct create_run *op_create_run(const struct op *op)
{
    return &op->vfs->create_runs[op->req->thread % CREATE_RUNS];
}

/* Creating a file with its first chunk saves a sync of the master's journal. But an empty file
 * wastes the chunk, and copy_file_range cannot share into it. */
bool op_follows_writes(struct op *op, uint32_t files)
{
    struct create_run *run = op_create_run(op);
    uint32_t thread = op->req->thread;
    if (op->open.place_in_run == 0) {
        bool goes_on = run->thread == thread && thread != 0 && run->has_written;
        *run = (struct create_run){.thread = thread,
                                   .count = goes_on ? MIN(run->count + 1, CREATE_RUN_FILES) : 0};
        op->open.place_in_run = run->count + 1;
    }
    return op->open.place_in_run > files;
}

static bool is_tmpfile(const struct vfs_op *req)
{
    return (req->flags & O_TMPFILE) == O_TMPFILE;
}

/* The kernel checks no permissions after a create, and truncates nothing. */
static enum gfs_err open_existing(struct op *op, struct op_call *storage)
{
    const struct vfs_op *req = op->req;
    enum gfs_err err = gfs_open_at(op->vfs->fs, req->inode, req->name, op->open.flags, NULL,
                                   &op->new_file, &op->attr, &storage->call);
    if (err == GFS_OK && !op->vfs->options.identity.is_proven && req->uid != 0) {
        op_read_groups(op, storage);
        err = op_check_access(op, &storage->caller,
                              (op->open.flags & GFS_OPEN_READ ? R_OK : 0) |
                                  (op->open.flags & GFS_OPEN_WRITE ? W_OK : 0));
    }
    if (err != GFS_OK || !(req->flags & O_TRUNC) || !(op->open.flags & GFS_OPEN_WRITE)) {
        return err;
    }
    const struct gfs_inode_attr empty = OP_ATTR_INIT;
    storage->call.file = op->new_file;
    return gfs_setattr_at(op->vfs->fs, op->attr.inode, "", &empty, GFS_SET_SIZE | GFS_SET_MTIME_NOW,
                          &op->attr, &storage->call);
}

static enum gfs_err create(struct op *op)
{
    const struct vfs_op *req = op->req;
    struct gfs_new_file new_file = {.struct_size = sizeof(new_file),
                                    .first_chunk = op->open.wants_chunk};
    struct op_call storage;
    enum gfs_err err = op_new_mode(op, op->open.dir_has_no_xattrs,
                                   op_call_with_extras(op, &storage), &new_file.mode);
    new_file.mode &= ALLPERMS;
    if (err == GFS_OK && is_tmpfile(req)) {
        return gfs_tmpfile_at(op->vfs->fs, req->inode, "", op->open.flags, &new_file, &op->new_file,
                              &op->attr, &storage.call);
    }
    for (uint32_t tries = 0; err == GFS_OK; tries++) {
        err = gfs_open_at(op->vfs->fs, req->inode, req->name,
                          op->open.flags | GFS_OPEN_CREATE | GFS_OPEN_EXCLUSIVE, &new_file,
                          &op->new_file, &op->attr, &storage.call);
        op->open.was_created = err == GFS_OK;
        /* The reply was lost, and the file removed before the request was repeated. That may have
         * happened to each predecessor. */
        if (err == GFS_ERR_STALE_HANDLE && op->task.is_retry &&
            tries < (req->is_resent ? CREATE_TRIES : 1)) {
            err = GFS_OK;
            continue;
        }
        if (err != GFS_ERR_EXISTS || (req->flags & O_EXCL)) {
            return err;
        }
        /* Another client was first. The kernel handles that best, but only once. */
        if (!op->task.is_retry) {
            return GFS_ERR_STALE_HANDLE;
        }
        err = open_existing(op, &storage);
        bool is_gone = err == GFS_ERR_NOT_FOUND || err == GFS_ERR_STALE_HANDLE;
        if (!is_gone || op->new_file != NULL || tries == CREATE_TRIES) {
            return err;
        }
        err = GFS_OK;
    }
    return err;
}

struct vfs_handle *op_give_created(struct op *op)
{
    if (op->err == GFS_OK && !op->req->is_abandoned) {
        node_set_size(op->vfs->nodes, &op->task, op->attr.inode, op->attr.size_bytes);
    }
    if (!op_give_entry(op, op->task.node, is_tmpfile(op->req) ? NULL : op->req->name)) {
        return NULL;
    }
    struct vfs_handle *handle = give_handle(op);
    if (op->open.was_created) {
        node_note_creator(op->vfs->nodes, &handle->core);
    }
    return handle;
}

static void created(struct op *op)
{
    op_give_created(op);
    op_complete(op);
}

void op_create(struct op *op)
{
    op->open.flags = op_open_flags(op->req->flags);
    op->open.wants_chunk = op_follows_writes(op, CREATE_RUN_FILES);
    op->open.dir_has_no_xattrs = node_has_no_xattrs(op->vfs->nodes, op->task.node);
    op_run(op, NODE_CHANGES, create, created);
}

/* Nobody waits for it. A mapping may have written since the last close. */
void op_release(struct op *op)
{
    if (op->handle->core.is_unsynced && op->vfs->options.async_close) {
        node_close_early(op->vfs->nodes, &op->handle->core, false);
    }
    vfs_handle_release(op->handle);
    /* Without locks, closing it does not wait, and so needs no other thread. */
    if (op->handle->refs == 1 && !op->task.node->was_locked) {
        op->new_file = op->handle->file;
        op->handle->file = NULL;
    }
    op_end(op, GFS_OK);
}
