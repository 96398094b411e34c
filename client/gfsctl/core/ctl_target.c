/* Where a copy goes. */
#include <stdlib.h>
#include <string.h>

#include "ctl.h"

char *ctl_strip(const char *path)
{
    size_t len = strlen(path);
    while (len > 1 && path[len - 1] == '/')
        len--;
    return ctl_format("%.*s", (int)len, path);
}

bool ctl_ends_in_slash(const char *path)
{
    return *path && !*ctl_basename(path);
}

uint32_t ctl_umask(void)
{
    mode_t mask = umask(0);
    (void)umask(mask);
    return mask;
}

uint32_t ctl_new_mode(uint32_t all)
{
    uint32_t mask = ctl_umask();
    return mask == (S_IWGRP | S_IWOTH) ? 0 : all & ~mask;
}

/* Creates the directory if `path` ends in a slash. Other failures end the whole command, since
 * every source would hit them. */
static enum ctl_exit require_dir(const struct ctl *ctl, const char *path, bool exists)
{
    enum ctl_exit result = CTL_OK;
    if (exists) {
        result = ctl_fail(ctl, "%s: not a directory", path);
    } else if (!ctl_ends_in_slash(path)) {
        result = ctl_fail(ctl, "%s: no such directory; end it with / to create it", path);
    } else {
        result = ctl_report(ctl, gfs_mkdir(ctl->fs, path, ctl_new_mode(0777), true));
    }
    if (result != CTL_OK) {
        ctl_give_up(ctl);
    }
    return result;
}

enum ctl_exit ctl_target(const struct ctl *ctl, const char *path, const char *name,
                         char **ret_target, struct gfs_attr *ret_attr)
{
    struct gfs_attr attr = {0};
    enum gfs_err err = gfs_stat(ctl->fs, path, &attr);
    if (err != GFS_OK && err != GFS_ERR_NOT_FOUND) {
        return ctl_fail_gfs(ctl, err, NULL);
    }
    bool is_dir = attr.type == GFS_TYPE_DIR;
    if (!is_dir && !ctl_ends_in_slash(path) && ctl->number == 0) {
        *ret_target = ctl_escape(path, false);
        *ret_attr = attr;
        return CTL_OK;
    }
    if (!*name) {
        return ctl_fail(ctl, "%s: is a directory, and the source has no name; add a file name",
                        path);
    }
    if (!is_dir && require_dir(ctl, path, err == GFS_OK) != CTL_OK) {
        return CTL_FAILED;
    }
    char *target = ctl_join(path, name);
    attr = (struct gfs_attr){0};
    err = gfs_stat(ctl->fs, target, &attr);
    if (err != GFS_OK && err != GFS_ERR_NOT_FOUND) {
        free(target);
        return ctl_fail_gfs(ctl, err, NULL);
    }
    *ret_target = target;
    *ret_attr = attr;
    return CTL_OK;
}
