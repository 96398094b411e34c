#include "save.h"

#include <stdlib.h>

#include "master/fs/inodes/internal.h"
#include "saved_tree.h"

#define SLICE_CHANGES 4096U /* in the journal entry, after which a large file pauses */
#define DEPTH_MAX     (1U << 16)
#define KEY_PARTIAL   (NS_ID_MAX + 1) /* in the key of a copy that lacks chunks */

struct saver {
    struct namespace *ns;
    struct changes *changes;
    struct saved_scope scope;
};

static void saver_init(struct saver *saver, struct namespace *ns, const struct inode *dir,
                       struct changes *changes)
{
    saver->ns = ns;
    saver->changes = changes;
    saved_scope_init(&saver->scope, ns, dir);
}

static bool lacks(const struct saver *saver, const struct inode *inode)
{
    return saved_scope_lacks(&saver->scope, saver->ns, inode);
}

static struct inode *snapshot_of(const struct saver *saver)
{
    return saved_span_oldest(&saver->scope.span);
}

/* Whether changes in that directory are saved for this snapshot too. */
static bool covers(const struct saver *saver, const struct inode *dir)
{
    struct saved_scope other;
    saved_scope_init(&other, saver->ns, dir);
    while (saved_scope_next(&other, saver->ns)) {
        if (other.history == saver->scope.history && other.span.count <= saver->scope.span.count) {
            return true;
        }
    }
    return false;
}

/* Whether the directory was at or below `top` at the span's oldest snapshot. True if in doubt. */
static bool shows_dir(const struct namespace *ns, const struct saved_span *span, uint64_t top,
                      uint64_t id)
{
    for (uint32_t depth = 0; id != top && depth < DEPTH_MAX; depth++) {
        const struct inode *dir =
            id != 0 && id < saved_span_oldest(span)->id ? saved_or_live(ns, span, id) : NULL;
        if (dir == NULL || inode_parent(ns, dir) == NULL) {
            return false;
        }
        id = dir->saved ? saved_ref(ns, dir) : inode_parent(ns, dir)->id;
    }
    return true;
}

/* Whether any snapshot would read a copy of this unsaved file. One that has come in with a
 * directory is in none. Its leases have gone on, so its chunks must not be shared. */
static bool is_shown(const struct saver *saver, const struct inode *file)
{
    const struct namespace *ns = saver->ns;
    const struct inode *history = saver->scope.history;
    struct saved_span span;
    for (uint64_t newest = snapshot_of(saver)->id;
         saved_span_init(&span, ns, history, newest) && file->id < saved_span_oldest(&span)->id &&
         saved_inode(ns, &span, file->id) == NULL;
         newest = saved_span_oldest(&span)->id - 1) {
        for (uint32_t i = 0; i < inode_dentry_count(ns, file); i++) {
            const struct inode *dir = inode_at(ns, inode_dentry_at(ns, file, i)->parent);
            if (dir != NULL && shows_dir(ns, &span, saved_key_of(ns, history), dir->id)) {
                return true;
            }
        }
    }
    return false;
}

/* ---- one inode ---- */

/* A copy without a parent says that the snapshot never had the inode. */
static enum gfs_err note_absence(struct saver *saver, const struct inode *inode)
{
    const struct saved_new absent = {.parent = snapshot_of(saver),
                                     .name = SAVED_KEY(inode->id),
                                     .is_dir = inode->is_dir};
    return saved_create(saver->ns, &absent, saver->changes, NULL);
}

static size_t find_parents(const struct saver *saver, const struct inode *file,
                           uint64_t ret_ids[NS_SAVED_PARENTS_MAX])
{
    const struct namespace *ns = saver->ns;
    const struct inode *last = NULL;
    size_t count = 0;
    for (uint32_t i = 0; i < inode_dentry_count(ns, file) && count < NS_SAVED_PARENTS_MAX; i++) {
        const struct inode *dir = inode_at(ns, inode_dentry_at(ns, file, i)->parent);
        if (dir != NULL && dir != last && covers(saver, dir)) {
            ret_ids[count++] = dir->id;
        }
        last = dir;
    }
    return count;
}

static enum gfs_err copy_inode(struct saver *saver, const struct inode *inode, uint64_t key,
                               struct inode **ret_copy)
{
    struct namespace *ns = saver->ns;
    uint8_t buffer[NS_RARE_BUFFER_BYTES];
    Gfs__RareRecord rare = rare_whole(ns, inode, buffer);
    Gfs__SavedRecord extra = GFS__SAVED_RECORD__INIT;
    uint64_t parents[NS_SAVED_PARENTS_MAX];
    struct record_policy policy;
    if (inode->has_links) {
        extra.names = inode_dentry_count(ns, inode);
        extra.n_parents = find_parents(saver, inode, parents);
        extra.parents = parents;
        rare.saved = &extra;
    } else if (inode->has_policy) {
        record_policy_init(&policy, policy_at(ns, inode));
        extra.policy = &policy.record;
        rare.saved = &extra;
    }
    const struct inode *parent = inode_parent(ns, inode);
    const struct saved_new args = {
        .parent = snapshot_of(saver),
        .name = SAVED_KEY(key),
        .is_dir = inode->is_dir,
        .ref = parent != NULL ? parent->id : 0,
        .like = inode,
        .rare = inode->has_rare || rare.saved != NULL ? &rare : NULL,
    };
    return saved_create(ns, &args, saver->changes, ret_copy);
}

/* Shares the chunks from `first` to the end of its segment. */
static enum gfs_err share_segment(struct saver *saver, const struct inode *file, struct inode *copy,
                                  uint32_t first)
{
    struct namespace *ns = saver->ns;
    uint32_t end = (uint32_t)min_u64(first - first % NS_SEGMENT + NS_SEGMENT, file->count);
    enum gfs_err err =
        changes_reserve(saver->changes, (end - first) * (size_t)RECORD_CHUNK_MAX_BYTES +
                                            RECORD_SEGMENT_MAX_BYTES + RECORD_INODE_MAX_BYTES);
    for (uint32_t i = first; err == GFS_OK && i < end; i++) {
        uint32_t ref = inode_chunk_ref(ns, file, i);
        struct chunk *chunk = chunkmap_at(ns_chunkmap(ns), ref);
        if (chunk == NULL) {
            continue;
        }
        err = chunk->references < CHUNK_REFERENCES_MAX ? inode_chunks_reserve(ns, copy, i)
                                                       : GFS_ERR_TOO_LARGE;
        if (err == GFS_OK) {
            chunkmap_hold(ns_chunkmap(ns), chunk, inode_ref(ns, copy));
            inode_chunk_set(ns, copy, i, ref);
            record_put_chunk(ns, chunk, saver->changes);
        }
    }
    if (first == 0 && copy->count > 0) {
        record_put_inode(ns, copy, saver->changes);
    }
    if (copy->count > first && copy->count > 1) {
        record_put_segment(ns, copy, first / NS_SEGMENT, saver->changes);
    }
    return err;
}

/* Readers find the copy only when it has all chunks. The file cannot change until then. */
static enum gfs_err copy_file(struct saver *saver, const struct inode *file)
{
    uint32_t count = inode_chunk_count(file);
    if (count == 0) {
        return copy_inode(saver, file, file->id, NULL);
    }
    if (!is_shown(saver, file)) {
        return note_absence(saver, file);
    }
    uint64_t key = KEY_PARTIAL | file->id;
    struct inode *copy = saved_child(saver->ns, snapshot_of(saver), key);
    enum gfs_err err = copy == NULL ? copy_inode(saver, file, key, &copy) : GFS_OK;
    if (err != GFS_OK) {
        return err;
    }
    uint32_t first = copy->count;
    for (uint32_t at = first; err == GFS_OK && at < count; at += NS_SEGMENT - at % NS_SEGMENT) {
        if (copy->count > first && saver->changes->count > SLICE_CHANGES) {
            return GFS_ERR_BUSY;
        }
        if (inode_has_segment(saver->ns, file, at / NS_SEGMENT)) {
            err = share_segment(saver, file, copy, at);
        }
    }
    if (err != GFS_OK) {
        return err;
    }
    return saved_move(saver->ns, copy, snapshot_of(saver), SAVED_KEY(file->id), saver->changes);
}

/* ---- the path to it ---- */

/* REQUIRES: the directory is saved. */
static enum gfs_err copy_name(struct saver *saver, const struct inode *dir, struct path_name name)
{
    struct namespace *ns = saver->ns;
    if (!saved_scope_lacks_name(&saver->scope, ns, dir, name)) {
        return GFS_OK;
    }
    const struct inode *inode = entries_find(ns, dir, &name);
    const struct saved_new args = {.parent = saved_inode(ns, &saver->scope.span, dir->id),
                                   .name = name,
                                   .ref = inode != NULL ? inode->id : 0};
    assert(args.parent != NULL);
    return saved_create(ns, &args, saver->changes, NULL);
}

/* From the top down, so that a failure keeps the invariant. */
static enum gfs_err copy_dirs(struct saver *saver, const struct inode *dir)
{
    struct namespace *ns = saver->ns;
    const struct inode *outside = inode_parent(ns, saver->scope.top);
    size_t count = 0;
    for (const struct inode *at = dir; at != outside && lacks(saver, at);
         at = inode_parent(ns, at)) {
        count++;
    }
    if (count == 0) {
        return GFS_OK;
    }
    uint32_t *refs = calloc(count, sizeof(*refs));
    if (refs == NULL) {
        return GFS_ERR_NO_MEMORY;
    }
    for (size_t i = count; i > 0; i--, dir = inode_parent(ns, dir)) {
        refs[i - 1] = inode_ref(ns, dir);
    }
    enum gfs_err err = GFS_OK;
    for (size_t i = 0; err == GFS_OK && i < count; i++) {
        dir = inode_at(ns, refs[i]);
        if (dir != saver->scope.top) {
            err = copy_name(saver, inode_parent(ns, dir), entries_name(ns, dir));
        }
        if (err == GFS_OK) {
            err = copy_inode(saver, dir, dir->id, NULL);
        }
    }
    free(refs);
    return err;
}

static enum gfs_err copy_path(struct saver *saver, const struct inode *dir, struct path_name name)
{
    enum gfs_err err = copy_dirs(saver, dir);
    return err == GFS_OK ? copy_name(saver, dir, name) : err;
}

/* ---- changes ---- */

enum file_pass { PASS_PATHS, PASS_FILE };

static enum gfs_err save_file(struct namespace *ns, const struct inode *file, enum file_pass pass,
                              struct changes *changes)
{
    uint32_t most = changes->count + SLICE_CHANGES;
    enum gfs_err err = GFS_OK;
    for (uint32_t i = 0; err == GFS_OK && i < inode_dentry_count(ns, file); i++) {
        const struct dentry *dentry = inode_dentry_at(ns, file, i);
        const struct inode *dir = inode_at(ns, dentry->parent);
        struct saver saver;
        saver_init(&saver, ns, dir, changes);
        while (err == GFS_OK && saved_scope_next(&saver.scope, ns)) {
            if (!lacks(&saver, file)) {
                continue;
            }
            if (changes->count > most) {
                return GFS_ERR_BUSY;
            }
            err = pass == PASS_PATHS ? copy_path(&saver, dir, dentry_name(ns, dentry))
                                     : copy_file(&saver, file);
        }
    }
    return err;
}

enum gfs_err ns_save(struct namespace *ns, const struct inode *inode, struct changes *changes)
{
    if (!saved_is_in_use(ns) || saved_may_change(ns, inode)) {
        return GFS_OK;
    }
    assert(!inode->is_view);
    enum gfs_err err = GFS_OK;
    if (!inode->is_dir) {
        err = save_file(ns, inode, PASS_PATHS, changes);
        return err == GFS_OK ? save_file(ns, inode, PASS_FILE, changes) : err;
    }
    struct saver saver;
    saver_init(&saver, ns, inode, changes);
    while (err == GFS_OK && saved_scope_next(&saver.scope, ns)) {
        err = copy_dirs(&saver, inode);
    }
    return err;
}

/* Its files and its free names are not saved yet, so their changes must still find this snapshot.
 */
static enum gfs_err note_move(struct namespace *ns, uint64_t tree, const struct inode *snapshot,
                              struct changes *changes)
{
    struct inode *moves = NULL;
    enum gfs_err err = saved_make_path(ns, (uint64_t[]){SAVED_MOVED, tree}, 2, changes, &moves);
    uint64_t dir = saved_key_of(ns, inode_parent(ns, snapshot));
    const struct inode *known = saved_child(ns, moves, dir);
    if (err != GFS_OK || (known != NULL && saved_ref(ns, known) >= snapshot->id)) {
        return err;
    }
    return saved_set(ns, moves, dir, snapshot->id, changes);
}

enum gfs_err ns_save_return(struct namespace *ns, uint64_t id, const struct inode *to,
                            uint64_t *inout_work, struct changes *changes)
{
    const struct inode *histories = saved_section(ns, SAVED_HISTORIES);
    enum gfs_err err = GFS_OK;
    for (const struct inode *history = NULL;
         err == GFS_OK && (history = saved_next_child(ns, histories, history)) != NULL;) {
        const struct inode *snapshot = ns_is_below(ns, to, saved_key_of(ns, history))
                                           ? NULL
                                           : saved_next_child(ns, history, NULL);
        while (snapshot != NULL && saved_child(ns, snapshot, id) == NULL) {
            snapshot = saved_next_child(ns, history, snapshot);
        }
        *inout_work += history->count;
        err = snapshot != NULL ? note_move(ns, id, snapshot, changes) : GFS_OK;
    }
    return err;
}

enum gfs_err ns_save_name(struct namespace *ns, const struct inode *dir, struct path_name name,
                          const struct inode *to, struct changes *changes)
{
    if (!saved_is_in_use(ns)) {
        return GFS_OK;
    }
    const struct inode *inode = entries_find(ns, dir, &name);
    enum gfs_err err = inode != NULL ? ns_save(ns, inode, changes) : GFS_OK;
    struct saver saver;
    saver_init(&saver, ns, dir, changes);
    while (err == GFS_OK && saved_scope_next(&saver.scope, ns)) {
        err = copy_path(&saver, dir, name);
        bool may_be_shown = inode != NULL && inode->is_dir &&
                            (ns_is_populated(inode) || inode->id < snapshot_of(&saver)->id);
        if (err == GFS_OK && may_be_shown && !covers(&saver, to)) {
            err = note_move(ns, inode->id, snapshot_of(&saver), changes);
        }
    }
    return err;
}

enum gfs_err ns_save_arrival(struct namespace *ns, const struct inode *dir, struct path_name name,
                             const struct inode *inode, struct changes *changes)
{
    if (!saved_is_in_use(ns)) {
        return GFS_OK;
    }
    if (saved_is_entrance(ns, dir, name)) {
        return GFS_ERR_IN_SNAPSHOT;
    }
    enum gfs_err err = ns_save_name(ns, dir, name, NULL, changes);
    if (err != GFS_OK || inode == NULL) {
        return err;
    }
    err = ns_save(ns, inode, changes);
    struct saver saver;
    saver_init(&saver, ns, dir, changes);
    while (err == GFS_OK && saved_scope_next(&saver.scope, ns)) {
        /* A snapshot that still lacks it never had it. */
        err = lacks(&saver, inode) ? note_absence(&saver, inode) : GFS_OK;
    }
    return err;
}

bool ns_has_snapshots_below(const struct namespace *ns, const struct inode *inode)
{
    if (!saved_is_in_use(ns) || !inode->is_dir) {
        return false;
    }
    if (dir_use_at(ns, inode)->directories == 0) {
        return saved_has_snapshots(ns, inode->id);
    }
    const struct inode *histories = saved_section(ns, SAVED_HISTORIES);
    for (const struct inode *at = NULL; (at = saved_next_child(ns, histories, at)) != NULL;) {
        uint64_t dir = saved_key_of(ns, at);
        if (ns_is_below(ns, inode_find(ns, dir), inode->id) && saved_has_snapshots(ns, dir)) {
            return true;
        }
    }
    return false;
}
