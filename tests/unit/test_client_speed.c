/* client/lib/retry: speed and hedge. */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>
#include <string.h>

#include <cmocka.h>

#include "client/lib/retry/hedge.h"
#include "client/lib/retry/speed.h"

#define KIB 1024u
#define MIB (1024u * KIB)

static struct speed speed;
static const uint8_t FAST[GFS_UUID_BYTES] = {1};
static const uint8_t SLOW[GFS_UUID_BYTES] = {2};
static const uint8_t NEW[GFS_UUID_BYTES] = {3};

static int forget(void **state)
{
    memset(&speed, 0, sizeof(speed));
    return 0;
}

static uint64_t expected_us(const uint8_t *server, uint64_t now_ms)
{
    return (speed_units(&speed, server) + 1ull) * speed_mean_us(&speed, server, now_ms);
}

static void read_one(const uint8_t *server, uint32_t bytes, uint64_t now_ms, uint64_t took_ms)
{
    struct speed_request request;
    speed_begin(&speed, server, bytes, now_ms, &request);
    speed_end(&speed, server, &request, true, now_ms + took_ms);
}

static void a_read_is_reported_once_to_its_server_while_it_is_recent(void **state)
{
    read_one(FAST, KIB, 100, 2);
    speed_keep_report(&speed, FAST, KIB, 2345);
    assert_int_equal(speed_take_report(&speed, SLOW, 110).took_us, 0);
    assert_int_equal(speed_take_report(&speed, FAST, 102 + SPEED_REPORT_MS).took_us, 0);
    struct speed_report report = speed_take_report(&speed, FAST, 110);
    assert_int_equal(report.took_us, 2345);
    assert_int_equal(report.bytes, KIB);
    assert_int_equal(speed_take_report(&speed, FAST, 110).took_us, 0);
}

static void a_mean_follows_what_is_measured(void **state)
{
    uint64_t now_ms = 1;
    for (int i = 0; i < 30; i++, now_ms += 100)
        read_one(SLOW, 1000, now_ms, 40);
    assert_in_range(expected_us(SLOW, now_ms), 39000, 41000);
    for (int i = 0; i < 30; i++, now_ms += 100)
        read_one(SLOW, 1000, now_ms, 4);
    assert_in_range(expected_us(SLOW, now_ms), 3900, 4200);
}

static void long_reads_and_those_behind_others_are_no_slower(void **state)
{
    read_one(FAST, 128 * KIB * 7, 1, 80);
    assert_int_equal(expected_us(FAST, 100), 10000);
    struct speed_request requests[4];
    for (int i = 0; i < 4; i++)
        speed_begin(&speed, SLOW, 0, 1, &requests[i]);
    for (int i = 0; i < 4; i++)
        speed_end(&speed, SLOW, &requests[i], true, 1 + 10 * ((uint64_t)i + 1));
    assert_int_equal(expected_us(SLOW, 100), 10000);
}

static void what_is_owed_counts_until_it_is_there(void **state)
{
    read_one(FAST, 0, 1, 10);
    struct speed_request requests[3];
    for (int i = 0; i < 3; i++)
        speed_begin(&speed, FAST, 0, 20, &requests[i]);
    assert_int_equal(expected_us(FAST, 20), 40000);
    for (int i = 0; i < 3; i++)
        speed_end(&speed, FAST, &requests[i], false, 20);
    assert_int_equal(expected_us(FAST, 20), 10000);
}

static void one_that_is_late_is_known_to_be_slow_before_it_answers(void **state)
{
    struct speed_request request;
    read_one(SLOW, 0, 1, 2);
    speed_begin(&speed, SLOW, 0, 10, &request);
    speed_is_late(&speed, SLOW, &request, 60);
    assert_in_range(expected_us(SLOW, 60), 50000, 100000);
    assert_true(expected_us(NEW, 60) < expected_us(SLOW, 60));
}

static void what_was_measured_long_ago_is_not_believed(void **state)
{
    read_one(SLOW, 0, 1, 500);
    assert_int_equal(expected_us(SLOW, 1000), 500000);
    assert_int_equal(expected_us(SLOW, 501 + SPEED_BELIEVED_MS), SPEED_FLOOR_US);
    read_one(SLOW, 0, 600 + SPEED_BELIEVED_MS, 2);
    assert_int_equal(expected_us(SLOW, 700 + SPEED_BELIEVED_MS), 2000);
}

static void a_short_stall_is_not_decoded_around_for_long(void **state)
{
    read_one(FAST, 0, 0, 12);
    read_one(SLOW, 0, 0, 500);
    assert_int_equal(speed_recent_mean_us(&speed, FAST, 100), 12000);
    assert_int_equal(speed_recent_mean_us(&speed, FAST, 1000), SPEED_FLOOR_US);
    assert_int_equal(speed_recent_mean_us(&speed, SLOW, 9000), 500000);
    struct speed_request unanswered;
    speed_begin(&speed, FAST, 0, 1000, &unanswered);
    assert_int_equal(speed_recent_mean_us(&speed, FAST, 5000), 12000);
}

static void nearly_all_answers_are_quicker_than_the_most(void **state)
{
    uint64_t now_ms = 1;
    unsigned random = 7;
    int above = 0;
    for (int i = 0; i < 4000; i++, now_ms += 2) {
        random = random * 1103515245 + 12345;
        uint64_t took_ms = 10 + (random >> 16) % 100;
        above += i >= 1000 && took_ms * 1000 > speed_most_us(&speed, FAST, 0, now_ms);
        read_one(FAST, 0, now_ms, took_ms);
    }
    assert_in_range(above, 3000 * 2 / 100, 3000 * 8 / 100);
    /* Of one that is not known the others tell. */
    assert_in_range(speed_most_us(&speed, NEW, 0, now_ms), 70000, 200000);
    forget(state);
    assert_int_equal(speed_most_us(&speed, NEW, 0, now_ms), 0);
}

static void a_handshake_does_not_delay_later_hedges(void **state)
{
    struct speed_request first, second;
    speed_begin(&speed, FAST, 0, 1, &first);
    speed_begin(&speed, FAST, 0, 1, &second);
    speed_is_late(&speed, FAST, &first, 101);
    speed_end(&speed, FAST, &first, true, 200);
    speed_end(&speed, FAST, &second, true, 200);
    read_one(SLOW, 0, 1, 200);
    read_one(FAST, 0, 300, 2);
    assert_int_equal(speed_most_us(&speed, FAST, 0, 310), 4000);
    assert_int_equal(speed_most_us(&speed, SLOW, 0, 310), 4000);
}

static void a_server_is_silent_until_its_first_answer_if_others_answer(void **state)
{
    struct speed_request first, second;
    speed_begin(&speed, SLOW, 0, 1000, &first);
    speed_begin(&speed, SLOW, 0, 1500, &second);
    assert_false(speed_is_silent(&speed, SLOW, 3000));
    read_one(FAST, 0, 1500, 2);
    assert_false(speed_is_silent(&speed, SLOW, 999 + SPEED_SILENT_MS));
    assert_true(speed_is_silent(&speed, SLOW, 1000 + SPEED_SILENT_MS));
    speed_end(&speed, SLOW, &first, true, 3000);
    assert_false(speed_is_silent(&speed, SLOW, 5000));
}

static void as_many_servers_are_remembered_as_there_is_room_for(void **state)
{
    struct speed_request kept, request;
    speed_begin(&speed, FAST, 0, 1, &kept);
    for (uint32_t i = 0; i < 3 * SPEED_SERVERS_MAX; i++) {
        uint8_t server[GFS_UUID_BYTES] = {9, (uint8_t)i, (uint8_t)(i >> 8)};
        read_one(server, 0, 10 + i, 20);
        assert_int_equal(expected_us(server, 40 + i), 20000);
    }
    speed_end(&speed, FAST, &kept, true, 31);
    assert_int_equal(expected_us(FAST, 40), 30000);
    forget(state);
    for (uint32_t i = 0; i < SPEED_SERVERS_MAX; i++) {
        uint8_t server[GFS_UUID_BYTES] = {9, (uint8_t)i, (uint8_t)(i >> 8)};
        speed_begin(&speed, server, 0, 1, &request);
    }
    speed_begin(&speed, FAST, 0, 1, &request);
    speed_end(&speed, FAST, &request, true, 1000);
    assert_int_equal(expected_us(FAST, 1000), SPEED_FLOOR_US);
}

static void a_twentieth_at_most_is_asked_for_twice(void **state)
{
    struct hedge hedge;
    uint64_t read_bytes = 0, twice_bytes = 0;
    hedge_init(&hedge);
    while (hedge_take(&hedge, MIB)) {
    }
    for (int i = 0; i < 10000; i++) {
        hedge_on_read(&hedge, MIB);
        read_bytes += MIB;
        twice_bytes += hedge_take(&hedge, MIB) ? MIB : 0;
    }
    assert_in_range(twice_bytes, read_bytes / 25, read_bytes / 20);
    /* What was saved up is bounded. */
    for (int i = 0; i < 10000; i++)
        hedge_on_read(&hedge, MIB);
    int times = 0;
    while (hedge_take(&hedge, MIB))
        times++;
    assert_in_range(times, 1, 16);
}

static void a_read_is_late_when_another_would_have_answered(void **state)
{
    assert_int_equal(hedge_late_ms(300, 1000, 0), HEDGE_LATE_MIN_MS);
    assert_int_equal(hedge_late_ms(49500, 1000, 0), 149);
    /* 4 MiB take a second at 4 MB/s, and longer on a link that is known to be slower. */
    assert_in_range(hedge_late_ms(0, 4 * MIB, 0), 1000, 1200);
    assert_in_range(hedge_late_ms(0, 4 * MIB, 1000000), 1000, 1200);
    assert_in_range(hedge_late_ms(0, 4 * MIB, 125), 33000, 34000);
}

#define TEST(name) cmocka_unit_test_setup(name, forget)

int main(void)
{
    const struct CMUnitTest tests[] = {
        TEST(a_read_is_reported_once_to_its_server_while_it_is_recent),
        TEST(a_mean_follows_what_is_measured),
        TEST(long_reads_and_those_behind_others_are_no_slower),
        TEST(what_is_owed_counts_until_it_is_there),
        TEST(one_that_is_late_is_known_to_be_slow_before_it_answers),
        TEST(what_was_measured_long_ago_is_not_believed),
        TEST(a_short_stall_is_not_decoded_around_for_long),
        TEST(a_server_is_silent_until_its_first_answer_if_others_answer),
        TEST(nearly_all_answers_are_quicker_than_the_most),
        TEST(a_handshake_does_not_delay_later_hedges),
        TEST(as_many_servers_are_remembered_as_there_is_room_for),
        TEST(a_twentieth_at_most_is_asked_for_twice),
        TEST(a_read_is_late_when_another_would_have_answered),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
