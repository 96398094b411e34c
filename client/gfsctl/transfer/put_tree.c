#include "put_tree.h"

#include <errno.h>
#include <stdlib.h>
#include <string.h>
#include <sys/stat.h>

#include "client/gfsctl/core/core.h"
#include "merge.h"

enum ctl_exit put_tree_target(const struct ctl *ctl, const char *path, const char *name,
                              char **ret_target)
{
    struct gfs_attr attr;
    if (*name && strcmp(name, ".") != 0 && strcmp(name, "..") != 0)
        return ctl_target(ctl, path, name, ret_target, &attr);
    enum gfs_err err =
        ctl_ends_in_slash(path) ? gfs_mkdir(ctl->fs, path, ctl_new_mode(0777), true) : GFS_OK;
    if (err != GFS_OK) {
        return ctl_fail_gfs(ctl, err, NULL);
    }
    *ret_target = ctl_strip(path);
    return CTL_OK;
}

enum ctl_exit put_tree(struct ctl *ctl)
{
    const char *local = ctl->args[0];
    struct stat st;
    char *target = NULL;
    enum ctl_exit result = CTL_OK;
    if (stat(local, &st) != 0)
        result = ctl_fail(ctl, "%s: %s", local, strerror(errno));
    else if (!S_ISDIR(st.st_mode))
        result = ctl_fail(ctl, "%s: not a directory; leave out -r", local);
    if (result == CTL_OK)
        result = put_tree_target(ctl, ctl->args[1], ctl_basename(local), &target);
    if (result == CTL_OK) {
        struct local_root root = {local, -1};
        struct copies copies = {.context = {ctl, &root},
                                .from = &side_local,
                                .to = &side_cluster,
                                .replaces = ctl_has(ctl, CTL_OPTION_FORCE),
                                .keeps_private = true};
        const struct merge merge = {.from = local, .to = target, .told = target, .copies = &copies};
        char *go_on = merge_go_on(&merge);
        ctl->go_on = ctl->number ? CTL_GO_ON_TREE : go_on;
        interrupt_install();
        result = merge_run(&merge);
        free(go_on);
    }
    free(target);
    return result;
}
