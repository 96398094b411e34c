/* A chunk that begins its life as parts. Layer 5, pure. */
#include <assert.h>

#include "master/fs/inodes/inodes.h"
#include "master/fs/inodes/internal.h"
#include "save.h"
#include "stripes.h"

enum gfs_err ns_chunk_create_coded(struct namespace *ns, struct inode *file, uint32_t chunk_index,
                                   const struct ns_parts *parts, int64_t written_ns, int64_t now_ms,
                                   struct changes *changes)
{
    uint32_t count = code_parts(parts->code);
    uint64_t end = ((uint64_t)chunk_index << file->chunk_shift) + parts->length_bytes;
    assert(chunk_index < NS_FILE_CHUNKS_MAX && inode_chunk_ref(ns, file, chunk_index) == 0);
    enum gfs_err err = ns_check_handles(ns);
    if (err != GFS_OK) {
        return err;
    }
    if (ns_cutting_forbids(file, end) || ns_limit_check(ns, LIMIT_CHUNKS, count + 1) != GFS_OK) {
        return GFS_ERR_BUSY;
    }
    err = ns_save(ns, file, changes);
    if (err == GFS_OK) {
        err = quota_check_length(ns, file, end);
    }
    if (err != GFS_OK) {
        return err;
    }
    if (changes_reserve(changes, RECORD_SUPER_MAX_BYTES + RECORD_INODE_MAX_BYTES +
                                     RECORD_SEGMENT_MAX_BYTES +
                                     (count + 2) * (size_t)RECORD_CHUNK_MAX_BYTES) != GFS_OK ||
        chunkmap_reserve_parts(ns_chunkmap(ns)) != GFS_OK ||
        inode_chunks_reserve(ns, file, chunk_index) != GFS_OK) {
        return GFS_ERR_NO_MEMORY;
    }
    struct chunk *chunk = ns_add_chunk(ns, file, chunk_index, ns_new_handle(ns, changes));
    inode_chunk_set_length(ns, chunk, parts->length_bytes);
    chunkmap_set_codings(ns_chunkmap(ns), chunk, 1); /* 0 means that it was never coded */
    stripes_attach(ns, chunk, parts, changes);
    if (chunk_index > 0) {
        ns_put_place(ns, file, chunk_index, changes);
    }
    ns_set_length(ns, file, end > file->length_bytes ? end : file->length_bytes);
    ns_stamp_write(ns, file, written_ns, now_ms);
    record_put_inode(ns, file, changes);
    return GFS_OK;
}
