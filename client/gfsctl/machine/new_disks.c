#include "new_disks.h"

#include <errno.h>
#include <stdlib.h>
#include <string.h>
#include <unistd.h>

#include "client/lib/admin/admin.h"
#include "common/process/process.h"
#include "local_files.h"
#include "mount_check.h"

#define REPORT_MS 8000U /* for this machine's other chunkservers, which may just have started */

static enum ctl_exit check_empty(const struct plan *plan, const char *dir)
{
    const struct ctl *ctl = plan->ctl;
    if (local_files_exist(dir, "chunkserver/STAMP") || errno != ENOENT || access(dir, W_OK) != 0) {
        return ctl_fail(ctl, "%s is damaged or read-only; mount the new disk there first", dir);
    }
    const char *doubt = mount_check_doubt(&plan->settings, dir);
    if (doubt != NULL && !local_files_exist(dir, "chunkserver")) {
        return ctl_fail(ctl,
                        "%s %s; mount the new disk there first, or if the data belongs where it "
                        "is, create %s/chunkserver",
                        dir, doubt, dir);
    }
    return CTL_OK;
}

/* The masters accept whichever of the two starts first, even if it is out of date. */
static enum ctl_exit check_no_copy(const struct plan *plan, int disk)
{
    struct daemon_dir own, other;
    if (!(plan->is_new_disk[disk] || plan->is_replaced[disk]) ||
        !plan_inspect_disk(plan, disk, &own)) {
        return CTL_OK;
    }
    for (int i = 0; i < SETTINGS_DISKS_MAX; i++) {
        if (i != disk && plan_inspect_disk(plan, i, &other) &&
            memcmp(own.server_id, other.server_id, GFS_UUID_BYTES) == 0) {
            return ctl_fail(plan->ctl,
                            "%s and %s hold the same chunkserver; empty the copy, or mount it in "
                            "place of the original",
                            plan_get(plan, SETTING_DISK + disk), plan_get(plan, SETTING_DISK + i));
        }
    }
    return CTL_OK;
}

enum ctl_exit new_disks_check(const struct plan *plan)
{
    const char *in_use = NULL, *missing = NULL;
    bool has_empty = false;
    for (int i = 0; i < SETTINGS_DISKS_MAX; i++) {
        const char *dir = plan_get(plan, SETTING_DISK + i);
        struct daemon_dir data;
        if (check_no_copy(plan, i) != CTL_OK) {
            return CTL_FAILED;
        }
        if (!plan->is_replaced[i]) {
            missing = dir != NULL && !local_files_exist(dir, "chunkserver") ? dir : missing;
        } else if (plan_inspect_disk(plan, i, &data)) {
            bool has_registered = !uuid_is_zero(data.cluster_id);
            in_use = has_registered ? dir : in_use;
            has_empty |= !has_registered;
        } else if (check_empty(plan, dir) == CTL_OK) {
            has_empty = true;
        } else {
            return CTL_FAILED;
        }
    }
    if (in_use != NULL && !has_empty && missing != NULL) {
        return ctl_fail(plan->ctl, "%s has its data, but %s has none; did you mean that disk?",
                        in_use, missing);
    }
    if (in_use != NULL && !has_empty) {
        ctl_fail(plan->ctl,
                 "%s has a chunkserver, which stays; to replace it, mount an empty disk there",
                 in_use);
    }
    return CTL_OK;
}

static struct gfs *admin_of(const struct machine *machine)
{
    return plan_has_credential(&machine->plan, PLAN_MASTER) ? machine->ctl->fs : machine->admin;
}

static bool is_lost(const struct plan *plan, const Gfs__ServerInfo *server)
{
    bool is_named = false;
    for (int i = 0; i < SETTINGS_DISKS_MAX; i++) {
        char addr[ADDR_TEXT_MAX_BYTES];
        plan_address(plan, 1 + i, addr);
        is_named |= plan->is_replaced[i] && strcmp(server->addr, addr) == 0;
    }
    if (!is_named || server->id.len != GFS_UUID_BYTES) {
        return false;
    }
    for (int i = 0; i < SETTINGS_DISKS_MAX; i++) { /* disks may have changed places */
        struct daemon_dir data;
        if (plan_inspect_disk(plan, i, &data) &&
            memcmp(data.server_id, server->id.data, GFS_UUID_BYTES) == 0) {
            return false;
        }
    }
    return true;
}

/* Forgetting counts the replicas on servers that are down, but those may be the dead ones, and this
 * disk a good one that was pulled by mistake. */
static enum gfs_err check_readable(struct machine *machine, const struct status *status)
{
    uint64_t chunks = status->input.statfs->lost;
    if (chunks == 0 || ctl_has(machine->ctl, CTL_OPTION_DATA_LOST)) {
        return GFS_OK;
    }
    snprintf(machine->why, sizeof machine->why,
             "%s cannot be read, and the old disk may have the last good replica; start the "
             "chunkservers that are down, put that disk back, or give it up with --force",
             OUT_COUNT(chunks, "chunk"));
    if (machine->unreadable_since_ms == 0) {
        machine->unreadable_since_ms = progress_now_ms();
    }
    return progress_now_ms() - machine->unreadable_since_ms < REPORT_MS ? GFS_ERR_BUSY
                                                                        : GFS_ERR_UNSAFE;
}

static enum gfs_err forget_lost(struct machine *machine)
{
    struct gfs *fs = admin_of(machine);
    struct status status = {0};
    enum gfs_err err = steps_note(machine, status_fetch(fs, &status));
    const Gfs__StatusReply *reply = status.input.status;
    for (size_t i = 0; err == GFS_OK && i < status.input.servers->n_servers; i++) {
        const Gfs__ServerInfo *server = status.input.servers->servers[i];
        struct gfs_server_ref ref;
        if (!is_lost(&machine->plan, server)) {
            continue;
        }
        err = check_readable(machine, &status);
        if (err != GFS_OK) {
            break;
        }
        uuid_format(server->id.data, ref.id);
        err = steps_note(machine,
                         gfs_forget(fs, ref.id, ctl_has(machine->ctl, CTL_OPTION_DATA_LOST), NULL));
        if (err == GFS_OK) {
            ctl_fail(machine->ctl, "forgot the old chunkserver %s at %s", ref.id, server->addr);
        }
    }
    /* A new leader does not know yet which replicas the other servers have. */
    bool is_early = reply != NULL && (reply->is_starting || reply->awaits_count);
    status_release(&status);
    return err == GFS_ERR_SERVER_UP || (err == GFS_ERR_UNSAFE && is_early) ? GFS_ERR_BUSY : err;
}

static enum ctl_exit start_server(struct machine *machine, int disk)
{
    struct plan *plan = &machine->plan;
    char *data = ctl_join(plan_get(plan, SETTING_DISK + disk), "chunkserver");
    bool is_done = local_files_mkdir(plan->ctl, data, 0700) == CTL_OK &&
                   plan_save(plan) == CTL_OK &&
                   daemons_start_server(&machine->daemons, 1 + disk) == CTL_OK;
    free(data);
    return is_done ? CTL_OK : CTL_FAILED;
}

enum ctl_exit new_disks_start(struct machine *machine)
{
    const struct plan *plan = &machine->plan;
    if (!plan_has_credential(plan, PLAN_MASTER) &&
        steps_connect_as_operator(machine, &machine->admin) != GFS_OK) {
        return ctl_fail(plan->ctl, "on a machine without a master, --replace needs an "
                                   "administrator's login or --credential");
    }
    /* The old server may still have its files open on the disk that is gone. */
    for (int i = 0; i < SETTINGS_DISKS_MAX; i++) {
        struct daemon_dir data;
        if (plan->is_replaced[i] && !plan_inspect_disk(plan, i, &data) &&
            daemons_stop_server(plan, 1 + i) != CTL_OK) {
            return CTL_FAILED;
        }
    }
    enum ctl_exit result = steps_retry(machine, forget_lost);
    for (int i = 0; result == CTL_OK && i < SETTINGS_DISKS_MAX; i++) {
        result = plan->is_replaced[i] ? start_server(machine, i) : CTL_OK;
    }
    return result;
}

/* Returns whether the repair goes on. */
static bool print_repair(const struct status *status, const char *start, const char *end)
{
    const Gfs__RepairReply *repair = status->repair;
    uint64_t chunks = status->input.statfs->under_replicated;
    if (chunks == 0 || repair == NULL) {
        return false;
    }
    fprintf(stderr, "%sgfsctl: repair goes on in the background: %s left", start,
            OUT_COUNT(chunks, "chunk"));
    if (repair->blocked != NULL) {
        fprintf(stderr, "; see gfsctl repair");
    } else if (repair->eta_s > 0) {
        fprintf(stderr, ", about %s", HEALTH_SPAN((int64_t)repair->eta_s));
    }
    fputs(end, stderr);
    return repair->blocked == NULL;
}

void new_disks_show_repair(const struct machine *machine)
{
    bool follows = machine->plan.installs && machine->ctl->shows_progress;
    for (bool goes_on = true; goes_on;) {
        struct status status = {0};
        goes_on = status_fetch(admin_of(machine), &status) == GFS_OK &&
                  print_repair(&status, follows ? "\r" : "", follows ? "\033[K" : "\n") && follows;
        status_release(&status);
        if (goes_on) {
            sleep(1);
        }
    }
    fputs(follows ? "\r\033[K" : "", stderr);
}
