#include "get_file.h"

#include <errno.h>
#include <fcntl.h>
#include <libgen.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/stat.h>
#include <unistd.h>

#include "client/gfsctl/core/core.h"
#include "common/base/base.h"

#define GET_BUFFER_BYTES (8u << 20)

void get_times(int64_t mtime_ms, struct timespec ret_times[2])
{
    int64_t part_ms = (mtime_ms % 1000 + 1000) % 1000;
    ret_times[0] = (struct timespec){.tv_nsec = UTIME_OMIT};
    ret_times[1] = (struct timespec){(mtime_ms - part_ms) / 1000, part_ms * 1000000};
}

enum ctl_exit get_copy(const struct ctl *ctl, struct gfs_file *file, uint64_t size_bytes,
                       const struct sink *sink, struct get_sum *sum)
{
    size_t buffer_bytes = size_bytes < GET_BUFFER_BYTES ? (size_t)size_bytes + 1 : GET_BUFFER_BYTES;
    char *buffer = ctl_alloc(buffer_bytes);
    enum ctl_exit result = CTL_OK;
    while (result == CTL_OK && sum->bytes < size_bytes) {
        size_t len = 0;
        uint64_t left = size_bytes - sum->bytes;
        enum gfs_err err = gfs_read(file, buffer, left < buffer_bytes ? left : buffer_bytes, &len);
        if (err != GFS_OK) {
            progress_end(&sum->progress, sum->bytes, true);
            result = ctl_fail_gfs(ctl, err, NULL);
            break;
        }
        if (len == 0)
            break;
        int error = interrupt_pending() ? EINTR : sink_write_all(sink->fd, buffer, len);
        if (error) {
            progress_end(&sum->progress, sum->bytes, true);
            result = sink_fail(ctl, sink, error);
        }
        sum->crc = crc32c(sum->crc, buffer, len);
        sum->bytes += len;
        progress_update(&sum->progress, sum->bytes);
    }
    free(buffer);
    if (result == CTL_OK)
        progress_end(&sum->progress, sum->bytes, false);
    return result;
}

enum ctl_exit get_open(const struct ctl *ctl, const char *path, struct gfs_file **ret_file,
                       struct gfs_attr *ret_attr)
{
    struct gfs_file *file;
    enum gfs_err err = gfs_open(ctl->fs, path, GFS_OPEN_READ, NULL, &file);
    if (err != GFS_OK)
        return ctl_fail_gfs(ctl, err, NULL);
    err = gfs_fstat(file, ret_attr);
    if (err != GFS_OK) {
        enum ctl_exit failed = ctl_fail_gfs(ctl, err, NULL);
        gfs_abandon(file);
        return failed;
    }
    *ret_file = file;
    return CTL_OK;
}

static enum ctl_exit get_all(const struct ctl *ctl, const char *path, struct gfs_file *file,
                             const struct gfs_attr *attr, const struct sink *sink,
                             bool show_progress)
{
    struct get_sum sum = {0};
    progress_begin(&sum.progress, show_progress && ctl->shows_progress, ctl_basename(path),
                   attr->size_bytes);
    return get_copy(ctl, file, attr->size_bytes, sink, &sum);
}

enum ctl_exit get_stream(const struct ctl *ctl, const char *path, const struct sink *sink,
                         bool show_progress)
{
    struct gfs_file *file;
    struct gfs_attr attr;
    enum ctl_exit result = get_open(ctl, path, &file, &attr);
    if (result != CTL_OK)
        return result;
    result = get_all(ctl, path, file, &attr, sink, show_progress);
    gfs_abandon(file);
    return result;
}

enum ctl_exit get_into(const struct ctl *ctl, const char *path, const char *local)
{
    struct gfs_file *file;
    struct gfs_attr attr;
    /* Open the source first, so that a wrong path does not truncate the local file. */
    enum ctl_exit result = get_open(ctl, path, &file, &attr);
    if (result != CTL_OK)
        return result;
    /* O_CREAT only for dangling links: Linux refuses it for other users' pipes in /tmp. */
    int make = access(local, F_OK) ? O_CREAT : 0;
    struct sink sink = {open(local, O_WRONLY | O_TRUNC | O_CLOEXEC | make, 0666), local};
    if (sink.fd < 0) {
        result = sink_fail(ctl, &sink, errno);
    } else {
        result = get_all(ctl, path, file, &attr, &sink, true);
        if (result == CTL_OK && fsync(sink.fd) < 0 && errno != EINVAL) /* a pipe or device */
            result = sink_fail(ctl, &sink, errno);
        close(sink.fd);
    }
    gfs_abandon(file);
    return result;
}

/* Makes the new name itself durable. */
static int get_sync_dir(const char *path)
{
    char *copy = ctl_escape(path, false);
    int fd = open(dirname(copy), O_RDONLY | O_DIRECTORY | O_CLOEXEC);
    int error = fd < 0 || (fsync(fd) < 0 && errno != EINVAL) ? errno : 0;
    if (fd >= 0)
        close(fd);
    free(copy);
    return error;
}

int get_name(int fd, const char *temporary, const char *local)
{
    return fsync(fd) < 0 || rename(temporary, local) < 0 ? errno : get_sync_dir(local);
}

static int get_finish(int fd, const char *temporary, const char *local,
                      const struct get_one_of_many *many)
{
    if (!many)
        return get_name(fd, temporary, local);
    return fchmod(fd, many->mode) < 0 || futimens(fd, many->times) < 0 ||
                   rename(temporary, local) < 0
               ? errno
               : 0;
}

char *get_temporary(const char *local, int worker)
{
    char *dir_copy = ctl_escape(local, false), *temporary;
    const char *dir = dirname(dir_copy);
    char unique[32] = ""; /* long names may share a prefix */
    if (worker >= 0)
        snprintf(unique, sizeof unique, ".%d", worker);
    size_t bytes = strlen(dir) + sizeof unique + 240;
    temporary = ctl_alloc(bytes);
    snprintf(temporary, bytes, "%s/.%.200s.gfsget.%d%s", dir, ctl_basename(local), (int)getpid(),
             unique);
    free(dir_copy);
    return temporary;
}

enum ctl_exit get_to_file(const struct ctl *ctl, const char *path, const char *local,
                          const struct get_one_of_many *many)
{
    unsigned worker = many ? many->worker : 0;
    char *temporary = get_temporary(local, many ? (int)worker : -1);
    enum ctl_exit result;
    struct sink sink = {open(temporary, O_WRONLY | O_CREAT | O_EXCL | O_CLOEXEC, 0666), local};
    if (sink.fd < 0) {
        result = sink_fail(ctl, &sink, errno);
        goto out;
    }
    interrupt_set_temporary(worker, temporary);
    result = get_stream(ctl, path, &sink, !many);
    if (result == CTL_OK && interrupt_pending())
        result = CTL_FAILED;
    if (result == CTL_OK) {
        int error = get_finish(sink.fd, temporary, local, many);
        if (error)
            result = sink_fail(ctl, &sink, error);
    }
    close(sink.fd);
    interrupt_set_temporary(worker, NULL);
    if (result != CTL_OK)
        unlink(temporary);
out:
    free(temporary);
    return result;
}
