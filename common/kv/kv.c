#include "kv.h"

#include <leveldb/c.h>
#include <pthread.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <time.h>

#include "common/base/base.h"
#include "common/seal/seal.h"
#include "kv_error.h"
#include "kv_files.h"
#include "kv_sealed.h"
#include "kv_zeros.h"

#define KV_TELL_S 10 /* for kv_totals_get */
/* Attempts of kv_flush that let other threads write meanwhile. */
#define KV_FLUSH_SHARED_TRIES 3
#define KV_SHARED_CACHE_BYTES (16u << 20)

struct kv {
    leveldb_t *db;
    leveldb_options_t *options;
    leveldb_filterpolicy_t *filter;
    leveldb_cache_t *cache;
    leveldb_readoptions_t *read;
    leveldb_writeoptions_t *write_sync;
    leveldb_writeoptions_t *write_lazy;
    char *path;
    struct kv_sealed sealed;
    pthread_rwlock_t writing; /* shared by writers; exclusive in kv_flush's last attempt */
    enum gfs_err flush_err;   /* under writing: a flush tore the database, so writes fail */
    /* Calls of kv_write_unlogged that have returned, and how many of them a flush has covered. */
    _Atomic uint64_t unlogged, unlogged_flushed;
    _Atomic uint64_t logged_bytes; /* by kv_write; the logs have at least so many */
    struct kv_zeros zeros;         /* of the one thread that calls kv_preallocate */
    bool has_markers;
    pthread_mutex_t lock; /* guards what follows */
    struct kv_text text;
    bool torn; /* a write has failed */
    uint32_t holds;
    struct kv_totals told; /* this database's share of the process's sums */
    time_t told_s;
};

struct kv_batch {
    leveldb_writebatch_t *batch;
    size_t count;
    size_t bytes;
};

static enum gfs_err kv_error_keep(struct kv *kv, char *take_words)
{
    if (take_words == NULL)
        return GFS_OK;
    struct kv_text text = {.text = ""};
    enum gfs_err err = kv_error_take(take_words, text.text, sizeof(text.text));
    pthread_mutex_lock(&kv->lock);
    kv->text = text;
    pthread_mutex_unlock(&kv->lock);
    return err;
}

static leveldb_cache_t *shared_cache; /* until the process ends */

static void kv_shared_cache_make(void)
{
    shared_cache = leveldb_cache_create_lru(KV_SHARED_CACHE_BYTES);
}

static void kv_options_apply(struct kv *kv, const struct kv_options *opts)
{
    static pthread_once_t once = PTHREAD_ONCE_INIT;
    leveldb_options_set_compression(kv->options, leveldb_no_compression);
    leveldb_options_set_error_if_exists(kv->options, opts->must_be_new);
    leveldb_options_set_paranoid_checks(kv->options, opts->paranoid);
    if (opts->write_buffer_bytes != 0)
        leveldb_options_set_write_buffer_size(kv->options, opts->write_buffer_bytes);
    if (opts->max_file_bytes != 0)
        leveldb_options_set_max_file_size(kv->options, opts->max_file_bytes);
    if (opts->block_bytes != 0)
        leveldb_options_set_block_size(kv->options, opts->block_bytes);
    if (opts->max_open_files != 0)
        leveldb_options_set_max_open_files(kv->options, opts->max_open_files);
    if (opts->cache_bytes != 0) {
        kv->cache = leveldb_cache_create_lru(opts->cache_bytes);
    }
    pthread_once(&once, kv_shared_cache_make);
    leveldb_options_set_cache(kv->options, kv->cache != NULL ? kv->cache : shared_cache);
    if (opts->bloom_bits != 0) {
        kv->filter = leveldb_filterpolicy_create_bloom(opts->bloom_bits);
        leveldb_options_set_filter_policy(kv->options, kv->filter);
    }
    leveldb_readoptions_set_verify_checksums(kv->read, opts->verify);
    leveldb_writeoptions_set_sync(kv->write_sync, 1);
    leveldb_writeoptions_set_sync(kv->write_lazy, 0);
}

/* Updates the totals. Called on open and write, which wait for the disk anyway. */
static void kv_tell(struct kv *kv)
{
    struct timespec now;
    struct kv_totals told;
    clock_gettime(CLOCK_MONOTONIC_COARSE, &now);
    pthread_mutex_lock(&kv->lock);
    bool is_due = now.tv_sec - kv->told_s >= KV_TELL_S;
    if (is_due)
        kv->told_s = now.tv_sec;
    pthread_mutex_unlock(&kv->lock);
    if (!is_due)
        return;
    char *stats = leveldb_property_value(kv->db, "leveldb.stats");
    char *memory = leveldb_property_value(kv->db, "leveldb.approximate-memory-usage");
    kv_totals_parse(stats, &told);
    /* Each database counts the shared cache, which is empty while all tables are mapped. */
    told.memory_bytes = memory ? strtod(memory, NULL) : 0;
    leveldb_free(stats);
    leveldb_free(memory);
    pthread_mutex_lock(&kv->lock);
    kv_totals_change(&kv->told, &told);
    kv->told = told;
    pthread_mutex_unlock(&kv->lock);
}

/* On close: only the compaction counters stay in the sums. */
static void kv_untell(struct kv *kv)
{
    const struct kv_totals left = {.merge_seconds = kv->told.merge_seconds,
                                   .merge_written_bytes = kv->told.merge_written_bytes};
    kv_totals_change(&kv->told, &left);
    kv->told = (struct kv_totals){0};
    kv->told_s = 0;
}

static _Thread_local const char *opening;

const char *kv_opening(void)
{
    return opening;
}

static enum gfs_err kv_start(struct kv *kv, const struct kv_options *opts, struct kv_text *ret_text)
{
    char *words = NULL;
    enum gfs_err there = opts->create ? kv_files_prepare(kv->path) : kv_files_look(kv->path);
    if (there != GFS_OK && there != GFS_ERR_NOT_FOUND) {
        if (ret_text != NULL)
            snprintf(ret_text->text, sizeof(ret_text->text), "%s", gfs_err_text(there));
        return there;
    }
    leveldb_options_set_create_if_missing(kv->options, opts->create && there != GFS_OK);
    opening = kv->path;
    kv->db = leveldb_open(kv->options, kv->path, &words);
    opening = NULL;
    enum gfs_err err =
        kv_error_take(words, ret_text != NULL ? ret_text->text : NULL, KV_TEXT_MAX_BYTES);
    return there == GFS_OK && err == GFS_ERR_INVAL && !opts->must_be_new ? GFS_ERR_IO : err;
}

enum gfs_err kv_open(const char *path, const struct kv_options *opts, struct kv **ret_kv,
                     struct kv_text *ret_text)
{
    struct kv *kv = calloc(1, sizeof(*kv));
    if (kv == NULL)
        return GFS_ERR_NO_MEMORY;
    pthread_mutex_init(&kv->lock, NULL);
    kv->writing = (pthread_rwlock_t)PTHREAD_RWLOCK_WRITER_NONRECURSIVE_INITIALIZER_NP;
    kv->options = leveldb_options_create();
    kv->read = leveldb_readoptions_create();
    kv->write_sync = leveldb_writeoptions_create();
    kv->write_lazy = leveldb_writeoptions_create();
    kv_options_apply(kv, opts);
    kv->sealed = (struct kv_sealed){seal_installed(), opts->clear};

    kv->path = strdup(path);
    enum gfs_err err = kv->path == NULL ? GFS_ERR_NO_MEMORY : kv_start(kv, opts, ret_text);
    if (err != GFS_OK) {
        kv_close(kv);
        return err;
    }
    kv_tell(kv);
    *ret_kv = kv;
    return GFS_OK;
}

/* LevelDB accepts a partial record at the end of a log, but not before preallocated zeros. */
static enum gfs_err kv_stop(struct kv *kv, struct kv_text *ret_text)
{
    kv_untell(kv);
    if (kv->db != NULL) {
        leveldb_close(kv->db);
    }
    kv->db = NULL;
    return kv->has_markers && kv->zeros.has_begun
               ? kv_check_tail(kv->path, ret_text->text, sizeof(ret_text->text))
               : GFS_OK;
}

void kv_close(struct kv *kv)
{
    if (kv == NULL)
        return;
    (void)kv_stop(kv, &kv->text); /* the next start checks again */
    leveldb_options_destroy(kv->options);
    leveldb_readoptions_destroy(kv->read);
    leveldb_writeoptions_destroy(kv->write_sync);
    leveldb_writeoptions_destroy(kv->write_lazy);
    if (kv->filter != NULL)
        leveldb_filterpolicy_destroy(kv->filter);
    if (kv->cache != NULL)
        leveldb_cache_destroy(kv->cache);
    pthread_rwlock_destroy(&kv->writing);
    pthread_mutex_destroy(&kv->lock);
    free(kv->path);
    free(kv);
}

enum gfs_err kv_destroy(const char *path, struct kv_text *ret_text)
{
    leveldb_options_t *options = leveldb_options_create();
    char *words = NULL;
    leveldb_destroy_db(options, path, &words);
    leveldb_options_destroy(options);
    return kv_error_take(words, ret_text != NULL ? ret_text->text : NULL, KV_TEXT_MAX_BYTES);
}

void kv_last_text(struct kv *kv, struct kv_text *ret_text)
{
    pthread_mutex_lock(&kv->lock);
    *ret_text = kv->text;
    pthread_mutex_unlock(&kv->lock);
}

struct kv_batch *kv_batch_new(void)
{
    struct kv_batch *batch = calloc(1, sizeof(*batch));
    if (batch != NULL)
        batch->batch = leveldb_writebatch_create();
    return batch;
}

void kv_batch_free(struct kv_batch *batch)
{
    if (batch == NULL)
        return;
    leveldb_writebatch_destroy(batch->batch);
    free(batch);
}

void kv_batch_clear(struct kv_batch *batch)
{
    leveldb_writebatch_clear(batch->batch);
    batch->count = 0;
    batch->bytes = 0;
}

void kv_batch_put(struct kv_batch *batch, const void *key, size_t key_bytes, const void *value,
                  size_t value_bytes)
{
    leveldb_writebatch_put(batch->batch, key, key_bytes, value, value_bytes);
    batch->count++;
    batch->bytes += key_bytes + value_bytes;
}

void kv_batch_delete(struct kv_batch *batch, const void *key, size_t key_bytes)
{
    leveldb_writebatch_delete(batch->batch, key, key_bytes);
    batch->count++;
    batch->bytes += key_bytes;
}

size_t kv_batch_count(const struct kv_batch *batch)
{
    return batch->count;
}

size_t kv_batch_bytes(const struct kv_batch *batch)
{
    return batch->bytes;
}

static enum gfs_err kv_written(struct kv *kv, char *take_words)
{
    if (take_words == NULL)
        return GFS_OK;
    pthread_mutex_lock(&kv->lock);
    kv->torn = true;
    pthread_mutex_unlock(&kv->lock);
    return kv_error_keep(kv, take_words);
}

static enum gfs_err kv_write_stored(struct kv *kv, leveldb_writebatch_t *batch, bool sync)
{
    char *words = NULL;
    pthread_rwlock_rdlock(&kv->writing);
    enum gfs_err err = kv->flush_err;
    if (err == GFS_OK) {
        leveldb_write(kv->db, sync ? kv->write_sync : kv->write_lazy, batch, &words);
        err = kv_written(kv, words);
    }
    pthread_rwlock_unlock(&kv->writing);
    return err;
}

static enum gfs_err kv_write_batch(struct kv *kv, struct kv_batch *batch, bool sync)
{
    leveldb_writebatch_t *sealed = NULL;
    if (kv->sealed.seal != NULL) {
        enum gfs_err err = kv_sealed_batch(&kv->sealed, batch->batch, &sealed);
        if (err != GFS_OK)
            return err;
    }
    enum gfs_err err = kv_write_stored(kv, sealed != NULL ? sealed : batch->batch, sync);
    if (sealed != NULL)
        leveldb_writebatch_destroy(sealed);
    kv_tell(kv);
    return err;
}

enum gfs_err kv_write(struct kv *kv, struct kv_batch *batch, bool sync)
{
    /* LevelDB believes that the log holds the unlogged writes, and would misalign this record. A
     * flush starts a new log. */
    enum gfs_err err = kv->unlogged != kv->unlogged_flushed ? kv_flush(kv) : GFS_OK;
    kv->logged_bytes += KV_LOG_RECORD_MIN_BYTES + batch->bytes;
    return err == GFS_OK ? kv_write_batch(kv, batch, sync) : err;
}

void kv_preallocate(struct kv *kv)
{
    if (kv_zeros_are_due(&kv->zeros, kv->logged_bytes)) {
        pthread_rwlock_wrlock(&kv->writing);
        kv_zeros_write(&kv->zeros, kv->path, kv->logged_bytes);
        pthread_rwlock_unlock(&kv->writing);
    }
}

enum gfs_err kv_mark_synced(struct kv *kv)
{
    struct kv_batch *nothing = kv_batch_new();
    enum gfs_err err = nothing != NULL ? kv_write(kv, nothing, false) : GFS_ERR_NO_MEMORY;
    kv_batch_free(nothing);
    kv->has_markers = true;
    if (err == GFS_OK) {
        kv_preallocate(kv);
    }
    return err;
}

static _Thread_local bool skips_log;

bool kv_is_skipping_log(void)
{
    return skips_log;
}

enum gfs_err kv_write_unlogged(struct kv *kv, struct kv_batch *batch)
{
    skips_log = true;
    enum gfs_err err = kv_write_batch(kv, batch, false);
    skips_log = false;
    kv->unlogged++;
    return err;
}

enum gfs_err kv_put(struct kv *kv, const void *key, size_t key_bytes, const void *value,
                    size_t value_bytes, bool sync)
{
    struct kv_batch *batch = kv_batch_new();
    if (batch == NULL)
        return GFS_ERR_NO_MEMORY;
    kv_batch_put(batch, key, key_bytes, value, value_bytes);
    enum gfs_err err = kv_write(kv, batch, sync);
    kv_batch_free(batch);
    return err;
}

bool kv_hold(struct kv *kv)
{
    pthread_mutex_lock(&kv->lock);
    bool whole = !kv->torn;
    kv->holds += whole;
    pthread_mutex_unlock(&kv->lock);
    return whole;
}

void kv_let_go(struct kv *kv)
{
    pthread_mutex_lock(&kv->lock);
    kv->holds--;
    pthread_mutex_unlock(&kv->lock);
}

bool kv_is_unwanted(struct kv *kv)
{
    pthread_mutex_lock(&kv->lock);
    bool torn = kv->torn;
    pthread_mutex_unlock(&kv->lock);
    return torn;
}

/* kv_hold fails while it is torn, so no new holder can appear. */
enum gfs_err kv_mend(struct kv *kv)
{
    pthread_mutex_lock(&kv->lock);
    bool torn = kv->torn;
    bool held = kv->holds > 0;
    pthread_mutex_unlock(&kv->lock);
    if (!torn)
        return GFS_OK;
    if (held)
        return GFS_ERR_BUSY;
    struct kv_text text = {.text = ""};
    enum gfs_err err = kv_stop(kv, &text);
    if (err == GFS_OK) {
        err = kv_start(kv, &(struct kv_options){.create = false}, &text);
    }
    kv->flush_err = GFS_OK;
    pthread_mutex_lock(&kv->lock);
    kv->torn = err != GFS_OK;
    if (err != GFS_OK)
        kv->text = text;
    pthread_mutex_unlock(&kv->lock);
    return err;
}

static enum gfs_err kv_get_stored(struct kv *kv, const void *key, size_t key_bytes,
                                  struct kv_value *ret_value)
{
    char *words = NULL;
    size_t len = 0;
    char *data = leveldb_get(kv->db, kv->read, key, key_bytes, &len, &words);
    if (words != NULL)
        return kv_error_keep(kv, words);
    if (data == NULL)
        return GFS_ERR_NOT_FOUND;
    ret_value->data = data;
    ret_value->len_bytes = len;
    return GFS_OK;
}

enum gfs_err kv_get(struct kv *kv, const void *key, size_t key_bytes, struct kv_value *ret_value)
{
    struct kv_bytes stored = {0}, value = {0};
    struct kv_value sealed;
    if (kv->sealed.seal == NULL)
        return kv_get_stored(kv, key, key_bytes, ret_value);
    enum gfs_err err = kv_sealed_key(&kv->sealed, key, key_bytes, &stored);
    if (err == GFS_OK)
        err = kv_get_stored(kv, stored.data, stored.len_bytes, &sealed);
    if (err == GFS_OK) {
        err = kv_sealed_open(&kv->sealed, key, key_bytes, stored.data, stored.len_bytes,
                             sealed.data, sealed.len_bytes, &value);
        kv_value_release(&sealed);
    }
    kv_bytes_release(&stored);
    if (err != GFS_OK) {
        kv_bytes_release(&value);
        return err;
    }
    *ret_value = (struct kv_value){value.data, value.len_bytes}; /* leveldb_free is free */
    return GFS_OK;
}

void kv_value_release(struct kv_value *value)
{
    leveldb_free(value->data);
    value->data = NULL;
    value->len_bytes = 0;
}

struct kv_iter *kv_iter_new(struct kv *kv)
{
    return kv_iter_make(leveldb_create_iterator(kv->db, kv->read), &kv->sealed);
}

/* LevelDB removes a log only after its records are in synced tables. */
static enum gfs_err kv_flush_once(struct kv *kv, uint64_t log, bool *ret_flushed)
{
    /* Any manual compaction first writes the memtable out; this range holds nothing else. */
    static const char last[] = "\xff\xff\xff\xff\xff\xff\xff\xff\xff\xff\xff\xff\xff\xff\xff\xff";
    struct kv_files files;
    kv_compact(kv, last, sizeof(last), last, sizeof(last));
    enum gfs_err err = kv_files_list(kv->path, false, &files);
    if (err == GFS_OK) {
        *ret_flushed = files.oldest_log > log;
    }
    return err;
}

/* Why a flush did not happen although nobody else wrote. REQUIRES: kv->writing is held
 * exclusively. */
static enum gfs_err kv_flush_failure(struct kv *kv)
{
    /* Only a write reports an error of LevelDB's background thread. */
    leveldb_writebatch_t *nothing = leveldb_writebatch_create();
    char *words = NULL;
    leveldb_write(kv->db, kv->write_lazy, nothing, &words);
    leveldb_writebatch_destroy(nothing);
    if (words != NULL) {
        kv->flush_err = kv_written(kv, words);
        return kv->flush_err;
    }
    /* LevelDB could not open a new log, and dropped the reason. */
    enum gfs_err err = kv_files_create_err(kv->path);
    return err != GFS_OK ? err : GFS_ERR_NO_FILES;
}

/* The request for a flush queues like a write, and is lost if LevelDB merges it into another
 * thread's write. So the last attempt keeps writers out. */
static enum gfs_err kv_flush_checked(struct kv *kv)
{
    struct kv_files before;
    bool flushed = false;
    enum gfs_err err = kv_files_list(kv->path, false, &before);
    for (int i = 0; i < KV_FLUSH_SHARED_TRIES && err == GFS_OK && !flushed; i++) {
        err = kv_flush_once(kv, before.newest_log, &flushed);
    }
    if (err != GFS_OK || flushed) {
        return err;
    }
    pthread_rwlock_wrlock(&kv->writing);
    err = kv_flush_once(kv, before.newest_log, &flushed);
    if (err == GFS_OK && !flushed) {
        err = kv_flush_failure(kv);
    }
    pthread_rwlock_unlock(&kv->writing);
    return err;
}

enum gfs_err kv_flush(struct kv *kv)
{
    uint64_t unlogged = kv->unlogged;
    enum gfs_err err = kv_flush_checked(kv);
    if (err == GFS_OK) {
        kv->unlogged_flushed = unlogged;
    }
    return err;
}

/* The CRC of a database's path, for LevelDB's own thread. A false match costs only speed. */
static _Atomic uint32_t uncached_crc;

enum gfs_err kv_flush_uncached(struct kv *kv)
{
    uncached_crc = crc32c(0, kv->path, strlen(kv->path));
    enum gfs_err err = kv_flush(kv);
    uncached_crc = 0;
    return err;
}

bool kv_is_uncached(const char *path)
{
    const char *name = strrchr(path, '/');
    return name != NULL && crc32c(0, path, (size_t)(name - path)) == uncached_crc;
}

void kv_compact(struct kv *kv, const void *from, size_t from_bytes, const void *to, size_t to_bytes)
{
    leveldb_compact_range(kv->db, from, from_bytes, to, to_bytes);
}

enum gfs_err kv_tables(struct kv *kv, struct kv_table **ret_tables, size_t *ret_count)
{
    char *text = leveldb_property_value(kv->db, "leveldb.sstables");
    enum gfs_err err =
        text != NULL ? kv_tables_parse(text, ret_tables, ret_count) : GFS_ERR_NO_MEMORY;
    leveldb_free(text);
    return err;
}

enum gfs_err kv_usage(const char *path, struct kv_usage *ret_usage)
{
    struct kv_files files;
    enum gfs_err err = kv_files_list(path, true, &files);
    if (err == GFS_OK) {
        *ret_usage = (struct kv_usage){files.log_bytes, files.table_bytes};
    }
    return err;
}

uint64_t kv_approximate_bytes(struct kv *kv, const void *from, size_t from_bytes, const void *to,
                              size_t to_bytes)
{
    const char *starts[1] = {from};
    const char *limits[1] = {to};
    uint64_t size = 0;
    leveldb_approximate_sizes(kv->db, 1, starts, &from_bytes, limits, &to_bytes, &size);
    return size;
}
