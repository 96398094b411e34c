#include "epoch.h"

#include <errno.h>
#include <fcntl.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <unistd.h>

#include "common/base/base.h"

#define PATH_BYTES 4200

static enum gfs_err read_epoch(const char *path, uint32_t *ret_epoch)
{
    char text[32] = "";
    int fd = open(path, O_RDONLY | O_CLOEXEC);
    if (fd < 0) {
        if (errno != ENOENT) {
            return errno_to_err(errno);
        }
        *ret_epoch = 0;
        return GFS_OK;
    }
    ssize_t len = read(fd, text, sizeof(text) - 1);
    int number = errno;
    close(fd);
    if (len < 0) {
        return errno_to_err(number);
    }
    char *end;
    unsigned long epoch = strtoul(text, &end, 10);
    if (end == text || *end != '\n' || epoch > EPOCH_MAX) {
        return GFS_ERR_CORRUPT;
    }
    *ret_epoch = (uint32_t)epoch;
    return GFS_OK;
}

static enum gfs_err write_epoch(const char *path, uint32_t epoch)
{
    char text[32];
    int len = snprintf(text, sizeof(text), "%u\n", epoch);
    return whole_file_replace(path, 0644, text, (size_t)len) ? GFS_OK : errno_to_err(errno);
}

static enum gfs_err epoch_path(const char *dir, char ret_path[PATH_BYTES])
{
    int len = snprintf(ret_path, PATH_BYTES, "%s/EPOCH", dir);
    return len < 0 || len >= PATH_BYTES ? GFS_ERR_NAME_TOO_LONG : GFS_OK;
}

enum gfs_err epoch_read(const char *dir, uint32_t *ret_epoch)
{
    char path[PATH_BYTES];
    enum gfs_err err = epoch_path(dir, path);
    return err == GFS_OK ? read_epoch(path, ret_epoch) : err;
}

enum gfs_err epoch_next(const char *dir, uint32_t least, uint32_t *ret_epoch)
{
    char path[PATH_BYTES];
    uint32_t epoch = 0;
    enum gfs_err err = epoch_path(dir, path);
    if (err == GFS_OK) {
        err = read_epoch(path, &epoch);
    }
    if (err != GFS_OK) {
        return err;
    }
    epoch = epoch > least ? epoch : least;
    if (epoch >= EPOCH_MAX) {
        return GFS_ERR_TOO_LARGE;
    }
    err = write_epoch(path, epoch + 1);
    if (err == GFS_OK) {
        *ret_epoch = epoch + 1;
    }
    return err;
}
