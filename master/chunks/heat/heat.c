#include "heat.h"

#include <stdlib.h>
#include <uthash.h>

#include "common/base/base.h"

struct heat_teller {
    uint16_t server;
    uint32_t reads_s;
    uint64_t at_ms; /* 0: free */
};

struct heat_chunk {
    uint64_t handle;
    uint32_t copies;
    uint32_t extra;
    uint32_t reads_s;  /* all together, at the last look */
    uint64_t rises_ms; /* wants more since then; 0: it does not */
    uint64_t falls_ms; /* needs less since then; 0: it does not */
    bool changed;
    uint32_t told_extra; /* with the last change */
    uint32_t former;     /* the most that it had lately; until trimmed_ms */
    uint64_t trimmed_ms;
    struct heat_teller tellers[HEAT_TELLERS_MAX];
    UT_hash_handle hh;
};

struct heat {
    struct heat_chunk *chunks; /* hash */
    uint32_t changed;
};

enum gfs_err heat_new(struct heat **ret_heat)
{
    struct heat *heat = calloc(1, sizeof(*heat));
    if (heat == NULL) {
        return GFS_ERR_NO_MEMORY;
    }
    *ret_heat = heat;
    return GFS_OK;
}

static void drop(struct heat *heat, struct heat_chunk *take_chunk)
{
    heat->changed -= take_chunk->changed;
    HASH_DEL(heat->chunks, take_chunk);
    free(take_chunk);
}

void heat_free(struct heat *heat)
{
    if (heat == NULL) {
        return;
    }
    HASH_FREE_ALL(heat->chunks);
    free(heat);
}

static struct heat_chunk *find(const struct heat *heat, uint64_t handle)
{
    struct heat_chunk *chunk;
    HASH_FIND(hh, heat->chunks, &handle, sizeof(handle), chunk);
    return chunk;
}

static bool is_fresh(const struct heat_teller *teller, uint64_t now_ms)
{
    return teller->at_ms != 0 && now_ms < teller->at_ms + HEAT_FRESH_MS;
}

static uint32_t sum(const struct heat_chunk *chunk, uint64_t now_ms)
{
    uint64_t reads_s = 0;
    for (uint32_t i = 0; i < HEAT_TELLERS_MAX; i++) {
        if (is_fresh(&chunk->tellers[i], now_ms)) {
            reads_s += chunk->tellers[i].reads_s;
        }
    }
    return reads_s < UINT32_MAX ? (uint32_t)reads_s : UINT32_MAX;
}

/* NULL: no room. */
static struct heat_chunk *add(struct heat *heat, uint64_t handle)
{
    struct heat_chunk *chunk =
        HASH_COUNT(heat->chunks) < HEAT_CHUNKS_MAX ? calloc(1, sizeof(*chunk)) : NULL;
    if (chunk != NULL) {
        chunk->handle = handle;
        HASH_ADD(hh, heat->chunks, handle, sizeof(chunk->handle), chunk);
    }
    return chunk;
}

void heat_told(struct heat *heat, const struct heat_limits *limits, uint16_t server,
               uint64_t handle, uint32_t copies, uint32_t reads_s, uint64_t now_ms)
{
    struct heat_chunk *chunk = find(heat, handle);
    if (chunk == NULL && reads_s < limits->reads_s / 2) {
        return;
    }
    if (chunk == NULL) {
        chunk = add(heat, handle);
    }
    if (chunk == NULL) {
        return;
    }
    chunk->copies = copies;
    struct heat_teller *place = NULL;
    for (uint32_t i = 0; i < HEAT_TELLERS_MAX; i++) {
        struct heat_teller *teller = &chunk->tellers[i];
        if (teller->at_ms != 0 && teller->server == server) {
            place = teller;
            break;
        }
        if (place == NULL && !is_fresh(teller, now_ms)) {
            place = teller;
        }
    }
    if (place != NULL) {
        *place = (struct heat_teller){.server = server, .reads_s = reads_s, .at_ms = now_ms};
    }
}

/* Replicas beyond the goal so that each has at most reads_s; 0 for a chunk like the others. */
static uint32_t extra_for(const struct heat_limits *limits, const struct heat_chunk *chunk,
                          uint64_t reads_s, uint64_t all_reads_s)
{
    uint64_t others = limits->chunk_count > 1 ? limits->chunk_count - 1 : 1;
    uint64_t others_reads_s = all_reads_s > chunk->reads_s ? all_reads_s - chunk->reads_s : 0;
    uint64_t replicas;
    if (limits->reads_s == 0 || chunk->reads_s <= HEAT_FAR * others_reads_s / others) {
        return 0;
    }
    replicas = (reads_s + limits->reads_s - 1) / limits->reads_s;
    if (replicas <= chunk->copies) {
        return 0;
    }
    replicas -= chunk->copies;
    return replicas < limits->extra_max ? (uint32_t)replicas : limits->extra_max;
}

static void set_extra(struct heat *heat, struct heat_chunk *chunk, uint32_t extra, uint64_t now_ms)
{
    if (extra < chunk->extra) {
        chunk->former = chunk->extra > chunk->former ? chunk->extra : chunk->former;
        chunk->trimmed_ms = now_ms + HEAT_TRIM_MS;
    }
    chunk->extra = extra;
    chunk->rises_ms = chunk->falls_ms = 0;
    heat->changed += !chunk->changed;
    chunk->changed = true;
}

static void look(struct heat *heat, const struct heat_limits *limits, struct heat_chunk *chunk,
                 uint64_t all_reads_s, uint64_t now_ms)
{
    uint32_t more = extra_for(limits, chunk, chunk->reads_s, all_reads_s);
    uint32_t enough = extra_for(limits, chunk, 2ull * chunk->reads_s, all_reads_s);
    if (more <= chunk->extra) {
        chunk->rises_ms = 0;
    } else if (chunk->rises_ms == 0) {
        chunk->rises_ms = now_ms;
    } else if (now_ms >= chunk->rises_ms + HEAT_RISE_MS) {
        set_extra(heat, chunk, more, now_ms);
    }
    if (enough >= chunk->extra) {
        chunk->falls_ms = 0;
    } else if (chunk->falls_ms == 0) {
        chunk->falls_ms = now_ms;
    } else if (now_ms >= chunk->falls_ms + limits->cool_ms) {
        set_extra(heat, chunk, enough, now_ms);
    }
}

void heat_tick(struct heat *heat, const struct heat_limits *limits, uint64_t now_ms)
{
    struct heat_chunk *chunk, *next;
    uint64_t all_reads_s = 0;
    HASH_ITER (hh, heat->chunks, chunk, next) {
        chunk->reads_s = sum(chunk, now_ms);
        all_reads_s += chunk->reads_s;
    }
    HASH_ITER (hh, heat->chunks, chunk, next) {
        look(heat, limits, chunk, all_reads_s, now_ms);
        if (now_ms >= chunk->trimmed_ms) {
            chunk->former = 0;
        }
        if (chunk->reads_s == 0 && chunk->extra == 0 && chunk->former == 0 && !chunk->changed) {
            drop(heat, chunk);
        }
    }
}

uint32_t heat_extra(const struct heat *heat, uint64_t handle)
{
    const struct heat_chunk *chunk =
        heat != NULL && heat->chunks != NULL ? find(heat, handle) : NULL;
    return chunk != NULL ? chunk->extra : 0;
}

uint32_t heat_extra_lately(const struct heat *heat, uint64_t handle)
{
    const struct heat_chunk *chunk =
        heat != NULL && heat->chunks != NULL ? find(heat, handle) : NULL;
    if (chunk == NULL) {
        return 0;
    }
    return chunk->extra > chunk->former ? chunk->extra : chunk->former;
}

uint32_t heat_count(const struct heat *heat)
{
    struct heat_chunk *chunk, *next;
    uint32_t count = 0;
    HASH_ITER (hh, heat->chunks, chunk, next) {
        count += chunk->extra > 0;
    }
    return count;
}

size_t heat_keep(const struct heat *heat, struct heat_kept ret_kept[HEAT_CHUNKS_MAX])
{
    struct heat_chunk *chunk, *next;
    size_t count = 0;
    HASH_ITER (hh, heat->chunks, chunk, next) {
        if (chunk->extra > 0) {
            ret_kept[count++] = (struct heat_kept){.handle = chunk->handle, .extra = chunk->extra};
        }
    }
    return count;
}

void heat_restore(struct heat *heat, const struct heat_kept *kept)
{
    struct heat_chunk *chunk = find(heat, kept->handle) == NULL ? add(heat, kept->handle) : NULL;
    if (chunk != NULL) {
        chunk->extra = chunk->told_extra = kept->extra;
    }
}

bool heat_next_change(struct heat *heat, struct heat_change *ret_change)
{
    struct heat_chunk *chunk, *next;
    if (heat->changed == 0) {
        return false;
    }
    HASH_ITER (hh, heat->chunks, chunk, next) {
        if (!chunk->changed) {
            continue;
        }
        chunk->changed = false;
        heat->changed--;
        *ret_change = (struct heat_change){
            .handle = chunk->handle,
            .before = chunk->told_extra,
            .extra = chunk->extra,
            .reads_s = chunk->reads_s,
        };
        chunk->told_extra = chunk->extra;
        return true;
    }
    return false;
}
