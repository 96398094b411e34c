#include "kv_files.h"

#include <dirent.h>
#include <errno.h>
#include <fcntl.h>
#include <stdlib.h>
#include <string.h>
#include <unistd.h>

#include "common/base/base.h"

/* As LevelDB's own errors are reported: what is no shortage is an I/O error. */
static enum gfs_err kv_files_err(int number)
{
    enum gfs_err err = errno_to_err(number);
    return err == GFS_ERR_LOCAL ? GFS_ERR_IO : err;
}

enum gfs_err kv_files_list(const char *path, struct kv_files *ret_files)
{
    DIR *dir = opendir(path);
    if (dir == NULL) {
        return kv_files_err(errno);
    }
    struct kv_files files = {.oldest_log = UINT64_MAX};
    const char *name;
    enum gfs_err err;
    while ((err = dir_next(dir, &name)) == GFS_OK && name != NULL) {
        char *suffix;
        uint64_t number = strtoull(name, &suffix, 10);
        if (suffix != name && strcmp(suffix, ".log") == 0) {
            files.oldest_log = number < files.oldest_log ? number : files.oldest_log;
            files.newest_log = number > files.newest_log ? number : files.newest_log;
        }
    }
    if (err == GFS_OK) {
        *ret_files = files;
    } else {
        err = kv_files_err(errno);
    }
    closedir(dir);
    return err;
}

enum gfs_err kv_files_create_err(const char *path)
{
    int fd = open(path, O_TMPFILE | O_WRONLY | O_CLOEXEC, 0600);
    if (fd < 0) {
        return errno == EOPNOTSUPP || errno == EISDIR ? GFS_OK : kv_files_err(errno);
    }
    close(fd);
    return GFS_OK;
}
