/* The local side of a copy. */
#include <dirent.h>
#include <errno.h>
#include <fcntl.h>
#include <ftw.h>
#include <limits.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/stat.h>
#include <unistd.h>

#include "client/gfsctl/core/core.h"
#include "common/base/base.h"
#include "get_file.h"
#include "part.h"
#include "side.h"

#define SIDE_REMOVE_OPEN 16 /* directories at once */

/* All names are read first: they have to be sorted. */
struct local_dir {
    int fd;
    char *path;
    struct dirent **names;
    int count, next;
};

static void describe(const struct stat *st, struct side_entry *ret_entry)
{
    ret_entry->kind = S_ISREG(st->st_mode)   ? SIDE_FILE
                      : S_ISDIR(st->st_mode) ? SIDE_DIR
                      : S_ISLNK(st->st_mode) ? SIDE_LINK
                                             : SIDE_OTHER;
    ret_entry->size_bytes = (uint64_t)st->st_size;
    ret_entry->mtime_ms = ctl_mtime_ms(st);
    ret_entry->mode = st->st_mode & 0777;
}

static enum ctl_exit look(const struct ctl *ctl, const char *path, struct side_entry *ret_entry)
{
    struct stat st;
    *ret_entry = (struct side_entry){.kind = SIDE_NOTHING};
    if (stat(path, &st) == 0)
        describe(&st, ret_entry);
    else if (errno != ENOENT)
        return ctl_fail(ctl, "%s: %s", path, strerror(errno));
    return CTL_OK;
}

static int is_below(const struct dirent *entry)
{
    return strcmp(entry->d_name, ".") != 0 && strcmp(entry->d_name, "..") != 0;
}

static int in_byte_order(const struct dirent **a, const struct dirent **b)
{
    return strcmp((*a)->d_name, (*b)->d_name);
}

static void *open_dir(const struct ctl *ctl, const char *path)
{
    struct dirent **names = NULL;
    int fd = open(path, O_RDONLY | O_DIRECTORY | O_CLOEXEC);
    int count = fd < 0 ? -1 : scandirat(fd, ".", &names, is_below, in_byte_order);
    if (count < 0) {
        ctl_fail(ctl, "%s: %s", path, strerror(errno));
        if (fd >= 0)
            close(fd);
        return NULL;
    }
    struct local_dir *dir = ctl_alloc(sizeof *dir);
    *dir = (struct local_dir){.fd = fd,
                              .path = ctl_escape(path, false),
                              .names = names,
                              .count = count};
    return dir;
}

static enum ctl_exit next(const struct ctl *ctl, void *of_dir, struct side_entry *ret_entry)
{
    struct local_dir *dir = of_dir;
    struct stat st;
    *ret_entry = (struct side_entry){0};
    if (dir->next == dir->count)
        return CTL_OK;
    ret_entry->name = dir->names[dir->next++]->d_name;
    if (fstatat(dir->fd, ret_entry->name, &st, AT_SYMLINK_NOFOLLOW) == 0) {
        describe(&st, ret_entry);
    } else {
        ctl_fail(ctl, "%s/%s: %s", dir->path, ret_entry->name, strerror(errno));
        ret_entry->kind = SIDE_UNKNOWN;
    }
    return CTL_OK;
}

static void close_dir(void *of_dir)
{
    struct local_dir *dir = of_dir;
    for (int i = 0; i < dir->count; i++)
        free(dir->names[i]);
    free(dir->names);
    free(dir->path);
    close(dir->fd);
    free(dir);
}

static enum ctl_exit make_dir(const struct ctl *ctl, const char *path, uint32_t mode,
                              uint32_t *ret_mode)
{
    *ret_mode = mode | S_IRWXU;
    return mkdir(path, *ret_mode) == 0 ? CTL_OK : sink_fail(ctl, &(struct sink){-1, path}, errno);
}

/* Set the time first: the new mode may lock us out. */
static enum ctl_exit set_attr(const struct ctl *ctl, const char *path,
                              const struct side_entry *wanted, const struct side_entry *now)
{
    struct timespec times[2];
    bool is_link = wanted->kind == SIDE_LINK; /* it has no permissions */
    int flags = is_link ? AT_SYMLINK_NOFOLLOW : 0;
    get_times(wanted->mtime_ms, times);
    if ((wanted->mtime_ms != now->mtime_ms && utimensat(AT_FDCWD, path, times, flags) != 0) ||
        (wanted->mode != now->mode && !is_link && chmod(path, wanted->mode) != 0))
        return ctl_fail(ctl, "%s: its time and permissions could not be set: %s", path,
                        strerror(errno));
    return CTL_OK;
}

static enum ctl_exit finish(const struct ctl *ctl, const char *path)
{
    int fd = open(path, O_RDONLY | O_DIRECTORY | O_CLOEXEC);
    enum ctl_exit result = CTL_OK;
    if (fd < 0 || syncfs(fd) != 0)
        result = ctl_fail(ctl, "%s: copied, but not on stable storage: %s", path, strerror(errno));
    if (fd >= 0)
        close(fd);
    return result;
}

static int remove_one(const char *path, const struct stat *st, int type, struct FTW *ftw)
{
    return remove(path);
}

static enum ctl_exit remove_all(const struct ctl *ctl, const char *path)
{
    if (nftw(path, remove_one, SIDE_REMOVE_OPEN, FTW_DEPTH | FTW_PHYS) == 0 || errno == ENOENT)
        return CTL_OK;
    return ctl_fail(ctl, "%s: could not be removed: %s", path, strerror(errno));
}

static bool crc(const struct ctl *ctl, const char *path, bool is_link, uint32_t *ret_crc)
{
    struct stat st;
    if (is_link) {
        char target[PATH_MAX];
        ssize_t len = readlink(path, target, sizeof target);
        *ret_crc = len < 0 ? 0 : crc32c(0, target, (size_t)len);
        return len >= 0;
    }
    int fd = open(path, O_RDONLY | O_CLOEXEC);
    if (fd < 0)
        return false;
    bool is_whole = fstat(fd, &st) == 0 && part_crc(fd, (uint64_t)st.st_size, ret_crc);
    close(fd);
    return is_whole;
}

/* Made under a temporary name and renamed, like a file, so that it never appears half-made. */
static enum ctl_exit take_link(const struct ctl *ctl, const struct side_file *file)
{
    char *target = links_target(ctl, file->from);
    if (!target)
        return CTL_FAILED;
    char *temporary = get_temporary(file->to, (int)file->worker);
    const struct side_entry wanted = {.kind = SIDE_LINK, .mtime_ms = file->mtime_ms};
    const struct side_entry now = {.kind = SIDE_LINK, .mtime_ms = SIDE_TIME_UNKNOWN};
    interrupt_set_temporary(file->worker, temporary);
    enum ctl_exit result = symlink(target, temporary) == 0
                               ? set_attr(ctl, temporary, &wanted, &now)
                               : sink_fail(ctl, &(struct sink){-1, file->to}, errno);
    if (result == CTL_OK && rename(temporary, file->to) != 0)
        result = ctl_fail(ctl, "%s: %s", file->to, strerror(errno));
    if (result != CTL_OK)
        unlink(temporary);
    interrupt_set_temporary(file->worker, NULL);
    free(temporary);
    free(target);
    return result;
}

static enum ctl_exit take(const struct ctl *ctl, const struct side_file *file, uint64_t *ret_bytes)
{
    if (file->is_link)
        return take_link(ctl, file);
    struct get_one_of_many many = {.worker = file->worker, .mode = file->mode};
    get_times(file->mtime_ms, many.times);
    *ret_bytes = file->size_bytes;
    return get_to_file(ctl, file->from, file->to, &many);
}

const struct side side_local = {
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
