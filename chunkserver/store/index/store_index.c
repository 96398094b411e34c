#include "store_index.h"

#include <pthread.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "gfs_limits.h"

#define STORE_CHUNK_BYTES 48
#define STORE_DB_BYTES    24

/* Keys: a letter, then big-endian numbers. */
#define KEY_BLOCK      'b' /* handle, block -> extents */
#define KEY_CHUNK      'c' /* handle -> chunk */
#define KEY_DB         'd' /* first sequence -> counters */
#define KEY_APPEND     'a' /* handle, producer, sequence -> offset, length */
#define KEY_WATERMARK  "mw"
#define KEY_SETTLED    "ms"
#define KEY_APPLIED    "ma"
#define KEY_REPLAYED   "mr"
#define KEY_MARK_BYTES 2

#define KEY_BLOCK_BYTES  13
#define KEY_CHUNK_BYTES  9
#define KEY_APPEND_BYTES 25

#define STORE_ENTRY_KEPT (STORE_ENTRY_CORRUPT | STORE_ENTRY_APPENDED | STORE_ENTRY_INCOMING)

struct store_index {
    char path[STORE_PATH_MAX];
    const char *name;     /* of the directory; in path */
    pthread_rwlock_t use; /* held by whoever uses kv, an iterator for its life */
    struct kv *kv;        /* NULL: closed by a failed reopen */
    pthread_mutex_t write_lock;
    enum gfs_err write_err; /* under write_lock */
};

static void key_block(uint8_t ret_key[KEY_BLOCK_BYTES], uint64_t handle, uint32_t block)
{
    ret_key[0] = KEY_BLOCK;
    be64_put(ret_key + 1, handle);
    be32_put(ret_key + 9, block);
}

static void key_u64(uint8_t ret_key[KEY_CHUNK_BYTES], char letter, uint64_t number)
{
    ret_key[0] = (uint8_t)letter;
    be64_put(ret_key + 1, number);
}

bool store_index_is_lost(const struct store_index *index)
{
    return index != NULL && kv_fault_in(index->name);
}

/* Call after every read: once a page is lost, even a successful result may be incomplete. */
static enum gfs_err index_judge(const struct store_index *index, enum gfs_err err)
{
    return store_index_is_lost(index) ? GFS_ERR_IO : err;
}

static enum gfs_err kv_start(struct store_index *index)
{
    struct kv_options opts = {
        .create = true,
        .paranoid = true,
        .verify = true,
        .write_buffer_bytes = 8u << 20,
        /* The index of 20 TB then fits into the 1,000 tables that LevelDB keeps open. */
        .max_file_bytes = 10u << 20,
        .bloom_bits = 10,
    };
    return index_judge(index, kv_open(index->path, &opts, &index->kv, NULL));
}

/* A thread that waits to reopen must not starve. */
static void locks_init(struct store_index *index)
{
    pthread_rwlockattr_t attr;
    pthread_rwlockattr_init(&attr);
    pthread_rwlockattr_setkind_np(&attr, PTHREAD_RWLOCK_PREFER_WRITER_NONRECURSIVE_NP);
    pthread_rwlock_init(&index->use, &attr);
    pthread_rwlockattr_destroy(&attr);
    pthread_mutex_init(&index->write_lock, NULL);
}

enum gfs_err store_index_open(const char *path, bool fresh, struct store_index **ret_index)
{
    enum gfs_err err = fresh ? kv_destroy(path, NULL) : kv_keep_intact_prefix(path);
    if (err != GFS_OK) {
        return err;
    }
    struct store_index *index = calloc(1, sizeof(*index));
    if (index == NULL)
        return GFS_ERR_NO_MEMORY;
    locks_init(index);
    snprintf(index->path, sizeof(index->path), "%s", path);
    const char *slash = strrchr(index->path, '/');
    index->name = slash != NULL ? slash + 1 : index->path;
    err = kv_start(index);
    if (err != GFS_OK) {
        store_index_close(index);
        return err;
    }
    *ret_index = index;
    return GFS_OK;
}

void store_index_close(struct store_index *index)
{
    if (index == NULL)
        return;
    kv_close(index->kv);
    pthread_rwlock_destroy(&index->use);
    pthread_mutex_destroy(&index->write_lock);
    free(index);
}

enum gfs_err store_index_write_err(struct store_index *index)
{
    pthread_mutex_lock(&index->write_lock);
    enum gfs_err err = index->write_err;
    pthread_mutex_unlock(&index->write_lock);
    return err;
}

enum gfs_err store_index_reopen(struct store_index *index)
{
    pthread_rwlock_wrlock(&index->use);
    kv_close(index->kv);
    index->kv = NULL;
    enum gfs_err err = kv_start(index);
    pthread_mutex_lock(&index->write_lock);
    index->write_err = err;
    pthread_mutex_unlock(&index->write_lock);
    pthread_rwlock_unlock(&index->use);
    return err;
}

/* On success the caller must call index_leave. */
static enum gfs_err index_enter(struct store_index *index)
{
    pthread_rwlock_rdlock(&index->use);
    if (index->kv != NULL)
        return GFS_OK;
    enum gfs_err err = store_index_write_err(index);
    pthread_rwlock_unlock(&index->use);
    return err;
}

static void index_leave(struct store_index *index)
{
    pthread_rwlock_unlock(&index->use);
}

static enum gfs_err index_get(struct store_index *index, const void *key, size_t key_bytes,
                              struct kv_value *ret_value)
{
    enum gfs_err err = index_enter(index);
    if (err != GFS_OK)
        return err;
    err = kv_get(index->kv, key, key_bytes, ret_value);
    index_leave(index);
    return err;
}

/* After a failed write, all later ones fail until a reopen. */
static enum gfs_err index_write(struct store_index *index, struct kv_batch *batch, bool sync)
{
    enum gfs_err err = index_enter(index);
    if (err != GFS_OK)
        return err;
    pthread_mutex_lock(&index->write_lock);
    if (index->write_err == GFS_OK)
        index->write_err = kv_write(index->kv, batch, sync);
    err = index->write_err;
    pthread_mutex_unlock(&index->write_lock);
    index_leave(index);
    return err;
}

static enum gfs_err mark_get(struct store_index *index, const char *key, uint64_t *inout_seq)
{
    struct kv_value value;
    enum gfs_err err = index_get(index, key, KEY_MARK_BYTES, &value);
    if (err != GFS_OK) {
        return err == GFS_ERR_NOT_FOUND ? GFS_OK : err; /* a missing mark keeps its default */
    }
    if (value.len_bytes == 8)
        *inout_seq = le64_get(value.data);
    else
        err = GFS_ERR_CORRUPT;
    kv_value_release(&value);
    return err;
}

enum gfs_err store_index_marks(struct store_index *index, struct store_index_marks *ret_marks)
{
    struct store_index_marks marks = {.watermark_seq = UINT64_MAX};
    enum gfs_err err = mark_get(index, KEY_WATERMARK, &marks.watermark_seq);
    marks.has_watermark = marks.watermark_seq != UINT64_MAX;
    marks.watermark_seq = marks.has_watermark ? marks.watermark_seq : 0;
    if (err == GFS_OK)
        err = mark_get(index, KEY_APPLIED, &marks.applied_seq);
    if (err == GFS_OK)
        err = mark_get(index, KEY_SETTLED, &marks.settled_seq);
    if (err == GFS_OK)
        err = mark_get(index, KEY_REPLAYED, &marks.replayed_seq);
    err = index_judge(index, err);
    if (err == GFS_OK)
        *ret_marks = marks;
    return err;
}

static void mark_put(struct kv_batch *batch, const char *key, uint64_t seq)
{
    uint8_t value[8];
    le64_put(value, seq);
    kv_batch_put(batch, key, KEY_MARK_BYTES, value, sizeof(value));
}

enum gfs_err store_index_flush(struct store_index *index)
{
    enum gfs_err err = index_enter(index);
    if (err == GFS_OK) {
        err = kv_flush(index->kv);
        pthread_mutex_lock(&index->write_lock);
        if (index->write_err == GFS_OK && kv_is_unwanted(index->kv)) {
            index->write_err = err;
        }
        pthread_mutex_unlock(&index->write_lock);
        index_leave(index);
    }
    return err;
}

enum gfs_err store_index_advance(struct store_index *index, uint64_t seq)
{
    struct kv_batch *batch = kv_batch_new();
    enum gfs_err err = batch != NULL ? store_index_flush(index) : GFS_ERR_NO_MEMORY;
    if (err == GFS_OK) {
        mark_put(batch, KEY_WATERMARK, seq);
        err = index_write(index, batch, true);
    }
    kv_batch_free(batch);
    return err;
}

static enum gfs_err chunk_decode(const void *key, size_t key_bytes, const void *value,
                                 size_t value_bytes, struct store_entry *ret_entry)
{
    const uint8_t *at = value;
    if (key_bytes != KEY_CHUNK_BYTES || value_bytes != STORE_CHUNK_BYTES)
        return GFS_ERR_CORRUPT;
    *ret_entry = (struct store_entry){
        .handle = be64_get((const uint8_t *)key + 1),
        .serial = le64_get(at),
        .state_seq = le64_get(at + 8),
        .family = le64_get(at + 16),
        .version = le32_get(at + 24),
        .length_bytes = le32_get(at + 28),
        .flags = le32_get(at + 32) & STORE_ENTRY_KEPT,
    };
    return GFS_OK;
}

static enum gfs_err iter_start(struct store_index *index, struct kv_iter **ret_iter)
{
    enum gfs_err err = index_enter(index);
    if (err != GFS_OK)
        return err;
    struct kv_iter *iter = kv_iter_new(index->kv);
    if (iter == NULL) {
        index_leave(index);
        return GFS_ERR_NO_MEMORY;
    }
    *ret_iter = iter;
    return GFS_OK;
}

static void iter_end(struct store_index *index, struct kv_iter *iter)
{
    kv_iter_free(iter);
    index_leave(index);
}

enum gfs_err store_index_load(struct store_index *index, struct store_table *table)
{
    struct kv_iter *iter;
    enum gfs_err err = iter_start(index, &iter);
    if (err != GFS_OK)
        return err;
    uint8_t from[] = {KEY_CHUNK};
    for (kv_iter_seek(iter, from, sizeof(from)); kv_iter_valid(iter); kv_iter_next(iter)) {
        size_t key_bytes;
        size_t value_bytes;
        const uint8_t *key = kv_iter_key(iter, &key_bytes);
        if (key_bytes == 0 || key[0] != KEY_CHUNK)
            break;
        const void *value = kv_iter_value(iter, &value_bytes);
        struct store_entry entry;
        err = kv_iter_judge(iter, chunk_decode(key, key_bytes, value, value_bytes, &entry));
        if (err == GFS_OK)
            err = store_table_put(table, &entry);
        if (err != GFS_OK)
            goto out;
    }
    err = kv_iter_err(iter);
out:
    iter_end(index, iter);
    return index_judge(index, err);
}

enum gfs_err store_index_load_db(struct store_index *index, struct store_db *db)
{
    uint8_t key[KEY_CHUNK_BYTES];
    key_u64(key, KEY_DB, db->first_seq);
    struct kv_value value;
    enum gfs_err err = index_get(index, key, sizeof(key), &value);
    if (err == GFS_ERR_NOT_FOUND)
        return index_judge(index, GFS_OK);
    if (err != GFS_OK)
        return index_judge(index, err);
    if (value.len_bytes == STORE_DB_BYTES) {
        const uint8_t *at = value.data;
        db->live_bytes = le64_get(at);
        db->total_bytes = le64_get(at + 8);
        db->counted_seq = le64_get(at + 16);
    } else {
        err = GFS_ERR_CORRUPT;
    }
    kv_value_release(&value);
    return index_judge(index, err);
}

enum gfs_err store_index_next_db(struct store_index *index, uint64_t from_seq, uint64_t *ret_seq)
{
    struct kv_iter *iter;
    enum gfs_err err = iter_start(index, &iter);
    if (err != GFS_OK)
        return err;
    uint8_t from[KEY_CHUNK_BYTES];
    key_u64(from, KEY_DB, from_seq);
    kv_iter_seek(iter, from, sizeof(from));
    size_t key_bytes = 0;
    const uint8_t *key = kv_iter_valid(iter) ? kv_iter_key(iter, &key_bytes) : NULL;
    err = kv_iter_err(iter);
    bool found = key_bytes == KEY_CHUNK_BYTES && key[0] == KEY_DB;
    uint64_t seq = found ? be64_get(key + 1) : 0;
    iter_end(index, iter);
    if (err == GFS_OK && !found)
        err = GFS_ERR_NOT_FOUND;
    err = index_judge(index, err);
    if (err == GFS_OK)
        *ret_seq = seq;
    return err;
}

enum gfs_err store_index_forget_db(struct store_index *index, uint64_t first_seq)
{
    uint8_t key[KEY_CHUNK_BYTES];
    key_u64(key, KEY_DB, first_seq);
    struct kv_batch *batch = kv_batch_new();
    if (batch == NULL)
        return GFS_ERR_NO_MEMORY;
    kv_batch_delete(batch, key, sizeof(key));
    enum gfs_err err = index_write(index, batch, true);
    kv_batch_free(batch);
    return err;
}

enum gfs_err store_block_iter_start(struct store_index *index, struct store_block_iter *iter)
{
    iter->index = index;
    return iter_start(index, &iter->iter);
}

void store_block_iter_seek(struct store_block_iter *iter, uint64_t handle, uint32_t block)
{
    uint8_t key[KEY_BLOCK_BYTES];
    key_block(key, handle, block);
    kv_iter_seek(iter->iter, key, sizeof(key));
}

static enum gfs_err block_next(struct store_block_iter *iter, uint64_t *ret_handle,
                               uint32_t *ret_block, struct store_extent *ret_extents,
                               size_t *ret_count)
{
    /* An iterator steps over a table that it cannot open: its blocks would be taken for holes. */
    enum gfs_err err = kv_iter_err(iter->iter);
    if (err != GFS_OK)
        return err == GFS_ERR_NOT_FOUND ? GFS_ERR_IO : err;
    if (!kv_iter_valid(iter->iter))
        return GFS_ERR_NOT_FOUND;
    size_t key_bytes;
    size_t value_bytes;
    const uint8_t *key = kv_iter_key(iter->iter, &key_bytes);
    if (key_bytes == 0) /* we write no empty keys */
        return kv_iter_judge(iter->iter, GFS_ERR_CORRUPT);
    if (key[0] != KEY_BLOCK)
        return GFS_ERR_NOT_FOUND;
    if (key_bytes != KEY_BLOCK_BYTES)
        return GFS_ERR_CORRUPT;
    const uint8_t *value = kv_iter_value(iter->iter, &value_bytes);
    err = store_extents_decode(value, value_bytes, ret_extents, ret_count);
    if (err != GFS_OK)
        return kv_iter_judge(iter->iter, err);
    *ret_handle = be64_get(key + 1);
    *ret_block = be32_get(key + 9);
    kv_iter_next(iter->iter);
    return GFS_OK;
}

enum gfs_err store_block_iter_next(struct store_block_iter *iter, uint64_t *ret_handle,
                                   uint32_t *ret_block, struct store_extent *ret_extents,
                                   size_t *ret_count)
{
    enum gfs_err err = block_next(iter, ret_handle, ret_block, ret_extents, ret_count);
    return index_judge(iter->index, err);
}

void store_block_iter_release(struct store_block_iter *iter)
{
    if (iter->iter != NULL)
        iter_end(iter->index, iter->iter);
    iter->iter = NULL;
}

enum gfs_err store_index_block(struct store_index *index, uint64_t handle, uint32_t block,
                               struct store_extent *ret_extents, size_t *ret_count)
{
    uint8_t key[KEY_BLOCK_BYTES];
    key_block(key, handle, block);
    struct kv_value value;
    enum gfs_err err = index_get(index, key, sizeof(key), &value);
    if (err == GFS_ERR_NOT_FOUND) {
        *ret_count = 0;
        return index_judge(index, GFS_OK);
    }
    if (err != GFS_OK)
        return index_judge(index, err);
    err = store_extents_decode(value.data, value.len_bytes, ret_extents, ret_count);
    kv_value_release(&value);
    return index_judge(index, err);
}

void store_index_put_block(struct kv_batch *batch, uint64_t handle, uint32_t block,
                           const struct store_extent *extents, size_t count)
{
    uint8_t key[KEY_BLOCK_BYTES];
    key_block(key, handle, block);
    if (count == 0) {
        kv_batch_delete(batch, key, sizeof(key));
        return;
    }
    uint8_t value[STORE_EXTENTS_MAX * STORE_EXTENT_BYTES];
    uint8_t *at = value;
    for (size_t i = 0; i < count; i++, at += STORE_EXTENT_BYTES) {
        le64_put(at, extents[i].seq);
        le32_put(at + 8, extents[i].start_bytes);
        le32_put(at + 12, extents[i].length_bytes);
    }
    kv_batch_put(batch, key, sizeof(key), value, (size_t)(at - value));
}

void store_index_put_chunk(struct kv_batch *batch, const struct store_entry *entry)
{
    uint8_t key[KEY_CHUNK_BYTES];
    uint8_t value[STORE_CHUNK_BYTES] = {0};
    key_u64(key, KEY_CHUNK, entry->handle);
    le64_put(value, entry->serial);
    le64_put(value + 8, entry->state_seq);
    le64_put(value + 16, entry->family);
    le32_put(value + 24, entry->version);
    le32_put(value + 28, entry->length_bytes);
    le32_put(value + 32, entry->flags & STORE_ENTRY_KEPT);
    kv_batch_put(batch, key, sizeof(key), value, sizeof(value));
}

void store_index_delete_chunk(struct kv_batch *batch, uint64_t handle)
{
    uint8_t key[KEY_CHUNK_BYTES];
    key_u64(key, KEY_CHUNK, handle);
    kv_batch_delete(batch, key, sizeof(key));
}

void store_index_put_db(struct kv_batch *batch, const struct store_db *db)
{
    uint8_t key[KEY_CHUNK_BYTES];
    uint8_t value[STORE_DB_BYTES];
    key_u64(key, KEY_DB, db->first_seq);
    le64_put(value, __atomic_load_n(&db->live_bytes, __ATOMIC_RELAXED));
    le64_put(value + 8, __atomic_load_n(&db->total_bytes, __ATOMIC_RELAXED));
    le64_put(value + 16, db->counted_seq);
    kv_batch_put(batch, key, sizeof(key), value, sizeof(value));
}

void store_index_put_settled(struct kv_batch *batch, uint64_t seq)
{
    mark_put(batch, KEY_SETTLED, seq);
}

static void key_append(uint8_t ret_key[KEY_APPEND_BYTES], const struct store_index_append *append)
{
    ret_key[0] = KEY_APPEND;
    be64_put(ret_key + 1, append->handle);
    be64_put(ret_key + 9, append->producer);
    be64_put(ret_key + 17, append->sequence);
}

void store_index_put_append(struct kv_batch *batch, const struct store_index_append *append)
{
    uint8_t key[KEY_APPEND_BYTES];
    uint8_t value[8];
    key_append(key, append);
    le32_put(value, append->offset_bytes);
    le32_put(value + 4, append->length_bytes);
    kv_batch_put(batch, key, sizeof(key), value, sizeof(value));
}

void store_index_delete_append(struct kv_batch *batch, const struct store_index_append *append)
{
    uint8_t key[KEY_APPEND_BYTES];
    key_append(key, append);
    kv_batch_delete(batch, key, sizeof(key));
}

bool store_index_has_append(struct store_index *index, const struct store_index_append *append)
{
    uint8_t key[KEY_APPEND_BYTES];
    struct kv_value value;
    key_append(key, append);
    enum gfs_err err = index_get(index, key, sizeof(key), &value);
    if (err == GFS_OK)
        kv_value_release(&value);
    return index_judge(index, err) != GFS_ERR_NOT_FOUND; /* in doubt it is kept */
}

enum gfs_err store_index_each_append(struct store_index *index, uint64_t handle,
                                     enum gfs_err (*each)(void *arg,
                                                          const struct store_index_append *append),
                                     void *arg)
{
    struct kv_iter *iter;
    struct store_index_append append = {.handle = handle};
    uint8_t from[KEY_APPEND_BYTES];
    enum gfs_err err = iter_start(index, &iter);
    if (err != GFS_OK)
        return err;
    key_append(from, &append);
    for (kv_iter_seek(iter, from, sizeof(from)); kv_iter_valid(iter); kv_iter_next(iter)) {
        size_t key_bytes, value_bytes;
        const uint8_t *key = kv_iter_key(iter, &key_bytes);
        const uint8_t *value = kv_iter_value(iter, &value_bytes);
        if (key_bytes < 9 || memcmp(key, from, 9) != 0)
            break;
        err = key_bytes == KEY_APPEND_BYTES && value_bytes == 8
                  ? GFS_OK
                  : kv_iter_judge(iter, GFS_ERR_CORRUPT);
        if (err != GFS_OK)
            break;
        append.producer = be64_get(key + 9);
        append.sequence = be64_get(key + 17);
        append.offset_bytes = le32_get(value);
        append.length_bytes = le32_get(value + 4);
        err = each(arg, &append);
        if (err != GFS_OK)
            break;
    }
    if (err == GFS_OK)
        err = kv_iter_err(iter);
    iter_end(index, iter);
    return index_judge(index, err);
}

void store_index_put_applied(struct kv_batch *batch, uint64_t seq)
{
    mark_put(batch, KEY_APPLIED, seq);
}

void store_index_put_replayed(struct kv_batch *batch, uint64_t seq)
{
    mark_put(batch, KEY_REPLAYED, seq);
}

enum gfs_err store_index_write(struct store_index *index, struct kv_batch *batch)
{
    return index_write(index, batch, false);
}

enum gfs_err store_index_write_synced(struct store_index *index, struct kv_batch *batch)
{
    return index_write(index, batch, true);
}
