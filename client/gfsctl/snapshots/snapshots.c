#include "snapshots.h"

#include <string.h>

#include "client/lib/admin/admin.h"
#include "diff.h"
#include "gfs_limits.h"
#include "rollback.h"

#define NAME_TRIES 100U

static const char snapshots_help[] =
    "A snapshot shows a directory as it was at one moment, in PATH/.snapshots/NAME. Taking one "
    "copies nothing. gfsctl policy set PATH snapshots=24h,7d,4w takes and expires them on a "
    "schedule.\n\n"
    "create names the snapshot after the time, unless NAME is given. list -R includes the "
    "directories below PATH. diff compares a snapshot with a second one or with the present, and "
    "marks names as added (+), removed (-), modified (M) or renamed (R); -R includes the contents "
    "of added and removed directories.\n\nrollback takes a "
    "snapshot of the present, and then returns PATH to its state in NAME, which may be a snapshot "
    "of a directory above. It copies no data. --dry-run lists the differences. --force also "
    "restores files where more users can read them than in the snapshot. "
    "create, remove and rollback are for administrators. See docs/reference/snapshots.md.";

static char *create_dated(const struct ctl *ctl, const char *dir, const char *prefix)
{
    enum gfs_err err = GFS_ERR_EXISTS;
    for (unsigned i = 1; i <= NAME_TRIES && err == GFS_ERR_EXISTS; i++) {
        char *name = snapshots_dated_name(prefix, i);
        err = snapshots_call_create(ctl->fs, dir, name);
        if (err == GFS_OK) {
            return name;
        }
        free(name);
    }
    (void)ctl_report(ctl, err);
    return NULL;
}

static char *path_of(const char *dir, const char *name)
{
    return ctl_format("%s%s" GFS_SNAPSHOTS_DIR "/%s", dir, ctl_ends_in_slash(dir) ? "" : "/", name);
}

/* name NULL: the directory as it is now. */
static bool find_top(const struct ctl *ctl, const char *dir, const char *name,
                     struct gfs_inode_attr *ret_attr)
{
    char *path = name != NULL ? path_of(dir, name) : NULL;
    *ret_attr = (struct gfs_inode_attr){.struct_size = sizeof(*ret_attr)};
    enum gfs_err err = gfs_stat_inode(ctl->fs, path != NULL ? path : dir, NULL, ret_attr);
    free(path);
    bool is_ordinary = err == GFS_OK && ret_attr->inode >> GFS_SNAPSHOTS_SHIFT == 0;
    if (name != NULL && (err == GFS_ERR_NOT_FOUND || is_ordinary)) {
        (void)ctl_fail(ctl, "%s has no snapshot named %s; see gfsctl snapshots list", dir, name);
        return false;
    }
    return ctl_report(ctl, err) == CTL_OK;
}

/* ---- the actions ---- */

static enum ctl_exit run_create(const struct ctl *ctl, const char *dir)
{
    if (ctl->arg_count > 2 &&
        ctl_report(ctl, snapshots_call_create(ctl->fs, dir, ctl->args[2])) != CTL_OK) {
        return CTL_FAILED;
    }
    char *name =
        ctl->arg_count > 2 ? ctl_escape(ctl->args[2], false) : create_dated(ctl, dir, "manual");
    if (name == NULL) {
        return CTL_FAILED;
    }
    char *path = path_of(dir, name);
    if (ctl->json) {
        cJSON *object = out_object();
        out_add_text(object, "name", name);
        out_add_text(object, "path", path);
        out_json(object);
    } else {
        out_name_line(ctl, path);
    }
    free(path);
    free(name);
    return CTL_OK;
}

static void print_row(struct rows *rows, const char *dir, const Gfs__SnapshotInfo *info)
{
    char *name = ctl_format("%.*s", (int)info->name.len, (const char *)info->name.data);
    char *path = path_of(dir, name);
    if (rows->ctl->json) {
        cJSON *object = out_object();
        out_add_text(object, "name", name);
        out_add_text(object, "path", path);
        out_add_text(object, "directory", dir);
        out_add_seconds(object, "time", info->time_ms);
        out_add(object, "scheduled", cJSON_CreateBool(info->is_scheduled));
        out_add_u64(object, "size", info->held_bytes);
        out_list_add(&rows->list, object);
    } else {
        if (rows->count++ == 0) {
            printf("%-19s %11s  %s\n", "TAKEN", "HOLDS", "NAME");
        }
        printf("%-19s %11s  ", OUT_TIME(info->time_ms),
               info->held_bytes > 0 ? OUT_SIZE(info->held_bytes) : "-");
        out_name_line(rows->ctl, ctl_has(rows->ctl, CTL_OPTION_RECURSIVE) ? path : name);
    }
    free(path);
    free(name);
}

static void print_dir(void *rows, const Gfs__SnapshotsOfDir *dir)
{
    char *path = ctl_format("%.*s", (int)dir->path.len,
                            dir->path.len > 0 ? (const char *)dir->path.data : "");
    for (size_t i = 0; i < dir->n_snapshots; i++) {
        print_row(rows, path, dir->snapshots[i]);
    }
    free(path);
}

static enum ctl_exit run_list(const struct ctl *ctl, const char *dir)
{
    struct rows rows = {.ctl = ctl};
    bool below = ctl_has(ctl, CTL_OPTION_RECURSIVE);
    return rows_end(&rows, snapshots_call_list(ctl->fs, dir, below, print_dir, &rows),
                    "no snapshots");
}

static enum ctl_exit run_diff(const struct ctl *ctl, const char *dir)
{
    struct gfs_inode_attr tops[2];
    if (!find_top(ctl, dir, ctl->args[2], &tops[0]) ||
        !find_top(ctl, dir, ctl->arg_count > 3 ? ctl->args[3] : NULL, &tops[1])) {
        return CTL_FAILED;
    }
    return diff_print(ctl, dir, tops);
}

static enum ctl_exit run_remove(const struct ctl *ctl, const char *dir)
{
    enum ctl_exit result = CTL_OK;
    for (int i = 2; i < ctl->arg_count && !ctl_is_over(ctl); i++) {
        if (ctl_report(ctl, snapshots_call_remove(ctl->fs, dir, ctl->args[i])) != CTL_OK) {
            result = CTL_FAILED;
        }
    }
    return result;
}

static enum ctl_exit run_rollback(const struct ctl *ctl, const char *dir)
{
    return rollback_command(ctl, dir, ctl->args[2]);
}

/* ---- the command line ---- */

static const struct action {
    const char *name;
    const char *operands;
    int names_min, names_max;
    enum ctl_exit (*run)(const struct ctl *ctl, const char *dir);
} ACTIONS[] = {
    {"create", "PATH [NAME]", 0, 1, run_create},
    {"list", "[-R] PATH", 0, 0, run_list},
    {"diff", "[-R] PATH NAME [NAME]", 1, 2, run_diff},
    {"remove", "PATH NAME...", 1, INT32_MAX, run_remove},
    {"rollback", "[--dry-run] [--force] PATH NAME", 1, 1, run_rollback},
};

static const struct action *find_action(const struct ctl *ctl)
{
    for (size_t i = 0; i < sizeof ACTIONS / sizeof *ACTIONS; i++) {
        if (strcmp(ACTIONS[i].name, ctl->args[0]) == 0) {
            return &ACTIONS[i];
        }
    }
    return NULL;
}

static enum ctl_exit snapshots_check(struct ctl *ctl)
{
    const struct action *action = find_action(ctl);
    if (action == NULL) {
        return ctl_usage(ctl, "unknown action '%s'; use create, list, diff, remove or rollback",
                         ctl->args[0]);
    }
    if (ctl->arg_count - 2 < action->names_min || ctl->arg_count - 2 > action->names_max ||
        (ctl_has(ctl, CTL_OPTION_RECURSIVE) && action->run != run_list &&
         action->run != run_diff) ||
        ((ctl_has(ctl, CTL_OPTION_DRY_RUN) || ctl_has(ctl, CTL_OPTION_MACHINE_ANYWAY)) &&
         action->run != run_rollback)) {
        return ctl_usage(ctl, "%s takes %s", action->name, action->operands);
    }
    for (int i = 2; i < ctl->arg_count; i++) {
        if (ctl->args[i][0] == '\0' || strchr(ctl->args[i], '/') != NULL) {
            return ctl_usage(ctl, "'%s' is not a snapshot's name, which has no slash",
                             ctl->args[i]);
        }
    }
    return CTL_OK;
}

static enum ctl_exit snapshots_run(struct ctl *ctl)
{
    const struct action *action = find_action(ctl);
    char *dir = ctl_strip(ctl->args[1]);
    paths_squeeze(dir);
    enum ctl_exit result = action != NULL ? action->run(ctl, dir) : CTL_USAGE;
    free(dir);
    return result;
}

COMMAND("snapshots", "create|list|diff|remove|rollback [-R] [--dry-run] [--force] PATH [NAME...]",
        "manage the read-only snapshots of a directory", snapshots_help,
        "gfsctl snapshots create /home monday\n"
        "gfsctl snapshots list -R /\n"
        "gfsctl snapshots diff /home monday\n"
        "gfsctl snapshots rollback /home monday\n"
        "gfsctl snapshots remove /home monday",
        (CTL_WITH(RECURSIVE), CTL_WITH(DRY_RUN), CTL_WITH(MACHINE_ANYWAY)), 2, -1, snapshots_check,
        snapshots_run, ORGANIZE, 6, .paths = CTL_PATHS_SECOND);
