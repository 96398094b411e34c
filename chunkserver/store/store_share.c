/*
 * Moving of bytes that copies of a chunk share: written once, and every holder gets a MAP record
 * that says where its block is now, so that they go on sharing. When the holders have the same
 * extents, and no other chunk any of these, the block becomes one record, its fragments merged;
 * else only the one record is moved, as far as any of them needs it.
 */
#include <stdlib.h>
#include <string.h>

#include "common/base/base.h"
#include "store_impl.h"

#define STORE_MEMBERS_STEP 1024u /* chunks looked at with the table's lock held */

void store_task_free(struct store_task *task)
{
    if (task == NULL)
        return;
    for (size_t i = 0; i < task->holder_count; i++) {
        free(task->holders[i].before);
        free(task->holders[i].map_bytes);
    }
    free(task->holders);
    free(task->extents);
    free(task->data);
    free(task);
}

enum gfs_err store_rewrite_make(const struct store_set *set, const struct store_entry *entry,
                                uint32_t block, const struct store_extent *extents, size_t count,
                                struct store_task **ret_task)
{
    struct store_task *task = calloc(1, sizeof(*task));
    if (task == NULL) {
        return GFS_ERR_NO_MEMORY;
    }
    task->kind = STORE_TASK_REWRITE;
    task->handle = entry->handle;
    task->block = block;
    task->extent_count = count;
    task->extents = malloc(count * sizeof(*extents));
    enum gfs_err err = GFS_ERR_NO_MEMORY;
    if (task->extents != NULL) {
        memcpy(task->extents, extents, count * sizeof(*extents));
        err = store_block_assemble(set, entry->family, block, extents, count, &task->data,
                                   &task->start_bytes, &task->length_bytes, &task->crc);
    }
    if (err != GFS_OK) {
        store_task_free(task);
        return err;
    }
    *ret_task = task;
    return GFS_OK;
}

uint64_t store_share_overhead(const struct store_task *task)
{
    uint64_t bytes = 0;
    uint32_t live = 0;
    for (size_t i = 0; i < task->holder_count; i++) {
        const struct store_holder *holder = &task->holders[i];
        uint32_t moved = 0;
        for (size_t k = 0; k < holder->after_count; k++) {
            moved +=
                holder->after[k].seq != holder->before[k].seq ? holder->after[k].length_bytes : 0;
        }
        live = moved > live ? moved : live;
        /* A map has one entry for each extent, and a header that is shorter than one. */
        bytes += (holder->after_count + 1) * STORE_EXTENT_BYTES;
    }
    return bytes + task->length_bytes - live;
}

static bool refers(const struct store_extent *extents, size_t count, uint64_t seq)
{
    for (size_t i = 0; i < count; i++) {
        if (extents[i].seq == seq)
            return true;
    }
    return false;
}

/* Every chunk that has bytes in the block. */
static enum gfs_err holder_add(struct store *store, struct store_task *task, uint64_t handle)
{
    struct store_extent extents[STORE_EXTENTS_MAX];
    size_t count;
    enum gfs_err err = store_index_block(store->index, handle, task->block, extents, &count);
    if (err != GFS_OK)
        return store_index_unread(store, err);
    if (count == 0)
        return GFS_OK;
    struct store_extent *both = malloc(2 * count * sizeof(*both));
    if (both == NULL)
        return GFS_ERR_NO_MEMORY;
    memcpy(both, extents, count * sizeof(*both));
    memcpy(both + count, extents, count * sizeof(*both));
    task->holders[task->holder_count++] = (struct store_holder){
        .handle = handle,
        .before = both,
        .before_count = count,
        .after = both + count,
        .after_count = count,
    };
    return GFS_OK;
}

/* Moves the holders that refer to the record to the front. Returns their number. */
static size_t holders_sort(struct store_task *task, uint64_t seq)
{
    size_t front = 0;
    for (size_t i = 0; i < task->holder_count; i++) {
        struct store_holder holder = task->holders[i];
        if (!refers(holder.before, holder.before_count, seq))
            continue;
        task->holders[i] = task->holders[front];
        task->holders[front++] = holder;
    }
    return front;
}

/* Does any of the others refer to a record that the first one refers to? */
static bool any_shares(const struct store_holder *first, const struct store_holder *others,
                       size_t count)
{
    for (size_t i = 0; i < count; i++) {
        for (size_t k = 0; k < first->before_count; k++) {
            if (refers(others[i].before, others[i].before_count, first->before[k].seq))
                return true;
        }
    }
    return false;
}

static void holders_cut(struct store_task *task, size_t count)
{
    while (task->holder_count > count)
        free(task->holders[--task->holder_count].before);
}

static bool is_alike(const struct store_task *task)
{
    const struct store_holder *first = &task->holders[0];
    for (size_t i = 1; i < task->holder_count; i++) {
        const struct store_holder *other = &task->holders[i];
        if (!store_extents_equal(other->before, other->before_count, first->before,
                                 first->before_count)) {
            return false;
        }
    }
    return true;
}

/* Moving the whole block writes at most twice what these records have of it. */
static bool is_mostly_in(const struct store_holder *holder, uint64_t from_seq, uint64_t upto_seq)
{
    const struct store_extent *last = &holder->before[holder->before_count - 1];
    uint32_t span = last->start_bytes + last->length_bytes - holder->before[0].start_bytes;
    return 2 * store_extents_bytes(holder->before, holder->before_count, from_seq, upto_seq) >=
           span;
}

static void after_whole(struct store_task *task)
{
    for (size_t i = 0; i < task->holder_count; i++) {
        task->holders[i].after[0] = (struct store_extent){
            .start_bytes = task->start_bytes,
            .length_bytes = task->length_bytes,
        };
        task->holders[i].after_count = 1;
    }
}

/* Points the holders at the new record; returns the range of the old one that they need. */
static struct store_extent after_replace(struct store_task *task, uint64_t seq)
{
    uint32_t from = UINT32_MAX;
    uint32_t to = 0;
    for (size_t i = 0; i < task->holder_count; i++) {
        struct store_holder *holder = &task->holders[i];
        for (size_t k = 0; k < holder->after_count; k++) {
            struct store_extent *extent = &holder->after[k];
            if (extent->seq != seq)
                continue;
            uint32_t end = extent->start_bytes + extent->length_bytes;
            extent->seq = 0;
            from = extent->start_bytes < from ? extent->start_bytes : from;
            to = end > to ? end : to;
        }
    }
    return (struct store_extent){.seq = seq, .start_bytes = from, .length_bytes = to - from};
}

static enum gfs_err bytes_read(struct store *store, struct store_task *task, uint64_t family,
                               const struct store_extent *extents, size_t count)
{
    struct store_set *set = store_set_pin(store);
    enum gfs_err err = store_block_assemble(set, family, task->block, extents, count, &task->data,
                                            &task->start_bytes, &task->length_bytes, &task->crc);
    store_set_unref(set);
    if (err != GFS_ERR_CORRUPT)
        return err;
    for (size_t i = 0; i < task->holder_count; i++)
        store_mark_corrupt(store, task->holders[i].handle);
    return err;
}

enum gfs_err store_share_make(struct store *store, const struct store_record *record,
                              const uint64_t *handles, size_t count, uint64_t merge_from_seq,
                              uint64_t merge_upto_seq, bool *ret_alike,
                              struct store_task **ret_task)
{
    struct store_task *task = calloc(1, sizeof(*task));
    if (task == NULL)
        return GFS_ERR_NO_MEMORY;
    task->kind = STORE_TASK_SHARE;
    task->block = record->offset_bytes >> GFS_BLOCK_SHIFT;
    task->holders = calloc(count, sizeof(*task->holders));
    enum gfs_err err = task->holders != NULL ? GFS_OK : GFS_ERR_NO_MEMORY;
    for (size_t i = 0; err == GFS_OK && i < count; i++)
        err = holder_add(store, task, handles[i]);
    if (err != GFS_OK)
        goto out;
    *ret_alike = true;
    *ret_task = NULL;
    size_t front = holders_sort(task, record->seq);
    if (front == 0)
        goto out;
    bool mixed = any_shares(&task->holders[0], task->holders + front, task->holder_count - front);
    holders_cut(task, front);
    task->handle = task->holders[0].handle;
    *ret_alike =
        !mixed && is_alike(task) &&
        (merge_from_seq == 0 || is_mostly_in(&task->holders[0], merge_from_seq, merge_upto_seq));
    if (*ret_alike) {
        const struct store_holder *first = &task->holders[0];
        err = bytes_read(store, task, record->family, first->before, first->before_count);
        after_whole(task);
    } else {
        struct store_extent needed = after_replace(task, record->seq);
        err = bytes_read(store, task, record->family, &needed, 1);
    }
    if (err == GFS_OK) {
        *ret_task = task;
        task = NULL;
    }
out:
    store_task_free(task);
    return err;
}

/* ---- who shares -------------------------------------------------------------------------------
 */

static int member_order(const void *a, const void *b)
{
    const struct store_member *left = a;
    const struct store_member *right = b;
    if (left->family != right->family)
        return left->family < right->family ? -1 : 1;
    return left->handle < right->handle ? -1 : left->handle > right->handle;
}

/* Looks at some chunks. False: at the last. */
static bool members_step(const struct store_table *table, uint64_t *from,
                         struct store_member *members, size_t *count)
{
    if (table->copy_count == 0)
        return false;
    for (unsigned i = 0; i < STORE_MEMBERS_STEP; i++) {
        const struct store_entry *entry = store_table_at_least(table, *from);
        if (entry == NULL || entry->handle == UINT64_MAX)
            return false;
        if (entry->family != entry->handle)
            members[(*count)++] =
                (struct store_member){.family = entry->family, .handle = entry->handle};
        *from = entry->handle + 1;
    }
    return true;
}

/* In steps: event loops wait for the table's lock. A copy that is made meanwhile may be missed. */
enum gfs_err store_members_collect(struct store *store, struct store_member **ret_members,
                                   size_t *ret_count)
{
    struct store_member *members = NULL;
    size_t count = 0;
    size_t cap = 0;
    uint64_t from = 0;
    bool more = true;
    while (more) {
        if (!ARRAY_RESERVE(members, cap, count + STORE_MEMBERS_STEP)) {
            free(members);
            return GFS_ERR_NO_MEMORY;
        }
        pthread_mutex_lock(&store->table_lock);
        more = members_step(&store->table, &from, members, &count);
        pthread_mutex_unlock(&store->table_lock);
    }
    qsort(members, count, sizeof(*members), member_order);
    *ret_members = members;
    *ret_count = count;
    return GFS_OK;
}
