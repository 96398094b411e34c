/*
 * to_local: a backup into a local directory. New contents are stored beside the old ones, and one
 * rename of the manifest switches from the previous backup to this one.
 */
#include "run.h"

#include <dirent.h>
#include <errno.h>
#include <stdlib.h>
#include <string.h>
#include <sys/file.h>
#include <time.h>
#include <unistd.h>

#include "cipher.h"
#include "client/gfsctl/archive_tree/archive_tree.h"
#include "common/base/base.h"
#include "contents.h"
#include "keys.h"
#include "recovery.h"
#include "view.h"

struct backup {
    struct run *run;
    struct manifest manifest;
    struct contents_id *used;
    size_t used_count;
    /* An incremental run visits only some directories, and `used` has only their files. */
    uint64_t base; /* as from incremental_base */
    struct contents_id *dropped;
    size_t dropped_count;
    bool may_share;                            /* a dropped file may have a name elsewhere */
    pthread_mutex_t link_locks[UINT8_MAX + 1]; /* by content id: only one name fetches a file */
};

/* ---- which contents are in use ---- */

static void add_id(struct contents_id **list, size_t *count, const Gfs__ArchiveEntry *file)
{
    *list = memory_grow(*list, *count, sizeof **list);
    memcpy(&(*list)[(*count)++], file->content_id.data, ENTRY_ID_BYTES);
}

/* Notes the files at and below an entry as used, or if it is of the previous manifest as dropped.
 */
static bool add_tree(struct backup *backup, const struct manifest *manifest,
                     const Gfs__ArchiveEntry *entry)
{
    if (entry_is_file(entry) && manifest == &backup->manifest) {
        add_id(&backup->used, &backup->used_count, entry);
    } else if (entry_is_file(entry)) {
        add_id(&backup->dropped, &backup->dropped_count, entry);
        backup->may_share |= entry->has_links;
    }
    Gfs__ArchiveListing *listing = entry_is_dir(entry) ? manifest_list(manifest, entry) : NULL;
    bool is_done = listing != NULL || !entry_is_dir(entry);
    for (size_t i = 0; is_done && listing != NULL && i < listing->n_entries; i++) {
        is_done = add_tree(backup, manifest, listing->entries[i]);
    }
    entry_free(listing);
    return is_done;
}

static void sweep(struct backup *backup, const Gfs__ArchiveEntry *top)
{
    const struct tree *archive = &backup->run->target;
    if (backup->base == 0) {
        contents_sweep(archive, backup->used, backup->used_count);
    } else if (!backup->may_share || add_tree(backup, &backup->manifest, top)) {
        contents_drop(archive, backup->used, backup->used_count, backup->dropped,
                      backup->dropped_count);
    }
}

/* A tree_visit_fn. */
static void note_needed(void *arg, const char *path, const Gfs__ArchiveEntry *entry)
{
    struct backup *backup = arg;
    struct contents_id partial = {0};
    if (entry_is_file(entry)) {
        add_id(&backup->used, &backup->used_count, entry);
        entry_make_id(path, partial.bytes);
        MEMORY_APPEND(backup->used, backup->used_count, partial);
    }
}

/* A failed run may have filled the disk with files that the source no longer has. */
static void sweep_leftovers(struct run *run)
{
    struct backup needed = {.run = run};
    if (!run->is_dry && manifest_is_unfinished(run->target.store) &&
        tree_walk(&run->source, note_needed, &needed) &&
        tree_walk(&run->target, note_needed, &needed)) {
        contents_sweep(&run->target, needed.used, needed.used_count);
    }
    free(needed.used);
}

/* ---- the walk ---- */

/* A file that fails keeps its previous version. */
static void store_file(void *arg, unsigned worker, void *job)
{
    struct backup *backup = arg;
    struct run_pair *pair = job;
    pthread_mutex_t *lock = &backup->link_locks[pair->source->content_id.data[0]];
    bool has_links = pair->source->has_links;
    if (ctl_is_over(backup->run->ctl)) {
        return;
    }
    if (has_links) {
        pthread_mutex_lock(lock);
    }
    enum tally_outcome outcome =
        cipher_check_file(backup->run, pair) ? contents_store(backup->run, pair) : TALLY_FAILED;
    if (has_links) {
        pthread_mutex_unlock(lock);
    }
    run_count(backup->run, outcome, pair->to);
    if (outcome == TALLY_FAILED) {
        pair->source = NULL;
    }
}

static void visit_dir(struct backup *backup, const struct run_pair *dir);

static void visit(struct backup *backup, struct run_pair *pair)
{
    struct run *run = backup->run;
    if (pair->source != NULL && !run_check_link(run, pair)) {
        run_count(run, TALLY_FAILED, pair->to);
        pair->source = NULL;
    }
    if (pair->source != NULL && !run_check_type(run, pair)) {
        pair->source = NULL;
    }
    const Gfs__ArchiveEntry *source = pair->source;
    if (backup->base != 0 && !(entry_is_dir(source) && entry_is_dir(pair->target))) {
        (void)add_tree(backup, &run->target.manifest, pair->target);
    }
    if (run->deletes && pair->target != NULL &&
        (source == NULL || entry_is_dir(source) != entry_is_dir(pair->target))) {
        run_count(run, TALLY_REMOVED, pair->to);
        pair->target = NULL;
    }
    if (entry_is_dir(source != NULL ? source : pair->target)) {
        visit_dir(backup, pair);
    } else if (entry_is_file(source)) {
        jobs_add(run->tally.jobs, pair);
    } else if (source != NULL) {
        bool is_same = pair->target != NULL &&
                       entry_compare_bytes(source->content_id, pair->target->content_id) == 0;
        run_count(run, is_same ? TALLY_UNCHANGED : TALLY_COPIED, pair->to);
    }
}

static Gfs__ArchiveEntry *kept_entry(const struct run_pair *pair)
{
    return pair->source != NULL ? pair->source : pair->target;
}

static void write_listing(struct backup *backup, const struct run_level *level,
                          Gfs__ArchiveEntry *dir)
{
    Gfs__ArchiveListing listing = GFS__ARCHIVE_LISTING__INIT;
    listing.entries = ctl_alloc((level->count + 1) * sizeof(Gfs__ArchiveEntry *));
    for (size_t i = 0; i < level->count; i++) {
        Gfs__ArchiveEntry *entry = kept_entry(&level->pairs[i]);
        if (entry == NULL) {
            continue;
        }
        listing.entries[listing.n_entries++] = entry;
        if (entry_is_file(entry)) {
            add_id(&backup->used, &backup->used_count, entry);
        }
    }
    if (!manifest_add(&backup->manifest, &listing, &dir->inode)) {
        ctl_give_up(backup->run->ctl);
    }
    free(listing.entries);
}

static void visit_dir(struct backup *backup, const struct run_pair *dir)
{
    struct run *run = backup->run;
    struct run_level level;
    struct tree_names changed = {0};
    bool is_known = backup->base != 0 && dir->source != NULL && dir->target != NULL &&
                    dir->source->origin == dir->target->origin;
    if (is_known &&
        !tree_add_changes(&run->source, tree_inode_beside(backup->base, dir->source->origin),
                          dir->source->inode, &changed)) {
        ctl_give_up(run->ctl);
    }
    run_level_init(&level, run, dir, is_known ? &changed : NULL);
    for (size_t i = 0; i < level.count && !ctl_is_over(run->ctl); i++) {
        if (!is_known || tree_names_has(&changed, ctl_basename(level.pairs[i].to))) {
            visit(backup, &level.pairs[i]);
        }
    }
    tree_names_release(&changed);
    jobs_wait(run->tally.jobs);
    if (!run->is_dry && !ctl_is_over(run->ctl)) {
        write_listing(backup, &level, kept_entry(dir));
    }
    run_level_release(&level);
}

/* ---- the beginning and the end ---- */

/* An archive inside another would hide that one's directory from a restore. */
static bool is_unused(const struct tree *target)
{
    struct tree outer = {.path = target->path};
    bool is_nested = tree_find_store(&outer) && *outer.inside != '\0';
    tree_close(&outer);
    if (is_nested) {
        (void)ctl_fail(target->ctl,
                       "%s: is inside an archive; check the order of the operands, or choose an "
                       "empty directory outside it",
                       target->path);
        return false;
    }
    DIR *dir = opendir(target->path);
    if (dir == NULL) {
        return errno == ENOENT || data_give_up(target->ctl, target->path);
    }
    const char *name = NULL;
    enum gfs_err err;
    do {
        err = dir_next(dir, &name);
    } while (err == GFS_OK && name != NULL && view_is_reserved(name, true));
    if (err != GFS_OK) {
        (void)data_give_up(target->ctl, target->path);
    } else if (name != NULL) {
        (void)ctl_fail(target->ctl,
                       "%s: has files, and is not an archive; choose an empty directory",
                       target->path);
    }
    closedir(dir);
    return err == GFS_OK && name == NULL;
}

static bool make_dir(const struct tree *target, const char *path)
{
    return mkdir(path, S_IRWXU) == 0 || errno == EEXIST || data_give_up(target->ctl, path);
}

/* --force makes it an ordinary archive. */
static bool check_not_dated(const struct run *run)
{
    const struct tree *target = &run->target;
    char *mark = ctl_join(target->store, ARCHIVE_DATED);
    bool is_refused = access(mark, F_OK) == 0 && !ctl_has(run->ctl, CTL_OPTION_OVERWRITE);
    if (is_refused) {
        (void)ctl_fail(run->ctl,
                       "the target %s is a dated copy of an archive; check the order of the "
                       "operands, or overwrite it with --force",
                       target->path);
    } else if (!run->is_dry) {
        (void)unlink(mark);
    }
    free(mark);
    return !is_refused;
}

static bool open_target(struct run *run)
{
    struct tree *target = &run->target;
    target->store = ctl_join(target->path, ARCHIVE_DIR);
    char *data = ctl_join(target->store, TREE_DATA_DIR);
    bool is_done = manifest_exists(target->store) || is_unused(target);
    if (is_done && !run->is_dry) {
        is_done = make_dir(target, target->path) && make_dir(target, target->store) &&
                  make_dir(target, data) && tree_lock(target, LOCK_EX);
    }
    bool is_new = !manifest_exists(target->store) && errno == ENOENT;
    is_done = is_done && cipher_prepare_target(run, is_new);
    if (is_done && !is_new) {
        is_done = tree_read_head(target) && run_check_target(run, target->head->origin) &&
                  check_not_dated(run) && recovery_check_target(run);
    }
    free(data);
    return is_done;
}

/* Without a passphrase, the keys of the previous backup stay. */
static bool add_keys(struct run *run, Gfs__ArchiveHead *head)
{
    const Gfs__ArchiveHead *previous = run->target.head;
    Gfs__AccessKeysReply *keys = NULL;
    bool is_done = keys_load(run, &keys);
    if (keys != NULL && keys->n_keys > 0) {
        is_done = keys_encrypt(run, keys, head);
    } else if (previous != NULL && (keys == NULL || !run->deletes)) {
        head->keys = entry_bytes(previous->keys.data, previous->keys.len);
        head->keys_salt = entry_bytes(previous->keys_salt.data, previous->keys_salt.len);
    }
    entry_free(keys);
    return is_done;
}

static bool begin_manifest(struct backup *backup)
{
    struct run *run = backup->run;
    const struct tree *target = &run->target;
    sweep_leftovers(run);
    if (run->incremental.name != NULL && !run->compares_all) {
        backup->base = incremental_base(&run->incremental, &run->source, target);
    }
    return run->is_dry ||
           (manifest_create(&backup->manifest, run->ctl, target->seal, target->store) &&
            (backup->base == 0 || manifest_continue(&backup->manifest, &target->manifest)));
}

/* A removed name may have the last good version of a file that has failed. So the manifest is then
 * written again, with those names. The contents are stored already. */
static bool walk_tree(struct backup *backup)
{
    struct run *run = backup->run;
    const struct run_pair top = run_top(run);
    uint64_t top_inode = top.source->inode;
    visit_dir(backup, &top);
    if (ctl_is_over(run->ctl) || run->tally.counts[TALLY_FAILED] == 0 ||
        run->tally.counts[TALLY_REMOVED] == 0 || run->is_dry) {
        return !ctl_is_over(run->ctl);
    }
    (void)ctl_fail(run->ctl, "--delete was skipped, because some files were not copied");
    for (enum tally_outcome outcome = 0; outcome < TALLY_OUTCOMES; outcome++) {
        run->tally.counts[outcome] = 0;
    }
    run->tally.directories = backup->used_count = backup->base = 0;
    run->deletes = false;
    top.source->inode = top_inode;
    manifest_close(&backup->manifest);
    return manifest_create(&backup->manifest, run->ctl, run->target.seal, run->target.store) &&
           walk_tree(backup);
}

static bool commit(struct backup *backup, Gfs__ArchiveHead *head)
{
    struct run *run = backup->run;
    if (run->incremental.name != NULL && !run->only_adds && !run->has_failed) {
        head->snapshot = run->incremental.name;
        head->compact_bytes =
            backup->base != 0 ? run->target.head->compact_bytes : backup->manifest.size_bytes;
    }
    head->accounts = run->accounts;
    head->as_of_ms = run->as_of_ms;
    if (!tree_confirm(&run->source) || !manifest_commit(&backup->manifest, head)) {
        return false;
    }
    if (run->target.seal == NULL) {
        view_update(&run->target, &backup->manifest, head->top,
                    backup->base != 0 ? run->target.manifest.size_bytes : 0);
    }
    sweep(backup, head->top);
    return true;
}

bool to_local_run(struct run *run)
{
    struct backup backup = {.run = run};
    for (size_t i = 0; i <= UINT8_MAX; i++) {
        pthread_mutex_init(&backup.link_locks[i], NULL);
    }
    Gfs__ArchiveHead head = GFS__ARCHIVE_HEAD__INIT;
    head.origin = run->origin;
    head.time_ms = (int64_t)time(NULL) * 1000;
    head.top = run->source.top;
    bool is_done = open_target(run) && add_keys(run, &head) && begin_manifest(&backup) &&
                   tally_begin(&run->tally, run->ctl, run->source.path, store_file, &backup);
    if (is_done) {
        is_done = walk_tree(&backup);
        run_end_jobs(run);
        is_done = is_done && (run->is_dry || commit(&backup, &head));
    }
    manifest_close(&backup.manifest);
    free(backup.used);
    free(backup.dropped);
    free(head.keys.data);
    free(head.keys_salt.data);
    return is_done;
}
