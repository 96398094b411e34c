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
    snprintf(hint, sizeof hint, "see gfsctl %s%shelp", ctl->command ? ctl->command->name : "",
             ctl->command ? " --" : "");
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

#define HINT_ERRORS_MAX 5

static const struct {
    enum gfs_err errors[HINT_ERRORS_MAX];
    const char *text;
} hints[] = {
    {{GFS_ERR_NOT_LEADER}, "start the masters that are down, or check --master and $GFS_MASTER"},
    {{GFS_ERR_CONN, GFS_ERR_STARTING, GFS_ERR_STOPPING},
     "check that gfs-master runs, and --master or $GFS_MASTER"},
    {{GFS_ERR_TIMEOUT, GFS_ERR_BUSY, GFS_ERR_UNSETTLED}, "try again, or raise --timeout"},
    {{GFS_ERR_NO_SERVERS}, "see gfsctl servers"},
    {{GFS_ERR_NO_SPACE, GFS_ERR_READ_ONLY},
     "see gfsctl df and gfsctl servers, and add or free space"},
    {{GFS_ERR_REPLICA_FAILED}, "see gfsctl servers; a chunkserver may be full, failing or down"},
    {{GFS_ERR_NO_REPLICA, GFS_ERR_CORRUPT, GFS_ERR_SHORT, GFS_ERR_IO},
     "see gfsctl stat and gfsctl servers, and bring back a server that holds it"},
    {{GFS_ERR_CROSS_QUOTA, GFS_ERR_TOO_MANY_LINKS}, "use gfsctl ln -s, or copy the file"},
    {{GFS_ERR_SYMLINK_LOOP}, "check the links with gfsctl readlink"},
    {{GFS_ERR_STANDBY}, "write to its primary, or see gfsctl replication"},
    {{GFS_ERR_IN_SNAPSHOT}, "copy it out of the snapshot first, with gfsctl cp"},
    {{GFS_ERR_RETAINED}, "see gfsctl retention get, with -R for the files in a directory"},
    {{GFS_ERR_NO_ATTR}, "list the attributes with gfsctl getfattr -m -"},
    {{GFS_ERR_ATTR_TOO_LARGE, GFS_ERR_RANGE}, "make it smaller"},
    {{GFS_ERR_ATTRS_FULL}, "remove others with gfsctl setfattr -x"},
    {{GFS_ERR_NOT_FOUND}, "check the name with gfsctl ls"},
    {{GFS_ERR_NO_SUCH_SERVER}, "see gfsctl servers"},
    {{GFS_ERR_AMBIGUOUS}, "give more digits of the id"},
    {{GFS_ERR_SERVER_UP, GFS_ERR_UNSAFE, GFS_ERR_UNSUPPORTED}, NULL}, /* the detail says it */
    {{GFS_ERR_CHANGED},
     "old data is kept only for replaced or removed files; omit --at to read the current "
     "data"},
    {{GFS_ERR_EXISTS}, "choose another name or remove it first"},
    {{GFS_ERR_NOT_DIR, GFS_ERR_NAME_TOO_LONG, GFS_ERR_INVAL}, "correct it and try again"},
    {{GFS_ERR_BAD_PATH}, "begin it with /, or use gfsctl shell or --cwd for relative paths"},
    {{GFS_ERR_IS_DIR}, "name a file"},
    {{GFS_ERR_PERM, GFS_ERR_LOOP}, "choose another path"},
    {{GFS_ERR_NOT_EMPTY}, "empty it first, or use gfsctl rm -r"},
    {{GFS_ERR_BAD_RECORD}, "omit --records to print the raw bytes"},
    {{GFS_ERR_TOO_LARGE}, "make it smaller"},
    {{GFS_ERR_STALE_HANDLE}, "run the command again"},
    {{GFS_ERR_QUOTA}, "remove files, or raise the quota with gfsctl policy set"},
    {{GFS_ERR_CANNOT_MEET}, "change the policy, or set it anyway with --force"},
    {{GFS_ERR_ACCESS, GFS_ERR_CREDENTIAL}, "see gfsctl whoami and gfsctl help security"},
    {{GFS_ERR_VERSION, GFS_ERR_PROTO},
     "check that the client and the servers run compatible releases"},
};

static const char *ctl_hint(enum gfs_err err)
{
    for (size_t i = 0; i < sizeof hints / sizeof *hints; i++) {
        for (size_t k = 0; k < HINT_ERRORS_MAX && hints[i].errors[k] != GFS_OK; k++) {
            if (hints[i].errors[k] == err) {
                return hints[i].text;
            }
        }
    }
    return "see the daemons' logs";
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
