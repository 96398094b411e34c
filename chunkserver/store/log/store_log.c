#include "store_log.h"

#include <assert.h>
#include <errno.h>
#include <fcntl.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <unistd.h>

#include "common/base/base.h"
#include "common/kv/kv.h"
#include "leveldb_direct.h"
#include "segment_batch.h"
#include "store_log_dir.h"
#include "store_medium.h"
#include "store_shelf.h"

/* A bulk commit is written in parts that are still in the processor's cache. */
#define STORE_LOG_STEP_BYTES (256u << 10)

const struct store_medium *store_log_medium(const char *name)
{
    return store_medium_named(name);
}

const char *store_log_medium_name(const struct store_log *log)
{
    return log->opts.medium->name;
}

struct store_set *store_log_pin(struct store_log *log)
{
    __atomic_add_fetch(&log->set->refs, 1, __ATOMIC_ACQ_REL);
    return log->set;
}

void store_log_publish(struct store_log *log, struct store_set *take_set)
{
    struct store_set *old = log->set;
    log->set = take_set;
    store_set_unref(old);
}

/* A copy of the set with room for one more. */
static struct store_set *set_copy(const struct store_set *set, const struct store_db *without)
{
    struct store_set *copy = malloc(sizeof(*copy) + (set->count + 1) * sizeof(copy->dbs[0]));
    if (copy == NULL)
        return NULL;
    copy->refs = 1;
    copy->count = 0;
    for (size_t i = 0; i < set->count; i++) {
        if (set->dbs[i] == without)
            continue;
        __atomic_add_fetch(&set->dbs[i]->refs, 1, __ATOMIC_ACQ_REL);
        copy->dbs[copy->count++] = set->dbs[i];
    }
    return copy;
}

struct store_set *store_log_without(struct store_log *log, const struct store_db *db)
{
    return set_copy(log->set, db);
}

bool store_set_has_older(const struct store_set *set, uint64_t seq)
{
    return set->count > 0 && __atomic_load_n(&set->dbs[0]->upto_seq, __ATOMIC_ACQUIRE) < seq;
}

enum gfs_err store_log_open(struct store_log *log, const char *path,
                            const struct store_log_options *opts)
{
    memset(log, 0, sizeof(*log));
    snprintf(log->path, sizeof(log->path), "%s", path);
    log->opts = *opts;
    log->batch.kv = kv_batch_new();
    log->batch.segment = segment_batch_new();
    log->flush.batch.segment = segment_batch_new();
    log->shelf = store_shelf_new(opts);
    log->tried_seq = UINT64_MAX;
    if (log->batch.kv == NULL || log->batch.segment == NULL || log->flush.batch.segment == NULL ||
        log->shelf == NULL)
        return GFS_ERR_NO_MEMORY;
    enum gfs_err err = store_log_dir_load(log);
    if (err == GFS_OK && log->opts.medium == NULL)
        log->opts.medium = log->set->count > 0 ? log->set->dbs[log->set->count - 1]->medium
                                               : &store_medium_leveldb;
    return err;
}

void store_log_release(struct store_log *log)
{
    store_set_unref(log->set);
    store_set_unref(log->empty);
    kv_batch_free(log->batch.kv);
    segment_batch_free(log->batch.segment);
    segment_batch_free(log->flush.batch.segment);
    store_shelf_unref(log->shelf);
    log->shelf = NULL;
    log->set = log->empty = NULL;
    log->batch = log->flush.batch = (struct store_batch){0};
}

enum gfs_err store_log_remove_empty(struct store_log *log)
{
    enum gfs_err err = GFS_OK;
    for (size_t i = 0; err == GFS_OK && i < log->empty->count; i++) {
        const char *path = log->empty->dbs[i]->path;
        err = store_medium_of(path)->destroy(path);
    }
    store_set_unref(log->empty);
    log->empty = NULL;
    return err;
}

void store_log_set_aside(const struct store_log *log)
{
    for (size_t i = 0; i < log->set->count; i++)
        if (!store_db_is_usable(log->set->dbs[i]) && !log->set->dbs[i]->bad_before)
            store_db_set_aside(log->set->dbs[i]);
}

void store_log_tend(struct store_log *log, const struct store_set *set)
{
    store_shelf_trim(log->shelf);
    for (size_t i = set->count; i-- > 0;) {
        struct store_db *db = set->dbs[i];
        if (db->was_open || db->first_seq >= log->tried_seq)
            continue;
        log->tried_seq = db->first_seq;
        if (store_shelf_enter(db) == GFS_OK)
            store_shelf_leave(db);
        leveldb_direct_prepare(db);
        return;
    }
}

size_t store_log_open_count(const struct store_log *log)
{
    return store_shelf_open_count(log->shelf);
}

void store_log_start(struct store_log *log, uint64_t next_seq, bool fresh)
{
    log->next_seq = log->staged_seq = next_seq;
    log->active = NULL;
    if (!fresh && log->set->count > 0)
        log->active = log->set->dbs[log->set->count - 1];
    log->rolls = log->active != NULL && log->active->medium != log->opts.medium;
}

uint64_t store_log_stage(struct store_log *log, struct store_record *record, const void *data)
{
    uint8_t key[STORE_RECORD_KEY_BYTES];
    record->seq = log->staged_seq++;
    store_record_encode(record, key);
    /* Without a database to append to it is staged all the same, and never committed. */
    const struct store_medium *medium =
        log->active != NULL ? log->active->medium : log->opts.medium;
    medium->stage(&log->batch, key, data != NULL ? data : "", record->length_bytes);
    log->staged_bytes += record->length_bytes;
    return record->seq;
}

void store_log_unstage(struct store_log *log)
{
    kv_batch_clear(log->batch.kv);
    segment_batch_clear(log->batch.segment);
    log->staged_seq = log->next_seq;
    log->staged_bytes = 0;
    log->batch.is_bulk = false;
}

void store_log_abandon(struct store_log *log)
{
    log->active = NULL;
    store_log_unstage(log);
}

/* The records before end_seq are durable; `bytes` of their data were not before. */
static void advance(struct store_log *log, uint64_t end_seq, uint64_t bytes)
{
    assert(log->next_seq < end_seq && end_seq <= log->staged_seq);
    __atomic_add_fetch(&log->active->total_bytes, bytes, __ATOMIC_RELAXED);
    log->next_seq = end_seq;
    log->active->counted_seq = end_seq - 1;
}

enum gfs_err store_log_commit(struct store_log *log)
{
    if (log->staged_seq == log->next_seq)
        return GFS_OK;
    enum gfs_err err = log->active->medium->append(log->active, &log->batch, log->opts.sync);
    if (err != GFS_OK) {
        store_log_abandon(log);
        return err;
    }
    advance(log, log->staged_seq, log->staged_bytes);
    store_log_unstage(log);
    return GFS_OK;
}

void store_log_bulk_begin(struct store_log *log)
{
    assert(log->active != NULL && log->staged_bytes == 0);
    log->batch.is_bulk = true;
    log->written_bytes = 0;
    log->write_err = GFS_OK;
}

static void bulk_write(struct store_log *log)
{
    if (log->write_err == GFS_OK && log->active->medium->write != NULL) {
        log->write_err = log->active->medium->write(log->active, &log->batch);
    }
    log->written_bytes = log->staged_bytes;
}

void store_log_bulk_step(struct store_log *log)
{
    if (log->batch.is_bulk && log->staged_bytes - log->written_bytes >= STORE_LOG_STEP_BYTES) {
        bulk_write(log);
    }
}

enum gfs_err store_log_bulk_end(struct store_log *log, bool is_hot)
{
    log->batch.is_hot = is_hot;
    bulk_write(log);
    return log->write_err;
}

void store_log_flush_begin(struct store_log *log)
{
    struct segment_batch *spare = log->flush.batch.segment;
    log->flush = (struct store_flush){.db = log->active,
                                      .batch = {.segment = log->batch.segment,
                                                .is_bulk = true,
                                                .is_hot = log->batch.is_hot},
                                      .end_seq = log->staged_seq,
                                      .bytes = log->staged_bytes};
    segment_batch_clear(spare);
    log->batch.segment = spare;
    log->staged_bytes = 0;
}

enum gfs_err store_log_flush(struct store_log *log)
{
    return log->flush.db->medium->flush(log->flush.db, &log->flush.batch);
}

void store_log_flush_end(struct store_log *log)
{
    advance(log, log->flush.end_seq, log->flush.bytes);
}

bool store_log_has_room(const struct store_log *log)
{
    return log->flush.bytes < log->opts.db_max_bytes &&
           !log->active->medium->is_full(log->active, log->opts.db_max_bytes - log->flush.bytes);
}

void store_log_roll(struct store_log *log)
{
    log->rolls = true;
}

enum gfs_err store_log_prepare(struct store_log *log, struct store_set **ret_set)
{
    *ret_set = NULL;
    if (log->active != NULL && !log->rolls &&
        !log->active->medium->is_full(log->active, log->opts.db_max_bytes))
        return GFS_OK;
    struct store_set *set = set_copy(log->set, NULL);
    if (set == NULL)
        return GFS_ERR_NO_MEMORY;
    struct store_db *db;
    enum gfs_err err = store_log_dir_make(log, log->next_seq, &db);
    if (err != GFS_OK) {
        store_set_unref(set);
        log->active = NULL;
        return err;
    }
    if (set->count > 0)
        store_db_end_at(set->dbs[set->count - 1], log->next_seq - 1);
    set->dbs[set->count++] = db;
    log->active = db;
    log->rolls = false;
    log->next_seq++;
    log->staged_seq = log->next_seq;
    *ret_set = set;
    return GFS_OK;
}

/* For a reader, a database that turns out to be empty has lost its data. */
static enum gfs_err db_enter(struct store_db *db)
{
    enum gfs_err err = store_shelf_enter(db);
    return err == GFS_ERR_NOT_FOUND ? GFS_ERR_CORRUPT : err == GFS_ERR_LOCAL ? GFS_ERR_IO : err;
}

enum gfs_err store_log_read(const struct store_set *set, uint64_t seq, struct store_pin *ret_pin)
{
    struct store_db *db = store_set_find(set, seq);
    if (db != NULL && leveldb_direct_read(db, seq, 1, ret_pin) == 1) {
        return GFS_OK;
    }
    enum gfs_err err = db != NULL ? db_enter(db) : GFS_ERR_CORRUPT;
    if (err != GFS_OK)
        return err;
    err = db->medium->read(db, seq, ret_pin);
    if (err != GFS_OK)
        store_shelf_leave(db);
    return err;
}

size_t store_log_read_run(const struct store_set *set, uint64_t first_seq, size_t count,
                          struct store_pin *ret_pins)
{
    struct store_db *db = store_set_find(set, first_seq);
    if (db == NULL || db != store_set_find(set, first_seq + count - 1)) {
        return 0;
    }
    if (!db->was_open || db->medium->read_run == NULL) {
        return leveldb_direct_read(db, first_seq, count, ret_pins);
    }
    if (store_shelf_enter(db) != GFS_OK) {
        return 0;
    }
    size_t pinned = db->medium->read_run(db, first_seq, count, ret_pins);
    for (size_t i = 0; i < pinned; i++) {
        enum gfs_err err = store_shelf_enter(db); /* for the pin; the database is open */
        assert(err == GFS_OK);
    }
    store_shelf_leave(db);
    return pinned;
}

enum gfs_err store_log_read_head(const struct store_set *set, uint64_t seq,
                                 struct store_record *ret_record)
{
    struct store_db *db = store_set_find(set, seq);
    if (db == NULL || !store_db_is_usable(db))
        return GFS_ERR_CORRUPT;
    struct store_pin pin;
    if (leveldb_direct_read(db, seq, 1, &pin) == 1) {
        *ret_record = pin.record;
        store_pin_release(&pin);
        return GFS_OK;
    }
    struct store_scan scan;
    struct store_record record = {0};
    enum gfs_err err = store_scan_start(&scan, db, seq);
    if (err == GFS_OK)
        err = store_scan_next(&scan, &record);
    store_scan_release(&scan);
    if (err == GFS_OK && record.seq != seq)
        err = GFS_ERR_CORRUPT;
    if (err == GFS_OK)
        *ret_record = record;
    return err;
}

void store_pin_read_ahead(const struct store_pin *pin, size_t bytes)
{
    if (pin->db == NULL || bytes == 0) {
        return;
    }
    if (pin->run != NULL) {
        kv_run_read_ahead(pin->run, bytes);
    } else {
        pin->db->medium->read_ahead(pin, bytes);
    }
}

void store_pin_release(struct store_pin *pin)
{
    if (pin->db == NULL)
        return;
    if (pin->run != NULL) {
        kv_run_unref(pin->run);
    } else {
        pin->db->medium->unpin(pin->hold);
        store_shelf_leave(pin->db);
    }
    pin->db = NULL;
}

enum gfs_err store_db_last_seq(struct store_db *db, uint64_t *ret_seq)
{
    if (!store_db_is_usable(db)) {
        *ret_seq = db->first_seq - 1;
        return GFS_OK;
    }
    enum gfs_err err = db_enter(db);
    if (err != GFS_OK)
        return err;
    err = db->medium->last_seq(db, ret_seq);
    store_shelf_leave(db);
    return err;
}

enum gfs_err store_scan_start(struct store_scan *scan, struct store_db *db, uint64_t from_seq)
{
    *scan = (struct store_scan){.db = db};
    enum gfs_err err = db_enter(db);
    if (err != GFS_OK)
        return err;
    err = db->medium->scan_start(scan, from_seq > db->first_seq ? from_seq : db->first_seq);
    if (err != GFS_OK)
        store_shelf_leave(db);
    return err;
}

enum gfs_err store_scan_next(struct store_scan *scan, struct store_record *ret_record)
{
    enum gfs_err err = scan->db->medium->scan_next(scan, ret_record);
    if (err == GFS_OK && ret_record->seq > __atomic_load_n(&scan->db->upto_seq, __ATOMIC_ACQUIRE))
        return GFS_ERR_NOT_FOUND;
    return err;
}

void store_scan_release(struct store_scan *scan)
{
    if (scan->place == NULL)
        return;
    scan->db->medium->scan_release(scan);
    store_shelf_leave(scan->db);
    scan->place = NULL;
}
