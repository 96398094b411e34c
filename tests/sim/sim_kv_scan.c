/* sim_kv_scan: common/kv/kv_scan.c without a thread of its own: outside of the simulated programs
 * (check_tree.c) there are none. */
#include <assert.h>
#include <stdlib.h>

#include "common/kv/kv.h"

struct kv_scan {
    struct kv_iter *iter;
    bool begun;
};

enum gfs_err kv_scan_new(struct kv *kv, struct kv_scan **ret_scan)
{
    struct kv_scan *scan = calloc(1, sizeof(*scan));

    assert(scan);
    scan->iter = kv_iter_new(kv);
    *ret_scan = scan;
    return GFS_OK;
}

void kv_scan_free(struct kv_scan *scan)
{
    if (!scan)
        return;
    kv_iter_free(scan->iter);
    free(scan);
}

bool kv_scan_next(struct kv_scan *scan, struct kv_scan_record *ret_record)
{
    if (scan->begun)
        kv_iter_next(scan->iter);
    else
        kv_iter_seek_first(scan->iter);
    scan->begun = true;
    if (!kv_iter_valid(scan->iter))
        return false;
    ret_record->key = kv_iter_key(scan->iter, &ret_record->key_bytes);
    ret_record->value = kv_iter_value(scan->iter, &ret_record->value_bytes);
    return true;
}

size_t kv_scan_some(struct kv_scan *scan, struct kv_scan_record *ret_records, size_t max)
{
    return max > 0 && kv_scan_next(scan, ret_records);
}

enum gfs_err kv_scan_err(const struct kv_scan *scan)
{
    return kv_iter_err(scan->iter);
}
