/* The cores of early replies: master/fs/sessions and client/lib/replay. */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>

#include <cmocka.h>

#include "client/lib/replay/replay_log.h"
#include "master/fs/sessions/replay.h"

struct fixture {
    struct replay_table table;
    struct replay_session *session;
    struct changes changes;
};

static int set_up(void **state)
{
    static struct fixture fixture;
    fixture = (struct fixture){0};
    fixture.session = replay_session_new(&fixture.table, 7);
    *state = &fixture;
    return fixture.session != NULL ? 0 : -1;
}

static int tear_down(void **state)
{
    struct fixture *self = *state;
    replay_table_release(&self->table);
    changes_release(&self->changes);
    return 0;
}

static void reserve(struct fixture *self)
{
    assert_int_equal(replay_reserve(self->session, 1, &self->changes), GFS_OK);
    replay_unhold(1, &self->changes);
}

static uint64_t add_change(struct fixture *self, uint64_t sequence)
{
    reserve(self);
    return replay_add_change(self->session, sequence, &self->changes);
}

static void mark(struct fixture *self, uint64_t dir, uint64_t now_ms, bool may_evict)
{
    const struct replay_mark mark = {.dir = dir, .sequence = 10, .used_ms = now_ms};
    reserve(self);
    replay_mark(&self->table, self->session, &mark, may_evict, &self->changes);
}

static void only_early_entries_have_numbers(void **state)
{
    struct fixture *self = *state;
    assert_int_equal(add_change(self, 10), 1);
    replay_add_write(self->session, 12);
    assert_int_equal(add_change(self, 13), 2);
    assert_true(replay_owns(self->session, 12));
    assert_false(replay_owns(self->session, 11));
    assert_int_equal(replay_tell(self->session, 9), 0);
    assert_int_equal(replay_tell(self->session, 12), 1);
    assert_int_equal(replay_tell(self->session, 13), 2);
}

static void a_session_is_full_until_the_journal_moves(void **state)
{
    struct fixture *self = *state;
    for (uint64_t i = 1; i <= GFS_EARLY_CHANGES_MAX; i++) {
        assert_false(replay_is_full(self->session));
        add_change(self, i);
    }
    replay_add_write(self->session, 1000);
    assert_true(replay_is_full(self->session));
    assert_false(replay_owns(self->session, 1000));
    replay_advance(self->session, 1);
    add_change(self, 1001);
    assert_true(replay_owns(self->session, 1001) && replay_owns(self->session, 2));
}

static void marks_are_evicted_except_in_a_replay_and_lapse(void **state)
{
    struct fixture *self = *state;
    for (uint64_t dir = 1; dir <= REPLAY_SESSION_DIRS_MAX; dir++) {
        mark(self, dir, dir, true);
    }
    assert_false(replay_is_marked(self->session, 1, 9));
    assert_true(replay_is_marked(self->session, 1, 10));
    mark(self, 1, 1000, true);
    mark(self, 5000, 1000, true);
    assert_true(replay_has_mark(self->session, 1));
    assert_false(replay_has_mark(self->session, 2));
    mark(self, 5001, 1000, false);
    assert_int_equal(self->table.mark_count, REPLAY_SESSION_DIRS_MAX + 1);
    replay_unmark_idle(&self->table, self->session, 999 + REPLAY_MARK_IDLE_MS, &self->changes);
    assert_int_equal(self->table.mark_count, 3);
}

static void the_next_leader_loads_the_number_and_the_marks(void **state)
{
    struct fixture *self = *state;
    struct replay_table next = {0};
    struct change record;
    add_change(self, 10);
    mark(self, 42, 0, true);
    for (size_t at = 0; changes_next(&self->changes, &at, &record);) {
        assert_int_equal(replay_load(&next, &record, 0), GFS_OK);
    }
    assert_true(next.sessions != NULL && next.sessions->id == 7);
    assert_true(replay_has_mark(next.sessions, 42));
    assert_int_equal(replay_judge(next.sessions, 1), REPLAY_SKIP);
    assert_int_equal(replay_judge(next.sessions, 2), REPLAY_APPLY);
    assert_int_equal(replay_judge(next.sessions, 3), REPLAY_GAP);
    assert_int_equal(next.inherited_count, 1);
    assert_int_equal(replay_resume(&next, next.sessions, 1, &self->changes), GFS_OK);
    assert_int_equal(next.inherited_count, 0);
    assert_int_equal(replay_judge(next.sessions, 1 + GFS_EARLY_CHANGES_MAX), REPLAY_SKIP);
    record.key_bytes--;
    assert_int_equal(replay_load(&next, &record, 0), GFS_ERR_CORRUPT);

    changes_clear(&self->changes);
    assert_int_equal(replay_session_delete(&next, next.sessions, &self->changes), GFS_OK);
    assert_int_equal(self->changes.count, 2);
    assert_true(next.sessions == NULL && next.mark_count == 0);
}

static void the_log_has_no_gaps(void **state)
{
    struct replay_log log = {0};
    struct replay_record first = {.number = 1};
    struct replay_record fourth = {.number = 4};
    assert_false(replay_log_admits(&log, 2));
    replay_log_append(&log, &first);
    assert_false(replay_log_admits(&log, 1) || replay_log_admits(&log, 4));
    assert_ptr_equal(replay_log_confirm(&log, 3), &first);
    replay_log_append(&log, &fourth);
    assert_null(replay_log_confirm(&log, 2));
    assert_ptr_equal(replay_log_abandon(&log), &fourth);
    assert_true(replay_log_admits(&log, 4));
}

#define TEST(name) cmocka_unit_test_setup_teardown(name, set_up, tear_down)

int main(void)
{
    const struct CMUnitTest tests[] = {
        TEST(only_early_entries_have_numbers),
        TEST(a_session_is_full_until_the_journal_moves),
        TEST(marks_are_evicted_except_in_a_replay_and_lapse),
        TEST(the_next_leader_loads_the_number_and_the_marks),
        TEST(the_log_has_no_gaps),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
