/* How far a drain has come, and which servers are slow. */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>

#include <cmocka.h>
#include <string.h>

#include "master/cluster/servers/servers.h"

#define MIB      (1ull << 20)
#define AFTER_MS 30000u
#define SLOW_MS  200u
#define SERVERS  5u

static struct registry registry;
static struct registry_server *servers[SERVERS];
static const struct slow_limits limits = {.slow_ms = SLOW_MS, .slow_after_ms = AFTER_MS};

static int setup(void **state)
{
    static int links[SERVERS];
    registry_init(&registry, 10000);
    for (uint8_t i = 0; i < SERVERS; i++) {
        uint8_t uuid[GFS_UUID_BYTES] = {i + 1};
        struct registry_claim args = {.uuid = uuid,
                                      .addr = i == 0 ? "far" : "h:1",
                                      .rack = "",
                                      .version = "",
                                      .link = &links[i]};
        void *old;
        assert_int_equal(registry_register(&registry, &args, 0, &servers[i], &old), GFS_OK);
        servers[i]->load.read_us = 2000;
    }
    return 0;
}

static int teardown(void **state)
{
    registry_release(&registry);
    return 0;
}

/* ---- drains -------------------------------------------------------------------------------- */

static struct drain_count count_of(uint64_t chunks)
{
    return (struct drain_count){.chunks = chunks, .bytes = chunks * MIB};
}

static void an_eta_is_near_the_truth_after_a_tenth_of_the_work(void **state)
{
    struct drain drain;
    drain_begin(&drain);
    uint64_t now_ms = 1000;
    struct drain_count count = count_of(10000);
    for (int i = 0; i < 300; i++, now_ms += 100) { /* the first copies take their time */
        assert_false(drain_counted(&drain, &count, true, now_ms));
    }
    assert_int_equal(drain_eta_ms(&drain), DRAIN_ETA_UNKNOWN);
    for (uint64_t left = 10000; left >= 9000; left -= 10, now_ms += 500) { /* 20 a second */
        count = count_of(left);
        assert_false(drain_counted(&drain, &count, true, now_ms));
    }
    uint64_t eta_ms = drain_eta_ms(&drain);
    assert_in_range(eta_ms, 9000 * 50 * 3 / 4, 9000 * 50 * 5 / 4);
    /* The pace is changed: some minutes later it shows. */
    for (uint64_t left = 9000; left >= 6000; left -= 5, now_ms += 500) { /* 10 a second */
        count = count_of(left);
        assert_false(drain_counted(&drain, &count, true, now_ms));
    }
    assert_in_range(drain_eta_ms(&drain), 6000 * 100 * 3 / 4, 6000 * 100 * 5 / 4);
}

static void drained_is_said_once_and_only_when_all_is_known(void **state)
{
    struct drain drain;
    struct drain_count none = {0}, open = {.open = 1}, one = count_of(1);
    drain_begin(&drain);
    assert_false(drain_counted(&drain, &none, false, 0)); /* it may report some yet */
    assert_false(drain_counted(&drain, &open, true, 100));
    assert_false(drain.drained);
    assert_true(drain_counted(&drain, &none, true, 200));
    assert_true(drain.drained);
    assert_int_equal(drain_eta_ms(&drain), 0);
    assert_false(drain_counted(&drain, &none, true, 300));
    assert_false(drain_counted(&drain, &one, true, 400));
    assert_false(drain.drained);
    assert_true(drain_counted(&drain, &none, true, 500));
}

static void what_is_blocked_has_no_end(void **state)
{
    struct drain drain;
    struct drain_count count = count_of(10);
    drain_begin(&drain);
    drain_counted(&drain, &count, true, 0);
    count = count_of(5);
    drain_counted(&drain, &count, true, 1000);
    assert_int_equal(drain_eta_ms(&drain), 1000);
    count.blocked = 1;
    drain_counted(&drain, &count, true, 2000);
    assert_int_equal(drain_eta_ms(&drain), DRAIN_ETA_UNKNOWN);
}

/* ---- slow servers -------------------------------------------------------------------------- */

/* Looks every second for so long; true when slow has changed at the last one and not before. */
static bool changes_after(struct registry_server *server, uint64_t *inout_ms, uint64_t for_ms)
{
    for (uint64_t end_ms = *inout_ms + for_ms; *inout_ms < end_ms; *inout_ms += 1000) {
        if (slow_look(&registry, server, &limits, *inout_ms)) {
            return false;
        }
    }
    return slow_look(&registry, server, &limits, *inout_ms);
}

static void slow_for_long_and_quick_again_for_long(void **state)
{
    uint64_t now_ms = 1000;
    servers[0]->load.commit_us = 300000;
    assert_true(changes_after(servers[0], &now_ms, AFTER_MS));
    assert_true(servers[0]->slow);
    servers[0]->load.commit_us = 150000; /* better, and not good */
    assert_false(changes_after(servers[0], &now_ms, 3 * AFTER_MS));
    servers[0]->load.commit_us = 90000;
    assert_true(changes_after(servers[0], &now_ms, AFTER_MS));
    assert_false(servers[0]->slow);
}

static void a_burst_makes_nobody_slow(void **state)
{
    uint64_t now_ms = 1000;
    servers[0]->load.commit_us = 300000;
    assert_false(changes_after(servers[0], &now_ms, AFTER_MS - 1000));
    servers[0]->load.commit_us = 3000;
    assert_false(changes_after(servers[0], &now_ms, 1000));
    servers[0]->load.commit_us = 300000;
    assert_false(changes_after(servers[0], &now_ms, AFTER_MS - 1000));
}

static void where_all_are_slow_none_is(void **state)
{
    uint64_t now_ms = 1000;
    for (size_t i = 0; i < SERVERS; i++) {
        servers[i]->load.read_us = 300000;
    }
    assert_false(changes_after(servers[0], &now_ms, 2 * AFTER_MS));
    servers[0]->load.read_us = 1300000;
    assert_true(changes_after(servers[0], &now_ms, AFTER_MS));
}

static void at_most_half_are_slow(void **state)
{
    uint64_t now_ms = 1000;
    for (size_t i = 0; i < 3; i++) {
        servers[i]->load.read_us = 10000000;
        now_ms += 1000;
        /* Their own figures are no measure for the next. */
        assert_true(changes_after(servers[i], &now_ms, AFTER_MS) == (i < 2));
    }
}

static void one_that_nobody_uses_is_tried_again(void **state)
{
    uint64_t now_ms = 1000;
    servers[0]->load.read_us = 300000;
    assert_true(changes_after(servers[0], &now_ms, AFTER_MS));
    servers[0]->load.read_us = 0;
    assert_true(changes_after(servers[0], &now_ms, 3 * AFTER_MS));
    assert_false(servers[0]->slow);
}

/* Each of the two says for so long what the first server takes to answer; is it slow then? */
static bool slow_to_others(uint32_t one_ms, uint32_t other_ms, uint64_t *inout_ms)
{
    bool changed = false;
    for (uint64_t end_ms = *inout_ms + 2 * AFTER_MS; *inout_ms < end_ms && !changed;
         *inout_ms += 1000) {
        registry_view(&registry, servers[1], "far", one_ms, *inout_ms);
        if (other_ms > 0) {
            registry_view(&registry, servers[2], "far", other_ms, *inout_ms);
        }
        changed = slow_look(&registry, servers[0], &limits, *inout_ms);
    }
    return servers[0]->slow;
}

static void a_slow_link_is_seen_by_others(void **state)
{
    uint64_t now_ms = 1000;
    assert_false(slow_to_others(300, 0, &now_ms)); /* one alone may be slow itself */
    assert_false(slow_to_others(300, 3, &now_ms));
    assert_int_equal(registry_answer_ms(servers[0], now_ms), 3);
    assert_true(slow_to_others(300, 400, &now_ms));
    assert_int_equal(registry_answer_ms(servers[0], now_ms), 300);
    assert_false(slow_to_others(5, 300, &now_ms));
    assert_int_equal(registry_answer_ms(servers[0], now_ms + REGISTRY_VIEW_MS), 0);
}

int main(void)
{
#define T(name) cmocka_unit_test_setup_teardown(name, setup, teardown)
    const struct CMUnitTest tests[] = {
        T(an_eta_is_near_the_truth_after_a_tenth_of_the_work),
        T(drained_is_said_once_and_only_when_all_is_known),
        T(what_is_blocked_has_no_end),
        T(slow_for_long_and_quick_again_for_long),
        T(a_burst_makes_nobody_slow),
        T(where_all_are_slow_none_is),
        T(at_most_half_are_slow),
        T(one_that_nobody_uses_is_tried_again),
        T(a_slow_link_is_seen_by_others),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
