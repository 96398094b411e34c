#include "connections.h"

#include <poll.h>
#include <stdlib.h>
#include <sys/socket.h>
#include <utlist.h>

#include "common/base/base.h"
#include "common/loop/loop.h"

#define LAST_RESPONSE_MS 5000U
#define LINGER_S         20U
#define LINGER_IDLE_MS   2000

struct connection *connections_add(struct connections *connections, int fd)
{
    struct connection *connection = need_memory(sizeof(*connection));
    *connection = (struct connection){.fd = fd};
    pthread_mutex_lock(&connections->lock);
    DL_APPEND(connections->list, connection);
    if (connections->is_stopping) {
        shutdown(fd, SHUT_RDWR);
    }
    pthread_mutex_unlock(&connections->lock);
    return connection;
}

void connections_remove(struct connections *connections, struct connection *take_connection)
{
    pthread_mutex_lock(&connections->lock);
    DL_DELETE(connections->list, take_connection);
    pthread_mutex_unlock(&connections->lock);
    free(take_connection);
}

void connections_expire(struct connections *connections)
{
    uint64_t now_ms = loop_now_ms();
    pthread_mutex_lock(&connections->lock);
    for (struct connection *each = connections->list; each != NULL; each = each->next) {
        uint64_t deadline_ms = each->deadline_ms;
        if (deadline_ms != 0 && deadline_ms <= now_ms &&
            atomic_compare_exchange_strong(&each->deadline_ms, &deadline_ms,
                                           now_ms + LAST_RESPONSE_MS)) {
            shutdown(each->fd, atomic_exchange(&each->has_timed_out, true) ? SHUT_RDWR : SHUT_RD);
        }
    }
    pthread_mutex_unlock(&connections->lock);
}

void connections_stop(struct connections *connections)
{
    pthread_mutex_lock(&connections->lock);
    connections->is_stopping = true;
    for (struct connection *each = connections->list; each != NULL; each = each->next) {
        shutdown(each->fd, SHUT_RDWR);
    }
    pthread_mutex_unlock(&connections->lock);
}

void connection_set_timeout(struct connection *connection, uint64_t timeout_s)
{
    connection->deadline_ms = timeout_s == 0 ? 0 : loop_now_ms() + timeout_s * 1000;
}

void connection_linger(struct connection *connection)
{
    struct pollfd readable = {.fd = connection->fd, .events = POLLIN};
    char dropped[16384];
    connection_set_timeout(connection, LINGER_S);
    shutdown(connection->fd, SHUT_WR);
    while (!connection->has_timed_out && poll(&readable, 1, LINGER_IDLE_MS) > 0 &&
           recv(connection->fd, dropped, sizeof(dropped), MSG_DONTWAIT) > 0) {
    }
}
