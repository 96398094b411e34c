/* The log of events: bounds, what is saved and deleted, restarts, bursts. */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include <cmocka.h>

#include "master/core/events/events.h"

#define COUNT_MAX 8u
#define DISK_MAX  64u

struct disk_key {
    uint8_t key[16];
    size_t key_bytes;
    uint8_t value[1024];
    size_t value_bytes;
};

static struct disk_key disk[DISK_MAX];
static size_t disk_count;
static struct events *events;
static struct changes changes;

static void open_events(uint32_t count_max)
{
    struct events_limits limits = {.count_max = count_max, .bytes_max = 2000};
    assert_int_equal(events_new(&limits, &events), GFS_OK);
}

static int setup(void **state)
{
    disk_count = 0;
    changes_init(&changes);
    open_events(COUNT_MAX);
    return 0;
}

static int teardown(void **state)
{
    events_free(events);
    changes_release(&changes);
    return 0;
}

static void disk_delete(const struct change *change)
{
    for (size_t i = 0; i < disk_count; i++) {
        if (disk[i].key_bytes == change->key_bytes &&
            memcmp(disk[i].key, change->key, change->key_bytes) == 0) {
            memmove(&disk[i], &disk[i + 1], (disk_count - i - 1) * sizeof(disk[0]));
            disk_count--;
            return;
        }
    }
}

/* All that is to be saved, as the journal would. */
static void save(void)
{
    while (events_unsaved(events)) {
        struct change change;
        size_t at = 0;
        assert_int_equal(events_save(events, &changes), GFS_OK);
        assert_false(changes_empty(&changes));
        while (changes_next(&changes, &at, &change)) {
            disk_delete(&change);
            if (change.put) {
                assert_true(disk_count < DISK_MAX);
                struct disk_key *key = &disk[disk_count++];
                memcpy(key->key, change.key, change.key_bytes);
                memcpy(key->value, change.value, change.value_bytes);
                key->key_bytes = change.key_bytes;
                key->value_bytes = change.value_bytes;
            }
        }
        changes_clear(&changes);
    }
}

static void restart(uint32_t count_max)
{
    events_free(events);
    open_events(count_max);
    for (size_t i = 0; i < disk_count; i++) {
        assert_int_equal(events_restore(events, disk[i].key, disk[i].key_bytes, disk[i].value,
                                        disk[i].value_bytes),
                         GFS_OK);
    }
}

static void add(unsigned number)
{
    char text[32];
    snprintf(text, sizeof(text), "number=%u", number);
    /* Far apart: no burst. */
    events_add(events, EVENT_REPLICA_BAD, 1000 + number, number * (EVENTS_BURST_MS + 1), text);
}

/* The events from `first` to `last`, and no others, are shown. */
static void assert_shown(unsigned first, unsigned last)
{
    struct event event;
    uint64_t at = 0;
    for (unsigned number = first; number <= last; number++) {
        char text[32];
        snprintf(text, sizeof(text), "number=%u", number);
        assert_true(events_find(events, at, &event));
        assert_string_equal(event.text, text);
        assert_int_equal(event.time_ms, 1000 + number);
        assert_int_equal(event.kind, EVENT_REPLICA_BAD);
        at = event.sequence + 1;
    }
    assert_false(events_find(events, at, &event));
}

static void nothing_is_shown_before_it_is_saved(void **state)
{
    struct event event;
    add(1);
    assert_true(events_unsaved(events));
    assert_false(events_find(events, 0, &event));
    save();
    assert_shown(1, 1);
}

static void the_oldest_go_first_in_memory_and_on_disk(void **state)
{
    for (unsigned i = 1; i <= 20; i++) {
        add(i);
        if (i % 3 == 0) {
            save();
        }
    }
    save();
    assert_shown(20 - COUNT_MAX + 1, 20);
    assert_int_equal(disk_count, COUNT_MAX);
}

static void what_goes_before_it_was_saved_is_never_written(void **state)
{
    for (unsigned i = 1; i <= 3 * COUNT_MAX; i++) {
        add(i);
    }
    save();
    assert_shown(2 * COUNT_MAX + 1, 3 * COUNT_MAX);
    assert_int_equal(disk_count, COUNT_MAX);
}

static void texts_are_bounded_all_together(void **state)
{
    char text[EVENTS_TEXT_MAX_BYTES + 100];
    struct event event;
    memset(text, 'x', sizeof(text));
    text[sizeof(text) - 1] = '\0';
    for (unsigned i = 0; i < COUNT_MAX; i++) {
        events_add(events, EVENT_SNAPSHOT, 1, i * (EVENTS_BURST_MS + 1), text);
    }
    save();
    assert_int_equal(disk_count, 2000 / EVENTS_TEXT_MAX_BYTES);
    assert_true(events_find(events, 0, &event));
    assert_int_equal(strlen(event.text), EVENTS_TEXT_MAX_BYTES);
}

static void a_restart_finds_what_was_saved_and_goes_on_behind_it(void **state)
{
    for (unsigned i = 1; i <= 5; i++) {
        add(i);
    }
    save();
    add(6); /* lost */
    restart(COUNT_MAX);
    assert_shown(1, 5);
    assert_false(events_unsaved(events));
    add(6);
    save();
    assert_shown(1, 6);
    assert_int_equal(disk_count, 6);
}

static void a_smaller_log_gives_back_its_keys(void **state)
{
    for (unsigned i = 1; i <= COUNT_MAX; i++) {
        add(i);
    }
    save();
    restart(3);
    save();
    assert_shown(COUNT_MAX - 2, COUNT_MAX);
    assert_int_equal(disk_count, 3);
}

static void the_last_n_begin_where_n_are_left(void **state)
{
    struct event event;
    for (unsigned i = 1; i <= 5; i++) {
        add(i);
    }
    save();
    add(6); /* not shown yet */
    assert_true(events_find(events, events_last(events, 2), &event));
    assert_string_equal(event.text, "number=4");
    assert_true(events_find(events, events_last(events, 100), &event));
    assert_string_equal(event.text, "number=1");
    assert_false(events_find(events, events_last(events, 0), &event));
}

static void a_burst_is_cut_and_counted(void **state)
{
    struct event event;
    uint64_t at = 0;
    unsigned bad = 0, left_out = 0;
    events_free(events);
    struct events_limits limits = {.count_max = 1000, .bytes_max = 100000};
    assert_int_equal(events_new(&limits, &events), GFS_OK);
    for (unsigned i = 0; i < EVENTS_BURST + 50; i++) {
        events_add(events, EVENT_REPLICA_BAD, 1, 1000, "");
    }
    events_add(events, EVENT_SNAPSHOT, 1, 1000, "another kind");
    events_tick(events, 1, 1000 + EVENTS_BURST_MS);
    events_add(events, EVENT_REPLICA_BAD, 1, 1000 + EVENTS_BURST_MS, "");
    while (events_unsaved(events)) {
        assert_int_equal(events_save(events, &changes), GFS_OK);
        changes_clear(&changes);
    }
    while (events_find(events, at, &event)) {
        at = event.sequence + 1;
        bad += event.kind == EVENT_REPLICA_BAD;
        if (event.kind == EVENT_EVENTS_LEFT_OUT) {
            left_out++;
            assert_string_equal(event.text, "kind=replica_bad count=50");
        }
    }
    assert_int_equal(bad, EVENTS_BURST + 1);
    assert_int_equal(left_out, 1);
}

static void hours_of_repair_do_not_displace_other_events(void **state)
{
    static const enum event_kind KINDS[] = {EVENT_REPLICA_SYNC, EVENT_REPLICA_JOINED,
                                            EVENT_REPLICA_SUPERFLUOUS, EVENT_CHUNKS_DELETED};
    const struct events_limits limits = {.count_max = 10000, .bytes_max = 100000};
    const uint64_t seconds = 12 * 3600ULL;
    events_free(events);
    assert_int_equal(events_new(&limits, &events), GFS_OK);
    events_show_unsaved(events, true);
    events_add(events, EVENT_CHUNKSERVER_DOWN, 1, 0, "");
    for (uint64_t i = 0; i < 4 * seconds; i++) {
        events_add(events, KINDS[i % 4], 1, i * 250, "");
    }
    events_tick(events, 1, (seconds + 3600) * 1000);

    struct event event;
    uint64_t counted = 0;
    assert_true(events_find(events, 0, &event));
    assert_int_equal(event.kind, EVENT_CHUNKSERVER_DOWN);
    while (events_find(events, event.sequence + 1, &event)) {
        const char *count = strrchr(event.text, '=');
        counted += count != NULL ? strtoull(count + 1, NULL, 10) : 1;
    }
    assert_int_equal(counted, 4 * seconds);
}

static void damaged_records_are_left_out(void **state)
{
    struct event event;
    add(1);
    add(2);
    save();
    events_free(events);
    open_events(COUNT_MAX);
    struct disk_key *key = &disk[0];
    assert_int_equal(events_restore(events, key->key, 5, key->value, key->value_bytes),
                     GFS_ERR_CORRUPT);
    assert_int_equal(events_restore(events, key->key, key->key_bytes, key->value, 2),
                     GFS_ERR_CORRUPT);
    key = &disk[1];
    assert_int_equal(events_restore(events, key->key, key->key_bytes, key->value, key->value_bytes),
                     GFS_OK);
    /* Out of order. */
    assert_int_equal(events_restore(events, key->key, key->key_bytes, key->value, key->value_bytes),
                     GFS_ERR_CORRUPT);
    assert_true(events_find(events, 0, &event));
    assert_string_equal(event.text, "number=2");
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test_setup_teardown(nothing_is_shown_before_it_is_saved, setup, teardown),
        cmocka_unit_test_setup_teardown(the_oldest_go_first_in_memory_and_on_disk, setup, teardown),
        cmocka_unit_test_setup_teardown(what_goes_before_it_was_saved_is_never_written, setup,
                                        teardown),
        cmocka_unit_test_setup_teardown(texts_are_bounded_all_together, setup, teardown),
        cmocka_unit_test_setup_teardown(a_restart_finds_what_was_saved_and_goes_on_behind_it, setup,
                                        teardown),
        cmocka_unit_test_setup_teardown(a_smaller_log_gives_back_its_keys, setup, teardown),
        cmocka_unit_test_setup_teardown(the_last_n_begin_where_n_are_left, setup, teardown),
        cmocka_unit_test_setup_teardown(a_burst_is_cut_and_counted, setup, teardown),
        cmocka_unit_test_setup_teardown(hours_of_repair_do_not_displace_other_events, setup,
                                        teardown),
        cmocka_unit_test_setup_teardown(damaged_records_are_left_out, setup, teardown),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
