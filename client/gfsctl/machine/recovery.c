#include "recovery.h"

#include <errno.h>
#include <stdlib.h>
#include <string.h>
#include <sys/param.h>
#include <time.h>
#include <unistd.h>

#include "client/gfsctl/backup/backup.h"
#include "client/gfsctl/users/users.h"
#include "client/lib/ca/ca.h"
#include "common/health/health.h"
#include "common/loop/loop.h"
#include "common/masters/masters.h"
#include "common/process/process.h"
#include "credentials.h"
#include "local_files.h"

#define RESTORED     "master.restored"
#define TERM_START_S 1577836800 /* 2020 */
#define TERM_MAX     4000000000
#define TERMS_AHEAD  1000
#define POLL_US      250000
/* All have registered by then, however long their reports take. */
#define SERVERS_WAIT_US 60000000

bool recovery_is_unfinished(const struct plan *plan)
{
    return local_files_exist(plan->layout.home, RECOVERY_FILE);
}

static enum ctl_exit remove_state(const struct plan *plan, const char *name)
{
    char path[PATH_MAX];
    snprintf(path, sizeof path, "%s/%s", plan->layout.home, name);
    return (unlink(path) == 0 || errno == ENOENT) && whole_file_sync_name(path)
               ? CTL_OK
               : ctl_fail(plan->ctl, "cannot remove %s: %s", path, strerror(errno));
}

/* ---- before the master starts ---- */
/* The new credential lists only this machine. */
static enum ctl_exit remember_old_group(const struct plan *plan, const char *credential)
{
    char path[PATH_MAX], masters[AUTH_MASTERS_BYTES];
    snprintf(path, sizeof path, "%s/" RECOVERY_OLD_GROUP_FILE, plan->layout.home);
    return !recovery_is_unfinished(plan) && enrolment_masters(credential, masters)
               ? local_files_write(plan->ctl, path, 0644, masters)
               : CTL_OK;
}

/* A renewal would ask too, but would change the credential. */
static bool has_leader(const struct plan *plan, const char *masters)
{
    const struct gfs_options options = {.timeout_ms = STEPS_CALL_MS,
                                        .credential = plan->credentials[PLAN_MASTER]};
    char text[GFS_ROLLBACK_TEXT_BYTES];
    struct gfs *fs = NULL;
    uint32_t state = 0;
    bool answers = gfs_connect(masters, &options, &fs) == GFS_OK &&
                   gfs_rollback(fs, false, &state, text, sizeof text) == GFS_OK;
    gfs_disconnect(fs);
    return answers;
}

enum ctl_exit recovery_check_still_needed(const struct plan *plan)
{
    char path[PATH_MAX], masters[AUTH_MASTERS_BYTES];
    snprintf(path, sizeof path, "%s/" RECOVERY_OLD_GROUP_FILE, plan->layout.home);
    FILE *file = fopen(path, "re");
    if (file == NULL) {
        return errno == ENOENT ? CTL_OK : ctl_fail(plan->ctl, "%s: %s", path, strerror(errno));
    }
    bool is_known = fgets(masters, sizeof masters, file) != NULL;
    fclose(file);
    if (daemons_stop_units(plan) != CTL_OK) { /* its own master must not answer */
        return CTL_FAILED;
    }
    if (is_known && has_leader(plan, masters)) {
        return ctl_fail(plan->ctl, "the cluster has a leader again, so this recovery cannot go on; "
                                   "join with a new token, as docs/reference/disasters.md shows");
    }
    return CTL_OK;
}

static bool has_metadata(const struct plan *plan)
{
    return local_files_exist(plan->layout.home, "master/meta");
}

struct offer {
    char *path; /* NULL: none */
    time_t made_s;
};

/* Each directory has numbers of its own, so the time decides between them. */
static void consider_backup(struct offer *offer, const char *dir)
{
    char *path = dir != NULL ? backup_newest_daily(dir) : NULL;
    struct stat st;
    if (path == NULL || stat(path, &st) != 0 ||
        (offer->path != NULL && st.st_mtime < offer->made_s)) {
        free(path);
        return;
    }
    free(offer->path);
    *offer = (struct offer){path, st.st_mtime};
}

static void offer_backup(const struct plan *plan)
{
    struct offer offer = {0};
    consider_backup(&offer, plan->layout.home);
    for (int i = 0; i < SETTINGS_DISKS_MAX; i++) {
        consider_backup(&offer, plan->is_foreign[i] ? NULL : plan_get(plan, SETTING_DISK + i));
    }
    if (offer.path != NULL) {
        ctl_fail(plan->ctl,
                 "note: a rebuild has no S3 keys. The daily backup made %s ago has them, but lacks "
                 "the later changes; to restore it instead, repeat this command with %s--backup %s",
                 HEALTH_SPAN(MAX(time(NULL) - offer.made_s, 0)),
                 has_metadata(plan) ? "--force " : "", offer.path);
    }
    free(offer.path);
}

static enum ctl_exit check_may_begin(const struct plan *plan, const char *credential)
{
    const struct ctl *ctl = plan->ctl;
    char detail[AUTH_DETAIL_BYTES];
    bool replaces = ctl_has(ctl, CTL_OPTION_BACKUP) || ctl_has(ctl, CTL_OPTION_REBUILD);
    bool is_again = recovery_is_unfinished(plan);
    if (is_again && daemons_stop_units(plan) != CTL_OK) { /* its own master must not answer */
        return CTL_FAILED;
    }
    const char *own = credentials_any(plan);
    enum gfs_err err = renewal_run(own != NULL ? own : credential, "", STEPS_CALL_MS, detail);
    if (err == GFS_OK || err == GFS_ERR_ACCESS) {
        return ctl_fail(ctl, "the cluster has a leader, so use gfsctl join; to replace its "
                             "metadata, stop all masters first");
    }
    if (replaces && !is_again && has_metadata(plan) && !ctl_has(ctl, CTL_OPTION_MACHINE_ANYWAY)) {
        return ctl_fail(ctl,
                        "%s/master has metadata, which may be newer; leave out --backup and "
                        "--rebuild to use it, or pass --force to set it aside",
                        plan->layout.home);
    }
    if (!ctl_has(ctl, CTL_OPTION_BACKUP) && (replaces || !has_metadata(plan))) {
        offer_backup(plan);
    }
    if (!has_metadata(plan) && !ctl_has(ctl, CTL_OPTION_BACKUP) && !plan_has_disks(plan)) {
        return ctl_fail(ctl, "this machine has neither metadata nor disks; name its DIRs, or pass "
                             "--backup");
    }
    return CTL_OK;
}

/* The old group's last term is unknown. It held less than an election a second, so the time is
 * above it; the disks tell if the clock is behind. */
static uint32_t choose_term(const struct plan *plan)
{
    int64_t term = MAX((int64_t)time(NULL) - TERM_START_S, TERMS_AHEAD);
    term = term < TERM_MAX ? term : TERMS_AHEAD;
    for (int i = 0; i < SETTINGS_DISKS_MAX; i++) {
        struct daemon_dir dir;
        if (plan_inspect_disk(plan, i, &dir)) {
            term = MAX(term, (int64_t)dir.term + TERMS_AHEAD);
        }
    }
    return (uint32_t)term;
}

static enum ctl_exit mark_directory(const struct plan *plan, const char *name)
{
    char path[PATH_MAX], term[16];
    snprintf(path, sizeof path, "%s/%s", plan->layout.home, name);
    if (local_files_mkdir(plan->ctl, path, 0700) != CTL_OK) {
        return CTL_FAILED;
    }
    snprintf(path, sizeof path, "%s/%s/" DAEMON_RECOVER_NAME, plan->layout.home, name);
    snprintf(term, sizeof term, "%u\n", choose_term(plan));
    return local_files_write(plan->ctl, path, 0644, term);
}

/* The restored master refuses an empty chunkserver in place of one that it knows, until that is
 * forgotten, and only a running cluster can forget it. So these count as replaced disks. */
static void skip_empty_disks(struct plan *plan)
{
    for (int i = 0; i < SETTINGS_DISKS_MAX; i++) {
        plan->is_new_disk[i] = plan->is_new_disk[i] &&
                               local_files_exist(plan_get(plan, SETTING_DISK + i), "chunkserver");
    }
}

/* The restored master would refuse this machine's chunkservers for ever. */
static enum ctl_exit check_same_cluster(const struct plan *plan, const char *restored)
{
    static const uint8_t UNKNOWN[GFS_UUID_BYTES];
    char detail[AUTH_DETAIL_BYTES];
    struct daemon_dir master, disk;
    if (daemon_dir_inspect(&master, restored, "master", detail) != GFS_OK) {
        return CTL_OK; /* the master says why when it starts */
    }
    bool has_other = false;
    for (int i = 0; i < SETTINGS_DISKS_MAX; i++) {
        if (plan_inspect_disk(plan, i, &disk) &&
            memcmp(disk.cluster_id, UNKNOWN, sizeof UNKNOWN) != 0) {
            if (memcmp(disk.cluster_id, master.cluster_id, sizeof UNKNOWN) == 0) {
                return CTL_OK;
            }
            has_other = true;
        }
    }
    return has_other ? ctl_fail(plan->ctl,
                                "the backup and this machine's disks belong to different clusters")
                     : CTL_OK;
}

/* A backup that cannot be read changes nothing. */
static enum ctl_exit restore(struct machine *machine, const char *backup)
{
    const struct plan *plan = &machine->plan;
    char *restored = ctl_join(plan->layout.home, RESTORED);
    bool is_done = LOCAL_FILES_RUN(plan->ctl, "rm", "-rf", restored) &&
                   daemons_restore(&machine->daemons, backup, restored) == CTL_OK &&
                   check_same_cluster(plan, restored) == CTL_OK &&
                   daemons_stop_units(plan) == CTL_OK && mark_directory(plan, RESTORED) == CTL_OK &&
                   daemons_set_master_aside(plan) == CTL_OK &&
                   local_files_move(plan->ctl, plan->layout.home, RESTORED, "master") == CTL_OK;
    free(restored);
    return is_done ? CTL_OK : CTL_FAILED;
}

static enum ctl_exit prepare_data(struct machine *machine)
{
    const struct plan *plan = &machine->plan;
    if (ctl_has(plan->ctl, CTL_OPTION_BACKUP)) {
        skip_empty_disks(&machine->plan);
        return restore(machine, plan->ctl->values[CTL_OPTION_BACKUP]);
    }
    bool rebuilds = ctl_has(plan->ctl, CTL_OPTION_REBUILD) || !has_metadata(plan);
    if (daemons_stop_units(plan) != CTL_OK ||
        (rebuilds && daemons_set_master_aside(plan) != CTL_OK)) {
        return CTL_FAILED;
    }
    return mark_directory(plan, "master");
}

static void remember_group_size(struct plan *plan, const char *credential)
{
    const char *given = plan->ctl->values[CTL_OPTION_GROUP_SIZE];
    char masters[AUTH_MASTERS_BYTES], count[16];
    if (given != NULL) {
        settings_set(&plan->settings, SETTING_MASTERS, given);
    } else if (plan_get(plan, SETTING_MASTERS) == NULL && enrolment_masters(credential, masters)) {
        snprintf(count, sizeof count, "%u", masters_count(masters) | 1);
        settings_set(&plan->settings, SETTING_MASTERS, count);
        if (masters_count(masters) == 1) { /* it may have been saved before the others joined */
            ctl_fail(plan->ctl, "note: without --masters, the cluster gets one master, because "
                                "the credential names one");
        }
    }
    settings_set(&plan->settings, SETTING_JOIN, NULL);
    settings_set(&plan->settings, SETTING_MEMBER, NULL);
}

static enum ctl_exit begin(struct machine *machine)
{
    struct plan *plan = &machine->plan;
    const struct ctl *ctl = plan->ctl;
    const char *credential =
        ctl->credential != NULL ? ctl->credential : plan->credentials[PLAN_MASTER];
    if (ctl->credential == NULL && !plan_has_credential(plan, PLAN_MASTER)) {
        return ctl_fail(ctl, "this machine has no master's credential; pass the saved copy of one "
                             "with --credential FILE");
    }
    if (child_check_program(ctl, plan->layout.bin, "gfs-master") != CTL_OK ||
        credentials_check_saved(plan, credential) != CTL_OK ||
        check_may_begin(plan, credential) != CTL_OK) {
        return CTL_FAILED;
    }
    remember_group_size(plan, credential);
    return prepare_data(machine) == CTL_OK && plan_save(plan) == CTL_OK &&
                   remember_old_group(plan, credential) == CTL_OK
               ? credentials_start_over(plan, credential)
               : CTL_FAILED;
}

/* Repeating the command must not found yet another group: masters may have joined the last one. */
enum ctl_exit recovery_begin(struct machine *machine)
{
    const struct plan *plan = &machine->plan;
    const struct ctl *ctl = plan->ctl;
    const char *source = ctl_has(ctl, CTL_OPTION_BACKUP)    ? ctl->values[CTL_OPTION_BACKUP]
                         : ctl_has(ctl, CTL_OPTION_REBUILD) ? "--rebuild"
                                                            : NULL;
    char path[PATH_MAX];
    snprintf(path, sizeof path, "%s/" RECOVERY_FILE, plan->layout.home);
    if (recovery_is_unfinished(plan) && !plan_has_moved(plan) &&
        (source == NULL || local_files_equal(path, source))) {
        return CTL_OK;
    }
    return begin(machine) == CTL_OK
               ? local_files_write(ctl, path, 0644, source != NULL ? source : "")
               : CTL_FAILED;
}

enum ctl_exit recovery_check_not_begun(const struct plan *plan)
{
    if (local_files_exist(plan->layout.home, "master/" DAEMON_RECOVER_NAME)) {
        return ctl_fail(plan->ctl, "gfsctl recover was interrupted on this machine; repeat it");
    }
    return CTL_OK;
}

/* ---- once it runs ---- */
enum gfs_err recovery_ask(struct machine *machine)
{
    const struct plan *plan = &machine->plan;
    enum plan_role role = plan_has_credential(plan, PLAN_MASTER) ? PLAN_MASTER
                          : plan_has_credential(plan, PLAN_S3)   ? PLAN_S3
                                                                 : PLAN_MOUNT;
    struct gfs_master *masters = NULL;
    size_t count = 0;
    if (!plan_has_credential(plan, role)) {
        return GFS_OK;
    }
    enum gfs_err err = steps_connect(machine, role, &machine->ctl->fs);
    if (err == GFS_OK) {
        err = steps_note(machine, gfs_masters(machine->ctl->fs, &masters, &count));
    }
    if (err == GFS_OK) {
        machine->is_rebuilding = count == 1 && strcmp(masters[0].state, "rebuilding") == 0;
    }
    gfs_free(masters);
    return err;
}

/* What was issued during a rebuild may come from a retired CA. The master's credential and this
 * machine's then change, in any order. */
static enum gfs_err catch_up(struct machine *machine)
{
    enum gfs_err err = GFS_OK;
    steps_disconnect(machine);
    for (int role = 0; err == GFS_OK && role < PLAN_ADMIN; role++) {
        if (plan_has_credential(&machine->plan, role)) {
            err = renewal_run(machine->plan.credentials[role], "", STEPS_CALL_MS, machine->why);
        }
    }
    if (err == GFS_ERR_ACCESS) {
        return err;
    }
    return err == GFS_OK && recovery_ask(machine) == GFS_OK ? GFS_OK : GFS_ERR_BUSY;
}

/* Only the operator knows how many machines can still come, so it has no time limit. */
enum ctl_exit recovery_await_rebuild(struct machine *machine)
{
    while (machine->is_rebuilding) {
        clock_sleep_us(POLL_US);
        if (daemons_check(&machine->daemons) != CTL_OK ||
            (recovery_ask(machine) != GFS_OK && steps_retry(machine, catch_up) != CTL_OK)) {
            return CTL_FAILED;
        }
    }
    machine->follows_rebuild = true;
    return steps_retry(machine, catch_up);
}

static enum ctl_exit lead_rebuild(struct machine *machine, const char *token)
{
    const struct plan *plan = &machine->plan;
    if (remove_state(plan, RECOVERY_OLD_GROUP_FILE) != CTL_OK) {
        return CTL_FAILED;
    }
    fprintf(stderr,
            "The master is collecting its metadata from the chunkservers. On each other machine "
            "that has disks, run:\n  gfsctl join %s%s DIR...\nWhen all are back, run here:\n"
            "  gfsctl --credential %s rebuild go\n",
            plan->installs ? "--install " : "", token, plan->credentials[PLAN_MASTER]);
    return recovery_await_rebuild(machine);
}

static enum gfs_err check_current(struct machine *machine)
{
    char text[GFS_ROLLBACK_TEXT_BYTES];
    uint32_t state = 0;
    enum gfs_err err =
        steps_note(machine, gfs_rollback(machine->ctl->fs, false, &state, text, sizeof text));
    if (err != GFS_OK || state != GFS_METADATA_OUTDATED) {
        return err;
    }
    if (ctl_has(machine->ctl, CTL_OPTION_MACHINE_ANYWAY)) {
        return steps_note(machine, gfs_rollback(machine->ctl->fs, true, &state, text, sizeof text));
    }
    snprintf(machine->why, sizeof machine->why,
             "this master lacks changes that the chunkservers have seen; run gfsctl recover on "
             "another master's machine, or here with --rebuild, or with --force to give them up");
    (void)daemons_stop_units(&machine->plan);
    return GFS_ERR_OUTDATED;
}

/* The master warns about missing chunkservers once it takes them for dead. */
static bool expects_servers(const struct machine *machine)
{
    char warning[GFS_ROLLBACK_TEXT_BYTES];
    uint32_t state = 0;
    return gfs_rollback(machine->ctl->fs, false, &state, warning, sizeof warning) != GFS_OK ||
           (state == GFS_METADATA_UNCONFIRMED && warning[0] == '\0');
}

/* This machine's chunkservers may have stopped with its master, and then know no more than it. */
static enum ctl_exit await_other_servers(struct machine *machine)
{
    uint64_t until_us = clock_now_us() + SERVERS_WAIT_US;
    if (expects_servers(machine)) {
        ctl_fail(machine->ctl, "waiting for the chunkservers, which may have seen later changes");
    }
    while (expects_servers(machine) && clock_now_us() < until_us) {
        clock_sleep_us(POLL_US);
        if (daemons_check(&machine->daemons) != CTL_OK) {
            return CTL_FAILED;
        }
    }
    return CTL_OK;
}

/* is_replaced: the operator has asked for a restore or a rebuild. */
static enum ctl_exit bring_up(struct machine *machine, bool is_replaced)
{
    const struct plan *plan = &machine->plan;
    char token[JOIN_TOKEN_TEXT_BYTES];
    plan_address(plan, 0, machine->masters);
    if (steps_retry(machine, recovery_ask) != CTL_OK) {
        return CTL_FAILED;
    }
    bool is_rebuilding = machine->is_rebuilding;
    /* A backup may be older than the last rotation of the CA. */
    if (!is_rebuilding &&
        (steps_retry(machine, check_current) != CTL_OK ||
         ca_import_directory(plan->ctl, plan->credentials[PLAN_MASTER]) != CTL_OK)) {
        return CTL_FAILED;
    }
    if (credentials_reissue(plan, token) != CTL_OK ||
        daemons_start_servers(&machine->daemons) != CTL_OK ||
        (is_rebuilding && lead_rebuild(machine, token) != CTL_OK)) {
        return CTL_FAILED;
    }
    steps_disconnect(machine);
    /* An outdated master renews nothing, and the chunkservers tell whether it is one. */
    if (steps_retry(machine, steps_connect_as_master) != CTL_OK ||
        steps_retry(machine, steps_find_servers) != CTL_OK ||
        (!is_replaced && !is_rebuilding && await_other_servers(machine) != CTL_OK) ||
        steps_retry(machine, check_current) != CTL_OK) {
        return CTL_FAILED;
    }
    return steps_retry(machine, steps_reach_cluster);
}

static enum ctl_exit mark_finished(const struct plan *plan)
{
    return remove_state(plan, RECOVERY_OLD_GROUP_FILE) == CTL_OK ? remove_state(plan, RECOVERY_FILE)
                                                                 : CTL_FAILED;
}

static bool name_key(void *ctl, const struct gfs_s3_key *key)
{
    ctl_fail(ctl,
             "warning: the S3 key %s of %s is valid as in the backup; if it was removed since, "
             "repeat gfsctl s3 key rm",
             OUT_SAFE(key->access_key), OUT_SAFE(key->user));
    return true;
}

/* The metadata copies have no S3 keys, so nobody knows which were removed after the backup. */
static enum gfs_err name_keys(struct machine *machine)
{
    return ctl_has(machine->ctl, CTL_OPTION_BACKUP)
               ? steps_note(machine,
                            gfs_s3_keys(machine->ctl->fs, NULL, NULL, name_key, machine->ctl))
               : GFS_OK;
}

enum ctl_exit recovery_finish(struct machine *machine)
{
    const struct plan *plan = &machine->plan;
    char path[PATH_MAX];
    struct stat st;
    snprintf(path, sizeof path, "%s/" RECOVERY_FILE, plan->layout.home);
    if (stat(path, &st) != 0) {
        return ctl_fail(plan->ctl, "%s: %s", path, strerror(errno));
    }
    return bring_up(machine, st.st_size > 0) == CTL_OK &&
                   credentials_revoke_old(plan, PLAN_MASTER, st.st_mtime) == CTL_OK &&
                   steps_retry(machine, name_keys) == CTL_OK
               ? mark_finished(plan)
               : CTL_FAILED;
}

enum ctl_exit recovery_give_up(struct plan *plan, const struct join_token *token)
{
    const char *listen = plan_get(plan, SETTING_LISTEN);
    if (connect_is_same_cluster(token->masters, listen)) {
        return masters_count(token->masters) == 1
                   ? ctl_fail(plan->ctl,
                              "that token is for the other machines; repeat gfsctl recover")
                   : ctl_fail(plan->ctl,
                              "gfsctl recover has taken this master out of that group; there, run "
                              "gfsctl masters remove %s and gfsctl ca revoke host:%s, and create "
                              "another token",
                              listen, plan->name);
    }
    if (daemons_stop_units(plan) != CTL_OK || credentials_join(plan, token) != CTL_OK ||
        daemons_set_master_aside(plan) != CTL_OK) {
        return CTL_FAILED;
    }
    settings_set(&plan->settings, SETTING_MASTERS, NULL);
    return mark_finished(plan);
}
