/*
 * throttle: the rate of repair that this server's clients tolerate. Layer 5, pure: time is an
 * argument. A zeroed struct is ready for use.
 *
 * Each class of request has a baseline, its p99 latency without repair. A request is slow if it
 * takes more than 1.5 times as long. The rate falls while more than 0.8 % of a class are slow, and
 * rises while repair uses it and they are not. Without clients there is no limit.
 *
 * Baselines are measured
 * - all the time while the cluster copies nothing;
 * - during a repair, in a pause that all servers with clients make together,
 *   by the master's clock. Servers that share a link or a disk would otherwise take each other's
 *   copies for the baseline, and raise it each time;
 * - in a pause of this server alone, for a class that has none.
 */
#ifndef CHUNKSERVER_THROTTLE_H
#define CHUNKSERVER_THROTTLE_H

#include <stdbool.h>
#include <stdint.h>

#define THROTTLE_MIN_RATE   (4ull << 20)
#define THROTTLE_PAUSE_RATE (64ull << 10)
#define THROTTLE_START_RATE (16ull << 20)
#define THROTTLE_UNLIMITED  UINT64_MAX
#define THROTTLE_PERIOD_MS  32768u /* between common pauses; divides the range of a 32-bit clock */
#define THROTTLE_BUCKETS    200u   /* 8 for each power of two, up to 134 s */

enum throttle_kind {
    THROTTLE_READ,
    THROTTLE_CLIENT_READ, /* as timed by the client, so with the network */
    THROTTLE_PUSH,
    THROTTLE_COMMIT,
    THROTTLE_KINDS,
};
#define THROTTLE_CLASSES (2 * THROTTLE_KINDS) /* small and large requests of each kind */

struct throttle_histogram {
    uint32_t counts[THROTTLE_BUCKETS];
    uint32_t total;
};

struct throttle_class {
    struct throttle_histogram window;       /* since the last decision */
    struct throttle_histogram newer, older; /* together, the baseline */
    uint32_t newer_windows;
    bool is_learning;  /* slow_us does not reflect the baseline yet */
    uint64_t slow_us;  /* 0: no baseline */
    uint32_t slow;     /* requests of the window */
    uint32_t unjudged; /* requests for which there was no baseline */
    double allowance;  /* slow requests that are still tolerated; negative: too many were */
    uint64_t used_until_ms;
};

struct throttle {
    struct throttle_class classes[THROTTLE_CLASSES];
    uint64_t window_ms;        /* when the window began */
    uint64_t sent, received;   /* bytes of repair in it */
    uint64_t copy_rate;        /* the greater of the two, smoothed */
    uint64_t rate;             /* with clients, outside pauses; 0: not adjusted yet */
    uint64_t busy_until_ms;    /* clients count as present */
    uint64_t copying_until_ms; /* this server counts as copying */
    uint64_t own_pause_until_ms;
    uint64_t paused_since_ms; /* 0: not in a pause */
    uint32_t clock_offset_ms; /* of the master's clock */
    bool cluster_copies;
};

/* A request of a client was answered. */
void throttle_note(struct throttle *throttle, enum throttle_kind kind, uint64_t bytes,
                   uint64_t took_us);
void throttle_note_copy(struct throttle *throttle, uint64_t sent_bytes, uint64_t received_bytes);
/* From the reply to a heartbeat. */
void throttle_note_master(struct throttle *throttle, bool cluster_copies, uint32_t master_ms,
                          uint64_t now_ms);
/* To be called at least five times a second. */
void throttle_tick(struct throttle *throttle, uint64_t now_ms);
/* Bytes a second that repair may read here, and as many that it may write. */
uint64_t throttle_rate(const struct throttle *throttle);
/* True if the master, which knows the rate `reported`, should not wait for the next heartbeat. */
bool throttle_is_urgent(const struct throttle *throttle, uint64_t reported);

#endif
