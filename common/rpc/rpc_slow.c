/* rpc_slow: reports slow requests, a few per second. Floor 4. */
#include <time.h>

#include "rpc_conn.h"

#define RPC_SLOW_COARSE_US 10000u /* more than the coarse clock is behind */

/* Nearly all requests are quick, and this clock costs next to nothing. */
static bool is_quick(uint64_t began_us, uint64_t least_us)
{
    struct timespec now;

    clock_gettime(CLOCK_MONOTONIC_COARSE, &now);
    return (uint64_t)now.tv_sec * 1000000 + (uint64_t)now.tv_nsec / 1000 + RPC_SLOW_COARSE_US <
           began_us + least_us;
}

void rpc_slow_note(const struct rpc_served *served, enum gfs_err err)
{
    struct rpc_slow *slow = served->slow;
    uint64_t least_us = 1000ull * atomic_load_explicit(&slow->least_ms, memory_order_relaxed);
    uint64_t now_us;
    uint32_t left_out;
    struct rpc_slow_one one;

    if (least_us == 0 || served->request.is_patient || is_quick(served->began_us, least_us))
        return;
    now_us = clock_now_us();
    if (now_us - served->began_us < least_us ||
        !per_second_take(&slow->limit, now_us / 1000000, RPC_SLOW_PER_S, &left_out))
        return;
    one = (struct rpc_slow_one){
        .request = &served->request,
        .name = served->type->name,
        .err = err,
        .took_us = now_us - served->began_us,
        .trace_id = served->request.trace ? rpc_trace_id(served->request.trace) : 0,
        .left_out = left_out,
    };
    slow->tell(&one);
}
