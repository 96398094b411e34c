#include "append_lease.h"

#include <string.h>

#define APPEND_SILENCES 2u /* then the primary is given up */

struct tail_reply {
    uint32_t chunk_size_bytes;
    uint32_t index;
    struct write_lease lease;
    uint64_t room_bytes;
};

static enum gfs_err tail_take(void *arg, const ProtobufCMessage *msg)
{
    const Gfs__LeaseReply *reply = (const Gfs__LeaseReply *)msg;
    struct tail_reply *out = arg;
    enum gfs_err err = writer_take_lease(reply->lease, out->chunk_size_bytes, &out->lease);
    if (err == GFS_OK) {
        out->index = reply->lease->index;
    }
    if (err == GFS_OK) {
        out->room_bytes = reply->lease->room > 0 ? reply->lease->room - 1 : UINT64_MAX;
    }
    return err;
}

enum gfs_err append_lease_get(struct append *append, uint32_t index, uint64_t bytes,
                              uint32_t budget_ms)
{
    Gfs__LeaseRequest msg = GFS__LEASE_REQUEST__INIT;
    ProtobufCBinaryData failed[GFS_GOAL_MAX];
    struct tail_reply reply = {.chunk_size_bytes = append->chunk_size_bytes};
    msg.inode = append->inode;
    msg.context = context_msg(append->context);
    msg.append_bytes = bytes;
    msg.append = index == APPEND_NOWHERE;
    msg.index = msg.append ? 0 : index;
    for (uint32_t i = 0; i < append->failed_count; i++) {
        failed[i] = (ProtobufCBinaryData){.len = GFS_UUID_BYTES, .data = append->failed[i]};
    }
    msg.failed = failed;
    msg.n_failed = append->failed_count;
    msg.failed_version = append->failed_version;
    struct call call = {.type = GFS_MSG_LEASE,
                        .msg = &msg.base,
                        .take = tail_take,
                        .arg = &reply,
                        .what = "append",
                        .path = append->path,
                        .budget_ms = budget_ms,
                        .context = append->context};
    enum gfs_err err = call_master(append->fs, &call);
    if (err != GFS_OK) {
        return err;
    }
    if (append->lease.handle != reply.lease.handle) {
        append->length_bytes = append->growth_bytes = 0;
    }
    append->lease = reply.lease;
    append->room_bytes = reply.room_bytes;
    append->index = reply.index;
    append->leased = true;
    append->failed_count = 0;
    append->failed_version = 0;
    return GFS_OK;
}

void append_lease_failed(struct append *append, enum gfs_err err, uint32_t blamed)
{
    append->leased = false;
    append->silences = err == GFS_ERR_TIMEOUT ? append->silences + 1 : 0;
    if (err == GFS_ERR_TIMEOUT && blamed == 0 && append->silences >= APPEND_SILENCES) {
        blamed = 1;
    }
    if (err == GFS_ERR_BUSY || err == GFS_ERR_NO_DATA) {
        return;
    }
    append->failed_version = append->lease.version;
    append->failed_count = 0;
    for (uint32_t i = 0; i < append->lease.replica_count; i++) {
        if (blamed & 1u << i) {
            memcpy(append->failed[append->failed_count++], append->lease.replicas[i].server,
                   GFS_UUID_BYTES);
        }
    }
}

enum gfs_err append_lease_too_late(const struct append *append)
{
    return failure_set(GFS_ERR_TOO_LATE,
                       "append %s: chunk %u was erasure-coded before a failed append could be "
                       "retried; the record may or may not be in the file",
                       append->path, append->index);
}
