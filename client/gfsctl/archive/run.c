#include "run.h"

#include <stdlib.h>
#include <string.h>

static Gfs__ArchiveEntry *entry_at(const Gfs__ArchiveListing *listing, size_t index)
{
    return index < listing->n_entries ? listing->entries[index] : NULL;
}

void run_level_init(struct run_level *level, struct run *run, const struct run_pair *dir,
                    const struct tree_names *names)
{
    *level =
        (struct run_level){.source = tree_list_names(&run->source, dir->from, dir->source, names)};
    if (level->source == NULL && run->source.store != NULL) { /* the rest may be intact */
        (void)ctl_fail(run->ctl, "%s: its entries are not restored", dir->from);
        run_count(run, TALLY_FAILED, dir->to);
        return;
    }
    level->target =
        level->source != NULL ? tree_list_names(&run->target, dir->to, dir->target, names) : NULL;
    if (level->target == NULL) {
        ctl_give_up(run->ctl);
        return;
    }
    run->tally.directories += dir->source != NULL;
    for (size_t i = 0, j = 0;;) {
        Gfs__ArchiveEntry *source = entry_at(level->source, i);
        Gfs__ArchiveEntry *target = entry_at(level->target, j);
        int order = source && target ? entry_compare_bytes(source->name, target->name) : 0;
        source = order <= 0 ? source : NULL;
        target = order >= 0 ? target : NULL;
        const Gfs__ArchiveEntry *either = source != NULL ? source : target;
        if (either == NULL) {
            return;
        }
        struct run_pair pair = {entry_path(dir->from, either), entry_path(dir->to, either),
                                .source = source, .target = target};
        if (run->filter == NULL || run->filter(run, dir, &pair)) {
            MEMORY_APPEND(level->pairs, level->count, pair);
        } else {
            run->keeps_unmarked = true;
            free(pair.from);
            free(pair.to);
        }
        i += source != NULL;
        j += target != NULL;
    }
}

void run_level_release(struct run_level *level)
{
    for (size_t i = 0; i < level->count; i++) {
        free(level->pairs[i].from);
        free(level->pairs[i].to);
    }
    free(level->pairs);
    entry_free(level->source);
    entry_free(level->target);
}

struct run_pair run_top(const struct run *run)
{
    return (struct run_pair){(char *)run->source.path, (char *)run->target.path,
                             .source = run->source.top, .target = run->target.top};
}

void run_keep_target_attrs(const struct run_pair *pair)
{
    Gfs__ArchiveEntry *source = pair->source, *copy = entry_clone(pair->target), old = *source;
    source->attrs = copy->attrs;
    source->policy = copy->policy;
    source->n_policy = copy->n_policy;
    source->ctime_ms = copy->ctime_ms;
    copy->attrs = old.attrs;
    copy->policy = old.policy;
    copy->n_policy = old.n_policy;
    entry_free(copy);
}

bool run_restores_in_place(const struct run *run)
{
    return run->resumes_restore || (run->is_restore && ctl_has(run->ctl, CTL_OPTION_OVERWRITE));
}

bool run_check_target(struct run *run, const char *had_origin)
{
    const char *from = run->source.path, *to = run->target.path;
    if (!tree_has_files(&run->target)) {
        return true;
    }
    if (run->deletes && !tree_has_files(&run->source)) {
        (void)ctl_fail(run->ctl,
                       "%s: has no files, so --delete would remove everything in %s; if you mean "
                       "that, remove the target itself",
                       from, to);
        return false;
    }
    if (strcmp(had_origin, run->origin) == 0 || ctl_has(run->ctl, CTL_OPTION_OVERWRITE)) {
        return true;
    }
    (void)ctl_fail(
        run->ctl, "the target %s %s; check the order of the operands, or overwrite it with --force",
        to,
        *had_origin ? "is a backup of another cluster or directory"
                    : "has files, and is not a backup");
    return false;
}

bool run_check_link(struct run *run, const struct run_pair *pair)
{
    if (S_ISLNK(pair->source->attrs->mode) && pair->source->unreadable) {
        (void)ctl_fail(run->ctl, "%s: not copied", pair->from);
        return false;
    }
    return true;
}

bool run_check_type(struct run *run, const struct run_pair *pair)
{
    if (run->deletes || run->update != NULL || pair->target == NULL ||
        entry_is_dir(pair->source) == entry_is_dir(pair->target)) {
        return true;
    }
    (void)ctl_fail(run->ctl, "%s: already exists, and is %sa directory; use --delete", pair->to,
                   entry_is_dir(pair->target) ? "" : "not ");
    run_count(run, TALLY_FAILED, pair->to);
    return false;
}

void run_end_jobs(struct run *run)
{
    jobs_end(run->tally.jobs);
    progress_end(&run->tally.progress, run->tally.bytes, ctl_is_over(run->ctl));
}

void run_count(struct run *run, enum tally_outcome outcome, const char *path)
{
    if (run->tally.counts[outcome]++ == 0 && outcome == TALLY_FAILED) {
        run->has_failed = true;
        if (run->round != NULL) {
            COPY_TEXT(run->round->first_failed, path);
        }
    }
    if (run->is_dry && (outcome == TALLY_COPIED || outcome == TALLY_REMOVED)) {
        tally_say(run->ctl, outcome == TALLY_COPIED ? "copy" : "remove", path);
    }
}

void run_keep_locked(struct run *run, const struct run_pair *pair)
{
    if (pair->source != NULL && run->missing_names++ == 0) {
        COPY_TEXT(run->round->first_missing, pair->from);
    }
    if (run->locked_names++ == 0) {
        (void)ctl_fail(run->ctl, "warning: %s stays as it is until its retention ends", pair->to);
    }
}

uint64_t run_changes(const struct run *run)
{
    return run->tally.counts[TALLY_COPIED] + run->tally.counts[TALLY_REMOVED] +
           run->new_directories;
}
