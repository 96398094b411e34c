/* LOCKS: a page of all locks and waiters, for operators. */
#include <assert.h>

#include "master/fs/sessions/sessions.h"
#include "master/fs/sessions/sessions_module.h"
#include "service_locks.h"

#define PAGE_MAX       512U
#define PAGE_MAX_BYTES (128U << 10) /* of paths, so that the reply fits a message */

/* Empty if the file has no name. */
static ProtobufCBinaryData path_of(struct op *op, uint64_t id)
{
    uint8_t path[GFS_PATH_MAX_BYTES];
    struct inode *inode = NULL;
    struct inode_attr attr = {0};
    if (ns_inode(op->ns, id, &inode) == GFS_OK) {
        ns_attr(op->ns, inode, &attr);
    }
    size_t path_bytes = attr.nlink > 0 ? ns_path(op->ns, inode, path, sizeof(path)) : 0;
    return op_copy(op, path, path_bytes <= sizeof(path) ? path_bytes : 0);
}

static void describe(struct op *op, const struct lock_entry *entry, Gfs__LockInfo *ret_info)
{
    const struct session *session =
        sessions_find(service_sessions(op->service), entry->range.owner.session);
    assert(session != NULL);
    ret_info->lock = op_make_lock(op, entry->inode, &entry->range);
    ret_info->waiting = entry->waiting;
    ret_info->path = path_of(op, entry->inode);
    const char *user = session->record.user;
    ret_info->user = op_copy_text(op, user);
}

static enum gfs_err apply(struct op *op, struct request *request)
{
    const Gfs__LocksRequest *msg = request->msg;
    Gfs__LocksReply *reply = op->reply;
    if (msg->file == 0 && msg->index == 0 && !service_recall_locks(op->service)) {
        return op_refuse(op, GFS_ERR_BUSY, "a mount is sending its locks");
    }
    Gfs__LockInfo **infos = op_make_list(op, &gfs__lock_info__descriptor, PAGE_MAX);
    if (infos == NULL) {
        return GFS_ERR_NO_MEMORY;
    }
    struct lock_position position = {msg->file, msg->index};
    struct lock_entry entry;
    size_t count = 0;
    for (size_t bytes = 0; count < PAGE_MAX && bytes < PAGE_MAX_BYTES; count++) {
        reply->more = lock_table_next(service_lock_table(op->service), &position, &entry);
        if (!reply->more) {
            break;
        }
        describe(op, &entry, infos[count]);
        bytes += infos[count]->path.len;
    }
    reply->locks = infos;
    reply->n_locks = count;
    reply->file = position.file;
    reply->index = position.index;
    return op->err;
}

const struct request_type request_locks = {.flags = REQUEST_STATUS, .apply = apply};
