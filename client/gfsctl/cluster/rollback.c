/* rollback: whether the master's metadata is outdated, and the command that accepts it. */
#include <stdio.h>
#include <string.h>

#include "client/gfsctl/core/core.h"
#include "cluster.h"

struct status {
    uint32_t state;
    char text[GFS_ROLLBACK_TEXT_BYTES];
};

static enum gfs_err ask(const struct ctl *ctl, bool accept, struct status *ret_status)
{
    return gfs_rollback(ctl->fs, accept, &ret_status->state, ret_status->text,
                        sizeof(ret_status->text));
}

static const char *state_name(uint32_t state)
{
    switch (state) {
    case GFS_METADATA_OUTDATED:
        return "outdated";
    case GFS_METADATA_UNCONFIRMED:
        return "unconfirmed";
    default:
        return "current";
    }
}

static void add_status(cJSON *object, const struct status *status)
{
    out_add_text(object, "metadata", state_name(status->state));
    out_add_text(object, "metadata_warning", status->text);
}

void rollback_show(const struct ctl *ctl, cJSON *object)
{
    struct status status;
    if (ask(ctl, false, &status) != GFS_OK) {
        return;
    }
    if (object != NULL) {
        add_status(object, &status);
    } else if (status.text[0] != '\0') {
        printf("warning  %s\n", OUT_SAFE(status.text));
    }
}

static enum ctl_exit rollback_run(struct ctl *ctl)
{
    bool accept = ctl->arg_count > 0;
    struct status status;
    enum gfs_err err = ask(ctl, false, &status);
    if (err == GFS_OK && accept) {
        if (status.state != GFS_METADATA_OUTDATED) {
            return ctl_fail(ctl, "nothing to accept: no chunkserver has reported newer metadata");
        }
        err = ask(ctl, true, &status);
    }
    if (err != GFS_OK) {
        return ctl_fail_gfs(ctl, err, NULL);
    }
    if (ctl->json) {
        cJSON *object = out_object();
        add_status(object, &status);
        out_json(object);
    } else if (accept) {
        printf("rollback accepted; chunks that belong to no file are kept until gfsctl orphans "
               "give-up\n");
    } else {
        printf("metadata: %s\n%s%s", state_name(status.state), OUT_SAFE(status.text),
               status.text[0] != '\0' ? "\n" : "");
    }
    return status.state == GFS_METADATA_OUTDATED ? CTL_FAILED : CTL_OK;
}

COMMAND("rollback", "[accept]", "show whether the master's metadata is outdated, or accept that",
        "A master that was started on an old copy of its directory is read-only and deletes "
        "nothing; the exit status is then 1. Start it on the right directory if you still have "
        "that. accept continues with the current metadata instead: the changes that it lacks are "
        "lost, and chunks that belong to none of its files are kept as orphans.",
        "gfsctl rollback\n"
        "gfsctl rollback accept",
        (0), 0, 1, ctl_check_action, rollback_run, BACK_UP, 4);
