/* gfs-mount: connects, mounts, and serves the kernel until the file system is unmounted. */
#include <errno.h>
#include <fcntl.h>
#include <inttypes.h>
#include <limits.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/stat.h>
#include <sys/uio.h>
#include <unistd.h>

#include "background.h"
#include "client/lib/admin/admin.h"
#include "client/lib/inode/inode.h"
#include "client/mount/kernel/kernel.h"
#include "common/base/base.h"
#include "common/loop/loop.h"
#include "common/mounts/mounts.h"
#include "common/process/process.h"
#include "disk_cache.h"
#include "handlers.h"
#include "holders.h"
#include "monitor.h"
#include "replies.h"
#include "request.h"
#include "supervised.h"
#include "umount.h"
#include "upgrade.h"
#include "watchdog.h"

#define READERS_MAX             4U    /* threads that read requests */
#define WORKERS_MAX             256U  /* for each kind of work */
#define BACKGROUND_MAX          4096U /* reads ahead and writes back, also of unavailable files */
#define STOP_POLL_US            2000U
#define RECONNECT_US            200000U
#define RETIRE_MS               20000U
#define NAMES_MAX               500000U
#define KERNEL_READ_AHEAD_BYTES (128U << 10)
#define WRITE_MAX_BYTES         (1U << 20)

/* Of Linux 6.6 and 6.9, which Debian 12's header lacks. */
#define FLAGS2_MAPS_DIRECT (1U << 4)
#define FLAGS2_NO_EXPORT   (1U << 6)

/* The kernel's window is the same for all files, and fetches much that a program skips. So the
 * daemon reads ahead instead, except into a disk cache. */
static uint32_t kernel_read_ahead_bytes(const struct options *options)
{
    return options->cache_dir != NULL
               ? options->read_ahead_bytes
               : (uint32_t)min_u64(options->read_ahead_bytes, KERNEL_READ_AHEAD_BYTES);
}

static void on_init(void *arg, struct fuse_conn_info *conn)
{
    struct mount *mount = arg;
    /* The kernel truncates and clears setuid bits by requests of its own. Pages are dropped by
     * invalidations, not whenever mtime changes. */
    conn->want &= ~(unsigned)(FUSE_CAP_ATOMIC_O_TRUNC | FUSE_CAP_HANDLE_KILLPRIV |
                              FUSE_CAP_AUTO_INVAL_DATA | FUSE_CAP_READDIRPLUS_AUTO);
    conn->want |= conn->capable &
                  (FUSE_CAP_DONT_MASK | FUSE_CAP_CACHE_SYMLINKS | FUSE_CAP_EXPLICIT_INVAL_DATA |
                   FUSE_CAP_EXPORT_SUPPORT | FUSE_CAP_PARALLEL_DIROPS |
                   (mount->acts_for_callers ? FUSE_CAP_POSIX_ACL : 0));
    conn->max_write = WRITE_MAX_BYTES;
    conn->max_readahead = kernel_read_ahead_bytes(&mount->options);
    conn->max_background = BACKGROUND_MAX;
    mount->can_expire = (conn->capable & FUSE_CAP_EXPIRE_ONLY) != 0;
    if (!mount->can_expire) {
        vfs_spare_names(mount->vfs);
    }
}

/* A stat may be answered from the kernel's cache, but an open always needs the daemon. Nothing else
 * is opened, because that would trigger an automount. */
static bool is_dead_mount(const char *path)
{
    struct mounts_entry entry;
    if (!mounts_find_at(path, &entry)) {
        return false;
    }
    int fd = open(path, O_RDONLY | O_DIRECTORY | O_CLOEXEC);
    if (fd < 0) {
        return errno == ENOTCONN || errno == ECONNABORTED;
    }
    close(fd);
    return false;
}

static bool check_machine(const char *mountpoint)
{
    struct stat st;
    if (access("/dev/fuse", R_OK | W_OK) != 0) {
        log_plain("gfs-mount: /dev/fuse: %s; %s", strerror(errno),
                  errno == EACCES ? "users can mount only if its mode is 666"
                                  : "load the fuse module, or give the container the device");
        return false;
    }
    int code = stat(mountpoint, &st) != 0 ? errno : S_ISDIR(st.st_mode) ? 0 : ENOTDIR;
    if (code == 0 && is_dead_mount(mountpoint)) {
        code = ENOTCONN;
    }
    if (code != 0) {
        log_plain("gfs-mount: mount point %s: %s%s", mountpoint, strerror(code),
                  code == ENOTCONN ? "; unmount it first" : "");
    }
    return code == 0;
}

/* Only a gateway's credential may name a caller. Logs its failure. */
static bool find_root(struct mount *mount, struct gfs_inode_attr *ret_root)
{
    const struct options *options = &mount->options;
    const struct gfs_caller root_user = {.struct_size = sizeof(root_user)};
    struct gfs_call call = {.struct_size = sizeof(call), .flags = GFS_CALL_FOLLOW};
    call.caller = options->allow_other ? &root_user : NULL;
    enum gfs_err err = gfs_stat_at(mount->fs, 0, options->subdir, ret_root, &call);
    call.caller = NULL;
    if (err == GFS_ERR_ACCESS && options->allow_other &&
        gfs_stat_at(mount->fs, 0, options->subdir, NULL, &call) == GFS_OK) {
        log_plain("gfs-mount: allow_other needs a credential that may act for other users, and "
                  "that of %s may not; issue one with --role gateway --caller-uids",
                  mount->identity.name);
    } else if (err != GFS_OK) {
        log_plain("gfs-mount: %s", gfs_last_error());
    }
    return err == GFS_OK;
}

/* A successor also asks the masters that its predecessor has learned of. */
static enum gfs_err connect_masters(struct mount *mount, const struct gfs_options *library)
{
    char learned[SAVED_MASTERS_BYTES] = "", all[MOUNTS_URL_BYTES + SAVED_MASTERS_BYTES];
    if (mount->daemon.is_successor) {
        saved_get_masters(mount->daemon.state_fd, learned);
    }
    if (learned[0] == '\0') {
        return gfs_connect(mount->options.master, library, &mount->fs);
    }
    snprintf(all, sizeof(all), "%s,%s", mount->options.master, learned);
    enum gfs_err err = gfs_connect(all, library, &mount->fs);
    return err == GFS_ERR_INVAL ? gfs_connect(learned, library, &mount->fs) : err; /* too many */
}

static enum gfs_err identify(struct mount *mount)
{
    const struct options *options = &mount->options;
    const struct gfs_options library = {.timeout_ms = options->timeout_ms,
                                        .credential = options->credential,
                                        .at_ms = options->at_ms};
    enum gfs_err err = mount->fs == NULL ? connect_masters(mount, &library) : GFS_OK;
    return err == GFS_OK ? gfs_whoami(mount->fs, &mount->identity) : err;
}

static const char *user_of(const struct mount *mount)
{
    return mount->identity.is_proven ? mount->identity.name : "";
}

/* After a crash, the mount must outlast an outage of the cluster. */
static bool connect_cluster(struct mount *mount)
{
    const struct options *options = &mount->options;
    bool is_patient = mount->daemon.is_successor && !mount->daemon.is_upgrade;
    if (!is_patient) {
        background_start_deadline(options);
    }
    enum gfs_err err = identify(mount);
    while (is_patient && err != GFS_OK && gfs_err_class(err) == GFS_ERR_CLASS_RETRY) {
        clock_sleep_us(RECONNECT_US);
        err = identify(mount);
    }
    if (err != GFS_OK) {
        log_plain("gfs-mount: %s", gfs_last_error());
        return false;
    }
    if (mount->daemon.is_upgrade && strcmp(user_of(mount), mount->daemon.user) != 0) {
        log_plain("gfs-mount: the credential is now that of '%s', but the session belongs to '%s'; "
                  "restore the credential, or unmount and mount again",
                  user_of(mount), mount->daemon.user);
        return false;
    }
    /* The directory may have another path by now. */
    struct gfs_inode_attr root = {.struct_size = sizeof(root),
                                  .inode = mount->daemon.root,
                                  .mode = S_IFDIR};
    if (!mount->daemon.is_successor && !find_root(mount, &root)) {
        return false;
    }
    if (!S_ISDIR(root.mode)) {
        log_plain("gfs-mount: gfs:%s: %s", options->subdir, strerror(ENOTDIR));
        return false;
    }
    /* On a personal mount with a credential, local ids say nothing about permissions. */
    mount->acts_for_callers = options->allow_other || !mount->identity.is_proven;
    if (!mount->acts_for_callers && !options->shows_cluster_ids) {
        mount->idmap = idmap_of_user(&mount->identity);
    }
    mount->sees_callers = request_sees_callers();
    mount->root = root;
    return true;
}

/* The source in the table of mounts, from which gfsctl learns the master. */
static void format_url(const struct options *options, char ret_url[MOUNTS_URL_BYTES])
{
    snprintf(ret_url, MOUNTS_URL_BYTES, "gfs://%s%s", options->master, options->subdir);
}

/* `mount -a` recognizes a mounted line of fstab only if its source is spelled like ours. */
static bool is_mounted(const struct options *options)
{
    struct mounts_entry entry;
    char url[MOUNTS_URL_BYTES];
    format_url(options, url);
    return options->at_ms == 0 && mounts_find_at(options->mountpoint, &entry) &&
           strcmp(entry.url, url) == 0;
}

/* An NFS server promises that a change is durable when it replies. */
static bool answer_init(struct mount *mount)
{
    static const struct fuse_custom_io IO = {.read = request_read, .writev = transfer_write};
    int code = -fuse_session_custom_io(mount->session, &IO, fuse_session_fd(mount->session));
    if (code != 0) {
        log_plain("gfs-mount: %s", strerror(code));
        return false;
    }
    uint32_t flags2 =
        supervised_init(mount->session,
                        FLAGS2_MAPS_DIRECT |
                            (mount->options.async || mount->options.writeback ? FLAGS2_NO_EXPORT
                                                                              : 0));
    if (mount->daemon.is_successor) {
        const uint32_t *agreed = saved_next(mount->saved, SAVED_INIT_FLAGS, NULL);
        flags2 = agreed != NULL ? *agreed : 0;
    } else {
        saved_add(mount->saved, SAVED_INIT_FLAGS, &flags2, sizeof(flags2), NULL, 0);
    }
    mount->maps_uncached = (flags2 & FLAGS2_MAPS_DIRECT) != 0;
    return true;
}

/* libfuse explains its own failures. */
static bool attach(struct mount *mount)
{
    struct fuse_lowlevel_ops ops = handlers_of(mount);
    ops.init = on_init;
    if (!monitor_start(mount)) {
        return false;
    }
    char source[sizeof("fsname=") + MOUNTS_URL_BYTES] = "fsname=";
    format_url(&mount->options, source + strlen(source));
    /* gfsctl must not take a path in the past for one in the present. */
    const char *subtype =
        mount->options.at_ms == 0 ? "subtype=" MOUNTS_SUBTYPE : "subtype=" MOUNTS_SUBTYPE "-past";
    struct fuse_args args = FUSE_ARGS_INIT(0, NULL);
    char **kernel = &mount->options.kernel;
    if (fuse_opt_add_opt_escaped(kernel, source) == 0 && fuse_opt_add_opt(kernel, subtype) == 0 &&
        (!mount->acts_for_callers || fuse_opt_add_opt(kernel, "default_permissions") == 0) &&
        fuse_opt_add_arg(&args, "gfs-mount") == 0 && fuse_opt_add_arg(&args, "-o") == 0 &&
        fuse_opt_add_arg(&args, *kernel) == 0) {
        mount->session = fuse_session_new(&args, &ops, sizeof(ops), mount);
    }
    fuse_opt_free_args(&args);
    return mount->session != NULL && fuse_set_signal_handlers(mount->session) == 0 &&
           supervised_attach(mount->session, mount->root.inode, user_of(mount), *kernel) &&
           answer_init(mount);
}

/* This and the next drop from the kernel's caches what has changed elsewhere. */
static bool invalidate_inode(void *arg, uint64_t inode, int64_t offset)
{
    struct mount *mount = arg;
    return fuse_lowlevel_notify_inval_inode(mount->session, mount_swap_root(mount, inode), offset,
                                            0) != -ENOENT;
}

/* Expiring keeps the entry if the next lookup finds the same inode. Detaching it would also break
 * getcwd and the mounts below it. */
static void invalidate_name(void *arg, uint64_t dir, const char *name)
{
    struct mount *mount = arg;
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

static void extend_size(void *arg, uint64_t inode, uint64_t size_bytes)
{
    struct mount *mount = arg;
    device_extend_size(fuse_session_fd(mount->session), mount_swap_root(mount, inode), size_bytes);
}

static void log_failed_sync(void *arg, uint64_t inode, const char *why)
{
    log_event(LOG_ERROR, "writeback_failed", "inode=%" PRIu64 " why=\"%s\"", inode, why);
}

static void log_stalled_sync(void *arg, uint64_t inode, const char *why)
{
    log_event(LOG_WARN, "writeback_stalled", "inode=%" PRIu64 " why=\"%s\"", inode, why);
}

static void log_lost_writes(void *arg, uint64_t inode)
{
    log_event(LOG_ERROR, "writes_lost", "inode=%" PRIu64, inode);
}

static void log_lost_changes(void *arg, uint32_t count, const char *why)
{
    log_event(LOG_ERROR, "changes_lost", "count=%" PRIu32 " why=\"%s\"", count, why);
}

/* Logs its failure. */
static bool start_vfs(struct mount *mount)
{
    const struct vfs_host host = {.arg = mount,
                                  .extend_size = extend_size,
                                  .done = replies_send,
                                  .invalidate_inode = invalidate_inode,
                                  .invalidate_name = invalidate_name,
                                  .thread_state = request_thread_state,
                                  .await_readers = holders_await_readers,
                                  .own_thread = holders_own_thread,
                                  .refresh_size = holders_refresh_size,
                                  .cached_size = holders_cached_size,
                                  .read_groups = request_read_groups,
                                  .repeats_call = request_repeats_call,
                                  .walks_once = request_walks_once,
                                  .may_begin_in = holders_may_begin_in,
                                  .is_holder = holders_is_holder,
                                  .shares_process = holders_shares_process,
                                  .sync_failed = log_failed_sync,
                                  .sync_stalled = log_stalled_sync,
                                  .writes_lost = log_lost_writes,
                                  .changes_lost = log_lost_changes};
    bool is_async = mount->options.async || mount->options.writeback;
    const struct vfs_options options = {.root = mount->root,
                                        .root_path = mount->options.subdir,
                                        .identity = mount->identity,
                                        .saved = mount->saved,
                                        .acts_for_callers = mount->acts_for_callers,
                                        .async_close = mount->options.async_close || is_async,
                                        .async = is_async,
                                        .writeback = mount->options.writeback,
                                        .caches_missing_names = mount->options.caches_missing_names,
                                        .is_exclusive = mount->options.is_exclusive,
                                        .memory_bytes = mount->options.memory_bytes,
                                        /* The kernel too has two windows in flight. */
                                        .read_ahead_bytes =
                                            2 *
                                            (uint64_t)(mount->options.read_ahead_bytes -
                                                       kernel_read_ahead_bytes(&mount->options)),
                                        .names_max = mount->options.caches_no_names ? 0 : NAMES_MAX,
                                        .threads = WORKERS_MAX,
                                        .lent_threads = READERS_MAX / 2};
    gfs_set_session_name(mount->fs, mount->options.mountpoint);
    inode_outlast_wrong_clocks(mount->fs);
    enum gfs_err err = vfs_new(mount->fs, &options, &host, &mount->vfs);
    /* A successor resumes once it has the device. The first daemon locks before it mounts. */
    if (err == GFS_OK && !mount->daemon.is_successor) {
        err = vfs_resume(mount->vfs, (uint32_t)getppid(), false);
        if (err == GFS_OK && mount->options.at_ms == 0 &&
            inode_try_session(mount->fs, mount->options.connect_timeout_ms) == GFS_ERR_BUSY) {
            err = GFS_ERR_BUSY; /* its first call would wait for days */
        }
        err = err == GFS_OK && options.is_exclusive ? vfs_lock_root(mount->vfs) : err;
    }
    if (err != GFS_OK) {
        log_plain("gfs-mount: %s", gfs_last_error());
    }
    return err == GFS_OK;
}

static const char *retire(void *arg)
{
    const struct mount *mount = arg;
    vfs_retire(mount->vfs, RETIRE_MS, supervised_retire);
    return "written data or a change has waited too long for the cluster";
}

static bool detach(const struct mount *mount)
{
    return mount->options.foreground || background_detach(-1);
}

/* The kernel reads 128 KiB ahead, which the FUSE protocol can only lower. Does nothing
 * without root. REQUIRES: just mounted, and INIT is not answered yet. */
static void raise_read_ahead(const char *mountpoint, uint32_t bytes)
{
    /* An ordinary stat would wait for this daemon. */
    struct statx st;
    if (statx(AT_FDCWD, mountpoint, AT_STATX_DONT_SYNC, 0, &st) != 0 || st.stx_dev_major != 0) {
        return;
    }
    char path[64];
    snprintf(path, sizeof(path), "/sys/class/bdi/0:%u/read_ahead_kb", st.stx_dev_minor);
    int fd = open(path, O_WRONLY | O_CLOEXEC);
    if (fd >= 0) {
        dprintf(fd, "%u\n", bytes >> 10);
        close(fd);
    }
}

/* What only the first daemon does, once it has mounted. */
static bool announce(const struct mount *mount)
{
    const struct options *options = &mount->options;
    if (!generic_after_mount(&options->flags, options->mountpoint) || !detach(mount)) {
        return false;
    }
    raise_read_ahead(options->mountpoint, kernel_read_ahead_bytes(options));
    if (!options->foreground) {
        log_event(LOG_INFO, "mounted", "path=\"%s\" master=%s dir=\"%s\"", options->mountpoint,
                  options->master, options->subdir);
    }
    return true;
}

static bool serve(struct mount *mount)
{
    if (!watchdog_start(mount)) {
        return false;
    }
    struct fuse_loop_config *config = fuse_loop_cfg_create();
    bool served = config != NULL && (mount->daemon.is_successor || announce(mount));
    log_start_writer();
    if (served && mount->daemon.is_successor &&
        vfs_resume(mount->vfs, (uint32_t)getppid(), true) != GFS_OK) {
        log_plain("gfs-mount: %s", gfs_last_error());
        served = false;
    }
    if (served) {
        mount->heartbeat = heartbeat_start(mount->fs, GFS__FRONTEND_KIND__FRONTEND_MOUNT,
                                           mount->options.mountpoint);
        supervised_ready(retire, mount);
        fuse_loop_cfg_set_max_threads(config, READERS_MAX);
        /* An unmount that overtakes the reading of a request gives this instead of ENODEV. */
        int result = fuse_session_loop_mt(mount->session, config);
        served = result >= 0 || result == -ECONNABORTED;
    }
    fuse_loop_cfg_destroy(config);
    if (!served && mount->daemon.is_successor) {
        return false;
    }
    supervised_ending();
    request_cancel_all();
    while (!vfs_stop(mount->vfs) || request_is_any()) {
        clock_sleep_us(STOP_POLL_US); /* the watchdog ends a process in which this hangs */
    }
    watchdog_stop();
    return served;
}

/* A successor first waits for its turn. Logs its failure. */
static bool open_saved(struct mount *mount)
{
    const struct supervised *daemon = &mount->daemon;
    const char *why = NULL;
    if (daemon->is_successor && saved_check(daemon->state_fd, &why)) {
        supervised_await_turn();
    }
    if (why != NULL || saved_open(daemon->state_fd, &mount->saved, &why) != GFS_OK) {
        log_plain("gfs-mount: %s", why);
        return false;
    }
    return !daemon->is_successor || detach(mount);
}

static int run_daemon(struct mount *mount)
{
    const struct options *options = &mount->options;
    descriptors_raise(); /* it needs one for each chunkserver */
    bool connected = connect_cluster(mount);
    background_cancel_deadline();
    connected = connected && disk_cache_start(mount);
    bool served = connected && (options->is_fake || (open_saved(mount) && start_vfs(mount) &&
                                                     attach(mount) && serve(mount)));
    if (!served && mount->daemon.is_successor) {
        log_flush();
        _exit(options->failure_status); /* the mount and the session are left to the next */
    }
    supervised_unmount();
    vfs_free(mount->vfs);
    if (mount->disk != NULL) {
        cache_disk_flush(mount->disk);
    }
    monitor_stop();
    heartbeat_stop(mount->heartbeat);
    gfs_disconnect(mount->fs);
    saved_close(mount->saved);
    if (mount->session != NULL) {
        fuse_remove_signal_handlers(mount->session);
        fuse_session_destroy(mount->session);
    }
    if (served && !options->foreground && !options->is_fake) {
        log_event(LOG_INFO, "unmounted", "path=\"%s\"", options->mountpoint);
    }
    return served ? 0 : options->failure_status;
}

/* `argv` is unmodified. */
static int run(struct mount *mount, char **argv)
{
    static char mountpoint[PATH_MAX];
    struct options *options = &mount->options;
    if (supervised_is_successor()) {
        supervised_join(options, &mount->daemon);
        return run_daemon(mount);
    }
    if (options->is_upgrade) {
        return upgrade_run(options->mountpoint);
    }
    if (realpath(options->mountpoint, mountpoint) != NULL) {
        options->mountpoint = mountpoint; /* the daemon leaves its working directory */
    }
    if (options->is_remount) {
        bool is_done = generic_remount(&options->flags, options->mountpoint, options->is_helper,
                                       options->is_fake);
        return is_done ? 0 : options->failure_status;
    }
    if (!check_machine(options->mountpoint)) {
        return options->failure_status;
    }
    if (options->is_helper && is_mounted(options)) {
        return 0;
    }
    /* libgfs has threads, so the forks come before it connects. */
    if (!options->is_fake) {
        options_pin_credential(options);
        int ready_fd = options->foreground ? -1 : background_fork(options);
        supervised_fork(options, argv, ready_fd, &mount->daemon);
    }
    return run_daemon(mount);
}

int main(int argc, char **argv)
{
    if (umount_is_helper()) {
        return umount_run_helper(argc, argv);
    }
    /* Static, because threads that are never joined refer to it. */
    static struct mount mount;
    static char **copies; /* for the parser, which modifies them */
    copies = (char **)need_memory(((size_t)argc + 1) * sizeof(*copies));
    for (int i = 0; i < argc; i++) {
        copies[i] = memcpy(need_memory(strlen(argv[i]) + 1), argv[i], strlen(argv[i]) + 1);
    }
    copies[argc] = NULL;
    options_parse(argc, copies, &mount.options);
    return run(&mount, argv);
}
