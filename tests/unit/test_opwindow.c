/* Results that wait for their client's acknowledgement, also across a failover. */
#include "namespace_fixture.h"

#include "follower.h"

#define KIND     103
#define START_MS 1000000000

static struct fixture fx;
static struct follower follower;
static uint64_t next_number;

static void make_id(uint64_t number, uint8_t ret_id[OPWINDOW_ID_BYTES])
{
    memset(ret_id, 0, OPWINDOW_ID_BYTES);
    memcpy(ret_id, &number, sizeof(number));
}

static bool knows(const struct opwindow *window, uint64_t number)
{
    uint8_t id[OPWINDOW_ID_BYTES];
    struct opwindow_result result;
    make_id(number, id);
    return opwindow_find(window, 0, id, sizeof(id), KIND, &result) && result.inode == number;
}

static void run(uint32_t count, int64_t at_ms, bool acks)
{
    for (uint32_t i = 0; i < count; i++, next_number++) {
        uint8_t id[OPWINDOW_ID_BYTES];
        const struct opwindow_result result = {.kind = KIND,
                                               .inode = next_number,
                                               .at_ms = at_ms,
                                               .awaits_ack = true};
        make_id(next_number, id);
        assert_int_equal(opwindow_reserve(&fx.changes), GFS_OK);
        opwindow_record(fx.window, id, sizeof(id), &result, &fx.changes);
        if (acks) {
            opwindow_ack(fx.window, id);
        }
        if (i % 1000 == 0) {
            follower_feed(&follower, &fx, 2);
        }
    }
    follower_save(&follower, &fx);
}

static void restart(void)
{
    char detail[IMAGE_DETAIL_BYTES];
    fixture_drop_state(&fx);
    fixture_new_state(&fx);
    assert_int_equal(image_load(fx.kv, fx.ns, fx.window, fx.now_ms, detail, NULL), GFS_OK);
}

static int set_up(void **state)
{
    next_number = 1;
    fixture_open(&fx);
    follower_open(&follower, &fx);
    return 0;
}

static int tear_down(void **state)
{
    follower_close(&follower);
    fixture_close(&fx);
    return 0;
}

static void an_unacknowledged_result_stays_until_it_expires(void **state)
{
    run(500, START_MS, false);
    run(OPWINDOW_SLOTS, START_MS + 1, true);
    assert_true(knows(follower.window, 1) && !knows(follower.window, 501));
    restart();
    run(OPWINDOW_SLOTS, START_MS + 2, true);
    assert_true(knows(fx.window, 1) && knows(fx.window, 500));
    assert_false(opwindow_may_have_lost(fx.window, 0));

    run(1000, START_MS + OPWINDOW_KEEP_MS, true);
    assert_true(knows(fx.window, 1)); /* until its slot's turn */
    run(OPWINDOW_SLOTS - 1000, START_MS + OPWINDOW_KEEP_MS, true);
    restart();
    assert_false(knows(fx.window, 1));
    assert_true(opwindow_may_have_lost(fx.window, START_MS));
    assert_true(opwindow_may_have_lost(follower.window, START_MS));
    assert_false(opwindow_may_have_lost(fx.window, START_MS + 1));
}

static void a_full_window_drops_the_oldest_and_says_so(void **state)
{
    run(1, START_MS, false);
    run(OPWINDOW_SLOTS - 1, START_MS + 1, false);
    assert_false(opwindow_may_have_lost(fx.window, START_MS));
    run(1, START_MS + 2, false);
    assert_true(!knows(fx.window, 1) && knows(fx.window, 2));
    assert_true(opwindow_may_have_lost(fx.window, START_MS));
    assert_false(opwindow_may_have_lost(fx.window, START_MS + 1));
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test_setup_teardown(an_unacknowledged_result_stays_until_it_expires, set_up,
                                        tear_down),
        cmocka_unit_test_setup_teardown(a_full_window_drops_the_oldest_and_says_so, set_up,
                                        tear_down),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
