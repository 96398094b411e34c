/*
 * events: a log of the cluster's recent automatic actions. Door of master/core/events. Floor 5,
 * pure: time is an argument.
 *
 *   events_add --> [ ring, bounded in count and bytes ] --events_save--> changes for the journal
 *                      | oldest go first                                  | puts of new ones,
 *                      v                                                  v deletes of those gone
 *                   forgotten                                          'E' keys, restored at start
 *
 * The ring is also the write queue: an event dropped before it is saved is never written. Readers
 * see only saved events, so a sequence number never changes its meaning (but see
 * events_show_unsaved). A burst of one kind is thinned out, and the ring records how many were left
 * out.
 */
#ifndef MASTER_EVENTS_H
#define MASTER_EVENTS_H

#include <stdbool.h>
#include <stddef.h>
#include <stdint.h>

#include "gfs_err.h"
#include "master/core/tables/tables.h"

#define EVENTS_TEXT_MAX_BYTES 480u   /* longer ones are cut */
#define EVENTS_BURST          100u   /* of one kind, */
#define EVENTS_BURST_MS       10000u /* in so long */

enum event_level { EVENT_LEVEL_INFO, EVENT_LEVEL_WARN, EVENT_LEVEL_ERROR };

enum event_kind {
#define EVENT(name, text, level, help) EVENT_##name,
#include "gfs_events.tbl"
#undef EVENT
    EVENT_KINDS
};

struct event {
    uint64_t sequence; /* from 1, in order; some may be missing */
    int64_t time_ms;   /* since 1970 */
    enum event_kind kind;
    const char *text; /* valid until the next events_add */
};

struct events_limits {
    uint32_t count_max;
    uint64_t bytes_max; /* of all texts */
};

struct events;

enum gfs_err events_new(const struct events_limits *limits,
                        struct events **ret_events) GFS_MUST_CHECK;
void events_free(struct events *events);

const char *event_name(enum event_kind kind);
const char *event_summary(enum event_kind kind);
enum event_level event_level(enum event_kind kind);

/* now_ms: of a clock that does not step. Without memory the event is forgotten. */
void events_add(struct events *events, enum event_kind kind, int64_t time_ms, uint64_t now_ms,
                const char *text);
/* Call periodically: records how many events were left out, once their burst is over. */
void events_tick(struct events *events, int64_t time_ms, uint64_t now_ms);

/* The first saved event at or after the sequence; false: there is none. */
bool events_find(const struct events *events, uint64_t sequence, struct event *ret_event);
/* The sequence at which the last `count` saved events begin; the first one if there are fewer. */
uint64_t events_last(const struct events *events, uint64_t count);

/* While on, the two functions above also find events that are not saved. After a crash, other
 * events may get their sequence numbers. */
void events_show_unsaved(struct events *events, bool on);

bool events_unsaved(const struct events *events);
/* Adds changes for what is not saved yet, in slices: again while events_unsaved. Whatever it adds
 * must go to the journal. */
enum gfs_err events_save(struct events *events, struct changes *changes) GFS_MUST_CHECK;
/* A key of RECORD_KIND_EVENT and its value, in order of keys, before anything is added. CORRUPT:
 * they are not an event, and are left out. */
enum gfs_err events_restore(struct events *events, const uint8_t *key, size_t key_bytes,
                            const uint8_t *value, size_t value_bytes) GFS_MUST_CHECK;

#endif
