/*
 * kv: a thin, checked wrapper over LevelDB's C API. Door of common/kv: nothing else here knows
 * LevelDB. Floor 4.
 *
 * Thread-safe as LevelDB is: any thread may read and write; a batch or an iterator belongs to one
 * thread at a time. Every call may block on the disk: never on an event loop. Errors map to IO,
 * NO_SPACE, NO_FILES, NO_MEMORY, CORRUPT, LOCKED, NOT_FOUND, INVAL; the message is in struct
 * kv_text.
 *
 * What was measured of LevelDB and must be kept in mind (decision 62):
 *   - an unsynced write may survive a power cut while an older unsynced one is gone; a later synced
 *     write does not cover earlier unsynced ones;
 *   - without `paranoid` a flipped bit in the log silently drops records at the next open; with it
 *     the database refuses to open (CORRUPT);
 *   - reads do not verify block checksums unless `verify` is set;
 *   - a write error in the background fails every later write, never an earlier compaction call;
 *   - a requested flush is skipped without an error if no new log can be opened, and often if other
 *     threads write: kv_flush checks the result.
 */
#ifndef COMMON_KV_H
#define COMMON_KV_H

#include <stdbool.h>
#include <stddef.h>
#include <stdint.h>

#include "gfs_err.h"
#include "kv_fault.h"
#include "kv_reader.h"
#include "kv_tables.h"
#include "kv_tail.h"
#include "kv_totals.h"

struct kv;
struct kv_batch;
struct kv_iter;

#define KV_TEXT_MAX_BYTES 256

/* LevelDB's message for the last error. */
struct kv_text {
    char text[KV_TEXT_MAX_BYTES];
};

/* Zero means LevelDB's default. Nothing is compressed. */
struct kv_options {
    size_t write_buffer_bytes; /* 4 MiB; up to two of them are in memory */
    size_t max_file_bytes;     /* 2 MiB; of tables made by merging */
    size_t block_bytes;        /* 4 KiB */
    size_t cache_bytes;        /* of blocks that are not mapped; 0: the process's shared cache */
    int max_open_files;        /* 1000 */
    int bloom_bits;            /* 0: no filter; must not change in a database's life */
    bool create;               /* make it when missing; otherwise INVAL */
    bool must_be_new;          /* INVAL when it exists */
    bool paranoid;             /* refuse to open a database with a damaged log */
    bool verify;               /* verify block checksums on every read */
    /* With a seal (common/seal), values are encrypted, and so is each key after its first clear()
     * bytes; the encrypted part does not keep its sort order. NULL: keys stay in the clear. It must
     * return the same length for the encrypted form of a key. *ret_handle_at: offset in the key of
     * the chunk handle (little-endian) that selects the value's encryption key; 0: none. */
    size_t (*clear)(const void *key, size_t key_bytes, size_t *ret_handle_at);
};

/* ret_text may be NULL; it is set on failure. LOCKED when another process has it open. */
enum gfs_err kv_open(const char *path, const struct kv_options *opts, struct kv **ret_kv,
                     struct kv_text *ret_text) GFS_MUST_CHECK;
/* The path of the database that LevelDB is opening on this thread, or NULL. */
const char *kv_opening(void);
/* All iterators must be gone. NULL is fine. */
void kv_close(struct kv *kv);
/* Removes a database that nobody has open. */
enum gfs_err kv_destroy(const char *path, struct kv_text *ret_text) GFS_MUST_CHECK;
/* The message for the last failure of a call on kv, "" if there was none. */
void kv_last_text(struct kv *kv, struct kv_text *ret_text);

/* NULL when memory is out. */
struct kv_batch *kv_batch_new(void);
void kv_batch_free(struct kv_batch *batch);
void kv_batch_clear(struct kv_batch *batch);
/* Both copy what they are given. Later entries of a batch win over earlier ones. */
void kv_batch_put(struct kv_batch *batch, const void *key, size_t key_bytes, const void *value,
                  size_t value_bytes);
void kv_batch_delete(struct kv_batch *batch, const void *key, size_t key_bytes);
size_t kv_batch_count(const struct kv_batch *batch);
size_t kv_batch_bytes(const struct kv_batch *batch); /* keys and values put */

/* Atomic. With sync it is on stable storage on return. An error may leave it applied or not. */
enum gfs_err kv_write(struct kv *kv, struct kv_batch *batch, bool sync) GFS_MUST_CHECK;
enum gfs_err kv_put(struct kv *kv, const void *key, size_t key_bytes, const void *value,
                    size_t value_bytes, bool sync) GFS_MUST_CHECK;
/* Call it after each synced write, from one thread. If those are small, it writes zeros ahead of
 * the log, which makes them faster. A crash can then leave a torn record that LevelDB takes for
 * damage. kv_mark_synced includes it. */
void kv_preallocate(struct kv *kv);
/* A provisional write (kv_tail.h) that bypasses the log where the build allows it (kv_io.c). It is
 * readable at once, and durable after kv_flush. A kv_write before that flush makes one first.
 * REQUIRES: no other thread writes meanwhile; one may flush. */
enum gfs_err kv_write_unlogged(struct kv *kv, struct kv_batch *batch) GFS_MUST_CHECK;
/* Whether this thread is in kv_write_unlogged. */
bool kv_is_skipping_log(void);

/* After a failed write nothing more can be written: LevelDB would append behind a torn record. This
 * reopens the database if a write has failed; LevelDB replays its log. There must be no open
 * iterator and no concurrent call. When it fails nothing but kv_close and another try is
 * allowed. */
enum gfs_err kv_mend(struct kv *kv) GFS_MUST_CHECK;
/* For long-lived iterators outside the writer: a kv_mend that must reopen fails with BUSY until all
 * holders call kv_let_go, which they should do when kv_is_unwanted is true. False: not held, the
 * database needs kv_mend already. */
bool kv_hold(struct kv *kv) GFS_MUST_CHECK;
void kv_let_go(struct kv *kv);
bool kv_is_unwanted(struct kv *kv);

struct kv_value {
    void *data; /* free with kv_value_release */
    size_t len_bytes;
};
/* NOT_FOUND when there is no such key. */
enum gfs_err kv_get(struct kv *kv, const void *key, size_t key_bytes,
                    struct kv_value *ret_value) GFS_MUST_CHECK;
void kv_value_release(struct kv_value *value);

/*
 * An iterator sees the database as it was when it was made. Key and value stay valid, without a
 * copy, until the iterator moves or is freed: keep an iterator to pin a value. NULL: no memory.
 */
struct kv_iter *kv_iter_new(struct kv *kv);
void kv_iter_free(struct kv_iter *iter);
void kv_iter_seek(struct kv_iter *iter, const void *key, size_t key_bytes); /* first key >= key */
void kv_iter_seek_first(struct kv_iter *iter);
void kv_iter_seek_last(struct kv_iter *iter);
void kv_iter_next(struct kv_iter *iter); /* valid ones only */
void kv_iter_prev(struct kv_iter *iter);
bool kv_iter_valid(const struct kv_iter *iter);
const void *kv_iter_key(const struct kv_iter *iter, size_t *ret_bytes);
const void *kv_iter_value(const struct kv_iter *iter, size_t *ret_bytes);
/* A hint: this many bytes after the current value will be read soon. Does not block. */
void kv_iter_read_ahead(const struct kv_iter *iter, size_t bytes);
/* Whether the iterator missed anything. Check after every loop, however it ended: an iterator skips
 * a table that it cannot open, and stays valid. */
enum gfs_err kv_iter_err(const struct kv_iter *iter) GFS_MUST_CHECK;
/* err is the caller's verdict on the current entry. CORRUPT may be wrong, since an entry that could
 * not be decrypted for lack of memory looks empty: then returns the iterator's error. */
static inline enum gfs_err kv_iter_judge(const struct kv_iter *iter, enum gfs_err err)
{
    enum gfs_err lack = err == GFS_ERR_CORRUPT ? kv_iter_err(iter) : GFS_OK;
    return lack != GFS_OK ? lack : err;
}

/*
 * All of a database, in order, read ahead by a thread of its own (kv_scan.c). LevelDB spends about
 * as long on a record as the program that loads it. A scan sees the database as it was when it was
 * made; its functions are for one thread at a time.
 */
struct kv_scan;
/* NO_MEMORY. If no thread can be started, it reads on the caller's thread. */
enum gfs_err kv_scan_new(struct kv *kv, struct kv_scan **ret_scan) GFS_MUST_CHECK;
/* May be called before the end. NULL is fine. */
void kv_scan_free(struct kv_scan *scan);
/* The next record, valid until the next call. False: the end, or an error: see kv_scan_err. */
bool kv_scan_next(struct kv_scan *scan, struct kv_scan_record *ret_record);
/* Likewise up to max of them, as many as are at hand. 0: the end, or an error. */
size_t kv_scan_some(struct kv_scan *scan, struct kv_scan_record *ret_records, size_t max);
enum gfs_err kv_scan_err(const struct kv_scan *scan) GFS_MUST_CHECK;

/* On success, every write that returned before the call is in a synced table. After a failure the
 * database needs kv_mend if kv_is_unwanted says so; otherwise it is as before. */
enum gfs_err kv_flush(struct kv *kv) GFS_MUST_CHECK;
/* Likewise, past the page cache where the build allows it (kv_io.c). If two run at once, they may
 * use the cache. */
enum gfs_err kv_flush_uncached(struct kv *kv) GFS_MUST_CHECK;
/* Whether this file is in a database that is in kv_flush_uncached. */
bool kv_is_uncached(const char *path);
/* Compacts [from, to); NULL is an open end. Slow. Its failure shows at the next write. */
void kv_compact(struct kv *kv, const void *from, size_t from_bytes, const void *to,
                size_t to_bytes);
/* The current tables, ordered by first key. *ret_tables is malloc'd. NO_MEMORY. */
enum gfs_err kv_tables(struct kv *kv, struct kv_table **ret_tables,
                       size_t *ret_count) GFS_MUST_CHECK;
struct kv_usage {
    uint64_t log_bytes;
    uint64_t table_bytes; /* also of obsolete tables that are not removed yet */
};
/* The sizes of the files of a database, open or not. */
enum gfs_err kv_usage(const char *path, struct kv_usage *ret_usage) GFS_MUST_CHECK;
/* Bytes of tables for [from, to), without what is in memory. */
uint64_t kv_approximate_bytes(struct kv *kv, const void *from, size_t from_bytes, const void *to,
                              size_t to_bytes);

#endif
