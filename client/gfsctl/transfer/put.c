/* put: one file, or with -r a tree. */
#include <errno.h>
#include <stdlib.h>
#include <string.h>

#include "client/gfsctl/core/core.h"
#include "merge.h"
#include "put_file.h"
#include "transfer.h"

static enum ctl_exit put_check(struct ctl *ctl)
{
    if (ctl_has(ctl, CTL_OPTION_PRINT_CRC) && ctl_has(ctl, CTL_OPTION_BELOW))
        return ctl_usage(ctl, "--print-crc is for files; leave out -r");
    if (!ctl_has(ctl, CTL_OPTION_RESUME))
        return CTL_OK;
    if (ctl_has(ctl, CTL_OPTION_BELOW))
        return ctl_usage(ctl, "--resume is for files; -r resumes by itself");
    for (int i = 0; i < ctl->arg_count - 1; i++)
        if (!strcmp(ctl->args[i], "-"))
            return ctl_usage(ctl, "--resume: standard input cannot be read again");
    return CTL_OK;
}

static enum ctl_exit put_to(struct source *source, const char *path, const struct gfs_attr *old)
{
    const struct ctl *ctl = source->ctl;
    if (source_read_acl(source) != CTL_OK) {
        return CTL_FAILED;
    }
    struct put_target target = put_target_for(source, path, old);
    if (old->type == GFS_TYPE_DIR) {
        return ctl_fail(ctl, "%s: is a directory; choose another name", path);
    }
    if (old->type && !target.replaces) {
        return ctl_fail(ctl, "%s: already exists; use --force to replace it", path);
    }
    target.shows_progress = ctl->shows_progress;
    interrupt_install();
    bool resumes = ctl_has(ctl, CTL_OPTION_RESUME) && !source->is_stream;
    enum ctl_exit result = resumes ? put_resume(source, &target) : put_store(source, &target);
    if (result == CTL_OK) {
        const uint32_t *crc = ctl_has(ctl, CTL_OPTION_PRINT_CRC) ? &source->crc : NULL;
        out_checksum(ctl, path, crc, source->offset);
    }
    return result;
}

static enum ctl_exit put_tree(struct ctl *ctl)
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
        struct copies copies = {.from = {&side_local, ctl, &root},
                                .to = {&side_cluster, ctl, NULL},
                                .replaces = ctl_has(ctl, CTL_OPTION_FORCE),
                                .keeps_private = true};
        const struct merge merge = {.from = local, .to = target, .told = target, .copies = &copies};
        interrupt_install();
        result = merge_run_advising(ctl, &merge);
    }
    free(target);
    return result;
}

static enum ctl_exit put_run(struct ctl *ctl)
{
    const char *local = ctl->args[0];
    struct source source;
    struct gfs_attr old;
    char *target = NULL;
    if (ctl_has(ctl, CTL_OPTION_BELOW)) {
        return put_tree(ctl);
    }
    if (source_open_local(ctl, local, &source) != CTL_OK) {
        return CTL_FAILED;
    }
    const char *name = strcmp(local, "-") != 0 ? ctl_basename(local) : "";
    enum ctl_exit result = ctl_target(ctl, ctl->args[1], name, &target, &old);
    if (result == CTL_OK) {
        result = put_to(&source, target, &old);
    }
    free(target);
    source_close(&source);
    return result;
}

COMMAND(
    "put",
    "[-r] [--goal N] [--chunk-size BYTES] [--force] [--resume] [--print-crc] LOCAL...|- PATH",
    "upload files, or with -r directory trees",
    "LOCAL may be - for standard input, of any length. If PATH is a directory, the file keeps its "
    "name. A PATH that ends in / is a directory, and is created with its parents. An existing file "
    "is replaced only with --force. The file appears under its name when it is complete and on "
    "stable storage of every replica; a put that fails or is killed leaves nothing there. If the "
    "goal exceeds the number of servers, the file gets one replica on each.\n\n"
    "With --resume the data is written to .NAME.gfspart first. That file remains if the put is "
    "interrupted, and the next put --resume continues it after comparing digests.\n\n"
    "-r copies files, empty directories, symbolic and hard links, special files, permissions, "
    "ACLs, extended attributes and times. Unchanged files are skipped, so repeating the command "
    "resumes it if PATH ends in /.",
    "gfsctl put movie.mkv /films/\n"
    "gfsctl put --force movie.mkv /films/\n"
    "gfsctl put -r photos /backup/\n"
    "gfsctl put --resume disk.img /backup/\n"
    "tar c docs | gfsctl put --goal 2 - /backup/docs.tar",
    (CTL_WITH(BELOW), CTL_WITH(GOAL), CTL_WITH(CHUNK_SIZE), CTL_WITH(FORCE), CTL_WITH(RESUME),
     CTL_WITH(PRINT_CRC), CTL_WITH(INTO)),
    2, -1, put_check, put_run, COPY, 1, .paths = CTL_PATHS_LAST);
