/*
 * Snapshots: a copy of a tree that shares its chunks, and what it takes to unshare one again.
 *
 *   ns_snapshot_run        file a --+                 ns_chunk_replace     file a --> chunk 9
 *                                   +--> chunk 7                                     family 7
 *                          copy b --+   references 2                       copy b --> chunk 7
 *
 * The copy is made in slices and shows the tree as of the moment when it was begun: what is about
 * to change is copied before (ns_snapshot_touch), what cannot be waits (ns_snapshot_admits). Until
 * it is whole it has no name and is `trash` in the database: a restart in the middle gives it back,
 * and one change, ns_snapshot_finish, makes it appear.
 *
 *   source  /a /b [/c] /d /e /f      /c: the walk's place; before it: copied, free to change
 *   copy    /a /b         /e         /e: copied before a change; /d, /f: still unchanged
 *
 * Names of one file inside the tree become names of one copy. Before such a file changes, through
 * whichever name, all its names in the tree are copied.
 *
 * Invariants: a chunk's references are the places in files that name it; a chunk with more than one
 * is never written, cut or made longer. What the walk has not passed and the copy has not got is as
 * it was at the beginning.
 */
#include "namespace_snapshot.h"

#include <assert.h>
#include <stdlib.h>
#include <uthash.h>

#include "common/base/base.h"
#include "master/fs/files/files.h"
#include "master/fs/inodes/inodes.h"
#include "master/fs/inodes/internal.h"
#include "master/fs/tree/tree.h"
#include "snapshot_links.h"
#include "snapshot_rare.h"

#define SNAPSHOT_INODE_CHUNKS 4u         /* as much work as one inode */
#define SNAPSHOT_RARE_BYTES   (1u << 20) /* of rare attributes in a slice */
#define SNAPSHOT_TOUCH_NAMES  16u        /* of one file that are copied ahead of the walk */
#define SNAPSHOT_LATER_MAX    65536u

/* An inode created or moved in after the snapshot began: left out, with all below it. */
struct ns_latecomer {
    uint64_t inode;
    UT_hash_handle hh;
};

/* Checks that a copy of the inode can get this name. */
static enum gfs_err snapshot_check_target(const struct namespace *ns, uint64_t top_id,
                                          const struct ns_resolved *to)
{
    enum gfs_err err = ns_check_parent(to);
    if (err != GFS_OK) {
        return err;
    }
    if (to->dir != NULL && ns_is_below(ns, to->dir, top_id)) {
        return GFS_ERR_LOOP;
    }
    return to->inode != NULL ? GFS_ERR_EXISTS : GFS_OK;
}

enum gfs_err ns_snapshot_begin(struct namespace *ns, const struct ns_resolved *from,
                               const struct ns_resolved *to, struct ns_snapshot *ret_snapshot)
{
    const struct inode *top = from->inode;
    enum gfs_err err = from->err;
    if (err == GFS_OK && !ns_is_below(ns, top, NS_ROOT_INODE)) {
        err = GFS_ERR_NOT_FOUND; /* a base without a name */
    }
    if (err == GFS_OK && to != NULL) {
        err = snapshot_check_target(ns, inode_id(top), to);
    }
    if (err == GFS_OK && to != NULL) {
        err = quota_check_move(ns, top, NULL, to->dir, NULL);
    }
    if (err == GFS_OK) {
        bool is_beside = to != NULL && top->is_dir && to->dir == inode_parent(ns, top);
        *ret_snapshot = (struct ns_snapshot){.is_unnamed = to == NULL, .is_beside = is_beside};
        ns_walk_init(&ret_snapshot->walk, inode_id(top));
    }
    return err;
}

/* ---- one inode ------------------------------------------------------------------------------ */
/* Chunks from `first`, which begins a segment, up to a part's end. Room for a part. */
static enum gfs_err snapshot_share(struct namespace *ns, struct inode *copy,
                                   const struct inode *from, uint32_t first,
                                   struct changes *changes)
{
    uint32_t end = first + SNAPSHOT_PART_CHUNKS;
    end = end < inode_chunk_count(from) ? end : inode_chunk_count(from);
    enum gfs_err err = GFS_OK;
    for (uint32_t i = first; err == GFS_OK && i < end; i++) {
        struct chunk *chunk = chunkmap_at(ns_chunkmap(ns), inode_chunk_ref(ns, from, i));
        if (chunk == NULL) {
            continue;
        }
        err = chunk->references < CHUNK_REFERENCES_MAX ? inode_chunks_reserve(ns, copy, i)
                                                       : GFS_ERR_TOO_LARGE;
        if (err == GFS_OK) {
            assert(chunk->references > 0 && inode_chunk_held(ns, copy, i) == 0);
            chunkmap_hold(ns_chunkmap(ns), chunk, inode_ref(ns, copy));
            inode_chunk_set(ns, copy, i, inode_chunk_ref(ns, from, i));
            record_put_chunk(ns, chunk, changes);
        }
    }
    for (uint32_t at = first / NS_SEGMENT; at * NS_SEGMENT < end; at++) {
        if (end > 1 && at * NS_SEGMENT < inode_chunk_count(copy)) {
            record_put_segment(ns, copy, at, changes);
        }
    }
    return err;
}

static size_t snapshot_part_room_bytes(void)
{
    return SNAPSHOT_PART_CHUNKS * (size_t)RECORD_CHUNK_MAX_BYTES +
           (SNAPSHOT_PART_CHUNKS / NS_SEGMENT + 1) * (size_t)RECORD_SEGMENT_MAX_BYTES;
}

enum gfs_err snapshot_share_part(struct namespace *ns, struct inode *copy, const struct inode *from,
                                 uint32_t first, struct changes *changes)
{
    enum gfs_err err = changes_reserve(changes, snapshot_part_room_bytes());
    return err == GFS_OK ? snapshot_share(ns, copy, from, first, changes) : err;
}

/* The copy that another name of the file has led to; NULL: none. */
static struct inode *snapshot_linked(const struct namespace *ns, const struct ns_snapshot *snapshot,
                                     const struct inode *from)
{
    uint64_t id = snapshot_links_find(snapshot->links, from->id);
    return id != 0 ? inode_find(ns, id) : NULL;
}

static enum gfs_err snapshot_add_link(struct namespace *ns, struct inode *copy, struct inode *into,
                                      const struct path_name *name, int64_t now_ms,
                                      struct changes *changes)
{
    struct link *room = NULL;
    enum gfs_err err = ns_reserve_link(ns, copy, name->len_bytes, changes, &room);
    if (err == GFS_OK) {
        struct dentry *dentry = ns_add_link(ns, copy, room, changes);
        dentry_set_since(dentry, now_ms);
        entries_insert(ns, into, name, dentry);
        record_put_inode(ns, copy, changes);
        record_put_name(ns, dentry, changes);
    }
    return err;
}

static bool snapshot_has_links(const struct namespace *ns, const struct inode *from)
{
    const Gfs__SavedRecord *saved = rare_of(ns, from)->saved;
    return saved != NULL ? saved->names > 1
                         : (from->is_view ? view_source(ns, from) : from)->has_links;
}

enum gfs_err snapshot_add(struct namespace *ns, struct ns_snapshot *snapshot,
                          const struct dentry *entry, struct inode *into, int64_t now_ms,
                          struct changes *changes, struct inode **ret_copy)
{
    const struct inode *from = dentry_inode(ns, entry);
    struct path_name name = dentry_name(ns, entry);
    *ret_copy = snapshot_linked(ns, snapshot, from);
    if (*ret_copy != NULL) {
        return snapshot_add_link(ns, *ret_copy, into, &name, now_ms, changes);
    }
    bool has_links = into != NULL && snapshot_has_links(ns, from);
    struct ns_rare_change rare = {0};
    enum gfs_err err = ns_reserve_inodes(ns, 1);
    if (err == GFS_OK && has_links) {
        err = snapshot_links_reserve(&snapshot->links, ns_options(ns)->seed);
    }
    if (err == GFS_OK && into != NULL) {
        err = entries_reserve(ns, name.len_bytes, 1);
    }
    if (err == GFS_OK) {
        size_t room = inode_chunk_count(from) > 1 ? snapshot_part_room_bytes()
                                                  : (size_t)RECORD_CHUNK_MAX_BYTES;
        err = changes_reserve(changes, room + RECORD_SUPER_MAX_BYTES + RECORD_INODE_MAX_BYTES +
                                           RECORD_NAME_MAX_BYTES + RECORD_POLICY_MAX_BYTES);
    }
    if (err == GFS_OK && from->has_rare) {
        err = snapshot_rare_prepare(ns, snapshot, from, changes, &rare);
    }
    if (err != GFS_OK) {
        return err;
    }
    struct inode *copy = ns_add_inode(ns, ns_new_inode_id(ns, changes), from->is_dir);
    attrs_copy(ns, copy, from);
    ns_stamp(ns, copy, NS_STAMP_CTIME, now_ms);
    ns_set_since(ns, copy, now_ms);
    copy->trash = into == NULL;
    if (!from->is_dir) {
        ns_set_length(ns, copy, from->length_bytes);
        err = snapshot_share(ns, copy, from, 0, changes);
    } else {
        err = policy_copy(ns, from, copy, changes);
    }
    record_put_inode(ns, copy, changes);
    rare_apply(ns, copy, &rare, changes);
    if (into != NULL) {
        entries_insert(ns, into, &name, inode_dentry(ns, copy));
        record_put_name(ns, inode_dentry(ns, copy), changes);
    } else {
        assert(snapshot->copy == 0);
        snapshot->copy = copy->id;
    }
    if (has_links) {
        snapshot_links_add(snapshot->links, from->id, copy->id);
    }
    if (err == GFS_OK && snapshot->is_unnamed) {
        err = origins_add(ns, snapshot, from, copy);
    }
    snapshot->inodes++;
    *ret_copy = copy;
    return err;
}

/* ---- what changes meanwhile ----------------------------------------------------------------- */
/* The copy of what has this place; NULL: there is none yet. */
static struct inode *snapshot_find(const struct namespace *ns, const struct ns_snapshot *snapshot,
                                   const struct ns_place *place)
{
    struct inode *copy = snapshot->copy != 0 ? inode_find(ns, snapshot->copy) : NULL;
    struct path_name name;
    for (size_t at = 0; copy != NULL && ns_place_next(place, &at, &name);) {
        copy = copy->is_dir ? entries_find(ns, copy, &name) : NULL;
    }
    return copy;
}

/* Copies what is missing on the way to, and at, this place. */
static enum gfs_err snapshot_copy_way(struct namespace *ns, struct ns_snapshot *snapshot,
                                      const struct ns_place *place, int64_t now_ms,
                                      struct changes *changes)
{
    const struct dentry *from = inode_dentry(ns, inode_find(ns, snapshot->walk.top));
    struct inode *copy = snapshot->copy != 0 ? inode_find(ns, snapshot->copy) : NULL;
    enum gfs_err err =
        copy != NULL ? GFS_OK : snapshot_add(ns, snapshot, from, NULL, now_ms, changes, &copy);
    struct path_name name;
    for (size_t at = 0; err == GFS_OK && ns_place_next(place, &at, &name);) {
        from = entries_lookup(ns, dentry_inode(ns, from), &name);
        struct inode *there = entries_find(ns, copy, &name);
        if (there == NULL) {
            err = snapshot_add(ns, snapshot, from, copy, now_ms, changes, &there);
        }
        copy = there;
    }
    return err;
}

/* Its inode, or a directory above it, is a latecomer. */
static bool snapshot_is_later(const struct namespace *ns, const struct ns_snapshot *snapshot,
                              const struct dentry *dentry)
{
    const struct ns_latecomer *later = NULL;
    for (; snapshot->later != NULL && later == NULL &&
           dentry_inode(ns, dentry)->id != snapshot->walk.top;
         dentry = dentry_above(ns, dentry)) {
        uint64_t id = dentry_inode(ns, dentry)->id;
        HASH_FIND(hh, snapshot->later, &id, sizeof(id), later);
    }
    return later != NULL;
}

/* Does a change to this entry affect the snapshot? */
static bool snapshot_covers(const struct namespace *ns, const struct ns_snapshot *snapshot,
                            const struct dentry *dentry)
{
    return !snapshot->built && dentry_is_below(ns, dentry, snapshot->walk.top) &&
           !snapshot_is_later(ns, snapshot, dentry);
}

/* Copies one name of an inode that is about to change, if that is still to do. BUSY: the inode is
 * too long, or *inout_left names have been copied already. */
static enum gfs_err snapshot_touch_name(struct namespace *ns, struct ns_snapshot *snapshot,
                                        const struct dentry *dentry, uint32_t *inout_left,
                                        int64_t now_ms, struct changes *changes)
{
    const struct inode *inode = dentry_inode(ns, dentry);
    struct ns_place place;
    enum gfs_err err = ns_place_init(&place, ns, snapshot->walk.top, dentry);
    if (err != GFS_OK) {
        return err;
    }
    if (ns_walk_order(&snapshot->walk, &place) == NS_ORDER_AHEAD &&
        snapshot_find(ns, snapshot, &place) == NULL) {
        bool is_long = inode_chunk_count(inode) > SNAPSHOT_PART_CHUNKS &&
                       snapshot_linked(ns, snapshot, inode) == NULL;
        err = is_long || (*inout_left)-- == 0
                  ? GFS_ERR_BUSY
                  : snapshot_copy_way(ns, snapshot, &place, now_ms, changes);
        snapshot->broken |= err != GFS_OK && err != GFS_ERR_BUSY;
    }
    ns_place_release(&place);
    return err;
}

enum gfs_err ns_snapshot_touch(struct namespace *ns, struct ns_snapshot *snapshot,
                               const struct inode *inode, int64_t now_ms, struct changes *changes)
{
    uint32_t left = SNAPSHOT_TOUCH_NAMES;
    enum gfs_err err = snapshot->partial == inode->id ? GFS_ERR_BUSY : GFS_OK;
    for (uint32_t i = 0; err == GFS_OK && i < inode_dentry_count(ns, inode); i++) {
        const struct dentry *dentry = inode_dentry_at(ns, inode, i);
        if (snapshot_covers(ns, snapshot, dentry)) {
            err = snapshot_touch_name(ns, snapshot, dentry, &left, now_ms, changes);
        }
    }
    return err;
}

enum gfs_err ns_snapshot_admits(const struct namespace *ns, const struct ns_snapshot *snapshot,
                                const struct inode *dir, const struct inode *moves)
{
    struct ns_place place;
    if (!snapshot_covers(ns, snapshot, inode_dentry(ns, dir))) {
        return GFS_OK;
    }
    if (HASH_COUNT(snapshot->later) >= SNAPSHOT_LATER_MAX) {
        return GFS_ERR_BUSY;
    }
    if (moves == NULL || snapshot_is_later(ns, snapshot, inode_dentry(ns, moves))) {
        return GFS_OK;
    }
    enum gfs_err err = ns_place_init(&place, ns, snapshot->walk.top, inode_dentry(ns, moves));
    if (err == GFS_OK) {
        err = ns_walk_order(&snapshot->walk, &place) == NS_ORDER_PASSED ? GFS_OK : GFS_ERR_BUSY;
        ns_place_release(&place);
    }
    return err;
}

/* Whether the walk will still come to one of the inode's names. NO_MEMORY. */
static enum gfs_err snapshot_will_meet(const struct namespace *ns,
                                       const struct ns_snapshot *snapshot,
                                       const struct inode *inode, bool *ret_meets)
{
    *ret_meets = false;
    for (uint32_t i = 0; !*ret_meets && i < inode_dentry_count(ns, inode); i++) {
        const struct dentry *dentry = inode_dentry_at(ns, inode, i);
        struct ns_place place;
        if (!snapshot_covers(ns, snapshot, dentry)) {
            continue;
        }
        enum gfs_err err = ns_place_init(&place, ns, snapshot->walk.top, dentry);
        if (err != GFS_OK) {
            return err;
        }
        *ret_meets = ns_walk_order(&snapshot->walk, &place) != NS_ORDER_PASSED;
        ns_place_release(&place);
    }
    return GFS_OK;
}

void ns_snapshot_enters(const struct namespace *ns, struct ns_snapshot *snapshot,
                        const struct inode *inode)
{
    bool meets = false;
    enum gfs_err err =
        inode->id != snapshot->walk.top ? snapshot_will_meet(ns, snapshot, inode, &meets) : GFS_OK;
    if (err == GFS_OK && !meets) {
        return;
    }
    struct ns_latecomer *later = err == GFS_OK ? calloc(1, sizeof(*later)) : NULL;
    if (later == NULL) {
        snapshot->broken = true;
        return;
    }
    later->inode = inode->id;
    HASH_ADD(hh, snapshot->later, inode, sizeof(later->inode), later);
}

/* ---- the walk ------------------------------------------------------------------------------- */
struct snapshot_slice {
    struct namespace *ns;
    struct ns_snapshot *snapshot;
    struct changes *changes;
    int64_t now_ms;
    uint32_t chunks_left;
    uint64_t rare_end_bytes; /* the slice ends when the rare attributes have grown to this */
    const struct inode *dir; /* the last one seen, and its copy */
    struct inode *dir_copy;
    enum gfs_err err;
};

/* The copy of the directory; NULL: it was not there when the snapshot began. */
static struct inode *snapshot_dir(struct snapshot_slice *slice, const struct inode *dir)
{
    if (slice->dir == dir) {
        return slice->dir_copy;
    }
    struct ns_place place;
    slice->err =
        ns_place_init(&place, slice->ns, slice->snapshot->walk.top, inode_dentry(slice->ns, dir));
    if (slice->err != GFS_OK) {
        return NULL;
    }
    slice->dir = dir;
    slice->dir_copy = snapshot_find(slice->ns, slice->snapshot, &place);
    ns_place_release(&place);
    return slice->dir_copy;
}

/* The rest of a long file. False: not all of it yet. */
static bool snapshot_share_rest(struct snapshot_slice *slice, const struct inode *from,
                                struct inode *copy)
{
    struct ns_snapshot *snapshot = slice->snapshot;
    snapshot->partial = from->id;
    while (snapshot->partial_chunk < inode_chunk_count(from)) {
        if (slice->chunks_left < SNAPSHOT_PART_CHUNKS) {
            return false;
        }
        slice->err =
            snapshot_share_part(slice->ns, copy, from, snapshot->partial_chunk, slice->changes);
        if (slice->err != GFS_OK) {
            return false;
        }
        slice->chunks_left -= SNAPSHOT_PART_CHUNKS;
        snapshot->partial_chunk += SNAPSHOT_PART_CHUNKS;
    }
    snapshot->partial = 0;
    return true;
}

static enum ns_visit snapshot_visit(void *arg, struct inode *from)
{
    struct snapshot_slice *slice = arg;
    struct ns_snapshot *snapshot = slice->snapshot;
    bool is_top = from->id == snapshot->walk.top;
    const struct dentry *entry = snapshot->walk.at;
    if (snapshot_is_later(slice->ns, snapshot, entry)) {
        return NS_VISIT_OVER;
    }
    struct inode *into = is_top ? NULL : snapshot_dir(slice, inode_at(slice->ns, entry->parent));
    if (slice->err != GFS_OK || rare_stored_bytes(slice->ns) >= slice->rare_end_bytes) {
        return NS_VISIT_STOP;
    }
    struct inode *copy = NULL;
    if (is_top) {
        copy = snapshot->copy != 0 ? inode_find(slice->ns, snapshot->copy) : NULL;
    } else if (into == NULL || !into->is_dir) {
        return NS_VISIT_OVER;
    } else {
        struct path_name name = dentry_name(slice->ns, entry);
        copy = entries_find(slice->ns, into, &name);
    }
    bool is_new = copy == NULL && snapshot_linked(slice->ns, snapshot, from) == NULL;
    if (copy == NULL) {
        slice->err =
            snapshot_add(slice->ns, snapshot, entry, into, slice->now_ms, slice->changes, &copy);
    }
    if (is_new) {
        snapshot->partial_chunk = SNAPSHOT_PART_CHUNKS;
    }
    if (slice->err != GFS_OK ||
        ((is_new || snapshot->partial == from->id) && !snapshot_share_rest(slice, from, copy))) {
        return NS_VISIT_STOP;
    }
    if (from->is_dir && copy->is_dir) {
        slice->dir = from;
        slice->dir_copy = copy;
        return NS_VISIT_ON;
    }
    return NS_VISIT_OVER;
}

enum gfs_err ns_snapshot_run(struct namespace *ns, struct ns_snapshot *snapshot, uint32_t max,
                             int64_t now_ms, struct changes *changes, bool *ret_more)
{
    if (snapshot->broken) {
        return GFS_ERR_NO_MEMORY;
    }
    struct snapshot_slice slice = {
        .ns = ns,
        .snapshot = snapshot,
        .changes = changes,
        .now_ms = now_ms,
        .rare_end_bytes = rare_stored_bytes(ns) + SNAPSHOT_RARE_BYTES,
        .chunks_left = SNAPSHOT_PART_CHUNKS + max * SNAPSHOT_INODE_CHUNKS,
    };
    enum gfs_err err = ns_walk_run(ns, &snapshot->walk, max, snapshot_visit, &slice, ret_more);
    err = err == GFS_OK ? slice.err : err;
    snapshot->built = err == GFS_OK && !*ret_more;
    return err;
}

/* ---- its end -------------------------------------------------------------------------------- */
enum gfs_err ns_snapshot_finish(struct namespace *ns, struct ns_snapshot *snapshot,
                                const struct ns_resolved *to, int64_t now_ms,
                                struct changes *changes)
{
    assert(snapshot->built && !snapshot->is_unnamed);
    const struct inode *from = inode_find(ns, snapshot->walk.top);
    struct inode *copy = inode_find(ns, snapshot->copy);
    enum gfs_err err = snapshot_check_target(ns, snapshot->walk.top, to);
    if (err == GFS_OK && !snapshot->ignores_quota) {
        err = quota_check_move(ns, copy, NULL, to->dir, NULL);
    }
    if (err == GFS_OK) {
        err = ns_save_arrival(ns, to->dir, to->name, copy, changes);
    }
    err = err == GFS_OK ? entries_reserve(ns, to->name.len_bytes, 1) : err;
    if (err == GFS_OK) {
        err = changes_reserve(changes, 2 * RECORD_INODE_MAX_BYTES + RECORD_NAME_MAX_BYTES);
    }
    if (err != GFS_OK) {
        return err;
    }
    assert(copy->trash && inode_parent(ns, copy) == NULL);
    copy->trash = 0;
    link_sweep_request(ns, copy);
    ns_stamp(ns, copy, NS_STAMP_CTIME, now_ms);
    ns_set_since(ns, copy, now_ms);
    ns_arrive_copied(ns, copy, from != NULL ? inode_parent(ns, from) : NULL, to->dir);
    entries_insert(ns, to->dir, &to->name, inode_dentry(ns, copy));
    record_put_inode(ns, copy, changes);
    record_put_name(ns, inode_dentry(ns, copy), changes);
    ns_dir_changed(ns, to->dir, now_ms, changes);
    snapshot->copy = 0;
    return GFS_OK;
}

void ns_snapshot_release(struct namespace *ns, struct ns_snapshot *snapshot)
{
    struct inode *copy = snapshot->copy != 0 ? inode_find(ns, snapshot->copy) : NULL;
    if (copy != NULL) {
        assert(copy->trash);
        ns_begin_freeing(ns, copy);
    }
    snapshot->copy = 0;
    HASH_FREE_ALL(snapshot->later);
    snapshot_links_free(snapshot->links);
    snapshot->links = NULL;
    origins_free(snapshot->origins);
    snapshot->origins = NULL;
    ns_walk_release(&snapshot->walk);
}

/* ---- copy on write -------------------------------------------------------------------------- */
enum gfs_err ns_chunk_replace(struct namespace *ns, struct inode *inode, uint32_t index,
                              uint64_t handle, int64_t now_ms, struct changes *changes,
                              struct chunk **ret_chunk)
{
    struct chunk *old = ns_chunk_at(ns, inode, index);
    if (old == NULL || (old->references < 2 && chunk_has_replicas(ns_chunkmap(ns), old)) ||
        handle >= ns_handle_next(ns) || chunkmap_find(ns_chunkmap(ns), handle) != NULL) {
        return GFS_ERR_INVAL;
    }
    if (ns_limit_check(ns, LIMIT_CHUNKS, 1) != GFS_OK) {
        return GFS_ERR_BUSY;
    }
    enum gfs_err err =
        changes_reserve(changes, 2 * RECORD_CHUNK_MAX_BYTES + RECORD_INODE_MAX_BYTES +
                                     RECORD_SEGMENT_MAX_BYTES);
    if (err == GFS_OK) {
        err = chunkmap_reserve(ns_chunkmap(ns));
    }
    if (err == GFS_OK) {
        err = chunkmap_reserve_family(ns_chunkmap(ns));
    }
    if (err == GFS_OK) {
        err = inode_chunks_reserve(ns, inode, index);
    }
    if (err != GFS_OK) {
        return err;
    }
    struct chunk was = *old;
    struct chunk *chunk = ns_add_chunk(ns, inode, index, handle);
    chunkmap_set_family(ns_chunkmap(ns), chunk, chunk_family(ns_chunkmap(ns), old));
    stripes_share(ns, chunk, old);
    ns_let_go_chunk(ns, inode, old, now_ms, changes);
    inode_chunk_set_length(ns, chunk, was.length_bytes);
    chunk->truncating = was.truncating || was.owner != inode_ref(ns, inode);
    chunk->cut_loses = was.cut_loses;
    chunk->encrypted |= was.encrypted;
    chunk->cuts = was.cuts;
    assert(chunk->references == 1 && ns_chunk_at(ns, inode, index) == chunk);
    record_put_chunk(ns, chunk, changes);
    ns_put_place(ns, inode, index, changes);
    *ret_chunk = chunk;
    return GFS_OK;
}
