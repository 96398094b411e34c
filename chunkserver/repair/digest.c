/* DIGEST: the CRCs and SHA-256 digests of a replica's blocks, for comparing replicas, for
 * checksums, for a scrub of one file. On a storage thread. */
#include "digest.h"

#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "chunk.pb-c.h"
#include "common/auth/auth.h"
#include "repair_inner.h"

#define DIGEST_LANES_MAX 8U

struct digest_job {
    struct storepool_job job;
    struct chunkserver *cs;
    struct rpc_request *request;
};

void digest_window_put(uint8_t *at, const struct store_append *entry)
{
    le64_put(at, entry->producer);
    le64_put(at + 8, entry->sequence);
    le32_put(at + 16, entry->offset_bytes);
    le32_put(at + 20, entry->length_bytes);
}

void digest_window_get(const uint8_t *at, struct store_append *ret_entry)
{
    ret_entry->producer = le64_get(at);
    ret_entry->sequence = le64_get(at + 8);
    ret_entry->offset_bytes = le32_get(at + 16);
    ret_entry->length_bytes = le32_get(at + 20);
}

/* *ret_bytes is malloc'd; NULL when there is no window. */
static enum gfs_err window_pack(struct chunkserver *cs, uint64_t handle, uint8_t **ret_bytes,
                                size_t *ret_len)
{
    struct store_append *entries;
    size_t count;
    uint8_t *bytes = NULL;
    enum gfs_err err = store_window(cs->store, handle, &entries, &count);

    if (err != GFS_OK)
        return err;
    if (count > 0) {
        bytes = malloc(count * DIGEST_WINDOW_ENTRY_BYTES);
        if (!bytes) {
            free(entries);
            return GFS_ERR_NO_MEMORY;
        }
    }
    for (size_t i = 0; i < count; i++)
        digest_window_put(bytes + i * DIGEST_WINDOW_ENTRY_BYTES, &entries[i]);
    free(entries);
    *ret_bytes = bytes;
    *ret_len = count * DIGEST_WINDOW_ENTRY_BYTES;
    return GFS_OK;
}

static void digest_answer(struct chunkserver *cs, struct rpc_request *request,
                          const struct store_digest *digest)
{
    const Gfs__DigestRequest *msg = (const Gfs__DigestRequest *)request->msg;
    Gfs__DigestReply reply = GFS__DIGEST_REPLY__INIT;
    struct rpc_piece piece = {NULL, 0};
    struct rpc_payload payload = {&piece, 1, free, NULL};
    uint8_t *bytes = NULL;
    enum gfs_err err = GFS_OK;

    if (msg->window)
        err = window_pack(cs, msg->handle, &bytes, &piece.len_bytes);
    if (err != GFS_OK) {
        cs_reply_error(cs, request, err, NULL);
        return;
    }
    reply.version = digest->chunk.version;
    reply.serial = digest->chunk.serial;
    reply.chunk_length = digest->chunk.length_bytes;
    reply.corrupt = digest->chunk.corrupt;
    reply.crcs = digest->crcs;
    reply.n_crcs = digest->count;
    reply.incoming = digest->chunk.incoming;
    uint8_t lanes[DIGEST_LANES_MAX * AUTH_SHA256_BYTES];
    if (msg->sha256 && msg->lanes > 0 && msg->lanes <= DIGEST_LANES_MAX &&
        auth_sha256_lanes(digest->sha256s, digest->count, msg->lanes, lanes)) {
        reply.lanes = (ProtobufCBinaryData){(size_t)msg->lanes * AUTH_SHA256_BYTES, lanes};
        reply.n_crcs = 0;
    } else if (msg->sha256) {
        reply.sha256s.data = digest->sha256s;
        reply.sha256s.len = (size_t)digest->count * AUTH_SHA256_BYTES;
    }
    if (msg->unchanged_since != 0) {
        reply.unchanged.data = digest->unchanged;
        reply.unchanged.len = (digest->count + 7) / 8;
    }
    if (msg->holes) {
        reply.holes.data = digest->holes;
        reply.holes.len = (digest->count + 7) / 8;
    }
    piece.data = payload.arg = bytes;
    cs_reply(cs, request, &reply.base, bytes ? &payload : NULL);
}

/* Whether the replica is good, and has the blocks. */
static enum gfs_err check_whole(struct chunkserver *cs, uint64_t handle, uint32_t version,
                                uint32_t blocks)
{
    struct store_chunk chunk;
    enum gfs_err err = store_chunk_get(cs->store, handle, &chunk);
    if (err == GFS_OK && (chunk.version < version || chunk.corrupt || chunk.incoming ||
                          chunk.length_bytes >> GFS_BLOCK_SHIFT < blocks)) {
        return GFS_ERR_STALE_VERSION;
    }
    return err;
}

static enum gfs_err check_both(struct chunkserver *cs, const Gfs__DigestRequest *msg)
{
    enum gfs_err err = check_whole(cs, msg->handle, msg->version, msg->count);
    return err == GFS_OK ? check_whole(cs, msg->original, msg->original_version, msg->count) : err;
}

/* A chunk that is deleted meanwhile would look like holes, so they are checked twice. */
static void answer_shared(struct chunkserver *cs, struct rpc_request *request)
{
    const Gfs__DigestRequest *msg = (const Gfs__DigestRequest *)request->msg;
    uint8_t bits[(GFS_CHUNK_SIZE_MAX_BYTES >> GFS_BLOCK_SHIFT) / 8] = {0};
    enum gfs_err err = msg->count <= 8 * sizeof bits ? check_both(cs, msg) : GFS_ERR_RANGE;
    if (err == GFS_OK) {
        err = store_shared_blocks(cs->store, (uint64_t[]){msg->handle, msg->original}, msg->count,
                                  bits);
    }
    if (err == GFS_OK) {
        err = check_both(cs, msg);
    }
    if (err != GFS_OK) {
        cs_reply_error(cs, request, err, NULL);
        return;
    }
    Gfs__DigestReply reply = GFS__DIGEST_REPLY__INIT;
    reply.shared = (ProtobufCBinaryData){(msg->count + 7) / 8, bits};
    cs_reply(cs, request, &reply.base, NULL);
}

static void digest_run(struct storepool_job *base)
{
    struct digest_job *job = (struct digest_job *)base;
    struct chunkserver *cs = job->cs;
    struct rpc_request *request = job->request;
    const Gfs__DigestRequest *msg = (const Gfs__DigestRequest *)request->msg;
    const struct store_digest_query query = {.handle = msg->handle,
                                             .min_version = msg->version,
                                             .first_block = msg->first_block,
                                             .count = msg->count,
                                             .unchanged_since = msg->unchanged_since,
                                             .verify = msg->verify,
                                             .sha256 = msg->sha256};
    struct store_digest digest = {0};
    enum gfs_err err = GFS_ERR_TIMEOUT;

    free(job);
    if (msg->original != 0) {
        answer_shared(cs, request);
        return;
    }
    if (loop_now_ms() < request->deadline_ms)
        err = store_digest_by(cs->store, &query, &digest);
    if (err == GFS_OK) {
        err = rights_check_version(rights_who(cs->options->auth, request), request,
                                   digest.chunk.version);
    }
    if (err == GFS_OK) {
        digest_answer(cs, request, &digest);
    } else if (err == GFS_ERR_CORRUPT) {
        char detail[64];

        cs_chunk_bad(cs, msg->handle);
        snprintf(detail, sizeof detail, "block %u", digest.bad_block);
        cs_reply_error(cs, request, err, detail);
    } else {
        cs_reply_error(cs, request, err, NULL);
    }
    free(digest.crcs);
}

void digest_serve(struct chunkserver *cs, struct rpc_request *take_request)
{
    const Gfs__DigestRequest *msg = (const Gfs__DigestRequest *)take_request->msg;
    struct digest_job *job = calloc(1, sizeof *job);
    enum gfs_err err = job ? GFS_OK : GFS_ERR_NO_MEMORY;

    if (job) {
        job->job.fn = digest_run;
        job->job.key = msg->handle;
        job->job.background = msg->background;
        job->cs = cs;
        job->request = take_request;
        err = storepool_submit(cs->pool, &job->job);
    }
    if (err != GFS_OK) {
        free(job);
        cs_reply_error(cs, take_request, err, "too many reads are waiting");
    }
}
