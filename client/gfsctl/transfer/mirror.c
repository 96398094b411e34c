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

static bool has_entries(const struct ctl *ctl, const struct side *side, const char *path)
{
    struct side_entry entry = {0};
    void *dir = side->open_dir(ctl, path);
    if (!dir)
        return false;
    bool has_some = side->next(ctl, dir, &entry) == CTL_OK && entry.name;
    side->close_dir(dir);
    return has_some;
}

/* An unmounted disk looks like an empty directory: --delete must not mirror that. */
static enum ctl_exit check_source(const struct copies *copies, const char *from, const char *to)
{
    const struct ctl *ctl = copies->ctl;
    struct side_entry source, target;
    if (!copies->deletes)
        return CTL_OK;
    if (copies->from->look(ctl, from, &source) != CTL_OK ||
        copies->to->look(ctl, to, &target) != CTL_OK)
        return CTL_FAILED;
    if (source.kind != SIDE_DIR || target.kind != SIDE_DIR ||
        has_entries(ctl, copies->from, from) || !has_entries(ctl, copies->to, to))
        return CTL_OK;
    return ctl_fail(ctl, "%s: is empty; if all in %s is to go, remove that itself", from, to);
}

/* A target that ends in a slash is created with its parents, if there is a source. */
static enum ctl_exit make_parents(const struct copies *copies, const char *from, const char *to)
{
    const struct ctl *ctl = copies->ctl;
    struct side_entry source;
    if (!ctl_ends_in_slash(to) || copies->is_dry) {
        return CTL_OK;
    }
    enum ctl_exit result = copies->from->look(ctl, from, &source);
    if (result != CTL_OK || source.kind != SIDE_DIR) {
        return result;
    }
    char *parent = ctl_strip(to);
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
    struct copies copies = {.ctl = ctl,
                            .from = from ? &side_cluster : &side_local,
                            .to = to ? &side_cluster : &side_local,
                            .replaces = true,
                            .deletes = ctl_has(ctl, CTL_OPTION_DELETE),
                            .by_crc = ctl_has(ctl, CTL_OPTION_BY_CRC),
                            .is_dry = ctl_has(ctl, CTL_OPTION_DRY_RUN)};
    const struct merge merge = {.from = from ? from : ctl->args[0],
                                .to = to ? to : ctl->args[1],
                                .told = from ? from : to,
                                .copies = &copies};
    ctl->options |= (uint64_t)1 << CTL_OPTION_FORCE; /* for put_store */
    ctl->go_on = CTL_GO_ON_TREE;
    interrupt_install();
    enum ctl_exit result = check_source(&copies, merge.from, merge.to);
    if (result == CTL_OK) {
        result = make_parents(&copies, merge.from, merge.to);
    }
    return result == CTL_OK ? merge_run(&merge) : result;
}
