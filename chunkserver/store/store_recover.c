/*
 * Recovery, which is how every open goes: log and index are opened, the log's tail is replayed
 * (store_replay.c), then it is judged which chunks have lost something:
 *
 *   - a database that does not open, and is set aside when this is durable: chunks with bytes in
 *     it are corrupt;
 *   - a break in a chunk's chain of records, or a claim of the index that did not come true;
 *   - a gap that the surviving index cannot explain (it ends before the gap does, or a replay that
 *     was cut off has written over it): every chunk without a record behind the gap may be
 *     concerned, so all of them are.
 *
 * A corrupt chunk is not served; the master learns of it and has it repaired from other replicas.
 * An index with a damaged table or manifest is thrown away and made again from the whole log.
 *
 * A database that is missing is no damage: it may come back. If it is needed, the open fails before
 * it changes anything, until the database is there or an operator accepts the loss.
 */
#include "store_replay.h"

#include <errno.h>
#include <fcntl.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/stat.h>
#include <unistd.h>

#include "common/base/base.h"

static void path_in(const struct store *store, const char *name, char ret_path[STORE_PATH_MAX + 16])
{
    snprintf(ret_path, STORE_PATH_MAX + 16, "%s/%s", store->path, name);
}

static enum gfs_err format_write(const struct store *store, const char *path)
{
    int fd = open(path, O_CREAT | O_EXCL | O_WRONLY | O_CLOEXEC, 0644);
    if (fd < 0)
        return errno == ENOSPC ? GFS_ERR_NO_SPACE : GFS_ERR_LOCAL;
    ssize_t size = (ssize_t)strlen(STORE_FORMAT_TEXT);
    bool good = write(fd, STORE_FORMAT_TEXT, (size_t)size) == size && fsync(fd) == 0;
    close(fd);
    return good ? store_dir_sync(store->path) : GFS_ERR_LOCAL;
}

static enum gfs_err format_check(const struct store *store)
{
    char path[STORE_PATH_MAX + 16];
    char text[64] = "";
    path_in(store, STORE_FORMAT_NAME, path);
    int fd = open(path, O_RDONLY | O_CLOEXEC);
    if (fd < 0)
        return errno == ENOENT ? format_write(store, path) : GFS_ERR_LOCAL;
    ssize_t size = read(fd, text, sizeof(text) - 1);
    close(fd);
    if (size < 0)
        return GFS_ERR_LOCAL;
    /* A crash may have cut off its first writing: nothing else was there then. */
    if (size == 0)
        return unlink(path) == 0 ? format_write(store, path) : GFS_ERR_LOCAL;
    return strcmp(text, STORE_FORMAT_TEXT) == 0 ? GFS_OK : GFS_ERR_BAD_FORMAT;
}

/* With watermark 0 nothing in the index can be relied on, not even that it is all there. */
static enum gfs_err index_open(struct store *store, bool fresh, struct store_replay *replay)
{
    char path[STORE_PATH_MAX + 16];
    path_in(store, STORE_INDEX_NAME, path);
    enum gfs_err err = store_index_open(path, fresh, &store->index);
    if (err == GFS_OK)
        err = store_index_marks(store->index, &replay->marks);
    if (err == GFS_OK)
        err = store_index_load(store->index, &store->table);
    replay->rebuild = replay->marks.watermark_seq == 0;
    return err;
}

/* ---- what was lost --------------------------------------------------------------------------- */

static enum gfs_err claims_collect(struct store_replay *replay)
{
    const struct store_table *table = &replay->store->table;
    for (const struct store_entry *entry = store_table_at_least(table, 0); entry != NULL;
         entry = entry->handle == UINT64_MAX ? NULL
                                             : store_table_at_least(table, entry->handle + 1)) {
        if (entry->state_seq <= replay->marks.watermark_seq)
            continue;
        if (!ARRAY_RESERVE(replay->claims, replay->claim_cap, replay->claim_count + 1)) {
            return GFS_ERR_NO_MEMORY;
        }
        replay->claims[replay->claim_count++] =
            (struct store_claim){.handle = entry->handle, .seq = entry->state_seq};
    }
    return GFS_OK;
}

static void claims_judge(struct store_replay *replay)
{
    for (size_t i = 0; i < replay->claim_count; i++) {
        struct store_entry *entry =
            store_table_find(&replay->store->table, replay->claims[i].handle);
        if (entry != NULL &&
            (entry->state_seq < replay->claims[i].seq || !(entry->flags & STORE_ENTRY_REPLAYED)))
            entry->flags |= STORE_ENTRY_CORRUPT;
    }
}

/* For every extent of a chunk; db is NULL where it was destroyed. */
static enum gfs_err extents_visit(struct store *store,
                                  void (*visit)(struct store_entry *entry, struct store_db *db))
{
    struct store_block_iter iter;
    enum gfs_err err = store_block_iter_start(store->index, &iter);
    if (err != GFS_OK)
        return err;
    struct store_extent extents[STORE_EXTENTS_MAX];
    uint64_t handle;
    uint32_t block;
    size_t count;
    store_block_iter_seek(&iter, 0, 0);
    while ((err = store_block_iter_next(&iter, &handle, &block, extents, &count)) == GFS_OK) {
        struct store_entry *entry = store_table_find(&store->table, handle);
        for (size_t i = 0; i < count && entry != NULL; i++)
            visit(entry, store_set_find(store->log.set, extents[i].seq));
    }
    store_block_iter_release(&iter);
    return err == GFS_ERR_NOT_FOUND ? GFS_OK : err;
}

static void mark_if_lost(struct store_entry *entry, struct store_db *db)
{
    if (db == NULL || !store_db_is_usable(db))
        entry->flags |= STORE_ENTRY_CORRUPT;
}

/* Chunks with bytes in a database that has just been set aside. */
static enum gfs_err aside_judge(struct store_replay *replay)
{
    const struct store_set *set = replay->store->log.set;
    bool any = false;
    for (size_t i = 0; i < set->count; i++)
        any = any || (!store_db_is_usable(set->dbs[i]) && !set->dbs[i]->bad_before);
    return any ? extents_visit(replay->store, mark_if_lost) : GFS_OK;
}

/* Marks go to the index now and, once the threads run, to the log. */
static enum gfs_err marks_keep(struct store_replay *replay, const struct store_table *table)
{
    struct store *store = replay->store;
    struct kv_batch *batch = kv_batch_new();
    store->recovered = malloc((table->count + 1) * sizeof(*store->recovered));
    enum gfs_err err = batch != NULL && store->recovered != NULL ? GFS_OK : GFS_ERR_NO_MEMORY;
    bool unexplained = replay->gap && (replay->marks.applied_seq < replay->gap_last ||
                                       replay->marks.replayed_seq != 0);
    for (struct store_entry *entry = store_table_at_least(table, 0); entry != NULL && err == GFS_OK;
         entry = entry->handle == UINT64_MAX ? NULL
                                             : store_table_at_least(table, entry->handle + 1)) {
        if (unexplained && entry->state_seq < replay->gap_last)
            entry->flags |= STORE_ENTRY_CORRUPT;
        if (entry->state_seq > replay->last_seq || (entry->flags & STORE_ENTRY_BROKEN))
            entry->flags |= STORE_ENTRY_CORRUPT;
        entry->flags &= ~(uint32_t)(STORE_ENTRY_REPLAYED | STORE_ENTRY_BROKEN);
        if (!(entry->flags & STORE_ENTRY_CORRUPT))
            continue;
        store_index_put_chunk(batch, entry);
        if (replay->gap || replay->aside)
            store->recovered[store->recovered_count++] = entry->handle;
    }
    if (err == GFS_OK && kv_batch_count(batch) > 0)
        err = store_index_write(store->index, batch);
    kv_batch_free(batch);
    return err;
}

/* Chunks that were being written shortly before the end. */
static enum gfs_err doubts_collect(struct store *store, uint64_t settled_seq)
{
    const struct store_table *table = &store->table;
    size_t cap = 0;
    for (const struct store_entry *entry = store_table_at_least(table, 0); entry != NULL;
         entry = entry->handle == UINT64_MAX ? NULL
                                             : store_table_at_least(table, entry->handle + 1)) {
        /* A version set since proves nothing: its round may have been given up. */
        if (entry->state_seq <= settled_seq || (uint32_t)entry->serial == 0)
            continue;
        if (!ARRAY_RESERVE(store->doubts, cap, store->doubt_count + 1)) {
            return GFS_ERR_NO_MEMORY;
        }
        store->doubts[store->doubt_count++] =
            (struct store_doubt){.handle = entry->handle, .version = entry->version};
    }
    return GFS_OK;
}

/* ---- all of it ------------------------------------------------------------------------------- */

/* Databases that are in the index, or listed where there is none, and not in the directory. */
static enum gfs_err gone_find(struct store *store, struct store_replay *replay)
{
    size_t count = store->log.set->count;
    enum gfs_err err = replay->rebuild ? store_log_add_listed(&store->log) : GFS_OK;
    if (err != GFS_OK)
        return err;
    replay->aside = replay->aside || store->log.set->count > count;
    uint64_t seq = 0;
    while ((err = store_index_next_db(store->index, seq, &seq)) == GFS_OK) {
        const struct store_db *db = store_set_find(store->log.set, seq);
        if (db == NULL || db->first_seq != seq) {
            err = store_log_add_gone(&store->log, seq);
            if (err != GFS_OK)
                return err;
            replay->aside = true;
        }
        seq++;
    }
    return err == GFS_ERR_NOT_FOUND ? GFS_OK : err;
}

static void note_if_needed(struct store_entry *entry, struct store_db *db)
{
    if (db != NULL && !(entry->flags & STORE_ENTRY_CORRUPT))
        db->is_needed = true;
}

/* NOT_FOUND: one that is gone has bytes of a good chunk, or may have records to be replayed. One
 * that was set aside, and deleted since, has neither. */
static enum gfs_err gone_check(struct store *store, uint64_t watermark_seq)
{
    const struct store_set *set = store->log.set;
    char marker[STORE_PATH_MAX + 16];
    path_in(store, STORE_ACCEPT_LOSS_NAME, marker);
    bool any = false;
    for (size_t i = 0; i < set->count; i++)
        any = any || set->dbs[i]->is_gone;
    if (!any || access(marker, F_OK) == 0)
        return GFS_OK;
    enum gfs_err err = extents_visit(store, note_if_needed);
    if (err != GFS_OK)
        return err;
    struct store_missing missing = {0};
    for (size_t i = 0; i < set->count; i++) {
        const struct store_db *db = set->dbs[i];
        if (db->is_gone && (db->is_needed || db->upto_seq > watermark_seq) &&
            missing.databases++ == 0)
            snprintf(missing.name, sizeof(missing.name), "%s", strrchr(db->path, '/') + 1);
    }
    if (store->opts.ret_missing != NULL)
        *store->opts.ret_missing = missing;
    return missing.databases > 0 ? GFS_ERR_NOT_FOUND : GFS_OK;
}

/* It holds for one start: a power cut must not bring it back. */
static enum gfs_err accept_loss_end(const struct store *store)
{
    char marker[STORE_PATH_MAX + 16];
    path_in(store, STORE_ACCEPT_LOSS_NAME, marker);
    if (unlink(marker) != 0)
        return errno == ENOENT ? GFS_OK : GFS_ERR_LOCAL;
    return store_dir_sync(store->path);
}

static enum gfs_err gone_forget(const struct store *store)
{
    const struct store_set *set = store->log.set;
    enum gfs_err err = GFS_OK;
    for (size_t i = 0; err == GFS_OK && i < set->count; i++)
        if (set->dbs[i]->is_gone)
            err = store_index_forget_db(store->index, set->dbs[i]->first_seq);
    return err;
}

static enum gfs_err log_open(struct store *store, struct store_replay *replay)
{
    struct store_log_options opts = {
        .medium = store->opts.data_log != NULL ? store_log_medium(store->opts.data_log) : NULL,
        .write_buffer_bytes = store->opts.write_buffer_bytes,
        .db_max_bytes = store->opts.data_db_max_bytes,
        .needed_seq = store->opts.convert ? 0 : replay->marks.watermark_seq + 1,
        .open_max = store->opts.data_dbs_open,
        .sync = store->opts.sync,
    };
    enum gfs_err err = store_log_open(&store->log, store->path, &opts);
    for (size_t i = 0; err == GFS_OK && i < store->log.set->count; i++) {
        struct store_db *db = store->log.set->dbs[i];
        store->damage.databases += !store_db_is_usable(db) && !db->bad_before;
        /* Also with watermark 0: the replay subtracts the extents that it finds in the index. */
        err = store_index_load_db(store->index, db);
    }
    replay->aside = store->damage.databases > 0;
    /* Also with watermark 0: a database that the index names did exist. */
    if (err == GFS_OK)
        err = gone_find(store, replay);
    if (err == GFS_OK)
        err = gone_check(store, replay->marks.watermark_seq);
    if (err == GFS_OK)
        err = store_log_remove_empty(&store->log);
    /* The last life may have been killed before the name of its newest database was durable. */
    if (err == GFS_OK)
        err = store_dir_sync(store->path);
    return err;
}

/* The index now knows of every gap there is: the next open need not explain them again. */
static enum gfs_err applied_put(struct store *store, uint64_t seq)
{
    struct kv_batch *batch = kv_batch_new();
    if (batch == NULL)
        return GFS_ERR_NO_MEMORY;
    store_index_put_applied(batch, seq);
    store_index_put_replayed(batch, 0);
    enum gfs_err err = store_index_write(store->index, batch);
    kv_batch_free(batch);
    return err;
}

static enum gfs_err recover_finish(struct store *store, struct store_replay *replay)
{
    const struct store_set *set = store->log.set;
    uint64_t last = replay->last_seq;
    if (replay->gap && replay->gap_last > last)
        last = replay->gap_last;
    const struct store_db *end = set->count > 0 ? set->dbs[set->count - 1] : NULL;
    bool fresh =
        end == NULL || !store_db_is_usable(end) || end->suspect || end->end_seq != 0 || replay->gap;
    /* An empty last database has a first sequence of its own to begin with. */
    if (end != NULL && last < end->first_seq - 1)
        last = end->first_seq - 1;
    if (fresh && end != NULL && last < end->first_seq)
        last = end->first_seq;
    store_log_start(&store->log, last + 1, fresh);
    store->applied_seq = last;
    enum gfs_err err = applied_put(store, last);
    if (err == GFS_OK)
        err = gone_forget(store);
    /* This starts LevelDB's only background thread, unless it runs already, with our priority.
     * Bulk commits wait for that thread, so it must not inherit the keeper's low one. */
    if (err == GFS_OK)
        err = store_index_advance(store->index, last);
    /* Damage to the index's log must not repeat a rebuild, or a replay of what is given up now. */
    if (err == GFS_OK && (replay->rebuild || replay->gap || replay->aside)) {
        err = store_index_flush(store->index);
    }
    if (err != GFS_OK)
        return err;
    store->watermark_seq = last;
    store->damage.chunks = store->recovered_count;
    store->damage.index_rebuilt = !replay->marks.has_watermark && set->count > 0;
    store_log_set_aside(&store->log);
    err = store_log_relist(&store->log);
    if (err != GFS_OK)
        return err;
    char marker[STORE_PATH_MAX + 16];
    path_in(store, STORE_REBUILD_NAME, marker);
    if (unlink(marker) != 0 && errno != ENOENT)
        return GFS_ERR_LOCAL;
    store_counters_refresh(store, 0);
    return accept_loss_end(store);
}

static enum gfs_err recover_once(struct store *store, bool fresh)
{
    struct store_replay replay = {.store = store};
    enum gfs_err err = index_open(store, fresh, &replay);
    if (err == GFS_OK)
        err = log_open(store, &replay);
    if (err == GFS_OK)
        err = store_delta_init(&store->delta, store->index, &store->table, store->log.set);
    if (err == GFS_OK)
        err = claims_collect(&replay);
    if (err == GFS_OK)
        err = store_replay_run(&replay);
    if (err != GFS_OK)
        goto out;
    claims_judge(&replay);
    err = aside_judge(&replay);
    if (err == GFS_OK)
        err = marks_keep(&replay, &store->table);
    if (err == GFS_OK)
        err = doubts_collect(store, replay.marks.settled_seq);
    if (err == GFS_OK)
        err = recover_finish(store, &replay);
out:
    free(replay.claims);
    free(replay.carried);
    return err;
}

/* Back to where recovery began. */
static void recover_undo(struct store *store)
{
    store_delta_release(&store->delta);
    store_log_release(&store->log);
    store_index_close(store->index);
    store->index = NULL;
    store_table_release(&store->table);
    free(store->recovered);
    store->recovered = NULL;
    store->recovered_count = 0;
    free(store->doubts);
    store->doubts = NULL;
    store->doubt_count = 0;
    store->damage = (struct store_damage){0};
}

enum gfs_err store_recover(struct store *store)
{
    char marker[STORE_PATH_MAX + 16];
    path_in(store, STORE_REBUILD_NAME, marker);
    enum gfs_err err = format_check(store);
    if (err != GFS_OK)
        return err;
    bool fresh = access(marker, F_OK) == 0;
    err = recover_once(store, fresh);
    if (err != GFS_OK && store_index_is_lost(store->index))
        store_rebuild_mark(store);
    /* Damage in the data log is no error here: only the index makes recovery fail as CORRUPT. One
     * that could not be read for another reason stays as it is. */
    if (err != GFS_ERR_CORRUPT || fresh)
        return err;
    recover_undo(store);
    return recover_once(store, true);
}
