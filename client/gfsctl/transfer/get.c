/* get, cat: bytes out of the cluster. */
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/stat.h>
#include <unistd.h>

#include "client/gfsctl/core/core.h"
#include "get_file.h"
#include "get_resume.h"
#include "get_tree.h"
#include "local_target.h"
#include "transfer.h"

static enum ctl_exit get_records(const struct ctl *ctl, const char *path)
{
    struct gfs_file *file;
    uint64_t offset = 0;
    enum gfs_err err = gfs_open(ctl->fs, path, GFS_OPEN_READ, NULL, &file);
    if (err != GFS_OK)
        return ctl_fail_gfs(ctl, err, NULL);
    enum ctl_exit result = sink_records(ctl, file, &offset);
    gfs_abandon(file);
    return result;
}

enum ctl_exit cat_run(struct ctl *ctl)
{
    interrupt_install();
    char *path = links_follow(ctl, ctl->args[0]);
    if (!path)
        return CTL_FAILED;
    enum ctl_exit result = ctl_has(ctl, CTL_OPTION_RECORDS)
                               ? get_records(ctl, path)
                               : get_stream(ctl, path, &sink_stdout, false);
    free(path);
    return result;
}

enum ctl_exit get_check(struct ctl *ctl)
{
    if (!ctl_has(ctl, CTL_OPTION_RESUME))
        return CTL_OK;
    if (ctl_has(ctl, CTL_OPTION_BELOW))
        return ctl_usage(ctl, "--resume is for files; -r goes on by itself");
    if (!strcmp(ctl->args[ctl->arg_count - 1], "-"))
        return ctl_usage(ctl, "--resume needs a file to go on with");
    return CTL_OK;
}

/* A link, a pipe or a device is written to; a new file must not take its place. */
static bool is_to_stay(const char *local)
{
    struct stat st;
    return !lstat(local, &st) && !S_ISREG(st.st_mode) && !S_ISDIR(st.st_mode);
}

static enum ctl_exit get_one(const struct ctl *ctl, const char *path, const char *local)
{
    bool is_resumed = ctl_has(ctl, CTL_OPTION_RESUME);
    if (!is_to_stay(local))
        return is_resumed ? get_resume(ctl, path, local) : get_to_file(ctl, path, local, NULL);
    if (is_resumed)
        return ctl_fail(ctl, "%s: is not a regular file; leave out --resume", local);
    return get_into(ctl, path, local);
}

static enum ctl_exit get_local(const struct ctl *ctl, const char *path, const char *local)
{
    bool is_dir = false;
    if (local_target_prepare(ctl, local, &is_dir) != CTL_OK) {
        return CTL_FAILED;
    }
    const char *name = ctl_basename(ctl->args[0]);
    if (is_dir && !*name)
        return ctl_fail(ctl, "%s: is a local directory; name the file in it", local);
    char *target = is_dir ? ctl_join(local, name) : ctl_escape(local, false);
    enum ctl_exit result = get_one(ctl, path, target);
    free(target);
    return result;
}

enum ctl_exit get_run(struct ctl *ctl)
{
    const char *local = ctl->args[1];
    interrupt_install();
    if (ctl_has(ctl, CTL_OPTION_BELOW))
        return get_tree(ctl);
    char *path = links_follow(ctl, ctl->args[0]);
    if (!path)
        return CTL_FAILED;
    bool is_stdout = !strcmp(local, "-") && ctl->number == 0;
    enum ctl_exit result =
        is_stdout ? get_stream(ctl, path, &sink_stdout, true) : get_local(ctl, path, local);
    free(path);
    return result;
}
