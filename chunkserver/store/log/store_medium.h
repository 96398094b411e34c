/*
 * store_medium: what a database of the data log is kept on. store_log's own. Floor 6.
 *
 * A database is a directory, DIR/data-FIRSTSEQ, and holds records in order of their sequence
 * numbers. Databases of different media may stand beside each other: the log reads each through its
 * own medium, and creates new ones on the configured medium.
 */
#ifndef CHUNKSERVER_STORE_MEDIUM_H
#define CHUNKSERVER_STORE_MEDIUM_H

#include "store_log_types.h"

struct store_medium {
    const char *name; /* as in --data-log */

    /* Is the directory, or what a crash left of it, of this medium? */
    bool (*owns)(const char *path);
    /* Is it certain that the directory is not there, or has nothing of a database in it? */
    bool (*is_absent)(const char *path);
    /* True if its files may have records, readable or not. NULL: last_seq tells that. */
    bool (*holds_data)(const char *path);
    /* Creates a database with its first record at db->path, which must not exist. Durable, except
     * for the entry in the parent directory. */
    enum gfs_err (*make)(struct store_db *db, const struct store_log_options *opts,
                         const struct store_record *head);
    /* NOT_FOUND: its creation was interrupted, it never held data. CORRUPT: it was read and is
     * unusable. Other errors mean a lack of resources, not damage. */
    enum gfs_err (*open)(struct store_db *db, const struct store_log_options *opts);
    void (*close)(struct store_db *db);
    enum gfs_err (*destroy)(const char *path); /* nobody has it open; OK when there is nothing */
    void (*seal)(struct store_db *db);
    /* An estimate for an open database. No I/O. */
    size_t (*memory_bytes)(const struct store_db *db);
    bool (*is_full)(const struct store_db *db, uint64_t max_bytes);

    /* As store_db_tail_find. */
    enum gfs_err (*tail_find)(struct store_db *db, uint64_t max_bytes, uint64_t available_bytes,
                              uint64_t *ret_seq);
    /* Frees the records from from_seq on, which nobody reads. A crash may leave any of them. */
    enum gfs_err (*truncate)(struct store_db *db, uint64_t from_seq);
    /* A write has failed, and a reopen that fits into the space makes it writable. May be NULL. */
    bool (*needs_reopen)(const struct store_db *db, uint64_t available_bytes);

    /* Adds a record to this medium's part of the batch. The value is copied. */
    void (*stage)(struct store_batch *batch, const uint8_t key[STORE_RECORD_KEY_BYTES],
                  const void *value, size_t value_bytes);
    /* All of the batch or, after a crash, nothing. After a failure the database is not appended to
     * any more. */
    enum gfs_err (*append)(struct store_db *db, const struct store_batch *batch, bool sync);

    /* A bulk commit, in two steps. `write` may take the staged records, several times, and is NULL
     * if they stay in the batch. `flush` makes them durable; it runs on another thread, beside the
     * writes of the next commit. A crash leaves the records of a prefix of the writes. */
    enum gfs_err (*write)(struct store_db *db, const struct store_batch *batch);
    enum gfs_err (*flush)(struct store_db *db, const struct store_batch *batch);

    /* As store_log_read(_run), store_pin_read_ahead, store_db_last_seq and store_scan_*. */
    enum gfs_err (*read)(struct store_db *db, uint64_t seq, struct store_pin *ret_pin);
    size_t (*read_run)(struct store_db *db, uint64_t first_seq, size_t count,
                       struct store_pin *ret_pins); /* may be NULL */
    void (*read_ahead)(const struct store_pin *pin, size_t bytes);
    void (*unpin)(void *hold);
    enum gfs_err (*last_seq)(const struct store_db *db, uint64_t *ret_seq);
    enum gfs_err (*scan_start)(struct store_scan *scan, uint64_t from_seq);
    enum gfs_err (*scan_next)(struct store_scan *scan, struct store_record *ret_record);
    void (*scan_release)(struct store_scan *scan);
};

extern const struct store_medium store_medium_leveldb;
extern const struct store_medium store_medium_segment;

/* "leveldb", "segment"; NULL for every other word. */
const struct store_medium *store_medium_named(const char *name);
/* The medium of the directory's contents; LevelDB if it is empty. */
const struct store_medium *store_medium_of(const char *path);
/* Is it certain that the directory holds a database of no medium? */
bool store_medium_is_absent(const char *path);

#endif
