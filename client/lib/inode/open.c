/* gfs_open_at, and the end of its files. */
#include <assert.h>
#include <inttypes.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/stat.h>

#include "attrs.h"
#include "client.h"
#include "delegations.h"
#include "gfs_object.h"
#include "locks.h"
#include "open_table.h"
#include "private_file.h"
#include "save.h"
#include "session.pb-c.h"

#define OPEN_RACES_MAX 8U /* how often a name may be replaced between its lookup and the open */

struct open_op {
    struct operation op;
    int flags;
    struct gfs_file **ret_file;
    /* The first request is one of these. OPEN follows if the others have not opened the file. */
    Gfs__CreateRequest create;
    Gfs__LookupRequest lookup;
    Gfs__OpenRequest open;
    Gfs__Context opening; /* of the requests that name the handle */

    struct handle *handle; /* NULL: the file is private */
    uint64_t reclaims;     /* before the request that opens it */
    uint32_t races;
    bool is_open;
    bool was_created;
    bool has_lease;
    bool has_quota;
    struct write_lease lease;
    uint32_t stripes_code, stripes_min_bytes;
    uint64_t room_bytes;
    struct locations_reply locations; /* of a small object, or from OPEN */
    uint64_t data_changes;            /* of the session, before the request */
    uint64_t returns;                 /* of its delegations, likewise */
    uint64_t delegation_epoch;        /* 0: none was granted */
    bool is_shared;
    struct opens_ahead ahead;
};

static enum gfs_err descriptor_close(struct gfs_file *file, bool syncs)
{
    struct descriptor *descriptor = descriptor_of(file);
    enum gfs_err err = GFS_OK;
    if (syncs) {
        err = file->writer != NULL ? gfs_sync(file)
                                   : context_check(file->context, "close", file->path);
    }
    char text[FAILURE_TEXT_MAX_BYTES];
    strcpy(text, gfs_last_error());
    enum gfs_err unlock_err = locks_close(descriptor);
    if (unlock_err != GFS_OK && syncs && err == GFS_OK) {
        err = unlock_err;
    } else if (unlock_err != GFS_OK) {
        failure_set(err, "%s", text);
    }
    file_release(file);
    shared_cache_close(descriptor->shared, descriptor->handle);
    delegations_close(descriptor->handle);
    free(descriptor);
    return err;
}

static enum gfs_err keep_proof(struct open_op *self, const ProtobufCBinaryData *proof)
{
    if (self->handle == NULL || proof->len == 0) {
        return GFS_OK;
    }
    uint8_t *copy = realloc(self->handle->proof.data, proof->len);
    if (copy == NULL) {
        return GFS_ERR_NO_MEMORY;
    }
    memcpy(copy, proof->data, proof->len);
    self->handle->proof = (ProtobufCBinaryData){.len = proof->len, .data = copy};
    self->is_open = true;
    return GFS_OK;
}

static enum gfs_err open_take(void *arg, const ProtobufCMessage *msg)
{
    struct open_op *self = arg;
    const Gfs__OpenReply *reply = (const Gfs__OpenReply *)msg;
    enum gfs_err err = attr_take_inode(reply->attr, &self->op.attr);
    if (err == GFS_OK) {
        self->has_quota = reply->has_quota;
        self->is_shared = reply->is_shared;
        self->delegation_epoch = reply->delegation_epoch;
        err = reply->proof.len > 0 ? keep_proof(self, &reply->proof) : GFS_ERR_PROTO;
    }
    delegations_take_ahead(&self->ahead, reply);
    self->open.n_ahead = 0;
    locations_drop(&self->locations);
    if (err == GFS_OK && reply->chunks != NULL) {
        err = locations_take(&self->locations, &reply->chunks->base);
    }
    return err;
}

static enum gfs_err create_take(void *arg, const ProtobufCMessage *msg)
{
    struct open_op *self = arg;
    const Gfs__CreateReply *reply = (const Gfs__CreateReply *)msg;
    enum gfs_err err = attr_take_inode(reply->attr, &self->op.attr);
    if (err == GFS_OK) {
        err = attrs_take_names(&self->op, reply->name_change);
    }
    if (err != GFS_OK) {
        return err;
    }
    self->was_created = reply->created;
    self->has_quota = reply->has_quota;
    self->room_bytes = reply->room > 0 ? reply->room - 1 : UINT64_MAX;
    self->stripes_code = reply->stripes_code;
    self->stripes_min_bytes = reply->stripes_min_bytes;
    self->has_lease =
        reply->created && reply->lease != NULL &&
        writer_take_lease(reply->lease, self->op.attr.chunk_size_bytes, &self->lease) == GFS_OK;
    return keep_proof(self, &reply->proof);
}

static enum gfs_err lookup_take(void *arg, const ProtobufCMessage *msg)
{
    struct open_op *self = arg;
    const Gfs__ChunksReply *chunks = ((const Gfs__LookupReply *)msg)->chunks;
    enum gfs_err err = attrs_take_fetched(&self->op, msg);
    locations_drop(&self->locations);
    return err == GFS_OK && chunks != NULL ? locations_take(&self->locations, &chunks->base) : err;
}

static enum gfs_err open_bind(struct operation *op)
{
    struct open_op *self = (struct open_op *)op;
    handle_unref(self->handle);
    self->handle = handle_new(op->session, op->context.msg.caller, self->flags);
    if (self->handle == NULL) {
        return operation_failed(op, GFS_ERR_NO_MEMORY, "");
    }
    self->is_open = false;
    self->reclaims = open_table_reclaims(op->session);
    self->opening = self->handle->context.msg;
    self->opening.after_invalidations = op->context.msg.after_invalidations;
    self->opening.wants_name_change = op->context.msg.wants_name_change;
    self->opening.released = op->context.msg.released;
    self->opening.n_released = op->context.msg.n_released;
    self->data_changes = open_table_data_changes(op->session);
    self->returns = self->open.wants_delegation ? delegations_returns(op->session) : 0;
    self->create.context = self->open.context = &self->opening;
    if (self->open.wants_delegation) {
        delegations_ask_ahead(&self->ahead, op->session, op->context.msg.caller, &self->open);
    }
    return GFS_OK;
}

static enum gfs_err check_type(struct open_op *self)
{
    struct operation *op = &self->op;
    const struct gfs_inode_attr *attr = &op->attr;
    if (S_ISDIR(attr->mode) && (op->options.flags & INODE_CALL_DIRECTORY)) {
        op->attr.chunk_size_bytes = GFS_CHUNK_SIZE_DEFAULT_BYTES; /* its reader needs one */
        return GFS_OK;
    }
    if (S_ISDIR(attr->mode)) {
        return operation_failed(op, GFS_ERR_IS_DIR, "");
    }
    bool opens_any = self->was_created || operation_is_plain(op);
    if (S_ISLNK(attr->mode) && !opens_any) {
        return operation_failed(op, GFS_ERR_SYMLINK_LOOP, "it is a symbolic link");
    }
    if (!S_ISREG(attr->mode) && !opens_any) {
        return operation_failed(op, GFS_ERR_INVAL, "not a regular file");
    }
    int64_t at_ms = op->fs->opts.at_ms;
    if (at_ms != 0 && attr_plain(attr).mtime_ms > at_ms) {
        return operation_failed(op, GFS_ERR_CHANGED, "");
    }
    return GFS_OK;
}

static enum gfs_err open_handle(struct open_op *self)
{
    struct operation *op = &self->op;
    self->open.inode = op->attr.inode;
    for (;;) {
        enum gfs_err err = GFS_OK;
        if (!self->is_open) {
            self->reclaims = open_table_reclaims(op->session);
            err = operation_call(op, GFS_MSG_OPEN, &self->open.base, open_take);
        }
        if (err != GFS_OK) {
            return err;
        }
        err = handle_attach(self->handle, op->attr.inode, self->reclaims);
        if (err != GFS_ERR_RECLAIM) {
            return err == GFS_OK ? err : operation_failed(op, err, "");
        }
        self->is_open = false;
    }
}

static struct file_cache_args cache_args(const struct open_op *self)
{
    return (struct file_cache_args){
        .path = self->op.call.path,
        .inode = self->op.attr.inode,
        .chunk_size_bytes = self->op.attr.chunk_size_bytes,
        .size_bytes = self->op.attr.size_bytes,
        .flags = self->flags,
        .lease = self->has_lease ? &self->lease : NULL,
        /* The files whose chunks it shares may be removed when it is published. */
        .room_bytes = self->create.first_chunk ? self->room_bytes : UINT64_MAX,
        .stripes_code = self->stripes_code,
        .stripes_min_bytes = self->stripes_min_bytes,
    };
}

static enum gfs_err truncate_opened(struct open_op *self, struct gfs_file *file)
{
    struct operation *op = &self->op;
    enum gfs_err err = gfs_ftruncate(file, 0);
    if (err == GFS_OK && op->ret_attr != NULL) {
        Gfs__LookupRequest msg;
        attrs_make_lookup(op, file->inode, (ProtobufCBinaryData){0}, &msg);
        msg.context = context_msg(file->context);
        err = operation_call(op, GFS_MSG_LOOKUP, &msg.base, attrs_take_lookup);
    }
    return err;
}

static enum gfs_err give_file(struct open_op *self, struct gfs_file *take_file,
                              struct gfs_file **ret_file)
{
    bool truncates = (self->flags & GFS_OPEN_TRUNCATE) && !self->was_created &&
                     (self->op.attr.size_bytes > 0 || !operation_is_plain(&self->op));
    enum gfs_err err = truncates ? truncate_opened(self, take_file) : GFS_OK;
    if (err == GFS_OK) {
        *ret_file = take_file;
    } else {
        gfs_abandon(take_file);
    }
    return err;
}

/* It takes the handle if it succeeds. */
static enum gfs_err descriptor_new(struct handle *handle, const struct file_cache_args *args,
                                   struct gfs_file **ret_file)
{
    struct descriptor *descriptor = calloc(1, sizeof(*descriptor));
    if (descriptor == NULL) {
        failure_set(GFS_ERR_NO_MEMORY, "open %s: out of memory", args->path);
        return GFS_ERR_NO_MEMORY;
    }
    enum gfs_err err = shared_cache_get(handle, args, &descriptor->shared);
    if (err != GFS_OK) {
        free(descriptor);
        return err;
    }
    struct gfs_file *file = &descriptor->file;
    descriptor->handle = handle;
    file_init(file, args->flags, descriptor->shared->cache, &handle->context);
    file->shares_cache = true;
    file->close = descriptor_close;
    *ret_file = file;
    return GFS_OK;
}

enum gfs_err open_again(struct handle *take_handle, uint32_t chunk_size_bytes, uint64_t size_bytes,
                        struct gfs_file **ret_file)
{
    char path[32];
    snprintf(path, sizeof(path), "inode %" PRIu64, take_handle->inode->number);
    const struct file_cache_args args = {
        .path = path,
        .inode = take_handle->inode->number,
        .chunk_size_bytes = chunk_size_bytes,
        .size_bytes = size_bytes,
        .flags =
            (take_handle->read ? GFS_OPEN_READ : 0) | (take_handle->write ? GFS_OPEN_WRITE : 0),
        .room_bytes = UINT64_MAX,
    };
    return descriptor_new(take_handle, &args, ret_file);
}

bool inode_reopen(struct gfs *fs, uint64_t inode, const struct gfs_inode_attr *attr,
                  const struct gfs_caller *caller, struct gfs_file **ret_file)
{
    struct inode_client *client = inode_client_of(fs);
    uint64_t data_changes = 0;
    struct handle *handle = client != NULL
                                ? delegations_take(client, inode, attr != NULL ? attr->change : 0,
                                                   caller, &data_changes)
                                : NULL;
    assert(handle == NULL || attr != NULL);
    if (handle != NULL &&
        open_again(handle, attr->chunk_size_bytes, attr->size_bytes, ret_file) != GFS_OK) {
        handle_unref(handle);
        return false;
    }
    if (handle != NULL && handle->location != NULL) {
        struct locations_reply known = {.attr.size_bytes = attr->size_bytes,
                                        .count = 1,
                                        .locations = {handle->location}};
        shared_cache_locate(descriptor_of(*ret_file)->shared, &known, data_changes, 0);
        locations_drop(&known);
        handle->location = NULL;
    }
    return handle != NULL;
}

static enum gfs_err give_descriptor(struct open_op *self, struct gfs_file **ret_file)
{
    struct file_cache_args args = cache_args(self);
    char path[32];
    if (self->create.tmpfile && operation_extras(&self->op) != NULL) {
        /* The request names a directory, and a mount may link the file into another. */
        snprintf(path, sizeof(path), "inode %" PRIu64, args.inode);
        args.path = path;
    }
    struct gfs_file *file = NULL;
    enum gfs_err err = descriptor_new(self->handle, &args, &file);
    if (err != GFS_OK) {
        return err;
    }
    assert(file != NULL);
    if (self->locations.count > 0) {
        shared_cache_locate(descriptor_of(file)->shared, &self->locations, self->data_changes, 0);
    }
    descriptor_of(file)->was_contended = self->is_shared;
    save_handle_opened(self->handle, args.chunk_size_bytes);
    if (self->delegation_epoch != 0) {
        delegations_accept(self->handle, self->delegation_epoch, self->op.attr.change,
                           self->returns);
    }
    self->handle = NULL;
    if (self->has_quota) {
        writer_note_quota(file->cache->writer);
    }
    return give_file(self, file, ret_file);
}

static enum gfs_err open_shared(struct open_op *self, struct gfs_file **ret_file)
{
    struct operation *op = &self->op;
    enum gfs_err err = open_handle(self);
    if (err == GFS_ERR_STALE_HANDLE && op->call.type != GFS_MSG_OPEN && !self->was_created &&
        ++self->races < OPEN_RACES_MAX) {
        if (op->call.type == GFS_MSG_CREATE) {
            fs_make_id(op->fs, self->create.op_id.data);
        }
        op->repeats = true;
    }
    if (self->ahead.location_count > 0 && operation_extras(op)->prefetch != NULL) {
        prefetch_files(operation_extras(op)->prefetch, op->fs, self->ahead.locations,
                       self->ahead.location_count);
    }
    return err == GFS_OK ? give_descriptor(self, ret_file) : err;
}

static enum gfs_err open_private(struct open_op *self, struct gfs_file **ret_file)
{
    struct operation *op = &self->op;
    bool is_atomic = (self->flags & GFS_OPEN_ATOMIC) != 0;
    const struct file_cache_args args = cache_args(self);
    struct gfs_file *file = NULL;
    enum gfs_err err = private_file_new(op, &args, is_atomic ? &self->create : NULL, &file);
    if (err != GFS_OK && is_atomic) {
        file_drop_anonymous(op->fs, args.inode, op->call.context);
    }
    if (err != GFS_OK) {
        return err;
    }
    reader_add_locations(&file->cache->reader, &self->locations);
    return give_file(self, file, ret_file);
}

/* Reading a large object takes long, so a session keeps it from being deleted meanwhile. */
static bool repeats_in_session(struct open_op *self)
{
    struct operation *op = &self->op;
    if (self->lookup.locate_bytes == 0 || op->attr.size_bytes <= self->lookup.locate_bytes) {
        return false;
    }
    self->lookup.locate_bytes = 0;
    op->needs_session = op->repeats = true;
    op->bind = open_bind;
    return true;
}

static enum gfs_err open_after(struct operation *op, enum gfs_err err)
{
    struct open_op *self = (struct open_op *)op;
    op->call.what = "open";
    if (err == GFS_OK) {
        err = check_type(self);
    }
    if (err == GFS_OK && repeats_in_session(self)) {
        return GFS_OK;
    }
    if (err == GFS_OK) {
        err = op->needs_session ? open_shared(self, self->ret_file)
                                : open_private(self, self->ret_file);
    }
    return attrs_give(op, err);
}

static void open_release(struct operation *op)
{
    struct open_op *self = (struct open_op *)op;
    handle_unref(self->handle);
    delegations_end_ahead(&self->ahead);
    locations_drop(&self->locations);
}

static void make_create(struct open_op *self, const struct gfs_new_file *new_file)
{
    struct operation *op = &self->op;
    Gfs__CreateRequest *msg = &self->create;
    gfs__create_request__init(msg);
    msg->base_inode = self->lookup.base_inode;
    msg->path = self->lookup.path;
    msg->follow = self->lookup.follow;
    msg->exclusive = (self->flags & GFS_OPEN_EXCLUSIVE) != 0;
    msg->anonymous = (self->flags & GFS_OPEN_ATOMIC) != 0;
    msg->first_chunk = msg->may_stripe = msg->anonymous;
    msg->encrypted = (self->flags & GFS_OPEN_ENCRYPTED) != 0;
    if (msg->encrypted) {
        op->context.features |= GFS_FEATURE_ENCRYPTION;
    }
    msg->open_read = self->open.read && op->needs_session;
    msg->open_write = self->open.write && op->needs_session;
    if (op->options.if_base_xattr != NULL) {
        operation_refuse(op, GFS_ERR_INVAL, "pass if_base_xattr to gfs_publish");
    }
    msg->condition = msg->anonymous ? NULL : operation_condition(op);
    if (new_file != NULL) {
        msg->mode_is_exact = !operation_is_plain(op);
        bool has_type = GFS_IS_LINK(new_file->mode) || !msg->mode_is_exact;
        msg->mode = has_type ? new_file->mode : new_file->mode & 07777;
        msg->goal = new_file->goal;
        msg->chunk_size = new_file->chunk_size_bytes;
        msg->expected_bytes = new_file->expected_bytes;
        msg->parents = new_file->parents;
        msg->first_chunk |= new_file->first_chunk && self->open.write;
        msg->first_chunk &= !new_file->no_first_chunk;
    }
    if (operation_has_keys(op)) {
        msg->parents = msg->anonymous; /* other requests make a key's directories unasked */
    }
    if (!msg->anonymous && msg->mode_is_exact && (msg->parents || GFS_IS_LINK(msg->mode))) {
        operation_refuse(op, GFS_ERR_INVAL, "parents and GFS_MODE_LINK need ATOMIC");
    }
    operation_owner(op, &msg->uid, &msg->gid);
    msg->op_id = operation_id(op);
    msg->context = context_msg(op->call.context);
    operation_request(op, GFS_MSG_CREATE, &msg->base, create_take);
}

static void make_lookup(struct open_op *self)
{
    struct operation *op = &self->op;
    attrs_request_lookup(op, &self->lookup);
    self->lookup.to_write = self->open.write;
    bool is_object = operation_has_keys(op) && self->lookup.path.len > 0;
    bool is_private = (op->options.flags & GFS_CALL_NO_SESSION) != 0 && !operation_is_plain(op);
    if (!self->open.write && (is_object || is_private)) {
        self->lookup.locate_bytes = op->needs_session ? GFS_OBJECT_SMALL_BYTES : UINT64_MAX;

        op->call.take = lookup_take;
        op->needs_session = false;
    }
}

static struct open_op *open_new(struct gfs *fs, uint64_t base, const char *path, int flags,
                                const struct gfs_new_file *new_file, struct gfs_file **ret_file,
                                struct gfs_inode_attr *ret_attr, const struct gfs_call *call)
{
    bool creates = (flags & GFS_OPEN_CREATE) != 0;
    struct open_op *self =
        operation_new(fs, sizeof(*self), "open",
                      OPERATION_PATH | (creates ? OPERATION_CONDITION : OPERATION_FETCH), call);
    if (self == NULL) {
        return NULL;
    }
    struct operation *op = &self->op;
    attrs_make_lookup(op, base, operation_path(op, base, path), &self->lookup);
    struct gfs_new_file own = {0};
    if (new_file != NULL) {
        operation_struct(op, new_file, &own);
    }
    if (op->options.file != NULL) {
        operation_refuse(op, GFS_ERR_INVAL, "it takes no call->file");
    }
    if (op->err == GFS_OK) {
        const struct gfs_create_options checked = {.goal = own.goal,
                                                   .chunk_size_bytes = own.chunk_size_bytes};
        op->err = file_check_open(fs, op->call.path, flags, &checked);
    }
    self->flags = flags;
    self->ret_file = ret_file;
    gfs__open_request__init(&self->open);
    self->open.inode = base;
    self->open.locates = operation_locates(op);
    self->open.wants_delegation =
        operation_extras(op) != NULL && operation_extras(op)->wants_delegation;
    self->locations.fs = fs;
    self->open.read = (flags & GFS_OPEN_READ) != 0;
    self->open.write = (flags & GFS_OPEN_WRITE) != 0;
    op->needs_session = !(flags & GFS_OPEN_ATOMIC) && fs->opts.at_ms == 0 &&
                        !fs->opts.shadow_reads && !(op->options.flags & GFS_CALL_NO_SESSION);
    if (creates) {
        make_create(self, new_file != NULL ? &own : NULL);
    } else if (op->needs_session && base != 0 && self->lookup.path.len == 0 &&
               op->options.fetch == NULL) {
        operation_request(op, GFS_MSG_OPEN, &self->open.base, open_take);
    } else {
        make_lookup(self);
    }
    if (operation_is_plain(op)) {
        op->call.what = creates ? "create" : "stat"; /* if the request fails */
    }
    op->bind = op->needs_session ? open_bind : NULL;
    op->after = open_after;
    op->release = open_release;
    attrs_return(op, ret_attr);
    return self;
}

enum gfs_err gfs_open_at(struct gfs *fs, uint64_t base, const char *path, int flags,
                         const struct gfs_new_file *new_file, struct gfs_file **ret_file,
                         struct gfs_inode_attr *ret_attr, const struct gfs_call *call)
{
    struct open_op *self = open_new(fs, base, path, flags, new_file, ret_file, ret_attr, call);
    return self != NULL ? operation_run(&self->op) : operation_no_memory();
}

/* A new leader frees a file whose open it did not learn of, so another one is made. */
static enum gfs_err tmpfile_after(struct operation *op, enum gfs_err err)
{
    struct open_op *self = (struct open_op *)op;
    err = open_after(op, err);
    if (err == GFS_ERR_STALE_HANDLE && ++self->races < OPEN_RACES_MAX) {
        fs_make_id(op->fs, self->create.op_id.data);
        op->repeats = true;
    }
    return err;
}

enum gfs_err gfs_tmpfile_at(struct gfs *fs, uint64_t base, const char *path, int flags,
                            const struct gfs_new_file *new_file, struct gfs_file **ret_file,
                            struct gfs_inode_attr *ret_attr, const struct gfs_call *call)
{
    struct open_op *self =
        open_new(fs, base, path, flags | GFS_OPEN_CREATE, new_file, ret_file, ret_attr, call);
    if (self == NULL) {
        return operation_no_memory();
    }
    struct operation *op = &self->op;
    if (!op->needs_session || !self->open.write || self->create.condition != NULL ||
        (flags & (GFS_OPEN_CREATE | GFS_OPEN_EXCLUSIVE)) != 0) {
        operation_refuse(op, GFS_ERR_INVAL, "a temporary file is opened for writing, in a session");
    }
    self->create.tmpfile = true;
    self->create.first_chunk = operation_extras(op) != NULL && operation_extras(op)->wants_chunk;
    op->context.features |= GFS_FEATURE_NAMES;
    op->after = tmpfile_after;
    return operation_run(op);
}
