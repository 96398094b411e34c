/* Shared by the files of the kernel's model. See sim_kernel.h. */
#ifndef TESTS_SIM_SIM_KERNEL_INT_H
#define TESTS_SIM_SIM_KERNEL_INT_H

#include <pthread.h>

#include "sim_kernel.h"

#define KERNEL_CALLERS_MAX 4096U

/* A fair read-write semaphore. */
struct kernel_sem {
    uint32_t next_ticket, served_ticket;
    uint32_t readers;
    bool has_writer;
};

struct kernel_page {
    uint64_t serial;
    bool is_locked; /* only the holder may remove it */
    bool is_uptodate;
    uint32_t readers; /* that have taken it, and not yet the size; it outlasts a drop for them */
    bool is_dropped;
    uint8_t bytes[KERNEL_PAGE_BYTES];
};

enum kernel_stale {
    KERNEL_STALE_SIZE = 1, /* and mtime */
    KERNEL_STALE_MODE = 2,
    KERNEL_STALE_CTIME = 4,
    KERNEL_STALE_ALL = 7,
};

struct kernel_inode {
    struct kernel *kernel;
    struct gfs_inode_attr attr; /* size_bytes is i_size */
    uint32_t refs;
    uint64_t lookups;
    uint64_t attr_version;
    uint64_t expires_us;
    uint32_t stale; /* enum kernel_stale */
    bool is_size_unstable;
    bool is_being_written; /* the request holds its pages, so only an invalidation drops them */
    bool is_dead;          /* a directory that was removed through this mount */
    struct kernel_sem sem;
    struct kernel_sem lookup_mutex;
    struct kernel_dentry *alias; /* of a directory */
    struct kernel_page *pages[KERNEL_FILE_PAGES];
    uint32_t dropped_readers; /* of its dropped pages */
    struct kernel_inode *prev, *next;
};

struct kernel_dentry {
    char name[KERNEL_NAME_BYTES];
    struct kernel_inode *inode; /* NULL: negative */
    uint32_t refs;              /* its children's too */
    uint64_t expires_us;
    bool is_hashed;
    bool is_in_lookup;
    struct kernel_dentry *parent, *children;
    struct kernel_dentry *prev, *next;
};

struct kernel_file {
    struct kernel_inode *inode;
    struct kernel_dentry *dentry;
    uint64_t handle; /* 0: a FIFO */
    int flags;
    bool bypasses_pages;
    uint32_t refs; /* the descriptor, and reads ahead */
};

/* The result of VFS_READDIR is an array of these. */
struct kernel_dirent {
    char name[KERNEL_NAME_BYTES];
    struct vfs_dirent dirent;
};

struct kernel_request;

struct kernel {
    struct kernel_options options;
    struct sim_node *node;
    struct vfs *vfs; /* NULL: no daemon serves */
    struct gfs *fs;
    struct vfs_options vfs_options;
    int saved_fd;
    uint32_t successors_due;
    bool is_retiring; /* interrupts wait, since they run the daemon's code on the caller's thread */
    bool has_lost_writes; /* with a daemon */
    struct kernel_dentry *root;
    struct kernel_inode *inodes;
    uint64_t attr_version;
    uint64_t page_serial;
    uint64_t resizer_delay_us;
    struct kernel_sem rename_mutex;

    struct kernel_request *pending;    /* for the daemon to read */
    struct kernel_request *held;       /* background requests beyond the limit */
    struct kernel_request *processing; /* read by the daemon, and not done */
    uint64_t last_request;
    uint32_t background, active_background;
    uint32_t requests; /* that are not done */
    uint32_t daemon_threads;
    bool is_unmounted;
    uint64_t tasks[KERNEL_CALLERS_MAX]; /* by the caller's id */
    pthread_mutex_t reply_lock;         /* keeps `done` from returning during vfs_abandon */
};

/* ---- sim_kernel_queue.c ---- */

/* Runs in the daemon's reply, and must not wait. */
typedef void kernel_end_fn(void *arg, const struct vfs_op *reply);

void kernel_queue_start(struct kernel *kernel);
void kernel_queue_resend(struct kernel *kernel);
void kernel_queue_stop(struct kernel *kernel);
void kernel_queue_done(void *arg, struct vfs_op *op);
/* What gfs-mount learns from /proc. */
enum vfs_answer kernel_queue_repeats_call(void *arg, const struct vfs_op *op);
bool kernel_queue_walks_once(void *arg, const struct vfs_op *op);
enum node_thread_state kernel_queue_thread_state(void *arg, uint32_t thread, uint64_t *ret_cpu_ms);
/* Sends `op`, waits, and sets its results. The caller frees op->result. */
enum gfs_err kernel_call(struct kernel_caller *caller, struct vfs_op *op) GFS_MUST_CHECK;
/* Waits while the limit is reached, unless `caller` is NULL. `end` runs in any case. */
void kernel_send_background(struct kernel *kernel, struct kernel_caller *caller,
                            const struct vfs_op *op, kernel_end_fn *end, void *arg);
void kernel_forget(struct kernel *kernel, uint64_t inode, uint64_t lookups);
/* False, without waiting: the caller is killed. */
bool kernel_wait_killable(struct kernel_caller *caller, const void *channel, const char *why);
/* Now and then the thread loses its CPU here. */
void kernel_preempt(void);
/* The same for a caller, which may have any priority. */
void kernel_starve(const struct kernel *kernel);
void kernel_down(struct kernel_sem *sem, bool is_exclusive);
void kernel_up(struct kernel_sem *sem);

/* ---- sim_kernel_inodes.c ---- */

uint64_t kernel_expiry_us(uint32_t valid_s);
/* This and the next return a reference. NULL: it is not cached. */
struct kernel_inode *kernel_inode_find(struct kernel *kernel, uint64_t number);
/* Counts a lookup. `version`: attr_version before the request; 0: apply the attributes anyway. */
struct kernel_inode *kernel_inode_get(struct kernel *kernel, const struct vfs_entry *entry,
                                      uint64_t version);
void kernel_inode_put(struct kernel_inode *inode);
/* Makes the kernel ignore the attributes in replies to earlier requests. */
void kernel_inode_touch(struct kernel_inode *inode, uint32_t stale);
void kernel_inode_update(struct kernel_inode *inode, const struct vfs_entry *entry,
                         uint64_t version);
/* GETATTR, if the attributes have expired or one of `needed` is stale. ret_attr may be NULL. */
enum gfs_err kernel_inode_refresh(struct kernel_caller *caller, struct kernel_inode *inode,
                                  uint64_t handle, uint32_t needed,
                                  struct gfs_inode_attr *ret_attr) GFS_MUST_CHECK;
enum gfs_err kernel_inode_setattr(struct kernel_caller *caller, struct kernel_inode *inode,
                                  struct vfs_op *op) GFS_MUST_CHECK;
bool kernel_invalidate_inode(void *arg, uint64_t number, int64_t offset);
void kernel_extend_size(void *arg, uint64_t number, uint64_t size_bytes);

void kernel_await_readers(void *arg, uint64_t number, const uint32_t *openers, size_t count);
uint32_t kernel_own_thread(void *arg);
bool kernel_refresh_size(void *arg, const struct vfs_op *op, uint64_t *ret_size_bytes);

/* Ends a reader's use of it. */
void kernel_page_put(struct kernel_inode *inode, struct kernel_page *page);
/* Adds the page if it is missing. */
struct kernel_page *kernel_page_lock(struct kernel_inode *inode, uint64_t index);
void kernel_page_unlock(struct kernel_inode *inode, uint64_t index);
/* Drops the pages [first, end) that exist now, waiting for each one's lock. */
void kernel_pages_invalidate(struct kernel_inode *inode, uint64_t first, uint64_t end);
void kernel_pages_reclaim(struct kernel *kernel, uint32_t per_mille);

/* ---- sim_kernel_files.c ---- */

/* From the reply to an open. The caller sets `dentry`. */
struct kernel_file *kernel_file_new(struct kernel_inode *inode, int flags,
                                    const struct vfs_op *reply);
/* Releases the handle in the background, after the last read-ahead. */
void kernel_file_put(struct kernel_file *file);

#endif
