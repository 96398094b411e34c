/*
 * to_cluster: a backup or restore into a cluster. Each file is replaced in one step, with its
 * attributes. The top directory is marked as incomplete until the end.
 */
#include "run.h"

#include <search.h>
#include <stdlib.h>
#include <string.h>
#include <sys/param.h>

#include "accounts.h"
#include "cipher.h"
#include "common/objects/objects.h"
#include "gfs_object.h"
#include "keys.h"
#include "marks.h"
#include "place.h"
#include "recovery.h"
#include "settings.h"
#include "update.h"

/* A file with several names. */
struct linked {
    bool is_known;
    atomic_uint_least64_t inode; /* of its copy; 0: there is none yet */
    bool is_object;              /* the copy has an object's record */
};

struct walk {
    struct run *run;
    struct staging staging;
    void *sources, *targets; /* those with several names that the walk has seen */
    bool has_warned_of_retention;
    /* They tell a dry run whether a directory would become empty. */
    uint64_t protected_count; /* of the names that could not be removed */
    uint64_t retired_bucket;  /* the last one in which a protected object became a version */
};

/* ---- files ---- */

/* Only a name in a bucket comes with the record that keeps the ETag. */
static enum tally_outcome add_name(const struct place *place, struct linked *linked)
{
    const struct ctl *ctl = place->run->target.ctl;
    const struct run_pair *pair = place->pair;
    if (!linked->is_object && !place->run->is_dry &&
        entry_xattr(pair->source, OBJECT_RECORD_XATTR).len > 0 &&
        !data_check(ctl, place_set_attrs(place, linked->inode))) {
        return TALLY_FAILED;
    }
    return place_link(place, linked->inode);
}

static void visit_file(struct walk *walk, const struct place *place)
{
    struct run *run = walk->run;
    const Gfs__ArchiveEntry *source = place->pair->source, *target = place->pair->target;
    struct place_job job = {.place = *place};
    buckets_keep_restrictions(run, place->pair);
    permissions_keep(run, place->pair);
    if (source->has_links) {
        struct linked *linked =
            seen_record(&walk->sources, source->content_id.data, ENTRY_ID_BYTES, sizeof *linked);
        if (linked->is_known && linked->inode == 0) {
            jobs_wait(run->tally.jobs);
        }
        linked->is_known = true;
        if (linked->inode != 0) {
            run_count(run, add_name(place, linked), place->pair->to);
            return;
        }
        job.copy = &linked->inode;
        linked->is_object = entry_xattr(source, OBJECT_RECORD_XATTR).len > 0;
    }
    if (target != NULL && target->has_links) {
        job.place.is_shared = seen_before(&walk->targets, &target->inode, sizeof target->inode);
        /* The old permissions may rely on a closed directory, which another name is not in. */
        job.place.is_shared |= run_restores_in_place(run) && run->update == NULL &&
                               permissions_admit_more(source, target);
    }
    jobs_add(run->tally.jobs, memcpy(ctl_alloc(sizeof job), &job, sizeof job));
}

/* ---- directories ---- */

static void visit_entries(struct walk *walk, const struct run_pair *dir, uint64_t inode);

/* The parts of a multipart upload point into its staging file, so none may be newer than that. */
static bool is_in_upload(const char *path)
{
    static const char UPLOAD[] = "/" GFS_OBJECT_PRIVATE_DIR "/" BUCKET_UPLOADS_DIR "/\1\1";
    const char *upload = strstr(path, UPLOAD);
    return upload != NULL && strchr(upload + strlen(UPLOAD), '/') != NULL;
}

/* Removes a directory with protected files entry by entry. */
static enum gfs_err remove_entries(struct walk *walk, const struct place *place)
{
    const struct run_pair *pair = place->pair;
    const struct run_pair alone = {pair->from, pair->to, .target = pair->target};
    uint64_t protected_before = walk->protected_count;
    visit_entries(walk, &alone, pair->target->inode);
    if (!walk->run->is_dry) {
        return place_remove(place);
    }
    bool stays =
        walk->protected_count > protected_before || walk->retired_bucket == pair->target->inode;
    return stays ? GFS_ERR_RETAINED : GFS_OK;
}

/* After a failure nothing else is removed: the target may have the only good copy. */
static bool remove_target(struct walk *walk, const struct place *place)
{
    struct run *run = walk->run;
    const struct run_pair *pair = place->pair;
    if (run->tally.counts[TALLY_FAILED] > 0 && !is_in_upload(pair->to)) {
        return false;
    }
    if (!marks_check_target(run, pair)) {
        run_count(run, TALLY_FAILED, pair->to);
        return false;
    }
    enum gfs_err err = place_remove(place);
    if (err == GFS_ERR_RETAINED && entry_is_dir(pair->target)) {
        err = remove_entries(walk, place);
    }
    walk->protected_count += err == GFS_ERR_RETAINED;
    if (pair->target->bucket != 0) {
        walk->retired_bucket = pair->target->bucket;
    }
    if (err == GFS_ERR_RETAINED && pair->source == NULL) {
        if (!walk->has_warned_of_retention) {
            (void)ctl_fail(run->ctl, "warning: protected files are not removed: %s", pair->to);
        }
        walk->has_warned_of_retention = true;
        return false;
    }
    if (err == GFS_ERR_NOT_EMPTY) {
        (void)ctl_fail(run->ctl, "%s: not removed, because it has snapshots", pair->to);
        run_count(run, TALLY_FAILED, pair->to);
        return false;
    }
    run_count(run, place_check(place, err) ? TALLY_REMOVED : TALLY_FAILED, pair->to);
    return err == GFS_OK;
}

/* The attributes are set first, in case the run is interrupted, and again for the time. */
static bool visit_dir(struct walk *walk, const struct run_pair *dir, uint64_t parent)
{
    struct run *run = walk->run;
    const struct ctl *ctl = run->target.ctl;
    struct gfs_inode_attr attr = {.struct_size = sizeof attr,
                                  .inode = dir->target != NULL ? dir->target->inode : 0};
    buckets_keep_settings(run, dir);
    permissions_keep(run, dir);
    policies_keep_safety(run, dir);
    buckets_warn_of_sharing(run, dir);
    bool is_same = dir->target != NULL && entry_equal(dir->source->attrs, dir->target->attrs);
    if (run->is_dry) {
        visit_entries(walk, dir, attr.inode);
        return true;
    }
    if (dir->target == NULL) {
        run->new_directories++;
        if (!data_check(ctl, gfs_mkdir_at(ctl->fs, parent, ctl_basename(dir->to), S_IRWXU, 0, &attr,
                                          &ARCHIVE_RESTORE))) {
            return false;
        }
    }

    bool is_done =
        policies_copy(ctl, dir, true) && (is_same || buckets_set_dir_attrs(run, dir, attr.inode));
    uint64_t changes = run_changes(run);
    visit_entries(walk, dir, attr.inode);
    if (!is_done || ctl_is_over(ctl)) {
        return is_done;
    }
    return (changes == run_changes(run) || buckets_set_dir_attrs(run, dir, attr.inode)) &&
           policies_start_schedule(ctl, dir);
}

static void visit(struct walk *walk, struct run_pair *pair, uint64_t dir)
{
    struct run *run = walk->run;
    const struct place place = {.run = run, .staging = &walk->staging, .pair = pair, .dir = dir};
    if (pair->source == NULL) {
        bool is_removed = (run->deletes || is_in_upload(pair->to)) && remove_target(walk, &place);
        run->keeps_unmarked |= !is_removed;
        return;
    }
    marks_prepare(run, pair->source);
    if (pair->target != NULL && entry_is_dir(pair->source) != entry_is_dir(pair->target)) {
        if (!run_check_type(run, pair) || !remove_target(walk, &place)) {
            return;
        }
        pair->target = NULL;
    }
    if (!entry_is_dir(pair->source)) {
        visit_file(walk, &place);
    } else if (!visit_dir(walk, pair, dir)) {
        run_count(run, TALLY_FAILED, pair->to);
    }
}

/* Earlier versions come last, because protected objects move there. */
enum pass { PASS_COPY, PASS_REMOVE, PASS_VERSIONS, PASSES };

static enum pass pass_of(const struct run_pair *pair)
{
    if (strcmp(ctl_basename(pair->to), GFS_OBJECT_PRIVATE_DIR) == 0) {
        return PASS_VERSIONS;
    }
    /* By their names, parts come before their staging file. */
    return pair->source != NULL || is_in_upload(pair->to) ? PASS_COPY : PASS_REMOVE;
}

static void visit_entries(struct walk *walk, const struct run_pair *dir, uint64_t inode)
{
    struct run_level level;
    run_level_init(&level, walk->run, dir, NULL);
    for (enum pass pass = PASS_COPY; pass < PASSES; pass++) {
        for (size_t i = 0; i < level.count && !ctl_is_over(walk->run->ctl); i++) {
            if (pass_of(&level.pairs[i]) == pass) {
                visit(walk, &level.pairs[i], inode);
            }
        }
        jobs_wait(walk->run->tally.jobs);
    }
    run_level_release(&level);
}

/* Last, because the place of an earlier version may have come from the source too. */
static void visit_deferred(struct walk *walk)
{
    struct run *run = walk->run;
    run->filter = NULL;
    for (size_t i = 0; i < run->update->deferred_count && !ctl_is_over(run->ctl); i++) {
        struct run_pair *pair = &run->update->deferred[i];
        uint64_t dir = 0;
        if (update_find_place(run, pair, &dir)) {
            Gfs__ArchiveEntry *target = pair->target;
            visit(walk, pair, dir);
            jobs_wait(run->tally.jobs);
            entry_free(target);
        }
    }
}

/* ---- the beginning and the end ---- */

/* A restore that has failed for one file may be repeated long after users have returned. */
static bool keep_newer(struct run *run, const struct run_pair *dir, struct run_pair *pair)
{
    const Gfs__ArchiveEntry *source = pair->source, *target = pair->target;
    bool is_at_stake =
        target != NULL && (source != NULL ? !entry_looks_same(source, target) : run->deletes);
    /* cp -p and rsync give a new file an old mtime. */
    if (!is_at_stake || MAX(target->attrs->mtime_ms, target->ctime_ms) <= run->as_of_ms) {
        return true;
    }
    (void)ctl_fail(run->ctl, "%s: kept, because it is newer than the backup; --force discards it",
                   pair->to);
    run_count(run, TALLY_FAILED, pair->to);
    return false;
}

static bool check_target(struct run *run)
{
    struct tree *source = &run->source, *target = &run->target;
    if (!tree_open_live(target)) {
        return false;
    }
    if (strcmp(source->cluster, target->cluster) == 0 &&
        (paths_inside(source->path, target->path) || paths_inside(target->path, source->path))) {
        return ctl_fail(run->ctl, "%s and %s overlap in the same cluster", source->path,
                        target->path) == CTL_OK;
    }
    if (run->update != NULL) {
        return update_begin(run);
    }
    if (target->top == NULL) {
        policies_keep_safety(run, &(struct run_pair){.source = source->top});
        return true;
    }
    char *had_origin = entry_text(entry_xattr(target->top, RUN_ORIGIN_XATTR));
    bool may_change = run_check_target(run, had_origin);
    run->updates_standby = !run->is_restore && strcmp(had_origin, run->origin) == 0;
    run->has_marks = run->updates_standby && entry_xattr(target->top, MARKS_XATTR).len > 0;
    run->resumes_restore = run->is_restore && strcmp(had_origin, run->origin) == 0 &&
                           !ctl_has(run->ctl, CTL_OPTION_OVERWRITE);
    if (run->resumes_restore && run->as_of_ms != 0) {
        run->filter = keep_newer;
    }
    free(had_origin);
    may_change = may_change && recovery_check_target(run);
    if (may_change) {
        const struct run_pair top = run_top(run);
        buckets_keep_settings(run, &top);
        permissions_keep(run, &top);
        policies_keep_safety(run, &top);
    }
    return may_change;
}

/* A finished restore loses its mark, so that repeating it by mistake overwrites nothing. */
static void mark_top(struct run *run, bool is_end)
{
    bool is_complete = is_end && run->tally.counts[TALLY_FAILED] == 0;
    Gfs__ArchiveEntry *wanted = run->source.top;
    entry_set_xattr(wanted, RUN_ORIGIN_XATTR, is_complete && run->is_restore ? NULL : run->origin,
                    strlen(run->origin));
    const char *state = run->is_restore ? RUN_RESTORING : "1";
    entry_set_xattr(wanted, RUN_INCOMPLETE_XATTR, is_complete ? NULL : state, strlen(state));
    entry_set_xattr(wanted, MARKS_XATTR, NULL, 0);
    if (run->has_marks || (is_complete && !run->is_restore && !run->keeps_unmarked)) {
        marks_set_moment(wanted, is_end ? run->as_of_ms : run->previous_ms);
    }
}

/* A quota of the root would also count the partial files, so it is off meanwhile. After
 * --update the target is no copy, and may be the only side that knows the quota. */
static bool set_top(struct run *run, bool is_end)
{
    if (run->update == NULL) {
        mark_top(run, is_end);
    } else if (is_end) {
        update_mark_top(run);
    }
    if (!tree_open_live(&run->target)) {
        return false;
    }
    const struct run_pair top = run_top(run);
    if (top.target == NULL) {
        return ctl_fail(run->ctl, "%s: was removed meanwhile", top.to) == CTL_OK;
    }
    bool has_quotas = is_end || run->update != NULL || top.target->inode != TREE_ROOT_INODE;
    return policies_copy(run->target.ctl, &top, has_quotas) &&
           buckets_set_dir_attrs(run, &top, top.target->inode) &&
           (!is_end || policies_start_schedule(run->target.ctl, &top));
}

static bool begin(struct walk *walk)
{
    struct run *run = walk->run;
    const struct tree *target = &run->target;
    enum gfs_err err =
        target->top == NULL ? gfs_mkdir(target->ctl->fs, target->path, S_IRWXU, false) : GFS_OK;
    return ctl_report_with(target->ctl, err, GFS_ERR_NOT_FOUND, CTL_HINT_NO_DIR) == CTL_OK &&
           staging_open(&walk->staging, run) && set_top(run, false) && accounts_store(run);
}

static bool finish(struct walk *walk, const Gfs__AccessKeysReply *keys)
{
    struct run *run = walk->run;
    bool has_failed = run->tally.counts[TALLY_FAILED] > 0;
    if (has_failed && run->deletes) {
        (void)ctl_fail(run->ctl, "--delete was skipped from the first failure on");
    }
    bool removes = run->updates_standby && run->deletes && !has_failed;
    return (keys == NULL || keys_store(run, keys, removes)) &&
           accounts_store_limits(run, removes) && (has_failed || staging_remove(&walk->staging)) &&
           set_top(run, true);
}

bool to_cluster_run(struct run *run)
{
    struct walk walk = {.run = run};
    struct update update = {0};
    Gfs__AccessKeysReply *keys = NULL;
    run->update = ctl_has(run->ctl, CTL_OPTION_UPDATE) ? &update : NULL;
    bool is_done = check_target(run) && cipher_check_cluster(run) && keys_load(run, &keys) &&
                   accounts_claim_owners(run, keys) && (run->is_dry || begin(&walk)) &&
                   tally_begin(&run->tally, run->ctl, run->source.path, place_run_job, run);
    if (is_done) {
        struct run_pair top = run->update != NULL ? update.top : run_top(run);
        top.target = run->target.top; /* begin has read it again */
        buckets_warn_of_sharing(run, &top);
        visit_entries(&walk, &top, top.target != NULL ? top.target->inode : 0);
        if (run->update != NULL) {
            visit_deferred(&walk);
        }
        run_end_jobs(run);
        is_done = !ctl_is_over(run->ctl) && (run->is_dry || finish(&walk, keys));
    }
    if (is_done && run->is_dry && run->is_restore && keys != NULL) {
        is_done = keys_store(run, keys, false);
    }
    staging_close(&walk.staging);
    tdestroy(walk.sources, free);
    tdestroy(walk.targets, free);
    entry_free(keys);
    update_release(&update);
    run->update = NULL;
    return is_done;
}
