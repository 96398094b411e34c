#include "kv_sealed.h"

#include <endian.h>
#include <stdlib.h>
#include <string.h>

#include "common/seal/seal.h"

enum gfs_err kv_bytes_reserve(struct kv_bytes *bytes, size_t cap_bytes)
{
    if (bytes->cap_bytes >= cap_bytes)
        return GFS_OK;
    uint8_t *data = realloc(bytes->data, cap_bytes);
    if (data == NULL)
        return GFS_ERR_NO_MEMORY;
    bytes->data = data;
    bytes->cap_bytes = cap_bytes;
    return GFS_OK;
}

void kv_bytes_release(struct kv_bytes *bytes)
{
    free(bytes->data);
    *bytes = (struct kv_bytes){0};
}

static size_t clear_bytes(const struct kv_sealed *sealed, const void *key, size_t key_bytes)
{
    size_t handle_at;
    size_t clear = sealed->clear != NULL ? sealed->clear(key, key_bytes, &handle_at) : key_bytes;
    return clear < key_bytes ? clear : key_bytes;
}

/* 0: the value belongs to no chunk. */
static uint64_t handle_of(const struct kv_sealed *sealed, const void *key, size_t key_bytes)
{
    uint64_t handle = 0;
    size_t at = 0;
    if (sealed->clear != NULL)
        (void)sealed->clear(key, key_bytes, &at);
    if (at != 0 && at + sizeof(handle) <= key_bytes)
        memcpy(&handle, (const uint8_t *)key + at, sizeof(handle));
    return le64toh(handle);
}

/* The encrypted part of a key is bound to its clear prefix. */
enum gfs_err kv_sealed_key(const struct kv_sealed *sealed, const void *key, size_t key_bytes,
                           struct kv_bytes *ret_key)
{
    size_t clear = clear_bytes(sealed, key, key_bytes);
    const struct seal_place place = {key, clear};
    size_t hidden = clear < key_bytes ? SEAL_HIDDEN_BYTES : 0;
    enum gfs_err err = kv_bytes_reserve(ret_key, key_bytes + hidden + 1);
    if (err != GFS_OK)
        return err;
    memcpy(ret_key->data, key, clear);
    ret_key->len_bytes = key_bytes + hidden;
    return hidden == 0 ? GFS_OK
                       : seal_hide(sealed->seal, &place, (const uint8_t *)key + clear,
                                   key_bytes - clear, ret_key->data + clear);
}

enum gfs_err kv_sealed_show(const struct kv_sealed *sealed, const void *stored, size_t stored_bytes,
                            struct kv_bytes *ret_key)
{
    size_t clear = clear_bytes(sealed, stored, stored_bytes);
    const struct seal_place place = {stored, clear};
    enum gfs_err err = kv_bytes_reserve(ret_key, stored_bytes + 1);
    if (err != GFS_OK)
        return err;
    memcpy(ret_key->data, stored, clear);
    ret_key->len_bytes = stored_bytes;
    if (clear == stored_bytes)
        return GFS_OK;
    err = seal_show(sealed->seal, &place, (const uint8_t *)stored + clear, stored_bytes - clear,
                    ret_key->data + clear);
    ret_key->len_bytes -= err == GFS_OK ? SEAL_HIDDEN_BYTES : 0;
    return err;
}

enum gfs_err kv_sealed_open(const struct kv_sealed *sealed, const void *key, size_t key_bytes,
                            const void *stored, size_t stored_bytes, const void *value,
                            size_t value_bytes, struct kv_bytes *ret_value)
{
    const struct seal_place place = {stored, stored_bytes};
    enum gfs_err err = kv_bytes_reserve(ret_value, value_bytes + 1);
    if (err == GFS_OK)
        err = seal_open_chunk(sealed->seal, handle_of(sealed, key, key_bytes), &place, value,
                              value_bytes, ret_value->data);
    ret_value->len_bytes = err == GFS_OK ? value_bytes - SEAL_EXTRA_BYTES : 0;
    return err;
}

struct sealing {
    const struct kv_sealed *sealed;
    leveldb_writebatch_t *to;
    struct kv_bytes key, value;
    enum gfs_err err;
};

static void seal_put(void *arg, const char *key, size_t key_bytes, const char *value,
                     size_t value_bytes)
{
    struct sealing *sealing = arg;
    if (sealing->err == GFS_OK)
        sealing->err = kv_sealed_key(sealing->sealed, key, key_bytes, &sealing->key);
    if (sealing->err == GFS_OK)
        sealing->err = kv_bytes_reserve(&sealing->value, value_bytes + SEAL_EXTRA_BYTES);
    if (sealing->err != GFS_OK)
        return;
    const struct seal_place place = {sealing->key.data, sealing->key.len_bytes};
    sealing->err =
        seal_close_chunk(sealing->sealed->seal, handle_of(sealing->sealed, key, key_bytes), &place,
                         value, value_bytes, sealing->value.data);
    leveldb_writebatch_put(sealing->to, (char *)sealing->key.data, sealing->key.len_bytes,
                           (char *)sealing->value.data, value_bytes + SEAL_EXTRA_BYTES);
}

static void seal_delete(void *arg, const char *key, size_t key_bytes)
{
    struct sealing *sealing = arg;
    if (sealing->err == GFS_OK)
        sealing->err = kv_sealed_key(sealing->sealed, key, key_bytes, &sealing->key);
    if (sealing->err == GFS_OK)
        leveldb_writebatch_delete(sealing->to, (char *)sealing->key.data, sealing->key.len_bytes);
}

enum gfs_err kv_sealed_batch(const struct kv_sealed *sealed, const leveldb_writebatch_t *batch,
                             leveldb_writebatch_t **ret_batch)
{
    struct sealing sealing = {.sealed = sealed, .to = leveldb_writebatch_create()};
    leveldb_writebatch_iterate(batch, &sealing, seal_put, seal_delete);
    kv_bytes_release(&sealing.key);
    kv_bytes_release(&sealing.value);
    if (sealing.err != GFS_OK) {
        leveldb_writebatch_destroy(sealing.to);
        return sealing.err;
    }
    *ret_batch = sealing.to;
    return GFS_OK;
}
