/*
 * unsettled: a replica's mutations that are not yet known to be on every replica. Floor 5, pure.
 * Ordered by serial, which grows over versions too, so one number marks all that are settled:
 *
 *    settled |  n+1     n+2     n+3   ...   the last one taken
 *            | [from,to) each; done: on every replica, but one before it is not
 *
 * The array is bounded: when it is full on a secondary, new mutations are merged into the last
 * entry, which then covers more bytes than needed for a while. An empty array holds no memory.
 */
#ifndef CHUNKSERVER_UNSETTLED_H
#define CHUNKSERVER_UNSETTLED_H

#include <stdbool.h>
#include <stddef.h>
#include <stdint.h>

#include "gfs_err.h"

#define UNSETTLED_MAX 1024u /* entries of one chunk */

struct unsettled_entry {
    uint64_t serial;
    uint32_t from_bytes;
    uint32_t to_bytes;
    bool done;
};

struct unsettled {
    struct unsettled_entry *entries; /* NULL: none */
    uint32_t count;
    uint32_t cap;
};

void unsettled_release(struct unsettled *unsettled);
bool unsettled_is_full(const struct unsettled *unsettled);
/* serial must exceed all earlier ones. NO_MEMORY. */
enum gfs_err unsettled_add(struct unsettled *unsettled, uint64_t serial, uint32_t from_bytes,
                           uint32_t to_bytes) GFS_MUST_CHECK;
/* It will not be applied after all. */
void unsettled_take_back(struct unsettled *unsettled, uint64_t serial);
/* This one is on every replica. */
void unsettled_done(struct unsettled *unsettled, uint64_t serial);
/* All mutations up to this serial are on every replica. */
void unsettled_settle(struct unsettled *unsettled, uint64_t serial);
bool unsettled_overlaps(const struct unsettled *unsettled, uint32_t from_bytes, uint32_t to_bytes);
/* The first serial that is not settled; 0: there is none. */
uint64_t unsettled_first(const struct unsettled *unsettled);

#endif
