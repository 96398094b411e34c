/* The serving side of the real rpc layer, on the fuzzer's thread and over socket pairs. */
#ifndef TESTS_FUZZ_SERVER_H
#define TESTS_FUZZ_SERVER_H

#include <assert.h>
#include <string.h>
#include <sys/socket.h>
#include <unistd.h>

#include "common/rpc/rpc_conn.h"
#include "common/rpc/rpc_table.h"

#define SERVER_MESSAGE_BYTES 4096u
#define SERVER_FRAME_BYTES   (FRAME_HEADER_BYTES + SERVER_MESSAGE_BYTES)

struct server {
    struct loop *loop;
    struct rpc_owner owner;
};

struct server_link {
    struct rpc_conn *conn; /* the server's end */
    int fd;                /* ours */
};

/* auth may be NULL. */
static inline void server_init(struct server *server, struct auth *auth,
                               const struct rpc_events *events)
{
    const struct rpc_identity identity = {GFS_ROLE_MASTER, {1}, {2}, "", auth};
    enum gfs_err err = loop_new("fuzz", &server->loop);

    if (!err)
        err = rpc_owner_init(&server->owner, &identity, &(struct rpc_limits){0}, events);
    assert(!err);
}

static inline struct server_link server_connect(struct server *server)
{
    struct rpc_conn *conn =
        rpc_conn_new(&server->owner, server->loop, rpc_io_on_task, "127.0.0.1:1");
    int ends[2];
    int made = socketpair(AF_UNIX, SOCK_STREAM | SOCK_NONBLOCK | SOCK_CLOEXEC, 0, ends);

    assert(conn && made == 0);
    conn->fd = ends[0];
    pthread_mutex_lock(&server->owner.lock);
    rpc_owner_add(&server->owner, conn);
    rpc_conn_launch(rpc_conn_ref(conn));
    pthread_mutex_unlock(&server->owner.lock);
    return (struct server_link){conn, ends[1]};
}

/* The server reads all that was sent, and must then let go of the connection. */
static inline void server_hang_up(struct server *server, struct server_link *link)
{
    shutdown(link->fd, SHUT_WR);
    while (link->conn->state != RPC_CONN_CLOSED)
        loop_turn(server->loop);
    close(link->fd);
    rpc_conn_unref(link->conn);
    link->conn = NULL;
}

/* A valid frame around any bytes; returns its size. */
static inline size_t server_frame(enum gfs_msg type, const uint8_t *message, size_t message_bytes,
                                  uint8_t ret_frame[SERVER_FRAME_BYTES])
{
    const struct frame_header header = {.version = GFS_PROTO_VERSION,
                                        .type = (uint16_t)type,
                                        .id = 1,
                                        .message_bytes = (uint32_t)message_bytes};

    memcpy(ret_frame + FRAME_HEADER_BYTES, message, message_bytes);
    frame_encode(&header, ret_frame);
    return FRAME_HEADER_BYTES + message_bytes;
}

#endif
