/* The scopes of the sessions that this leader does not know yet. Layer 5. */
#include "sessions_impl.h"

void session_set_unknown(struct sessions *table, struct session *session, bool unknown)
{
    int step = (int)unknown - (int)session->unknown;
    session->unknown = unknown;
    table->counters.unknown += step;
    for (size_t scope = 0; scope < SCOPE_COUNT; scope++) {
        const struct inode_filter *filter = &session->record.scopes[scope];
        struct scope_counts *counts = &table->awaited[scope];
        counts->used += inode_filter_is_empty(filter) ? 0 : step;
        counts->full += filter->is_full ? step : 0;
        for (size_t i = 0; i < filter->count; i++) {
            counts->slots[filter->slots[i]] += step;
        }
    }
}

bool sessions_await(const struct sessions *table, enum session_scope scope, uint64_t inode)
{
    const struct scope_counts *counts = &table->awaited[scope];
    return counts->used > 0 &&
           (inode == 0 || counts->full > 0 || counts->slots[inode % INODE_FILTER_SLOTS] > 0);
}
