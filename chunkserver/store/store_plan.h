/*
 * store_plan: what the committer does next with the work that is queued. Floor 5, pure.
 *
 * An ordinary commit syncs LevelDB's log, so its data reaches the disk twice. A bulk commit flushes
 * the memtable instead: the data is written once, but it takes several syncs. So large writes are
 * collected for a bulk commit while their writers say that more follows. Small writes do not wait
 * for that, nor behind the large ones. Decision 63.
 */
#ifndef CHUNKSERVER_STORE_PLAN_H
#define CHUNKSERVER_STORE_PLAN_H

#include <stdbool.h>
#include <stdint.h>

/* Large writes wait this long for the next one that was announced. */
#define STORE_PLAN_LINGER_US 25000u

enum store_plan {
    STORE_PLAN_WAIT,
    STORE_PLAN_ORDINARY, /* in the order of the queue */
    STORE_PLAN_SMALL, /* ordinary, of tasks and of the mutations that may overtake large writes */
    STORE_PLAN_BULK,  /* mostly in the order of the queue */
    STORE_PLAN_AHEAD, /* bulk, of mutations only, and staged while the last one is flushed */
};

struct store_queued {
    uint64_t bulk_bytes;  /* the aim of a bulk commit; 0: none can be made */
    uint64_t large_bytes; /* of the large writes in the queue */
    uint64_t task_bytes;
    uint64_t idle_us;   /* since large_bytes last changed */
    bool has_small;     /* there is other work, which need not wait for the large writes */
    bool is_awaited;    /* somebody can do nothing until a large write is durable */
    bool is_contended;  /* there were small writes a moment ago */
    bool was_overtaken; /* the last commit was STORE_PLAN_SMALL */
};

static inline bool store_plan_is_bulk(enum store_plan plan)
{
    return plan == STORE_PLAN_BULK || plan == STORE_PLAN_AHEAD;
}

bool store_plan_is_large(uint64_t bulk_bytes, uint64_t length_bytes);
/* The least data that is worth a bulk commit, and the size at which one takes no more. */
uint64_t store_plan_bulk_min_bytes(uint64_t bulk_bytes);
uint64_t store_plan_bulk_max_bytes(uint64_t bulk_bytes, bool is_contended);

/* When no commit is in progress. Never STORE_PLAN_AHEAD. */
enum store_plan store_plan_next(const struct store_queued *queued);
/* While a bulk commit is flushed: STORE_PLAN_AHEAD or STORE_PLAN_WAIT. */
enum store_plan store_plan_ahead(const struct store_queued *queued);

#endif
