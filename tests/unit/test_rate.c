/* rate: the queues of several clients against one bucket, in made-up time. */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>

#include <cmocka.h>

#include "common/rate/rate.h"

#define CLIENTS_MAX 50U
#define RUN_S       100U

/* Each client always has work. It reports after a slice, and once a second. */
static uint64_t run(uint64_t per_s, size_t count, bool has_master, struct rate_queue *queues)
{
    struct rate_bucket bucket = {.per_s = per_s};
    uint64_t total = 0;
    for (size_t i = 0; i < count; i++) {
        queues[i] = (struct rate_queue){.per_s = per_s};
        rate_queue_add(&queues[i], per_s * RUN_S * 2);
    }
    for (uint64_t now_ms = 0; now_ms <= RUN_S * UINT64_C(1000); now_ms += 5) {
        for (struct rate_queue *queue = queues; queue < queues + count; queue++) {
            rate_queue_admit(queue, now_ms);
            if (!rate_queue_must_report(queue) && now_ms % 1000 != 0) {
                continue;
            }
            uint64_t amount = rate_queue_report(queue);
            total += amount;
            if (has_master) {
                rate_queue_answer(queue, per_s, rate_bucket_charge(&bucket, amount, now_ms),
                                  now_ms);
            } else {
                rate_queue_fail(queue, now_ms);
            }
        }
        assert_true(total <= per_s * (now_ms + RATE_BURST_MS) / 1000 + count * rate_slice(per_s));
    }
    return total;
}

static void clients_share_the_rate_evenly(void **state)
{
    static const uint64_t RATES[] = {1, 7, 1001, 100U << 20, GFS_RATE_MAX};
    static const size_t COUNTS[] = {1, 3, CLIENTS_MAX};
    struct rate_queue queues[CLIENTS_MAX];
    for (size_t r = 0; r < sizeof(RATES) / sizeof(RATES[0]); r++) {
        for (size_t c = 0; c < sizeof(COUNTS) / sizeof(COUNTS[0]); c++) {
            uint64_t total = run(RATES[r], COUNTS[c], true, queues);
            assert_true(total >= RATES[r] * RUN_S);
            for (size_t i = 0; i < COUNTS[c]; i++) {
                assert_true(queues[i].admitted + rate_slice(RATES[r]) >= total / COUNTS[c]);
            }
        }
    }
}

static void a_client_keeps_the_rate_without_a_master(void **state)
{
    struct rate_queue queue;
    assert_int_equal(run(1000, 1, false, &queue), 1000 * RUN_S + 100);
}

static void a_new_limit_charges_nothing_old_and_a_lifted_one_admits_all(void **state)
{
    struct rate_queue queue = {0};
    assert_int_equal(rate_queue_wait_ms(&queue, rate_queue_add(&queue, 1U << 30), 0), 0);
    assert_int_equal(rate_queue_report(&queue), 0);
    rate_queue_answer(&queue, 10, 5000, 0);
    uint64_t position = rate_queue_add(&queue, 101);
    rate_queue_admit(&queue, 4999);
    assert_int_equal(rate_queue_wait_ms(&queue, position, 0), 15001);
    assert_int_equal(rate_queue_report(&queue), 0);
    rate_queue_answer(&queue, 0, 0, 4999);
    assert_int_equal(rate_queue_wait_ms(&queue, position, 4999), 0);

    struct rate_bucket lowered = {.per_s = 10};
    assert_int_equal(rate_bucket_charge(&lowered, UINT64_MAX, 0), 0);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(clients_share_the_rate_evenly),
        cmocka_unit_test(a_client_keeps_the_rate_without_a_master),
        cmocka_unit_test(a_new_limit_charges_nothing_old_and_a_lifted_one_admits_all),
    };
    return cmocka_run_group_tests_name("rate", tests, NULL, NULL);
}
