#include "rollback.h"

#include <string.h>
#include <time.h>

#include "client/gfsctl/tree/tree.h"
#include "client/lib/admin/admin.h"
#include "gfs_limits.h"

#define NAME_TRIES    100U
#define OUTCOME(name) GFS__ROLLBACK_OUTCOME__ROLLBACK_##name

char *snapshots_dated_name(const char *prefix, unsigned number)
{
    char text[OUT_TIME_TEXT_BYTES] = "";
    const time_t now_s = time(NULL);
    (void)strftime(text, sizeof text, GFS_SNAPSHOTS_TIME, gmtime_r(&now_s, &(struct tm){0}));
    return number == 1 ? ctl_format("%s-%s", prefix, text)
                       : ctl_format("%s-%s-%u", prefix, text, number);
}

static Gfs__SnapshotsRollbackRequest request_for(const struct ctl *ctl, const char *name)
{
    Gfs__SnapshotsRollbackRequest msg = GFS__SNAPSHOTS_ROLLBACK_REQUEST__INIT;
    msg.name = (ProtobufCBinaryData){strlen(name), (uint8_t *)name};
    msg.is_forced = ctl_has(ctl, CTL_OPTION_MACHINE_ANYWAY);
    return msg;
}

static void take_reply(const struct ctl *ctl, const Gfs__SnapshotsRollbackReply *reply,
                       bool lists_changes, struct tally *tally)
{
    for (size_t i = 0; i < reply->n_entries; i++) {
        const Gfs__RollbackEntry *entry = reply->entries[i];
        char *path = ctl_format("%.*s", (int)entry->path.len, (const char *)entry->path.data);
        if (entry->outcome != OUTCOME(RESTORED) && entry->outcome != OUTCOME(REMOVED)) {
            (void)ctl_fail(ctl, "%s%s", entry->outcome == OUTCOME(WARNING) ? "warning: " : "",
                           entry->text);
        } else if (lists_changes) {
            tally_say(ctl, entry->outcome == OUTCOME(RESTORED) ? "copy" : "remove", path);
        }
        free(path);
    }
    tally->counts[TALLY_COPIED] += reply->files;
    tally->counts[TALLY_REMOVED] += reply->removed;
    tally->counts[TALLY_FAILED] += reply->failed;
    tally->counts[TALLY_UNCHANGED] =
        reply->tree_files - min_u64(tally->counts[TALLY_COPIED], reply->tree_files);
    tally->bytes += reply->bytes;
    tally->directories = reply->tree_directories;
}

static enum gfs_err compare(const struct ctl *ctl, const char *path, const char *name,
                            bool lists_changes, struct tally *tally)
{
    Gfs__SnapshotsRollbackRequest msg = request_for(ctl, name);
    Gfs__SnapshotsRollbackReply *reply = NULL;
    msg.is_dry = true;
    do {
        Gfs__SnapshotsRollbackReply *last = reply; /* has msg.after */
        enum gfs_err err = snapshots_call_rollback(ctl->fs, path, msg, &reply);
        gfs__snapshots_rollback_reply__free_unpacked(last, NULL);
        if (err != GFS_OK) {
            return err;
        }
        take_reply(ctl, reply, lists_changes, tally);
        msg.after = reply->after;
    } while (msg.after.len > 0);
    gfs__snapshots_rollback_reply__free_unpacked(reply, NULL);
    return GFS_OK;
}

static enum gfs_err roll_back(const struct ctl *ctl, const char *path, const char *name,
                              const char *prefix, struct tally *tally)
{
    Gfs__SnapshotsRollbackRequest msg = request_for(ctl, name);
    Gfs__SnapshotsRollbackReply *reply = NULL;
    enum gfs_err err = GFS_ERR_EXISTS;
    for (unsigned i = 1; i <= NAME_TRIES && err == GFS_ERR_EXISTS; i++) {
        char *keep = prefix != NULL ? snapshots_dated_name(prefix, i) : NULL;
        msg.keep = (ProtobufCBinaryData){keep != NULL ? strlen(keep) : 0, (uint8_t *)keep};
        err = snapshots_call_rollback(ctl->fs, path, msg, &reply);
        if (err == GFS_OK && keep != NULL) {
            (void)ctl_fail(ctl,
                           "note: the files from before the rollback are kept in the snapshot %s",
                           keep);
        }
        free(keep);
    }
    if (err == GFS_OK) {
        take_reply(ctl, reply, false, tally);
    }
    /* What it could not restore still differs. */
    if (err == GFS_OK && reply->is_forgotten) {
        (void)ctl_fail(ctl, "note: another master has made the rollback, and its counts are lost");
        err = compare(ctl, path, name, false, tally);
        tally->counts[TALLY_COPIED] = tally->counts[TALLY_REMOVED] = tally->bytes = 0;
    }
    gfs__snapshots_rollback_reply__free_unpacked(reply, NULL);
    return err;
}

bool snapshots_roll_back(const struct ctl *ctl, const char *dir, const char *name,
                         const char *prefix)
{
    struct tally tally = {0};
    return ctl_report(ctl, roll_back(ctl, dir, name, prefix, &tally)) == CTL_OK &&
           tally.counts[TALLY_FAILED] == 0;
}

enum ctl_exit rollback_command(const struct ctl *ctl, const char *path, const char *name)
{
    bool is_dry = ctl_has(ctl, CTL_OPTION_DRY_RUN);
    struct tally tally = {0};
    enum gfs_err err = is_dry ? compare(ctl, path, name, true, &tally)
                              : roll_back(ctl, path, name, "before-rollback", &tally);
    if (err != GFS_OK) {
        return ctl_report(ctl, err);
    }
    if (ctl->json) {
        char *source = ctl_format("%s%s" GFS_SNAPSHOTS_DIR "/%s", path,
                                  ctl_ends_in_slash(path) ? "" : "/", name);
        cJSON *object = tally_json(&tally, source, true);
        out_add_u64(object, "s3_keys", 0);
        out_json(object);
        free(source);
    } else {
        tally_print(&tally, is_dry, !is_dry);
        putchar('\n');
    }
    return tally.counts[TALLY_FAILED] == 0 ? CTL_OK : CTL_FAILED;
}
