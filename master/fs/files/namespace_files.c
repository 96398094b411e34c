/* What changes a file or directory without touching names: chunks and commits. */

#include <assert.h>

#include "master/fs/inodes/inodes.h"
#include "master/fs/inodes/internal.h"
#include "save.h"
#include "stripes.h"

struct chunk *ns_chunk_at(const struct namespace *ns, const struct inode *inode,
                          uint32_t chunk_index)
{
    if (inode->is_dir) {
        return NULL;
    }
    return chunkmap_at(ns_chunkmap(ns), inode_chunk_ref(ns, inode, chunk_index));
}

struct inode *ns_chunk_owner(const struct namespace *ns, const struct chunk *chunk)
{
    if (chunk_is_part(chunk) && !chunk_released(chunk)) {
        chunk = chunkmap_at(ns_chunkmap(ns), chunk_stripe_set(ns_chunkmap(ns), chunk)->holder);
    }
    return chunk == NULL || chunk_released(chunk) ? NULL : inode_at(ns, chunk->owner);
}

bool ns_chunk_claim(const struct namespace *ns, const struct inode *inode, struct chunk *chunk)
{
    return chunk->references == 1 && ns_chunk_adopt(ns, inode, chunk);
}

bool ns_chunk_adopt(const struct namespace *ns, const struct inode *inode, struct chunk *chunk)
{
    uint32_t ref = inode_ref(ns, inode);
    if (chunk->owner == ref) {
        return false;
    }
    chunk->owner = ref;
    chunkmap_mark(ns_chunkmap(ns), chunk);
    chunk->truncating = 1; /* not stored: a restart assumes the only holder made it */
    return true;
}

uint64_t ns_chunk_family(const struct namespace *ns, const struct chunk *chunk)
{
    return chunk_family(ns_chunkmap(ns), chunk);
}

struct chunk *ns_add_chunk(struct namespace *ns, struct inode *file, uint32_t chunk_index,
                           uint64_t handle)
{
    assert(!file->is_dir && handle < ns_handle_next(ns));
    struct chunk *chunk = chunkmap_add(ns_chunkmap(ns), handle);
    chunk->version = 1;
    chunk->copies = file->goal;
    chunk->encrypted = ns_label(ns, file) == LABEL_ENCRYPTED;
    chunk->size_shift = file->chunk_shift - CHUNK_SIZE_SHIFT_MIN;
    chunkmap_hold(ns_chunkmap(ns), chunk, inode_ref(ns, file));
    inode_chunk_set(ns, file, chunk_index, chunkmap_ref(ns_chunkmap(ns), chunk));
    return chunk;
}

void ns_put_place(struct namespace *ns, const struct inode *file, uint32_t chunk_index,
                  struct changes *changes)
{
    if (chunk_index == 0) {
        record_put_inode(ns, file, changes);
    } else {
        record_put_segment(ns, file, chunk_index / NS_SEGMENT, changes);
    }
}

enum gfs_err ns_chunk_create(struct namespace *ns, struct inode *inode, uint32_t chunk_index,
                             struct changes *changes, struct chunk **ret_chunk)
{
    if (inode->is_dir) {
        return GFS_ERR_IS_DIR;
    }
    if (chunk_index >= NS_FILE_CHUNKS_MAX) {
        return GFS_ERR_TOO_LARGE;
    }
    if (ns_cutting_forbids(inode, ((uint64_t)chunk_index + 1) << inode->chunk_shift)) {
        return GFS_ERR_BUSY;
    }
    if (inode_chunk_ref(ns, inode, chunk_index) != 0) {
        return GFS_ERR_EXISTS;
    }
    enum gfs_err err = ns_check_handles(ns);
    if (err == GFS_OK) {
        err = ns_limit_check(ns, LIMIT_CHUNKS, 1);
    }
    if (err == GFS_OK) {
        err = changes_reserve(changes, RECORD_SUPER_MAX_BYTES + RECORD_CHUNK_MAX_BYTES +
                                           RECORD_INODE_MAX_BYTES + RECORD_SEGMENT_MAX_BYTES);
    }
    if (err == GFS_OK) {
        err = chunkmap_reserve(ns_chunkmap(ns));
    }
    if (err == GFS_OK) {
        err = inode_chunks_reserve(ns, inode, chunk_index);
    }
    if (err != GFS_OK) {
        return err;
    }
    uint64_t handle = ns_new_handle(ns, changes);
    struct chunk *chunk = ns_add_chunk(ns, inode, chunk_index, handle);
    record_put_chunk(ns, chunk, changes);
    ns_put_place(ns, inode, chunk_index, changes);
    *ret_chunk = chunk;
    return GFS_OK;
}

static void cut_ended(struct namespace *ns, struct chunk *chunk, uint32_t kept_bytes)
{
    if (kept_bytes > chunk->length_bytes) {
        inode_chunk_set_length(ns, chunk, kept_bytes);
    }
    if (kept_bytes == 0 && chunk->cut_loses) {
        chunk->cuts = (uint16_t)(chunk->cuts + GFS_CUTS_LOSS);
    }
    stripes_cut(ns, chunk, chunk->length_bytes);
    chunk->truncating = 0;
    chunk->cut_loses = 0;
}

/* Makes room for the chunk's record too. */
static enum gfs_err version_take(struct namespace *ns, struct chunk *chunk, uint32_t version,
                                 struct changes *changes)
{
    if (version <= chunk->version || chunk_released(chunk)) {
        return GFS_ERR_INVAL;
    }
    enum gfs_err err = changes_reserve(changes, RECORD_CHUNK_MAX_BYTES);
    if (err == GFS_OK) {
        chunkmap_set_version(ns_chunkmap(ns), chunk, version);
        chunk_set_keepers(ns_chunkmap(ns), chunk, NULL, 0); /* those of the version before */
    }
    return err;
}

enum gfs_err ns_chunk_set_version(struct namespace *ns, struct chunk *chunk, uint32_t version,
                                  uint32_t kept_bytes, struct changes *changes)
{
    enum gfs_err err = version_take(ns, chunk, version, changes);
    if (err == GFS_OK) {
        if (chunk->truncating) {
            cut_ended(ns, chunk, kept_bytes);
        }
        record_put_chunk(ns, chunk, changes);
    }
    return err;
}

enum gfs_err ns_chunk_set_version_uncut(struct namespace *ns, struct chunk *chunk, uint32_t version,
                                        struct changes *changes)
{
    enum gfs_err err = version_take(ns, chunk, version, changes);
    if (err == GFS_OK) {
        record_put_chunk(ns, chunk, changes);
    }
    return err;
}

enum gfs_err ns_chunk_reserve_keepers(struct namespace *ns, const struct chunk *chunk,
                                      struct changes *changes)
{
    enum gfs_err err = changes_reserve(changes, 2 * RECORD_CHUNK_MAX_BYTES);
    return err == GFS_OK ? chunk_reserve_keepers(ns_chunkmap(ns), chunk) : err;
}

void ns_chunk_set_keepers(struct namespace *ns, struct chunk *chunk, const uint32_t *hosts,
                          size_t count, struct changes *changes)
{
    chunk_set_keepers(ns_chunkmap(ns), chunk, hosts, count);
    record_put_chunk(ns, chunk, changes);
}

/* ---- commit -------------------------------------------------------------------------------- */
enum gfs_err ns_commit_check(const struct namespace *ns, const struct inode *inode,
                             uint64_t length_bytes, const struct ns_commit_chunk *chunks,
                             size_t chunk_count)
{
    if (inode->is_dir) {
        return GFS_ERR_IS_DIR;
    }
    if ((length_bytes > 0 || chunk_count > 0) && ns_check_data(ns, inode, true) != GFS_OK) {
        return GFS_ERR_INVAL;
    }
    if (length_bytes > (uint64_t)NS_FILE_CHUNKS_MAX << inode->chunk_shift) {
        return GFS_ERR_TOO_LARGE;
    }
    if (ns_cutting_forbids(inode, length_bytes)) {
        return GFS_ERR_BUSY;
    }
    for (size_t i = 0; i < chunk_count; i++) {
        const struct chunk *chunk = ns_chunk_at(ns, inode, chunks[i].index);
        if (chunks[i].length_bytes > 1u << inode->chunk_shift) {
            return GFS_ERR_INVAL;
        }
        if (chunk == NULL || chunk->handle != chunks[i].handle ||
            chunk->version != chunks[i].version || chunk->truncating) {
            return GFS_ERR_STALE_VERSION;
        }
        if (chunk->references > 1 && chunks[i].length_bytes > chunk->length_bytes) {
            return GFS_ERR_STALE_VERSION; /* would show in the snapshot: a lease unshares it */
        }
    }
    return GFS_OK;
}

static uint64_t length_after(const struct inode *inode, uint64_t length_bytes,
                             const struct ns_commit_chunk *chunks, size_t chunk_count)
{
    uint64_t length = length_bytes > inode->length_bytes ? length_bytes : inode->length_bytes;
    for (size_t i = 0; i < chunk_count; i++) {
        uint64_t end = ((uint64_t)chunks[i].index << inode->chunk_shift) + chunks[i].length_bytes;
        length = chunks[i].length_bytes > 0 && end > length ? end : length;
    }
    return length;
}

/* Checked, and the length is as by length_after. */
static enum gfs_err commit(struct namespace *ns, struct inode *inode, uint64_t length,
                           const struct ns_commit_chunk *chunks, size_t chunk_count,
                           int64_t written_ns, int64_t now_ms, struct changes *changes)
{
    enum gfs_err err = changes_reserve(changes, RECORD_INODE_MAX_BYTES +
                                                    chunk_count * (size_t)RECORD_CHUNK_MAX_BYTES);
    if (err != GFS_OK) {
        return err;
    }
    for (size_t i = 0; i < chunk_count; i++) {
        struct chunk *chunk = ns_chunk_at(ns, inode, chunks[i].index);
        if (chunks[i].length_bytes > chunk->length_bytes) {
            assert(chunk->references == 1 && !chunk->truncating); /* no snapshot sees it grow */
            inode_chunk_set_length(ns, chunk, chunks[i].length_bytes);
            record_put_chunk(ns, chunk, changes);
        }
    }
    if (chunk_count > 0 || length > inode->length_bytes) {
        assert(length >= inode->length_bytes);
        assert(length == inode->length_bytes || !ns_cutting_forbids(inode, length));
        ns_set_length(ns, inode, length);
        ns_stamp_write(ns, inode, written_ns, now_ms);
        record_put_inode(ns, inode, changes);
    }
    return GFS_OK;
}

enum gfs_err ns_commit(struct namespace *ns, struct inode *inode, uint64_t length_bytes,
                       const struct ns_commit_chunk *chunks, size_t chunk_count, int64_t now_ms,
                       struct changes *changes)
{
    return ns_commit_written(ns, inode, length_bytes, chunks, chunk_count, 0, now_ms, changes);
}

enum gfs_err ns_commit_times(struct namespace *ns, struct inode *inode, int64_t written_ns,
                             int64_t now_ms, struct changes *changes)
{
    enum gfs_err err = ns_save(ns, inode, changes);
    if (err == GFS_OK) {
        err = changes_reserve(changes, RECORD_INODE_MAX_BYTES);
    }
    if (err == GFS_OK) {
        ns_stamp_write(ns, inode, written_ns, now_ms);
        record_put_inode(ns, inode, changes);
    }
    return err;
}

enum gfs_err ns_touch(struct namespace *ns, struct inode *inode, bool is_written, int64_t now_ms,
                      struct changes *changes)
{
    enum gfs_err err = ns_save(ns, inode, changes);
    if (err == GFS_OK) {
        err = changes_reserve(changes, RECORD_INODE_MAX_BYTES);
    }
    if (err == GFS_OK) {
        ns_stamp(ns, inode, is_written ? NS_STAMP_DATA : NS_STAMP_CTIME, now_ms);
        record_put_inode(ns, inode, changes);
    }
    return err;
}

enum gfs_err ns_commit_written(struct namespace *ns, struct inode *inode, uint64_t length_bytes,
                               const struct ns_commit_chunk *chunks, size_t chunk_count,
                               int64_t written_ns, int64_t now_ms, struct changes *changes)
{
    enum gfs_err err = ns_save(ns, inode, changes);
    if (err == GFS_OK) {
        err = ns_commit_check(ns, inode, length_bytes, chunks, chunk_count);
    }
    uint64_t length = 0;
    if (err == GFS_OK) {
        length = length_after(inode, length_bytes, chunks, chunk_count);
        err = quota_check_length(ns, inode, length);
    }
    return err == GFS_OK
               ? commit(ns, inode, length, chunks, chunk_count, written_ns, now_ms, changes)
               : err;
}

enum gfs_err ns_commit_appended(struct namespace *ns, struct inode *inode, uint64_t length_bytes,
                                const struct ns_commit_chunk *chunks, size_t chunk_count,
                                int64_t now_ms, struct changes *changes)
{
    enum gfs_err err = ns_save(ns, inode, changes);
    if (err == GFS_OK) {
        err = ns_commit_check(ns, inode, length_bytes, chunks, chunk_count);
    }
    uint64_t length = 0;
    if (err == GFS_OK) {
        length = length_after(inode, length_bytes, chunks, chunk_count);
        err = length > inode->length_bytes ? ns_quota_check(ns, inode, 1) : GFS_OK;
    }
    return err == GFS_OK ? commit(ns, inode, length, chunks, chunk_count, 0, now_ms, changes) : err;
}
