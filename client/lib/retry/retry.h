/*
 * retry: when to try again, whom to ask first (speed.h) and last (suspect.h), and when to ask a
 * second one as well (hedge.h). Door of client/lib/retry. Floor 5, pure: the caller brings time and
 * randomness.
 *
 * One call has one budget, its deadline, which starts again when a part of the call succeeds.
 * Waits double from 20 ms to 1 s, each jittered over its
 * upper half, and never shorter than the server's hint.
 */
#ifndef CLIENT_RETRY_H
#define CLIENT_RETRY_H

#include <stdbool.h>
#include <stdint.h>

#include "gfs_err.h"
#include "hedge.h"
#include "speed.h"
#include "suspect.h"

#define RETRY_WAIT_MIN_MS 20u
#define RETRY_WAIT_MAX_MS 1000u
/* Caps the failure count when tries should be frequent, so that backoff stays below 160 ms. */
#define RETRY_FREQUENT_TRIES 4u

struct retry {
    uint64_t deadline_ms;
    uint32_t tries; /* that failed so far */
    uint64_t began_ms;
    bool is_uncertain; /* one of them may have had its effect */
};

void retry_init(struct retry *retry, uint64_t now_ms, uint32_t budget_ms);
/* The pause after the tries-th failure in a row (1: the first). */
uint32_t retry_backoff_ms(uint32_t tries, uint32_t hint_ms, uint32_t random);
/* A try ended in err: true and the pause before the next one, or false: give up. */
bool retry_next(struct retry *retry, enum gfs_err err, uint32_t hint_ms, uint32_t random,
                uint64_t now_ms, uint32_t *ret_wait_ms);
/* rpc_call_args.retry_age_s of the next try. */
uint16_t retry_age_s(const struct retry *retry, uint64_t now_ms);
/* What is left for the next try, at least 1 ms. */
uint32_t retry_left_ms(const struct retry *retry, uint64_t now_ms);

#endif
