#include "change_log.h"

#include <assert.h>
#include <stdlib.h>
#include <string.h>

#include "gfs_limits.h"

#define TRIM_SLICE     20000U
#define SUMMARIES_MAX  10000U
#define SUMMARY_SHARE  16U /* summaries take at most this fraction of the memory */
#define READER_SHARE   8U  /* a backlog leaves this fraction to readers */
#define KEY_BYTES      (CHANGES_HEAD_BYTES + RECORD_NAME_KEY_BYTES)
#define HEAD_MAX_BYTES (KEY_BYTES + 64U)

struct change_summary {
    struct change_entry *entry; /* its path has the key */
    UT_hash_handle hh;
};

void change_log_release(struct change_log *log)
{
    HASH_FREE_ALL(log->summaries);
    for (size_t i = log->first; i < log->end; i++) {
        free(log->entries[i]);
    }
    free((void *)log->entries);
}

static int64_t newest_ms(const struct change_log *log, int64_t if_empty_ms)
{
    return log->end > log->first ? log->entries[log->end - 1]->at_ms : if_empty_ms;
}

static uint64_t bytes_of(const struct change_entry *entry)
{
    return sizeof(*entry) + entry->len_bytes;
}

/* NULL: out of memory. */
static struct change_entry *add(struct change_log *log, const Gfs__ChangeEvent *event,
                                size_t len_bytes)
{
    struct change_entry *entry = ARRAY_RESERVE(log->entries, log->capacity, log->end + 1)
                                     ? malloc(sizeof(*entry) + len_bytes)
                                     : NULL;
    if (entry == NULL) {
        return NULL;
    }
    size_t path_bytes = strlen(event->path);
    *entry = (struct change_entry){.number = event->number,
                                   .at_ms = newest_ms(log, 0) + (int64_t)event->pause_ms,
                                   .len_bytes = (uint32_t)len_bytes,
                                   .path_at = path_bytes < 128 ? 2 : 3, /* it is the first field */
                                   .path_bytes = (uint16_t)path_bytes};
    entry->reaches_below = event->is_incomplete || event->before != NULL ||
                           event->kind == GFS__CHANGE_KIND__CHANGE_DISABLED;
    gfs__change_event__pack(event, entry->packed);
    assert(memcmp(entry->packed + entry->path_at, event->path, path_bytes) == 0);
    for (size_t i = 0; i < event->n_targets; i++) {
        uint32_t slot = event->targets[i]->slot % WEBHOOKS_MAX;
        log->backlog[slot] += (entry->targets >> slot & 1) == 0;
        entry->targets |= 1U << slot;
    }
    log->entries[log->end++] = entry;
    log->memory_bytes += bytes_of(entry);
    log->backlog_bytes += entry->targets != 0 ? bytes_of(entry) : 0;
    log->last = max_u64(log->last, entry->number);
    return entry;
}

/* The pauses of dropped events are gone, so across a gap only the wall clock is left. */
static uint64_t pause_before(const struct change_log *log, const Gfs__ChangeEvent *event)
{
    bool follows_gap =
        log->end > log->first && log->entries[log->end - 1]->number + 1 != event->number;
    if (!follows_gap || event->time_ms <= log->loaded_wall_ms) {
        return event->pause_ms;
    }
    uint64_t wall_ms = (uint64_t)event->time_ms - (uint64_t)log->loaded_wall_ms;
    return max_u64(event->pause_ms, min_u64(wall_ms, UINT32_MAX));
}

enum gfs_err change_log_load(struct change_log *log, const struct change *record)
{
    if (be64_get(record->key + 1) == 0) {
        Gfs__ChangeLogHead *head =
            gfs__change_log_head__unpack(NULL, record->value_bytes, record->value);
        log->is_open = head != NULL;
        if (head != NULL) {
            log->leap = log->last = head->floor;
            log->floor =
                min_u64(head->reader_floor != 0 ? head->reader_floor : UINT64_MAX, log->leap);
            log->summary_floor = head->summary_floor != 0 ? head->summary_floor : log->floor;
            log->origin_epoch = head->origin_epoch;
        }
        gfs__change_log_head__free_unpacked(head, NULL);
        return log->is_open ? GFS_OK : GFS_ERR_CORRUPT;
    }
    Gfs__ChangeEvent *event = gfs__change_event__unpack(NULL, record->value_bytes, record->value);
    enum gfs_err err = GFS_ERR_CORRUPT;
    if (event != NULL) {
        event->pause_ms = pause_before(log, event);
        log->loaded_wall_ms = event->time_ms;
    }
    if (event != NULL && event->path[0] == '/' && strlen(event->path) <= GFS_PATH_MAX_BYTES &&
        event->pause_ms <= (uint64_t)(INT64_MAX / 2 - newest_ms(log, 0)) &&
        (event->number <= log->leap || event->number == log->last + 1)) {
        err = add(log, event, gfs__change_event__get_packed_size(event)) != NULL
                  ? GFS_OK
                  : GFS_ERR_NO_MEMORY;
    }
    gfs__change_event__free_unpacked(event, NULL);
    return err;
}

void change_log_start(struct change_log *log, const struct change_batch *now)
{
    log->is_open &= log->origin_epoch == now->origin_epoch;
    int64_t shift_ms = now->now_ms - newest_ms(log, 0);
    for (size_t i = log->first; i < log->end; i++) {
        log->entries[i]->at_ms += shift_ms;
    }
}

static void put_head(const struct change_log *log, struct changes *changes)
{
    uint8_t key[RECORD_NAME_KEY_BYTES];
    Gfs__ChangeLogHead head = GFS__CHANGE_LOG_HEAD__INIT;
    head.floor = max_u64(log->floor, log->leap);
    head.reader_floor = log->floor;
    head.summary_floor = log->summary_floor;
    head.origin_epoch = log->origin_epoch;
    record_set_key(key, RECORD_KIND_CHANGE, 0);
    record_put(changes, key, sizeof(key), &head.base);
}

static uint64_t leap_target(const struct change_log *log, const struct change_batch *batch)
{
    return max_u64(log->last + 2, batch->wall_ms > 0 ? (uint64_t)batch->wall_ms * 1000 : 0);
}

void change_log_leap(struct change_log *log, const struct change_batch *batch, uint64_t least)
{
    log->is_open = log->is_open && changes_reserve(batch->changes, HEAD_MAX_BYTES) == GFS_OK;
    if (log->is_open) {
        log->leap = log->last = max_u64(leap_target(log, batch), least);
        put_head(log, batch->changes);
    }
}

bool change_log_open(struct change_log *log, const struct change_batch *batch)
{
    if (!log->is_open && changes_reserve(batch->changes, HEAD_MAX_BYTES) == GFS_OK) {
        log->stale = log->summary_floor = log->floor = log->last = leap_target(log, batch);
        log->origin_epoch = batch->origin_epoch;
        log->open_sequence = batch->sequence;
        log->is_open = true;
        put_head(log, batch->changes);
    }
    return log->is_open;
}

void change_log_append(struct change_log *log, const struct change_batch *batch,
                       Gfs__ChangeEvent event)
{
    uint8_t key[RECORD_NAME_KEY_BYTES];
    if (!change_log_open(log, batch)) {
        return;
    }
    event.number = log->last + 1;
    event.time_ms = batch->wall_ms;
    int64_t pause_ms = batch->now_ms - newest_ms(log, batch->now_ms);
    event.pause_ms = pause_ms > 0 ? (uint64_t)pause_ms : 0;
    size_t len_bytes = gfs__change_event__get_packed_size(&event);
    struct change_entry *entry = changes_reserve(batch->changes, KEY_BYTES + len_bytes) == GFS_OK
                                     ? add(log, &event, len_bytes)
                                     : NULL;
    log->is_open = entry != NULL;
    if (entry != NULL) {
        entry->at_ms = batch->now_ms;
        entry->sequence = batch->sequence;
        record_set_key(key, RECORD_KIND_CHANGE, event.number);
        memcpy(changes_put(batch->changes, key, sizeof(key), len_bytes), entry->packed, len_bytes);
    }
}

/* The index of the first entry with a higher number. */
static size_t index_after(const struct change_log *log, uint64_t number)
{
    size_t low = log->first, high = log->end;
    while (low < high) {
        size_t middle = low + (high - low) / 2;
        if (log->entries[middle]->number > number) {
            high = middle;
        } else {
            low = middle + 1;
        }
    }
    return low;
}

struct change_entry *change_log_after(const struct change_log *log, uint64_t number)
{
    size_t index = index_after(log, number);
    return index < log->end ? log->entries[index] : NULL;
}

struct change_entry *change_log_at(const struct change_log *log, uint64_t number)
{
    struct change_entry *entry = change_log_after(log, number - 1);
    return entry != NULL && entry->number == number ? entry : NULL;
}

/* A number that was leapt over is another cluster's. A reader may stop just before an event. */
bool change_log_has_cursor(const struct change_log *log, uint64_t cursor)
{
    return cursor <= log->floor
               ? cursor >= log->summary_floor
               : change_log_at(log, cursor) != NULL || change_log_at(log, cursor + 1) != NULL;
}

uint64_t change_log_durable(const struct change_log *log, uint64_t sequence)
{
    size_t end = log->end;
    while (end > log->first && log->entries[end - 1]->sequence > sequence) {
        end--;
    }
    return max_u64(log->floor, end > log->first ? log->entries[end - 1]->number : 0);
}

/* ---- dropping events ---- */

static bool is_unused(const struct change_entry *entry)
{
    return entry->has_expired && !entry->is_summary && entry->targets == 0;
}

/* Call when the entry has lost one of its uses. */
static void count_if_unused(struct change_log *log, const struct change_entry *entry)
{
    if (is_unused(entry)) {
        assert(log->memory_bytes >= bytes_of(entry));
        log->memory_bytes -= bytes_of(entry);
        log->unused_count++;
    }
}

bool change_log_acknowledge(struct change_log *log, struct change_entry *entry, uint32_t slot)
{
    if ((entry->targets >> slot & 1) == 0) {
        return false;
    }
    assert(log->backlog[slot] > 0 && log->backlog_bytes >= bytes_of(entry));
    log->backlog[slot]--;
    entry->targets &= ~(1U << slot);
    log->backlog_bytes -= entry->targets == 0 ? bytes_of(entry) : 0;
    count_if_unused(log, entry);
    return true;
}

static void drop_summary(struct change_log *log, struct change_summary *take_summary)
{
    struct change_entry *entry = take_summary->entry;
    HASH_DEL(log->summaries, take_summary);
    assert(log->summaries != take_summary);
    free(take_summary);
    log->summary_bytes -= bytes_of(entry);
    entry->is_summary = false;
    count_if_unused(log, entry);
}

/* The entry replaces the summary that concerns the same readers. Their key is the path of its
 * directory with a final slash, or its own without one if it reaches below. */
static void summarize(struct change_log *log, struct change_entry *entry)
{
    const uint8_t *path = entry->packed + entry->path_at;
    size_t key_bytes = entry->path_bytes > 1 ? entry->path_bytes : 0;
    if (!entry->reaches_below) {
        key_bytes = (size_t)((const uint8_t *)memrchr(path, '/', entry->path_bytes) - path) + 1;
    }
    struct change_summary *summary = NULL;
    HASH_FIND(hh, log->summaries, path, key_bytes, summary);
    if (summary != NULL) {
        drop_summary(log, summary);
    }
    summary = need_memory(sizeof(*summary));
    summary->entry = entry;
    HASH_ADD_KEYPTR(hh, log->summaries, path, key_bytes, summary);
    log->summary_bytes += bytes_of(entry);
    entry->is_summary = true;
}

static void expire(struct change_log *log, struct change_entry *entry, uint64_t max_bytes)
{
    assert(!entry->has_expired && entry->number > log->expired);
    if (entry->number > log->floor + 1) { /* no cursor within a leap may pass for a valid one */
        log->summary_floor = entry->number - 1;
    }
    log->expired = entry->number;
    log->floor = max_u64(log->floor, entry->number);
    entry->has_expired = true;
    summarize(log, entry);
    while (log->summaries != NULL && (log->summaries->entry->number <= log->summary_floor ||
                                      log->summary_bytes > max_bytes / SUMMARY_SHARE ||
                                      HASH_COUNT(log->summaries) > SUMMARIES_MAX)) {
        log->summary_floor = max_u64(log->summary_floor, log->summaries->entry->number);
        drop_summary(log, log->summaries);
    }
}

/* Frees the unused entries in one slice of the expired ones, and goes on there the next time. */
static void sweep(struct change_log *log, struct changes *changes)
{
    size_t begin = index_after(log, log->swept), expired_end = index_after(log, log->expired);
    size_t end = min_u64(begin + TRIM_SLICE, expired_end), kept = begin;
    log->swept = end < expired_end ? log->entries[end - 1]->number : 0;
    for (size_t i = begin; i < end; i++) {
        uint8_t key[RECORD_NAME_KEY_BYTES];
        struct change_entry *entry = log->entries[i];
        if (!is_unused(entry) || changes_reserve(changes, KEY_BYTES) != GFS_OK) {
            log->entries[kept++] = entry;
            continue;
        }
        record_set_key(key, RECORD_KIND_CHANGE, entry->number);
        changes_delete(changes, key, sizeof(key));
        log->unused_count--;
        free(entry);
    }
    memmove((void *)(log->entries + log->first + (end - kept)), (void *)(log->entries + log->first),
            (kept - log->first) * sizeof(void *));
    log->first += end - kept;
    if (log->first > log->end / 2) {
        log->end -= log->first;
        memmove((void *)log->entries, (void *)(log->entries + log->first),
                log->end * sizeof(void *));
        log->first = 0;
    }
}

void change_log_trim(struct change_log *log, const struct change_batch *batch, uint64_t keep_ms,
                     uint64_t max_bytes, uint64_t inout_lost[WEBHOOKS_MAX])
{
    if (!log->is_open || changes_reserve(batch->changes, HEAD_MAX_BYTES) != GFS_OK) {
        return;
    }
    const uint64_t expired = log->expired;
    for (size_t i = log->first; i < min_u64(log->end, log->first + TRIM_SLICE); i++) {
        struct change_entry *entry = log->entries[i];
        bool overflows = log->memory_bytes > max_bytes &&
                         log->backlog_bytes > max_bytes - max_bytes / READER_SHARE;
        if (entry->number > log->stale && !overflows) {
            break;
        }
        for (uint32_t slot = 0; entry->targets != 0; slot++) {
            inout_lost[slot] += change_log_acknowledge(log, entry, slot);
        }
        if (!entry->has_expired) {
            expire(log, entry, max_bytes);
        }
    }
    size_t begin = index_after(log, log->expired);
    for (size_t i = begin; i < min_u64(log->end, begin + TRIM_SLICE); i++) {
        struct change_entry *entry = log->entries[i];
        if (entry->number > log->floor && log->memory_bytes <= max_bytes &&
            batch->now_ms - entry->at_ms < (int64_t)keep_ms) {
            break;
        }
        expire(log, entry, max_bytes);
    }
    if (log->expired != expired) {
        put_head(log, batch->changes);
    }
    if (log->unused_count > 0) {
        sweep(log, batch->changes);
    }
}
