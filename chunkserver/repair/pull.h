/*
 * pull: fetches the blocks of a replica that differ from another server's. Floor 6. What SYNC_CHUNK
 * and CLONE_CHUNK share.
 *
 *   pull_take     what the source says of its blocks: its answer to DIGEST      (control thread)
 *   pull_compare  what we have of them                                          (storage thread)
 *   pull_run      READ from the source and REPAIR, run of blocks after run, until nothing differs
 * or budget_bytes are spent; then `done`                           (control thread)
 *
 * Different CRCs show that two blocks differ. Equal CRCs show nothing, so pull_run has both servers
 * compute the SHA-256 of such blocks. If the source is too old for that, they are fetched.
 *
 * Holes stay holes: a block past our end is not stored if it is a hole at the source; ADOPT sets
 * the length.
 */
#ifndef CHUNKSERVER_PULL_H
#define CHUNKSERVER_PULL_H

#include "chunk.pb-c.h"
#include "chunkserver/server/server.h"
#include "chunkserver/store/store.h"
#include "common/auth/auth.h"

#define PULL_RUN_BLOCKS  64u  /* fetched with one READ; enough for a bulk commit */
#define PULL_HASH_BLOCKS 128u /* hashed by one job */
#define PULL_CALL_MS     20000u

struct pull {
    /* The caller's; handle, source and deadline_ms before pull_run. */
    struct chunkserver *cs;
    uint64_t handle;
    uint32_t version; /* the source's minimum version */
    const char *source;
    const char *source_host;
    ProtobufCBinaryData token; /* for the source */
    uint64_t deadline_ms;
    uint64_t budget_bytes; /* one block is fetched at least */
    bool background;       /* the source may serve others first */
    bool stands_still;     /* the source is not written: it must stay at `version` */
    void (*done)(struct pull *pull, enum gfs_err err);

    /* the source's, from first_block on */
    uint32_t first_block;
    uint32_t count;
    uint32_t length_bytes; /* of the whole chunk */
    uint32_t *crcs;
    uint8_t *holes;
    struct store_digest ours;
    /* The caller's, and optional: bit i is set if our block i is a copy of the source's present
     * one. */
    const uint8_t *current;

    /* The latest SHA-256 comparison. */
    struct pull_hashes {
        struct storepool_job job; /* first */
        uint32_t first_block;
        uint32_t count;
        uint32_t pending; /* of the two servers */
        enum gfs_err source_err;
        uint8_t source[PULL_HASH_BLOCKS][AUTH_SHA256_BYTES]; /* zeros: unknown */
        struct store_digest ours;
    } hashes;

    uint32_t block; /* the next to look at */
    uint32_t run_blocks;
    uint32_t fetched; /* blocks so far */
    uint64_t fetched_bytes;
    struct buf *data;
    struct store_piece pieces[PULL_RUN_BLOCKS];
    struct store_mutation mutation;
    struct cs_step step;
};

/* Takes the source's digest of up to `count` blocks (0: all) from first_block, replacing the
 * previous one. PROTO, NO_MEMORY. */
enum gfs_err pull_take(struct pull *pull, uint32_t first_block, uint32_t count,
                       const Gfs__DigestReply *reply) GFS_MUST_CHECK;
enum gfs_err pull_compare(struct pull *pull) GFS_MUST_CHECK;
/* Sends the DIGEST to the source, with the pull's chunk, token and priority. */
void pull_ask_digest(const struct pull *pull, Gfs__DigestRequest *msg, rpc_done_fn *done,
                     void *arg);
void pull_run(struct pull *pull);
void pull_release(struct pull *pull);

#endif
