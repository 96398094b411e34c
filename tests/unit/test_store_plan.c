/* chunkserver/store/store_plan and client/lib/write/write_stream: how a stream is batched. */
#include "chunkserver/store/store_plan.h"
#include "window_rig.h"

#define MIB (1u << 20)

static void test_the_plan_follows_the_backlog(void **state)
{
    static const struct {
        struct store_queued queued;
        enum store_plan next, ahead;
    } cases[] = {
        {{0}, STORE_PLAN_WAIT, STORE_PLAN_WAIT},
        {{.has_small = true}, STORE_PLAN_ORDINARY, STORE_PLAN_WAIT},
        {{.large_bytes = 7 * MIB}, STORE_PLAN_WAIT, STORE_PLAN_WAIT},
        {{.large_bytes = 8 * MIB}, STORE_PLAN_BULK, STORE_PLAN_AHEAD},
        {{.large_bytes = 2 * MIB, .is_awaited = true}, STORE_PLAN_BULK, STORE_PLAN_AHEAD},
        {{.large_bytes = MIB, .is_awaited = true}, STORE_PLAN_ORDINARY, STORE_PLAN_WAIT},
        {{.large_bytes = MIB, .idle_us = STORE_PLAN_LINGER_US},
         STORE_PLAN_ORDINARY,
         STORE_PLAN_WAIT},
        {{.large_bytes = MIB, .has_small = true, .was_overtaken = true},
         STORE_PLAN_SMALL,
         STORE_PLAN_WAIT},
        {{.large_bytes = 8 * MIB, .has_small = true}, STORE_PLAN_SMALL, STORE_PLAN_WAIT},
        {{.large_bytes = 8 * MIB, .has_small = true, .was_overtaken = true},
         STORE_PLAN_BULK,
         STORE_PLAN_WAIT},
        {{.large_bytes = 4 * MIB, .is_contended = true}, STORE_PLAN_BULK, STORE_PLAN_WAIT},
        {{.task_bytes = MIB, .has_small = true}, STORE_PLAN_ORDINARY, STORE_PLAN_WAIT},
        {{.task_bytes = 2 * MIB, .has_small = true}, STORE_PLAN_BULK, STORE_PLAN_WAIT},
    };
    for (size_t i = 0; i < sizeof(cases) / sizeof(cases[0]); i++) {
        struct store_queued queued = cases[i].queued;
        queued.bulk_bytes = 8 * MIB;
        assert_int_equal(store_plan_next(&queued), cases[i].next);
        assert_int_equal(store_plan_ahead(&queued), cases[i].ahead);
    }
}

static void test_no_bulk_commit_is_empty_or_unwanted(void **state)
{
    assert_int_equal(store_plan_next(&(struct store_queued){.bulk_bytes = 1}), STORE_PLAN_WAIT);
    assert_int_equal(store_plan_next(&(struct store_queued){.task_bytes = MIB, .has_small = true}),
                     STORE_PLAN_ORDINARY);
    assert_false(store_plan_is_large(0, MIB));
    assert_false(store_plan_is_large(1, 0));
}

static void test_a_stream_grows_only_while_the_replicas_keep_up(void **state)
{
    struct write_stream stream;
    write_stream_init(&stream, 60, WRITE_STREAM_LARGE_BYTES);
    assert_int_equal(stream.extra_max, 60);
    write_stream_init(&stream, 60, MIB);
    write_stream_pushed(&stream, 0, false, 1, 1000);  /* an older server */
    write_stream_pushed(&stream, 0, true, 500, 1000); /* a slow link */
    assert_int_equal(stream.extra, 0);
    assert_false(write_stream_has_more(&stream, true));
    for (int i = 0; i < 100; i++) {
        write_stream_pushed(&stream, 0, true, 1, 1000);
    }
    assert_int_equal(stream.extra, WRITE_STREAM_BYTES / MIB);
    assert_true(write_stream_has_more(&stream, true));
    assert_false(write_stream_has_more(&stream, false)); /* the last write before a sync */
    write_stream_pushed(&stream, 9, false, 1, 1000);
    assert_int_equal(stream.extra, 9);
    write_stream_pushed(&stream, 9, false, 1, 1000);
    assert_int_equal(stream.extra, 8);
    write_stream_written(&stream, 2000, 3000);
    write_stream_pushed(&stream, 0, true, 1, 3001);
    assert_int_equal(stream.extra, 0);
    write_stream_pushed(&stream, 0, true, 1, 60000);
    assert_true(stream.extra > 0);
}

static void test_only_large_sent_writes_are_beyond_the_window(void **state)
{
    struct write_window window;
    struct write_mutation mutations[3];
    write_window_init(&window, 1, 30000);
    window.stream.extra = 2;
    for (uint32_t i = 0; i < 3; i++) {
        mutations[i] = (struct write_mutation){.offset_bytes = i * MIB, .length_bytes = MIB};
        assert_int_equal(write_window_add(&window, &mutations[i], 0), GFS_OK);
        assert_false(write_window_has_room(&window, 0));
        mutations[i].state = WRITE_MUTATION_WRITING;
        assert_int_equal(write_window_has_room(&window, 0), i < 2);
    }
    mutations[0].length_bytes = mutations[1].length_bytes = 4096;
    assert_int_equal(write_window_exempt(&window), 1);
    write_window_release(&window);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(test_the_plan_follows_the_backlog),
        cmocka_unit_test(test_no_bulk_commit_is_empty_or_unwanted),
        cmocka_unit_test(test_a_stream_grows_only_while_the_replicas_keep_up),
        cmocka_unit_test(test_only_large_sent_writes_are_beyond_the_window),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
