#include "change_log.h"

#include <assert.h>
#include <stdlib.h>
#include <string.h>

#include "gfs_limits.h"

#define TRIM_SLICE     20000U
#define KEY_BYTES      (CHANGES_HEAD_BYTES + RECORD_NAME_KEY_BYTES)
#define HEAD_MAX_BYTES (KEY_BYTES + 32U)

void change_log_release(struct change_log *log)
{
    for (size_t i = log->first; i < log->end; i++) {
        free(log->entries[i]);
    }
    free((void *)log->entries);
}

static int64_t newest_ms(const struct change_log *log, int64_t if_empty_ms)
{
    return log->end > log->first ? log->entries[log->end - 1]->at_ms : if_empty_ms;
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
    gfs__change_event__pack(event, entry->packed);
    assert(memcmp(entry->packed + entry->path_at, event->path, path_bytes) == 0);
    for (size_t i = 0; i < event->n_targets; i++) {
        uint32_t slot = event->targets[i]->slot % WEBHOOKS_MAX;
        log->backlog[slot] += (entry->targets >> slot & 1) == 0;
        entry->targets |= 1U << slot;
    }
    log->entries[log->end++] = entry;
    log->memory_bytes += sizeof(*entry) + len_bytes;
    log->last = max_u64(log->last, entry->number);
    return entry;
}

enum gfs_err change_log_load(struct change_log *log, const struct change *record)
{
    if (be64_get(record->key + 1) == 0) {
        Gfs__ChangeLogHead *head =
            gfs__change_log_head__unpack(NULL, record->value_bytes, record->value);
        log->is_open = head != NULL;
        if (head != NULL) {
            log->floor = log->last = head->floor;
            log->origin_epoch = head->origin_epoch;
        }
        gfs__change_log_head__free_unpacked(head, NULL);
        return log->is_open ? GFS_OK : GFS_ERR_CORRUPT;
    }
    Gfs__ChangeEvent *event = gfs__change_event__unpack(NULL, record->value_bytes, record->value);
    enum gfs_err err = GFS_ERR_CORRUPT;
    if (event != NULL && event->path[0] == '/' && strlen(event->path) <= GFS_PATH_MAX_BYTES &&
        event->pause_ms <= (uint64_t)(INT64_MAX / 2 - newest_ms(log, 0)) &&
        (event->number <= log->floor || event->number == log->last + 1)) {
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
    head.floor = log->floor;
    head.origin_epoch = log->origin_epoch;
    record_set_key(key, RECORD_KIND_CHANGE, 0);
    record_put(changes, key, sizeof(key), &head.base);
}

bool change_log_open(struct change_log *log, const struct change_batch *batch)
{
    if (!log->is_open && changes_reserve(batch->changes, HEAD_MAX_BYTES) == GFS_OK) {
        log->floor = log->last =
            max_u64(log->last + 2, batch->wall_ms > 0 ? (uint64_t)batch->wall_ms * 1000 : 0);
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

struct change_entry *change_log_at(const struct change_log *log, uint64_t number)
{
    if (number <= log->floor || number > log->last) {
        return NULL;
    }
    assert(log->last - number < log->end - log->first);
    struct change_entry *entry = log->entries[log->end - 1 - (log->last - number)];
    assert(entry->number == number);
    return entry;
}

uint64_t change_log_durable(const struct change_log *log, uint64_t sequence)
{
    uint64_t number = log->last;
    for (const struct change_entry *entry;
         (entry = change_log_at(log, number)) != NULL && entry->sequence > sequence;) {
        number--;
    }
    return number;
}

bool change_log_acknowledge(struct change_log *log, struct change_entry *entry, uint32_t slot)
{
    bool waits = (entry->targets >> slot & 1) != 0;
    assert(log->backlog[slot] >= waits);
    log->backlog[slot] -= waits;
    entry->targets &= ~(1U << slot);
    return waits;
}

void change_log_trim(struct change_log *log, const struct change_batch *batch, uint64_t keep_ms,
                     uint64_t max_bytes, uint64_t inout_lost[WEBHOOKS_MAX])
{
    size_t count = 0;
    for (; log->is_open && log->first < log->end && count < TRIM_SLICE; count++) {
        uint8_t key[RECORD_NAME_KEY_BYTES];
        struct change_entry *entry = log->entries[log->first];
        bool has_expired = entry->targets == 0 && batch->now_ms - entry->at_ms >= (int64_t)keep_ms;
        if ((!has_expired && entry->number > log->floor && log->memory_bytes <= max_bytes) ||
            changes_reserve(batch->changes, KEY_BYTES + HEAD_MAX_BYTES) != GFS_OK) {
            break;
        }
        for (uint32_t slot = 0; entry->targets != 0; slot++) {
            inout_lost[slot] += change_log_acknowledge(log, entry, slot);
        }
        record_set_key(key, RECORD_KIND_CHANGE, entry->number);
        changes_delete(batch->changes, key, sizeof(key));
        log->floor = max_u64(log->floor, entry->number);
        log->memory_bytes -= sizeof(*entry) + entry->len_bytes;
        log->first++;
        free(entry);
    }
    if (count > 0) {
        put_head(log, batch->changes);
    }
    if (log->first > log->end / 2) {
        log->end -= log->first;
        memmove((void *)log->entries, (void *)(log->entries + log->first),
                log->end * sizeof(void *));
        log->first = 0;
    }
}
