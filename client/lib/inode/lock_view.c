/* See lock_view.h. Layer 6. */
#include "lock_view.h"

#include "open_table.h"

void lock_view_begin(struct lock_view *view, struct operation *op,
                     const struct descriptor *descriptor, Gfs__LockRequest *msg)
{

    *view = (struct lock_view){
        .op = op,
        .descriptor = descriptor,
        .data_changes = open_table_data_changes(descriptor->handle->session),
        .commits = writer_generation(descriptor->file.cache->writer),
        .locations.fs = op->fs,
    };
    msg->wants_attr = operation_extras(op) != NULL;
    msg->locates = operation_locates(op);
}

enum gfs_err lock_view_take(struct lock_view *view, const Gfs__LockReply *reply)
{
    if (view == NULL) {
        return GFS_OK;
    }
    view->attr.inode = 0;
    locations_drop(&view->locations);
    enum gfs_err err = reply->attr != NULL ? attr_take_inode(reply->attr, &view->attr) : GFS_OK;
    if (err == GFS_OK && reply->chunks != NULL) {
        err = locations_take(&view->locations, &reply->chunks->base);
    }
    return err;
}

void lock_view_end(struct lock_view *view, bool is_granted)
{
    struct inode_extras *extras = operation_extras(view->op);
    if (is_granted && view->attr.inode != 0 && extras != NULL) {
        fs_observe_change(view->op->fs, view->attr.change);
        if (inode_add_unsynced(&view->descriptor->file, &view->attr)) {
            extras->attr = view->attr;
        }
    }
    if (is_granted && view->locations.count > 0) {
        shared_cache_locate(view->descriptor->shared, &view->locations, view->data_changes,
                            view->commits);
    }
    locations_drop(&view->locations);
}
