/* kv_sealed: the encrypted form of keys and values. Internal to common/kv. Floor 4. */
#ifndef COMMON_KV_SEALED_H
#define COMMON_KV_SEALED_H

#include <leveldb/c.h>
#include <stddef.h>
#include <stdint.h>

#include "gfs_err.h"

struct seal;

struct kv_sealed {
    struct seal *seal; /* NULL: no encryption */
    size_t (*clear)(const void *key, size_t key_bytes, size_t *ret_handle_at);
};

/* A growable buffer. */
struct kv_bytes {
    uint8_t *data;
    size_t len_bytes;
    size_t cap_bytes;
};
enum gfs_err kv_bytes_reserve(struct kv_bytes *bytes, size_t cap_bytes) GFS_MUST_CHECK;
void kv_bytes_release(struct kv_bytes *bytes);

/* Convert a key to its stored form, and back. */
enum gfs_err kv_sealed_key(const struct kv_sealed *sealed, const void *key, size_t key_bytes,
                           struct kv_bytes *ret_key) GFS_MUST_CHECK;
enum gfs_err kv_sealed_show(const struct kv_sealed *sealed, const void *stored, size_t stored_bytes,
                            struct kv_bytes *ret_key) GFS_MUST_CHECK;
/* Decrypts the value of `key`, whose stored form is `stored`. */
enum gfs_err kv_sealed_open(const struct kv_sealed *sealed, const void *key, size_t key_bytes,
                            const void *stored, size_t stored_bytes, const void *value,
                            size_t value_bytes, struct kv_bytes *ret_value) GFS_MUST_CHECK;
/* *ret_batch: the same entries, sealed; the caller's. */
enum gfs_err kv_sealed_batch(const struct kv_sealed *sealed, const leveldb_writebatch_t *batch,
                             leveldb_writebatch_t **ret_batch) GFS_MUST_CHECK;

/* kv_iter.c. NULL: no memory. sealed outlives it. */
struct kv_iter;
struct kv_iter *kv_iter_make(leveldb_iterator_t *take_inner, const struct kv_sealed *sealed);

#endif
