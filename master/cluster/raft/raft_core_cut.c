/* The log's beginning: cut behind what the caller's state has for good. */
#include <string.h>

#include "raft_core_impl.h"

/* Entries kept so that a briefly absent member need not fetch the state; and the fewest worth
 * cutting. */
#define CUT_KEEP_BYTES (64U << 20)
#define CUT_LEAST      512U
#define CUT_LENT_BYTES (512U << 20)

/* ---- cutting ------------------------------------------------------------------------------- */
static uint64_t first_kept(const struct raft_core *core, uint64_t saved)
{
    size_t bytes = 0;
    uint64_t first = saved + 1;
    uint64_t lent = core->now_ms < core->lent_until_ms ? core->lent : UINT64_MAX;
    for (uint32_t count = 0; count < core->options.keep || first > lent; count++) {
        const struct raft_entry *entry = raft_core_entry(core, first - 1);
        size_t most = first > lent ? CUT_LENT_BYTES : CUT_KEEP_BYTES;
        if (entry == NULL || (bytes += entry->buf.len) > most) {
            break;
        }
        first--;
    }
    return first;
}

void raft_core_lend(struct raft_core *core, uint64_t now_ms, uint64_t index, uint64_t for_ms)
{
    core->now_ms = now_ms;
    if (now_ms >= core->lent_until_ms || index < core->lent) {
        core->lent = index;
    }
    core->lent_until_ms = now_ms + for_ms;
}

void raft_core_saved(struct raft_core *core, uint64_t now_ms, uint64_t index)
{
    core->now_ms = now_ms;
    if (core->failed || index > core->applied || index <= core->saved) {
        return;
    }
    core->saved = index;
    core->first = first_kept(core, index);
    uint64_t least = core->options.keep < CUT_LEAST ? 1 : CUT_LEAST;
    if (core->first > raft_lib_offset(core) + least) {
        raft_lib_cut(core);
    }
}

/* ---- beginning at another one's state ------------------------------------------------------ */
bool raft_loaded_begin_at(struct raft_loaded *loaded, struct raft_point *take_point)
{
    uint64_t index = take_point->index;
    if (index + 1 < loaded->first_index || index < loaded->point.index) {
        return false;
    }
    uint64_t term = index == loaded->point.index ? loaded->point.term : 0;
    if (index >= loaded->first_index && index - loaded->first_index < loaded->count) {
        term = loaded->entries[index - loaded->first_index].term;
    }
    if (term != take_point->term) {
        for (size_t i = 0; i < loaded->count; i++) {
            raft_free(loaded->entries[i].buf.base);
        }
        loaded->count = 0;
        loaded->first_index = index + 1;
    }
    if (loaded->term < take_point->term) {
        loaded->term = take_point->term;
        loaded->vote = 0;
    }
    raft_free(loaded->point.members);
    loaded->point = *take_point;
    memset(take_point, 0, sizeof(*take_point));
    return true;
}
