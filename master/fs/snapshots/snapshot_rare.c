#include "snapshot_rare.h"

#include <stdlib.h>
#include <string.h>

#include "common/objects/objects.h"
#include "master/fs/inodes/inodes.h"

#define BLOCK_ALL                                                                          \
    "<PublicAccessBlockConfiguration><BlockPublicAcls>true</BlockPublicAcls>"              \
    "<IgnorePublicAcls>true</IgnorePublicAcls><BlockPublicPolicy>true</BlockPublicPolicy>" \
    "<RestrictPublicBuckets>true</RestrictPublicBuckets></PublicAccessBlockConfiguration>"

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

static enum gfs_err pause_rules(const struct namespace *ns, const struct inode *from,
                                ProtobufCBinaryData *ret_list)
{
    uint8_t buffer[NS_RARE_BUFFER_BYTES];
    const ProtobufCBinaryData own = rare_whole(ns, from, buffer).xattrs;
    enum gfs_err err = xattr_list_edit(own, bytes_of(BUCKET_LIFECYCLE_XATTR), NULL, ret_list);
    struct ns_bytes rules;
    if (err != GFS_OK || !xattr_list_find(own, bytes_of(BUCKET_LIFECYCLE_XATTR), &rules)) {
        return err;
    }
    uint8_t path[GFS_PATH_MAX_BYTES];
    const struct inode *live = inode_find(ns, from->id); /* a view has no such path */
    size_t path_bytes = live != NULL ? ns_path(ns, live, path, sizeof(path)) : SIZE_MAX;
    err = add(ret_list, BUCKET_PAUSED_RULES_XATTR, rules);
    if (err == GFS_OK && path_bytes <= sizeof(path)) {
        err = add(ret_list, BUCKET_PAUSED_PATH_XATTR, (struct ns_bytes){path, path_bytes});
    }
    return err;
}

static bool has(const Gfs__RareRecord *record, const char *name)
{
    return xattr_list_find(record->xattrs, bytes_of(name), &(struct ns_bytes){0});
}

enum gfs_err snapshot_rare_prepare(struct namespace *ns, const struct ns_snapshot *snapshot,
                                   const struct inode *from, struct changes *changes,
                                   struct ns_rare_change *ret_change)
{
    uint8_t buffer[NS_RARE_BUFFER_BYTES];
    Gfs__RareRecord record = rare_whole(ns, from, buffer);
    record.retention = NULL;
    record.saved = NULL;
    bool pauses = !snapshot->is_unnamed && has(&record, BUCKET_LIFECYCLE_XATTR);
    bool blocks = (from->is_view || (snapshot->is_beside && from->id == snapshot->walk.top)) &&
                  (has(&record, SHARING_XATTR) || has(&record, BUCKET_ACL_XATTR));
    if (!from->is_dir || !(pauses || blocks)) {
        return rare_prepare(ns, NULL, &record, changes, ret_change);
    }
    record.xattrs = (ProtobufCBinaryData){0};
    enum gfs_err err = pause_rules(ns, from, &record.xattrs);
    if (err == GFS_OK && blocks) {
        err = add(&record.xattrs, BUCKET_BLOCK_XATTR, bytes_of(BLOCK_ALL));
    }
    if (err == GFS_OK) {
        err = rare_prepare(ns, NULL, &record, changes, ret_change);
    }
    free(record.xattrs.data);
    return err;
}
