/*
 * tally: how many locations each server has in each stripe of handles. Floor 5, pure.
 *
 * The chunk map has no list of a server's chunks: it would double the map. With these counts a
 * report shows in which stripes a replica may be missing, and no others are searched.
 *
 * Stripes are ordered and cover every handle that was added. A new one begins after so many chunks,
 * not handles, which have gaps; when there are too many, neighbours are joined in pairs.
 */
#ifndef MASTER_TALLY_H
#define MASTER_TALLY_H

#include <stdbool.h>
#include <stdint.h>

#define TALLY_STRIPES_MAX 4096u
#define TALLY_LEAPS_MAX   1024u /* later ones are not remembered */

struct tally_span {
    uint64_t first, last;
};

struct tally {
    struct tally_span stripes[TALLY_STRIPES_MAX];
    uint32_t stripe_count;
    uint32_t last_changed;  /* a hint, since reports come in the order of handles */
    uint64_t stripe_chunks; /* target number of chunks per stripe */
    uint64_t newest_chunks; /* chunks in the last stripe */
    uint32_t **counts;      /* by server and stripe; NULL: the server never had any */
    uint32_t server_cap;
    uint32_t server_count;                    /* that have counts */
    struct tally_span leaps[TALLY_LEAPS_MAX]; /* large ranges without a handle, in order */
    uint32_t leap_count;
    bool blind; /* memory ran out once: no count is known */
};

void tally_init(struct tally *tally);
void tally_release(struct tally *tally);
/* A chunk is added. */
void tally_cover(struct tally *tally, uint64_t handle);
/* A location comes (1) or goes (-1). */
void tally_change(struct tally *tally, uint16_t server, uint64_t handle, int by);
/* The last stripe that begins at the handle or before. */
uint32_t tally_stripe_of(const struct tally *tally, uint64_t handle);
/* The first handle from this one on that is not in a leap. Joined stripes may span leaps. */
uint64_t tally_after_leap(const struct tally *tally, uint64_t handle);
/* How many handles of the span are not in leaps, less one. */
uint64_t tally_width(const struct tally *tally, struct tally_span span);
/* Is it certain that the server has just so many locations there? */
bool tally_is(const struct tally *tally, uint16_t server, uint32_t stripe, uint32_t count);
uint64_t tally_memory_bytes(const struct tally *tally);

#endif
