/* The requests to the master about a chunk's parts. */
#include <stdio.h>
#include <string.h>
#include <sys/param.h>

#include "direct.pb-c.h"
#include "direct_chunk.h"

static bool is_valid(const Gfs__StripesReserveReply *reply, struct code code)
{
    bool is_sane = reply->n_servers == code_parts(code) && reply->least >= code.data &&
                   reply->least <= code_parts(code);
    for (size_t i = 0; is_sane && i < reply->n_servers; i++) {
        is_sane = reply->servers[i]->server.len == GFS_UUID_BYTES &&
                  strlen(reply->servers[i]->addr) < ADDR_TEXT_MAX_BYTES;
    }
    return is_sane;
}

static enum gfs_err reserve_take(void *arg, const ProtobufCMessage *msg)
{
    const Gfs__StripesReserveReply *reply = (const Gfs__StripesReserveReply *)msg;
    struct direct_chunk *chunk = arg;
    struct code code;
    if (reply->first == 0) {
        return chunk->first == 0 ? GFS_OK : GFS_ERR_STALE_VERSION;
    }
    if (!code_from_number(reply->code, &code) || !is_valid(reply, code) ||
        (chunk->first != 0 && (reply->first != chunk->first || !code_equal(code, chunk->code)))) {
        return GFS_ERR_PROTO;
    }
    for (size_t i = 0; i < reply->n_servers; i++) {
        struct direct_server *server = &chunk->servers[i];
        memcpy(server->id, reply->servers[i]->server.data, GFS_UUID_BYTES);
        (void)snprintf(server->addr, sizeof(server->addr), "%s", reply->servers[i]->addr);
        attr_take_pass(reply->servers[i], &server->pass);
    }
    if (chunk->first == 0) {
        chunk->first = reply->first;
        chunk->code = code;
        chunk->stream = (struct part_stream){.part_count = code_parts(code),
                                             .least = reply->least,
                                             .burst = direct_chunk_burst(chunk),
                                             .timeout_ms = chunk->fs->opts.timeout_ms};
    }
    return GFS_OK;
}

/* What the chunk has, or will have by the caller's promise. */
static uint32_t least_bytes(const struct direct_chunk *chunk)
{
    const struct direct_args *file = chunk->file;
    uint64_t begin = (uint64_t)chunk->index * file->chunk_size_bytes;
    return chunk->is_closed || file->end <= begin
               ? chunk->length_bytes
               : (uint32_t)MIN(file->end - begin, file->chunk_size_bytes);
}

enum gfs_err direct_reserve(struct direct_chunk *chunk, const struct direct_failed *failed)
{
    const struct direct_args *file = chunk->file;
    ProtobufCBinaryData ids[CODE_PARTS_MAX];
    Gfs__StripesReserveRequest msg = GFS__STRIPES_RESERVE_REQUEST__INIT;
    msg.inode = file->inode;
    msg.index = chunk->index;
    msg.code = file->code;
    msg.length = least_bytes(chunk);
    msg.failed = ids;
    msg.n_failed = MIN(failed->count, CODE_PARTS_MAX);
    for (size_t i = 0; i < msg.n_failed; i++) {
        ids[i] = (ProtobufCBinaryData){GFS_UUID_BYTES, (uint8_t *)failed->ids[i]};
    }
    msg.first = chunk->first;
    msg.context = context_msg(*file->context);
    const struct call call = {.type = GFS_MSG_STRIPES_RESERVE,
                              .msg = &msg.base,
                              .take = reserve_take,
                              .arg = chunk,
                              .what = "write",
                              .path = file->path,
                              .context = *file->context};
    enum gfs_err err = call_master(file->fs, &call);
    return err == GFS_ERR_VERSION && chunk->first == 0 ? GFS_OK : err; /* an older master */
}

enum gfs_err direct_commit(const struct direct_chunk *chunk, uint32_t stored, int64_t written_ns)
{
    const struct direct_args *file = chunk->file;
    uint8_t id[FS_ID_BYTES];
    Gfs__StripesCommitRequest msg = GFS__STRIPES_COMMIT_REQUEST__INIT;
    msg.inode = file->inode;
    msg.first = chunk->first;
    msg.length = chunk->length_bytes;
    msg.stored = stored;
    msg.written_ns = written_ns;
    msg.op_id = fs_make_id(file->fs, id);
    msg.context = context_msg(*file->context);
    const struct call call = {.type = GFS_MSG_STRIPES_COMMIT,
                              .msg = &msg.base,
                              .what = "commit",
                              .path = file->path,
                              .context = *file->context};
    return call_master(file->fs, &call);
}
