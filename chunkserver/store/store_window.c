/* Reading the append window of a chunk: the appends that it knows. */
#include <stdlib.h>

#include "common/base/base.h"
#include "gfs_limits.h"
#include "store_impl.h"

struct window_list {
    struct store_append *entries;
    size_t count;
    size_t cap;
};

static enum gfs_err list_add(void *arg, const struct store_index_append *append)
{
    struct window_list *list = arg;
    if (list->count >= GFS_APPEND_ENTRIES_MAX)
        return GFS_OK; /* the chunk is sealed */
    if (!ARRAY_RESERVE(list->entries, list->cap, list->count + 1)) {
        return GFS_ERR_NO_MEMORY;
    }
    list->entries[list->count++] = (struct store_append){
        .producer = append->producer,
        .sequence = append->sequence,
        .offset_bytes = append->offset_bytes,
        .length_bytes = append->length_bytes,
    };
    return GFS_OK;
}

enum gfs_err store_window(struct store *store, uint64_t handle, struct store_append **ret_entries,
                          size_t *ret_count)
{
    struct window_list list = {0};
    struct store_chunk chunk;
    enum gfs_err err = store_chunk_get(store, handle, &chunk);
    if (err == GFS_OK) {
        pthread_rwlock_rdlock(&store->publish);
        err = store_index_each_append(store->index, handle, list_add, &list);
        pthread_rwlock_unlock(&store->publish);
    }
    if (err != GFS_OK) {
        free(list.entries);
        return err;
    }
    *ret_entries = list.entries;
    *ret_count = list.count;
    return GFS_OK;
}
