/* The open files and directories. Layer 6. */
#include <assert.h>
#include <stdlib.h>
#include <utlist.h>

#include "op.h"

struct vfs_handle *vfs_handle_new(struct vfs *vfs, uint64_t inode, struct gfs_file *take_file,
                                  int flags)
{
    struct vfs_handle *handle = need_memory(sizeof(*handle));
    *handle = (struct vfs_handle){.vfs = vfs, .file = take_file, .flags = flags, .refs = 1};
    handle->core.may_be_mapped = (flags & GFS_OPEN_READ) && (flags & GFS_OPEN_WRITE);
    node_add_handle(vfs->nodes, &handle->core, inode);
    vfs->busy_count++;
    return handle;
}

static void save(struct vfs_handle *handle, const struct vfs_op *req)
{
    const struct saved_handle record = {.number = handle->number,
                                        .inode = handle->core.node->inode,
                                        .flags = (uint32_t)handle->flags,
                                        .uid = req->uid,
                                        .gid = req->gid,
                                        .bypasses_pages = handle->bypasses_pages};
    handle->saved =
        saved_add(handle->vfs->options.saved, SAVED_HANDLE, &record, sizeof(record), NULL, 0);
    if (handle->file != NULL) {
        inode_tag_file(handle->file, handle->number);
    }
}

void vfs_handle_drop_unsent(struct vfs *vfs, const struct vfs_op *req)
{
    struct vfs_handle *unsent = req->is_resent ? vfs_handle_find(vfs, req->number) : NULL;
    if (unsent != NULL) {
        assert(unsent->refs > 0); /* the table's */
        vfs_handle_release(unsent);
    }
}

uint64_t vfs_handle_give(struct vfs_handle *take_handle, const struct vfs_op *req)
{
    struct vfs *vfs = take_handle->vfs;
    take_handle->number = req->number != 0 ? req->number : ++vfs->last_handle;
    vfs_handle_drop_unsent(vfs, req);
    save(take_handle, req);
    HASH_ADD(hh, vfs->handles, number, sizeof(take_handle->number), take_handle);
    return take_handle->number;
}

void vfs_handle_release(struct vfs_handle *handle)
{
    struct vfs *vfs = handle->vfs;
    assert(vfs->handles != NULL);
    HASH_DEL(vfs->handles, handle);
    vfs_forget_holders(handle);
    if (handle->file != NULL) {
        inode_tag_file(handle->file, 0);
    }
    if (handle->file != NULL && handle->core.node->was_locked) {
        handle->released_inode = handle->core.node->inode;
        handle->released_at = handle->closed_at != 0 ? handle->closed_at : vfs->nodes->clock;
        DL_APPEND(vfs->unlocking, handle);
    }
    if (handle->saved != NULL) {
        handle->saved->number = 0;
    }
    node_release_handle(vfs->nodes, &handle->core);
    vfs_handle_unref(handle);
}

struct vfs_handle *vfs_handle_find(const struct vfs *vfs, uint64_t number)
{
    struct vfs_handle *handle;
    HASH_FIND(hh, vfs->handles, &number, sizeof(number), handle);
    return handle;
}

struct vfs_handle *vfs_handle_ref(struct vfs *vfs, uint64_t number)
{
    struct vfs_handle *handle = vfs_handle_find(vfs, number);
    if (handle != NULL) {
        handle->refs++;
    }
    return handle;
}

void vfs_handle_mark(struct vfs_handle *handle, struct node_task *task)
{
    handle->refs += !handle->core.is_unsynced;
    node_mark_unsynced(handle->vfs->nodes, &handle->core, task);
}

void vfs_handle_save_unsynced(struct vfs_handle *handle)
{
    if (handle->saved != NULL) {
        handle->saved->is_unsynced = true;
    }
}

static void dir_free(struct vfs *vfs, struct dir *dir)
{
    if (dir == NULL) {
        return;
    }
    saved_remove(vfs->options.saved, dir->saved);
    node_listing_unref(dir->listing);
    for (size_t i = 0; i < dir->page_count; i++) {
        free(dir->pages[i].after);
    }
    free(dir->pages);
    free(dir);
}

/* It may wait: closing releases the file's locks. */
static void close_file(struct job *job)
{
    struct vfs_handle *handle = container_of(job, struct vfs_handle, close_job);
    struct vfs *vfs = handle->vfs;
    gfs_abandon(handle->file);
    pthread_mutex_lock(&vfs->lock);
    if (handle->released_inode != 0) {
        DL_DELETE(vfs->unlocking, handle);
    }
    free(handle);
    if (--vfs->busy_count == 0 && vfs->is_closing) {
        pthread_cond_signal(&vfs->changed);
    }
    pthread_mutex_unlock(&vfs->lock);
}

void vfs_handle_unref(struct vfs_handle *handle)
{
    if (handle == NULL || --handle->refs > 0) {
        return;
    }
    struct vfs *vfs = handle->vfs;
    node_release_handle(vfs->nodes, &handle->core);
    node_remove_handle(vfs->nodes, &handle->core);
    vfs_forget_holders(handle); /* of a lock that was granted after the release */
    saved_remove(vfs->options.saved, handle->saved);
    if (handle->file != NULL) {
        handle->close_job.run = close_file;
        workers_post(&vfs->pools[NODE_CHANGES], &handle->close_job);
        return;
    }
    dir_free(vfs, handle->dir);
    free(handle);
    vfs->busy_count--;
}

struct openers op_list_openers(const struct op *op)
{
    const struct node_handle *first = op->task.node->handles, *core;
    size_t count;
    DL_COUNT(first, core, count);
    struct openers openers = {.threads = need_memory((count + 1) * sizeof(uint32_t))};
    DL_FOREACH (first, core) {
        const struct vfs_handle *handle = (const struct vfs_handle *)core;
        if (handle->number != 0 && (handle->flags & GFS_OPEN_READ) &&
            !(handle->has_hidden_opener && handle->bypasses_pages)) {
            openers.threads[openers.count++] = handle->opener;
        }
    }
    return openers;
}

void op_await_readers(const struct op *op, const struct openers *openers)
{
    const struct vfs_host *host = &op->vfs->host;
    if (openers->count > 0) {
        host->await_readers(host->arg, op->task.node->inode, openers->threads, openers->count);
    }
}
