#include "recovery.h"

#include <stdlib.h>
#include <string.h>
#include <sys/param.h>

#include "client/lib/admin/admin.h"
#include "marks.h"
#include "run.h"

void recovery_warn(const struct ctl *ctl, const char *target)
{
    (void)ctl_fail(ctl,
                   "warning: nothing in %s is removed or replaced, because the source has lost "
                   "metadata; fetch what it lacks (see gfsctl status), then run gfsctl rollback "
                   "finish",
                   target);
}

/* The moment that the tree shows as a backup; 0: it is none, or has not recorded it. */
static int64_t moment_of_backup(const struct tree *tree)
{
    if (tree->head != NULL) {
        return tree->head->as_of_ms != 0 ? tree->head->as_of_ms : tree->head->time_ms;
    }
    char *origin = tree_find_xattr(tree, RUN_ORIGIN_XATTR);
    int64_t as_of_ms = origin != NULL ? marks_moment(tree) : 0;
    free(origin);
    return as_of_ms;
}

/* A standby shows the moment of its last round. For --update a promoted one does too, and any other
 * live tree shows no known moment of the target's. */
static int64_t moment_of_source(const struct run *run, const Gfs__StatusReply *status)
{
    bool is_update = ctl_has(run->ctl, CTL_OPTION_UPDATE);
    const char *path = run->source.path;
    int64_t as_of_ms = run->is_restore ? moment_of_backup(&run->source) : 0;
    if (as_of_ms != 0 || status == NULL) {
        return as_of_ms;
    }
    as_of_ms = is_update ? 0 : status->now_ms;
    for (size_t i = 0; i < status->n_pairs; i++) {
        const Gfs__PairState *state = status->pairs[i]->state;
        const char *top = status->pairs[i]->path;
        if (state == NULL || !state->is_complete || (state->is_primary && !is_update)) {
            continue;
        }
        if (paths_inside(path, top) != NULL) {
            return state->synced_ms;
        }
        if (paths_inside(top, path) != NULL) {
            as_of_ms = MIN(as_of_ms, state->synced_ms);
        }
    }
    return as_of_ms;
}

bool recovery_load(struct run *run)
{
    Gfs__StatusReply *status = NULL;
    if (run->source.store == NULL &&
        !data_check(run->ctl, status_ask_recovery(run->ctl->fs, &status))) {
        return false;
    }
    for (size_t i = 0; status != NULL && i < status->n_pairs; i++) {
        const Gfs__PairState *state = status->pairs[i]->state;
        run->has_stale_files |= state != NULL && state->failed_names > 0;
    }
    uint64_t id = status != NULL ? status->recovery : 0;
    uint8_t stored[sizeof id];
    le64_put(stored, id);
    entry_set_xattr(run->source.top, RUN_RECOVERY_XATTR, id != 0 ? stored : NULL, sizeof stored);
    run->as_of_ms = moment_of_source(run, status);
    run->recovered_ms = status != NULL ? status->lost_until_ms : 0;
    entry_free(status);
    return true;
}

static bool only_add(struct run *run, const struct run_pair *dir, struct run_pair *pair)
{
    const Gfs__ArchiveEntry *source = pair->source, *target = pair->target;
    if (target == NULL) {
        return true;
    }
    if (entry_is_dir(source) && entry_is_dir(target)) {
        run_keep_target_attrs(pair);
        return true;
    }
    bool is_held =
        source != NULL ? !entry_looks_same(source, target) : ctl_has(run->ctl, CTL_OPTION_DELETE);
    if (is_held) {
        (void)ctl_fail(run->ctl, "%s: kept, although the source %s", pair->to,
                       source == NULL ? "lacks it" : "differs");
    }
    if (is_held || source != NULL) {
        run_count(run, is_held ? TALLY_FAILED : TALLY_UNCHANGED, pair->to);
    }
    pair->source = NULL;
    return run->target.store != NULL; /* a cluster need not visit it, but a manifest must list it */
}

static bool is_being_restored(const Gfs__ArchiveEntry *entry)
{
    const ProtobufCBinaryData restoring = {strlen(RUN_RESTORING), (uint8_t *)RUN_RESTORING};
    return entry_is_dir(entry) && entry_xattr(entry, RUN_ORIGIN_XATTR).len > 0 &&
           entry_compare_bytes(entry_xattr(entry, RUN_INCOMPLETE_XATTR), restoring) == 0;
}

/* The target may be what the restore still needs, unless it is a copy of the unfinished tree. */
static bool awaits_restore(const struct run *run, const struct run_pair *pair)
{
    if (!is_being_restored(pair->source) || pair->target == NULL ||
        is_being_restored(pair->target)) {
        return false;
    }
    (void)ctl_fail(run->ctl,
                   "%s: its backup stays as it is, because a restore into it is unfinished; repeat "
                   "that, or give it up with gfsctl setfattr -x " RUN_ORIGIN_XATTR " %s",
                   pair->from, pair->from);
    return true;
}

static bool skip_unfinished(struct run *run, const struct run_pair *dir, struct run_pair *pair)
{
    if (!awaits_restore(run, pair)) {
        return true;
    }
    run_count(run, TALLY_FAILED, pair->to); /* so nothing is removed */
    pair->source = NULL;
    return run->target.store != NULL;
}

bool recovery_check_target(struct run *run)
{
    const struct run_pair tops = run_top(run);
    const ProtobufCBinaryData id = entry_xattr(run->source.top, RUN_RECOVERY_XATTR);
    const Gfs__ArchiveEntry *top = run->target.top;
    const Gfs__ArchiveHead *head = run->target.head;
    bool is_copy = head != NULL || entry_xattr(top, RUN_ORIGIN_XATTR).len > 0;
    run->only_adds = id.len > 0 && is_copy && !ctl_has(run->ctl, CTL_OPTION_OVERWRITE) &&
                     entry_compare_bytes(id, entry_xattr(top, RUN_RECOVERY_XATTR)) != 0;
    run->previous_ms = is_copy ? moment_of_backup(&run->target) : 0;
    /* A recovered file may have later contents under its old size and time. */
    run->compares_all |= is_copy && run->previous_ms < run->recovered_ms;
    if (run->only_adds) {
        recovery_warn(run->ctl, run->target.path);
        run_keep_target_attrs(&tops);
        run->filter = only_add;
        run->as_of_ms = run->previous_ms;
        run->compares_all = true; /* an incremental run would not list all names */
        run->deletes = false;
        entry_free(run->accounts); /* a new user may have the id of a lost one */
        run->accounts = head != NULL && head->accounts != NULL ? entry_clone(head->accounts) : NULL;
    } else if (is_copy && !run->is_restore && !ctl_has(run->ctl, CTL_OPTION_OVERWRITE)) {
        run->filter = skip_unfinished;
        return !awaits_restore(run, &tops);
    }
    return true;
}

bool recovery_keeps_target(const struct run *run)
{
    return run->only_adds || run->update != NULL;
}
