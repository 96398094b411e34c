/*
 * pressure: how much of the trash must go so that there is space. Floor 5, pure.
 *
 * Freed space shows in the servers' reports only after chunks are collected and stores compacted.
 * Until then it is counted as free, so that a shortage of a gigabyte does not empty a terabyte of
 * trash.
 */
#ifndef MASTER_PRESSURE_H
#define MASTER_PRESSURE_H

#include <stdint.h>

struct pressure {
    uint64_t given_bytes; /* lately, and not seen yet */
    uint64_t until_ms;    /* then it is not waited for any longer */
};

/* How many bytes to give back now; 0: none. free_percent of the capacity are to be free. */
uint64_t pressure_wants(struct pressure *pressure, uint64_t capacity_bytes, uint64_t used_bytes,
                        uint64_t free_percent, uint64_t now_ms);
/* So many were given back, and should show within settle_ms. */
void pressure_gave(struct pressure *pressure, uint64_t bytes, uint64_t settle_ms, uint64_t now_ms);

#endif
