#include "kv_files.h"

#include <dirent.h>
#include <errno.h>
#include <fcntl.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/stat.h>
#include <unistd.h>

#include "common/base/base.h"

/* As LevelDB's own errors are reported: what is no shortage is an I/O error. */
static enum gfs_err kv_files_err(int number)
{
    enum gfs_err err = errno_to_err(number);
    return err == GFS_ERR_LOCAL ? GFS_ERR_IO : err;
}

enum gfs_err kv_files_list(const char *path, bool with_sizes, struct kv_files *ret_files)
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
        bool is_log = strcmp(suffix, ".log") == 0;
        struct stat info;
        /* LevelDB may remove a file meanwhile. */
        if (with_sizes && (is_log || strcmp(suffix, ".ldb") == 0) &&
            fstatat(dirfd(dir), name, &info, 0) == 0) {
            *(is_log ? &files.log_bytes : &files.table_bytes) += (uint64_t)info.st_size;
        }
        if (suffix != name && is_log) {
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

static enum gfs_err kv_look_err(int number)
{
    return number == ENOENT                       ? GFS_ERR_NOT_FOUND
           : number == EMFILE || number == ENFILE ? GFS_ERR_NO_FILES
           : number == ENOMEM                     ? GFS_ERR_NO_MEMORY
                                                  : GFS_ERR_IO;
}

enum gfs_err kv_files_look(const char *path)
{
    DIR *dir = opendir(path);
    bool has_data = false, has_current = false;
    if (dir == NULL) {
        return kv_look_err(errno);
    }
    const char *name;
    enum gfs_err err;
    while ((err = dir_next(dir, &name)) == GFS_OK && name != NULL) {
        const char *suffix = strrchr(name, '.');
        has_current |= strcmp(name, "CURRENT") == 0;
        has_data |= suffix != NULL && (strcmp(suffix, ".log") == 0 || strcmp(suffix, ".ldb") == 0);
    }
    err = err != GFS_OK ? kv_look_err(errno)
          : has_current ? GFS_OK
          : has_data    ? GFS_ERR_CORRUPT
                        : GFS_ERR_NOT_FOUND;
    closedir(dir);
    return err;
}

enum gfs_err kv_files_prepare(const char *path)
{
    enum gfs_err err = kv_files_look(path);
    if (err == GFS_ERR_NOT_FOUND && mkdir(path, 0755) != 0 && errno != EEXIST) {
        err = errno == ENOENT ? GFS_ERR_NOT_FOUND : kv_files_err(errno);
    }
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
