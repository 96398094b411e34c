#include "server.h"

#include <ctype.h>
#include <errno.h>
#include <microhttpd.h>
#include <stdlib.h>
#include <string.h>
#include <sys/param.h>
#include <sys/socket.h>

#include "certificate.h"
#include "client/s3/base/s3_base.h"
#include "client/s3/bucket/s3_bucket.h"
#include "common/base/base.h"
#include "common/loop/loop.h"
#include "connections.h"
#include "dispatch.h"
#include "listener.h"
#include "monitor.h"

#define BACKLOG 1024
/* For the headers of a request, and then for its body in pieces. libmicrohttpd would map a larger
 * buffer anew for each connection, and it clears the whole buffer after each request. */
#define CONNECTION_BYTES     (32U << 10)
#define THREAD_STACK_BYTES   (1U << 20)
#define RESPONSE_BLOCK_BYTES (256U << 10)
/* For the headers of the next request, and for each block of a response. */
#define IDLE_S    120U
#define REFUSED_S 5U /* for the request of a connection that is not admitted */
/* White space costs the client x-amz-version-id, so it begins later where there is one. */
#define VERSIONED_PATIENCE 5U
#define TLS_PRIORITIES     "NORMAL:-VERS-TLS1.0:-VERS-TLS1.1"

struct server {
    struct gateway *gateway;
    struct listener *listener;
    char addr[ADDR_TEXT_MAX_BYTES];
    struct certificate *certificate; /* NULL: plain HTTP */
    struct connections connections;
};

/* A request and its response, on one connection. */
struct exchange {
    struct dispatch dispatch; /* first, so that keep_alive finds the rest */
    struct server *server;
    struct connection *connection;
    const char *uri;
    bool takes_chunks; /* it is no HTTP/1.0 */
    bool has_begun;
    bool has_filler;
    bool is_answered;
    bool is_body_pending; /* the client may send more of it */
};

/* ---- requests ---- */

static const struct sockaddr *peer_of(struct MHD_Connection *conn)
{
    return MHD_get_connection_info(conn, MHD_CONNECTION_INFO_CLIENT_ADDRESS)->client_addr;
}

static enum MHD_Result add_header(void *arg, enum MHD_ValueKind kind, const char *name,
                                  const char *value)
{
    struct dispatch *dispatch = arg;
    struct request *request = &dispatch->request;
    char *lower = text_lower(arena_copy(&request->arena, name, strlen(name)));
    value = value != NULL ? value + strspn(value, " \t") : "";
    size_t len = strlen(value);
    while (len > 0 && isblank((unsigned char)value[len - 1])) {
        len--;
    }
    if (!fields_add(&request->headers, lower, arena_copy(&request->arena, value, len))) {
        dispatch->err = S3_ERR_REQUEST_HEADER_SECTION_TOO_LARGE;
        return MHD_NO;
    }
    return MHD_YES;
}

/* A proxy that found another end of the body than we do would take the rest for a request. */
static enum s3_err read_length(struct request *request)
{
    const char *length = request_header(request, "content-length");
    const char *coding = request_header(request, "transfer-encoding");
    for (size_t i = 0; i < request->headers.count; i++) {
        const struct field *header = &request->headers.items[i];
        if (strcmp(header->name, "transfer-encoding") == 0 &&
            (header->value != coding || strcasecmp(header->value, "chunked") != 0)) {
            return request_fail(request, S3_ERR_NOT_IMPLEMENTED,
                                "The only Transfer-Encoding is chunked.");
        }
        if (length != NULL && strcmp(header->name, "content-length") == 0 &&
            (strcmp(header->value, length) != 0 ||
             !text_parse_u64(length, &request->content_bytes))) {
            return request_fail(request, S3_ERR_BAD_REQUEST, "Content-Length is not one number.");
        }
    }
    if (coding != NULL) {
        request->content_bytes = REQUEST_NO_LENGTH;
    }
    return S3_OK;
}

static void begin(struct server *server, struct exchange *exchange, struct MHD_Connection *conn,
                  const char *method)
{
    struct dispatch *dispatch = &exchange->dispatch;
    struct request *request = &dispatch->request;
    exchange->has_begun = true;
    request->gateway->counters.active_requests++;
    request->method = arena_copy(&request->arena, method, strlen(method));
    MHD_get_connection_values(conn, MHD_HEADER_KIND, add_header, dispatch);
    origin_read(request, &exchange->connection->peer, server->certificate != NULL);
    if (dispatch->err == S3_OK) {
        dispatch->err = read_length(request);
    }
    exchange->is_body_pending = request->content_bytes != 0 || dispatch->err != S3_OK;
    if (!connections_admit(&server->connections, exchange->connection)) {
        response_header(request, "Retry-After", "1");
        dispatch->err = request_fail(request, S3_ERR_SLOW_DOWN,
                                     "The gateway has too many connections, in all or from your "
                                     "address (--conn-max).");
    }
    if (dispatch->err == S3_OK) {
        dispatch_begin(dispatch, exchange->uri);
    }
}

/* ---- responses that bypass libmicrohttpd, after which the connection closes ---- */

/* Without the empty line. */
static const char *format_head(struct request *request, unsigned status)
{
    const struct fields *headers = &request->response.headers;
    const char *text = request_printf(request, "HTTP/1.1 %u %s\r\nConnection: close\r\n", status,
                                      MHD_get_reason_phrase_for(status));
    for (size_t i = 0; i < headers->count; i++) {
        text = request_printf(request, "%s%s: %s\r\n", text, headers->items[i].name,
                              headers->items[i].value);
    }
    return text;
}

/* libmicrohttpd cannot respond in the middle of a body. */
static void send_error_directly(struct exchange *exchange)
{
    struct request *request = &exchange->dispatch.request;
    const struct response *response = &request->response;
    dispatch_finish(&exchange->dispatch);
    connection_send(exchange->connection,
                    request_printf(request, "%sContent-Length: %zu\r\n\r\n%s",
                                   format_head(request, response->status), response->len_bytes,
                                   response->text != NULL ? response->text : ""));
}

/* An empty piece ends the body. */
static const char *format_piece(struct exchange *exchange, const char *piece)
{
    return exchange->takes_chunks
               ? request_printf(&exchange->dispatch.request, "%zx\r\n%s\r\n", strlen(piece), piece)
               : piece;
}

/* Nor can it send while the operation blocks its thread. */
static bool keep_alive(struct request *request)
{
    struct exchange *exchange = (struct exchange *)request;
    uint64_t delay_ms = request->gateway->options.whitespace_ms;
    if (exchange->has_filler || delay_ms == 0) {
        return !exchange->connection->is_lost;
    }
    if (request->bucket->versioning != BUCKET_UNVERSIONED) {
        delay_ms *= VERSIONED_PATIENCE;
    }
    size_t own_count = request->response.headers.count;
    dispatch_add_headers(request);
    const char *head =
        request_printf(request, "%sContent-Type: application/xml\r\n%s\r\n%s",
                       format_head(request, 200),
                       exchange->takes_chunks ? "Transfer-Encoding: chunked\r\n" : "",
                       format_piece(exchange, RESPONSE_XML_PROLOG));
    request->response.headers.count = own_count;
    exchange->has_filler = true;
    connections_fill(&exchange->server->connections, exchange->connection,
                     (struct filler){.begin_ms = loop_now_ms() + delay_ms,
                                     .head = head,
                                     .piece = format_piece(exchange, " ")});
    return true;
}

/* False: the client has got no white space, and takes an ordinary response. */
static bool end_white_space(struct exchange *exchange)
{
    struct connection *connection = exchange->connection;
    const struct response *response = &exchange->dispatch.request.response;
    if (!exchange->has_filler ||
        !connections_fill(&exchange->server->connections, connection, (struct filler){0})
             .has_begun) {
        return false;
    }
    if (response->xml != NULL && !connection->is_lost &&
        connection_send(connection,
                        format_piece(exchange, response->text + strlen(RESPONSE_XML_PROLOG)))) {
        connection_send(connection, format_piece(exchange, ""));
    }
    return true;
}

/* ---- responses ---- */

static ssize_t read_block(void *arg, uint64_t offset, char *buf, size_t max_bytes)
{
    struct exchange *exchange = arg;
    struct request *request = &exchange->dispatch.request;
    const struct response *response = &request->response;
    size_t len_bytes =
        response->feed != NULL
            ? max_bytes
            : throttle_block_bytes(request, MIN(max_bytes, response->len_bytes - offset));
    connection_set_timeout(exchange->connection, 0);
    enum s3_err err =
        response->feed != NULL
            ? response->feed(response->source_arg, (uint8_t *)buf, &len_bytes)
            : response->source(response->source_arg, offset, (uint8_t *)buf, len_bytes);
    connection_set_timeout(exchange->connection, IDLE_S);
    if (err != S3_OK) {
        exchange->dispatch.err = err;
        return MHD_CONTENT_READER_END_WITH_ERROR;
    }
    request->gateway->counters.sent_bytes += len_bytes;
    return len_bytes == 0 && response->feed != NULL ? MHD_CONTENT_READER_END_OF_STREAM
                                                    : (ssize_t)len_bytes;
}

static bool must_close(const struct request *request)
{
    bool has_two_lengths = request_header(request, "transfer-encoding") != NULL &&
                           request_header(request, "content-length") != NULL;
    /* libmicrohttpd 1.0 sends no "100 Continue" for an empty body. botocore then misreads the next
     * response on that connection, and hangs. */
    bool skips_continue = request_header(request, "expect") != NULL && request->content_bytes == 0;
    return has_two_lengths || skips_continue || request->ends_connection;
}

static bool add_headers(struct MHD_Response *reply, const struct fields *headers)
{
    for (size_t i = 0; i < headers->count; i++) {
        const struct field *header = &headers->items[i];
        /* libmicrohttpd refuses an empty value, and the client trims a blank. */
        const char *value = header->value[0] != '\0' ? header->value : " ";
        if (MHD_add_response_header(reply, header->name, value) != MHD_YES) {
            return false;
        }
    }
    return true;
}

static enum MHD_Result respond(struct server *server, struct exchange *exchange,
                               struct MHD_Connection *conn)
{
    struct request *request = &exchange->dispatch.request;
    const struct response *response = &request->response;
    dispatch_finish(&exchange->dispatch);
    exchange->is_answered = true;
    if (end_white_space(exchange)) {
        return MHD_NO;
    }
    if (server->gateway->is_draining || !exchange->connection->is_admitted || must_close(request)) {
        response_header(request, MHD_HTTP_HEADER_CONNECTION, "close");
    }
    struct MHD_Response *reply =
        response->source != NULL || response->feed != NULL
            ? MHD_create_response_from_callback(response->feed != NULL ? MHD_SIZE_UNKNOWN
                                                                       : response->len_bytes,
                                                RESPONSE_BLOCK_BYTES, read_block, exchange, NULL)
            : MHD_create_response_from_buffer(response->len_bytes, response->text,
                                              MHD_RESPMEM_PERSISTENT);
    if (reply == NULL || response->is_broken || !add_headers(reply, &response->headers)) {
        MHD_destroy_response(reply);
        exchange->dispatch.err = request_fail(request, S3_ERR_INTERNAL_ERROR,
                                              "libmicrohttpd refused the response or a header.");
        return MHD_NO;
    }
    server->gateway->counters.sent_bytes += response->source == NULL ? response->len_bytes : 0;
    enum MHD_Result result = MHD_queue_response(conn, response->status, reply);
    MHD_destroy_response(reply);
    return result;
}

/* ---- callbacks of libmicrohttpd ---- */

/* The only callback that gets the URI as it was sent. */
static void *on_uri(void *arg, const char *uri, struct MHD_Connection *conn)
{
    struct server *server = arg;
    struct exchange *exchange = need_memory(sizeof(*exchange));
    *exchange = (struct exchange){
        .server = server,
        .connection =
            MHD_get_connection_info(conn, MHD_CONNECTION_INFO_SOCKET_CONTEXT)->socket_context};
    dispatch_init(&exchange->dispatch, server->gateway);
    exchange->dispatch.request.keep_alive = keep_alive;
    exchange->uri = arena_copy(&exchange->dispatch.request.arena, uri, strlen(uri));
    return exchange;
}

/* Called for the headers, for each piece of the body, and at its end. A response to the headers
 * replaces "100 Continue", and closes the connection. */
static enum MHD_Result on_request(void *arg, struct MHD_Connection *conn, const char *path,
                                  const char *method, const char *version, const char *body,
                                  size_t *body_bytes, void **state)
{
    struct server *server = arg;
    struct exchange *exchange = *state;
    struct dispatch *dispatch = &exchange->dispatch;
    enum MHD_Result result = MHD_YES;
    connection_set_timeout(exchange->connection, 0);
    if (!exchange->has_begun) {
        exchange->takes_chunks = strcmp(version, MHD_HTTP_VERSION_1_0) != 0;
        begin(server, exchange, conn, method);
        if (dispatch->err != S3_OK && exchange->is_body_pending) {
            result = respond(server, exchange, conn);
        }
    } else if (*body_bytes > 0) {
        server->gateway->counters.received_bytes += *body_bytes;
        dispatch_feed(dispatch, (const uint8_t *)body, *body_bytes);
        *body_bytes = 0;
        result = dispatch->err == S3_OK && !exchange->connection->has_timed_out ? MHD_YES : MHD_NO;
    } else {
        exchange->is_body_pending = false;
        result = respond(server, exchange, conn);
    }
    connection_set_timeout(exchange->connection, exchange->is_answered
                                                     ? IDLE_S
                                                     : server->gateway->options.client_timeout_s);
    return result;
}

static void on_completed(void *arg, struct MHD_Connection *conn, void **state,
                         enum MHD_RequestTerminationCode code)
{
    struct server *server = arg;
    struct exchange *exchange = *state;
    if (exchange == NULL) {
        return;
    }
    struct dispatch *dispatch = &exchange->dispatch;
    struct connection *connection = exchange->connection;
    bool lingers = exchange->is_body_pending;
    if (exchange->has_begun && !exchange->is_answered) {
        if (dispatch->err == S3_OK) {
            dispatch->err = server->gateway->is_stopping ? S3_ERR_SLOW_DOWN
                            : connection->has_timed_out  ? S3_ERR_REQUEST_TIMEOUT
                                                         : S3_ERR_INCOMPLETE_BODY;
        }
        send_error_directly(exchange);
    }
    if (exchange->has_begun) {
        monitor_record(dispatch, peer_of(conn));
    }
    connection_set_timeout(connection, 0);
    dispatch_release(dispatch);
    server->gateway->counters.active_requests -= exchange->has_begun;
    free(exchange);
    *state = NULL;
    connection_set_timeout(connection, IDLE_S);
    if (lingers) {
        connection_linger(connection);
    }
}

static void on_connection(void *arg, struct MHD_Connection *conn, void **state,
                          enum MHD_ConnectionNotificationCode code)
{
    struct server *server = arg;
    if (code == MHD_CONNECTION_NOTIFY_STARTED) {
        int fd = MHD_get_connection_info(conn, MHD_CONNECTION_INFO_CONNECTION_FD)->connect_fd;
        const struct ip_address peer = ip_of_sockaddr(peer_of(conn));
        struct connection *connection = connections_add(&server->connections, fd, &peer);
        connection_set_timeout(connection, connection->is_admitted ? IDLE_S : REFUSED_S);
        const union MHD_ConnectionInfo *info =
            MHD_get_connection_info(conn, MHD_CONNECTION_INFO_GNUTLS_SESSION);
        connection->tls = info != NULL ? info->tls_session : NULL;
        *state = connection;
    } else {
        connections_remove(&server->connections, *state);
        listener_give_back(server->listener,
                           MHD_get_connection_info(conn, MHD_CONNECTION_INFO_DAEMON)->daemon);
    }
}

/* ---- starting and stopping ---- */

/* A NULL key means plain HTTP. libmicrohttpd keeps its own copy of the pair. */
static struct MHD_Daemon *start_daemon_with(struct server *server, const char *chain,
                                            const char *key)
{
    bool is_tls = key != NULL;
    const struct MHD_OptionItem tls[] = {
        {is_tls ? MHD_OPTION_HTTPS_MEM_CERT : MHD_OPTION_END, 0, (void *)chain},
        {MHD_OPTION_HTTPS_MEM_KEY, 0, (void *)key},
        {MHD_OPTION_HTTPS_PRIORITIES, 0, (void *)TLS_PRIORITIES},
        {MHD_OPTION_END, 0, NULL},
    };
    const struct MHD_OptionItem limits[] = {
        {MHD_OPTION_CONNECTION_MEMORY_LIMIT, CONNECTION_BYTES, NULL},
        {MHD_OPTION_THREAD_STACK_SIZE, THREAD_STACK_BYTES, NULL},
        {MHD_OPTION_END, 0, NULL},
    };
    return MHD_start_daemon(MHD_USE_NO_LISTEN_SOCKET | MHD_USE_POLL_INTERNAL_THREAD | MHD_USE_ITC |
                                (is_tls ? MHD_USE_TLS : 0),
                            0, NULL, NULL, on_request, server, MHD_OPTION_URI_LOG_CALLBACK, on_uri,
                            server, MHD_OPTION_NOTIFY_COMPLETED, on_completed, server,
                            MHD_OPTION_NOTIFY_CONNECTION, on_connection, server, MHD_OPTION_ARRAY,
                            limits, MHD_OPTION_ARRAY, tls, MHD_OPTION_END);
}

static struct MHD_Daemon *start_daemon(void *arg)
{
    struct server *server = arg;
    if (server->certificate == NULL) {
        return start_daemon_with(server, NULL, NULL);
    }
    const char *chain = NULL;
    const char *key = NULL;
    certificate_lock(server->certificate, &chain, &key);
    struct MHD_Daemon *daemon = start_daemon_with(server, chain, key);
    certificate_unlock(server->certificate);
    return daemon;
}

static bool start_listening(struct server *server)
{
    const struct options *options = &server->gateway->options;
    int fd;
    enum gfs_err err = addr_listen(options->listen, BACKLOG, &fd, server->addr);
    if (err != GFS_OK) {
        log_plain("gfs-s3: cannot listen on %s: %s", options->listen,
                  err == GFS_ERR_LOCAL ? strerror(errno) : gfs_err_text(err));
        return false;
    }
    server->listener =
        listener_new(fd, options->conn_max + CONNECTIONS_REFUSED_MAX, start_daemon, server);
    if (!listener_start(server->listener)) {
        log_plain("gfs-s3: cannot start the HTTP server: %s", strerror(errno));
        return false;
    }
    return true;
}

struct server *server_start(struct gateway *gateway)
{
    struct server *server = need_memory(sizeof(*server));
    *server =
        (struct server){.gateway = gateway,
                        .connections = {.gateway = gateway, .lock = PTHREAD_MUTEX_INITIALIZER}};
    const struct options *options = &gateway->options;
    bool is_tls = options->tls_key[0] != '\0';
    if (is_tls) {
        server->certificate = certificate_new(options->tls_certificate, options->tls_key);
    }
    if ((is_tls && server->certificate == NULL) || !start_listening(server)) {
        server_free(server);
        return NULL;
    }
    if (gateway->has_credential && !is_tls && !addr_is_loopback(server->addr)) {
        log_event(LOG_WARN, "s3_plain_http",
                  "addr=%s hint=\"objects and signed requests cross the network unencrypted; pass "
                  "--tls-certificate and --tls-key, or listen on loopback behind a proxy\"",
                  server->addr);
    }
    return server;
}

const char *server_addr(const struct server *server)
{
    return server->addr;
}

void server_tick(struct server *server)
{
    connections_tick(&server->connections);
    if (server->certificate != NULL && certificate_watch(server->certificate)) {
        listener_renew(server->listener);
    }
}

void server_reload(struct server *server)
{
    if (server->certificate != NULL && certificate_reload(server->certificate)) {
        listener_renew(server->listener);
    }
}

void server_drain(struct server *server)
{
    server->gateway->is_draining = true;
    listener_close(server->listener);
}

void server_free(struct server *server)
{
    if (server == NULL) {
        return;
    }
    connections_stop(&server->connections);
    listener_free(server->listener);
    certificate_free(server->certificate);
    free(server);
}
