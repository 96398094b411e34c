/*
 * group_net: messages of the log between masters. Best effort: what does not fit into the window of
 * a peer is dropped, and the log sends again what is missed.
 */
#include <stdlib.h>
#include <string.h>

#include "group_int.h"
#include "rpc.pb-c.h"

#define GROUP_WINDOW_BYTES    (32u << 20) /* on the way to one peer */
#define GROUP_WINDOW_CALLS    256u
#define GROUP_SEND_TIMEOUT_MS 2000u
#define GROUP_DROP_SILENT_MS  2000u
_Static_assert(RAFT_NODE_SEND_MAX_BYTES <= GFS_PAYLOAD_MAX_BYTES, "a message is one payload");

void group_call(struct group *group, const char *addr, enum gfs_msg type,
                const ProtobufCMessage *msg, uint32_t timeout_ms, rpc_done_fn *done, void *arg)
{
    const struct rpc_call_args args = {
        .type = type, .msg = msg, .timeout_ms = timeout_ms, .done = done, .arg = arg};
    rpc_client_call(group->client, addr, &args);
}

struct group_out {
    struct group_peer *peer;
    size_t len_bytes;
};

static void out_release(void *arg)
{
    buf_unref(arg);
}

static void out_done(void *arg, const struct rpc_answer *answer)
{
    struct group_out *out = arg;
    struct group_peer *peer = out->peer;
    uint64_t now_ms = loop_now_ms();
    peer->sending_bytes -= out->len_bytes;
    peer->sending--;
    if (answer->err == GFS_OK) {
        peer->heard_ms = now_ms;
    } else if (answer->err == GFS_ERR_TIMEOUT && now_ms - peer->heard_ms > GROUP_DROP_SILENT_MS) {
        /* After a partition TCP backs off for long; a new connection is faster. */
        peer->heard_ms = now_ms;
        rpc_client_drop(peer->group->client, peer->addr);
    }
    group_peer_release(peer);
    free(out);
}

static void out_send(struct group *group, struct group_peer *peer, const uint8_t *bytes,
                     size_t len_bytes)
{
    struct group_out *out = malloc(sizeof(*out));
    struct buf *buf = buf_new(len_bytes);
    if (out == NULL || buf == NULL) {
        free(out);
        buf_unref(buf);
        return;
    }
    out->peer = peer;
    group_peer_hold(peer);
    out->len_bytes = len_bytes;
    memcpy(buf->data, bytes, len_bytes);
    buf->len_bytes = len_bytes;
    peer->sending_bytes += len_bytes;
    peer->sending++;
    Gfs__RaftRequest head = GFS__RAFT_REQUEST__INIT;
    struct rpc_piece piece = {buf->data, len_bytes};
    struct rpc_payload payload = {&piece, 1, out_release, buf};
    struct rpc_call_args args = {
        .type = GFS_MSG_RAFT,
        .msg = &head.base,
        .payload = &payload,
        .timeout_ms = GROUP_SEND_TIMEOUT_MS,
        .done = out_done,
        .arg = out,
    };
    rpc_client_call(group->client, peer->addr, &args);
}

void group_send(void *arg, uint64_t id, const char *address, const void *bytes, size_t len_bytes)
{
    struct group *group = arg;
    struct group_peer *peer = group_peer_reach(group, address);
    if (peer == NULL || len_bytes == 0 || len_bytes > RAFT_NODE_SEND_MAX_BYTES) {
        return;
    }
    if (peer->sending < GROUP_WINDOW_CALLS &&
        peer->sending_bytes + len_bytes <= GROUP_WINDOW_BYTES) {
        out_send(group, peer, bytes, len_bytes);
    }
}

void group_receive(struct group *group, struct rpc_request *take_request)
{
    static const Gfs__EmptyReply empty = GFS__EMPTY_REPLY__INIT;
    const struct buf *payload = take_request->payload;
    if (group->node != NULL && payload != NULL) {
        raft_node_receive(group->node, payload->data, payload->len_bytes);
    }
    rpc_reply(take_request, &empty.base, NULL);
}
