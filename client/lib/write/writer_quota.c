/*
 * Quotas of a session's files. Layer 6.
 *
 * Before a write extends a file that is under a quota, the master reserves the new length. So the
 * write is refused before its data is sent, and the commit of accepted data succeeds. Each request
 * asks for as much again as is unsynced, so a stream makes few. A sync ends the reservation.
 *
 * A commit can still be refused: if the quota was lowered, or a new leader gave the space away.
 */
#include <string.h>
#include <sys/param.h>
#include <utlist.h>

#include "writer.h"

#define DISCARD_TIMEOUT_MS 2000U

void writer_note_quota(struct writer *writer)
{
    pthread_mutex_lock(&writer->lock);
    writer->quota.applies = true;
    writer->quota.allowed_bytes = 0; /* the file may have become shorter */
    pthread_mutex_unlock(&writer->lock);
}

bool writer_needs_reservation(const struct writer *writer, uint64_t end_bytes)
{
    const struct writer_quota *quota = &writer->quota;
    return quota->applies && !quota->is_unsupported && end_bytes > quota->allowed_bytes &&
           writer->window.err == GFS_OK && context_has_session(writer->context);
}

static enum gfs_err reserve_take(void *arg, const ProtobufCMessage *msg)
{
    const Gfs__ReserveReply *reply = (const Gfs__ReserveReply *)msg;
    struct writer_quota *quota = arg;
    quota->applies = reply->has_quota;
    quota->allowed_bytes = reply->length;
    return GFS_OK;
}

static enum gfs_err ask(struct writer *writer, Gfs__ReserveRequest *msg, uint32_t budget_ms,
                        struct writer_quota *ret_quota)
{
    msg->inode = writer->inode;
    msg->context = context_msg(writer->context);
    const struct call call = {.type = GFS_MSG_RESERVE,
                              .msg = &msg->base,
                              .take = reserve_take,
                              .arg = ret_quota,
                              .what = "write",
                              .path = writer->path,
                              .budget_ms = budget_ms,
                              .context = writer->context};
    return call_master(writer->fs, &call);
}

enum gfs_err writer_reserve(struct writer *writer, uint64_t end_bytes, size_t len_bytes,
                            bool may_wait)
{
    pthread_mutex_lock(&writer->lock);
    bool needs = len_bytes > 0 && writer_needs_reservation(writer, end_bytes);
    pthread_mutex_unlock(&writer->lock);
    if (!needs || !may_wait) {
        return needs ? GFS_ERR_WOULD_BLOCK : GFS_OK;
    }
    Gfs__ReserveRequest msg = GFS__RESERVE_REQUEST__INIT;
    msg.length = end_bytes;
    msg.extra_bytes = writer->unsynced_bytes + len_bytes;
    struct writer_quota granted = {0};
    enum gfs_err err = ask(writer, &msg, 0, &granted);
    if (err != GFS_OK && err != GFS_ERR_VERSION) {
        return err;
    }
    pthread_mutex_lock(&writer->lock);
    writer->quota.is_unsupported = err == GFS_ERR_VERSION;
    writer->quota.applies = granted.applies;
    writer->quota.allowed_bytes = granted.allowed_bytes;
    pthread_mutex_unlock(&writer->lock);
    return GFS_OK;
}

bool writer_was_refused(struct writer *writer)
{
    pthread_mutex_lock(&writer->lock);
    bool was_refused = writer->quota.was_refused && writer->window.err == GFS_OK;
    pthread_mutex_unlock(&writer->lock);
    return was_refused;
}

void writer_forget_refused(struct writer *writer, uint64_t size_bytes)
{
    struct write_chunk *chunk;
    pthread_mutex_lock(&writer->lock);
    DL_FOREACH (writer->window.chunks, chunk) {
        uint64_t begin = (uint64_t)chunk->index * writer->chunk_size_bytes;
        chunk->acked_end_bytes =
            (uint32_t)MIN(chunk->acked_end_bytes, size_bytes - MIN(begin, size_bytes));
        chunk->dirty = chunk->dirty && chunk->acked_end_bytes > 0;
    }
    writer->quota.was_refused = false;
    pthread_mutex_unlock(&writer->lock);
}

void writer_discard(struct writer *writer)
{
    char text[FAILURE_TEXT_MAX_BYTES];
    strcpy(text, gfs_last_error());
    pthread_mutex_lock(&writer->user_lock);
    /* This gives the length. It also fails with an older master, which would ignore the flags. */
    Gfs__ReserveRequest nothing = GFS__RESERVE_REQUEST__INIT;
    struct writer_quota now = {0};
    enum gfs_err err = ask(writer, &nothing, DISCARD_TIMEOUT_MS, &now);
    if (err == GFS_OK && writer->end_bytes > now.allowed_bytes) {
        uint8_t id[FS_ID_BYTES];
        Gfs__TruncateRequest msg = GFS__TRUNCATE_REQUEST__INIT;
        msg.inode = writer->inode;
        msg.length = now.allowed_bytes;
        msg.cuts_uncommitted = msg.only_uncommitted = true;
        msg.op_id = fs_make_id(writer->fs, id);
        msg.context = context_msg(writer->context);
        const struct call call = {.type = GFS_MSG_TRUNCATE,
                                  .msg = &msg.base,
                                  .what = "truncate",
                                  .budget_ms = DISCARD_TIMEOUT_MS,
                                  .context = writer->context};
        err = call_master(writer->fs, &call);
    }
    pthread_mutex_unlock(&writer->user_lock);
    if (err != GFS_OK) {
        failure_set(err, "%s", text);
    }
}
