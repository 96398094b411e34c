/*
 * rpc_server: listens on the first loop and spreads what it accepts over all of them. Floor 4.
 *
 * With credentials a handshake costs as much as dozens of requests, and anybody may ask for one. So
 * connections begin on threads of their own, and move to their loop after hello. Connections that
 * these have no time for wait in the kernel's backlog. One thread, the door, has a low priority and
 * always accepts. The others have the normal priority, and accept only against credit, which peers
 * with a valid credential earn. So a flood gets idle cores only, and clients do not starve.
 * A thread takes one in each round, so it finishes handshakes before it begins more. In a long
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
#define HANDSHAKE_THREADS_MAX    8U
#define CREDIT_MAX               64U /* handshakes */
#define CREDIT_PER_PEER          2U

/* A thread that accepts. Without credentials that is only the first loop's. */
struct rpc_acceptor {
    struct rpc_server *server; /* constant, as are the next two */
    struct loop *loop;
    bool needs_credit;

    uint32_t credit;
    struct event *event;
    struct loop_timer rest_timer;
    struct loop_task start_task, stop_task;
};

struct rpc_server {
    struct rpc_owner owner; /* first: the owner's callbacks get its address */

    /* constant */
    struct loop **loops; /* followed by limits.moves_to and the handshake threads */
    size_t loop_count;
    size_t turned_count; /* including those */
    struct rpc_acceptor acceptors[1 + HANDSHAKE_THREADS_MAX];
    size_t acceptor_count;
    char addr[ADDR_TEXT_MAX_BYTES];

    /* under owner.lock */
    int fd; /* constant while any thread accepts */
    bool is_listening;
    size_t stopped_count; /* of the acceptors */
    size_t next_loop;
    uint64_t accepted;
    uint64_t refused;
    uint64_t refused_told_ms; /* 0: never */
};

/* ---- accepting ------------------------------------------------------------------------------- */

static bool rpc_server_shakes(const struct rpc_server *server)
{
    return server->owner.identity.auth != NULL;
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

/* owner.lock held. Returns the count if it is time to report it, or else 0. */
static uint64_t rpc_server_count_refused(struct rpc_server *server)
{
    uint64_t now_ms = loop_now_ms();

    server->refused++;
    if (server->refused_told_ms && now_ms < server->refused_told_ms + RPC_SERVER_TELL_MS) {
        return 0;
    }
    server->refused_told_ms = now_ms;
    return server->refused;
}

static void rpc_server_adopt(const struct rpc_acceptor *acceptor, int fd)
{
    struct rpc_server *server = acceptor->server;
    const struct rpc_events *events = &server->owner.events;
    char peer_addr[ADDR_TEXT_MAX_BYTES];
    struct rpc_conn *conn = NULL;
    bool has_room, one_had_to_go = false;

    addr_of_socket(fd, true, peer_addr);
    pthread_mutex_lock(&server->owner.lock);
    struct loop *loop = server->loops[server->next_loop++ % server->loop_count];
    has_room = rpc_server_has_room(server, fd);
    if (has_room && !server->owner.is_stopping) {
        conn = rpc_conn_new(&server->owner, loop, rpc_io_on_task, peer_addr);
    }
    if (conn) {
        conn->loop = rpc_server_shakes(server) ? acceptor->loop : loop;
        conn->fd = fd;
        conn->number = ++server->accepted;
        rpc_owner_add(&server->owner, conn);
        rpc_owner_add_stranger(&server->owner, conn);
        one_had_to_go = rpc_server_thin_out(server, conn);
        rpc_conn_launch(conn);
    }
    uint64_t refused = !has_room || one_had_to_go ? rpc_server_count_refused(server) : 0;
    pthread_mutex_unlock(&server->owner.lock);
    if (!conn) {
        close(fd);
    }
    if (refused > 0 && events->on_refused) {
        events->on_refused(events->arg, refused);
    }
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

static void rpc_server_rest(struct rpc_acceptor *acceptor)
{
    event_del(acceptor->event);
    loop_timer_arm(&acceptor->rest_timer, RPC_SERVER_REST_MS);
}

static void rpc_server_on_accept(evutil_socket_t listen_fd, short what, void *arg)
{
    struct rpc_acceptor *acceptor = arg;
    bool shakes = rpc_server_shakes(acceptor->server);

    for (int i = 0; i < RPC_SERVER_ACCEPT_BATCH; i++) {
        int fd = accept4(listen_fd, NULL, NULL, SOCK_NONBLOCK | SOCK_CLOEXEC);

        if (fd >= 0 && shakes && rpc_server_is_stale(acceptor->server, fd)) {
            close(fd);
        } else if (fd >= 0) {
            rpc_server_adopt(acceptor, fd);
            if (acceptor->needs_credit && --acceptor->credit == 0) {
                rpc_server_rest(acceptor);
            }
            if (shakes) {
                return;
            }
        } else if (errno == EMFILE || errno == ENFILE || errno == ENOBUFS || errno == ENOMEM) {
            rpc_server_rest(acceptor);
            return;
        } else if (errno == EAGAIN || (errno != EINTR && errno != ECONNABORTED)) {
            return;
        }
    }
}

/* Each rest is worth one handshake. The kernel may have no room for one more watch. */
static void rpc_server_watch(struct rpc_acceptor *acceptor)
{
    acceptor->credit = max_u64(acceptor->credit, 1);
    if (event_add(acceptor->event, NULL) < 0) {
        loop_timer_arm(&acceptor->rest_timer, RPC_SERVER_REST_MS);
    }
}

static void rpc_server_on_open(struct rpc_owner *owner, struct rpc_conn *conn)
{
    struct rpc_server *server = (struct rpc_server *)owner;

    for (size_t i = 1; i < server->acceptor_count; i++) {
        struct rpc_acceptor *acceptor = &server->acceptors[i];

        if (acceptor->loop == conn->loop && acceptor->event && !rpc_secure_is_guest(conn)) {
            acceptor->credit = min_u64(acceptor->credit + CREDIT_PER_PEER, CREDIT_MAX);
            rpc_server_watch(acceptor);
        }
    }
}

static void rpc_server_on_rested(struct loop_timer *timer)
{
    rpc_server_watch(container_of(timer, struct rpc_acceptor, rest_timer));
}

static void rpc_server_on_start(struct loop_task *task)
{
    struct rpc_acceptor *acceptor = container_of(task, struct rpc_acceptor, start_task);

    if (rpc_server_shakes(acceptor->server) && !acceptor->needs_credit) {
        thread_background();
    }
    rpc_server_watch(acceptor);
}

static void rpc_server_release_acceptor(struct rpc_acceptor *acceptor)
{
    if (acceptor->event) {
        event_free(acceptor->event);
    }
    acceptor->event = NULL;
    loop_timer_release(&acceptor->rest_timer);
}

static void rpc_server_on_stop(struct loop_task *task)
{
    struct rpc_acceptor *acceptor = container_of(task, struct rpc_acceptor, stop_task);
    struct rpc_server *server = acceptor->server;

    rpc_server_release_acceptor(acceptor);
    pthread_mutex_lock(&server->owner.lock);
    if (++server->stopped_count == server->acceptor_count) {
        close(server->fd);
        server->fd = -1;
        server->is_listening = false;
        pthread_cond_broadcast(&server->owner.changed);
    }
    pthread_mutex_unlock(&server->owner.lock);
}

/* ---- life ------------------------------------------------------------------------------------ */

/* For a server that never ran. */
static void rpc_server_destroy(struct rpc_server *server)
{
    int saved_errno = errno; /* why the bind failed */

    for (size_t i = 0; i < server->acceptor_count; i++) {
        rpc_server_release_acceptor(&server->acceptors[i]);
        if (rpc_server_shakes(server)) {
            loop_free(server->acceptors[i].loop);
        }
    }
    if (server->fd >= 0)
        close(server->fd);
    rpc_owner_release(&server->owner);
    free(server->loops);
    free(server);
    errno = saved_errno;
}

static enum gfs_err rpc_server_set_loops(struct rpc_server *server, struct loop *const *loops,
                                         size_t loop_count)
{
    const struct rpc_limits *limits = &server->owner.limits;
    size_t threads = 1 + min_u64(max_u64(limits->handshake_threads, 1), HANDSHAKE_THREADS_MAX);

    server->loops = malloc((loop_count + 1 + threads) * sizeof(struct loop *));
    if (!server->loops)
        return GFS_ERR_NO_MEMORY;
    memcpy(server->loops, loops, loop_count * sizeof(struct loop *));
    server->loop_count = server->turned_count = loop_count;
    if (limits->moves_to)
        server->loops[server->turned_count++] = limits->moves_to;
    if (!rpc_server_shakes(server)) {
        server->acceptors[server->acceptor_count++].loop = loops[0];
        return GFS_OK;
    }
    for (size_t i = 0; i < threads; i++) {
        struct rpc_acceptor *acceptor = &server->acceptors[i];
        enum gfs_err err = loop_new(i == 0 ? "door" : "handshake", &acceptor->loop);

        if (err) {
            return err;
        }
        acceptor->needs_credit = i > 0;
        server->acceptor_count++;
        server->loops[server->turned_count++] = acceptor->loop;
    }
    return GFS_OK;
}

static enum gfs_err rpc_server_init_acceptor(struct rpc_server *server,
                                             struct rpc_acceptor *acceptor)
{
    acceptor->server = server;
    acceptor->start_task.fn = rpc_server_on_start;
    acceptor->stop_task.fn = rpc_server_on_stop;
    acceptor->event = event_new(loop_base(acceptor->loop), server->fd, EV_READ | EV_PERSIST,
                                rpc_server_on_accept, acceptor);
    return acceptor->event
               ? loop_timer_init(&acceptor->rest_timer, acceptor->loop, rpc_server_on_rested)
               : GFS_ERR_NO_MEMORY;
}

/* Begins to accept, when the loops for that run. */
static enum gfs_err rpc_server_listen(struct rpc_server *server, const char *listen)
{
    enum gfs_err err = addr_listen(listen, RPC_SERVER_BACKLOG, &server->fd, server->addr);

    for (size_t i = 0; !err && i < server->acceptor_count; i++) {
        err = rpc_server_init_acceptor(server, &server->acceptors[i]);
    }
    for (size_t i = 0; !err && rpc_server_shakes(server) && i < server->acceptor_count; i++) {
        err = loop_start(server->acceptors[i].loop);
    }
    if (err)
        return err;
    server->is_listening = true;
    server->owner.on_open = rpc_server_on_open;
    for (size_t i = 0; i < server->acceptor_count; i++) {
        loop_post(server->acceptors[i].loop, &server->acceptors[i].start_task);
    }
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
    for (size_t i = 0; i < server->acceptor_count; i++) {
        loop_post(server->acceptors[i].loop, &server->acceptors[i].stop_task);
    }
    rpc_owner_close_all(&server->owner);
    rpc_owner_wait(&server->owner, server->loops, server->turned_count, &server->is_listening);
    pthread_mutex_unlock(&server->owner.lock);
    rpc_server_destroy(server);
}
