#include "snapshot_rare.h"

#include <stdlib.h>
#include <string.h>

#include "common/objects/objects.h"
#include "xattr_list.h"

static struct ns_bytes bytes_of(const char *text)
{
    return (struct ns_bytes){(const uint8_t *)text, strlen(text)};
}

/* Replaces *inout_list, which it owns. Where the attribute does not fit, it is left out. */
static enum gfs_err add(ProtobufCBinaryData *inout_list, const char *name, struct ns_bytes value)
{
    ProtobufCBinaryData edited;
    enum gfs_err err = xattr_list_edit(*inout_list, bytes_of(name), &value, &edited);
    if (err == GFS_OK) {
        free(inout_list->data);
        *inout_list = edited;
    }
    return err == GFS_ERR_ATTRS_FULL ? GFS_OK : err;
}

enum gfs_err snapshot_rare_prepare(struct namespace *ns, const struct inode *from,
                                   bool pauses_rules, struct changes *changes,
                                   struct ns_rare_change *ret_change)
{
    const Gfs__RareRecord *own = rare_of(ns, from);
    Gfs__RareRecord record = *own;
    record.retention = NULL;
    struct ns_bytes rules;
    if (!pauses_rules || !from->is_dir ||
        !xattr_list_find(own->xattrs, bytes_of(BUCKET_LIFECYCLE_XATTR), &rules)) {
        return rare_prepare(ns, NULL, &record, changes, ret_change);
    }
    enum gfs_err err =
        xattr_list_edit(own->xattrs, bytes_of(BUCKET_LIFECYCLE_XATTR), NULL, &record.xattrs);
    if (err != GFS_OK) {
        return err;
    }
    uint8_t path[GFS_PATH_MAX_BYTES];
    size_t path_bytes = ns_path(ns, from, path, sizeof(path));
    err = add(&record.xattrs, BUCKET_PAUSED_RULES_XATTR, rules);
    if (err == GFS_OK && path_bytes <= sizeof(path)) {
        err = add(&record.xattrs, BUCKET_PAUSED_PATH_XATTR, (struct ns_bytes){path, path_bytes});
    }
    if (err == GFS_OK) {
        err = rare_prepare(ns, NULL, &record, changes, ret_change);
    }
    free(record.xattrs.data);
    return err;
}
