/* link: ln and readlink. */
#include <stdlib.h>
#include <string.h>

#include "client/gfsctl/core/core.h"
#include "client/gfsctl/lookup/lookup.h"
#include "files.h"

static enum gfs_err make_link(const struct ctl *ctl, const char *target, const char *path)
{
    return ctl_has(ctl, CTL_OPTION_SYMBOLIC) ? gfs_symlink_at(ctl->fs, 0, path, target, NULL, NULL)
                                             : gfs_link_at(ctl->fs, 0, target, 0, path, NULL, NULL);
}

/* inode: of the target of a hard link. old: what is at `path` now. */
static enum ctl_exit link_at(const struct ctl *ctl, const char *target, uint64_t inode,
                             const char *path, const struct gfs_attr *old)
{
    if (old->type == GFS_TYPE_DIR) {
        return ctl_fail(ctl, "%s: is a directory; choose another name", path);
    }
    if (old->type && !ctl_has(ctl, CTL_OPTION_FORCE)) {
        return ctl_fail(ctl, "%s: already exists; use --force to replace it", path);
    }
    if (old->type && (strcmp(target, path) == 0 ||
                      (ctl_has(ctl, CTL_OPTION_SYMBOLIC) && !strcmp(target, ctl_basename(path))))) {
        return ctl_fail(ctl, "%s and %s are the same file", target, path);
    }
    if (old->type && old->inode == inode) {
        return CTL_OK;
    }
    char *made = old->type ? links_temporary_name(path) : ctl_escape(path, false);
    enum ctl_exit result =
        ctl_report_with(ctl, make_link(ctl, target, made), GFS_ERR_NOT_FOUND, CTL_HINT_NO_DIR);
    if (result == CTL_OK && old->type) {
        result = links_replace(ctl, made, path);
    }
    free(made);
    return result;
}

static enum ctl_exit link_one(const struct ctl *ctl, const char *target, const char *place)
{
    struct gfs_inode_attr source = {.struct_size = sizeof source};
    struct gfs_attr old;
    char *path = NULL;
    if (!ctl_has(ctl, CTL_OPTION_SYMBOLIC)) {
        enum gfs_err err = gfs_stat_at(ctl->fs, 0, target, &source, NULL);
        if (err != GFS_OK) {
            return ctl_fail_gfs(ctl, err, NULL);
        }
        if (S_ISDIR(source.mode)) {
            return ctl_fail(ctl, "%s: a directory cannot have hard links; use -s", target);
        }
    }
    char *stripped = ctl_strip(target);
    enum ctl_exit result = ctl_target(ctl, place, ctl_basename(stripped), &path, &old);
    if (result == CTL_OK) {
        result = link_at(ctl, target, source.inode, path, &old);
    }
    free(stripped);
    free(path);
    return result;
}

/* The last operand, or the directory that it is a symbolic link to. */
static char *find_place(const struct ctl *ctl)
{
    const char *named = ctl->args[ctl->arg_count - 1];
    struct ctl silent = *ctl;
    struct gfs_attr attr;
    silent.is_silent = true;
    char *real = ctl_has(ctl, CTL_OPTION_REPLACE_LINK) ? NULL : links_follow(&silent, named);
    if (real && gfs_stat(ctl->fs, real, &attr) == GFS_OK && attr.type == GFS_TYPE_DIR) {
        return real;
    }
    free(real);
    return ctl_escape(named, false);
}

static enum ctl_exit link_check(struct ctl *ctl)
{
    for (int i = 0; i < ctl->arg_count - 1; i++) {
        if (!*ctl->args[i]) {
            return ctl_usage(ctl, "TARGET is empty");
        }
    }
    return CTL_OK;
}

static enum ctl_exit link_run(struct ctl *ctl)
{
    char *place = find_place(ctl);
    enum ctl_exit result = CTL_OK;
    ctl->go_on = ctl->arg_count > 2 ? CTL_GO_ON_NAMES : NULL;
    for (int i = 0; i < ctl->arg_count - 1 && !ctl_is_over(ctl); i++) {
        ctl->number = ctl->arg_count > 2 ? (unsigned)i + 1 : 0;
        if (link_one(ctl, ctl->args[i], place) != CTL_OK) {
            result = CTL_FAILED;
        }
    }
    free(place);
    return result;
}

COMMAND("ln", "[-s] [-f] [-n] TARGET... PATH", "create hard or symbolic links",
        "PATH becomes another name of the file TARGET, or with -s a symbolic link that holds the "
        "text TARGET. If PATH is a directory, the links are made in it. All names of a file must "
        "be under the same quota. -f replaces an existing name atomically.",
        "gfsctl ln /films/movie.mkv /favourites/\n"
        "gfsctl ln -sfn 2026 /films/latest",
        (CTL_WITH(SYMBOLIC), CTL_WITH(FORCE), CTL_WITH(REPLACE_LINK)), 2, -1, link_check, link_run,
        LINKS, 1);

static char *read_link(const struct ctl *ctl, const char *path)
{
    struct gfs_attr attr;
    enum gfs_err err = gfs_stat(ctl->fs, path, &attr);
    if (err == GFS_OK && !GFS_IS_LINK(attr.mode)) {
        (void)ctl_fail(ctl, "%s: not a symbolic link", path);
        return NULL;
    }
    /* NOT_DIR: the path may lead through a link. */
    if (err != GFS_OK && err != GFS_ERR_NOT_DIR) {
        (void)ctl_fail_gfs(ctl, err, NULL);
        return NULL;
    }
    return links_target(ctl, path);
}

static enum ctl_exit link_read(struct ctl *ctl)
{
    const char *path = ctl->args[0];
    char *target =
        ctl_has(ctl, CTL_OPTION_CANONICAL) ? links_canonical(ctl, path) : read_link(ctl, path);
    if (!target) {
        return CTL_FAILED;
    }
    if (ctl->json) {
        cJSON *object = out_object();
        out_add_text(object, "path", path);
        out_add_text(object, "target", target);
        out_json(object);
    } else {
        out_name_line(ctl, target);
    }
    free(target);
    return CTL_OK;
}

COMMAND("readlink", "[-f] PATH...", "print the targets of symbolic links", NULL,
        "gfsctl ln -s films /movies; gfsctl readlink /movies\n"
        "gfsctl readlink -f /movies/movie.mkv",
        (CTL_WITH(CANONICAL), CTL_WITH(EACH), CTL_WITH(GLOB)), 1, -1, ctl_no_check, link_read,
        LINKS, 2);
