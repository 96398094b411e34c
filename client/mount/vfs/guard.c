/*
 * Who may still make changes after the mount's session has ended. Layer 6.
 *
 * The files of that session fail by themselves. But libgfs begins a new session for other calls,
 * and a program may believe that a lock file protects those. So each change is checked once its
 * session is chosen, until a check finds nothing left of earlier sessions:
 *
 *   a process whose lock is lost, and its children   fail until it closes that file
 *   everybody, on an exclusive mount                 fails unless the mount gets its lock again
 */
#include <assert.h>
#include <inttypes.h>
#include <stdlib.h>
#include <utlist.h>

#include "op.h"

#define EXCLUSIVE_WAIT_MS 2000U /* for a mount that is just ending */
#define EXCLUSIVE_POLL_MS 100U

/* ---- the holders of locks ---- */

static bool has_expired(const struct vfs_handle *handle)
{
    return handle->file == NULL || file_has_expired(handle->file);
}

void vfs_add_holder(struct vfs_handle *handle, const struct saved_holder *record, void *saved)
{
    struct vfs_holder *holder = need_memory(sizeof(*holder));
    *holder = (struct vfs_holder){.record = *record, .saved = saved};
    LL_PREPEND(handle->holders, holder);
}

static bool is_owner(const struct vfs_holder *holder, const struct gfs_lock *lock)
{
    return holder->record.owner == lock->owner && holder->record.flock == lock->flock;
}

enum gfs_err op_note_holder(struct op *op)
{
    const struct gfs_lock *lock = &op->req->lock;
    struct vfs_handle *handle = op->handle;
    if (has_expired(handle)) {
        return GFS_ERR_SESSION_EXPIRED;
    }
    struct vfs_holder *holder = handle->holders;
    while (holder != NULL && !is_owner(holder, lock)) {
        holder = holder->next;
    }
    if (holder == NULL) {
        const struct saved_holder record = {.handle = handle->number,
                                            .owner = lock->owner,
                                            .threads = {lock->pid, handle->opener},
                                            .flock = lock->flock};
        struct saved *saved = op->vfs->options.saved;
        vfs_add_holder(handle, &record,
                       saved_add(saved, SAVED_HOLDER, &record, sizeof(record), NULL, 0));
        holder = handle->holders;
    }
    holder->locked_at = op->vfs->nodes->clock;
    return GFS_OK;
}

static void free_holder(struct vfs_handle *handle, struct vfs_holder *take_holder)
{
    LL_DELETE(handle->holders, take_holder); /* NOLINT(clang-analyzer-unix.Malloc) */
    saved_remove(handle->vfs->options.saved, take_holder->saved);
    free(take_holder);
}

/* An owner of byte ranges may have locked through any handle of the file. */
void op_forget_holder(const struct op *op)
{
    const struct gfs_lock *lock = &op->req->lock;
    for (struct node_handle *core = op->task.node->handles; core != NULL; core = core->next) {
        struct vfs_handle *handle = (struct vfs_handle *)core;
        struct vfs_holder *holder, *next;
        LL_FOREACH_SAFE (handle->holders, holder, next) {
            if (is_owner(holder, lock) && holder->locked_at < op->task.ticket &&
                (!lock->flock || handle == op->handle)) {
                free_holder(handle, holder);
            }
        }
    }
}

void vfs_forget_holders(struct vfs_handle *handle)
{
    while (handle->holders != NULL) {
        free_holder(handle, handle->holders);
    }
}

/* Returns their number. The caller frees the array. */
static size_t list_lost_locks(struct vfs *vfs, struct vfs_lost_lock **ret_locks)
{
    size_t count = 0;
    for (const struct vfs_handle *handle = vfs->handles; handle != NULL; handle = handle->hh.next) {
        for (const struct vfs_holder *holder = handle->holders;
             holder != NULL && has_expired(handle); holder = holder->next) {
            if ((count & (count + 1)) == 0) {
                struct vfs_lost_lock *more = need_memory((2 * count + 1) * sizeof(*more));
                for (size_t i = 0; i < count; i++) {
                    more[i] = (*ret_locks)[i];
                }
                free(*ret_locks);
                *ret_locks = more;
            }
            const uint32_t *threads = holder->record.threads;
            (*ret_locks)[count++] = (struct vfs_lost_lock){.inode = handle->core.node->inode,
                                                           .uid = handle->uid,
                                                           .threads = {threads[0], threads[1]}};
        }
    }
    return count;
}

static enum gfs_err check_caller(const struct op *op, const struct vfs_lost_lock *lock)
{
    const struct vfs_host *host = &op->vfs->host;
    enum vfs_answer answer =
        host->is_holder != NULL ? host->is_holder(host->arg, op->req, lock) : VFS_UNKNOWN;
    if (answer == VFS_NO || (answer == VFS_UNKNOWN && op->req->uid != lock->uid)) {
        return GFS_OK;
    }
    return failure_set(GFS_ERR_IO,
                       "process %" PRIu32 " or a parent has lost its lock on inode %" PRIu64
                       " with the mount's session, and must close that file",
                       op->req->thread, lock->inode);
}

/* ---- an exclusive mount ---- */

static enum gfs_err lock_root(struct vfs *vfs, uint32_t wait_ms)
{
    struct op_call storage;
    struct gfs_call *call = vfs_call_as(vfs, 0, 0, &storage);
    call->flags = INODE_CALL_DIRECTORY;
    struct gfs_file *file = NULL;
    enum gfs_err err =
        gfs_open_at(vfs->fs, vfs->options.root.inode, "", GFS_OPEN_READ, NULL, &file, NULL, call);
    if (err == GFS_OK) {
        err = gfs_flock(file, GFS_LOCK_EXCLUSIVE, wait_ms, NULL);
    }
    /* EXISTS: that of a directory above or below, for which the master has no queue. */
    for (; err == GFS_ERR_EXISTS && wait_ms >= EXCLUSIVE_POLL_MS; wait_ms -= EXCLUSIVE_POLL_MS) {
        clock_sleep_us(EXCLUSIVE_POLL_MS * 1000ULL);
        err = gfs_flock(file, GFS_LOCK_EXCLUSIVE, 0, NULL);
    }
    if (err != GFS_OK) {
        gfs_abandon(file);
        if (err != GFS_ERR_WOULD_BLOCK && err != GFS_ERR_EXISTS) {
            return err;
        }
        return failure_set(GFS_ERR_IO,
                           "another mount has %s%s exclusively; gfsctl locks shows which. If its "
                           "machine has died, wait until its session expires",
                           err == GFS_ERR_EXISTS ? "a directory above or below " : "",
                           vfs->options.root_path);
    }
    inode_tag_file(file, VFS_ROOT_LOCK_TAG);
    gfs_abandon(vfs->root_lock);
    vfs->root_lock = file;
    return GFS_OK;
}

enum gfs_err vfs_lock_root(struct vfs *vfs)
{
    return lock_root(vfs, EXCLUSIVE_WAIT_MS);
}

static enum gfs_err check_exclusive(struct vfs *vfs, uint64_t session)
{
    enum gfs_err err = GFS_OK;
    pthread_mutex_lock(&vfs->root_mutex);
    if (vfs->root_lock == NULL || file_has_expired(vfs->root_lock)) {
        err = lock_root(vfs, 0);
    }
    assert(err != GFS_OK || vfs->root_lock != NULL);
    if (err == GFS_OK && inode_file_session(vfs->root_lock) != session) {
        err = failure_set(GFS_ERR_SESSION_EXPIRED, "the session has expired");
    }
    pthread_mutex_unlock(&vfs->root_mutex);
    return err;
}

/* ---- the check ---- */

enum gfs_err op_guard(void *arg, uint64_t session)
{
    const struct op *op = arg;
    struct vfs *vfs = op->vfs;
    if (session == vfs->guarded_session) {
        return GFS_OK;
    }
    struct vfs_lost_lock *locks = NULL;
    pthread_mutex_lock(&vfs->lock);
    size_t count = list_lost_locks(vfs, &locks);
    pthread_mutex_unlock(&vfs->lock);
    enum gfs_err err = GFS_OK;
    for (size_t i = 0; i < count && err == GFS_OK; i++) {
        err = check_caller(op, &locks[i]);
    }
    free(locks);
    if (err == GFS_OK && vfs->options.is_exclusive) {
        err = check_exclusive(vfs, session);
    }
    if (err == GFS_OK && count == 0) {
        vfs->guarded_session = session;
    }
    return err;
}
