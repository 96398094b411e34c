/* record_layout: the layout in a chunk's record. Layer 5, pure. */
#ifndef MASTER_RECORD_LAYOUT_H
#define MASTER_RECORD_LAYOUT_H

#include "master/chunks/map/chunkmap.h"
#include "store.pb-c.h"

/* handle_limit: the handles of parts must be below it. */
bool record_layout_is_sane(const Gfs__ChunkRecord *stored, uint64_t handle_limit);
/* Without segment_bytes, which follows from the file's chunk size. */
struct layout record_layout(const Gfs__ChunkRecord *stored);

#endif
