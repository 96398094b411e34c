/* The calls of gfs_object.h for keys and versions. gfs_version_publish is in private_file.c. */
#include <stdlib.h>
#include <string.h>
#include <sys/param.h>

#include "attrs.h"
#include "gfs_object.h"
#include "object.pb-c.h"
#include "xattrs.h"

/* ---- listing, in as many requests as a page of keys takes ---- */

#define OBJECTS_DEFAULT_LIMIT 1000U

struct listed_object {
    const char *key;
    bool is_prefix;
    struct gfs_inode_attr attr;
    const void *xattr;
    size_t xattr_bytes;
};

/* One reply, in one allocation. */
struct object_page {
    ProtobufCBinaryData resume;
    size_t count;
    struct listed_object objects[]; /* followed by the strings */
};

struct objects_op {
    struct operation op;
    Gfs__ListObjectsRequest msg;
    gfs_object_fn *each;
    void *arg;
    bool *ret_more;
    uint32_t left;                /* entries that the caller still wants */
    struct object_page *page;     /* the reply that is yet to be passed on */
    struct object_page *previous; /* holds msg.resume */
};

/* Appends a NUL. */
static uint8_t *keep(uint8_t **inout_space, ProtobufCBinaryData bytes)
{
    uint8_t *copy = *inout_space;
    if (bytes.len > 0) {
        memcpy(copy, bytes.data, bytes.len);
    }
    copy[bytes.len] = '\0';
    *inout_space += bytes.len + 1;
    return copy;
}

static enum gfs_err take_object(const Gfs__ObjectEntry *entry, uint8_t **inout_space,
                                struct listed_object *ret_object)
{
    if (entry->key.len == 0 || memchr(entry->key.data, '\0', entry->key.len) != NULL) {
        return GFS_ERR_PROTO;
    }
    *ret_object = (struct listed_object){.is_prefix = entry->attr == NULL};
    ret_object->key = (const char *)keep(inout_space, entry->key);
    if (entry->xattr != NULL) {
        ret_object->xattr = keep(inout_space, entry->xattr->value);
        ret_object->xattr_bytes = entry->xattr->value.len;
    }
    return entry->attr != NULL ? attr_take_inode(entry->attr, &ret_object->attr) : GFS_OK;
}

static enum gfs_err take_page(void *arg, const ProtobufCMessage *msg)
{
    struct objects_op *self = arg;
    const Gfs__ListObjectsReply *reply = (const Gfs__ListObjectsReply *)msg;
    size_t bytes = sizeof(struct object_page) + reply->resume.len + 1;
    for (size_t i = 0; i < reply->n_entries; i++) {
        const Gfs__ObjectEntry *entry = reply->entries[i];
        bytes += sizeof(struct listed_object) + entry->key.len + 1;
        bytes += entry->xattr != NULL ? entry->xattr->value.len + 1 : 0;
    }
    free(self->page);
    struct object_page *page = self->page = malloc(bytes);
    if (page == NULL) {
        return GFS_ERR_NO_MEMORY;
    }
    uint8_t *space = (uint8_t *)&page->objects[reply->n_entries];
    page->count = reply->n_entries;
    page->resume = (ProtobufCBinaryData){reply->resume.len, keep(&space, reply->resume)};
    enum gfs_err err = GFS_OK;
    for (size_t i = 0; err == GFS_OK && i < page->count; i++) {
        err = take_object(reply->entries[i], &space, &page->objects[i]);
    }
    return err;
}

/* One entry beyond the limit shows whether more follow. */
static uint32_t limit_to_ask(uint32_t left)
{
    return MIN(left, UINT32_MAX - 1) + 1;
}

static enum gfs_err objects_after(struct operation *op, enum gfs_err err)
{
    struct objects_op *self = (struct objects_op *)op;
    if (err != GFS_OK) {
        return err;
    }
    struct object_page *page = self->page;
    size_t given = MIN(page->count, self->left);
    for (size_t i = 0; i < given; i++) {
        const struct listed_object *object = &page->objects[i];
        const struct gfs_object_entry entry = {
            .struct_size = sizeof(entry),
            .key = object->key,
            .attr = object->is_prefix ? NULL : &object->attr,
            .xattr = object->xattr,
            .xattr_bytes = object->xattr_bytes,
        };
        self->each(self->arg, &entry);
    }
    self->left -= (uint32_t)given;
    op->repeats = given == page->count && page->resume.len > 0;
    if (!op->repeats && self->ret_more != NULL) {
        *self->ret_more = given < page->count;
    }
    free(self->previous);
    self->previous = page;
    self->page = NULL;
    self->msg.resume = page->resume;
    self->msg.limit = limit_to_ask(self->left);
    return GFS_OK;
}

static void objects_release(struct operation *op)
{
    struct objects_op *self = (struct objects_op *)op;
    free(self->page);
    free(self->previous);
}

/* What lies beyond the length of the longest key, and one byte more, cannot change the result. */
static ProtobufCBinaryData query_text(struct operation *op, const char *text)
{
    return operation_bytes(op, text,
                           text != NULL ? strnlen(text, GFS_OBJECT_KEY_MAX_BYTES + 1) : 0);
}

enum gfs_err gfs_list_objects(struct gfs *fs, uint64_t base, const struct gfs_object_query *query,
                              gfs_object_fn *each, void *arg, bool *ret_more,
                              const struct gfs_call *call)
{
    struct objects_op *self = operation_new(fs, sizeof(*self), "list objects in", 0, call);
    if (self == NULL) {
        return operation_no_memory();
    }
    struct operation *op = &self->op;
    struct gfs_object_query own = {0};
    operation_path(op, base, "");
    operation_struct(op, query, &own);
    if (base == 0 || each == NULL || fs->opts.at_ms != 0) {
        operation_refuse(op, GFS_ERR_INVAL, "it needs a base and a callback, and has no history");
    }
    self->each = each;
    self->arg = arg;
    self->ret_more = ret_more;
    self->left = own.limit != 0 ? own.limit : OBJECTS_DEFAULT_LIMIT;
    Gfs__ListObjectsRequest *msg = &self->msg;
    gfs__list_objects_request__init(msg);
    msg->base_inode = base;
    msg->prefix = query_text(op, own.prefix);
    msg->delimiter = query_text(op, own.delimiter);
    msg->after = query_text(op, own.after);
    msg->limit = limit_to_ask(self->left);
    if (own.xattr != NULL) {
        msg->xattr = xattrs_make_name(op, own.xattr);
    }
    msg->shadow_ms = fs_shadow_ms(fs);
    msg->context = &op->context.msg;
    op->context.features |= GFS_FEATURE_OBJECTS;
    operation_request(op, GFS_MSG_LIST_OBJECTS, &msg->base, take_page);
    op->call.reads = true;
    op->after = objects_after;
    op->release = objects_release;
    return operation_run(op);
}

/* ---- versions ---- */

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
