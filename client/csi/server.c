#include "server.h"

#include <errno.h>
#include <fcntl.h>
#include <nghttp2/nghttp2.h>
#include <poll.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/param.h>
#include <sys/socket.h>
#include <unistd.h>

#include "dispatch.h"

#define CONNECTIONS_MAX   512 /* the kubelet makes one for each call */
#define STREAMS_MAX       512
#define REQUEST_MAX_BYTES (256U << 10)
#define READ_BYTES        16384

struct connection {
    int fd;
    nghttp2_session *session; /* NULL: the slot is free */
};

/* The slot is free when it has no connection and is not running. */
struct stream {
    struct connection *connection; /* NULL: the client has gone */
    int32_t id;
    bool is_running;
    size_t sent_bytes;

    /* These belong to the call's thread while is_running. */
    char path[128];
    uint8_t *body;
    size_t body_bytes;
    struct buf *reply;
    struct csi_call call;
};

/* Static, because the threads of calls outlive server_run. */
static struct {
    struct driver *driver;
    nghttp2_session_callbacks *callbacks;
    nghttp2_option *option;
    int done[2]; /* a pipe for the indexes of streams whose calls have ended */
    struct connection connections[CONNECTIONS_MAX];
    struct stream streams[STREAMS_MAX];
} server;

static void detach_stream(struct stream *stream)
{
    stream->connection = NULL;
    if (!stream->is_running) {
        free(stream->body);
        buf_unref(stream->reply);
        *stream = (struct stream){0};
    }
}

/* ---- replies ---- */

static nghttp2_nv header(const char *name, const char *value)
{
    return (nghttp2_nv){(uint8_t *)name, (uint8_t *)value, strlen(name), strlen(value), 0};
}

static ssize_t read_reply(nghttp2_session *session, int32_t id, uint8_t *to, size_t max_bytes,
                          uint32_t *flags, nghttp2_data_source *source, void *arg)
{
    struct stream *stream = source->ptr;
    size_t bytes = MIN(max_bytes, stream->reply->len_bytes - stream->sent_bytes);
    memcpy(to, stream->reply->data + stream->sent_bytes, bytes);
    stream->sent_bytes += bytes;
    if (stream->sent_bytes == stream->reply->len_bytes) {
        const nghttp2_nv trailer = header("grpc-status", "0");
        *flags |= NGHTTP2_DATA_FLAG_EOF | NGHTTP2_DATA_FLAG_NO_END_STREAM;
        if (nghttp2_submit_trailer(session, id, &trailer, 1) != 0) {
            return NGHTTP2_ERR_TEMPORAL_CALLBACK_FAILURE;
        }
    }
    return (ssize_t)bytes;
}

static void respond(struct stream *stream)
{
    char status[16], message[3 * CALL_MESSAGE_BYTES] = "";
    snprintf(status, sizeof(status), "%d", stream->call.status);
    char *to = message;
    for (const uint8_t *at = (const uint8_t *)stream->call.message; *at != '\0'; at++) {
        to += snprintf(to, sizeof("%00"), *at > ' ' && *at <= '~' && *at != '%' ? "%c" : "%%%02X",
                       *at);
    }
    const nghttp2_nv headers[] = {header(":status", "200"),
                                  header("content-type", "application/grpc"),
                                  header("grpc-status", status), header("grpc-message", message)};
    const nghttp2_data_provider body = {.source.ptr = stream, .read_callback = read_reply};
    bool is_ok = stream->reply != NULL;
    if (!is_ok) {
        log_event(LOG_WARN, "csi_call_failed", "method=\"%s\" status=%s why=\"%s\"", stream->path,
                  status, stream->call.message);
    }
    if (nghttp2_submit_response(stream->connection->session, stream->id, headers, is_ok ? 2 : 4,
                                is_ok ? &body : NULL) != 0) {
        shutdown(stream->connection->fd, SHUT_RDWR);
    }
}

static void *run_call(void *arg)
{
    struct stream *stream = arg;
    stream->reply = dispatch_run(&stream->call, stream->path, stream->body, stream->body_bytes);
    int index = (int)(stream - server.streams);
    if (write(server.done[1], &index, sizeof(index)) != sizeof(index)) {
        abort(); /* the pipe has space for all streams */
    }
    return NULL;
}

static void finish_calls(void)
{
    for (int index; read(server.done[0], &index, sizeof(index)) == sizeof(index);) {
        struct stream *stream = &server.streams[index];
        stream->is_running = false;
        if (stream->connection != NULL) {
            respond(stream);
        } else {
            detach_stream(stream);
        }
    }
}

/* ---- requests ---- */

static int on_begin(nghttp2_session *session, const nghttp2_frame *frame, void *arg)
{
    int32_t id = frame->hd.stream_id;
    if (frame->headers.cat != NGHTTP2_HCAT_REQUEST) {
        return 0;
    }
    for (struct stream *stream = server.streams; stream < server.streams + STREAMS_MAX; stream++) {
        if (stream->connection == NULL && !stream->is_running) {
            *stream = (struct stream){.connection = arg, .id = id, .call.driver = server.driver};
            return nghttp2_session_set_stream_user_data(session, id, stream);
        }
    }
    return nghttp2_submit_rst_stream(session, 0, id, NGHTTP2_REFUSED_STREAM);
}

static int on_header(nghttp2_session *session, const nghttp2_frame *frame, const uint8_t *name,
                     size_t name_bytes, const uint8_t *value, size_t value_bytes, uint8_t flags,
                     void *arg)
{
    struct stream *stream = nghttp2_session_get_stream_user_data(session, frame->hd.stream_id);
    if (stream != NULL && strcmp((const char *)name, ":path") == 0) {
        snprintf(stream->path, sizeof(stream->path), "%s", (const char *)value);
    }
    return 0;
}

static int on_data(nghttp2_session *session, uint8_t flags, int32_t id, const uint8_t *data,
                   size_t bytes, void *arg)
{
    struct stream *stream = nghttp2_session_get_stream_user_data(session, id);
    if (stream == NULL || stream->call.status != GRPC_OK || bytes == 0) {
        return 0;
    }
    size_t total_bytes = stream->body_bytes + bytes;
    uint8_t *body = total_bytes <= REQUEST_MAX_BYTES ? realloc(stream->body, total_bytes) : NULL;
    if (body == NULL) {
        call_fail(&stream->call, GRPC_RESOURCE_EXHAUSTED,
                  "the request is too large; the limit is %u bytes", REQUEST_MAX_BYTES);
        return 0;
    }
    memcpy(body + stream->body_bytes, data, bytes);
    stream->body = body;
    stream->body_bytes = total_bytes;
    return 0;
}

static int on_frame(nghttp2_session *session, const nghttp2_frame *frame, void *arg)
{
    struct stream *stream = nghttp2_session_get_stream_user_data(session, frame->hd.stream_id);
    if (stream == NULL || (frame->hd.type != NGHTTP2_DATA && frame->hd.type != NGHTTP2_HEADERS) ||
        !(frame->hd.flags & NGHTTP2_FLAG_END_STREAM)) {
        return 0;
    }
    if (stream->call.status == GRPC_OK) {
        pthread_t thread;
        if (pthread_create(&thread, NULL, run_call, stream) == 0) {
            stream->is_running = true;
            pthread_detach(thread);
            return 0;
        }
        call_fail(&stream->call, GRPC_UNAVAILABLE, "cannot start a thread");
    }
    respond(stream);
    return 0;
}

static int on_close(nghttp2_session *session, int32_t id, uint32_t code, void *arg)
{
    struct stream *stream = nghttp2_session_get_stream_user_data(session, id);
    if (stream != NULL) {
        nghttp2_session_set_stream_user_data(session, id, NULL);
        detach_stream(stream);
    }
    return 0;
}

/* ---- connections ---- */

static ssize_t on_send(nghttp2_session *session, const uint8_t *data, size_t bytes, int flags,
                       void *arg)
{
    const struct connection *connection = arg;
    ssize_t sent = send(connection->fd, data, bytes, MSG_NOSIGNAL);
    if (sent < 0) {
        return errno == EAGAIN ? NGHTTP2_ERR_WOULDBLOCK : NGHTTP2_ERR_CALLBACK_FAILURE;
    }
    return sent;
}

static void close_connection(struct connection *connection)
{
    nghttp2_session_del(connection->session);
    connection->session = NULL;
    close(connection->fd);
    for (size_t i = 0; i < STREAMS_MAX; i++) {
        if (server.streams[i].connection == connection) {
            detach_stream(&server.streams[i]);
        }
    }
}

static void accept_connection(int listener, struct connection *connection)
{
    const nghttp2_settings_entry limit = {NGHTTP2_SETTINGS_MAX_CONCURRENT_STREAMS, STREAMS_MAX / 4};
    connection->fd = accept4(listener, NULL, NULL, SOCK_CLOEXEC | SOCK_NONBLOCK);
    if (connection->fd >= 0 && (nghttp2_session_server_new2(&connection->session, server.callbacks,
                                                            connection, server.option) != 0 ||
                                nghttp2_submit_settings(connection->session, 0, &limit, 1) != 0)) {
        close_connection(connection);
    }
}

/* False: it has ended. */
static bool serve_connection(struct connection *connection)
{
    nghttp2_session *session = connection->session;
    uint8_t data[READ_BYTES];
    ssize_t bytes = read(connection->fd, data, sizeof(data));
    if (bytes == 0 || (bytes < 0 && errno != EAGAIN) ||
        (bytes > 0 && nghttp2_session_mem_recv(session, data, (size_t)bytes) < 0)) {
        return false;
    }
    return nghttp2_session_send(session) == 0 &&
           (nghttp2_session_want_read(session) || nghttp2_session_want_write(session));
}

static bool prepare(void)
{
    if (pipe2(server.done, O_CLOEXEC | O_NONBLOCK) != 0 ||
        nghttp2_session_callbacks_new(&server.callbacks) != 0 ||
        nghttp2_option_new(&server.option) != 0) {
        return false;
    }
    /* Some clients send the socket's path as :authority, which HTTP does not allow. */
    nghttp2_option_set_no_http_messaging(server.option, 1);
    nghttp2_session_callbacks_set_send_callback(server.callbacks, on_send);
    nghttp2_session_callbacks_set_on_begin_headers_callback(server.callbacks, on_begin);
    nghttp2_session_callbacks_set_on_header_callback(server.callbacks, on_header);
    nghttp2_session_callbacks_set_on_data_chunk_recv_callback(server.callbacks, on_data);
    nghttp2_session_callbacks_set_on_frame_recv_callback(server.callbacks, on_frame);
    nghttp2_session_callbacks_set_on_stream_close_callback(server.callbacks, on_close);
    return true;
}

bool server_run(struct driver *driver, int listener, int stop_fd)
{
    enum { LISTENER = CONNECTIONS_MAX, DONE, STOP, COUNT };
    server.driver = driver;
    if (!prepare()) {
        return false;
    }
    struct pollfd polled[COUNT] = {[DONE] = {.fd = server.done[0], .events = POLLIN},
                                   [STOP] = {.fd = stop_fd, .events = POLLIN}};
    while (polled[STOP].revents == 0) {
        struct connection *unused = NULL;
        for (size_t i = 0; i < CONNECTIONS_MAX; i++) {
            struct connection *connection = &server.connections[i];
            polled[i] = (struct pollfd){.fd = connection->fd, .events = POLLIN};
            if (connection->session == NULL) {
                polled[i].fd = -1;
                unused = connection;
            } else if (nghttp2_session_want_write(connection->session)) {
                polled[i].events |= POLLOUT;
            }
        }
        polled[LISTENER] = (struct pollfd){.fd = unused != NULL ? listener : -1, .events = POLLIN};
        if (poll(polled, COUNT, -1) < 0 && errno != EINTR) {
            return false;
        }
        finish_calls();
        for (size_t i = 0; i < CONNECTIONS_MAX; i++) {
            if (polled[i].revents != 0 && !serve_connection(&server.connections[i])) {
                close_connection(&server.connections[i]);
            }
        }
        if (unused != NULL && polled[LISTENER].revents != 0) {
            accept_connection(listener, unused);
        }
    }
    return true;
}
