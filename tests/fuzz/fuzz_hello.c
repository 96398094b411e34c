/*
 * A stranger's first bytes, followed by a request. Byte 0, bit 0: the rest is put into a valid
 * frame of HELLO; bit 1: the server has credentials, so that the bytes may be TLS records too.
 *
 * A server with credentials serves nothing.
 */
#include "credentials.h"
#include "server.h"

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t len_bytes);

static void on_request(void *arg, struct rpc_request *take_request)
{
    assert(!take_request->conn->owner->identity.auth);
    for (const char *at = rpc_conn_peer_user(take_request->conn); *at; at++)
        assert(*at > ' ' && *at < 0x7f);
    rpc_reply_error(take_request, GFS_ERR_NOT_FOUND, 0, NULL);
}

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t len_bytes)
{
    static struct server servers[2];
    static struct auth *auth;
    uint8_t said[2 * SERVER_FRAME_BYTES];
    size_t said_bytes = len_bytes - 1;
    struct server_link link;
    struct server *server;

    if (!auth) {
        const struct rpc_events events = {.on_request = on_request};

        credentials_make(&(enum auth_role){AUTH_ROLE_MASTER}, 1, &auth);
        server_init(&servers[0], NULL, &events);
        server_init(&servers[1], auth, &events);
    }
    if (len_bytes == 0 || len_bytes > SERVER_MESSAGE_BYTES)
        return 0;
    if (data[0] & 1)
        said_bytes = server_frame(GFS_MSG_HELLO, data + 1, said_bytes, said);
    else
        memcpy(said, data + 1, said_bytes);
    said_bytes += server_frame(GFS_MSG_STATFS, data, 0, said + said_bytes);
    server = &servers[data[0] >> 1 & 1];
    link = server_connect(server);
    send(link.fd, said, said_bytes, MSG_NOSIGNAL);
    server_hang_up(server, &link);
    return 0;
}
