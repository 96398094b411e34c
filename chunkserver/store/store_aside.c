/*
 * Databases that the start did not open. The keeper opens one a second, so that damage is found
 * without a reader. Damage is then handled as in recovery: every chunk with bytes in the database
 * is marked corrupt, and the database is renamed only once the marks are durable.
 */
#include "store_impl.h"

#define STORE_ASIDE_STEP_BLOCKS 1024u /* with one iterator: the committer may wait for it */

struct aside_walk {
    const struct store_db *db;
    uint64_t handle; /* where it goes on */
    uint32_t block;
    bool ended;
    uint64_t found[STORE_ASIDE_STEP_BLOCKS];
    size_t found_count;
};

static bool passes_for_good(struct store *store, uint64_t handle)
{
    struct store_chunk chunk;
    return store_chunk_get(store, handle, &chunk) == GFS_OK && !chunk.corrupt;
}

static enum gfs_err step_find(struct store *store, struct aside_walk *walk)
{
    struct store_block_iter iter;
    struct store_extent extents[STORE_EXTENTS_MAX];
    size_t count;
    walk->found_count = 0;
    enum gfs_err err = store_block_iter_start(store->index, &iter);
    if (err != GFS_OK)
        return store_index_unread(store, err);
    store_block_iter_seek(&iter, walk->handle, walk->block);
    for (size_t i = 0; i < STORE_ASIDE_STEP_BLOCKS; i++) {
        err = store_block_iter_next(&iter, &walk->handle, &walk->block, extents, &count);
        if (err != GFS_OK)
            break;
        bool is_found = walk->found_count > 0 && walk->found[walk->found_count - 1] == walk->handle;
        uint32_t bytes =
            store_extents_bytes(extents, count, walk->db->first_seq, walk->db->upto_seq);
        if (!is_found && bytes > 0 && passes_for_good(store, walk->handle))
            walk->found[walk->found_count++] = walk->handle;
    }
    store_block_iter_release(&iter);
    walk->block++;
    walk->ended = err == GFS_ERR_NOT_FOUND;
    return err == GFS_OK || walk->ended ? GFS_OK : store_index_unread(store, err);
}

/* False: not all of them are marked, for lack of space, say. */
static bool step_mark(struct store *store, const struct aside_walk *walk)
{
    size_t marked = 0;
    store_mark_all_corrupt(store, walk->found, walk->found_count);
    for (size_t i = 0; i < walk->found_count; i++)
        marked += !passes_for_good(store, walk->found[i]);
    store->late_chunks += marked;
    return marked == walk->found_count;
}

/* If interrupted, this starts over at the keeper's next check, or after a restart. */
static void db_give_up(struct store *store, struct store_db *db)
{
    struct aside_walk walk = {.db = db};
    while (!walk.ended) {
        store->glance(store);
        if (store_is_stopping(store) || step_find(store, &walk) != GFS_OK ||
            !step_mark(store, &walk))
            return;
    }
    store_db_set_aside(db);
    store->late_databases++;
}

void store_aside_watch(struct store *store)
{
    struct store_set *set = store_set_pin(store);
    store_log_tend(&store->log, set);
    for (size_t i = 0; i < set->count; i++)
        if (!store_db_is_usable(set->dbs[i]) && !set->dbs[i]->bad_before)
            db_give_up(store, set->dbs[i]);
    store_set_unref(set);
}
