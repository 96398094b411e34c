/* gfsctl backup. */
#include <string.h>

#include "history.h"
#include "metadata.h"
#include "service.h"

#define ARCHIVE_OPTIONS                                                                \
    CTL_WITH(DAILY), CTL_WITH(KEEP), CTL_WITH(PASSPHRASE_FILE), CTL_WITH(INCREMENTAL), \
        CTL_WITH(BWLIMIT), CTL_WITH(OVERWRITE)

static enum ctl_exit backup_check(struct ctl *ctl)
{
    bool archives = ctl_has(ctl, CTL_OPTION_WHOLE_CLUSTER), serves = ctl_has(ctl, CTL_OPTION_SERVE);
    if (!archives && CTL_HAS_ANY(ctl, ARCHIVE_OPTIONS)) {
        return ctl_usage(ctl, "these options need --archive; the masters' machines back up the "
                              "metadata daily by themselves");
    }
    if (archives && (serves || strcmp(ctl->args[0], "-") == 0)) {
        return ctl_usage(ctl, "--archive needs a directory, and does not go with --serve");
    }
    ctl->options[CTL_OPTION_LOCAL] = serves;
    return CTL_OK;
}

static enum ctl_exit backup_run(struct ctl *ctl)
{
    const char *dir = ctl->args[0];
    if (ctl_has(ctl, CTL_OPTION_SERVE)) {
        return backup_service_run(ctl, dir);
    }
    if (ctl_has(ctl, CTL_OPTION_DAILY)) {
        return backup_service_schedule(ctl, dir);
    }
    return ctl_has(ctl, CTL_OPTION_WHOLE_CLUSTER) ? history_run(ctl, dir) : metadata_save(ctl, dir);
}

COMMAND(
    "backup", "[--archive [--daily] [OPTIONS]] [--unencrypted] DIR|-",
    "back up the metadata, or the whole cluster",
    "The backup goes to a new file in DIR, whose name is printed, or to standard output. It holds "
    "all metadata of directories, files and chunks as of one moment, but no file data. The master "
    "keeps serving. A master with a data key encrypts it. Restore it with gfsctl recover.\n\n"
    "--archive mirrors the whole cluster to DIR/current, as gfsctl mirror --archive --delete does, "
    "and keeps a hard-linked copy of each day beside it. With --daily, a master's machine then "
    "repeats that every day.",
    "gfsctl backup /var/backups/gfs\n"
    "gfsctl backup - | ssh other 'cat >gfs.backup'\n"
    "gfsctl backup --archive --keep 30 /var/backups/whole",
    (CTL_WITH(UNENCRYPTED), CTL_WITH(WHOLE_CLUSTER), CTL_WITH(SERVE), ARCHIVE_OPTIONS), 1, 1,
    backup_check, backup_run, BACK_UP, 2);
