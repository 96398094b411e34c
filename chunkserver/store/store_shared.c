/*
 * What copies share: the index counts the bytes of a record as alive once for each chunk that
 * refers to them. This file periodically computes the excess per database, by comparing the extents
 * of each family's members. On the keeper.
 */
#include <stdlib.h>
#include <string.h>

#include "common/base/base.h"
#include "store_impl.h"

#define STORE_SHARED_STEP_BLOCKS 4096u
#define STORE_SHARED_EXTENTS_MAX (1u << 22) /* per step; with more, the step is skipped */

struct shared_count {
    struct store *store;
    struct store_set *set;
    int64_t *over; /* of each database */
    struct store_extent *extents;
    size_t count;
    size_t cap;
    bool too_many;
};

static enum gfs_err extents_add(struct shared_count *shared, const struct store_extent *extents,
                                size_t count)
{
    if (shared->count + count > STORE_SHARED_EXTENTS_MAX) {
        shared->too_many = true;
        return GFS_OK;
    }
    if (!ARRAY_RESERVE(shared->extents, shared->cap, shared->count + count)) {
        return GFS_ERR_NO_MEMORY;
    }
    memcpy(shared->extents + shared->count, extents, count * sizeof(*extents));
    shared->count += count;
    return GFS_OK;
}

/* Blocks [from, from + STORE_SHARED_STEP_BLOCKS) of a chunk. *more: it has others behind them. */
static enum gfs_err chunk_add(struct shared_count *shared, uint64_t handle, uint32_t from,
                              bool *more)
{
    struct store_block_iter iter;
    struct store_extent extents[STORE_EXTENTS_MAX];
    enum gfs_err err = store_block_iter_start(shared->store->index, &iter);
    if (err != GFS_OK)
        return err;
    store_block_iter_seek(&iter, handle, from);
    while (err == GFS_OK) {
        uint64_t at_handle;
        uint32_t at_block;
        size_t count;
        err = store_block_iter_next(&iter, &at_handle, &at_block, extents, &count);
        if (err != GFS_OK || at_handle != handle)
            break;
        if (at_block - from >= STORE_SHARED_STEP_BLOCKS) {
            *more = true;
            break;
        }
        err = extents_add(shared, extents, count);
    }
    store_block_iter_release(&iter);
    return err == GFS_ERR_NOT_FOUND ? GFS_OK : err;
}

static int extent_order(const void *a, const void *b)
{
    const struct store_extent *left = a;
    const struct store_extent *right = b;
    if (left->seq != right->seq)
        return left->seq < right->seq ? -1 : 1;
    return left->start_bytes < right->start_bytes ? -1 : left->start_bytes > right->start_bytes;
}

static void over_add(struct shared_count *shared, uint64_t seq, uint32_t bytes)
{
    const struct store_db *db = store_set_find(shared->set, seq);
    for (size_t i = 0; db != NULL && i < shared->set->count; i++) {
        if (shared->set->dbs[i] == db)
            shared->over[i] += bytes;
    }
}

/* Counts the bytes of each record that more than one extent covers. */
static void extents_sweep(struct shared_count *shared)
{
    uint64_t seq = 0;
    uint32_t upto = 0;
    if (shared->count > 1)
        qsort(shared->extents, shared->count, sizeof(*shared->extents), extent_order);
    for (size_t i = 0; i < shared->count; i++) {
        const struct store_extent *extent = &shared->extents[i];
        uint32_t end = extent->start_bytes + extent->length_bytes;
        if (extent->seq != seq) {
            seq = extent->seq;
            upto = 0;
        }
        if (extent->start_bytes < upto)
            over_add(shared, seq, (end < upto ? end : upto) - extent->start_bytes);
        upto = end > upto ? end : upto;
    }
}

static enum gfs_err family_count(struct shared_count *shared, const struct store_member *members,
                                 size_t count)
{
    enum gfs_err err = GFS_OK;
    bool more = true;
    for (uint32_t from = 0; more && err == GFS_OK; from += STORE_SHARED_STEP_BLOCKS) {
        more = false;
        shared->count = 0;
        shared->too_many = false;
        err = chunk_add(shared, members[0].family, from, &more);
        for (size_t i = 0; i < count && err == GFS_OK; i++)
            err = chunk_add(shared, members[i].handle, from, &more);
        if (err == GFS_OK && !shared->too_many)
            extents_sweep(shared);
    }
    return err;
}

enum gfs_err store_shared_count(struct store *store)
{
    struct store_member *members = NULL;
    size_t count = 0;
    struct shared_count shared = {.store = store, .set = store_set_pin(store)};
    enum gfs_err err = store_members_collect(store, &members, &count);
    shared.over = calloc(shared.set->count + 1, sizeof(*shared.over));
    if (err == GFS_OK && shared.over == NULL)
        err = GFS_ERR_NO_MEMORY;
    for (size_t at = 0; at < count && err == GFS_OK;) {
        size_t next = at + 1;
        while (next < count && members[next].family == members[at].family)
            next++;
        store->glance(store);
        err = store_is_stopping(store) ? GFS_ERR_CANCELLED
                                       : family_count(&shared, members + at, next - at);
        at = next;
    }
    for (size_t i = 0; i < shared.set->count && err == GFS_OK; i++)
        __atomic_store_n(&shared.set->dbs[i]->shared_bytes, shared.over[i], __ATOMIC_RELAXED);
    store_set_unref(shared.set);
    free(shared.extents);
    free(shared.over);
    free(members);
    return err;
}
