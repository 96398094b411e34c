/* image_chunk: the records of chunks and parts as memory takes them; see image_record.h. Layer 5.
 */
#ifndef MASTER_IMAGE_CHUNK_H
#define MASTER_IMAGE_CHUNK_H

#include "image_record.h"

/* NULL: it is damaged, and the detail is set. Valid until the next unpack. */
const Gfs__ChunkRecord *image_read_chunk(struct image *image, const struct image_record *record);
/* The handle must be new, except for a part: the record of its chunk may have added it. */
enum gfs_err image_add_chunk(struct image *image, uint64_t handle, const Gfs__ChunkRecord *stored,
                             struct chunk **ret_chunk) GFS_MUST_CHECK;
enum gfs_err image_fill_chunk(struct image *image, struct chunk *chunk,
                              const Gfs__ChunkRecord *stored) GFS_MUST_CHECK;
/* Takes the chunk's parts from it. They stay in the map until their own records go. */
void image_detach_parts(struct image *image, struct chunk *chunk);

#endif
