/* Encoding and decoding of one stripe, whose cells may be short, and the CRC table. Layer 3. */
#include <assert.h>

#include "coding.h"
#include "common/base/base.h"

uint32_t stripe_choose_sources(struct code code, uint32_t length_bytes, uint32_t stripe,
                               uint32_t good, uint32_t doubtful)
{
    uint32_t empty = 0;
    for (uint32_t part = 0; part < code.data; part++) {
        empty |= (uint32_t)(code_cell_bytes(code, length_bytes, part, stripe) == 0) << part;
    }
    const uint32_t best_first[] = {empty, good, doubtful};
    uint32_t chosen = 0;
    for (size_t rank = 0; rank < sizeof(best_first) / sizeof(best_first[0]); rank++) {
        for (uint32_t part = 0; part < code_parts(code); part++) {
            chosen |= best_first[rank] & 1U << part;
            if (__builtin_popcount(chosen) == code.data) {
                return chosen;
            }
        }
    }
    return 0;
}

void stripe_coder_init(struct stripe_coder *coder, struct code code, uint32_t length_bytes,
                       uint32_t sources, uint32_t outputs)
{
    coder->code = code;
    coder->length_bytes = length_bytes;
    coder->sources = sources;
    coder->outputs = outputs;
    codec_init(&coder->codec, code, sources, outputs);
}

/* Computes [from, to) of the output cells. No cell ends inside that range. */
static void compute_range(const struct stripe_coder *coder, uint32_t stripe,
                          const uint8_t *const *cells, uint8_t *const *ret_cells, uint32_t from,
                          uint32_t to)
{
    static uint8_t zeros[GFS_BLOCK_SIZE_BYTES]; /* never written; const would enlarge the program */
    uint8_t unwanted[4096];
    const uint8_t *sources[CODE_DATA_MAX];
    uint8_t *outputs[CODE_PARITY_MAX];

    while (from < to) {
        size_t source_count = 0;
        size_t output_count = 0;
        uint32_t bytes = to - from;
        for (uint32_t part = 0; part < code_parts(coder->code); part++) {
            bool has_bytes = from < code_cell_bytes(coder->code, coder->length_bytes, part, stripe);
            if (coder->sources >> part & 1) {
                sources[source_count++] = has_bytes ? cells[part] + from : zeros;
            }
            if (coder->outputs >> part & 1) {
                outputs[output_count++] = has_bytes ? ret_cells[part] + from : &unwanted[0];
                bytes = has_bytes || bytes < sizeof(unwanted) ? bytes : sizeof(unwanted);
            }
        }
        codec_run(&coder->codec, sources, outputs, bytes);
        from += bytes;
    }
}

void stripe_compute(const struct stripe_coder *coder, uint32_t stripe, const uint8_t *const *cells,
                    uint8_t *const *ret_cells)
{
    uint32_t longest = code_cell_bytes(coder->code, coder->length_bytes, 0, stripe);
    bool is_last = stripe == coder->length_bytes / code_stripe_bytes(coder->code);
    uint32_t short_bytes = is_last ? coder->length_bytes % GFS_BLOCK_SIZE_BYTES : 0;

    assert(short_bytes <= longest);
    compute_range(coder, stripe, cells, ret_cells, 0, short_bytes);
    compute_range(coder, stripe, cells, ret_cells, short_bytes, longest);
}

bool stripe_decode(const struct stripe_coder *coder, uint32_t stripe, const uint8_t *const *cells,
                   const uint8_t *crc_table, uint8_t *const *ret_cells)
{
    stripe_compute(coder, stripe, cells, ret_cells);
    for (uint32_t part = 0; part < coder->code.data; part++) {
        uint32_t bytes = code_cell_bytes(coder->code, coder->length_bytes, part, stripe);
        if ((coder->outputs >> part & 1) && bytes > 0 &&
            crc32c(0, ret_cells[part], bytes) !=
                code_crc_get(crc_table, stripe * coder->code.data + part)) {
            return false;
        }
    }
    return true;
}

uint32_t code_crc_table_bytes(uint32_t length_bytes)
{
    return code_crc_offset((length_bytes + GFS_BLOCK_SIZE_BYTES - 1) / GFS_BLOCK_SIZE_BYTES);
}

uint32_t code_crc_get(const uint8_t *crc_table, uint32_t block)
{
    return le32_get(crc_table + code_crc_offset(block));
}

void code_crc_put(uint8_t *crc_table, uint32_t block, uint32_t crc)
{
    le32_put(crc_table + code_crc_offset(block), crc);
}
