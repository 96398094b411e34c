/* Hooks for other requests: whether a running snapshot blocks them or must copy something first. */
#include <utlist.h>

#include "service_snapshot.h"
#include "snapshots.h"

bool service_snapshot_holds(const struct service *service, const struct inode *inode)
{
    const struct service_snapshot *snapshot;
    DL_FOREACH (module_snapshots(service)->list, snapshot) {
        if (!snapshot->copying && !snapshot->is_preparing && snapshot->closes_until_ms == 0 &&
            ns_is_below(service_ns(service), inode, snapshot->root)) {
            return true;
        }
    }
    return ns_rollback_covers(service_ns(service), inode_id(inode));
}

enum gfs_err service_snapshot_touch(struct service *service, const struct inode *inode)
{
    struct changes changes;
    struct service_snapshot *snapshot;
    enum gfs_err err = GFS_OK;
    changes_init(&changes);
    DL_FOREACH (module_snapshots(service)->list, snapshot) {
        if (snapshot->copying && err == GFS_OK) {
            err = ns_snapshot_touch(service_ns(service), &snapshot->copy, inode, service_wall_ms(),
                                    &changes);
            service_save_as(service, &changes, SAVE_NOW, NULL);
        }
    }
    changes_release(&changes);
    return err;
}

enum gfs_err service_snapshot_touch_name(struct service *service, const struct ns_resolved *at)
{
    if (module_snapshots(service)->list == NULL || !ns_resolved_has_name(at)) {
        return GFS_OK; /* the operation itself reports a bad path */
    }
    bool is_populated = at->inode != NULL && ns_is_populated(at->inode);
    enum gfs_err err =
        at->inode != NULL && !is_populated ? service_snapshot_touch(service, at->inode) : GFS_OK;
    const struct service_snapshot *snapshot;
    DL_FOREACH (module_snapshots(service)->list, snapshot) {
        if (snapshot->copying && err == GFS_OK) {
            err = ns_snapshot_admits(service_ns(service), &snapshot->copy, at->dir,
                                     is_populated ? at->inode : NULL);
        }
    }
    return err;
}

bool service_hold_covers(const struct service *service, const struct inode *inode, bool only_begun)
{
    const struct service_snapshot *snapshot;
    DL_FOREACH (module_snapshots(service)->list, snapshot) {
        if (snapshot->hold != NULL && !snapshot->hold->is_instant &&
            (snapshot->has_stepped || !only_begun) &&
            ns_is_below(service_ns(service), inode, snapshot->root)) {
            return true;
        }
        if (snapshot->earlier_top != 0 &&
            ns_is_below(service_ns(service), inode, snapshot->earlier_top)) {
            return true;
        }
    }
    return false;
}

bool service_snapshot_overlaps(const struct service *service, uint64_t top_id, bool even_waiting)
{
    struct inode *top, *root;
    const struct service_snapshot *snapshot;
    DL_FOREACH (module_snapshots(service)->list, snapshot) {
        bool will_copy = snapshot->hold == NULL || !snapshot->hold->is_instant;
        if ((snapshot->copying || (even_waiting && will_copy)) &&
            ns_inode(service_ns(service), top_id, &top) == GFS_OK &&
            ns_inode(service_ns(service), snapshot->root, &root) == GFS_OK &&
            (ns_is_below(service_ns(service), top, snapshot->root) ||
             ns_is_below(service_ns(service), root, top_id) ||
             (ns_has_links(service_ns(service), top) && ns_has_links(service_ns(service), root)))) {
            return true;
        }
    }
    return false;
}

void service_snapshot_entered(struct service *service, const struct ns_resolved *before)
{
    struct inode *added[2];
    size_t count =
        module_snapshots(service)->list != NULL ? service_added_inodes(service, before, added) : 0;
    for (size_t i = 0; i < count; i++) {
        struct service_snapshot *snapshot;
        DL_FOREACH (module_snapshots(service)->list, snapshot) {
            snapshot_enters(snapshot, added[i]);
        }
    }
}
