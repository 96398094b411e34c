/* Calls of gfs.h that ask chunkservers about the bytes they hold: checksums and scrubbing. */
#include <semaphore.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/param.h>

#include "chunk.pb-c.h"
#include "client/lib/admin/admin.h"
#include "client/lib/file/file.h"
#include "client/lib/session/session.h"
#include "common/auth/auth.h"
#include "common/base/base.h"
#include "common/coding/coding.h"
#include "master.pb-c.h"
#include "path.h"

#define INTEGRITY_TIMEOUT_MS 60000u /* a whole chunk is read */
#define INTEGRITY_PORT       7401
#define INTEGRITY_TRIES      5u

_Static_assert(GFS_FINGERPRINT_BYTES == AUTH_DIGEST_BYTES, "a fingerprint is a SHA-256");

/* ---- one call to a chunkserver ----------------------------------------------------------------
 */

struct server_wait {
    call_take_fn *take; /* NULL: nothing is wanted */
    void *arg;
    void *data; /* gets the payload, which must have data_bytes; NULL: none is wanted */
    size_t data_bytes;
    sem_t answered;
    enum gfs_err err;
    char detail[RPC_DETAIL_MAX_BYTES];
};

static void server_done(void *arg, const struct rpc_answer *answer)
{
    struct server_wait *wait = arg;
    bool takes = answer->err == GFS_OK && wait->take != NULL;
    wait->err = takes ? wait->take(wait->arg, answer->msg) : answer->err;
    if (wait->err == GFS_OK && wait->data != NULL) {
        if (answer->payload != NULL && answer->payload->len_bytes == wait->data_bytes) {
            memcpy(wait->data, answer->payload->data, wait->data_bytes);
        } else {
            wait->err = GFS_ERR_PROTO;
        }
    }
    snprintf(wait->detail, sizeof(wait->detail), "%s", answer->detail);
    sem_post(&wait->answered);
}

static enum gfs_err call_server(struct gfs *fs, const char *addr, const char *host,
                                enum gfs_msg type, const ProtobufCMessage *msg,
                                struct server_wait *wait)
{
    sem_init(&wait->answered, 0, 0);
    rpc_client_call(fs->rpc, addr,
                    &(struct rpc_call_args){.type = type,
                                            .msg = msg,
                                            .timeout_ms = INTEGRITY_TIMEOUT_MS,
                                            .host = host,
                                            .done = server_done,
                                            .arg = wait});
    while (sem_wait(&wait->answered) != 0) {
        /* a signal */
    }
    sem_destroy(&wait->answered);
    return wait->err;
}

enum gfs_err integrity_call(struct gfs *fs, const Gfs__Replica *replica,
                            const ProtobufCMessage *msg, call_take_fn *take, void *arg)
{
    struct server_wait wait = {.take = take, .arg = arg};
    struct token_pass pass;
    attr_take_pass(replica, &pass);
    return call_server(fs, replica->addr, pass.host, GFS_MSG_DIGEST, msg, &wait);
}

/* After a failure that overload can cause, waits for the next try. False: give up. */
static bool back_off(struct gfs *fs, struct retry *retry, enum gfs_err err)
{
    uint32_t wait_ms;
    if (!fs_retry(fs, retry, err, 0, &wait_ms)) {
        return false;
    }
    call_sleep_ms(wait_ms);
    return true;
}

/* Has one replica read and verify the whole chunk. */
static enum gfs_err verify_replica(struct gfs *fs, const Gfs__ChunkInfo *chunk,
                                   const Gfs__Replica *replica, bool wants_sha256,
                                   struct server_wait *wait)
{
    struct token_pass pass;
    attr_take_pass(replica, &pass);
    Gfs__DigestRequest msg = GFS__DIGEST_REQUEST__INIT;
    msg.handle = chunk->handle;
    msg.version = chunk->version;
    msg.verify = true;
    msg.sha256 = wants_sha256;
    msg.token = attr_give_token(&pass.token);
    return call_server(fs, replica->addr, pass.host, GFS_MSG_DIGEST, &msg.base, wait);
}

/* ---- checksums ---------------------------------------------------------------------------------
 */

struct digest {
    bool wants_sha256;
    uint32_t length_bytes;
    uint32_t count;
    uint32_t *crcs;
    const uint8_t *sha256s; /* in the allocation of crcs; NULL: the server sent none */
};

static enum gfs_err digest_take(void *arg, const ProtobufCMessage *msg)
{
    const Gfs__DigestReply *reply = (const Gfs__DigestReply *)msg;
    struct digest *out = arg;
    uint64_t blocks = ((uint64_t)reply->chunk_length + GFS_BLOCK_SIZE_BYTES - 1) >> GFS_BLOCK_SHIFT;
    if (reply->n_crcs != blocks ||
        (reply->sha256s.len != 0 && reply->sha256s.len != blocks * AUTH_DIGEST_BYTES))
        return GFS_ERR_PROTO;
    out->crcs = malloc((blocks + 1) * sizeof(*out->crcs) + reply->sha256s.len);
    if (out->crcs == NULL)
        return GFS_ERR_NO_MEMORY;
    if (blocks > 0)
        memcpy(out->crcs, reply->crcs, blocks * sizeof(*out->crcs));
    if (reply->sha256s.len > 0) {
        out->sha256s = memcpy(out->crcs + blocks, reply->sha256s.data, reply->sha256s.len);
    }
    out->count = (uint32_t)blocks;
    out->length_bytes = reply->chunk_length;
    return GFS_OK;
}

/* Gets the digest from the first good replica that answers. CORRUPT only if `goal` replicas are
 * corrupt: an absent one may still be good. */
static enum gfs_err chunk_digest(struct gfs *fs, const char *path, const Gfs__ChunkInfo *chunk,
                                 struct digest *ret_digest)
{
    struct server_wait wait = {.take = digest_take, .arg = ret_digest};
    enum gfs_err err = GFS_ERR_NO_REPLICA;
    uint32_t bad = 0;
    for (uint32_t i = 0; i < chunk->n_replicas; i++) {
        if (chunk->replicas[i]->state != GFS__REPLICA_STATE__REPLICA_OK)
            continue;
        err = verify_replica(fs, chunk, chunk->replicas[i], ret_digest->wants_sha256, &wait);
        if (err == GFS_OK)
            return GFS_OK;
        bad += err == GFS_ERR_CORRUPT;
    }
    if (err == GFS_ERR_CORRUPT && bad < chunk->goal)
        err = GFS_ERR_NO_REPLICA;
    return failure_set(err, "checksum %s: chunk %u (handle %016llx): no good replica answered: %s",
                       path, chunk->index, (unsigned long long)chunk->handle, gfs_err_text(err));
}

/* A chunk being written may get a new version after the master's reply, which invalidates our
 * token, and a replica may move to another server: then ask the master again. */
static enum gfs_err
with_new_tokens(struct gfs *fs, const char *path,
                enum gfs_err (*once)(struct gfs *fs, const char *path, void *out), void *out)
{
    struct retry retry;
    uint32_t tries = 0;
    enum gfs_err err;
    retry_init(&retry, loop_now_ms(), fs->opts.timeout_ms);
    do { /* a few tries at least: one of a large file may outlast the timeout */
        err = once(fs, path, out);
    } while ((err == GFS_ERR_TOKEN || err == GFS_ERR_NO_CHUNK) &&
             (++tries < INTEGRITY_TRIES ||
              (err == GFS_ERR_TOKEN && back_off(fs, &retry, GFS_ERR_BUSY))));
    return err != GFS_ERR_TOKEN ? err
                                : failure_set(GFS_ERR_BUSY, "%s: the file is being modified", path);
}

struct sum {
    struct gfs *fs;
    struct gfs_file *file; /* to read blocks that are only partly committed */
    const char *path;
    struct auth_fingerprint *fingerprint; /* NULL: only the CRC is wanted */
    uint32_t crc;
    uint64_t len_bytes;
    bool awaits_replica; /* of the last chunk that was looked at */
};

static void sum_add(struct sum *sum, uint32_t crc, uint64_t len_bytes)
{
    sum->crc = crc32c_combine(sum->crc, crc, len_bytes);
    sum->len_bytes += len_bytes;
}

static void sum_zeros_to(struct sum *sum, uint64_t offset)
{
    if (sum->fingerprint != NULL) {
        auth_fingerprint_add(sum->fingerprint, NULL, offset - sum->len_bytes);
    }
    sum->crc = crc32c_zeros(sum->crc, offset - sum->len_bytes);
    sum->len_bytes = offset;
}

static enum gfs_err sum_read(struct sum *sum, uint32_t len_bytes)
{
    uint64_t end = sum->len_bytes + len_bytes;
    gfs_seek(sum->file, sum->len_bytes);
    while (sum->len_bytes < end) {
        const void *bytes = NULL;
        size_t got = 0;
        enum gfs_err err = gfs_read_borrow(sum->file, end - sum->len_bytes, &bytes, &got);
        if (err != GFS_OK) {
            return err;
        }
        if (got == 0) {
            return failure_set(GFS_ERR_BUSY, "checksum %s: the file changed meanwhile", sum->path);
        }
        if (sum->fingerprint != NULL) {
            auth_fingerprint_add(sum->fingerprint, bytes, got);
        }
        sum_add(sum, crc32c(0, bytes, got), got);
    }
    return GFS_OK;
}

/* Adds the blocks that the server's digest stands for, and reads the rest. */
static enum gfs_err sum_blocks(struct sum *sum, const struct digest *digest, uint32_t committed)
{
    for (uint32_t at = 0; at < committed; at += GFS_BLOCK_SIZE_BYTES) {
        size_t block = at >> GFS_BLOCK_SHIFT;
        uint32_t wanted = MIN(committed - at, GFS_BLOCK_SIZE_BYTES);
        uint32_t stored = MIN(digest->length_bytes - at, GFS_BLOCK_SIZE_BYTES);
        bool lacks_sha256 = digest->sha256s == NULL || wanted < GFS_BLOCK_SIZE_BYTES;
        if (wanted != stored || (sum->fingerprint != NULL && lacks_sha256)) {
            return sum_read(sum, committed - at);
        }
        if (sum->fingerprint != NULL) {
            auth_fingerprint_add_block(sum->fingerprint,
                                       digest->sha256s + block * AUTH_DIGEST_BYTES);
        }
        sum_add(sum, digest->crcs[block], wanted);
    }
    return GFS_OK;
}

/* A new leader, or one that suspects busy servers, may list no replica for a moment. */
static bool has_only_absent_replicas(const Gfs__ChunkInfo *chunk)
{
    for (uint32_t i = 0; i < chunk->n_replicas; i++) {
        if (chunk->replicas[i]->state == GFS__REPLICA_STATE__REPLICA_OK ||
            chunk->replicas[i]->state == GFS__REPLICA_STATE__REPLICA_CORRUPT) {
            return false;
        }
    }
    return true;
}

/* The first `committed` bytes of the chunk. */
static enum gfs_err sum_chunk(struct sum *sum, const Gfs__ChunkInfo *chunk, uint32_t committed)
{
    struct digest digest = {.wants_sha256 = sum->fingerprint != NULL};
    enum gfs_err err = GFS_OK;
    if (digest.wants_sha256 && committed < GFS_BLOCK_SIZE_BYTES) {
        return sum_read(sum, committed);
    }
    if (committed > 0) {
        sum->awaits_replica = has_only_absent_replicas(chunk);
        struct retry retry;
        retry_init(&retry, loop_now_ms(), sum->fs->opts.timeout_ms);
        do { /* NO_REPLICA is the master's verdict, which asking the same servers cannot change */
            err = chunk_digest(sum->fs, sum->path, chunk, &digest);
        } while (err != GFS_ERR_NO_REPLICA && back_off(sum->fs, &retry, err));
    }
    if (err == GFS_OK && digest.length_bytes < committed)
        err = failure_set(GFS_ERR_SHORT, "checksum %s: chunk %u is short", sum->path, chunk->index);
    if (err == GFS_OK) {
        err = sum_blocks(sum, &digest, committed);
    }
    free(digest.crcs);
    return err;
}

static enum gfs_err sum_file(struct sum *sum, const struct gfs_attr *attr,
                             const Gfs__ChunksReply *all)
{
    enum gfs_err err = GFS_OK;
    for (size_t i = 0; i < all->n_chunks && err == GFS_OK; i++) {
        const Gfs__ChunkInfo *chunk = all->chunks[i];
        uint64_t start = (uint64_t)chunk->index * attr->chunk_size_bytes;
        if (start >= attr->size_bytes) {
            break;
        }
        uint64_t span = attr->size_bytes - start;
        span = span < attr->chunk_size_bytes ? span : attr->chunk_size_bytes;
        uint32_t committed = (uint32_t)MIN(span, chunk->length);
        /* No server has all of a chunk with parts, so it is read. */
        bool has_parts = chunk->stripes != NULL && chunk->stripes->n_parts > 0;
        sum_zeros_to(sum, start);
        err = has_parts ? sum_read(sum, committed) : sum_chunk(sum, chunk, committed);
    }
    sum_zeros_to(sum, attr->size_bytes);
    return err;
}

static enum gfs_err sum_once(struct gfs *fs, const char *path, void *out)
{
    struct sum *ret_sum = out;
    struct sum sum = {.fs = fs, .path = path, .fingerprint = ret_sum->fingerprint};
    Gfs__ChunksReply *all = NULL;
    struct gfs_attr attr;
    enum gfs_err err = gfs_open(fs, path, GFS_OPEN_READ, NULL, &sum.file);
    if (err != GFS_OK)
        return err;
    if (sum.fingerprint != NULL) {
        auth_fingerprint_reset(sum.fingerprint);
    }
    err = gfs_fstat(sum.file, &attr);
    if (err == GFS_OK)
        err = file_chunks(sum.file, &all);
    if (err == GFS_OK)
        err = sum_file(&sum, &attr, all);
    gfs__chunks_reply__free_unpacked(all, NULL);
    gfs_abandon(sum.file);
    ret_sum->crc = sum.crc;
    ret_sum->len_bytes = sum.len_bytes;
    ret_sum->awaits_replica = err == GFS_ERR_NO_REPLICA && sum.awaits_replica;
    return err;
}

static enum gfs_err sum_path(struct gfs *fs, const char *path, struct sum *sum)
{
    struct retry retry;
    enum gfs_err err;
    retry_init(&retry, loop_now_ms(), fs->opts.timeout_ms);
    do {
        err = with_new_tokens(fs, path, sum_once, sum);
    } while (err == GFS_ERR_NO_REPLICA && sum->awaits_replica &&
             back_off(fs, &retry, GFS_ERR_BUSY));
    return err;
}

enum gfs_err gfs_checksum(struct gfs *fs, const char *path, uint32_t *ret_crc,
                          uint64_t *ret_size_bytes)
{
    struct sum sum = {0};
    enum gfs_err err = sum_path(fs, path, &sum);
    if (err == GFS_OK) {
        *ret_crc = sum.crc;
        *ret_size_bytes = sum.len_bytes;
    }
    return err;
}

enum gfs_err gfs_fingerprint(struct gfs *fs, const char *path,
                             uint8_t ret_digest[GFS_FINGERPRINT_BYTES], uint64_t *ret_size_bytes)
{
    struct sum sum = {.fingerprint = auth_fingerprint_new(false)};
    enum gfs_err err = sum.fingerprint != NULL ? sum_path(fs, path, &sum) : GFS_OK;
    if (err == GFS_OK &&
        (sum.fingerprint == NULL || !auth_fingerprint_get(sum.fingerprint, ret_digest))) {
        err = failure_set(GFS_ERR_NO_MEMORY, "checksum %s: out of memory", path);
    }
    auth_fingerprint_free(sum.fingerprint);
    if (err == GFS_OK) {
        *ret_size_bytes = sum.len_bytes;
    }
    return err;
}

/* ---- scrubbing ---------------------------------------------------------------------------------
 */

static enum gfs_err scrub_chunk(struct gfs *fs, const char *path, const Gfs__ChunkInfo *chunk,
                                uint64_t *replicas, uint64_t *bad)
{
    for (uint32_t i = 0; chunk->handle != 0 && i < chunk->n_replicas; i++) {
        const Gfs__Replica *replica = chunk->replicas[i];
        struct server_wait wait = {0};
        if (replica->state == GFS__REPLICA_STATE__REPLICA_CORRUPT) {
            ++*bad; /* the master knows, and its repair has begun */
            ++*replicas;
        }
        if (replica->state != GFS__REPLICA_STATE__REPLICA_OK)
            continue;
        struct retry retry;
        enum gfs_err err;
        retry_init(&retry, loop_now_ms(), fs->opts.timeout_ms);
        do {
            err = verify_replica(fs, chunk, replica, false, &wait);
        } while (back_off(fs, &retry, err));
        if (err == GFS_ERR_NO_CHUNK && chunk->length == 0)
            continue; /* placed there, and nobody has written to it yet */
        if (err == GFS_ERR_CORRUPT) {
            ++*bad;
            if (replica->server.len == GFS_UUID_BYTES)
                fs_report_bad(fs, chunk->handle, chunk->version, replica->server.data, err);
        } else if (err != GFS_OK) {
            return failure_set(err, "scrub %s: chunk %u on %s: %s%s%s", path, chunk->index,
                               replica->addr, gfs_err_text(err), wait.detail[0] != '\0' ? ": " : "",
                               wait.detail);
        }
        ++*replicas;
    }
    return GFS_OK;
}

struct scrubbed {
    uint64_t replicas, bad;
};

/* Sets *inout_is_lost if too little of the chunk could be checked to read it. */
static enum gfs_err scrub_layout(struct gfs *fs, const char *path, Gfs__ChunkInfo chunk,
                                 struct scrubbed *scrubbed, bool *inout_is_lost)
{
    const Gfs__Stripes *stripes = chunk.stripes;
    uint64_t before = scrubbed->replicas;
    enum gfs_err err = scrub_chunk(fs, path, &chunk, &scrubbed->replicas, &scrubbed->bad);
    *inout_is_lost |= chunk.length > 0 && scrubbed->replicas == before &&
                      (stripes == NULL || stripes->has_overlay);
    struct code code;
    if (stripes == NULL || !code_from_number(stripes->code, &code)) {
        return err;
    }
    /* A part is scrubbed like a chunk with the same index and length. */
    uint32_t missing = 0;
    for (uint32_t i = 0; err == GFS_OK && i < MIN(stripes->n_parts, code_parts(code)); i++) {
        const Gfs__Part *part = stripes->parts[i];
        chunk.handle = part->handle;
        chunk.version = part->version;
        chunk.replicas = part->replicas;
        chunk.n_replicas = part->n_replicas;
        before = scrubbed->replicas;
        err = scrub_chunk(fs, path, &chunk, &scrubbed->replicas, &scrubbed->bad);
        missing += scrubbed->replicas == before && code_part_bytes(code, stripes->length, i) > 0;
    }
    *inout_is_lost |= missing > code.parity;
    return err;
}

static enum gfs_err scrub_once(struct gfs *fs, const char *path, void *out)
{
    struct scrubbed *scrubbed = out;
    Gfs__ChunksReply *all = NULL;
    *scrubbed = (struct scrubbed){0};
    enum gfs_err err = file_chunks_at(fs, "chunks of", path, false, &all);
    bool is_lost = false;
    for (size_t i = 0; err == GFS_OK && i < all->n_chunks; i++) {
        err = scrub_layout(fs, path, *all->chunks[i], scrubbed, &is_lost);
    }
    gfs__chunks_reply__free_unpacked(all, NULL);
    if (err == GFS_OK && is_lost && scrubbed->bad == 0) {
        return failure_set(
            GFS_ERR_NO_REPLICA,
            "scrub %s: a chunk has no replica, or too few parts, on the chunkservers "
            "that are up",
            path);
    }
    return err;
}

enum gfs_err gfs_scrub_file(struct gfs *fs, const char *path, uint64_t *ret_replicas,
                            uint64_t *ret_bad)
{
    struct scrubbed scrubbed = {0};
    enum gfs_err err = with_new_tokens(fs, path, scrub_once, &scrubbed);
    if (err == GFS_OK) {
        *ret_replicas = scrubbed.replicas;
        *ret_bad = scrubbed.bad;
    }
    return err;
}

enum gfs_err gfs_scrub_server(struct gfs *fs, const char *server, bool start,
                              struct gfs_scrub *ret_scrub)
{
    char addr[ADDR_TEXT_MAX_BYTES];
    struct gfs_scrub scrub;
    struct server_wait wait = {.take = reply_scrub, .arg = &scrub};
    Gfs__ScrubRequest msg = GFS__SCRUB_REQUEST__INIT;
    enum gfs_err err = addr_resolve(server, INTEGRITY_PORT, addr);
    if (err != GFS_OK)
        return failure_set(err, "scrub %s: not an address of a chunkserver", server);
    msg.start = start;
    err = call_server(fs, addr, NULL, GFS_MSG_SCRUB, &msg.base, &wait);
    if (err != GFS_OK)
        return failure_set(err, "scrub %s: %s%s%s; see `gfsctl servers`", server, gfs_err_text(err),
                           wait.detail[0] != '\0' ? ": " : "", wait.detail);
    *ret_scrub = scrub;
    return GFS_OK;
}

/* ---- salvage ---- */

static enum gfs_err salvage_take(void *arg, const ProtobufCMessage *msg)
{
    const Gfs__ReadReply *reply = (const Gfs__ReadReply *)msg;
    *(uint32_t *)arg = reply->n_crcs == 1 ? reply->crcs[0] : 0;
    return reply->n_crcs == 1 ? GFS_OK : GFS_ERR_PROTO;
}

static enum gfs_err salvage_replica(struct gfs *fs, const struct location *location, uint32_t index,
                                    const struct read_piece *piece, uint8_t *ret_bytes)
{
    const struct location_replica *replica = &location->replicas[index];
    uint32_t crc = 0;
    struct server_wait wait = {.take = salvage_take,
                               .arg = &crc,
                               .data = ret_bytes,
                               .data_bytes = piece->length_bytes};
    Gfs__ReadRequest msg = GFS__READ_REQUEST__INIT;
    msg.handle = location->handle;
    msg.version = location->version;
    msg.offset = piece->chunk_offset;
    msg.length = piece->length_bytes;
    msg.salvage = msg.unsettled = true;
    msg.token = attr_give_token(&replica->pass.token);
    enum gfs_err err =
        call_server(fs, replica->addr, replica->pass.host, GFS_MSG_READ, &msg.base, &wait);
    return err == GFS_OK && crc32c(0, ret_bytes, piece->length_bytes) != crc ? GFS_ERR_CORRUPT
                                                                             : err;
}

static enum gfs_err salvage_piece(const struct gfs_file *file, const struct location *location,
                                  const struct read_piece *piece, void *buf, uint32_t *inout_copies)
{
    size_t len = piece->length_bytes, count = 0;
    uint8_t *copies = malloc(len * (location->replica_count + 1));
    enum gfs_err err = copies != NULL ? GFS_OK : GFS_ERR_NO_MEMORY;
    for (uint32_t i = 0; err == GFS_OK && i < location->replica_count; i++) {
        uint8_t *copy = copies + count * len;
        err = salvage_replica(file->fs, location, i, piece, copy);
        count += err == GFS_OK;
        uint32_t equal = 0;
        for (size_t j = 0; err == GFS_OK && j < count; j++) {
            equal += memcmp(copies + j * len, copy, len) == 0;
        }
        if (equal > *inout_copies) {
            *inout_copies = equal;
            memcpy(buf, copy, len);
        }
        /* After any other failure, this replica may still have the bytes. */
        err = err == GFS_ERR_CORRUPT || err == GFS_ERR_SHORT || err == GFS_ERR_STALE_VERSION
                  ? GFS_OK
                  : err;
    }
    free(copies);
    return err == GFS_OK ? GFS_OK
                         : failure_set(err, "salvage %s: %s", file->path, gfs_err_text(err));
}

enum gfs_err gfs_salvage(struct gfs_file *file, uint64_t offset, void *buf, size_t len_bytes,
                         uint32_t *ret_copies)
{
    struct reader *reader = &file->cache->reader;
    if (len_bytes == 0 || len_bytes > GFS_BLOCK_SIZE_BYTES - offset % GFS_BLOCK_SIZE_BYTES) {
        return failure_set(GFS_ERR_INVAL, "salvage %s: not a range within one block", file->path);
    }
    const struct read_piece piece =
        read_plan_cut(offset, offset + len_bytes, reader->chunk_size_bytes, GFS_BLOCK_SIZE_BYTES);
    struct location *location = NULL;
    memset(buf, 0, len_bytes);
    *ret_copies = 0;
    enum gfs_err err = reader_locate(reader, &piece, &location);
    /* The replicas of a coded chunk have only the blocks that were overwritten. */
    if (err == GFS_OK && location != NULL && location->parts[0] == NULL) {
        err = salvage_piece(file, location, &piece, buf, ret_copies);
    }
    location_unref(location);
    return err;
}
