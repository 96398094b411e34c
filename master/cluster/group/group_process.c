/* group_process: the program beginning anew, and what a data directory tells of a group. */
#include <errno.h>
#include <fcntl.h>
#include <linux/close_range.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/prctl.h>
#include <unistd.h>

#include "common/base/base.h"
#include "common/process/process.h"
#include "group_int.h"
#include "state.h"

#define ANEW_ENV "GFS_MASTER_BEGUN_ANEW"

uint64_t group_id_new(void)
{
    uint8_t uuid[GFS_UUID_BYTES];
    uint64_t id = 0;
    while (id == 0) {
        uuid_make(uuid);
        memcpy(&id, uuid + 8, sizeof(id));
    }
    return id;
}

bool group_was_here(const char *data_dir)
{
    char path[4352];
    snprintf(path, sizeof(path), "%.4000s/raft", data_dir);
    return access(path, F_OK) == 0;
}

enum gfs_err group_take_state(const char *data_dir, char *ret_detail)
{
    char detail[STATE_DETAIL_BYTES] = "";
    enum gfs_err err = state_finish(data_dir, detail);
    snprintf(ret_detail, GROUP_DETAIL_BYTES, "%.250s", detail);
    return err;
}

void group_tell_anew(struct group *group)
{
    if (!group->told_anew && !atomic_load(&group->stopping)) {
        group->told_anew = true;
        group->events.on_anew(group->events.arg);
    }
}

/* The pid survives exec, so it tells a restart from a process that only inherited the
 * environment. */
static void life_name(char ret_text[24])
{
    snprintf(ret_text, 24, "%ld", (long)getpid());
}

bool group_has_begun_anew(void)
{
    char name[24];
    const char *said = getenv(ANEW_ENV);
    life_name(name);
    return said != NULL && strcmp(said, name) == 0;
}

void group_restore_process(char *const *argv)
{
    const char *slash = strrchr(argv[0], '/');
    if (group_has_begun_anew()) {
        (void)prctl(PR_SET_NAME, slash != NULL ? slash + 1 : argv[0]);
        known_hosts_import();
    }
}

void group_begin_anew(char *const *argv)
{
    char name[24];
    life_name(name);
    if (setenv(ANEW_ENV, name, 1) != 0 || !known_hosts_export()) {
        log_event(LOG_WARN, "no_memory", "what=environment");
    }
    /* Locks, sockets and files of this life end with it. */
    if (close_range(3, ~0u, CLOSE_RANGE_CLOEXEC) != 0) {
        log_event(LOG_WARN, "descriptors_stay", "errno=%d", errno);
    }
    log_flush();
    execv("/proc/self/exe", argv);
    log_event(LOG_ERROR, "cannot_begin_anew", "detail=\"%s\" action=exit", strerror(errno));
    log_flush();
    _exit(1);
}
