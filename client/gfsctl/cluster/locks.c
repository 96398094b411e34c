/* locks: who holds which lock, and who waits. */
#include <inttypes.h>
#include <stdio.h>

#include "cluster.h"
#include "gfs_inode.h"

#define ROW "%-16s %-12s %7s %-5s %-9s %-7s %-21s "

static const char *type_of(const struct gfs_lock *lock)
{
    return lock->type == GFS_LOCK_EXCLUSIVE ? "exclusive" : "shared";
}

static const char *kind_of(const struct gfs_lock *lock)
{
    return lock->flock ? "flock" : "posix";
}

static void add_json(struct out_list *list, const struct gfs_lock_info *info, const char *session)
{
    const struct gfs_lock *lock = info->lock;
    cJSON *object = out_object();
    out_add_text(object, "session", session);
    out_add_text(object, "user", info->user);
    out_add_u64(object, "pid", lock->pid);
    out_add_id(object, "owner", lock->owner);
    out_add_text(object, "kind", kind_of(lock));
    out_add_text(object, "type", type_of(lock));
    out_add_text(object, "state", info->waiting ? "waiting" : "held");
    out_add_u64(object, "start", lock->start);
    out_add_u64(object, "length", lock->len_bytes);
    out_add_u64(object, "inode", info->inode);
    out_add_text(object, "path", info->path);
    out_list_add(list, object);
}

static void print_header(struct rows *rows)
{
    if (rows->count++ == 0) {
        printf(ROW "PATH\n", "SESSION", "USER", "PID", "KIND", "TYPE", "STATE", "BYTES");
    }
}

static void print_lock(void *arg, const struct gfs_lock_info *info)
{
    struct rows *rows = arg;
    const struct gfs_lock *lock = info->lock;
    char session[17];
    snprintf(session, sizeof(session), "%016" PRIx64, lock->session);
    if (rows->ctl->json) {
        add_json(&rows->list, info, session);
        return;
    }
    char pid[12];
    char bytes[48];
    snprintf(pid, sizeof(pid), "%" PRIu32, lock->pid);
    if (lock->len_bytes == 0) {
        snprintf(bytes, sizeof(bytes), "%" PRIu64 "-EOF", lock->start);
    } else {
        snprintf(bytes, sizeof(bytes), "%" PRIu64 "-%" PRIu64, lock->start,
                 lock->start + lock->len_bytes - 1);
    }
    print_header(rows);
    printf(ROW, session, info->user[0] != '\0' ? OUT_SAFE(info->user) : "-", pid, kind_of(lock),
           type_of(lock), info->waiting ? "waiting" : "held", bytes);
    if (info->path[0] != '\0') {
        out_name(rows->ctl, info->path);
    } else {
        printf("(unlinked inode %" PRIu64 ")", info->inode);
    }
    putchar('\n');
}

static enum ctl_exit locks_run(struct ctl *ctl)
{
    struct rows rows = {.ctl = ctl};
    enum gfs_err err = gfs_list_locks(ctl->fs, print_lock, &rows);
    if (err != GFS_OK) {
        return ctl_fail_gfs(ctl, err, NULL);
    }
    if (ctl->json) {
        out_list_end(&rows.list);
    } else {
        print_header(&rows);
    }
    return CTL_OK;
}

COMMAND("locks", "", "list the file locks that clients hold or wait for",
        "Prints each file's locks, then its waiters in order of arrival. KIND is flock, or posix "
        "for a byte range. PID is a process on the client's machine, which gfsctl sessions names. "
        "Evicting a session frees its locks.",
        "gfsctl locks\n"
        "gfsctl --json locks | jq -r '.[] | select(.state == \"waiting\").path'",
        (0), 0, 0, ctl_no_check, locks_run, MONITOR, 11);
