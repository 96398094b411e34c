/*
 * readahead: gfs_read. While the reads of a file go on in order, the window's requests are kept in
 * flight ahead of them, into buffers of our own; the caller's bytes are copied out of those. Reads
 * out of order, and large ones with nothing read ahead, go straight to the caller's memory.
 *
 * gfs_read_borrow uses the same ring, and hands out the head's buffer instead of a copy. The head
 * stays in the ring until the next call.
 *
 *   ring of slots:   [ consumed | head: being copied out | in flight ... | free ]
 *
 * Not thread-safe: the file's position lock is held.
 */
#ifndef CLIENT_READAHEAD_H
#define CLIENT_READAHEAD_H

#include "reader.h"

struct readahead_slot {
    struct read_slot slot;
    struct buf *buf;
};

struct readahead {
    struct reader *reader;
    struct read_group group;
    struct readahead_slot *ring; /* 2 * opts.read_window of them, made on first use */
    size_t head;
    size_t count;
    bool head_ready;      /* the head's bytes are in and verified */
    uint64_t next_offset; /* of the next request */
    uint64_t expected;    /* where the next read in order begins */
    uint32_t in_order;    /* reads so far */
    /* what was borrowed since the last estimate of the rate */
    uint64_t sample_began_ms;
    uint64_t sample_bytes;
};

void readahead_init(struct readahead *ahead, struct reader *reader);
void readahead_release(struct readahead *ahead);
/* Drops what was read ahead. */
void readahead_reset(struct readahead *ahead);
/* Sets the error text. */
enum gfs_err readahead_read(struct readahead *ahead, uint64_t offset, uint8_t *dest,
                            size_t len_bytes, size_t *ret_len_bytes) GFS_MUST_CHECK;
/* Whether bytes from there on have been dropped, and later ones are kept. */
bool readahead_has_passed(const struct readahead *ahead, uint64_t offset);
/* For a caller that decides how far to read ahead, in a file of size_bytes. Sets the error text.
 * REQUIRES: it has not passed the range. */
enum gfs_err readahead_read_at(struct readahead *ahead, const struct gfs_range *range,
                               uint64_t ahead_bytes, uint64_t size_bytes) GFS_MUST_CHECK;
/* As gfs_read_borrow, at offset. Sets the error text. */
enum gfs_err readahead_borrow(struct readahead *ahead, uint64_t offset, uint64_t max_bytes,
                              const void **ret_data, size_t *ret_len_bytes) GFS_MUST_CHECK;

#endif
