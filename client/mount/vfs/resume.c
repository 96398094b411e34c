/*
 * Saves the handles and what the kernel may cache, and takes them over from a predecessor. Layer 6.
 * docs/internals/mount-restart.md.
 */
#include <assert.h>
#include <stdlib.h>
#include <string.h>
#include <utlist.h>

#include "op.h"

#define RETIRE_POLL_US 2000U

/* ---- handles ---- */

static int compare_inodes(const void *a, const void *b)
{
    uint64_t left = *(const uint64_t *)a, right = *(const uint64_t *)b;
    return (left > right) - (left < right);
}

/* The inodes with unsynced changes, in order and each once. */
static uint64_t *list_unsynced(struct saved *saved, size_t *ret_count)
{
    size_t count = 0;
    const struct saved_handle *at = NULL;
    while ((at = saved_next(saved, SAVED_HANDLE, at)) != NULL) {
        count += at->is_unsynced;
    }
    uint64_t *inodes = need_memory((count + 1) * sizeof(*inodes));
    for (count = 0; (at = saved_next(saved, SAVED_HANDLE, at)) != NULL;) {
        if (at->is_unsynced) {
            inodes[count++] = at->inode;
        }
    }
    qsort(inodes, count, sizeof(*inodes), compare_inodes);
    *ret_count = 0;
    for (size_t i = 0; i < count; i++) {
        if (i == 0 || inodes[i] != inodes[i - 1]) {
            inodes[(*ret_count)++] = inodes[i];
        }
    }
    return inodes;
}

static void restore_handle(struct vfs *vfs, struct saved_handle *record)
{
    struct vfs_handle *handle = vfs_handle_new(vfs, record->inode, NULL, (int)record->flags);
    handle->saved = record;
    handle->bypasses_pages = record->bypasses_pages;
    handle->uid = record->uid;
    handle->is_lost = record->has_failed;
    handle->number = record->number;
    if (record->flags == 0) {
        handle->dir = memset(need_memory(sizeof(struct dir)), 0, sizeof(struct dir));
    }
    node_note_lock(handle->core.node, GFS_LOCK_EXCLUSIVE); /* it may have some */
    if (handle->number != 0) {
        HASH_ADD(hh, vfs->handles, number, sizeof(handle->number), handle);
        return;
    }
    if (record->has_failed) { /* for the next fsync, as after any close that did not wait */
        node_keep_error(vfs->nodes, &handle->core, GFS_ERR_IO);
    }
    vfs_handle_unref(handle);
}

static void restore_listings(const struct vfs *vfs, struct saved *saved)
{
    for (struct saved_listing *at = NULL; (at = saved_next(saved, SAVED_LISTING, at)) != NULL;) {
        struct vfs_handle *handle = vfs_handle_find(vfs, at->handle);
        if (handle != NULL && handle->dir != NULL && handle->dir->saved == NULL) {
            handle->dir->saved = at;
        } else {
            saved_remove(saved, at); /* of two, each has the offset of the resent request */
        }
    }
}

static void restore_holders(const struct vfs *vfs, struct saved *saved)
{
    for (struct saved_holder *at = NULL; (at = saved_next(saved, SAVED_HOLDER, at)) != NULL;) {
        struct vfs_handle *handle = vfs_handle_find(vfs, at->handle);
        if (handle != NULL) {
            vfs_add_holder(handle, at, at);
        } else {
            saved_remove(saved, at);
        }
    }
}

/* No operation runs yet, so the handles need no lock. */
static bool claim(void *arg, uint64_t tag, struct gfs_file *file)
{
    struct vfs *vfs = arg;
    if (tag == VFS_ROOT_LOCK_TAG) {
        vfs->root_lock = file;
        return true;
    }
    if (tag >> 32U == VFS_PIN_TAG >> 32U) {
        /* With these flags no open takes it over, but it keeps the file for that open. */
        vfs_lock(vfs);
        struct vfs_handle *pin = vfs_handle_new(vfs, gfs_file_inode(file), file, 0);
        vfs_handle_unref(nodes_restore_pin(vfs->nodes, (uint32_t)tag, pin));
        vfs_unlock(vfs);
        return true;
    }
    struct vfs_handle *handle = vfs_handle_find(vfs, tag);
    if (handle == NULL) {
        return false;
    }
    assert(handle->file == NULL && handle->saved->inode == gfs_file_inode(file));
    handle->file = file;
    /* The sync that would have released them is over or lost. A failure has ended them too. */
    enum gfs_err err = op_set_own_lock(file, GFS_LOCK_OWNER_APPEND, GFS_LOCK_NONE, 0);
    if (err == GFS_OK) {
        err = op_set_own_lock(file, GFS_LOCK_OWNER_CLOSE, GFS_LOCK_NONE, 0);
    }
    handle->is_lost |= err != GFS_OK;
    return true;
}

/* Files of the past have no session. */
static void reopen(const struct vfs *vfs, struct vfs_handle *handle)
{
    const struct saved_handle *record = handle->saved;
    struct op_call storage;
    const struct gfs_call *call = vfs_call_as(vfs, record->uid, record->gid, &storage);
    handle->is_lost = gfs_open_at(vfs->fs, record->inode, "", handle->flags, NULL, &handle->file,
                                  NULL, call) != GFS_OK;
}

static void mark_failed(const struct vfs *vfs, const uint64_t *inodes, size_t count)
{
    struct saved *saved = vfs->options.saved;
    for (struct saved_handle *at = NULL; (at = saved_next(saved, SAVED_HANDLE, at)) != NULL;) {
        if ((at->flags & GFS_OPEN_WRITE) &&
            bsearch(&at->inode, inodes, count, sizeof(*inodes), compare_inodes) != NULL) {
            at->has_failed = true;
        }
    }
    for (size_t i = 0; i < count && vfs->host.writes_lost != NULL; i++) {
        vfs->host.writes_lost(vfs->host.arg, inodes[i]);
    }
}

enum gfs_err vfs_resume(struct vfs *vfs, uint32_t pid, bool is_successor)
{
    struct saved *saved = vfs->options.saved;
    struct inode_resume_args args = {.saved = saved, .pid = pid, .claim = claim, .arg = vfs};
    uint64_t *written = list_unsynced(saved, &args.written_count);
    args.written = written;
    mark_failed(vfs, written, args.written_count);

    vfs_lock(vfs);
    if (is_successor) {
        nodes_begin_restore(vfs->nodes);
    }
    nodes_restore(vfs->nodes, saved);
    vfs->knows_retries = saved_next(saved, SAVED_HAS_RETRY_STATES, NULL) != NULL;
    if (!vfs->knows_retries) {
        saved_add(saved, SAVED_HAS_RETRY_STATES, "", 0, NULL, 0);
    }
    for (size_t i = 0; vfs->options.async_close && i < args.written_count; i++) {
        struct node *node = node_ref(vfs->nodes, written[i]);
        node_note_loss(vfs->nodes, node);
        node_unref(vfs->nodes, node);
    }
    for (struct saved_handle *at = NULL; (at = saved_next(saved, SAVED_HANDLE, at)) != NULL;) {
        if (at->number != 0) {
            restore_handle(vfs, at);
        }
    }
    restore_listings(vfs, saved);
    restore_holders(vfs, saved);
    vfs_restore_closers(vfs);
    vfs_unlock(vfs);

    enum gfs_err err = inode_resume(vfs->fs, &args);
    free(written);
    for (struct vfs_handle *handle = vfs->handles; handle != NULL; handle = handle->hh.next) {
        if (handle->dir == NULL && fs_options(vfs->fs)->at_ms != 0) {
            reopen(vfs, handle);
        }
        handle->is_lost |= handle->dir == NULL && handle->file == NULL;
    }

    /* Released handles come last, because their marks had to last until the fence. */
    vfs_lock(vfs);
    for (struct saved_handle *at = NULL; (at = saved_next(saved, SAVED_HANDLE, at)) != NULL;) {
        at->is_unsynced = false;
        if (at->number == 0) {
            restore_handle(vfs, at);
        }
    }
    nodes_end_restore(vfs->nodes);
    vfs_unlock(vfs);
    return err;
}

/* ---- retiring ---- */

static bool is_settled(const struct vfs *vfs)
{
    const struct saved_handle *at = NULL;
    do {
        at = saved_next(vfs->options.saved, SAVED_HANDLE, at);
    } while (at != NULL && !at->is_unsynced);
    return at == NULL && vfs->changing_count == 0 && vfs->nodes->log.count == 0;
}

/* A write keeps its pages locked. Their invalidation waits for that with a thread, which a running
 * change may need for another. */
static bool blocks_change(const struct op *op)
{
    return op->req->type == VFS_WRITE && op->task.node->invalidation.is_running &&
           op->vfs->changing_count > 0;
}

static void release_held(struct vfs *vfs)
{
    for (struct op *op = vfs->held, *next; op != NULL; op = next) {
        next = op->next_held;
        if (!vfs->is_retiring || blocks_change(op)) {
            DL_DELETE2(vfs->held, op, prev_held, next_held);
            op->next(op);
        }
    }
}

void vfs_retire(struct vfs *vfs, uint32_t wait_ms, void (*end_process)(void))
{
    vfs_lock(vfs);
    vfs->is_retiring = true;
    for (uint64_t until_ms = vfs->nodes->now_ms + wait_ms; vfs->nodes->now_ms < until_ms;) {
        if (is_settled(vfs)) {
            end_process();
        }
        release_held(vfs);
        vfs_unlock(vfs);
        clock_sleep_us(RETIRE_POLL_US);
        vfs_lock(vfs);
    }
    vfs->is_retiring = false;
    release_held(vfs);
    vfs_unlock(vfs);
}
