/* Reads back what the journal has written. */
#include <string.h>

#include "common/kv/kv.h"
#include "journal.h"

enum gfs_err journal_load(struct kv *kv, enum record_type type, journal_load_fn *load, void *arg)
{
    const struct record_row row = record_row(type);
    size_t prefix_bytes = row.prefix[1] != 0 ? 2 : 1;
    struct kv_iter *iter = kv_iter_new(kv);
    if (iter == NULL) {
        return GFS_ERR_NO_MEMORY;
    }
    enum gfs_err err = GFS_OK;
    for (kv_iter_seek(iter, row.prefix, prefix_bytes); err == GFS_OK && kv_iter_valid(iter);
         kv_iter_next(iter)) {
        struct change record = {.put = true};
        record.key = kv_iter_key(iter, &record.key_bytes);
        if (record.key_bytes < prefix_bytes || memcmp(record.key, row.prefix, prefix_bytes) != 0) {
            break;
        }
        /* The kinds that share only the first byte, such as the export's log, can be large. */
        if (prefix_bytes == 1 && (row.flags & RECORD_IGNORED) != 0 && record.key_bytes > 1 &&
            record.key[1] >= RECORD_FIRST_TAG) {
            break;
        }
        if ((row.flags & RECORD_IGNORED) == 0 || record_is(type, record.key, record.key_bytes)) {
            record.value = kv_iter_value(iter, &record.value_bytes);
            err = kv_iter_judge(iter, load(arg, &record));
        }
    }
    if (err == GFS_OK) {
        err = kv_iter_err(iter);
    }
    kv_iter_free(iter);
    return err;
}
