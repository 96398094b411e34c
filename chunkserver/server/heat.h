/*
 * heat: which chunks are read most. Floor 5, pure: time is an argument; one thread, or a lock.
 *
 * A table of bounded size ("space saving"): a new chunk replaces the coldest one and inherits its
 * score, since it may have been read that often unnoticed. The inherited part is uncertain and is
 * not reported. Scores decay over HEAT_FADE_S, so reported rates are averages over about that time.
 */
#ifndef CHUNKSERVER_HEAT_H
#define CHUNKSERVER_HEAT_H

#include <stddef.h>
#include <stdint.h>

#define HEAT_CHUNKS 256u
#define HEAT_FADE_S 10u

struct heat_entry {
    uint64_t handle; /* 0: free */
    double reads;
    double unsure; /* of reads */
    double bytes;
    uint64_t read_ms; /* the last time */
};

struct heat {
    uint64_t faded_ms;
    struct heat_entry entries[HEAT_CHUNKS];
};

struct heat_told {
    uint64_t handle;
    uint32_t reads_s;
    uint64_t bytes_s;
};

void heat_init(struct heat *heat, uint64_t now_ms);
void heat_note(struct heat *heat, uint64_t handle, uint32_t bytes, uint64_t now_ms);
/* The hottest first, those with at least one read a second, at most max. Returns how many. */
size_t heat_tell(struct heat *heat, uint64_t now_ms, struct heat_told *ret_told, size_t max);

#endif
