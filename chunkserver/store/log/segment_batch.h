/*
 * segment_batch: the records of one commit as they will stand in a segment. Pure. Floor 5.
 *
 * A commit begins at a page and fills whole ones, little-endian:
 *
 *   head     magic u32, count u32, bytes of head and records u32, 0 u32, first sequence u64, salt
 *            u64, CRC-32C of the places u32, CRC-32C of the head before it u32
 *   records  each a header (store_record.h) and its data, then zeros up to a multiple of 4
 *   places   where each record begins, from the commit's begin on, u32
 *   zeros
 *
 * The places let a reader find every record even if one is damaged. The salt is the segment's, and
 * random: no user's data can look like a head.
 */
#ifndef CHUNKSERVER_SEGMENT_BATCH_H
#define CHUNKSERVER_SEGMENT_BATCH_H

#include <stdbool.h>
#include <stddef.h>
#include <stdint.h>

#include "gfs_err.h"
#include "store_record.h"

#define SEGMENT_HEAD_BYTES  40u
#define SEGMENT_COUNT_MAX   65536u /* records of one commit */
#define SEGMENT_RECORDS_MAX (1u << 30)

struct segment_batch;

/* NULL: no memory. */
struct segment_batch *segment_batch_new(void);
void segment_batch_free(struct segment_batch *batch);
void segment_batch_clear(struct segment_batch *batch);
/* segment_batch_end reports any lack of memory. */
void segment_batch_add(struct segment_batch *batch, const uint8_t key[STORE_RECORD_KEY_BYTES],
                       const void *value, size_t value_bytes);
/* The whole commit, padded with zeros to a multiple of align_bytes (segment_file_alignment); valid
 * until clear. NO_MEMORY. */
enum gfs_err segment_batch_end(struct segment_batch *batch, uint64_t salt, size_t align_bytes,
                               const uint8_t **ret_pages, size_t *ret_len_bytes) GFS_MUST_CHECK;

struct segment_head {
    uint64_t first_seq;
    uint32_t count;
    uint32_t records_bytes; /* the places are behind them */
    uint32_t places_crc;
};
size_t segment_head_pages_bytes(const struct segment_head *head); /* of the whole commit */
/* bytes: SEGMENT_HEAD_BYTES. CORRUPT: no head of this segment. */
enum gfs_err segment_head_decode(const uint8_t *bytes, uint64_t salt,
                                 struct segment_head *ret_head) GFS_MUST_CHECK;
uint32_t segment_batch_count(const struct segment_batch *batch);
/* The offset of record i within the commit. */
uint32_t segment_batch_place(const struct segment_batch *batch, uint32_t i);
/* Only after segment_batch_end has succeeded. */
uint64_t segment_batch_first_seq(const struct segment_batch *batch);

#endif
