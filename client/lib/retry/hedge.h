/*
 * hedge: when to send a late read to a second server as well. Floor 5, pure.
 *
 * A read is late after three times the other server's 95th percentile latency (speed.h), so among
 * equally fast servers almost none is.
 * At most a twentieth of all bytes are requested twice: when everything is slow, which is what a
 * full network looks like, asking twice would only make it slower.
 */
#ifndef CLIENT_HEDGE_H
#define CLIENT_HEDGE_H

#include <stdbool.h>
#include <stdint.h>

#define HEDGE_PART              20u         /* hedge at most 1 byte in this many */
#define HEDGE_READ_BYTES        (64u << 10) /* fixed cost of a read, in bytes */
#define HEDGE_FIRST_BYTES       (3u << 20)  /* initial budget */
#define HEDGE_MOST_BYTES        (16u << 20) /* maximum budget */
#define HEDGE_LATE_MIN_MS       10u         /* tolerates scheduler and disk pauses */
#define HEDGE_AGAIN_MS          50u         /* pause when the budget is used up */
#define HEDGE_LATE_TIMES        3u
#define HEDGE_LATE_MS           100u  /* base delay while latency is unknown */
#define HEDGE_SLOW_BYTES_PER_MS 4096u /* assumed rate while unknown, 4 MB/s */

struct hedge {
    uint64_t saved_bytes;
};

void hedge_init(struct hedge *hedge);
void hedge_on_read(struct hedge *hedge, uint32_t bytes);
/* Charges one hedged request to the budget; false if the budget is too low. */
bool hedge_take(struct hedge *hedge, uint32_t bytes);
/* The delay after which a read is late. most_us: the other server's 95th percentile; bytes_per_ms:
 * the recent read rate. For both, 0 means unknown. */
uint64_t hedge_late_ms(uint64_t most_us, uint32_t bytes, uint32_t bytes_per_ms);

#endif
