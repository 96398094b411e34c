/* The cluster's side of a copy. */
#include <errno.h>
#include <limits.h>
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
    ret_entry->mode = attr->mode & 0777;
}

static enum ctl_exit look(const struct ctl *ctl, const char *path, struct side_entry *ret_entry)
{
    struct gfs_attr attr;
    enum gfs_err err = gfs_stat(ctl->fs, path, &attr);
    *ret_entry = (struct side_entry){.kind = SIDE_NOTHING};
    if (err == GFS_OK)
        describe(&attr, ret_entry);
    return err == GFS_OK || err == GFS_ERR_NOT_FOUND ? CTL_OK : ctl_fail_gfs(ctl, err, NULL);
}

static void *open_dir(const struct ctl *ctl, const char *path)
{
    struct gfs_dir *dir;
    enum gfs_err err = gfs_opendir(ctl->fs, path, &dir);
    if (err == GFS_OK)
        return dir;
    ctl_fail_gfs(ctl, err, NULL);
    return NULL;
}

static enum ctl_exit next(const struct ctl *ctl, void *dir, struct side_entry *ret_entry)
{
    struct gfs_dirent entry;
    enum gfs_err err = gfs_readdir(dir, &entry);
    *ret_entry = (struct side_entry){0};
    if (err == GFS_ERR_NOT_FOUND)
        return CTL_OK;
    if (err != GFS_OK)
        return ctl_fail_gfs(ctl, err, NULL);
    ret_entry->name = entry.name;
    describe(&entry.attr, ret_entry);
    return CTL_OK;
}

static void close_dir(void *dir)
{
    gfs_closedir(dir);
}

static enum ctl_exit make_dir(const struct ctl *ctl, const char *path, uint32_t mode,
                              uint32_t *ret_mode)
{
    enum gfs_err err = gfs_mkdir(ctl->fs, path, mode, false);
    if (err != GFS_OK)
        return ctl_fail_gfs(ctl, err, err == GFS_ERR_NOT_FOUND ? CTL_HINT_NO_DIR : NULL);
    *ret_mode = mode;
    return CTL_OK;
}

static enum ctl_exit set_time(const struct ctl *ctl, const char *path, int64_t mtime_ms)
{
    enum gfs_err err = gfs_set_mtime(ctl->fs, path, mtime_ms);
    return err == GFS_OK ? CTL_OK : ctl_fail_gfs(ctl, err, "only its time is missing");
}

static enum ctl_exit set_attr(const struct ctl *ctl, const char *path,
                              const struct side_entry *wanted, const struct side_entry *now)
{
    enum gfs_err err =
        wanted->mode != now->mode ? gfs_set_mode(ctl->fs, path, wanted->mode) : GFS_OK;
    if (err != GFS_OK)
        return ctl_fail_gfs(ctl, err, NULL);
    return wanted->mtime_ms != now->mtime_ms ? set_time(ctl, path, wanted->mtime_ms) : CTL_OK;
}

/* Each file was durable when it got its name. */
static enum ctl_exit finish(const struct ctl *ctl, const char *path)
{
    return CTL_OK;
}

static enum ctl_exit remove_all(const struct ctl *ctl, const char *path)
{
    enum gfs_err err = gfs_remove_tree(ctl->fs, path);
    return err == GFS_OK || err == GFS_ERR_NOT_FOUND ? CTL_OK : ctl_fail_gfs(ctl, err, NULL);
}

static bool crc(const struct ctl *ctl, const char *path, bool is_link, uint32_t *ret_crc)
{
    uint64_t size;
    return gfs_checksum(ctl->fs, path, ret_crc, &size) == GFS_OK;
}

static enum ctl_exit take_link(const struct ctl *ctl, const struct side_file *file)
{
    char target[PATH_MAX];
    ssize_t len = readlink(file->from, target, sizeof target);
    if (len < 0)
        return ctl_fail(ctl, "%s: %s", file->from, strerror(errno));
    const struct gfs_create_options options = {.mode = GFS_MODE_LINK | file->mode};
    struct gfs_file *link;
    enum gfs_err err =
        gfs_open(ctl->fs, file->to, GFS_OPEN_WRITE | GFS_OPEN_CREATE | GFS_OPEN_ATOMIC, &options,
                 &link);
    if (err != GFS_OK)
        return ctl_fail_gfs(ctl, err, NULL);
    err = gfs_write(link, target, (size_t)len);
    if (err != GFS_OK) {
        enum ctl_exit failed = ctl_fail_gfs(ctl, err, NULL);
        gfs_abandon(link);
        return failed;
    }
    err = gfs_close(link);
    return err == GFS_OK ? set_time(ctl, file->to, file->mtime_ms) : ctl_fail_gfs(ctl, err, NULL);
}

static enum ctl_exit take(const struct ctl *ctl, const struct side_file *file, uint64_t *ret_bytes)
{
    if (file->is_link)
        return take_link(ctl, file);
    struct put_source source;
    struct put_sum sum;
    enum ctl_exit result = put_open_source(ctl, file->from, &source);
    if (result != CTL_OK)
        return result;
    result = put_store(ctl, &source, file->to, false, &sum);
    close(source.fd);
    if (result != CTL_OK)
        return result;
    *ret_bytes = sum.bytes;
    return set_time(ctl, file->to, source.mtime_ms);
}

const struct side side_cluster = {
    .look = look,
    .open_dir = open_dir,
    .next = next,
    .close_dir = close_dir,
    .make_dir = make_dir,
    .finish = finish,
    .set_attr = set_attr,
    .remove = remove_all,
    .crc = crc,
    .take = take,
};
