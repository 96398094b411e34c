#include <string.h>

#include "common/kv/kv.h"
#include "journal.h"

/* Each change of a directory's entries rewrites its inode. Only the last version in a commit has to
 * reach the database. These are the last keys of inodes, by their final byte. */
#define INODE_KEY_BYTES 9u
struct last_keys {
    const uint8_t *keys[UINT8_MAX + 1];
};

static bool is_inode(const struct change *change)
{
    return change->key_bytes == INODE_KEY_BYTES && change->key[0] == RECORD_KIND_INODE;
}

static void find_last_keys(const struct changes *const *list, size_t count,
                           struct last_keys *ret_last)
{
    for (size_t i = 0; i < count; i++) {
        struct change change;
        for (size_t at = 0; changes_next(list[i], &at, &change);) {
            if (is_inode(&change)) {
                ret_last->keys[change.key[INODE_KEY_BYTES - 1]] = change.key;
            }
        }
    }
}

static bool is_overwritten(const struct last_keys *last, const struct change *change)
{
    const uint8_t *key = is_inode(change) ? last->keys[change->key[INODE_KEY_BYTES - 1]] : NULL;
    return key != NULL && key != change->key && memcmp(key, change->key, INODE_KEY_BYTES) == 0;
}

static enum gfs_err journal_kv_commit(void *arg, const struct changes *const *list, size_t count)
{
    enum gfs_err err = kv_mend(arg);
    if (err != GFS_OK) {
        return err;
    }
    struct kv_batch *batch = kv_batch_new();
    if (batch == NULL) {
        return GFS_ERR_NO_MEMORY;
    }
    struct last_keys last = {0};
    find_last_keys(list, count, &last);
    for (size_t i = 0; i < count; i++) {
        struct change change;
        size_t at = 0;
        while (changes_next(list[i], &at, &change)) {
            if (is_overwritten(&last, &change)) {
                continue;
            }
            if (change.put) {
                kv_batch_put(batch, change.key, change.key_bytes, change.value, change.value_bytes);
            } else {
                kv_batch_delete(batch, change.key, change.key_bytes);
            }
        }
    }
    err = kv_write(arg, batch, true);
    kv_batch_free(batch);
    return err == GFS_OK ? kv_mark_synced(arg) : err;
}

struct journal_backend journal_backend_kv(struct kv *kv)
{
    return (struct journal_backend){journal_kv_commit, kv};
}
