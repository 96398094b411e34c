#include "links.h"

#include <limits.h>
#include <stdlib.h>
#include <string.h>

#define LINKS_MAX 40 /* in a row, as in Linux */

char *links_target(const struct ctl *ctl, const char *path)
{
    struct gfs_file *link;
    enum gfs_err err = gfs_open(ctl->fs, path, GFS_OPEN_READ, NULL, &link);
    if (err != GFS_OK) {
        ctl_fail_gfs(ctl, err, NULL);
        return NULL;
    }
    char *target = ctl_alloc(PATH_MAX);
    size_t len = 0, got = 1;
    while (err == GFS_OK && got > 0 && len < PATH_MAX - 1) {
        err = gfs_read(link, target + len, PATH_MAX - 1 - len, &got);
        len += err == GFS_OK ? got : 0;
    }
    target[len] = '\0';
    if (err != GFS_OK)
        ctl_fail_gfs(ctl, err, NULL);
    gfs_abandon(link);
    if (err == GFS_OK)
        return target;
    free(target);
    return NULL;
}

/* An absolute path without empty components, `.` and `..`, which the cluster does not take. */
static void make_plain(char *path)
{
    char *end = path;
    for (const char *from = path; *from;) {
        from += strspn(from, "/");
        size_t len = strcspn(from, "/");
        if (len == 2 && !memcmp(from, "..", 2)) {
            while (end > path && *--end != '/')
                ;
        } else if (len > 0 && !(len == 1 && *from == '.')) {
            *end++ = '/';
            memmove(end, from, len);
            end += len;
        }
        from += len;
    }
    if (end == path)
        *end++ = '/';
    *end = '\0';
}

/* Where the link at `path` leads to. */
static char *next_path(const struct ctl *ctl, const char *path)
{
    char *target = links_target(ctl, path);
    if (!target)
        return NULL;
    char *dir = ctl_escape(path, false);
    dir[ctl_basename(path) - path] = '\0';
    char *next = ctl_join(*target == '/' ? "" : dir, target);
    make_plain(next);
    free(dir);
    free(target);
    return next;
}

char *links_follow(const struct ctl *ctl, const char *path)
{
    char *at = ctl_escape(path, false);
    for (int i = 0; i < LINKS_MAX && at; i++) {
        struct gfs_attr attr;
        enum gfs_err err = gfs_stat(ctl->fs, at, &attr);
        if (err == GFS_OK && !GFS_IS_LINK(attr.mode))
            return at;
        char *next = err == GFS_OK ? next_path(ctl, at) : NULL;
        if (err == GFS_ERR_NOT_FOUND && i > 0)
            ctl_fail(ctl, "%s: a symbolic link to %s, which is not in the cluster", path, at);
        else if (err != GFS_OK)
            ctl_fail_gfs(ctl, err, NULL);
        free(at);
        at = next;
    }
    if (at)
        ctl_fail(ctl, "%s: too many levels of symbolic links", path);
    free(at);
    return NULL;
}

void links_print(const struct ctl *ctl, const char *path, const struct gfs_attr *attr)
{
    char *target = GFS_IS_LINK(attr->mode) ? links_target(ctl, path) : NULL;
    if (!target)
        return;
    fputs(" -> ", stdout);
    out_name(ctl, target);
    free(target);
}

void links_add(const struct ctl *ctl, const char *path, const struct gfs_attr *attr, cJSON *object)
{
    char *target = GFS_IS_LINK(attr->mode) ? links_target(ctl, path) : NULL;
    if (target)
        out_add_text(object, "target", target);
    free(target);
}
