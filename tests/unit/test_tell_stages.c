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

static void expect_void_and_begin_again(struct tell *tell, const bool *up)
{
    assert_true(tell_pass_is_void(tell));
    tell_pass_ended(tell, 0);
    assert_int_equal(tell_pass_of(tell, 0), 0);
    tell_pass_end(tell);
    tell_pass_begin(tell, tell_pass_stamp(tell) + 1, up);
    assert_false(tell_pass_is_void(tell));
}

static void a_pass_is_void_once_the_servers_change(void **state)
{
    static const bool up[TELL_SERVERS_MAX] = {true, true};
    struct tell *tell;
    assert_int_equal(tell_new(&tell), GFS_OK);
    tell_add_server(tell, 0, (const uint8_t[GFS_UUID_BYTES]){1});
    tell_pass_begin(tell, 1, up);
    tell_add_server(tell, 1, (const uint8_t[GFS_UUID_BYTES]){2});
    expect_void_and_begin_again(tell, up);
    tell_set_machine(tell, 1, 7);
    expect_void_and_begin_again(tell, up);

    tell_set_machine(tell, 1, 7);
    tell_pass_drop(tell, 1);
    assert_false(tell_pass_is_void(tell)); /* it can still end on the other server */
    tell_remove_server(tell, 1);
    expect_void_and_begin_again(tell, up);
    tell_free(tell);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(a_server_has_a_stage_once_its_keys_have_arrived),
        cmocka_unit_test(a_pass_is_void_once_the_servers_change),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
