/*
 * master_clock: the master's wall clock, as far as a client can know it. Layer 5.
 *
 * The time of a write is shown before the master hears of it. Taking it from the master's clock
 * keeps it in order with all other times, however wrong the client's clock is. The estimate lags
 * by the delay of a reply. As with a Lamport clock, a stamp is also later than every time that
 * the client has seen or made.
 */
#ifndef CLIENT_MASTER_CLOCK_H
#define CLIENT_MASTER_CLOCK_H

#include <stdint.h>

/* Zeroed: nothing is known. */
struct master_clock {
    int64_t offset_us;   /* from the client's monotonic clock */
    uint64_t sampled_us; /* 0: never */
    int64_t latest_ns;   /* seen or made */
};

/* A reply has brought the master's time. 0: its release sends none. */
void master_clock_sample(struct master_clock *clock, int64_t wall_ms, uint64_t now_us);
/* A reply has shown a time that the master set. */
void master_clock_observe(struct master_clock *clock, int64_t time_ns, uint64_t now_us);
/* Nanoseconds since the epoch; 0: not known. */
int64_t master_clock_stamp(struct master_clock *clock, uint64_t now_us);

#endif
