#include "whole_file.h"

#include <errno.h>
#include <fcntl.h>
#include <stdio.h>
#include <string.h>
#include <unistd.h>

bool whole_file_begin(struct whole_file *file, const char *dir, const char *name)
{
    file->fd = -1;
    int len = snprintf(file->path, sizeof(file->path), "%s/%s", dir, name);
    if (len < 0 || (size_t)len >= sizeof(file->path)) {
        errno = ENAMETOOLONG;
        return false;
    }
    snprintf(file->temporary, sizeof(file->temporary), "%s.part", file->path);
    if (access(file->path, F_OK) == 0) {
        errno = EEXIST;
        return false;
    }
    file->fd = open(file->temporary, O_WRONLY | O_CREAT | O_EXCL | O_CLOEXEC, 0640);
    return file->fd >= 0;
}

static bool write_all(int fd, const char *data, size_t len_bytes)
{
    while (len_bytes > 0) {
        ssize_t put = write(fd, data, len_bytes);
        if (put < 0 && errno == EINTR) {
            continue;
        }
        if (put < 0) {
            return false;
        }
        data += put;
        len_bytes -= (size_t)put;
    }
    return true;
}

bool whole_file_write(struct whole_file *file, const void *data, size_t len_bytes)
{
    return write_all(file->fd, data, len_bytes);
}

bool whole_file_sync_name(const char *path)
{
    char folder[WHOLE_FILE_PATH_BYTES];
    snprintf(folder, sizeof(folder), "%s", path);
    char *slash = strrchr(folder, '/');
    if (slash != NULL) {
        slash[slash == folder] = '\0';
    }
    int fd = open(slash != NULL ? folder : ".", O_RDONLY | O_DIRECTORY | O_CLOEXEC);
    bool done = fd >= 0 && fsync(fd) == 0;
    if (fd >= 0) {
        close(fd);
    }
    return done;
}

/* Does not overwrite a file that somebody created meanwhile. Not every file system has hard links
 * (exFAT) or RENAME_NOREPLACE (NFS); one that has neither leaves a moment between check and rename.
 */
static bool rename_new(const char *from, const char *to)
{
    if (renameat2(AT_FDCWD, from, AT_FDCWD, to, RENAME_NOREPLACE) == 0) {
        return true;
    }
    if (errno != EINVAL && errno != ENOSYS && errno != EOPNOTSUPP && errno != EPERM) {
        return false;
    }
    if (link(from, to) == 0) {
        unlink(from);
        return true;
    }
    if (errno != EPERM && errno != ENOSYS && errno != EOPNOTSUPP) {
        return false;
    }
    if (access(to, F_OK) == 0) {
        errno = EEXIST;
    }
    return errno == ENOENT && rename(from, to) == 0;
}

bool whole_file_end(struct whole_file *file)
{
    bool done = fsync(file->fd) == 0;
    done = close(file->fd) == 0 && done;
    file->fd = -1;
    if (!done || !rename_new(file->temporary, file->path)) {
        int error = errno;
        unlink(file->temporary);
        errno = error;
        return false;
    }
    return whole_file_sync_name(file->path) || errno == EINVAL; /* SMB cannot sync a directory */
}

void whole_file_abandon(struct whole_file *file)
{
    if (file->fd >= 0) {
        int error = errno;
        close(file->fd);
        unlink(file->temporary);
        file->fd = -1;
        errno = error;
    }
}

bool whole_file_replace(const char *path, mode_t mode, const void *data, size_t len_bytes)
{
    char temporary[WHOLE_FILE_PATH_BYTES + 8];
    int len = snprintf(temporary, sizeof(temporary), "%s.tmp", path);
    if (len < 0 || (size_t)len >= sizeof(temporary)) {
        errno = ENAMETOOLONG;
        return false;
    }
    unlink(temporary); /* left by a crash, maybe with another mode */
    int fd = open(temporary, O_WRONLY | O_CREAT | O_EXCL | O_CLOEXEC, mode);
    if (fd < 0) {
        return false;
    }
    bool done = write_all(fd, data, len_bytes) && fsync(fd) == 0;
    done = close(fd) == 0 && done && rename(temporary, path) == 0;
    if (!done) {
        int error = errno;
        unlink(temporary);
        errno = error;
    }
    return done && whole_file_sync_name(path);
}
