#include "deferred.h"

#include <assert.h>
#include <inttypes.h>
#include <pthread.h>
#include <stdlib.h>
#include <uthash.h>

#include "common/base/base.h"
#include "common/process/process.h"
#include "invalidate.h"

#define OWNER      ((uint32_t)(GFS_SET_UID | GFS_SET_GID))
#define DEFERRABLE (OWNER | GFS_SET_MODE | GFS_SET_ATIME | GFS_SET_MTIME)

struct changes {
    uint32_t which; /* enum gfs_set_flags */
    struct gfs_inode_attr attr;
};

struct entry {
    uint64_t inode;
    struct handle *handle; /* held */
    struct changes changes;
    struct gfs_inode_attr base; /* as the master gave them under `ticket`, with earlier changes */
    uint64_t ticket;
    struct gfs_caller caller;
    bool is_sending; /* the rest is then constant */
    UT_hash_handle hh;
};

struct deferred_table {
    pthread_mutex_t lock;
    pthread_cond_t sent;
    struct entry *entries; /* at most one for each handle in the drain */
};

struct deferred_table *deferred_table_new(void)
{
    struct deferred_table *table = need_memory(sizeof(*table));
    *table = (struct deferred_table){.lock = PTHREAD_MUTEX_INITIALIZER,
                                     .sent = PTHREAD_COND_INITIALIZER};
    return table;
}

void deferred_table_free(struct deferred_table *table)
{
    if (table != NULL) {
        assert(table->entries == NULL);
        pthread_cond_destroy(&table->sent);
        pthread_mutex_destroy(&table->lock);
        free(table);
    }
}

static struct entry *find(const struct deferred_table *table, uint64_t inode)
{
    struct entry *entry;
    HASH_FIND(hh, table->entries, &inode, sizeof(inode), entry);
    return entry;
}

/* Lock held. Waits while the inode's entry is being sent. */
static struct entry *find_unsent(struct deferred_table *table, uint64_t inode)
{
    struct entry *entry;
    while ((entry = find(table, inode)) != NULL && entry->is_sending) {
        pthread_cond_wait(&table->sent, &table->lock);
    }
    return entry;
}

static void overlay(const struct changes *changes, struct gfs_inode_attr *attr)
{
    const struct gfs_inode_attr *from = &changes->attr;
    if (changes->which & GFS_SET_MODE) {
        attr->mode = (attr->mode & S_IFMT) | (from->mode & ALLPERMS);
    }
    attr->uid = changes->which & GFS_SET_UID ? from->uid : attr->uid;
    attr->gid = changes->which & GFS_SET_GID ? from->gid : attr->gid;
    if (changes->which & GFS_SET_ATIME) {
        attr->atime_s = from->atime_s;
        attr->atime_ns = from->atime_ns;
    }
    if (changes->which & GFS_SET_MTIME) {
        attr->mtime_s = from->mtime_s;
        attr->mtime_ns = from->mtime_ns;
    }
}

enum gfs_err deferred_stat(const struct request *request, struct gfs_inode_attr *ret_attr)
{
    /* Copied first: they may be sent and forgotten while the master's reply is on its way. */
    struct deferred_table *table = request->mount->deferred;
    pthread_mutex_lock(&table->lock);
    const struct entry *entry = find(table, request->inode);
    const struct changes changes = entry != NULL ? entry->changes : (struct changes){0};
    bool is_known = entry != NULL && !entry->is_sending &&
                    cache_is_same_at_master(request->mount->cache, entry->ticket, request->inode);
    if (is_known) {
        *ret_attr = entry->base;
    }
    pthread_mutex_unlock(&table->lock);
    enum gfs_err err =
        is_known ? GFS_OK : gfs_stat_at(request->fs, request->inode, "", ret_attr, &request->call);
    if (err == GFS_OK) {
        overlay(&changes, ret_attr);
    }
    return err;
}

/* Whether the master will make exactly this change. Without credentials it checks nothing. With
 * them an owner may set mode and times, and a chown that changes nothing is left out. */
static bool is_certain(const struct request *request, const struct gfs_inode_attr *before,
                       const struct gfs_inode_attr *after)
{
    const struct mount *mount = request->mount;
    if (before->has_xattrs || ((before->mode | after->mode) & (S_ISUID | S_ISGID | S_ISVTX)) ||
        (uint64_t)after->atime_s > UINT32_MAX || (uint64_t)after->mtime_s > UINT32_MAX) {
        return false;
    }
    return !mount->has_credential ||
           (before->uid == after->uid && before->gid == after->gid &&
            (!mount->acts_for_callers || request->caller.uid == before->uid));
}

/* False: there is nothing to send, not even for the sake of the ctime. */
static bool add(const struct request *request, struct handle *handle, const struct changes *changes,
                const struct gfs_inode_attr *before)
{
    struct mount *mount = request->mount;
    struct deferred_table *table = mount->deferred;
    uint32_t which = mount->has_credential ? changes->which & ~OWNER : changes->which;
    pthread_mutex_lock(&table->lock);
    struct entry *entry = find_unsent(table, request->inode);
    if (entry == NULL && which != 0) {
        entry = need_memory(sizeof(*entry));
        *entry = (struct entry){.inode = request->inode,
                                .handle = handle_hold(handle),
                                .changes.attr = REQUEST_ATTR_INIT,
                                .caller.struct_size = sizeof(entry->caller)};
        if (mount->acts_for_callers) {
            entry->caller.uid = request->caller.uid;
            entry->caller.gid = request->caller.gid;
        }
        HASH_ADD(hh, table->entries, inode, sizeof(entry->inode), entry);
    }
    if (entry != NULL) {
        entry->base = *before;
        entry->ticket = request->ticket;
        entry->changes.which |= which;
        overlay(changes, &entry->changes.attr);
    }
    pthread_mutex_unlock(&table->lock);
    return entry != NULL;
}

bool deferred_setattr(const struct request *request, const struct gfs_inode_attr *wanted,
                      uint32_t which, struct gfs_inode_attr *ret_attr)
{
    struct mount *mount = request->mount;
    struct handle *handle = handle_hold_creator(mount->handles, request->inode);
    if (handle == NULL) {
        return false;
    }
    const struct changes changes = {which, *wanted};
    bool defers = (which & ~DEFERRABLE) == 0 && drain_is_waiting(mount->drain, handle) &&
                  deferred_stat(request, ret_attr) == GFS_OK;
    if (defers) {
        const struct gfs_inode_attr before = *ret_attr;
        overlay(&changes, ret_attr);
        defers = is_certain(request, &before, ret_attr) && add(request, handle, &changes, &before);
    }
    if (defers) {
        /* The handle may have been synced meanwhile. An empty write queues it again. */
        drain_begin_write(mount->drain, handle, 0);
        drain_end_write(mount->drain, handle, 0);
    }
    handle_drop(handle);
    return defers;
}

bool deferred_has(struct mount *mount, uint64_t inode)
{
    pthread_mutex_lock(&mount->deferred->lock);
    bool has = find(mount->deferred, inode) != NULL;
    pthread_mutex_unlock(&mount->deferred->lock);
    return has;
}

bool deferred_has_mtime(struct mount *mount, uint64_t inode)
{
    pthread_mutex_lock(&mount->deferred->lock);
    const struct entry *entry = find(mount->deferred, inode);
    bool has = entry != NULL && (entry->changes.which & GFS_SET_MTIME) != 0;
    pthread_mutex_unlock(&mount->deferred->lock);
    return has;
}

static void send_entry(struct mount *mount, const struct entry *entry)
{
    const struct gfs_call call = {.struct_size = sizeof(call),
                                  .flags = GFS_CALL_NO_SYMLINKS,
                                  .caller = mount->acts_for_callers ? &entry->caller : NULL,
                                  .file = entry->handle->file};
    uint32_t which = entry->changes.which;
    const struct gfs_inode_attr *attr = &entry->changes.attr;
    enum gfs_err err = gfs_setattr_at(mount->fs, entry->inode, "", attr, which, NULL, &call);
    /* Setting the mtime syncs. A failed write has its own report, and must not cancel a chmod. */
    if (err != GFS_OK && (which & GFS_SET_MTIME)) {
        which &= gfs_sync(call.file) == GFS_OK ? ~0U : ~(uint32_t)GFS_SET_MTIME;
        err = which != 0 ? gfs_setattr_at(mount->fs, entry->inode, "", attr, which, NULL, &call)
                         : GFS_OK;
    }
    if (err != GFS_OK) {
        log_event(LOG_ERROR, "writeback_failed", "inode=%" PRIu64 " why=\"%s\"", entry->inode,
                  gfs_last_error());
        handle_keep_error(entry->handle, request_errno(err));
    }
    cache_attr_changed(mount->cache, entry->inode);
    invalidate_attrs(mount, entry->inode);
}

void deferred_send(struct mount *mount, uint64_t inode)
{
    struct deferred_table *table = mount->deferred;
    pthread_mutex_lock(&table->lock);
    struct entry *entry = find_unsent(table, inode);
    if (entry != NULL) {
        entry->is_sending = true;
        pthread_mutex_unlock(&table->lock);
        send_entry(mount, entry);
        pthread_mutex_lock(&table->lock);
        HASH_DEL(table->entries, entry);
        pthread_cond_broadcast(&table->sent);
    }
    pthread_mutex_unlock(&table->lock);
    if (entry != NULL) {
        handle_drop(entry->handle);
        free(entry);
    }
}
