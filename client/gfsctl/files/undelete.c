/*
 * undelete: one entry of the trash, or with -r all that was removed at and below a path.
 *
 * A tree that was removed piece by piece is many entries. Each path gets its newest one,
 * directories before what was in them, and nothing that has a name is ever replaced.
 */
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "client/gfsctl/core/core.h"
#include "files.h"
#include "gfs_limits.h"

/* An entry of the trash. */
struct piece {
    char *path;
    size_t order;
    bool is_tree; /* a directory with files in it */
};

struct undelete {
    struct ctl *ctl;
    size_t depth;         /* of the path that was asked for */
    struct piece *pieces; /* at and below it: the newest of each path, by path */
    size_t count;
    size_t restored;
    uint64_t older_files; /* below the path, which --since leaves out */
    struct out_list list;
    enum ctl_exit result;
};

static enum ctl_exit fail(const struct ctl *ctl, enum gfs_err err, const char *text)
{
    return ctl_fail_line(ctl, err, text,
                         err == GFS_ERR_IS_DIR   ? "use gfsctl undelete -r to restore a directory"
                         : err == GFS_ERR_EXISTS ? "restore it under another name with --to"
                         : err == GFS_ERR_NOT_FOUND ? "see gfsctl trash ls"
                                                    : NULL);
}

static size_t depth_of(const char *path)
{
    size_t depth = 0;
    for (; *path != '\0'; path++)
        depth += path[0] == '/' && path[1] != '/' && path[1] != '\0';
    return depth;
}

/* The rest of a trash path after `depth` components: "", or a string that starts with "/". */
static const char *behind(const char *path, size_t depth)
{
    for (; depth > 0; depth--)
        path += 1 + strcspn(path + 1, "/");
    return path;
}

/* ---- what there is ------------------------------------------------------------------------- */
static int compare_pieces(const void *a, const void *b)
{
    const struct piece *left = a, *right = b;
    int order = strcmp(left->path, right->path);
    return order != 0 ? order : (left->order < right->order) - (left->order > right->order);
}

static void keep_newest(struct undelete *job)
{
    size_t kept = 0;
    if (job->count > 0)
        qsort(job->pieces, job->count, sizeof(*job->pieces), compare_pieces);
    for (size_t i = 0; i < job->count; i++) {
        if (kept > 0 && !strcmp(job->pieces[kept - 1].path, job->pieces[i].path))
            free(job->pieces[i].path);
        else
            job->pieces[kept++] = job->pieces[i];
    }
    job->count = kept;
}

static enum ctl_exit find_pieces(struct undelete *job)
{
    struct ctl *ctl = job->ctl;
    struct gfs_trash *trash;
    struct gfs_trash_entry entry;
    enum gfs_err err = gfs_trash_open(ctl->fs, ctl->args[0], &trash);
    if (err != GFS_OK)
        return ctl_fail_gfs(ctl, err, NULL);
    while ((err = gfs_trash_next(trash, &entry)) == GFS_OK) {
        if (depth_of(entry.path) >= job->depth && entry.removed_ms >= ctl->newer_ms) {
            bool is_tree = entry.attr.type == GFS_TYPE_DIR && entry.files > 0;
            const struct piece piece = {ctl_escape(entry.path, false), job->count, is_tree};
            MEMORY_APPEND(job->pieces, job->count, piece);
        } else if (depth_of(entry.path) > job->depth) {
            job->older_files += entry.files;
        }
    }
    enum ctl_exit result = err == GFS_ERR_NOT_FOUND ? CTL_OK : ctl_fail_gfs(ctl, err, NULL);
    gfs_trash_close(trash);
    keep_newest(job);
    return result;
}

/* ---- bringing it back ---------------------------------------------------------------------- */
static void tell(struct undelete *job, const char *path, const char *to, bool restored)
{
    job->restored += restored;
    if (job->ctl->json) {
        cJSON *object = out_object();
        out_add_text(object, "path", path);
        out_add_text(object, "to", to);
        out_add(object, "restored", cJSON_CreateBool(restored));
        out_list_add(&job->list, object);
        return;
    }
    fputs(restored ? "restored " : "left in the trash, the name is in use: ", stdout);
    out_name_line(job->ctl, restored ? to : path);
}

/* False: the next ones would fail too. */
static bool restore(struct undelete *job, const struct piece *piece)
{
    struct ctl *ctl = job->ctl;
    const char *top = ctl->values[CTL_OPTION_TO];
    char *to = top != NULL ? ctl_join(top, behind(piece->path, job->depth) + 1)
                           : ctl_escape(piece->path, false);
    enum gfs_err err = gfs_undelete(ctl->fs, piece->path, top != NULL ? to : NULL, true);
    bool is_taken = err == GFS_ERR_EXISTS || err == GFS_ERR_NOT_DIR;
    if (err == GFS_OK || is_taken)
        tell(job, piece->path, to, err == GFS_OK);
    /* If the name is taken, skip an older version of a file silently, but report a tree. */
    if (err != GFS_OK && (!is_taken || piece->is_tree))
        job->result = fail(ctl, err, gfs_last_error());
    free(to);
    return err == GFS_OK || is_taken || err == GFS_ERR_NOT_FOUND || err == GFS_ERR_ACCESS ||
           err == GFS_ERR_QUOTA || err == GFS_ERR_PERM;
}

static enum ctl_exit restore_all(struct undelete *job)
{
    struct ctl *ctl = job->ctl;
    const char *path = ctl->args[0], *to = ctl_value_or(ctl, CTL_OPTION_TO, path);
    char why[2 * GFS_PATH_MAX_BYTES];
    struct gfs_attr attr = {0};
    enum gfs_err err = gfs_undelete(ctl->fs, path, ctl->values[CTL_OPTION_TO], true);
    snprintf(why, sizeof(why), "%s", err != GFS_OK ? gfs_last_error() : "");
    if (err == GFS_OK)
        tell(job, path, to, true);
    else if (err != GFS_ERR_NOT_FOUND && (err != GFS_ERR_EXISTS || ctl_has(ctl, CTL_OPTION_TO)))
        return fail(ctl, err, why);
    bool go_on = gfs_stat(ctl->fs, to, &attr) != GFS_OK || attr.type == GFS_TYPE_DIR;
    if (go_on && find_pieces(job) != CTL_OK)
        return CTL_FAILED;
    bool is_missed = err == GFS_ERR_EXISTS; /* the path's own entry was not restored */
    for (size_t i = 0; go_on && i < job->count && !ctl_is_over(ctl); i++) {
        if (depth_of(job->pieces[i].path) == job->depth)
            is_missed &= job->pieces[i].is_tree;
        else
            go_on = restore(job, &job->pieces[i]);
    }
    if (job->result != CTL_OK || ctl_is_over(ctl))
        return CTL_FAILED;
    if (is_missed || (job->restored == 0 && (err == GFS_ERR_EXISTS || job->count == 0)))
        return fail(ctl, err, why);
    if (job->restored == 0)
        return ctl_fail(ctl, "%s: all the names are in use; restore them elsewhere with --to",
                        path);
    /* rm -rf on a mount removes the files before their directory. */
    if (err == GFS_OK && job->restored == 1 && attr.entry_count == 0 && job->older_files > 0) {
        return ctl_fail(ctl,
                        "%s is back, but empty, because --since leaves out its %s; repeat the "
                        "command with the time when the removal began, from gfsctl trash ls",
                        to, OUT_COUNT(job->older_files, "file"));
    }
    return CTL_OK;
}

static enum ctl_exit undelete_run(struct ctl *ctl)
{
    if (!ctl_has(ctl, CTL_OPTION_TREE)) {
        if (ctl_has(ctl, CTL_OPTION_SINCE)) {
            return ctl_usage(ctl, "--since needs -r");
        }
        enum gfs_err err = gfs_undelete(ctl->fs, ctl->args[0], ctl->values[CTL_OPTION_TO], false);
        return err == GFS_OK ? CTL_OK : fail(ctl, err, gfs_last_error());
    }
    struct undelete job = {.ctl = ctl, .depth = depth_of(ctl->args[0])};
    enum ctl_exit result = restore_all(&job);
    if (job.list.begun)
        out_list_end(&job.list);
    for (size_t i = 0; i < job.count; i++)
        free(job.pieces[i].path);
    free(job.pieces);
    return result;
}

COMMAND("undelete", "[-r [--since TIME]] [--to NEW] PATH",
        "restore a removed or replaced file or directory",
        "Restores the newest trash entry with that path, or the file inside a removed directory. "
        "-r restores a directory with its contents, and also the newest entry of every unused path "
        "below PATH, however old unless --since is given; it prints what it restored and what it "
        "skipped. Missing parent directories are created. Existing files are never replaced: if "
        "the name is in use, choose another with --to.",
        "gfsctl rm /films/movie.mkv; gfsctl undelete /films/movie.mkv\n"
        "gfsctl rm -r /films; gfsctl undelete -r --to /films.old /films",
        (CTL_WITH(TREE), CTL_WITH(TO), CTL_WITH(SINCE)), 1, 1, ctl_no_check, undelete_run, ORGANIZE,
        10);
