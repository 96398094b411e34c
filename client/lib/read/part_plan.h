/*
 * part_plan: which ranges of which parts hold a range of a coded chunk, and how the chunk's bytes
 * are put together from them. Layer 6, pure.
 *
 * Only bytes that are in the parts count: those of the overlay are left alone in `dest`. A data
 * part is asked for exactly its share of the range. Decoding needs whole cells from all its
 * sources.
 */
#ifndef CLIENT_PART_PLAN_H
#define CLIENT_PART_PLAN_H

#include <stdbool.h>
#include <stdint.h>

#include "common/coding/coding.h"

struct part_plan {
    struct striping striping;
    uint32_t from, end; /* in the chunk: its first coded byte, and the end of the last */
    uint8_t *dest;      /* of the byte at `from` */
};

/* Bytes of a part. */
struct part_range {
    uint32_t offset;
    uint32_t length_bytes; /* 0: none */
    uint8_t *data;         /* NULL: they have no place in memory */
    uint32_t gap_bytes;    /* in `data`, after each cell */
};

/* dest: of the byte at `offset`. REQUIRES: some of the range is coded. */
void part_plan_init(struct part_plan *plan, const struct striping *striping, uint32_t offset,
                    uint32_t length_bytes, uint8_t *dest);
/* The data parts that have a share of the range; bit i is part i. */
uint32_t part_plan_wanted(const struct part_plan *plan);
/* A data part's share. Its `data` is its place in `dest`, unless bytes of the overlay interrupt it.
 */
struct part_range part_plan_share(const struct part_plan *plan, uint32_t part);
/* What decoding needs of a source: its cells of all stripes that the range touches. If that is the
 * part's share, the result is part_plan_share's. */
struct part_range part_plan_cells(const struct part_plan *plan, uint32_t part);
/* As stripe_choose_sources, among the usable parts. A slow part is taken before a suspected one,
 * whose server is probably down. */
uint32_t part_plan_sources(const struct part_plan *plan, uint32_t usable, uint32_t slow,
                           uint32_t suspected);
/* Copies a data part's share to `dest`. REQUIRES: `have` includes it. */
void part_plan_copy(const struct part_plan *plan, uint32_t part, const struct part_range *have);
/*
 * Decodes the shares of the parts `missing` to `dest`. `have` is indexed by part, and includes the
 * cells of each source. scratch: one block for each missing part. False: a block differs from its
 * CRC in the table, and the shares in `dest` are undefined.
 */
bool part_plan_decode(const struct part_plan *plan, uint32_t sources, uint32_t missing,
                      const struct part_range *have, const uint8_t *crc_table, uint8_t *scratch);

#endif
