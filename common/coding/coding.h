/*
 * coding: erasure codes, and where the bytes of a coded chunk are. Public header of common/coding.
 * Layer 3, pure.
 *
 * A chunk is cut into stripes of `data` cells, and each stripe gets `parity` more. A cell is one
 * 64 KiB block, so it keeps its writer's CRC. Part i holds cell i of every stripe. For 4+2:
 *
 *   part      0    1    2    3  |  4     5
 *                               | CRCs  CRCs     one block: the CRC of every block of the chunk
 *   stripe 0  b0   b1   b2   b3 |  p0    q0
 *   stripe 1  b4   b5           |  p1    q1      missing bytes count as zeros
 *
 * Parts never change. A chunk that is written again gets replicas, the overlay, above its parts.
 */
#ifndef COMMON_CODING_H
#define COMMON_CODING_H

#include <stdbool.h>
#include <stddef.h>
#include <stdint.h>

#include "gfs_limits.h"

#define CODE_DATA_MAX   8U
#define CODE_PARITY_MAX 4U
#define CODE_PARTS_MAX  (CODE_DATA_MAX + CODE_PARITY_MAX)
#define CODE_TEXT_BYTES 8U

/* ---- codes (code.c) ---- */
/* Zeroed: no code, that is replicas. */
struct code {
    uint8_t data;   /* k: 2, 4 or 8 */
    uint8_t parity; /* m: 1 to CODE_PARITY_MAX */
};

/* The values of the policy `code`, on the wire and on disk. Any other is from code_number. */
#define CODE_NUMBER_NONE 0U
#define CODE_NUMBER_AUTO 1U

static inline uint32_t code_parts(struct code code)
{
    return (uint32_t)code.data + code.parity;
}

static inline bool code_equal(struct code one, struct code other)
{
    return one.data == other.data && one.parity == other.parity;
}

/* 4+2 is 0x402. */
uint32_t code_number(struct code code);
/* False: the number is not that of a supported code. */
bool code_from_number(uint64_t number, struct code *ret_code);
/* "4+2", or "none". Returns ret_text. */
const char *code_format(struct code code, char ret_text[CODE_TEXT_BYTES]);
/* A value of the policy `code` as people write it: "none", "auto" or "4+2". */
#define CODE_POLICY_HINT "use none, auto or K+M, with K of 2, 4 or 8 and M of 1 to 4"
bool code_policy_is_valid(uint64_t number);
bool code_policy_parse(const char *text, uint64_t *ret_number);
/* "?" if the number is not valid. Returns ret_text. */
const char *code_policy_format(uint64_t number, char ret_text[CODE_TEXT_BYTES]);

/* ---- the geometry of parts (code.c) ---- */
static inline uint32_t code_stripe_bytes(struct code code)
{
    return code.data * GFS_BLOCK_SIZE_BYTES;
}

/* The length of a part of a chunk of this length. A data part of a short chunk may be empty. */
uint32_t code_part_bytes(struct code code, uint32_t length_bytes, uint32_t part);
/* The space that all parts take, without the almost empty blocks of CRCs. 0 for a zeroed code. */
uint64_t code_stored_bytes(struct code code, uint32_t length_bytes);
/* Where a stripe's cell begins in a part. */
uint32_t code_cell_offset(struct code code, uint32_t part, uint32_t stripe);
/* The length of that cell; 0 beyond the end of the chunk. */
uint32_t code_cell_bytes(struct code code, uint32_t length_bytes, uint32_t part, uint32_t stripe);
/* A parity part has the CRC-32C of the chunk's block b at this offset, little-endian. */
static inline uint32_t code_crc_offset(uint32_t block)
{
    return block * 4;
}

/* ---- parts and overlay (striping.c) ---- */
#define SEGMENTS_MAX 128U
/* Bit i: segment i of a chunk. */
typedef unsigned __int128 segment_set __attribute__((aligned(8)));

static inline segment_set segments_join(uint64_t low, uint64_t high)
{
    return (segment_set)high << 64 | low;
}

static inline uint64_t segments_high(segment_set segments)
{
    return (uint64_t)(segments >> 64);
}

uint32_t segments_count(segment_set segments);
/* These two require at least one. */
uint32_t segments_first(segment_set segments);
uint32_t segments_last(segment_set segments);

/*
 * Which bytes of a chunk are in its parts. They are those below coded_bytes, except in the segments
 * that are filled. All others are in its replicas. What the replicas hold in a segment that is not
 * filled has no meaning, and nobody may write there.
 */
struct striping {
    struct code code;       /* zeroed: the chunk has no parts, and the rest is zero too */
    uint32_t length_bytes;  /* that the parts encode */
    uint32_t coded_bytes;   /* at most length_bytes: a truncation lowers it */
    uint32_t segment_bytes; /* from striping_segment_bytes */
    segment_set filled;     /* that the replicas hold */
    bool has_overlay;       /* false: there are no replicas, and `filled` is 0 */
};

/* A 128th of the chunk size, and at least one block. */
uint32_t striping_segment_bytes(uint32_t chunk_size_bytes);
/* Whether the byte at `offset` is in the parts. *ret_end: the answer is the same up to there. */
bool striping_is_coded(const struct striping *striping, uint32_t offset, uint32_t *ret_end);
/* The segments that must be filled before this range may be written. */
segment_set striping_unfilled(const struct striping *striping, uint32_t offset,
                              uint32_t length_bytes);
/* An estimate of the space that one replica of a chunk of this length takes. */
uint32_t striping_replica_bytes(const struct striping *striping, uint32_t length_bytes);

struct Gfs__Stripes;
/* msg may be NULL: no parts. False: the message is malformed. Its parts are not examined. */
bool striping_take(const struct Gfs__Stripes *msg, struct striping *ret_striping);
/* Initializes the message, without parts. */
void striping_give(const struct striping *striping, struct Gfs__Stripes *ret_msg);

/* ---- Reed-Solomon with a Cauchy matrix (codec.c) ---- */
/* Computes some parts' cells from those of `data` other parts. Read-only once it is made. */
struct codec {
    uint8_t source_count, output_count;
    uint8_t tables[32 * CODE_DATA_MAX * CODE_PARITY_MAX];
};

/* sources, outputs: bit i is part i. REQUIRES: code.data sources, and 1 to code.parity outputs. */
void codec_init(struct codec *codec, struct code code, uint32_t sources, uint32_t outputs);
/* Both lists are in the order of the parts. Every cell has length_bytes: pad short ones with zeros.
 */
void codec_run(const struct codec *codec, const uint8_t *const *sources, uint8_t *const *outputs,
               uint32_t length_bytes);

/* ---- whole stripes (stripe.c) ---- */
/* Sets of parts have bit i for part i, and arrays of cells are indexed by part. A cell has
 * code_cell_bytes and needs no padding; an empty one may be NULL. */
struct stripe_coder {
    struct code code;
    uint32_t length_bytes; /* that the parts encode */
    uint32_t sources, outputs;
    struct codec codec;
};

static inline uint32_t code_data_parts(struct code code)
{
    return (1U << code.data) - 1;
}

/*
 * The code.data parts from which to decode this stripe and later ones; 0: there are too few. It
 * takes empty cells, which need no reading, then parts of `good`, then those of `doubtful`, and
 * data before parity.
 */
uint32_t stripe_choose_sources(struct code code, uint32_t length_bytes, uint32_t stripe,
                               uint32_t good, uint32_t doubtful);
/* REQUIRES: as codec_init. */
void stripe_coder_init(struct stripe_coder *coder, struct code code, uint32_t length_bytes,
                       uint32_t sources, uint32_t outputs);
/* Computes the cells of coder->outputs from those of coder->sources. One array may be both. */
void stripe_compute(const struct stripe_coder *coder, uint32_t stripe, const uint8_t *const *cells,
                    uint8_t *const *ret_cells);
/* The same, and checks each computed data cell against crc_table, the start of a parity part.
 * False: one differs, so a source or the table is wrong. */
bool stripe_decode(const struct stripe_coder *coder, uint32_t stripe, const uint8_t *const *cells,
                   const uint8_t *crc_table, uint8_t *const *ret_cells);

/* The length of the CRC table. The rest of its block is a hole. */
uint32_t code_crc_table_bytes(uint32_t length_bytes);
uint32_t code_crc_get(const uint8_t *crc_table, uint32_t block);
void code_crc_put(uint8_t *crc_table, uint32_t block, uint32_t crc);

#endif
