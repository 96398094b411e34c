#include "play_orders.h"

#include <stdlib.h>

#include "rebuild.pb-c.h"
#include "rpc.pb-c.h"

#define DEFAULT_SLICE_BYTES (4U << 20)
#define BLOCK_BYTES         (64U << 10)

struct slice {
    struct loop_timer timer;
    struct rpc_request *request;
    Gfs__CloneChunkReply reply;
};

static void slice_done(struct loop_timer *timer)
{
    struct slice *slice = container_of(timer, struct slice, timer);
    rpc_reply(slice->request, &slice->reply.base, NULL);
    loop_timer_release(timer);
    free(slice);
}

static void clone_chunk(struct play_store *store, struct rpc_request *take_request)
{
    const Gfs__CloneChunkRequest *msg = (const void *)take_request->msg;
    struct play_replica replica = play_disk_get(&store->disk, msg->handle);
    if (!replica.incoming && replica.version >= msg->version) {
        rpc_reply_error(take_request, GFS_ERR_EXISTS, 0, NULL);
        return;
    }
    struct slice *slice = calloc(1, sizeof(*slice));
    if (slice == NULL ||
        loop_timer_init(&slice->timer, rpc_conn_loop(take_request->conn), slice_done) != GFS_OK) {
        abort();
    }
    uint64_t bytes = min_u64(msg->max_bytes != 0 ? msg->max_bytes : DEFAULT_SLICE_BYTES,
                             PLAY_CHUNK_BYTES - replica.length_bytes);
    replica.length_bytes += (uint32_t)bytes;
    replica.version = msg->version;
    replica.incoming = true;
    play_disk_put(&store->disk, replica);
    slice->request = take_request;
    gfs__clone_chunk_reply__init(&slice->reply);
    slice->reply.bytes_copied = bytes;
    slice->reply.blocks_done = replica.length_bytes / BLOCK_BYTES;
    slice->reply.blocks_total = PLAY_CHUNK_BYTES / BLOCK_BYTES;
    slice->reply.done = replica.length_bytes == PLAY_CHUNK_BYTES;
    uint64_t now_us = clock_now_us();
    store->busy_until_us =
        max_u64(store->busy_until_us, now_us) + bytes * 1000000 / store->disk.options->copy_rate;
    loop_timer_arm(&slice->timer, (store->busy_until_us - now_us) / 1000);
}

static void set_version(struct play_store *store, struct rpc_request *take_request)
{
    const Gfs__SetVersionRequest *msg = (const void *)take_request->msg;
    struct play_replica replica = play_disk_get(&store->disk, msg->handle);
    if (replica.version == 0 && !msg->create && !msg->join) {
        rpc_reply_error(take_request, GFS_ERR_NO_CHUNK, 0, NULL);
        return;
    }
    replica.incoming |= msg->join && replica.version < msg->from_version;
    replica.version = msg->version;
    play_disk_put(&store->disk, replica);
    Gfs__SetVersionReply reply = GFS__SET_VERSION_REPLY__INIT;
    reply.length = replica.length_bytes;
    reply.incoming = replica.incoming;
    rpc_reply(take_request, &reply.base, NULL);
}

static void sync_chunk(struct play_store *store, struct rpc_request *take_request)
{
    const Gfs__SyncChunkRequest *msg = (const void *)take_request->msg;
    store->copies += play_disk_get(&store->disk, msg->handle).incoming;
    play_disk_put(&store->disk,
                  (struct play_replica){msg->handle, msg->version, PLAY_CHUNK_BYTES, false});
    Gfs__SyncChunkReply reply = GFS__SYNC_CHUNK_REPLY__INIT;
    reply.length = PLAY_CHUNK_BYTES;
    rpc_reply(take_request, &reply.base, NULL);
}

static void tell(struct play_store *store, struct rpc_request *take_request)
{
    const Gfs__TellRequest *msg = (const void *)take_request->msg;
    store->pass = msg->ends_pass ? msg->pass : store->pass;
    store->records += msg->n_facts;
    Gfs__TellReply reply = GFS__TELL_REPLY__INIT;
    reply.pass = store->pass;
    reply.serial = store->records + 1;
    rpc_reply(take_request, &reply.base, NULL);
}

static void delete_chunks(struct play_store *store, const Gfs__DeleteChunksRequest *msg)
{
    for (size_t i = 0; i < msg->n_handles; i++) {
        if (play_disk_get(&store->disk, msg->handles[i]).version <= msg->versions[i]) {
            play_disk_put(&store->disk, (struct play_replica){.handle = msg->handles[i]});
        }
    }
}

void play_order(struct play_store *store, struct rpc_request *take_request)
{
    static const Gfs__EmptyReply empty = GFS__EMPTY_REPLY__INIT;
    switch (take_request->type) {
    case GFS_MSG_CLONE_CHUNK:
        clone_chunk(store, take_request);
        break;
    case GFS_MSG_SET_VERSION:
        set_version(store, take_request);
        break;
    case GFS_MSG_SYNC_CHUNK:
        sync_chunk(store, take_request);
        break;
    case GFS_MSG_TELL:
        tell(store, take_request);
        break;
    case GFS_MSG_DELETE_CHUNKS:
        delete_chunks(store, (const void *)take_request->msg);
        rpc_reply(take_request, &empty.base, NULL);
        break;
    case GFS_MSG_GRANT_LEASE:
    case GFS_MSG_SETTLE:
        rpc_reply(take_request, &empty.base, NULL);
        break;
    default:
        rpc_reply_error(take_request, GFS_ERR_UNSUPPORTED, 0, "this chunkserver is played");
    }
}
