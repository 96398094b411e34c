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
#include "contents.h"
#include "keys.h"
#include "reserved.h"
#include "view.h"

struct backup {
    struct run *run;
    struct manifest manifest;
    struct contents_id *used;
    size_t used_count;
    pthread_mutex_t link_locks[UINT8_MAX + 1]; /* by content id: only one name fetches a file */
};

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
    if (pair->source != NULL && !run_check_type(run, pair)) {
        pair->source = NULL;
    }
    const Gfs__ArchiveEntry *source = pair->source;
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
            backup->used = memory_grow(backup->used, backup->used_count, sizeof *backup->used);
            memcpy(&backup->used[backup->used_count++], entry->content_id.data, ENTRY_ID_BYTES);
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
    run_level_init(&level, run, dir);
    for (size_t i = 0; i < level.count && !ctl_is_over(run->ctl); i++) {
        visit(backup, &level.pairs[i]);
    }
    jobs_wait(run->tally.jobs);
    if (!run->is_dry && !ctl_is_over(run->ctl)) {
        write_listing(backup, &level, kept_entry(dir));
    }
    run_level_release(&level);
}

/* ---- the beginning and the end ---- */

static bool is_unused(const struct tree *target)
{
    DIR *dir = opendir(target->path);
    if (dir == NULL) {
        return errno == ENOENT || data_give_up(target->ctl, target->path);
    }
    bool is_empty = true;
    for (const struct dirent *entry; is_empty && (entry = readdir(dir)) != NULL;) {
        is_empty = view_is_reserved(entry->d_name, true);
    }
    closedir(dir);
    return is_empty ||
           ctl_fail(target->ctl, "%s: has files, and is not an archive; choose an empty directory",
                    target->path) == CTL_OK;
}

static bool make_dir(const struct tree *target, const char *path)
{
    return mkdir(path, S_IRWXU) == 0 || errno == EEXIST || data_give_up(target->ctl, path);
}

static bool open_target(struct run *run)
{
    struct tree *target = &run->target;
    target->store = ctl_join(target->path, ARCHIVE_DIR);
    char *manifest = ctl_join(target->store, MANIFEST_NAME);
    char *data = ctl_join(target->store, TREE_DATA_DIR);
    bool is_done = access(manifest, F_OK) == 0 || is_unused(target);
    if (is_done && !run->is_dry) {
        is_done = make_dir(target, target->path) && make_dir(target, target->store) &&
                  make_dir(target, data) && tree_lock(target, LOCK_EX);
    }
    bool is_new = access(manifest, F_OK) != 0 && errno == ENOENT;
    is_done = is_done && cipher_prepare_target(run, is_new);
    if (is_done && !is_new) {
        is_done = tree_read_head(target) && run_check_target(run, target->head->origin);
    }
    free(manifest);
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

static bool commit(struct backup *backup, const Gfs__ArchiveHead *head)
{
    struct run *run = backup->run;
    if (run->tally.counts[TALLY_FAILED] > 0 && run->tally.counts[TALLY_REMOVED] > 0) {
        (void)ctl_fail(run->ctl, "the previous backup stays, because the source has unreadable "
                                 "files; omit --delete to back up the others");
        return false;
    }
    if (!tree_confirm(&run->source) || !manifest_commit(&backup->manifest, head)) {
        return false;
    }
    if (run->target.seal == NULL) {
        view_update(&run->target, &backup->manifest, head->top);
    }
    contents_sweep(&run->target, backup->used, backup->used_count);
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
    head.accounts = run->accounts;
    head.top = run->source.top;
    bool is_done = open_target(run) && add_keys(run, &head) &&
                   (run->is_dry || manifest_create(&backup.manifest, run->ctl, run->target.seal,
                                                   run->target.store)) &&
                   tally_begin(&run->tally, run->ctl, run->source.path, store_file, &backup);
    if (is_done) {
        const struct run_pair top = run_top(run);
        visit_dir(&backup, &top);
        run_end_jobs(run);
        is_done = !ctl_is_over(run->ctl) && (run->is_dry || commit(&backup, &head));
    }
    manifest_close(&backup.manifest);
    free(backup.used);
    free(head.keys.data);
    free(head.keys_salt.data);
    return is_done;
}
