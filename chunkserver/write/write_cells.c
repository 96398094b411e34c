/* WRITE_PART: a client stores the next cells of a part (direct.proto). Layer 6, any loop. */
#include "write_cells.h"

#include <stdlib.h>
#include <sys/param.h>

#include "chunkserver/store/store.h"
#include "direct.pb-c.h"

#define CELLS_MAX (GFS_PAYLOAD_MAX_BYTES / GFS_BLOCK_SIZE_BYTES)

struct cells_write {
    struct chunkserver *cs;
    struct rpc_request *request;
    struct store_mutation mutation;
    struct store_build build;
    struct store_piece pieces[CELLS_MAX + 1];
    uint32_t blocks[CELLS_MAX + 1];
};

static uint32_t payload_bytes(const struct rpc_request *request)
{
    return request->payload != NULL ? (uint32_t)request->payload->len_bytes : 0;
}

static enum gfs_err check(const struct rpc_request *request)
{
    const Gfs__WritePartRequest *msg = (const Gfs__WritePartRequest *)request->msg;
    uint32_t bytes = payload_bytes(request);
    if (msg->handle == 0 || msg->offset % GFS_BLOCK_SIZE_BYTES != 0 ||
        (uint64_t)msg->offset + bytes > GFS_CHUNK_SIZE_MAX_BYTES || msg->n_crcs > CELLS_MAX ||
        msg->n_crcs != howmany(bytes, GFS_BLOCK_SIZE_BYTES) ||
        (msg->first && msg->offset > GFS_BLOCK_SIZE_BYTES) ||
        (!msg->last && (bytes % GFS_BLOCK_SIZE_BYTES != 0 || msg->crc_table.len > 0)) ||
        msg->crc_table.len > MIN(msg->offset, GFS_BLOCK_SIZE_BYTES)) {
        return GFS_ERR_INVAL;
    }
    return bytes > 0 ? block_crc_verify(request->payload->data, msg->offset, bytes, msg->crcs,
                                        msg->n_crcs)
                     : GFS_OK;
}

/* On the committer. */
static void stored(struct store_mutation *mutation, enum gfs_err err)
{
    struct cells_write *write = mutation->arg;
    write->request->spent_us[RPC_SPENT_STORE] = mutation->commit_us - mutation->sync_us;
    write->request->spent_us[RPC_SPENT_SYNC] = mutation->sync_us;
    if (err == GFS_OK && write->build.adopts) {
        cs_chunk_changed(write->cs, mutation->handle);
    }
    cs_reply_status(write->cs, write->request, err == GFS_ERR_EXISTS ? GFS_OK : err);
    free(write);
}

static void add_piece(struct cells_write *write, uint32_t offset, struct store_piece piece)
{
    write->blocks[write->mutation.piece_count] = offset / GFS_BLOCK_SIZE_BYTES;
    write->pieces[write->mutation.piece_count++] = piece;
    write->mutation.length_bytes += piece.length_bytes;
}

static void prepare(struct cells_write *write)
{
    const Gfs__WritePartRequest *msg = (const Gfs__WritePartRequest *)write->request->msg;
    uint32_t bytes = payload_bytes(write->request);
    write->build = (struct store_build){.kind = STORE_BUILD_STREAM,
                                        .blocks = write->blocks,
                                        .after_bytes = msg->first ? 0 : msg->offset,
                                        .length_bytes = msg->last ? msg->offset + bytes : 0,
                                        .begins = msg->first,
                                        .adopts = msg->last};
    write->mutation = (struct store_mutation){.op = STORE_OP_REPAIR,
                                              .handle = msg->handle,
                                              .version = 1,
                                              .serial = 1ULL << 32,
                                              .build = &write->build,
                                              .more_follows = msg->more_follows,
                                              .pieces = write->pieces,
                                              .done = stored,
                                              .arg = write};
    for (uint32_t at = 0; at < bytes; at += GFS_BLOCK_SIZE_BYTES) {
        add_piece(write, msg->offset + at,
                  (struct store_piece){write->request->payload->data + at,
                                       MIN(bytes - at, GFS_BLOCK_SIZE_BYTES),
                                       msg->crcs[at / GFS_BLOCK_SIZE_BYTES]});
    }
    if (msg->crc_table.len > 0) {
        add_piece(write, 0,
                  (struct store_piece){msg->crc_table.data, (uint32_t)msg->crc_table.len,
                                       crc32c(0, msg->crc_table.data, msg->crc_table.len)});
    }
}

static enum gfs_err submit(struct chunkserver *cs, struct rpc_request *request)
{
    struct cells_write *write = malloc(sizeof(*write));
    if (write == NULL) {
        return GFS_ERR_NO_MEMORY;
    }
    write->cs = cs;
    write->request = request;
    prepare(write);
    enum gfs_err err = store_submit(cs->store, &write->mutation);
    if (err != GFS_OK) {
        free(write);
    }
    return err;
}

void write_cells_serve(struct chunkserver *cs, struct rpc_request *take_request)
{
    enum gfs_err err = atomic_load(&cs->read_only) ? GFS_ERR_READ_ONLY : check(take_request);
    /* Before the first registration, the part is meant for the previous server at this address.
     * Storing it would hide from the master that this disk is empty. */
    if (err == GFS_OK && uuid_is_zero(cs->dir->cluster_id)) {
        err = GFS_ERR_NO_CHUNK;
    }
    if (err == GFS_OK) {
        err = submit(cs, take_request);
    }
    if (err != GFS_OK) {
        cs_reply_error(cs, take_request, err, NULL);
    }
}
