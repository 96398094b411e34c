#include "get_tree.h"

#include <stdlib.h>

#include "local_target.h"
#include "merge.h"

enum ctl_exit get_tree(struct ctl *ctl)
{
    const char *path = ctl->args[0];
    const char *name = ctl_basename(path);
    struct gfs_attr attr;
    bool is_dir = false;
    enum gfs_err err = gfs_stat(ctl->fs, path, &attr);
    if (err != GFS_OK)
        return ctl_fail_gfs(ctl, err, NULL);
    if (attr.type != GFS_TYPE_DIR)
        return ctl_fail(ctl, "%s: not a directory; leave out -r", path);
    if (local_target_prepare(ctl, ctl->args[1], &is_dir) != CTL_OK) {
        return CTL_FAILED;
    }
    bool goes_into = *name && is_dir;
    char *named = ctl_strip(ctl->args[1]);
    char *local = goes_into ? ctl_join(named, name) : ctl_escape(named, false);
    struct local_root root = {named, -1};
    struct copies copies = {.context = {ctl, &root},
                            .from = &side_cluster,
                            .to = &side_local,
                            .replaces = true,
                            .keeps_private = true};
    const struct merge merge = {.from = path, .to = local, .told = path, .copies = &copies};
    char *go_on = merge_go_on(&merge);
    ctl->go_on = ctl->number ? CTL_GO_ON_TREE : go_on;
    enum ctl_exit result = merge_run(&merge);
    free(go_on);
    free(local);
    free(named);
    return result;
}
