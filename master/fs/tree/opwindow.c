#include "opwindow.h"

#include <assert.h>
#include <stdlib.h>
#include <string.h>

#include "master/core/tables/tables.h"
#include "master/fs/inodes/internal.h"

#define OPWINDOW_BUCKETS     65536u
#define OPWINDOW_SKIPS_MAX   2048U /* more than one client has under way */
#define OPWINDOW_RECORD_ACKS 8U
#define OPWINDOW_ACKS_MAX    4096U /* that wait for a record */

/* Chained by slot number + 1; 0 ends a chain. */
struct opwindow_slot {
    uint8_t id[OPWINDOW_ID_BYTES];
    uint64_t inode;
    uint64_t user;
    uint64_t sequence;
    uint64_t acked_below; /* an operation in this slot with a lower sequence is acknowledged */
    int64_t unacked_ms;   /* as in OpRecord */
    uint32_t kind;        /* 0: empty */
    uint32_t next : 24;
    uint32_t created : 8;
};

struct opwindow {
    uint64_t seed;
    uint64_t sequence; /* of the next operation */
    int64_t lost_ms;   /* as in OpRecord */
    uint32_t ack_count;
    uint32_t acks[OPWINDOW_ACKS_MAX]; /* slots */
    uint32_t buckets[OPWINDOW_BUCKETS];
    struct opwindow_slot slots[OPWINDOW_SLOTS];
};

enum gfs_err opwindow_new(uint64_t seed, struct opwindow **ret_window)
{
    struct opwindow *window = calloc(1, sizeof(*window));
    if (window == NULL) {
        return GFS_ERR_NO_MEMORY;
    }
    window->seed = seed;
    *ret_window = window;
    return GFS_OK;
}

void opwindow_free(struct opwindow *window)
{
    free(window);
}

static uint32_t opwindow_bucket(const struct opwindow *window, const void *id)
{
    return index_hash_bytes(window->seed, id, OPWINDOW_ID_BYTES) % OPWINDOW_BUCKETS;
}

static void opwindow_unlink(struct opwindow *window, uint32_t number)
{
    struct opwindow_slot *slot = &window->slots[number];
    uint32_t *head = &window->buckets[opwindow_bucket(window, slot->id)];
    if (*head == number + 1) {
        *head = slot->next;
        return;
    }
    struct opwindow_slot *before = &window->slots[*head - 1];
    while (before->next != number + 1) {
        before = &window->slots[before->next - 1];
    }
    before->next = slot->next;
}

bool opwindow_find(const struct opwindow *window, uint64_t user, const void *id, size_t id_bytes,
                   uint32_t kind, struct opwindow_result *ret_result)
{
    if (id_bytes != OPWINDOW_ID_BYTES) {
        return false;
    }
    for (uint32_t at = window->buckets[opwindow_bucket(window, id)]; at != 0;) {
        const struct opwindow_slot *slot = &window->slots[at - 1];
        bool is_same_user = slot->user == user || slot->user == 0 || user == 0;
        if (slot->kind == kind && is_same_user && memcmp(slot->id, id, OPWINDOW_ID_BYTES) == 0) {
            *ret_result = (struct opwindow_result){.kind = kind,
                                                   .inode = slot->inode,
                                                   .created = slot->created,
                                                   .user = slot->user};
            return true;
        }
        at = slot->next;
    }
    return false;
}

void opwindow_restore(struct opwindow *window, const Gfs__OpRecord *record)
{
    assert(record->id.len == OPWINDOW_ID_BYTES);
    uint32_t number = record->sequence % OPWINDOW_SLOTS;
    struct opwindow_slot *slot = &window->slots[number];
    if (slot->kind != 0) {
        opwindow_unlink(window, number);
    }
    memcpy(slot->id, record->id.data, OPWINDOW_ID_BYTES);
    slot->inode = record->inode;
    slot->user = record->user;
    slot->kind = record->kind;
    slot->created = record->created;
    slot->sequence = record->sequence;
    slot->unacked_ms = record->unacked_ms;
    uint32_t *head = &window->buckets[opwindow_bucket(window, slot->id)];
    slot->next = *head;
    *head = number + 1;
    for (size_t i = 0; i < record->n_acked; i++) {
        struct opwindow_slot *acked = &window->slots[record->acked[i] % OPWINDOW_SLOTS];
        if (acked->acked_below < record->sequence) {
            acked->acked_below = record->sequence;
        }
    }
    if (record->sequence >= window->sequence) {
        window->sequence = record->sequence + 1;
        window->lost_ms = record->lost_ms;
    }
}

static bool is_unacked(const struct opwindow_slot *slot)
{
    return slot->unacked_ms != 0 && slot->acked_below <= slot->sequence;
}

void opwindow_ack(struct opwindow *window, const uint8_t id[OPWINDOW_ID_BYTES])
{
    /* Requests of several kinds may share an id. They are answered in order. */
    struct opwindow_slot *first = NULL;
    for (uint32_t at = window->buckets[opwindow_bucket(window, id)]; at != 0;) {
        struct opwindow_slot *slot = &window->slots[at - 1];
        if (is_unacked(slot) && memcmp(slot->id, id, OPWINDOW_ID_BYTES) == 0 &&
            (first == NULL || slot->sequence < first->sequence)) {
            first = slot;
        }
        at = slot->next;
    }
    if (first == NULL) {
        return;
    }
    first->acked_below = window->sequence;
    if (window->ack_count < OPWINDOW_ACKS_MAX) {
        window->acks[window->ack_count++] = (uint32_t)(first - window->slots);
    }
}

bool opwindow_may_have_lost(const struct opwindow *window, int64_t sent_ms)
{
    return window->lost_ms != 0 && sent_ms <= window->lost_ms;
}

/* The sequence of the next operation, which also chooses the result that it replaces. */
static uint64_t choose_sequence(const struct opwindow *window, int64_t now_ms)
{
    uint64_t oldest = window->sequence;
    for (uint64_t next = oldest; next < window->sequence + OPWINDOW_SKIPS_MAX; next++) {
        const struct opwindow_slot *slot = &window->slots[next % OPWINDOW_SLOTS];
        /* A time far in the future is from a clock that was wrong. */
        if (!is_unacked(slot) || slot->unacked_ms <= now_ms - OPWINDOW_KEEP_MS ||
            slot->unacked_ms >= now_ms + OPWINDOW_KEEP_MS) {
            return next;
        }
        if (slot->sequence < window->slots[oldest % OPWINDOW_SLOTS].sequence) {
            oldest = next;
        }
    }
    return oldest;
}

enum gfs_err opwindow_reserve(struct changes *changes)
{
    return changes_hold(changes, RECORD_OP_MAX_BYTES);
}

void opwindow_record(struct opwindow *window, const void *id, size_t id_bytes,
                     const struct opwindow_result *result, struct changes *changes)
{
    changes_unhold(changes, RECORD_OP_MAX_BYTES);
    if (id_bytes != OPWINDOW_ID_BYTES || result->kind == 0) {
        return;
    }
    Gfs__OpRecord record = GFS__OP_RECORD__INIT;
    record.id.data = (uint8_t *)(uintptr_t)id;
    record.id.len = OPWINDOW_ID_BYTES;
    record.sequence = choose_sequence(window, result->at_ms);
    record.kind = result->kind;
    record.inode = result->inode;
    record.user = result->user;
    record.created = result->created;
    record.unacked_ms = result->awaits_ack ? result->at_ms : 0;

    uint32_t number = record.sequence % OPWINDOW_SLOTS;
    const struct opwindow_slot *old = &window->slots[number];
    int64_t lost_ms =
        is_unacked(old) && old->unacked_ms > window->lost_ms ? old->unacked_ms : window->lost_ms;
    record.lost_ms = lost_ms < result->at_ms ? lost_ms : result->at_ms;

    uint32_t acked[OPWINDOW_RECORD_ACKS];
    record.acked = acked;
    while (window->ack_count > 0 && record.n_acked < OPWINDOW_RECORD_ACKS) {
        uint32_t at = window->acks[--window->ack_count];
        if (!is_unacked(&window->slots[at])) { /* else the slot has been used again */
            acked[record.n_acked++] = at;
        }
    }
    opwindow_restore(window, &record);
    uint8_t key[3] = {RECORD_KIND_OP, (uint8_t)(number >> 8), (uint8_t)number};
    size_t bytes = gfs__op_record__get_packed_size(&record);
    assert(CHANGES_HEAD_BYTES + sizeof(key) + bytes <= RECORD_OP_MAX_BYTES);
    gfs__op_record__pack(&record, changes_put(changes, key, sizeof(key), bytes));
}
