#include "pull.h"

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

/* block must be within the source's length. Our bad blocks have the CRC ~0; a good one with that
 * CRC is fetched needlessly. */
static bool block_differs(const struct pull *pull, uint32_t block)
{
    uint32_t i = block - pull->first_block;
    bool hole = bit_is_set(pull->holes, i);

    if (i >= pull->ours.count)
        return !hole;
    if (hole && bit_is_set(pull->ours.holes, i))
        return false;
    if (pull->ours.crcs[i] == UINT32_MAX)
        return true;
    return pull->crcs[i] != pull->ours.crcs[i] ||
           block_bytes(pull->length_bytes, block) !=
               block_bytes(pull->ours.chunk.length_bytes, block);
}

static void pull_step(struct pull *pull);

/* ---- what the store does ---- */

static void run_stored(struct loop_task *task)
{
    struct pull *pull = (struct pull *)((char *)task - offsetof(struct pull, task));

    buf_unref(pull->data);
    pull->data = NULL;
    if (pull->err != GFS_OK)
        pull->done(pull, pull->err);
    else
        pull_step(pull);
}

/* Committer thread. */
static void run_done(struct store_mutation *mutation, enum gfs_err err)
{
    struct pull *pull = mutation->arg;

    pull->err = err;
    pull->task.fn = run_stored;
    loop_post(pull->cs->control.loop, &pull->task);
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
    mutation->done = run_done;
    mutation->arg = pull;
    pull->fetched += pull->run_blocks;
    pull->fetched_bytes += mutation->length_bytes;
    pull->block += pull->run_blocks;
    return store_submit(pull->cs->store, mutation);
}

/* ---- what the source sends ---- */

/* The bytes must match the CRCs in this reply and, with stands_still, in the digest. */
static enum gfs_err run_take(struct pull *pull, const struct rpc_answer *answer)
{
    const Gfs__ReadReply *reply = (const Gfs__ReadReply *)answer->msg;
    uint32_t at = 0;

    if (reply->n_crcs != pull->run_blocks)
        return GFS_ERR_PROTO;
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
           block_differs(pull, pull->block + pull->run_blocks)) {
        uint32_t bytes = block_bytes(pull->length_bytes, pull->block + pull->run_blocks);

        if (pull->run_blocks > 0 && msg.length + bytes > left)
            break;
        msg.length += bytes;
        pull->run_blocks++;
    }
    rpc_client_call(pull->cs->control.client, pull->source,
                    &(struct rpc_call_args){.type = GFS_MSG_READ,
                                            .host = pull->source_host,
                                            .msg = &msg.base,
                                            .timeout_ms = PULL_CALL_MS,
                                            .is_named_by_peer = true,
                                            .done = run_read,
                                            .arg = pull});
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
    while (pull->block < end && !block_differs(pull, pull->block))
        pull->block++;
    if (pull->block < end && pull->fetched_bytes < pull->budget_bytes)
        run_fetch(pull);
    else
        pull->done(pull, GFS_OK);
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
    uint32_t blocks =
        (uint32_t)(((uint64_t)reply->chunk_length + GFS_BLOCK_SIZE_BYTES - 1) >> GFS_BLOCK_SHIFT);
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
    buf_unref(pull->data);
    pull->crcs = NULL;
    pull->holes = NULL;
    pull->ours.crcs = NULL;
    pull->data = NULL;
}
