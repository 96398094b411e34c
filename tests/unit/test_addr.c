/* addr: "host:port" in all its forms. */
#include <errno.h>
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>
#include <string.h>
#include <unistd.h>

#include <cmocka.h>

#include "common/base/os/addr.h"

static void forms_are_understood(void **state)
{
    static const struct {
        const char *text, *addr;
    } cases[] = {
        {"127.0.0.1:7400", "127.0.0.1:7400"},
        {"127.0.0.1", "127.0.0.1:99"},
        {":7400", "127.0.0.1:7400"},
        {"7400", "127.0.0.1:7400"},
        {"", "127.0.0.1:99"},
        {"10.1.2.3:0", "10.1.2.3:0"},
        {"0.0.0.0:65535", "0.0.0.0:65535"},
        {"[::1]:5", "[::1]:5"},
        {"[::1]", "[::1]:99"},
    };
    char addr[ADDR_TEXT_MAX_BYTES];

    for (size_t i = 0; i < sizeof(cases) / sizeof(cases[0]); i++) {
        assert_int_equal(addr_resolve(cases[i].text, 99, addr), GFS_OK);
        assert_string_equal(addr, cases[i].addr);
    }
    assert_int_equal(addr_resolve("localhost:1", 99, addr), GFS_OK);
    assert_non_null(strstr(addr, ":1"));
}

static void nonsense_is_refused_and_nothing_written(void **state)
{
    static const char *const cases[] = {"127.0.0.1:65536",
                                        "127.0.0.1:",
                                        "127.0.0.1:x",
                                        "127.0.0.1:-1",
                                        "::1",
                                        "[::1",
                                        "[::1]5",
                                        "a b:1",
                                        "127.0.0.1:1:2",
                                        "host/path:1",
                                        "127.0.0.1:9999999999"};
    char addr[ADDR_TEXT_MAX_BYTES] = "untouched", long_host[400];

    for (size_t i = 0; i < sizeof(cases) / sizeof(cases[0]); i++)
        assert_int_equal(addr_resolve(cases[i], 99, addr), GFS_ERR_INVAL);
    memset(long_host, 'a', sizeof(long_host) - 1);
    long_host[sizeof(long_host) - 1] = '\0';
    assert_int_equal(addr_resolve(long_host, 99, addr), GFS_ERR_INVAL);
    assert_int_equal(addr_resolve("no-such-host.invalid:1", 99, addr), GFS_ERR_CONN);
    assert_string_equal(addr, "untouched");
}

static void a_listener_has_a_name_and_its_port_to_itself(void **state)
{
    char addr[ADDR_TEXT_MAX_BYTES], other[ADDR_TEXT_MAX_BYTES] = "untouched";
    int fd, other_fd = -1;

    (void)state;
    assert_int_equal(addr_listen("localhost:0", 1, &fd, addr), GFS_OK);
    assert_true(addr_is_valid(addr));
    assert_string_not_equal(strrchr(addr, ':'), ":0");
    assert_int_equal(addr_listen(addr, 1, &other_fd, other), GFS_ERR_LOCAL);
    assert_int_equal(errno, EADDRINUSE);
    assert_int_equal(addr_listen("a b:1", 1, &other_fd, other), GFS_ERR_INVAL);
    assert_string_equal(other, "untouched");
    assert_int_equal(other_fd, -1);
    close(fd);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(forms_are_understood),
        cmocka_unit_test(nonsense_is_refused_and_nothing_written),
        cmocka_unit_test(a_listener_has_a_name_and_its_port_to_itself),
    };

    return cmocka_run_group_tests(tests, NULL, NULL);
}
