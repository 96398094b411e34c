/*
 * Truncation. What is visible changes at once, by one change of the file's record; the chunks
 * behind the new length go in slices when they are many.
 *
 *   file --ns_truncate, few chunks--> shorter
 *     \-----------, many------------> `cutting`: last chunks hidden --ns_cut_run--> shorter
 *
 * Invariants: of a file that is being cut nobody sees a chunk behind its length (inode_chunk_ref,
 * inode_chunk_count), and it does not grow over one: BUSY. The mark is in its record, so a
 * restart goes on. A snapshot shares what is visible; a file that is removed meanwhile is reaped
 * with all it holds.
 */
#include <assert.h>
#include <stdlib.h>

#include "common/base/base.h"
#include "master/fs/inodes/inodes.h"
#include "master/fs/inodes/internal.h"
#include "save.h"
#include "stripes.h"

#define CUT_AT_ONCE 1024u

static uint32_t cut_at_once(const struct namespace *ns)
{
    return ns_options(ns)->cut_at_once != 0 ? ns_options(ns)->cut_at_once : CUT_AT_ONCE;
}

void ns_let_go_chunk(struct namespace *ns, const struct inode *file, struct chunk *chunk,
                     int64_t now_ms, struct changes *changes)
{
    if (chunkmap_let_go(ns_chunkmap(ns), chunk, inode_ref(ns, file), now_ms)) {
        stripes_release(ns, chunk, now_ms, changes);
        record_delete_chunk(chunk, changes);
    } else {
        record_put_chunk(ns, chunk, changes);
    }
}

void ns_release_chunk(struct namespace *ns, struct inode *file, uint32_t chunk_index,
                      int64_t now_ms, struct changes *changes)
{
    struct chunk *chunk = chunkmap_at(ns_chunkmap(ns), inode_chunk_held(ns, file, chunk_index));
    if (chunk == NULL) {
        return;
    }
    inode_chunk_set(ns, file, chunk_index, 0);
    ns_let_go_chunk(ns, file, chunk, now_ms, changes);
}

void ns_cut_tail(struct namespace *ns, struct inode *file, uint32_t count, int64_t now_ms,
                 struct changes *changes)
{
    for (uint32_t end = file->count; end > count;) {
        uint32_t segment = (end - 1) / NS_SEGMENT;
        uint32_t first = segment * NS_SEGMENT > count ? segment * NS_SEGMENT : count;
        if (inode_has_segment(ns, file, segment)) {
            for (uint32_t i = end; i > first; i--) {
                ns_release_chunk(ns, file, i - 1, now_ms, changes);
            }
            if (end > 1) {
                record_put_segment(ns, file, segment, changes);
            }
        }
        end = first;
    }
    inode_chunks_cut(ns, file, count);
}

size_t ns_cut_room_bytes(uint32_t chunks)
{
    return (size_t)chunks * RECORD_CHUNK_MAX_BYTES +
           (chunks / NS_SEGMENT + 2) * (size_t)RECORD_SEGMENT_MAX_BYTES;
}

enum gfs_err ns_cut_run(struct namespace *ns, int64_t now_ms, struct changes *changes)
{
    struct inode *file = ns_cutting_next(ns);
    if (file == NULL) {
        return GFS_OK;
    }
    uint32_t keep = inode_chunk_count(file), at_once = cut_at_once(ns);
    uint32_t count = file->count - keep > at_once ? file->count - at_once : keep;
    enum gfs_err err =
        changes_reserve(changes, ns_cut_room_bytes(file->count - count) + RECORD_INODE_MAX_BYTES);
    if (err != GFS_OK) {
        return err;
    }
    ns_cut_tail(ns, file, count, now_ms, changes);
    if (file->count <= keep) {
        ns_cutting_remove(ns, file);
        record_put_inode(ns, file, changes);
    }
    return GFS_OK;
}

/* ---- truncate ------------------------------------------------------------------------------ */
static uint32_t cuts_after(uint32_t cuts)
{
    return cuts / GFS_CUTS_LOSS * GFS_CUTS_LOSS + (cuts + 1) % GFS_CUTS_LOSS;
}

static enum gfs_err set_length(struct namespace *ns, struct inode *inode, uint64_t length_bytes,
                               bool cuts, int64_t now_ms, struct changes *changes,
                               struct chunk **ret_cut)
{
    if (inode->is_dir) {
        return GFS_ERR_IS_DIR;
    }
    if (length_bytes > (uint64_t)NS_FILE_CHUNKS_MAX << inode->chunk_shift) {
        return GFS_ERR_TOO_LARGE;
    }
    if (ns_cutting_forbids(inode, length_bytes)) {
        return GFS_ERR_BUSY;
    }
    enum gfs_err err = ns_save(ns, inode, changes);
    if (err == GFS_OK) {
        err = quota_check_length(ns, inode, length_bytes);
    }
    if (err != GFS_OK) {
        return err;
    }
    uint64_t size = 1ull << inode->chunk_shift;
    uint32_t keep = (uint32_t)((length_bytes + size - 1) >> inode->chunk_shift);
    struct chunk *cut = NULL;
    if (cuts && keep > 0 && length_bytes % size != 0) {
        /* Also when no committed byte goes: uncommitted ones behind the cut must not come back. */
        cut = chunkmap_at(ns_chunkmap(ns), inode_chunk_ref(ns, inode, keep - 1));
    }
    if (cut != NULL && (cut->references > 1 || !chunk_has_replicas(ns_chunkmap(ns), cut))) {
        return GFS_ERR_BUSY;
    }
    uint32_t more = keep < inode->count ? inode->count - keep : 0;
    bool later = inode->cutting || more >= cut_at_once(ns);
    err = changes_reserve(changes, (later ? 0 : ns_cut_room_bytes(more)) + RECORD_INODE_MAX_BYTES +
                                       RECORD_CHUNK_MAX_BYTES);
    if (err == GFS_OK && later) {
        err = ns_cutting_reserve(ns);
    }
    if (err != GFS_OK) {
        return err;
    }
    if (more > 0 && !later) {
        ns_cut_tail(ns, inode, keep, now_ms, changes);
    }
    if (cut != NULL) {
        uint32_t rest = (uint32_t)(length_bytes % size);
        cut->truncating = 1;
        cut->cuts = (uint16_t)cuts_after(cut->cuts);
        cut->cut_loses = cut->cut_loses || cut->length_bytes < rest;
        inode_chunk_set_length(ns, cut, cut->length_bytes < rest ? cut->length_bytes : rest);
        stripes_cut(ns, cut, rest);
        record_put_chunk(ns, cut, changes);
    }
    ns_set_length(ns, inode, length_bytes);
    if (later && !inode->cutting) {
        ns_cutting_add(ns, inode);
    }
    ns_stamp_write(ns, inode, 0, now_ms);
    record_put_inode(ns, inode, changes);
    *ret_cut = cut;
    return GFS_OK;
}

enum gfs_err ns_truncate(struct namespace *ns, struct inode *inode, uint64_t length_bytes,
                         int64_t now_ms, struct changes *changes, struct chunk **ret_cut)
{
    return set_length(ns, inode, length_bytes, length_bytes < inode->length_bytes, now_ms, changes,
                      ret_cut);
}

enum gfs_err ns_truncate_uncommitted(struct namespace *ns, struct inode *inode,
                                     uint64_t length_bytes, int64_t now_ms, struct changes *changes,
                                     struct chunk **ret_cut)
{
    return set_length(ns, inode, length_bytes, true, now_ms, changes, ret_cut);
}
