#include "invalidate.h"

#include <errno.h>
#include <pthread.h>
#include <stdatomic.h>
#include <stdlib.h>
#include <string.h>
#include <time.h>
#include <unistd.h>
#include <uthash.h>

#include "common/base/base.h"
#include "common/process/process.h"

#define INSTALL_TRIES   20
#define INSTALL_WAIT_US 500
#define STOP_WAIT_S     20
#define NO_PAGES        (-1) /* as an offset */

static pthread_rwlock_t sending = PTHREAD_RWLOCK_INITIALIZER; /* read while one is sent */
static atomic_bool is_stopped;

/* An inode that the kernel was given, but had not installed when it was to be invalidated. There is
 * at most one for each inode of the cache. */
struct missed {
    uint64_t inode;
    UT_hash_handle hh;
};

static pthread_mutex_t missed_lock = PTHREAD_MUTEX_INITIALIZER;
static struct missed *missed;

void invalidate_stop(void)
{
    struct timespec until;
    is_stopped = true;
    /* The kernel may hold one back for a request that nobody will answer any more. */
    clock_gettime(CLOCK_REALTIME, &until);
    until.tv_sec += STOP_WAIT_S;
    if (pthread_rwlock_timedwrlock(&sending, &until) == 0) {
        pthread_rwlock_unlock(&sending);
    }
    pthread_mutex_lock(&missed_lock); /* invalidate_missed has left the cache */
    pthread_mutex_unlock(&missed_lock);
}

/* ENOENT: the kernel does not have the inode. */
static int send_inode(struct mount *mount, uint64_t inode, off_t offset)
{
    pthread_rwlock_rdlock(&sending);
    int code = is_stopped
                   ? 0
                   : -fuse_lowlevel_notify_inval_inode(mount->session,
                                                       mount_swap_root(mount, inode), offset, 0);
    pthread_rwlock_unlock(&sending);
    return code;
}

static void note_missed(uint64_t inode)
{
    struct missed *entry;
    pthread_mutex_lock(&missed_lock);
    HASH_FIND(hh, missed, &inode, sizeof(inode), entry);
    if (entry == NULL) {
        entry = need_memory(sizeof(*entry));
        *entry = (struct missed){.inode = inode};
        HASH_ADD(hh, missed, inode, sizeof(entry->inode), entry);
    }
    pthread_mutex_unlock(&missed_lock);
}

/* Only its attributes can be outdated: its pages are read after it has been installed. */
void invalidate_missed(struct mount *mount)
{
    pthread_mutex_lock(&missed_lock);
    struct missed *entry = is_stopped ? NULL : missed;
    if (entry != NULL) {
        HASH_CLEAR(hh, missed);
    }
    for (struct missed *next; entry != NULL; entry = next) {
        next = entry->hh.next;
        if (cache_has_inode(mount->cache, entry->inode) &&
            send_inode(mount, entry->inode, NO_PAGES) == ENOENT) {
            HASH_ADD(hh, missed, inode, sizeof(entry->inode), entry);
        } else {
            free(entry);
        }
    }
    pthread_mutex_unlock(&missed_lock);
}

void invalidate_pages(struct mount *mount, uint64_t inode, off_t offset)
{
    /* The kernel installs an inode when the process that asked for it runs again. Or it has dropped
     * the inode, and its FORGET may be queued behind the caller's request. */
    for (int i = 1; cache_has_inode(mount->cache, inode); i++) {
        if (send_inode(mount, inode, offset) != ENOENT) {
            return;
        }
        if (i == INSTALL_TRIES) {
            note_missed(inode);
            return;
        }
        usleep(INSTALL_WAIT_US);
    }
}

void invalidate_attrs(struct mount *mount, uint64_t inode)
{
    invalidate_pages(mount, inode, NO_PAGES);
}

/* Expiring keeps the entry if the next lookup finds the same inode. Detaching it would also break
 * getcwd and the mounts below it. */
static void send_name(struct mount *mount, uint64_t dir, const char *name)
{
    fuse_ino_t parent = mount_swap_root(mount, dir);
    if (mount->can_expire) {
#if FUSE_VERSION >= FUSE_MAKE_VERSION(3, 15)
        fuse_lowlevel_notify_expire_entry(mount->session, parent, name, strlen(name));
#else
        fuse_lowlevel_notify_expire_entry(mount->session, parent, name, strlen(name),
                                          FUSE_LL_EXPIRE_ONLY);
#endif
    } else {
        fuse_lowlevel_notify_inval_entry(mount->session, parent, name, strlen(name));
    }
}

static void invalidate_name(struct mount *mount, uint64_t dir, const char *name)
{
    pthread_rwlock_rdlock(&sending);
    if (!is_stopped) {
        send_name(mount, dir, name);
    }
    pthread_rwlock_unlock(&sending);
}

static void report_stale_cache(void)
{
    log_event(LOG_ERROR, "invalidation_failed", "why=\"out of memory\" stale_for_s=%d",
              CACHE_LIFETIME_S);
}

static void invalidate_names(struct mount *mount, uint64_t dir)
{
    size_t count;
    cache_dir_changed(mount->cache, dir);
    struct cache_name **names = cache_take_names(mount->cache, dir, &count);
    if (names == NULL) {
        report_stale_cache();
        return;
    }
    for (size_t i = 0; i < count; i++) {
        invalidate_name(mount, names[i]->dir, names[i]->name);
        free(names[i]);
    }
    free((void *)names);
}

static void invalidate_everything(struct mount *mount)
{
    size_t count;
    invalidate_names(mount, 0);
    uint64_t *inodes = cache_list_inodes(mount->cache, &count);
    if (inodes == NULL) {
        report_stale_cache();
        return;
    }
    for (size_t i = 0; i < count; i++) {
        invalidate_pages(mount, inodes[i], 0);
    }
    free(inodes);
}

void invalidate_changed(void *arg, const struct gfs_invalidation *what)
{
    struct mount *mount = arg;
    if (what->inode == 0) {
        invalidate_everything(mount);
        return;
    }
    /* With `data`, the master may have stopped watching the inode. */
    if (what->no_xattrs && !what->data) {
        cache_attr_changed(mount->cache, what->inode);
    } else {
        cache_inode_changed(mount->cache, what->inode);
    }
    if (what->name != NULL) {
        cache_name_changed(mount->cache, what->inode, what->name);
        invalidate_name(mount, what->inode, what->name);
    }
    if (what->data && cache_has_dir(mount->cache, what->inode)) {
        invalidate_names(mount, what->inode);
    }
    invalidate_pages(mount, what->inode, what->data ? 0 : NO_PAGES);
}
