/* The decisions of client/lib/direct/part_stream.c, for a 4+2 code whose commit needs five parts.
 */
#include "client/lib/direct/part_stream.h"

#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>

#include <cmocka.h>

#define PARTS      6U
#define TIMEOUT_MS 30000U

static struct part_stream stream;
static uint64_t now_ms;

static void answer(struct part_send send, enum gfs_err err)
{
    part_stream_answered(&stream, &send, &(struct part_answer){.err = err, .now_ms = now_ms});
}

/* Answers all that is due; the parts in `failing` with the error. Returns how many requests. */
static uint32_t serve(uint32_t failing, enum gfs_err err)
{
    uint32_t count = 0;
    for (struct part_send send; part_stream_next(&stream, now_ms, &send); count++) {
        answer(send, (failing >> send.part & 1) != 0 ? err : GFS_OK);
    }
    return count;
}

static void serve_until(uint64_t end_ms, uint32_t failing, enum gfs_err err)
{
    for (serve(failing, err); stream.wake_ms != 0 && stream.wake_ms < end_ms; serve(failing, err)) {
        now_ms = stream.wake_ms;
    }
}

/* The first slice is acknowledged, and the last one is due. */
static void begin(bool releases)
{
    now_ms = 1;
    stream = (struct part_stream){.part_count = PARTS,
                                  .least = PARTS - 1,
                                  .burst = 2,
                                  .timeout_ms = TIMEOUT_MS};
    part_stream_add(&stream, false);
    assert_false(part_stream_release(&stream));
    assert_int_equal(serve(0, GFS_OK), PARTS);
    assert_int_equal(part_stream_stored(&stream), 0);
    assert_true(!releases || part_stream_release(&stream));
    part_stream_add(&stream, true);
}

static void a_failure_repeats_the_part_from_its_first_unacknowledged_slice(void **state)
{
    struct part_send sends[3];
    stream =
        (struct part_stream){.part_count = 1, .least = 1, .burst = 2, .timeout_ms = TIMEOUT_MS};
    now_ms = 1;
    for (uint32_t i = 0; i < 3; i++) {
        part_stream_add(&stream, i == 2);
        assert_true(part_stream_next(&stream, now_ms, &sends[i]));
    }
    answer(sends[0], GFS_OK);
    answer(sends[1], GFS_ERR_BUSY);
    answer(sends[2], GFS_ERR_IO); /* of the attempt that has failed already */
    assert_int_equal(serve(0, GFS_OK), 0);
    assert_true(part_stream_release(&stream));
    assert_false(part_stream_release(&stream));
    now_ms = stream.wake_ms;
    assert_int_equal(serve(0, GFS_OK), 1); /* with both slices */
    assert_int_equal(part_stream_stored(&stream), 1);
}

static void no_part_is_dropped_while_replicas_can_be_written(void **state)
{
    begin(false);
    serve(1U << 2, GFS_ERR_READ_ONLY);
    assert_int_equal(stream.err, GFS_ERR_READ_ONLY);
    assert_int_equal(stream.given_up, 1U << 2);
    assert_false(part_stream_release(&stream));
    assert_int_equal(part_stream_stored(&stream), 0);
}

static void a_dead_server_is_dropped_after_the_grace(void **state)
{
    begin(true);
    serve_until(PART_STREAM_GRACE_MS, 1U << 2, GFS_ERR_CONN);
    assert_int_equal(part_stream_stored(&stream), 0);
    serve_until(3ULL * PART_STREAM_GRACE_MS, 1U << 2, GFS_ERR_CONN);
    assert_int_equal(part_stream_stored(&stream), 0x3b);
}

static void a_part_that_the_commit_needs_is_awaited_until_the_timeout(void **state)
{
    for (int returns = 0; returns < 2; returns++) {
        begin(true);
        serve_until(TIMEOUT_MS, 3, GFS_ERR_CONN);
        assert_int_equal(stream.err, GFS_OK);
        assert_int_equal(part_stream_stored(&stream), 0);
        serve_until(2ULL * TIMEOUT_MS, returns ? 0 : 3, GFS_ERR_CONN);
        assert_int_equal(stream.err, returns ? GFS_OK : GFS_ERR_CONN);
        assert_int_equal(part_stream_stored(&stream), returns ? 0x3e : 0);
    }
}

static void a_busy_server_or_an_old_token_costs_no_part(void **state)
{
    const enum gfs_err errs[] = {GFS_ERR_BUSY, GFS_ERR_TOKEN};
    for (size_t i = 0; i < 2; i++) {
        begin(true);
        serve_until(TIMEOUT_MS / 2, 1, errs[i]);
        assert_int_equal(stream.wants_tokens, errs[i] == GFS_ERR_TOKEN);
        serve_until(TIMEOUT_MS, 0, GFS_OK);
        assert_int_equal(part_stream_stored(&stream), 0x3f);
    }
}

static void a_pause_of_the_writer_is_not_held_against_a_server(void **state)
{
    const enum gfs_err errs[] = {GFS_ERR_CONN, GFS_ERR_TOKEN};
    for (size_t i = 0; i < 2; i++) {
        begin(true);
        serve(1, errs[i]);
        now_ms += 2ULL * TIMEOUT_MS;
        serve(1, errs[i]);
        serve_until(now_ms + TIMEOUT_MS, 0, GFS_OK);
        assert_int_equal(part_stream_stored(&stream), 0x3f);
    }
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(a_failure_repeats_the_part_from_its_first_unacknowledged_slice),
        cmocka_unit_test(no_part_is_dropped_while_replicas_can_be_written),
        cmocka_unit_test(a_dead_server_is_dropped_after_the_grace),
        cmocka_unit_test(a_part_that_the_commit_needs_is_awaited_until_the_timeout),
        cmocka_unit_test(a_busy_server_or_an_old_token_costs_no_part),
        cmocka_unit_test(a_pause_of_the_writer_is_not_held_against_a_server),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
