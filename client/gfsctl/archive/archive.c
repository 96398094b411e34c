#include "archive.h"

#include <stdlib.h>
#include <string.h>

#include "accounts.h"
#include "cipher.h"
#include "client/lib/admin/admin.h"
#include "common/mounts/mounts.h"
#include "keys.h"
#include "settings.h"
#include "staging.h"

/* Whether the directory or one above it has the attribute. */
static bool is_marked(const struct tree *tree, const char *name)
{
    char *value = tree_find_xattr(tree, name);
    bool is_found = value != NULL;
    free(value);
    return is_found;
}

/* The target of an unfinished restore has the same mark as a backup. */
static bool is_in_backup(const struct tree *tree)
{
    char *path = ctl_join(tree->path, "");
    bool is_found = false;
    for (char *slash; !is_found && (slash = strrchr(path, '/')) != NULL;) {
        *slash = '\0';
        const char *dir = *path != '\0' ? path : "/";
        char *origin = tree_get_xattr(tree, dir, RUN_ORIGIN_XATTR);
        char *state = origin != NULL ? tree_get_xattr(tree, dir, RUN_INCOMPLETE_XATTR) : NULL;
        is_found = origin != NULL && (state == NULL || strcmp(state, RUN_RESTORING) != 0);
        free(origin);
        free(state);
    }
    free(path);
    return is_found;
}

static bool open_source(struct run *run, bool is_local)
{
    struct tree *source = &run->source;
    if (ctl_has(run->ctl, CTL_OPTION_INCREMENTAL)) {
        if (!incremental_begin(&run->incremental, source, run->target.path)) {
            return false;
        }
    } else if (!(is_local ? tree_open_local(source, cipher_open) : tree_open_snapshot(source))) {
        return false;
    }
    run->origin = is_local ? ctl_format("archive:%s:%s", source->head->origin, source->inside)
                           : ctl_format("%s:%s", source->cluster, source->path);
    run->is_restore = is_local || ctl_has(run->ctl, CTL_OPTION_UPDATE) || is_in_backup(source);
    if (is_local ? entry_xattr(source->top, RUN_INCOMPLETE_XATTR).len > 0
                 : is_marked(source, RUN_INCOMPLETE_XATTR) && is_marked(source, RUN_ORIGIN_XATTR)) {
        (void)ctl_fail(run->ctl,
                       "warning: the last mirror into %s did not finish, so some files may be "
                       "older or missing",
                       source->path);
    }
    return true;
}

static void print_json(const struct run *run)
{
    const char *path = run->source.store ? run->target.path : run->source.path;
    cJSON *object = tally_json(&run->tally, path, true);
    out_add_u64(object, "s3_keys", run->keys);
    out_json(object);
}

static void print_text(const struct run *run)
{
    tally_print(&run->tally, run->is_dry, !run->is_dry);
    if (run->keys > 0) {
        printf("; %s", OUT_COUNT(run->keys, "S3 key"));
    }
    if (run->source.head != NULL) {
        printf("; backup of %s", OUT_TIME(run->source.head->time_ms));
    }
    putchar('\n');
}

bool archive_contains(const char *path)
{
    struct tree tree = {.path = path};
    bool is_inside = tree_find_store(&tree) && *tree.inside != '\0';
    tree_close(&tree);
    return is_inside;
}

/* A local target may be on a mount. It is the source's own if that cluster has the same inode. */
static bool is_in_source_cluster(const struct run *run)
{
    if (run->target.store == NULL) {
        return strcmp(run->source.cluster, run->target.cluster) == 0;
    }
    struct mounts_entry mount;
    struct gfs_attr attr;
    struct stat st;
    char *local = tree_resolve(run->target.store), *path = NULL;
    if (local != NULL && mounts_find(local, &mount)) {
        path = ctl_join(paths_split(mount.url).path, paths_inside(local, mount.point));
        paths_squeeze(path);
    }
    bool is_inside = path != NULL && stat(local, &st) == 0 &&
                     gfs_stat(run->ctl->fs, path, &attr) == GFS_OK && attr.inode == st.st_ino;
    free(path);
    free(local);
    return is_inside;
}

/* The source may be a master without chunkservers, so this takes no snapshot. */
static enum ctl_exit fetch_keys(struct run *run)
{
    Gfs__AccessKeysReply *keys = NULL;
    run->is_restore = run->only_adds = true;
    bool is_done = accounts_load(run, true) && keys_load(run, &keys) && keys != NULL &&
                   (run->is_dry || accounts_store(run)) && keys_store(run, keys, false);
    if (is_done) {
        (run->ctl->json ? print_json : print_text)(run);
    }
    entry_free(keys);
    entry_free(run->accounts);
    entry_free(run->conflicts);
    return is_done ? CTL_OK : CTL_FAILED;
}

enum ctl_exit archive_run(struct archive_operand source, struct archive_operand target)
{
    const struct ctl *ctl = source.ctl;
    struct run run = {.ctl = ctl,
                      .source = {.ctl = source.ctl, .path = source.path},
                      .target = {.ctl = target.ctl, .path = target.path},
                      .deletes = ctl_has(ctl, CTL_OPTION_DELETE),
                      .is_dry = ctl_has(ctl, CTL_OPTION_DRY_RUN),
                      .compares_all = ctl_has(ctl, CTL_OPTION_BY_CRC)};
    if (ctl_has(ctl, CTL_OPTION_KEYS_ONLY)) {
        return fetch_keys(&run);
    }
    gfs_set_session_name(source.ctl->fs, "gfsctl mirror --archive");
    gfs_set_session_name(target.ctl->fs, "gfsctl mirror --archive");
    bool is_done = keys_read_passphrase(&run) && open_source(&run, source.is_local) &&
                   recovery_load(&run) && accounts_load(&run, true) &&
                   (target.is_local ? to_local_run(&run) : to_cluster_run(&run));
    if (is_done) {
        (ctl->json ? print_json : print_text)(&run);
    }
    bool has_all = run.tally.counts[TALLY_FAILED] == 0;
    /* A copy within the cluster would be lost with it. */
    if (is_done && !run.is_dry && !source.is_local && !is_in_source_cluster(&run)) {
        (void)status_record_backup(ctl->fs,
                                   has_all ? GFS__BACKUP_KIND__BACKUP_ARCHIVE
                                           : GFS__BACKUP_KIND__BACKUP_INCOMPLETE_ARCHIVE,
                                   source.path);
    }
    is_done = is_done && has_all;
    incremental_end(&run.incremental, &run.source, !run.is_dry && run.tally.jobs != NULL);
    tree_close(&run.source);
    tree_close(&run.target);
    entry_free(run.accounts);
    entry_free(run.conflicts);
    free(run.origin);
    free(run.passphrase);
    return is_done ? CTL_OK : CTL_FAILED;
}

/* ---- replication ---- */

static struct run run_between(struct archive_operand source, struct archive_operand target)
{
    return (struct run){.ctl = target.ctl,
                        .source = {.ctl = source.ctl, .path = source.path},
                        .target = {.ctl = target.ctl, .path = target.path}};
}

bool archive_check_standby(struct archive_operand source, struct archive_operand target,
                           bool allows_any_ids)
{
    const struct run run = run_between(source, target);
    return cipher_check_cluster(&run) && (allows_any_ids || accounts_check_ids(&run));
}

bool archive_check_parents(struct archive_operand source)
{
    struct tree dir = {.ctl = source.ctl, .path = source.path};
    char *path = ctl_escape(source.path, false);
    bool is_safe = tree_open_live(&dir);
    for (char *slash; is_safe && dir.top != NULL && (slash = strrchr(path, '/')) != NULL;) {
        *slash = '\0';
        struct tree above = {.ctl = source.ctl, .path = *path != '\0' ? path : "/"};
        bool is_unsure = false;
        is_safe = tree_open_live(&above) && above.top != NULL;
        if (is_safe && !permissions_close_alike(dir.top, above.top, &is_unsure)) {
            (void)ctl_fail(source.ctl,
                           "only %s keeps others out of %s, and it is not copied; close %s "
                           "itself, or add --force",
                           above.path, dir.path, dir.path);
            is_safe = false;
        } else if (is_unsure) {
            (void)ctl_fail(source.ctl,
                           "warning: %s is not copied, so the standby does not require its groups",
                           above.path);
        }
        tree_close(&above);
    }
    free(path);
    tree_close(&dir);
    return is_safe;
}

bool archive_check_demotion(struct archive_operand source, struct archive_operand target)
{
    struct run run = run_between(source, target);
    run.round = &(struct archive_round){0};
    bool is_safe = accounts_check_demotion(&run);
    entry_free(run.accounts);
    entry_free(run.conflicts);
    return is_safe;
}

/* They come first, so that a removed key does not wait for a long round. */
static bool replicate_accounts(struct run *run, struct archive_accounts *copied)
{
    uint32_t format = copied->format;
    if (format < ACCOUNTS_RESTRICTIONS_FORMAT &&
        !data_check(run->ctl, gfs_metadata_format(run->target.ctl->fs, &format))) {
        return false;
    }
    bool has_new_keys = copied->accounts == NULL || copied->format != format ||
                        copied->keys_version != run->round->keys_version;
    if (has_new_keys) {
        archive_accounts_release(copied);
        if (!keys_load(run, &copied->keys) || copied->keys == NULL) {
            return false;
        }
    }
    if (!accounts_load(run, has_new_keys)) {
        return false;
    }
    if (run->accounts == NULL) {
        return true;
    }
    if (run->accounts->roster != NULL) {
        run->accounts->roster->now_s = 0;
    }
    if ((has_new_keys || !entry_equal(copied->accounts, run->accounts)) &&
        (!accounts_store(run) || (has_new_keys && !keys_store(run, copied->keys, true)) ||
         !accounts_store_limits(run, true) || run->has_shared_id)) {
        return false;
    }
    entry_free(copied->accounts);
    copied->accounts = entry_clone(run->accounts);
    copied->keys_version = run->round->keys_version;
    copied->format = format;
    return true;
}

bool archive_replicate(struct archive_operand source, struct archive_operand target,
                       struct archive_round *round, struct archive_accounts *copied)
{
    struct run run = run_between(source, target);
    run.round = round;
    run.deletes = run.updates_standby = run.source.has_hashes = run.target.has_hashes = true;
    bool is_done = replicate_accounts(&run, copied);
    if (is_done && round->snapshot != 0) {
        is_done = (round->allows_unencrypted || cipher_check_cluster(&run)) &&
                  tree_open_view(&run.source, round->snapshot, copied->keys) &&
                  to_standby_run(&run);
    }
    round->locked_names = run.locked_names;
    round->missing_names = run.missing_names;
    round->failed_names = run.tally.counts[TALLY_FAILED];
    tree_close(&run.source);
    tree_close(&run.target);
    entry_free(run.accounts);
    entry_free(run.conflicts);
    return is_done;
}

void archive_accounts_release(struct archive_accounts *copied)
{
    entry_free(copied->keys);
    entry_free(copied->accounts);
    *copied = (struct archive_accounts){0};
}

void archive_remove_partial_files(const struct ctl *ctl, const char *dir)
{
    struct run run = {.ctl = ctl, .target = {.ctl = ctl, .path = dir}};
    struct staging staging = {.run = &run, .path = staging_path(dir)};
    (void)staging_remove(&staging);
    staging_close(&staging);
}
