#include "ctl.h"

#include <stdarg.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <time.h>

#include "common/base/base.h"
#include "interrupt.h"
#include "out.h"

/* Returns whether the line is new. */
static bool note_failure(struct ctl_failure *failure, const char *text)
{
    flockfile(stderr);
    if (failure->first[0] == '\0' && strstr(text, "warning: ") != text &&
        strstr(text, "note: ") != text) {
        COPY_TEXT(failure->first, text);
    }
    funlockfile(stderr);
    return strncmp(failure->known, text, sizeof failure->known - 1) != 0;
}

/* Control bytes out of a path or a peer's text must not reach the terminal, nor break the line. */
static void ctl_print_line(const struct ctl *ctl, const struct ctl_command *command,
                           const char *text, const char *hint)
{
    if (ctl->is_silent || (ctl->failure != NULL && !note_failure(ctl->failure, text)))
        return;
    char *clean = ctl_escape(text, true);
    flockfile(stderr);
    if (ctl->failure != NULL && ctl->failure->subject[0] != '\0') {
        fprintf(stderr, "%s %s: ", OUT_TIME(time(NULL) * 1000), OUT_SAFE(ctl->failure->subject));
    }
    fprintf(stderr, "gfsctl: %s%s%s%s%s\n", command ? command->name : "", command ? ": " : "",
            clean, hint ? "; " : "", hint ? OUT_SAFE(hint) : "");
    funlockfile(stderr);
    free(clean);
}

enum ctl_exit ctl_fail(const struct ctl *ctl, const char *fmt, ...)
{
    char *text = NULL;
    va_list args;
    va_start(args, fmt);
    int len = vasprintf(&text, fmt, args);
    va_end(args);
    ctl_print_line(ctl, ctl->command, len < 0 ? "out of memory" : text, NULL);
    if (len >= 0)
        free(text);
    return CTL_FAILED;
}

enum ctl_exit ctl_usage(const struct ctl *ctl, const char *fmt, ...)
{
    char text[512];
    char hint[64];
    va_list args;
    va_start(args, fmt);
    vsnprintf(text, sizeof text, fmt, args);
    va_end(args);
    snprintf(hint, sizeof hint, "see gfsctl %s%s--help", ctl->command ? ctl->command->name : "",
             ctl->command ? " " : "");
    ctl_print_line(ctl, ctl->command, text, hint);
    return CTL_USAGE;
}

enum ctl_exit ctl_check_action(struct ctl *ctl)
{
    const char *action = ctl->command->usage + strlen("[");
    size_t len = strcspn(action, " ]");
    if (ctl->arg_count == 0 || (strncmp(ctl->args[0], action, len) == 0 && !ctl->args[0][len])) {
        return CTL_OK;
    }
    return ctl_usage(ctl, "unknown action '%s'; use %.*s", ctl->args[0], (int)len, action);
}

/* For errors that come from the state of the cluster, not from the request. */
static const char *ctl_hint_cluster(enum gfs_err err)
{
    switch (err) {
    case GFS_ERR_NOT_LEADER:
        return "start the masters that are down, or check --master and $GFS_MASTER";
    case GFS_ERR_CONN:
    case GFS_ERR_STARTING:
    case GFS_ERR_STOPPING:
        return "check that gfs-master runs, and --master or $GFS_MASTER";
    case GFS_ERR_TIMEOUT:
    case GFS_ERR_BUSY:
    case GFS_ERR_UNSETTLED:
        return "try again, or raise --timeout";
    case GFS_ERR_NO_SERVERS:
        return "see gfsctl servers";
    case GFS_ERR_NO_SPACE:
    case GFS_ERR_READ_ONLY:
        return "see gfsctl df and gfsctl servers, and add or free space";
    case GFS_ERR_NO_REPLICA:
    case GFS_ERR_REPLICA_FAILED:
    case GFS_ERR_CORRUPT:
    case GFS_ERR_SHORT:
    case GFS_ERR_IO:
        return "see gfsctl stat and gfsctl servers, and bring back a server that holds it";
    default:
        return "see the daemons' logs";
    }
}

static const char *ctl_hint_inode(enum gfs_err err)
{
    switch (err) {
    case GFS_ERR_CROSS_QUOTA:
    case GFS_ERR_TOO_MANY_LINKS:
        return "use gfsctl ln -s, or copy the file";
    case GFS_ERR_SYMLINK_LOOP:
        return "check the links with gfsctl readlink";
    case GFS_ERR_STANDBY:
        return "write to its primary, or see gfsctl replication";
    case GFS_ERR_IN_SNAPSHOT:
        return "copy it out of the snapshot first, with gfsctl cp";
    case GFS_ERR_RETAINED:
        return "see gfsctl retention get, with -R for the files in a directory";
    case GFS_ERR_NO_ATTR:
        return "list the attributes with gfsctl getfattr -m -";
    case GFS_ERR_ATTR_TOO_LARGE:
    case GFS_ERR_RANGE:
        return "make it smaller";
    case GFS_ERR_ATTRS_FULL:
        return "remove others with gfsctl setfattr -x";
    default:
        return ctl_hint_cluster(err);
    }
}

static const char *ctl_hint(enum gfs_err err)
{
    switch (err) {
    case GFS_ERR_NOT_FOUND:
        return "check the name with gfsctl ls";
    case GFS_ERR_NO_SUCH_SERVER:
        return "see gfsctl servers";
    case GFS_ERR_AMBIGUOUS:
        return "give more digits of the id";
    case GFS_ERR_SERVER_UP:
    case GFS_ERR_UNSAFE:
    case GFS_ERR_UNSUPPORTED:
        return NULL; /* the detail says it */
    case GFS_ERR_CHANGED:
        return "old data is kept only for replaced or removed files; omit --at to read the current "
               "data";
    case GFS_ERR_EXISTS:
        return "choose another name or remove it first";
    case GFS_ERR_NOT_DIR:
    case GFS_ERR_NAME_TOO_LONG:
    case GFS_ERR_INVAL:
        return "correct it and try again";
    case GFS_ERR_BAD_PATH:
        return "begin it with /, or use gfsctl shell or --cwd for relative paths";
    case GFS_ERR_IS_DIR:
        return "name a file";
    case GFS_ERR_PERM:
    case GFS_ERR_LOOP:
        return "choose another path";
    case GFS_ERR_NOT_EMPTY:
        return "empty it first, or use gfsctl rm -r";
    case GFS_ERR_BAD_RECORD:
        return "omit --records to print the raw bytes";
    case GFS_ERR_TOO_LARGE:
        return "make it smaller";
    case GFS_ERR_STALE_HANDLE:
        return "run the command again";
    case GFS_ERR_QUOTA:
        return "remove files, or raise the quota with gfsctl policy set";
    case GFS_ERR_CANNOT_MEET:
        return "change the policy, or set it anyway with --force";
    case GFS_ERR_ACCESS:
    case GFS_ERR_CREDENTIAL:
        return "see gfsctl whoami and gfsctl help security";
    case GFS_ERR_VERSION:
    case GFS_ERR_PROTO:
        return "check that the client and the servers run compatible releases";
    default:
        return ctl_hint_inode(err);
    }
}

void ctl_give_up(const struct ctl *ctl)
{
    if (ctl->go_on)
        atomic_store(ctl->given_up, true);
}

bool ctl_is_over(const struct ctl *ctl)
{
    return interrupt_pending() || (ctl->given_up && atomic_load(ctl->given_up));
}

enum ctl_exit ctl_fail_line(const struct ctl *ctl, enum gfs_err err, const char *text,
                            const char *hint)
{
    /* A text with a semicolon already has a more specific hint from libgfs. */
    if (!hint && !strstr(text, "; "))
        hint = ctl_hint(err);
    ctl_print_line(ctl, NULL, text, hint); /* the text names the call */
    return CTL_FAILED;
}

const char *ctl_basename(const char *path)
{
    const char *slash = strrchr(path, '/');
    return slash ? slash + 1 : path;
}

char *ctl_join(const char *dir, const char *name)
{
    size_t dir_len = strlen(dir);
    while (dir_len && dir[dir_len - 1] == '/')
        dir_len--;
    return ctl_format("%.*s/%s", (int)dir_len, dir, name);
}
