/*
 * The Node service. Layer 7.
 *
 * The mounter mounts a volume once, at its staging path, and each pod gets a bind mount of that.
 * The kernel's table of mounts is the only state. Unmounting needs neither the cluster nor the
 * mounter, and rmdir is the only way in which anything is removed.
 */
#include <errno.h>
#include <fcntl.h>
#include <linux/magic.h>
#include <stdlib.h>
#include <string.h>
#include <sys/mount.h>
#include <sys/param.h>
#include <sys/stat.h>
#include <sys/statfs.h>
#include <sys/statvfs.h>
#include <sys/xattr.h>
#include <time.h>
#include <unistd.h>

#include "common/base/base.h"
#include "common/mounts/mounts.h"
#include "handlers.h"
#include "mounter_wire.h"
#include "volume.h"

#define OPTIONS_MAX_BYTES 4096
#define GROUP_BITS        (S_ISGID | S_IRWXG)
#define NO_GROUP          UINT64_MAX

static bool fail_errno(struct csi_call *call, const char *what, const char *path)
{
    return call_fail(call, GRPC_INTERNAL, "cannot %s %s: %s", what, path, strerror(errno));
}

/* The path as the table of mounts has it. It does not touch a mount there, which may hang. */
static const char *resolve(struct csi_call *call, const char *path)
{
    if (!volume_is_plain_path(path)) {
        call_fail(call, GRPC_INVALID_ARGUMENT, "'%.200s' is not a normalized absolute path", path);
        return NULL;
    }
    const char *name = strrchr(path, '/');
    char parent[PATH_MAX];
    if (realpath(call_format(call, "%.*s", (int)(name - path), path), parent) == NULL) {
        return path;
    }
    return call_format(call, "%s%s", parent, name);
}

enum mounted { NOTHING, THIS_VOLUME, OTHER_VOLUME };

static enum mounted find_mount(const char *point, const char *directory)
{
    struct mounts_entry entry;
    if (!mounts_find_at(point, &entry)) {
        return NOTHING;
    }
    const char *path = strchrnul(entry.url + strlen("gfs://"), '/');
    return strcmp(path, directory) == 0 ? THIS_VOLUME : OTHER_VOLUME;
}

static bool is_dead(const char *point)
{
    struct statfs space;
    return statfs(point, &space) != 0 && (errno == ENOTCONN || errno == ECONNABORTED);
}

static bool unmount(struct csi_call *call, const char *point)
{
    if (umount2(point, MNT_DETACH | UMOUNT_NOFOLLOW) != 0) {
        return fail_errno(call, "unmount", point);
    }
    log_event(LOG_INFO, "unmounted", "path=\"%s\"", point);
    return true;
}

/* Afterwards `point` has a live mount of the directory, or none. */
static bool clear_point(struct csi_call *call, const char *point, const char *directory)
{
    enum mounted mounted = find_mount(point, directory);
    struct stat st;
    if (mounted == OTHER_VOLUME) {
        return call_fail(call, GRPC_ALREADY_EXISTS, "another volume is mounted at %s", point);
    }
    if (mounted == THIS_VOLUME) {
        return !is_dead(point) || unmount(call, point);
    }
    if (lstat(point, &st) == 0 && !S_ISDIR(st.st_mode)) {
        return call_fail(call, GRPC_INVALID_ARGUMENT, "%s is not a directory", point);
    }
    return true;
}

/* ---- staging ---- */

struct mount_options {
    const char *list;  /* for gfs-mount */
    bool is_read_only; /* the pods of a node share one mount, so it applies to each pod's bind mount
                        */
    bool has_small_inodes;
};

static bool parse_options(struct csi_call *call, const Csi__Capability *capability,
                          struct mount_options *ret_options)
{
    /* They would mount something else, or in a way that the driver cannot manage. */
    static const char *const REFUSED[] = {"master",  "credential",   "at",
                                          "remount", "auto_unmount", "allow_root"};
    bool is_exclusive = capability->access->value == CSI__ACCESS__SINGLE_NODE_WRITER;
    struct mount_options options = {.list = is_exclusive ? "allow_other,exclusive" : "allow_other"};
    if (capability->mount->group[0] != '\0') {
        options.list = call_format(call, "%s,share_group", options.list);
    }
    for (size_t i = 0; i < capability->mount->n_flags; i++) {
        options.list = call_format(call, "%s,%s", options.list, capability->mount->flags[i]);
        if (strlen(options.list) > OPTIONS_MAX_BYTES) {
            return call_fail(call, GRPC_INVALID_ARGUMENT, "the mount options are too long");
        }
    }
    char *rest = call_format(call, "%s", options.list);
    for (char *name, *value; (name = mounts_next_option(&rest, &value)) != NULL;) {
        for (size_t i = 0; i < sizeof(REFUSED) / sizeof(REFUSED[0]); i++) {
            if (strcmp(name, REFUSED[i]) == 0) {
                return call_fail(call, GRPC_INVALID_ARGUMENT, "the mount option %s is not allowed",
                                 name);
            }
        }
        if (strcmp(name, "ro") == 0 || strcmp(name, "rw") == 0) {
            if (!mounts_is_on(value)) {
                return call_fail(call, GRPC_INVALID_ARGUMENT,
                                 "only the value 'on' is valid for '%s'", name);
            }
            options.is_read_only = strcmp(name, "ro") == 0;
        }
        options.has_small_inodes |= strcmp(name, "ino32") == 0;
    }
    options.list = call_format(call, "%s,rw", options.list);
    *ret_options = options;
    return true;
}

static bool start_mount(struct csi_call *call, const char *directory, const char *point,
                        const char *options)
{
    const struct driver *driver = call->driver;
    const char *url = call_format(call, "gfs://%s%s", driver->options.master, directory);
    const char *const words[] = {MOUNTER_MOUNT, point, url, options, NULL};
    struct mounter_reply reply;
    if (!mounter_ask(driver->options.mounter, driver->mount_program, words, &reply)) {
        return call_fail(call, GRPC_UNAVAILABLE, "no answer from this node's mounter at %s: %s",
                         driver->options.mounter, strerror(errno));
    }
    if (reply.status != 0) {
        return call_fail(call,
                         reply.status == MOUNTER_USAGE ? GRPC_INVALID_ARGUMENT : GRPC_UNAVAILABLE,
                         "%s%s", reply.text,
                         strstr(reply.text, " exclusively;") != NULL
                             ? ". For pods on several nodes, use a ReadWriteMany volume"
                             : "");
    }
    return find_mount(point, directory) == THIS_VOLUME ||
           call_fail(call, GRPC_FAILED_PRECONDITION,
                     "the mount at %s is not visible here; check the mount propagation", point);
}

/* The number that a mount with the option ino32 shows. */
static uint64_t ino32(uint64_t inode)
{
    return (inode - 1) % UINT32_MAX + 1;
}

static bool stage(struct csi_call *call, const char *directory, const char *point,
                  const struct mount_options *options)
{
    uint64_t inode;
    if (!volume_find(call, directory, &inode) || !clear_point(call, point, directory)) {
        return false;
    }
    if (find_mount(point, directory) == NOTHING &&
        !start_mount(call, directory, point, options->list)) {
        return false;
    }
    /* gfs-mount follows symbolic links, and one may have taken the directory's place. */
    struct stat st;
    if (stat(point, &st) != 0) {
        return fail_errno(call, "access", point);
    }
    if (st.st_ino == inode || (options->has_small_inodes && st.st_ino == ino32(inode))) {
        return true;
    }
    return unmount(call, point) && call_fail(call, GRPC_ABORTED, "%s was replaced", directory);
}

bool node_stage(struct csi_call *call)
{
    const Csi__Stage *request = call->request;
    const char *directory = volume_path(call, VOLUMES, request->id);
    const char *point = resolve(call, request->staging_path);
    struct mount_options options = {0};
    return directory != NULL && point != NULL &&
           volume_check_capability(call, request->capability, GRPC_FAILED_PRECONDITION) &&
           parse_options(call, request->capability, &options) && call_lock(call, point) &&
           stage(call, directory, point, &options);
}

/* ---- publishing ---- */

/* fsGroup. New files inherit the group from the top directory, so nothing below it is changed. */
static bool give_to_group(struct csi_call *call, int tree, gid_t group, const char *point)
{
    struct stat st;
    if (fstat(tree, &st) != 0 ||
        (st.st_gid != group && fchownat(tree, ".", (uid_t)-1, group, 0) != 0) ||
        ((st.st_mode & GROUP_BITS) != GROUP_BITS &&
         fchmodat(tree, ".", (st.st_mode & ALLPERMS) | GROUP_BITS, 0) != 0)) {
        return fail_errno(call, "apply fsGroup to", point);
    }
    return true;
}

/*
 * `tree` is a detached copy of the staged mount. It is checked and made read-only before it is
 * attached, because a later change of flags would not propagate to the host.
 */
static bool attach(struct csi_call *call, int tree, const char *directory, const char *point,
                   uint64_t group, const struct mount_options *options)
{
    const Csi__Publish *request = call->request;
    int64_t access = request->capability->access->value;
    struct statfs staged, published;
    if (fstatfs(tree, &staged) != 0 || staged.f_type != FUSE_SUPER_MAGIC) {
        return call_fail(call, GRPC_UNAVAILABLE, "the mount of %s has ended", directory);
    }
    bool is_read_only = request->readonly || (staged.f_flags & ST_RDONLY) ||
                        options->is_read_only || access == CSI__ACCESS__SINGLE_NODE_READER_ONLY ||
                        access == CSI__ACCESS__MULTI_NODE_READER_ONLY;
    if (find_mount(point, directory) == THIS_VOLUME) {
        if (statfs(point, &published) != 0) {
            return fail_errno(call, "access", point);
        }
        return ((published.f_flags & ST_RDONLY) != 0) == is_read_only ||
               call_fail(call, GRPC_ALREADY_EXISTS, "%s is mounted %s", point,
                         is_read_only ? "writable" : "read-only");
    }
    if (!is_read_only && group != NO_GROUP && !give_to_group(call, tree, (gid_t)group, point)) {
        return false;
    }
    struct mount_attr attr = {.attr_set = MOUNT_ATTR_RDONLY};
    if ((is_read_only && mount_setattr(tree, "", AT_EMPTY_PATH, &attr, sizeof(attr)) != 0) ||
        (mkdir(point, 0) != 0 && errno != EEXIST) ||
        move_mount(tree, "", AT_FDCWD, point, MOVE_MOUNT_F_EMPTY_PATH) != 0) {
        fail_errno(call, "mount", point);
        rmdir(point);
        return false;
    }
    log_event(LOG_INFO, "mounted", "path=\"%s\" dir=\"%s\"", point, directory);
    return true;
}

bool node_publish(struct csi_call *call)
{
    const Csi__Publish *request = call->request;
    const char *directory = volume_path(call, VOLUMES, request->id);
    const char *point = resolve(call, request->path);
    struct mount_options options = {0};
    if (directory == NULL || point == NULL ||
        !volume_check_capability(call, request->capability, GRPC_FAILED_PRECONDITION) ||
        !parse_options(call, request->capability, &options)) {
        return false;
    }
    if (request->staging_path[0] == '\0') {
        return call_fail(call, GRPC_FAILED_PRECONDITION, "staging_target_path is missing");
    }
    const Csi__Mount *mount = request->capability->mount;
    uint64_t group = NO_GROUP;
    if (mount->group[0] != '\0' &&
        (!value_parse_count(mount->group, &group) || group >= UINT32_MAX)) {
        return call_fail(call, GRPC_INVALID_ARGUMENT, "volume_mount_group is not a numeric id");
    }
    const char *staging = resolve(call, request->staging_path);
    if (staging == NULL) {
        return false;
    }
    if (strcmp(staging, point) == 0) {
        return call_fail(call, GRPC_INVALID_ARGUMENT, "target_path is the staging path");
    }
    /* The kubelet does not stage a volume again whose mount has ended. */
    if (!call_lock(call, point) || !call_lock_waiting(call, staging) ||
        !stage(call, directory, staging, &options) || !clear_point(call, point, directory)) {
        return false;
    }
    int tree = open_tree(AT_FDCWD, staging, OPEN_TREE_CLONE | OPEN_TREE_CLOEXEC);
    if (tree < 0) {
        return fail_errno(call, "bind", staging);
    }
    bool is_attached = attach(call, tree, directory, point, group, &options);
    close(tree);
    return is_attached;
}

static void *drain(void *take_point)
{
    (void)lgetxattr(take_point, MOUNTS_DRAIN_XATTR, NULL, 0);
    free(take_point);
    return NULL;
}

/* With `async_close`, or an option that includes it, files that a pod has closed may not be stored
 * yet. The wait has its own thread, because a mount that hangs must not prevent its own removal. */
static void await_closed_files(const struct csi_call *call, const char *point)
{
    const struct timespec limit = {.tv_sec = time(NULL) + (time_t)call->driver->options.timeout_s};
    char *copy = strdup(point);
    pthread_t thread;
    if (copy == NULL || pthread_create(&thread, NULL, drain, copy) != 0) {
        free(copy);
    } else if (pthread_timedjoin_np(thread, NULL, &limit) != 0) {
        pthread_detach(thread);
        log_event(LOG_WARN, "csi_unmount_unsynced", "path=\"%s\"", point);
    }
}

bool node_unstage(struct csi_call *call)
{
    const Csi__VolumePath *request = call->request;
    const char *directory = volume_path(call, VOLUMES, request->id);
    const char *point = resolve(call, request->path);
    if (directory == NULL || point == NULL || !call_lock(call, point)) {
        return false;
    }
    while (find_mount(point, directory) == THIS_VOLUME) {
        await_closed_files(call, point);
        if (!unmount(call, point)) {
            return false;
        }
    }
    return find_mount(point, directory) == NOTHING ||
           call_fail(call, GRPC_NOT_FOUND, "another volume is mounted at %s", point);
}

bool node_unpublish(struct csi_call *call)
{
    const Csi__VolumePath *request = call->request;
    if (!node_unstage(call)) {
        return false;
    }
    return rmdir(request->path) == 0 || errno == ENOENT ||
           fail_errno(call, "remove", request->path);
}

/* ---- statistics ---- */

static Csi__Usage *usage(struct csi_call *call, Csi__Unit unit, uint64_t total, uint64_t unused,
                         uint64_t available)
{
    Csi__Usage *result = call_new(call, &csi__usage__descriptor);
    result->unit = unit;
    result->total = (int64_t)total;
    result->used = (int64_t)(total - unused);
    result->available = (int64_t)available;
    return result;
}

/* The cluster is asked first, because only that has a time limit. */
static bool measure(struct csi_call *call, const char *directory, const char *point,
                    struct statfs *ret_space)
{
    uint64_t inode;
    struct stat st;
    if (!volume_find(call, directory, &inode)) {
        return false;
    }
    if (statfs(point, ret_space) != 0 || stat(point, &st) != 0) {
        return call_fail(call, GRPC_UNAVAILABLE, "the mount has failed (%s); recreate the pod",
                         strerror(errno));
    }
    /* Without a quota, the mount shows the usage of the whole cluster. */
    struct gfs_policy *policy = NULL;
    if (gfs_policy_get(call->fs, directory, &policy) == GFS_OK) {
        ret_space->f_files = ret_space->f_ffree + policy->used_files;
        ret_space->f_blocks =
            ret_space->f_bfree + howmany(policy->used_bytes, (uint64_t)ret_space->f_frsize);
        gfs_free(policy);
    }
    return st.st_ino == inode || st.st_ino == ino32(inode) ||
           call_fail(call, GRPC_UNAVAILABLE,
                     "%s was replaced; recreate the pods of this node that use it, all at once",
                     directory);
}

bool node_stats(struct csi_call *call)
{
    const Csi__VolumePath *request = call->request;
    Csi__Stats *reply = call->reply;
    const char *directory = volume_path(call, VOLUMES, request->id);
    if (directory == NULL || !call_require(call, request->path, "volume_path")) {
        return false;
    }
    const char *point = resolve(call, request->path);
    if (point == NULL || find_mount(point, directory) != THIS_VOLUME) {
        return call_fail(call, GRPC_NOT_FOUND, "the volume is not mounted at %s", request->path);
    }
    /* A mount that hangs then takes one thread, and does not hold up its own removal. */
    if (!call_lock(call, call_format(call, "the usage of %s", point))) {
        return false;
    }
    struct statfs space = {0};
    bool is_healthy = measure(call, directory, point, &space);
    reply->condition = call_new(call, &csi__condition__descriptor);
    reply->condition->abnormal = !is_healthy;
    reply->condition->message = call_format(call, "%s", is_healthy ? "healthy" : call->message);
    /* The kubelet discards a reply without usage, so an abnormal one has zeros. */
    uint64_t block = (uint64_t)space.f_frsize;
    reply->n_usage = 2;
    reply->usage = (Csi__Usage **)call_alloc(call, reply->n_usage * sizeof(void *));
    reply->usage[0] = usage(call, CSI__UNIT__BYTES, space.f_blocks * block, space.f_bfree * block,
                            space.f_bavail * block);
    reply->usage[1] = usage(call, CSI__UNIT__INODES, space.f_files, space.f_ffree, space.f_ffree);
    return true;
}
