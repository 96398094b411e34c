#include "drain.h"

#include <string.h>

/* What a chunk costs beside its bytes: calls, a round, a line in the journal. */
#define DRAIN_CHUNK_WORK (256u << 10)
#define DRAIN_WINDOW_MS  120000u

static uint64_t work_of(const struct drain_count *count)
{
    return count->bytes + count->chunks * DRAIN_CHUNK_WORK;
}

void drain_begin(struct drain *drain)
{
    memset(drain, 0, sizeof(*drain));
}

static void add_pace(struct drain *drain, const struct drain_count *count, uint64_t now_ms)
{
    uint64_t before = work_of(&drain->left), now = work_of(count);
    uint64_t moved = before > now ? before - now : 0;
    if (drain->moved == 0) {
        /* The first chunk has moved: measure the pace from now. */
        drain->moved_ms = 0;
        drain->moved = moved;
    } else {
        drain->moved += moved;
    }
    drain->moved_ms += now_ms - drain->counted_ms;
    if (drain->moved_ms > DRAIN_WINDOW_MS) {
        drain->moved /= 2;
        drain->moved_ms /= 2;
    }
}

bool drain_counted(struct drain *drain, const struct drain_count *count, bool all_known,
                   uint64_t now_ms)
{
    bool was_drained = drain->drained;
    if (drain->counted) {
        add_pace(drain, count, now_ms);
    }
    drain->left = *count;
    drain->counted = true;
    drain->counted_ms = now_ms;
    drain->drained = all_known && drain_count_is_zero(count);
    return drain->drained && !was_drained;
}

uint64_t drain_eta_ms(const struct drain *drain)
{
    uint64_t left = work_of(&drain->left);
    if (left == 0) {
        return 0;
    }
    if (drain->moved == 0 || drain->left.blocked > 0) {
        return DRAIN_ETA_UNKNOWN;
    }
    return (uint64_t)((double)left * (double)drain->moved_ms / (double)drain->moved);
}
