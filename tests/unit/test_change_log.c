/* The log of events about files: what it keeps, also across a restart. */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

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

#define STEPS       3000U
#define DIRS        6U
#define KEEP_MS     5000U
#define MEMORY      65536U
#define BACKLOG_MAX 100U

/* A log, its records, and all that was ever appended. */
struct model {
    struct change_log log;
    struct changes journal;
    struct change_batch batch;
    struct model_event {
        uint64_t number;
        uint32_t dir;
        bool waits, is_deleted;
        uint8_t *record;
        size_t record_bytes;
    } events[STEPS];
    size_t count, backlog;
    uint8_t head[128];
    size_t head_bytes;
};

static void store(struct model *model)
{
    struct change change;
    for (size_t at = 0; changes_next(&model->journal, &at, &change);) {
        uint64_t number = be64_get(change.key + 1);
        if (number == 0) {
            memcpy(model->head, change.value, model->head_bytes = change.value_bytes);
            continue;
        }
        struct model_event *event = model->events;
        while (event->number != number) {
            event++;
        }
        event->is_deleted = event->record != NULL;
        if (!event->is_deleted) {
            event->record = memcpy(malloc(change.value_bytes), change.value, change.value_bytes);
            event->record_bytes = change.value_bytes;
        }
    }
    changes_clear(&model->journal);
}

static void load(struct model *model, uint64_t number, const uint8_t *value, size_t value_bytes)
{
    uint8_t key[RECORD_NAME_KEY_BYTES];
    record_set_key(key, RECORD_KIND_CHANGE, number);
    const struct change change = {.key = key,
                                  .key_bytes = sizeof(key),
                                  .value = value,
                                  .value_bytes = value_bytes};
    assert_int_equal(change_log_load(&model->log, &change), GFS_OK);
}

static void reload(struct model *model)
{
    change_log_release(&model->log);
    model->log = (struct change_log){0};
    load(model, 0, model->head, model->head_bytes);
    for (const struct model_event *at = model->events; at < model->events + model->count; at++) {
        if (!at->is_deleted) {
            load(model, at->number, at->record, at->record_bytes);
        }
        if (!at->is_deleted && !at->waits) {
            change_log_acknowledge(&model->log, change_log_at(&model->log, at->number), 0);
        }
    }
    change_log_start(&model->log, &model->batch);
}

static void append(struct model *model, uint32_t dir, bool waits)
{
    char path[256];
    Gfs__ChangeTarget target = GFS__CHANGE_TARGET__INIT, *targets = &target;
    Gfs__ChangeEvent event = GFS__CHANGE_EVENT__INIT;
    (void)snprintf(path, sizeof(path), "/%u/%0200zu", dir, model->count);
    event.path = path;
    event.targets = &targets;
    event.n_targets = waits;
    change_log_append(&model->log, &model->batch, event);
    model->events[model->count++] =
        (struct model_event){.number = model->log.last, .dir = dir, .waits = waits};
    model->backlog += waits;
}

static void deliver(struct model *model)
{
    for (struct model_event *at = model->events; at < model->events + model->count; at++) {
        if (at->waits) {
            assert_non_null(change_log_at(&model->log, at->number));
            assert_true(
                change_log_acknowledge(&model->log, change_log_at(&model->log, at->number), 0));
            at->waits = false;
        }
    }
    model->backlog = 0;
}

/* Each directory's last expired event must be there, unless all cursors before it are refused. */
static void check_summaries(const struct model *model)
{
    uint32_t seen = 0;
    for (const struct model_event *at = model->events + model->count; at-- > model->events;) {
        bool is_needed = at->number > model->log.floor || (seen >> at->dir & 1) == 0;
        seen |= (uint32_t)(at->number <= model->log.floor) << at->dir;
        if (is_needed && change_log_has_cursor(&model->log, at->number - 1)) {
            assert_false(at->is_deleted);
        }
        assert_true(at->number <= model->log.floor ||
                    change_log_has_cursor(&model->log, at->number));
    }
}

static void it_keeps_backlogs_and_summaries_within_its_memory(void **state)
{
    (void)state;
    struct model *model = calloc(1, sizeof(*model));
    uint64_t lost[WEBHOOKS_MAX] = {0}, leapt_over = 0;
    unsigned seed = 1;
    changes_init(&model->journal);
    model->batch = (struct change_batch){.changes = &model->journal, .wall_ms = 50 * YEAR_MS};
    for (uint32_t step = 0; step < STEPS; step++) {
        int64_t pause_ms = rand_r(&seed) % 400 == 0 ? KEEP_MS : 1;
        model->batch.now_ms += pause_ms;
        model->batch.wall_ms += pause_ms;
        if (step == STEPS / 2) {
            assert_true(change_log_has_cursor(&model->log, model->events[0].number));
            leapt_over = model->log.last + 5;
            change_log_leap(&model->log, &model->batch, 0);
        }
        append(model, (uint32_t)__builtin_ctz((unsigned)rand_r(&seed) | 1U << (DIRS - 1)),
               rand_r(&seed) % 7 == 0);
        change_log_trim(&model->log, &model->batch, KEEP_MS, MEMORY, lost);
        store(model);
        assert_in_range(model->log.memory_bytes, 0, MEMORY);
        assert_int_equal(lost[0], 0);
        assert_false(leapt_over != 0 && change_log_has_cursor(&model->log, leapt_over));
        check_summaries(model);
        if (model->backlog == BACKLOG_MAX) {
            deliver(model);
        } else if (rand_r(&seed) % 100 == 0) {
            reload(model);
        }
    }
    assert_in_range(model->log.end - model->log.first, 1, MEMORY / 200);
    for (size_t i = 0; i < model->count; i++) {
        free(model->events[i].record);
    }
    change_log_release(&model->log);
    changes_release(&model->journal);
    free(model);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(ages_come_from_the_monotonic_clock),
        cmocka_unit_test(it_keeps_backlogs_and_summaries_within_its_memory),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
