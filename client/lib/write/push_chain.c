#include "push_chain.h"

#define PUSH_CHAIN_CONGESTED_MS 30000u

void push_chain_choose(const struct gfs *fs, const struct write_lease *lease, uint32_t turn,
                       struct push_chain *ret_chain)
{
    uint32_t count = lease->replica_count;
    uint32_t first = turn % count;
    for (uint32_t i = 0; i < count; i++) {
        uint32_t at = (turn + i) % count;
        if (fs_is_near(fs, lease->replicas[at].addr)) {
            first = at;
            break;
        }
    }
    *ret_chain = (struct push_chain){.first = first};
    for (uint32_t i = 1; i < count; i++) {
        const struct write_replica *replica = &lease->replicas[(first + i) % count];
        ret_chain->rest[ret_chain->rest_count] = (char *)replica->addr;
        ret_chain->rest_hosts[ret_chain->rest_count++] = (char *)replica->host;
        ret_chain->has_hosts |= replica->host[0] != '\0';
    }
}

void push_chain_tell(struct push_chain *chain, Gfs__PushRequest *msg)
{
    msg->chain = chain->rest;
    msg->n_chain = chain->rest_count;
    msg->chain_hosts = chain->rest_hosts;
    msg->n_chain_hosts = chain->has_hosts ? chain->rest_count : 0;
}

static void release_data(void *arg)
{
    buf_unref(arg);
}

void push_chain_send(struct gfs *fs, const char *addr, struct rpc_call_args args, struct buf *data,
                     uint32_t offset, uint32_t len_bytes)
{
    const struct rpc_piece piece = {.data = data->data + offset, .len_bytes = len_bytes};
    const struct rpc_payload payload = {.pieces = &piece,
                                        .piece_count = 1,
                                        .release = release_data,
                                        .arg = buf_ref(data)};
    args.payload = &payload;
    rpc_client_call(fs->rpc, addr, &args);
}

void push_chain_note(struct gfs *fs, enum gfs_err err)
{
    if (err == GFS_ERR_BUSY) {
        __atomic_store_n(&fs->push_busy_ms, loop_now_ms(), __ATOMIC_RELAXED);
    }
}

bool push_chain_is_congested(const struct gfs *fs)
{
    uint64_t busy_ms = __atomic_load_n(&fs->push_busy_ms, __ATOMIC_RELAXED);
    return busy_ms != 0 && loop_now_ms() < busy_ms + PUSH_CHAIN_CONGESTED_MS;
}
