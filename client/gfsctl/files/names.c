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

static enum ctl_exit names_mkdir(struct ctl *ctl)
{
    enum gfs_err err =
        gfs_mkdir(ctl->fs, ctl->args[0], ctl_new_mode(0777), ctl_has(ctl, CTL_OPTION_PARENTS));
    return ctl_report_with(ctl, err, GFS_ERR_NOT_FOUND, "create its parents with gfsctl mkdir -p");
}

COMMAND("mkdir", "[-p] PATH...", "create directories", NULL, "gfsctl mkdir -p /films/2026",
        (CTL_WITH(PARENTS), CTL_WITH(EACH)), 1, -1, ctl_no_check, names_mkdir, ORGANIZE, 1);

/* Asks for confirmation only on a terminal: a script cannot answer. */
static enum ctl_exit names_check_rm(struct ctl *ctl)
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

static enum ctl_exit names_rm(struct ctl *ctl)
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

COMMAND("rm", "[-r] [-f] [-I] [--now] PATH...", "move files or directory trees to the trash",
        "gfsctl undelete restores them for three days, or as long as the option or policy trash_s "
        "says. With --now they skip the trash, and their space is freed as soon as the "
        "chunkservers have deleted the chunks.",
        "gfsctl rm /films/movie.mkv\n"
        "gfsctl rm -r --now /films",
        (CTL_WITH(TREE), CTL_WITH(IGNORE), CTL_WITH(ASK), CTL_WITH(NOW), CTL_WITH(EACH)), 1, -1,
        names_check_rm, names_rm, ORGANIZE, 8);

/* A rename between two names of one file would succeed, and leave both. */
static bool names_are_links(const struct ctl *ctl, const char *from, const char *to,
                            const struct gfs_attr *old)
{
    struct gfs_inode_attr attr = {.struct_size = sizeof attr};
    return old->type == GFS_TYPE_FILE && strcmp(from, to) != 0 &&
           gfs_stat_inode(ctl->fs, from, NULL, &attr) == GFS_OK && attr.nlink > 1 &&
           attr.inode == old->inode;
}

static enum ctl_exit names_mv(struct ctl *ctl)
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

COMMAND("mv", "FROM... TO", "move or rename files and directories atomically",
        "If TO is a directory, FROM is moved into it. An existing file at TO is replaced.",
        "gfsctl mv /films /movies\n"
        "gfsctl mv /logs/a /logs/b /archive",
        (CTL_WITH(REPLACES), CTL_WITH(INTO)), 2, -1, ctl_no_check, names_mv, ORGANIZE, 4);

static enum ctl_exit names_touch(struct ctl *ctl)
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

COMMAND("touch", "PATH...", "create empty files, or update modification times", NULL,
        "gfsctl touch /done", (CTL_WITH(EACH)), 1, -1, ctl_no_check, names_touch, ORGANIZE, 2);

static enum ctl_exit names_check_size(struct ctl *ctl)
{
    return number_size(ctl, "SIZE", ctl->args[0], UINT64_MAX, &ctl->bytes);
}

static enum ctl_exit names_truncate(struct ctl *ctl)
{
    return ctl_report(ctl, gfs_truncate(ctl->fs, ctl->args[1], ctl->bytes));
}

COMMAND("truncate", "SIZE PATH", "shrink or extend a file",
        "SIZE is in bytes, or has a unit: 500M, 10GiB, 1.5T. The added range reads as zeros.",
        "gfsctl truncate 0 /logs/a", (0), 2, 2, names_check_size, names_truncate, ORGANIZE, 7,
        .paths = CTL_PATHS_ALL_BUT_FIRST);

static enum ctl_exit names_check_goal(struct ctl *ctl)
{
    return number_goal(ctl, "number of replicas", ctl->args[0]);
}

static enum ctl_exit names_setgoal(struct ctl *ctl)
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

COMMAND("setgoal", "[-R] N PATH", "set the number of replicas",
        "N is 1 to 16. On a directory it sets the goal of new files; -R also changes the existing "
        "files below it.",
        "gfsctl setgoal 2 /scratch\n"
        "gfsctl setgoal -R 3 /films",
        (CTL_WITH(RECURSIVE)), 2, 2, names_check_goal, names_setgoal, POLICIES, 1,
        .paths = CTL_PATHS_ALL_BUT_FIRST);
