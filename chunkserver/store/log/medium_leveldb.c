/*
 * medium_leveldb: a database of the data log as a LevelDB: the header is the key, the data the
 * value. Keys only grow, so tables never overlap and are moved, not merged.
 *
 * A bulk commit bypasses the log and is then flushed into a table, so the data is written once. The
 * shared LevelDB does log it, but deletes that log before the kernel has written it back. Its
 * writes are provisional (kv_tail.h): whatever a crash leaves of them in a log is dropped.
 */
#include <dirent.h>
#include <errno.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/stat.h>
#include <unistd.h>

#include "common/base/base.h"
#include "common/kv/kv.h"
#include "leveldb_tail.h"
#include "store_db.h"
#include "store_medium.h"

/* LevelDB maps 1,000 tables of a process and reads the others with pread. Bulk commits make smaller
 * tables than a full write buffer, so one database could take all mappings. */
#define LEVELDB_OPEN_FILES (256 + 10)
/* LevelDB's minimum. Reads of a sealed database do not go through LevelDB (leveldb_direct.h). */
#define LEVELDB_SEALED_OPEN_FILES (64 + 10)
/* The indexes of 256 tables that are not mapped. It lets eight databases stay open. */
#define LEVELDB_MEMORY_BYTES (32u << 20)

/* A page of the database was unreadable, so missing or wrong records do not prove damage. */
static bool is_lost(const struct store_db *db)
{
    return kv_fault_in(strrchr(db->path, '/') + 1);
}

/* ---- making and opening ------------------------------------------------------------------------
 */

/* The active one is opened with the options of the store; sealed ones never fill a buffer. */
static struct kv_options options_of(const struct store_db *db, const struct store_log_options *opts)
{
    return (struct kv_options){
        .write_buffer_bytes = opts->write_buffer_bytes,
        .max_file_bytes = opts->write_buffer_bytes,
        .max_open_files = store_db_is_sealed(db) ? LEVELDB_SEALED_OPEN_FILES : LEVELDB_OPEN_FILES,
        .clear = store_record_clear,
        .paranoid = true,
    };
}

static bool leveldb_owns(const char *path)
{
    (void)path;
    return true; /* whatever is of no other medium */
}

static enum gfs_err leveldb_make(struct store_db *db, const struct store_log_options *opts,
                                 const struct store_record *head)
{
    struct kv *kv;
    struct kv_options kv_opts = options_of(db, opts);
    kv_opts.create = true;
    enum gfs_err err = kv_open(db->path, &kv_opts, &kv, NULL);
    if (err != GFS_OK)
        return err;
    uint8_t key[STORE_RECORD_KEY_BYTES];
    store_record_encode(head, key);
    err = kv_put(kv, key, sizeof(key), "", 0, true);
    if (err == GFS_OK)
        err = store_dir_sync(db->path);
    if (err != GFS_OK) {
        kv_close(kv);
        return err;
    }
    db->body = kv;
    db->has_log = true;
    return GFS_OK;
}

/* Has anything ever been appended? Even HEAD is written only after creation is complete. */
static bool dir_holds_data(const char *path)
{
    DIR *dir = opendir(path);
    if (dir == NULL)
        return true;
    bool found = false;
    enum gfs_err err;
    const char *name;
    while ((err = dir_next(dir, &name)) == GFS_OK && name != NULL && !found) {
        const char *dot = strrchr(name, '.');
        struct stat info;
        if (dot != NULL && (strcmp(dot, ".log") == 0 || strcmp(dot, ".ldb") == 0))
            found = fstatat(dirfd(dir), name, &info, 0) != 0 || info.st_size > 0;
    }
    closedir(dir);
    return found || err != GFS_OK;
}

/* Is CURRENT certainly missing? LevelDB reports it as missing on any failure. */
static bool dir_lacks_current(const char *path)
{
    char name[STORE_PATH_MAX + sizeof("/CURRENT")];
    struct stat info;
    snprintf(name, sizeof(name), "%s/CURRENT", path);
    return stat(path, &info) == 0 && stat(name, &info) != 0 && errno == ENOENT;
}

static bool leveldb_is_absent(const char *path)
{
    if (access(path, F_OK) != 0)
        return errno == ENOENT;
    return dir_lacks_current(path) && !dir_holds_data(path);
}

/*
 * A damaged log makes the strict open fail, and so does a torn record before preallocated zeros.
 * The lenient one drops that and puts the rest into tables. Recovery finds by the sequence numbers
 * what is missing.
 */
static enum gfs_err open_strictly(struct store_db *db, const struct store_log_options *opts,
                                  struct kv **ret_kv)
{
    struct kv_options kv_opts = options_of(db, opts);
    enum gfs_err err = kv_open(db->path, &kv_opts, ret_kv, NULL);
    if (err == GFS_ERR_CORRUPT && is_lost(db))
        return GFS_ERR_IO;
    if (err != GFS_ERR_CORRUPT)
        return err;
    db->suspect = true;
    kv_opts.paranoid = false;
    err = kv_open(db->path, &kv_opts, ret_kv, NULL);
    if (err != GFS_OK)
        return err;
    kv_close(*ret_kv);
    kv_opts.paranoid = true;
    return kv_open(db->path, &kv_opts, ret_kv, NULL);
}

static enum gfs_err leveldb_open(struct store_db *db, const struct store_log_options *opts)
{
    struct kv *kv = NULL;
    enum gfs_err err = kv_drop_provisional(db->path);
    if (err == GFS_OK) {
        err = open_strictly(db, opts, &kv);
    }
    if (err == GFS_OK) {
        db->body = kv;
        db->has_log = !store_db_is_sealed(db);
        return GFS_OK;
    }
    if (err == GFS_ERR_CORRUPT || (err == GFS_ERR_INVAL && dir_lacks_current(db->path)))
        return dir_holds_data(db->path) ? GFS_ERR_CORRUPT : GFS_ERR_NOT_FOUND;
    return err == GFS_ERR_INVAL || err == GFS_ERR_NOT_FOUND ? GFS_ERR_IO : err;
}

static void leveldb_close(struct store_db *db)
{
    kv_close(db->body);
    db->body = NULL;
}

static enum gfs_err leveldb_destroy(const char *path)
{
    return kv_destroy(path, NULL);
}

/* Frees the write buffer, which is no longer needed. A failure loses nothing: the log is synced. */
static void leveldb_seal(struct store_db *db)
{
    db->has_log = kv_flush(db->body) != GFS_OK;
}

static size_t leveldb_memory_bytes(const struct store_db *db)
{
    (void)db;
    return LEVELDB_MEMORY_BYTES;
}

static bool leveldb_is_full(const struct store_db *db, uint64_t max_bytes)
{
    return __atomic_load_n(&db->total_bytes, __ATOMIC_RELAXED) >= max_bytes;
}

/* ---- appending ---------------------------------------------------------------------------------
 */

static void leveldb_stage(struct store_batch *batch, const uint8_t key[STORE_RECORD_KEY_BYTES],
                          const void *value, size_t value_bytes)
{
    /* No record has this key. It sorts right before this one, so tables still do not overlap. */
    if (batch->is_bulk && kv_batch_count(batch->kv) == 0) {
        kv_batch_delete(batch->kv, key, STORE_RECORD_SEQ_BYTES);
    }
    kv_batch_put(batch->kv, key, STORE_RECORD_KEY_BYTES, value, value_bytes);
}

static enum gfs_err leveldb_append(struct store_db *db, const struct store_batch *batch, bool sync)
{
    enum gfs_err err = kv_write(db->body, batch->kv, sync);
    if (err == GFS_OK && sync) {
        kv_preallocate(db->body);
    }
    return err;
}

static enum gfs_err leveldb_write_unsynced(struct store_db *db, const struct store_batch *batch)
{
    enum gfs_err err =
        kv_batch_count(batch->kv) > 0 ? kv_write_unlogged(db->body, batch->kv) : GFS_OK;
    kv_batch_clear(batch->kv);
    return err;
}

static enum gfs_err leveldb_flush(struct store_db *db, const struct store_batch *batch)
{
    return batch->is_hot ? kv_flush(db->body) : kv_flush_uncached(db->body);
}

/* ---- reading -----------------------------------------------------------------------------------
 */

/* The iterator's error, except for damage, which shows up as missing records. */
static enum gfs_err iter_shortage(const struct kv_iter *iter)
{
    enum gfs_err err = kv_iter_err(iter);
    if (err == GFS_ERR_CORRUPT)
        return GFS_OK;
    return err == GFS_ERR_NOT_FOUND || err == GFS_ERR_INVAL ? GFS_ERR_IO : err;
}

/* A record that could not be decrypted for lack of memory looks damaged. */
static enum gfs_err damage_or_shortage(const struct kv_iter *iter)
{
    enum gfs_err err = iter_shortage(iter);
    return err == GFS_OK ? GFS_ERR_CORRUPT : err;
}

static enum gfs_err leveldb_read(struct store_db *db, uint64_t seq, struct store_pin *ret_pin)
{
    struct kv_iter *iter = kv_iter_new(db->body);
    if (iter == NULL)
        return GFS_ERR_NO_MEMORY;
    struct store_pin pin = {.db = db, .hold = iter};
    uint8_t from[STORE_RECORD_SEQ_BYTES];
    be64_put(from, seq);
    kv_iter_seek(iter, from, sizeof(from));
    /* An iterator skips a table that it cannot open, so its position then proves nothing. */
    enum gfs_err err = iter_shortage(iter);
    if (err != GFS_OK)
        goto out;
    err = GFS_ERR_CORRUPT;
    if (!kv_iter_valid(iter))
        goto out;
    size_t len;
    const void *key = kv_iter_key(iter, &len);
    if (store_record_decode(key, len, &pin.record) != GFS_OK || pin.record.seq != seq) {
        err = damage_or_shortage(iter);
        goto out;
    }
    pin.data = kv_iter_value(iter, &len);
    if (len != pin.record.length_bytes || crc32c(0, pin.data, len) != pin.record.data_crc) {
        err = damage_or_shortage(iter);
        goto out;
    }
    *ret_pin = pin;
    return GFS_OK;
out:
    kv_iter_free(iter);
    return err == GFS_ERR_CORRUPT && is_lost(db) ? GFS_ERR_IO : err;
}

static void leveldb_read_ahead(const struct store_pin *pin, size_t bytes)
{
    kv_iter_read_ahead(pin->hold, bytes);
}

static void leveldb_unpin(void *hold)
{
    kv_iter_free(hold);
}

static enum gfs_err leveldb_last_seq(const struct store_db *db, uint64_t *ret_seq)
{
    uint64_t last = db->first_seq - 1;
    struct store_record record;
    struct kv_iter *iter = kv_iter_new(db->body);
    if (iter == NULL)
        return GFS_ERR_NO_MEMORY;
    for (kv_iter_seek_last(iter); kv_iter_valid(iter); kv_iter_prev(iter)) {
        size_t len;
        const void *key = kv_iter_key(iter, &len);
        if (store_record_decode(key, len, &record) != GFS_OK || record.seq > db->upto_seq)
            continue;
        last = record.seq;
        break;
    }
    enum gfs_err err = iter_shortage(iter);
    kv_iter_free(iter);
    if (err == GFS_OK && is_lost(db))
        err = GFS_ERR_IO;
    if (err == GFS_OK)
        *ret_seq = last;
    return err;
}

/* `stands`: the iterator is on the record returned last; else on the next one to return. */
struct leveldb_scan {
    struct kv_iter *iter;
    bool stands;
};

static enum gfs_err leveldb_scan_start(struct store_scan *scan, uint64_t from_seq)
{
    struct leveldb_scan *place = calloc(1, sizeof(*place));
    if (place == NULL)
        return GFS_ERR_NO_MEMORY;
    place->iter = kv_iter_new(scan->db->body);
    if (place->iter == NULL) {
        free(place);
        return GFS_ERR_NO_MEMORY;
    }
    uint8_t from[STORE_RECORD_SEQ_BYTES];
    be64_put(from, from_seq);
    kv_iter_seek(place->iter, from, sizeof(from));
    scan->place = place;
    return GFS_OK;
}

static enum gfs_err scan_step(struct leveldb_scan *place, struct store_record *ret_record)
{
    if (place->stands)
        kv_iter_next(place->iter);
    place->stands = false;
    enum gfs_err err = iter_shortage(place->iter);
    if (err != GFS_OK)
        return err;
    if (!kv_iter_valid(place->iter))
        return kv_iter_err(place->iter) != GFS_OK ? GFS_ERR_SHORT : GFS_ERR_NOT_FOUND;
    size_t len;
    const void *key = kv_iter_key(place->iter, &len);
    err = store_record_decode(key, len, ret_record);
    place->stands = true;
    if (err == GFS_OK && (ret_record->flags & STORE_RECORD_MAPPED)) {
        ret_record->map = kv_iter_value(place->iter, &len);
        if (len != ret_record->length_bytes ||
            crc32c(0, ret_record->map, len) != ret_record->data_crc)
            ret_record->map = NULL;
    }
    enum gfs_err lack = iter_shortage(place->iter); /* of memory, to decrypt it */
    return lack != GFS_OK ? lack : err;
}

/* With a page lost a table may seem to hold less than it does. */
static enum gfs_err leveldb_scan_next(struct store_scan *scan, struct store_record *ret_record)
{
    enum gfs_err err = scan_step(scan->place, ret_record);
    return is_lost(scan->db) ? GFS_ERR_IO : err;
}

static void leveldb_scan_release(struct store_scan *scan)
{
    struct leveldb_scan *place = scan->place;
    kv_iter_free(place->iter);
    free(place);
}

const struct store_medium store_medium_leveldb = {
    .name = "leveldb",
    .owns = leveldb_owns,
    .is_absent = leveldb_is_absent,
    .holds_data = dir_holds_data,
    .make = leveldb_make,
    .open = leveldb_open,
    .close = leveldb_close,
    .destroy = leveldb_destroy,
    .seal = leveldb_seal,
    .memory_bytes = leveldb_memory_bytes,
    .is_full = leveldb_is_full,
    .tail_find = leveldb_tail_find,
    .truncate = leveldb_tail_truncate,
    .needs_reopen = leveldb_tail_needs_reopen,
    .stage = leveldb_stage,
    .append = leveldb_append,
    .write = leveldb_write_unsynced,
    .flush = leveldb_flush,
    .read = leveldb_read,
    .read_ahead = leveldb_read_ahead,
    .unpin = leveldb_unpin,
    .last_seq = leveldb_last_seq,
    .scan_start = leveldb_scan_start,
    .scan_next = leveldb_scan_next,
    .scan_release = leveldb_scan_release,
};
