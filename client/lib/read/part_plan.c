/* See part_plan.h. Layer 6, pure. */
#include "part_plan.h"

#include <assert.h>
#include <string.h>
#include <sys/param.h>

#include "common/base/base.h"

/* The wanted bytes of one data cell. */
struct slice {
    uint32_t skipped_bytes; /* of the cell */
    uint32_t length_bytes;  /* 0: none */
    uint8_t *dest;
};

void part_plan_init(struct part_plan *plan, const struct striping *striping, uint32_t offset,
                    uint32_t length_bytes, uint8_t *dest)
{
    segment_set segments = striping_unfilled(striping, offset, length_bytes);
    assert(segments != 0);
    uint32_t first = segments_first(segments);
    uint32_t last = segments_last(segments);
    uint32_t end = MIN(offset + length_bytes, striping->coded_bytes);
    plan->striping = *striping;
    plan->from = MAX(offset, first * striping->segment_bytes);
    plan->end = MIN(end, (last + 1) * striping->segment_bytes);
    plan->dest = dest + (plan->from - offset);
}

static uint32_t first_stripe(const struct part_plan *plan)
{
    return plan->from / code_stripe_bytes(plan->striping.code);
}

static uint32_t last_stripe(const struct part_plan *plan)
{
    return (plan->end - 1) / code_stripe_bytes(plan->striping.code);
}

static struct slice slice_of(const struct part_plan *plan, uint32_t part, uint32_t stripe)
{
    uint32_t start = (stripe * plan->striping.code.data + part) * GFS_BLOCK_SIZE_BYTES;
    uint32_t from = MAX(start, plan->from);
    uint32_t end = MIN(start + GFS_BLOCK_SIZE_BYTES, plan->end);
    if (from >= end || striping_unfilled(&plan->striping, from, end - from) == 0) {
        return (struct slice){0};
    }
    return (struct slice){from - start, end - from, plan->dest + (from - plan->from)};
}

struct part_range part_plan_share(const struct part_plan *plan, uint32_t part)
{
    struct part_range share = {0};
    uint32_t wanted_bytes = 0;
    for (uint32_t stripe = first_stripe(plan); stripe <= last_stripe(plan); stripe++) {
        struct slice slice = slice_of(plan, part, stripe);
        uint32_t offset = code_cell_offset(plan->striping.code, part, stripe) + slice.skipped_bytes;
        if (slice.length_bytes == 0) {
            continue;
        }
        if (wanted_bytes == 0) {
            share.offset = offset;
            share.data = slice.dest;
        }
        share.length_bytes = offset + slice.length_bytes - share.offset;
        wanted_bytes += slice.length_bytes;
    }
    if (wanted_bytes < share.length_bytes) {
        share.data = NULL;
    } else {
        share.gap_bytes = code_stripe_bytes(plan->striping.code) - GFS_BLOCK_SIZE_BYTES;
    }
    return share;
}

uint32_t part_plan_wanted(const struct part_plan *plan)
{
    uint32_t wanted = 0;
    for (uint32_t part = 0; part < plan->striping.code.data; part++) {
        wanted |= (uint32_t)(part_plan_share(plan, part).length_bytes > 0) << part;
    }
    return wanted;
}

struct part_range part_plan_cells(const struct part_plan *plan, uint32_t part)
{
    struct code code = plan->striping.code;
    uint32_t offset = code_cell_offset(code, part, first_stripe(plan));
    uint32_t end = code_cell_offset(code, part, last_stripe(plan)) +
                   code_cell_bytes(code, plan->striping.length_bytes, part, last_stripe(plan));
    const struct part_range cells = {.offset = offset, .length_bytes = end - offset};
    const struct part_range share = part < code.data ? part_plan_share(plan, part) : cells;
    return share.length_bytes == cells.length_bytes ? share : cells;
}

uint32_t part_plan_sources(const struct part_plan *plan, uint32_t usable, uint32_t slow,
                           uint32_t suspected)
{
    struct code code = plan->striping.code;
    uint32_t length_bytes = plan->striping.length_bytes;
    uint32_t trusted = usable & ~suspected;
    uint32_t sources =
        stripe_choose_sources(code, length_bytes, first_stripe(plan), trusted & ~slow, trusted);
    return sources != 0
               ? sources
               : stripe_choose_sources(code, length_bytes, first_stripe(plan), trusted, usable);
}

static const uint8_t *bytes_at(const struct part_range *have, uint32_t offset,
                               uint32_t length_bytes)
{
    assert(have->data != NULL && have->offset <= offset &&
           offset + length_bytes <= have->offset + have->length_bytes);
    const struct scatter scatter = {have->offset % GFS_BLOCK_SIZE_BYTES, have->gap_bytes};
    return have->data + scatter_offset(scatter, offset - have->offset);
}

void part_plan_copy(const struct part_plan *plan, uint32_t part, const struct part_range *have)
{
    for (uint32_t stripe = first_stripe(plan); stripe <= last_stripe(plan); stripe++) {
        struct slice slice = slice_of(plan, part, stripe);
        uint32_t offset = code_cell_offset(plan->striping.code, part, stripe) + slice.skipped_bytes;
        if (slice.length_bytes > 0) {
            memcpy(slice.dest, bytes_at(have, offset, slice.length_bytes), slice.length_bytes);
        }
    }
}

static bool decode_stripe(const struct part_plan *plan, const struct stripe_coder *coder,
                          uint32_t stripe, const struct part_range *have, const uint8_t *crc_table,
                          uint8_t *scratch)
{
    const uint8_t *cells[CODE_PARTS_MAX] = {0};
    uint8_t *outputs[CODE_PARTS_MAX] = {0};
    struct slice slices[CODE_PARTS_MAX] = {0};
    bool is_wanted = false;
    for (uint32_t part = 0; part < code_parts(coder->code); part++) {
        uint32_t bytes = code_cell_bytes(coder->code, coder->length_bytes, part, stripe);
        if ((coder->sources >> part & 1) && bytes > 0) {
            cells[part] = bytes_at(&have[part], code_cell_offset(coder->code, part, stripe), bytes);
        }
        if (coder->outputs >> part & 1) {
            slices[part] = slice_of(plan, part, stripe);
            is_wanted |= slices[part].length_bytes > 0;
            outputs[part] = slices[part].length_bytes == bytes ? slices[part].dest : scratch;
            scratch += GFS_BLOCK_SIZE_BYTES;
        }
    }
    if (is_wanted && !stripe_decode(coder, stripe, cells, crc_table, outputs)) {
        return false;
    }
    for (uint32_t part = 0; part < coder->code.data; part++) {
        const struct slice *slice = &slices[part];
        if (outputs[part] != NULL && slice->length_bytes > 0 && outputs[part] != slice->dest) {
            memcpy(slice->dest, outputs[part] + slice->skipped_bytes, slice->length_bytes);
        }
    }
    return true;
}

bool part_plan_decode(const struct part_plan *plan, uint32_t sources, uint32_t missing,
                      const struct part_range *have, const uint8_t *crc_table, uint8_t *scratch)
{
    struct stripe_coder coder;
    assert((sources & missing) == 0);
    stripe_coder_init(&coder, plan->striping.code, plan->striping.length_bytes, sources, missing);
    for (uint32_t stripe = first_stripe(plan); stripe <= last_stripe(plan); stripe++) {
        if (!decode_stripe(plan, &coder, stripe, have, crc_table, scratch)) {
            return false;
        }
    }
    return true;
}
