/*
 * adopt: after a restore, a chunk takes over the layout that it got later than the backup was made.
 * Layer 5, pure. It needs metadata format 3.
 *
 * `later` is a record that the lost master wrote. Chunks and parts that drop out are not released
 * but forgotten, so chunkservers keep them as orphans: another record may still name them.
 */
#ifndef MASTER_NAMESPACE_ADOPT_H
#define MASTER_NAMESPACE_ADOPT_H

#include "master/fs/inodes/inodes.h"
#include "store.pb-c.h"

/* Whether the first of two records of one chunk has the later layout. */
bool ns_layout_is_later(const Gfs__ChunkRecord *one, const Gfs__ChunkRecord *other);
/* Whether the record has a later layout than the chunk. */
bool ns_chunk_is_outdated(const struct namespace *ns, const struct chunk *chunk,
                          const Gfs__ChunkRecord *later);
/* The chunk keeps its length: bytes that the parts lack are in an overlay, which may be lost.
 * INVAL: the record does not fit. */
enum gfs_err ns_layout_adopt(struct namespace *ns, struct chunk *chunk,
                             const Gfs__ChunkRecord *later, struct changes *changes) GFS_MUST_CHECK;
/* Likewise, but the record is of `handle`, a later copy that replaces the file's chunk. */
enum gfs_err ns_layout_adopt_copy(struct namespace *ns, struct inode *file, uint32_t index,
                                  uint64_t handle, const Gfs__ChunkRecord *later,
                                  struct changes *changes) GFS_MUST_CHECK;

#endif
