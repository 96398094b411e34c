/*
 * medium_segment: a database of the data log as one file, see segment.h. Written once, where
 * LevelDB writes everything into its log and again into a table. segment_pin.h
 * describes how records are read.
 */
#include <stdlib.h>

#include "common/base/base.h"
#include "segment.h"
#include "segment_file.h"
#include "segment_pin.h"
#include "store_db.h"
#include "store_medium.h"

#define RECORD_MAX_BYTES (STORE_RECORD_KEY_BYTES + GFS_BLOCK_SIZE_BYTES)

static bool is_last(const struct store_db *db)
{
    return __atomic_load_n(&db->upto_seq, __ATOMIC_ACQUIRE) == UINT64_MAX;
}

static bool segment_medium_is_absent(const char *path)
{
    return !segment_file_is_in(path);
}

static enum gfs_err segment_medium_make(struct store_db *db, const struct store_log_options *opts,
                                        const struct store_record *head)
{
    (void)opts;
    struct segment_batch *first = segment_batch_new();
    struct segment *segment;
    uint8_t key[STORE_RECORD_KEY_BYTES];
    if (first == NULL)
        return GFS_ERR_NO_MEMORY;
    store_record_encode(head, key);
    segment_batch_add(first, key, "", 0);
    enum gfs_err err = segment_make(db->path, head->seq, first, &segment);
    segment_batch_free(first);
    if (err != GFS_OK)
        return err;
    err = store_dir_sync(db->path);
    if (err != GFS_OK) {
        segment_close(segment);
        return err;
    }
    db->body = segment;
    return GFS_OK;
}

static enum gfs_err segment_medium_open(struct store_db *db, const struct store_log_options *opts)
{
    (void)opts;
    if (db->was_open && !is_last(db)) {
        db->body = segment_reopen(db->path, db->first_seq, db->salt);
    }
    if (db->body != NULL) {
        return GFS_OK;
    }
    struct segment *segment;
    enum gfs_err err = segment_open(db->path, db->first_seq, &segment);
    if (err == GFS_OK)
        db->body = segment;
    return err;
}

static void segment_medium_close(struct store_db *db)
{
    db->salt = segment_salt(db->body);
    segment_close(db->body);
    db->body = NULL;
}

static void segment_medium_seal(struct store_db *db)
{
    segment_seal(db->body);
}

static size_t segment_medium_memory_bytes(const struct store_db *db)
{
    return segment_memory_bytes(db->body);
}

static bool segment_medium_is_full(const struct store_db *db, uint64_t max_bytes)
{
    return segment_is_full(db->body, max_bytes);
}

static void segment_medium_stage(struct store_batch *batch,
                                 const uint8_t key[STORE_RECORD_KEY_BYTES], const void *value,
                                 size_t value_bytes)
{
    segment_batch_add(batch->segment, key, value, value_bytes);
}

static enum gfs_err segment_medium_append(struct store_db *db, const struct store_batch *batch,
                                          bool sync)
{
    return segment_append(db->body, batch->segment, sync);
}

static enum gfs_err segment_medium_flush(struct store_db *db, const struct store_batch *batch)
{
    return segment_append(db->body, batch->segment, true);
}

/* ---- reading -----------------------------------------------------------------------------------
 */

/* Loads the places that are readable; a missing one is noticed when it is looked up. */
static enum gfs_err learnt(const struct store_db *db)
{
    return segment_learn(db->body, is_last(db));
}

/* For callers that treat a missing record as lost: IO unless all heads were readable. */
static enum gfs_err learnt_all(const struct store_db *db)
{
    enum gfs_err err = learnt(db);
    return err == GFS_OK && !segment_saw_all(db->body) ? GFS_ERR_IO : err;
}

static enum gfs_err segment_medium_tail_find(struct store_db *db, uint64_t max_bytes,
                                             uint64_t available_bytes, uint64_t *ret_seq)
{
    (void)available_bytes;
    enum gfs_err err = learnt_all(db);
    return err == GFS_OK ? segment_tail_find(db->body, db->upto_seq, max_bytes, ret_seq) : err;
}

static enum gfs_err segment_medium_truncate(struct store_db *db, uint64_t from_seq)
{
    enum gfs_err err = learnt_all(db);
    return err == GFS_OK ? segment_truncate(db->body, from_seq) : err;
}

static enum gfs_err segment_medium_read(struct store_db *db, uint64_t seq,
                                        struct store_pin *ret_pin)
{
    enum gfs_err err = learnt(db);
    return err == GFS_OK ? segment_pin_one(db, seq, ret_pin) : err;
}

static size_t segment_medium_read_run(struct store_db *db, uint64_t first_seq, size_t count,
                                      struct store_pin *ret_pins)
{
    return learnt(db) == GFS_OK ? segment_pin_run(db, first_seq, count, ret_pins) : 0;
}

static enum gfs_err segment_medium_last_seq(const struct store_db *db, uint64_t *ret_seq)
{
    enum gfs_err err = learnt_all(db);
    if (err != GFS_OK)
        return err;
    uint64_t last = segment_next_seq(db->body) - 1;
    uint64_t upto = __atomic_load_n(&db->upto_seq, __ATOMIC_ACQUIRE);
    *ret_seq = last < upto ? last : upto;
    return GFS_OK;
}

struct segment_scan {
    uint64_t seq; /* the next one */
    bool lacks;   /* records whose places or headers were lost */
    uint8_t map[RECORD_MAX_BYTES];
};

static enum gfs_err segment_medium_scan_start(struct store_scan *scan, uint64_t from_seq)
{
    enum gfs_err err = learnt_all(scan->db);
    if (err != GFS_OK)
        return err;
    struct segment_scan *place = malloc(sizeof(*place));
    if (place == NULL)
        return GFS_ERR_NO_MEMORY;
    place->seq = from_seq;
    place->lacks = false;
    scan->place = place;
    return GFS_OK;
}

/* Reads the record's value into place->map, valid until the next call. */
static enum gfs_err scan_map(const struct segment *segment, struct segment_scan *place,
                             struct store_record *record)
{
    size_t len;
    enum gfs_err err = segment_read(segment, record->seq, place->map, sizeof(place->map), &len);
    const uint8_t *value = place->map + STORE_RECORD_KEY_BYTES;
    if (err == GFS_OK && len >= STORE_RECORD_KEY_BYTES + record->length_bytes &&
        crc32c(0, value, record->length_bytes) == record->data_crc)
        record->map = value;
    return err;
}

static enum gfs_err segment_medium_scan_next(struct store_scan *scan,
                                             struct store_record *ret_record)
{
    const struct segment *segment = scan->db->body;
    struct segment_scan *place = scan->place;
    /* Ignore records past upto_seq: a failed append left them, and they are no loss. */
    uint64_t upto = __atomic_load_n(&scan->db->upto_seq, __ATOMIC_ACQUIRE);
    uint8_t key[STORE_RECORD_KEY_BYTES];
    struct store_record record;
    size_t len;
    enum gfs_err err = GFS_ERR_NOT_FOUND;
    while (err == GFS_ERR_NOT_FOUND) {
        if (place->seq >= segment_next_seq(segment) || place->seq > upto)
            return place->lacks ? GFS_ERR_SHORT : GFS_ERR_NOT_FOUND;
        err = segment_read(segment, place->seq++, key, sizeof(key), &len);
        place->lacks = place->lacks || err == GFS_ERR_NOT_FOUND;
    }
    if (err != GFS_OK)
        return err;
    if (len < sizeof(key) || store_record_decode(key, sizeof(key), &record) != GFS_OK ||
        record.seq != place->seq - 1) {
        place->lacks = true;
        return GFS_ERR_CORRUPT;
    }
    if (record.flags & STORE_RECORD_MAPPED)
        err = scan_map(segment, place, &record);
    if (err == GFS_OK)
        *ret_record = record;
    return err;
}

static void segment_medium_scan_release(struct store_scan *scan)
{
    free(scan->place);
}

const struct store_medium store_medium_segment = {
    .name = "segment",
    .owns = segment_file_is_in,
    .is_absent = segment_medium_is_absent,
    .make = segment_medium_make,
    .open = segment_medium_open,
    .close = segment_medium_close,
    .destroy = segment_file_remove,
    .seal = segment_medium_seal,
    .memory_bytes = segment_medium_memory_bytes,
    .is_full = segment_medium_is_full,
    .tail_find = segment_medium_tail_find,
    .truncate = segment_medium_truncate,
    .stage = segment_medium_stage,
    .append = segment_medium_append,
    .flush = segment_medium_flush,
    .read = segment_medium_read,
    .read_run = segment_medium_read_run,
    .read_ahead = segment_pin_read_ahead,
    .unpin = segment_pin_release,
    .last_seq = segment_medium_last_seq,
    .scan_start = segment_medium_scan_start,
    .scan_next = segment_medium_scan_next,
    .scan_release = segment_medium_scan_release,
};
