/*
 * Reclaiming space: decides what store_compact.c empties next, so that the work fits on the disk.
 *
 * A database whose live data fits is emptied and removed. A larger one is emptied from its end, in
 * steps, and truncated after each:
 *
 *     [ live dead live dead | live dead ]   ->   [ live dead live dead ]   ...   [ live ]
 *                             the tail                                          active database
 *
 * A step frees at least what it wrote, so a little working space is enough for any database. To
 * recovery, a tail is like a database of its own that was compacted and removed:
 *
 *   1 its live data and lasting records are appended again, and the watermark passes them
 *   2 a marker file names the new end: from the next open on, later records are ignored
 *   3 readers that may still refer to the tail finish; then the end moves in memory too
 *   4 the marker is synced, and the files are truncated; every start repeats this
 *
 * On the keeper.
 */
#include <stdlib.h>

#include "common/loop/loop.h"
#include "store_impl.h"

/* A step moves at most this part of the available space: LevelDB writes it twice, and merged
 * fragments take more than they did. */
#define STORE_RECLAIM_SPACE_PARTS  4u
#define STORE_RECLAIM_RECORD_BYTES 256u /* header, index entry and encryption of a moved record */
#define STORE_RECLAIM_MARGIN_BYTES (256u << 10) /* a new database, the index's flush */
#define STORE_RECLAIM_POLLS        20u
#define STORE_RECLAIM_POLL_US      5000u
/* A database that could not be emptied or truncated is skipped for this long, so that others get
 * their turn; much longer if its files are damaged. */
#define STORE_RECLAIM_REST_US         10000000ull
#define STORE_RECLAIM_REST_DAMAGED_US 3600000000ull

/* ---- truncation ------------------------------------------------------------------------------ */

/* Readers hold the set that was current when they read the index. The caller's set is newer than
 * the last reference to the tail. */
static bool readers_are_gone(const struct store_db *db)
{
    for (unsigned i = 0; i < STORE_RECLAIM_POLLS; i++) {
        if (__atomic_load_n(&db->refs, __ATOMIC_ACQUIRE) == 1) {
            return true;
        }
        clock_sleep_us(STORE_RECLAIM_POLL_US);
    }
    return false;
}

/* False: readers keep a tail from being freed, so more compaction would only use up space. */
static bool tails_truncate(struct store *store, const struct store_set *set)
{
    for (size_t i = 0; i < set->count; i++) {
        struct store_db *db = set->dbs[i];
        if (!db->has_dead_tail || !store_db_is_usable(db) ||
            clock_now_us() < db->truncate_after_us) {
            continue;
        }
        if (db->upto_seq > db->end_seq && !readers_are_gone(db)) {
            return false;
        }
        store_reserve_use(&store->reserve);
        enum gfs_err err = store_space_refresh(store);
        if (err == GFS_OK) {
            err = store_db_truncate(db, store->available_bytes);
        }
        db->truncate_after_us = 0;
        if (err != GFS_OK && err != GFS_ERR_BUSY) {
            db->truncate_after_us =
                clock_now_us() +
                (err == GFS_ERR_CORRUPT ? STORE_RECLAIM_REST_DAMAGED_US : STORE_RECLAIM_REST_US);
        }
    }
    return true;
}

/* ---- the size of a step ---------------------------------------------------------------------- */

struct tail_survey {
    struct store *store;
    struct store_member *members;
    size_t member_count;
    uint64_t from_seq;
    uint64_t data_bytes;
    uint64_t write_bytes; /* to empty it, about */
};

static int family_order(const void *key, const void *element)
{
    uint64_t family = *(const uint64_t *)key;
    const struct store_member *member = element;
    return family < member->family ? -1 : family > member->family;
}

/* How much of the record a compaction will write again; all of it when in doubt. */
static uint64_t record_live_bytes(const struct tail_survey *survey,
                                  const struct store_record *record)
{
    struct store_extent extents[STORE_EXTENTS_MAX];
    size_t count;
    if (record->kind != STORE_RECORD_WRITE ||
        bsearch(&record->family, survey->members, survey->member_count, sizeof(*survey->members),
                family_order) != NULL ||
        store_index_block(survey->store->index, record->family,
                          record->offset_bytes >> GFS_BLOCK_SHIFT, extents, &count) != GFS_OK) {
        return record->length_bytes + STORE_RECLAIM_RECORD_BYTES;
    }
    uint64_t bytes = store_extents_bytes(extents, count, record->seq, record->seq);
    return bytes > 0 || store_record_is_append(record) ? bytes + STORE_RECLAIM_RECORD_BYTES : 0;
}

/* A MAP refers to the data before it, and a COPY may take several records. */
static bool belongs_to_previous(const struct store_record *record)
{
    return record->kind == STORE_RECORD_MAP ||
           (record->kind == STORE_RECORD_COPY && record->prev_seq != 0 &&
            !(record->flags & STORE_RECORD_CARRIED));
}

/* Reads the headers from survey->from_seq on. That moves past records that must stay. */
static enum gfs_err tail_survey_run(struct tail_survey *survey, struct store_db *db)
{
    struct store_scan scan = {0};
    struct store_record record;
    enum gfs_err err =
        store_members_collect(survey->store, &survey->members, &survey->member_count);
    if (err == GFS_OK) {
        err = store_scan_start(&scan, db, survey->from_seq);
    }
    while (err == GFS_OK) {
        err = store_scan_next(&scan, &record);
        if (err == GFS_ERR_CORRUPT) {
            err = GFS_OK; /* compaction skips a damaged header too */
            continue;
        }
        if (err != GFS_OK) {
            break;
        }
        survey->store->glance(survey->store);
        if (record.seq == survey->from_seq && belongs_to_previous(&record)) {
            survey->from_seq++;
            continue;
        }
        survey->data_bytes += record.length_bytes;
        survey->write_bytes += record_live_bytes(survey, &record);
        err = store_is_stopping(survey->store) ? GFS_ERR_CANCELLED : GFS_OK;
    }
    store_scan_release(&scan);
    free(survey->members);
    return err == GFS_ERR_NOT_FOUND ? GFS_OK : err;
}

/* The longest tail of at most step_bytes; at least one table or commit. */
static enum gfs_err tail_find(struct store *store, struct store_db *db, uint64_t step_bytes,
                              struct tail_survey *ret_survey)
{
    struct tail_survey survey;
    enum gfs_err err;
    /* A tail of nothing but records that must stay is none. */
    do {
        survey = (struct tail_survey){.store = store};
        err = store_db_tail_find(db, step_bytes, store->available_bytes, &survey.from_seq);
        if (err == GFS_OK) {
            err = tail_survey_run(&survey, db);
        }
        step_bytes = 2 * step_bytes + GFS_BLOCK_SIZE_BYTES;
    } while (err == GFS_OK && survey.from_seq > db->first_seq &&
             survey.data_bytes + survey.write_bytes == 0);
    if (err == GFS_OK) {
        *ret_survey = survey;
    }
    return err;
}

/* Sets what emptying all of the database writes, exactly only if that matters. The count of live
 * bytes may be too low after a crash, and a step that does not fit uses up the working space. */
static enum gfs_err whole_survey(struct tail_survey *survey, struct store_db *db,
                                 uint64_t step_bytes)
{
    struct store_choice_db count;
    store_db_count(db, &count);
    uint64_t last = db->counted_seq < db->upto_seq ? db->counted_seq : db->upto_seq;
    uint64_t headers =
        (last > db->first_seq ? last - db->first_seq : 0) * STORE_RECLAIM_RECORD_BYTES;
    if (count.total_bytes + headers > step_bytes && store_choice_live(&count) <= step_bytes) {
        return tail_survey_run(survey, db);
    }
    survey->write_bytes = count.total_bytes + headers;
    return GFS_OK;
}

/* NO_SPACE: not even the smallest step fits. */
static enum gfs_err step_plan(struct store *store, struct store_db *db,
                              struct store_compact_plan *ret_plan)
{
    uint64_t available = store->available_bytes;
    uint64_t step_bytes = available / STORE_RECLAIM_SPACE_PARTS;
    if (store->opts.compact_step_bytes != 0 && store->opts.compact_step_bytes < step_bytes) {
        step_bytes = store->opts.compact_step_bytes;
    }
    struct tail_survey tail = {.store = store, .from_seq = db->first_seq};
    enum gfs_err err = whole_survey(&tail, db, step_bytes);
    if (err == GFS_OK && tail.write_bytes > step_bytes) {
        /* While one tail cannot be freed, no other can. */
        err = db->has_dead_tail ? GFS_ERR_NO_SPACE : tail_find(store, db, step_bytes, &tail);
    }
    if (err != GFS_OK) {
        return err;
    }
    if (tail.write_bytes + STORE_RECLAIM_MARGIN_BYTES > available) {
        return GFS_ERR_NO_SPACE;
    }
    *ret_plan = (struct store_compact_plan){
        .from_seq = tail.from_seq,
        .tail_bytes = tail.data_bytes,
        .merge_bytes = tail.write_bytes <= step_bytes && !store_is_low(store) ? step_bytes : 0,
        .floor_bytes = (available - tail.write_bytes) / 8,
    };
    return GFS_OK;
}

/* ---- one step -------------------------------------------------------------------------------- */

/* What to do next, and with which database. */
static enum store_choice_what victim_pick(struct store *store, const struct store_set *set,
                                          bool quiet, struct store_db **ret_db)
{
    struct store_choice_db *dbs = calloc(set->count + 1, sizeof(*dbs));
    if (dbs == NULL) {
        return STORE_CHOICE_NONE;
    }
    for (size_t i = 0; i < set->count; i++) {
        const struct store_db *db = set->dbs[i];
        bool truncates_soon = db->has_dead_tail && db->truncate_after_us == 0;
        store_db_count(set->dbs[i], &dbs[i]);
        dbs[i].aside = dbs[i].aside || truncates_soon || clock_now_us() < db->rests_until_us;
    }
    uint64_t free_bytes = store->free_bytes;
    uint64_t free_min = store->opts.free_min_bytes;
    const struct store_choice choice = {
        .dbs = dbs,
        .count = set->count,
        .quiet = quiet,
        .low = store_is_low(store),
        .writable_bytes = free_bytes > free_min ? free_bytes - free_min : 0,
    };
    size_t at = 0;
    enum store_choice_what what = store_choose(&choice, &at);
    *ret_db = what != STORE_CHOICE_NONE ? set->dbs[at] : NULL;
    free(dbs);
    return what;
}

static enum gfs_err victim_compact(struct store *store, struct store_set *set, struct store_db *db,
                                   enum store_choice_what what)
{
    struct store_compact_plan plan;
    store_reserve_use(&store->reserve);
    enum gfs_err err = store_index_mend_wait(store);
    if (err == GFS_OK && what == STORE_CHOICE_CLOSE) {
        return store_compact_roll(store);
    }
    if (err == GFS_OK) {
        err = store_space_refresh(store);
    }
    if (err == GFS_OK) {
        err = step_plan(store, db, &plan);
    }
    return err == GFS_OK ? store_compact_db(store, set, db, &plan) : err;
}

bool store_reclaim_step(struct store *store, bool quiet)
{
    /* A failed destroy is harmless: the next open finds no live data in it, and tries again. */
    if (store_compact_destroy(store) == GFS_ERR_BUSY) {
        return false;
    }
    struct store_set *set = store_set_pin(store);
    struct store_db *db = NULL;
    enum store_choice_what what = STORE_CHOICE_NONE;
    if (tails_truncate(store, set) && store_space_refresh(store) == GFS_OK) {
        what = victim_pick(store, set, quiet, &db);
    }
    bool done = what != STORE_CHOICE_NONE && victim_compact(store, set, db, what) == GFS_OK;
    if (!done && what != STORE_CHOICE_NONE) {
        db->rests_until_us = clock_now_us() + STORE_RECLAIM_REST_US;
    }
    store_set_unref(set);
    return done && store_compact_destroy(store) != GFS_ERR_BUSY;
}
