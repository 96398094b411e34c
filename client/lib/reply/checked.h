/*
 * checked: the text of a struct gfs_checked_chunk. Layer 6.
 *
 * The struct's layout is frozen, so the chunk's code is stored right after its path.
 */
#ifndef CLIENT_CHECKED_H
#define CLIENT_CHECKED_H

#include "explain.pb-c.h"

size_t checked_text_bytes(const Gfs__CheckedChunk *from);
/* Returns ret_text, which is the path. */
const char *checked_text_write(const Gfs__CheckedChunk *from, char *ret_text);

#endif
