/*
 * rate: one rate limit, shared by all clients of a tenant. Public header of common/rate. Layer 5.
 *
 * The master has the tenant's token bucket, and each client has a queue. A queue admits one slice,
 * a tenth of a second's worth, and reports it. The master charges the bucket and answers how long
 * its debt lasts. The queue admits the next slice after that time, so busy clients take turns.
 *
 * In any T seconds, N clients admit at most rate * (T + 1) + N slices. A report is never sent
 * again: if it fails, the queue pauses as if it were the only one.
 */
#ifndef COMMON_RATE_H
#define COMMON_RATE_H

#include <stdbool.h>
#include <stdint.h>

#include "tenant.h"

#define RATE_BURST_MS 1000U

enum rate_unit { RATE_REQUESTS, RATE_BYTES, RATE_UNITS };

uint64_t rate_slice(uint64_t per_s);

/* Zeroed: unlimited. With only per_s set: full. */
struct rate_bucket {
    uint64_t per_s;
    uint64_t full_us; /* when it has all its tokens again */
};

/* Takes at most a slice. Returns for how many milliseconds the bucket is in debt. */
uint64_t rate_bucket_charge(struct rate_bucket *bucket, uint64_t amount, uint64_t now_ms);

/* Zeroed: unlimited. A caller's position is the sum of all amounts up to its own, so waiting takes
 * no memory here. */
struct rate_queue {
    uint64_t per_s;
    uint64_t answered, reported, admitted, asked; /* positions, in ascending order */
    uint64_t resume_ms;
};

/* Returns the caller's position. It may go on once `admitted` has reached that. */
uint64_t rate_queue_add(struct rate_queue *queue, uint64_t amount);
void rate_queue_admit(struct rate_queue *queue, uint64_t now_ms);
/* An estimate that assumes no other clients; 0: the position is admitted. */
uint64_t rate_queue_wait_ms(const struct rate_queue *queue, uint64_t position, uint64_t now_ms);
/* Whether it admits nothing more before a report. */
bool rate_queue_must_report(const struct rate_queue *queue);
/* Returns the amount to charge. One of the next two must follow. */
uint64_t rate_queue_report(struct rate_queue *queue);
void rate_queue_answer(struct rate_queue *queue, uint64_t per_s, uint64_t wait_ms, uint64_t now_ms);
void rate_queue_fail(struct rate_queue *queue, uint64_t now_ms);

#endif
