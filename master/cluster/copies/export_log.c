#include "export_log.h"

#include <stdatomic.h>
#include <stdlib.h>
#include <string.h>

#include "common/base/base.h"
#include "common/kv/kv.h"
#include "export_ring.h"

#define PREFIX_BYTES 2U
#define KEY_BYTES    (PREFIX_BYTES + sizeof(uint64_t))
#define LENGTH_BYTES 2U
#define READ_BYTES   (256U << 10U)

struct export_log {
    struct journal_backend inner;
    _Atomic uint64_t head, begun; /* written by the journal's thread */
};

static void key_of(uint64_t position, uint8_t ret_key[KEY_BYTES])
{
    ret_key[0] = RECORD_KIND_EXPORT_LOG;
    ret_key[1] = RECORD_TAG_EXPORT_LOG;
    be64_put(ret_key + PREFIX_BYTES, ~position);
}

static enum gfs_err take_head(void *log, const struct change *record)
{
    ((struct export_log *)log)->head = ~be64_get(record->key + PREFIX_BYTES);
    return GFS_ERR_CANCELLED;
}

enum gfs_err export_log_open(struct kv *kv, struct export_log **ret_log)
{
    struct export_log *log = calloc(1, sizeof(*log));
    if (log == NULL) {
        return GFS_ERR_NO_MEMORY;
    }
    enum gfs_err err = journal_load(kv, RECORD_TYPE_EXPORT_LOG, take_head, log);
    if (err != GFS_OK && err != GFS_ERR_CANCELLED) {
        free(log);
        return err;
    }
    log->begun = log->head;
    *ret_log = log;
    return GFS_OK;
}

void export_log_free(struct export_log *log)
{
    free(log);
}

uint64_t export_log_head(const struct export_log *log)
{
    return log->head;
}

uint64_t export_log_begun(const struct export_log *log)
{
    return log->begun;
}

/* ---- writing ------------------------------------------------------------------------------- */

/* Returns the bytes of the entry's value, and writes it unless ret_value is NULL. */
static size_t list_keys(const struct changes *const *list, size_t count, uint8_t *ret_value)
{
    size_t bytes = 0;
    for (size_t i = 0; i < count; i++) {
        struct change change;
        for (size_t at = 0; changes_next(list[i], &at, &change);) {
            if (!export_wants(change.key, change.key_bytes)) {
                continue;
            }
            if (ret_value != NULL) {
                le16_put(ret_value + bytes, (uint16_t)change.key_bytes);
                memcpy(ret_value + bytes + LENGTH_BYTES, change.key, change.key_bytes);
            }
            bytes += LENGTH_BYTES + change.key_bytes;
        }
    }
    return bytes;
}

/* The entry goes first: a crash may leave only the first changes of a commit. */
static enum gfs_err commit(void *arg, const struct changes *const *list, size_t count)
{
    struct export_log *log = arg;
    size_t bytes = list_keys(list, count, NULL);
    if (bytes == 0) {
        return log->inner.commit(log->inner.arg, list, count);
    }
    struct changes entry;
    changes_init(&entry);
    const struct changes **all = (const struct changes **)malloc((count + 1) * sizeof(*all));
    enum gfs_err err = all != NULL ? changes_reserve(&entry, CHANGES_HEAD_BYTES + KEY_BYTES + bytes)
                                   : GFS_ERR_NO_MEMORY;
    if (err == GFS_OK) {
        uint8_t key[KEY_BYTES];
        log->begun = log->head + 1;
        key_of(log->begun, key);
        list_keys(list, count, changes_put(&entry, key, sizeof(key), bytes));
        all[0] = &entry;
        memcpy((void *)(all + 1), (const void *)list, count * sizeof(*all));
        err = log->inner.commit(log->inner.arg, all, count + 1);
    }
    if (err == GFS_OK) {
        log->head = log->begun;
    }
    free((void *)all);
    changes_release(&entry);
    return err;
}

struct journal_backend export_log_backend(struct export_log *log,
                                          const struct journal_backend *inner)
{
    log->inner = *inner;
    return (struct journal_backend){commit, log};
}

enum gfs_err export_log_trim(uint64_t from, uint64_t to, struct changes *changes)
{
    enum gfs_err err = changes_reserve(changes, (to - from) * (CHANGES_HEAD_BYTES + KEY_BYTES));
    for (uint64_t position = from + 1; err == GFS_OK && position <= to; position++) {
        uint8_t key[KEY_BYTES];
        key_of(position, key);
        changes_delete(changes, key, sizeof(key));
    }
    return err;
}

/* ---- reading ------------------------------------------------------------------------------- */

static bool is_entry(const uint8_t *value, size_t bytes)
{
    size_t at = 0;
    while (at + LENGTH_BYTES < bytes &&
           export_wants(value + at + LENGTH_BYTES, le16_get(value + at))) {
        at += LENGTH_BYTES + le16_get(value + at);
    }
    return at == bytes && bytes > 0;
}

static enum gfs_err read_entry(struct kv *kv, uint64_t position, struct export_entries *entries)
{
    uint8_t key[KEY_BYTES];
    struct kv_value value;
    key_of(position, key);
    enum gfs_err err = kv_get(kv, key, sizeof(key), &value);
    if (err != GFS_OK) {
        return err == GFS_ERR_NOT_FOUND ? GFS_ERR_CORRUPT : err;
    }
    size_t len_bytes = entries->len_bytes + value.len_bytes + LENGTH_BYTES;
    if (!is_entry((const uint8_t *)value.data, value.len_bytes)) {
        err = GFS_ERR_CORRUPT;
    } else if (!ARRAY_RESERVE(entries->data, entries->max_bytes, len_bytes)) {
        err = GFS_ERR_NO_MEMORY;
    } else {
        memcpy(entries->data + entries->len_bytes, value.data, value.len_bytes);
        le16_put(entries->data + len_bytes - LENGTH_BYTES, 0);
        entries->len_bytes = len_bytes;
    }
    kv_value_release(&value);
    return err;
}

enum gfs_err export_log_read(struct kv *kv, struct export_entries *inout)
{
    enum gfs_err err = GFS_OK;
    for (uint64_t position = inout->position + 1;
         err == GFS_OK && position <= inout->last && inout->len_bytes < READ_BYTES; position++) {
        err = read_entry(kv, position, inout);
    }
    return err;
}

bool export_entries_next(struct export_entries *entries, const uint8_t **ret_key,
                         size_t *ret_key_bytes)
{
    while (entries->at < entries->len_bytes) {
        const uint8_t *at = entries->data + entries->at;
        entries->at += LENGTH_BYTES + le16_get(at);
        if (le16_get(at) > 0) {
            *ret_key = at + LENGTH_BYTES;
            *ret_key_bytes = le16_get(at);
            return true;
        }
        entries->position++;
    }
    return false;
}
