/* ok-to-stop: whether servers can be stopped without harm to data or to the masters' majority. */
#include <stdio.h>
#include <string.h>
#include <unistd.h>

#include "client/gfsctl/core/core.h"
#include "client/lib/admin/admin.h"
#include "cluster.h"
#include "common/base/base.h"
#include "outage.h"

#define POLL_US 100000U

struct verdict {
    struct gfs_whatif whatif;
    uint64_t at_risk;
    size_t masters;
    struct health_majority majority;
    bool has_maintenance;
};

/* A master goes down with the machine or rack of the chunkservers at its IP address. */
static bool is_stopped(const struct ctl *ctl, const struct gfs_whatif *whatif, const char *addr)
{
    bool names_machines = false;
    for (int i = 0; i < ctl->arg_count; i++) {
        const char *name = ctl->args[i];
        names_machines |= machine_of_argument(name) != NULL || rack_of_argument(name) != NULL;
        if (strcmp(name, addr) == 0) {
            return true;
        }
    }
    for (size_t i = 0; names_machines && i < whatif->server_count; i++) {
        if (addr_is_same_host(addr, whatif->servers[i].addr)) {
            return true;
        }
    }
    return false;
}

/* A server that has just hung still counts as up. Waits until each has sent a heartbeat or is down.
 */
static enum ctl_exit await_heartbeats(const struct ctl *ctl, struct verdict *verdict)
{
    uint64_t began_ms = progress_now_ms();
    for (;;) {
        struct gfs_server_info *servers = NULL;
        size_t count = 0;
        uint64_t waited_ms = progress_now_ms() - began_ms;
        enum gfs_err err = gfs_servers(ctl->fs, &servers, &count);
        if (err != GFS_OK) {
            return ctl_fail_gfs(ctl, err, NULL);
        }
        size_t at = 0;
        while (at < count && (!servers[at].up || servers[at].heartbeat_age_ms <= waited_ms)) {
            verdict->has_maintenance |= servers[at].duty == GFS_SERVER_MAINTENANCE;
            at++;
        }
        enum ctl_exit result = CTL_OK;
        if (at < count && ctl->timeout_ms != 0 && waited_ms >= ctl->timeout_ms) {
            result = ctl_fail(ctl, "not ok to stop: %s sends no heartbeats", servers[at].addr);
        }
        gfs_free(servers);
        if (at == count || result != CTL_OK) {
            return result;
        }
        (void)usleep(POLL_US * (1 + count / 1000));
    }
}

static enum gfs_err count_masters(const struct ctl *ctl, const struct gfs_master *masters,
                                  struct verdict *verdict)
{
    struct gfs_server_info *servers = NULL;
    size_t count = 0;
    enum gfs_err err = gfs_servers(ctl->fs, &servers, &count);
    for (size_t i = 0; err == GFS_OK && i < verdict->masters; i++) {
        enum health_outage outage = HEALTH_OUTAGE_UNKNOWN;
        for (size_t k = 0; k < count; k++) {
            if (addr_is_same_host(masters[i].addr, servers[k].addr) &&
                outage_of_duty(&servers[k]) > outage) {
                outage = outage_of_duty(&servers[k]);
            }
        }
        bool stops = is_stopped(ctl, &verdict->whatif, masters[i].addr);
        health_majority_add(&verdict->majority, stops ? HEALTH_OUTAGE_NEW : outage,
                            strcmp(masters[i].state, "up") == 0);
    }
    gfs_free(servers);
    return err;
}

static enum gfs_err judge(const struct ctl *ctl, const struct gfs_master *masters,
                          struct verdict *verdict)
{
    const char *servers[CTL_DOWN_MAX];
    size_t count = 0;
    for (int i = 0; i < ctl->arg_count; i++) {
        size_t at = 0;
        while (at < verdict->masters && strcmp(masters[at].addr, ctl->args[i]) != 0) {
            at++;
        }
        if (at == verdict->masters) {
            servers[count++] = ctl->args[i];
        }
    }
    enum gfs_err err =
        count > 0 ? whatif_ask_risk(ctl->fs, servers, count, &verdict->whatif, &verdict->at_risk)
                  : GFS_OK;
    return err == GFS_OK ? count_masters(ctl, masters, verdict) : err;
}

static enum ctl_exit report(struct ctl *ctl, const struct verdict *verdict)
{
    bool loses_majority = health_majority_is_lost(&verdict->majority);
    bool is_ok = verdict->at_risk == 0 && !loses_majority;
    if (ctl->json) {
        cJSON *object = out_object();
        out_add(object, "ok", cJSON_CreateBool(is_ok));
        out_add_u64(object, "chunkservers", verdict->whatif.server_count);
        out_add_u64(object, "chunks_at_risk", verdict->at_risk);
        out_add_u64(object, "chunks_lost", verdict->whatif.lost);
        out_add_u64(object, "masters", verdict->majority.stopped);
        out_add_u64(object, "masters_left", verdict->majority.left);
        out_json(object);
    } else if (is_ok) {
        printf("ok to stop %s and %s%s\n", OUT_COUNT(verdict->whatif.server_count, "chunkserver"),
               OUT_COUNT(verdict->majority.stopped, "master"),
               verdict->majority.stopped > 0 && verdict->masters == 1
                   ? "; clients wait until the only master is back"
                   : "");
    }
    if (verdict->at_risk > 0) {
        bool loses_data = verdict->whatif.lost > 0;
        (void)ctl_fail(ctl, "not ok to stop: %s would %s%s; gfsctl whatif names the files",
                       OUT_COUNT(loses_data ? verdict->whatif.lost : verdict->at_risk, "chunk"),
                       loses_data ? "be unreadable" : "have no copy to spare",
                       verdict->has_maintenance ? " (servers in maintenance count as down)" : "");
    }
    if (loses_majority) {
        (void)ctl_fail(ctl, "not ok to stop: " HEALTH_MAJORITY_TEXT "; see gfsctl masters",
                       verdict->majority.left, verdict->masters);
    }
    return is_ok ? CTL_OK : CTL_FAILED;
}

static enum ctl_exit ok_to_stop_run(struct ctl *ctl)
{
    struct verdict verdict = {0};
    struct gfs_master *masters = NULL;
    if (await_heartbeats(ctl, &verdict) != CTL_OK) {
        return CTL_FAILED;
    }
    enum gfs_err err = gfs_masters(ctl->fs, &masters, &verdict.masters);
    if (err == GFS_OK) {
        err = judge(ctl, masters, &verdict);
    }
    enum ctl_exit result =
        err == GFS_OK ? report(ctl, &verdict) : ctl_fail_gfs(ctl, err, "see gfsctl servers");
    gfs_whatif_release(&verdict.whatif);
    gfs_free(masters);
    return result;
}

COMMAND("ok-to-stop", "SERVER|host:NAME|rack:NAME...",
        "check whether servers can be stopped without risk",
        "Exits with 1 if a chunk could then not be read or written, if a chunk that awaits repair "
        "would have no copy to spare, or if the masters would lose their majority. SERVER is a "
        "chunkserver, or a master's address. A machine or rack includes the masters at its "
        "chunkservers' IP addresses. A machine in maintenance counts as down. Nothing is changed.",
        "gfsctl ok-to-stop host:10.0.0.2\n"
        "gfsctl ok-to-stop 10.0.0.2:7401",
        (0), 1, CTL_DOWN_MAX, ctl_no_check, ok_to_stop_run, ADMINISTER, 1);
