#include "pull.h"

#include <assert.h>
#include <stddef.h>
#include <stdlib.h>
#include <string.h>

#include "chunkserver/mutation/mutation.h"
#include "common/base/base.h"

static uint32_t block_bytes(uint32_t chunk_length_bytes, uint32_t block)
{
    uint64_t start = (uint64_t)block << GFS_BLOCK_SHIFT;
    uint64_t left = chunk_length_bytes > start ? chunk_length_bytes - start : 0;

    return left < GFS_BLOCK_SIZE_BYTES ? (uint32_t)left : GFS_BLOCK_SIZE_BYTES;
}

static bool bit_is_set(const uint8_t *bits, uint32_t i)
{
    return bits && (bits[i / 8] & 1u << i % 8);
}

enum block_match { BLOCK_EQUAL, BLOCK_DIFFERS, BLOCK_NEEDS_HASH };

static enum block_match hashes_match(const struct pull_hashes *hashes, uint32_t block)
{
    static const uint8_t unknown[AUTH_SHA256_BYTES];
    size_t i = block - hashes->first_block;

    if (block < hashes->first_block || i >= hashes->count) {
        return BLOCK_NEEDS_HASH;
    }
    if (i >= hashes->ours.count || memcmp(hashes->source[i], unknown, sizeof unknown) == 0) {
        return BLOCK_DIFFERS;
    }
    const uint8_t *ours = hashes->ours.sha256s + i * AUTH_SHA256_BYTES;
    return memcmp(hashes->source[i], ours, AUTH_SHA256_BYTES) == 0 ? BLOCK_EQUAL : BLOCK_DIFFERS;
}

/* block must be within the source's length. Our bad blocks have the CRC ~0; a good one with that
 * CRC is fetched needlessly. */
static enum block_match block_match(const struct pull *pull, uint32_t block)
{
    uint32_t i = block - pull->first_block;
    bool source_is_hole = bit_is_set(pull->holes, i);

    if (i >= pull->ours.count) {
        return source_is_hole ? BLOCK_EQUAL : BLOCK_DIFFERS;
    }
    bool ours_is_hole = bit_is_set(pull->ours.holes, i);
    if (source_is_hole && ours_is_hole) {
        return BLOCK_EQUAL;
    }
    if (pull->ours.crcs[i] == UINT32_MAX || pull->crcs[i] != pull->ours.crcs[i] ||
        block_bytes(pull->length_bytes, block) !=
            block_bytes(pull->ours.chunk.length_bytes, block)) {
        return BLOCK_DIFFERS;
    }
    /* A copy has such a hole if it was deleted and begun again. */
    if (bit_is_set(pull->current, i) && !ours_is_hole) {
        return BLOCK_EQUAL;
    }
    return hashes_match(&pull->hashes, block);
}

static void pull_step(struct pull *pull);

/* ---- what the store does ---- */

static void run_stored(struct loop_task *task)
{
    struct pull *pull = container_of(task, struct pull, step.task);

    buf_unref(pull->data);
    pull->data = NULL;
    if (pull->step.err != GFS_OK)
        pull->done(pull, pull->step.err);
    else
        pull_step(pull);
}

static enum gfs_err run_store(struct pull *pull)
{
    struct store_mutation *mutation = &pull->mutation;

    memset(mutation, 0, sizeof *mutation);
    mutation->op = STORE_OP_REPAIR;
    mutation->handle = pull->handle;
    mutation->version = pull->ours.chunk.version;
    mutation->offset_bytes = pull->block << GFS_BLOCK_SHIFT;
    mutation->pieces = pull->pieces;
    mutation->piece_count = pull->run_blocks;
    for (uint32_t i = 0; i < pull->run_blocks; i++)
        mutation->length_bytes += pull->pieces[i].length_bytes;
    pull->fetched += pull->run_blocks;
    pull->fetched_bytes += mutation->length_bytes;
    pull->block += pull->run_blocks;
    return cs_step_submit(pull->cs, &pull->step, mutation, run_stored);
}

/* ---- what the source sends ---- */

static void source_call(const struct pull *pull, enum gfs_msg type, const ProtobufCMessage *msg,
                        rpc_done_fn *done, void *arg)
{
    rpc_client_call(pull->cs->control.client, pull->source,
                    &(struct rpc_call_args){.type = type,
                                            .host = pull->source_host,
                                            .msg = msg,
                                            .timeout_ms = PULL_CALL_MS,
                                            .is_named_by_peer = true,
                                            .done = done,
                                            .arg = arg});
}

void pull_ask_digest(const struct pull *pull, Gfs__DigestRequest *msg, rpc_done_fn *done, void *arg)
{
    msg->handle = pull->handle;
    msg->version = pull->version;
    msg->token = pull->token;
    msg->background = pull->background;
    source_call(pull, GFS_MSG_DIGEST, &msg->base, done, arg);
}

/* The bytes must match the CRCs in this reply and, with stands_still, in the digest. */
static enum gfs_err run_take(struct pull *pull, const struct rpc_answer *answer)
{
    const Gfs__ReadReply *reply = (const Gfs__ReadReply *)answer->msg;
    uint32_t at = 0;

    if (reply->n_crcs != pull->run_blocks)
        return GFS_ERR_PROTO;
    if (pull->stands_still && reply->version != pull->version) {
        return GFS_ERR_STALE_VERSION;
    }
    for (uint32_t i = 0; i < pull->run_blocks; i++) {
        struct store_piece *piece = &pull->pieces[i];
        uint32_t block = pull->block + i;

        piece->length_bytes = block_bytes(pull->length_bytes, block);
        if (!answer->payload || answer->payload->len_bytes < at + piece->length_bytes)
            return GFS_ERR_SHORT;
        piece->data = answer->payload->data + at;
        piece->crc = crc32c(0, piece->data, piece->length_bytes);
        if (piece->crc != reply->crcs[i] ||
            (pull->stands_still && piece->crc != pull->crcs[block - pull->first_block]))
            return GFS_ERR_CORRUPT;
        at += piece->length_bytes;
    }
    pull->data = buf_ref(answer->payload);
    return GFS_OK;
}

static void run_read(void *arg, const struct rpc_answer *answer)
{
    struct pull *pull = arg;
    enum gfs_err err = answer->err == GFS_OK ? run_take(pull, answer) : answer->err;

    if (err == GFS_OK)
        err = run_store(pull);
    if (err == GFS_OK)
        return;
    buf_unref(pull->data);
    pull->data = NULL;
    pull->done(pull, err);
}

static void run_fetch(struct pull *pull)
{
    Gfs__ReadRequest msg = GFS__READ_REQUEST__INIT;
    uint64_t left = pull->budget_bytes - pull->fetched_bytes;

    pull->run_blocks = 0;
    msg.handle = pull->handle;
    msg.version = pull->version;
    msg.token = pull->token;
    msg.offset = pull->block << GFS_BLOCK_SHIFT;
    msg.background = pull->background;
    while (pull->run_blocks < PULL_RUN_BLOCKS &&
           pull->block + pull->run_blocks < pull->first_block + pull->count &&
           block_match(pull, pull->block + pull->run_blocks) == BLOCK_DIFFERS) {
        uint32_t bytes = block_bytes(pull->length_bytes, pull->block + pull->run_blocks);

        if (pull->run_blocks > 0 && msg.length + bytes > left)
            break;
        msg.length += bytes;
        pull->run_blocks++;
    }
    source_call(pull, GFS_MSG_READ, &msg.base, run_read, pull);
}

/* ---- SHA-256, on both servers at once ---- */

static void hashes_arrived(struct pull *pull)
{
    if (--pull->hashes.pending > 0) {
        return;
    }
    enum gfs_err err = pull->step.err != GFS_OK ? pull->step.err : pull->hashes.source_err;
    if (err != GFS_OK) {
        pull->done(pull, err);
        return;
    }
    pull_step(pull);
}

static void ours_hashed(struct loop_task *task)
{
    hashes_arrived(container_of(task, struct pull, step.task));
}

/* Storage thread. */
static void ours_hash(struct storepool_job *job)
{
    struct pull *pull = container_of(job, struct pull, hashes);
    const struct store_digest_query query = {.handle = pull->handle,
                                             .first_block = pull->hashes.first_block,
                                             .count = pull->hashes.count,
                                             .sha256 = true};
    enum gfs_err err = store_digest_by(pull->cs->store, &query, &pull->hashes.ours);

    cs_step_end(pull->cs, &pull->step, err, ours_hashed);
}

static void ours_hash_dropped(struct storepool_job *job)
{
    struct pull *pull = container_of(job, struct pull, hashes);

    cs_step_end(pull->cs, &pull->step, GFS_ERR_IO, ours_hashed);
}

static enum gfs_err source_hashes_take(struct pull *pull, const Gfs__DigestReply *reply)
{
    if (pull->stands_still && reply->version != pull->version) {
        return GFS_ERR_STALE_VERSION;
    }
    if (reply->sha256s.len > (size_t)pull->hashes.count * AUTH_SHA256_BYTES) {
        return GFS_ERR_PROTO;
    }
    if (reply->sha256s.len > 0) {
        memcpy(pull->hashes.source, reply->sha256s.data, reply->sha256s.len);
    }
    return GFS_OK;
}

static void source_hashed(void *arg, const struct rpc_answer *answer)
{
    struct pull *pull = arg;

    pull->hashes.source_err = answer->err == GFS_OK
                                  ? source_hashes_take(pull, (const Gfs__DigestReply *)answer->msg)
                                  : answer->err;
    hashes_arrived(pull);
}

/* Hashes the run of undecided blocks that begins at pull->block. */
static void run_hash(struct pull *pull)
{
    Gfs__DigestRequest msg = GFS__DIGEST_REQUEST__INIT;
    uint32_t left = pull->first_block + pull->count - pull->block;

    msg.first_block = pull->block;
    msg.sha256 = true;
    while (msg.count < PULL_HASH_BLOCKS && msg.count < left &&
           block_match(pull, pull->block + msg.count) == BLOCK_NEEDS_HASH) {
        msg.count++;
    }
    assert(msg.count > 0);
    free(pull->hashes.ours.crcs);
    pull->hashes = (struct pull_hashes){.job = {.fn = ours_hash,
                                                .dropped = ours_hash_dropped,
                                                .key = pull->handle,
                                                .background = pull->background},
                                        .first_block = pull->block,
                                        .count = msg.count,
                                        .pending = 2};
    enum gfs_err err = storepool_submit(pull->cs->pool, &pull->hashes.job);
    if (err != GFS_OK) {
        pull->done(pull, err);
        return;
    }
    pull_ask_digest(pull, &msg, source_hashed, pull);
}

static void pull_step(struct pull *pull)
{
    uint32_t end = pull->first_block + pull->count;

    if (loop_now_ms() >= pull->deadline_ms || pull->cs->closed) {
        pull->done(pull, GFS_ERR_TIMEOUT);
        return;
    }
    if (mutation_is_leased(pull->cs->mutations, pull->handle, loop_now_ms())) {
        pull->done(pull, GFS_ERR_STALE_VERSION); /* the master has gone on */
        return;
    }
    while (pull->block < end && block_match(pull, pull->block) == BLOCK_EQUAL)
        pull->block++;
    if (pull->block == end || pull->fetched_bytes >= pull->budget_bytes) {
        pull->done(pull, GFS_OK);
    } else if (block_match(pull, pull->block) == BLOCK_NEEDS_HASH) {
        run_hash(pull);
    } else {
        run_fetch(pull);
    }
}

void pull_run(struct pull *pull)
{
    pull->block = pull->first_block;
    pull_step(pull);
}

/* ---- the comparison ---- */

enum gfs_err pull_take(struct pull *pull, uint32_t first_block, uint32_t count,
                       const Gfs__DigestReply *reply)
{
    uint32_t blocks = (uint32_t)block_crc_count(0, reply->chunk_length);
    uint32_t left = first_block < blocks ? blocks - first_block : 0;
    uint32_t *crcs;
    uint8_t *holes = NULL;

    if (count > 0 && count < left)
        left = count;
    if (reply->chunk_length > GFS_CHUNK_SIZE_MAX_BYTES || reply->n_crcs != left ||
        (reply->holes.len > 0 && reply->holes.len < (left + 7) / 8))
        return GFS_ERR_PROTO;
    crcs = malloc((left + 1) * sizeof *crcs);
    if (reply->holes.len > 0)
        holes = malloc(reply->holes.len);
    if (!crcs || (reply->holes.len > 0 && !holes)) {
        free(crcs);
        free(holes);
        return GFS_ERR_NO_MEMORY;
    }
    if (left > 0)
        memcpy(crcs, reply->crcs, left * sizeof *crcs);
    if (holes)
        memcpy(holes, reply->holes.data, reply->holes.len);
    pull_release(pull);
    pull->crcs = crcs;
    pull->holes = holes;
    pull->first_block = first_block;
    pull->count = left;
    pull->length_bytes = reply->chunk_length;
    return GFS_OK;
}

/* An unreadable block gets the CRC ~0. */
enum gfs_err pull_compare(struct pull *pull)
{
    /* Ask for at least one block: a count of 0 means all. */
    return store_digest(pull->cs->store, pull->handle, 0, pull->first_block,
                        pull->count > 0 ? pull->count : 1, false, &pull->ours);
}

void pull_release(struct pull *pull)
{
    free(pull->crcs);
    free(pull->holes);
    free(pull->ours.crcs);
    free(pull->hashes.ours.crcs);
    buf_unref(pull->data);
    pull->hashes.ours.crcs = NULL;
    pull->hashes.count = 0;
    pull->crcs = NULL;
    pull->holes = NULL;
    pull->ours.crcs = NULL;
    pull->data = NULL;
}
