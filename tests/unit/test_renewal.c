/* When a client renews its name lease, and what the lease covers. */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>

#include <cmocka.h>

#include "client/lib/renewal/renewal.h"
#include "session.pb-c.h"

static const Gfs__NameLeaseReply LONG = {.duration_ms = 10000, .is_long = true, .renew_ms = 8500};
static uint8_t dirs[INODE_FILTER_BYTES];

/* In 100 seconds of constant probing. */
static unsigned count_requests(const Gfs__NameLeaseReply *reply)
{
    struct renewal renewal = {0};
    unsigned count = 0;
    for (uint64_t now_ms = 1; now_ms <= 100000; now_ms++) {
        if (now_ms >= renewal.until_ms) {
            renewal_want(&renewal, 5, now_ms);
        }
        if (now_ms >= renewal_due_ms(&renewal, now_ms)) {
            renewal_ask(&renewal, now_ms, dirs);
            renewal_answered(&renewal, reply);
            count++;
        }
    }
    return count;
}

static void the_master_sets_the_pace(void **state)
{
    assert_in_range(count_requests(&(Gfs__NameLeaseReply){.duration_ms = 200}), 1300, 1600);
    assert_int_equal(count_requests(&LONG), 12);
    assert_int_equal(count_requests(&(Gfs__NameLeaseReply){.renew_ms = 2000}), 50);
    assert_int_equal(renewal_plan_poll(30000, 0).wait_ms, 3000);
    assert_int_equal(renewal_plan_poll(30000, 0).quiet_ms, 0);
    assert_int_equal(renewal_plan_poll(30000, UINT32_MAX).wait_ms, 6000);
}

static void a_long_lease_covers_only_what_was_asked_for(void **state)
{
    struct renewal renewal = {0};
    renewal_want(&renewal, 5, 1000);
    renewal_ask(&renewal, 1000, dirs);
    renewal_want(&renewal, 6, 1001);
    assert_true(renewal_answered(&renewal, &LONG));
    assert_true(inode_filter_has(&renewal.granted, 5));
    assert_false(inode_filter_has(&renewal.granted, 6));
    renewal_want(&renewal, 6, 2000);
    assert_true(renewal_due_ms(&renewal, 2000) <= 2000);
    renewal_ask(&renewal, 2000, dirs);
    renewal_drop(&renewal);
    assert_false(renewal_answered(&renewal, &LONG));
}

static void a_short_lease_ends_before_a_fast_master_ends_it(void **state)
{
    struct renewal renewal = {0};
    renewal_ask(&renewal, 1000, dirs);
    assert_true(renewal_answered(&renewal, &(Gfs__NameLeaseReply){.duration_ms = 200}));
    assert_in_range(renewal.until_ms, renewal.due_ms + 60, 1150);
}

static void a_filter_loses_no_inode(void **state)
{
    const uint64_t step = 123456789;
    struct inode_filter filter = {0}, merged = {0}, decoded;
    for (uint64_t count = 1; count <= INODE_FILTER_MAX + 1; count++) {
        assert_true(inode_filter_add(&filter, count * step));
        inode_filter_decode(dirs, inode_filter_encode(&filter, dirs), &decoded);
        assert_true(inode_filter_merge(&merged, &decoded));
        assert_false(inode_filter_merge(&merged, &decoded));
        assert_int_equal(inode_filter_has(&merged, 0), count > INODE_FILTER_MAX);
        for (uint64_t i = 1; i <= count; i++) {
            assert_true(inode_filter_has(&merged, i * step));
        }
    }
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(the_master_sets_the_pace),
        cmocka_unit_test(a_long_lease_covers_only_what_was_asked_for),
        cmocka_unit_test(a_short_lease_ends_before_a_fast_master_ends_it),
        cmocka_unit_test(a_filter_loses_no_inode),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
