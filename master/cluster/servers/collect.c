#include "collect.h"

#include <assert.h>
#include <stdlib.h>
#include <string.h>

#include "common/base/base.h"
#include "master/core/tables/tables.h"
#include "registry.h"

/* A chunkserver's full report may take this many quarantines to come round. */
#define FORGET_FACTOR 100u
#define FORGET_SLICE  10000u /* at one tick */

struct suspect {
    uint64_t handle;
    uint64_t first_ms;
    uint64_t deletions_before; /* ever queued for the server, at first_ms */
    uint32_t index_next;
    uint32_t older, newer;
    uint16_t slot;
    uint16_t round; /* collect->round when it was added; any other: it is confirmed */
};

struct share {
    uint64_t limit;
    uint32_t count; /* of the server's suspects that are not confirmed */
    bool exceeded;  /* stays set while the count shrinks by age */
};

struct due_chunk {
    uint64_t handle;
    uint32_t version;
    uint32_t stage; /* collect->stage when it was added */
};

struct due {
    struct due_chunk *chunks; /* the first `out` of them are with the server */
    size_t count, cap, out;
    uint64_t ended; /* how many have left the queue */
};

struct collect {
    uint64_t quarantine_ms;
    bool held;
    struct slab suspects;
    struct index index; /* of them; it grows without a pause, however many there are */
    uint32_t oldest, newest;
    uint16_t round;             /* counts confirmations */
    uint32_t stage, open_stage; /* see collect_set_stages */
    struct due due[REGISTRY_SERVERS_MAX];
    struct share shares[REGISTRY_SERVERS_MAX];
};

static uint64_t hash_of(uint16_t slot, uint64_t handle)
{
    return index_mix_number(index_mix(slot), handle);
}

static uint64_t hash_suspect(const void *arg, const void *item)
{
    const struct suspect *suspect = item;
    return hash_of(suspect->slot, suspect->handle);
}

enum gfs_err collect_new(uint64_t quarantine_ms, struct collect **ret_collect)
{
    struct collect *collect = calloc(1, sizeof(*collect));
    if (collect == NULL) {
        return GFS_ERR_NO_MEMORY;
    }
    collect->quarantine_ms = quarantine_ms;
    for (size_t i = 0; i < REGISTRY_SERVERS_MAX; i++) {
        collect->shares[i].limit = COLLECT_NO_LIMIT;
    }
    slab_init(&collect->suspects, sizeof(struct suspect));
    index_init(&collect->index, &collect->suspects, offsetof(struct suspect, index_next),
               hash_suspect, NULL);
    *ret_collect = collect;
    return GFS_OK;
}

void collect_set_quarantine(struct collect *collect, uint64_t quarantine_ms)
{
    collect->quarantine_ms = quarantine_ms;
}

static struct suspect *suspect_at(const struct collect *collect, uint32_t ref)
{
    return slab_at(&collect->suspects, ref);
}

static uint32_t find_suspect(const struct collect *collect, uint16_t slot, uint64_t handle)
{
    uint32_t ref = index_first(&collect->index, hash_of(slot, handle));
    while (ref != 0 &&
           (suspect_at(collect, ref)->handle != handle || suspect_at(collect, ref)->slot != slot)) {
        ref = index_next(&collect->index, ref);
    }
    return ref;
}

static void add_suspect(struct collect *collect, uint16_t slot, uint64_t handle, uint64_t now_ms)
{
    if (collect->index.count >= COLLECT_QUARANTINE_MAX ||
        slab_reserve(&collect->suspects, 1) != GFS_OK ||
        index_reserve(&collect->index, 1) != GFS_OK) {
        return; /* it is reported again */
    }
    const struct due *due = &collect->due[slot];
    uint32_t ref = slab_alloc(&collect->suspects);
    *suspect_at(collect, ref) = (struct suspect){.handle = handle,
                                                 .first_ms = now_ms,
                                                 .deletions_before = due->ended + due->count,
                                                 .older = collect->newest,
                                                 .slot = slot,
                                                 .round = collect->round};
    collect->shares[slot].count++;
    index_insert(&collect->index, hash_of(slot, handle), ref);
    if (collect->newest != 0) {
        suspect_at(collect, collect->newest)->newer = ref;
    } else {
        collect->oldest = ref;
    }
    collect->newest = ref;
}

static void drop_suspect(struct collect *collect, uint32_t ref)
{
    const struct suspect *suspect = suspect_at(collect, ref);
    struct share *share = &collect->shares[suspect->slot];
    if (suspect->round == collect->round && share->count > 0 && --share->count == 0) {
        share->exceeded = false;
    }
    if (suspect->older != 0) {
        suspect_at(collect, suspect->older)->newer = suspect->newer;
    } else {
        collect->oldest = suspect->newer;
    }
    if (suspect->newer != 0) {
        suspect_at(collect, suspect->newer)->older = suspect->older;
    } else {
        collect->newest = suspect->older;
    }
    index_remove(&collect->index, hash_of(suspect->slot, suspect->handle), ref);
    slab_free(&collect->suspects, ref);
}

void collect_free(struct collect *collect)
{
    if (collect == NULL) {
        return;
    }
    index_release(&collect->index);
    slab_release(&collect->suspects);
    for (size_t i = 0; i < REGISTRY_SERVERS_MAX; i++) {
        free(collect->due[i].chunks);
    }
    free(collect);
}

void collect_hold(struct collect *collect, bool held)
{
    collect->held = held;
}

void collect_set_limit(struct collect *collect, uint16_t slot, uint64_t limit)
{
    struct share *share = &collect->shares[slot];
    share->limit = limit;
    share->exceeded = share->exceeded && limit != COLLECT_NO_LIMIT;
}

void collect_confirm(struct collect *collect)
{
    collect->round++;
    for (size_t i = 0; i < REGISTRY_SERVERS_MAX; i++) {
        collect->shares[i].count = 0;
        collect->shares[i].exceeded = false;
    }
}

size_t collect_unconfirmed(const struct collect *collect, uint16_t slot)
{
    return collect->shares[slot].exceeded ? collect->shares[slot].count : 0;
}

size_t collect_unconfirmed_all(const struct collect *collect)
{
    size_t count = 0;
    for (size_t slot = 0; slot < REGISTRY_SERVERS_MAX; slot++) {
        count += collect_unconfirmed(collect, (uint16_t)slot);
    }
    return count;
}

/* With the table full, the server may have any number of unknown chunks. */
static bool is_within_limit(struct collect *collect, const struct suspect *suspect)
{
    struct share *share = &collect->shares[suspect->slot];
    if (suspect->round != collect->round || share->limit == COLLECT_NO_LIMIT) {
        return true;
    }
    if (share->count > share->limit || collect->index.count >= COLLECT_QUARANTINE_MAX) {
        share->exceeded = true;
    }
    return !share->exceeded;
}

/* The chunk may be among the deletions that were queued when it was first reported. */
static bool is_quarantine_over(const struct collect *collect, const struct suspect *suspect,
                               uint64_t now_ms)
{
    return !collect->held && now_ms - suspect->first_ms >= collect->quarantine_ms &&
           collect->due[suspect->slot].ended >= suspect->deletions_before;
}

void collect_unknown(struct collect *collect, uint16_t slot, uint64_t handle, uint64_t now_ms)
{
    uint32_t ref = find_suspect(collect, slot, handle);
    if (ref == 0) {
        add_suspect(collect, slot, handle, now_ms);
    } else if (is_quarantine_over(collect, suspect_at(collect, ref), now_ms) &&
               is_within_limit(collect, suspect_at(collect, ref)) &&
               collect_add(collect, slot, handle, COLLECT_ANY_VERSION) == GFS_OK) {
        drop_suspect(collect, ref);
    }
}

enum gfs_err collect_add(struct collect *collect, uint16_t slot, uint64_t handle, uint32_t version)
{
    assert(slot < REGISTRY_SERVERS_MAX);
    struct due *due = &collect->due[slot];
    if (due->count >= COLLECT_DUE_MAX || !ARRAY_RESERVE(due->chunks, due->cap, due->count + 1)) {
        return GFS_ERR_BUSY;
    }
    due->chunks[due->count++] = (struct due_chunk){handle, version, collect->stage};
    return GFS_OK;
}

size_t collect_take(struct collect *collect, uint16_t slot, uint64_t ret_handles[COLLECT_BATCH_MAX],
                    uint32_t ret_versions[COLLECT_BATCH_MAX])
{
    assert(slot < REGISTRY_SERVERS_MAX);
    struct due *due = &collect->due[slot];
    if (due->out > 0) {
        return 0;
    }
    for (; due->out < due->count && due->out < COLLECT_BATCH_MAX; due->out++) {
        const struct due_chunk *chunk = &due->chunks[due->out];
        if ((int32_t)(chunk->stage - collect->open_stage) > 0) {
            break;
        }
        ret_handles[due->out] = chunk->handle;
        ret_versions[due->out] = chunk->version;
    }
    return due->out;
}

void collect_set_stages(struct collect *collect, uint32_t stage, uint32_t open_stage)
{
    collect->stage = stage;
    collect->open_stage = open_stage;
}

void collect_done(struct collect *collect, uint16_t slot, bool deleted)
{
    assert(slot < REGISTRY_SERVERS_MAX);
    struct due *due = &collect->due[slot];
    if (deleted && due->out > 0) {
        for (size_t i = 0; i < due->out; i++) { /* reported while they waited for deletion */
            uint32_t ref = find_suspect(collect, slot, due->chunks[i].handle);
            if (ref != 0) {
                drop_suspect(collect, ref);
            }
        }
        struct share *share = &collect->shares[slot];
        share->exceeded = share->exceeded && share->count > share->limit;
        due->ended += due->out;
        due->count -= due->out;
        memmove(due->chunks, due->chunks + due->out, due->count * sizeof(due->chunks[0]));
    }
    due->out = 0;
}

void collect_server_down(struct collect *collect, uint16_t slot)
{
    assert(slot < REGISTRY_SERVERS_MAX);
    struct due *due = &collect->due[slot];
    free(due->chunks);
    *due = (struct due){.ended = due->ended + due->count};
}

void collect_tick(struct collect *collect, uint64_t now_ms)
{
    for (uint32_t i = 0; i < FORGET_SLICE && collect->oldest != 0; i++) {
        uint64_t age_ms = now_ms - suspect_at(collect, collect->oldest)->first_ms;
        if (age_ms <= FORGET_FACTOR * collect->quarantine_ms) {
            break;
        }
        drop_suspect(collect, collect->oldest);
    }
}

size_t collect_due_count(const struct collect *collect, uint16_t slot)
{
    return collect->due[slot].count;
}

size_t collect_suspects(const struct collect *collect, uint16_t slot)
{
    return collect->shares[slot].count;
}

size_t collect_quarantined(const struct collect *collect)
{
    return collect->index.count;
}

size_t collect_orphans(const struct collect *collect, uint64_t *at, struct collect_orphan *ret_list,
                       size_t max)
{
    uint32_t ref = collect->oldest;
    for (uint64_t i = 0; i < *at && ref != 0; i++) {
        ref = suspect_at(collect, ref)->newer;
    }
    size_t count = 0;
    for (; ref != 0 && count < max; ref = suspect_at(collect, ref)->newer) {
        const struct suspect *suspect = suspect_at(collect, ref);
        ret_list[count++] = (struct collect_orphan){
            .handle = suspect->handle,
            .slot = suspect->slot,
            .first_ms = suspect->first_ms,
        };
    }
    *at += count;
    return count;
}
