/* The cluster's side of a copy. */
#include <stdlib.h>
#include <string.h>
#include <unistd.h>

#include "client/gfsctl/lookup/lookup.h"
#include "common/base/base.h"
#include "put_file.h"
#include "side.h"

static void describe(const struct gfs_inode_attr *attr, struct side_entry *ret_entry)
{
    ret_entry->kind = side_kind_of(attr->mode);
    ret_entry->size_bytes = attr->size_bytes;
    ret_entry->mtime = (struct timespec){attr->mtime_s, attr->mtime_ns};
    ret_entry->ctime_ms = file_time_ms((struct timespec){attr->ctime_s, attr->ctime_ns});
    ret_entry->id = (struct side_id){.inode = attr->inode};
    ret_entry->nlink = attr->nlink;
    ret_entry->has_xattrs = attr->has_xattrs;
    ret_entry->has_retention = attr->is_retained || attr->object_lock;
    ret_entry->is_encrypted = attr->is_encrypted;
    ret_entry->format = attr->mode & S_IFMT;
    ret_entry->rdev = attr->rdev;
    ret_entry->mode = ret_entry->kind == SIDE_LINK ? ACCESSPERMS : attr->mode & ALLPERMS;
    ret_entry->uid = attr->uid;
    ret_entry->gid = attr->gid;
    ret_entry->goal = attr->goal;
    ret_entry->chunk_size_bytes = attr->chunk_size_bytes;
    ret_entry->may_be_lost = ret_entry->kind == SIDE_FILE && attr->size_bytes > 0;
}

static void identify(const struct side *side, uint32_t *ret_uid, uint32_t *ret_gid)
{
    struct gfs_identity identity;
    if (gfs_whoami(side->ctl->fs, &identity) != GFS_OK) {
        *ret_uid = *ret_gid = GFS_OWNER_KEEP;
        return;
    }
    *ret_uid = identity.is_proven ? identity.uid : geteuid();
    *ret_gid = identity.is_proven ? identity.gids[0] : getegid();
}

static enum ctl_exit look(const struct side *side, const char *path, struct side_entry *ret_entry)
{
    struct gfs_inode_attr attr = {.struct_size = sizeof attr};
    enum gfs_err err = gfs_stat_inode(side->ctl->fs, path, NULL, &attr);
    *ret_entry = (struct side_entry){.kind = SIDE_NOTHING};
    if (err == GFS_OK)
        describe(&attr, ret_entry);
    return err == GFS_OK || err == GFS_ERR_NOT_FOUND ? CTL_OK : ctl_fail_gfs(side->ctl, err, NULL);
}

static void *open_dir(const struct side *side, const char *path)
{
    struct gfs_dir *dir = NULL;
    enum gfs_err err = gfs_opendir_replicas(side->ctl->fs, path, &dir);
    return ctl_report(side->ctl, err) == CTL_OK ? dir : NULL;
}

static enum ctl_exit next(const struct side *side, void *dir, struct side_entry *ret_entry)
{
    struct gfs_dirent entry;
    struct gfs_inode_attr attr = {.struct_size = sizeof attr};
    enum gfs_err err = gfs_readdir_inode(dir, &entry, &attr);
    *ret_entry = (struct side_entry){0};
    if (err == GFS_ERR_NOT_FOUND)
        return CTL_OK;
    if (err != GFS_OK)
        return ctl_fail_gfs(side->ctl, err, NULL);
    ret_entry->name = entry.name;
    describe(&attr, ret_entry);
    if (gfs_dir_replicas(dir) >= 0) {
        ret_entry->may_be_lost = gfs_dir_replicas(dir) == 0;
    }
    return CTL_OK;
}

static void close_dir(void *dir)
{
    gfs_closedir(dir);
}

static enum ctl_exit make_dir(const struct side *side, const char *path, uint32_t mode)
{
    enum gfs_err err = gfs_mkdir(side->ctl->fs, path, mode, false);
    return ctl_report_with(side->ctl, err, GFS_ERR_NOT_FOUND, CTL_HINT_NO_DIR);
}

static enum gfs_err set_mtime(struct gfs *fs, const char *path, struct timespec mtime)
{
    const struct gfs_inode_attr attr = {.struct_size = sizeof attr,
                                        .mtime_s = mtime.tv_sec,
                                        .mtime_ns = (uint32_t)mtime.tv_nsec};
    enum gfs_err err = gfs_setattr_at(fs, 0, path, &attr, GFS_SET_MTIME, NULL, &links_not_followed);
    return err == GFS_ERR_UNSUPPORTED ? gfs_set_mtime_exact(fs, path, file_time_ms(mtime)) : err;
}

static enum ctl_exit set_attr(const struct side *side, const char *path,
                              const struct side_entry *wanted, const struct side_entry *now)
{
    struct gfs *fs = side->ctl->fs;
    uint32_t mode = wanted->mode;
    bool sets_owner = wanted->uid != GFS_OWNER_KEEP || wanted->gid != GFS_OWNER_KEEP;
    if (sets_owner && gfs_set_owner(fs, path, wanted->uid, wanted->gid, false, NULL) != GFS_OK) {
        mode &= ~SIDE_SET_ID_BITS;
    }
    /* Only the bits that differ, so that those withheld by a default ACL stay off. */
    uint32_t differ = (mode ^ now->mode) | (sets_owner ? mode & SIDE_SET_ID_BITS : 0);
    enum gfs_err err =
        differ ? gfs_change_mode(fs, path, mode & differ, ALLPERMS & ~differ, false, NULL) : GFS_OK;
    if (err != GFS_OK) {
        return ctl_fail_gfs(side->ctl, err, NULL);
    }
    err = file_time_rounds_to(now->mtime, wanted->mtime) ? GFS_OK
                                                         : set_mtime(fs, path, wanted->mtime);
    return err == GFS_OK ? CTL_OK
                         : ctl_fail_gfs(side->ctl, err, "the data was copied, but not its time");
}

/* Each file was durable when it got its name. */
static enum ctl_exit finish(const struct side *side, const char *path)
{
    return CTL_OK;
}

/* Gives the owner full access to the directories of a tree, as far as we may. */
static void unlock_tree(struct gfs *fs, const char *path, const struct gfs_attr *attr)
{
    if (attr->type != GFS_TYPE_DIR ||
        ((attr->mode & S_IRWXU) != S_IRWXU &&
         gfs_change_mode(fs, path, S_IRWXU, ALLPERMS, false, NULL) != GFS_OK)) {
        return;
    }
    struct entries entries = entries_open(fs, path);
    while (!interrupt_pending() && entries_next(&entries)) {
        unlock_tree(fs, entries.path, &entries.entry.attr);
    }
    (void)entries_close(&entries);
}

static enum ctl_exit remove_all(const struct side *side, const char *path)
{
    struct gfs *fs = side->ctl->fs;
    struct gfs_attr attr;
    enum gfs_err err = gfs_remove_tree(fs, path);
    if (err == GFS_ERR_ACCESS && gfs_stat(fs, path, &attr) == GFS_OK) {
        unlock_tree(fs, path, &attr);
        err = gfs_remove_tree(fs, path);
    }
    return err == GFS_OK || err == GFS_ERR_NOT_FOUND ? CTL_OK : ctl_fail_gfs(side->ctl, err, NULL);
}

static bool fingerprint(const struct side *side, const char *path,
                        uint8_t ret_digest[GFS_FINGERPRINT_BYTES])
{
    uint64_t size;
    return gfs_fingerprint(side->ctl->fs, path, ret_digest, &size) == GFS_OK;
}

static enum ctl_exit open_file(const struct side *side, const char *path, struct source *ret_source)
{
    return source_open_cluster(side->ctl, path, ret_source);
}

static char *read_link(const struct side *side, const char *path)
{
    return links_target(side->ctl, path);
}

/* The set-id bits come last, once the file has the right owner. */
static enum ctl_exit write_file(const struct side *side, const struct side_file *file,
                                struct source *source)
{
    const struct side_entry now = {.mtime = FILE_TIME_UNKNOWN,
                                   .mode = file->wanted.mode & ~SIDE_SET_ID_BITS};
    struct put_target target = put_target_for(source, file->path, NULL);
    target.options.mode = now.mode ? now.mode : GFS_MODE_NONE;
    target.options.goal = file->wanted.has_exact_goal ? file->wanted.goal : target.options.goal;
    if (file->wanted.chunk_size_bytes) {
        target.options.chunk_size_bytes = file->wanted.chunk_size_bytes;
    }
    target.ctl = side->ctl;
    target.old = file->old;
    if (put_match_source(&target, source, file->wanted.goal, file->wanted.is_encrypted) != CTL_OK) {
        return CTL_FAILED;
    }
    target.source_is_plain = !file->wanted.has_xattrs;
    target.replaces = file->replaces;
    return put_store(source, &target) == CTL_OK ? set_attr(side, file->path, &file->wanted, &now)
                                                : CTL_FAILED;
}

/* A link as older masters store it: a file with the mode of a link, whose contents are the target.
 */
static enum ctl_exit write_link_as_file(const struct side *side, const struct side_file *file,
                                        const char *target)
{
    const struct side_entry now = {.mtime = FILE_TIME_UNKNOWN, .mode = ACCESSPERMS};
    const struct put_target link = {.options.mode = GFS_MODE_LINK | ACCESSPERMS};
    struct gfs_file *opened = NULL;
    int flags = GFS_OPEN_ATOMIC | (file->replaces ? 0 : GFS_OPEN_EXCLUSIVE);
    if (put_open(side->ctl, &link, file->path, flags, &opened) != CTL_OK) {
        return CTL_FAILED;
    }
    if (ctl_report(side->ctl, gfs_write(opened, target, strlen(target))) != CTL_OK) {
        gfs_abandon(opened);
        return CTL_FAILED;
    }
    enum gfs_err err = gfs_close(opened);
    return err == GFS_OK ? set_attr(side, file->path, &file->wanted, &now)
                         : ctl_fail_gfs(side->ctl, err, NULL);
}

/* The target is also written as the contents, where clients of older releases read it. */
static enum gfs_err publish_link(struct gfs *fs, const struct side_file *file, const char *target)
{
    const struct gfs_new_file link = {.struct_size = sizeof link,
                                      .mode = GFS_MODE_LINK | ACCESSPERMS};
    const struct gfs_inode_attr attr = {.struct_size = sizeof attr,
                                        .mtime_s = file->wanted.mtime.tv_sec,
                                        .mtime_ns = (uint32_t)file->wanted.mtime.tv_nsec};
    const struct gfs_publish_options options = {.struct_size = sizeof options,
                                                .attr = &attr,
                                                .which = GFS_SET_MTIME,
                                                .target = target};
    struct gfs_file *opened = NULL;
    int flags = GFS_OPEN_WRITE | GFS_OPEN_CREATE | GFS_OPEN_ATOMIC |
                (file->replaces ? 0 : GFS_OPEN_EXCLUSIVE);
    enum gfs_err err =
        gfs_open_at(fs, 0, file->path, flags, &link, &opened, NULL, &links_not_followed);
    if (err == GFS_OK) {
        err = gfs_write(opened, target, strlen(target));
    }
    if (err != GFS_OK) {
        gfs_abandon(opened);
        return err;
    }
    return gfs_publish(opened, &options, NULL, &links_not_followed);
}

static enum ctl_exit write_link(const struct side *side, const struct side_file *file,
                                const char *target)
{
    enum gfs_err err = publish_link(side->ctl->fs, file, target);
    if (err == GFS_ERR_UNSUPPORTED) {
        return write_link_as_file(side, file, target);
    }
    return ctl_report(side->ctl, err);
}

static enum side_result result_of(const struct side *side, enum gfs_err err)
{
    switch (err) {
    case GFS_OK:
        return SIDE_DONE;
    case GFS_ERR_UNSUPPORTED:
    case GFS_ERR_PERM:
    case GFS_ERR_ACCESS:
    case GFS_ERR_CROSS_QUOTA:
    case GFS_ERR_TOO_MANY_LINKS:
    case GFS_ERR_NO_ATTR:
    case GFS_ERR_ATTR_TOO_LARGE:
    case GFS_ERR_ATTRS_FULL:
    case GFS_ERR_TOO_LARGE:
    case GFS_ERR_RANGE:
    case GFS_ERR_INVAL:
        return SIDE_REFUSED;
    default:
        (void)ctl_fail_gfs(side->ctl, err, NULL);
        return SIDE_FAILED;
    }
}

/* Makes a special file, or with `existing` a hard link. */
static enum side_result write_name(const struct side *side, const struct side_file *file,
                                   const char *existing)
{
    struct gfs *fs = side->ctl->fs;
    char *path = file->exists ? links_temporary_name(file->path) : ctl_escape(file->path, false);
    uint32_t mode = file->wanted.format | file->wanted.mode;
    enum gfs_err err =
        existing ? gfs_link_at(fs, 0, existing, 0, path, NULL, &links_not_followed)
                 : gfs_mknod_at(fs, 0, path, mode, file->wanted.rdev, NULL, &links_not_followed);
    enum side_result result = result_of(side, err);
    if (result == SIDE_DONE && file->exists &&
        links_replace(side->ctl, path, file->path) != CTL_OK) {
        result = SIDE_FAILED;
    }
    free(path);
    return result;
}

static enum side_result write_special(const struct side *side, const struct side_file *file)
{
    const struct side_entry now = {.mtime = FILE_TIME_UNKNOWN, .mode = file->wanted.mode};
    enum side_result result = write_name(side, file, NULL);
    if (result == SIDE_DONE && set_attr(side, file->path, &file->wanted, &now) != CTL_OK) {
        return SIDE_FAILED;
    }
    return result;
}

/* Moves memory of the library to the heap. */
static struct side_bytes take_bytes(char *take_data, size_t len_bytes)
{
    struct side_bytes bytes = {ctl_alloc(len_bytes + 1), len_bytes};
    if (len_bytes > 0) {
        memcpy(bytes.data, take_data, len_bytes);
    }
    gfs_free(take_data);
    return bytes;
}

static bool list_xattrs(const struct side *side, const char *path, struct side_bytes *ret_names)
{
    char *names = NULL;
    size_t len = 0;
    enum gfs_err err = gfs_listxattr_at(side->ctl->fs, 0, path, &names, &len, &links_not_followed);
    if (ctl_report(side->ctl, err) != CTL_OK) {
        return false;
    }
    *ret_names = take_bytes(names, len);
    return true;
}

static enum side_result get_xattr(const struct side *side, const char *path, const char *name,
                                  struct side_bytes *ret_value)
{
    char *value = NULL;
    size_t len = 0;
    enum gfs_err err =
        gfs_getxattr_at(side->ctl->fs, 0, path, name, &value, &len, &links_not_followed);
    if (err == GFS_OK) {
        *ret_value = take_bytes(value, len);
    }
    return result_of(side, err);
}

static enum side_result set_xattr(const struct side *side, const char *path, const char *name,
                                  const char *value, size_t len_bytes)
{
    struct gfs *fs = side->ctl->fs;
    return result_of(side, value ? gfs_setxattr_at(fs, 0, path, name, value, len_bytes, 0,
                                                   &links_not_followed)
                                 : gfs_removexattr_at(fs, 0, path, name, &links_not_followed));
}

/* The library's text names the path. */
static char *explain(const char *path)
{
    return ctl_escape(gfs_last_error(), false);
}

const struct side_ops side_cluster = {
    .identify = identify,
    .look = look,
    .open_dir = open_dir,
    .next = next,
    .close_dir = close_dir,
    .make_dir = make_dir,
    .finish = finish,
    .set_attr = set_attr,
    .remove = remove_all,
    .fingerprint = fingerprint,
    .open_file = open_file,
    .read_link = read_link,
    .write_file = write_file,
    .write_link = write_link,
    .write_special = write_special,
    .write_hard_link = write_name,
    .list_xattrs = list_xattrs,
    .get_xattr = get_xattr,
    .set_xattr = set_xattr,
    .explain = explain,
};
