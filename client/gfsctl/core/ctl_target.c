/* Where a copy goes. */
#include <stdlib.h>
#include <string.h>

#include "ctl.h"

/* Without the slashes at its end; "/" stays. */
static char *ctl_strip(const char *path)
{
    size_t len = strlen(path);
    while (len > 1 && path[len - 1] == '/')
        len--;
    char *stripped = ctl_alloc(len + 1);
    memcpy(stripped, path, len);
    stripped[len] = 0;
    return stripped;
}

enum ctl_exit ctl_target(const struct ctl *ctl, const char *path, const char *name,
                         char **ret_target, struct gfs_attr *ret_attr)
{
    struct gfs_attr attr = {0};
    char *target = ctl_strip(path);
    bool must_be_dir = strlen(target) != strlen(path);
    enum gfs_err err = gfs_stat(ctl->fs, target, &attr);
    if (err == GFS_OK && attr.type == GFS_TYPE_DIR) {
        if (!*name) {
            ctl_fail(ctl, "%s: is a directory; name the file in it", target);
            free(target);
            return CTL_FAILED;
        }
        char *inside = ctl_join(target, name);
        free(target);
        target = inside;
        memset(&attr, 0, sizeof attr);
        err = gfs_stat(ctl->fs, target, &attr);
    } else if (must_be_dir && (err == GFS_OK || err == GFS_ERR_NOT_FOUND)) {
        ctl_fail(ctl, "%s: %s; make it with gfsctl mkdir, or leave out the slash", path,
                 err == GFS_OK ? "not a directory" : "no such directory");
        ctl_give_up(ctl);
        free(target);
        return CTL_FAILED;
    }
    if (err != GFS_OK && err != GFS_ERR_NOT_FOUND) {
        free(target);
        return ctl_fail_gfs(ctl, err, NULL);
    }
    *ret_target = target;
    *ret_attr = attr;
    return CTL_OK;
}
