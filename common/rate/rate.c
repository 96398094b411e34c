#include "rate.h"

#include <assert.h>

#include "common/base/base.h"

#define SLICES_PER_S 10U

static uint64_t excess(uint64_t a, uint64_t b)
{
    return a - min_u64(a, b);
}

static uint64_t divide_up(uint64_t a, uint64_t b)
{
    return a / b + (a % b != 0);
}

uint64_t rate_slice(uint64_t per_s)
{
    assert(per_s <= GFS_RATE_MAX);
    return divide_up(per_s, SLICES_PER_S);
}

uint64_t rate_bucket_charge(struct rate_bucket *bucket, uint64_t amount, uint64_t now_ms)
{
    if (bucket->per_s == 0) {
        return 0;
    }
    /* More than a slice was admitted under an earlier, higher limit. */
    uint64_t cost_us =
        divide_up(min_u64(amount, rate_slice(bucket->per_s)) * 1000000, bucket->per_s);
    uint64_t refill_us = excess(bucket->full_us, now_ms * 1000) + cost_us;
    bucket->full_us = now_ms * 1000 + refill_us;
    return excess(divide_up(refill_us, 1000), RATE_BURST_MS);
}

uint64_t rate_queue_add(struct rate_queue *queue, uint64_t amount)
{
    queue->asked += amount;
    if (queue->per_s == 0) {
        queue->answered = queue->reported = queue->admitted = queue->asked;
    }
    return queue->asked;
}

bool rate_queue_must_report(const struct rate_queue *queue)
{
    return queue->per_s != 0 && queue->admitted - queue->answered >= rate_slice(queue->per_s);
}

void rate_queue_admit(struct rate_queue *queue, uint64_t now_ms)
{
    if (now_ms >= queue->resume_ms && !rate_queue_must_report(queue)) {
        queue->admitted = min_u64(queue->asked, queue->answered + rate_slice(queue->per_s));
    }
    assert(queue->answered <= queue->reported && queue->reported <= queue->admitted);
}

uint64_t rate_queue_wait_ms(const struct rate_queue *queue, uint64_t position, uint64_t now_ms)
{
    uint64_t ahead = excess(min_u64(position, queue->asked), queue->admitted);
    if (ahead == 0) {
        return 0;
    }
    assert(queue->per_s != 0);
    return 1 + excess(queue->resume_ms, now_ms) +
           excess(ahead, rate_slice(queue->per_s)) * 1000 / queue->per_s;
}

uint64_t rate_queue_report(struct rate_queue *queue)
{
    assert(queue->reported == queue->answered);
    queue->reported = queue->admitted;
    return queue->reported - queue->answered;
}

void rate_queue_answer(struct rate_queue *queue, uint64_t per_s, uint64_t wait_ms, uint64_t now_ms)
{
    /* A queue that only asked for news keeps its turn. */
    bool keeps_turn = queue->reported == queue->answered && per_s == queue->per_s;
    queue->resume_ms = keeps_turn ? min_u64(queue->resume_ms, now_ms + wait_ms) : now_ms + wait_ms;
    queue->answered = queue->reported;
    queue->per_s = min_u64(per_s, GFS_RATE_MAX);
    rate_queue_add(queue, 0);
}

void rate_queue_fail(struct rate_queue *queue, uint64_t now_ms)
{
    uint64_t amount = min_u64(queue->reported - queue->answered, rate_slice(queue->per_s));
    if (amount > 0) {
        uint64_t left_ms = excess(queue->resume_ms, now_ms);
        queue->resume_ms = now_ms + left_ms + divide_up(amount * 1000, queue->per_s);
    }
    queue->answered = queue->reported;
}
