/* Which rate a copy gets, and what the status says about it. */
#include "repair_rig.h"

#define IDLE    UINT64_MAX /* as chunkservers report it */
#define OLD     0u
#define AUTO    REPAIR_RATE_AUTO
#define RUN_MS  10000u
#define DISK_MS 10u /* for any slice */
#define DISK    (400ull * MIB)

struct example {
    uint64_t source_option, target_option, cluster_option;
    uint64_t source_reports, target_reports;
    uint16_t replicas;
    uint64_t rate;
    const char *limited_by;
};

static void report(struct rig *rig, uint16_t slot, uint64_t rate)
{
    registry_get(&rig->registry, slot)->load.repair_rate = rate;
}

/* Of a copy that never ends. */
static uint64_t measure(struct rig *rig)
{
    uint64_t bytes = 0;
    struct repair_effect effect;
    for (uint64_t end_ms = rig->now_ms + RUN_MS; rig->now_ms < end_ms; rig->now_ms += DISK_MS) {
        if (next(rig, &effect)) {
            sliced(rig, &effect, GFS_OK, effect.max_bytes, false);
            bytes += effect.max_bytes;
        }
    }
    return bytes * 1000 / RUN_MS;
}

static void assert_rate(struct rig *rig, uint64_t rate, const char *limited_by)
{
    struct repair_status status;
    assert_in_range(measure(rig), rate * 9 / 10, rate * 11 / 10);
    status_of(rig, &status);
    assert_string_equal(repair_limit_name(status.limited_by), limited_by);
}

static void begin_automatic(struct rig *rig, uint16_t servers)
{
    rig_begin(rig, servers);
    rig->limits.source_rate = rig->limits.target_rate = rig->limits.cluster_rate = AUTO;
    for (uint16_t i = 0; i < servers; i++) {
        report(rig, i, IDLE);
    }
}

static void set_rates_bind_and_the_others_follow_the_servers(void **state)
{
    static const struct example EXAMPLES[] = {
        {AUTO, AUTO, AUTO, IDLE, IDLE, 2, DISK, "hardware"},
        {AUTO, AUTO, AUTO, 40 * MIB, IDLE, 2, 40 * MIB, "clients"},
        {AUTO, AUTO, AUTO, IDLE, 4 * MIB, 2, 4 * MIB, "clients"},
        {AUTO, AUTO, AUTO, 4 * MIB, 4 * MIB, 1, 16 * MIB, "clients"},
        {AUTO, AUTO, AUTO, OLD, IDLE, 2, 16 * MIB, "old_servers"},
        {AUTO, AUTO, AUTO, IDLE, OLD, 2, 16 * MIB, "old_servers"},
        {2 * MIB, AUTO, AUTO, IDLE, IDLE, 1, 2 * MIB, "repair_source_rate"},
        {AUTO, 30 * MIB, AUTO, IDLE, 4 * MIB, 2, 30 * MIB, "repair_target_rate"},
        {AUTO, AUTO, 50 * MIB, IDLE, IDLE, 2, 50 * MIB, "repair_cluster_rate"},
        {0, 0, 0, 4 * MIB, OLD, 2, DISK, "hardware"},
    };
    for (size_t i = 0; i < sizeof(EXAMPLES) / sizeof(EXAMPLES[0]); i++) {
        const struct example *example = &EXAMPLES[i];
        struct rig rig;
        rig_begin(&rig, example->replicas + 1u);
        rig.limits.source_rate = example->source_option;
        rig.limits.target_rate = example->target_option;
        rig.limits.cluster_rate = example->cluster_option;
        for (uint16_t slot = 0; slot < example->replicas; slot++) {
            report(&rig, slot, example->source_reports);
        }
        report(&rig, example->replicas, example->target_reports);
        add_chunk(&rig, 1, 0, example->replicas);
        look_at_all(&rig);
        assert_rate(&rig, example->rate, example->limited_by);
        rig_end(&rig);
    }
}

static void a_running_copy_follows_the_reports(void **state)
{
    struct rig rig;
    begin_automatic(&rig, 3);
    add_chunk(&rig, 1, 0, 2);
    look_at_all(&rig);
    assert_rate(&rig, DISK, "hardware");
    report(&rig, 2, 20 * MIB);
    assert_rate(&rig, 20 * MIB, "clients");
    report(&rig, 2, IDLE);
    rig.limits.copies_max = 1;
    assert_rate(&rig, DISK, "repair_copies");
    rig_end(&rig);
}

static void a_copy_resumes_after_a_pause_with_slices_for_bulk_commits(void **state)
{
    struct rig rig;
    struct repair_effect effect;
    begin_automatic(&rig, 3);
    report(&rig, 2, MIB / 16);
    add_chunk(&rig, 1, 0, 2);
    look_at_all(&rig);
    assert_int_equal(measure(&rig), 2 * MIB * 1000 / RUN_MS);
    report(&rig, 2, 4 * MIB);
    rig.now_ms += 500;
    assert_true(next(&rig, &effect));
    assert_int_equal(effect.max_bytes, 2 * MIB);
    rig_end(&rig);
}

static void balancing_stays_slow_and_yields_to_clients(void **state)
{
    struct rig rig;
    begin_automatic(&rig, 4);
    rig.limits.balance_percent = 1;
    for (uint64_t handle = 1; handle <= 40; handle++) {
        chunkmap_set_length(&rig.map, add_chunk(&rig, handle, 0, 3), 64 * MIB);
    }
    look_at_all(&rig);
    look_at_all(&rig);
    assert_rate(&rig, 16 * MIB, "balancing");
    report(&rig, 3, 4 * MIB);
    assert_rate(&rig, 4 * MIB, "clients");
    rig_end(&rig);
}

static uint64_t expected(const struct rig *rig)
{
    struct repair_view view = view_of(rig);
    return repair_expected_rate(&view);
}

static void the_estimate_adds_up_the_servers(void **state)
{
    struct rig rig;
    begin_automatic(&rig, 3);
    report(&rig, 0, OLD);
    report(&rig, 1, 10 * MIB);
    assert_int_equal(expected(&rig), (16 + 10 + 64) * MIB);
    rig.limits.copies_max = 1;
    assert_int_equal(expected(&rig), 30 * MIB);
    rig.limits.cluster_rate = MIB;
    assert_int_equal(expected(&rig), MIB);
    rig.limits.source_rate = rig.limits.target_rate = rig.limits.cluster_rate = 0;
    assert_int_equal(expected(&rig), 0);
    rig_end(&rig);
}

static void the_status_follows_a_lowered_rate_at_once(void **state)
{
    struct rig rig;
    struct repair_status status;
    uint64_t *options[] = {&rig.limits.source_rate, &rig.limits.target_rate,
                           &rig.limits.cluster_rate};
    begin_automatic(&rig, 3);
    add_chunk(&rig, 1, 0, 2);
    look_at_all(&rig);
    assert_rate(&rig, DISK, "hardware");
    for (size_t i = 0; i < 3; i++) {
        *options[i] = MIB / 16;
        status_of(&rig, &status);
        assert_in_range(status.rate, MIB / 16, 3 * MIB / 16);
        assert_true(status.eta_s > status.left_bytes / (3 * MIB / 16));
        *options[i] = AUTO;
    }
    rig_end(&rig);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(set_rates_bind_and_the_others_follow_the_servers),
        cmocka_unit_test(a_running_copy_follows_the_reports),
        cmocka_unit_test(a_copy_resumes_after_a_pause_with_slices_for_bulk_commits),
        cmocka_unit_test(balancing_stays_slow_and_yields_to_clients),
        cmocka_unit_test(the_estimate_adds_up_the_servers),
        cmocka_unit_test(the_status_follows_a_lowered_rate_at_once),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
