/* Digests of a chunk's blocks, from a replica or from its data parts. Part i of k holds the blocks
 * i, i + k and so on, and therefore also the lanes i, i + k and so on. */
#include <assert.h>
#include <string.h>

#include "archive_calls.h"
#include "chunk.pb-c.h"
#include "client/lib/admin/admin.h"
#include "client/lib/path/path.h"
#include "common/coding/coding.h"

static_assert(ARCHIVE_LANES % CODE_DATA_MAX == 0, "a lane lies in one part");

struct query {
    Gfs__DigestRequest msg;
    uint8_t *first; /* where the first digest goes */
    size_t stride;  /* in digests */
};

static enum gfs_err take_digests(void *arg, const ProtobufCMessage *msg)
{
    const struct query *query = arg;
    const Gfs__DigestReply *reply = (const Gfs__DigestReply *)msg;
    const ProtobufCBinaryData digests = query->msg.lanes > 0 ? reply->lanes : reply->sha256s;
    size_t count = query->msg.lanes > 0 ? query->msg.lanes : query->msg.count;
    if (digests.len != count * AUTH_SHA256_BYTES ||
        reply->chunk_length >> GFS_BLOCK_SHIFT < query->msg.count) {
        return GFS_ERR_UNSUPPORTED;
    }
    for (size_t i = 0; i < count; i++) {
        memcpy(query->first + i * query->stride * AUTH_SHA256_BYTES,
               digests.data + i * AUTH_SHA256_BYTES, AUTH_SHA256_BYTES);
    }
    return GFS_OK;
}

static bool ask(struct gfs *fs, Gfs__Replica *const *replicas, size_t count, struct query *query,
                enum gfs_err (*take)(void *arg, const ProtobufCMessage *msg))
{
    for (size_t i = 0; i < count; i++) {
        query->msg.token = replicas[i]->token;
        if (integrity_call(fs, replicas[i], &query->msg.base, take, query) == GFS_OK) {
            return true;
        }
    }
    return false;
}

static bool digest_chunk(struct gfs *fs, const Gfs__ChunkInfo *chunk, struct archive_blocks blocks,
                         uint8_t *ret_digests)
{
    const Gfs__Stripes *stripes = chunk->stripes;
    uint32_t parts = stripes != NULL ? stripes->code >> 8 : 1;
    if (chunk->length >> GFS_BLOCK_SHIFT < blocks.count || parts == 0 ||
        ARCHIVE_LANES % parts != 0 ||
        (stripes != NULL && (stripes->has_overlay || stripes->n_parts < parts ||
                             stripes->coded_bytes >> GFS_BLOCK_SHIFT < blocks.count))) {
        return false;
    }
    bool is_done = true;
    for (uint32_t i = 0; is_done && i < parts; i++) {
        const Gfs__Part *part = stripes != NULL ? stripes->parts[i] : NULL;
        struct query query = {GFS__DIGEST_REQUEST__INIT,
                              ret_digests + (size_t)i * AUTH_SHA256_BYTES, parts};
        query.msg.handle = part != NULL ? part->handle : chunk->handle;
        query.msg.version = part != NULL ? part->version : chunk->version;
        query.msg.count = (blocks.count - i + parts - 1) / parts;
        query.msg.lanes = blocks.is_summary ? ARCHIVE_LANES / parts : 0;
        query.msg.verify = query.msg.sha256 = true;
        is_done = part != NULL ? ask(fs, part->replicas, part->n_replicas, &query, take_digests)
                               : ask(fs, chunk->replicas, chunk->n_replicas, &query, take_digests);
    }
    return is_done;
}

Gfs__ChunksReply *archive_call_chunks(struct gfs *fs, uint64_t inode, uint32_t first,
                                      uint32_t limit)
{
    Gfs__ChunksRequest msg = GFS__CHUNKS_REQUEST__INIT;
    msg.inode = inode;
    msg.first = first;
    msg.limit = limit;
    Gfs__ChunksReply *reply = NULL;
    return newer_ask(fs, GFS_MSG_CHUNKS, &msg.base, "chunks", &reply) == GFS_OK ? reply : NULL;
}

/* Each chunk is located anew, because hashing a large file outlasts its tokens. */
bool archive_call_digests(struct gfs_file *file, struct archive_blocks blocks, uint8_t *ret_digests)
{
    assert(blocks.count >= ARCHIVE_LANES);
    Gfs__ChunksReply *reply = archive_call_chunks(file->fs, file->inode, blocks.chunk, 1);
    bool is_done = reply != NULL && reply->n_chunks > 0 &&
                   reply->chunks[0]->index == blocks.chunk &&
                   digest_chunk(file->fs, reply->chunks[0], blocks, ret_digests);
    gfs__chunks_reply__free_unpacked(reply, NULL);
    return is_done;
}

/* A replica that repair has made shares nothing, but another one may. */
static enum gfs_err take_shared(void *arg, const ProtobufCMessage *msg)
{
    const struct query *query = arg;
    const ProtobufCBinaryData bits = ((const Gfs__DigestReply *)msg)->shared;
    for (size_t i = 0; bits.len == (query->msg.count + 7) / 8 && i < bits.len; i++) {
        if (bits.data[i] != 0) {
            memcpy(query->first, bits.data, bits.len);
            return GFS_OK;
        }
    }
    return GFS_ERR_UNSUPPORTED;
}

bool archive_call_shared(struct gfs *fs, const Gfs__ChunkInfo *chunk,
                         const Gfs__ChunkInfo *original, uint32_t count, uint8_t *ret_bits)
{
    struct query query = {.msg = GFS__DIGEST_REQUEST__INIT, .first = ret_bits};
    query.msg.handle = chunk->handle;
    query.msg.version = chunk->version;
    query.msg.original = original->handle;
    query.msg.original_version = original->version;
    query.msg.count = count;
    return chunk->stripes == NULL && original->stripes == NULL &&
           ask(fs, chunk->replicas, chunk->n_replicas, &query, take_shared);
}
