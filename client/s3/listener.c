#include "listener.h"

#include <errno.h>
#include <microhttpd.h>
#include <poll.h>
#include <pthread.h>
#include <stdatomic.h>
#include <stdlib.h>
#include <sys/socket.h>
#include <unistd.h>

#include "common/base/base.h"
#include "common/loop/loop.h"

#define IDLE_MAX 64U /* daemons without a connection */
#define LOOK_MS  1000
#define PAUSE_US 10000U

struct slot {
    struct MHD_Daemon *daemon;
    bool is_outdated;
};

struct listener {
    int fd;
    size_t conn_max;
    listener_daemon_fn *start_daemon;
    void *arg;
    pthread_t thread;
    bool has_thread;
    atomic_bool is_closed;

    pthread_mutex_t lock; /* over the rest */
    size_t busy_count; /* the first daemons have a connection; the next was the last to lose one */
    size_t count;
    struct slot slots[];
};

struct listener *listener_new(int take_fd, size_t conn_max, listener_daemon_fn *start_daemon,
                              void *arg)
{
    struct listener *listener = need_memory(sizeof(*listener) + conn_max * sizeof(struct slot));
    *listener = (struct listener){.fd = take_fd,
                                  .conn_max = conn_max,
                                  .start_daemon = start_daemon,
                                  .arg = arg,
                                  .lock = PTHREAD_MUTEX_INITIALIZER};
    return listener;
}

/* NULL: all are busy, and no other can be started. */
static struct MHD_Daemon *take_daemon(struct listener *listener)
{
    pthread_mutex_lock(&listener->lock);
    while (listener->busy_count < listener->count &&
           listener->slots[listener->busy_count].is_outdated) {
        struct MHD_Daemon *outdated = listener->slots[listener->busy_count].daemon;
        listener->slots[listener->busy_count] = listener->slots[--listener->count];
        pthread_mutex_unlock(&listener->lock);
        MHD_stop_daemon(outdated);
        pthread_mutex_lock(&listener->lock);
    }
    if (listener->busy_count == listener->count && listener->count < listener->conn_max) {
        struct MHD_Daemon *started = listener->start_daemon(listener->arg);
        listener->slots[listener->count] = (struct slot){.daemon = started};
        listener->count += started != NULL;
    }
    struct MHD_Daemon *daemon = listener->busy_count < listener->count
                                    ? listener->slots[listener->busy_count++].daemon
                                    : NULL;
    pthread_mutex_unlock(&listener->lock);
    return daemon;
}

void listener_give_back(struct listener *listener, struct MHD_Daemon *daemon)
{
    pthread_mutex_lock(&listener->lock);
    for (size_t i = 0; i < listener->busy_count; i++) {
        const struct slot slot = listener->slots[i];
        if (slot.daemon == daemon) {
            listener->slots[i] = listener->slots[--listener->busy_count];
            listener->slots[listener->busy_count] = slot;
            break;
        }
    }
    pthread_mutex_unlock(&listener->lock);
}

void listener_renew(struct listener *listener)
{
    pthread_mutex_lock(&listener->lock);
    for (size_t i = 0; i < listener->count; i++) {
        listener->slots[i].is_outdated = true;
    }
    pthread_mutex_unlock(&listener->lock);
}

/* Stops one daemon if more than idle_max are idle, and says whether it did. */
static bool stop_surplus(struct listener *listener, size_t idle_max)
{
    pthread_mutex_lock(&listener->lock);
    struct MHD_Daemon *daemon = listener->count - listener->busy_count > idle_max
                                    ? listener->slots[--listener->count].daemon
                                    : NULL;
    pthread_mutex_unlock(&listener->lock);
    if (daemon != NULL) {
        MHD_stop_daemon(daemon);
    }
    return daemon != NULL;
}

static void accept_connection(struct listener *listener)
{
    struct sockaddr_storage peer;
    socklen_t peer_bytes = sizeof(peer);
    int fd =
        accept4(listener->fd, (struct sockaddr *)&peer, &peer_bytes, SOCK_NONBLOCK | SOCK_CLOEXEC);
    if (fd < 0) {
        clock_sleep_us(PAUSE_US); /* descriptors or memory may be short */
        return;
    }
    struct MHD_Daemon *daemon = take_daemon(listener);
    while (daemon == NULL && !listener->is_closed) {
        clock_sleep_us(PAUSE_US);
        daemon = take_daemon(listener);
    }
    if (daemon == NULL) {
        close(fd);
    } else if (MHD_add_connection(daemon, fd, (struct sockaddr *)&peer, peer_bytes) != MHD_YES) {
        listener_give_back(listener, daemon); /* it has closed the socket */
    }
}

static void *run(void *arg)
{
    struct listener *listener = arg;
    struct pollfd readable = {.fd = listener->fd, .events = POLLIN};
    pthread_setname_np(pthread_self(), "gfs-listener");
    while (!listener->is_closed) {
        if (poll(&readable, 1, stop_surplus(listener, IDLE_MAX) ? 0 : LOOK_MS) > 0) {
            accept_connection(listener);
        }
    }
    return NULL;
}

bool listener_start(struct listener *listener)
{
    /* The first daemon shows that the settings are usable. */
    struct MHD_Daemon *daemon = take_daemon(listener);
    if (daemon == NULL) {
        return false;
    }
    listener_give_back(listener, daemon);
    errno = pthread_create(&listener->thread, NULL, run, listener);
    listener->has_thread = errno == 0;
    return listener->has_thread;
}

void listener_close(struct listener *listener)
{
    listener->is_closed = true;
    shutdown(listener->fd, SHUT_RDWR); /* wakes the thread */
    if (listener->has_thread) {
        pthread_join(listener->thread, NULL);
        listener->has_thread = false;
    }
}

void listener_free(struct listener *listener)
{
    if (listener == NULL) {
        return;
    }
    listener_close(listener);
    pthread_mutex_lock(&listener->lock);
    listener->busy_count = 0;
    pthread_mutex_unlock(&listener->lock);
    while (stop_surplus(listener, 0)) {
    }
    close(listener->fd);
    free(listener);
}
