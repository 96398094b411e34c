/* names: the commands that change the namespace only. */
#include <inttypes.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <unistd.h>

#include "client/gfsctl/core/core.h"
#include "files.h"
#include "gfs_limits.h"

#define NAMES_ASK_ABOVE 3 /* as rm -I */

enum ctl_exit names_mkdir(struct ctl *ctl)
{
    enum gfs_err err =
        gfs_mkdir(ctl->fs, ctl->args[0], ctl_new_mode(0777), ctl_has(ctl, CTL_OPTION_PARENTS));
    return ctl_report_with(ctl, err, GFS_ERR_NOT_FOUND, "create its parents with gfsctl mkdir -p");
}

/* Asks for confirmation only on a terminal: a script cannot answer. */
enum ctl_exit names_check_rm(struct ctl *ctl)
{
    bool is_tree = ctl_has(ctl, CTL_OPTION_TREE);
    char answer[16];
    if (!ctl_has(ctl, CTL_OPTION_ASK) || !isatty(STDIN_FILENO) ||
        (!is_tree && ctl->arg_count <= NAMES_ASK_ABOVE))
        return CTL_OK;
    fprintf(stderr, "gfsctl: remove %d name%s%s? ", ctl->arg_count, ctl->arg_count == 1 ? "" : "s",
            is_tree ? " with everything below" : "");
    if (fgets(answer, sizeof answer, stdin) && (answer[0] == 'y' || answer[0] == 'Y'))
        return CTL_OK;
    return ctl_fail(ctl, "nothing was removed");
}

enum ctl_exit names_rm(struct ctl *ctl)
{
    static enum gfs_err (*const calls[2][2])(struct gfs *, const char *) = {
        {gfs_unlink, gfs_unlink_now},
        {gfs_remove_tree, gfs_remove_tree_now},
    };
    enum gfs_err err =
        calls[ctl_has(ctl, CTL_OPTION_TREE)][ctl_has(ctl, CTL_OPTION_NOW)](ctl->fs, ctl->args[0]);
    if (err == GFS_ERR_NOT_FOUND && ctl_has(ctl, CTL_OPTION_IGNORE)) {
        return CTL_OK;
    }
    return ctl_report_with(ctl, err, GFS_ERR_IS_DIR,
                           "use gfsctl rm -r to remove a directory and its contents");
}

/* A rename between two names of one file would succeed, and leave both. */
static bool names_are_links(const struct ctl *ctl, const char *from, const char *to,
                            const struct gfs_attr *old)
{
    struct gfs_inode_attr attr = {.struct_size = sizeof attr};
    return old->type == GFS_TYPE_FILE && strcmp(from, to) != 0 &&
           gfs_stat_inode(ctl->fs, from, NULL, &attr) == GFS_OK && attr.nlink > 1 &&
           attr.inode == old->inode;
}

enum ctl_exit names_mv(struct ctl *ctl)
{
    struct gfs_attr attr;
    char *target;
    /* A missing source must not leave a new target directory behind. */
    enum gfs_err err =
        ctl_ends_in_slash(ctl->args[1]) ? gfs_stat(ctl->fs, ctl->args[0], &attr) : GFS_OK;
    if (err != GFS_OK) {
        return ctl_fail_gfs(ctl, err, NULL);
    }
    enum ctl_exit result =
        ctl_target(ctl, ctl->args[1], ctl_basename(ctl->args[0]), &target, &attr);
    if (result != CTL_OK)
        return result;
    if (names_are_links(ctl, ctl->args[0], target, &attr)) {
        result = ctl_fail(ctl, "%s and %s are the same file; remove one name with gfsctl rm",
                          ctl->args[0], target);
    } else {
        result = ctl_report(ctl, gfs_rename(ctl->fs, ctl->args[0], target));
    }
    free(target);
    return result;
}

enum ctl_exit names_touch(struct ctl *ctl)
{
    struct gfs_file *file;
    const struct gfs_create_options options = {.mode = ctl_new_mode(0666)};
    enum gfs_err err = gfs_set_mtime(ctl->fs, ctl->args[0], 0);
    if (err != GFS_ERR_NOT_FOUND)
        return ctl_report(ctl, err);
    err = gfs_open(ctl->fs, ctl->args[0], GFS_OPEN_WRITE | GFS_OPEN_CREATE, &options, &file);
    if (err == GFS_OK)
        err = gfs_close(file);
    return ctl_report_with(ctl, err, GFS_ERR_NOT_FOUND, CTL_HINT_NO_DIR);
}

enum ctl_exit names_check_size(struct ctl *ctl)
{
    return number_size(ctl, "SIZE", ctl->args[0], UINT64_MAX, &ctl->bytes);
}

enum ctl_exit names_truncate(struct ctl *ctl)
{
    return ctl_report(ctl, gfs_truncate(ctl->fs, ctl->args[1], ctl->bytes));
}

enum ctl_exit names_check_goal(struct ctl *ctl)
{
    return number_goal(ctl, "number of replicas", ctl->args[0]);
}

enum ctl_exit names_setgoal(struct ctl *ctl)
{
    uint64_t changed = 0;
    enum gfs_err err = gfs_set_goal(ctl->fs, ctl->args[1], ctl->goal,
                                    ctl_has(ctl, CTL_OPTION_RECURSIVE), &changed);
    if (err != GFS_OK)
        return ctl_fail_gfs(ctl, err, NULL);
    if (ctl->json) {
        cJSON *object = out_object();
        out_add_text(object, "path", ctl->args[1]);
        out_add_u64(object, "goal", ctl->goal);
        out_add_u64(object, "changed", changed);
        out_json(object);
    }
    return CTL_OK;
}
