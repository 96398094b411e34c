#include "reclaim.h"

#include <stdlib.h>

#include "session.pb-c.h"

/* The master handles a part in one turn of its loop. */
#define RECLAIM_PART_ITEMS 512U
#define RECLAIM_PART_BYTES (GFS_MESSAGE_MAX_BYTES / 4)

struct builder {
    Gfs__ReclaimRequest msg;
    size_t file_bytes;
    Gfs__OpenFile files[RECLAIM_PART_ITEMS], *file_pointers[RECLAIM_PART_ITEMS];
    Gfs__Lock locks[RECLAIM_PART_ITEMS], *lock_pointers[RECLAIM_PART_ITEMS];
    struct reclaim_part *parts, **end;
    bool has_failed;
};

static void end_part(struct builder *builder)
{
    size_t len_bytes = gfs__reclaim_request__get_packed_size(&builder->msg);
    struct reclaim_part *part = calloc(1, sizeof(*part) + len_bytes);
    if (part == NULL) {
        builder->has_failed = true;
    } else {
        part->len_bytes = gfs__reclaim_request__pack(&builder->msg, part->data);
        *builder->end = part;
        builder->end = &part->next;
    }
    builder->msg.n_files = builder->msg.n_locks = builder->file_bytes = 0;
}

static void make_room(struct builder *builder)
{
    if (builder->msg.n_files + builder->msg.n_locks == RECLAIM_PART_ITEMS ||
        builder->file_bytes >= RECLAIM_PART_BYTES) {
        end_part(builder);
    }
}

static void add_file(struct builder *builder, const struct handle *handle)
{
    make_room(builder);
    Gfs__OpenFile *file = &builder->files[builder->msg.n_files];
    builder->file_pointers[builder->msg.n_files++] = file;
    gfs__open_file__init(file);
    file->handle = handle->context.msg.handle;
    file->inode = handle->inode->number;
    file->read = handle->read;
    file->write = handle->write;
    file->proof = handle->proof;
    file->caller = handle->context.msg.caller;
    builder->file_bytes += protobuf_c_message_get_packed_size(&file->base);
}

void reclaim_describe_lock(uint64_t inode, const struct lock_range *range, Gfs__Lock *ret_lock)
{
    gfs__lock__init(ret_lock);
    ret_lock->inode = inode;
    ret_lock->owner = range->owner.id;
    ret_lock->flock = range->owner.flock;
    ret_lock->type = (Gfs__LockType)range->mode;
    ret_lock->start = range->start;
    ret_lock->end = range->end;
    ret_lock->pid = range->pid;
}

static void add_lock(struct builder *builder, uint64_t inode, const struct lock_range *range)
{
    make_room(builder);
    Gfs__Lock *lock = &builder->locks[builder->msg.n_locks];
    builder->lock_pointers[builder->msg.n_locks++] = lock;
    reclaim_describe_lock(inode, range, lock);
}

struct reclaim_part *reclaim_parts_new(const struct client_session *session)
{
    struct builder *builder = calloc(1, sizeof(*builder));
    if (builder == NULL) {
        return NULL;
    }
    gfs__reclaim_request__init(&builder->msg);
    builder->msg.session = session->id;
    builder->msg.files = builder->file_pointers;
    builder->msg.locks = builder->lock_pointers;
    builder->end = &builder->parts;
    const struct open_inode *inode;
    for (inode = session->inodes; inode != NULL; inode = inode->hh.next) {
        for (const struct handle *handle = inode->handles; handle != NULL; handle = handle->next) {
            add_file(builder, handle);
        }
    }
    for (inode = session->inodes; inode != NULL; inode = inode->hh.next) {
        for (uint32_t i = 0; i < inode->locks.count; i++) {
            add_lock(builder, inode->number, &inode->locks.ranges[i]);
        }
    }
    end_part(builder);
    struct reclaim_part *parts = builder->parts;
    if (builder->has_failed) {
        reclaim_parts_free(parts);
        parts = NULL;
    }
    free(builder);
    return parts;
}

void reclaim_parts_free(struct reclaim_part *parts)
{
    while (parts != NULL) {
        struct reclaim_part *next = parts->next;
        free(parts);
        parts = next;
    }
}
