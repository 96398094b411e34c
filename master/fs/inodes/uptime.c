#include "uptime.h"

#include "inode.h"
#include "record.h"

int64_t ns_uptime_ms(const struct namespace *ns)
{
    return ns->uptime_ms;
}

void ns_uptime_set(struct namespace *ns, int64_t uptime_ms)
{
    ns->uptime_ms = uptime_ms > 0 ? uptime_ms : 1;
    ns->chunkmap.now_s = (uint32_t)((ns->uptime_ms + 999) / 1000);
}

enum gfs_err ns_uptime_save(const struct namespace *ns, struct changes *changes)
{
    if (past_first(&ns->past) == NULL && ns->retention.records == 0) {
        return GFS_ERR_NOT_FOUND;
    }
    enum gfs_err err = changes_reserve(changes, RECORD_NAME_MAX_BYTES);
    if (err == GFS_OK) {
        record_put_history(ns, changes);
    }
    return err;
}
