/* gfs_list_locks: the locks of all clients, page by page. */
#include <stdlib.h>
#include <string.h>

#include "client/session/session.h"
#include "gfs_inode.h"
#include "lock.pb-c.h"

/* Keeps the reply beyond the loop's turn, packed, so that the caller's function may block. */
static enum gfs_err take_page(void *arg, const ProtobufCMessage *msg)
{
    ProtobufCBinaryData *page = arg;
    page->data = malloc(protobuf_c_message_get_packed_size(msg) + 1);
    if (page->data == NULL) {
        return GFS_ERR_NO_MEMORY;
    }
    page->len = protobuf_c_message_pack(msg, page->data);
    return GFS_OK;
}

static enum gfs_err show(const Gfs__LockInfo *from, gfs_lock_info_fn *each, void *arg)
{
    const Gfs__Lock *lock = from->lock;
    char path[GFS_PATH_MAX_BYTES + 1] = "";
    if (lock == NULL || lock->start > lock->end || from->path.len > GFS_PATH_MAX_BYTES) {
        return failure_set(GFS_ERR_PROTO, "locks: the master's reply is malformed");
    }
    if (from->path.len > 0) {
        memcpy(path, from->path.data, from->path.len);
    }
    const struct gfs_lock shown = {
        .struct_size = sizeof(shown),
        .type = (enum gfs_lock_type)lock->type,
        .flock = lock->flock,
        .start = lock->start,
        .len_bytes = lock->end == UINT64_MAX ? 0 : lock->end - lock->start + 1,
        .owner = lock->owner,
        .pid = lock->pid,
        .session = lock->session,
    };
    const struct gfs_lock_info info = {.struct_size = sizeof(info),
                                       .lock = &shown,
                                       .inode = lock->inode,
                                       .path = path,
                                       .user = from->user,
                                       .waiting = from->waiting};
    each(arg, &info);
    return GFS_OK;
}

enum gfs_err gfs_list_locks(struct gfs *fs, gfs_lock_info_fn *each, void *arg)
{
    Gfs__LocksRequest msg = GFS__LOCKS_REQUEST__INIT;
    const struct context context = {0}; /* makes an older master give UNSUPPORTED */
    enum gfs_err err = GFS_OK;
    for (bool more = true; more && err == GFS_OK;) {
        ProtobufCBinaryData page = {0};
        const struct call call = {.type = GFS_MSG_LOCKS,
                                  .msg = &msg.base,
                                  .take = take_page,
                                  .arg = &page,
                                  .what = "locks",
                                  .context = &context};
        err = call_master(fs, &call);
        if (err != GFS_OK) {
            return err;
        }
        Gfs__LocksReply *reply = gfs__locks_reply__unpack(NULL, page.len, page.data);
        free(page.data);
        if (reply == NULL) {
            return failure_set(GFS_ERR_NO_MEMORY, "locks: out of memory");
        }
        for (size_t i = 0; err == GFS_OK && i < reply->n_locks; i++) {
            err = show(reply->locks[i], each, arg);
        }
        more = reply->more && reply->n_locks > 0;
        msg.file = reply->file;
        msg.index = reply->index;
        gfs__locks_reply__free_unpacked(reply, NULL);
    }
    return err;
}
