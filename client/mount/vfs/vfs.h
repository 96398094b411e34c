/*
 * vfs: the file system behind a kernel's caches. Public header of client/mount/vfs. Layer 6.
 * docs/internals/mount.md.
 *
 * It knows nothing of FUSE's encoding. Its host, gfs-mount or the simulator, starts an operation
 * for each request of the kernel and replies when that is done. No function here waits for the
 * cluster or the kernel, except vfs_free. All are thread-safe.
 */
#ifndef CLIENT_VFS_H
#define CLIENT_VFS_H

#include "client/mount/nodes/nodes.h"
#include "client/mount/saved/saved_store.h"
#include "gfs_inode.h"

enum vfs_op_type {
#define VFS_OP(NAME, name, first, flags) VFS_##NAME,
#include "vfs_ops.tbl"
#undef VFS_OP
    VFS_OP_TYPES
};

/* An inode for the kernel. It may cache the attributes and the name for so many seconds. */
struct vfs_entry {
    struct gfs_inode_attr attr; /* inode 0: the name is missing */
    uint32_t attr_s;
    uint32_t name_s;
    uint32_t generation;
};

struct vfs_dirent {
    const char *name;
    uint64_t next; /* the offset of the following entry */
    /* If set, this counts as a lookup. Otherwise only the inode and its type are valid. */
    bool is_entry;
    struct vfs_entry entry;
};

struct vfs_space {
    uint64_t bytes, free_bytes, writable_bytes;
    uint64_t files, free_files;
};

struct op;

/* The host zeroes it and sets the arguments that vfs_ops.tbl lists for its type. */
struct vfs_op {
    /* arguments; vfs_start copies what they point to */
    enum vfs_op_type type;
    bool is_resent;  /* a predecessor may have run it */
    uint64_t number; /* of the kernel's request, also when it is resent; 0: the host has none */
    uint64_t inode;
    uint64_t handle; /* 0: none */
    uint32_t thread; /* of the caller; 0: unknown */
    uint32_t uid, gid;
    const char *name;
    uint64_t inode2, handle2;
    const char *name2;
    uint32_t flags;
    uint32_t mode, umask;
    uint64_t offset, len_bytes;
    const void *data;
    struct gfs_inode_attr attr;
    struct gfs_lock lock;

    /* results, valid until `done` returns */
    enum gfs_err err;  /* STALE_HANDLE asks the kernel to resolve the path again */
    bool is_abandoned; /* by vfs_abandon; there are no results */
    bool keeps_pages, bypasses_pages;
    const char *why; /* describes err; may be NULL */
    struct vfs_entry entry;
    uint64_t opened; /* a new handle */
    void *result;    /* a readlink's is followed by a NUL */
    uint64_t count;
    struct vfs_space space;

    /* private */
    struct op *state;
    bool is_cancelled;
};

#define VFS_WRITE_BACK (1U << 31) /* beside the flags of open(2): a dirty page of a mapping */
#define VFS_UNCACHED   (1U << 30) /* likewise: this read, or this open file, bypasses the pages */
#define VFS_MAY_BYPASS (1U << 29) /* likewise: it does if another client shares the file */
#define VFS_PLUS       1U         /* READDIR: with entries */
#define VFS_WAIT       1U         /* SETLK */
#define VFS_DATA_ONLY  1U         /* FSYNC */
#define VFS_NO_PAGES   (-1)       /* as an offset */

enum vfs_answer {
    VFS_NO,
    VFS_YES,
    VFS_UNKNOWN,
};

/* A lock that has ended with the mount's session, and whose file is still open. */
struct vfs_lost_lock {
    uint64_t inode;
    uint32_t uid;        /* that opened the file */
    uint32_t threads[2]; /* that took the lock, and opened the file; 0: not known */
};

struct vfs_host {
    void *arg;
    /* Runs once for each operation, on any thread and possibly within vfs_start. It must not wait,
     * and may free the operation. */
    void (*done)(void *arg, struct vfs_op *op);
    /* Drop the inode's attributes and its pages from `offset` on. False: the kernel does not have
     * the inode. This and the next may wait until operations are done. */
    bool (*invalidate_inode)(void *arg, uint64_t inode, int64_t offset);
    /* Raises the kernel's size of the file, if that is smaller. It may wait for the last page. */
    void (*extend_size)(void *arg, uint64_t inode, uint64_t size_bytes);
    void (*invalidate_name)(void *arg, uint64_t dir, const char *name);
    /* It must not wait. ret_cpu_ms: for how long the thread has run so far. */
    enum node_thread_state (*thread_state)(void *arg, uint32_t thread, uint64_t *ret_cpu_ms);
    /* A reader takes a page, and then the size. Waits for those that are in between now. They have
     * their descriptors from these threads; 0: one that is not known. */
    void (*await_readers)(void *arg, uint64_t inode, const uint32_t *openers, size_t count);
    /* The running thread, as its own requests name it. */
    uint32_t (*own_thread)(void *arg);
    /* It makes the kernel ask for the attributes of the operation's open file, and returns the size
     * that the kernel then has. False: it cannot. */
    bool (*refresh_size)(void *arg, const struct vfs_op *op, uint64_t *ret_size_bytes);
    /* Only the latter, without a request. */
    bool (*cached_size)(void *arg, const struct vfs_op *op, uint64_t *ret_size_bytes);
    /* The rest is optional. Returns the number of the caller's supplementary groups. */
    size_t (*read_groups)(void *arg, const struct vfs_op *op,
                          uint32_t ret_groups[GFS_CALLER_GROUPS_MAX]);
    /* Whether the kernel would start the caller's system call again after ESTALE. NULL: yes. */
    enum vfs_answer (*repeats_call)(void *arg, const struct vfs_op *op);
    /* Whether that call is known to resolve one path and to create nothing. NULL: no. */
    bool (*walks_once)(void *arg, const struct vfs_op *op);
    /* Whether the caller's path may begin in the operation's directory. NULL: no. */
    bool (*may_begin_in)(void *arg, const struct vfs_op *op);
    /* Whether the caller relies on that lock. If that is unknown, all callers of its uid do. */
    enum vfs_answer (*is_holder)(void *arg, const struct vfs_op *op,
                                 const struct vfs_lost_lock *lock);
    bool (*shares_process)(void *arg, uint32_t thread, uint32_t other); /* it must not wait */
    void (*sync_failed)(void *arg, uint64_t inode, const char *why);
    void (*sync_stalled)(void *arg, uint64_t inode, const char *why);
    void (*writes_lost)(void *arg, uint64_t inode); /* with a predecessor */
    /* It must not wait, and may be called until gfs_disconnect. */
    void (*changes_lost)(void *arg, uint32_t count, const char *why);
};

struct vfs_options {
    struct gfs_inode_attr root;
    const char *root_path; /* must outlive the vfs */
    struct gfs_identity identity;
    struct saved *saved;   /* NULL: no process will take over. It must outlive `fs` */
    bool acts_for_callers; /* calls carry the ids of the calling process */
    bool async_close;
    bool async;     /* an unlock or a rename waits for more data. REQUIRES: async_close */
    bool writeback; /* asks for delegations of directories. REQUIRES: async */
    bool caches_missing_names;
    bool is_exclusive;         /* changes need a lock on the root */
    uint64_t memory_bytes;     /* of unsynced data */
    uint64_t read_ahead_bytes; /* at most, beyond what the kernel asks for */
    uint32_t names_max;
    uint32_t threads; /* at most, for each kind of work; up to 256 */
    /* So many calls of vfs_start at once may wait, because they do their request's first work. */
    uint32_t lent_threads;
};

struct vfs;

/* `fs` serves nothing else from now on. Sets the error text. */
enum gfs_err vfs_new(struct gfs *fs, const struct vfs_options *options, const struct vfs_host *host,
                     struct vfs **ret_vfs) GFS_MUST_CHECK;
/* With options->saved, before any operation: takes over what a predecessor has left there. It may
 * wait for the cluster. `pid` is for the list of sessions. Sets the error text. */
enum gfs_err vfs_resume(struct vfs *vfs, uint32_t pid, bool is_successor) GFS_MUST_CHECK;
/* For an exclusive mount that has no predecessor, after vfs_resume. Sets the error text. */
enum gfs_err vfs_lock_root(struct vfs *vfs) GFS_MUST_CHECK;
/* Before any operation, if invalidate_name also detaches the mounts at and below that name. */
void vfs_spare_names(struct vfs *vfs);
/* Holds new changes back until a successor would lose nothing, and then calls end_process, which
 * must not return. If that takes longer than wait_ms, it lets them go on and returns. */
void vfs_retire(struct vfs *vfs, uint32_t wait_ms, void (*end_process)(void));
/* Begins no further invalidation. True: none is running, so none needs the host to serve. */
bool vfs_stop(struct vfs *vfs);
/* Waits for all operations, and syncs and closes all files. REQUIRES: none waits for a lock or is
 * started any more. NULL is fine. */
void vfs_free(struct vfs *vfs);

void vfs_start(struct vfs *vfs, struct vfs_op *op);
/* The kernel has dropped so many references, of which each entry gave it one. */
void vfs_forget(struct vfs *vfs, uint64_t inode, uint64_t lookups);
/* The next two never call `done` themselves. REQUIRES: `done` has not returned.
 * Ends a SETLK that waits for its lock with CANCELLED. */
void vfs_cancel(struct vfs *vfs, struct vfs_op *op);
/* True: the host answers the request with an error now. A change may still take effect, and later
 * operations on its inodes wait for it. False: `done` is about to be called with results. */
bool vfs_abandon(struct vfs *vfs, struct vfs_op *op);

const char *vfs_op_name(enum vfs_op_type type);
/* Whether a caller can safely repeat it after an interruption. */
bool vfs_op_is_query(enum vfs_op_type type);
size_t vfs_inode_count(struct vfs *vfs);

#endif
