/* Punching holes. Layer 5. */
#include "holes.h"

#include <assert.h>

#include "gfs_msg.h"
#include "master/fs/inodes/inodes.h"
#include "master/fs/inodes/internal.h"
#include "save.h"

uint32_t ns_punch_count(const struct inode *file, uint32_t first, uint32_t count)
{
    uint64_t end = (file->length_bytes + (1ULL << file->chunk_shift) - 1) >> file->chunk_shift;
    return first < end ? (uint32_t)min_u64(count, end - first) : 0;
}

enum gfs_err ns_punch(struct namespace *ns, struct inode *file, uint32_t first, uint32_t count,
                      int64_t now_ms, struct changes *changes)
{
    assert(!file->is_dir && count <= GFS_PUNCH_CHUNKS_MAX);
    if (file->cutting) {
        return GFS_ERR_BUSY;
    }
    count = ns_punch_count(file, first, count);
    enum gfs_err err = ns_save(ns, file, changes);
    if (err == GFS_OK) {
        err = changes_reserve(changes, ns_cut_room_bytes(count) + RECORD_INODE_MAX_BYTES);
    }
    if (err != GFS_OK) {
        return err;
    }
    bool is_changed = false; /* the current segment */
    for (uint32_t i = first; i < first + count; i++) {
        is_changed |= i > 0 && inode_chunk_held(ns, file, i) != 0; /* 0 is in the inode's record */
        ns_release_chunk(ns, file, i, now_ms, changes);
        if (is_changed && ((i + 1) % NS_SEGMENT == 0 || i + 1 == first + count)) {
            record_put_segment(ns, file, i / NS_SEGMENT, changes);
            is_changed = false;
        }
    }
    if (file->count > 0 && inode_chunk_held(ns, file, file->count - 1) == 0) {
        inode_chunks_cut(ns, file, file->count - 1);
    }
    ns_stamp_write(ns, file, 0, now_ms);
    record_put_inode(ns, file, changes);
    return GFS_OK;
}
