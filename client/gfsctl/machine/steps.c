#include "steps.h"

#include <stdlib.h>
#include <string.h>

#include "common/loop/loop.h"
#include "credentials.h"

#define POLL_US         50000
#define NOTICE_US       10000000
#define INSTALL_WAIT_MS 120000

struct machine *steps_new(struct ctl *ctl)
{
    struct machine *machine = ctl_alloc(sizeof *machine);
    memset(machine, 0, sizeof *machine);
    machine->ctl = ctl;
    machine->daemons.plan = &machine->plan;
    unsetenv("GFS_MASTER"); /* it may name another cluster */
    return machine;
}

void steps_free(struct machine *machine)
{
    plan_release(&machine->plan);
    free(machine);
}

static bool is_transient(enum gfs_err err)
{
    return connect_is_silence(err) || err == GFS_ERR_BUSY;
}

enum ctl_exit steps_retry(struct machine *machine, step_fn *step)
{
    const struct ctl *ctl = machine->ctl;
    uint64_t began_us = clock_now_us();
    uint64_t limit_ms = ctl->timeout_ms != 0 ? ctl->timeout_ms : INSTALL_WAIT_MS;
    bool has_warned = false;
    while (daemons_check(&machine->daemons) == CTL_OK) {
        enum gfs_err err = step(machine);
        if (err == GFS_OK) {
            return CTL_OK;
        }
        uint64_t waited_us = clock_now_us() - began_us;
        if (!is_transient(err) || (machine->plan.installs && waited_us / 1000 > limit_ms)) {
            return ctl_fail(ctl, "%s", OUT_SAFE(machine->why));
        }
        if (!has_warned && waited_us > NOTICE_US) {
            has_warned = true;
            ctl_fail(ctl, "still waiting: %s", OUT_SAFE(machine->why));
        }
        clock_sleep_us(POLL_US);
    }
    return CTL_FAILED;
}

enum gfs_err steps_note(struct machine *machine, enum gfs_err err)
{
    snprintf(machine->why, sizeof machine->why, "%s", gfs_last_error());
    return err;
}

enum gfs_err steps_connect(struct machine *machine, enum plan_role role, struct gfs **inout_fs)
{
    const struct gfs_options options = {.timeout_ms = machine->ctl->timeout_ms,
                                        .credential = machine->plan.credentials[role]};
    return *inout_fs != NULL
               ? GFS_OK
               : steps_note(machine, gfs_connect(machine->masters, &options, inout_fs));
}

enum gfs_err steps_connect_as_operator(const struct machine *machine, struct gfs **ret_fs)
{
    const struct gfs_options options = {.timeout_ms = machine->ctl->timeout_ms,
                                        .credential = machine->ctl->credential};
    struct gfs_rebuild rebuild;
    struct gfs *fs = NULL;
    enum gfs_err err = gfs_connect(machine->masters, &options, &fs);
    err = err == GFS_OK ? gfs_rebuild(fs, false, &rebuild) : err;
    if (err != GFS_OK) {
        gfs_disconnect(fs);
        return err;
    }
    *ret_fs = fs;
    return GFS_OK;
}

void steps_disconnect(struct machine *machine)
{
    gfs_disconnect(machine->admin);
    gfs_disconnect(machine->ctl->fs);
    machine->admin = machine->ctl->fs = NULL;
}

/* Renewal also brings the current list of masters into the file. */
enum gfs_err steps_reach_cluster(struct machine *machine)
{
    const char *credential = credentials_any(&machine->plan);
    enum gfs_err err = renewal_run(credential, "", STEPS_CALL_MS, machine->why);
    if (!enrolment_masters(credential, machine->masters)) { /* a cluster that is being created */
        plan_address(&machine->plan, 0, machine->masters);
        return GFS_OK;
    }
    if (is_transient(err)) {
        snprintf(machine->why, sizeof machine->why,
                 "no leader answers; start a majority of the masters, %.200s. If they have moved, "
                 "pass --master; if they are lost, see gfsctl help recover",
                 machine->masters);
    }
    if (err == GFS_ERR_OUTDATED) { /* the operator needs the daemons to end that state */
        ctl_fail(machine->ctl, "warning: %s", OUT_SAFE(machine->why));
        return GFS_OK;
    }
    return err == GFS_ERR_LOCAL ? GFS_OK : err; /* a full disk must not prevent a start */
}

enum gfs_err steps_connect_as_master(struct machine *machine)
{
    return steps_connect(machine, PLAN_MASTER, &machine->ctl->fs);
}

enum gfs_err steps_find_servers(struct machine *machine)
{
    snprintf(machine->why, sizeof machine->why,
             "not all of this machine's chunkservers have registered; their logs say why");
    return layout_is_registered(&machine->plan.layout, machine->ctl->fs) ? GFS_OK : GFS_ERR_BUSY;
}
