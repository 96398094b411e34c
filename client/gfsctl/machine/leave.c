/* gfsctl leave: takes this machine out of its cluster. It may be repeated after any step. */
#include <stdlib.h>
#include <string.h>
#include <unistd.h>

#include "client/gfsctl/backup/backup.h"
#include "client/gfsctl/cluster/cluster.h"
#include "client/lib/ca/ca.h"
#include "common/process/process.h"
#include "credentials.h"
#include "local_files.h"
#include "machine.h"
#include "recovery.h"

#define LEADER_MS 10000
#define OR_FORCE  ", or pass --force"

static bool is_forced(const struct machine *machine)
{
    return ctl_has(machine->ctl, CTL_OPTION_MACHINE_ANYWAY);
}

static bool is_own(const struct plan *plan, const struct gfs_server_info *server)
{
    for (int i = 0; i < SETTINGS_DISKS_MAX; i++) {
        struct daemon_dir dir;
        char addr[ADDR_TEXT_MAX_BYTES];
        uint8_t id[GFS_UUID_BYTES];
        plan_address(plan, 1 + i, addr);
        if (plan_inspect_disk(plan, i, &dir)
                ? uuid_parse(server->id, id) && memcmp(id, dir.server_id, sizeof id) == 0
                : plan_get(plan, SETTING_DISK + i) != NULL && strcmp(server->addr, addr) == 0) {
            return true;
        }
    }
    return false;
}

/* A machine with the only master takes the cluster with it, and no other may hold replicas. */
static enum ctl_exit check_servers(struct machine *machine, bool is_only_master)
{
    struct gfs_server_info *servers = NULL;
    size_t count = 0;
    enum gfs_err err = gfs_servers(machine->ctl->fs, &servers, &count);
    enum ctl_exit result = err == GFS_OK ? CTL_OK : ctl_fail_gfs(machine->ctl, err, NULL);
    for (size_t i = 0; result == CTL_OK && i < count; i++) {
        const struct gfs_server_info *server = &servers[i];
        bool is_drained = server->duty == GFS_SERVER_DRAINING && server->drain.drained;
        if (is_only_master && !is_own(&machine->plan, server)) {
            result = ctl_fail(machine->ctl,
                              "this machine has the only master, which chunkserver %s needs; add "
                              "another master first" OR_FORCE,
                              OUT_SAFE(server->addr));
        } else if (!is_only_master && is_own(&machine->plan, server) && !is_drained &&
                   (server->chunks > 0 || server->capacity_bytes == 0)) {
            result = ctl_fail(machine->ctl,
                              "chunkserver %s may hold replicas; while it runs, move them away "
                              "with gfsctl drain --wait %s" OR_FORCE,
                              OUT_SAFE(server->addr), OUT_SAFE(server->addr));
        }
    }
    gfs_free(servers);
    return result;
}

static enum gfs_err remove_master(struct machine *machine)
{
    enum gfs_err err = masters_remove(machine->ctl->fs, plan_get(&machine->plan, SETTING_LISTEN));
    return err == GFS_ERR_NOT_FOUND ? GFS_OK : steps_note(machine, err);
}

static enum gfs_err forget_servers(struct machine *machine)
{
    struct gfs_server_info *servers = NULL;
    size_t count = 0;
    enum gfs_err err = gfs_servers(machine->ctl->fs, &servers, &count);
    for (size_t i = 0; err == GFS_OK && i < count; i++) {
        if (is_own(&machine->plan, &servers[i])) {
            err = gfs_forget(machine->ctl->fs, servers[i].id, is_forced(machine), NULL);
        }
    }
    steps_note(machine, err);
    gfs_free(servers);
    return err == GFS_ERR_SERVER_UP ? GFS_ERR_BUSY : err;
}

/* The revocation may end this connection before the reply. */
static enum gfs_err revoke_machine(struct machine *machine)
{
    const struct plan *plan = &machine->plan;
    char detail[AUTH_DETAIL_BYTES];
    enum gfs_err err = ca_revoke_machine(machine->ctl->fs, plan->name);
    steps_note(machine, err);
    if (err != GFS_OK &&
        renewal_is_revoked(renewal_run(credentials_any(plan), "", STEPS_CALL_MS, detail), detail)) {
        return GFS_OK;
    }
    return err;
}

static enum ctl_exit connect_as_admin(struct machine *machine)
{
    const struct plan *plan = &machine->plan;
    struct ctl *ctl = machine->ctl;
    if (plan_has_credential(plan, PLAN_MASTER)) {
        return steps_retry(machine, steps_connect_as_master);
    }
    if (steps_connect_as_operator(machine, &ctl->fs) == GFS_OK) {
        return CTL_OK;
    }
    return ctl_fail(ctl,
                    "this needs an administrator's --credential; or have one drain and forget this "
                    "machine's chunkservers and run gfsctl ca revoke host:%s, and then repeat it",
                    plan->name);
}

/* A revoked machine cannot list the chunkservers, so the refusal of its renewal has to tell. */
static enum ctl_exit check_revoked(const struct machine *machine)
{
    const struct plan *plan = &machine->plan;
    struct daemon_dir dir;
    for (int i = 0; i < SETTINGS_DISKS_MAX; i++) {
        if (strstr(machine->why, AUTH_HOLDS_REPLICAS) != NULL && plan_inspect_disk(plan, i, &dir)) {
            return ctl_fail(plan->ctl,
                            "this machine is revoked, and may hold replicas; join with a new token "
                            "and drain it, or have its chunkservers forgotten" OR_FORCE);
        }
    }
    return CTL_OK;
}

static enum ctl_exit sign_off(struct machine *machine)
{
    struct plan *plan = &machine->plan;
    const char *credential = credentials_any(plan);
    bool has_master = plan_has_credential(plan, PLAN_MASTER);
    if (credential == NULL || !enrolment_masters(credential, machine->masters)) {
        return CTL_OK;
    }
    bool is_only_master = strcmp(machine->masters, plan_get(plan, SETTING_LISTEN)) == 0;
    if (is_only_master && is_forced(machine)) {
        return CTL_OK;
    }
    /* The others may need its vote. */
    if (has_master && local_files_exist(plan->layout.home, "master/STAMP") &&
        addr_is_local(plan_get(plan, SETTING_LISTEN)) &&
        daemons_start_master(&machine->daemons) != CTL_OK && !is_forced(machine)) {
        return CTL_FAILED;
    }
    enum gfs_err err = renewal_run(credential, "", LEADER_MS, machine->why);
    if (renewal_is_revoked(err, machine->why)) {
        return check_revoked(machine);
    }
    if (err != GFS_OK || !enrolment_masters(credential, machine->masters)) {
        return ctl_fail(plan->ctl, "cannot tell the cluster: %s%s", OUT_SAFE(machine->why),
                        is_forced(machine) ? "" : "; start its masters" OR_FORCE);
    }
    if (connect_as_admin(machine) != CTL_OK ||
        (!is_forced(machine) && check_servers(machine, is_only_master) != CTL_OK)) {
        return CTL_FAILED;
    }
    if (is_only_master) {
        return CTL_OK;
    }
    if (has_master && steps_retry(machine, remove_master) != CTL_OK) {
        return CTL_FAILED;
    }
    daemons_stop(&machine->daemons);
    plan->layout.child_count = plan->layout.master_count = 0;
    if (daemons_stop_units(plan) != CTL_OK || steps_retry(machine, forget_servers) != CTL_OK) {
        return CTL_FAILED;
    }
    return steps_retry(machine, revoke_machine);
}

/* `names` is NULL-terminated. */
static enum ctl_exit put_away(const struct ctl *ctl, const char *dir, const char *kept,
                              const char *const *names)
{
    enum ctl_exit result = CTL_OK;
    for (; result == CTL_OK && *names != NULL; names++) {
        char from[PATH_MAX], to[PATH_MAX];
        if (!local_files_exist(dir, *names)) {
            continue;
        }
        if (kept == NULL) {
            snprintf(from, sizeof from, "%s/%s", dir, *names);
            result =
                LOCAL_FILES_RUN(ctl, "rm", "-rf", "--one-file-system", from) ? CTL_OK : CTL_FAILED;
            continue;
        }
        snprintf(to, sizeof to, "%s/%s", dir, kept);
        result = local_files_mkdir(ctl, to, 0700);
        snprintf(to, sizeof to, "%s/%s", kept, *names);
        result = result == CTL_OK ? local_files_move(ctl, dir, *names, to) : result;
    }
    return result;
}

/* machine.conf goes last, so that the command can be repeated. */
static enum ctl_exit clear_directories(const struct plan *plan)
{
    static const char *const of_disk[] = {"chunkserver", BACKUP_DAILY_DIR, PLAN_NAME_FILE, NULL};
    static const char *const of_state[] = {"master",
                                           "token",
                                           RECOVERY_FILE,
                                           RECOVERY_OLD_GROUP_FILE,
                                           BACKUP_DAILY_DIR,
                                           BACKUP_ARCHIVE_CONFIG,
                                           "credentials",
                                           SETTINGS_FILE,
                                           NULL};
    const struct ctl *ctl = plan->ctl;
    char name[LOCAL_FILES_NAME_BYTES];
    local_files_dated_name("left", name);
    if (local_files_exist(plan->layout.home, BACKUP_ARCHIVE_CONFIG)) {
        ctl_fail(ctl,
                 "note: this machine made the daily archive; schedule it again on another one");
    }
    const char *kept = ctl_has(ctl, CTL_OPTION_DELETE_DATA) ? NULL : name;
    bool has_skipped = false;
    for (int i = SETTING_DISK; i < SETTING_COUNT; i++) {
        const char *disk = plan_get(plan, i);
        bool is_foreign = plan->is_foreign[i - SETTING_DISK];
        if (disk != NULL && (is_foreign || !local_files_exist(disk, "chunkserver"))) {
            has_skipped = true;
            ctl_fail(ctl, "warning: %s %s", disk,
                     is_foreign ? "keeps the data of another machine"
                                : "has no chunkserver/; if its disk is not mounted, the data is "
                                  "still on that disk");
        }
        if (disk != NULL && !is_foreign && put_away(ctl, disk, kept, of_disk) != CTL_OK) {
            return CTL_FAILED;
        }
    }
    if (put_away(ctl, plan->layout.home, kept, of_state) != CTL_OK) {
        return CTL_FAILED;
    }
    if (ctl->json) {
        cJSON *object = out_object();
        out_add_text(object, "name", plan->name);
        out_add_text(object, "kept", kept != NULL ? kept : "");
        out_json(object);
    } else if (kept != NULL) {
        printf(
            "This machine has left its cluster. Its data is kept in %s, in %s and on each disk.\n",
            kept, plan->layout.home);
    } else {
        printf("This machine has left its cluster, and its data is deleted%s.\n",
               has_skipped ? ", except as noted above" : "");
    }
    return CTL_OK;
}

static enum ctl_exit machine_leave(struct ctl *ctl)
{
    struct machine *machine = steps_new(ctl);
    enum ctl_exit result = plan_load(&machine->plan, ctl);
    if (result == CTL_OK) {
        result = sign_off(machine);
        steps_disconnect(machine);
        daemons_stop(&machine->daemons);
        if (result != CTL_OK && is_forced(machine)) {
            ctl_fail(ctl, "warning: the cluster may still list this machine, as %s",
                     machine->plan.name);
            result = CTL_OK;
        }
    }
    if (result == CTL_OK) {
        result = daemons_remove_units(&machine->plan);
    }
    if (result == CTL_OK) {
        result = clear_directories(&machine->plan);
    }
    steps_free(machine);
    return result;
}

COMMAND("leave", "[--delete] [--force] [DIR]", "take this machine out of its cluster",
        "Removes this machine's master and chunkservers from the cluster, revokes its credentials "
        "and removes its units. Its data is moved to a directory left-DATE on each disk, so the "
        "machine can join another cluster. A machine that runs in the foreground must be stopped "
        "first, and needs its first DIR.\n\n"
        "Without --force, it refuses while the machine holds replicas, has the only master of "
        "other machines, or cannot reach the cluster.",
        "gfsctl leave\n"
        "gfsctl leave --delete data",
        (CTL_WITH(DELETE_DATA), CTL_WITH(MACHINE_ANYWAY), CTL_WITH(STATE), CTL_WITH(BIN),
         CTL_WITH(LOCAL)),
        0, 1, ctl_no_check, machine_leave, SET_UP, 4);
