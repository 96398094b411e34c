/* gfs_stat_at and gfs_setattr_at. */
#include "attrs.h"
#include "policy.pb-c.h"

#include <stdlib.h>
#include <string.h>
#include <sys/param.h>
#include <sys/stat.h>

#include "notify.h"
#include "open_table.h"
#include "save.h"
#include "xattrs.h"

/* The size of the struct in the first release that had retention. */
#define ATTR_RETENTION_BYTES offsetof(struct gfs_inode_attr, retention_in_grace)

/* The cache through which this client writes the inode, or NULL. Release *ret_shared afterwards. */
static struct file_cache *find_cache(struct operation *op, uint64_t inode,
                                     struct shared_cache **ret_shared)
{
    const struct gfs_file *file = op->options.file;
    if (file != NULL && file->inode == inode) {
        *ret_shared = NULL;
        return file->cache->writer != NULL ? file->cache : NULL;
    }
    *ret_shared = shared_cache_find(op->client, inode);
    return *ret_shared != NULL ? (*ret_shared)->cache : NULL;
}

static enum gfs_err take_again(void *arg, const ProtobufCMessage *msg)
{
    return attr_take_inode(((const Gfs__LookupReply *)msg)->attr, arg);
}

/* Keeps the attributes if that fails. */
static void refresh(struct operation *op, const struct context *context,
                    struct gfs_inode_attr *attr)
{
    Gfs__LookupRequest msg;
    attrs_make_lookup(op, attr->inode, (ProtobufCBinaryData){0}, &msg);
    msg.context = context_msg(context);
    const struct call call = {.type = GFS_MSG_LOOKUP,
                              .msg = &msg.base,
                              .take = take_again,
                              .arg = attr,
                              .what = "stat",
                              .context = context};
    enum gfs_err ignored = call_master(op->fs, &call);
    (void)ignored;
}

void attrs_add_unsynced(struct operation *op, struct gfs_inode_attr *attr)
{
    if (!S_ISREG(attr->mode) || operation_is_plain(op)) {
        return;
    }
    struct shared_cache *shared = NULL;
    struct file_cache *cache = find_cache(op, attr->inode, &shared);
    struct writer_unsynced unsynced =
        cache != NULL ? writer_unsynced(cache->writer) : (struct writer_unsynced){0};
    /* A sync since the request has moved its changes from the writer to the master. */
    bool has_synced = cache != NULL && writer_committed_us(cache->writer) >= op->began_us;
    if (has_synced && shared != NULL) {
        struct handle *handle = handle_find(shared->session, attr->inode, NULL);
        refresh(op, &handle->context, attr); /* the writer's own may be released meanwhile */
        handle_unref(handle);
    } else if (has_synced) {
        refresh(op, op->options.file->context, attr);
    } else if (open_table_closed_since(op->client, attr->inode, op->began_us)) {
        refresh(op, &op->context, attr);
    } else if (cache != NULL) {
        writer_unsynced_restamp(cache->writer, attr, &unsynced);
    }
    writer_unsynced_apply(&unsynced, attr);
    shared_cache_unref(shared);
}

bool inode_add_unsynced(const struct gfs_file *file, struct gfs_inode_attr *inout_attr)
{
    struct writer *writer = file->cache->writer;
    struct writer_unsynced unsynced = writer_unsynced(writer);
    if (writer_has_failed(writer) || writer_committed_change(writer) > inout_attr->change) {
        return false;
    }
    writer_unsynced_restamp(writer, inout_attr, &unsynced);
    writer_unsynced_apply(&unsynced, inout_attr);
    return true;
}

enum gfs_err attrs_give(struct operation *op, enum gfs_err err)
{
    if (err == GFS_OK) {
        fs_observe_change(op->fs, op->attr.change);
    }
    if (err == GFS_OK && op->ret_attr != NULL) {
        attrs_add_unsynced(op, &op->attr);
        attr_give_inode(&op->attr, op->ret_attr);
    }
    if (err == GFS_OK && op->options.fetch != NULL) {
        op->options.fetch->value = (char *)op->fetched.data;
        op->options.fetch->len_bytes = op->fetched.len;
        op->fetched = (ProtobufCBinaryData){0};
    }
    return err;
}

void attrs_return(struct operation *op, struct gfs_inode_attr *ret_attr)
{
    operation_check_output(op, ret_attr);
    op->ret_attr = ret_attr;
    if (op->after == NULL) {
        op->after = attrs_give;
    }
}

enum gfs_err attrs_take_lookup(void *arg, const ProtobufCMessage *msg)
{
    struct operation *op = arg;
    return attr_take_inode(((const Gfs__LookupReply *)msg)->attr, &op->attr);
}

enum gfs_err attrs_take_names(struct operation *op, const Gfs__NameChange *change)
{
    struct inode_extras *extras = operation_extras(op);
    if (extras == NULL || change == NULL) {
        return GFS_OK;
    }
    const size_t most = sizeof(extras->dirs) / sizeof(extras->dirs[0]);
    if (change->n_dirs > most || change->n_inodes > most) {
        return GFS_ERR_PROTO;
    }
    for (size_t i = 0; i < change->n_dirs; i++) {
        enum gfs_err err = attr_take_inode(change->dirs[i], &extras->dirs[i]);
        if (err != GFS_OK) {
            return err;
        }
    }
    for (size_t i = 0; i < change->n_inodes; i++) {
        extras->named[i] = change->inodes[i];
    }
    extras->has_dirs = true;
    return GFS_OK;
}

void attrs_make_lookup(struct operation *op, uint64_t base, ProtobufCBinaryData path,
                       Gfs__LookupRequest *ret_msg)
{
    gfs__lookup_request__init(ret_msg);
    ret_msg->base_inode = base;
    ret_msg->path = path;
    ret_msg->follow = operation_follow(op);
    ret_msg->at_ms = op->fs->opts.at_ms;
    ret_msg->shadow_ms = fs_shadow_ms(op->fs);
    ret_msg->context = context_msg(op->call.context);
}

enum gfs_err attrs_take_fetched(void *arg, const ProtobufCMessage *msg)
{
    struct operation *op = arg;
    const Gfs__Xattr *xattr = ((const Gfs__LookupReply *)msg)->xattr;
    free(op->fetched.data);
    op->fetched = (ProtobufCBinaryData){0};
    if (xattr != NULL) {
        op->fetched = (ProtobufCBinaryData){xattr->value.len, calloc(1, xattr->value.len + 1)};
        if (op->fetched.data == NULL) {
            return GFS_ERR_NO_MEMORY;
        }
        if (xattr->value.len > 0) {
            memcpy(op->fetched.data, xattr->value.data, xattr->value.len);
        }
    }
    return attrs_take_lookup(op, msg);
}

void attrs_request_lookup(struct operation *op, Gfs__LookupRequest *msg)
{
    struct gfs_xattr_fetch fetch;
    if (op->options.fetch != NULL && operation_struct(op, op->options.fetch, &fetch)) {
        msg->xattr = xattrs_make_name(op, fetch.name);
    }
    operation_request(op, GFS_MSG_LOOKUP, &msg->base, attrs_take_fetched);
    op->call.reads = true;
}

/* Looks the path up now, into op->attr, and replaces base and path by the inode. */
static enum gfs_err resolve(struct operation *op, uint64_t *inout_base,
                            ProtobufCBinaryData *inout_path)
{
    if (*inout_base != 0 && inout_path->len == 0) {
        return GFS_OK;
    }
    Gfs__LookupRequest msg;
    attrs_make_lookup(op, *inout_base, *inout_path, &msg);
    enum gfs_err err = operation_call(op, GFS_MSG_LOOKUP, &msg.base, attrs_take_lookup);
    if (err == GFS_OK) {
        *inout_base = op->attr.inode;
        inout_path->len = 0;
    }
    return err;
}

struct stat_op {
    struct operation op;
    Gfs__LookupRequest msg;
};

enum gfs_err gfs_stat_at(struct gfs *fs, uint64_t base, const char *path,
                         struct gfs_inode_attr *ret_attr, const struct gfs_call *call)
{
    struct stat_op *self =
        operation_new(fs, sizeof(*self), "stat", OPERATION_PATH | OPERATION_FETCH, call);
    if (self == NULL) {
        return operation_no_memory();
    }
    struct operation *op = &self->op;
    bool is_base = base != 0 && path != NULL && strcmp(path, ".") == 0 && !operation_has_keys(op);
    attrs_make_lookup(op, base, operation_path(op, base, is_base ? "" : path), &self->msg);
    attrs_request_lookup(op, &self->msg);
    attrs_return(op, ret_attr);
    return operation_run(op);
}

static enum gfs_err take_within(void *arg, const ProtobufCMessage *msg)
{
    *(bool *)arg = ((const Gfs__LookupReply *)msg)->is_within;
    return GFS_OK;
}

enum gfs_err inode_check_within(struct gfs *fs, uint64_t inode, uint64_t dir,
                                const struct gfs_call *call)
{
    struct stat_op *self = operation_new(fs, sizeof(*self), "stat", OPERATION_PATH, call);
    if (self == NULL) {
        return operation_no_memory();
    }
    bool is_within = false;
    attrs_make_lookup(&self->op, inode, operation_path(&self->op, inode, ""), &self->msg);
    self->msg.within = dir;
    operation_request(&self->op, GFS_MSG_LOOKUP, &self->msg.base, take_within);
    self->op.call.arg = &is_within;
    self->op.call.reads = true;
    enum gfs_err err = operation_run(&self->op);
    return err == GFS_OK && !is_within ? GFS_ERR_STALE_HANDLE : err;
}

enum gfs_err inode_lookup(struct gfs *fs, const char *what, const char *path, call_take_fn *take,
                          void *arg)
{
    struct stat_op *self = operation_new(fs, sizeof(*self), what, 0, &INODE_PLAIN);
    if (self == NULL) {
        return operation_no_memory();
    }
    attrs_make_lookup(&self->op, 0, operation_path(&self->op, 0, path), &self->msg);
    self->msg.at_ms = self->msg.shadow_ms = 0;
    operation_request(&self->op, GFS_MSG_LOOKUP, &self->msg.base, take);
    self->op.call.arg = arg;
    return operation_run(&self->op);
}

static Gfs__RetentionChange *make_retention(struct operation *op, const struct gfs_inode_attr *attr,
                                            uint32_t which)
{
    Gfs__RetentionChange *change = operation_alloc(op, sizeof(*change));
    if (change == NULL) {
        return NULL;
    }
    gfs__retention_change__init(change);
    change->set_retention = (which & GFS_SET_RETENTION) != 0;
    change->set_legal_hold = (which & GFS_SET_LEGAL_HOLD) != 0;
    change->set_object_lock = (which & GFS_SET_OBJECT_LOCK) != 0;
    change->mode = attr->retention_mode;
    change->until_ms = attr->retain_until_ms;
    change->now_ms = clock_wall_ms();
    change->legal_hold = attr->legal_hold;
    change->days = attr->retention_days;
    change->years = attr->retention_years;
    op->context.features |= GFS_FEATURE_RETENTION;
    return change;
}

uint64_t attrs_make_changes(struct operation *op, const struct gfs_inode_attr *given,
                            uint32_t which, Gfs__SetattrRequest *msg)
{
    struct gfs_inode_attr attr = {0};
    bool protects = (which & ATTR_SET_PROTECTION) != 0;
    size_t least_size = protects ? ATTR_RETENTION_BYTES : SIZED_MIN_BYTES(given);
    gfs__setattr_request__init(msg);
    operation_check_flags(op, which, attr_settable());
    if ((which & ~(uint32_t)(GFS_SET_ATIME_NOW | GFS_SET_MTIME_NOW)) != 0 &&
        !operation_copy(op, given, least_size, &attr, sizeof(attr))) {
        return 0;
    }
    struct attr_times *times = operation_alloc(op, sizeof(*times));
    const char *invalid = times != NULL ? attr_give_changes(&attr, which, times, msg) : NULL;
    if (invalid != NULL) {
        operation_refuse(op, GFS_ERR_INVAL, invalid);
    }
    msg->retention = protects ? make_retention(op, &attr, which) : NULL;
    return attr.size_bytes;
}

struct setattr_op {
    struct operation op;
    Gfs__SetattrRequest msg;
    Gfs__LookupRequest lookup; /* replaces msg if only the size changes */
    uint32_t which;
    uint64_t size_bytes;
};

static enum gfs_err setattr_take(void *arg, const ProtobufCMessage *msg)
{
    struct operation *op = arg;
    return attr_take_inode(((const Gfs__SetattrReply *)msg)->attr, &op->attr);
}

/* One request, and one sync of the master's journal, for the commit and the attributes. */
static enum gfs_err sync_with_setattr(struct setattr_op *self)
{
    struct operation *op = &self->op;
    struct writer_setattr setattr = {&self->msg, &op->context, &op->attr, 0};
    enum gfs_err err = writer_sync_setattr(op->options.file->writer, &setattr);
    op->began_us = (setattr.done_us != 0 ? setattr.done_us : clock_now_us()) + 1;
    if (setattr.done_us != 0) {
        op->call.msg = NULL;
    }
    return err;
}

/* The file may have been opened meanwhile, and the master tells a session nothing of its own data.
 */
static void note_truncation(struct operation *op, uint64_t inode)
{
    if (op->session != NULL) {
        pthread_mutex_lock(&op->client->lock);
        notify_data(op->session, inode);
        pthread_mutex_unlock(&op->client->lock);
    }
}

/* Truncates. Also syncs this client's writes, whose commit would set the mtime again. */
static enum gfs_err setattr_before(struct operation *op)
{
    struct setattr_op *self = (struct setattr_op *)op;
    bool truncates = (self->which & GFS_SET_SIZE) != 0;
    const struct gfs_file *file = op->options.file;
    if (!truncates && file == NULL && open_table_is_empty(op->client)) {
        return GFS_OK;
    }
    if (!truncates && file != NULL && file->shares_cache && file->writer != NULL &&
        op->call.type == GFS_MSG_SETATTR && op->options.done == NULL &&
        self->msg.retention == NULL) {
        return sync_with_setattr(self);
    }
    uint64_t inode = self->msg.base_inode;
    ProtobufCBinaryData path = self->msg.path;
    enum gfs_err err = resolve(op, &inode, &path);
    if (err != GFS_OK) {
        return err;
    }
    struct shared_cache *shared;
    struct file_cache *cache = find_cache(op, inode, &shared);
    /* The error of a failed writer belongs to its own files. */
    if (shared != NULL && writer_has_failed(cache->writer)) {
        cache = NULL;
    }
    const uint8_t *id = self->msg.op_id.data; /* the master tells the two types of request apart */
    if (cache != NULL) {
        err = truncates ? file_cache_truncate(cache, &op->context, self->size_bytes, id)
                        : writer_sync(cache->writer);
    } else if (truncates) {
        err = file_truncate(op->fs, op->call.path, inode, &op->context, self->size_bytes, id);
        note_truncation(op, inode);
    }
    shared_cache_unref(shared);
    op->began_us = clock_now_us() + 1; /* the reply includes the commits until now */
    if (err == GFS_OK) {
        self->which &= ~(uint32_t)GFS_SET_SIZE;
    }
    return err;
}

static void request_setattr(struct setattr_op *self, uint64_t base, ProtobufCBinaryData path,
                            call_take_fn *take)
{
    self->msg.base_inode = base;
    self->msg.path = path;
    self->msg.follow = operation_follow(&self->op);
    self->msg.context = context_msg(self->op.call.context);
    operation_request(&self->op, GFS_MSG_SETATTR, &self->msg.base, take);
}

enum gfs_err gfs_setattr_at(struct gfs *fs, uint64_t base, const char *path,
                            const struct gfs_inode_attr *attr, uint32_t which,
                            struct gfs_inode_attr *ret_attr, const struct gfs_call *call)
{
    struct setattr_op *self =
        operation_new(fs, sizeof(*self), "set attributes of", OPERATION_PATH, call);
    if (self == NULL) {
        return operation_no_memory();
    }
    struct operation *op = &self->op;
    ProtobufCBinaryData own_path = operation_path(op, base, path);
    if (fs->opts.at_ms != 0) {
        operation_refuse(op, GFS_ERR_INVAL, "a view of an earlier time is read-only");
    }
    self->which = which;
    self->size_bytes = attrs_make_changes(op, attr, which, &self->msg);
    if (op->err == GFS_OK && save_has_request(op->client)) {
        self->msg.op_id = operation_id(op);
    }
    request_setattr(self, base, own_path, setattr_take);
    if ((which & ~(uint32_t)GFS_SET_SIZE) == 0) {
        attrs_make_lookup(op, base, own_path, &self->lookup);
        self->lookup.shadow_ms = 0;
        operation_request(op, GFS_MSG_LOOKUP, &self->lookup.base, attrs_take_lookup);
    }
    if (which & (GFS_SET_SIZE | GFS_SET_MTIME | GFS_SET_MTIME_NOW | GFS_SET_RETENTION |
                 GFS_SET_LEGAL_HOLD)) {
        op->before = setattr_before;
    }
    attrs_return(op, ret_attr);
    return operation_run(op);
}

static enum gfs_err take_changed(void *arg, const ProtobufCMessage *msg)
{
    *(uint64_t *)arg = ((const Gfs__SetattrReply *)msg)->changed;
    return GFS_OK;
}

enum gfs_err inode_setattr(struct gfs *fs, const char *what, const char *path,
                           const Gfs__SetattrRequest *changes, uint64_t *ret_changed)
{
    struct setattr_op *self = operation_new(fs, sizeof(*self), what, 0, &INODE_PLAIN);
    if (self == NULL) {
        return operation_no_memory();
    }
    self->msg = *changes;
    request_setattr(self, 0, operation_path(&self->op, 0, path),
                    ret_changed != NULL ? take_changed : NULL);
    self->op.call.arg = ret_changed;
    return operation_run(&self->op);
}

struct policy_op {
    struct operation op;
    Gfs__PolicyGetRequest msg;
};

enum gfs_err inode_ask_policy(struct gfs *fs, uint64_t base, const char *path, call_take_fn *take,
                              void *arg, const struct gfs_call *call)
{
    struct policy_op *self = operation_new(fs, sizeof(*self), "policy of", OPERATION_PATH, call);
    if (self == NULL) {
        return operation_no_memory();
    }
    struct operation *op = &self->op;
    gfs__policy_get_request__init(&self->msg);
    self->msg.base_inode = base;
    self->msg.path = operation_path(op, base, path);
    self->msg.follow = operation_follow(op);
    self->msg.context = &op->context.msg;
    op->context.features |= GFS_FEATURE_NAMES;
    operation_request(op, GFS_MSG_POLICY_GET, &self->msg.base, take);
    op->call.arg = arg;
    return operation_run(op);
}
