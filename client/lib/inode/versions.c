/* gfs_version_stat and gfs_version_remove. gfs_version_publish is in private_file.c. Layer 6. */
#include <string.h>

#include "attrs.h"
#include "gfs_object.h"
#include "object.pb-c.h"
#include "xattrs.h"

struct version_op {
    struct operation op;
    union {
        Gfs__VersionLookupRequest lookup;
        Gfs__VersionRemoveRequest remove;
    };
    ProtobufCBinaryData key;
    Gfs__Version wanted;
    struct gfs_version found;
    struct gfs_version *ret_version;
};

static enum gfs_err give(struct operation *op, enum gfs_err err)
{
    struct version_op *self = (struct version_op *)op;
    if (err == GFS_OK) {
        attr_give_version(&self->found, self->ret_version);
    }
    return attrs_give(op, err);
}

static void name_version(struct version_op *self, uint64_t bucket, const char *key,
                         const struct gfs_version *wanted, struct gfs_version *ret_version)
{
    struct operation *op = &self->op;
    struct gfs_version own;
    operation_check_output(op, ret_version);
    self->ret_version = ret_version;
    op->context.features |= GFS_FEATURE_OBJECTS | GFS_FEATURE_VERSIONS;
    op->after = give;
    op->options.flags |= GFS_CALL_OBJECT_KEY;
    self->key = operation_path(op, bucket, key);
    if (bucket == 0 || self->key.len == 0 || op->fs->opts.at_ms != 0) {
        operation_refuse(op, GFS_ERR_INVAL, "it needs a bucket and a key, and has no history");
    }
    if (wanted != NULL && operation_struct(op, wanted, &own)) {
        gfs__version__init(&self->wanted);
        self->wanted.stamp = own.stamp;
        self->wanted.serial = own.serial;
    }
}

static enum gfs_err take_lookup(void *arg, const ProtobufCMessage *msg)
{
    struct version_op *self = arg;
    enum gfs_err err = attr_take_version(((const Gfs__LookupReply *)msg)->version, &self->found);
    return err == GFS_OK ? attrs_take_fetched(arg, msg) : err;
}

enum gfs_err gfs_version_stat(struct gfs *fs, uint64_t bucket, const char *key,
                              const struct gfs_version *wanted, struct gfs_version *ret_version,
                              struct gfs_inode_attr *ret_attr, const struct gfs_call *call)
{
    struct version_op *self =
        operation_new(fs, sizeof(*self), "find a version of", OPERATION_FETCH, call);
    if (self == NULL) {
        return operation_no_memory();
    }
    struct operation *op = &self->op;
    struct gfs_xattr_fetch fetch;
    name_version(self, bucket, key, wanted, ret_version);
    gfs__version_lookup_request__init(&self->lookup);
    self->lookup.bucket_inode = bucket;
    self->lookup.key = self->key;
    self->lookup.version = wanted != NULL ? &self->wanted : NULL;
    self->lookup.context = &op->context.msg;
    if (op->options.fetch != NULL && operation_struct(op, op->options.fetch, &fetch)) {
        self->lookup.xattr = xattrs_make_name(op, fetch.name);
    }
    attrs_return(op, ret_attr);
    operation_request(op, GFS_MSG_VERSION_LOOKUP, &self->lookup.base, take_lookup);
    op->call.reads = true;
    return operation_run(op);
}

static enum gfs_err take_removed(void *arg, const ProtobufCMessage *msg)
{
    struct version_op *self = arg;
    return attr_take_version(((const Gfs__VersionReply *)msg)->version, &self->found);
}

enum gfs_err gfs_version_remove(struct gfs *fs, uint64_t bucket, const char *key,
                                const struct gfs_version *wanted, struct gfs_version *ret_version,
                                const struct gfs_call *call)
{
    struct version_op *self =
        operation_new(fs, sizeof(*self), "remove a version of", OPERATION_CONDITION, call);
    if (self == NULL) {
        return operation_no_memory();
    }
    struct operation *op = &self->op;
    name_version(self, bucket, key, wanted, ret_version);
    if (op->options.if_base_xattr != NULL) {
        operation_refuse(op, GFS_ERR_INVAL, "it takes no if_base_xattr");
    }
    gfs__version_remove_request__init(&self->remove);
    self->remove.bucket_inode = bucket;
    self->remove.key = self->key;
    self->remove.version = wanted != NULL ? &self->wanted : NULL;
    self->remove.context = &op->context.msg;
    self->remove.condition = operation_condition(op);
    self->remove.op_id = operation_id(op);
    operation_request(op, GFS_MSG_VERSION_REMOVE, &self->remove.base, take_removed);
    return operation_run(op);
}
