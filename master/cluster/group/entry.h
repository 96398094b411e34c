/*
 * entry: the entries of the masters' Raft log. Floor 5, pure.
 *
 *   u8 kind, then
 *   CHANGES  changes as the journal was given them (tables/changes.h): one atomic batch
 *   PART     the beginning of such a batch that is too long for one entry; more parts, then a
 *            CHANGES, follow, of the same term
 *   EPOCH    u32 little-endian: no chunk version of this epoch was given out before
 *
 * Entries set values and never depend on the old one, so replaying the log from any earlier entry
 * gives the same database.
 */
#ifndef MASTER_GROUP_ENTRY_H
#define MASTER_GROUP_ENTRY_H

#include <stddef.h>
#include <stdint.h>

#include "gfs_err.h"
#include "master/core/tables/tables.h"

#define ENTRY_MAX_BYTES   (1u << 20)
#define ENTRY_EPOCH_BYTES 5u

enum entry_kind {
    ENTRY_CHANGES = 1,
    ENTRY_PART = 2,
    ENTRY_EPOCH = 3,
};

/* Splits changes into entries. Set list and count and zero the rest; entry_cut_next writes the next
 * entry to a buffer of ENTRY_MAX_BYTES, and returns 0 at the end. */
struct entry_cut {
    const struct changes *const *list;
    size_t count;
    size_t at;       /* in list */
    size_t at_bytes; /* in list[at] */
};
size_t entry_cut_next(struct entry_cut *cut, uint8_t *ret_entry);
void entry_put_epoch(uint32_t epoch, uint8_t ret_entry[ENTRY_EPOCH_BYTES]);

/* Puts the parts together again. Zero it first. */
struct entry_join {
    uint64_t term;
    struct changes parts;
};
/* Call for every entry, also Raft's own: a batch begun in an earlier term will never be
 * completed. */
void entry_join_see(struct entry_join *join, uint64_t term);
struct entry_whole {
    enum entry_kind kind;   /* PART: nothing to do yet */
    struct changes changes; /* borrowed: valid until the next add, or as long as data */
    uint32_t epoch;
};
/* CORRUPT: not an entry that this program writes. NO_MEMORY: nothing has changed. */
enum gfs_err entry_join_add(struct entry_join *join, uint64_t term, const void *data,
                            size_t size_bytes, struct entry_whole *ret_whole) GFS_MUST_CHECK;
void entry_join_release(struct entry_join *join);

#endif
