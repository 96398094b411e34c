#include "links.h"

#include <inttypes.h>
#include <limits.h>
#include <stdlib.h>
#include <string.h>

#define LINKS_MAX 40 /* in a row, as in Linux */

const struct gfs_call links_not_followed = {.struct_size = sizeof(struct gfs_call),
                                            .flags = GFS_CALL_NO_SYMLINKS};

/* On an older master, the target is the contents. */
static char *read_contents(const struct ctl *ctl, const char *path)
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
    (void)ctl_report(ctl, err);
    gfs_abandon(link);
    if (err == GFS_OK)
        return target;
    free(target);
    return NULL;
}

char *links_target(const struct ctl *ctl, const char *path)
{
    char *target = NULL;
    enum gfs_err err = gfs_readlink_at(ctl->fs, 0, path, &target, NULL);
    if (err == GFS_ERR_UNSUPPORTED) {
        return read_contents(ctl, path);
    }
    if (err != GFS_OK) {
        ctl_fail_gfs(ctl, err, NULL);
        return NULL;
    }
    char *copy = ctl_escape(target, false);
    gfs_free(target);
    return copy;
}

/* A path that is being resolved, one component at a time. */
struct walk {
    const char *named;
    bool may_be_missing; /* the last component */
    char *done;          /* free of links; "" is the root */
    char *rest;
    int link_count;
};

static void replace_text(char **text, char *take_new)
{
    free(*text);
    *text = take_new;
}

/* Follows the link at walk->done. */
static enum ctl_exit walk_link(const struct ctl *ctl, struct walk *walk)
{
    if (++walk->link_count > LINKS_MAX) {
        return ctl_fail(ctl, "%s: too many levels of symbolic links", walk->named);
    }
    char *target = links_target(ctl, walk->done);
    if (!target) {
        return CTL_FAILED;
    }
    *(*target == '/' ? walk->done : strrchr(walk->done, '/')) = '\0';
    replace_text(&walk->rest, ctl_format("%s%s", target, walk->rest));
    free(target);
    return CTL_OK;
}

static enum ctl_exit walk_step(const struct ctl *ctl, struct walk *walk)
{
    struct gfs_attr attr;
    const char *name = walk->rest + strspn(walk->rest, "/");
    int len = (int)strcspn(name, "/");
    bool is_dots = len <= 2 && strspn(name, ".") == (size_t)len;
    if (!is_dots) {
        replace_text(&walk->done, ctl_format("%s/%.*s", walk->done, len, name));
    } else if (len == 2 && *walk->done) {
        *strrchr(walk->done, '/') = '\0';
    }
    memmove(walk->rest, name + len, strlen(name + len) + 1);
    if (is_dots) {
        return CTL_OK;
    }
    enum gfs_err err = gfs_stat(ctl->fs, walk->done, &attr);
    if (err == GFS_OK) {
        return GFS_IS_LINK(attr.mode) ? walk_link(ctl, walk) : CTL_OK;
    }
    if (err == GFS_ERR_NOT_FOUND && walk->may_be_missing && !walk->rest[strspn(walk->rest, "/")]) {
        return CTL_OK;
    }
    if (err == GFS_ERR_NOT_FOUND && walk->link_count > 0) {
        return ctl_fail(ctl, "%s: a symbolic link to %s%s, which is not in the cluster",
                        walk->named, walk->done, walk->rest);
    }
    return ctl_fail_gfs(ctl, err, NULL);
}

/* Most paths hold no link, which one request shows. */
static char *resolve(const struct ctl *ctl, const char *path, bool may_be_missing)
{
    struct gfs_attr attr;
    enum gfs_err err = gfs_stat(ctl->fs, path, &attr);
    if (err == GFS_OK && !GFS_IS_LINK(attr.mode)) {
        return ctl_strip(path);
    }
    if (err != GFS_OK && err != GFS_ERR_NOT_DIR && !(err == GFS_ERR_NOT_FOUND && may_be_missing)) {
        ctl_fail_gfs(ctl, err, NULL);
        return NULL;
    }
    struct walk walk = {path, may_be_missing, ctl_escape("", false), ctl_escape(path, false), 0};
    enum ctl_exit result = CTL_OK;
    while (result == CTL_OK && *walk.rest) {
        result = walk_step(ctl, &walk);
    }
    char *real = result == CTL_OK ? ctl_escape(*walk.done ? walk.done : "/", false) : NULL;
    free(walk.done);
    free(walk.rest);
    return real;
}

char *links_follow(const struct ctl *ctl, const char *path)
{
    return resolve(ctl, path, false);
}

char *links_canonical(const struct ctl *ctl, const char *path)
{
    return resolve(ctl, path, true);
}

enum ctl_exit links_read_operand(const struct ctl *ctl,
                                 enum ctl_exit (*use)(const struct ctl *ctl, struct gfs_file *file))
{
    struct gfs_file *file = NULL;
    char *path = links_follow(ctl, ctl->args[0]);
    if (!path) {
        return CTL_FAILED;
    }
    enum gfs_err err = gfs_open(ctl->fs, path, GFS_OPEN_READ, NULL, &file);
    free(path);
    enum ctl_exit result = err == GFS_OK ? use(ctl, file) : ctl_fail_gfs(ctl, err, NULL);
    gfs_abandon(file);
    return result;
}

char *links_temporary_name(const char *path)
{
    const char *name = ctl_basename(path);
    return ctl_format("%.*s.%.200s.gfslink.%08" PRIx32, (int)(name - path), path, name,
                      arc4random());
}

enum ctl_exit links_replace(const struct ctl *ctl, const char *temporary, const char *path)
{
    enum gfs_err err = gfs_rename(ctl->fs, temporary, path);
    if (err == GFS_OK) {
        return CTL_OK;
    }
    ctl_fail_gfs(ctl, err, NULL);
    if (gfs_unlink_now(ctl->fs, temporary) != GFS_OK) {
        ctl_fail(ctl, "%s: may have been left behind", temporary);
    }
    return CTL_FAILED;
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
