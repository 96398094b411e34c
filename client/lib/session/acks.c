#include "acks.h"

#include <string.h>

#include "ops.pb-c.h"

#define ACKS_DELAY_MS 10000U /* then the next result sends them, however few they are */

static void ignore_answer(void *arg, const struct rpc_answer *answer)
{
}

void acks_add(struct gfs *fs, const uint8_t id[FS_ID_BYTES])
{
    uint8_t ids[sizeof(fs->acks)];
    Gfs__OpsAckRequest msg = GFS__OPS_ACK_REQUEST__INIT;
    uint64_t now_ms = loop_now_ms();

    /* The newest id stays behind: a mount has yet to pass its result on to the kernel. */
    pthread_mutex_lock(&fs->lock);
    if (fs->ack_count == GFS_OPS_ACK_MAX || now_ms >= fs->acks_due_ms) {
        msg.op_ids = (ProtobufCBinaryData){(size_t)fs->ack_count * FS_ID_BYTES, ids};
        memcpy(ids, fs->acks, msg.op_ids.len);
        fs->ack_count = 0;
        fs->acks_due_ms = now_ms + ACKS_DELAY_MS;
    }
    memcpy(fs->acks[fs->ack_count++], id, FS_ID_BYTES);
    pthread_mutex_unlock(&fs->lock);

    if (msg.op_ids.len > 0) {
        char addr[ADDR_TEXT_MAX_BYTES];
        const struct rpc_call_args args = {.type = GFS_MSG_OPS_ACK,
                                           .msg = &msg.base,
                                           .done = ignore_answer,
                                           .features = GFS_FEATURE_FORMAT_4};
        leader_addr(&fs->leader, addr);
        rpc_client_call(fs->rpc, addr, &args);
    }
}

void acks_add_request(struct gfs *fs, const ProtobufCMessage *msg)
{
    const ProtobufCFieldDescriptor *field =
        protobuf_c_message_descriptor_get_field_by_name(msg->descriptor, "op_id");
    if (field == NULL) {
        return;
    }
    const ProtobufCBinaryData *id = (const void *)((const char *)msg + field->offset);
    if (id->len == FS_ID_BYTES) {
        acks_add(fs, id->data);
    }
}
