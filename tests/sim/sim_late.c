/*
 * sim_late: orders of a master of the past. Every start of the master has a later term, as every
 * leader of a group has. An order of an earlier one is kept, and comes again right behind the
 * registration with a later one: the chunkserver must refuse it. What a server says when it
 * registers is looked at too: a term that it obeyed is never forgotten. What masters tell each
 * other of their log comes twice now and then.
 */
#include <stdlib.h>
#include <string.h>

#include "control.pb-c.h"
#include "rpc.pb-c.h"
#include "sim_rpc.h"

#define LATE_ID           (1ull << 63)
#define LATE_DOUBLED_1000 20u /* messages between masters */
#define LATE_AGAIN_1000   200u

/* By node of the server. */
static struct sim_frame *late[SIM_NODES_MAX];
static uint32_t obeyed[SIM_NODES_MAX];

static struct sim_node *peer_of(const struct rpc_conn *conn)
{
    return conn->pipe->nodes[!sim_pipe_side(conn->pipe, conn)];
}

static bool is_order(const struct sim_frame *frame)
{
    return frame->kind == SIM_FRAME_REQUEST &&
           (frame->type == GFS_MSG_SET_VERSION || frame->type == GFS_MSG_GRANT_LEASE ||
            frame->type == GFS_MSG_DELETE_CHUNKS);
}

static struct sim_frame *copy_of(const struct sim_frame *frame)
{
    struct sim_frame *copy = sim_frame_new(frame->kind, frame->type, frame->id | LATE_ID);

    copy->term = frame->term;
    copy->timeout_ms = frame->timeout_ms;
    copy->message_bytes = frame->message_bytes;
    copy->message = malloc(frame->message_bytes + 1);
    memcpy(copy->message, frame->message, frame->message_bytes);
    copy->payload_bytes = frame->payload_bytes;
    copy->payload = malloc(frame->payload_bytes + 1);
    if (frame->payload_bytes)
        memcpy(copy->payload, frame->payload, frame->payload_bytes);
    return copy;
}

static void check_register(uint32_t server, const struct sim_frame *frame)
{
    Gfs__RegisterRequest *msg =
        gfs__register_request__unpack(NULL, frame->message_bytes, frame->message);

    /* To another one of several masters an older one may leave later: it waited to be connected. */
    if (msg->term < obeyed[server] && sim->master_count == 1)
        sim_fail("%s registers under term %u, it has obeyed %u", sim->nodes[server].name, msg->term,
                 obeyed[server]);
    obeyed[server] = msg->term > obeyed[server] ? msg->term : obeyed[server];
    gfs__register_request__free_unpacked(msg, NULL);
}

/* A message of the masters' log comes twice, the second time behind later ones. */
static struct sim_frame *doubled(const struct rpc_conn *conn, const struct sim_frame *frame)
{
    static struct sim_frame *all[SIM_NODES_MAX][SIM_NODES_MAX];
    struct sim_frame **kept = &all[conn->owner->node->index][peer_of(conn)->index], *again = NULL;

    if (*kept && sim_chance(SIM_STREAM_GROUP, LATE_AGAIN_1000)) {
        again = *kept;
        *kept = NULL;
    } else if (!*kept && sim_chance(SIM_STREAM_GROUP, LATE_DOUBLED_1000)) {
        *kept = copy_of(frame);
    }
    return again;
}

/* One that follows registers servers too, and gives neither orders nor leases. */
static bool is_leaders(const struct sim_frame *reply)
{
    Gfs__RegisterReply *msg =
        gfs__register_reply__unpack(NULL, reply->message_bytes, reply->message);
    bool leads = msg->lease_ms > 0;

    gfs__register_reply__free_unpacked(msg, NULL);
    return leads;
}

struct sim_frame *sim_late_after(struct rpc_conn *conn, const struct sim_frame *frame)
{
    if (frame->kind == SIM_FRAME_REQUEST && frame->type == GFS_MSG_RAFT)
        return doubled(conn, frame);
    uint32_t server = peer_of(conn)->index;
    struct sim_frame *again;

    if (conn->owner->node->role == SIM_SERVER && frame->kind == SIM_FRAME_REQUEST &&
        frame->type == GFS_MSG_REGISTER)
        check_register(conn->owner->node->index, frame);
    if (conn->owner->node->role != SIM_MASTER || peer_of(conn)->role != SIM_SERVER)
        return NULL;
    if (is_order(frame) && !late[server])
        late[server] = copy_of(frame);
    if (frame->kind != SIM_FRAME_REPLY || frame->type != GFS_MSG_REGISTER || !late[server] ||
        late[server]->term >= frame->term || !is_leaders(frame))
        return NULL;
    again = late[server];
    late[server] = NULL;
    return again;
}

bool sim_late_answered(const struct sim_frame *frame)
{
    Gfs__ErrorReply *error;

    if (!(frame->id & LATE_ID))
        return false;
    if (frame->type == GFS_MSG_RAFT)
        return true;
    error = frame->kind == SIM_FRAME_ERROR
                ? gfs__error_reply__unpack(NULL, frame->message_bytes, frame->message)
                : NULL;
    if ((!error || error->code != GFS_ERR_OLD_TERM) && !sim->rolled_back) /* terms begin anew */
        sim_fail("a late order of an earlier term, %s, was not refused",
                 rpc_table_find(frame->type)->name);
    gfs__error_reply__free_unpacked(error, NULL);
    return true;
}
