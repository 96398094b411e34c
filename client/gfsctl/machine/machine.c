/*
 * The steps of init and join. Each one finds out whether it is done already, so the same code sets
 * a machine up, continues after a crash, and starts the machine again.
 */
#include "machine.h"

#include <stdlib.h>
#include <string.h>
#include <unistd.h>

#include "banner.h"
#include "client/gfsctl/users/users.h"
#include "common/loop/loop.h"
#include "common/process/process.h"
#include "credentials.h"
#include "daemons.h"
#include "local_files.h"

#define CALL_MS         3000
#define POLL_US         50000
#define NOTICE_US       10000000
#define INSTALL_WAIT_MS 120000
#define DEFAULT_MASTERS "3"

struct machine {
    struct ctl *ctl;
    struct plan plan;
    struct daemons daemons;
    struct gfs *admin; /* may be NULL; ctl->fs has the master's credential */
    char masters[AUTH_MASTERS_BYTES];
    char why[AUTH_DETAIL_BYTES]; /* a step failed */
};

/* ---- steps that wait for other processes ---- */
static bool is_transient(enum gfs_err err)
{
    return connect_is_silence(err) || err == GFS_ERR_BUSY;
}

static enum gfs_err note_error(struct machine *machine, enum gfs_err err)
{
    snprintf(machine->why, sizeof machine->why, "%s", gfs_last_error());
    return err;
}

/* Renewal also brings the current list of masters into the file. */
static enum gfs_err reach_cluster(struct machine *machine)
{
    const char *credential = credentials_any(&machine->plan);
    enum gfs_err err = renewal_run(credential, "", CALL_MS, machine->why);
    if (!enrolment_masters(credential, machine->masters)) { /* a cluster that is being created */
        plan_address(&machine->plan, 0, machine->masters);
        return GFS_OK;
    }
    if (is_transient(err)) {
        snprintf(machine->why, sizeof machine->why,
                 "no leader answers; start a majority of the masters, %.300s", machine->masters);
    }
    return err == GFS_ERR_LOCAL ? GFS_OK : err; /* a full disk must not prevent a start */
}

static enum gfs_err connect_as(struct machine *machine, enum plan_role role, struct gfs **ret_fs)
{
    const struct gfs_options options = {.timeout_ms = machine->ctl->timeout_ms,
                                        .credential = machine->plan.credentials[role]};
    return note_error(machine, gfs_connect(machine->masters, &options, ret_fs));
}

static enum gfs_err connect_as_master(struct machine *machine)
{
    return connect_as(machine, PLAN_MASTER, &machine->ctl->fs);
}

/* The daemons do not depend on the administrator, who may have been revoked. */
static enum gfs_err connect_as_admin(struct machine *machine)
{
    enum gfs_err err = connect_as(machine, PLAN_ADMIN, &machine->admin);
    if (err == GFS_OK || connect_is_silence(err)) {
        return err;
    }
    ctl_fail(machine->ctl,
             "warning: %s; for a new administrator, delete %s and repeat this command",
             OUT_SAFE(machine->why), machine->plan.credentials[PLAN_ADMIN]);
    return GFS_OK;
}

static enum gfs_err add_master(struct machine *machine)
{
    return note_error(machine,
                      gfs_master_add(machine->ctl->fs, plan_get(&machine->plan, SETTING_LISTEN)));
}

/* The credentials were issued before this master was added. Daemons that start with them must know
 * it, or they could not outlive the only master that they know. */
static enum gfs_err learn_group(struct machine *machine)
{
    for (int role = 0; role < PLAN_ADMIN; role++) {
        const char *credential = machine->plan.credentials[role];
        if (!plan_has_credential(&machine->plan, role)) {
            continue;
        }
        enum gfs_err err = renewal_run(credential, "", CALL_MS, machine->why);
        if (err != GFS_OK) {
            return err;
        }
        if (!enrolment_masters(credential, machine->masters) ||
            !connect_is_same_cluster(machine->masters, plan_get(&machine->plan, SETTING_LISTEN))) {
            snprintf(machine->why, sizeof(machine->why),
                     "the leader does not list this master yet");
            return GFS_ERR_BUSY;
        }
    }
    return GFS_OK;
}

static enum gfs_err find_servers(struct machine *machine)
{
    snprintf(machine->why, sizeof machine->why,
             "not all of this machine's chunkservers have registered");
    return layout_is_registered(&machine->plan.layout, machine->ctl->fs) ? GFS_OK : GFS_ERR_BUSY;
}

/* In the foreground it has no time limit: after a power cut, the other machines may come late. */
static enum ctl_exit retry(struct machine *machine, enum gfs_err (*step)(struct machine *))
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

/* ---- starting ---- */
/* A master without data must join the others. Alone, it would found an empty cluster. */
static enum ctl_exit prepare_master(struct plan *plan)
{
    char masters[AUTH_MASTERS_BYTES];
    if (local_files_exist(plan->layout.home, "master/STAMP") ||
        !enrolment_masters(plan->credentials[PLAN_MASTER], masters)) {
        return CTL_OK;
    }
    if (strcmp(masters, plan_get(plan, SETTING_LISTEN)) == 0) {
        return ctl_fail(plan->ctl,
                        "%s/master has no metadata, and there is no other master; put it back, or "
                        "restore a backup there",
                        plan->layout.home);
    }
    settings_set(&plan->settings, SETTING_JOIN, masters);
    settings_set(&plan->settings, SETTING_MEMBER, NULL);
    return CTL_OK;
}

static enum ctl_exit enter_group(struct machine *machine)
{
    struct plan *plan = &machine->plan;
    if (plan_get(plan, SETTING_JOIN) == NULL || plan_get(plan, SETTING_MEMBER) != NULL) {
        return CTL_OK;
    }
    if (retry(machine, add_master) != CTL_OK || retry(machine, learn_group) != CTL_OK) {
        return CTL_FAILED;
    }
    settings_set(&plan->settings, SETTING_MEMBER, "yes");
    return plan_save(plan);
}

static enum ctl_exit become_admin(struct machine *machine)
{
    if (retry(machine, connect_as_master) != CTL_OK || enter_group(machine) != CTL_OK ||
        credentials_complete(&machine->plan) != CTL_OK) {
        return CTL_FAILED;
    }
    return retry(machine, connect_as_admin);
}

static enum ctl_exit start(struct machine *machine)
{
    struct daemons *daemons = &machine->daemons;
    bool has_master = plan_has_credential(&machine->plan, PLAN_MASTER);
    if (prepare_master(&machine->plan) != CTL_OK || plan_save(&machine->plan) != CTL_OK ||
        daemons_start_master(daemons) != CTL_OK || retry(machine, reach_cluster) != CTL_OK) {
        return CTL_FAILED;
    }
    if ((has_master && become_admin(machine) != CTL_OK) ||
        daemons_start_servers(daemons) != CTL_OK) {
        return CTL_FAILED;
    }
    if ((has_master && retry(machine, find_servers) != CTL_OK) ||
        daemons_start_gateway(daemons, machine->admin) != CTL_OK) {
        return CTL_FAILED;
    }
    return daemons_start_mount(daemons);
}

static enum ctl_exit announce(const struct machine *machine)
{
    const struct plan *plan = &machine->plan;
    const char *wanted = plan_get(plan, SETTING_MASTERS);
    bool has_master = plan_has_credential(plan, PLAN_MASTER);
    char token[JOIN_TOKEN_TEXT_BYTES] = "";
    if (has_master && wanted != NULL) {
        int missing = (int)strtol(wanted, NULL, 10) - credentials_count_masters(machine->masters);
        if (credentials_invite(plan, missing > 0 ? missing : 0, token) != CTL_OK) {
            return CTL_FAILED;
        }
    }
    struct join_token parsed;
    if (join_token_parse(token, &parsed) == NULL) { /* the group may have grown since it was made */
        COPY_TEXT(parsed.masters, machine->masters);
        join_token_format(&parsed, token);
    }
    banner_print(&(struct banner){
        .daemons = &machine->daemons,
        .masters = machine->masters,
        .token = token,
        .is_default_credential = has_master && credentials_make_default(plan),
    });
    return CTL_OK;
}

static enum ctl_exit run(struct machine *machine)
{
    struct plan *plan = &machine->plan;
    unsetenv("GFS_MASTER"); /* it may name another cluster */
    if (!plan->installs) {
        supervisor_catch_signals();
    }
    enum ctl_exit result = start(machine) == CTL_OK ? announce(machine) : CTL_FAILED;
    gfs_disconnect(machine->admin);
    gfs_disconnect(machine->ctl->fs);
    machine->ctl->fs = NULL;
    if (result == CTL_OK && !plan->installs) {
        log_start_writer(); /* a stalled terminal must not delay a restart or a stop */
        supervisor_watch(machine->ctl, plan->layout.children, plan->layout.child_count, true,
                         UINT64_MAX);
    }
    daemons_stop(&machine->daemons);
    return supervisor_is_stopping() ? CTL_OK : result;
}

/* ---- the commands ---- */
static enum ctl_exit create_cluster(struct plan *plan)
{
    const struct ctl *ctl = plan->ctl;
    const char *masters = ctl->values[CTL_OPTION_GROUP_SIZE];
    bool is_first = plan_get(plan, SETTING_MASTERS) != NULL;
    if (!is_first && (!plan->is_new || credentials_any(plan) != NULL)) {
        return ctl_fail(ctl, "this machine has joined a cluster; start it with gfsctl join");
    }
    if (masters != NULL || !is_first) {
        settings_set(&plan->settings, SETTING_MASTERS, masters != NULL ? masters : DEFAULT_MASTERS);
    }
    if (credentials_any(plan) != NULL) {
        return credentials_join(plan, NULL);
    }
    for (int i = 0; i < plan->layout.dir_count; i++) {
        const char *dir = plan->layout.dirs[i].path;
        if (local_files_exist(dir, "chunkserver/STAMP") || local_files_exist(dir, "master/STAMP")) {
            return ctl_fail(ctl,
                            "%s holds data of a cluster, but %s has no credentials; repeat the "
                            "original command with all disks mounted, or use gfsctl join",
                            dir, plan->layout.home);
        }
    }
    if (child_check_program(ctl, plan->layout.bin, "gfs-master") != CTL_OK ||
        plan_save(plan) != CTL_OK) {
        return CTL_FAILED;
    }
    return credentials_create_ca(plan);
}

static enum ctl_exit set_up(struct ctl *ctl, bool creates, const struct join_token *token)
{
    if (ctl->master != NULL && token == NULL) {
        return ctl_usage(
            ctl,
            "--master only replaces the addresses in a token; did you mean --listen or --masters?");
    }
    struct machine *machine = ctl_alloc(sizeof *machine);
    memset(machine, 0, sizeof *machine);
    machine->ctl = ctl;
    machine->daemons.plan = &machine->plan;
    enum ctl_exit result = plan_open(&machine->plan, ctl, token != NULL ? token->masters : NULL);
    if (result == CTL_OK) {
        result = creates ? create_cluster(&machine->plan) : credentials_join(&machine->plan, token);
    }
    if (result == CTL_OK) {
        result = run(machine);
    }
    plan_release(&machine->plan);
    free(machine);
    return result;
}

enum ctl_exit machine_init(struct ctl *ctl)
{
    const char *masters = ctl->values[CTL_OPTION_GROUP_SIZE];
    struct join_token token;
    if (masters != NULL && (strlen(masters) != 1 || strchr("13579", masters[0]) == NULL)) {
        return ctl_usage(ctl, "--masters must be 1, 3, 5, 7 or 9");
    }
    if (ctl->arg_count > 0 && join_token_parse(ctl->args[0], &token) == NULL) {
        return ctl_usage(ctl, "init creates a new cluster; use the token with gfsctl join");
    }
    return set_up(ctl, true, NULL);
}

enum ctl_exit machine_join(struct ctl *ctl)
{
    struct join_token token;
    for (int i = 0; i < ctl->arg_count; i++) {
        if (strcmp(ctl->args[i], "DIR...") == 0) {
            return ctl_usage(ctl,
                             "replace DIR... by one directory on each disk, such as /srv/disk1");
        }
        if (i > 0 && join_token_parse(ctl->args[i], &token) == NULL) {
            return ctl_usage(ctl, "the token comes before the directories");
        }
    }
    const char *first = ctl->arg_count > 0 ? ctl->args[0] : "/";
    if (first[0] == '/' || first[0] == '.' || local_files_exist(first, SETTINGS_FILE)) {
        return plan_exists(ctl) ? set_up(ctl, false, NULL)
                                : ctl_usage(ctl, "a machine that has not joined yet needs a TOKEN, "
                                                 "from gfsctl init or gfsctl token create");
    }
    enum ctl_exit result = tokens_read(ctl, first, &token);
    if (result != CTL_OK) {
        return result;
    }
    memset((char *)(uintptr_t)first, '*', strlen(first)); /* every user can read a command line */
    ctl->arg_count--;
    memmove(ctl->args, ctl->args + 1, (size_t)ctl->arg_count * sizeof *ctl->args);
    return set_up(ctl, false, &token);
}
