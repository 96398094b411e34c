/* System calls that hardly ever fail do so here: this program's take the place of the C library's.
 */
#include <errno.h>
#include <netinet/in.h>
#include <sys/epoll.h>
#include <sys/random.h>
#include <sys/socket.h>
#include <sys/syscall.h>

#include "common/base/os/addr.h"
#include "common/process/uuid.h"
#include "rpc_rig.h"

static atomic_bool refuses_watch, refuses_name, refuses_random, lacks_ipv6;
static struct sockaddr_in refused_addr;

static bool refused(atomic_bool *once, int error)
{
    if (!atomic_exchange(once, false))
        return false;
    errno = error;
    return true;
}

/* libevent calls it. */
__attribute__((visibility("default"))) int epoll_ctl(int epoll, int op, int fd,
                                                     struct epoll_event *event)
{
    if (op == EPOLL_CTL_ADD && refused(&refuses_watch, ENOSPC))
        return -1;
    return (int)syscall(SYS_epoll_ctl, epoll, op, fd, event);
}

int getsockname(int fd, struct sockaddr *addr, socklen_t *len)
{
    return refused(&refuses_name, ENOBUFS) ? -1 : (int)syscall(SYS_getsockname, fd, addr, len);
}

int socket(int domain, int type, int protocol)
{
    if (domain == AF_INET6 && atomic_load(&lacks_ipv6)) {
        errno = EAFNOSUPPORT;
        return -1;
    }
    return (int)syscall(SYS_socket, domain, type, protocol);
}

/* No listener leaves loopback: the test sees only where it would have been. */
int bind(int fd, const struct sockaddr *addr, socklen_t len)
{
    if (atomic_load(&lacks_ipv6)) {
        memcpy(&refused_addr, addr, sizeof(refused_addr));
        errno = EADDRINUSE;
        return -1;
    }
    return (int)syscall(SYS_bind, fd, addr, len);
}

ssize_t getrandom(void *buf, size_t len, unsigned flags)
{
    return refused(&refuses_random, EINTR) ? -1 : syscall(SYS_getrandom, buf, len, flags);
}

static void a_listener_that_cannot_be_watched_is_watched_later(void **state)
{
    Gfs__ReadRequest msg;
    struct rpc_call_args args = read_args(&msg, 10);
    struct result result;

    atomic_store(&refuses_watch, true);
    start_server("127.0.0.1:0", NULL);
    WAIT_FOR(!atomic_load(&refuses_watch));
    start_client(&client_identity, NULL);
    assert_int_equal(call(&result, &args), GFS_OK);
}

static void a_connection_that_cannot_be_watched_ends_and_says_why(void **state)
{
    Gfs__ReadRequest msg;
    struct rpc_call_args args = read_args(&msg, 10);
    struct result result;
    char addr[ADDR_TEXT_MAX_BYTES];
    int fd;

    assert_int_equal(addr_listen("127.0.0.1:0", 1, &fd, addr), GFS_OK);
    start_client(&client_identity, NULL);
    atomic_store(&refuses_watch, true);
    begin(&result, addr, &args);
    assert_int_not_equal(finish(&result), GFS_OK);
    assert_non_null(strstr(result.detail, "cannot watch"));
    close(fd);
}

static void nobody_listens_without_knowing_where(void **state)
{
    char addr[ADDR_TEXT_MAX_BYTES];
    int fd;

    atomic_store(&refuses_name, true);
    assert_int_equal(addr_listen("127.0.0.1:0", 1, &fd, addr), GFS_ERR_LOCAL);
    assert_int_equal(errno, ENOBUFS);
}

static void without_ipv6_only_its_wildcard_falls_back_to_ipv4(void **state)
{
    char addr[ADDR_TEXT_MAX_BYTES];
    int fd;

    atomic_store(&lacks_ipv6, true);
    assert_int_equal(addr_listen("[::1]:7400", 1, &fd, addr), GFS_ERR_LOCAL);
    assert_int_equal(errno, EAFNOSUPPORT);
    assert_int_equal(addr_listen("[::]:7400", 1, &fd, addr), GFS_ERR_LOCAL);
    atomic_store(&lacks_ipv6, false);
    assert_int_equal(refused_addr.sin_family, AF_INET);
    assert_int_equal(refused_addr.sin_addr.s_addr, INADDR_ANY);
    assert_int_equal(ntohs(refused_addr.sin_port), 7400);
}

static void a_signal_does_not_end_the_wait_for_a_uuid(void **state)
{
    uint8_t uuid[GFS_UUID_BYTES];

    atomic_store(&refuses_random, true);
    uuid_make(uuid);
    assert_false(atomic_load(&refuses_random));
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        RPC_TEST(a_listener_that_cannot_be_watched_is_watched_later),
        RPC_TEST(a_connection_that_cannot_be_watched_ends_and_says_why),
        cmocka_unit_test(nobody_listens_without_knowing_where),
        cmocka_unit_test(without_ipv6_only_its_wildcard_falls_back_to_ipv4),
        cmocka_unit_test(a_signal_does_not_end_the_wait_for_a_uuid),
    };

    return cmocka_run_group_tests(tests, NULL, NULL);
}
