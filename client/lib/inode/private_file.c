#include "private_file.h"

#include <stdlib.h>
#include <string.h>

#include "attrs.h"
#include "xattrs.h"

#define PUBLISH_XATTRS_MAX_BYTES (GFS_MESSAGE_MAX_BYTES / 2 + GFS_MESSAGE_MAX_BYTES / 4)
#define PUBLISH_XATTR_BYTES      16U /* that the encoding adds to each, at most */

struct private_file {
    struct gfs_file file;
    struct context context;
    Gfs__PublishRequest publish;
    Gfs__Condition condition;
    uint8_t path[];
};

static bool is_conflict(enum gfs_err err)
{
    return err == GFS_ERR_EXISTS || err == GFS_ERR_PRECONDITION;
}

/* Publishes an ATOMIC file with `publish`, or drops it if that is NULL. Any other file is synced
 * in the first case. Then frees the file, unless it is to be kept after a conflict. */
static enum gfs_err end_file(struct private_file *self, const Gfs__PublishRequest *publish,
                             bool keeps_file, struct writer_published *ret_published)
{
    struct gfs_file *file = &self->file;
    enum gfs_err err = GFS_OK;
    if (file->flags & GFS_OPEN_ATOMIC) {
        err = publish != NULL ? writer_publish(file->writer, publish, ret_published) : GFS_OK;
        if (keeps_file && is_conflict(err)) {
            return err;
        }
        if (publish == NULL || err != GFS_OK) {
            file_drop_anonymous(file->fs, file->inode, file->context);
        }
    } else if (publish != NULL) {
        err = gfs_sync(file);
    }
    file_release(file);
    file_cache_free(file->cache);
    context_release(&self->context);
    free(self);
    return err;
}

static enum gfs_err private_close(struct gfs_file *file, bool syncs)
{
    struct private_file *self = container_of(file, struct private_file, file);
    return end_file(self, syncs ? &self->publish : NULL, false, NULL);
}

static void keep_name(struct private_file *self, const struct gfs_call *options,
                      const Gfs__CreateRequest *create)
{
    Gfs__PublishRequest *publish = &self->publish;
    gfs__publish_request__init(publish);
    publish->base_inode = create->base_inode;
    memcpy(self->path, create->path.data, create->path.len);
    publish->path = (ProtobufCBinaryData){.len = create->path.len, .data = self->path};
    publish->follow = create->follow;
    publish->parents = create->parents;
    publish->replace = !create->exclusive;
    if (options->if_inode != 0) {
        gfs__condition__init(&self->condition);
        self->condition.inode = options->if_inode;
        self->condition.change = options->if_change;
        publish->condition = &self->condition;
    }
}

enum gfs_err private_file_new(struct operation *op, const struct file_cache_args *args,
                              const Gfs__CreateRequest *create, struct gfs_file **ret_file)
{
    struct private_file *self = calloc(1, sizeof(*self) + (create != NULL ? create->path.len : 0));
    if (self == NULL || context_init(&self->context, op->context.msg.caller) != GFS_OK) {
        free(self);
        return operation_failed(op, GFS_ERR_NO_MEMORY, "");
    }
    self->context.features = op->context.features;
    struct file_cache_args own = *args;
    own.context = operation_is_plain(op) ? NULL : &self->context;
    struct file_cache *cache;
    enum gfs_err err = file_cache_new(op->fs, &own, &cache);
    if (err != GFS_OK) {
        context_release(&self->context);
        free(self);
        return err;
    }
    if (create != NULL) {
        keep_name(self, &op->options, create);
    }
    file_init(&self->file, args->flags, cache, own.context);
    self->file.close = private_close;
    *ret_file = &self->file;
    return GFS_OK;
}

struct publish_op {
    struct operation op;
    struct private_file *file;
    bool is_sync;
    bool keeps_file;
    struct gfs_version *ret_version;
    Gfs__PublishRequest msg;
    Gfs__SetattrRequest attributes;
};

static void add_xattrs(struct publish_op *self, const struct gfs_xattr *given, size_t count)
{
    struct operation *op = &self->op;
    if (count > PUBLISH_XATTRS_MAX_BYTES / PUBLISH_XATTR_BYTES) {
        operation_refuse(op, GFS_ERR_ATTRS_FULL, "");
        return;
    }
    Gfs__Xattr *xattrs = operation_alloc(op, count * sizeof(*xattrs));
    self->msg.xattrs = operation_alloc(op, count * sizeof(Gfs__Xattr *));
    size_t bytes = 0;
    struct gfs_xattr one;
    for (size_t i = 0; i < count && operation_struct(op, given, &one); i++) {
        xattrs_make(op, one.name, one.value, one.len_bytes, &xattrs[i]);
        self->msg.xattrs[self->msg.n_xattrs++] = &xattrs[i];
        bytes += xattrs[i].name.len + xattrs[i].value.len + PUBLISH_XATTR_BYTES;
        if (bytes > PUBLISH_XATTRS_MAX_BYTES) {
            operation_refuse(op, GFS_ERR_ATTRS_FULL, "");
        }
        given = (const struct gfs_xattr *)((const char *)given + one.struct_size);
    }
}

static void add_options(struct publish_op *self, const struct gfs_publish_options *given)
{
    struct operation *op = &self->op;
    struct gfs_publish_options options;
    if (given == NULL || !operation_struct(op, given, &options)) {
        return;
    }
    if (options.which & GFS_SET_SIZE) {
        operation_refuse(op, GFS_ERR_INVAL, "set the size with gfs_ftruncate");
    }
    if (options.which != 0) {
        attrs_make_changes(op, options.attr, options.which, &self->attributes);
        self->msg.attributes = &self->attributes;
    }
    self->msg.replace &= !options.no_replace;
    self->keeps_file = options.keeps_file;
    if (options.removed_path != NULL) {
        op->context.features |= GFS_FEATURE_OBJECTS;
        self->msg.removed_base = options.removed_base;
        self->msg.removed_path =
            operation_bytes(op, options.removed_path,
                            strnlen(options.removed_path, GFS_PATH_MAX_BYTES + 1));
    }
    add_xattrs(self, options.xattrs, options.xattr_count);
    if (options.target != NULL) {
        size_t target_bytes = strnlen(options.target, GFS_PATH_MAX_BYTES + 1);
        if (target_bytes == 0 || target_bytes > GFS_PATH_MAX_BYTES) {
            operation_refuse(op, target_bytes == 0 ? GFS_ERR_INVAL : GFS_ERR_NAME_TOO_LONG,
                             "the target");
        }
        self->msg.target = operation_bytes(op, options.target, target_bytes);
    }
}

static enum gfs_err publish_before(struct operation *op)
{
    struct publish_op *self = (struct publish_op *)op;
    self->file->context.features |= op->context.features; /* the request has the file's context */
    self->file->context.msg.bypass_governance = op->context.msg.bypass_governance;
    struct writer_published published = {0};
    enum gfs_err err = end_file(self->file, &self->msg, self->keeps_file, &published);
    self->file = NULL;
    op->attr = published.attr;
    if (err == GFS_OK) {
        attr_give_version(&published.version, self->ret_version);
    }
    return err;
}

/* Bad arguments end a synchronous call's file too. */
static void publish_release(struct operation *op)
{
    struct publish_op *self = (struct publish_op *)op;
    if (self->file != NULL && self->is_sync) {
        end_file(self->file, NULL, false, NULL);
    }
}

static enum gfs_err publish_file(struct gfs_file *file, const struct gfs_publish_options *options,
                                 struct gfs_inode_attr *ret_attr, struct gfs_version *ret_version,
                                 bool as_version, const struct gfs_call *call)
{
    if (file == NULL || file->close != private_close || file->context == NULL ||
        !(file->flags & GFS_OPEN_ATOMIC)) {
        return failure_set(GFS_ERR_INVAL, "publish: not an ATOMIC file from gfs_open_at");
    }
    struct publish_op *self =
        operation_new(file->fs, sizeof(*self), "publish", OPERATION_CONDITION, call);
    if (self == NULL) {
        if (operation_is_sync(call)) {
            gfs_abandon(file);
        }
        return operation_no_memory();
    }
    struct operation *op = &self->op;
    op->call.path = (const char *)operation_bytes(op, file->path, strlen(file->path)).data;
    self->file = container_of(file, struct private_file, file);
    self->is_sync = operation_is_sync(call);
    self->msg = self->file->publish;
    Gfs__Condition *condition = operation_condition(op);
    if (condition != NULL) {
        if (condition->any_inode && self->msg.condition != NULL) { /* that of gfs_open_at stays */
            condition->any_inode = false;
            condition->inode = self->msg.condition->inode;
            condition->change = self->msg.condition->change;
        }
        self->msg.condition = condition;
    }
    self->msg.as_version = as_version;
    operation_check_output(op, ret_version);
    self->ret_version = ret_version;
    op->context.features |= as_version ? GFS_FEATURE_VERSIONS : 0;
    add_options(self, options);
    op->before = publish_before;
    op->release = publish_release;
    attrs_return(op, ret_attr);
    return operation_run(op);
}

enum gfs_err gfs_publish(struct gfs_file *file, const struct gfs_publish_options *options,
                         struct gfs_inode_attr *ret_attr, const struct gfs_call *call)
{
    return publish_file(file, options, ret_attr, NULL, false, call);
}

enum gfs_err gfs_version_publish(struct gfs_file *file, const struct gfs_publish_options *options,
                                 struct gfs_version *ret_version, const struct gfs_call *call)
{
    return publish_file(file, options, NULL, ret_version, true, call);
}
