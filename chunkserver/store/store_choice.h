/*
 * store_choice: which database to empty, if any. Pure. Floor 5.
 *
 * Emptying a database means rewriting its live data, and frees the rest. So it is done when at most
 * half is live. A fuller one also qualifies when space is short, or when nobody writes and the
 * total exceeds the live data by a fifth; then so does the active database, which is closed first.
 * When the dead data matters beside the space that is left for writes, and nobody writes or can,
 * nearly any gain is worth a rewrite.
 *
 *   at rest:  total <= 1.2 * live + STORE_CHOICE_SLACK_BYTES
 */
#ifndef CHUNKSERVER_STORE_CHOICE_H
#define CHUNKSERVER_STORE_CHOICE_H

#include <stdbool.h>
#include <stddef.h>
#include <stdint.h>

#define STORE_CHOICE_SLACK_BYTES (1u << 20)

struct store_choice_db {
    int64_t live_bytes;   /* a hint: after a crash it may be off, even below zero */
    int64_t shared_bytes; /* counted more than once in it: likewise */
    uint64_t total_bytes;
    uint64_t overhead_bytes; /* dead, but a rewrite would write them again */
    bool aside;              /* cannot be read, or emptied just now */
};

struct store_choice {
    const struct store_choice_db *dbs; /* the last one is appended to */
    size_t count;
    bool quiet;              /* nobody writes */
    bool low;                /* on space */
    uint64_t writable_bytes; /* until the store is read-only */
};

enum store_choice_what {
    STORE_CHOICE_NONE,
    STORE_CHOICE_EMPTY, /* database *ret_at */
    STORE_CHOICE_CLOSE, /* the one that is appended to, to be emptied then */
};

uint64_t store_choice_live(const struct store_choice_db *db);
enum store_choice_what store_choose(const struct store_choice *choice, size_t *ret_at);

#endif
