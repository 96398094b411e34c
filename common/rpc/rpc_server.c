/*
 * rpc_server: listens on the first loop and spreads what it accepts over all of them. Floor 4.
 *
 * With credentials a handshake costs as much as dozens of requests, and anybody may ask for one. So
 * connections begin on a thread of their own, the door, at low priority; after hello they move to
 * their loop. Connections that the door has no time for wait in the kernel's backlog.
 * The door takes one in each round, so it finishes handshakes before it begins more. In a long
 * backlog it closes those that have waited long: their peers would give up halfway.
 *
 * Out of descriptors: the listener rests for a while instead of spinning. At conn_max or
 * conn_below: a new connection is closed at once, so that its peer knows at once.
 * Strangers, who have not said hello, get half of conn_max, up to a maximum: the oldest of the same
 * host makes room for the next, or else the oldest of all.
 */
#include <assert.h>
#include <errno.h>
#include <event2/event.h>
#include <netinet/in.h>
#include <netinet/tcp.h>
#include <stdlib.h>
#include <string.h>
#include <sys/socket.h>
#include <unistd.h>

#include "rpc_conn.h"

#define RPC_SERVER_BACKLOG       1024
#define RPC_SERVER_REST_MS       100
#define RPC_SERVER_ACCEPT_BATCH  64
#define RPC_SERVER_LONG_BACKLOG  64u
#define RPC_SERVER_STALE_PART    4u /* of the time for a hello */
#define RPC_SERVER_STRANGERS_MAX 2048u
#define RPC_SERVER_TELL_MS       10000u

struct rpc_server {
    struct rpc_owner owner; /* first: the owner's callbacks get its address */

    /* constant */
    struct loop **loops; /* followed by limits.moves_to and the door */
    size_t loop_count;
    size_t turned_count; /* including those two */
    struct loop *door;   /* NULL: without credentials */
    char addr[ADDR_TEXT_MAX_BYTES];

    /* under owner.lock */
    bool is_listening;

    /* the thread that accepts: the door's, or the first loop's */
    int fd;
    struct event *accept_event;
    struct loop_timer rest_timer;
    size_t next_loop;
    uint64_t accepted;
    uint64_t refused;
    uint64_t refused_told_ms; /* 0: never */
    struct loop_task start_task, stop_task;
};

/* ---- accepting ------------------------------------------------------------------------------- */

static struct loop *rpc_server_accepting(const struct rpc_server *server)
{
    return server->door ? server->door : server->loops[0];
}

/* owner.lock held */
static bool rpc_server_has_room(const struct rpc_server *server, int fd)
{
    return server->owner.conn_count < server->owner.limits.conn_max &&
           (uint32_t)fd < server->owner.limits.conn_below;
}

/* owner.lock held */
static bool rpc_server_thin_out(struct rpc_server *server, const struct rpc_conn *newest)
{
    struct rpc_owner *owner = &server->owner;
    struct rpc_conn *goes = owner->strangers;

    if (owner->stranger_count <=
        min_u64((owner->limits.conn_max + 1) / 2, RPC_SERVER_STRANGERS_MAX))
        return false;
    while (!addr_is_same_host(newest->peer_addr, goes->peer_addr))
        goes = goes->stranger_next;
    if (goes == newest)
        goes = owner->strangers;
    rpc_owner_know(owner, goes);
    rpc_conn_close(goes);
    return true;
}

static void rpc_server_count_refused(struct rpc_server *server)
{
    const struct rpc_events *events = &server->owner.events;
    uint64_t now_ms = loop_now_ms();

    server->refused++;
    if (!events->on_refused ||
        (server->refused_told_ms && now_ms < server->refused_told_ms + RPC_SERVER_TELL_MS))
        return;
    server->refused_told_ms = now_ms;
    events->on_refused(events->arg, server->refused);
}

static void rpc_server_adopt(struct rpc_server *server, int fd)
{
    struct loop *loop = server->loops[server->next_loop++ % server->loop_count];
    char peer_addr[ADDR_TEXT_MAX_BYTES];
    struct rpc_conn *conn = NULL;
    bool has_room, one_had_to_go = false;

    addr_of_socket(fd, true, peer_addr);
    pthread_mutex_lock(&server->owner.lock);
    has_room = rpc_server_has_room(server, fd);
    if (has_room && !server->owner.is_stopping)
        conn = rpc_conn_new(&server->owner, loop, rpc_io_on_task, peer_addr);
    if (conn) {
        if (server->door)
            conn->loop = server->door;
        conn->fd = fd;
        conn->number = ++server->accepted;
        rpc_owner_add(&server->owner, conn);
        rpc_owner_add_stranger(&server->owner, conn);
        one_had_to_go = rpc_server_thin_out(server, conn);
        rpc_conn_launch(conn);
    }
    pthread_mutex_unlock(&server->owner.lock);
    if (!conn)
        close(fd);
    if (!has_room || one_had_to_go)
        rpc_server_count_refused(server);
}

static bool rpc_server_is_stale(const struct rpc_server *server, int fd)
{
    struct tcp_info info = {0}; /* a kernel may fill only a part */
    socklen_t len = sizeof(info);

    /* Of a listening socket, tcpi_unacked is the length of its backlog. */
    if (getsockopt(server->fd, IPPROTO_TCP, TCP_INFO, &info, &len) != 0 ||
        info.tcpi_unacked < RPC_SERVER_LONG_BACKLOG) {
        return false;
    }
    info = (struct tcp_info){0};
    len = sizeof(info);
    return getsockopt(fd, IPPROTO_TCP, TCP_INFO, &info, &len) == 0 &&
           info.tcpi_last_data_sent > server->owner.limits.hello_timeout_ms / RPC_SERVER_STALE_PART;
}

static void rpc_server_on_accept(evutil_socket_t listen_fd, short what, void *arg)
{
    struct rpc_server *server = arg;

    for (int i = 0; i < RPC_SERVER_ACCEPT_BATCH; i++) {
        int fd = accept4(listen_fd, NULL, NULL, SOCK_NONBLOCK | SOCK_CLOEXEC);

        if (fd >= 0 && server->door && rpc_server_is_stale(server, fd)) {
            close(fd);
        } else if (fd >= 0) {
            rpc_server_adopt(server, fd);
            if (server->door) {
                return;
            }
        } else if (errno == EMFILE || errno == ENFILE || errno == ENOBUFS || errno == ENOMEM) {
            event_del(server->accept_event);
            loop_timer_arm(&server->rest_timer, RPC_SERVER_REST_MS);
            return;
        } else if (errno == EAGAIN || (errno != EINTR && errno != ECONNABORTED)) {
            return;
        }
    }
}

/* The kernel may have no room for one more watch. */
static void rpc_server_watch(struct rpc_server *server)
{
    if (event_add(server->accept_event, NULL) < 0)
        loop_timer_arm(&server->rest_timer, RPC_SERVER_REST_MS);
}

static void rpc_server_on_rested(struct loop_timer *timer)
{
    struct rpc_server *server = container_of(timer, struct rpc_server, rest_timer);

    rpc_server_watch(server);
}

static void rpc_server_on_start(struct loop_task *task)
{
    struct rpc_server *server = container_of(task, struct rpc_server, start_task);

    if (server->door)
        thread_background();
    rpc_server_watch(server);
}

static void rpc_server_on_stop(struct loop_task *task)
{
    struct rpc_server *server = container_of(task, struct rpc_server, stop_task);

    event_free(server->accept_event);
    server->accept_event = NULL;
    loop_timer_release(&server->rest_timer);
    close(server->fd);
    server->fd = -1;
    pthread_mutex_lock(&server->owner.lock);
    server->is_listening = false;
    pthread_cond_broadcast(&server->owner.changed);
    pthread_mutex_unlock(&server->owner.lock);
}

/* ---- life ------------------------------------------------------------------------------------ */

/* For a server that never ran. */
static void rpc_server_destroy(struct rpc_server *server)
{
    int saved_errno = errno; /* why the bind failed */

    if (server->accept_event)
        event_free(server->accept_event);
    loop_timer_release(&server->rest_timer);
    if (server->fd >= 0)
        close(server->fd);
    loop_free(server->door);
    rpc_owner_release(&server->owner);
    free(server->loops);
    free(server);
    errno = saved_errno;
}

static enum gfs_err rpc_server_set_loops(struct rpc_server *server, struct loop *const *loops,
                                         size_t loop_count)
{
    struct loop *moves_to = server->owner.limits.moves_to;

    server->loops = malloc((loop_count + 2) * sizeof(struct loop *));
    if (!server->loops)
        return GFS_ERR_NO_MEMORY;
    memcpy(server->loops, loops, loop_count * sizeof(struct loop *));
    server->loop_count = server->turned_count = loop_count;
    if (moves_to)
        server->loops[server->turned_count++] = moves_to;
    if (server->owner.identity.auth) {
        enum gfs_err err = loop_new("door", &server->door);

        if (err)
            return err;
        server->loops[server->turned_count++] = server->door;
    }
    return GFS_OK;
}

/* Begins to accept, when the loop for that runs. */
static enum gfs_err rpc_server_listen(struct rpc_server *server, const char *listen)
{
    struct loop *loop = rpc_server_accepting(server);
    enum gfs_err err = addr_listen(listen, RPC_SERVER_BACKLOG, &server->fd, server->addr);

    if (err)
        return err;
    server->accept_event =
        event_new(loop_base(loop), server->fd, EV_READ | EV_PERSIST, rpc_server_on_accept, server);
    if (!server->accept_event)
        return GFS_ERR_NO_MEMORY;
    err = loop_timer_init(&server->rest_timer, loop, rpc_server_on_rested);
    if (!err && server->door)
        err = loop_start(server->door);
    if (err)
        return err;
    server->is_listening = true;
    server->start_task.fn = rpc_server_on_start;
    server->stop_task.fn = rpc_server_on_stop;
    loop_post(loop, &server->start_task);
    return GFS_OK;
}

enum gfs_err rpc_server_new(const char *listen, struct loop *const *loops, size_t loop_count,
                            const struct rpc_identity *identity, const struct rpc_limits *limits,
                            const struct rpc_events *events, struct rpc_server **ret_server)
{
    struct rpc_server *server = calloc(1, sizeof(*server));
    enum gfs_err err;

    assert(loop_count > 0);
    if (!server)
        return GFS_ERR_NO_MEMORY;
    server->fd = -1;
    err = rpc_owner_init(&server->owner, identity, limits, events);
    if (err) {
        free(server);
        return err;
    }
    err = rpc_server_set_loops(server, loops, loop_count);
    if (!err)
        err = rpc_server_listen(server, listen);
    if (err) {
        rpc_server_destroy(server);
        return err == GFS_ERR_LOCAL ? GFS_ERR_CONN : err;
    }
    *ret_server = server;
    return GFS_OK;
}

const char *rpc_server_addr(const struct rpc_server *server)
{
    return server->addr;
}

void rpc_server_set_cluster(struct rpc_server *server, const uint8_t cluster_id[GFS_UUID_BYTES])
{
    rpc_owner_set_cluster(&server->owner, cluster_id);
}

void rpc_server_begin_anew(struct rpc_server *server)
{
    pthread_mutex_lock(&server->owner.lock);
    rpc_owner_close_all(&server->owner);
    pthread_mutex_unlock(&server->owner.lock);
}

void rpc_server_set_standing(struct rpc_server *server, const struct rpc_standing *standing)
{
    rpc_owner_set_standing(&server->owner, standing);
}

void rpc_server_free(struct rpc_server *server)
{
    if (!server)
        return;
    for (size_t i = 0; i < server->turned_count; i++)
        assert(!loop_is_current(server->loops[i]));
    pthread_mutex_lock(&server->owner.lock);
    server->owner.is_stopping = true;
    loop_post(rpc_server_accepting(server), &server->stop_task);
    rpc_owner_close_all(&server->owner);
    rpc_owner_wait(&server->owner, server->loops, server->turned_count, &server->is_listening);
    pthread_mutex_unlock(&server->owner.lock);
    rpc_server_destroy(server);
}
