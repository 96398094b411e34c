/*
 * sim_kernel: a model of Linux's VFS and fs/fuse, as a host of client/mount/vfs.
 * docs/internals/testing.md.
 *
 *   sim_kernel_paths.c     open, and changes of names under the directory's lock
 *   sim_kernel_names.c     dentries, path walks, the repetition after ESTALE
 *   sim_kernel_files.c     open files, reads, writes, read-ahead
 *   sim_kernel_inodes.c    attributes, pages, lookup counts
 *   sim_kernel_mount.c     mounting, and the supervisor that replaces the daemon
 *   sim_kernel_queue.c     /dev/fuse: requests, replies, interrupts, the daemon's threads
 *
 * The connection is that of gfs-mount: explicit invalidation of data, expire-only invalidation of
 * names, cached symbolic links, no writeback cache and no atomic O_TRUNC. Paths are relative to the
 * mount's root. GFS_ERR_CANCELLED stands for EINTR.
 */
#ifndef TESTS_SIM_SIM_KERNEL_H
#define TESTS_SIM_SIM_KERNEL_H

#include "client/mount/vfs/vfs.h"
#include "sim.h"

#define KERNEL_PAGE_BYTES 4096U
#define KERNEL_FILE_PAGES 16U /* no file is longer */
#define KERNEL_FILE_BYTES (KERNEL_FILE_PAGES * KERNEL_PAGE_BYTES)
#define KERNEL_NAME_BYTES 24U

struct kernel;
struct kernel_file;

struct kernel_options {
    bool checks_permissions; /* default_permissions */
    bool has_parallel_lookups;
    /* Direct writes drop the pages that they cover, their files can be mapped, and O_CREAT tries
     * the cached name first. */
    bool is_recent;
    bool bypasses_all;  /* like the files of hidden callers, all bypass the pages */
    bool cannot_expire; /* before Linux 6.2: a name is invalidated by dropping its dentry */
    uint32_t background_max;
    uint32_t read_ahead_pages;
    uint32_t daemon_threads;
    uint32_t late_per_mille; /* of the moments at which a caller can lose its processor for long */
    const struct gfs_options *successor; /* how a next daemon connects; NULL: there will be none */
};

/* A process with one thread. */
struct kernel_caller {
    struct kernel *kernel;
    uint32_t id;
    bool is_hidden; /* outside the daemon's PID namespace, so its requests name no thread */
    bool is_killed;
    uint32_t lost_refusals; /* ESTALE to a revalidation, which only makes it ask again */
    bool makes_name;        /* it is in mkdir or the like */
    bool walks_on;          /* it is in rename, or in an open that may create */
    const void *waits_for;  /* where a kill wakes it */
    uint64_t listed_count;  /* by its last kernel_list */
};

/* In a coroutine of the mount's node, like all that follows. */
struct kernel *kernel_mount(struct gfs *fs, const struct vfs_options *vfs_options,
                            const struct kernel_options *options);
/* The connection of the latest daemon. */
struct gfs *kernel_fs(const struct kernel *kernel);
/* The next two start a successor, and do not wait for it. The first does nothing if a file has
 * unsynced changes, unless `may_lose`. The second has the daemon retire, as for an upgrade. */
void kernel_crash_daemon(struct kernel *kernel, bool may_lose);
void kernel_upgrade_daemon(struct kernel *kernel);
void kernel_await_daemon(const struct kernel *kernel);
/* Fails the seed unless the daemon's lookup counts balance with the kernel's. */
void kernel_unmount(struct kernel *kernel);
/* Memory pressure: drops so many per mille of the unused names and pages. */
void kernel_reclaim(struct kernel *kernel, uint32_t per_mille);
/* Before checks that have a time limit. */
void kernel_stop_starving(struct kernel *kernel);
/* The next caller that changes a size waits so long for the last page, as behind a slow read. */
void kernel_delay_resizer(struct kernel *kernel, uint64_t delay_us);
bool kernel_has_delayed_resizer(const struct kernel *kernel);
/* From any node. */
void kernel_kill(struct kernel_caller *caller);

/* A FIFO or directory may be opened too; "" is the root. */
enum gfs_err kernel_open(struct kernel_caller *caller, const char *path, int flags,
                         struct kernel_file **ret_file) GFS_MUST_CHECK;
enum gfs_err kernel_stat(struct kernel_caller *caller, const char *path,
                         struct gfs_inode_attr *ret_attr) GFS_MUST_CHECK;
/* A directory, FIFO or symbolic link, by `mode`. `target` is one name in the link's directory. */
enum gfs_err kernel_make(struct kernel_caller *caller, const char *path, uint32_t mode,
                         const char *target) GFS_MUST_CHECK;
enum gfs_err kernel_remove(struct kernel_caller *caller, const char *path) GFS_MUST_CHECK;
enum gfs_err kernel_rename(struct kernel_caller *caller, const char *from,
                           const char *to) GFS_MUST_CHECK;
/* Reads a whole directory with READDIRPLUS. */
enum gfs_err kernel_list(struct kernel_caller *caller, struct kernel_file *dir) GFS_MUST_CHECK;

/* The close of one of several descriptors of the file. */
enum gfs_err kernel_flush(struct kernel_caller *caller, struct kernel_file *file) GFS_MUST_CHECK;
enum gfs_err kernel_close(struct kernel_caller *caller, struct kernel_file *file) GFS_MUST_CHECK;
enum gfs_err kernel_read(struct kernel_caller *caller, struct kernel_file *file, uint64_t offset,
                         uint8_t *ret_bytes, size_t len_bytes, size_t *ret_count) GFS_MUST_CHECK;
/* As mmap and sendfile read: with the cached size, whatever its age. */
enum gfs_err kernel_read_cached(struct kernel_caller *caller, struct kernel_file *file,
                                uint64_t offset, uint8_t *ret_bytes, size_t len_bytes,
                                size_t *ret_count) GFS_MUST_CHECK;
/* With O_APPEND, `offset` is ignored. */
enum gfs_err kernel_write(struct kernel_caller *caller, struct kernel_file *file, uint64_t offset,
                          const uint8_t *bytes, size_t len_bytes) GFS_MUST_CHECK;
enum gfs_err kernel_seek_end(struct kernel_caller *caller, struct kernel_file *file,
                             uint64_t *ret_offset) GFS_MUST_CHECK;
enum gfs_err kernel_fstat(struct kernel_caller *caller, struct kernel_file *file,
                          struct gfs_inode_attr *ret_attr) GFS_MUST_CHECK;
enum gfs_err kernel_ftruncate(struct kernel_caller *caller, struct kernel_file *file,
                              uint64_t size_bytes) GFS_MUST_CHECK;
enum gfs_err kernel_fchmod(struct kernel_caller *caller, struct kernel_file *file,
                           uint32_t mode) GFS_MUST_CHECK;
enum gfs_err kernel_fsync(struct kernel_caller *caller, struct kernel_file *file,
                          bool data_only) GFS_MUST_CHECK;
/* Of the whole file. It waits for other holders. */
enum gfs_err kernel_lock(struct kernel_caller *caller, struct kernel_file *file,
                         enum gfs_lock_type type, bool is_flock) GFS_MUST_CHECK;

#endif
