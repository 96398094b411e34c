#include "events.h"

#include <assert.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "store.pb-c.h"

#define EVENTS_KEY_BYTES     9u
#define EVENTS_SEQUENCE_MAX  (UINT64_MAX >> 2)
#define EVENTS_SLICE         256u /* puts, and deletes, of one events_save */
#define EVENTS_RECORD_BYTES  (EVENTS_TEXT_MAX_BYTES + 128u)
#define EVENTS_RESTORE_BYTES (4u * EVENTS_RECORD_BYTES)
#define ROUTINE_SHARE        20U      /* a routine kind with more than 1/20 of the ring */
#define ROUTINE_BURST_MS     3600000U /* gets one burst in so long */

struct entry {
    uint64_t sequence;
    int64_t time_ms;
    uint16_t kind;
    uint16_t text_bytes;
    char *text;
};

struct burst {
    uint64_t begun_ms;
    uint32_t count, left_out;
};

struct events {
    struct events_limits limits;
    struct entry *ring;
    uint32_t first; /* place of the oldest */
    uint32_t count;
    uint64_t bytes;
    uint64_t next;      /* the sequence to come */
    uint64_t saved;     /* below it: handed to the journal, or gone */
    uint64_t kept_from; /* below it: no key is on disk */
    struct burst bursts[EVENT_KINDS];
    uint32_t held[EVENT_KINDS]; /* entries in the ring */
    bool shows_unsaved;
};

static const struct {
    const char *name;
    enum event_level level;
    const char *summary;
} KINDS[EVENT_KINDS] = {
#define EVENT(name, text, level, help) {#text, EVENT_LEVEL_##level, help},
#include "gfs_events.tbl"
#undef EVENT
};

const char *event_summary(enum event_kind kind)
{
    return KINDS[kind].summary;
}

const char *event_name(enum event_kind kind)
{
    return KINDS[kind].name;
}

enum event_level event_level(enum event_kind kind)
{
    return KINDS[kind].level;
}

enum gfs_err events_new(const struct events_limits *limits, struct events **ret_events)
{
    assert(limits->count_max > 0 && limits->bytes_max >= EVENTS_TEXT_MAX_BYTES);
    struct events *events = calloc(1, sizeof(*events));
    if (events == NULL) {
        return GFS_ERR_NO_MEMORY;
    }
    events->limits = *limits;
    events->ring = calloc(limits->count_max, sizeof(*events->ring));
    if (events->ring == NULL) {
        free(events);
        return GFS_ERR_NO_MEMORY;
    }
    events->next = 1;
    events->saved = 1;
    events->kept_from = 1;
    *ret_events = events;
    return GFS_OK;
}

static struct entry *entry_at(const struct events *events, uint32_t i)
{
    return &events->ring[(events->first + i) % events->limits.count_max];
}

static void drop_oldest(struct events *events)
{
    struct entry *entry = entry_at(events, 0);
    events->bytes -= entry->text_bytes;
    events->held[entry->kind]--;
    free(entry->text);
    entry->text = NULL;
    events->first = (events->first + 1) % events->limits.count_max;
    events->count--;
}

void events_free(struct events *events)
{
    if (events == NULL) {
        return;
    }
    while (events->count > 0) {
        drop_oldest(events);
    }
    free(events->ring);
    free(events);
}

/* ---- adding -------------------------------------------------------------------------------- */

static void append(struct events *events, enum event_kind kind, int64_t time_ms, const char *text)
{
    size_t bytes = strnlen(text, EVENTS_TEXT_MAX_BYTES);
    char *copy = strndup(text, bytes);
    if (copy == NULL) {
        return;
    }
    while (events->count == events->limits.count_max ||
           events->bytes + bytes > events->limits.bytes_max) {
        drop_oldest(events);
    }
    *entry_at(events, events->count++) = (struct entry){
        .sequence = events->next++,
        .time_ms = time_ms,
        .kind = (uint16_t)kind,
        .text_bytes = (uint16_t)bytes,
        .text = copy,
    };
    events->bytes += bytes;
    events->held[kind]++;
}

/* A drain or a conversion causes routine events for hours, which would displace all others. */
static uint64_t burst_ms(const struct events *events, enum event_kind kind)
{
    bool is_routine = kind == EVENT_REPLICA_SYNC || kind == EVENT_REPLICA_JOINED ||
                      kind == EVENT_REPLICA_SUPERFLUOUS || kind == EVENT_CHUNKS_DELETED ||
                      kind == EVENT_CHUNK_CONVERTED || kind == EVENT_CHUNKSERVER_REPORTED;
    bool crowds = events->held[kind] > events->limits.count_max / ROUTINE_SHARE;
    return is_routine && crowds ? ROUTINE_BURST_MS : EVENTS_BURST_MS;
}

static void end_burst(struct events *events, enum event_kind kind, int64_t time_ms, uint64_t now_ms)
{
    struct burst *burst = &events->bursts[kind];
    if (burst->count == 0 || now_ms - burst->begun_ms < burst_ms(events, kind)) {
        return;
    }
    if (burst->left_out > 0) {
        char text[128];
        snprintf(text, sizeof(text), "kind=%s count=%u", event_name(kind), burst->left_out);
        append(events, EVENT_EVENTS_LEFT_OUT, time_ms, text);
    }
    *burst = (struct burst){0};
}

void events_add(struct events *events, enum event_kind kind, int64_t time_ms, uint64_t now_ms,
                const char *text)
{
    struct burst *burst = &events->bursts[kind];
    end_burst(events, kind, time_ms, now_ms);
    if (burst->count == 0) {
        burst->begun_ms = now_ms;
    }
    if (burst->count == EVENTS_BURST) {
        burst->left_out++;
        return;
    }
    burst->count++;
    append(events, kind, time_ms, text);
}

void events_tick(struct events *events, int64_t time_ms, uint64_t now_ms)
{
    for (int kind = 0; kind < EVENT_KINDS; kind++) {
        end_burst(events, (enum event_kind)kind, time_ms, now_ms);
    }
}

/* ---- looking ------------------------------------------------------------------------------- */

/* Place of the first at or after the sequence; count when there is none. */
static uint32_t place_of(const struct events *events, uint64_t sequence)
{
    uint32_t low = 0, high = events->count;
    while (low < high) {
        uint32_t middle = low + (high - low) / 2;
        if (entry_at(events, middle)->sequence < sequence) {
            low = middle + 1;
        } else {
            high = middle;
        }
    }
    return low;
}

void events_show_unsaved(struct events *events, bool on)
{
    events->shows_unsaved = on;
}

/* Readers see the events before this sequence. */
static uint64_t shown_until(const struct events *events)
{
    return events->shows_unsaved ? events->next : events->saved;
}

bool events_find(const struct events *events, uint64_t sequence, struct event *ret_event)
{
    uint32_t place = place_of(events, sequence);
    if (place == events->count || entry_at(events, place)->sequence >= shown_until(events)) {
        return false;
    }
    const struct entry *entry = entry_at(events, place);
    *ret_event = (struct event){
        .sequence = entry->sequence,
        .time_ms = entry->time_ms,
        .kind = (enum event_kind)entry->kind,
        .text = entry->text,
    };
    return true;
}

uint64_t events_last(const struct events *events, uint64_t count)
{
    uint32_t shown = place_of(events, shown_until(events));
    if (count == 0 || shown == 0) {
        return shown_until(events);
    }
    return entry_at(events, count < shown ? shown - (uint32_t)count : 0)->sequence;
}

/* ---- the disk ------------------------------------------------------------------------------ */

/* Keys below it are of no use any more. */
static uint64_t kept_until(const struct events *events)
{
    uint64_t oldest = events->count > 0 ? entry_at(events, 0)->sequence : events->next;
    return oldest < events->saved ? oldest : events->saved;
}

bool events_unsaved(const struct events *events)
{
    return place_of(events, events->saved) < events->count ||
           events->kept_from < kept_until(events);
}

static void put_entry(const struct entry *entry, struct changes *changes)
{
    uint8_t key[EVENTS_KEY_BYTES];
    Gfs__EventRecord record = GFS__EVENT_RECORD__INIT;
    record.time_ms = entry->time_ms;
    record.name = (char *)(uintptr_t)event_name((enum event_kind)entry->kind);
    record.text.data = (uint8_t *)entry->text;
    record.text.len = entry->text_bytes;
    record_set_key(key, RECORD_KIND_EVENT, entry->sequence);
    record_put(changes, key, sizeof(key), &record.base);
}

enum gfs_err events_save(struct events *events, struct changes *changes)
{
    enum gfs_err err =
        changes_reserve(changes, EVENTS_SLICE *
                                     (EVENTS_RECORD_BYTES + EVENTS_KEY_BYTES + CHANGES_HEAD_BYTES));
    if (err != GFS_OK) {
        return err;
    }
    uint32_t left = EVENTS_SLICE;
    for (uint64_t until = kept_until(events); events->kept_from < until && left > 0; left--) {
        uint8_t key[EVENTS_KEY_BYTES];
        record_set_key(key, RECORD_KIND_EVENT, events->kept_from++);
        changes_delete(changes, key, sizeof(key));
    }
    for (uint32_t i = place_of(events, events->saved); i < events->count && left > 0; i++, left--) {
        put_entry(entry_at(events, i), changes);
        events->saved = entry_at(events, i)->sequence + 1;
    }
    return GFS_OK;
}

static enum event_kind kind_of(const char *name)
{
    for (int kind = 0; kind < EVENT_KINDS; kind++) {
        if (strcmp(event_name((enum event_kind)kind), name) == 0) {
            return (enum event_kind)kind;
        }
    }
    return EVENT_OTHER;
}

static void restore_entry(struct events *events, uint64_t sequence, const Gfs__EventRecord *record)
{
    char text[2 * EVENTS_TEXT_MAX_BYTES];
    enum event_kind kind = kind_of(record->name);
    if (kind == EVENT_OTHER && strcmp(record->name, event_name(EVENT_OTHER)) != 0) {
        snprintf(text, sizeof(text), "name=%.64s %.*s", record->name, (int)record->text.len,
                 (const char *)record->text.data);
    } else {
        snprintf(text, sizeof(text), "%.*s", (int)record->text.len,
                 (const char *)record->text.data);
    }
    events->next = sequence;
    append(events, kind, record->time_ms, text);
}

enum gfs_err events_restore(struct events *events, const uint8_t *key, size_t key_bytes,
                            const uint8_t *value, size_t value_bytes)
{
    if (key_bytes != EVENTS_KEY_BYTES || value_bytes > EVENTS_RESTORE_BYTES) {
        return GFS_ERR_CORRUPT;
    }
    uint64_t sequence = be64_get(key + 1);
    if (sequence < events->next || sequence > EVENTS_SEQUENCE_MAX) {
        return GFS_ERR_CORRUPT;
    }
    Gfs__EventRecord *record = gfs__event_record__unpack(NULL, value_bytes, value);
    if (record == NULL || record->text.len > EVENTS_TEXT_MAX_BYTES) {
        gfs__event_record__free_unpacked(record, NULL);
        return GFS_ERR_CORRUPT;
    }
    if (events->count == 0) {
        events->kept_from = sequence;
    }
    restore_entry(events, sequence, record);
    gfs__event_record__free_unpacked(record, NULL);
    events->next = sequence + 1;
    events->saved = sequence + 1;
    return GFS_OK;
}
