#include "handle.h"

#include <assert.h>
#include <fcntl.h>
#include <pthread.h>
#include <stdlib.h>
#include <uthash.h>
#include <utlist.h>

#include "common/base/base.h"

#define FAILED_FILES_MAX 4096U /* closed files whose errors are kept; the log has all */

/* It exists while it has handles or an error. */
struct handle_inode {
    uint64_t number;
    struct handle_table *table;
    atomic_bool was_locked;
    atomic_bool is_closing; /* a handle is taking, holding or releasing the close lock */

    pthread_mutex_t append_turn; /* held through an append; comes before the table's lock */
    bool has_append_lock;        /* under append_turn */

    /* under the table's lock */
    struct handle *creator; /* until its release */
    uint32_t handle_count;
    uint32_t mappable_count;
    int error;
    UT_hash_handle hh;
};

struct handle_table {
    pthread_mutex_t lock;
    struct handle_inode *inodes;
    struct handle *unreleased;
    uint32_t failed_count; /* inodes without handles */
};

struct handle_table *handle_table_new(void)
{
    struct handle_table *table = need_memory(sizeof(*table));
    *table = (struct handle_table){.lock = PTHREAD_MUTEX_INITIALIZER};
    return table;
}

void handle_table_release_all(struct handle_table *table)
{
    struct handle *handle, *next;
    DL_FOREACH_SAFE (table != NULL ? table->unreleased : NULL, handle, next) {
        handle_release(handle);
    }
}

static void free_inode(struct handle_inode *take_inode)
{
    assert(take_inode->handle_count == 0);
    pthread_mutex_destroy(&take_inode->append_turn);
    free(take_inode);
}

void handle_table_free(struct handle_table *table)
{
    if (table == NULL) {
        return;
    }
    struct handle_inode *inode = table->inodes;
    HASH_CLEAR(hh, table->inodes);
    for (struct handle_inode *next; inode != NULL; inode = next) {
        next = inode->hh.next;
        free_inode(inode);
    }
    pthread_mutex_destroy(&table->lock);
    free(table);
}

static struct handle_inode *find_or_add(struct handle_table *table, uint64_t number)
{
    struct handle_inode *inode;
    HASH_FIND(hh, table->inodes, &number, sizeof(number), inode);
    if (inode == NULL) {
        inode = need_memory(sizeof(*inode));
        *inode = (struct handle_inode){.number = number, .table = table};
        pthread_mutex_init(&inode->append_turn, NULL);
        HASH_ADD(hh, table->inodes, number, sizeof(number), inode);
    } else if (inode->handle_count == 0) {
        table->failed_count--;
    }
    return inode;
}

struct handle *handle_open(struct handle_table *table, struct gfs_file *take_file, int flags)
{
    struct handle *handle = need_memory(sizeof(*handle));
    *handle = (struct handle){
        .file = take_file,
        .reads = (flags & O_ACCMODE) != O_WRONLY,
        .writes = (flags & O_ACCMODE) != O_RDONLY,
        .refs = 1,
    };
    /* Through its pages, the kernel would split an append at a page boundary. */
    handle->bypasses_pages = handle->writes && (flags & O_APPEND) != 0;
    pthread_mutex_lock(&table->lock);
    handle->inode = find_or_add(table, gfs_file_inode(take_file));
    handle->inode->handle_count++;
    handle->inode->mappable_count += handle->reads && handle->writes;
    DL_APPEND(table->unreleased, handle);
    pthread_mutex_unlock(&table->lock);
    return handle;
}

void handle_release(struct handle *take_handle)
{
    struct handle_table *table = take_handle->inode->table;
    pthread_mutex_lock(&table->lock);
    take_handle->inode->mappable_count -= take_handle->reads && take_handle->writes;
    if (take_handle->inode->creator == take_handle) {
        take_handle->inode->creator = NULL;
    }
    DL_DELETE(table->unreleased, take_handle);
    pthread_mutex_unlock(&table->lock);
    handle_drop(take_handle);
}

void handle_note_created(struct handle *handle)
{
    pthread_mutex_lock(&handle->inode->table->lock);
    handle->inode->creator = handle;
    pthread_mutex_unlock(&handle->inode->table->lock);
}

struct handle *handle_hold_creator(struct handle_table *table, uint64_t inode)
{
    struct handle_inode *found;
    pthread_mutex_lock(&table->lock);
    HASH_FIND(hh, table->inodes, &inode, sizeof(inode), found);
    struct handle *handle =
        found != NULL && found->creator != NULL ? handle_hold(found->creator) : NULL;
    pthread_mutex_unlock(&table->lock);
    return handle;
}

struct handle *handle_hold(struct handle *handle)
{
    handle->refs++;
    return handle;
}

void handle_drop(struct handle *take_handle)
{
    if (--take_handle->refs > 0) {
        return;
    }
    assert(!take_handle->has_append_lock && !take_handle->has_close_lock);
    struct handle_inode *inode = take_handle->inode;
    struct handle_table *table = inode->table;
    gfs_abandon(take_handle->file);
    free(take_handle);
    pthread_mutex_lock(&table->lock);
    if (--inode->handle_count == 0) {
        if (inode->error != 0 && table->failed_count < FAILED_FILES_MAX) {
            table->failed_count++;
        } else {
            HASH_DEL(table->inodes, inode);
            free_inode(inode);
        }
    }
    pthread_mutex_unlock(&table->lock);
}

/* ---- appends -------------------------------------------------------------------------------- */

static enum gfs_err set_flock(struct handle *handle, uint64_t owner, enum gfs_lock_type type,
                              uint32_t wait_ms)
{
    const struct gfs_lock lock = {
        .struct_size = sizeof(lock),
        .type = type,
        .flock = true,
        .owner = owner,
    };
    return gfs_setlk(handle->file, &lock, wait_ms, NULL);
}

static enum gfs_err set_append_lock(struct handle *handle, enum gfs_lock_type type)
{
    return set_flock(handle, GFS_LOCK_OWNER_APPEND, type, GFS_WAIT_FOREVER);
}

uint32_t handle_setid_bits(uint32_t mode)
{
    return mode & (S_ISUID | (mode & S_IXGRP ? S_ISGID : 0));
}

enum gfs_err handle_append(struct handle *handle, const void *data, size_t len_bytes,
                           bool allows_setid, uint64_t *ret_offset)
{
    struct handle_inode *inode = handle->inode;
    struct gfs_attr attr;
    enum gfs_err err = GFS_OK;
    pthread_mutex_lock(&inode->append_turn);
    if (!inode->has_append_lock) {
        err = set_append_lock(handle, GFS_LOCK_EXCLUSIVE);
        inode->has_append_lock = err == GFS_OK;
        handle->has_append_lock = err == GFS_OK;
    }
    /* Asked each time: truncations and plain writes take no lock. */
    if (err == GFS_OK) {
        err = gfs_fstat(handle->file, &attr);
    }
    if (err == GFS_OK && !allows_setid && handle_setid_bits(attr.mode) != 0) {
        err = GFS_ERR_PRECONDITION;
    }
    if (err == GFS_OK) {
        *ret_offset = attr.size_bytes;
        err = gfs_pwrite(handle->file, attr.size_bytes, data, len_bytes);
    }
    pthread_mutex_unlock(&inode->append_turn);
    return err;
}

enum gfs_err handle_sync(struct handle *handle)
{
    /* Only the holder takes the turn, so it never waits for an append that waits for another mount.
     * Unlocking syncs the appends of all handles. */
    if (!atomic_exchange(&handle->has_append_lock, false)) {
        return gfs_sync(handle->file);
    }
    pthread_mutex_lock(&handle->inode->append_turn);
    enum gfs_err err = set_append_lock(handle, GFS_LOCK_NONE);
    handle->inode->has_append_lock = false;
    pthread_mutex_unlock(&handle->inode->append_turn);
    return err;
}

/* ---- early closes ------------------------------------------------------------------------- */

bool handle_lock_close(struct handle *handle)
{
    if (handle->has_close_lock) {
        return true;
    }
    if (atomic_exchange(&handle->inode->is_closing, true)) {
        return false;
    }
    if (set_flock(handle, GFS_LOCK_OWNER_CLOSE, GFS_LOCK_EXCLUSIVE, 0) != GFS_OK) {
        handle->inode->is_closing = false;
        return false;
    }
    handle->has_close_lock = true;
    return true;
}

void handle_unlock_close(struct handle *handle)
{
    /* The lock ends whatever the result. A failure is that of a sync, which has its own report. */
    enum gfs_err err = set_flock(handle, GFS_LOCK_OWNER_CLOSE, GFS_LOCK_NONE, 0);
    (void)err;
    handle->inode->is_closing = false;
}

/* ---- shared state --------------------------------------------------------------------------- */

void handle_keep_error(struct handle *handle, int error)
{
    pthread_mutex_lock(&handle->inode->table->lock);
    handle->error = handle->inode->error = error;
    pthread_mutex_unlock(&handle->inode->table->lock);
}

int handle_take_error(struct handle *handle, bool of_file)
{
    struct handle_inode *inode = handle->inode;
    pthread_mutex_lock(&inode->table->lock);
    int error = handle->error == 0 && of_file ? inode->error : handle->error;
    if (error != 0) {
        handle->error = inode->error = 0;
    }
    pthread_mutex_unlock(&inode->table->lock);
    return error;
}

bool handle_may_be_mapped(struct handle *handle)
{
    pthread_mutex_lock(&handle->inode->table->lock);
    bool may = handle->inode->mappable_count > 0;
    pthread_mutex_unlock(&handle->inode->table->lock);
    return may;
}

bool handle_was_locked(struct handle *handle)
{
    return handle->inode->was_locked;
}

void handle_note_locked(struct handle *handle)
{
    handle->inode->was_locked = true;
}
