/* The marker that follows a synced write: see kv_tail.h. Floor 4. */
#include "kv.h"

enum gfs_err kv_mark_synced(struct kv *kv)
{
    struct kv_batch *nothing = kv_batch_new();
    enum gfs_err err = nothing != NULL ? kv_write(kv, nothing, false) : GFS_ERR_NO_MEMORY;
    kv_batch_free(nothing);
    return err;
}
