/* copy: cp within the cluster. The bytes pass through this process; the copy gets its name when it
 * is complete. It has its source's chunk size and permissions, and at least its goal. */
#include <stdlib.h>

#include "merge.h"
#include "put_file.h"
#include "transfer.h"

static enum ctl_exit copy_to(struct source *source, const char *path, const struct gfs_attr *old)
{
    const struct ctl *ctl = source->ctl;
    if (old->type && old->inode == source->attr.inode) {
        return ctl_fail(ctl, "%s and %s are the same file", ctl->args[0], path);
    }
    if (old->type == GFS_TYPE_DIR) {
        return ctl_fail(ctl, "%s: is a directory; choose another name", path);
    }
    struct gfs_inode_attr attr = {.struct_size = sizeof attr};
    enum gfs_err err = gfs_stat_inode(ctl->fs, source->name, NULL, &attr);
    if (err != GFS_OK) {
        return ctl_fail_gfs(ctl, err, NULL);
    }
    if (attr.has_xattrs && source_read_acl(source) != CTL_OK) {
        return CTL_FAILED;
    }
    struct put_target target = put_target_for(source, path, old);
    if (put_match_source(&target, source, attr.goal, attr.is_encrypted) != CTL_OK) {
        return CTL_FAILED;
    }
    target.options.chunk_size_bytes = source->attr.chunk_size_bytes;
    target.replaces = true;
    target.shows_progress = ctl->shows_progress;
    interrupt_install();
    return put_store(source, &target);
}

static enum ctl_exit copy_source(struct source *source)
{
    const struct ctl *ctl = source->ctl;
    struct gfs_attr old;
    char *target = NULL;
    enum ctl_exit result = ctl_target(ctl, ctl->args[1], ctl_basename(ctl->args[0]), &target, &old);
    if (result == CTL_OK) {
        result = copy_to(source, target, &old);
    }
    free(target);
    return result;
}

/* Creates nothing unless the source exists and is not above the target. */
static enum ctl_exit find_target(const struct ctl *ctl, const char *from, char **ret_target)
{
    struct gfs_attr attr, there;
    enum gfs_err err = gfs_stat(ctl->fs, from, &attr);
    if (err != GFS_OK) {
        return ctl_fail_gfs(ctl, err, NULL);
    }
    char *named = ctl_escape(ctl->args[1], false), *to = NULL;
    paths_squeeze(named);
    bool is_inside = attr.type == GFS_TYPE_DIR && paths_inside(named, from) != NULL;
    free(named);
    if (is_inside) {
        return ctl_fail(ctl, "%s: cannot copy a directory into itself, %s", from, ctl->args[1]);
    }
    if (put_tree_target(ctl, ctl->args[1], ctl_basename(ctl->args[0]), &to) != CTL_OK) {
        return CTL_FAILED;
    }
    if (gfs_stat(ctl->fs, to, &there) == GFS_OK && there.inode == attr.inode) {
        ctl_fail(ctl, "%s and %s are the same file", from, to);
        free(to);
        return CTL_FAILED;
    }
    *ret_target = to;
    return CTL_OK;
}

/* As with cp(1), times never decide that a file is skipped. */
static enum ctl_exit copy_tree(struct ctl *ctl)
{
    char *from = paths_resolve(NULL, ctl->args[0]), *to = NULL;
    paths_squeeze(from);
    enum ctl_exit result = find_target(ctl, from, &to);
    if (result == CTL_OK) {
        struct copies copies = {.from = {&side_cluster, ctl, NULL},
                                .to = {&side_cluster, ctl, NULL},
                                .replaces = true,
                                .keeps_private = true,
                                .ignores_time = true,
                                .is_quiet = true};
        const struct merge merge = {
            .from = from, .to = to, .told = to, .takes_file = true, .copies = &copies};
        ctl->go_on = ctl->number ? CTL_GO_ON_TREE : "resume with gfsctl cp -r FROM/. COPY";
        interrupt_install();
        result = merge_run(&merge);
    }
    free(from);
    free(to);
    return result;
}

static enum ctl_exit copy_run(struct ctl *ctl)
{
    return ctl_has(ctl, CTL_OPTION_BELOW) ? copy_tree(ctl) : source_with_operand(ctl, copy_source);
}

COMMAND("cp", "[-r] FROM... TO", "copy files, or with -r directory trees, within the cluster",
        "The copy has the chunk size and at least the goal of FROM, and appears when it is "
        "complete. If TO is a directory, the copy is made in it. An existing file at TO is "
        "replaced. A symbolic link is followed.\n\n"
        "-r keeps everything that put -r keeps, and copies links as links. FROM/. names the "
        "entries of FROM. gfsctl snapshot makes a new tree at once, without copying data.",
        "gfsctl cp /etc/app.conf /backup/\n"
        "gfsctl cp -r /films /archive/",
        (CTL_WITH(BELOW), CTL_WITH(REPLACES), CTL_WITH(INTO), CTL_WITH(GLOB)), 2, -1, ctl_no_check,
        copy_run, ORGANIZE, 3);
