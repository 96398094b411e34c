/*
 * to_standby: makes a standby equal to a snapshot. docs/internals/replication.md.
 *
 * The walk goes from the top down, through the names that either side has changed since their
 * common snapshot. What is in the way is moved to the staging directory, from where a later name
 * can fetch it, so renames copy no data. Those moves are changes like any other, so an interrupted
 * walk is simply repeated.
 *
 * A locked file can lose no name. So new locks are set in a second walk, when all else is in place.
 * That walk also tries again what has failed. A name that fails twice stays as it was.
 */

#include <inttypes.h>
#include <search.h>
#include <stdlib.h>
#include <string.h>

#include "common/loop/loop.h"
#include "common/process/process.h"
#include "gfs_object.h"
#include "place.h"
#include "settings.h"

#define SECOND_TRY_US  5000000U /* so that a brief outage leaves no file behind */
#define SEVERAL_INODES UINT64_MAX
#define DEPTH_MAX      (GFS_PATH_MAX_BYTES - 1U) /* a snapshot shows nothing deeper */

struct walk {
    struct run *run;
    struct staging staging;
    struct baseline baseline;
    bool is_last, visits_all;
    bool needs_another, needs_all, retries;
    bool finds_by_look;
    unsigned depth;  /* of the directory whose entries are visited */
    bool only_links; /* see link_versions */
    void **written;  /* the inodes that either walk has written in place */
    void *sources;   /* the files with several names, and the inodes of their copies */
    void *targets;   /* likewise of the target */
    void *fetched;   /* directories of the target: a listing may still show their old names */
    void *looks;     /* the inodes of the files that were set aside, by look_of */
};

static void visit_entries(struct walk *walk, const struct run_pair *dir, uint64_t inode);

static bool has_lock(const Gfs__ArchiveEntry *entry)
{
    return entry_is_file(entry) && entry->attrs->retention != NULL;
}

static bool check(struct walk *walk, const struct place *place, enum gfs_err err)
{
    if (err == GFS_ERR_RETAINED) {
        run_keep_locked(walk->run, place->pair);
    } else if (!data_check(walk->run->target.ctl, err)) {
        run_count(walk->run, TALLY_FAILED, place->pair->to);
    }
    return err == GFS_OK;
}

/* ---- moving ---- */

static enum gfs_err set_aside(struct walk *walk, const struct place *place, bool keeps_name)
{
    struct gfs *fs = walk->run->target.ctl->fs;
    uint8_t id[ENTRY_ID_BYTES];
    char name[ENTRY_ID_TEXT_BYTES];
    uuid_make(id);
    entry_id_text(id, name);
    char *path = ctl_join(walk->staging.path, name);
    enum gfs_err err = keeps_name ? gfs_link_at(fs, place->pair->target->inode, "", 0, path, NULL,
                                                &ARCHIVE_RESTORE)
                                  : gfs_rename_at(fs, place->dir, ctl_basename(place->pair->to), 0,
                                                  path, 0, &ARCHIVE_RESTORE);
    free(path);
    return err;
}

/* Frees the name. */
static bool vacate(struct walk *walk, const struct place *place, struct run_pair *pair)
{
    enum gfs_err err = has_lock(pair->target) ? place_remove(place) : set_aside(walk, place, false);
    if (err == GFS_ERR_RETAINED && entry_is_dir(pair->target)) {
        if (entry_is_dir(pair->source)) {
            return false;
        }
        const struct run_pair alone = {pair->from, pair->to, .target = pair->target};
        visit_entries(walk, &alone, pair->target->inode);
        err = set_aside(walk, place, false);
    }
    if (!check(walk, place, err)) {
        return false;
    }
    run_count(walk->run, TALLY_REMOVED, pair->to);
    pair->target = NULL;
    return true;
}

/* A locked file could not lose a temporary name, so it replaces no other in one step. */
static bool link_name(struct walk *walk, const struct place *place, struct run_pair *pair,
                      uint64_t inode)
{
    if (pair->target != NULL && pair->target->inode != inode &&
        (has_lock(pair->source) || has_lock(pair->target)) && !vacate(walk, place, pair)) {
        return false;
    }
    enum tally_outcome outcome = place_link(place, inode);
    run_count(walk->run, outcome, pair->to);
    return outcome == TALLY_COPIED;
}

/* The copy that the source had in the common snapshot, and its present path. NULL: it is gone, or
 * was moved out while the target was the primary. */
static Gfs__ArchiveEntry *find_copy(struct walk *walk, const struct run_pair *pair, char **ret_path)
{
    struct tree *target = &walk->run->target;
    Gfs__ArchiveEntry *copy = tree_find(target, pair->base->copy, ret_path);
    if (copy != NULL && (**ret_path == '\0' || (!paths_inside(*ret_path, target->path) &&
                                                !paths_inside(*ret_path, walk->staging.path)))) {
        entry_free(copy);
        return NULL;
    }
    return copy;
}

/* Gives that copy the name, and returns it. NULL: the source must be copied again. */
static Gfs__ArchiveEntry *fetch(struct walk *walk, const struct place *place, struct run_pair *pair)
{
    char *path = NULL;
    Gfs__ArchiveEntry *copy = find_copy(walk, pair, &path);
    bool is_done = false;
    if (entry_is_dir(copy)) {
        is_done = gfs_rename_at(walk->run->target.ctl->fs, 0, path, place->dir,
                                ctl_basename(pair->to), 0, &ARCHIVE_RESTORE) == GFS_OK;
        if (is_done) {
            (void)seen_before(&walk->fetched, &copy->inode, sizeof copy->inode);
        }
    } else if (copy != NULL && (!has_lock(copy) || copy->attrs->retention->in_grace ||
                                entry_looks_same(pair->source, copy))) {
        is_done = link_name(walk, place, pair, copy->inode);
    }
    free(path);
    if (!is_done) {
        entry_free(copy);
        return NULL;
    }
    run_count(walk->run, TALLY_COPIED, pair->to);
    return copy;
}

static bool is_own_copy(const struct run_pair *pair)
{
    return pair->base != NULL && pair->target != NULL && pair->target->inode == pair->base->copy;
}

static bool is_copy_of_another(const struct walk *walk, const struct run_pair *pair)
{
    return pair->target != NULL && !is_own_copy(pair) &&
           baseline_has_copy(&walk->baseline, pair->target);
}

/* ---- renames without a common snapshot ---- */

/* Equal for a file and its copy, even one that is marked as stale. */
static void look_of(const Gfs__ArchiveEntry *file, bool with_name, uint8_t ret_look[ENTRY_ID_BYTES])
{
    const Gfs__ArchiveAttrs *attrs = file->attrs;
    char *text = ctl_format("%" PRIu64 " %" PRId64 " %u %u %.*s", file->size, attrs->mtime_ms,
                            attrs->mtime_extra_ns / 2, attrs->uid, (int)file->name.len,
                            with_name ? (const char *)file->name.data : "");
    entry_make_id(text, ret_look);
    free(text);
}

static bool note_looks(struct walk *walk, const Gfs__ArchiveEntry *dir)
{
    Gfs__ArchiveListing *listing = tree_list(&walk->run->target, NULL, dir);
    bool is_done = listing != NULL;
    for (size_t i = 0; is_done && i < listing->n_entries; i++) {
        const Gfs__ArchiveEntry *entry = listing->entries[i];
        is_done = !entry_is_dir(entry) || note_looks(walk, entry);
        for (int with_name = 0; with_name <= 1 && entry_is_file(entry); with_name++) {
            uint8_t look[ENTRY_ID_BYTES];
            look_of(entry, with_name, look);
            uint64_t *inode = seen_record(&walk->looks, look, sizeof look, sizeof *inode);
            *inode = *inode == 0 || *inode == entry->inode ? entry->inode : SEVERAL_INODES;
        }
    }
    entry_free(listing);
    return is_done;
}

static bool load_looks(struct walk *walk)
{
    struct tree staging = {.ctl = walk->run->target.ctl, .path = walk->staging.path};
    bool is_done = tree_open_live(&staging) && note_looks(walk, staging.top);
    tree_close(&staging);
    return is_done;
}

/* The first walk may have set aside the last copy of a file that has failed under a new name. That
 * copy gets the name, and is returned. Its contents are then compared like any others. */
static Gfs__ArchiveEntry *fetch_by_look(struct walk *walk, const struct place *place,
                                        struct run_pair *pair)
{
    const uint64_t *inode = NULL;
    if (walk->looks == NULL || !entry_is_file(pair->source) ||
        (pair->target != NULL && entry_looks_same(pair->source, pair->target))) {
        return NULL;
    }
    for (int with_name = 1; with_name >= 0 && inode == NULL; with_name--) {
        uint8_t look[ENTRY_ID_BYTES];
        look_of(pair->source, with_name, look);
        inode = seen_find(walk->looks, look, sizeof look);
    }
    if (inode == NULL || *inode == SEVERAL_INODES || !link_name(walk, place, pair, *inode)) {
        return NULL;
    }
    return tree_describe(&walk->run->target, pair->to, *inode);
}

/* Such a file may have been renamed, and another may have taken its name. */
static bool may_be_needed_elsewhere(const struct walk *walk, const struct run_pair *pair)
{
    return walk->run->round->common[0] == 0 && !walk->is_last && entry_is_file(pair->target) &&
           !entry_looks_same(pair->source, pair->target);
}

/* ---- files ---- */

static bool has_same_chunks(const struct run_pair *pair)
{
    const struct baseline_node *base = pair->base;
    return base != NULL && pair->target != NULL && pair->source->chunks_hash != 0 &&
           pair->source->chunks_hash == base->chunks_hashes[BASELINE_SOURCE] &&
           pair->target->chunks_hash == base->chunks_hashes[BASELINE_TARGET];
}

/* Not after an interrupted write, about which the replicas may disagree. Nor may new data have old
 * permissions, or an object's old version id. */
static bool may_write_in_place(const struct run_pair *pair)
{
    if (!is_own_copy(pair) || !staging_can_reuse(pair) || has_lock(pair->target)) {
        return false;
    }
    const Gfs__ArchiveEntry *source = pair->source, *target = pair->target;
    const Gfs__ArchiveAttrs *wanted = source->attrs, *now = target->attrs;
    bool is_same = wanted->mode == now->mode && wanted->uid == now->uid &&
                   wanted->gid == now->gid && wanted->n_xattrs == now->n_xattrs &&
                   source->goal == target->goal && source->goal_is_set == target->goal_is_set;
    for (size_t i = 0; is_same && i < now->n_xattrs; i++) {
        is_same = entry_equal(wanted->xattrs[i], now->xattrs[i]);
    }
    return is_same && target->chunks_hash != 0 &&
           target->chunks_hash == pair->base->chunks_hashes[BASELINE_TARGET];
}

/* A directory that is moved in may bring a further name for an unchanged file. Only a walk of the
 * whole tree finds the others. */
static void look_for_old_names(struct walk *walk, const struct run_pair *pair)
{
    uint64_t common = walk->run->round->common[BASELINE_SOURCE];
    if (common != 0 && pair->base == NULL && !walk->visits_all && !walk->needs_all) {
        char *path = NULL;
        Gfs__ArchiveEntry *old =
            tree_find(&walk->run->source, tree_inode_beside(common, pair->source->origin), &path);
        walk->needs_all = old != NULL;
        entry_free(old);
        free(path);
    }
}

/* Where the inode of the file's copy is, or will be. */
static atomic_uint_least64_t *find_linked(struct walk *walk, const struct run_pair *pair)
{
    const uint64_t *origin = &pair->source->origin;
    atomic_uint_least64_t *copy = seen_find(walk->sources, origin, sizeof *origin);
    if (copy == NULL) {
        look_for_old_names(walk, pair);
        return seen_record(&walk->sources, origin, sizeof *origin, sizeof *copy);
    }
    if (*copy == 0) {
        jobs_wait(walk->run->tally.jobs);
    }
    return copy;
}

static void visit_file(struct walk *walk, const struct place *place, struct run_pair *pair)
{
    struct run *run = walk->run;
    struct place_job job = {.place = *place,
                            .copy = pair->source->has_links ? find_linked(walk, pair) : NULL};
    job.place.is_shared = is_copy_of_another(walk, pair);
    if ((job.place.is_shared || may_be_needed_elsewhere(walk, pair)) && !has_lock(pair->target) &&
        !check(walk, place, set_aside(walk, place, true))) {
        return;
    }
    if (job.copy != NULL && *job.copy != 0) {
        (void)link_name(walk, place, pair, *job.copy);
        return;
    }
    bool is_new_copy =
        pair->target != NULL &&
        (pair->target->inode >= run->round->first_inode ||
         (walk->is_last && seen_find(*walk->written, &pair->target->inode, sizeof(uint64_t))));
    pair->is_same = (pair->is_same || is_new_copy) && entry_looks_same(pair->source, pair->target);
    if (!pair->is_same && !is_own_copy(pair)) {
        job.fetched = (pair->base != NULL ? fetch : fetch_by_look)(walk, place, pair);
    }
    if (job.fetched != NULL) {
        pair->target = job.fetched;
        job.place.is_shared = false;
    }
    pair->is_same |= has_same_chunks(pair);
    if (!job.place.is_shared && pair->target != NULL && pair->target->has_links) {
        job.place.is_shared = seen_before(&walk->targets, &pair->target->inode, sizeof(uint64_t));
    }
    job.place.writes_in_place = !pair->is_same && !job.place.is_shared &&
                                may_write_in_place(pair) &&
                                !seen_before(walk->written, &pair->target->inode, sizeof(uint64_t));
    if (has_lock(pair->source) && !walk->is_last && !(pair->is_same && has_lock(pair->target))) {
        entry_free(pair->source->attrs->retention);
        pair->source->attrs->retention = NULL;
        walk->needs_another = true;
    }
    jobs_add(run->tally.jobs, memcpy(ctl_alloc(sizeof job), &job, sizeof job));
}

/* ---- directories ---- */

/* The attributes are set first, so that it is never more open than its source, and again for the
 * time. Its mode gains no permission until the entries have followed too. */
static bool update_dir(struct walk *walk, const struct run_pair *dir, uint64_t inode)
{
    struct run *run = walk->run;
    bool is_same = dir->target != NULL && entry_equal(dir->source->attrs, dir->target->attrs);
    policies_keep_safety(run, dir);
    uint32_t *mode = &dir->source->attrs->mode;
    uint32_t gained = dir->target != NULL ? *mode & ~dir->target->attrs->mode & ACCESSPERMS : 0;
    *mode &= ~gained;
    bool is_done = policies_copy(run->target.ctl, dir, inode != TREE_ROOT_INODE) &&
                   (is_same || buckets_set_dir_attrs(run, dir, inode));
    *mode |= gained;
    if (!is_done) {
        return false;
    }
    uint64_t changes = run_changes(run);
    walk->depth++;
    visit_entries(walk, dir, inode);
    walk->depth--;
    return (changes == run_changes(run) && dir->base == NULL && gained == 0) ||
           ctl_is_over(run->ctl) || buckets_set_dir_attrs(run, dir, inode);
}

static void visit_dir(struct walk *walk, const struct place *place, struct run_pair *dir)
{
    const struct ctl *ctl = walk->run->target.ctl;
    if (walk->depth >= DEPTH_MAX) {
        (void)ctl_fail(ctl, "a directory is nested too deeply: %.200s", dir->from);
        run_count(walk->run, TALLY_FAILED, dir->to);
        return;
    }
    Gfs__ArchiveEntry *fetched = NULL;
    char *path = NULL;
    Gfs__ArchiveEntry *copy = dir->base && !is_own_copy(dir) ? find_copy(walk, dir, &path) : NULL;
    if (dir->target != NULL && (copy != NULL || is_copy_of_another(walk, dir)) &&
        !vacate(walk, place, dir)) { /* it stays for good, so no other name may fetch it */
        (void)seen_before(&walk->targets, &dir->target->inode, sizeof(uint64_t));
    }
    if (copy != NULL && dir->target == NULL &&
        seen_find(walk->targets, &copy->inode, sizeof(uint64_t)) == NULL) {
        dir->target = fetched = fetch(walk, place, dir);
    }
    entry_free(copy);
    free(path);
    struct gfs_inode_attr attr = {.struct_size = sizeof attr,
                                  .inode = dir->target != NULL ? dir->target->inode : 0};
    walk->run->new_directories += dir->target == NULL;
    bool exists = dir->target != NULL ||
                  data_check(ctl, gfs_mkdir_at(ctl->fs, place->dir, ctl_basename(dir->to), S_IRWXU,
                                               0, &attr, &ARCHIVE_RESTORE));
    if (!exists || !update_dir(walk, dir, attr.inode)) {
        run_count(walk->run, TALLY_FAILED, dir->to);
    }
    entry_free(fetched);
}

/* Gives files their new names where nothing is in the way, and changes nothing else. */
static void visit_to_link(struct walk *walk, const struct place *place, struct run_pair *pair)
{
    pair->base = baseline_find(&walk->baseline, pair->source);
    if (entry_is_dir(pair->source) && (is_own_copy(pair) || (!pair->base && !pair->target))) {
        visit_dir(walk, place, pair);
    } else if (entry_is_file(pair->source) && pair->base != NULL && pair->target == NULL) {
        char *path = NULL;
        Gfs__ArchiveEntry *copy = find_copy(walk, pair, &path);
        if (copy != NULL && copy->attrs->mode == pair->source->attrs->mode &&
            entry_looks_same(copy, pair->source)) {
            (void)link_name(walk, place, pair, copy->inode);
        }
        entry_free(copy);
        free(path);
    }
}

static void visit(struct walk *walk, struct run_pair *pair, uint64_t dir)
{
    const struct place place = {.run = walk->run,
                                .staging = &walk->staging,
                                .pair = pair,
                                .dir = dir};
    if (walk->only_links) {
        if (pair->source != NULL) {
            visit_to_link(walk, &place, pair);
        }
        return;
    }
    if (pair->target != NULL && seen_find(walk->fetched, &pair->target->inode, sizeof(uint64_t))) {
        pair->target = NULL;
    }
    /* A locked object that loses its key becomes an earlier version, which the source may lack. */
    walk->needs_another |= pair->target != NULL && pair->target->bucket != 0 && !pair->is_same;
    bool is_in_the_way =
        pair->target != NULL &&
        (pair->source == NULL || entry_is_dir(pair->source) != entry_is_dir(pair->target));
    if ((is_in_the_way && !vacate(walk, &place, pair)) || pair->source == NULL) {
        return;
    }
    pair->base = baseline_find(&walk->baseline, pair->source);
    pair->is_same &= pair->target != NULL && pair->base == NULL;
    (entry_is_dir(pair->source) ? visit_dir : visit_file)(walk, &place, pair);
}

/* A version gets its place among the earlier ones before it loses its key, so readers find it. */
static void link_versions(struct walk *walk, const struct run_pair *bucket, uint64_t inode)
{
    ProtobufCBinaryData name = {strlen(GFS_OBJECT_PRIVATE_DIR), (uint8_t *)GFS_OBJECT_PRIVATE_DIR};
    struct run_level level;
    run_level_init(&level, walk->run, bucket, &(struct tree_names){&name, 1});
    walk->only_links = true;
    for (size_t i = 0; i < level.count; i++) {
        visit(walk, &level.pairs[i], inode);
    }
    walk->only_links = false;
    run_level_release(&level);
}

/* Otherwise earlier versions come last, because locked objects move there. */
static void visit_entries(struct walk *walk, const struct run_pair *dir, uint64_t inode)
{
    const struct tree_names *changed = is_own_copy(dir) ? &dir->base->names : NULL;
    if (changed != NULL && !walk->only_links && tree_names_has(changed, GFS_OBJECT_PRIVATE_DIR)) {
        link_versions(walk, dir, inode);
    }
    struct run_level level;
    run_level_init(&level, walk->run, dir, walk->visits_all ? NULL : changed);
    for (int is_versions = 0; is_versions <= 1; is_versions++) {
        for (size_t i = 0; i < level.count && !ctl_is_over(walk->run->ctl); i++) {
            struct run_pair *pair = &level.pairs[i];
            const char *name = ctl_basename(pair->to);
            if ((strcmp(name, GFS_OBJECT_PRIVATE_DIR) == 0) == is_versions) {
                pair->is_same = changed != NULL ? !tree_names_has(changed, name) : dir->is_same;
                visit(walk, pair, inode);
            }
        }
        jobs_wait(walk->run->tally.jobs);
    }
    run_level_release(&level);
}

/* ---- the whole ---- */

/* The staging directory is in the root, so its quota is off meanwhile, and its time changes. */
static bool finish_root(struct run *run)
{
    if (!tree_open_live(&run->target)) {
        return false;
    }
    const struct run_pair top = run_top(run);
    policies_keep_safety(run, &top);
    return policies_copy(run->target.ctl, &top, true) &&
           buckets_set_dir_attrs(run, &top, TREE_ROOT_INODE);
}

static bool walk_tree(struct walk *walk)
{
    struct run *run = walk->run;
    walk->baseline = (struct baseline){.trees = {&run->source, &run->target},
                                       .until_inode = run->round->snapshot};
    run->locked_names = run->missing_names = run->tally.counts[TALLY_FAILED] = 0;
    run->has_torn_file = false;
    bool is_done =
        staging_open(&walk->staging, run) && tree_open_live(&run->target) &&
        run->target.top != NULL && (!walk->finds_by_look || load_looks(walk)) &&
        (run->round->common[0] == 0 || baseline_load(&walk->baseline, run->round->common));
    if (is_done) {
        struct run_pair top = run_top(run);
        top.base = baseline_find(&walk->baseline, top.source);
        is_done = update_dir(walk, &top, top.target->inode) && !ctl_is_over(run->ctl);
        uint64_t known = run->round->common[0] != 0 ? run->round->known_failures : 0;
        walk->retries =
            !walk->is_last && (run->has_torn_file || run->tally.counts[TALLY_FAILED] > known);
    }
    if (is_done && !walk->retries) {
        is_done = !run->has_torn_file && staging_remove(&walk->staging) &&
                  (run->target.top->inode != TREE_ROOT_INODE || finish_root(run));
    }
    staging_close(&walk->staging);
    baseline_release(&walk->baseline);
    tdestroy(walk->sources, free);
    tdestroy(walk->targets, free);
    tdestroy(walk->fetched, free);
    tdestroy(walk->looks, free);
    return is_done;
}

bool to_standby_run(struct run *run)
{
    void *written = NULL;
    struct walk first = {.run = run, .written = &written, .visits_all = run->round->visits_all};
    if (!tally_begin(&run->tally, run->ctl, run->source.path, place_run_job, run)) {
        return false;
    }
    run->has_failed = run->round->known_failures > 0;
    bool is_done = walk_tree(&first);
    if (is_done && first.retries) {
        clock_sleep_us(SECOND_TRY_US);
    }
    if (is_done && (first.needs_another || first.needs_all || first.retries)) {
        bool finds_by_look = first.retries && run->round->common[0] == 0;
        is_done = walk_tree(&(struct walk){.run = run,
                                           .is_last = true,
                                           .finds_by_look = finds_by_look,
                                           .written = &written,
                                           .visits_all = first.visits_all || first.needs_all});
    }
    run_end_jobs(run);
    tdestroy(written, free);
    return is_done;
}
