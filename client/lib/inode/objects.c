/* gfs_list_objects: as many requests as a page of keys takes. */
#include <stdlib.h>
#include <string.h>
#include <sys/param.h>

#include "attrs.h"
#include "gfs_object.h"
#include "object.pb-c.h"
#include "xattrs.h"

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
