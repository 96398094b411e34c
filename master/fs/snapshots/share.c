#include "share.h"

#include <assert.h>

#include "gfs_inode.h"
#include "master/fs/files/files.h"
#include "master/fs/inodes/inodes.h"
#include "master/fs/inodes/internal.h"

static uint32_t first_index(const struct ns_share *share)
{
    return (uint32_t)(share->offset >> share->from->chunk_shift);
}

static uint32_t end_index(const struct ns_share *share)
{
    return (uint32_t)((share->offset + share->length_bytes - 1) >> share->from->chunk_shift) + 1;
}

static const char *refuse_range(const struct ns_share *share)
{
    uint64_t chunk_bytes = 1ULL << share->from->chunk_shift;
    uint64_t size_bytes = share->from->length_bytes;
    if (share->length_bytes == 0 || share->offset >= size_bytes ||
        share->length_bytes > size_bytes - share->offset) {
        return "the range is empty or ends beyond the source";
    }
    uint64_t end = share->offset + share->length_bytes;
    if (share->offset % chunk_bytes != 0 || (end % chunk_bytes != 0 && end != size_bytes)) {
        return "the range does not consist of whole chunks";
    }
    return share->length_bytes > GFS_SHARE_CHUNKS_MAX * chunk_bytes ? "the range is too long"
                                                                    : NULL;
}

const char *ns_share_refusal(const struct namespace *ns, const struct ns_share *share)
{
    const struct inode *from = share->from, *to = share->to;
    if (from == to || from->is_dir || to->is_dir || ns_check_data(ns, from, true) != GFS_OK ||
        ns_check_data(ns, to, true) != GFS_OK) {
        return "it takes two different regular files";
    }
    if (from->chunk_shift != to->chunk_shift || from->goal != to->goal ||
        ns_label(ns, from) != ns_label(ns, to)) {
        return "the files differ in chunk size, goal or label";
    }
    if (to->encrypted && !from->encrypted) {
        return "the source may have replicas on disks that are not encrypted";
    }
    if (to->cutting) {
        return "the target is being truncated";
    }
    const char *why = refuse_range(share);
    for (uint32_t i = first_index(share); why == NULL && i < end_index(share); i++) {
        const struct chunk *chunk = ns_chunk_at(ns, from, i);
        if (ns_chunk_at(ns, to, i) != NULL) {
            why = "the target has data in the range";
        } else if (chunk != NULL && chunk->references >= CHUNK_REFERENCES_MAX) {
            why = "a chunk is shared by too many files";
        }
    }
    return why;
}

/* Makes room for all that share_chunks does. */
static enum gfs_err reserve(struct namespace *ns, const struct ns_share *share,
                            struct changes *changes)
{
    uint32_t count = end_index(share) - first_index(share);
    uint32_t last = end_index(share) - 1;
    while (last > first_index(share) && ns_chunk_at(ns, share->from, last) == NULL) {
        last--;
    }
    enum gfs_err err = changes_reserve(changes, ns_cut_room_bytes(count) + RECORD_INODE_MAX_BYTES);
    if (err == GFS_OK) {
        err = inode_segments_reserve(ns, count / NS_SEGMENT + 3);
    }
    if (err == GFS_OK && ns_chunk_at(ns, share->from, last) != NULL) {
        err = inode_chunks_reserve(ns, share->to, last);
    }
    return err;
}

static void share_chunks(struct namespace *ns, const struct ns_share *share,
                         struct changes *changes)
{
    bool is_changed = false; /* the current segment */
    for (uint32_t i = first_index(share); i < end_index(share); i++) {
        struct chunk *chunk = ns_chunk_at(ns, share->from, i);
        if (chunk != NULL) {
            assert(chunk->references > 0 && inode_chunk_held(ns, share->to, i) == 0);
            chunkmap_hold(ns_chunkmap(ns), chunk, inode_ref(ns, share->to));
            inode_chunk_set(ns, share->to, i, inode_chunk_ref(ns, share->from, i));
            record_put_chunk(ns, chunk, changes);
            is_changed = is_changed || i > 0; /* chunk 0 is in the inode's record */
        }
        if (is_changed && ((i + 1) % NS_SEGMENT == 0 || i + 1 == end_index(share))) {
            record_put_segment(ns, share->to, i / NS_SEGMENT, changes);
            is_changed = false;
        }
    }
}

enum gfs_err ns_share(struct namespace *ns, const struct ns_share *share, int64_t now_ms,
                      struct changes *changes)
{
    assert(ns_share_refusal(ns, share) == NULL);
    struct inode *to = share->to;
    uint64_t end = share->offset + share->length_bytes;
    uint64_t length_bytes = end > to->length_bytes ? end : to->length_bytes;
    enum gfs_err err = ns_save(ns, to, changes);
    if (err == GFS_OK) {
        err = quota_check_length(ns, to, length_bytes);
    }
    if (err == GFS_OK) {
        err = reserve(ns, share, changes);
    }
    if (err == GFS_OK) {
        share_chunks(ns, share, changes);
        ns_set_length(ns, to, length_bytes);
        ns_stamp_write(ns, to, 0, now_ms);
        record_put_inode(ns, to, changes);
    }
    return err;
}
