/* rollback: whether the master's metadata is outdated, and the commands that end a recovery. */
#include <stdio.h>
#include <string.h>

#include "client/gfsctl/core/core.h"
#include "client/lib/admin/admin.h"
#include "cluster.h"

struct metadata {
    uint32_t state;
    char text[GFS_ROLLBACK_TEXT_BYTES];
};

static enum gfs_err ask(const struct ctl *ctl, bool accept, struct metadata *ret_status)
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

static void add_status(cJSON *object, const struct metadata *status)
{
    out_add_text(object, "metadata", state_name(status->state));
    out_add_text(object, "metadata_warning", status->text);
}

void rollback_show(const struct ctl *ctl, cJSON *object)
{
    struct metadata status;
    if (ask(ctl, false, &status) != GFS_OK) {
        return;
    }
    if (object != NULL) {
        add_status(object, &status);
    } else if (status.text[0] != '\0') {
        printf("warning  %s\n", OUT_SAFE(status.text));
    }
}

static bool has_action(const struct ctl *ctl, const char *action)
{
    return ctl->arg_count > 0 && strcmp(ctl->args[0], action) == 0;
}

static enum ctl_exit rollback_check(struct ctl *ctl)
{
    return ctl->arg_count == 0 || has_action(ctl, "accept") || has_action(ctl, "finish")
               ? CTL_OK
               : ctl_usage(ctl, "unknown action '%s'; use accept or finish", ctl->args[0]);
}

static enum ctl_exit finish(const struct ctl *ctl)
{
    uint64_t id = 0;
    enum gfs_err err = status_recovery(ctl->fs, &id);
    if (err == GFS_OK && id != 0) {
        err = status_finish_recovery(ctl->fs, id);
    }
    if (err == GFS_OK && ctl->json) {
        cJSON *object = out_object();
        out_add(object, "finished", cJSON_CreateBool(id != 0));
        out_json(object);
    } else if (err == GFS_OK) {
        puts(id != 0 ? "recovery finished; archives, mirrors and standbys follow this cluster again"
                     : "no recovery is unfinished");
    }
    return ctl_report(ctl, err);
}

static enum ctl_exit rollback_run(struct ctl *ctl)
{
    if (has_action(ctl, "finish")) {
        return finish(ctl);
    }
    bool accept = has_action(ctl, "accept");
    struct metadata status;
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

COMMAND("rollback", "[accept|finish]", "show or accept outdated metadata, or finish a recovery",
        "A master that was started on an old copy of its directory is read-only and deletes "
        "nothing; the exit status is then 1. Start it on the right directory if you still have "
        "that. accept continues with the current metadata instead: the changes that it lacks are "
        "lost, and chunks that belong to none of its files are kept as orphans.\n\n"
        "After that, a restore or a rebuild, no deletion or replacement reaches an archive, mirror "
        "or standby. Fetch what is missing with gfsctl mirror --archive --update. finish then lets "
        "them follow this cluster again, and lose what it still lacks. A standby first keeps its "
        "files in a snapshot before-recovery-TIME.\n\n"
        "To return a directory to a snapshot, use gfsctl snapshots rollback.",
        "gfsctl rollback\n"
        "gfsctl rollback accept\n"
        "gfsctl rollback finish",
        (0), 0, 1, rollback_check, rollback_run, BACK_UP, 4);
