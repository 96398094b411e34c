/*
 * report_pace: when each chunkserver sends the next part of its chunk report. Layer 5, pure.
 *
 * A report cannot wait in a queue, because later messages of its server would overtake it. So each
 * reply books a turn for the next part. Turns are spaced by what parts have cost lately, and
 * reports take the same share of the master's loop at any size of the cluster and on any machine.
 */
#ifndef MASTER_REPORT_PACE_H
#define MASTER_REPORT_PACE_H

#include <stdbool.h>
#include <stddef.h>
#include <stdint.h>

#define REPORT_PART_CHUNKS 1000U

/* Each has its own turns. */
enum report_class {
    REPORT_CLASS_FIRST,    /* the master does not know the server's replicas yet */
    REPORT_CLASS_REPEATED, /* a full report after a failover or a reconnection */
    REPORT_CLASS_ROLLING,
    REPORT_CLASSES,
};

/* A zeroed one is ready for use. */
struct report_pace {
    uint64_t replica_ns; /* smoothed; 0: not measured yet */
    uint64_t booked_until_us[REPORT_CLASSES];
    uint64_t rested_us; /* when others will have had their share after the latest parts */
};

void report_pace_measure(struct report_pace *pace, size_t replicas, uint64_t took_us,
                         uint64_t now_us);
/* After a stall, the parts of many turns arrive at once. True: the next one must be sent again. */
bool report_pace_is_behind(const struct report_pace *pace, size_t replicas, uint64_t now_us);
/* Books a turn for a server with that many chunks, and returns the milliseconds until then. */
uint32_t report_pace_book(struct report_pace *pace, enum report_class cls, uint64_t chunks,
                          size_t server_count, uint64_t now_us);

#endif
