/* get, cat: bytes out of the cluster. */
#include <fnmatch.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/stat.h>
#include <unistd.h>

#include "client/gfsctl/core/core.h"
#include "client/gfsctl/lookup/lookup.h"
#include "get_file.h"
#include "merge.h"
#include "transfer.h"

static enum ctl_exit cat_source(struct source *source)
{
    const struct ctl *ctl = source->ctl;
    uint64_t offset = 0;
    if (ctl_has(ctl, CTL_OPTION_RECORDS)) {
        return sink_records(ctl, source->file, &offset);
    }
    enum ctl_exit result = get_to_stdout(source, false);
    if (result == CTL_OK) {
        content_suggest_records(ctl, source->file, ctl->args[0]);
    }
    return result;
}

static enum ctl_exit cat_run(struct ctl *ctl)
{
    interrupt_install();
    return source_with_operand(ctl, cat_source);
}

COMMAND("cat", "[--records] [--at TIME] [--shadow[=SECONDS]] PATH...", "print files", NULL,
        "gfsctl cat '/logs/2026-*' | wc -l\n"
        "gfsctl cat --records /events | jq .",
        (CTL_WITH(RECORDS), CTL_WITH(AT), CTL_WITH(SHADOW), CTL_WITH(EACH), CTL_WITH(GLOB)), 1, -1,
        ctl_no_check, cat_run, COPY, 4);

static enum ctl_exit get_check(struct ctl *ctl)
{
    if (!ctl_has(ctl, CTL_OPTION_RESUME))
        return CTL_OK;
    if (ctl_has(ctl, CTL_OPTION_BELOW))
        return ctl_usage(ctl, "--resume is for files; -r resumes by itself");
    if (!strcmp(ctl->args[ctl->arg_count - 1], "-"))
        return ctl_usage(ctl, "--resume needs a local file, not standard output");
    return CTL_OK;
}

/* The regular file that `local` leads to, on the heap. NULL: there is none, or it cannot be
 * replaced, like one that stands for a descriptor. */
static char *replaceable_file(const char *local)
{
    bool is_descriptor = fnmatch("@(/dev/std*|/dev/fd/*|/proc/*)", local, FNM_EXTMATCH) == 0;
    char *real = is_descriptor ? NULL : realpath(local, NULL);
    if (real == NULL) {
        return NULL;
    }
    struct stat st;
    char *dir = ctl_format("%.*s", (int)(ctl_basename(real) - real), real);
    if (stat(real, &st) != 0 || !S_ISREG(st.st_mode) || access(real, W_OK) != 0 ||
        access(dir, W_OK) != 0) {
        free(real);
        real = NULL;
    }
    free(dir);
    return real;
}

/* is_named: the user gave this very name, so a link, pipe or device there is written to. Inside a
 * target directory, a link is replaced and a special file is refused. */
static enum ctl_exit get_one(struct source *source, const char *local, bool is_named)
{
    const struct ctl *ctl = source->ctl;
    bool is_resumed = ctl_has(ctl, CTL_OPTION_RESUME);
    struct stat st;
    if (lstat(local, &st) != 0 || S_ISREG(st.st_mode) || (S_ISLNK(st.st_mode) && !is_named)) {
        return is_resumed ? get_resume(source, local) : get_to_file(source, local);
    }
    if (S_ISDIR(st.st_mode)) {
        return ctl_fail(ctl, "%s: is a directory; choose another name", local);
    }
    if (!is_named) {
        return ctl_fail(ctl, "%s: not a regular file; to write into it, name it as the target",
                        local);
    }
    if (is_resumed) {
        return ctl_fail(ctl, "%s: not a regular file; leave out --resume", local);
    }
    char *real = replaceable_file(local);
    enum ctl_exit result = real != NULL ? get_staged(source, real) : get_into(source, local);
    free(real);
    return result;
}

static enum ctl_exit get_source(struct source *source)
{
    const struct ctl *ctl = source->ctl;
    const char *local = ctl->args[1];
    bool is_dir = false;
    if (!strcmp(local, "-") && ctl->number == 0) {
        return get_to_stdout(source, true);
    }
    if (source_read_acl(source) != CTL_OK || get_prepare_target(ctl, local, &is_dir) != CTL_OK) {
        return CTL_FAILED;
    }
    char *target = is_dir ? ctl_join(local, ctl_basename(ctl->args[0])) : ctl_escape(local, false);
    enum ctl_exit result = get_one(source, target, !is_dir);
    free(target);
    return result;
}

static enum ctl_exit get_tree(struct ctl *ctl, const char *path)
{
    const char *name = ctl_basename(ctl->args[0]);
    struct gfs_attr attr;
    bool is_dir = false;
    enum gfs_err err = gfs_stat(ctl->fs, path, &attr);
    if (err != GFS_OK)
        return ctl_fail_gfs(ctl, err, NULL);
    if (attr.type != GFS_TYPE_DIR)
        return ctl_fail(ctl, "%s: not a directory; leave out -r", path);
    if (get_prepare_target(ctl, ctl->args[1], &is_dir) != CTL_OK) {
        return CTL_FAILED;
    }
    bool goes_into = *name && is_dir;
    char *named = ctl_strip(ctl->args[1]);
    char *local = goes_into ? ctl_join(named, name) : ctl_escape(named, false);
    struct local_root root = {named, -1};
    struct copies copies = {.from = {&side_cluster, ctl, NULL},
                            .to = {&side_local, ctl, &root},
                            .replaces = true,
                            .keeps_private = true};
    const struct merge merge = {.from = path, .to = local, .told = path, .copies = &copies};
    enum ctl_exit result = merge_run_advising(ctl, &merge);
    free(local);
    free(named);
    return result;
}

static enum ctl_exit get_run(struct ctl *ctl)
{
    interrupt_install();
    if (!ctl_has(ctl, CTL_OPTION_BELOW)) {
        return source_with_operand(ctl, get_source);
    }
    char *path = links_follow(ctl, ctl->args[0]);
    enum ctl_exit result = path != NULL ? get_tree(ctl, path) : CTL_FAILED;
    free(path);
    return result;
}

COMMAND("get", "[-r] [--resume] [--at TIME] [--shadow[=SECONDS]] PATH... [LOCAL|-]",
        "download files, or with -r directory trees",
        "LOCAL defaults to the current directory; - is standard output. If LOCAL is a directory, "
        "the file keeps its name. A LOCAL that ends in / is created with its parents. The data is "
        "written to a temporary file .NAME.gfsget.PID, which is synced and renamed, so LOCAL is "
        "never partial. An existing file is replaced; if LOCAL itself is a symbolic link, a pipe "
        "or a device, it is written to. A symbolic link in the cluster is followed.\n\n"
        "--at fetches the file that had this name at that time. It fails if the file was modified "
        "in place since then, because old data is kept only for replaced or removed files.\n\n"
        "With --resume the data is written to .NAME.gfspart. That file remains if the get is "
        "interrupted, and the next get --resume continues it and compares digests at the end.\n\n"
        "-r copies the directory PATH, into LOCAL if that exists. Files with the same size and "
        "time are skipped. It keeps everything that put -r keeps.",
        "gfsctl get /films/movie.mkv\n"
        "gfsctl get -r /backup/photos .\n"
        "gfsctl get /backup/docs.tar - | tar t\n"
        "gfsctl get --at '2 hours ago' /etc/app.conf app.conf.before",
        (CTL_WITH(BELOW), CTL_WITH(RESUME), CTL_WITH(AT), CTL_WITH(SHADOW), CTL_WITH(INTO),
         CTL_WITH(GLOB)),
        1, -1, get_check, get_run, COPY, 2, .paths = CTL_PATHS_ALL_BUT_LAST);
