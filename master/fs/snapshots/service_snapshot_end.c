/* Ends a snapshot and releases what it held. See service_snapshot.c. */
#include <stdlib.h>
#include <utlist.h>

#include "service_snapshot.h"
#include "snapshots.h"

#define SNAPSHOT_LOOP "a snapshot cannot be inside its source"

void snapshot_works(struct service_snapshot *snapshot, bool on)
{
    if (on && !snapshot->works) {
        service_work_begin(snapshot->service, &snapshot->work);
    } else if (!on && snapshot->works) {
        service_work_end(snapshot->service, &snapshot->work);
    }
    snapshot->works = on;
}

void snapshot_release(struct service_snapshot *take_snapshot)
{
    HASH_FREE_ALL(take_snapshot->settled);
    loop_timer_release(&take_snapshot->timer);
    ns_walk_release(&take_snapshot->look);
    ns_walk_release(&take_snapshot->hold_walk);
    view_clone_release(&take_snapshot->clone);
    free(take_snapshot->todo);
    free(take_snapshot->leased);
    free(take_snapshot);
}

struct op *snapshot_let_go(struct service_snapshot *snapshot)
{
    struct op *op = snapshot->op;
    snapshot->op = NULL;
    DL_DELETE(module_snapshots(snapshot->service)->list, snapshot);
    loop_timer_disarm(&snapshot->timer);
    snapshot_works(snapshot, false);
    ns_snapshot_release(service_ns(snapshot->service), &snapshot->copy);
    return op;
}

void snapshot_fail(struct service_snapshot *snapshot, enum gfs_err err, const char *detail)
{
    if (snapshot->hold != NULL && err == GFS_ERR_STALE_HANDLE) {
        err = GFS_ERR_BUSY; /* its request may succeed without that file */
    }
    if (snapshot->op != NULL && snapshot->hold != NULL && snapshot->hold->failed != NULL) {
        snapshot->hold->failed(snapshot_let_go(snapshot), err, detail);
    } else if (snapshot->op != NULL) {
        op_fail(snapshot_let_go(snapshot), err, 0, detail);
    }
}

const char *snapshot_detail(enum gfs_err err)
{
    return err == GFS_ERR_LOOP           ? SNAPSHOT_LOOP
           : err == GFS_ERR_STALE_HANDLE ? "its source was removed meanwhile"
                                         : NULL;
}
