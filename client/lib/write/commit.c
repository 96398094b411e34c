/*
 * Telling the master what is durable: COMMIT, and PUBLISH which commits and names in one step.
 *
 * STALE_VERSION means that a chunk got another version since we wrote: a server failed and another
 * client, or we ourselves, leased it again. What was acknowledged under our version is on every
 * replica of it, and a later version is made of such replicas only (see write_window.h). So we ask
 * where the chunk is now, check that it descends from what we wrote, and commit under the version
 * it has. A chunk placed anew does not descend: the caller is told. Bytes that a truncation removed
 * are not committed, nor is the file length that they implied.
 * If no chunk has changed, a snapshot taken since our write shares it. The snapshot must not see
 * this commit, so we ask for a lease: that gives the file its own copy of the chunk.
 */
#include <stdio.h>
#include <string.h>

#include "client/lib/retry/retry.h"
#include "client/lib/session/session.h"
#include "writer.h"

#define REPORT_MAX_MS 15000U /* for which a commit waits for one of its servers */

struct relocate_reply {
    uint32_t index;
    uint32_t chunk_size_bytes; /* for a lease */
    uint64_t patient_until_ms; /* for servers that the master has not heard from */
    struct write_lease there;
};

static enum gfs_err relocate_take(void *arg, const ProtobufCMessage *msg)
{
    const Gfs__ChunksReply *reply = (const Gfs__ChunksReply *)msg;
    struct relocate_reply *out = arg;
    if (reply->n_chunks == 0 || reply->chunks[0]->handle == 0)
        return GFS_OK; /* truncated away */
    const Gfs__ChunkInfo *chunk = reply->chunks[0];
    if (chunk->index != out->index || !striping_take(chunk->stripes, &out->there.striping))
        return GFS_ERR_PROTO;
    if (chunk->n_replicas == 0 && (chunk->stripes == NULL || chunk->stripes->has_overlay))
        return GFS_ERR_NO_REPLICA;
    out->there.handle = chunk->handle;
    out->there.version = chunk->version;
    out->there.cuts = chunk->cuts;
    out->there.family = chunk->family;
    out->there.codings = chunk->codings;
    return writer_take_replicas(chunk->replicas, chunk->n_replicas, &out->there);
}

/* A request that belongs to a commit. */
static struct call commit_call(const struct writer *writer, enum gfs_msg type,
                               const ProtobufCMessage *msg, call_take_fn *take, void *arg)
{
    return (struct call){.type = type,
                         .msg = msg,
                         .take = take,
                         .arg = arg,
                         .what = "commit",
                         .path = writer->path,
                         .context = writer->context};
}

/* Updates the window with the chunk's current version and replicas. CHUNKS lists only the servers
 * that are up and have reported, so ours may still appear. */
static enum gfs_err take_place(struct writer *writer, const struct relocate_reply *reply,
                               bool *ret_changed)
{
    pthread_mutex_lock(&writer->lock);
    writer->generation++;
    *ret_changed = !write_window_is_there(&writer->window, reply->index, &reply->there);
    bool waits = loop_now_ms() < reply->patient_until_ms &&
                 write_window_lacks_servers(&writer->window, reply->index, &reply->there);
    enum gfs_err err =
        waits ? GFS_OK : write_window_relocated(&writer->window, reply->index, &reply->there);
    if (err != GFS_OK) {
        writer_note_lost(writer, err);
        err = writer_failed(writer);
    }
    pthread_mutex_unlock(&writer->lock);
    return err;
}

static enum gfs_err relocate(struct writer *writer, uint32_t index, uint64_t patient_until_ms,
                             bool *ret_changed)
{
    Gfs__ChunksRequest msg = GFS__CHUNKS_REQUEST__INIT;
    msg.inode = writer->inode;
    msg.context = context_msg(writer->context);
    msg.first = index;
    msg.limit = 1;
    struct relocate_reply reply = {.index = index, .patient_until_ms = patient_until_ms};
    struct call call = commit_call(writer, GFS_MSG_CHUNKS, &msg.base, relocate_take, &reply);
    enum gfs_err err = call_master(writer->fs, &call);
    return err == GFS_OK ? take_place(writer, &reply, ret_changed) : err;
}

static enum gfs_err own_take(void *arg, const ProtobufCMessage *msg)
{
    struct relocate_reply *out = arg;
    return writer_take_lease(((const Gfs__LeaseReply *)msg)->lease, out->chunk_size_bytes,
                             &out->there);
}

static enum gfs_err get_own(struct writer *writer, uint32_t index)
{
    Gfs__LeaseRequest msg = GFS__LEASE_REQUEST__INIT;
    msg.inode = writer->inode;
    msg.context = context_msg(writer->context);
    msg.index = index;
    msg.has_uncommitted = true;
    struct relocate_reply reply = {.index = index, .chunk_size_bytes = writer->chunk_size_bytes};
    struct call call = commit_call(writer, GFS_MSG_LEASE, &msg.base, own_take, &reply);
    enum gfs_err err = call_master(writer->fs, &call);
    bool changed;
    return err == GFS_OK ? take_place(writer, &reply, &changed) : err;
}

/* After STALE_VERSION. */
static enum gfs_err follow_chunks(struct writer *writer, const struct write_commit *list,
                                  size_t count, uint64_t patient_until_ms)
{
    enum gfs_err err = GFS_OK;
    bool any_changed = false;
    for (size_t i = 0; err == GFS_OK && i < count; i++) {
        bool changed = false;
        err = relocate(writer, list[i].index, patient_until_ms, &changed);
        any_changed = any_changed || changed;
    }
    for (size_t i = 0; err == GFS_OK && !any_changed && i < count; i++)
        err = get_own(writer, list[i].index);
    return err;
}

static enum gfs_err published_take(void *arg, const ProtobufCMessage *msg)
{
    const Gfs__PublishReply *reply = (const Gfs__PublishReply *)msg;
    struct writer_published *published = arg;
    enum gfs_err err =
        reply->version != NULL ? attr_take_version(reply->version, &published->version) : GFS_OK;
    return err == GFS_OK ? attr_take_made(reply->attr, &published->attr) : err;
}

struct commit_result {
    uint64_t change_before, change_after; /* 0: not known */
    uint64_t length_bytes;                /* of the file; 0: not known */
    struct writer_setattr *setattr;       /* that went with it; NULL: none */
    struct gfs_inode_attr attr;           /* inode 0: not known */
    uint64_t asked_us;
    bool is_early;
};

static enum gfs_err commit_take(void *arg, const ProtobufCMessage *msg)
{
    const Gfs__CommitReply *reply = (const Gfs__CommitReply *)msg;
    struct commit_result *result = arg;
    result->change_before = reply->change_before;
    result->change_after = reply->change_after;
    result->length_bytes = reply->length;
    result->is_early = reply->is_early;
    return reply->attr != NULL ? attr_take_inode(reply->attr, &result->attr) : GFS_OK;
}

static enum gfs_err setattr_take(void *arg, const ProtobufCMessage *msg)
{
    const Gfs__SetattrReply *reply = (const Gfs__SetattrReply *)msg;
    const struct commit_result *result = arg;
    if (reply->commit == NULL) {
        return GFS_ERR_UNSUPPORTED; /* the master has ignored the field */
    }
    enum gfs_err err = attr_take_inode(reply->attr, result->setattr->ret_attr);
    return err == GFS_OK ? commit_take(arg, &reply->commit->base) : err;
}

static enum gfs_err commit_with_setattr(struct writer *writer, Gfs__CommitRequest *commit,
                                        struct commit_result *inout_result)
{
    Gfs__SetattrRequest msg = *inout_result->setattr->msg;
    msg.commit = commit;
    struct call call = commit_call(writer, GFS_MSG_SETATTR, &msg.base, setattr_take, inout_result);
    call.context = inout_result->setattr->context;
    return call_master(writer->fs, &call);
}

static enum gfs_err commit_once(struct writer *writer, const struct writer_commit_args *args,
                                uint64_t length_bytes, const struct write_commit *list,
                                size_t count, struct commit_result *inout_result)
{
    Gfs__CommitChunk chunks[WRITE_WINDOW_CHUNKS_MAX];
    Gfs__CommitChunk *pointers[WRITE_WINDOW_CHUNKS_MAX];
    for (size_t i = 0; i < count; i++) {
        gfs__commit_chunk__init(&chunks[i]);
        chunks[i].index = list[i].index;
        chunks[i].handle = list[i].handle;
        chunks[i].version = list[i].version;
        chunks[i].length = list[i].length_bytes;
        pointers[i] = &chunks[i];
    }
    Gfs__CommitRequest commit = GFS__COMMIT_REQUEST__INIT;
    commit.inode = writer->inode;
    commit.length = length_bytes;
    commit.n_chunks = count;
    commit.chunks = pointers;
    commit.ends_reservation = args->length_bytes != 0;
    commit.data_only = args->data_only;
    commit.confirms = count == 0 ? writer->early_change : 0;
    /* If more is to come, the last commit must still change the mtime. */
    pthread_mutex_lock(&writer->lock);
    commit.written_ns = writer->written_ns - (writer->written_ns != 0 && args->length_bytes == 0);
    pthread_mutex_unlock(&writer->lock);
    if (inout_result->setattr != NULL) {
        enum gfs_err err = commit_with_setattr(writer, &commit, inout_result);
        if (err == GFS_ERR_STALE_VERSION || gfs_err_class(err) != GFS_ERR_CLASS_FINAL) {
            return err;
        }
        inout_result->setattr = NULL; /* refused attributes must not cost the data */
    }
    struct call call = commit_call(writer, GFS_MSG_COMMIT, &commit.base, commit_take, inout_result);
    uint8_t id[FS_ID_BYTES];
    Gfs__PublishRequest publish;
    if (args->publish == NULL) {
        commit.context = context_msg(writer->context);
    } else {
        /* A new id each time: STALE_VERSION means that the previous try had no effect. */
        publish = *args->publish;
        publish.inode = writer->inode;
        publish.context = context_msg(writer->context);
        publish.commit = &commit;
        publish.op_id = fs_make_id(writer->fs, id);
        call.type = GFS_MSG_PUBLISH;
        call.msg = &publish.base;
        call.what = "publish";
        call.take = args->ret_published != NULL ? published_take : NULL;
        call.arg = args->ret_published;
    }
    return call_master(writer->fs, &call);
}

/* Under user_lock. */
static size_t commit_list(struct writer *writer, struct write_commit *ret_list)
{
    pthread_mutex_lock(&writer->lock);
    if (writer->window.truncated) {
        /* end_bytes is void after a truncation: take the length from the remaining chunks. */
        writer->committed_end_bytes = writer->end_bytes;
        writer->window.truncated = false;
    }
    size_t count = write_window_commit_list(&writer->window, ret_list, WRITE_WINDOW_CHUNKS_MAX);
    pthread_mutex_unlock(&writer->lock);
    return count;
}

static uint64_t list_end_bytes(const struct writer *writer, const struct write_commit *list,
                               size_t count)
{
    uint64_t end_bytes = 0;
    for (size_t i = 0; i < count; i++) {
        uint64_t end = (uint64_t)list[i].index * writer->chunk_size_bytes + list[i].length_bytes;
        end_bytes = end > end_bytes ? end : end_bytes;
    }
    return end_bytes;
}

/* Lock held. */
static void note_result(struct writer *writer, const struct writer_commit_args *args,
                        const struct commit_result *result)
{
    writer->quota.was_refused = false;
    if (args->length_bytes != 0) {
        writer->quota.allowed_bytes = result->length_bytes;
        writer->unsynced_bytes = 0;
    }
    fs_observe_change(writer->fs, result->change_after);
    writer->generation++;
    writer->committed_us = clock_now_us();
    if (result->change_before != writer->own_to) {
        writer->own_from = result->change_before;
    }
    writer->own_to = result->change_after;
    writer->early_change = result->is_early ? result->change_after : 0;
    writer->attr = result->attr;
    writer->attr_asked_us = result->asked_us;
    if (result->setattr != NULL) {
        result->setattr->done_us = writer->committed_us;
    }
}

enum gfs_err writer_commit(struct writer *writer, const struct writer_commit_args *args)
{
    struct retry retry;
    retry_init(&retry, loop_now_ms(), writer->fs->opts.timeout_ms);
    uint64_t patient_until_ms = 0;
    for (;;) {
        struct write_commit list[WRITE_WINDOW_CHUNKS_MAX];
        size_t count = commit_list(writer, list);
        /* Never resend a committed length: the file may have been truncated since. */
        uint64_t length_bytes = args->length_bytes;
        if (args->publish == NULL && length_bytes <= writer->committed_end_bytes)
            length_bytes = list_end_bytes(writer, list, count);
        if (args->publish == NULL && count == 0 && length_bytes <= writer->committed_end_bytes &&
            (!args->confirms || writer->early_change == 0))
            return GFS_OK;
        struct commit_result result = {.setattr = args->setattr, .asked_us = clock_now_us()};
        enum gfs_err err = commit_once(writer, args, length_bytes, list, count, &result);
        if (err == GFS_OK) {
            pthread_mutex_lock(&writer->lock);
            write_window_committed(&writer->window, list, count);
            note_result(writer, args, &result);
            pthread_mutex_unlock(&writer->lock);
            if (length_bytes > writer->committed_end_bytes)
                writer->committed_end_bytes = length_bytes;
            return GFS_OK;
        }
        if (err == GFS_ERR_QUOTA) {
            pthread_mutex_lock(&writer->lock);
            writer->quota.applies = writer->quota.was_refused = true;
            writer->quota.allowed_bytes = 0;
            pthread_mutex_unlock(&writer->lock);
        }
        uint32_t wait_ms;
        if (err != GFS_ERR_STALE_VERSION ||
            !fs_retry(writer->fs, &retry, GFS_ERR_BUSY, 0, &wait_ms))
            return err;
        /* A pause after follow_chunks would let the next snapshot share the chunks again. */
        if (retry.tries > 1) {
            call_sleep_ms(wait_ms);
        }
        if (patient_until_ms == 0) {
            patient_until_ms =
                loop_now_ms() + min_u64(writer->fs->opts.timeout_ms / 2, REPORT_MAX_MS);
        }
        err = follow_chunks(writer, list, count, patient_until_ms);
        if (err != GFS_OK)
            return err;
    }
}

/* Both locks held. */
static bool has_synced_all(struct writer *writer)
{
    struct write_commit dirty;
    return direct_pending_end(writer->direct) == 0 && writer->filling == NULL &&
           writer->window.mutation_count == 0 &&
           write_window_commit_list(&writer->window, &dirty, 1) == 0;
}

bool writer_lock_if_idle(struct writer *writer)
{
    pthread_mutex_lock(&writer->user_lock);
    pthread_mutex_lock(&writer->lock);
    bool is_idle = writer->window.err != GFS_OK ||
                   (has_synced_all(writer) && writer->end_bytes <= writer->committed_end_bytes);
    pthread_mutex_unlock(&writer->lock);
    if (!is_idle) {
        pthread_mutex_unlock(&writer->user_lock);
    }
    return is_idle;
}

void writer_unlock_idle(struct writer *writer)
{
    pthread_mutex_unlock(&writer->user_lock);
}

enum gfs_err writer_call_if_synced(struct writer *writer, const struct call *call)
{
    pthread_mutex_lock(&writer->user_lock);
    pthread_mutex_lock(&writer->lock);
    bool is_synced = has_synced_all(writer);
    pthread_mutex_unlock(&writer->lock);
    enum gfs_err err = is_synced ? call_master(writer->fs, call) : GFS_ERR_PRECONDITION;
    pthread_mutex_unlock(&writer->user_lock);
    return err;
}
