/*
 * change_log: the recent events about files, in memory and as records. Layer 5.
 *
 * The events after `floor` have consecutive numbers. A log begins with the wall time in
 * microseconds as its floor, and begins anew after a restore, so a cursor from another history is a
 * gap.
 */
#ifndef MASTER_CHANGE_LOG_H
#define MASTER_CHANGE_LOG_H

#include "common/objects/objects.h"
#include "master/core/tables/tables.h"

struct change_entry {
    uint64_t number;
    uint64_t sequence; /* of its journal entry */
    int64_t at_ms;     /* on the leader's monotonic clock */
    uint32_t targets;  /* a bit for each webhook that has yet to get it */
    uint32_t len_bytes;
    uint16_t path_at, path_bytes;
    uint8_t packed[];
};

/* Zeroed: empty. */
struct change_log {
    struct change_entry **entries;
    size_t first, end, capacity;
    uint64_t floor, last;
    uint64_t memory_bytes;
    uint32_t origin_epoch;
    bool is_open;           /* false: it must begin anew */
    uint64_t open_sequence; /* of the journal entry with which it did */
    uint64_t backlog[WEBHOOKS_MAX];
};

/* One journal entry that is about to be appended. */
struct change_batch {
    struct changes *changes;
    uint64_t sequence;
    int64_t wall_ms, now_ms;
    uint32_t origin_epoch;
};

void change_log_release(struct change_log *log);
enum gfs_err change_log_load(struct change_log *log, const struct change *record) GFS_MUST_CHECK;
/* After the load. Events get their ages from the pauses between them, because the wall clock may
 * have stepped. The time since the newest one does not count. */
void change_log_start(struct change_log *log, const struct change_batch *now);
/* False: out of memory. */
bool change_log_open(struct change_log *log, const struct change_batch *batch);
/* Without memory it leaves a gap. */
void change_log_append(struct change_log *log, const struct change_batch *batch,
                       Gfs__ChangeEvent event);
/* NULL: it is gone, or is yet to come. */
struct change_entry *change_log_at(const struct change_log *log, uint64_t number);
/* The last event of the journal's entries up to that one. */
uint64_t change_log_durable(const struct change_log *log, uint64_t sequence);
/* False: the webhook was not waiting for the event. */
bool change_log_acknowledge(struct change_log *log, struct change_entry *entry, uint32_t slot);
/* Drops some of the oldest events, and counts those that a webhook has not got. Age alone drops
 * none of these. */
void change_log_trim(struct change_log *log, const struct change_batch *batch, uint64_t keep_ms,
                     uint64_t max_bytes, uint64_t inout_lost[WEBHOOKS_MAX]);

#endif
