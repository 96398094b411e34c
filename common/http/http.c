/*
 * http: libmicrohttpd on one of our loops. It has an epoll of its own, which our loop watches like
 * any other descriptor; it runs when that is ready, or when its timeout expires.
 */
#include "http.h"

#include <errno.h>
#include <event2/event.h>
#include <microhttpd.h>
#include <stdlib.h>
#include <string.h>
#include <unistd.h>

#include "common/base/base.h"

#define HTTP_CONN_MAX   32u
#define HTTP_CONN_BYTES 16384u
#define HTTP_IDLE_S     10u
#define HTTP_BACKLOG    64

struct http {
    struct http_options options;
    int fd;
    struct MHD_Daemon *daemon;
    struct event *ready;
    struct loop_timer timer;
    char addr[ADDR_TEXT_MAX_BYTES];
};

/* A request for a slow page: its connection is suspended until it is answered. */
struct http_request {
    struct http *http;
    struct MHD_Connection *conn;
    const struct http_page *page;
    int status; /* 0: not answered yet */
    char *text;
    size_t bytes;
};

/* ---- pages ----------------------------------------------------------------------------------- */

static enum MHD_Result answer(struct MHD_Connection *conn, unsigned status, const char *type,
                              char *take_text, size_t bytes)
{
    struct MHD_Response *response =
        MHD_create_response_from_buffer(bytes, take_text, MHD_RESPMEM_MUST_FREE);
    enum MHD_Result result;

    if (!response) {
        free(take_text);
        return MHD_NO; /* the connection ends */
    }
    MHD_add_response_header(response, MHD_HTTP_HEADER_CONTENT_TYPE, type);
    MHD_add_response_header(response, MHD_HTTP_HEADER_CACHE_CONTROL, "no-store");
    MHD_add_response_header(response, "X-Content-Type-Options", "nosniff");
    result = MHD_queue_response(conn, status, response);
    MHD_destroy_response(response);
    return result;
}

static enum MHD_Result refuse(struct MHD_Connection *conn, unsigned status, const char *why)
{
    char *text = strdup(why);

    return text ? answer(conn, status, "text/plain", text, strlen(text)) : MHD_NO;
}

static const struct http_page *page_at(const struct http *http, const char *path)
{
    for (size_t i = 0; i < http->options.page_count; i++)
        if (strcmp(http->options.pages[i].path, path) == 0)
            return &http->options.pages[i];
    return NULL;
}

static enum MHD_Result write_now(const struct http *http, const struct http_page *page,
                                 struct MHD_Connection *conn)
{
    char *text = NULL;
    size_t bytes = 0;
    FILE *out = open_memstream(&text, &bytes);
    int status = out ? page->write(http->options.arg, out) : 0;

    if (!out || fclose(out) != 0) {
        free(text);
        return MHD_NO;
    }
    return answer(conn, (unsigned)status, page->type, text, bytes);
}

static enum MHD_Result ask(struct http *http, const struct http_page *page,
                           struct MHD_Connection *conn, void **state)
{
    struct http_request *request = calloc(1, sizeof *request);

    if (!request)
        return MHD_NO;
    *request = (struct http_request){.http = http, .conn = conn, .page = page};
    *state = request;
    MHD_suspend_connection(conn);
    page->ask(http->options.arg, request);
    return MHD_YES;
}

/* Called for the head of a request, and once more when a suspended one goes on. */
static enum MHD_Result on_request(void *arg, struct MHD_Connection *conn, const char *path,
                                  const char *method, const char *version, const char *body,
                                  size_t *body_bytes, void **state)
{
    struct http *http = arg;
    const struct http_page *page = page_at(http, path);
    struct http_request *asked = *state;

    if (asked) {
        char *text = asked->text;

        asked->text = NULL;
        return answer(conn, (unsigned)asked->status, asked->page->type, text, asked->bytes);
    }
    if (strcmp(method, MHD_HTTP_METHOD_GET) != 0 && strcmp(method, MHD_HTTP_METHOD_HEAD) != 0)
        return refuse(conn, MHD_HTTP_METHOD_NOT_ALLOWED, "GET only\n");
    if (!page)
        return refuse(conn, MHD_HTTP_NOT_FOUND, "no such page\n");
    return page->write ? write_now(http, page, conn) : ask(http, page, conn, state);
}

/* Answered, or its connection is gone. */
static void on_completed(void *arg, struct MHD_Connection *conn, void **state,
                         enum MHD_RequestTerminationCode code)
{
    struct http_request *request = *state;

    if (request)
        free(request->text);
    free(request);
    *state = NULL;
}

const char *http_path(const struct http_request *request)
{
    return request->page->path;
}

const char *http_query(const struct http_request *request, const char *name)
{
    return MHD_lookup_connection_value(request->conn, MHD_GET_ARGUMENT_KIND, name);
}

void http_answer(struct http_request *take_request, int status, char *take_text, size_t bytes)
{
    take_request->status = status;
    take_request->text = take_text;
    take_request->bytes = bytes;
    MHD_resume_connection(take_request->conn);
    loop_timer_arm(&take_request->http->timer, 0);
}

/* ---- on the loop ----------------------------------------------------------------------------- */

static void run(struct http *http)
{
    MHD_UNSIGNED_LONG_LONG wait_ms;

    MHD_run(http->daemon);
    if (MHD_get_timeout(http->daemon, &wait_ms) == MHD_YES)
        loop_timer_arm(&http->timer, wait_ms);
}

static void on_ready(evutil_socket_t fd, short what, void *arg)
{
    run(arg);
}

static void on_time(struct loop_timer *timer)
{
    run(container_of(timer, struct http, timer));
}

static enum gfs_err http_watch(struct http *http)
{
    const union MHD_DaemonInfo *info = MHD_get_daemon_info(http->daemon, MHD_DAEMON_INFO_EPOLL_FD);
    struct event_base *base = loop_base(http->options.loop);

    if (info)
        http->ready = event_new(base, info->epoll_fd, EV_READ | EV_PERSIST, on_ready, http);
    if (!http->ready || event_add(http->ready, NULL) != 0)
        return GFS_ERR_NO_MEMORY;
    return loop_timer_init(&http->timer, http->options.loop, on_time);
}

/* ---- life ------------------------------------------------------------------------------------ */

static enum gfs_err http_start(struct http *http)
{
    enum gfs_err err = addr_listen(http->options.listen, HTTP_BACKLOG, &http->fd, http->addr);

    if (err != GFS_OK)
        return err;
    http->daemon =
        MHD_start_daemon(MHD_USE_EPOLL | MHD_ALLOW_SUSPEND_RESUME, 0, NULL, NULL, on_request, http,
                         MHD_OPTION_NOTIFY_COMPLETED, on_completed, NULL, MHD_OPTION_LISTEN_SOCKET,
                         http->fd, MHD_OPTION_CONNECTION_LIMIT, HTTP_CONN_MAX,
                         MHD_OPTION_CONNECTION_TIMEOUT, HTTP_IDLE_S,
                         MHD_OPTION_CONNECTION_MEMORY_LIMIT, (size_t)HTTP_CONN_BYTES,
                         MHD_OPTION_END);
    if (!http->daemon)
        return GFS_ERR_NO_MEMORY;
    http->fd = -1; /* the daemon's */
    return http_watch(http);
}

enum gfs_err http_new(const struct http_options *options, struct http **ret_http)
{
    struct http *http = calloc(1, sizeof *http);
    enum gfs_err err;

    if (!http)
        return GFS_ERR_NO_MEMORY;
    http->options = *options;
    http->fd = -1;
    err = http_start(http);
    if (err != GFS_OK) {
        int why = errno;

        http_free(http);
        errno = why;
        return err;
    }
    *ret_http = http;
    return GFS_OK;
}

const char *http_addr(const struct http *http)
{
    return http->addr;
}

void http_free(struct http *http)
{
    if (!http)
        return;
    if (http->daemon)
        MHD_run(http->daemon); /* finish resumed requests */
    loop_timer_release(&http->timer);
    if (http->ready)
        event_free(http->ready);
    if (http->daemon)
        MHD_stop_daemon(http->daemon);
    if (http->fd >= 0)
        close(http->fd);
    free(http);
}
