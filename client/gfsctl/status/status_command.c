#include <inttypes.h>
#include <stdlib.h>
#include <string.h>

#include "client/gfsctl/core/core.h"
#include "status_print.h"

#define STATUS_TIMEOUT_MS 3000U /* enough for an election */
#define ID_DIGITS         16U

static enum ctl_exit clear(struct ctl *ctl)
{
    const char *text = ctl->arg_count > 1 ? ctl->args[1] : NULL;
    uint64_t id = text != NULL ? strtoull(text, NULL, 16) : 0;
    if (text != NULL && (id == 0 || strspn(text, "0123456789abcdefABCDEF") != ID_DIGITS ||
                         text[ID_DIGITS] != '\0')) {
        return ctl_usage(ctl, "invalid id '%s'; gfsctl status --details lists the ids", text);
    }
    enum ctl_exit result = connect_open(ctl);
    if (result != CTL_OK) {
        return result;
    }
    uint32_t cleared = 0;
    enum gfs_err err = status_clear(ctl->fs, id, &cleared);
    if (err != GFS_OK) {
        return ctl_fail_gfs(ctl, err, NULL);
    }
    if (id != 0 && cleared == 0) {
        return ctl_fail(ctl,
                        "no gateway or mount with the id %s is down; see gfsctl status --details",
                        text);
    }
    printf(ctl->json ? "{\"cleared\":%" PRIu32 "}\n" : "%" PRIu32 " cleared\n", cleared);
    return CTL_OK;
}

static enum ctl_exit report(const struct ctl *ctl, const struct status *status)
{
    struct health health;
    health_judge(&status->input, &health);
    if (ctl->json) {
        status_print_json(status, &health);
    } else {
        status_print_text(status, &health);
        if (ctl_has(ctl, CTL_OPTION_DETAILS) && status->input.status != NULL) {
            status_print_frontends(status->input.status);
        }
    }
    if (health.level == HEALTH_HINT) {
        return CTL_OK;
    }
    const struct health_finding *worst = health.findings;
    while (worst->count == 0 || worst->cause != NULL) {
        worst++;
    }
    fflush(stdout);
    return ctl_fail(ctl, "not healthy: %s", worst->summary);
}

static enum ctl_exit show(struct ctl *ctl)
{
    if (ctl->timeout_ms == 0) {
        ctl->timeout_ms = STATUS_TIMEOUT_MS;
    }
    ctl->shadow_ms = 1; /* connecting then needs no leader */
    enum ctl_exit result = connect_try(ctl);
    if (result != CTL_OK) {
        return result;
    }
    struct status status = {0};
    if (ctl->fs == NULL) {
        status.input.failure = gfs_last_error();
        return report(ctl, &status);
    }
    enum gfs_err err = status_fetch(ctl->fs, &status);
    if (err == GFS_ERR_CREDENTIAL || err == GFS_ERR_ACCESS) {
        result = ctl_fail_line(ctl, err, status.failure, NULL);
    } else {
        result = report(ctl, &status);
    }
    if (result == CTL_OK) {
        connect_warn_of_end(ctl);
    }
    status_release(&status);
    return result;
}

/* Connects by itself, because a cluster that does not answer also has a status. */
static enum ctl_exit status_run(struct ctl *ctl)
{
    if (ctl->arg_count > 0 && strcmp(ctl->args[0], "clear") != 0) {
        return ctl_usage(ctl, "unknown action '%s'; use clear, or gfsctl stat for a file",
                         ctl->args[0]);
    }
    return ctl->arg_count > 0 ? clear(ctl) : show(ctl);
}

COMMAND("status", "[--details] | clear [ID]", "show whether the cluster is healthy, and what to do",
        "Shows masters, chunkservers, gateways, mounts, writable space, degraded data, repair, "
        "limits, credentials and the last backup. Each problem comes with the next command. The "
        "exit status is 0 if the cluster is healthy, else 1; hints do not count. It waits 3 s for "
        "a leader, unless --timeout is given.\n\n"
        "A gateway or mount that ends without a clean stop is a problem until it starts again. "
        "clear removes all of those from the list, or the one with this ID.",
        "gfsctl status\n"
        "gfsctl status --details\n"
        "gfsctl status clear",
        (CTL_WITH(DETAILS), CTL_WITH(LOCAL)), 0, 2, ctl_no_check, status_run, MONITOR, 1);
