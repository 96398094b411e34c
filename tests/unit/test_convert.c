/* Which conversion a chunk needs, and the steps of one. */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>

#include <cmocka.h>

#include "master/chunks/coding/convert.h"

#define MIB (1U << 20)

static const struct code FOUR_TWO = {4, 2};

static struct layout coded(uint32_t replicas, segment_set filled)
{
    return (struct layout){.replicas = replicas,
                           .first_part = 100,
                           .striping = {.code = FOUR_TWO,
                                        .length_bytes = 64 * MIB,
                                        .coded_bytes = 64 * MIB,
                                        .segment_bytes = MIB / 2,
                                        .filled = filled,
                                        .has_overlay = replicas > 0}};
}

static bool always(void *arg, const struct convert_effect *slice)
{
    return true;
}

static struct convert_effect expect(struct convert_job *job, enum convert_step step)
{
    struct convert_effect effect;
    assert_true(convert_next(job, always, NULL, &effect));
    assert_int_equal(effect.step, step);
    return effect;
}

static void expect_nothing(struct convert_job *job)
{
    struct convert_effect effect;
    assert_false(convert_next(job, always, NULL, &effect));
}

/* Answers all slices of the step, and adds their bytes up by task. */
static void run_slices(struct convert_job *job, enum convert_step step, uint32_t *ret_bytes)
{
    while (job->step == step) {
        const struct convert_effect slice = expect(job, step);
        assert_int_equal(slice.first, ret_bytes[slice.task] == 0);
        assert_true(slice.length_bytes <= GFS_BUILD_MAX_BYTES);
        ret_bytes[slice.task] += slice.length_bytes;
        convert_built(job, slice.task, GFS_OK);
    }
}

static void begin_encode(struct convert_job *job, uint32_t length_bytes)
{
    const struct convert_plan plan = {.kind = CONVERT_ENCODE,
                                      .origin = {.handle = 1, .version = 5, .layout.replicas = 3},
                                      .code = FOUR_TWO,
                                      .least = 6,
                                      .target_count = 6};
    struct convert_origin now = plan.origin;
    now.version = 6;
    convert_begin(job, &plan);
    expect(job, CONVERT_SETTLE);
    expect_nothing(job);
    convert_settled(job, GFS_OK, 6, length_bytes, &now);
    expect(job, CONVERT_RESERVE);
    convert_stepped(job, GFS_OK);
}

static void begin_fill(struct convert_job *job, segment_set segments)
{
    const struct convert_plan plan = {.kind = CONVERT_FILL,
                                      .origin = {.handle = 1, .version = 5, .layout = coded(3, 1)},
                                      .segments = segments,
                                      .least = 2,
                                      .target_count = 3,
                                      .targets = {7, 8, 9}};
    convert_begin(job, &plan);
}

static void every_layout_leads_to_the_wanted_one(void **state)
{
    const struct layout replicated = {.replicas = 3};
    const struct layout parts = coded(0, 0);
    const struct layout overlay = coded(3, 1);
    const struct code none = {0};
    assert_int_equal(convert_judge(&replicated, MIB, none, MIB), CONVERT_NOTHING);
    assert_int_equal(convert_judge(&replicated, MIB, FOUR_TWO, MIB), CONVERT_ENCODE);
    assert_int_equal(convert_judge(&replicated, MIB - 1, FOUR_TWO, MIB), CONVERT_NOTHING);
    assert_int_equal(convert_judge(&parts, 1, FOUR_TWO, MIB), CONVERT_NOTHING);
    assert_int_equal(convert_judge(&parts, MIB, (struct code){8, 3}, MIB), CONVERT_ENCODE);
    assert_int_equal(convert_judge(&parts, MIB, none, MIB), CONVERT_DECODE);
    assert_int_equal(convert_judge(&overlay, MIB, FOUR_TWO, MIB), CONVERT_ENCODE);
    assert_int_equal(convert_judge(&overlay, 1, FOUR_TWO, MIB), CONVERT_FILL);
    assert_int_equal(convert_judge(&overlay, MIB, none, MIB), CONVERT_FILL);
}

static void a_chunk_needs_at_most_eight_fills(void **state)
{
    for (uint32_t stride = 1; stride < SEGMENTS_MAX; stride += 2) {
        struct striping striping = coded(3, 0).striping;
        uint32_t fills = 0;
        for (uint32_t i = 0; i < SEGMENTS_MAX; i++) {
            segment_set needed =
                striping_unfilled(&striping, i * stride % SEGMENTS_MAX * (MIB / 2), 1);
            segment_set segments = convert_widen(&striping, needed);
            assert_true((segments & needed) == needed);
            assert_true((segments & striping.filled) == 0);
            striping.filled |= segments;
            fills += segments != 0;
        }
        assert_int_equal(fills, 8);
    }
}

static void all_bytes_are_encoded_and_verified_before_the_commit(void **state)
{
    static const uint32_t LENGTHS[] = {1, 70000, 64 * MIB - 1, 64 * MIB};
    for (size_t i = 0; i < sizeof(LENGTHS) / sizeof(LENGTHS[0]); i++) {
        struct convert_job job;
        uint32_t built[6] = {0};
        uint32_t verified[6] = {0};
        begin_encode(&job, LENGTHS[i]);
        run_slices(&job, CONVERT_BUILD, built);
        run_slices(&job, CONVERT_VERIFY, verified);
        for (uint32_t part = 0; part < 6; part++) {
            bool is_empty = code_part_bytes(FOUR_TWO, LENGTHS[i], part) == 0;
            assert_int_equal(built[part], is_empty ? 0 : LENGTHS[i]);
            assert_int_equal(verified[part], part == 4 ? LENGTHS[i] : 0);
        }
        expect(&job, CONVERT_COMMIT);
        convert_cancel(&job, GFS_ERR_CHANGED);
        convert_stepped(&job, GFS_OK);
        expect(&job, CONVERT_END);
        assert_int_equal(job.err, GFS_OK);
    }
}

static void a_failed_job_ends_only_after_its_calls(void **state)
{
    struct convert_job job;
    begin_encode(&job, MIB);
    for (uint32_t i = 0; i < 6; i++) {
        expect(&job, CONVERT_BUILD);
    }
    convert_built(&job, 0, GFS_ERR_NO_SPACE);
    for (uint32_t i = 1; i < 6; i++) {
        expect_nothing(&job);
        convert_built(&job, i, GFS_OK);
    }
    expect(&job, CONVERT_END);
    assert_int_equal(job.err, GFS_ERR_NO_SPACE);
}

static void any_change_of_the_chunk_outdates_the_job(void **state)
{
    struct convert_job job;
    begin_fill(&job, 2);
    struct convert_origin changes[5];
    for (size_t i = 0; i < 5; i++) {
        changes[i] = job.plan.origin;
    }
    assert_true(convert_is_current(&job, &changes[0]));
    changes[0].version++;
    changes[1].cuts++;
    changes[2].codings++;
    changes[3].layout.first_part++;
    changes[4].layout.striping.filled |= 4;
    for (size_t i = 0; i < 5; i++) {
        assert_false(convert_is_current(&job, &changes[i]));
    }
}

static void a_fill_goes_on_without_a_server_that_failed(void **state)
{
    struct convert_job job;
    uint32_t filled[3] = {0};
    uint16_t members[GFS_GOAL_MAX];
    begin_fill(&job, segments_join(0xFFF00, 3ULL << 62));
    assert_int_equal(expect(&job, CONVERT_BUILD).offset, 4 * MIB);
    convert_built(&job, 0, GFS_ERR_TIMEOUT);
    run_slices(&job, CONVERT_BUILD, filled);
    assert_int_equal(filled[1], 7 * MIB);
    assert_int_equal(filled[2], 7 * MIB);
    expect(&job, CONVERT_ROUND);
    assert_int_equal(convert_members(&job, members), 2);
    assert_int_equal(members[0], 8);

    struct convert_origin now = job.plan.origin;
    now.version = 7; /* another round has followed */
    convert_settled(&job, GFS_OK, 6, 64 * MIB, &now);
    expect(&job, CONVERT_END);
    assert_int_equal(job.err, GFS_ERR_CHANGED);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(every_layout_leads_to_the_wanted_one),
        cmocka_unit_test(a_chunk_needs_at_most_eight_fills),
        cmocka_unit_test(all_bytes_are_encoded_and_verified_before_the_commit),
        cmocka_unit_test(a_failed_job_ends_only_after_its_calls),
        cmocka_unit_test(any_change_of_the_chunk_outdates_the_job),
        cmocka_unit_test(a_fill_goes_on_without_a_server_that_failed),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
