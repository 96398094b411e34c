#include "archive_calls.h"

#include <stdlib.h>

#include "client/lib/admin/admin.h"
#include "client/lib/inode/inode.h"

#define FEATURE "mirror --archive"

const struct gfs_call ARCHIVE_RESTORE = {.struct_size = sizeof(struct gfs_call),
                                         .flags = GFS_CALL_NO_SESSION | INODE_CALL_RESTORES};

enum gfs_err archive_call_snapshot(struct gfs *fs, const char *path, uint64_t *ret_snapshot)
{
    uint8_t id[FS_ID_BYTES];
    Gfs__Context context = GFS__CONTEXT__INIT;
    enum gfs_err err = inode_begin_session(fs, &context.session);
    if (err != GFS_OK) {
        return err;
    }
    Gfs__SnapshotRequest msg = GFS__SNAPSHOT_REQUEST__INIT;
    msg.from = call_bytes(path);
    msg.op_id = fs_make_id(fs, id);
    msg.context = &context;
    err = newer_request(fs, GFS_MSG_ARCHIVE_SNAPSHOT, &msg.base, "snapshot", path, FEATURE, NULL);
    if (err == GFS_OK) {
        *ret_snapshot = context.session;
    }
    return err;
}

enum gfs_err archive_call_list(struct gfs *fs, const char *path, const Gfs__ArchiveListRequest *msg,
                               Gfs__ArchiveListing **ret_page)
{
    return newer_request(fs, GFS_MSG_ARCHIVE_LIST, &msg->base, "list", path, FEATURE, ret_page);
}

enum gfs_err archive_call_set(struct gfs *fs, const char *path, uint64_t inode,
                              const Gfs__ArchiveAttrs *attrs)
{
    uint8_t id[FS_ID_BYTES];
    Gfs__Context context = GFS__CONTEXT__INIT;
    /* Only to tighten a retention. */
    context.bypass_governance =
        attrs->retention != NULL && attrs->retention->mode == GFS_RETENTION_COMPLIANCE;
    Gfs__ArchiveSetRequest msg = GFS__ARCHIVE_SET_REQUEST__INIT;
    msg.base_inode = inode;
    msg.now_ms = clock_wall_ms();
    msg.attrs = (Gfs__ArchiveAttrs *)attrs;
    msg.op_id = fs_make_id(fs, id);
    msg.context = &context;
    return newer_request(fs, GFS_MSG_ARCHIVE_SET, &msg.base, "set attributes of", path, FEATURE,
                         NULL);
}

static enum gfs_err close_listed(struct gfs_file *file, bool syncs)
{
    file_release(file);
    file_cache_free(file->cache);
    free(file);
    return GFS_OK;
}

enum gfs_err archive_call_open(struct gfs *fs, const char *path, const Gfs__ArchiveEntry *entry,
                               struct gfs_file **ret_file)
{
    const struct file_cache_args args = {.path = path,
                                         .inode = entry->inode,
                                         .chunk_size_bytes = entry->chunk_size,
                                         .size_bytes = entry->size,
                                         .flags = GFS_OPEN_READ};
    struct file_cache *cache = NULL;
    struct gfs_file *file = calloc(1, sizeof(*file));
    if (file == NULL) {
        return failure_set(GFS_ERR_NO_MEMORY, "open %s: out of memory", path);
    }
    enum gfs_err err = file_cache_new(fs, &args, &cache);
    if (err != GFS_OK) {
        free(file);
        return err;
    }
    file_init(file, args.flags, cache, NULL);
    file->close = close_listed;
    *ret_file = file;
    return GFS_OK;
}

enum gfs_err archive_call_keys(struct gfs *fs, const char *after, Gfs__AccessKeysReply **ret_page)
{
    Gfs__AccessKeysRequest msg = GFS__ACCESS_KEYS_REQUEST__INIT;
    msg.after = (char *)after;
    return newer_request(fs, GFS_MSG_ARCHIVE_KEYS, &msg.base, "S3 keys", NULL, FEATURE, ret_page);
}

enum gfs_err archive_call_pair(struct gfs *fs, enum gfs_msg type, const ProtobufCMessage *msg,
                               const char *path, void *ret_reply)
{
    return newer_request(fs, type, msg, "replication", path, "replication", ret_reply);
}

enum gfs_err archive_call_change_pair(struct gfs *fs, const char *path,
                                      const Gfs__ReplicationChangeRequest *change)
{
    uint8_t id[FS_ID_BYTES];
    Gfs__ReplicationChangeRequest msg = *change;
    msg.path = call_bytes(path);
    msg.op_id = fs_make_id(fs, id);
    return archive_call_pair(fs, GFS_MSG_REPLICATION_CHANGE, &msg.base, path, NULL);
}
