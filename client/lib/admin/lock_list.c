/* gfs_list_locks: the locks of all clients, page by page. */
#include <string.h>

#include "client/lib/reply/reply_module.h"
#include "gfs_inode.h"
#include "lock.pb-c.h"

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
    const struct gfs_lock shown = attr_take_lock(lock);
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
    const struct call call = {.type = GFS_MSG_LOCKS,
                              .msg = &msg.base,
                              .what = "locks",
                              .context = &context};
    enum gfs_err err = GFS_OK;
    for (bool more = true; more && err == GFS_OK;) {
        Gfs__LocksReply *reply = NULL;
        err = newer_call_copy(fs, &call, "locks", &reply);
        if (err != GFS_OK) {
            return err;
        }
        for (size_t i = 0; err == GFS_OK && i < reply->n_locks; i++) {
            err = show(reply->locks[i], each, arg);
        }
        more = reply->more && reply->n_locks > 0;
        msg.file = reply->file;
        msg.index = reply->index;
        protobuf_c_message_free_unpacked(&reply->base, NULL);
    }
    return err;
}
