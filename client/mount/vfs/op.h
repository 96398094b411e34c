/*
 * op: the steps of an operation. Layer 6.
 *
 *   vfs_start --> entry step --> op_NAME --> ... --> op_end --> the host's `done`
 *
 * A step runs under the lock, never waits, and ends by naming the next: after a wait in the core,
 * or after work. Work runs on a thread without the lock, and may touch only its operation and what
 * is constant in its handles.
 *
 * Lock order: libgfs's client lock, the lock of the vfs, those of writers and workers.
 */
#ifndef CLIENT_VFS_OP_H
#define CLIENT_VFS_OP_H

#include <stdatomic.h>

#include "client/lib/inode/inode.h"
#include "client/mount/nodes/nodes.h"
#include "common/base/base.h"
#include "vfs.h"

#define OP_PATIENCE_MS    1000U /* for which work waits for chunkservers before it stalls */
#define OP_UNSENT_SLOTS   256U
#define VFS_ROOT_LOCK_TAG UINT64_MAX           /* for inode_tag_file */
#define VFS_PIN_TAG       (UINT64_C(3) << 62U) /* likewise, plus the thread */
#define OP_ATTR_INIT                                 \
    {                                                \
        .struct_size = sizeof(struct gfs_inode_attr) \
    }

enum op_flags {
    OP_QUERY = 1,               /* a caller can repeat it */
    OP_ORDERED = 2,             /* if it is abandoned while it runs, later operations wait for it */
    OP_CHANGE = 4 | OP_ORDERED, /* and the kernel is told afterwards */
    OP_ALWAYS_RUNS = 8,         /* even if it is abandoned */
    OP_AFTER_DEFERRED = 16,     /* the master must have the inode's deferred attributes */
    OP_AFTER_CLOSES = 32,       /* the data of closed files must be durable */
    /* Its part in a system call that takes a path; see enum node_request. */
    OP_WALKS = 64,
    OP_OPENS = 128,
    OP_NAMES = 256,
};

enum vfs_pool {
    /* After those of the queues. Other changes may wait for a recall, and that for these. */
    VFS_WRITES = NODE_QUEUES,
    VFS_STALLED,
    VFS_INVALIDATIONS,
    VFS_NAME_INVALIDATIONS, /* they wait for directories, whose operations may wait for the others
                             */
    VFS_ATTR_INVALIDATIONS, /* they and checks of threads never wait, so one thread serves them */
    VFS_REFRESHES,          /* they wait for requests of their own */
    VFS_EXTENSIONS,         /* they may wait for a page */
    VFS_FOLLOWS,
    VFS_SPARES,    /* and listings that are fetched ahead */
    VFS_WRITEBACK, /* others wait for it */
    VFS_POOLS,
};

struct dir;
struct spare_pool;

/* An owner that holds a lock through a handle, or has lost it with the session. */
struct vfs_holder {
    struct saved_holder record;
    void *saved; /* may be NULL */
    uint64_t locked_at;
    struct vfs_holder *next;
};

/* A thread whose close returned before the file's sync. */
struct vfs_closer {
    struct saved_closer record;
    void *saved;          /* may be NULL */
    bool has_other_files; /* that lost data too */
    bool has_changes;     /* in the log */
    uint64_t position;    /* of the last of those */
    uint64_t refused_ms;  /* when the loss began to fail its removals; 0: not yet */
    struct vfs_closer *prev, *next;
};

/* An open file or directory. The kernel, operations and an unsynced state each hold it. */
struct vfs_handle {
    struct node_handle core; /* first */
    /* constant */
    uint64_t number;       /* 0: the kernel does not have it */
    struct gfs_file *file; /* NULL: a directory */
    struct dir *dir;
    int flags; /* enum gfs_open_flags */
    bool bypasses_pages, has_hidden_opener;
    bool is_lost;               /* in a restart or with the log: its changes, or even `file` */
    bool is_nameless;           /* at the master, until the log has been sent */
    struct saved_handle *saved; /* may be NULL */
    uint32_t uid;
    uint32_t opener; /* a thread; 0: not known */

    uint32_t refs;
    struct vfs_holder *holders;
    struct vfs_closer *closers; /* until its next sync ends */
    /* for the running sync */
    struct vfs_handle *next_synced;
    enum gfs_err sync_err;

    struct vfs *vfs;
    struct job close_job;
    /* Of its last lock; 0: none. Unless that is a process, the lock ends with the handle's release.
     */
    uint64_t lock_owner;
    bool is_owner_process;
    uint64_t closed_at, closed_ms;        /* the last close that this release may follow; 0: none */
    uint64_t released_inode, released_at; /* while it is in the vfs's `unlocking` */
    struct vfs_handle *prev, *next;
    UT_hash_handle hh;
};

typedef void op_step_fn(struct op *op);
typedef enum gfs_err op_work_fn(struct op *op);
typedef void op_wait_fn(struct node_table *table, struct node_task *task);

/* ---- the state of each operation ---- */

/* The threads that have opened a file for reading through its pages. 0: one that is not known. */
struct openers {
    uint32_t *threads;
    size_t count;
};

struct lookup_state {
    bool wants_target;
    char *target;       /* of a symbolic link; freed at the end, unless a step takes it */
    int repeated_flags; /* those of the open that the lookup belongs to */
    int pin_flags;      /* of new_file */
};

/* Also of MKDIR and SYMLINK. */
struct mknod_state {
    bool dir_has_no_xattrs;
};

/* Also of CREATE, which alone uses the last four. */
struct open_state {
    int flags;       /* enum gfs_open_flags */
    bool knows_attr; /* op->attr is what the master would give */
    bool dir_has_no_xattrs, wants_chunk, was_created;
    uint32_t place_in_run; /* from 1; 0: not counted yet */
};

struct rename_state {
    bool is_second_source; /* op->attr is that of name2, which an exchange moves too */
    bool has_awaited_data; /* of that source */
    bool has_freed_name;
};

struct read_state {
    uint64_t len_bytes;    /* of the request, without what is known to lie beyond the end of file */
    uint64_t checks_below; /* as from node_begin_size_check */
    uint32_t reader, refresher; /* the threads of a NODE_READ_REFRESH */
};

struct write_state {
    uint64_t offset; /* for an append, the size that the master has */
    uint32_t mode;   /* of the file */
    bool has_append_lock;
    uint64_t sole_use;      /* as in node->last_append; 0 at first: the end is not known */
    struct openers openers; /* whose readers it awaits; freed at the end */
};

struct setlk_state {
    bool keeps_lock;        /* its owner still has a range after this unlock */
    uint32_t running_parts; /* of a wait: the work, and libgfs's completion */
    enum gfs_err wait_err;
    /* The refresh of the kernel's size after the grant. */
    uint32_t refreshing_thread;
    bool has_kernel_size;
    uint64_t kernel_size_bytes;
};

struct sync_state {
    struct vfs_handle *handles, *append_holder, *close_holder; /* held */
    struct node_deferred deferred;
    bool is_data_only;
    bool is_reported; /* as stalled */
};

struct invalidation_state {
    const char *name; /* NULL: of the attributes, and the pages from `offset` on */
    int64_t offset;
    bool was_cached;
};

struct readdir_state {
    struct gfs_listing *entries;
    uint64_t change;           /* as in struct node_listing */
    struct node_listing *kept; /* a reference; may be NULL */
    uint64_t delegation;       /* the id of that for which it lists ahead */
};

/* Of a GETATTR, a NODE_FOLLOW, or the last step of an OPEN. */
struct growth_state {
    uint64_t size_bytes;
    uint32_t drops;
};

struct write_back_state {
    struct inode_batch *batch;
    uint32_t lost_count;
};

struct thread_check_state {
    enum node_thread_state result;
    uint64_t cpu_ms;
};

struct op {
    struct node_task task; /* first */
    struct vfs *vfs;
    struct vfs_op *req; /* NULL: an effect of the core */
    uint32_t flags;     /* enum op_flags */
    uint64_t began_ms;
    struct node *node2;
    struct vfs_handle *handle, *handle2; /* held until the end; an OPEN's second is its pin */

    op_step_fn *next;
    op_work_fn *work;        /* NULL: none is posted or running */
    op_work_fn *queued_work; /* these two follow a wait for a place, or a stall */
    op_step_fn *queued_next;
    op_step_fn *afterwards; /* of op_revalidate or op_write_back */
    op_step_fn *after_log;
    enum node_queue queue_after_log;
    uint32_t size_tries; /* of op_revalidate */
    struct job job;
    struct meter_ticket rate_ticket;
    bool may_stall;   /* the work is repeated if it fails with WOULD_BLOCK */
    bool is_borrowed; /* req->data is still the host's, so no work may begin */
    bool is_ordering; /* it counts in its nodes' `interrupted` */
    bool is_changing; /* it counts in changing_count */
    bool has_ended;
    enum gfs_err err; /* of the last work */
    char *why;
    void *copies[3]; /* of the arguments */

    /* For the calls of libgfs. */
    struct gfs_cancel_token *cancel; /* NULL: they cannot be cancelled */
    bool wants_lease;                /* a name lease would have spared them */
    bool ends_delegations;           /* they may change who can open any file */
    bool has_awaited_log;
    bool bars_delegations; /* it counts in the log's `bars` */
    bool has_made_spare, has_awaited_grant;
    struct spare_pool *spares; /* held; may be NULL */
    struct node_user *user;    /* for whom its directories are wanted; may be NULL */
    struct gfs_inode_attr attr;
    struct inode_extras extras;
    struct gfs_file *new_file; /* closed at the end, unless a step takes it */

    /* By req->type, or by the effect. It is zeroed at first. */
    union {
        struct lookup_state lookup;
        struct mknod_state mknod;
        struct open_state open;
        struct rename_state rename;
        struct read_state read;
        struct write_state write;
        struct setlk_state setlk;
        struct sync_state sync;
        struct invalidation_state invalidation;
        struct thread_check_state thread_check;
        struct write_back_state write_back;
        struct growth_state growth;
        struct readdir_state readdir;
    };

    struct op *next_ended;
    struct op *prev_held, *next_held;
};

#define CREATE_RUNS 256U
/* Files that one thread has created and written in a row. It only guides a guess. */
struct create_run {
    uint32_t thread; /* 0: none */
    uint32_t count;
    bool has_written; /* since the last create */
};

struct vfs {
    /* constant */
    struct gfs *fs;
    struct vfs_options options;
    struct vfs_host host;
    op_step_fn *sync, *follow, *write_back; /* the first steps of those effects */
    bool (*awaits_log)(struct op *op, op_step_fn *next);
    void (*list_ahead)(struct vfs *vfs, uint64_t inode);
    void (*unref_spares)(struct spare_pool *pool);
    struct prefetch *prefetch; /* may be NULL */
    struct workers pools[VFS_POOLS];
    pthread_t timer;

    atomic_uint unsent[OP_UNSENT_SLOTS]; /* ended operations until their `done`, by thread */
    atomic_uint lent_count;              /* callers of vfs_start that do work */

    _Atomic uint64_t guarded_session; /* its changes need no further check */
    pthread_mutex_t root_mutex;       /* of the next; comes before all other locks */
    struct gfs_file *root_lock;       /* of an exclusive mount; may be NULL, or have expired */

    pthread_mutex_t lock;   /* of the rest */
    pthread_cond_t changed; /* for the timer */
    uint64_t timer_ms;      /* until when that sleeps */
    struct node_table *nodes;
    struct vfs_handle *handles;      /* of the kernel */
    struct vfs_handle *unlocking;    /* released, and closing them may unlock; oldest first */
    struct vfs_closer *changers;     /* threads with changes in the log, by their last one */
    struct vfs_closer *lost_closers; /* whose processes have not learned of it; oldest first */
    struct vfs_closer *lost_users;   /* likewise, for their users; with `writeback` */
    uint64_t last_handle;
    uint64_t busy_count; /* operations, and handles that are not closed */
    uint32_t invalidation_count;
    struct op *ended; /* until their `done` */
    bool keeps_work;  /* vfs_start has the lock, and its thread may do the first work that begins */
    struct op *kept;  /* whose work that is */
    struct create_run create_runs[CREATE_RUNS];
    struct spare_pool *spare_pools; /* the least recently used first */
    struct op *held;                /* by vfs_retire */
    uint32_t changing_count;        /* changes that have begun, without locks */
    bool is_stopped, is_closing, is_retiring;
    bool knows_retries; /* of the predecessor */
};

/* ---- op.c ---- */

void vfs_lock(struct vfs *vfs);
/* Performs the core's effects. */
void vfs_advance(struct vfs *vfs);
/* That too, and then calls `done` for the operations that have ended. */
void vfs_unlock(struct vfs *vfs);
/* The same, but it leaves `done` to another thread. */
void vfs_unlock_quietly(struct vfs *vfs);
/* vfs_unlock, and then the work of `kept`. It goes to a pool unless a request awaits it. */
void vfs_unlock_and_work(struct vfs *vfs, bool is_awaited);

/* `req` may be NULL. */
struct op *op_begin(struct vfs *vfs, struct vfs_op *req, uint64_t inode);
/* True: the step goes on with one of the core's node_wait functions. Otherwise it has ended. */
bool op_then(struct op *op, op_step_fn *next);
/* op_then, and then that function. */
void op_wait(struct op *op, op_wait_fn *wait, op_step_fn *next);
/* For a step that has its place, which it keeps. */
void op_pause(struct op *op, uint32_t pause_ms, op_step_fn *next);
/* Pauses for a rate limit, without a thread or a place that other users need. */
void op_wait_rate(struct op *op, uint32_t pause_ms, op_step_fn *next);
void op_queue(struct op *op, enum node_queue queue, op_step_fn *next);
/* For a step that has its place. `next` runs in any case, and finds the result in op->err. */
void op_work(struct op *op, op_work_fn *work, op_step_fn *next);
/* op_queue, and then op_work. */
void op_run(struct op *op, enum node_queue queue, op_work_fn *work, op_step_fn *next);
/* op_work for a step that has no place. The work runs even if the operation is abandoned. */
void op_work_in(struct op *op, enum vfs_pool pool, op_work_fn *work, op_step_fn *next);
/* Begins the work of an operation that was borrowed. */
void op_post(struct op *op);
/* The work has ended, on this thread. Sets op->why from the thread's error text. */
void op_worked(struct op *op, enum gfs_err err);
/* For this thread's last error. NO_SERVERS would be ENOSPC, also if the servers are only down. */
enum gfs_err op_refine_error(enum gfs_err err);
/* A step, and then work: the host's await_readers for the operation's inode. */
struct openers op_list_openers(const struct op *op);
void op_await_readers(const struct op *op, const struct openers *openers);
void op_end(struct op *op, enum gfs_err err);
/* A step: op_end with the result of the work. */
void op_complete(struct op *op);
/* A step: also gives op->attr as the attributes of the operation's inode. */
void op_complete_attr(struct op *op);
/* Counts a lookup of op->attr, unless the operation has failed or is abandoned. */
bool op_give_entry(struct op *op, struct node *dir, const char *name);

/* For work: the options of a call to libgfs. */
struct op_call {
    struct gfs_call call;
    struct gfs_caller caller;
    uint32_t groups[GFS_CALLER_GROUPS_MAX]; /* only caller.group_count are initialized */
};
struct gfs_call *op_call(const struct op *op, struct op_call *ret_storage);
/* The same, for a call that fills op->extras. */
struct gfs_call *op_call_with_extras(struct op *op, struct op_call *ret_storage);
void op_read_groups(const struct op *op, struct op_call *storage);

/* Without flags, a file and supplementary groups. */
static inline struct gfs_call *vfs_call_as(const struct vfs *vfs, uint32_t uid, uint32_t gid,
                                           struct op_call *ret_storage)
{
    ret_storage->call = (struct gfs_call){
        .struct_size = sizeof(struct gfs_call),
        .caller = vfs->options.acts_for_callers ? &ret_storage->caller : NULL,
    };
    ret_storage->caller = (struct gfs_caller){.struct_size = sizeof(struct gfs_caller),
                                              .uid = uid,
                                              .gid = gid,
                                              .groups = ret_storage->groups};
    return &ret_storage->call;
}

static inline bool op_is_user(const struct op *op, const struct node_user *user)
{
    return !user->is_sent || (user->caller.uid == op->req->uid && user->caller.gid == op->req->gid);
}

static inline bool op_is_member(const struct gfs_caller *user, uint32_t gid)
{
    for (size_t i = 0; i < user->group_count; i++) {
        if (user->groups[i] == gid) {
            return true;
        }
    }
    return user->gid == gid;
}

/* ---- handle.c ---- */

/* The caller has the one reference. `take_file` is NULL for a directory. */
struct vfs_handle *vfs_handle_new(struct vfs *vfs, uint64_t inode, struct gfs_file *take_file,
                                  int flags);
/* Passes the reference to the kernel, and returns the number. */
uint64_t vfs_handle_give(struct vfs_handle *take_handle, const struct vfs_op *req);
/* Call before a change that only a sync makes durable. */
void vfs_handle_save_unsynced(struct vfs_handle *handle);
/* A predecessor's handle for the same request has never reached the kernel. */
void vfs_handle_drop_unsent(struct vfs *vfs, const struct vfs_op *req);
/* Drops that reference. */
void vfs_handle_release(struct vfs_handle *handle);
/* The kernel's handle, or NULL. The second takes a reference. */
struct vfs_handle *vfs_handle_find(const struct vfs *vfs, uint64_t number);
struct vfs_handle *vfs_handle_ref(struct vfs *vfs, uint64_t number);
/* NULL is fine. */
void vfs_handle_unref(struct vfs_handle *handle);
/* node_mark_unsynced. The sync drops the reference that this takes. */
void vfs_handle_mark(struct vfs_handle *handle, struct node_task *task);

/* The name before a page of a listing, from which it can be fetched again. */
struct dir_page {
    uint64_t position;
    char *after;
};

struct dir {
    struct dir_page *pages;
    size_t page_count;
    size_t page;                  /* index into pages */
    struct node_listing *listing; /* of that page; NULL: not fetched */
    struct saved_listing *saved;  /* may be NULL */
};

/* ---- guard.c ---- */

/* The SETLK has got its lock. SESSION_EXPIRED: and lost it. */
enum gfs_err op_note_holder(struct op *op) GFS_MUST_CHECK;
/* The owner of the operation's lock holds nothing any more. */
void op_forget_holder(const struct op *op);
void vfs_add_holder(struct vfs_handle *handle, const struct saved_holder *record, void *saved);
void vfs_forget_holders(struct vfs_handle *handle);
/* An inode_guard_fn for the work of a change. */
enum gfs_err op_guard(void *op, uint64_t session) GFS_MUST_CHECK;

/* ---- losses.c ---- */

/* The FLUSH returns before the sync. */
void op_note_closer(const struct op *op);
/* After the file's own sync: waits for all that came before, and reports what was lost. */
void op_end_fsync(struct op *op);
/* The caller has added a change to the log. The second follows each attempt to send that. */
void op_note_changer(const struct op *op);
void vfs_end_changers(struct vfs *vfs, bool is_lost);
/* Once for each process and user whose changes in the log were lost. */
bool op_take_lost_changes(const struct op *op);
/* These two empty the list: its sync has succeeded, or failed. */
void vfs_forget_closers(struct vfs *vfs, struct vfs_closer **list);
void vfs_keep_closers(struct vfs *vfs, struct vfs_closer **list);
void vfs_restore_closers(struct vfs *vfs);
/* Whether the caller's process closed this file, which then lost data, and learns of it only now.
 * Inode 0: any file. */
bool op_take_own_loss(const struct op *op, uint64_t inode);
/* IO: a closed file lost data, and it is the caller's, or nobody has learned of it yet. */
enum gfs_err op_take_loss(const struct op *op);
/* Ends the changes that have waited behind a loss of that user; with NULL, of any user. */
void vfs_fail_waiting_changes(struct vfs *vfs, const uint32_t *uid);
/* Whether the operation is a change that must fail, because its process has lost an earlier one. */
bool op_follows_loss(const struct op *op);

/* ---- growth.c ---- */

/* The first step of a NODE_FOLLOW. */
void op_follow(struct op *op);
/* For a step that is about to show op->attr. True: `next` follows once the kernel has that size. */
bool op_extends_size(struct op *op, op_step_fn *next);

/* ---- writeback.c ---- */

/* The first step of a NODE_WRITE_BACK. */
void op_write_back_log(struct op *op);
/* For an operation that is about to ask the master. True: `next` follows once the master has the
 * changes that must come first, or the operation has ended. */
bool op_awaits_log(struct op *op, op_step_fn *next);
void op_await_change(struct op *op, uint64_t position, op_step_fn *next);
/* For vfs_free, until the log has no delegations. */
void vfs_end_writeback(struct vfs *vfs);

/* ---- local.c ---- */

/* True: the operation has ended or waits, and `again` may follow. */
bool op_changes_locally(struct op *op, op_step_fn *again);

/* ---- spares.c ---- */

struct spare_kind {
    uint64_t dir, delegation; /* where its files are made, and the id of that delegation */
    uint64_t policies;
    struct node_user *user;
    uint32_t mode;
    int flags;
    bool has_chunk;
};
/* For a create. NULL: there is no directory to make them in. */
struct spare_pool *op_find_spares(struct op *op, const struct node_delegation *dir, uint32_t mode);
/* Sets op->new_file and op->attr. False: there is none; the next two can make one. */
bool op_take_spare(struct op *op, struct spare_pool *pool);
enum gfs_err op_make_spare(struct op *op) GFS_MUST_CHECK;
void op_stock_spare(struct op *op);
void spare_pool_unref(struct spare_pool *pool);
void vfs_drop_stale_spares(struct vfs *vfs);

/* ---- rate_limit.c ---- */

void rate_limit_count(struct op *op);
/* Afterwards: how long to pause before asking again; 0: it may run. */
uint32_t rate_limit_pause_ms(const struct op *op);

/* ---- the first step of each operation ---- */

#define VFS_OP(NAME, name, first, flags) op_step_fn first;
#include "vfs_ops.tbl"
#undef VFS_OP

/* sync.c */
void op_sync(struct op *op);
/* Work: a flock that only mounts take. */
enum gfs_err op_set_own_lock(struct gfs_file *file, uint64_t owner, enum gfs_lock_type type,
                             uint32_t wait_ms) GFS_MUST_CHECK;
/* Makes the kernel write the file's dirty pages, and syncs it. */
void op_write_back(struct op *op, op_step_fn *next);
/* Its unsynced data counts as that of a closed file. False: it has none. */
bool vfs_sync_open_file(struct vfs *vfs, uint64_t inode);
/* dirs.c: for a directory that has just been delegated. */
void vfs_list_ahead(struct vfs *vfs, uint64_t inode);
/* open.c. The second gives the kernel op->new_file, and returns NULL if the operation has failed.
 */
int op_open_flags(uint32_t flags);
struct vfs_handle *op_give_created(struct op *op);
/* Whether its thread has just created and written so many files in a row, up to 16. */
bool op_follows_writes(struct op *op, uint32_t files);
struct create_run *op_create_run(const struct op *op); /* other threads may share it */
/* names.c: for the result in op->err, op->attr and op->extras. The last two end the operation. */
void op_give_made(struct op *op);
void op_removed(struct op *op);
void op_moved(struct op *op);
/* attrs.c. Sets op->attr without asking the master. */
bool op_knows_attr(struct op *op);
bool op_may_defer(const struct op *op);
/* Work: fetches op->attr. */
enum gfs_err op_stat(struct op *op) GFS_MUST_CHECK;
/* Whether it is the question that the kernel asks before each write through its pages. */
bool op_precedes_write(const struct vfs_op *req);
/* write.c: for a borrowed WRITE, without the lock. False: the rest needs a thread. */
bool op_try_write(struct op *op, enum gfs_err *ret_err);
/* Call when it arrives, before any wait: the kernel's pages have its data already. */
void op_expect_write(struct op *op);
/* access.c. Work: whether op->attr allows `wanted` (of access(2)). */
enum gfs_err op_check_access(struct op *op, const struct gfs_caller *user,
                             unsigned wanted) GFS_MUST_CHECK;
/* names.c. Work: the permissions of a new inode, where a default ACL overrides the umask. */
enum gfs_err op_new_mode(const struct op *op, bool dir_has_no_xattrs, const struct gfs_call *call,
                         uint32_t *ret_mode) GFS_MUST_CHECK;

/* revalidate.c: brings the kernel up to op->attr, which work has just fetched. `file` may be NULL.
 * Without `next`, the step does not wait for that, and goes on.
 */
void op_revalidate(struct op *op, const struct gfs_file *file, op_step_fn *next);
/* Likewise after a lock, whose caller the kernel does not make ask for the size. Ends the
 * operation.
 */
void op_revalidate_lock(struct op *op);
/* For a step that has its place and is about to give op->attr. True: `next` tries again soon. */
bool op_pauses_reply(struct op *op, op_step_fn *next);
enum vfs_answer op_is_repeated(const struct op *op);
/* A snapshot is removed with its files in it, so they must not look deleted. */
bool op_is_in_snapshot(const struct op *op);
/* Whether ESTALE would make the caller start again. */
bool op_may_refuse(const struct op *op);
/* Ends it with ESTALE, because the caller has followed an outdated name. */
void op_refuse_path(struct op *op);

#endif
