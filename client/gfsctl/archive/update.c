#include "update.h"

#include <inttypes.h>
#include <search.h>
#include <stdlib.h>
#include <string.h>
#include <sys/param.h>

#include "client/lib/admin/admin.h"
#include "common/loop/loop.h"
#include "delta.h"
#include "gfs_object.h"
#include "marks.h"
#include "settings.h"
#include "staging.h"

#define LOST_FOUND    "/lost+found"
#define VERSIONS_PATH GFS_OBJECT_PRIVATE_DIR "/" BUCKET_VERSIONS_DIR
#define NS_PER_MS     1000000U
/* The moment of outdated metadata is known only to the second. */
#define ROUNDING_MS 999

enum verdict { STAYS, IS_COPIED, IS_DEFERRED, HAS_FAILED };

/* ---- which side has changed it ---- */

static bool is_later(const struct update *update, const struct run_pair *pair)
{
    return update->is_later && !pair->is_outdated;
}

static bool is_changed_in_copy(const struct update *update, const struct run_pair *pair)
{
    int64_t ctime_ms = pair->source->ctime_ms;
    return ctime_ms != 0 ? ctime_ms >= update->lost_from_ms && !pair->is_outdated
                         : is_later(update, pair);
}

static bool is_changed_here(struct update *update, const Gfs__ArchiveEntry *target)
{
    bool is_changed = target->ctime_ms > update->own_from_ms &&
                      seen_find(update->unchanged, &target->inode, sizeof target->inode) == NULL;
    if (!is_changed && target->has_links) {
        (void)seen_before(&update->unchanged, &target->inode, sizeof target->inode);
    }
    return is_changed;
}

static bool follows_copy(struct update *update, const struct run_pair *pair)
{
    return is_later(update, pair) && !pair->is_moved && !is_changed_here(update, pair->target);
}

/* Whether the target has something below that the source's directory was not meant to show, or
 * that the source's file must not replace. True also after a failure. */
static bool has_own_entries(struct run *run, const struct run_pair *dir)
{
    Gfs__ArchiveListing *own = tree_list(&run->target, dir->to, dir->target);
    Gfs__ArchiveListing *copied = tree_list(&run->source, dir->from, dir->source);
    bool has_some = own == NULL || copied == NULL;
    for (size_t i = 0; !has_some && i < own->n_entries; i++) {
        Gfs__ArchiveEntry *target = own->entries[i];
        struct run_pair pair = {entry_path(dir->from, target), entry_path(dir->to, target),
                                .target = target};
        pair.source = entry_find(copied, ctl_basename(pair.to));
        has_some = is_changed_here(run->update, target) ||
                   (pair.source == NULL && (entry_is_dir(dir->source) || target->is_protected)) ||
                   (entry_is_dir(target) && has_own_entries(run, &pair));
        free(pair.from);
        free(pair.to);
    }
    entry_free(own);
    entry_free(copied);
    return has_some;
}

/* ---- merging ---- */

static bool admits_more(const Gfs__ArchiveEntry *a, const Gfs__ArchiveEntry *b)
{
    return permissions_admit_more(a, b) || buckets_admit_more(a, b);
}

static void keep_times(const struct run_pair *pair)
{
    Gfs__ArchiveAttrs *wanted = pair->source->attrs;
    const Gfs__ArchiveAttrs *now = pair->target->attrs;
    wanted->mtime_ms = now->mtime_ms;
    wanted->mtime_extra_ns = now->mtime_extra_ns;
    wanted->mtime_sets = now->mtime_sets;
    wanted->atime_ms = now->atime_ms;
    wanted->atime_extra_ns = now->atime_extra_ns;
    wanted->implied &= now->implied;
}

/* Of a bucket's default retentions the longer one stays, in the stricter mode. The master never
 * weakens a file's. */
static void merge_retention(Gfs__ArchiveAttrs *wanted, const Gfs__ArchiveRetention *now)
{
    Gfs__ArchiveRetention *copied = wanted->retention;
    if (now == NULL || copied == NULL) {
        wanted->retention = now != NULL ? entry_clone(now) : copied;
    } else if (S_ISDIR(wanted->mode)) {
        copied->mode = MAX(copied->mode, now->mode);
        if (now->days + 365 * now->years > copied->days + 365 * copied->years) {
            copied->days = now->days;
            copied->years = now->years;
        }
    }
}

/* Amends the source. Of an attribute that is neither safer nor stricter, the target's value stays.
 */
static void merge(const struct run *run, const struct run_pair *pair)
{
    const Gfs__ArchiveAttrs *now = pair->target->attrs;
    keep_times(pair);
    if (!policies_merge(pair) && entry_equal(pair->source->attrs, now)) {
        return;
    }
    permissions_merge(pair);
    Gfs__ArchiveEntry *copied = entry_clone(pair->source);
    for (size_t i = 0; i < now->n_xattrs; i++) {
        char *name = entry_text(now->xattrs[i]->name);
        const ProtobufCBinaryData value = now->xattrs[i]->value;
        if (!permissions_is_acl(name)) {
            entry_set_xattr(pair->source, name, value.len > 0 ? (void *)value.data : "", value.len);
        }
        free(name);
    }
    buckets_merge(&(struct run_pair){.source = copied, .target = pair->target}, pair->source);
    entry_free(copied);
    merge_retention(pair->source->attrs, now->retention);
    (void)ctl_fail(run->ctl,
                   "warning: %s has changed both here and in the copy, and gets the stricter "
                   "settings of the two; check its owner, permissions and policies",
                   pair->to);
}

/* An empty directory of another owner was made in the place of the lost one. */
static void update_dir(struct run *run, struct run_pair *dir)
{
    Gfs__ArchiveEntry *copied = entry_clone(dir->source);
    dir->is_outdated |= marks_moment_of(dir->target) > run->as_of_ms;
    bool follows = follows_copy(run->update, dir);
    /* A rename does not move the ctimes below the directory. */
    bool is_another = run->update->has_same_inodes && copied->origin != dir->target->inode;
    dir->is_moved |= is_another && !follows;
    dir->is_replaced |= is_another && follows;
    if (run->source.store == NULL) {
        policies_keep_own(dir);
    }
    if (!follows && !is_changed_in_copy(run->update, dir)) {
        run_keep_target_attrs(dir);
    } else if (follows ? admits_more(copied, dir->target) && has_own_entries(run, dir)
                       : copied->attrs->uid == dir->target->attrs->uid ||
                             tree_has_entries(&run->target, dir->to, dir->target)) {
        merge(run, dir);
    }
    dir->is_exposed |= admits_more(dir->source, copied);
    entry_free(copied);
    if (dir->bucket == 0 && entry_xattr(dir->source, BUCKET_VERSIONING_XATTR).len > 0) {
        dir->bucket = dir->target->inode;
        dir->bucket_bytes = strlen(dir->to);
    }
}

/* ---- versions ---- */

struct object {
    char key[STORED_PATH_KEY_MAX_BYTES + 1];
    struct version_id id;
    bool is_current;
};

/* False: the source is no version in a versioned bucket of the target. */
static bool identify(const struct run_pair *pair, struct object *ret_object)
{
    if (pair->bucket == 0 || !entry_is_file(pair->source)) {
        return false;
    }
    const char *path = pair->to + pair->bucket_bytes + 1;
    ret_object->is_current = strncmp(path, VERSIONS_PATH "/", sizeof VERSIONS_PATH) != 0;
    if (!stored_path_key(ret_object->is_current ? path : path + sizeof VERSIONS_PATH,
                         ret_object->key)) {
        return false;
    }
    if (ret_object->is_current) {
        ret_object->id = entry_fix_identity(pair->source);
        return true;
    }
    const char *suffix = compound_key_split(ret_object->key);
    return suffix != NULL && version_id_parse_suffix(suffix, &ret_object->id);
}

/* The target's version with this id, or with NULL its newest. INVAL: it keeps no versions. */
static enum gfs_err find_version(const struct run *run, uint64_t bucket, const char *key,
                                 const struct version_id *id, struct gfs_version *ret_version)
{
    struct gfs_version wanted = {.struct_size = sizeof wanted};
    struct gfs_inode_attr attr = {.struct_size = sizeof attr};
    *ret_version = wanted;
    if (id != NULL) {
        wanted.stamp = id->stamp;
        wanted.serial = id->serial;
    }
    return gfs_version_stat(run->target.ctl->fs, bucket, key, id != NULL ? &wanted : NULL,
                            ret_version, &attr, NULL);
}

/* The target's current file becomes an earlier version if the copy's delete marker is newer. If it
 * is among those already, it only loses its key. */
static enum gfs_err apply_marker(const struct run *run, uint64_t bucket,
                                 const struct object *marker)
{
    struct gfs *fs = run->target.ctl->fs;
    struct gfs_call by_key = ARCHIVE_RESTORE;
    struct gfs_version found;
    enum gfs_err err = find_version(run, bucket, marker->key, NULL, &found);
    if (err != GFS_OK || !found.is_current || found.stamp >= marker->id.stamp || run->is_dry) {
        return err == GFS_ERR_NOT_FOUND || err == GFS_ERR_INVAL ? GFS_OK : err;
    }
    run->update->retired = (struct version_id){found.stamp, found.serial};
    by_key.flags |= GFS_CALL_OBJECT_KEY;
    err = gfs_version_remove(fs, bucket, marker->key, NULL, &found, &ARCHIVE_RESTORE);
    return err == GFS_ERR_EXISTS ? gfs_remove_at(fs, bucket, marker->key, 0, &by_key) : err;
}

/* Only the master knows the path of a key, so an empty file is made there for a moment. Returns
 * that path on the heap; NULL: it has failed. */
static char *make_version_path(struct run *run, uint64_t bucket, const struct object *object)
{
    const struct ctl *ctl = run->target.ctl;
    struct gfs_inode_attr versions = {.struct_size = sizeof versions}, attr = versions;
    const struct gfs_new_file new_file = {.struct_size = sizeof new_file, .mode = 0600};
    struct gfs_call call = ARCHIVE_RESTORE;
    struct gfs_file *file = NULL;
    char suffix[VERSION_ID_TEXT_BYTES], key[COMPOUND_KEY_BYTES], *path = NULL;
    version_id_format_suffix(object->id, suffix);
    call.flags |= GFS_CALL_OBJECT_KEY;
    if (!compound_key_join(object->key, suffix, key) ||
        !data_check(ctl, gfs_stat_at(ctl->fs, bucket, VERSIONS_PATH, &versions, NULL)) ||
        !data_check(ctl, gfs_open_at(ctl->fs, versions.inode, key,
                                     GFS_OPEN_WRITE | GFS_OPEN_CREATE | GFS_OPEN_EXCLUSIVE,
                                     &new_file, &file, &attr, &call))) {
        return NULL;
    }
    gfs_abandon(file);
    entry_free(tree_find(&run->target, attr.inode, &path));
    if (path != NULL &&
        !data_check(ctl, gfs_remove_at(ctl->fs, 0, path, GFS_REMOVE_NOW, &ARCHIVE_RESTORE))) {
        free(path);
        return NULL;
    }
    return path;
}

/* ---- names other than two directories ---- */

/* A key's versions are listed newest first, so a marker comes before the file that it retires. */
static enum verdict judge_missing(const struct run *run, struct run_pair *pair)
{
    const struct update *update = run->update;
    struct object object;
    struct gfs_version newest;
    if (!identify(pair, &object)) {
        pair->was_removed = update->knows_removals && !is_later(update, pair);
        return pair->is_exposed || pair->was_removed ? IS_DEFERRED : IS_COPIED;
    }
    if (!object.is_current && version_id_is_marker(object.id)) {
        if (!is_changed_in_copy(update, pair)) {
            return STAYS;
        }
        enum gfs_err err = apply_marker(run, pair->bucket, &object);
        return data_check(run->target.ctl, err) ? IS_COPIED : HAS_FAILED;
    }
    if (!object.is_current && version_id_compare(object.id, update->retired) == 0) {
        pair->keeps_path = true;
        return IS_DEFERRED;
    }
    if (!object.is_current && version_id_is_null(object.id) &&
        find_version(run, pair->bucket, object.key, &object.id, &newest) == GFS_OK &&
        newest.stamp != object.id.stamp) {
        return IS_DEFERRED; /* it would hide the key's later null version */
    }
    bool is_deleted =
        object.is_current && find_version(run, pair->bucket, object.key, NULL, &newest) == GFS_OK &&
        newest.stamp > object.id.stamp &&
        (!is_later(update, pair) || (int64_t)(newest.stamp / NS_PER_MS) > update->own_from_ms);
    return is_deleted || pair->is_exposed ? IS_DEFERRED : IS_COPIED;
}

static bool looks_same(const struct run_pair *pair)
{
    return entry_looks_same(pair->source, pair->target) &&
           pair->source->rdev == pair->target->rdev &&
           entry_compare_bytes(pair->source->target, pair->target->target) == 0;
}

static bool has_same_data(const struct run *run, const struct run_pair *pair)
{
    if (!entry_is_file(pair->source) || !entry_is_file(pair->target) || pair->source->unreadable ||
        pair->target->unreadable) {
        return looks_same(pair);
    }
    return pair->source->size == pair->target->size && delta_has_same_bytes(run, pair);
}

/* Versions are ordered by their ids, and the master keeps the one that is replaced. */
static bool judge_by_ids(const struct run *run, const struct run_pair *pair,
                         enum verdict *ret_verdict)
{
    struct object object;
    struct gfs_version now;
    if (!identify(pair, &object) || !object.is_current || version_id_is_null(object.id) ||
        !entry_is_file(pair->target) ||
        find_version(run, pair->bucket, object.key, NULL, &now) != GFS_OK ||
        now.serial == object.id.serial) {
        return false;
    }
    bool is_newer = object.id.stamp > now.stamp && is_changed_in_copy(run->update, pair);
    *ret_verdict = is_newer && !pair->is_exposed ? IS_COPIED : IS_DEFERRED;
    return true;
}

/* Writes after the metadata have left later bytes under the old size and time. If they went on into
 * a chunk that the recovery does not know, the file has grown only to the end of the last one. */
static bool may_be_torn(struct run *run, const struct run_pair *pair)
{
    const Gfs__ArchiveEntry *source = pair->source, *target = pair->target;
    if (run->update->lost_from_ms == INT64_MAX || pair->is_outdated || !entry_is_file(source) ||
        !entry_is_file(target)) {
        return false;
    }
    return is_changed_here(run->update, target)
               ? target->size > source->size && target->chunk_size > 0 &&
                     target->size % target->chunk_size == 0
               : looks_same(pair) && !has_same_data(run, pair);
}

static enum verdict judge_existing(struct run *run, const struct run_pair *pair)
{
    const Gfs__ArchiveEntry *target = pair->target;
    bool follows = follows_copy(run->update, pair);
    bool is_changed = is_changed_in_copy(run->update, pair);
    if (!is_changed && !target->unreadable && !(follows && pair->is_replaced)) {
        if (may_be_torn(run, pair)) {
            return IS_DEFERRED;
        }
        /* An archive keeps its last version of a file that it could not read. */
        if (!follows || looks_same(pair) || pair->source->ctime_ms < target->ctime_ms) {
            return STAYS;
        }
    }
    if (run->has_stale_files && !target->unreadable && entry_is_file(target) &&
        pair->source->attrs->mtime_ms < target->attrs->mtime_ms) {
        return IS_DEFERRED;
    }
    if (target->is_protected && target->bucket == 0 && (target->unreadable || !looks_same(pair))) {
        return IS_DEFERRED;
    }
    if (follows && !pair->is_exposed) {
        if (run->update->replaced == NULL && entry_is_file(target) && !looks_same(pair)) {
            run->update->replaced = ctl_escape(pair->to, false);
        }
        const struct run_pair alone = {pair->from, pair->to, .target = pair->target};
        return entry_is_dir(target) && has_own_entries(run, &alone) ? IS_DEFERRED : IS_COPIED;
    }
    enum verdict verdict = IS_DEFERRED;
    if (judge_by_ids(run, pair, &verdict) || !has_same_data(run, pair)) {
        return verdict;
    }
    if (is_changed) {
        merge(run, pair);
    } else {
        run_keep_target_attrs(pair);
    }
    return target->unreadable || !entry_equal(pair->source->attrs, target->attrs) ? IS_COPIED
                                                                                  : STAYS;
}

static bool filter(struct run *run, const struct run_pair *dir, struct run_pair *pair)
{
    pair->is_exposed = dir->is_exposed;
    pair->is_moved = dir->is_moved;
    pair->is_replaced = dir->is_replaced;
    pair->is_outdated = dir->is_outdated;
    pair->bucket = dir->bucket;
    pair->bucket_bytes = dir->bucket_bytes;
    if (pair->source == NULL) {
        return false;
    }
    marks_prepare(run, pair->source);
    if (entry_is_dir(pair->source) && entry_is_dir(pair->target)) {
        update_dir(run, pair);
        return true;
    }
    enum verdict verdict =
        pair->target != NULL ? judge_existing(run, pair) : judge_missing(run, pair);
    if (verdict == IS_DEFERRED) {
        struct run_pair later = *pair;
        later.from = ctl_escape(pair->from, false);
        later.to = ctl_escape(pair->to, false);
        later.source = entry_clone(pair->source);
        later.target = NULL;
        MEMORY_APPEND(run->update->deferred, run->update->deferred_count, later);
    } else if (verdict != IS_COPIED) {
        run_count(run, verdict == STAYS ? TALLY_UNCHANGED : TALLY_FAILED, pair->to);
    }
    return verdict == IS_COPIED;
}

/* ---- deferred names ---- */

/* Makes the directories above it. Returns the path on the heap; NULL: it has failed. */
static char *make_rescue_path(const struct run *run, const struct run_pair *pair)
{
    const struct ctl *ctl = run->target.ctl;
    char *path = ctl_format(LOST_FOUND "/update-%" PRId64 "%s", run->as_of_ms, pair->to);
    (void)ctl_fail(ctl, "warning: the copy's %s goes to %s, because %s", pair->to, path,
                   pair->is_exposed    ? "its directory admits more users here than in the copy"
                   : pair->was_removed ? "the cluster has removed or moved it since"
                                       : "the cluster's own stays");
    if (run->is_dry) {
        return path;
    }
    enum gfs_err err = gfs_mkdir_at(ctl->fs, 0, LOST_FOUND, S_IRWXU, 0, NULL, &ARCHIVE_RESTORE);
    bool is_done = err == GFS_ERR_EXISTS || data_check(ctl, err);
    for (char *at = path + sizeof LOST_FOUND; is_done && (at = strchr(at, '/')) != NULL;) {
        *at = '\0';
        is_done = staging_make_private_dir(ctl, path);
        *at++ = '/';
    }
    if (!is_done) {
        free(path);
        return NULL;
    }
    return path;
}

/* False: the target has that version. A key has only one null version. */
static bool make_path(struct run *run, const struct run_pair *pair, char **ret_path)
{
    struct object object;
    struct gfs_version found;
    if (pair->keeps_path) {
        *ret_path = ctl_escape(pair->to, false);
        return true;
    }
    enum gfs_err err = identify(pair, &object) && object.is_current
                           ? find_version(run, pair->bucket, object.key, &object.id, &found)
                           : GFS_ERR_INVAL;
    if (err == GFS_OK && found.stamp == object.id.stamp && !found.is_current) {
        return false;
    }
    if (err != GFS_ERR_NOT_FOUND || pair->is_exposed) {
        *ret_path = make_rescue_path(run, pair);
    } else {
        *ret_path = run->is_dry ? ctl_escape(pair->to, false)
                                : make_version_path(run, pair->bucket, &object);
    }
    return true;
}

bool update_find_place(struct run *run, struct run_pair *pair, uint64_t *ret_dir)
{
    const struct ctl *ctl = run->target.ctl;
    char *path = NULL;
    bool is_needed = make_path(run, pair, &path);
    if (path == NULL || run->is_dry) {
        enum tally_outcome outcome = path != NULL ? TALLY_COPIED : TALLY_FAILED;
        run_count(run, is_needed ? outcome : TALLY_UNCHANGED, path != NULL ? path : pair->to);
        free(path);
        return false;
    }
    free(pair->to);
    pair->to = path;
    char *parent = ctl_format("%.*s", (int)(ctl_basename(path) - path - 1), path);
    struct gfs_inode_attr dir = {.struct_size = sizeof dir}, attr = dir;
    bool is_done = data_check(ctl, gfs_stat_at(ctl->fs, 0, parent, &dir, NULL));
    free(parent);
    if (is_done && gfs_stat_at(ctl->fs, dir.inode, ctl_basename(path), &attr, NULL) == GFS_OK) {
        pair->target = tree_describe(&run->target, path, attr.inode);
        is_done = pair->target != NULL;
    }
    if (!is_done) {
        run_count(run, TALLY_FAILED, path);
        return false;
    }
    *ret_dir = dir.inode;
    return true;
}

/* ---- the beginning and the end ---- */

/* The target does not become a copy of the source, and stays one if it is. */
static void keep_marks(const struct run_pair *top)
{
    static const char *const NAMES[] = {RUN_ORIGIN_XATTR, RUN_INCOMPLETE_XATTR, RUN_RECOVERY_XATTR,
                                        MARKS_XATTR};
    for (size_t i = 0; i < sizeof NAMES / sizeof *NAMES; i++) {
        const ProtobufCBinaryData now =
            top->target != NULL ? entry_xattr(top->target, NAMES[i]) : (ProtobufCBinaryData){0};
        entry_set_xattr(top->source, NAMES[i], now.len > 0 ? now.data : NULL, now.len);
    }
}

bool update_begin(struct run *run)
{
    struct update *update = run->update;
    Gfs__StatusReply *status = NULL;
    if (!data_check(run->target.ctl, status_ask_recovery(run->target.ctl->fs, &status))) {
        return false;
    }
    /* A copy from after the recovery has nothing that the cluster did not know. */
    bool may_know_more =
        status != NULL && status->lost_until_ms != 0 &&
        (run->as_of_ms != 0 ? run->as_of_ms <= status->lost_until_ms : status->recovery != 0);
    update->lost_from_ms = may_know_more ? status->lost_from_ms : INT64_MAX;
    update->own_from_ms =
        may_know_more ? MIN(status->lost_from_ms + ROUNDING_MS, status->lost_until_ms) : 0;
    update->is_later = run->as_of_ms > update->lost_from_ms;
    update->knows_removals = may_know_more && run->as_of_ms != 0 && !status->was_rebuilt;
    entry_free(status);
    update->has_same_inodes =
        run->source.head != NULL && strstr(run->source.head->origin, run->target.cluster) != NULL;
    if (run->as_of_ms == 0) { /* it names the directory in /lost+found */
        run->as_of_ms = clock_wall_ms();
    }
    run->filter = filter;
    update->top = run_top(run);
    update->top.is_outdated = marks_moment(&run->target) > run->as_of_ms;
    keep_marks(&update->top);
    if (update->top.target != NULL) {
        update_dir(run, &update->top);
    }
    return true;
}

void update_mark_top(const struct run *run)
{
    Gfs__ArchiveEntry *top = run->source.top;
    if (run->update->replaced != NULL && !run->is_dry) {
        (void)
            ctl_fail(run->ctl,
                     "warning: files such as %s now have the copy's contents; any later writes in "
                     "place are in the trash",
                     run->update->replaced);
    }
    if (is_later(run->update, &run->update->top) && run->tally.counts[TALLY_FAILED] == 0 &&
        entry_xattr(top, RUN_ORIGIN_XATTR).len == 0) {
        marks_set_moment(top, run->as_of_ms);
    }
}

void update_release(struct update *update)
{
    for (size_t i = 0; i < update->deferred_count; i++) {
        free(update->deferred[i].from);
        free(update->deferred[i].to);
        entry_free(update->deferred[i].source);
    }
    free(update->deferred);
    free(update->replaced);
    tdestroy(update->unchanged, free);
}
