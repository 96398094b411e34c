/*
 * drain: how far the drain of a chunkserver has come, and how long it will take. Floor 5, pure:
 * time is an argument.
 *
 * The shell counts what is left again and again. The pace is what went in the last minute or two, a
 * chunk counted as its bytes and a little more. Waiting for the first chunk is not part of it.
 */
#ifndef MASTER_DRAIN_H
#define MASTER_DRAIN_H

#include <stdbool.h>
#include <stdint.h>

#include "shortage_count.h"

#define DRAIN_ETA_UNKNOWN UINT64_MAX

struct drain_count {
    uint64_t chunks;        /* with a good replica there */
    uint64_t bytes;         /* of these chunks */
    uint64_t open;          /* leases to write in which it takes part */
    uint64_t blocked;       /* of the chunks: no other server can take a replica more */
    enum shortage shortage; /* the most common reason for that */
};

struct drain {
    bool counted;            /* since it began */
    bool is_empty;           /* nothing is left */
    bool drained;            /* and the server's record durably says so */
    bool was_drained;        /* under an earlier leader, and it has not been up since */
    uint64_t saved_sequence; /* the journal has that record by this entry; UINT64_MAX: not yet */
    struct drain_count left;
    uint64_t counted_ms;
    uint64_t moved, moved_ms; /* the pace: so much work in so long */
};

static inline bool drain_count_is_zero(const struct drain_count *count)
{
    return count->chunks == 0 && count->open == 0;
}

static inline bool drain_is_finished(const struct drain *drain)
{
    return drain->is_empty || drain->was_drained;
}

void drain_begin(struct drain *drain);
/* all_known: the server has no chunks left to report. True: the drain has just finished. */
bool drain_counted(struct drain *drain, const struct drain_count *count, bool all_known,
                   uint64_t now_ms);
/* DRAIN_ETA_UNKNOWN: nothing has moved yet or lately, or some chunks are blocked. */
uint64_t drain_eta_ms(const struct drain *drain);

#endif
