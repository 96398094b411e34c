#include "snapshots.h"

#include "client/lib/reply/reply_module.h"

#define FEATURE "read-only snapshots"

static enum gfs_err change(struct gfs *fs, enum gfs_msg type, const char *what, const char *path,
                           const char *name)
{
    uint8_t id[FS_ID_BYTES];
    Gfs__SnapshotsChangeRequest msg = GFS__SNAPSHOTS_CHANGE_REQUEST__INIT;
    msg.path = call_bytes(path);
    msg.name = call_bytes(name != NULL ? name : "");
    msg.if_due = name == NULL;
    msg.op_id = fs_make_id(fs, id);
    return newer_request(fs, type, &msg.base, what, path, FEATURE, NULL);
}

enum gfs_err snapshots_call_create(struct gfs *fs, const char *path, const char *name)
{
    return change(fs, GFS_MSG_SNAPSHOTS_CREATE, "take a snapshot of", path, name);
}

enum gfs_err snapshots_call_remove(struct gfs *fs, const char *path, const char *name)
{
    return change(fs, GFS_MSG_SNAPSHOTS_REMOVE, "remove a snapshot of", path, name);
}

enum gfs_err snapshots_call_rollback(struct gfs *fs, const char *path,
                                     Gfs__SnapshotsRollbackRequest msg,
                                     Gfs__SnapshotsRollbackReply **ret_reply)
{
    uint8_t id[FS_ID_BYTES];
    msg.path = call_bytes(path);
    msg.op_id = msg.is_dry ? msg.op_id : fs_make_id(fs, id);
    return newer_request(fs, GFS_MSG_SNAPSHOTS_ROLLBACK, &msg.base, "roll back", path,
                         "rollbacks by the master", ret_reply);
}

enum gfs_err snapshots_call_list(struct gfs *fs, const char *path, bool below,
                                 void (*each)(void *arg, const Gfs__SnapshotsOfDir *dir), void *arg)
{
    Gfs__SnapshotsListRequest msg = GFS__SNAPSHOTS_LIST_REQUEST__INIT;
    msg.path = call_bytes(path);
    msg.below = below;
    do {
        Gfs__SnapshotsListReply *reply = NULL;
        enum gfs_err err = newer_request(fs, GFS_MSG_SNAPSHOTS_LIST, &msg.base,
                                         "list the snapshots of", path, FEATURE, &reply);
        if (err != GFS_OK) {
            return err;
        }
        for (size_t i = 0; i < reply->n_dirs; i++) {
            each(arg, reply->dirs[i]);
        }
        msg.after = reply->after;
        protobuf_c_message_free_unpacked(&reply->base, NULL);
    } while (msg.after != 0);
    return GFS_OK;
}

enum gfs_err snapshots_call_compare(struct gfs *fs, const char *path, Gfs__SnapshotsDiffRequest msg,
                                    snapshots_difference_fn *each, void *arg)
{
    ProtobufCMessage *copy = NULL;
    for (bool more = true; more;) {
        ProtobufCMessage *last = copy; /* has msg.after */
        enum gfs_err err =
            newer_request(fs, GFS_MSG_SNAPSHOTS_DIFF, &msg.base, "compare", path, FEATURE, &copy);
        protobuf_c_message_free_unpacked(last, NULL);
        if (err != GFS_OK) {
            return err;
        }
        const Gfs__SnapshotsDiffReply *reply = (const Gfs__SnapshotsDiffReply *)copy;
        for (size_t i = 0; more && i < reply->n_differences; i++) {
            more = each(arg, reply->differences[i]);
        }
        msg.after = reply->after;
        more = more && reply->after.len > 0;
    }
    protobuf_c_message_free_unpacked(copy, NULL);
    return GFS_OK;
}

static enum gfs_err take_totals(void *space, const ProtobufCMessage *msg)
{
    const Gfs__ClusterStatus *status = ((const Gfs__StatfsReply *)msg)->status;
    if (status != NULL) {
        *(struct snapshots_space *)space =
            (struct snapshots_space){status->snapshots, status->snapshot_bytes};
    }
    return GFS_OK;
}

static void add_dir(void *arg, const Gfs__SnapshotsOfDir *dir)
{
    struct snapshots_space *space = arg;
    space->count += dir->n_snapshots;
    for (size_t i = 0; i < dir->n_snapshots; i++) {
        space->held_bytes += dir->snapshots[i]->held_bytes;
    }
}

enum gfs_err snapshots_call_space(struct gfs *fs, const char *path,
                                  struct snapshots_space *ret_space)
{
    struct snapshots_space space = {0};
    const Gfs__StatfsRequest msg = GFS__STATFS_REQUEST__INIT;
    enum gfs_err err =
        reply_ask(fs, GFS_MSG_STATFS, &msg.base, "statfs", NULL, take_totals, &space);
    if (err == GFS_OK && path != NULL && space.count > 0) {
        space = (struct snapshots_space){0};
        err = snapshots_call_list(fs, path, true, add_dir, &space);
    }
    if (err == GFS_OK) {
        *ret_space = space;
    }
    return err;
}

enum gfs_err snapshots_call_diff(struct gfs *fs, const char *path, const uint64_t dirs[2],
                                 snapshots_difference_fn *each, void *arg)
{
    Gfs__SnapshotsDiffRequest msg = GFS__SNAPSHOTS_DIFF_REQUEST__INIT;
    msg.from_inode = dirs[0];
    msg.to_inode = dirs[1];
    return snapshots_call_compare(fs, path, msg, each, arg);
}
