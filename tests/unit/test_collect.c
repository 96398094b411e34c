/* What chunkservers are told to delete, and what their reports mean. */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>

#include <cmocka.h>

#include "master/chunks/lease/lease.h"
#include "master/chunks/replicas/report.h"
#include "master/cluster/servers/collect.h"

#define QUARANTINE_MS 60000u

static struct collect *collect;
static uint64_t handles[COLLECT_BATCH_MAX];
static uint32_t versions[COLLECT_BATCH_MAX];

static int setup(void **state)
{
    assert_int_equal(collect_new(QUARANTINE_MS, &collect), GFS_OK);
    return 0;
}

static int teardown(void **state)
{
    collect_free(collect);
    return 0;
}

static void nothing_is_deleted_on_a_first_report(void **state)
{
    collect_unknown(collect, 1, 77, 1000);
    assert_int_equal(collect_take(collect, 1, handles, versions), 0);
    collect_unknown(collect, 1, 77, 1000 + QUARANTINE_MS - 1);
    assert_int_equal(collect_take(collect, 1, handles, versions), 0);
    assert_int_equal(collect_quarantined(collect), 1);
    collect_unknown(collect, 1, 77, 1000 + QUARANTINE_MS);
    assert_int_equal(collect_take(collect, 1, handles, versions), 1);
    assert_int_equal(handles[0], 77);
    assert_int_equal(versions[0], COLLECT_ANY_VERSION);
    assert_int_equal(collect_quarantined(collect), 0);
}

static void deletions_wait_for_their_stage(void **state)
{
    collect_set_stages(collect, UINT32_MAX, UINT32_MAX - 1);
    assert_int_equal(collect_add(collect, 1, 77, 5), GFS_OK);
    assert_int_equal(collect_take(collect, 1, handles, versions), 0);
    collect_set_stages(collect, 0, UINT32_MAX);
    assert_int_equal(collect_add(collect, 1, 78, 5), GFS_OK);
    assert_int_equal(collect_take(collect, 1, handles, versions), 1);
    collect_done(collect, 1, true);
    collect_set_stages(collect, 9, 3);
    assert_int_equal(collect_take(collect, 1, handles, versions), 1);
    assert_int_equal(handles[0], 78);
}

static void quarantine_is_for_each_server(void **state)
{
    collect_unknown(collect, 1, 77, 0);
    collect_unknown(collect, 2, 77, QUARANTINE_MS);
    assert_int_equal(collect_take(collect, 2, handles, versions), 0);
    assert_int_equal(collect_quarantined(collect), 2);
}

static void batch_is_repeated_until_it_was_carried_out(void **state)
{
    assert_int_equal(collect_add(collect, 3, 1, 5), GFS_OK);
    assert_int_equal(collect_add(collect, 3, 2, 5), GFS_OK);
    assert_int_equal(collect_take(collect, 3, handles, versions), 2);
    assert_int_equal(collect_add(collect, 3, 9, 5), GFS_OK);
    assert_int_equal(collect_take(collect, 3, handles, versions), 0); /* one is out */
    collect_done(collect, 3, false);
    assert_int_equal(collect_take(collect, 3, handles, versions), 3);
    assert_int_equal(handles[2], 9);
    assert_int_equal(versions[2], 5);
    collect_done(collect, 3, true);
    assert_int_equal(collect_due_count(collect, 3), 0);
    collect_done(collect, 3, true); /* an answer too many changes nothing */
    assert_int_equal(collect_take(collect, 3, handles, versions), 0);
}

static void batches_and_lists_are_bounded(void **state)
{
    for (uint64_t i = 0; i < COLLECT_DUE_MAX; i++) {
        assert_int_equal(collect_add(collect, 0, i + 1, 5), GFS_OK);
    }
    assert_int_equal(collect_add(collect, 0, 1, 5), GFS_ERR_BUSY);
    assert_int_equal(collect_add(collect, 1, 1, 5), GFS_OK);
    assert_int_equal(collect_take(collect, 0, handles, versions), COLLECT_BATCH_MAX);
    assert_int_equal(handles[COLLECT_BATCH_MAX - 1], COLLECT_BATCH_MAX);
    collect_done(collect, 0, true);
    assert_int_equal(collect_take(collect, 0, handles, versions), COLLECT_BATCH_MAX);
    assert_int_equal(handles[0], COLLECT_BATCH_MAX + 1);
}

static void server_that_goes_down_starts_over(void **state)
{
    assert_int_equal(collect_add(collect, 3, 1, 5), GFS_OK);
    assert_int_equal(collect_take(collect, 3, handles, versions), 1);
    collect_server_down(collect, 3);
    collect_done(collect, 3, true);
    assert_int_equal(collect_due_count(collect, 3), 0);
    assert_int_equal(collect_add(collect, 3, 2, 5), GFS_OK);
    assert_int_equal(collect_take(collect, 3, handles, versions), 1);
}

static void old_suspicions_are_forgotten(void **state)
{
    collect_unknown(collect, 1, 77, 0);
    collect_tick(collect, QUARANTINE_MS * 2);
    assert_int_equal(collect_quarantined(collect), 1);
    collect_tick(collect, QUARANTINE_MS * 1000ull);
    assert_int_equal(collect_quarantined(collect), 0);
}

static void reports_are_judged(void **state)
{
    const uint32_t epoch = 5, base = 5u << LEASE_EPOCH_SHIFT;
    const struct report_chunk gone = {.known = false};
    const struct report_chunk released = {.known = true, .released = true, .version = base};
    const struct report_chunk chunk = {.known = true, .version = base + 1, .length_bytes = 100};
    struct report_replica replica = {.version = base + 1, .length_bytes = 100};
    assert_int_equal(report_judge(&gone, &replica, epoch), REPORT_UNKNOWN);
    assert_int_equal(report_judge(&released, &replica, epoch), REPORT_RELEASED);
    assert_int_equal(report_judge(&chunk, &replica, epoch), REPORT_OK);
    replica.length_bytes = 200; /* written, not committed yet */
    assert_int_equal(report_judge(&chunk, &replica, epoch), REPORT_OK);
    replica.length_bytes = 99;
    assert_int_equal(report_judge(&chunk, &replica, epoch), REPORT_CORRUPT);
    struct report_chunk leased = chunk;
    leased.leased = true; /* written and committed while the report was under way */
    assert_int_equal(report_judge(&leased, &replica, epoch), REPORT_EARLY);
    replica.corrupt = true;
    assert_int_equal(report_judge(&leased, &replica, epoch), REPORT_CORRUPT);
    replica.version = base;
    assert_int_equal(report_judge(&chunk, &replica, epoch), REPORT_STALE);
    replica = (struct report_replica){.version = base + 1, .length_bytes = 100, .corrupt = true};
    assert_int_equal(report_judge(&chunk, &replica, epoch), REPORT_CORRUPT);
    /* From a round of ours that granted nothing, and from a master that knew more than we do. */
    replica = (struct report_replica){.version = base + 9, .length_bytes = 100};
    assert_int_equal(report_judge(&chunk, &replica, epoch), REPORT_OK);
    /* From the future: no word of it counts. */
    replica.version = (epoch + 1) << LEASE_EPOCH_SHIFT;
    assert_int_equal(report_judge(&chunk, &replica, epoch), REPORT_IMPOSSIBLE);
    replica.corrupt = true;
    assert_int_equal(report_judge(&chunk, &replica, epoch), REPORT_IMPOSSIBLE);
    const struct report_chunk never = {.never_given = true};
    assert_int_equal(report_judge(&never, &replica, epoch), REPORT_IMPOSSIBLE);
}

static void orphans_are_listed_page_by_page(void **state)
{
    struct collect_orphan list[2];
    uint64_t at = 0;
    for (uint64_t handle = 1; handle <= 5; handle++) {
        collect_unknown(collect, 3, handle, 100 * handle);
    }
    for (uint64_t handle = 1; handle < 5; handle += 2) {
        assert_int_equal(collect_orphans(collect, &at, list, 2), 2);
        assert_int_equal(list[0].handle, handle);
        assert_int_equal(list[0].first_ms, 100 * handle);
        assert_int_equal(list[1].slot, 3);
    }
    assert_int_equal(collect_orphans(collect, &at, list, 2), 1);
    assert_int_equal(list[0].handle, 5);
    assert_int_equal(collect_orphans(collect, &at, list, 2), 0);
}

static void a_longer_quarantine_holds_for_what_is_in_it(void **state)
{
    collect_unknown(collect, 1, 77, 0);
    collect_set_quarantine(collect, 2 * QUARANTINE_MS);
    collect_unknown(collect, 1, 77, QUARANTINE_MS);
    assert_int_equal(collect_take(collect, 1, handles, versions), 0);
    collect_unknown(collect, 1, 77, 2 * QUARANTINE_MS);
    assert_int_equal(collect_take(collect, 1, handles, versions), 1);
}

static void report_unknown(uint16_t slot, uint64_t first, uint64_t count, uint64_t now_ms)
{
    for (uint64_t handle = first; handle < first + count; handle++) {
        collect_unknown(collect, slot, handle, now_ms);
    }
}

static void too_many_unknown_chunks_wait_for_a_confirmation(void **state)
{
    collect_set_limit(collect, 1, 5);
    collect_set_limit(collect, 2, 5);
    for (uint64_t now_ms = 0; now_ms <= QUARANTINE_MS; now_ms += QUARANTINE_MS) {
        report_unknown(1, 100, 6, now_ms);
        report_unknown(2, 100, 5, now_ms);
    }
    assert_int_equal(collect_due_count(collect, 1), 0);
    assert_int_equal(collect_due_count(collect, 2), 5);
    assert_int_equal(collect_unconfirmed_all(collect), 6);

    collect_confirm(collect);
    report_unknown(1, 200, 6, QUARANTINE_MS); /* the operator has not seen these */
    report_unknown(1, 200, 6, 2 * QUARANTINE_MS);
    report_unknown(1, 100, 6, 2 * QUARANTINE_MS);
    assert_int_equal(collect_take(collect, 1, handles, versions), 6);
    assert_int_equal(handles[0], 100);
    assert_int_equal(collect_unconfirmed(collect, 1), 6);
}

static void chunks_that_were_deleted_do_not_count_as_unknown(void **state)
{
    assert_int_equal(collect_add(collect, 1, 77, COLLECT_ANY_VERSION), GFS_OK);
    collect_unknown(collect, 1, 77, 0);
    assert_int_equal(collect_take(collect, 1, handles, versions), 1);
    collect_done(collect, 1, true);
    assert_int_equal(collect_quarantined(collect), 0);
}

static void a_hold_ends_when_most_of_its_chunks_were_due_anyway(void **state)
{
    collect_set_limit(collect, 1, 5);
    report_unknown(1, 104, 2, 0);
    for (uint64_t handle = 100; handle < 104; handle++) {
        assert_int_equal(collect_add(collect, 1, handle, COLLECT_ANY_VERSION), GFS_OK);
    }
    report_unknown(1, 100, 6, 0);
    report_unknown(1, 100, 6, QUARANTINE_MS);
    assert_int_equal(collect_unconfirmed(collect, 1), 6);
    assert_int_equal(collect_take(collect, 1, handles, versions), 4);
    collect_done(collect, 1, true);
    assert_int_equal(collect_unconfirmed(collect, 1), 0);
    report_unknown(1, 104, 2, 2 * QUARANTINE_MS);
    assert_int_equal(collect_due_count(collect, 1), 2);
}

static void chunks_that_await_their_deletion_need_no_confirmation(void **state)
{
    collect_set_limit(collect, 1, 4);
    report_unknown(1, 100, 4, 0);
    report_unknown(1, 100, 4, QUARANTINE_MS);
    collect_set_limit(collect, 1, 1);
    report_unknown(1, 100, 4, 2 * QUARANTINE_MS);
    report_unknown(1, 100, 4, 3 * QUARANTINE_MS);
    assert_int_equal(collect_unconfirmed(collect, 1), 0);
    assert_int_equal(collect_take(collect, 1, handles, versions), 4);
    report_unknown(1, 100, 4, 4 * QUARANTINE_MS);
    assert_int_equal(collect_unconfirmed(collect, 1), 0);

    collect_server_down(collect, 1);
    report_unknown(1, 100, 4, 5 * QUARANTINE_MS);
    assert_int_equal(collect_unconfirmed(collect, 1), 4);
}

static void later_deletions_do_not_prolong_a_quarantine(void **state)
{
    assert_int_equal(collect_add(collect, 1, 1, COLLECT_ANY_VERSION), GFS_OK);
    collect_unknown(collect, 1, 77, 0);
    assert_int_equal(collect_take(collect, 1, handles, versions), 1);
    assert_int_equal(collect_add(collect, 1, 2, COLLECT_ANY_VERSION), GFS_OK);
    collect_done(collect, 1, true);
    collect_unknown(collect, 1, 77, QUARANTINE_MS);
    assert_int_equal(collect_due_count(collect, 1), 2);
}

int main(void)
{
#define T(name) cmocka_unit_test_setup_teardown(name, setup, teardown)
    const struct CMUnitTest tests[] = {
        T(orphans_are_listed_page_by_page),
        T(a_longer_quarantine_holds_for_what_is_in_it),
        T(nothing_is_deleted_on_a_first_report),
        T(deletions_wait_for_their_stage),
        T(quarantine_is_for_each_server),
        T(batch_is_repeated_until_it_was_carried_out),
        T(batches_and_lists_are_bounded),
        T(server_that_goes_down_starts_over),
        T(old_suspicions_are_forgotten),
        T(reports_are_judged),
        T(too_many_unknown_chunks_wait_for_a_confirmation),
        T(chunks_that_were_deleted_do_not_count_as_unknown),
        T(a_hold_ends_when_most_of_its_chunks_were_due_anyway),
        T(chunks_that_await_their_deletion_need_no_confirmation),
        T(later_deletions_do_not_prolong_a_quarantine),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
