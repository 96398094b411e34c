#include "xattrs.h"

#include <stdlib.h>
#include <string.h>

#include "inode.pb-c.h"

ProtobufCBinaryData xattrs_make_name(struct operation *op, const char *name)
{
    if (name == NULL || name[0] == '\0' || strlen(name) > GFS_NAME_MAX_BYTES) {
        operation_refuse(op, GFS_ERR_RANGE, "an attribute's name has 1 to 255 bytes");
        return (ProtobufCBinaryData){0};
    }
    return operation_bytes(op, name, strlen(name));
}

void xattrs_make(struct operation *op, const char *name, const void *value, size_t len_bytes,
                 Gfs__Xattr *ret_xattr)
{
    gfs__xattr__init(ret_xattr);
    ret_xattr->name = xattrs_make_name(op, name);
    /* The master has the exact limit. This one keeps the request within a message. */
    if (len_bytes > GFS_MESSAGE_MAX_BYTES / 2) {
        operation_refuse(op, GFS_ERR_ATTR_TOO_LARGE, "");
    } else if (value == NULL && len_bytes > 0) {
        operation_refuse(op, GFS_ERR_INVAL, "the attribute's value is NULL");
    } else {
        ret_xattr->value = operation_bytes(op, value, len_bytes);
    }
}

struct get_op {
    struct operation op;
    Gfs__GetxattrRequest msg;
    char *data;
    size_t len_bytes;
    char **ret_data;
    size_t *ret_len_bytes;
};

static enum gfs_err get_take(void *arg, const ProtobufCMessage *msg)
{
    struct get_op *self = arg;
    const Gfs__GetxattrReply *reply = (const Gfs__GetxattrReply *)msg;
    bool lists = self->msg.name.len == 0;
    if (!lists && reply->n_xattrs != 1) {
        return GFS_ERR_PROTO;
    }
    size_t bytes = 1;
    for (size_t i = 0; i < reply->n_xattrs; i++) {
        bytes += lists ? reply->xattrs[i]->name.len + 1 : reply->xattrs[i]->value.len;
    }
    self->data = calloc(1, bytes);
    if (self->data == NULL) {
        return GFS_ERR_NO_MEMORY;
    }
    for (size_t i = 0; i < reply->n_xattrs; i++) {
        const ProtobufCBinaryData *part =
            lists ? &reply->xattrs[i]->name : &reply->xattrs[i]->value;
        if (part->len > 0) {
            memcpy(self->data + self->len_bytes, part->data, part->len);
        }
        self->len_bytes += part->len + lists;
    }
    return GFS_OK;
}

static enum gfs_err get_after(struct operation *op, enum gfs_err err)
{
    struct get_op *self = (struct get_op *)op;
    if (err == GFS_OK) {
        *self->ret_data = self->data;
        *self->ret_len_bytes = self->len_bytes;
    }
    return err;
}

/* With `lists`, it gets the names of all attributes instead of the value of `name`. */
static enum gfs_err get(struct gfs *fs, uint64_t base, const char *path, bool lists,
                        const char *name, char **ret_data, size_t *ret_len_bytes,
                        const struct gfs_call *call)
{
    const char *what = lists ? "list attributes of" : "get an attribute of";
    struct get_op *self = operation_new(fs, sizeof(*self), what, OPERATION_PATH, call);
    if (self == NULL) {
        return operation_no_memory();
    }
    struct operation *op = &self->op;
    gfs__getxattr_request__init(&self->msg);
    self->msg.path = operation_path(op, base, path);
    if (!lists) {
        self->msg.name = xattrs_make_name(op, name);
    }
    self->msg.base_inode = base;
    self->msg.follow = operation_follow(op);
    self->msg.shadow_ms = fs_shadow_ms(op->fs);
    self->msg.context = &op->context.msg;
    self->msg.at_ms = op->fs->opts.at_ms;
    self->ret_data = ret_data;
    self->ret_len_bytes = ret_len_bytes;
    operation_request(op, GFS_MSG_GETXATTR, &self->msg.base, get_take);
    op->call.reads = true;
    op->after = get_after;
    return operation_run(op);
}

enum gfs_err gfs_getxattr_at(struct gfs *fs, uint64_t base, const char *path, const char *name,
                             char **ret_value, size_t *ret_len_bytes, const struct gfs_call *call)
{
    return get(fs, base, path, false, name, ret_value, ret_len_bytes, call);
}

enum gfs_err gfs_listxattr_at(struct gfs *fs, uint64_t base, const char *path, char **ret_names,
                              size_t *ret_len_bytes, const struct gfs_call *call)
{
    return get(fs, base, path, true, NULL, ret_names, ret_len_bytes, call);
}

struct set_op {
    struct operation op;
    Gfs__SetxattrRequest msg;
    Gfs__Xattr xattr;
};

static struct set_op *set_new(struct gfs *fs, const char *what, uint64_t base, const char *path,
                              const struct gfs_call *call)
{
    struct set_op *self = operation_new(fs, sizeof(*self), what, OPERATION_PATH, call);
    if (self != NULL) {
        struct operation *op = &self->op;
        gfs__setxattr_request__init(&self->msg);
        self->msg.base_inode = base;
        self->msg.path = operation_path(op, base, path);
        self->msg.xattr = &self->xattr;
        self->msg.op_id = operation_id(op);
        self->msg.follow = operation_follow(op);
        self->msg.context = &op->context.msg;
        operation_request(op, GFS_MSG_SETXATTR, &self->msg.base, NULL);
    }
    return self;
}

enum gfs_err gfs_setxattr_at(struct gfs *fs, uint64_t base, const char *path, const char *name,
                             const void *value, size_t len_bytes, uint32_t flags,
                             const struct gfs_call *call)
{
    struct set_op *self = set_new(fs, "set an attribute of", base, path, call);
    if (self == NULL) {
        return operation_no_memory();
    }
    operation_check_flags(&self->op, flags, GFS_XATTR_CREATE | GFS_XATTR_REPLACE);
    xattrs_make(&self->op, name, value, len_bytes, &self->xattr);
    self->msg.create = (flags & GFS_XATTR_CREATE) != 0;
    self->msg.replace = (flags & GFS_XATTR_REPLACE) != 0;
    return operation_run(&self->op);
}

enum gfs_err gfs_removexattr_at(struct gfs *fs, uint64_t base, const char *path, const char *name,
                                const struct gfs_call *call)
{
    struct set_op *self = set_new(fs, "remove an attribute of", base, path, call);
    if (self == NULL) {
        return operation_no_memory();
    }
    xattrs_make(&self->op, name, NULL, 0, &self->xattr);
    self->msg.remove = true;
    return operation_run(&self->op);
}
