/*
 * The CRCs and SHA-256 digests of a chunk's blocks. CRCs come from the headers of the records,
 * which takes a moment for the largest chunk, but they can only show that blocks differ. SHA-256
 * shows that blocks are equal, and needs their bytes. A chunk that is known to have lost something
 * is read, to find out what.
 */
#include <stdlib.h>
#include <string.h>

#include "common/auth/auth.h"
#include "common/base/base.h"
#include "store_impl.h"

#define STORE_DIGEST_BAD   UINT32_MAX
#define STORE_DIGEST_TRIES 4u

static enum gfs_err piece_hash(const struct store_piece *piece, uint64_t faults_before_read,
                               uint8_t *ret_sha256)
{
    if (!auth_sha256(piece->data, piece->length_bytes, ret_sha256)) {
        return GFS_ERR_NO_MEMORY;
    }
    /* A lost page may have become zeros between the CRC check and the hash. */
    return kv_fault_count() == faults_before_read ? GFS_OK : GFS_ERR_IO;
}

/* Entry i; its CRC is STORE_DIGEST_BAD when it cannot be read. SHORT: the chunk was cut meanwhile.
 */
static enum gfs_err block_digest(struct store *store, const struct store_digest_query *query,
                                 struct store_digest *digest, uint32_t i)
{
    bool reads = query->verify || query->sha256 || digest->chunk.corrupt;
    struct store_record record;
    uint64_t handle = digest->chunk.handle;
    uint64_t faults = kv_fault_count();
    uint32_t block = digest->first_block + i;
    uint32_t at = block << GFS_BLOCK_SHIFT;
    uint32_t length = digest->chunk.length_bytes - at;
    struct store_read *read;
    enum gfs_err err;
    if (length > GFS_BLOCK_SIZE_BYTES)
        length = GFS_BLOCK_SIZE_BYTES;
    if (!reads && store_block_record(store, handle, block, length, &record) == GFS_OK) {
        digest->crcs[i] = record.data_crc;
        /* A moved record has a later serial than its write. A shared one has another chunk's. */
        if (record.handle == handle && record.serial <= query->unchanged_since) {
            digest->unchanged[i / 8] |= (uint8_t)(1u << i % 8);
        }
        return GFS_OK;
    }
    err = store_read_any(store, handle, 0, true, at, length, &read);
    if (err == GFS_ERR_CORRUPT)
        digest->crcs[i] = STORE_DIGEST_BAD;
    if (err != GFS_OK)
        return err;
    const struct store_piece *piece = &store_read_info(read)->pieces[0];
    digest->crcs[i] = piece->crc;
    if (store_read_is_hole(read, 0)) {
        digest->holes[i / 8] |= (uint8_t)(1u << i % 8);
    }
    if (digest->sha256s != NULL) {
        err = piece_hash(piece, faults, digest->sha256s + (size_t)i * AUTH_SHA256_BYTES);
    }
    store_read_release(read);
    return err;
}

static enum gfs_err digest_allocate(struct store_digest *digest, bool sha256)
{
    size_t bits_bytes = digest->count / 8 + 1;
    size_t sha256s_bytes = sha256 ? (size_t)digest->count * AUTH_SHA256_BYTES : 0;
    digest->crcs =
        calloc(1, (digest->count + 1u) * sizeof(*digest->crcs) + 2 * bits_bytes + sha256s_bytes);
    if (digest->crcs == NULL) {
        return GFS_ERR_NO_MEMORY;
    }
    digest->holes = (uint8_t *)&digest->crcs[digest->count + 1];
    digest->unchanged = digest->holes + bits_bytes;
    digest->sha256s = sha256 ? digest->unchanged + bits_bytes : NULL;
    return GFS_OK;
}

static enum gfs_err digest_once(struct store *store, const struct store_digest_query *query,
                                struct store_digest *ret_digest)
{
    struct store_digest digest = {.first_block = query->first_block};
    enum gfs_err err = store_chunk_get(store, query->handle, &digest.chunk);
    if (err != GFS_OK)
        return err;
    if (digest.chunk.version < query->min_version)
        return GFS_ERR_STALE_VERSION;
    if (query->end_bytes != 0 && query->end_bytes < digest.chunk.length_bytes) {
        digest.chunk.length_bytes = query->end_bytes;
    }
    uint32_t blocks = (uint32_t)(((uint64_t)digest.chunk.length_bytes + GFS_BLOCK_SIZE_BYTES - 1) >>
                                 GFS_BLOCK_SHIFT);
    uint32_t left = query->first_block < blocks ? blocks - query->first_block : 0;
    digest.count = query->count == 0 || query->count > left ? left : query->count;
    err = digest_allocate(&digest, query->sha256);
    for (uint32_t i = 0; i < digest.count && err == GFS_OK; i++) {
        err = block_digest(store, query, &digest, i);
        digest.bad_block = query->first_block + i;
        if (err == GFS_ERR_CORRUPT && !query->verify)
            err = GFS_OK;
    }
    if (err == GFS_ERR_CORRUPT && !digest.chunk.corrupt)
        store_mark_corrupt(store, query->handle);
    if (err != GFS_OK) {
        free(digest.crcs);
        digest.crcs = NULL;
        digest.holes = NULL;
        digest.unchanged = NULL;
        digest.sha256s = NULL;
    }
    if (err == GFS_OK || err == GFS_ERR_CORRUPT)
        *ret_digest = digest;
    return err;
}

enum gfs_err store_digest_by(struct store *store, const struct store_digest_query *query,
                             struct store_digest *ret_digest)
{
    enum gfs_err err = GFS_ERR_SHORT;
    for (uint32_t tries = 0; err == GFS_ERR_SHORT && tries < STORE_DIGEST_TRIES; tries++)
        err = digest_once(store, query, ret_digest);
    return err == GFS_ERR_SHORT ? GFS_ERR_BUSY : err;
}

enum gfs_err store_digest(struct store *store, uint64_t handle, uint32_t min_version,
                          uint32_t first_block, uint32_t count, bool verify,
                          struct store_digest *ret_digest)
{
    struct store_digest_query query = {.handle = handle,
                                       .min_version = min_version,
                                       .first_block = first_block,
                                       .count = count,
                                       .verify = verify};
    return store_digest_by(store, &query, ret_digest);
}

enum gfs_err store_shared_blocks(struct store *store, const uint64_t handles[2], uint32_t count,
                                 uint8_t *inout_bits)
{
    struct store_block_iter iter = {0};
    struct store_extent(*extents)[STORE_EXTENTS_MAX] = calloc(2, sizeof(*extents));
    if (extents == NULL) {
        return GFS_ERR_NO_MEMORY;
    }
    pthread_rwlock_rdlock(&store->publish);
    enum gfs_err err = store_block_iter_start(store->index, &iter);
    pthread_rwlock_unlock(&store->publish);
    for (uint32_t block = 0; err == GFS_OK && block < count; block++) {
        size_t counts[2] = {0};
        for (size_t i = 0; err == GFS_OK && i < 2; i++) {
            err = store_block_iter_find(&iter, handles[i], block, extents[i], &counts[i]);
        }
        if (store_extents_equal(extents[0], counts[0], extents[1], counts[1])) {
            inout_bits[block / 8] |= (uint8_t)(1U << block % 8);
        }
    }
    store_block_iter_release(&iter);
    free(extents);
    return err;
}
