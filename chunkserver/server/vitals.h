/*
 * vitals: disk health: read and commit latency, whether the disk is failing, and why. Floor 5,
 * pure: time is an argument.
 *
 * A disk is failing if it hangs, if a write or sync has failed (the store never retries), or if
 * VITALS_ERRORS_MANY reads failed within about a minute. In the last case it counts as healthy
 * again once the error count has decayed.
 */
#ifndef CHUNKSERVER_VITALS_H
#define CHUNKSERVER_VITALS_H

#include <stdbool.h>
#include <stddef.h>
#include <stdint.h>

#define VITALS_REASON_BYTES 128u
#define VITALS_ERRORS_MANY  3u
#define VITALS_ERRORS_FEW   1u

/* Running totals, except for the last two fields. */
struct vitals_sums {
    uint64_t reads, reads_us;
    uint64_t commits, commits_us;
    uint64_t errors; /* reads that the disk refused */
    bool failed;     /* a write or sync did not succeed */
    bool hangs;
};

struct vitals {
    struct vitals_sums last;
    uint64_t at_ms;
    uint64_t read_ms, commit_ms;                         /* when the last ones ended */
    double reads, reads_us, commits, commits_us, errors; /* fading */
    bool bad;                                            /* too many errors lately */
};

void vitals_init(struct vitals *vitals, uint64_t now_ms);
void vitals_see(struct vitals *vitals, const struct vitals_sums *sums, uint64_t now_ms);
/* Averages of about ten seconds; 0: there was nothing in the last ten. */
uint32_t vitals_read_us(const struct vitals *vitals);
uint32_t vitals_commit_us(const struct vitals *vitals);
/* Empty: it is not failing. */
void vitals_failing(const struct vitals *vitals, char ret_reason[VITALS_REASON_BYTES]);

#endif
