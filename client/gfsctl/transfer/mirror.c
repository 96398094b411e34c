/* mirror: makes a tree of the cluster like a local one, or the other way round. */
#include <stdlib.h>
#include <string.h>

#include "client/gfsctl/core/core.h"
#include "local_target.h"
#include "merge.h"
#include "transfer.h"

#define MIRROR_CLUSTER "gfs:"

/* The path in the cluster, or NULL: a local one. */
static const char *in_cluster(const char *operand)
{
    size_t len = strlen(MIRROR_CLUSTER);
    return strncmp(operand, MIRROR_CLUSTER, len) == 0 ? operand + len : NULL;
}

/* An unmounted disk looks like an empty directory: --delete must not mirror that. */
static enum ctl_exit check_source(const struct copies *copies, const char *from, const char *to)
{
    const struct ctl *ctl = copies->context.ctl;
    struct side_entry source, target;
    if (!copies->deletes)
        return CTL_OK;
    if (copies->from->look(&copies->context, from, &source) != CTL_OK ||
        copies->to->look(&copies->context, to, &target) != CTL_OK)
        return CTL_FAILED;
    if (source.kind != SIDE_DIR || target.kind != SIDE_DIR ||
        merge_has_entries(copies, copies->from, from) || !merge_has_entries(copies, copies->to, to))
        return CTL_OK;
    return ctl_fail(ctl,
                    "%s: is empty, so --delete would remove everything in %s; if you mean that, "
                    "remove the target itself",
                    from, to);
}

/* A target that ends in a slash is created with its parents, if there is a source. */
static enum ctl_exit make_parents(const struct copies *copies, const char *from, const char *to)
{
    const struct ctl *ctl = copies->context.ctl;
    struct side_entry source;
    if (copies->is_dry) {
        return CTL_OK;
    }
    enum ctl_exit result = copies->from->look(&copies->context, from, &source);
    if (result != CTL_OK || source.kind != SIDE_DIR) {
        return result;
    }
    char *parent = ctl_escape(to, false);
    parent[ctl_basename(parent) - parent] = '\0';
    if (copies->to == &side_local) {
        result = local_target_make_dirs(ctl, parent);
    } else {
        enum gfs_err err = gfs_mkdir(ctl->fs, parent, ctl_new_mode(0777), true);
        result = err == GFS_OK ? CTL_OK : ctl_fail_gfs(ctl, err, NULL);
    }
    free(parent);
    return result;
}

enum ctl_exit mirror_check(struct ctl *ctl)
{
    bool is_from = in_cluster(ctl->args[0]) != NULL, is_to = in_cluster(ctl->args[1]) != NULL;
    if (is_from && is_to)
        return ctl_usage(ctl, "both are in the cluster; use gfsctl snapshot");
    if (!is_from && !is_to)
        return ctl_usage(ctl, "write " MIRROR_CLUSTER "/PATH for the one that is in the cluster");
    return CTL_OK;
}

enum ctl_exit mirror_run(struct ctl *ctl)
{
    const char *from = in_cluster(ctl->args[0]), *to = in_cluster(ctl->args[1]);
    const char *target = to ? to : ctl->args[1];
    char *source_dir = ctl_strip(from ? from : ctl->args[0]), *target_dir = ctl_strip(target);
    struct local_root root = {from ? target_dir : source_dir, -1};
    struct copies copies = {.context = {ctl, &root},
                            .from = from ? &side_cluster : &side_local,
                            .to = to ? &side_cluster : &side_local,
                            .replaces = true,
                            .deletes = ctl_has(ctl, CTL_OPTION_DELETE),
                            .ignores_time = ctl_has(ctl, CTL_OPTION_BY_CRC),
                            .is_dry = ctl_has(ctl, CTL_OPTION_DRY_RUN)};
    const struct merge merge = {.from = source_dir,
                                .to = target_dir,
                                .told = from ? from : to,
                                .copies = &copies};
    ctl->go_on = CTL_GO_ON_TREE;
    interrupt_install();
    enum ctl_exit result = check_source(&copies, merge.from, merge.to);
    if (result == CTL_OK && ctl_ends_in_slash(target)) {
        result = make_parents(&copies, merge.from, merge.to);
    }
    if (result == CTL_OK) {
        result = merge_run(&merge);
    }
    free(source_dir);
    free(target_dir);
    return result;
}
