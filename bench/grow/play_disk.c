#include "play_disk.h"

#include <assert.h>
#include <stdlib.h>
#include <string.h>

#include "master/core/tables/tables.h"

/* Handles form rows of one for each server. Each copy of a row is rotated by a random amount. */
static uint32_t rotation(const struct grow_options *options, uint64_t row, uint32_t copy)
{
    uint32_t racks = (uint32_t)options->racks;
    uint32_t rack_size = (uint32_t)options->servers / racks;
    uint32_t choices = racks / PLAY_GOAL;
    uint64_t random = index_mix(row * PLAY_GOAL + copy + 1);
    return (uint32_t)random % rack_size * racks + copy * choices +
           (uint32_t)(random >> 32) % choices;
}

uint32_t play_holder(const struct grow_options *options, uint64_t handle, uint32_t copy)
{
    return (uint32_t)((handle + rotation(options, handle / options->servers, copy)) %
                      options->servers);
}

static size_t changed_from(const struct play_disk *disk, uint64_t handle)
{
    size_t low = 0;
    for (size_t high = disk->changed_count; low < high;) {
        size_t middle = (low + high) / 2;
        if (disk->changed[middle].handle < handle) {
            low = middle + 1;
        } else {
            high = middle;
        }
    }
    return low;
}

static struct play_replica original(uint64_t handle)
{
    return (struct play_replica){handle, PLAY_VERSION, PLAY_CHUNK_BYTES, false};
}

struct play_replica play_disk_get(const struct play_disk *disk, uint64_t handle)
{
    size_t at = changed_from(disk, handle);
    if (at < disk->changed_count && disk->changed[at].handle == handle) {
        return disk->changed[at];
    }
    for (uint32_t copy = 0; copy < PLAY_GOAL && handle <= disk->options->files; copy++) {
        if (play_holder(disk->options, handle, copy) == disk->server) {
            return original(handle);
        }
    }
    return (struct play_replica){.handle = handle};
}

static void *with_one_more(void *array, size_t count, size_t item_bytes)
{
    if ((count & (count - 1)) == 0) {
        array = reallocarray(array, 2 * count + 1, item_bytes);
    }
    assert(array != NULL);
    return array;
}

void play_disk_put(struct play_disk *disk, struct play_replica replica)
{
    size_t at = changed_from(disk, replica.handle);
    if (at == disk->changed_count || disk->changed[at].handle != replica.handle) {
        disk->changed = with_one_more(disk->changed, disk->changed_count, sizeof(replica));
        memmove(&disk->changed[at + 1], &disk->changed[at],
                (disk->changed_count++ - at) * sizeof(replica));
    }
    disk->changed[at] = replica;
    if (disk->log_count == 0 || disk->log[disk->log_count - 1] != replica.handle ||
        !replica.incoming) {
        disk->log = with_one_more(disk->log, disk->log_count, sizeof(*disk->log));
        disk->log[disk->log_count++] = replica.handle;
    }
}

Gfs__ChunkState play_state(struct play_replica replica)
{
    Gfs__ChunkState state = GFS__CHUNK_STATE__INIT;
    state.handle = replica.handle;
    state.version = replica.version;
    state.length = replica.length_bytes;
    state.incoming = replica.incoming;
    return state;
}

/* The server's handles in one row. */
struct row {
    uint64_t next_number;
    uint64_t handles[PLAY_GOAL];
};

/* UINT64_MAX: there is none. */
static uint64_t original_from(const struct play_disk *disk, struct row *row, uint64_t from)
{
    uint32_t servers = (uint32_t)disk->options->servers;
    uint64_t found = UINT64_MAX;
    while (from <= disk->options->files) {
        for (uint32_t copy = 0; copy < PLAY_GOAL; copy++) {
            uint64_t handle = row->handles[copy];
            found = handle >= from && handle > 0 && handle < found ? handle : found;
        }
        if (found != UINT64_MAX) {
            break;
        }
        for (uint32_t copy = 0; copy < PLAY_GOAL; copy++) {
            uint32_t column =
                disk->server + servers - rotation(disk->options, row->next_number, copy);
            row->handles[copy] = row->next_number * servers + column % servers;
        }
        row->next_number++;
    }
    return found <= disk->options->files ? found : UINT64_MAX;
}

size_t play_disk_list(const struct play_disk *disk, uint64_t from, Gfs__ChunkState *ret_states,
                      size_t max)
{
    size_t count = 0;
    struct row row = {.next_number = from / disk->options->servers};
    for (size_t at = changed_from(disk, from); count < max;) {
        struct play_replica next = original(original_from(disk, &row, from));
        if (at < disk->changed_count && disk->changed[at].handle <= next.handle) {
            next = disk->changed[at++];
        }
        if (next.handle == UINT64_MAX) {
            break;
        }
        if (next.version != 0) {
            ret_states[count++] = play_state(next);
        }
        from = next.handle + 1;
    }
    return count;
}
