/* The cluster's side of a copy. */
#include <stdlib.h>
#include <string.h>
#include <unistd.h>

#include "put_file.h"
#include "side.h"

static void describe(const struct gfs_attr *attr, struct side_entry *ret_entry)
{
    ret_entry->kind = attr->type == GFS_TYPE_DIR ? SIDE_DIR
                      : GFS_IS_LINK(attr->mode)  ? SIDE_LINK
                                                 : SIDE_FILE;
    ret_entry->size_bytes = attr->size_bytes;
    ret_entry->mtime_ms = attr->mtime_ms;
    ret_entry->mode = ret_entry->kind == SIDE_LINK ? ACCESSPERMS : attr->mode & ALLPERMS;
    ret_entry->uid = attr->uid;
    ret_entry->gid = attr->gid;
}

static void identify(const struct side_context *context, uint32_t *ret_uid, uint32_t *ret_gid)
{
    struct gfs_identity identity;
    if (gfs_whoami(context->ctl->fs, &identity) != GFS_OK) {
        *ret_uid = *ret_gid = GFS_OWNER_KEEP;
        return;
    }
    *ret_uid = identity.is_proven ? identity.uid : geteuid();
    *ret_gid = identity.is_proven ? identity.gids[0] : getegid();
}

static enum ctl_exit look(const struct side_context *context, const char *path,
                          struct side_entry *ret_entry)
{
    struct gfs_attr attr;
    enum gfs_err err = gfs_stat(context->ctl->fs, path, &attr);
    *ret_entry = (struct side_entry){.kind = SIDE_NOTHING};
    if (err == GFS_OK)
        describe(&attr, ret_entry);
    return err == GFS_OK || err == GFS_ERR_NOT_FOUND ? CTL_OK
                                                     : ctl_fail_gfs(context->ctl, err, NULL);
}

static void *open_dir(const struct side_context *context, const char *path)
{
    struct gfs_dir *dir;
    enum gfs_err err = gfs_opendir(context->ctl->fs, path, &dir);
    if (err == GFS_OK)
        return dir;
    ctl_fail_gfs(context->ctl, err, NULL);
    return NULL;
}

static enum ctl_exit next(const struct side_context *context, void *dir,
                          struct side_entry *ret_entry)
{
    struct gfs_dirent entry;
    enum gfs_err err = gfs_readdir(dir, &entry);
    *ret_entry = (struct side_entry){0};
    if (err == GFS_ERR_NOT_FOUND)
        return CTL_OK;
    if (err != GFS_OK)
        return ctl_fail_gfs(context->ctl, err, NULL);
    ret_entry->name = entry.name;
    describe(&entry.attr, ret_entry);
    return CTL_OK;
}

static void close_dir(void *dir)
{
    gfs_closedir(dir);
}

static enum ctl_exit make_dir(const struct side_context *context, const char *path, uint32_t mode)
{
    enum gfs_err err = gfs_mkdir(context->ctl->fs, path, mode, false);
    return err == GFS_OK
               ? CTL_OK
               : ctl_fail_gfs(context->ctl, err, err == GFS_ERR_NOT_FOUND ? CTL_HINT_NO_DIR : NULL);
}

static enum ctl_exit set_attr(const struct side_context *context, const char *path,
                              const struct side_entry *wanted, const struct side_entry *now)
{
    struct gfs *fs = context->ctl->fs;
    uint32_t mode = wanted->mode;
    if ((wanted->uid != GFS_OWNER_KEEP || wanted->gid != GFS_OWNER_KEEP) &&
        gfs_set_owner(fs, path, wanted->uid, wanted->gid, false, NULL) != GFS_OK) {
        mode &= ~SIDE_SET_ID_BITS;
    }
    /* Only the bits that differ, so that those withheld by a default ACL stay off. */
    uint32_t differ = mode ^ now->mode;
    enum gfs_err err =
        differ ? gfs_change_mode(fs, path, mode & differ, ALLPERMS & ~differ, false, NULL) : GFS_OK;
    if (err != GFS_OK) {
        return ctl_fail_gfs(context->ctl, err, NULL);
    }
    err = wanted->mtime_ms != now->mtime_ms ? gfs_set_mtime_exact(fs, path, wanted->mtime_ms)
                                            : GFS_OK;
    return err == GFS_OK ? CTL_OK
                         : ctl_fail_gfs(context->ctl, err, "the data was copied, but not its time");
}

/* Each file was durable when it got its name. */
static enum ctl_exit finish(const struct side_context *context, const char *path)
{
    return CTL_OK;
}

/* Gives the owner full access to the directories of a tree, as far as we may. */
static void unlock_tree(struct gfs *fs, const char *path, const struct gfs_attr *attr)
{
    struct gfs_dir *dir = NULL;
    struct gfs_dirent entry;
    if (attr->type != GFS_TYPE_DIR ||
        ((attr->mode & S_IRWXU) != S_IRWXU &&
         gfs_change_mode(fs, path, S_IRWXU, ALLPERMS, false, NULL) != GFS_OK) ||
        gfs_opendir(fs, path, &dir) != GFS_OK) {
        return;
    }
    while (!interrupt_pending() && gfs_readdir(dir, &entry) == GFS_OK) {
        char *below = ctl_join(path, entry.name);
        unlock_tree(fs, below, &entry.attr);
        free(below);
    }
    gfs_closedir(dir);
}

static enum ctl_exit remove_all(const struct side_context *context, const char *path)
{
    struct gfs *fs = context->ctl->fs;
    struct gfs_attr attr;
    enum gfs_err err = gfs_remove_tree(fs, path);
    if (err == GFS_ERR_ACCESS && gfs_stat(fs, path, &attr) == GFS_OK) {
        unlock_tree(fs, path, &attr);
        err = gfs_remove_tree(fs, path);
    }
    return err == GFS_OK || err == GFS_ERR_NOT_FOUND ? CTL_OK
                                                     : ctl_fail_gfs(context->ctl, err, NULL);
}

static bool crc(const struct side_context *context, const char *path, bool is_link,
                uint32_t *ret_crc)
{
    uint64_t size;
    return gfs_checksum(context->ctl->fs, path, ret_crc, &size) == GFS_OK;
}

static enum ctl_exit open_file(const struct side_context *context, const char *path,
                               struct source *ret_source)
{
    return source_open_cluster(context->ctl, path, ret_source);
}

static char *read_link(const struct side_context *context, const char *path)
{
    return links_target(context->ctl, path);
}

/* The set-id bits come last, once the file has the right owner. */
static enum ctl_exit write_file(const struct side_context *context, const struct side_file *file,
                                struct source *source)
{
    const struct side_entry now = {.mtime_ms = SIDE_TIME_UNKNOWN,
                                   .mode = file->wanted.mode & ~SIDE_SET_ID_BITS};
    struct put_target target = put_target_for(source, file->path, NULL);
    target.options.mode = now.mode ? now.mode : GFS_MODE_NONE;
    target.old = file->old;
    target.replaces = file->replaces;
    return put_store(source, &target) == CTL_OK ? set_attr(context, file->path, &file->wanted, &now)
                                                : CTL_FAILED;
}

static enum ctl_exit write_link(const struct side_context *context, const struct side_file *file,
                                const char *target)
{
    const struct side_entry now = {.mtime_ms = SIDE_TIME_UNKNOWN, .mode = ACCESSPERMS};
    const struct put_target link = {.options.mode = GFS_MODE_LINK | ACCESSPERMS};
    struct gfs_file *opened = NULL;
    int flags = GFS_OPEN_ATOMIC | (file->replaces ? 0 : GFS_OPEN_EXCLUSIVE);
    if (put_open(context->ctl, &link, file->path, flags, &opened) != CTL_OK) {
        return CTL_FAILED;
    }
    enum gfs_err err = gfs_write(opened, target, strlen(target));
    if (err != GFS_OK) {
        ctl_fail_gfs(context->ctl, err, NULL);
        gfs_abandon(opened);
        return CTL_FAILED;
    }
    err = gfs_close(opened);
    return err == GFS_OK ? set_attr(context, file->path, &file->wanted, &now)
                         : ctl_fail_gfs(context->ctl, err, NULL);
}

const struct side side_cluster = {
    .identify = identify,
    .look = look,
    .open_dir = open_dir,
    .next = next,
    .close_dir = close_dir,
    .make_dir = make_dir,
    .finish = finish,
    .set_attr = set_attr,
    .remove = remove_all,
    .crc = crc,
    .open_file = open_file,
    .read_link = read_link,
    .write_file = write_file,
    .write_link = write_link,
};
