/* Calls of gfs.h on names. Layer 6. */
#include "path.h"

enum gfs_err gfs_stat(struct gfs *fs, const char *path, struct gfs_attr *ret_attr)
{
    return gfs_stat_inode(fs, path, ret_attr, NULL);
}

enum gfs_err gfs_stat_inode(struct gfs *fs, const char *path, struct gfs_attr *ret_attr,
                            struct gfs_inode_attr *ret_inode)
{
    struct gfs_inode_attr attr = {.struct_size = sizeof(attr)};
    enum gfs_err err = gfs_stat_at(fs, 0, path, &attr, &INODE_PLAIN);
    if (err != GFS_OK) {
        return err;
    }
    if (ret_attr != NULL) {
        *ret_attr = attr_plain(&attr);
    }
    attr_give_inode(&attr, ret_inode);
    return GFS_OK;
}

enum gfs_err gfs_open(struct gfs *fs, const char *path, int flags,
                      const struct gfs_create_options *create_opts, struct gfs_file **ret_file)
{
    /* A caller that truncates is about to write, and the lease saves it a round trip. */
    struct gfs_new_file new_file = {.struct_size = sizeof(new_file),
                                    .first_chunk = (flags & GFS_OPEN_TRUNCATE) != 0};
    if (create_opts != NULL) {
        new_file.mode = create_opts->mode;
        new_file.goal = create_opts->goal;
        new_file.chunk_size_bytes = create_opts->chunk_size_bytes;
        new_file.expected_bytes = create_opts->expected_bytes;
    }
    return gfs_open_at(fs, 0, path, flags, &new_file, ret_file, NULL, &INODE_PLAIN);
}

enum gfs_err gfs_create(struct gfs *fs, const char *path,
                        const struct gfs_create_options *create_opts, struct gfs_file **ret_file)
{
    return gfs_open(fs, path, GFS_OPEN_READ | GFS_OPEN_WRITE | GFS_OPEN_CREATE | GFS_OPEN_TRUNCATE,
                    create_opts, ret_file);
}

enum gfs_err gfs_mkdir(struct gfs *fs, const char *path, uint32_t mode, bool parents)
{
    return gfs_mkdir_at(fs, 0, path, mode, parents ? GFS_MKDIR_PARENTS : 0, NULL, &INODE_PLAIN);
}

enum gfs_err gfs_unlink(struct gfs *fs, const char *path)
{
    return gfs_remove_at(fs, 0, path, 0, &INODE_PLAIN);
}

enum gfs_err gfs_unlink_now(struct gfs *fs, const char *path)
{
    return gfs_remove_at(fs, 0, path, GFS_REMOVE_NOW, &INODE_PLAIN);
}

enum gfs_err gfs_rmdir(struct gfs *fs, const char *path)
{
    return gfs_remove_at(fs, 0, path, GFS_REMOVE_DIR, &INODE_PLAIN);
}

enum gfs_err gfs_remove_tree(struct gfs *fs, const char *path)
{
    return gfs_remove_at(fs, 0, path, GFS_REMOVE_TREE, &INODE_PLAIN);
}

enum gfs_err gfs_remove_tree_now(struct gfs *fs, const char *path)
{
    return gfs_remove_at(fs, 0, path, GFS_REMOVE_TREE | GFS_REMOVE_NOW, &INODE_PLAIN);
}

enum gfs_err gfs_rename(struct gfs *fs, const char *from, const char *to)
{
    return gfs_rename_at(fs, 0, from, 0, to, 0, &INODE_PLAIN);
}

enum gfs_err gfs_rename_new(struct gfs *fs, const char *from, const char *to)
{
    return gfs_rename_at(fs, 0, from, 0, to, GFS_RENAME_NO_REPLACE, &INODE_PLAIN);
}

enum gfs_err gfs_snapshot(struct gfs *fs, const char *from, const char *to)
{
    enum gfs_err err = call_check_path("snapshot", from);
    if (err == GFS_OK) {
        err = call_check_path("snapshot", to);
    }
    if (err != GFS_OK) {
        return err;
    }
    uint8_t id[FS_ID_BYTES];
    Gfs__SnapshotRequest msg = GFS__SNAPSHOT_REQUEST__INIT;
    msg.from = call_bytes(from);
    msg.to = call_bytes(to);
    msg.op_id = fs_make_id(fs, id);
    char both[CALL_TWO_PATHS_BYTES];
    call_two_paths(from, to, both);
    struct call call = {.type = GFS_MSG_SNAPSHOT,
                        .msg = &msg.base,
                        .what = "snapshot",
                        .path = both};
    return call_master(fs, &call);
}

static enum gfs_err lookup_take(void *arg, const ProtobufCMessage *msg)
{
    return attr_take(((const Gfs__LookupReply *)msg)->attr, arg);
}

enum gfs_err gfs_truncate(struct gfs *fs, const char *path, uint64_t size_bytes)
{
    struct gfs_attr attr;
    if (fs->opts.at_ms != 0) {
        return failure_set(GFS_ERR_INVAL, "truncate %s: a view of an earlier time is read-only",
                           path);
    }
    enum gfs_err err = inode_lookup(fs, "truncate", path, lookup_take, &attr);
    if (err != GFS_OK) {
        return err;
    }
    if (attr.type != GFS_TYPE_FILE) {
        return call_failed(fs, "truncate", path, GFS_ERR_IS_DIR, "");
    }
    return file_truncate(fs, path, attr.inode, NULL, size_bytes, NULL);
}

static enum gfs_err set_mtime(struct gfs *fs, const char *path, int64_t mtime_ms, bool is_exact)
{
    Gfs__SetattrRequest msg = GFS__SETATTR_REQUEST__INIT;
    msg.set_mtime = true;
    msg.mtime_ms = mtime_ms;
    msg.mtime_is_exact = is_exact;
    return inode_setattr(fs, "set mtime of", path, &msg, NULL);
}

enum gfs_err gfs_set_mtime(struct gfs *fs, const char *path, int64_t mtime_ms)
{
    return set_mtime(fs, path, mtime_ms, false);
}

enum gfs_err gfs_set_mtime_exact(struct gfs *fs, const char *path, int64_t mtime_ms)
{
    return set_mtime(fs, path, mtime_ms, true);
}

enum gfs_err gfs_set_mode(struct gfs *fs, const char *path, uint32_t mode)
{
    return mode <= 07777
               ? gfs_change_mode(fs, path, mode, 0, false, NULL)
               : failure_set(GFS_ERR_INVAL, "set permissions of %s: %o is not a valid mode",
                             path != NULL ? path : "", mode);
}

enum gfs_err gfs_change_mode(struct gfs *fs, const char *path, uint32_t mode, uint32_t keep,
                             bool recursive, uint64_t *ret_changed)
{
    /* Directories keep the bits within GFS_MODE_X. Older masters ignore those. */
    bool is_keep_valid = (keep & ~(07777 | GFS_MODE_X(06000))) == 0;
    if ((mode & ~(07777 | GFS_MODE_X(0111))) != 0 || !is_keep_valid) {
        return failure_set(GFS_ERR_INVAL, "set permissions of %s: %o is not a valid mode",
                           path != NULL ? path : "", is_keep_valid ? mode : keep);
    }
    Gfs__SetattrRequest msg = GFS__SETATTR_REQUEST__INIT;
    msg.set_mode = true;
    msg.mode = mode & 07777;
    msg.mode_x = mode >> 16; /* GFS_MODE_X */
    msg.mode_keep = keep;
    msg.recursive = recursive;
    return inode_setattr(fs, "set permissions of", path, &msg, ret_changed);
}

enum gfs_err gfs_set_owner(struct gfs *fs, const char *path, uint32_t uid, uint32_t gid,
                           bool recursive, uint64_t *ret_changed)
{
    Gfs__SetattrRequest msg = GFS__SETATTR_REQUEST__INIT;
    msg.set_uid = uid != GFS_OWNER_KEEP;
    msg.uid = uid;
    msg.set_gid = gid != GFS_OWNER_KEEP;
    msg.gid = gid;
    msg.recursive = recursive;
    msg.clears_setid = true;
    return inode_setattr(fs, "set owner of", path, &msg, ret_changed);
}

enum gfs_err gfs_set_goal(struct gfs *fs, const char *path, uint32_t goal, bool recursive,
                          uint64_t *ret_changed)
{
    if (goal < 1 || goal > GFS_GOAL_MAX) {
        return failure_set(GFS_ERR_INVAL, "set goal of %s: a goal is 1 to %u replicas, not %u",
                           path != NULL ? path : "", GFS_GOAL_MAX, goal);
    }
    Gfs__SetattrRequest msg = GFS__SETATTR_REQUEST__INIT;
    msg.set_goal = true;
    msg.goal = goal;
    msg.recursive = recursive;
    return inode_setattr(fs, "set goal of", path, &msg, ret_changed);
}
