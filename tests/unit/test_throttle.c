/* The throttle against a model of chunkservers whose clients suffer from repair. */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>
#include <stdlib.h>
#include <string.h>
#include <sys/param.h>

#include <cmocka.h>

#include "chunkserver/server/throttle.h"

#define MIB          (1ull << 20)
#define TICK_MS      100u
#define HEARTBEAT_MS 1000u
#define SERVERS_MAX  4u
#define SAMPLES_MAX  200000u

/* All servers share one device: a disk, or a link. */
struct world {
    struct throttle servers[SERVERS_MAX];
    uint64_t reported[SERVERS_MAX];
    uint32_t count;
    uint64_t now_ms;
    uint64_t capacity; /* bytes a second */
    bool repairs;
    uint64_t full_until_ms; /* slices that were begun earlier still fill the device */
    uint32_t reads;         /* of each server in a tick */
    enum throttle_kind kind;
    double service_us; /* mean, on an idle device */
    unsigned seed;
    uint64_t copied, since_ms;
    uint32_t samples[SAMPLES_MAX];
    uint32_t sample_count;
};

static int set_up(void **state)
{
    struct world *world = calloc(1, sizeof *world);
    assert_non_null(world);
    world->count = 1;
    world->now_ms = 1000000;
    world->capacity = 200 * MIB;
    world->reads = 20;
    world->service_us = 5000;
    *state = world;
    return 0;
}

static int tear_down(void **state)
{
    free(*state);
    return 0;
}

static double uniform(struct world *world)
{
    return (rand_r(&world->seed) + 1.0) / (RAND_MAX + 1.0);
}

/* As in a queue, latency doubles when repair takes half of the device. One read in 20 is slow. */
static void serve(struct world *world, struct throttle *server, double share)
{
    for (uint32_t i = 0; i < world->reads; i++) {
        double us = world->service_us * 2 * uniform(world) / (1 - 0.98 * share);
        us *= uniform(world) < 0.05 ? 3 : 1;
        throttle_note(server, world->kind, 4096, (uint64_t)us);
        world->samples[world->sample_count++ % SAMPLES_MAX] = (uint32_t)us;
    }
}

static void tick(struct world *world)
{
    uint64_t rates[SERVERS_MAX] = {0}, sum = 0;
    for (uint32_t i = 0; world->repairs && i < world->count; i++) {
        uint64_t limit = world->now_ms < world->full_until_ms ? UINT64_MAX : world->reported[i];
        rates[i] = MIN(limit, world->capacity / world->count);
        sum += rates[i];
    }
    world->now_ms += TICK_MS;
    world->copied += sum * TICK_MS / 1000;
    for (uint32_t i = 0; i < world->count; i++) {
        struct throttle *server = &world->servers[i];
        uint64_t own_ms = world->now_ms + i * 7777ull; /* each has a clock of its own */
        serve(world, server, (double)sum / (double)world->capacity);
        throttle_note_copy(server, 0, rates[i] * TICK_MS / 1000);
        throttle_tick(server, own_ms);
        if (world->now_ms % HEARTBEAT_MS == 0 || throttle_is_urgent(server, world->reported[i])) {
            world->reported[i] = throttle_rate(server);
            throttle_note_master(server, world->repairs, (uint32_t)world->now_ms, own_ms);
        }
    }
}

static void run(struct world *world, uint64_t ms)
{
    world->copied = world->sample_count = 0;
    world->since_ms = world->now_ms;
    while (world->now_ms < world->since_ms + ms) {
        tick(world);
    }
}

static int compare(const void *one, const void *other)
{
    return (*(const uint32_t *)one > *(const uint32_t *)other) -
           (*(const uint32_t *)one < *(const uint32_t *)other);
}

/* Of the last run. */
static uint64_t p99_us(struct world *world)
{
    assert_in_range(world->sample_count, 1, SAMPLES_MAX);
    qsort(world->samples, world->sample_count, sizeof world->samples[0], compare);
    return world->samples[world->sample_count * 99 / 100];
}

static uint64_t percent_used(const struct world *world)
{
    return world->copied * 1000 / (world->now_ms - world->since_ms) * 100 / world->capacity;
}

/* The model's p99 without repair is 4.8 times the service time. */
static void assert_fair(struct world *world, uint64_t ms)
{
    run(world, ms);
    print_message("p99 %.2f times, %d %% used\n", (double)p99_us(world) / 4.8 / world->service_us,
                  (int)percent_used(world));
    assert_in_range(p99_us(world), 0, (uint64_t)(2 * 4.8 * world->service_us));
    assert_in_range(percent_used(world), 20, 50);
}

static void an_idle_server_has_no_limit(void **state)
{
    struct world *world = *state;
    run(world, 5000);
    world->reads = 0;
    world->repairs = true;
    run(world, 3000);
    run(world, 3 * THROTTLE_PERIOD_MS);
    assert_in_range(percent_used(world), 99, 100);
}

static void clients_that_were_busy_before_keep_their_latency(void **state)
{
    struct world *world = *state;
    run(world, 10000);
    world->repairs = true;
    assert_fair(world, 300000);
}

static void a_slow_device_gets_less_than_the_first_rate(void **state)
{
    struct world *world = *state;
    world->capacity = 20 * MIB;
    world->kind = THROTTLE_CLIENT_READ;
    run(world, 10000);
    world->repairs = true;
    assert_fair(world, 300000);
}

static void few_and_many_requests_give_the_same_result(void **state)
{
    struct world *world = *state;
    world->reads = 2;
    run(world, 30000);
    world->repairs = true;
    assert_fair(world, 900000);
    world->reads = 300;
    assert_fair(world, 60000);
}

static void repair_yields_within_a_second_to_clients_that_arrive(void **state)
{
    struct world *world = *state;
    world->reads = 0;
    world->repairs = true;
    run(world, 10000);
    world->reads = 20;
    run(world, 500);
    assert_int_equal(world->reported[0], THROTTLE_PAUSE_RATE);
    assert_fair(world, 300000);
}

static void slices_that_reach_into_a_pause_are_no_part_of_the_baseline(void **state)
{
    struct world *world = *state;
    world->reads = 0;
    world->repairs = true;
    run(world, 10000);
    world->reads = 20;
    world->full_until_ms = world->now_ms + 1400;
    run(world, 2000);
    assert_fair(world, 60000);
}

static void servers_that_share_a_device_do_not_raise_each_others_baseline(void **state)
{
    struct world *world = *state;
    world->count = SERVERS_MAX;
    world->capacity = 800 * MIB;
    run(world, 10000);
    world->repairs = true;
    run(world, 1800000);
    assert_fair(world, 200000);
}

static void the_baseline_follows_the_clients_work(void **state)
{
    struct world *world = *state;
    run(world, 10000);
    world->repairs = true;
    world->service_us *= 10;
    run(world, 2 * THROTTLE_PERIOD_MS);
    assert_fair(world, 300000);
    world->service_us /= 20;
    run(world, 5 * THROTTLE_PERIOD_MS);
    assert_fair(world, 300000);
}

static void repair_never_stops(void **state)
{
    struct world *world = *state;
    run(world, 10000);
    world->repairs = true;
    for (int i = 0; i < 8; i++) {
        world->service_us *= 3;
        run(world, THROTTLE_PERIOD_MS);
        assert_true(world->copied >= THROTTLE_MIN_RATE * 28);
    }
}

static void bursts_that_never_give_a_baseline_do_not_starve_repair(void **state)
{
    struct world *world = *state;
    uint64_t copied = 0;
    world->repairs = true;
    world->capacity = THROTTLE_MIN_RATE;
    for (int i = 0; i < 100; i++) {
        world->kind = (enum throttle_kind)(i % THROTTLE_KINDS);
        world->reads = 6;
        run(world, TICK_MS);
        world->reads = 0;
        run(world, 1500);
        copied += world->copied;
    }
    assert_true(copied > THROTTLE_MIN_RATE * 150 * 7 / 10);
}

static void an_occasional_request_costs_little(void **state)
{
    struct world *world = *state;
    uint64_t copied = 0;
    world->repairs = true;
    for (int i = 0; i < 100; i++) {
        world->reads = 1;
        run(world, TICK_MS);
        world->reads = 0;
        run(world, 15000);
        copied += world->copied;
    }
    assert_true(copied > world->capacity * 1500 * 8 / 10);
}

static void absurd_times_are_harmless(void **state)
{
    struct world *world = *state;
    for (int i = 0; i < 100; i++) {
        throttle_note(&world->servers[0], THROTTLE_CLIENT_READ, UINT32_MAX, i % 2 ? UINT64_MAX : 0);
    }
    run(world, 5000);
    world->repairs = true;
    assert_fair(world, 100000);
}

#define TEST(name) cmocka_unit_test_setup_teardown(name, set_up, tear_down)

int main(void)
{
    const struct CMUnitTest tests[] = {
        TEST(an_idle_server_has_no_limit),
        TEST(clients_that_were_busy_before_keep_their_latency),
        TEST(a_slow_device_gets_less_than_the_first_rate),
        TEST(few_and_many_requests_give_the_same_result),
        TEST(repair_yields_within_a_second_to_clients_that_arrive),
        TEST(slices_that_reach_into_a_pause_are_no_part_of_the_baseline),
        TEST(servers_that_share_a_device_do_not_raise_each_others_baseline),
        TEST(the_baseline_follows_the_clients_work),
        TEST(repair_never_stops),
        TEST(bursts_that_never_give_a_baseline_do_not_starve_repair),
        TEST(an_occasional_request_costs_little),
        TEST(absurd_times_are_harmless),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
