/* gfs_list_at: a page of a directory, in one allocation. */
#include <stdlib.h>
#include <string.h>

#include "attrs.h"
#include "delegations.h"
#include "open_table.h"

struct listing_entry {
    const char *name;
    struct gfs_inode_attr attr;
    int replicas; /* -1: not counted */
    int64_t saved_bytes;
};

struct gfs_listing {
    size_t count;
    bool more;
    struct listing_entry entries[]; /* followed by the names */
};

struct list_op {
    struct operation op;
    Gfs__ReaddirRequest msg;
    const char *after;
    uint32_t limit;
    struct gfs_listing **ret_listing;
    /* what has come so far; the names belong to the op */
    struct listing_entry *entries;
    size_t count, cap;
    bool more;
    uint64_t returns, delegation_epoch; /* as for an open */
};

static bool is_name(const ProtobufCBinaryData *name)
{
    return name->len > 0 && name->len <= GFS_NAME_MAX_BYTES &&
           memchr(name->data, '\0', name->len) == NULL;
}

static enum gfs_err page_take(void *arg, const ProtobufCMessage *msg)
{
    struct list_op *self = arg;
    const Gfs__ReaddirReply *reply = (const Gfs__ReaddirReply *)msg;
    /* A master without history ignores the time, and would send its first page for ever. */
    if (self->msg.at_ms != 0 && !self->msg.past && reply->more && reply->after.len == 0) {
        return GFS_ERR_UNSUPPORTED;
    }
    size_t name_bytes = reply->after.len;
    for (size_t i = 0; i < reply->n_entries; i++) {
        name_bytes += reply->entries[i]->name.len + 1;
    }
    char *names = operation_alloc(&self->op, name_bytes);
    if (names == NULL ||
        !ARRAY_RESERVE(self->entries, self->cap, self->count + reply->n_entries + 1)) {
        return GFS_ERR_NO_MEMORY;
    }
    for (size_t i = 0; i < reply->n_entries; i++) {
        const Gfs__DirEntry *from = reply->entries[i];
        struct listing_entry *entry = &self->entries[self->count + i];
        if (!is_name(&from->name) || attr_take_inode(from->attr, &entry->attr) != GFS_OK) {
            return GFS_ERR_PROTO;
        }
        entry->replicas = from->replicas_counted ? (int)from->replicas : -1;
        entry->saved_bytes = from->saved_bytes;
        entry->name = memcpy(names, from->name.data, from->name.len);
        names += from->name.len + 1;
    }
    self->count += reply->n_entries;
    self->more = reply->more;
    self->delegation_epoch = reply->delegation_epoch;
    if (self->msg.at_ms != 0 || self->count == 0) {
        if (reply->after.len > 0) {
            memcpy(names, reply->after.data, reply->after.len);
        }
        self->msg.after = (ProtobufCBinaryData){.len = reply->after.len, .data = (uint8_t *)names};
        self->msg.seq = reply->seq;
        self->msg.ref = reply->ref;
    }
    return GFS_OK;
}

static int by_name(const void *a, const void *b)
{
    return strcmp(((const struct listing_entry *)a)->name, ((const struct listing_entry *)b)->name);
}

/* As of an earlier time: the entries that are still there, then the removed ones, which come in no
 * order. An entry that is removed in between comes twice. */
static enum gfs_err fetch_past(struct list_op *self)
{
    enum gfs_err err = GFS_OK;
    while (err == GFS_OK && (self->more || !self->msg.past)) {
        if (!self->more) {
            self->msg.past = true;
            self->msg.after.len = 0;
            self->msg.seq = 0;
            self->msg.ref = 0;
        }
        err = operation_call(&self->op, GFS_MSG_READDIR, &self->msg.base, page_take);
    }
    if (err != GFS_OK) {
        return err;
    }
    qsort(self->entries, self->count, sizeof(*self->entries), by_name);
    const char *last = self->after;
    size_t kept = 0;
    for (size_t i = 0; i < self->count; i++) {
        if (strcmp(self->entries[i].name, last) > 0) {
            last = self->entries[i].name;
            self->entries[kept++] = self->entries[i];
        }
    }
    self->more = self->limit != 0 && kept > self->limit;
    self->count = self->more ? self->limit : kept;
    return GFS_OK;
}

static enum gfs_err list_after(struct operation *op, enum gfs_err err)
{
    struct list_op *self = (struct list_op *)op;
    if (err == GFS_OK && self->msg.at_ms != 0) {
        err = fetch_past(self);
    }
    /* In a snapshot the master skips only so many newer names at a time. */
    while (err == GFS_OK && self->count == 0 && self->more && self->msg.after.len > 0) {
        err = operation_call(op, GFS_MSG_READDIR, &self->msg.base, page_take);
    }
    if (err != GFS_OK) {
        return err;
    }
    size_t bytes = sizeof(struct gfs_listing);
    for (size_t i = 0; i < self->count; i++) {
        bytes += sizeof(struct listing_entry) + strlen(self->entries[i].name) + 1;
    }
    struct gfs_listing *listing = malloc(bytes);
    if (listing == NULL) {
        return operation_failed(op, GFS_ERR_NO_MEMORY, "");
    }
    listing->count = self->count;
    listing->more = self->more;
    char *names = (char *)&listing->entries[self->count];
    bool has_open_files = !open_table_is_empty(op->client);
    for (size_t i = 0; i < self->count; i++) {
        listing->entries[i] = self->entries[i];
        listing->entries[i].name = names;
        names = stpcpy(names, self->entries[i].name) + 1;
        if (has_open_files) {
            attrs_add_unsynced(op, &listing->entries[i].attr);
        }
    }
    if (self->msg.wants_delegation && self->delegation_epoch != 0) {
        operation_extras(op)->listing_grant =
            delegations_accept_listing(op->session, self->delegation_epoch, self->returns);
    }
    *self->ret_listing = listing;
    return GFS_OK;
}

static enum gfs_err list_bind(struct operation *op)
{
    struct list_op *self = (struct list_op *)op;
    self->msg.wants_delegation = op->session != NULL && operation_extras(op) != NULL &&
                                 operation_extras(op)->wants_delegation;
    self->returns = self->msg.wants_delegation ? delegations_returns(op->session) : 0;
    return GFS_OK;
}

static void list_release(struct operation *op)
{
    free(((struct list_op *)op)->entries);
}

static enum gfs_err list(struct gfs *fs, uint64_t base, const char *path, const char *after,
                         uint32_t limit, bool counts_replicas, struct gfs_listing **ret_listing,
                         const struct gfs_call *call)
{
    struct list_op *self = operation_new(fs, sizeof(*self), "list", OPERATION_PATH, call);
    if (self == NULL) {
        return operation_no_memory();
    }
    struct operation *op = &self->op;
    Gfs__ReaddirRequest *msg = &self->msg;
    gfs__readdir_request__init(msg);
    msg->base_inode = base;
    msg->path = operation_path(op, base, path);
    size_t after_bytes = after != NULL ? strnlen(after, GFS_NAME_MAX_BYTES + 1) : 0;
    if (after_bytes > GFS_NAME_MAX_BYTES) {
        operation_refuse(op, GFS_ERR_NAME_TOO_LONG, "the name to begin after");
    }
    msg->after = operation_bytes(op, after, after_bytes);
    msg->at_ms = fs->opts.at_ms;
    msg->limit = msg->at_ms == 0 ? limit : 0;
    msg->shadow_ms = fs_shadow_ms(fs);
    msg->follow = operation_follow(op);
    msg->count_replicas = counts_replicas;
    msg->context = context_msg(op->call.context);
    self->after = (const char *)msg->after.data;
    self->limit = limit;
    self->ret_listing = ret_listing;
    operation_request(op, GFS_MSG_READDIR, &msg->base, page_take);
    op->call.reads = true;
    op->bind = list_bind;
    op->after = list_after;
    op->release = list_release;
    return operation_run(op);
}

enum gfs_err gfs_list_at(struct gfs *fs, uint64_t base, const char *path, const char *after,
                         uint32_t limit, struct gfs_listing **ret_listing,
                         const struct gfs_call *call)
{
    return list(fs, base, path, after, limit, false, ret_listing, call);
}

enum gfs_err inode_list(struct gfs *fs, const char *path, const char *after, uint32_t limit,
                        bool counts_replicas, struct gfs_listing **ret_listing)
{
    return list(fs, 0, path, after, limit, counts_replicas, ret_listing, &INODE_PLAIN);
}

int inode_listing_replicas(const struct gfs_listing *listing, size_t index)
{
    return listing->entries[index].replicas;
}

int64_t inode_listing_saved_bytes(const struct gfs_listing *listing, size_t index)
{
    return listing->entries[index].saved_bytes;
}

size_t gfs_listing_count(const struct gfs_listing *listing)
{
    return listing->count;
}

bool gfs_listing_more(const struct gfs_listing *listing)
{
    return listing->more;
}

const char *gfs_listing_entry(const struct gfs_listing *listing, size_t index,
                              struct gfs_inode_attr *ret_attr)
{
    if (index >= listing->count) {
        return NULL;
    }
    attr_give_inode(&listing->entries[index].attr, ret_attr);
    return listing->entries[index].name;
}
