#include "tally.h"

#include <stdlib.h>
#include <string.h>

#define TALLY_FIRST_CHUNKS 8u
#define TALLY_HALF         (TALLY_STRIPES_MAX / 2)
/* Handles jump at each start of a master. No new stripe spans the gap: it could not be searched. */
#define TALLY_LEAP (1u << 24)

void tally_init(struct tally *tally)
{
    *tally = (struct tally){.stripe_count = 1, .stripe_chunks = TALLY_FIRST_CHUNKS};
}

void tally_release(struct tally *tally)
{
    for (uint32_t i = 0; i < tally->server_cap; i++) {
        free(tally->counts[i]);
    }
    free(tally->counts);
    tally_init(tally);
}

uint32_t tally_stripe_of(const struct tally *tally, uint64_t handle)
{
    uint32_t low = 0;
    for (uint32_t left = tally->stripe_count; left > 1; left -= left / 2) {
        low += tally->stripes[low + left / 2].first <= handle ? left / 2 : 0;
    }
    return low;
}

static void join_pairs(struct tally *tally)
{
    for (uint32_t i = 0; i < TALLY_HALF; i++) {
        tally->stripes[i] =
            (struct tally_span){tally->stripes[2 * i].first, tally->stripes[2 * i + 1].last};
    }
    for (uint32_t server = 0; server < tally->server_cap; server++) {
        uint32_t *counts = tally->counts[server];
        if (counts == NULL) {
            continue;
        }
        for (uint32_t i = 0; i < TALLY_HALF; i++) {
            counts[i] = counts[2 * i] + counts[2 * i + 1];
        }
        memset(counts + TALLY_HALF, 0, TALLY_HALF * sizeof(*counts));
    }
    tally->stripe_count = TALLY_HALF;
    tally->stripe_chunks *= 2;
}

/* The first leap that ends at the handle or later; leap_count: none does. */
static uint32_t leap_from(const struct tally *tally, uint64_t handle)
{
    uint32_t low = 0;
    for (uint32_t high = tally->leap_count; low < high;) {
        uint32_t middle = (low + high) / 2;
        if (tally->leaps[middle].last < handle) {
            low = middle + 1;
        } else {
            high = middle;
        }
    }
    return low;
}

uint64_t tally_after_leap(const struct tally *tally, uint64_t handle)
{
    uint32_t at = leap_from(tally, handle);
    bool is_in = at < tally->leap_count && tally->leaps[at].first <= handle;
    return is_in ? tally->leaps[at].last + 1 : handle;
}

uint64_t tally_width(const struct tally *tally, struct tally_span span)
{
    uint64_t width = span.last - span.first;
    for (uint32_t at = leap_from(tally, span.first);
         at < tally->leap_count && tally->leaps[at].first <= span.last; at++) {
        const struct tally_span *leap = &tally->leaps[at];
        uint64_t first = leap->first > span.first ? leap->first : span.first;
        uint64_t last = leap->last < span.last ? leap->last : span.last;
        width -= first <= last ? last - first : 0;
    }
    return width;
}

/* highest: of the handles before this one. */
static void note_leap(struct tally *tally, uint64_t handle, uint64_t highest)
{
    if (handle <= highest) {
        uint32_t at = leap_from(tally, handle);
        if (at < tally->leap_count && tally->leaps[at].first <= handle) {
            tally->leaps[at].first = handle + 1; /* it may become empty */
        }
    } else if (handle - highest >= TALLY_LEAP && tally->leap_count < TALLY_LEAPS_MAX) {
        tally->leaps[tally->leap_count++] = (struct tally_span){highest + 1, handle - 1};
    }
}

void tally_cover(struct tally *tally, uint64_t handle)
{
    struct tally_span *span = &tally->stripes[tally->stripe_count - 1];
    note_leap(tally, handle, span->last);
    if (handle <= span->last) { /* out of turn, perhaps between two stripes */
        span = &tally->stripes[tally_stripe_of(tally, handle)];
        span->last = handle > span->last ? handle : span->last;
    } else if (tally->newest_chunks < tally->stripe_chunks && handle - span->last < TALLY_LEAP) {
        span->last = handle;
        tally->newest_chunks++;
    } else {
        if (tally->stripe_count == TALLY_STRIPES_MAX) {
            join_pairs(tally);
        }
        tally->stripes[tally->stripe_count++] = (struct tally_span){handle, handle};
        tally->newest_chunks = 1;
    }
}

static bool reserve(struct tally *tally, uint16_t server)
{
    if (server >= tally->server_cap) {
        uint32_t cap = 2u * server + 16;
        uint32_t **counts = realloc(tally->counts, cap * sizeof(*counts));
        if (counts == NULL) {
            return false;
        }
        memset(counts + tally->server_cap, 0, (cap - tally->server_cap) * sizeof(*counts));
        tally->counts = counts;
        tally->server_cap = cap;
    }
    if (tally->counts[server] == NULL) {
        tally->counts[server] = calloc(TALLY_STRIPES_MAX, sizeof(uint32_t));
        tally->server_count += tally->counts[server] != NULL;
    }
    return tally->counts[server] != NULL;
}

void tally_change(struct tally *tally, uint16_t server, uint64_t handle, int by)
{
    tally->blind = tally->blind || !reserve(tally, server);
    if (tally->blind) {
        return;
    }
    uint32_t stripe = tally->last_changed;
    if (stripe + 1 >= tally->stripe_count || handle < tally->stripes[stripe].first ||
        handle >= tally->stripes[stripe + 1].first) {
        stripe = tally->last_changed = tally_stripe_of(tally, handle);
    }
    tally->counts[server][stripe] += (uint32_t)by;
}

bool tally_is(const struct tally *tally, uint16_t server, uint32_t stripe, uint32_t count)
{
    const uint32_t *counts = server < tally->server_cap ? tally->counts[server] : NULL;
    return !tally->blind && count == (counts != NULL ? counts[stripe] : 0);
}

uint64_t tally_memory_bytes(const struct tally *tally)
{
    return (uint64_t)tally->server_count * TALLY_STRIPES_MAX * sizeof(uint32_t) +
           tally->server_cap * sizeof(*tally->counts);
}
