/* tell: how far a server's facts are, which deletions wait for. */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>

#include <cmocka.h>

#include "master/cluster/copies/tell.h"

static void note(struct tell *tell, const char key[2])
{
    tell_note(tell, (const uint8_t *)key, 2);
}

static void a_server_has_a_stage_once_its_keys_have_arrived(void **state)
{
    static const bool up[TELL_SERVERS_MAX] = {true};
    struct tell *tell;
    struct tell_name name;
    assert_int_equal(tell_new(&tell), GFS_OK);
    tell_add_server(tell, 0, (const uint8_t[GFS_UUID_BYTES]){1});
    tell_end_stage(tell);
    assert_int_equal(tell_lag(tell, 0), TELL_LAG_MAX); /* it has had no pass */
    tell_pass_begin(tell, 1, up);
    tell_pass_ended(tell, 0);
    tell_pass_end(tell);
    tell_end_stage(tell);
    uint32_t least = tell_lag(tell, 0);

    note(tell, "I1");
    note(tell, "I2");
    tell_end_stage(tell);
    assert_int_equal(tell_take(tell, 0, &name, 1), 1);
    tell_done(tell, 0, true);
    assert_int_equal(tell_lag(tell, 0), least + 1);
    assert_int_equal(tell_take(tell, 0, &name, 1), 1);
    note(tell, "I3"); /* a steady load does not keep it from catching up */
    tell_end_stage(tell);
    assert_int_equal(tell_lag(tell, 0), least + 2);
    tell_done(tell, 0, true);
    assert_int_equal(tell_lag(tell, 0), least + 1);

    for (uint32_t i = 0; i < TELL_LAG_MAX; i++) {
        assert_int_equal(tell_take(tell, 0, &name, 1), 1);
        tell_done(tell, 0, false);
        tell_end_stage(tell);
    }
    assert_int_equal(tell_lag(tell, 0), TELL_LAG_MAX);
    tell_free(tell);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(a_server_has_a_stage_once_its_keys_have_arrived),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
