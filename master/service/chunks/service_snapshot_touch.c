/* Hooks for other requests: whether a running snapshot blocks them or must copy something first. */
#include <utlist.h>

#include "service_snapshot.h"

bool service_snapshot_holds(const struct service *service, const struct inode *inode)
{
    const struct service_snapshot *snapshot;
    DL_FOREACH (service->snapshots, snapshot) {
        if (!snapshot->copying && ns_is_below(service->parts.ns, inode, snapshot->root)) {
            return true;
        }
    }
    return false;
}

enum gfs_err service_snapshot_touch(struct service *service, const struct inode *inode)
{
    struct changes changes;
    struct service_snapshot *snapshot;
    enum gfs_err err = GFS_OK;
    changes_init(&changes);
    DL_FOREACH (service->snapshots, snapshot) {
        if (snapshot->copying && err == GFS_OK) {
            err = ns_snapshot_touch(service->parts.ns, &snapshot->copy, inode, service_wall_ms(),
                                    &changes);
            journal_append(service->parts.journal, &changes, NULL);
        }
    }
    changes_release(&changes);
    return err;
}

/* A name is about to be added, or its inode removed. */
static enum gfs_err touch_entry(struct service *service, const struct ns_way *way)
{
    bool is_populated = way->inode != NULL && ns_is_populated(way->inode);
    enum gfs_err err =
        way->inode != NULL && !is_populated ? service_snapshot_touch(service, way->inode) : GFS_OK;
    const struct service_snapshot *snapshot;
    DL_FOREACH (service->snapshots, snapshot) {
        if (snapshot->copying && err == GFS_OK) {
            err = ns_snapshot_admits(service->parts.ns, &snapshot->copy, way->dir,
                                     is_populated ? way->inode : NULL);
        }
    }
    return err;
}

enum gfs_err service_snapshot_touch_name(struct service *service, ProtobufCBinaryData path,
                                         size_t *ret_new_bytes)
{
    struct ns_way way;
    *ret_new_bytes = 0;
    if ((service->snapshots == NULL && service->trees == NULL) ||
        ns_find_way(service->parts.ns, path.data, path.len, &way) != GFS_OK) {
        return GFS_OK; /* the operation itself reports a bad path */
    }
    *ret_new_bytes = (size_t)(way.name.data - path.data) + way.name.len_bytes;
    return touch_entry(service, &way);
}

bool service_snapshot_overlaps(const struct service *service, uint64_t top_id)
{
    struct inode *top, *root;
    const struct service_snapshot *snapshot;
    DL_FOREACH (service->snapshots, snapshot) {
        if (snapshot->copying && ns_inode(service->parts.ns, top_id, &top) == GFS_OK &&
            ns_inode(service->parts.ns, snapshot->root, &root) == GFS_OK &&
            (ns_is_below(service->parts.ns, top, snapshot->root) ||
             ns_is_below(service->parts.ns, root, top_id))) {
            return true;
        }
    }
    return false;
}

void service_snapshot_entered(struct service *service, ProtobufCBinaryData path, size_t new_bytes)
{
    struct inode *inode;
    struct service_snapshot *snapshot;
    if (new_bytes == 0 || ns_lookup(service->parts.ns, path.data, new_bytes, &inode) != GFS_OK) {
        return;
    }
    DL_FOREACH (service->snapshots, snapshot) {
        snapshot_enters(snapshot, inode);
    }
    service_tree_changed(service, inode);
}
