#include "mounted_paths.h"

#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <unistd.h>

#include "common/mounts/mounts.h"

/* The last question to the default cluster: most command lines stay within one mount. */
struct probe {
    char point[PATH_MAX];
    enum connect_presence presence;
};

static bool is_one_of(const struct ctl *ctl, const char *const *names)
{
    while (*names != NULL && strcmp(*names, ctl->command->name) != 0) {
        names++;
    }
    return *names != NULL;
}

/* Whether the command can succeed although the cluster has nothing at the mount point's path. */
static bool tolerates_absence(const struct ctl *ctl, const struct mounted_path *path, bool is_point)
{
    static const char *const QUERIES[] = {"test", "trash", "access", NULL};
    static const char *const CREATE_EACH[] = {"mkdir", "touch", "append", NULL};
    static const char *const CREATE_LAST[] = {"put", "cp", "mv", "ln", "snapshot", NULL};
    bool creates = is_one_of(ctl, CREATE_EACH) || (path->is_last && is_one_of(ctl, CREATE_LAST));
    return is_one_of(ctl, QUERIES) || ctl_has(ctl, CTL_OPTION_PARENTS) ||
           ctl_has(ctl, CTL_OPTION_IGNORE) || path->operand == &ctl->values[CTL_OPTION_TO] ||
           (creates && (is_point || ctl_ends_in_slash(*path->operand)));
}

static bool cluster_lacks(const struct ctl *ctl, struct probe *probe, const char *point)
{
    if (strcmp(probe->point, point) != 0) {
        snprintf(probe->point, sizeof probe->point, "%s", point);
        probe->presence = connect_find(ctl, point, strcmp(ctl->command->name, "undelete") == 0);
    }
    return probe->presence != CONNECT_MAY_EXIST;
}

/* `below` is "" or begins with a slash. The end of the operand matters to commands, and is kept. */
static char *make_url(const char *mount_url, const char *below, const char *operand)
{
    const char *end = paths_ends_in_dots(operand) ? "/." : ctl_ends_in_slash(operand) ? "/" : "";
    return ctl_format("%.*s%s%s", (int)strlen(mount_url) - ctl_ends_in_slash(mount_url), mount_url,
                      below, end);
}

/* Sets path->url. Returns whether the command would certainly fail without it. */
static bool translate(const struct ctl *ctl, const char *cwd, struct probe *probe,
                      struct mounted_path *path)
{
    const char *text = *path->operand;
    bool is_absolute = *text == '/';
    if (*text == '\0' || paths_split(text).has_scheme ||
        (is_absolute ? ctl->master != NULL || ctl->cluster != NULL : cwd == NULL)) {
        return false;
    }
    struct mounts_entry entry;
    char *local = paths_resolve(cwd, text);
    paths_squeeze(local);
    bool is_needed = false;
    if (mounts_find(local, &entry) && (!is_absolute || cluster_lacks(ctl, probe, entry.point))) {
        const char *below = local + (entry.point[1] != '\0' ? strlen(entry.point) : 0);
        path->url = make_url(entry.url, below, text);
        is_needed = !is_absolute || probe->presence == CONNECT_NO_CLUSTER ||
                    !tolerates_absence(ctl, path, *below == '\0');
    }
    free(local);
    return is_needed;
}

void mounted_paths_translate(const struct ctl *ctl, struct mounted_path *paths, size_t count)
{
    if (count == 0 || ctl->cwd != NULL || !mounts_exist()) {
        return;
    }
    struct probe probe = {0};
    char *cwd = getcwd(NULL, 0);
    bool is_needed = false, has_warned = false;
    for (size_t i = 0; i < count; i++) {
        is_needed |= translate(ctl, cwd, &probe, &paths[i]);
    }
    free(cwd);
    for (size_t i = 0; i < count && !is_needed; i++) {
        if (paths[i].url != NULL && !has_warned) {
            has_warned = true;
            ctl_fail(ctl, "warning: %s is taken as a path of the cluster; for the mount, write %s",
                     *paths[i].operand, paths[i].url);
        }
        free(paths[i].url);
        paths[i].url = NULL;
    }
}
