#include "put_file.h"

#include <errno.h>
#include <fcntl.h>
#include <inttypes.h>
#include <stdlib.h>
#include <string.h>
#include <sys/stat.h>
#include <unistd.h>

#include "client/gfsctl/core/core.h"
#include "common/base/base.h"

#define PUT_BUFFER_BYTES (4u << 20)

enum ctl_exit put_open_source(const struct ctl *ctl, const char *local,
                              struct put_source *ret_source)
{
    struct put_source source = {.fd = STDIN_FILENO, .name = "standard input"};
    struct stat st;
    if (strcmp(local, "-")) {
        source.name = local;
        source.fd = open(local, O_RDONLY | O_CLOEXEC);
        if (source.fd < 0)
            return ctl_fail(ctl, "%s: %s", local, strerror(errno));
    }
    if (fstat(source.fd, &st) < 0) {
        int saved_errno = errno;
        if (source.fd != STDIN_FILENO)
            close(source.fd);
        return ctl_fail(ctl, "%s: %s", source.name, strerror(saved_errno));
    }
    if (S_ISDIR(st.st_mode)) {
        if (source.fd != STDIN_FILENO)
            close(source.fd);
        return ctl_fail(ctl, "%s: is a directory; store it with all below it: gfsctl put -r",
                        local);
    }
    source.is_regular = S_ISREG(st.st_mode) && source.fd != STDIN_FILENO;
    source.size_bytes = source.is_regular ? (uint64_t)st.st_size : 0;
    source.mode = source.is_regular ? st.st_mode & 0777 : ctl_new_mode(0666);
    source.mtime_ms = ctl_mtime_ms(&st);
    *ret_source = source;
    return CTL_OK;
}

enum ctl_exit put_copy(const struct ctl *ctl, const struct put_source *source,
                       struct gfs_file *file, uint64_t max_bytes, struct put_sum *sum)
{
    size_t buffer_bytes = source->is_regular && source->size_bytes < PUT_BUFFER_BYTES
                              ? (size_t)source->size_bytes + 1
                              : PUT_BUFFER_BYTES;
    char *buffer = ctl_alloc(buffer_bytes);
    enum ctl_exit result = CTL_OK;
    while (!interrupt_pending() && max_bytes > 0) {
        size_t wanted = max_bytes < buffer_bytes ? (size_t)max_bytes : buffer_bytes;
        ssize_t len = read(source->fd, buffer, wanted);
        if (len < 0 && errno == EINTR)
            continue;
        if (len < 0) {
            result = ctl_fail(ctl, "%s: %s; nothing was stored", source->name, strerror(errno));
            break;
        }
        if (len == 0)
            break;
        enum gfs_err err = gfs_write(file, buffer, (size_t)len);
        if (err != GFS_OK) {
            result = ctl_fail_gfs(ctl, err, NULL);
            break;
        }
        sum->bytes += (uint64_t)len;
        sum->crc = crc32c(sum->crc, buffer, (size_t)len);
        max_bytes -= (uint64_t)len;
        progress_update(&sum->progress, sum->bytes);
    }
    free(buffer);
    return result;
}

enum ctl_exit put_check_whole(const struct ctl *ctl, const struct put_source *source,
                              const struct put_sum *sum)
{
    if (sum->bytes >= source->size_bytes)
        return CTL_OK;
    return ctl_fail(ctl,
                    "%s: shrank from %" PRIu64 " to %" PRIu64
                    " bytes while it was read; nothing was stored",
                    source->name, source->size_bytes, sum->bytes);
}

struct gfs_create_options put_create_options(const struct ctl *ctl, const struct put_source *source)
{
    return (struct gfs_create_options){
        .goal = ctl->goal,
        .chunk_size_bytes = ctl->chunk_size_bytes,
        .mode = source->mode,
        .expected_bytes = source->size_bytes,
    };
}

enum ctl_exit put_store(const struct ctl *ctl, const struct put_source *source, const char *target,
                        bool shows_progress, struct put_sum *ret_sum)
{
    struct gfs_create_options opts = put_create_options(ctl, source);
    int flags = GFS_OPEN_WRITE | GFS_OPEN_CREATE | GFS_OPEN_ATOMIC;
    if (!ctl_has(ctl, CTL_OPTION_FORCE))
        flags |= GFS_OPEN_EXCLUSIVE;
    struct gfs_file *file;
    enum gfs_err err = gfs_open(ctl->fs, target, flags, &opts, &file);
    if (err != GFS_OK)
        return ctl_fail_gfs(ctl, err, err == GFS_ERR_NOT_FOUND ? CTL_HINT_NO_DIR : NULL);
    struct put_sum sum = {0};
    progress_begin(&sum.progress, shows_progress && ctl->shows_progress, ctl_basename(target),
                   source->is_regular ? source->size_bytes : UINT64_MAX);
    enum ctl_exit result = put_copy(ctl, source, file, UINT64_MAX, &sum);
    if (result == CTL_OK && !interrupt_pending())
        result = put_check_whole(ctl, source, &sum);
    if (result != CTL_OK || interrupt_pending()) {
        progress_end(&sum.progress, sum.bytes, true);
        gfs_abandon(file);
        return CTL_FAILED;
    }
    err = gfs_close(file);
    progress_end(&sum.progress, sum.bytes, err != GFS_OK);
    if (err != GFS_OK)
        return ctl_fail_gfs(ctl, err, err == GFS_ERR_EXISTS ? PUT_HINT_EXISTS : NULL);
    *ret_sum = sum;
    return CTL_OK;
}
