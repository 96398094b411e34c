#include "leveldb_tail.h"

#include <stdlib.h>

#include "common/kv/kv.h"

#define LEVELDB_TAIL_BATCH        1024u        /* deletions in one write */
#define LEVELDB_TAIL_MARGIN_BYTES (256u << 10) /* a manifest, a table's index */

/* Opening and flushing both copy the log into a table. */
static bool log_fits(const struct kv_usage *usage, uint64_t available_bytes)
{
    return usage->log_bytes + usage->log_bytes / 16 + LEVELDB_TAIL_MARGIN_BYTES <= available_bytes;
}

bool leveldb_tail_needs_reopen(const struct store_db *db, uint64_t available_bytes)
{
    struct kv_usage usage;
    /* If the open failed, the database could not be read either. */
    return kv_is_unwanted(db->body) && kv_usage(db->path, &usage) == GFS_OK &&
           log_fits(&usage, available_bytes);
}

/* Moves the newest records into a table too. */
static enum gfs_err log_flush(struct store_db *db, uint64_t available_bytes)
{
    struct kv_usage usage;
    enum gfs_err err = kv_is_unwanted(db->body) ? GFS_ERR_NO_SPACE : kv_usage(db->path, &usage);
    if (err != GFS_OK || usage.log_bytes == 0) {
        return err;
    }
    return log_fits(&usage, available_bytes) ? kv_flush(db->body) : GFS_ERR_NO_SPACE;
}

enum gfs_err leveldb_tail_find(struct store_db *db, uint64_t max_bytes, uint64_t available_bytes,
                               uint64_t *ret_seq)
{
    struct kv_table *tables;
    size_t count;
    enum gfs_err err = log_flush(db, available_bytes);
    if (err == GFS_OK) {
        err = kv_tables(db->body, &tables, &count);
    }
    if (err != GFS_OK) {
        return err;
    }
    uint64_t from_seq = db->first_seq;
    uint64_t bytes = 0;
    for (size_t i = count; i-- > 0;) {
        /* A failed append may have left records behind the end. */
        if (tables[i].first_key > db->upto_seq) {
            continue;
        }
        if (bytes > 0 && bytes + tables[i].bytes > max_bytes) {
            break;
        }
        bytes += tables[i].bytes;
        from_seq = tables[i].first_key;
    }
    free(tables);
    *ret_seq = from_seq > db->first_seq ? from_seq : db->first_seq;
    return GFS_OK;
}

static enum gfs_err records_delete(struct kv *kv, const uint8_t from[STORE_RECORD_SEQ_BYTES])
{
    struct kv_batch *batch = kv_batch_new();
    struct kv_iter *iter = kv_iter_new(kv);
    enum gfs_err err = batch != NULL && iter != NULL ? GFS_OK : GFS_ERR_NO_MEMORY;
    if (err != GFS_OK) {
        goto out;
    }
    for (kv_iter_seek(iter, from, STORE_RECORD_SEQ_BYTES); err == GFS_OK && kv_iter_valid(iter);
         kv_iter_next(iter)) {
        size_t len;
        struct store_record record;
        const void *key = kv_iter_key(iter, &len);
        /* A damaged key could widen the compaction to the tables that stay. */
        if (store_record_decode(key, len, &record) != GFS_OK || record.seq < be64_get(from)) {
            err = kv_iter_judge(iter, GFS_ERR_CORRUPT);
            break;
        }
        kv_batch_delete(batch, key, len);
        if (kv_batch_count(batch) == LEVELDB_TAIL_BATCH) {
            err = kv_write(kv, batch, false);
            kv_batch_clear(batch);
        }
    }
    err = err != GFS_OK ? err : kv_iter_err(iter);
    if (err == GFS_OK && kv_batch_count(batch) > 0) {
        err = kv_write(kv, batch, false);
    }
out:
    kv_iter_free(iter);
    kv_batch_free(batch);
    return err;
}

/* BUSY: an iterator from before the compaction still pins the old tables. LevelDB removes them at
 * the first flush after it is gone. */
static enum gfs_err files_check(const struct store_db *db)
{
    struct kv_usage usage;
    struct kv_table *tables;
    size_t count;
    enum gfs_err err = kv_usage(db->path, &usage);
    if (err == GFS_OK) {
        err = kv_tables(db->body, &tables, &count);
    }
    if (err != GFS_OK) {
        return err;
    }
    uint64_t bytes = 0;
    for (size_t i = 0; i < count; i++) {
        bytes += tables[i].bytes;
    }
    free(tables);
    return usage.table_bytes > bytes ? GFS_ERR_BUSY : GFS_OK;
}

enum gfs_err leveldb_tail_truncate(struct store_db *db, uint64_t from_seq)
{
    uint8_t from[STORE_RECORD_SEQ_BYTES];
    be64_put(from, from_seq);
    enum gfs_err err = kv_is_unwanted(db->body) ? GFS_ERR_NO_SPACE : records_delete(db->body, from);
    if (err == GFS_OK) {
        err = kv_flush(db->body);
    }
    if (err != GFS_OK) {
        return err;
    }
    kv_compact(db->body, from, sizeof(from), NULL, 0);
    err = kv_flush(db->body); /* reports a failure of the compaction */
    return err == GFS_OK ? files_check(db) : err;
}
