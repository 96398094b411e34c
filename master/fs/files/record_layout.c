#include "record_layout.h"

struct layout record_layout(const Gfs__ChunkRecord *stored)
{
    struct layout layout = {.replicas =
                                stored->first_part == 0 || stored->has_overlay ? stored->goal : 0,
                            .first_part = stored->first_part,
                            .hole_blocks = (uint16_t)stored->hole_blocks,
                            .striping = {.length_bytes = stored->parts_length,
                                         .coded_bytes = stored->coded_bytes,
                                         .filled =
                                             segments_join(stored->filled, stored->filled_high),
                                         .has_overlay = stored->has_overlay}};
    (void)code_from_number(stored->code, &layout.striping.code);
    return layout;
}

bool record_layout_is_sane(const Gfs__ChunkRecord *stored, uint64_t handle_limit)
{
    if (stored->is_part) {
        return stored->first_part == 0 && stored->family == 0 && stored->codings == 0 &&
               stored->goal == 1 && stored->refcount == 1 && stored->writer == 0;
    }
    if (stored->first_part == 0) {
        return stored->codings <= UINT16_MAX;
    }
    struct code code = record_layout(stored).striping.code;
    return code.data != 0 && stored->codings <= UINT16_MAX && stored->first_part < handle_limit &&
           code_parts(code) <= handle_limit - stored->first_part &&
           stored->parts_length <= GFS_CHUNK_SIZE_MAX_BYTES &&
           stored->coded_bytes <= stored->parts_length &&
           (stored->has_overlay ||
            ((stored->filled | stored->filled_high) == 0 && stored->length <= stored->coded_bytes));
}
