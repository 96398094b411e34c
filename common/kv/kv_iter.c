/*
 * kv_iter: LevelDB's iterator; with a seal it decrypts keys and values on demand. Floor 4.
 */
#include <stdbool.h>
#include <stdlib.h>
#include <sys/mman.h>
#include <unistd.h>

#include "kv.h"
#include "kv_error.h"
#include "kv_sealed.h"

#define KV_ITER_ADVICE_BYTES (512u << 10) /* Linux's limit for one madvise, on many disks */

struct kv_iter {
    leveldb_iterator_t *inner;
    const struct kv_sealed *sealed;
    struct kv_bytes key, value;
    bool has_key, has_value; /* decrypted for the current entry */
    enum gfs_err err;        /* the first error; later entries may be good */
};

struct kv_iter *kv_iter_make(leveldb_iterator_t *take_inner, const struct kv_sealed *sealed)
{
    struct kv_iter *iter = calloc(1, sizeof(*iter));
    if (iter == NULL) {
        leveldb_iter_destroy(take_inner);
        return NULL;
    }
    iter->inner = take_inner;
    iter->sealed = sealed;
    return iter;
}

void kv_iter_free(struct kv_iter *iter)
{
    if (iter == NULL)
        return;
    leveldb_iter_destroy(iter->inner);
    kv_bytes_release(&iter->key);
    kv_bytes_release(&iter->value);
    free(iter);
}

static void keep_err(struct kv_iter *iter, enum gfs_err err)
{
    if (iter->err == GFS_OK)
        iter->err = err;
}

static void moves(struct kv_iter *iter)
{
    iter->has_key = iter->has_value = false;
}

void kv_iter_seek(struct kv_iter *iter, const void *key, size_t key_bytes)
{
    struct kv_bytes stored = {0};
    moves(iter);
    if (iter->sealed->seal == NULL) {
        leveldb_iter_seek(iter->inner, key, key_bytes);
        return;
    }
    enum gfs_err err = kv_sealed_key(iter->sealed, key, key_bytes, &stored);
    if (err == GFS_OK)
        leveldb_iter_seek(iter->inner, (char *)stored.data, stored.len_bytes);
    else
        keep_err(iter, err);
    kv_bytes_release(&stored);
}

void kv_iter_seek_first(struct kv_iter *iter)
{
    moves(iter);
    leveldb_iter_seek_to_first(iter->inner);
}

void kv_iter_seek_last(struct kv_iter *iter)
{
    moves(iter);
    leveldb_iter_seek_to_last(iter->inner);
}

void kv_iter_next(struct kv_iter *iter)
{
    moves(iter);
    leveldb_iter_next(iter->inner);
}

void kv_iter_prev(struct kv_iter *iter)
{
    moves(iter);
    leveldb_iter_prev(iter->inner);
}

bool kv_iter_valid(const struct kv_iter *iter)
{
    return leveldb_iter_valid(iter->inner);
}

/* If decryption fails: returns an empty string, which no key or value of ours is, and keeps the
 * error for kv_iter_err. */
static const void *opened(struct kv_iter *iter, enum gfs_err err, const struct kv_bytes *bytes,
                          size_t *ret_bytes)
{
    if (err != GFS_OK)
        keep_err(iter, err);
    *ret_bytes = err == GFS_OK ? bytes->len_bytes : 0;
    return err == GFS_OK ? (const void *)bytes->data : "";
}

const void *kv_iter_key(const struct kv_iter *iter, size_t *ret_bytes)
{
    struct kv_iter *self = (struct kv_iter *)iter; /* only the cache of decrypted data changes */
    size_t stored_bytes;
    const char *stored = leveldb_iter_key(iter->inner, &stored_bytes);
    enum gfs_err err = GFS_OK;
    if (iter->sealed->seal == NULL) {
        *ret_bytes = stored_bytes;
        return stored;
    }
    if (!iter->has_key)
        err = kv_sealed_show(iter->sealed, stored, stored_bytes, &self->key);
    self->has_key = err == GFS_OK;
    return opened(self, err, &iter->key, ret_bytes);
}

const void *kv_iter_value(const struct kv_iter *iter, size_t *ret_bytes)
{
    struct kv_iter *self = (struct kv_iter *)iter;
    size_t stored_bytes, value_bytes;
    const char *value = leveldb_iter_value(iter->inner, &value_bytes);
    enum gfs_err err = GFS_OK;
    if (iter->sealed->seal == NULL) {
        *ret_bytes = value_bytes;
        return value;
    }
    const char *stored = leveldb_iter_key(iter->inner, &stored_bytes);
    if (!iter->has_key)
        err = kv_sealed_show(iter->sealed, stored, stored_bytes, &self->key);
    self->has_key = err == GFS_OK;
    if (iter->has_key && !iter->has_value)
        err = kv_sealed_open(iter->sealed, iter->key.data, iter->key.len_bytes, stored,
                             stored_bytes, value, value_bytes, &self->value);
    self->has_value = err == GFS_OK;
    return opened(self, err, &iter->value, ret_bytes);
}

/* Tables are mapped, with their values in order. For other memory the advice does no harm. */
void kv_iter_read_ahead(const struct kv_iter *iter, size_t bytes)
{
    size_t value_bytes;
    const char *value = leveldb_iter_value(iter->inner, &value_bytes);
    uintptr_t from = (uintptr_t)value + value_bytes;
    uintptr_t end = from + bytes;
    for (from -= from % (uintptr_t)getpagesize(); from < end; from += KV_ITER_ADVICE_BYTES) {
        size_t step = end - from < KV_ITER_ADVICE_BYTES ? end - from : KV_ITER_ADVICE_BYTES;
        if (madvise((void *)from, step, MADV_WILLNEED) != 0)
            return;
    }
}

enum gfs_err kv_iter_err(const struct kv_iter *iter)
{
    char *words = NULL;
    leveldb_iter_get_error(iter->inner, &words);
    enum gfs_err err = kv_error_take(words, NULL, 0);
    return err != GFS_OK ? err : iter->err;
}
