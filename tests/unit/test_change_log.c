/* Events about files keep their ages across a restart, whatever the wall clock did. */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>

#include <cmocka.h>

#include "master/objects/watch/change_log.h"

#define EVENTS  5U
#define YEAR_MS (INT64_C(365) * 86400 * 1000)

static void restart(struct change_log *log, const struct change_batch *now)
{
    struct change change;
    change_log_release(log);
    *log = (struct change_log){0};
    for (size_t at = 0; changes_next(now->changes, &at, &change);) {
        assert_int_equal(change_log_load(log, &change), GFS_OK);
    }
    change_log_start(log, now);
}

static void ages_come_from_the_monotonic_clock(void **state)
{
    (void)state;
    static const int64_t PAUSES_MS[EVENTS] = {7000, 0, 250, 3600000, 1};
    static const int64_t STEPS_MS[EVENTS] = {0, YEAR_MS, -2 * YEAR_MS, YEAR_MS, 0};
    struct changes journal;
    struct change_log log = {0};
    struct change_batch batch = {.changes = &journal, .wall_ms = 50 * YEAR_MS};
    changes_init(&journal);
    for (uint32_t i = 0; i < EVENTS; i++) {
        Gfs__ChangeEvent event = GFS__CHANGE_EVENT__INIT;
        event.path = (char *)"/file";
        batch.now_ms += PAUSES_MS[i];
        batch.wall_ms += PAUSES_MS[i] + STEPS_MS[i];
        change_log_append(&log, &batch, event);

        batch.now_ms = 1000; /* the next leader's clock has another origin */
        restart(&log, &batch);
        int64_t age_ms = 0;
        for (uint32_t back = 0; back <= i; back++) {
            assert_int_equal(batch.now_ms - change_log_at(&log, log.last - back)->at_ms, age_ms);
            age_ms += PAUSES_MS[i - back];
        }
    }
    change_log_release(&log);
    changes_release(&journal);
}

int main(void)
{
    const struct CMUnitTest tests[] = {cmocka_unit_test(ages_come_from_the_monotonic_clock)};
    return cmocka_run_group_tests(tests, NULL, NULL);
}
