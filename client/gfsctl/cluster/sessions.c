/* sessions: lists the sessions of clients, and evicts one. */
#include <inttypes.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "client/gfsctl/core/core.h"
#include "cluster.h"
#include "gfs_inode.h"

#define ID_DIGITS 16

static void add_json(struct out_list *list, const struct gfs_session_info *session)
{
    cJSON *object = out_object();
    out_add_id(object, "id", session->id);
    out_add_text(object, "state", session->state);
    out_add_text(object, "user", session->user);
    out_add_text(object, "addr", session->addr);
    out_add_u64(object, "pid", session->pid);
    out_add_text(object, "name", session->name);
    out_add_seconds(object, "opened", session->opened_ms);
    out_add_u64(object, "silent_ms", session->silent_ms);
    out_add_u64(object, "open_files", session->open_files);
    out_add_u64(object, "locks", session->locks);
    out_list_add(list, object);
}

static void print_session(void *arg, const struct gfs_session_info *session)
{
    struct rows *rows = arg;
    if (rows->ctl->json) {
        add_json(&rows->list, session);
        return;
    }
    if (rows->count++ == 0) {
        printf("%-16s %-10s %-20s %-21s %7s %6s %6s %6s %s\n", "ID", "STATE", "USER", "ADDR", "PID",
               "SILENT", "FILES", "LOCKS", "NAME");
    }
    printf("%016" PRIx64 " %-10s %-20s %-21s %7" PRIu32 " %5" PRIu64 "s %6" PRIu32 " %6" PRIu32
           " %s\n",
           session->id, OUT_SAFE(session->state),
           session->user[0] != '\0' ? OUT_SAFE(session->user) : "-", OUT_SAFE(session->addr),
           session->pid, session->silent_ms / 1000, session->open_files, session->locks,
           session->name[0] != '\0' ? OUT_SAFE(session->name) : "-");
}

static enum ctl_exit list_sessions(const struct ctl *ctl)
{
    struct rows rows = {.ctl = ctl};
    return rows_end(&rows, gfs_sessions(ctl->fs, print_session, &rows), "no sessions");
}

static enum ctl_exit sessions_check(struct ctl *ctl)
{
    enum ctl_exit result = ctl_check_action(ctl);
    if (result != CTL_OK || ctl->arg_count == 0) {
        return result;
    }
    if (ctl->arg_count != 2) {
        return ctl_usage(ctl, "evict needs the id of a session");
    }
    const char *id = ctl->args[1];
    if (strlen(id) != ID_DIGITS || strspn(id, "0123456789abcdefABCDEF") != ID_DIGITS) {
        return ctl_usage(ctl, "invalid session id '%s'; it has 16 hexadecimal digits", id);
    }
    return CTL_OK;
}

static enum ctl_exit sessions_run(struct ctl *ctl)
{
    if (ctl->arg_count == 0) {
        return list_sessions(ctl);
    }
    enum gfs_err err = gfs_evict(ctl->fs, strtoull(ctl->args[1], NULL, 16));
    if (err == GFS_ERR_NOT_FOUND) { /* the usual text is about files */
        return ctl_fail(ctl, "there is no session %s; see gfsctl sessions", ctl->args[1]);
    }
    if (err != GFS_OK) {
        return ctl_fail_gfs(ctl, err, NULL);
    }
    return ctl->json ? list_sessions(ctl) : CTL_OK;
}

COMMAND("sessions", "[evict ID]", "list the sessions of clients, or end one",
        "A client has a session while it holds open files or locks. evict ends a session as if it "
        "had expired: its writes are stopped, its locks pass on, and its open files return errors.",
        "gfsctl sessions\n"
        "gfsctl sessions evict 5f3a9c0e12b47d68",
        (0), 0, 2, sessions_check, sessions_run, ADMINISTER, 8);
