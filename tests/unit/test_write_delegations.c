/* The cores of changes that return early: master/fs/sessions and client/lib/replay. */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>

#include <cmocka.h>

#include "client/lib/replay/replay_log.h"
#include "master/fs/sessions/write_delegations.h"

struct fixture {
    struct write_delegations table;
    struct write_holder *holder;
    struct changes changes;
};

static int set_up(void **state)
{
    static struct fixture fixture;
    fixture = (struct fixture){0};
    fixture.holder = write_holder_get(&fixture.table, 7);
    *state = &fixture;
    return fixture.holder != NULL ? 0 : -1;
}

static int tear_down(void **state)
{
    struct fixture *self = *state;
    write_delegations_release(&self->table);
    changes_release(&self->changes);
    return 0;
}

static struct write_delegation *grant(struct fixture *self, uint64_t inode,
                                      enum write_delegation_kind kind)
{
    const struct write_delegation wanted = {.inode = inode,
                                            .holder = self->holder,
                                            .kind = kind,
                                            .lowest = 99};
    assert_int_equal(changes_reserve(&self->changes, WRITE_DELEGATION_RECORDS_BYTES), GFS_OK);
    assert_true(write_delegation_add(&self->table, &wanted, &self->changes));
    return write_delegation_find(&self->table, inode);
}

static void the_next_leader_loads_the_number_and_the_directories(void **state)
{
    struct fixture *self = *state;
    struct write_delegations next = {0};
    struct change record;
    grant(self, 41, WRITE_DELEGATION_FILE);
    grant(self, 42, WRITE_DELEGATION_DIR);
    write_holder_count_change(self->holder, &self->changes);
    for (size_t at = 0; changes_next(&self->changes, &at, &record);) {
        assert_int_equal(write_delegations_load(&next, &record), GFS_OK);
    }
    struct write_holder *holder = write_holder_find(&next, 7);
    assert_true(holder != NULL && holder->number == 1 && holder->count == 1);
    assert_int_equal(write_delegation_find(&next, 42)->lowest, 99);
    record.key_bytes--;
    assert_int_equal(write_delegations_load(&next, &record), GFS_ERR_CORRUPT);

    changes_clear(&self->changes);
    assert_int_equal(write_holder_remove(&next, holder, &self->changes), GFS_OK);
    assert_int_equal(self->changes.count, 2);
    assert_true(next.holders == NULL && next.by_inode == NULL && next.dir_count == 0);
}

static void a_record_without_a_value_is_of_early_replies(void **state)
{
    struct fixture *self = *state;
    struct write_delegations next = {0};
    struct change record;
    grant(self, 42, WRITE_DELEGATION_DIR);
    assert_true(changes_next(&self->changes, &(size_t){0}, &record));
    record.value_bytes = 0;
    assert_int_equal(write_delegations_load(&next, &record), GFS_OK);
    assert_int_equal(write_delegation_find(&next, 42)->kind, WRITE_DELEGATION_EARLY);
    assert_int_equal(write_holder_find(&next, 7)->early_count, 1);
    write_delegations_release(&next);
}

static void a_reminder_does_not_prolong_a_recall(void **state)
{
    struct fixture *self = *state;
    struct write_delegation *first = grant(self, 1, WRITE_DELEGATION_FILE);
    write_delegation_recall(first, 10);
    write_delegation_recall(first, 30);
    assert_true(first->is_recalled && first->recalled_ms == 10 && first->reminded_ms == 30);
}

static void a_new_bar_replaces_the_one_that_ends_first(void **state)
{
    struct write_delegations *table = &((struct fixture *)*state)->table;
    for (uint64_t top = 1; top <= WRITE_BARS; top++) {
        write_delegations_bar(table, top, 100 + top);
    }
    write_delegations_bar(table, 1, 300);
    write_delegations_bar(table, 50, 200);
    assert_true(write_delegations_is_barred(table, 1, 299) &&
                write_delegations_is_barred(table, 50, 0));
    assert_false(write_delegations_is_barred(table, 2, 0) ||
                 write_delegations_is_barred(table, 1, 300));
    assert_true(write_delegations_is_barred(table, 3, 0));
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
        TEST(the_next_leader_loads_the_number_and_the_directories),
        TEST(a_record_without_a_value_is_of_early_replies),
        TEST(a_reminder_does_not_prolong_a_recall),
        TEST(a_new_bar_replaces_the_one_that_ends_first),
        TEST(the_log_has_no_gaps),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
