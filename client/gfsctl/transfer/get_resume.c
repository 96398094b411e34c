/*
 * The bytes go to the part (part.h), which stays when we are stopped. The next run continues at its
 * end, and finally compares the whole part's checksum with that of the file in the cluster. If they
 * differ, the part was of another file, or was damaged by a crash, and everything is fetched anew.
 */
#include "get_resume.h"

#include <errno.h>
#include <fcntl.h>
#include <stdlib.h>
#include <string.h>
#include <sys/file.h>
#include <unistd.h>

#include "client/gfsctl/core/core.h"
#include "get_file.h"
#include "part.h"

static enum ctl_exit open_part(const struct ctl *ctl, const char *part, int *ret_fd)
{
    struct stat st, named;
    int fd = open(part, O_RDWR | O_CREAT | O_CLOEXEC, 0666);
    bool is_ours = fd >= 0 && flock(fd, LOCK_EX | LOCK_NB) == 0;
    if (is_ours && fstat(fd, &st) == 0 && stat(part, &named) == 0 && st.st_ino == named.st_ino) {
        *ret_fd = fd;
        return CTL_OK;
    }
    /* Another get may have renamed the part meanwhile. */
    enum ctl_exit result =
        is_ours || (fd >= 0 && errno == EWOULDBLOCK)
            ? ctl_fail(ctl, "%s: another get is writing to it; wait for its end", part)
            : ctl_fail(ctl, "%s: %s", part, strerror(errno));
    if (fd >= 0)
        close(fd);
    return result;
}

/* Finds how much the part already holds. A part older than the file is discarded. */
static enum ctl_exit find_begin(const struct ctl *ctl, const struct sink *part,
                                const struct gfs_attr *attr, struct get_sum *sum)
{
    struct stat st;
    if (fstat(part->fd, &st) == 0 && (uint64_t)st.st_size <= attr->size_bytes &&
        ctl_mtime_ms(&st) >= attr->mtime_ms &&
        part_crc(part->fd, (uint64_t)st.st_size, &sum->crc)) {
        sum->bytes = (uint64_t)st.st_size;
        return CTL_OK;
    }
    if (interrupt_pending())
        return CTL_FAILED;
    sum->crc = 0;
    return ftruncate(part->fd, 0) == 0 && lseek(part->fd, 0, SEEK_SET) == 0
               ? CTL_OK
               : sink_fail(ctl, part, errno);
}

static enum ctl_exit fetch(const struct ctl *ctl, struct gfs_file *file, const char *path,
                           const struct gfs_attr *attr, const struct sink *part)
{
    struct get_sum sum = {0};
    uint64_t size;
    uint32_t crc;
    enum ctl_exit result = find_begin(ctl, part, attr, &sum);
    if (result != CTL_OK)
        return result;
    bool is_resumed = sum.bytes > 0;
    gfs_seek(file, sum.bytes);
    progress_begin(&sum.progress, ctl->shows_progress, ctl_basename(path), attr->size_bytes);
    result = get_copy(ctl, file, attr->size_bytes, part, &sum);
    if (result != CTL_OK || !is_resumed)
        return result;
    enum gfs_err err = gfs_checksum(ctl->fs, path, &crc, &size);
    if (err != GFS_OK)
        return ctl_fail_gfs(ctl, err, NULL);
    if (crc == sum.crc && size == sum.bytes)
        return CTL_OK;
    sum = (struct get_sum){0};
    if (ftruncate(part->fd, 0) != 0 || lseek(part->fd, 0, SEEK_SET) != 0)
        return sink_fail(ctl, part, errno);
    gfs_seek(file, 0);
    progress_begin(&sum.progress, ctl->shows_progress, ctl_basename(path), attr->size_bytes);
    return get_copy(ctl, file, attr->size_bytes, part, &sum);
}

enum ctl_exit get_resume(const struct ctl *ctl, const char *path, const char *local)
{
    char *name = part_path(local);
    struct sink part = {-1, name};
    struct gfs_file *file = NULL;
    struct gfs_attr attr;
    enum ctl_exit result = get_open(ctl, path, &file, &attr);
    if (result != CTL_OK)
        goto out;
    result = open_part(ctl, name, &part.fd);
    if (result == CTL_OK)
        result = fetch(ctl, file, path, &attr, &part);
    if (result == CTL_OK && interrupt_pending())
        result = CTL_FAILED;
    if (result == CTL_OK) {
        int error = get_name(part.fd, name, local);
        if (error)
            result = sink_fail(ctl, &(struct sink){part.fd, local}, error);
    }
    if (part.fd >= 0)
        close(part.fd);
    gfs_abandon(file);
out:
    free(name);
    return result;
}
