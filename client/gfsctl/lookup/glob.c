#include "glob.h"

#include <fnmatch.h>
#include <stdlib.h>
#include <string.h>

#include "client/gfsctl/core/core.h"
#include "entries.h"

struct glob {
    const struct ctl *ctl;
    glob_fn *fn;
    void *arg;
    bool has_matched, is_over;
};

static enum gfs_err expand(struct glob *glob, const char *dir, const char *pattern);

bool glob_is_pattern(const char *text)
{
    return strpbrk(text, "*?[") != NULL;
}

static enum gfs_err unless_missing(enum gfs_err err)
{
    return err == GFS_ERR_NOT_FOUND || err == GFS_ERR_NOT_DIR ? GFS_OK : err;
}

/* Handles a path that matches so far; rest: the remainder of the pattern. */
static enum gfs_err take(struct glob *glob, const char *path, const struct gfs_attr *attr,
                         const char *rest)
{
    if (*rest && attr->type != GFS_TYPE_DIR)
        return GFS_OK;
    if (rest[strspn(rest, "/")])
        return expand(glob, path, rest);
    glob->has_matched = true;
    glob->is_over = glob->fn(glob->arg, path, attr) != CTL_OK;
    return GFS_OK;
}

static enum gfs_err search(struct glob *glob, const char *dir_path, const char *component,
                           const char *rest)
{
    struct entries entries = entries_open(glob->ctl->fs, dir_path);
    enum gfs_err err = GFS_OK;
    while (err == GFS_OK && !glob->is_over && !interrupt_pending() && entries_next(&entries)) {
        if (fnmatch(component, entries.entry.name, FNM_PERIOD) == 0) {
            err = take(glob, entries.path, &entries.entry.attr, rest);
        }
    }
    enum gfs_err listing_err = entries_close(&entries);
    return unless_missing(err != GFS_OK ? err : listing_err);
}

/* pattern: with the slashes before it. */
static enum gfs_err expand(struct glob *glob, const char *dir, const char *pattern)
{
    const char *begin = pattern + strspn(pattern, "/");
    size_t len = strcspn(begin, "/");
    char *component = ctl_format("%.*s", (int)len, begin);
    enum gfs_err err;
    if (strpbrk(component, "*?[\\")) {
        err = search(glob, dir, component, begin + len);
    } else {
        struct gfs_attr attr;
        char *path = ctl_join(dir, component);
        err = gfs_stat(glob->ctl->fs, path, &attr);
        err = err == GFS_OK ? take(glob, path, &attr, begin + len) : unless_missing(err);
        free(path);
    }
    free(component);
    return err;
}

/* Length of the leading directories that come from the working directory: they are no pattern. */
static size_t literal_len(const char *cwd, const char *pattern)
{
    size_t len = 0;
    for (size_t i = 0; cwd && pattern[i]; i++) {
        if (pattern[i] == '/' && (cwd[i] == '/' || cwd[i] == '\0') && pattern[i + 1]) {
            len = i;
        }
        if (pattern[i] != cwd[i]) {
            break;
        }
    }
    return len;
}

enum gfs_err glob_find(const struct ctl *ctl, const char *pattern, glob_fn *fn, void *arg)
{
    struct glob glob = {.ctl = ctl, .fn = fn, .arg = arg};
    struct gfs_attr attr;
    enum gfs_err err = gfs_stat(ctl->fs, pattern, &attr);
    if (err == GFS_OK) {
        fn(arg, pattern, &attr);
        return GFS_OK;
    }
    if (!glob_is_pattern(pattern) || unless_missing(err) != GFS_OK)
        return err;
    size_t len = literal_len(ctl->cwd, pattern);
    char *base = ctl_escape(pattern, false);
    base[len] = '\0';
    err = expand(&glob, len ? base : "/", pattern + len);
    free(base);
    return err == GFS_OK && !glob.has_matched ? GFS_ERR_NOT_FOUND : err;
}

enum ctl_exit glob_each(const struct ctl *ctl, const char *pattern, glob_fn *fn, void *arg)
{
    enum gfs_err err = glob_find(ctl, pattern, fn, arg);
    if (err == GFS_OK)
        return CTL_OK;
    if (err == GFS_ERR_NOT_FOUND && glob_is_pattern(pattern))
        return interrupt_pending() ? CTL_FAILED : ctl_fail(ctl, "%s: no name matches it", pattern);
    return ctl_fail_gfs(ctl, err, NULL);
}
