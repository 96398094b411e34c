/* The calls that make, read and remove names and links. */
#include <stdlib.h>
#include <string.h>
#include <sys/stat.h>

#include "attrs.h"
#include "inode.pb-c.h"

const struct gfs_call INODE_PLAIN = {.struct_size = sizeof(INODE_PLAIN),
                                     .flags = GFS_CALL_NO_SYMLINKS | GFS_CALL_NO_SESSION};

struct name_op {
    struct operation op;
    union {
        Gfs__MkdirRequest mkdir;
        Gfs__MknodRequest mknod;
        Gfs__LinkRequest link;
        Gfs__RemoveRequest remove;
        Gfs__RenameRequest rename;
    };
};

static enum gfs_err attr_reply_take(void *arg, const ProtobufCMessage *msg)
{
    struct operation *op = arg;
    const Gfs__AttrReply *reply = (const Gfs__AttrReply *)msg;
    enum gfs_err err = attr_take_made(reply->attr, &op->attr);
    return err == GFS_OK ? attrs_take_names(op, reply->name_change) : err;
}

static enum gfs_err mkdir_take(void *arg, const ProtobufCMessage *msg)
{
    struct operation *op = arg;
    const Gfs__MkdirReply *reply = (const Gfs__MkdirReply *)msg;
    enum gfs_err err = attr_take_made(reply->attr, &op->attr);
    return err == GFS_OK ? attrs_take_names(op, reply->name_change) : err;
}

static enum gfs_err name_reply_take(void *arg, const ProtobufCMessage *msg)
{
    return attrs_take_names(arg, ((const Gfs__NameReply *)msg)->name_change);
}

enum gfs_err gfs_mkdir_at(struct gfs *fs, uint64_t base, const char *path, uint32_t mode,
                          uint32_t flags, struct gfs_inode_attr *ret_attr,
                          const struct gfs_call *call)
{
    struct name_op *self = operation_new(fs, sizeof(*self), "mkdir", OPERATION_PATH, call);
    if (self == NULL) {
        return operation_no_memory();
    }
    struct operation *op = &self->op;
    Gfs__MkdirRequest *msg = &self->mkdir;
    gfs__mkdir_request__init(msg);
    msg->base_inode = base;
    msg->path = operation_path(op, base, path);
    operation_check_flags(op, flags, GFS_MKDIR_PARENTS);
    msg->mode_is_exact = !operation_is_plain(op);
    if (msg->mode_is_exact && (mode & ~07777U) != 0 && (mode & ~07777U) != S_IFDIR) {
        operation_refuse(op, GFS_ERR_INVAL, "not the mode of a directory");
    }
    if (operation_has_keys(op)) {
        operation_refuse(op, GFS_ERR_INVAL, "an object is a regular file");
    }
    msg->parents = (flags & GFS_MKDIR_PARENTS) != 0;
    msg->mode = msg->mode_is_exact ? mode & 07777 : mode;
    operation_owner(op, &msg->uid, &msg->gid);
    msg->op_id = operation_id(op);
    msg->follow = operation_follow(op);
    msg->context = context_msg(op->call.context);
    operation_request(op, GFS_MSG_MKDIR, &msg->base, ret_attr != NULL ? mkdir_take : NULL);
    attrs_return(op, ret_attr);
    return operation_run(op);
}

static struct name_op *mknod_new(struct gfs *fs, const char *what, uint64_t base, const char *path,
                                 struct gfs_inode_attr *ret_attr, const struct gfs_call *call)
{
    struct name_op *self = operation_new(fs, sizeof(*self), what, OPERATION_PATH, call);
    if (self != NULL) {
        struct operation *op = &self->op;
        Gfs__MknodRequest *msg = &self->mknod;
        gfs__mknod_request__init(msg);
        msg->base_inode = base;
        msg->path = operation_path(op, base, path);
        operation_owner(op, &msg->uid, &msg->gid);
        msg->op_id = operation_id(op);
        msg->follow = operation_follow(op);
        msg->context = context_msg(op->call.context);
        operation_request(op, GFS_MSG_MKNOD, &msg->base, attr_reply_take);
        attrs_return(op, ret_attr);
    }
    return self;
}

enum gfs_err gfs_mknod_at(struct gfs *fs, uint64_t base, const char *path, uint32_t mode,
                          uint64_t rdev, struct gfs_inode_attr *ret_attr,
                          const struct gfs_call *call)
{
    struct name_op *self = mknod_new(fs, "mknod", base, path, ret_attr, call);
    if (self == NULL) {
        return operation_no_memory();
    }
    uint32_t format = mode & ~07777U;
    if (S_ISLNK(format)) {
        operation_refuse(&self->op, GFS_ERR_INVAL, "a symbolic link needs gfs_symlink_at");
    }
    if (operation_has_keys(&self->op) && format != 0 && !S_ISREG(format)) {
        operation_refuse(&self->op, GFS_ERR_INVAL, "an object is a regular file");
    }
    self->mknod.format = format != 0 ? format : S_IFREG;
    self->mknod.mode = mode & 07777;
    self->mknod.rdev = S_ISCHR(format) || S_ISBLK(format) ? rdev : 0;
    return operation_run(&self->op);
}

enum gfs_err gfs_symlink_at(struct gfs *fs, uint64_t base, const char *path, const char *target,
                            struct gfs_inode_attr *ret_attr, const struct gfs_call *call)
{
    struct name_op *self = mknod_new(fs, "symlink", base, path, ret_attr, call);
    if (self == NULL) {
        return operation_no_memory();
    }
    if (operation_has_keys(&self->op)) {
        operation_refuse(&self->op, GFS_ERR_INVAL, "an object is a regular file");
    } else if (target == NULL) {
        operation_refuse(&self->op, GFS_ERR_INVAL, "no target given");
    } else if (strlen(target) > GFS_PATH_MAX_BYTES) {
        operation_refuse(&self->op, GFS_ERR_NAME_TOO_LONG, "the target");
    } else {
        self->mknod.target = operation_bytes(&self->op, target, strlen(target));
    }
    self->mknod.format = S_IFLNK;
    self->mknod.mode = 0777;
    return operation_run(&self->op);
}

enum gfs_err gfs_link_at(struct gfs *fs, uint64_t from_base, const char *from, uint64_t to_base,
                         const char *to, struct gfs_inode_attr *ret_attr,
                         const struct gfs_call *call)
{
    struct name_op *self = operation_new(fs, sizeof(*self), "link", OPERATION_PATH, call);
    if (self == NULL) {
        return operation_no_memory();
    }
    struct operation *op = &self->op;
    Gfs__LinkRequest *msg = &self->link;
    gfs__link_request__init(msg);
    msg->from_base = from_base;
    msg->from = operation_path(op, from_base, from);
    msg->to_base = to_base;
    msg->to = operation_path(op, to_base, to);
    msg->op_id = operation_id(op);
    msg->follow = operation_follow(op);
    msg->context = context_msg(op->call.context);
    operation_request(op, GFS_MSG_LINK, &msg->base, attr_reply_take);
    attrs_return(op, ret_attr);
    return operation_run(op);
}

enum gfs_err gfs_remove_at(struct gfs *fs, uint64_t base, const char *path, uint32_t flags,
                           const struct gfs_call *call)
{
    const char *what = flags & GFS_REMOVE_DIR ? "rmdir" : "unlink";
    if (call == &INODE_PLAIN && (flags & GFS_REMOVE_TREE)) {
        what = "remove";
    }
    struct name_op *self =
        operation_new(fs, sizeof(*self), what, OPERATION_PATH | OPERATION_CONDITION, call);
    if (self == NULL) {
        return operation_no_memory();
    }
    struct operation *op = &self->op;
    Gfs__RemoveRequest *msg = &self->remove;
    gfs__remove_request__init(msg);
    msg->base_inode = base;
    msg->path = operation_path(op, base, path);
    operation_check_flags(op, flags, GFS_REMOVE_DIR | GFS_REMOVE_NOW | GFS_REMOVE_TREE);
    msg->directory = (flags & GFS_REMOVE_DIR) != 0;
    msg->recursive = (flags & GFS_REMOVE_TREE) != 0;
    msg->now = (flags & GFS_REMOVE_NOW) != 0;
    msg->condition = operation_condition(op);
    msg->op_id = operation_id(op);
    msg->follow = operation_follow(op);
    msg->context = context_msg(op->call.context);
    operation_request(op, GFS_MSG_REMOVE, &msg->base, name_reply_take);
    return operation_run(op);
}

enum gfs_err gfs_rename_at(struct gfs *fs, uint64_t from_base, const char *from, uint64_t to_base,
                           const char *to, uint32_t flags, const struct gfs_call *call)
{
    struct name_op *self =
        operation_new(fs, sizeof(*self), "rename", OPERATION_PATH | OPERATION_CONDITION, call);
    if (self == NULL) {
        return operation_no_memory();
    }
    struct operation *op = &self->op;
    Gfs__RenameRequest *msg = &self->rename;
    gfs__rename_request__init(msg);
    msg->from_base = from_base;
    msg->from = operation_path(op, from_base, from);
    msg->to_base = to_base;
    msg->to = operation_path(op, to_base, to);
    operation_check_flags(op, flags,
                          GFS_RENAME_NO_REPLACE | GFS_RENAME_EXCHANGE | GFS_RENAME_WHITEOUT);
    msg->no_replace = (flags & GFS_RENAME_NO_REPLACE) != 0;
    msg->exchange = (flags & GFS_RENAME_EXCHANGE) != 0;
    msg->whiteout = (flags & GFS_RENAME_WHITEOUT) != 0;
    if (msg->whiteout) {
        op->context.features |= GFS_FEATURE_NAMES;
        operation_owner(op, &msg->uid, &msg->gid);
    }
    msg->condition = operation_condition(op);
    if (msg->condition != NULL) {
        op->context.features |= GFS_FEATURE_OBJECTS;
    }
    msg->op_id = operation_id(op);
    msg->follow = operation_follow(op);
    msg->context = context_msg(op->call.context);
    operation_request(op, GFS_MSG_RENAME, &msg->base, name_reply_take);
    return operation_run(op);
}

struct readlink_op {
    struct operation op;
    Gfs__ReadlinkRequest msg;
    char *target; /* NULL: it is the link's contents */
    char **ret_target;
};

static enum gfs_err readlink_take(void *arg, const ProtobufCMessage *msg)
{
    struct readlink_op *self = arg;
    const Gfs__ReadlinkReply *reply = (const Gfs__ReadlinkReply *)msg;
    enum gfs_err err = attr_take_inode(reply->attr, &self->op.attr);
    if (err == GFS_OK && reply->target.len > 0) {
        self->target = strndup((const char *)reply->target.data, reply->target.len);
        err = self->target != NULL ? GFS_OK : GFS_ERR_NO_MEMORY;
    }
    return err;
}

static enum gfs_err read_contents(struct operation *op, char **ret_target)
{
    size_t len_bytes = op->attr.size_bytes;
    if (op->attr.size_bytes > GFS_PATH_MAX_BYTES) {
        return operation_failed(op, GFS_ERR_NAME_TOO_LONG, "the target");
    }
    char *target = calloc(1, len_bytes + 1);
    struct reader reader;
    if (target == NULL || reader_init(&reader, op->fs, op->call.path, op->attr.inode,
                                      op->attr.chunk_size_bytes, len_bytes) != GFS_OK) {
        free(target);
        return operation_failed(op, GFS_ERR_NO_MEMORY, "");
    }
    reader_set_context(&reader, &op->context);
    enum gfs_err err =
        len_bytes > 0 ? reader_read(&reader, 0, (uint8_t *)target, len_bytes) : GFS_OK;
    reader_release(&reader);
    if (err == GFS_OK && (len_bytes == 0 || strlen(target) != len_bytes)) {
        err = operation_failed(op, GFS_ERR_INVAL, "the link's contents are not a path");
    }
    if (err == GFS_OK) {
        *ret_target = target;
    } else {
        free(target);
    }
    return err;
}

static enum gfs_err readlink_after(struct operation *op, enum gfs_err err)
{
    struct readlink_op *self = (struct readlink_op *)op;
    if (err == GFS_OK && self->target == NULL) {
        return read_contents(op, self->ret_target);
    }
    if (err == GFS_OK) {
        *self->ret_target = self->target;
    }
    return err;
}

enum gfs_err gfs_readlink_at(struct gfs *fs, uint64_t base, const char *path, char **ret_target,
                             const struct gfs_call *call)
{
    struct readlink_op *self = operation_new(fs, sizeof(*self), "readlink", OPERATION_PATH, call);
    if (self == NULL) {
        return operation_no_memory();
    }
    struct operation *op = &self->op;
    gfs__readlink_request__init(&self->msg);
    self->msg.base_inode = base;
    self->msg.path = operation_path(op, base, path);
    self->msg.follow = operation_follow(op);
    self->msg.shadow_ms = fs_shadow_ms(fs);
    self->msg.context = context_msg(op->call.context);
    self->msg.at_ms = fs->opts.at_ms;
    self->ret_target = ret_target;
    operation_request(op, GFS_MSG_READLINK, &self->msg.base, readlink_take);
    op->call.reads = true;
    op->after = readlink_after;
    return operation_run(op);
}
