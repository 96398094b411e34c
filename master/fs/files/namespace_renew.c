/* Replaces a chunk that has no committed data with a fresh one: see namespace.h. */
#include <assert.h>

#include "master/fs/inodes/internal.h"

enum gfs_err ns_chunk_renew(struct namespace *ns, struct inode *inode, uint32_t index,
                            int64_t now_ms, struct changes *changes, struct chunk **ret_chunk)
{
    struct chunk *old = ns_chunk_at(ns, inode, index);
    if (old == NULL || old->length_bytes != 0) {
        return GFS_ERR_INVAL;
    }
    if (ns_limit_check(ns, LIMIT_CHUNKS, 1) != GFS_OK || ns_check_handles(ns) == GFS_ERR_BUSY) {
        return GFS_ERR_BUSY;
    }
    /* Reserve all that ns_chunk_create needs before releasing anything. */
    enum gfs_err err =
        changes_reserve(changes, RECORD_SUPER_MAX_BYTES + 3 * RECORD_CHUNK_MAX_BYTES +
                                     RECORD_INODE_MAX_BYTES + RECORD_SEGMENT_MAX_BYTES);
    if (err == GFS_OK) {
        err = chunkmap_reserve(ns_chunkmap(ns));
    }
    if (err == GFS_OK) {
        err = inode_chunks_reserve(ns, inode, index);
    }
    if (err != GFS_OK) {
        return err;
    }
    uint16_t cuts = (uint16_t)(old->cuts + GFS_CUTS_LOSS);
    ns_release_chunk(ns, inode, index, now_ms, changes);
    err = ns_chunk_create(ns, inode, index, changes, ret_chunk);
    assert(err == GFS_OK);
    (*ret_chunk)->cuts = cuts;
    record_put_chunk(ns, *ret_chunk, changes);
    return err;
}
