/* per_second: a rate limit for log messages and the like. Any thread. Floor 1. */
#ifndef COMMON_PER_SECOND_H
#define COMMON_PER_SECOND_H

#include <stdbool.h>
#include <stdint.h>

/* Zero it first. */
struct per_second {
    _Atomic uint64_t second;
    _Atomic uint32_t told, left_out;
};

/* Whether this event is among the first `most` of its second. ret_left_out: events dropped since
 * the last one that passed. */
bool per_second_take(struct per_second *limit, uint64_t now_s, uint32_t most,
                     uint32_t *ret_left_out);

#endif
