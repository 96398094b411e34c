/* store_check: what would keep a store from opening, found without opening it. */
#include <dirent.h>
#include <fcntl.h>
#include <stdio.h>
#include <string.h>
#include <unistd.h>

#include "common/base/base.h"
#include "store_impl.h"

static bool exists(int dir_fd, const char *prefix, const char *number, const char *suffix)
{
    char name[NAME_MAX + 32];
    snprintf(name, sizeof(name), "%s%s%s", prefix, number, suffix);
    return faccessat(dir_fd, name, F_OK, 0) == 0;
}

static bool has_known_format(int dir_fd)
{
    char text[64] = "";
    int fd = openat(dir_fd, STORE_FORMAT_NAME, O_RDONLY | O_CLOEXEC);
    if (fd < 0) {
        return true;
    }
    ssize_t size = read(fd, text, sizeof(text) - 1);
    close(fd);
    return size <= 0 || strcmp(text, STORE_FORMAT_TEXT) == 0;
}

/* In the order in which a running store removes a database, so that it does not seem missing. */
static bool is_missing(int dir_fd, const char *number)
{
    return !exists(dir_fd, STORE_DATA_PREFIX, number, "") &&
           !exists(dir_fd, STORE_DATA_PREFIX, number, STORE_BAD_SUFFIX) &&
           !exists(dir_fd, STORE_DATA_PREFIX, number, STORE_GONE_SUFFIX) &&
           exists(dir_fd, STORE_HAS_PREFIX, number, "");
}

enum gfs_err store_check(const char *path, struct store_missing *ret_missing)
{
    DIR *dir = opendir(path);
    if (dir == NULL) {
        return GFS_OK; /* the first start makes it */
    }
    enum gfs_err err = has_known_format(dirfd(dir)) ? GFS_OK : GFS_ERR_BAD_FORMAT;
    bool loss_accepted = exists(dirfd(dir), STORE_ACCEPT_LOSS_NAME, "", "");
    const size_t prefix_bytes = strlen(STORE_HAS_PREFIX);
    const char *name;
    *ret_missing = (struct store_missing){0};
    while (!loss_accepted && err == GFS_OK && (err = dir_next(dir, &name)) == GFS_OK &&
           name != NULL) {
        if (strncmp(name, STORE_HAS_PREFIX, prefix_bytes) != 0 ||
            !is_missing(dirfd(dir), name + prefix_bytes)) {
            continue;
        }
        if (ret_missing->databases++ == 0) {
            snprintf(ret_missing->name, sizeof(ret_missing->name), STORE_DATA_PREFIX "%.16s",
                     name + prefix_bytes);
        }
    }
    closedir(dir);
    return err == GFS_OK && ret_missing->databases > 0 ? GFS_ERR_NOT_FOUND : err;
}
