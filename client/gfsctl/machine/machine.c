/*
 * The steps of init, join and recover. Each one finds out whether it is done already, so the same
 * code sets a machine up, continues after a crash, and starts the machine again.
 */
#include "machine.h"

#include <stdlib.h>
#include <string.h>
#include <unistd.h>

#include "banner.h"
#include "client/gfsctl/users/users.h"
#include "common/process/process.h"
#include "credentials.h"
#include "local_files.h"
#include "membership.h"
#include "new_disks.h"
#include "recovery.h"

#define DEFAULT_MASTERS "3"

enum action { ACTION_INIT, ACTION_JOIN, ACTION_RECOVER };

/* ---- starting ---- */
/* The daemons do not depend on the administrator, who may have been revoked. */
static enum gfs_err connect_as_admin(struct machine *machine)
{
    enum gfs_err err = steps_connect(machine, PLAN_ADMIN, &machine->admin);
    if (err == GFS_OK || connect_is_silence(err)) {
        return err;
    }
    ctl_fail(machine->ctl,
             "warning: %s; for a new administrator, delete %s and repeat this command",
             OUT_SAFE(machine->why), machine->plan.credentials[PLAN_ADMIN]);
    return GFS_OK;
}

/* The only master has moved, and its machine's credentials still list the old address. */
static enum gfs_err follow_master(struct machine *machine)
{
    const struct plan *plan = &machine->plan;
    const char *listen = plan_get(plan, SETTING_LISTEN);
    bool is_alone = plan_get(plan, SETTING_JOIN) == NULL &&
                    !local_files_exist(plan->layout.home, "master/raft");
    if (!is_alone || !enrolment_masters(plan->credentials[PLAN_MASTER], machine->masters) ||
        connect_is_same_cluster(machine->masters, listen)) {
        return GFS_OK;
    }
    return credentials_redirect(plan, listen, machine->why);
}

static enum ctl_exit start_master(struct machine *machine)
{
    struct plan *plan = &machine->plan;
    bool recovers = recovery_is_unfinished(plan);
    if (!recovers &&
        (recovery_check_not_begun(plan) != CTL_OK || membership_prepare(machine) != CTL_OK)) {
        return CTL_FAILED;
    }
    if (plan_save(plan) != CTL_OK || (plan->restarts && daemons_stop_units(plan) != CTL_OK) ||
        daemons_start_master(&machine->daemons) != CTL_OK) {
        return CTL_FAILED;
    }
    if (recovers) {
        return recovery_finish(machine);
    }
    return steps_retry(machine, follow_master) == CTL_OK ? steps_retry(machine, steps_reach_cluster)
                                                         : CTL_FAILED;
}

/* A rebuild needs this machine's chunkservers, and all else needs its result. */
static enum ctl_exit help_rebuild(struct machine *machine)
{
    if (steps_retry(machine, recovery_ask) != CTL_OK) {
        return CTL_FAILED;
    }
    if (!machine->is_rebuilding) {
        return CTL_OK;
    }
    ctl_fail(machine->ctl,
             "waiting for gfsctl rebuild go, on the machine that runs gfsctl recover");
    return daemons_start_servers(&machine->daemons) == CTL_OK ? recovery_await_rebuild(machine)
                                                              : CTL_FAILED;
}

static enum ctl_exit become_admin(struct machine *machine)
{
    if (membership_enter(machine) != CTL_OK || credentials_complete(&machine->plan) != CTL_OK) {
        return CTL_FAILED;
    }
    return steps_retry(machine, connect_as_admin);
}

static enum ctl_exit start(struct machine *machine)
{
    struct daemons *daemons = &machine->daemons;
    bool has_master = plan_has_credential(&machine->plan, PLAN_MASTER);
    if (start_master(machine) != CTL_OK || help_rebuild(machine) != CTL_OK ||
        (has_master && become_admin(machine) != CTL_OK) ||
        daemons_start_servers(daemons) != CTL_OK) {
        return CTL_FAILED;
    }
    if (ctl_has(machine->ctl, CTL_OPTION_NEW_DISKS) && new_disks_start(machine) != CTL_OK) {
        return CTL_FAILED;
    }
    if ((has_master ? steps_retry(machine, steps_find_servers) : daemons_await_refusals(daemons)) !=
            CTL_OK ||
        daemons_start_gateway(daemons, machine->admin) != CTL_OK ||
        daemons_start_replication(daemons) != CTL_OK || daemons_start_backups(daemons) != CTL_OK) {
        return CTL_FAILED;
    }
    return daemons_start_mount(daemons);
}

static enum ctl_exit announce(const struct machine *machine)
{
    const struct plan *plan = &machine->plan;
    bool has_master = plan_has_credential(plan, PLAN_MASTER);
    char token[JOIN_TOKEN_TEXT_BYTES] = "";
    if (has_master && plan_get(plan, SETTING_MASTERS) != NULL &&
        credentials_invite(plan, machine->masters, token) != CTL_OK) {
        return CTL_FAILED;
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
    if (!plan->installs) {
        supervisor_catch_signals();
    }
    enum ctl_exit result = start(machine) == CTL_OK ? announce(machine) : CTL_FAILED;
    if (result == CTL_OK && ctl_has(machine->ctl, CTL_OPTION_NEW_DISKS)) {
        new_disks_show_repair(machine);
    }
    steps_disconnect(machine);
    if (result == CTL_OK && !plan->installs) {
        log_start_writer(); /* a stalled terminal must not delay a restart or a stop */
        supervisor_watch(machine->ctl, plan->layout.children, plan->layout.child_count, true,
                         UINT64_MAX);
    }
    daemons_stop(&machine->daemons);
    if (supervisor_is_stopping()) {
        return CTL_OK;
    }
    return machine->daemons.failed_count > 0 ? CTL_FAILED : result;
}

/* ---- the commands ---- */
static enum ctl_exit create_cluster(struct plan *plan)
{
    const struct ctl *ctl = plan->ctl;
    const char *masters = ctl->values[CTL_OPTION_GROUP_SIZE];
    bool is_first = plan_get(plan, SETTING_MASTERS) != NULL;
    if (!is_first && (!plan->is_new || credentials_any(plan) != NULL)) {
        return ctl_fail(ctl, "this machine has joined a cluster; start it with gfsctl join, or run "
                             "gfsctl leave first");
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
            return ctl_fail(
                ctl,
                "%s holds data of a cluster, but %s has no credentials; repeat the "
                "original command with all disks mounted, or use gfsctl join or recover",
                dir, plan->layout.home);
        }
    }
    if (child_check_program(ctl, plan->layout.bin, "gfs-master") != CTL_OK ||
        plan_save(plan) != CTL_OK) {
        return CTL_FAILED;
    }
    return credentials_create_ca(plan);
}

static enum ctl_exit join_cluster(struct plan *plan, const struct join_token *token)
{
    return token != NULL && recovery_is_unfinished(plan) ? recovery_give_up(plan, token)
                                                         : credentials_join(plan, token);
}

static enum ctl_exit set_up(struct ctl *ctl, enum action action, const struct join_token *token)
{
    const char *masters = ctl->values[CTL_OPTION_GROUP_SIZE];
    if (ctl->master != NULL && action != ACTION_JOIN) {
        return ctl_usage(ctl, "--master is for join; did you mean --listen or --masters?");
    }
    if (masters != NULL && (strlen(masters) != 1 || strchr("13579", masters[0]) == NULL)) {
        return ctl_usage(ctl, "--masters must be 1, 3, 5, 7 or 9");
    }
    struct machine *machine = steps_new(ctl);
    enum ctl_exit result = plan_open(&machine->plan, ctl, token != NULL ? token->masters : NULL);
    if (result == CTL_OK) {
        result = new_disks_check(&machine->plan);
    }
    if (result == CTL_OK && token == NULL && recovery_is_unfinished(&machine->plan)) {
        result = recovery_check_still_needed(&machine->plan);
    }
    if (result == CTL_OK) {
        result = action == ACTION_INIT      ? create_cluster(&machine->plan)
                 : action == ACTION_RECOVER ? recovery_begin(machine)
                                            : join_cluster(&machine->plan, token);
    }
    if (result == CTL_OK) {
        result = run(machine);
    }
    steps_free(machine);
    return result;
}

static enum ctl_exit machine_init(struct ctl *ctl)
{
    struct join_token token;
    if (ctl->arg_count > 0 && join_token_parse(ctl->args[0], &token) == NULL) {
        return ctl_usage(ctl, "init creates a new cluster; use the token with gfsctl join");
    }
    return set_up(ctl, ACTION_INIT, NULL);
}

COMMAND("init", "[--install] [--s3 ADDR:PORT] [--mount DIR] DIR...",
        "create a secure cluster, with this machine as its first",
        "Creates the certificate authority, a master, a chunkserver for each DIR and an "
        "administrator's credential, and prints the command for the other machines. Name one DIR "
        "on each disk.\n\n"
        "The daemons run in the foreground until Ctrl-C, or with --install under systemd. "
        "Repeating the command continues with the same cluster, and adds any new DIR, gateway or "
        "mount. See docs/guide/cluster.md.",
        "gfsctl init --install /srv/disk1 /srv/disk2\n"
        "gfsctl init --install --s3 0.0.0.0:7490 --mount /mnt/gfs /srv/disk1\n"
        "gfsctl init --listen 10.0.0.1 --masters 5 data",
        (MACHINE_OPTIONS, CTL_WITH(GROUP_SIZE)), 0, -1, ctl_no_check, machine_init, SET_UP, 2);

static enum ctl_exit machine_recover(struct ctl *ctl)
{
    struct join_token token;
    if (ctl->arg_count > 0 && join_token_parse(ctl->args[0], &token) == NULL) {
        return ctl_usage(ctl, "recover runs on one machine only; use the token with gfsctl join");
    }
    if (ctl_has(ctl, CTL_OPTION_BACKUP) && ctl_has(ctl, CTL_OPTION_REBUILD)) {
        return ctl_usage(ctl, "choose --backup or --rebuild");
    }
    return set_up(ctl, ACTION_RECOVER, NULL);
}

COMMAND("recover", "[--install] [--backup PATH] [--credential FILE] DIR...",
        "start a cluster again after most or all of its masters were lost",
        "Run it on one machine, which gets the cluster's only master, and prints the command for "
        "the others. It uses this machine's metadata if there is any, and else collects it from "
        "the chunkservers. A machine that has lost its state needs the saved credential of a "
        "master. With a new --listen, it moves the cluster to new addresses.\n\n"
        "It refuses while the cluster has a leader. Without --force, it neither replaces this "
        "machine's metadata, nor goes on with metadata that lacks changes. See "
        "docs/reference/disasters.md.",
        "gfsctl recover --install\n"
        "gfsctl recover --install --credential master.cred /srv/disk1\n"
        "gfsctl recover --install --backup /var/backups",
        (MACHINE_OPTIONS, CTL_WITH(GROUP_SIZE), CTL_WITH(BACKUP), CTL_WITH(REBUILD),
         CTL_WITH(MACHINE_ANYWAY)),
        0, -1, ctl_no_check, machine_recover, SET_UP, 5);

static enum ctl_exit machine_join(struct ctl *ctl)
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
    if (ctl_has(ctl, CTL_OPTION_NEW_DISKS)
            ? ctl->arg_count == 0 || join_token_parse(first, &token) == NULL
            : ctl_has(ctl, CTL_OPTION_DATA_LOST)) {
        return ctl_usage(ctl, "replace a disk with --replace [--force] DIR, without a token; for a "
                              "machine, use gfsctl token create --replace");
    }
    if (first[0] == '/' || first[0] == '.' || local_files_exist(first, ".")) {
        const char *advice =
            plan_advise_install(ctl, "a machine that has not joined yet needs a TOKEN, from gfsctl "
                                     "init or gfsctl token create");
        return plan_exists(ctl) ? set_up(ctl, ACTION_JOIN, NULL) : ctl_usage(ctl, "%s", advice);
    }
    enum ctl_exit result = tokens_read(ctl, first, &token);
    if (result != CTL_OK) {
        return result;
    }
    memset((char *)(uintptr_t)first, '*', strlen(first)); /* every user can read a command line */
    ctl->arg_count--;
    memmove(ctl->args, ctl->args + 1, (size_t)ctl->arg_count * sizeof *ctl->args);
    return set_up(ctl, ACTION_JOIN, &token);
}

COMMAND("join", "[--install] [--s3 ADDR:PORT] [--mount DIR] TOKEN DIR...",
        "add this machine to a cluster",
        "Gets this machine's credentials with the TOKEN of gfsctl init or gfsctl token create, and "
        "adds a chunkserver for each DIR. The first two machines that use the token of init also "
        "run a master. A TOKEN of - is read from standard input.\n\n"
        "The daemons run as for init. A machine that has joined needs no TOKEN to start again or "
        "to add a DIR, which must then begin with / or a dot. A new --listen moves the machine to "
        "that address, and a new TOKEN replaces revoked credentials.\n\n"
        "--replace forgets the chunkserver whose disk was at DIR, and starts a new one. It leaves "
        "a DIR with data alone, and refuses if the old disk had the last replica of a chunk.",
        "gfsctl join --install TOKEN /srv/disk1 /srv/disk2\n"
        "gfsctl join --install --no-master --mount /mnt/gfs TOKEN\n"
        "gfsctl join --install /srv/disk3\n"
        "gfsctl join --install --replace /srv/disk1",
        (MACHINE_OPTIONS, CTL_WITH(NO_MASTER), CTL_WITH(NEW_DISKS), CTL_WITH(DATA_LOST)), 0, -1,
        ctl_no_check, machine_join, SET_UP, 3);
