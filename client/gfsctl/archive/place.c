#include "place.h"

#include <stdlib.h>
#include <string.h>
#include <sys/param.h>

#include "client/gfsctl/lookup/lookup.h"
#include "client/lib/admin/admin.h"
#include "common/coding/coding.h"
#include "common/loop/loop.h"
#include "common/objects/objects.h"
#include "delta.h"
#include "gfs_object.h"
#include "marks.h"
#include "settings.h"

/* In a dry run it stands for a new copy, to which the file's other names would be linked. */
#define DRY_COPY_INODE UINT64_MAX

/* Whether only its attributes may differ. */
static bool is_same_file(const struct run *run, const struct run_pair *pair)
{
    const Gfs__ArchiveEntry *source = pair->source, *target = pair->target;
    if (target == NULL || ((source->attrs->mode ^ target->attrs->mode) & S_IFMT) != 0) {
        return false;
    }
    if (!entry_is_file(source)) {
        return source->rdev == target->rdev &&
               entry_compare_bytes(source->target, target->target) == 0;
    }
    const Gfs__ArchiveRetention *lock = target->attrs->retention;
    bool takes_new_time = pair->is_same && (lock == NULL || lock->in_grace);
    if (!staging_can_reuse(pair) || !(takes_new_time || entry_looks_same(source, target))) {
        return false;
    }
    if (run->round != NULL) { /* the chunks tell, and a write need not change the time */
        bool was_written = pair->base != NULL && pair->base->copy == target->inode &&
                           target->attrs->retention == NULL;
        return pair->is_same || (!was_written && delta_has_same_bytes(run, pair));
    }
    bool is_same_object = entry_compare_bytes(entry_xattr(source, OBJECT_RECORD_XATTR),
                                              entry_xattr(target, OBJECT_RECORD_XATTR)) == 0;
    return (is_same_object && marks_match(pair) && !run->compares_all) ||
           delta_has_same_bytes(run, pair);
}

static bool has_hold(const Gfs__ArchiveEntry *file)
{
    return file != NULL && file->attrs->retention != NULL && file->attrs->retention->legal_hold;
}

/* Sets the target's attributes, but with this legal hold. */
static enum gfs_err set_with_hold(const struct place *place, Gfs__ArchiveAttrs attrs, bool is_on)
{
    Gfs__ArchiveRetention retention = GFS__ARCHIVE_RETENTION__INIT;
    if (attrs.retention != NULL) {
        retention = *attrs.retention;
    }
    retention.legal_hold = is_on;
    attrs.retention = &retention;
    return archive_call_set(place->run->target.ctl->fs, place->pair->to, place->pair->target->inode,
                            &attrs);
}

enum gfs_err place_set_attrs(const struct place *place, uint64_t inode)
{
    const struct run_pair *pair = place->pair;
    if (!place->run->updates_standby && has_hold(pair->target) && pair->target->inode == inode) {
        return set_with_hold(place, *pair->source->attrs, true);
    }
    return archive_call_set(place->run->target.ctl->fs, pair->to, inode, pair->source->attrs);
}

/* The source could change or remove the file only after its hold was released. Under another name
 * it may have a new one. */
static bool has_stale_hold(const struct place *place)
{
    const Gfs__ArchiveEntry *target = place->pair->target;
    return place->run->updates_standby && place->run->round == NULL && has_hold(target) &&
           !target->has_links;
}

static enum gfs_err release_stale_hold(const struct place *place)
{
    const Gfs__ArchiveEntry *target = place->pair->target;
    return target != NULL && has_stale_hold(place) ? set_with_hold(place, *target->attrs, false)
                                                   : GFS_OK;
}

static bool has_running_retention(const Gfs__ArchiveEntry *file)
{
    const Gfs__ArchiveRetention *lock = file->attrs->retention;
    return lock != NULL && lock->mode != GFS_RETENTION_NONE && lock->until_ms > clock_wall_ms();
}

/* For a dry run: whether the master would refuse to take the target's name away. A protected object
 * would become an earlier version. */
static bool would_be_refused(const struct place *place)
{
    const Gfs__ArchiveEntry *target = place->pair->target;
    return target != NULL && target->is_protected && target->bucket == 0 &&
           (!has_stale_hold(place) || has_running_retention(target));
}

/* On the heap. */
static char *describe_protection(const Gfs__ArchiveEntry *entry)
{
    const Gfs__ArchiveRetention *lock = entry->attrs->retention;
    if (entry_is_dir(entry)) {
        return ctl_format("it has protected files below it");
    }
    if (lock == NULL || !entry->is_protected) { /* locked since it was listed */
        return ctl_format("it is %s", gfs_err_text(GFS_ERR_RETAINED));
    }
    if (lock->legal_hold && !has_running_retention(entry)) {
        return ctl_format("it has a legal hold");
    }
    return ctl_format("it has %s%s retention until %s",
                      lock->legal_hold ? "a legal hold, and " : "", retention_mode_name(lock->mode),
                      OUT_TIME(lock->until_ms));
}

/* The library's text would name a partial file or an inode. */
bool place_check(const struct place *place, enum gfs_err err)
{
    const struct ctl *ctl = place->run->target.ctl;
    const struct run_pair *pair = place->pair;
    if (err != GFS_ERR_RETAINED) {
        return data_check(ctl, err);
    }
    char *cause = pair->target != NULL ? describe_protection(pair->target) : NULL;
    (void)ctl_fail(ctl, "%s: not replaced: %s", pair->to,
                   cause != NULL ? cause : gfs_err_text(err));
    free(cause);
    return false;
}

static enum tally_outcome predict_replacement(const struct place *place)
{
    return place_check(place, would_be_refused(place) ? GFS_ERR_RETAINED : GFS_OK) ? TALLY_COPIED
                                                                                   : TALLY_FAILED;
}

/* Replication goes on without that name. */
static bool stays_locked(const struct place *place, enum gfs_err err)
{
    bool stays = err == GFS_ERR_RETAINED && place->run->round != NULL;
    if (stays) {
        run_keep_locked(place->run, place->pair);
    }
    return stays;
}

static bool update_attrs(const struct place *place)
{
    const struct ctl *ctl = place->run->target.ctl;
    const struct run_pair *pair = place->pair;
    const Gfs__ArchiveEntry *source = pair->source, *target = pair->target;
    enum gfs_err err = GFS_OK;
    bool has_goal = source->goal == target->goal;
    if (entry_is_file(source) && (!has_goal || (source->goal_is_set && !target->goal_is_set))) {
        err = gfs_set_goal(ctl->fs, pair->to, source->goal, !source->goal_is_set, NULL);
        err = err == GFS_ERR_RETAINED && has_goal ? GFS_OK : err;
    }
    if (err == GFS_OK && !entry_equal(source->attrs, target->attrs)) {
        err = place_set_attrs(place, target->inode);
    }
    return stays_locked(place, err) || data_check(ctl, err);
}

/* A protected object can lose its key only by becoming an earlier version, as in the source. */
static enum gfs_err retire_version(struct gfs *fs, const Gfs__ArchiveEntry *target)
{
    struct gfs_version version = {.struct_size = sizeof version};
    struct gfs_call call = ARCHIVE_RESTORE;
    call.if_inode = target->inode;
    return gfs_version_remove(fs, target->bucket, target->key, NULL, &version, &call);
}

/* Replication has usually linked it among the earlier versions already. */
static bool may_be_retired(const struct place *place)
{
    return place->run->round != NULL && place->pair->target->has_links;
}

static enum gfs_err move_in(const struct place *place, uint64_t base, const char *path)
{
    struct gfs *fs = place->run->target.ctl->fs;
    const struct run_pair *pair = place->pair;
    bool is_locked_object = pair->target != NULL && pair->target->bucket != 0;
    if (is_locked_object && may_be_retired(place) &&
        gfs_rename_at(fs, base, path, place->dir, ctl_basename(pair->to), 0, &ARCHIVE_RESTORE) ==
            GFS_OK) {
        return GFS_OK;
    }
    enum gfs_err err =
        is_locked_object ? retire_version(fs, pair->target) : release_stale_hold(place);
    if (err != GFS_OK) {
        return err;
    }
    return gfs_rename_at(fs, base, path, place->dir, ctl_basename(pair->to), 0, &ARCHIVE_RESTORE);
}

/* How many replicas are as safe as the policy's code; 0 without one. */
static uint32_t replicas_for_code(const struct gfs_policy *policy)
{
    for (size_t i = 0; i < policy->value_count; i++) {
        const struct gfs_policy_value *value = &policy->values[i];
        struct code code;
        if (strcmp(value->key, "code") == 0 && value->value != CODE_NUMBER_NONE) {
            return code_from_number(value->value, &code) ? code.parity + 1U : GFS_GOAL_DEFAULT;
        }
    }
    return 0;
}

/* The copy is made in the staging directory, where the label and the code of the target's directory
 * do not apply. So it gets their encryption, and a goal that is as safe as the code. */
static bool inherit_policy(const struct place *place)
{
    const struct ctl *ctl = place->run->target.ctl;
    Gfs__ArchiveEntry *source = place->pair->source;
    if (!entry_is_file(source)) {
        return true;
    }
    struct gfs_policy *policy = NULL;
    if (!data_check(ctl, gfs_policy_get_at(ctl->fs, place->dir, "", &policy, NULL))) {
        return false;
    }
    source->encrypted |= policy_encrypts(policy);
    source->goal = MAX(source->goal, replicas_for_code(policy));
    gfs_free(policy);
    return true;
}

/* The cluster is in use during --update, which has decided from a listing. */
static bool is_as_listed(const struct place *place)
{
    const struct ctl *ctl = place->run->target.ctl;
    const Gfs__ArchiveEntry *listed = place->pair->target;
    struct gfs_inode_attr now = {.struct_size = sizeof now};
    enum gfs_err err = gfs_stat_at(ctl->fs, place->dir, ctl_basename(place->pair->to), &now, NULL);
    if (err != GFS_OK) {
        return err == GFS_ERR_NOT_FOUND || data_check(ctl, err);
    }
    if (listed == NULL || listed->inode != now.inode ||
        listed->attrs->mtime_ms != now.mtime_s * 1000 + now.mtime_ns / 1000000) {
        (void)ctl_fail(ctl, "%s: was written meanwhile; run the command again", place->pair->to);
        return false;
    }
    return true;
}

static bool replace(const struct place *place, uint64_t *ret_inode)
{
    const struct ctl *ctl = place->run->target.ctl;
    Gfs__ArchiveEntry *source = place->pair->source;
    const Gfs__ArchiveAttrs *attrs = source->attrs;
    uint32_t goal = source->goal;
    char *path =
        inherit_policy(place) ? staging_make(place->staging, place->pair, ret_inode) : NULL;
    bool is_raised = source->goal != goal;
    source->goal = goal;
    if (path == NULL || (place->run->update != NULL && !is_as_listed(place))) {
        free(path);
        return false;
    }
    enum gfs_err err = move_in(place, 0, path);
    free(path);
    if (stays_locked(place, err)) {
        *ret_inode = 0;
        return true;
    }
    if (!place_check(place, err)) {
        return false;
    }
    if (is_raised) { /* under the code, its chunks keep their replicas */
        err = gfs_set_goal(ctl->fs, place->pair->to, goal, !source->goal_is_set, NULL);
    }
    if (err == GFS_OK && (attrs->retention != NULL || attrs->retention_due)) {
        err = archive_call_set(ctl->fs, place->pair->to, *ret_inode, attrs);
    }
    return data_check(ctl, err);
}

/* Replaces all chunks by those of a file in the same cluster, which needs no space. */
static bool share_chunks(const struct data *from, struct data *to)
{
    bool is_done = data_resize(to, 0);
    for (uint64_t at = 0, len = 0; is_done && at < from->size_bytes; at += len) {
        is_done = data_check(to->ctl, gfs_share_chunks(from->file, to->file, at,
                                                       from->size_bytes - at, &len)) &&
                  len > 0;
    }
    return is_done;
}

static bool write_in_place(const struct place *place, const struct tree *source)
{
    struct run *run = place->run;
    const struct ctl *ctl = run->target.ctl;
    const struct run_pair *pair = place->pair;
    struct data from = DATA_CLOSED, to = DATA_CLOSED;
    struct gfs_inode_attr attr = {.struct_size = sizeof attr};
    struct gfs_file *file = NULL;
    bool is_done =
        tree_open_file(source, pair->from, pair->source, &from) &&
        gfs_open_at(ctl->fs, place->dir, ctl_basename(pair->to), GFS_OPEN_READ | GFS_OPEN_WRITE,
                    NULL, &file, &attr, &ARCHIVE_RESTORE) == GFS_OK &&
        data_take_file(&to, ctl, pair->to, file, attr.size_bytes) &&
        (delta_copy(run, &from, &to, pair) ||
         (source == &run->target && !ctl_is_over(ctl) && share_chunks(&from, &to)));
    data_close(&from);
    data_close(&to);
    return is_done && data_check(ctl, place_set_attrs(place, pair->target->inode));
}

/* Possible for a link that was made with GFS_MODE_LINK, or has come through a rebuild. */
static bool lacks_valid_target(const Gfs__ArchiveEntry *entry)
{
    return S_ISLNK(entry->attrs->mode) &&
           (entry->target.len == 0 || entry->target.len >= GFS_PATH_MAX_BYTES ||
            entry->target.data[0] == '\0');
}

static enum tally_outcome place_file(const struct place *place, uint64_t *ret_inode)
{
    struct run *run = place->run;
    Gfs__ArchiveEntry *source = place->pair->source;
    const Gfs__ArchiveEntry *target = place->pair->target;
    if (!run_check_link(run, place->pair)) {
        return TALLY_FAILED;
    }
    if (run->is_restore && entry_is_file(source) && entry_is_file(target)) {
        source->goal = MAX(source->goal, target->goal);
        source->encrypted |= target->encrypted;
    }
    if (!place->is_shared && is_same_file(run, place->pair)) {
        *ret_inode = place->pair->target->inode;
        return run->is_dry || update_attrs(place) ? TALLY_UNCHANGED : TALLY_FAILED;
    }
    if (lacks_valid_target(source)) {
        (void)ctl_fail(run->ctl,
                       "warning: the symbolic link %s is not copied: it has no valid target",
                       place->pair->from);
        return TALLY_UNCHANGED;
    }
    if (!marks_check_target(run, place->pair)) {
        return TALLY_FAILED;
    }
    if (place->writes_in_place && write_in_place(place, &run->source)) {
        *ret_inode = target->inode;
        return TALLY_COPIED;
    }
    if (run->is_dry) {
        *ret_inode = DRY_COPY_INODE;
        return predict_replacement(place);
    }
    return replace(place, ret_inode) ? TALLY_COPIED : TALLY_FAILED;
}

/* A protected file could not lose a temporary name, so the target is removed first. Replication has
 * done that already. */
static bool can_replace_atomically(const struct place *place, uint64_t inode)
{
    struct gfs_inode_attr attr = {.struct_size = sizeof attr};
    return place->run->round != NULL ||
           gfs_stat_at(place->run->target.ctl->fs, inode, "", &attr, NULL) != GFS_OK ||
           !attr.is_retained;
}

enum tally_outcome place_link(const struct place *place, uint64_t inode)
{
    const struct ctl *ctl = place->run->target.ctl;
    const struct run_pair *pair = place->pair;
    if (pair->target != NULL && pair->target->inode == inode) {
        return TALLY_UNCHANGED;
    }
    if (!marks_check_target(place->run, pair)) {
        return TALLY_FAILED;
    }
    if (place->run->is_dry) {
        return predict_replacement(place);
    }
    bool replaces = pair->target != NULL && can_replace_atomically(place, inode);
    if (pair->target != NULL && !replaces && !place_check(place, place_remove(place))) {
        return TALLY_FAILED;
    }
    char *path = replaces ? links_temporary_name(pair->to) : ctl_escape(pair->to, false);
    const char *name = ctl_basename(path);
    bool is_done =
        data_check(ctl, gfs_link_at(ctl->fs, inode, "", place->dir, name, NULL, &ARCHIVE_RESTORE));
    enum gfs_err err = is_done && replaces ? move_in(place, place->dir, name) : GFS_OK;
    bool stays = stays_locked(place, err);
    if (stays || !place_check(place, err)) {
        is_done = false;
        (void)data_check(ctl, gfs_remove_at(ctl->fs, place->dir, name, GFS_REMOVE_NOW,
                                            &ARCHIVE_RESTORE));
    }
    free(path);
    if (stays) {
        return TALLY_UNCHANGED;
    }
    return is_done ? TALLY_COPIED : TALLY_FAILED;
}

enum gfs_err place_remove(const struct place *place)
{
    struct gfs *fs = place->run->target.ctl->fs;
    const struct run_pair *pair = place->pair;
    if (place->run->is_dry) {
        return would_be_refused(place) ? GFS_ERR_RETAINED : GFS_OK;
    }
    if (pair->target->bucket != 0) {
        bool is_removed =
            may_be_retired(place) &&
            gfs_remove_at(fs, place->dir, ctl_basename(pair->to), 0, &ARCHIVE_RESTORE) == GFS_OK;
        return is_removed ? GFS_OK : retire_version(fs, pair->target);
    }
    enum gfs_err err = release_stale_hold(place);
    if (err != GFS_OK) {
        return err;
    }
    return gfs_remove_at(fs, place->dir, ctl_basename(pair->to), GFS_REMOVE_TREE, &ARCHIVE_RESTORE);
}

/* ---- a file that a standby could not get ---- */

/* The version in the common snapshot, if this or an interrupted round has written over it. */
static bool find_overwritten(const struct place *place, Gfs__ArchiveEntry **ret_old)
{
    const struct baseline_node *base = place->pair->base;
    const Gfs__ArchiveEntry *target = place->pair->target;
    if (base == NULL || base->copy != target->inode || base->chunks_hashes[BASELINE_TARGET] == 0) {
        return true;
    }
    struct tree tree = {.ctl = place->run->target.ctl, .path = place->pair->to, .has_hashes = true};
    Gfs__ArchiveEntry *now = tree_describe(&tree, tree.path, target->inode);
    bool is_known = now != NULL;
    if (is_known && now->chunks_hash != base->chunks_hashes[BASELINE_TARGET]) {
        *ret_old = tree_describe(&tree, tree.path, base->inodes[BASELINE_TARGET]);
        is_known = *ret_old != NULL;
    }
    entry_free(now);
    return is_known;
}

/* Later rounds know a stale file by its size and time, so if those equal the source's, the time is
 * changed by a nanosecond. It must admit nobody whom the source keeps out. */
static bool mark_as_stale(const struct run *run, const struct run_pair *pair,
                          const Gfs__ArchiveEntry *kept)
{
    const struct ctl *ctl = run->target.ctl;
    Gfs__ArchiveEntry *stale = entry_clone(kept);
    stale->attrs->mtime_extra_ns ^= entry_looks_same(pair->source, kept);
    if (permissions_admit_more(kept, pair->source)) {
        permissions_close(stale);
    }
    bool is_done =
        entry_equal(stale->attrs, kept->attrs) ||
        data_check(ctl, archive_call_set(ctl->fs, pair->to, pair->target->inode, stale->attrs));
    entry_free(stale);
    return is_done;
}

/* Undoes a write in place. */
static bool keep_last_version(const struct place *place)
{
    const struct run_pair *pair = place->pair;
    Gfs__ArchiveEntry *old = NULL;
    if (!entry_is_file(pair->target) || pair->target->attrs->retention != NULL) {
        return true;
    }
    bool is_done = find_overwritten(place, &old);
    if (is_done && old != NULL && !old->unreadable) {
        const struct run_pair back = {pair->to, pair->to, .source = old, .target = pair->target};
        const struct place again = {.run = place->run, .pair = &back, .dir = place->dir};
        is_done = write_in_place(&again, &place->run->target);
    }
    is_done = is_done && mark_as_stale(place->run, pair, old != NULL ? old : pair->target);
    entry_free(old);
    return is_done;
}

void place_run_job(void *arg, unsigned worker, void *take_job)
{
    struct run *run = arg;
    struct place_job *job = take_job;
    uint64_t inode = 0;
    if (!ctl_is_over(run->ctl)) {
        enum tally_outcome outcome = place_file(&job->place, &inode);
        run_count(run, outcome, job->place.pair->to);
        if (outcome == TALLY_FAILED && run->round != NULL &&
            (ctl_is_over(run->ctl) || !keep_last_version(&job->place))) {
            run->has_torn_file = true;
        }
        if (outcome != TALLY_FAILED && job->copy != NULL) {
            *job->copy = inode;
        }
    }
    entry_free(job->fetched);
    free(job);
}
