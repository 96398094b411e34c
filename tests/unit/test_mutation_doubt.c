/* Chunks that are in doubt at a start stay unreadable until reconciled, however many there are. */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>

#include <cmocka.h>

#include "chunkserver/mutation/mutation.h"

#define SESSIONS_MAX 4u
#define DOUBTED      20u
#define OTHER        1000u /* the first handle that is not in doubt */

static const struct mutation_have stored = {.exists = true,
                                            .version = 5,
                                            .length_bytes = 1000,
                                            .serial = (5ull << 32) + 3};

static int setup(void **state)
{
    const struct mutation_limits limits = {.chunks_max = SESSIONS_MAX, .idle_ms = 1000};
    *state = mutation_new(&limits);
    for (uint64_t handle = 1; handle <= DOUBTED; handle++) {
        assert_int_equal(mutation_doubt(*state, handle, &stored, 0), GFS_OK);
    }
    return 0;
}

static int teardown(void **state)
{
    mutation_free(*state);
    return 0;
}

static void settle_all(struct mutation_core *core, uint64_t now_ms)
{
    struct mutation_have reconciled = stored;
    reconciled.version++;
    for (uint64_t handle = 1; handle <= DOUBTED; handle++) {
        assert_false(mutation_can_read(core, handle, 0, 1));
        mutation_settle(core, handle, reconciled.version, 0, &reconciled, now_ms);
        assert_true(mutation_can_read(core, handle, 0, 1));
    }
}

static void more_chunks_than_sessions_are_withheld_and_reported(void **state)
{
    uint64_t stuck[DOUBTED + 1];
    mutation_tick(*state, 5000);
    assert_int_equal(mutation_stuck(*state, 5000, stuck, DOUBTED + 1), DOUBTED);
    settle_all(*state, 5000);
    mutation_tick(*state, 10000);
    assert_int_equal(mutation_sessions(*state), 0);
}

static void other_chunks_keep_their_limit_of_sessions(void **state)
{
    for (uint64_t i = 0; i < SESSIONS_MAX; i++) {
        assert_int_equal(mutation_mixed(*state, OTHER + i, &stored, 0), GFS_OK);
    }
    assert_int_equal(mutation_mixed(*state, OTHER + SESSIONS_MAX, &stored, 0), GFS_ERR_BUSY);
    settle_all(*state, 0);
    mutation_tick(*state, 5000);
    assert_int_equal(mutation_sessions(*state), SESSIONS_MAX);
    assert_int_equal(mutation_mixed(*state, OTHER + SESSIONS_MAX, &stored, 5000), GFS_ERR_BUSY);
}

int main(void)
{
#define DOUBT_TEST(name) cmocka_unit_test_setup_teardown(name, setup, teardown)
    const struct CMUnitTest tests[] = {
        DOUBT_TEST(more_chunks_than_sessions_are_withheld_and_reported),
        DOUBT_TEST(other_chunks_keep_their_limit_of_sessions),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
