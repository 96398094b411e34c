/*
 * After a restore or an accepted rollback, replicas may be longer than the metadata says: records
 * were appended after the backup. An acknowledged record is on every replica of the chunk's
 * version, so the chunk grows to the length of the shortest one. What only some replicas have was
 * never acknowledged. Nor does it grow by bytes that the backup knows to be uncommitted.
 *
 * The length is committed when `goal` replicas have been reported, or when the master has stopped
 * waiting for reports.
 */
#include <stdlib.h>
#include <uthash.h>

#include "master/chunks/lease/lease_module.h"
#include "master/cluster/lineage/lineage_module.h"
#include "master/cluster/servers/servers_module.h"
#include "master/fs/wait/wait.h"
#include "replicas.h"

#define LENGTHS_MAX   1000000U
#define LENGTHS_SLICE 2000U /* chunks in one tick */

struct service_length {
    uint64_t handle;
    uint32_t version;
    uint32_t shortest_bytes;
    uint16_t cuts;
    uint16_t count;
    uint16_t slots[LAYOUT_SERVERS_MAX]; /* the servers that have reported it */
    UT_hash_handle hh;
};

struct service_lengths {
    struct service_length *table; /* chunks whose replicas are longer */
};

static void forget(struct service *service, struct service_length *take_length)
{
    HASH_DEL(module_lengths(service)->table, take_length);
    free(take_length);
}

/* True if no master since the restore has let anybody write the chunk. */
static bool is_from_before(const struct service *service, const struct chunk *chunk)
{
    const struct ns_origin *origin = ns_origin(service_ns(service));
    if (!origin->keeps_unknown || chunk->version >> LEASE_EPOCH_SHIFT >= origin->epoch) {
        return false;
    }
    const struct lineage_run *first = service_lineage_origin(service);
    return first != NULL && chunk->handle < first->first_handle;
}

static struct service_length *add(struct service *service, const struct chunk *chunk)
{
    struct service_length *length = HASH_COUNT(module_lengths(service)->table) < LENGTHS_MAX
                                        ? calloc(1, sizeof(*length))
                                        : NULL;
    if (length != NULL) { /* otherwise it is reported again */
        length->handle = chunk->handle;
        length->cuts = chunk->cuts;
        HASH_ADD(hh, module_lengths(service)->table, handle, sizeof(length->handle), length);
    }
    return length;
}

void service_lengths_note(struct service *service, const struct chunk *chunk, uint16_t slot,
                          const Gfs__ChunkState *state)
{
    struct service_length *length = NULL;
    HASH_FIND(hh, module_lengths(service)->table, &chunk->handle, sizeof(chunk->handle), length);
    /* While a chunk is being truncated, its replicas are longer until they are cut. */
    if ((length == NULL && state->length <= chunk->length_bytes) || service_is_outdated(service) ||
        chunk->truncating || !is_from_before(service, chunk)) {
        return;
    }
    length = length != NULL ? length : add(service, chunk);
    if (length == NULL) {
        return;
    }
    if (length->version != chunk->version) { /* a later one was believed */
        length->version = chunk->version;
        length->count = 0;
    }
    bool is_uncommitted =
        state->length == chunk_uncommitted_end(ns_chunkmap(service_ns(service)), chunk);
    uint32_t length_bytes = is_uncommitted ? chunk->length_bytes : state->length;
    if (length->count == 0 || length_bytes < length->shortest_bytes) {
        length->shortest_bytes = length_bytes;
    }
    if (length->count < LAYOUT_SERVERS_MAX &&
        !lease_lists_slot(length->slots, length->count, slot)) {
        length->slots[length->count++] = slot;
    }
}

static void grow(struct service *service, const struct chunk *chunk, uint32_t length_bytes)
{
    uint64_t inode = 0;
    enum gfs_err err = service_append_recover(service, chunk, length_bytes, &inode);
    if (err == GFS_OK) {
        service_save(service);
        service_wait_wake(service, inode);
        service_event(service, EVENT_LATER_APPENDS_FOUND, "handle=%016llx length=%u",
                      (unsigned long long)chunk->handle, length_bytes);
    }
}

static bool is_freeing(const struct service *service)
{
    struct ns_counters counters;
    ns_counters(service_ns(service), &counters);
    return counters.trash > 0;
}

/* False: more reports are awaited. */
static bool decide(struct service *service, const struct service_length *length, bool awaited)
{
    const struct chunkmap *map = ns_chunkmap(service_ns(service));
    const struct chunk *chunk = chunkmap_find(map, length->handle);
    if (chunk != NULL && chunk->references > 1 && is_freeing(service)) {
        return false; /* such as the snapshot of an archive that has ended just before the backup */
    }
    if (chunk == NULL || chunk->references != 1 || chunk->cuts != length->cuts ||
        length->shortest_bytes <= chunk->length_bytes) {
        return true;
    }
    if (length->count < chunk_copies(chunk) && awaited) {
        return false;
    }
    /* A good replica that was not counted was no longer than the chunk. A round since the reports
     * has only added to what the replicas had. */
    if (chunk->version == length->version
            ? length->count >= chunk_count_locations(map, chunk, CHUNK_LOCATION_OK)
            : !is_from_before(service, chunk)) {
        grow(service, chunk, length->shortest_bytes);
    }
    return true;
}

static void service_lengths_tick(struct service *service)
{
    uint32_t known = 0;
    if (module_lengths(service)->table == NULL) {
        return;
    }
    bool awaited = service_is_starting(service) && service_lineage_missing(service, &known) > 0;
    uint32_t count = HASH_COUNT(module_lengths(service)->table);
    for (uint32_t i = 0; i < count && i < LENGTHS_SLICE && module_lengths(service)->table != NULL &&
                         !journal_full(service_journal(service));
         i++) {
        struct service_length *length = module_lengths(service)->table;
        if (decide(service, length, awaited)) {
            forget(service, length);
        } else { /* to the end of the list */
            HASH_DEL(module_lengths(service)->table, length);
            HASH_ADD(hh, module_lengths(service)->table, handle, sizeof(length->handle), length);
        }
    }
}

bool service_lengths_are_pending(const struct service *service)
{
    return module_lengths(service)->table != NULL;
}

static void service_lengths_free(struct service *service)
{
    HASH_FREE_ALL(module_lengths(service)->table);
}

const struct master_module lengths_module = {
    .state_bytes = sizeof(struct service_lengths),
    .maintain = service_lengths_tick,
    .release = service_lengths_free,
};
