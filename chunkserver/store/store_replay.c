/*
 * Replay: the records after the watermark, in order, through the same delta as in service.
 *
 * The index may be ahead of the watermark, in parts: an unsynced change can survive a power cut
 * while an older one is gone. That does no harm: every record after the watermark is applied again
 * in order, and fully overwrites its range. It also helps: the replay must reach the state that the
 * index has for each chunk, or else records were lost.
 *
 * Missing records show in three ways: the sequence has a gap; a record names as its predecessor (of
 * the same chunk) one that was not met; the index knows of a newer record of the chunk than the
 * log.
 */
#include <stdlib.h>
#include <string.h>

#include "store_replay.h"

#include "common/base/base.h"

#define STORE_REPLAY_STEP 1024

static void gap_note(struct store_replay *replay, uint64_t first, uint64_t last)
{
    if (first > last)
        return;
    if (!replay->gap || first < replay->gap_first)
        replay->gap_first = first;
    if (!replay->gap || last > replay->gap_last)
        replay->gap_last = last;
    replay->gap = true;
}

/* A start that is cut off here must not make the next one believe that the log ended earlier, or
 * that the index still knows which chunks had later records. */
static enum gfs_err pending_flush(struct store_replay *replay)
{
    struct store *store = replay->store;
    uint64_t last = replay->last_seq;
    if (replay->pending == 0)
        return GFS_OK;
    store_index_put_replayed(store->delta.batch, last);
    enum gfs_err err = store_delta_write(&store->delta, max_u64(last, replay->marks.applied_seq));
    if (err == GFS_OK)
        err = store_delta_publish(&store->delta, &store->table);
    store_delta_clear(&store->delta, store->log.set);
    replay->pending = 0;
    return err;
}

/* May the record follow what the replay knows of its chunk? */
static bool chain_holds(const struct store_replay *replay, const struct store_delta_chunk *chunk,
                        const struct store_record *record)
{
    bool met = chunk->entry.flags & STORE_ENTRY_REPLAYED;
    if (record->prev_seq == (chunk->exists ? chunk->entry.state_seq : 0))
        return true;
    if (record->prev_seq <= replay->marks.watermark_seq)
        return !met || record->prev_seq == 0;
    /* Only what was destroyed by compaction may be missing, and that only when all is replayed. */
    return replay->rebuild && store_set_find(replay->store->log.set, record->prev_seq) == NULL;
}

static enum gfs_err record_apply(struct store_replay *replay, const struct store_record *record)
{
    struct store_delta *delta = &replay->store->delta;
    if (record->kind == STORE_RECORD_HEAD || (record->flags & STORE_RECORD_CARRIED))
        return GFS_OK;
    struct store_delta_chunk *chunk;
    enum gfs_err err = store_delta_chunk(delta, record->handle, &chunk);
    if (err != GFS_OK)
        return err;
    bool holds = chain_holds(replay, chunk, record);
    err = store_delta_state(delta, record);
    if (err == GFS_OK)
        err = store_delta_blocks(delta, record);
    chunk->entry.flags |= STORE_ENTRY_REPLAYED;
    bool blind = (record->flags & STORE_RECORD_MAPPED) && record->map == NULL;
    if ((!holds || blind) && chunk->exists)
        chunk->entry.flags |= STORE_ENTRY_CORRUPT | STORE_ENTRY_BROKEN;
    replay->pending++;
    return err;
}

/* Applies carried records at their original positions in the log, whose databases are gone. */
static enum gfs_err carried_apply(struct store_replay *replay, uint64_t before_seq)
{
    struct store_delta *delta = &replay->store->delta;
    while (replay->carried_next < replay->carried_count &&
           replay->carried[replay->carried_next].as_of < before_seq) {
        struct store_record record = replay->carried[replay->carried_next++];
        record.seq = record.as_of;
        record.flags &= ~(uint32_t)STORE_RECORD_CARRIED;
        enum gfs_err err = store_delta_state(delta, &record);
        if (err == GFS_OK)
            err = store_delta_blocks(delta, &record);
        if (err != GFS_OK)
            return err;
        replay->pending++;
    }
    return GFS_OK;
}

static enum gfs_err record_next(struct store_replay *replay, struct store_db *db,
                                const struct store_record *record)
{
    if (record->seq > db->counted_seq) {
        db->total_bytes += record->length_bytes;
        db->counted_seq = record->seq;
        store_delta_touch(&replay->store->delta, db);
    }
    enum gfs_err err = carried_apply(replay, record->seq);
    if (err == GFS_OK)
        err = record_apply(replay, record);
    replay->last_seq = record->seq;
    if (err == GFS_OK && replay->pending >= STORE_REPLAY_STEP)
        err = pending_flush(replay);
    return err;
}

/* Did the scan see all that is there? Then what it did not see is missing. */
static bool scan_is_over(enum gfs_err err)
{
    return err == GFS_ERR_NOT_FOUND || err == GFS_ERR_SHORT;
}

/* Was the next database created right after this one? Then it shows where this one ends, as an
 * end marker does. */
static enum gfs_err end_is_known(const struct store_replay *replay, size_t at, bool *ret_known)
{
    const struct store_set *set = replay->store->log.set;
    *ret_known = !replay->rebuild || set->dbs[at]->end_seq != 0;
    if (*ret_known || at + 1 >= set->count || !store_db_is_usable(set->dbs[at + 1]))
        return GFS_OK;
    struct store_scan scan;
    struct store_record head;
    enum gfs_err err = store_scan_start(&scan, set->dbs[at + 1], 0);
    if (err != GFS_OK)
        return err;
    err = store_scan_next(&scan, &head);
    store_scan_release(&scan);
    if (err == GFS_ERR_CORRUPT || scan_is_over(err))
        return GFS_OK;
    *ret_known =
        err == GFS_OK && head.kind == STORE_RECORD_HEAD && head.as_of == set->dbs[at]->first_seq;
    return err;
}

static enum gfs_err db_replay(struct store_replay *replay, size_t at)
{
    struct store_db *db = replay->store->log.set->dbs[at];
    uint64_t next = max_u64(replay->marks.watermark_seq + 1, db->first_seq);
    if (next > db->upto_seq)
        return GFS_OK;
    enum gfs_err err = GFS_OK;
    if (store_db_is_usable(db)) {
        struct store_scan scan;
        err = store_scan_start(&scan, db, next);
        if (err != GFS_OK)
            return err;
        struct store_record record;
        /* A damaged header means a missing record: the next good one shows the gap. */
        while ((err = store_scan_next(&scan, &record)) == GFS_OK || err == GFS_ERR_CORRUPT) {
            if (err == GFS_ERR_CORRUPT)
                continue;
            if (record.seq > next)
                gap_note(replay, next, record.seq - 1);
            next = record.seq + 1;
            err = record_next(replay, db, &record);
            if (err != GFS_OK)
                break;
        }
        store_scan_release(&scan);
        /* An iterator that stops on damage leaves a gap to the end. */
        if (!scan_is_over(err))
            return err;
    }
    bool known = true;
    if (db->upto_seq != UINT64_MAX && store_db_is_usable(db)) {
        err = end_is_known(replay, at, &known);
        if (err != GFS_OK)
            return err;
    }
    /* All records of a database that was set aside are missing, wherever it ended. */
    if (db->upto_seq != UINT64_MAX && known)
        gap_note(replay, next, db->upto_seq);
    else if (!store_db_is_usable(db))
        gap_note(replay, next, next);
    else if (db->upto_seq != UINT64_MAX)
        db->upto_seq = next - 1; /* later records were in a destroyed database */
    return GFS_OK;
}

static int carried_order(const void *a, const void *b)
{
    uint64_t left = ((const struct store_record *)a)->as_of;
    uint64_t right = ((const struct store_record *)b)->as_of;
    return left < right ? -1 : left > right;
}

static enum gfs_err carried_add(struct store_replay *replay, const struct store_record *record)
{
    if (!ARRAY_RESERVE(replay->carried, replay->carried_cap, replay->carried_count + 1)) {
        return GFS_ERR_NO_MEMORY;
    }
    replay->carried[replay->carried_count] = *record;
    replay->carried[replay->carried_count++].map = NULL;
    return GFS_OK;
}

static enum gfs_err carried_collect(struct store_replay *replay)
{
    const struct store_set *set = replay->store->log.set;
    for (size_t i = 0; i < set->count; i++) {
        if (!store_db_is_usable(set->dbs[i]))
            continue;
        struct store_scan scan;
        struct store_record record;
        enum gfs_err err = store_scan_start(&scan, set->dbs[i], 0);
        if (err != GFS_OK)
            return err;
        while ((err = store_scan_next(&scan, &record)) == GFS_OK || err == GFS_ERR_CORRUPT) {
            if (err == GFS_OK && (record.flags & STORE_RECORD_CARRIED))
                err = carried_add(replay, &record);
            if (err == GFS_ERR_NO_MEMORY)
                break;
        }
        store_scan_release(&scan);
        if (!scan_is_over(err))
            return err;
    }
    if (replay->carried_count > 0)
        qsort(replay->carried, replay->carried_count, sizeof(*replay->carried), carried_order);
    return GFS_OK;
}

enum gfs_err store_replay_run(struct store_replay *replay)
{
    struct store *store = replay->store;
    const struct store_set *set = store->log.set;
    store->delta.replay = true;
    store_delta_clear(&store->delta, set);
    replay->last_seq = replay->marks.watermark_seq;
    enum gfs_err err = replay->rebuild ? carried_collect(replay) : GFS_OK;
    for (size_t i = 0; i < set->count && err == GFS_OK; i++)
        err = db_replay(replay, i);
    if (err == GFS_OK)
        err = carried_apply(replay, UINT64_MAX);
    if (err == GFS_OK)
        err = pending_flush(replay);
    store->delta.replay = false;
    if (err != GFS_OK)
        return err;

    /* The log must reach at least as far as the index has seen. */
    uint64_t known = max_u64(replay->marks.applied_seq, replay->marks.watermark_seq);
    if (replay->last_seq == replay->marks.watermark_seq) {
        replay->last_seq = 0;
        if (set->count > 0)
            err = store_db_last_seq(set->dbs[set->count - 1], &replay->last_seq);
        if (err != GFS_OK)
            return err;
    }
    gap_note(replay, replay->last_seq + 1, known);
    return GFS_OK;
}
