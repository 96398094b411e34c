/* The table of reservations. Layer 5. */
#include "reservations.h"

#include <assert.h>
#include <string.h>

#include "common/base/base.h"
#include "master/fs/inodes/internal.h"

/* The first item that is not before (inode, session). */
static uint32_t lower_bound(const struct ns_reservations *table, uint64_t inode, uint64_t session)
{
    uint32_t low = 0;
    for (uint32_t high = table->count; low < high;) {
        uint32_t middle = low + (high - low) / 2;
        const struct reservation *item = &table->items[middle];
        if (item->inode < inode || (item->inode == inode && item->session < session)) {
            low = middle + 1;
        } else {
            high = middle;
        }
    }
    return low;
}

static bool is_at(const struct ns_reservations *table, uint32_t at, uint64_t inode,
                  uint64_t session)
{
    return at < table->count && table->items[at].inode == inode &&
           table->items[at].session == session;
}

static bool insert_empty(struct ns_reservations *table, uint32_t at)
{
    if (table->count == NS_RESERVATIONS_MAX ||
        !ARRAY_RESERVE(table->items, table->cap, table->count + 1)) {
        return false;
    }
    memmove(&table->items[at + 1], &table->items[at], (table->count - at) * sizeof(*table->items));
    table->items[at] = (struct reservation){0};
    table->count++;
    return true;
}

void reservation_put(struct namespace *ns, const struct reservation *wanted)
{
    struct ns_reservations *table = &open_file_state(ns)->reservations;
    uint32_t at = lower_bound(table, wanted->inode, wanted->session);
    if (!is_at(table, at, wanted->inode, wanted->session) && !insert_empty(table, at)) {
        return;
    }
    struct reservation *item = &table->items[at];
    if (wanted->length_bytes >= item->length_bytes || wanted->handle != item->handle) {
        table->bytes = table->bytes - item->growth_bytes + wanted->growth_bytes;
        *item = *wanted;
    }
}

void ns_reservation_end(struct namespace *ns, uint64_t inode, uint64_t session, uint64_t handle)
{
    struct ns_reservations *table = &open_file_state(ns)->reservations;
    uint32_t at = lower_bound(table, inode, session);
    if (!is_at(table, at, inode, session) || (handle != 0 && table->items[at].handle != handle)) {
        return;
    }
    table->bytes -= table->items[at].growth_bytes;
    table->count--;
    memmove(&table->items[at], &table->items[at + 1], (table->count - at) * sizeof(*table->items));
    assert(table->count > 0 || table->bytes == 0);
}

uint64_t reservations_bytes(const struct namespace *ns)
{
    return open_file_state(ns)->reservations.bytes;
}

uint64_t reservation_of(const struct namespace *ns, const struct inode *file)
{
    const struct ns_reservations *table = &open_file_state(ns)->reservations;
    uint64_t bytes = 0;
    for (uint32_t at = lower_bound(table, file->id, 0);
         at < table->count && table->items[at].inode == file->id; at++) {
        const struct reservation *item = &table->items[at];
        if (item->length_bytes > file->length_bytes) {
            uint64_t left_bytes =
                min_u64(item->length_bytes - file->length_bytes, item->growth_bytes);
            bytes = left_bytes > bytes ? left_bytes : bytes;
        }
    }
    return bytes;
}

const struct inode *reservation_next(const struct namespace *ns, uint32_t *inout_at)
{
    const struct ns_reservations *table = &open_file_state(ns)->reservations;
    while (*inout_at < table->count) {
        uint64_t id = table->items[(*inout_at)++].inode;
        bool is_last = *inout_at == table->count || table->items[*inout_at].inode != id;
        const struct inode *file = is_last ? inode_find(ns, id) : NULL;
        if (file != NULL) {
            return file;
        }
    }
    return NULL;
}
