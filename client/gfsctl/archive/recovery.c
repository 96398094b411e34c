#include "recovery.h"

#include <stdlib.h>

#include "client/lib/admin/admin.h"
#include "run.h"

/* On the top directory of a copy: the unfinished recovery during which it was made. */
#define RECOVERY_XATTR "trusted.gfs.backup-recovery"

void recovery_warn(const struct ctl *ctl, const char *target)
{
    (void)ctl_fail(ctl,
                   "warning: nothing in %s is removed or replaced, because the source has lost "
                   "metadata; fetch what it lacks (see gfsctl status), then run gfsctl rollback "
                   "finish",
                   target);
}

bool recovery_load(struct run *run)
{
    uint64_t id = 0;
    uint8_t stored[sizeof id];
    if (run->source.store == NULL && !data_check(run->ctl, status_recovery(run->ctl->fs, &id))) {
        return false;
    }
    le64_put(stored, id);
    entry_set_xattr(run->source.top, RECOVERY_XATTR, id != 0 ? stored : NULL, sizeof stored);
    return true;
}

/* Gives the source the target's attributes and policies. --update still closes a directory that
 * the backup had closed, because it may add private files. */
static void keep_directory(const struct run *run, Gfs__ArchiveEntry *source,
                           const Gfs__ArchiveEntry *target)
{
    if (!run->only_adds && (target->attrs->mode & ~source->attrs->mode & (S_IRWXG | S_IRWXO))) {
        return;
    }
    Gfs__ArchiveEntry *copy = entry_clone(target), old = *source;
    source->attrs = copy->attrs;
    source->policy = copy->policy;
    source->n_policy = copy->n_policy;
    copy->attrs = old.attrs;
    copy->policy = old.policy;
    copy->n_policy = old.n_policy;
    entry_free(copy);
}

static bool is_older(const Gfs__ArchiveAttrs *a, const Gfs__ArchiveAttrs *b)
{
    return a->mtime_ms != b->mtime_ms ? a->mtime_ms < b->mtime_ms
                                      : a->mtime_extra_ns < b->mtime_extra_ns;
}

/* The walk reports different types. A newer file may be unreadable only for the moment. */
static bool needs_update(const Gfs__ArchiveEntry *source, const Gfs__ArchiveEntry *target)
{
    return entry_is_dir(source) != entry_is_dir(target) || is_older(target->attrs, source->attrs) ||
           (target->unreadable && !is_older(source->attrs, target->attrs));
}

static void filter(struct run *run, struct run_level *level)
{
    struct run_pair *pair = &level->pairs[level->count - 1];
    const Gfs__ArchiveEntry *source = pair->source, *target = pair->target;
    if (target == NULL) {
        return;
    }
    if (entry_is_dir(source) && entry_is_dir(target)) {
        keep_directory(run, pair->source, target);
        return;
    }
    if (source != NULL && !run->only_adds && needs_update(source, target)) {
        return;
    }
    bool is_held = run->only_adds && (source != NULL ? !entry_looks_same(source, target)
                                                     : ctl_has(run->ctl, CTL_OPTION_DELETE));
    if (is_held) {
        (void)ctl_fail(run->ctl, "%s: kept, although the source %s", pair->to,
                       source == NULL ? "lacks it" : "differs");
    }
    if (is_held || source != NULL) {
        run_count(run, is_held ? TALLY_FAILED : TALLY_UNCHANGED, pair->to);
    }
    pair->source = NULL;
    if (run->target.store == NULL) { /* a cluster need not visit it, but a manifest must list it */
        run->keeps_unmarked = true;
        free(pair->from);
        free(pair->to);
        level->count--;
    }
}

void recovery_check_target(struct run *run)
{
    const ProtobufCBinaryData id = entry_xattr(run->source.top, RECOVERY_XATTR);
    const Gfs__ArchiveEntry *top = run->target.top;
    const Gfs__ArchiveHead *head = run->target.head;
    bool is_copy = head != NULL || entry_xattr(top, RUN_ORIGIN_XATTR).len > 0;
    run->only_adds = id.len > 0 && is_copy && !ctl_has(run->ctl, CTL_OPTION_OVERWRITE) &&
                     entry_compare_bytes(id, entry_xattr(top, RECOVERY_XATTR)) != 0;
    if (recovery_keeps_target(run)) {
        keep_directory(run, run->source.top, top);
        run->filter = filter;
    }
    if (run->only_adds) {
        recovery_warn(run->ctl, run->target.path);
        run->compares_all = true; /* an incremental run would not list all names */
        run->deletes = false;
        entry_free(run->accounts); /* a new user may have the id of a lost one */
        run->accounts = head != NULL && head->accounts != NULL ? entry_clone(head->accounts) : NULL;
    }
}

bool recovery_keeps_target(const struct run *run)
{
    return run->only_adds || ctl_has(run->ctl, CTL_OPTION_UPDATE);
}
