#include "membership.h"

#include <string.h>

#include "common/masters/masters.h"
#include "credentials.h"
#include "local_files.h"

/* ret_is_up may be NULL. NOT_FOUND: it is no member. */
static enum gfs_err find_member(struct machine *machine, const char *addr, bool *ret_is_up)
{
    struct gfs_master *masters = NULL;
    size_t count = 0;
    enum gfs_err err = steps_note(machine, gfs_masters(machine->ctl->fs, &masters, &count));
    if (err != GFS_OK) {
        return err;
    }
    size_t at = 0;
    while (at < count && strcmp(masters[at].addr, addr) != 0) {
        at++;
    }
    if (at < count && ret_is_up != NULL) {
        *ret_is_up = strcmp(masters[at].state, "up") == 0;
    }
    gfs_free(masters);
    return at < count ? GFS_OK : GFS_ERR_NOT_FOUND;
}

static enum gfs_err remove_old_address(struct machine *machine)
{
    const char *old = machine->plan.old_listen;
    bool is_up = false;
    enum gfs_err err = find_member(machine, old, &is_up);
    machine->old_address_is_taken =
        err == GFS_OK && is_up && !local_files_exist(machine->plan.layout.home, "master/STAMP");
    if (machine->old_address_is_taken) {
        return GFS_OK;
    }
    if (err == GFS_OK && is_up && !addr_is_local(old)) {
        snprintf(machine->why, sizeof machine->why,
                 "this machine's master still runs at %s; if this is a copy of that machine, "
                 "delete its directories and join with a token",
                 old);
        return GFS_ERR_EXISTS;
    }
    if (err == GFS_OK) {
        err = steps_note(machine, gfs_master_remove(machine->ctl->fs, old));
    }
    return err == GFS_ERR_NOT_FOUND ? GFS_OK : err;
}

static enum gfs_err start_over_unless_member(struct machine *machine)
{
    struct plan *plan = &machine->plan;
    enum gfs_err err = plan_has_moved(plan)
                           ? GFS_ERR_NOT_FOUND
                           : find_member(machine, plan_get(plan, SETTING_LISTEN), NULL);
    if (err != GFS_ERR_NOT_FOUND) {
        return err;
    }
    if (plan->has_master_token) { /* the machine that made that token invites the masters now */
        settings_set(&plan->settings, SETTING_MASTERS, NULL);
    }
    snprintf(machine->why, sizeof machine->why, "cannot give the master a new directory");
    return daemons_set_master_aside(plan) == CTL_OK ? GFS_OK : GFS_ERR_LOCAL;
}

static void remember_others(struct machine *machine, const char *masters)
{
    struct plan *plan = &machine->plan;
    char list[AUTH_MASTERS_BYTES], others[AUTH_MASTERS_BYTES] = "";
    char *rest = list, *end = others;
    snprintf(list, sizeof list, "%s", masters);
    for (const char *addr; (addr = strsep(&rest, ",")) != NULL;) {
        if (strcmp(addr, plan_get(plan, SETTING_LISTEN)) != 0 &&
            (machine->old_address_is_taken || strcmp(addr, plan->old_listen) != 0)) {
            end = stpcpy(stpcpy(end, end > others ? "," : ""), addr);
        }
    }
    settings_set(&plan->settings, SETTING_JOIN, others);
    settings_set(&plan->settings, SETTING_MEMBER, NULL);
}

static enum ctl_exit check_only_master(const struct plan *plan)
{
    const char *home = plan->layout.home;
    if (!local_files_exist(home, "master/STAMP")) {
        return ctl_fail(plan->ctl,
                        "%s/master has no metadata, and there is no other master; put it back, or "
                        "run gfsctl recover",
                        home);
    }
    if (plan_has_moved(plan) && local_files_exist(home, "master/raft")) {
        return ctl_fail(plan->ctl, "the last master of a group moves with gfsctl recover --listen");
    }
    return CTL_OK;
}

enum ctl_exit membership_prepare(struct machine *machine)
{
    struct plan *plan = &machine->plan;
    const char *listen = plan_get(plan, SETTING_LISTEN);
    char masters[AUTH_MASTERS_BYTES];
    if (!enrolment_masters(plan->credentials[PLAN_MASTER], masters)) {
        return CTL_OK;
    }
    bool starts_over = plan_has_moved(plan) && plan->has_master_token &&
                       !local_files_exist(plan->layout.home, "master/STAMP");
    if (!starts_over && strcmp(masters, plan_has_moved(plan) ? plan->old_listen : listen) == 0) {
        return check_only_master(plan);
    }
    if (plan_has_moved(plan) || plan->has_master_token) {
        if (steps_retry(machine, steps_reach_cluster) != CTL_OK ||
            steps_retry(machine, steps_connect_as_master) != CTL_OK ||
            (plan_has_moved(plan) && steps_retry(machine, remove_old_address) != CTL_OK) ||
            steps_retry(machine, start_over_unless_member) != CTL_OK) {
            return CTL_FAILED;
        }
        steps_disconnect(machine);
    }
    /* A master without data must join the others. Alone, it would found an empty cluster. */
    if (!local_files_exist(plan->layout.home, "master/STAMP")) {
        remember_others(machine, masters);
    }
    return CTL_OK;
}

/* The group may need this master for the majority that accepts outdated metadata. */
static enum gfs_err wait_if_outdated(struct machine *machine, enum gfs_err err)
{
    if (err != GFS_ERR_OUTDATED) {
        return err;
    }
    snprintf(machine->why, sizeof machine->why,
             "the cluster is read-only, because its masters lack changes that the chunkservers "
             "have seen; see docs/reference/disasters.md");
    return GFS_ERR_BUSY;
}

static enum gfs_err add_master(struct machine *machine)
{
    enum gfs_err err = gfs_master_add(machine->ctl->fs, plan_get(&machine->plan, SETTING_LISTEN));
    /* It restarts once it has the leader's database. After a rebuild, it may not have loaded its
     * renewed credential yet. */
    bool may_pass = err == GFS_ERR_INVAL &&
                    (machine->follows_rebuild || strstr(gfs_last_error(), MASTERS_ABSENT));
    return wait_if_outdated(machine, steps_note(machine, may_pass ? GFS_ERR_BUSY : err));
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
        enum gfs_err err = renewal_run(credential, "", STEPS_CALL_MS, machine->why);
        if (err != GFS_OK) {
            return wait_if_outdated(machine, err);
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

enum ctl_exit membership_enter(struct machine *machine)
{
    struct plan *plan = &machine->plan;
    if (plan_get(plan, SETTING_JOIN) == NULL || plan_get(plan, SETTING_MEMBER) != NULL) {
        return CTL_OK;
    }
    if (steps_retry(machine, add_master) != CTL_OK || steps_retry(machine, learn_group) != CTL_OK) {
        return CTL_FAILED;
    }
    settings_set(&plan->settings, SETTING_MEMBER, "yes");
    return plan_save(plan);
}
