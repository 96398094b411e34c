/*
 * push_pace: how long the parts of a push are. Floor 5, pure.
 *
 * A server in the chain forwards a part only when it is complete, so each hop adds one part's
 * transfer time: on a slow link a part is one block. On a fast link that delay is negligible and
 * the overhead per part dominates, so parts are longer.
 */
#ifndef CLIENT_PUSH_PACE_H
#define CLIENT_PUSH_PACE_H

#include <stdbool.h>
#include <stdint.h>

#define PUSH_PACE_PART_MIN_BYTES (64u << 10)
#define PUSH_PACE_PART_MAX_BYTES (256u << 10)

/* Zero it first; that assumes the slowest link. */
struct push_pace {
    uint32_t bytes_per_ms; /* of the last few pushes */
};

/* Records a push; took_ms runs from its first part to its last reply. */
void push_pace_note(struct push_pace *pace, uint32_t bytes, uint64_t took_ms);
/* A push of a MiB takes longer than a second, or none has ended yet. */
bool push_pace_is_slow(const struct push_pace *pace);
/* A power of two from PUSH_PACE_PART_MIN_BYTES to PUSH_PACE_PART_MAX_BYTES. */
uint32_t push_pace_part_bytes(const struct push_pace *pace);

#endif
