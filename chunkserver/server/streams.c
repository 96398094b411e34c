#include "streams.h"

#include <stdbool.h>

#include "common/base/base.h"

#define STREAMS_READS_MIN 4u /* fewer may lie together by chance */
#define STREAMS_OVERTAKE  4u /* requests */

static bool goes_on(const struct streams_run *run, uint64_t handle, uint32_t offset,
                    uint32_t length)
{
    uint64_t slack = (uint64_t)STREAMS_OVERTAKE * length;

    return run->handle == handle && offset <= run->end + slack && offset + slack >= run->end;
}

uint32_t streams_note(struct streams *streams, uint64_t handle, uint32_t offset_bytes,
                      uint32_t length_bytes, uint32_t chunk_length_bytes)
{
    struct streams_run *run = &streams->runs[handle % STREAMS_MAX];
    uint32_t end = offset_bytes + length_bytes, span, window;

    if (!goes_on(run, handle, offset_bytes, length_bytes))
        *run = (struct streams_run){.handle = handle, .begin = offset_bytes};
    run->begin = min_u64(run->begin, offset_bytes);
    run->end = end > run->end ? end : run->end;
    span = run->end - run->begin;
    run->read_bytes = min_u64(run->read_bytes + length_bytes, span);
    run->reads = min_u64(run->reads + 1, STREAMS_READS_MIN);
    if (run->reads < STREAMS_READS_MIN || run->read_bytes < span - span / 4)
        return 0;
    /* The window grows with the run, and is filled again when half of it is used. */
    window = min_u64(min_u64(span, STREAMS_AHEAD_MAX_BYTES), chunk_length_bytes - end);
    if (run->ahead_end > end + window / 2)
        return 0;
    run->ahead_end = end + window;
    return window;
}
