/* Whether a chunkserver follows the name in --advertise. No machine has 192.0.2.0/24. */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>
#include <string.h>

#include <cmocka.h>

#include "chunkserver/control/advertise.h"

static void a_name_is_followed_only_to_where_the_server_listens(void **state)
{
    static const struct {
        const char *listen, *current;
        enum advertise_verdict verdict;
    } EXAMPLES[] = {
        {"0.0.0.0:7401", "127.0.0.2:7401", ADVERTISE_USE},
        {"127.0.0.1:7401", "192.0.2.1:7401", ADVERTISE_USE},
        {"127.0.0.2:7401", "127.0.0.1:7401", ADVERTISE_USE}, /* as at the start: it is forwarded */
        {"127.0.0.2:7401", "127.0.0.2:7401", ADVERTISE_KEEP_OLD},
        {"127.0.0.2:7401", "192.0.2.1:7401", ADVERTISE_KEEP_OLD},
        {"192.0.2.1:7401", "192.0.2.1:7401", ADVERTISE_RESTART},
    };
    const struct masters masters = {0};
    for (size_t i = 0; i < sizeof(EXAMPLES) / sizeof(EXAMPLES[0]); i++) {
        char addr[ADDR_TEXT_MAX_BYTES];
        strcpy(addr, EXAMPLES[i].current);
        assert_int_equal(advertise_renew("localhost", EXAMPLES[i].listen, &masters, addr),
                         EXAMPLES[i].verdict);
        assert_string_equal(addr, "127.0.0.1:7401");
    }
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(a_name_is_followed_only_to_where_the_server_listens),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
