/*
 * change_log: the recent events about files, in memory and as records. Layer 5.
 *
 * Numbers rise by one, except for a leap. A log begins with the wall time in microseconds as its
 * floor, and begins anew after a restore, so a cursor from another history is a gap.
 *
 *   ---- summary_floor ------------- floor ---------------------- last
 *                      summaries            every event
 *
 * An event at or below the floor stays while a webhook waits for it, or as a summary: the newest
 * expired event of its directory. A reader whose cursor is below the floor has lost nothing unless
 * a summary after it concerns that reader.
 */
#ifndef MASTER_CHANGE_LOG_H
#define MASTER_CHANGE_LOG_H

#include <uthash.h>

#include "common/objects/objects.h"
#include "master/core/tables/tables.h"

struct change_entry {
    uint64_t number;
    uint64_t sequence; /* of its journal entry */
    int64_t at_ms;     /* on the leader's monotonic clock */
    uint32_t targets;  /* a bit for each webhook that has yet to get it */
    uint32_t len_bytes;
    uint16_t path_at, path_bytes;
    bool reaches_below; /* it may concern the readers of directories below its path */
    bool has_expired, is_summary;
    uint8_t packed[];
};

/* Zeroed: empty. */
struct change_log {
    struct change_entry **entries;
    size_t first, end, capacity;
    uint64_t summary_floor, floor, last;
    uint64_t leap;    /* the numbers after it are consecutive */
    uint64_t stale;   /* the events up to it are from before the log began anew */
    uint64_t expired; /* the last event that was marked so */
    uint64_t swept;   /* the search for unused entries goes on after it */
    size_t unused_count;
    int64_t loaded_wall_ms; /* of the last event that was loaded */
    uint64_t memory_bytes;  /* of the entries in use */
    uint64_t backlog_bytes, summary_bytes;
    struct change_summary *summaries; /* oldest first */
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
/* Later events get numbers above `least` and the wall time in microseconds. No cursor is lost. */
void change_log_leap(struct change_log *log, const struct change_batch *batch, uint64_t least);
/* Without memory it leaves a gap. */
void change_log_append(struct change_log *log, const struct change_batch *batch,
                       Gfs__ChangeEvent event);
/* NULL: there is none with that number. */
struct change_entry *change_log_at(const struct change_log *log, uint64_t number);
/* The first event with a higher number; NULL: there is none. */
struct change_entry *change_log_after(const struct change_log *log, uint64_t number);
/* Whether a reader may go on from there. */
bool change_log_has_cursor(const struct change_log *log, uint64_t cursor);
/* The last event of the journal's entries up to that one. */
uint64_t change_log_durable(const struct change_log *log, uint64_t sequence);
/* False: the webhook was not waiting for the event. */
bool change_log_acknowledge(struct change_log *log, struct change_entry *entry, uint32_t slot);
/* Drops some of the oldest events, and counts those that a webhook has not got. It drops these only
 * while they take most of max_bytes themselves. */
void change_log_trim(struct change_log *log, const struct change_batch *batch, uint64_t keep_ms,
                     uint64_t max_bytes, uint64_t inout_lost[WEBHOOKS_MAX]);

#endif
