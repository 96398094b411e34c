#include "raft_store.h"

#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/random.h>

#include "common/base/base.h"
#include "common/kv/kv.h"

#define RAFT_STORE_FORMAT      1
#define RAFT_STORE_KEY_BYTES   9
#define RAFT_STORE_ENTRY_BYTES 16 /* crc, kind, term */
#define RAFT_STORE_HEAD_BYTES  4  /* crc */

struct raft_store {
    struct kv *kv;
    uint64_t member;
    uint64_t group;
    uint64_t first; /* no entries below it */
};

/* ---- numbers ------------------------------------------------------------------------------- */
static uint8_t *put_le(uint8_t *at, uint64_t value, size_t bytes)
{
    for (size_t i = 0; i < bytes; i++) {
        *at++ = (uint8_t)(value >> (8 * i));
    }
    return at;
}

static uint64_t get_le(const uint8_t *at, size_t bytes)
{
    uint64_t value = 0;
    for (size_t i = bytes; i-- > 0;) {
        value = value << 8 | at[i];
    }
    return value;
}

static void entry_key(uint64_t index, uint8_t key[RAFT_STORE_KEY_BYTES])
{
    key[0] = 'e';
    for (int i = 0; i < 8; i++) {
        key[1 + i] = (uint8_t)(index >> (56 - 8 * i));
    }
}

static uint64_t key_index(const uint8_t *key)
{
    uint64_t index = 0;
    for (int i = 0; i < 8; i++) {
        index = index << 8 | key[1 + i];
    }
    return index;
}

static uint32_t sum_of(const void *key, size_t key_bytes, const uint8_t *value, size_t value_bytes)
{
    uint32_t crc = crc32c(0, key, key_bytes);
    return crc32c(crc, value + RAFT_STORE_HEAD_BYTES, value_bytes - RAFT_STORE_HEAD_BYTES);
}

/* value has room for the sum at its beginning. */
static void put_summed(struct kv_batch *batch, const void *key, size_t key_bytes, uint8_t *value,
                       size_t value_bytes)
{
    put_le(value, sum_of(key, key_bytes, value, value_bytes), RAFT_STORE_HEAD_BYTES);
    kv_batch_put(batch, key, key_bytes, value, value_bytes);
}

static bool is_sound(const void *key, size_t key_bytes, const uint8_t *value, size_t value_bytes,
                     size_t least_bytes)
{
    return value_bytes >= least_bytes &&
           get_le(value, RAFT_STORE_HEAD_BYTES) == sum_of(key, key_bytes, value, value_bytes);
}

/* NOT_FOUND, CORRUPT */
static enum gfs_err get_sound(struct kv *kv, const char *key, size_t least_bytes,
                              struct kv_value *ret_value)
{
    struct kv_value value;
    enum gfs_err err = kv_get(kv, key, 1, &value);
    if (err != GFS_OK) {
        return err;
    }
    if (!is_sound(key, 1, value.data, value.len_bytes, least_bytes)) {
        kv_value_release(&value);
        return GFS_ERR_CORRUPT;
    }
    *ret_value = value;
    return GFS_OK;
}

/* ---- writing ------------------------------------------------------------------------------- */
static void batch_identity(struct kv_batch *batch, uint64_t member, uint64_t group)
{
    uint8_t value[RAFT_STORE_HEAD_BYTES + 20];
    uint8_t *at = put_le(value + RAFT_STORE_HEAD_BYTES, RAFT_STORE_FORMAT, 4);
    at = put_le(at, member, 8);
    put_le(at, group, 8);
    put_summed(batch, "i", 1, value, sizeof(value));
}

static void batch_term(struct kv_batch *batch, uint64_t term, uint64_t vote)
{
    uint8_t value[RAFT_STORE_HEAD_BYTES + 16];
    put_le(put_le(value + RAFT_STORE_HEAD_BYTES, term, 8), vote, 8);
    put_summed(batch, "t", 1, value, sizeof(value));
}

static enum gfs_err batch_entry(struct kv_batch *batch, uint64_t index, uint64_t term,
                                unsigned short kind, const void *data, size_t size_bytes)
{
    uint8_t key[RAFT_STORE_KEY_BYTES];
    uint8_t *value = malloc(RAFT_STORE_ENTRY_BYTES + size_bytes);
    if (value == NULL) {
        return GFS_ERR_NO_MEMORY;
    }
    entry_key(index, key);
    uint8_t *at = put_le(value + RAFT_STORE_HEAD_BYTES, kind, 4);
    at = put_le(at, term, 8);
    if (size_bytes > 0) {
        memcpy(at, data, size_bytes);
    }
    put_summed(batch, key, sizeof(key), value, RAFT_STORE_ENTRY_BYTES + size_bytes);
    free(value);
    return GFS_OK;
}

/* Deletes entries of [from, to) that there are. */
static enum gfs_err batch_delete(struct raft_store *store, struct kv_batch *batch, uint64_t from,
                                 uint64_t to)
{
    struct kv_iter *iter = kv_iter_new(store->kv);
    if (iter == NULL) {
        return GFS_ERR_NO_MEMORY;
    }
    uint8_t key[RAFT_STORE_KEY_BYTES];
    entry_key(from, key);
    for (kv_iter_seek(iter, key, sizeof(key)); kv_iter_valid(iter); kv_iter_next(iter)) {
        size_t bytes;
        const uint8_t *at = kv_iter_key(iter, &bytes);
        if (bytes != sizeof(key) || at[0] != 'e' || key_index(at) >= to) {
            break;
        }
        kv_batch_delete(batch, at, bytes);
    }
    enum gfs_err err = kv_iter_err(iter);
    kv_iter_free(iter);
    return err;
}

static enum gfs_err batch_point(struct kv_batch *batch, const struct raft_point *point)
{
    size_t value_bytes = RAFT_STORE_HEAD_BYTES + 24 + point->members_bytes;
    uint8_t *value = malloc(value_bytes);
    if (value == NULL) {
        return GFS_ERR_NO_MEMORY;
    }
    uint8_t *at = put_le(value + RAFT_STORE_HEAD_BYTES, point->index, 8);
    at = put_le(at, point->term, 8);
    at = put_le(at, point->members_index, 8);
    memcpy(at, point->members, point->members_bytes);
    put_summed(batch, "p", 1, value, value_bytes);
    free(value);
    return GFS_OK;
}

static enum gfs_err batch_compact(struct raft_store *store, struct kv_batch *batch,
                                  const struct raft_op *op)
{
    enum gfs_err err = batch_point(batch, &op->point);
    return err == GFS_OK ? batch_delete(store, batch, store->first, op->first) : err;
}

static enum gfs_err batch_op(struct raft_store *store, struct kv_batch *batch,
                             const struct raft_op *op)
{
    switch (op->kind) {
    case RAFT_OP_TERM:
        batch_term(batch, op->term, op->vote);
        return GFS_OK;
    case RAFT_OP_TRUNCATE:
        return batch_delete(store, batch, op->index, UINT64_MAX);
    case RAFT_OP_APPEND:
        for (size_t i = 0; i < op->count; i++) {
            const struct raft_entry *entry = &op->entries[i];
            enum gfs_err err = batch_entry(batch, op->index + i, entry->term, entry->type,
                                           entry->buf.base, entry->buf.len);
            if (err != GFS_OK) {
                return err;
            }
        }
        return GFS_OK;
    case RAFT_OP_COMPACT:
        return batch_compact(store, batch, op);
    }
    return GFS_ERR_INVAL;
}

static enum gfs_err write_synced(struct raft_store *store, struct kv_batch *batch)
{
    enum gfs_err err = kv_write(store->kv, batch, true);
    return err == GFS_OK ? kv_mark_synced(store->kv) : err;
}

enum gfs_err raft_store_write(struct raft_store *store, const struct raft_ops *ops)
{
    enum gfs_err err = kv_mend(store->kv);
    if (err != GFS_OK) {
        return err;
    }
    struct kv_batch *batch = kv_batch_new();
    if (batch == NULL) {
        return GFS_ERR_NO_MEMORY;
    }
    for (const struct raft_op *op = ops->first; op != NULL && err == GFS_OK; op = op->next) {
        err = batch_op(store, batch, op);
    }
    if (err == GFS_OK) {
        err = write_synced(store, batch);
    }
    for (const struct raft_op *op = ops->first; op != NULL && err == GFS_OK; op = op->next) {
        store->first = op->kind == RAFT_OP_COMPACT ? op->first : store->first;
    }
    kv_batch_free(batch);
    return err;
}

enum gfs_err raft_store_replace(struct raft_store *store, const struct raft_loaded *loaded)
{
    struct kv_batch *batch = kv_batch_new();
    if (batch == NULL) {
        return GFS_ERR_NO_MEMORY;
    }
    batch_term(batch, loaded->term, loaded->vote);
    enum gfs_err err = batch_point(batch, &loaded->point);
    if (err == GFS_OK && loaded->count == 0) {
        err = batch_delete(store, batch, 0, UINT64_MAX);
    }
    if (err == GFS_OK) {
        err = write_synced(store, batch);
    }
    kv_batch_free(batch);
    return err;
}

enum gfs_err raft_store_enter(struct raft_store *store, uint64_t group, const void *first,
                              size_t first_bytes)
{
    const struct raft_entry entry = {.term = 1,
                                     .type = RAFT_CHANGE,
                                     .buf = {.base = (void *)first, .len = first_bytes}};
    return raft_store_regroup(store, group, 1, first != NULL ? &entry : NULL);
}

enum gfs_err raft_store_regroup(struct raft_store *store, uint64_t group, uint64_t index,
                                const struct raft_entry *entry)
{
    struct kv_batch *batch = kv_batch_new();
    if (batch == NULL) {
        return GFS_ERR_NO_MEMORY;
    }
    enum gfs_err err = kv_mend(store->kv);
    batch_identity(batch, store->member, group);
    if (entry != NULL && err == GFS_OK) {
        batch_term(batch, entry->term, 0);
        err = batch_entry(batch, index, entry->term, entry->type, entry->buf.base, entry->buf.len);
    }
    if (err == GFS_OK) {
        err = write_synced(store, batch);
    }
    kv_batch_free(batch);
    if (err == GFS_OK) {
        store->group = group;
    }
    return err;
}

/* ---- opening ------------------------------------------------------------------------------- */
static enum gfs_err mint(struct raft_store *store)
{
    /* A store with keys but no identity is damaged, not new. */
    struct kv_iter *iter = kv_iter_new(store->kv);
    if (iter == NULL) {
        return GFS_ERR_NO_MEMORY;
    }
    kv_iter_seek_first(iter);
    enum gfs_err err = kv_iter_valid(iter) ? GFS_ERR_CORRUPT : kv_iter_err(iter);
    kv_iter_free(iter);
    if (err != GFS_OK) {
        return err;
    }
    while (store->member == 0) {
        if (getrandom(&store->member, sizeof(store->member), 0) != sizeof(store->member)) {
            return GFS_ERR_LOCAL;
        }
    }
    return raft_store_enter(store, 0, NULL, 0);
}

static enum gfs_err identify(struct raft_store *store)
{
    struct kv_value value;
    enum gfs_err err = get_sound(store->kv, "i", RAFT_STORE_HEAD_BYTES + 20, &value);
    if (err == GFS_ERR_NOT_FOUND) {
        return mint(store);
    }
    if (err != GFS_OK) {
        return err;
    }
    const uint8_t *at = (const uint8_t *)value.data + RAFT_STORE_HEAD_BYTES;
    err = get_le(at, 4) == RAFT_STORE_FORMAT ? GFS_OK : GFS_ERR_BAD_FORMAT;
    store->member = get_le(at + 4, 8);
    store->group = get_le(at + 12, 8);
    kv_value_release(&value);
    return err;
}

enum gfs_err raft_store_open(const char *dir, struct raft_store **ret_store, char *ret_text,
                             size_t text_bytes)
{
    struct raft_store *store = calloc(1, sizeof(*store));
    if (store == NULL) {
        snprintf(ret_text, text_bytes, "out of memory");
        return GFS_ERR_NO_MEMORY;
    }
    struct kv_options options = {.create = true, .paranoid = true, .verify = true};
    struct kv_text text = {""};
    enum gfs_err err = kv_check_tail(dir, text.text, sizeof(text.text));
    if (err == GFS_OK) {
        err = kv_open(dir, &options, &store->kv, &text);
    }
    if (err != GFS_OK) {
        snprintf(ret_text, text_bytes, "%s", text.text);
        free(store);
        return err;
    }
    err = identify(store);
    if (err != GFS_OK) {
        snprintf(ret_text, text_bytes, "%s",
                 err == GFS_ERR_CORRUPT      ? "the log does not identify its master"
                 : err == GFS_ERR_BAD_FORMAT ? "its format belongs to another release"
                                             : gfs_err_text(err));
        raft_store_close(store);
        return err;
    }
    *ret_store = store;
    return GFS_OK;
}

void raft_store_close(struct raft_store *store)
{
    if (store != NULL) {
        kv_close(store->kv);
        free(store);
    }
}

uint64_t raft_store_member(const struct raft_store *store)
{
    return store->member;
}

uint64_t raft_store_group(const struct raft_store *store)
{
    return store->group;
}

/* ---- loading ------------------------------------------------------------------------------- */
static enum gfs_err load_term(struct raft_store *store, struct raft_loaded *loaded)
{
    struct kv_value value;
    enum gfs_err err = get_sound(store->kv, "t", RAFT_STORE_HEAD_BYTES + 16, &value);
    if (err == GFS_ERR_NOT_FOUND) {
        return GFS_OK;
    }
    if (err == GFS_OK) {
        const uint8_t *at = (const uint8_t *)value.data + RAFT_STORE_HEAD_BYTES;
        loaded->term = get_le(at, 8);
        loaded->vote = get_le(at + 8, 8);
        kv_value_release(&value);
    }
    return err;
}

static enum gfs_err load_point(struct raft_store *store, struct raft_point *point)
{
    struct kv_value value;
    enum gfs_err err = get_sound(store->kv, "p", RAFT_STORE_HEAD_BYTES + 25, &value);
    if (err != GFS_OK) {
        return err == GFS_ERR_NOT_FOUND ? GFS_OK : err;
    }
    const uint8_t *at = (const uint8_t *)value.data + RAFT_STORE_HEAD_BYTES;
    point->index = get_le(at, 8);
    point->term = get_le(at + 8, 8);
    point->members_index = get_le(at + 16, 8);
    point->members_bytes = value.len_bytes - RAFT_STORE_HEAD_BYTES - 24;
    point->members = raft_malloc(point->members_bytes);
    if (point->members != NULL) {
        memcpy(point->members, at + 24, point->members_bytes);
    }
    kv_value_release(&value);
    return point->members != NULL ? GFS_OK : GFS_ERR_NO_MEMORY;
}

static enum gfs_err load_entry(const struct kv_iter *iter, struct raft_loaded *loaded, size_t *cap)
{
    size_t key_bytes;
    size_t value_bytes;
    const uint8_t *key = kv_iter_key(iter, &key_bytes);
    const uint8_t *value = kv_iter_value(iter, &value_bytes);
    if (key_bytes != RAFT_STORE_KEY_BYTES ||
        !is_sound(key, key_bytes, value, value_bytes, RAFT_STORE_ENTRY_BYTES)) {
        return GFS_ERR_CORRUPT;
    }
    uint64_t index = key_index(key);
    if (loaded->count == 0) {
        loaded->first_index = index;
    }
    uint64_t term = get_le(value + 8, 8);
    if (index != loaded->first_index + loaded->count || term > loaded->term || term == 0 ||
        (loaded->count > 0 && term < loaded->entries[loaded->count - 1].term)) {
        return GFS_ERR_CORRUPT;
    }
    if (loaded->count == *cap) {
        *cap = *cap * 2 + 64;
        struct raft_entry *more = raft_realloc(loaded->entries, *cap * sizeof(*more));
        if (more == NULL) {
            return GFS_ERR_NO_MEMORY;
        }
        loaded->entries = more;
    }
    size_t size_bytes = value_bytes - RAFT_STORE_ENTRY_BYTES;
    void *data = raft_malloc(size_bytes + 1);
    if (data == NULL) {
        return GFS_ERR_NO_MEMORY;
    }
    memcpy(data, value + RAFT_STORE_ENTRY_BYTES, size_bytes);
    loaded->entries[loaded->count++] = (struct raft_entry){
        .term = term,
        .type = (unsigned short)get_le(value + 4, 4),
        .buf = {.base = data, .len = size_bytes},
    };
    return GFS_OK;
}

static enum gfs_err load_entries(struct raft_store *store, struct raft_loaded *loaded)
{
    struct kv_iter *iter = kv_iter_new(store->kv);
    if (iter == NULL) {
        return GFS_ERR_NO_MEMORY;
    }
    size_t cap = 0;
    enum gfs_err err = GFS_OK;
    for (kv_iter_seek(iter, "e", 1); kv_iter_valid(iter) && err == GFS_OK; kv_iter_next(iter)) {
        size_t bytes;
        const uint8_t *key = kv_iter_key(iter, &bytes);
        if (key[0] != 'e') {
            break;
        }
        err = kv_iter_judge(iter, load_entry(iter, loaded, &cap));
    }
    if (err == GFS_OK) {
        err = kv_iter_err(iter);
    }
    kv_iter_free(iter);
    return err;
}

static bool fits_together(const struct raft_loaded *loaded)
{
    const struct raft_point *point = &loaded->point;
    uint64_t end = loaded->first_index + loaded->count - 1;
    if (point->index == 0) {
        return loaded->first_index == 1;
    }
    return point->term <= loaded->term && loaded->first_index <= point->index + 1 &&
           end >= point->index;
}

enum gfs_err raft_store_load(struct raft_store *store, struct raft_loaded *ret_loaded)
{
    struct raft_loaded loaded = {.first_index = 1};
    enum gfs_err err = load_term(store, &loaded);
    if (err == GFS_OK) {
        err = load_point(store, &loaded.point);
    }
    if (err == GFS_OK) {
        err = load_entries(store, &loaded);
    }
    if (err == GFS_OK && loaded.count == 0 && loaded.point.index > 0) {
        loaded.first_index = loaded.point.index + 1;
    }
    if (err == GFS_OK && !fits_together(&loaded)) {
        err = GFS_ERR_CORRUPT;
    }
    if (err != GFS_OK) {
        raft_loaded_release(&loaded);
        return err;
    }
    store->first = loaded.first_index;
    *ret_loaded = loaded;
    return GFS_OK;
}
