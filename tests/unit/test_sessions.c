/* The table of sessions: expiry, the grace period, handles, limits and invalidations. */
#include <assert.h>
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>
#include <string.h>

#include <cmocka.h>

#include "master/fs/sessions/sessions.h"

#define TIMEOUT_MS 1000U
#define ANN        11U
#define BOB        12U

static const struct sessions_limits LIMITS = {
    .sessions = 4,
    .user_sessions = 2,
    .open_files = 6,
    .user_open_files = 4,
    .session_open_files = 3,
    .watches = 8,
};

static struct sessions *table;
static uint64_t now_ms, appended;
static uint32_t uid_that_lists;

static int begin(void **state)
{
    now_ms = 5000;
    appended = 0;
    uid_that_lists = 0;
    assert_int_equal(sessions_new(7, &LIMITS, &table), GFS_OK);
    sessions_advance(table, now_ms);
    return 0;
}

static int end(void **state)
{
    sessions_free(table);
    return 0;
}

static void pass(uint64_t ms)
{
    for (uint64_t i = 0; i < ms / 100; i++) {
        sessions_advance(table, now_ms += 100);
    }
}

static enum gfs_err try_open(uint64_t id, uint64_t owner, bool *ret_of_user)
{
    const struct session_record record = {.id = id, .owner = owner, .timeout_ms = TIMEOUT_MS};
    struct session *session = NULL;
    return sessions_open(table, &record, ret_of_user, &session);
}

static struct session *open_session(uint64_t id, uint64_t owner)
{
    bool of_user = false;
    assert_int_equal(try_open(id, owner, &of_user), GFS_OK);
    struct session *session = sessions_find(table, id);
    assert(session != NULL);
    return session;
}

static struct session *inherit(uint64_t id, bool ended)
{
    const struct session_record record = {.id = id, .timeout_ms = TIMEOUT_MS, .ended = ended};
    struct session *session = NULL;
    assert_int_equal(sessions_inherit(table, &record, &session), GFS_OK);
    return session;
}

static void remove_session(struct session *session)
{
    session_end(table, session, SESSION_RELEASING);
    while (session->open_files != NULL) {
        (void)session_release_file(table, session, session->open_files->handle);
    }
    while (!sessions_remove(table, session, 1)) {
    }
}

static void change(uint64_t inode, const char *name, bool data)
{
    const struct inode_change made = {.sequence = ++appended,
                                      .inode = inode,
                                      .name = (const uint8_t *)name,
                                      .name_bytes = name != NULL ? (uint16_t)strlen(name) : 0,
                                      .data = data};
    sessions_changed(table, &made);
}

static bool may_list(void *arg, const struct auth_ids *ids, uint64_t dir)
{
    return ids == NULL || ids->uid == uid_that_lists;
}

static void notify(uint64_t durable)
{
    while (sessions_notify(table, durable, 3, may_list, NULL)) {
    }
}

static struct invalidation_batch keepalive(struct session *session, uint64_t acknowledged)
{
    struct invalidation_batch batch;
    session_acknowledge(table, session, acknowledged);
    session_next_batch(session, &batch);
    return batch;
}

static void only_time_in_which_the_master_ran_counts_as_silence(void **state)
{
    struct session *session = open_session(1, 0);
    pass(TIMEOUT_MS);
    assert_false(session_is_overdue(table, session));
    session_renew(table, session);
    sessions_advance(table, now_ms += 3600000);
    assert_int_equal(session_silent_ms(table, session), SESSIONS_PAUSE_MAX_MS);
    sessions_pause(table, now_ms += 200);
    pass(700);
    assert_false(session_is_overdue(table, session));
    pass(100);
    assert_true(session_is_overdue(table, session));
}

static void the_grace_period_lasts_until_all_have_reclaimed_or_are_gone(void **state)
{
    assert_false(sessions_in_grace(table));
    struct session *quick = inherit(1, false);
    struct session *slow = inherit(2, false);
    struct session *ended = inherit(3, true);
    (void)open_session(4, 0);
    assert_int_equal(ended->state, SESSION_ENDING);
    session_reclaimed(table, quick);
    for (int i = 0; i < 20; i++) {
        pass(100);
        session_renew(table, slow);
        assert_false(session_is_overdue(table, slow));
    }
    pass(100);
    assert_true(session_is_overdue(table, slow)); /* it cannot go on reclaiming for ever */
    remove_session(slow);
    assert_true(sessions_in_grace(table));
    remove_session(ended);
    assert_false(sessions_in_grace(table));
    assert_int_equal(sessions_after(table, 1)->record.id, 4);
    assert_null(sessions_after(table, 4));
}

static void an_open_may_come_twice_but_not_after_its_release(void **state)
{
    struct session *one = open_session(1, 0);
    struct session *two = open_session(2, 0);
    assert_int_equal(session_open_file(table, one, 0, 50, OPEN_READ), GFS_ERR_BAD_HANDLE);
    assert_int_equal(session_open_file(table, one, 1, 50, OPEN_READ), GFS_OK);
    assert_int_equal(session_open_file(table, one, 1, 50, OPEN_READ), GFS_OK);
    assert_int_equal(session_open_file(table, one, 1, 51, OPEN_READ), GFS_ERR_BAD_HANDLE);
    assert_int_equal(session_open_file(table, one, 1, 50, OPEN_WRITE), GFS_ERR_BAD_HANDLE);
    assert_int_equal(session_open_file(table, two, 1, 50, OPEN_WRITE), GFS_OK);
    assert_int_equal(session_release_file(table, one, 1), 50);
    assert_int_equal(session_release_file(table, one, 9), 0);
    assert_int_equal(session_open_file(table, one, 1, 50, OPEN_READ), GFS_ERR_BAD_HANDLE);
    assert_int_equal(session_open_file(table, one, 9, 50, OPEN_READ), GFS_ERR_BAD_HANDLE);
    assert_int_equal(session_open_file(table, one, 5, 52, OPEN_READ), GFS_OK);
    assert_false(session_has_open(table, one, 50));
    assert_true(sessions_is_open(table, 50));
    remove_session(two);
    assert_false(sessions_is_open(table, 50));
}

static uint32_t open_until_full(struct session *session)
{
    while (session_open_file(table, session, session->open_count + 1, 50, OPEN_READ) == GFS_OK) {
    }
    assert_int_equal(session_open_file(table, session, 99, 50, OPEN_READ), GFS_ERR_NO_FILES);
    return session->open_count;
}

static void limits_hold_in_total_for_a_user_and_for_a_session(void **state)
{
    bool of_user = false;
    assert_int_equal(open_until_full(open_session(1, ANN)), 3);
    assert_int_equal(open_until_full(open_session(2, ANN)), 1);
    assert_int_equal(try_open(3, ANN, &of_user), GFS_ERR_BUSY);
    assert_true(of_user);
    assert_int_equal(open_until_full(open_session(3, BOB)), 2);
    (void)open_session(4, BOB);
    assert_int_equal(try_open(5, 13, &of_user), GFS_ERR_BUSY);
    assert_false(of_user);
    remove_session(sessions_find(table, 1));
    assert_int_equal(open_until_full(open_session(5, ANN)), 3);
}

static void only_durable_changes_are_sent_and_until_they_are_acknowledged(void **state)
{
    struct session *session = open_session(1, 0);
    session_watch(table, session, 50, NULL);
    change(51, NULL, true);
    change(50, NULL, false);
    change(50, NULL, true);
    notify(1);
    assert_null(sessions_next_ready(table));
    notify(2);
    assert_ptr_equal(sessions_next_ready(table), session);
    struct invalidation_batch lost = keepalive(session, 0);
    assert_true(lost.count == 1 && !lost.items[0].data);
    notify(3);
    struct invalidation_batch batch = keepalive(session, 0);
    assert_true(batch.count == 2 && batch.items[1].data && batch.sequence > lost.sequence);
    batch = keepalive(session, batch.sequence);
    assert_true(batch.count == 0 && !batch.all);
}

static void a_new_leader_invalidates_everything_whatever_was_acknowledged(void **state)
{
    struct session *session = inherit(1, false);
    session_reclaimed(table, session);
    assert_true(keepalive(session, 1).all);
    struct invalidation_batch batch = keepalive(session, 1); /* that reply was lost */
    assert_true(batch.all);
    assert_false(keepalive(session, batch.sequence).all);
}

static void a_name_goes_only_to_a_user_who_may_list_it_now(void **state)
{
    const struct auth_ids ann = {.has_uid = true, .uid = ANN};
    struct session *session = open_session(1, ANN);
    session_watch(table, session, 50, &ann);
    uid_that_lists = ANN;
    change(50, "open", false);
    notify(appended);
    struct invalidation_batch batch = keepalive(session, 0);
    assert_true(batch.count == 1 && batch.items[0].name_bytes == 4 && !batch.items[0].data);
    uid_that_lists = BOB;
    change(50, "secret", false);
    notify(appended);
    batch = keepalive(session, batch.sequence);
    assert_true(batch.count == 1 && batch.items[0].name == NULL && batch.items[0].data);
}

static void a_full_table_evicts_from_the_largest_cache_but_no_open_file(void **state)
{
    struct session *large = open_session(1, 0);
    struct session *medium = open_session(2, 0);
    struct session *small = open_session(3, 0);
    assert_int_equal(session_open_file(table, large, 1, 10, OPEN_READ), GFS_OK);
    for (uint64_t inode = 11; inode <= 15; inode++) {
        session_watch(table, large, inode, NULL);
        session_watch(table, medium, 11 + inode % 3, NULL);
    }
    session_watch(table, small, 11, NULL);
    session_watch(table, small, 12, NULL);
    struct invalidation_batch batch = keepalive(large, 0);
    assert_int_equal(batch.count, 2);
    assert_true(batch.items[0].inode == 11 && batch.items[1].inode == 12 && batch.items[1].data);
    assert_false(session_has_invalidations(medium) || session_has_invalidations(small));
    assert_int_equal(sessions_counters(table)->watches, LIMITS.watches);
    change(10, NULL, true);
    notify(appended);
    assert_int_equal(keepalive(large, batch.sequence).items[0].inode, 10);
}

static void full_queues_invalidate_everything(void **state)
{
    struct session *session = open_session(1, 0);
    session_watch(table, session, 50, NULL);
    for (uint32_t i = 0; i <= SESSION_INVALIDATIONS_MAX; i++) {
        change(50, "name", false);
    }
    notify(appended);
    struct invalidation_batch batch = keepalive(session, 0);
    assert_true(batch.all && batch.count == 0);
    session_watch(table, session, 51, NULL);
    for (uint32_t i = 0; i < SESSIONS_CHANGES_MAX; i++) {
        change(50, NULL, false);
    }
    change(51, NULL, true);
    notify(appended - 1);
    batch = keepalive(session, batch.sequence);
    assert_false(batch.all);
    notify(appended);
    assert_true(keepalive(session, batch.sequence).all);
    assert_false(sessions_has_changes(table));
}

#define CLIENTS 3U
#define INODES  12U

struct client {
    struct session *session;
    uint64_t acknowledged;
    uint64_t cached[INODES]; /* the version that it was shown; 0: none */
};

static void client_polls(struct client *client, bool is_lost)
{
    struct invalidation_batch batch = keepalive(client->session, client->acknowledged);
    if (is_lost) {
        return;
    }
    client->acknowledged = batch.sequence;
    for (uint32_t i = 0; i < batch.count; i++) {
        if (batch.items[i].data) {
            client->cached[batch.items[i].inode - 1] = 0;
        }
    }
    if (batch.all) {
        memset(client->cached, 0, sizeof(client->cached));
    }
}

static void check_caches(struct client *clients, const uint64_t *versions)
{
    notify(appended);
    for (uint32_t c = 0; c < CLIENTS; c++) {
        client_polls(&clients[c], false);
        for (uint32_t i = 0; i < INODES; i++) {
            assert_true(clients[c].cached[i] == 0 || clients[c].cached[i] == versions[i] + 1);
        }
    }
}

static void no_cache_stays_stale_through_evictions_and_lost_replies(void **state)
{
    struct client clients[CLIENTS] = {0};
    uint64_t versions[INODES] = {0};
    for (uint32_t c = 0; c < CLIENTS; c++) {
        clients[c].session = open_session(c + 1, 0);
    }
    for (uint64_t step = 1; step < 50000; step++) {
        uint64_t random = index_mix(step);
        struct client *client = &clients[(random >> 8) % CLIENTS];
        struct session *session = client->session;
        assert(session != NULL);
        uint64_t at = (random >> 16) % INODES;
        uint64_t what = random % 16;
        if (what < 4) {
            session_watch(table, session, at + 1, NULL);
            client->cached[at] = versions[at] + 1;
        } else if (what < 9) {
            versions[at] += what < 7;
            change(at + 1, NULL, what < 7);
        } else if (what < 11) {
            notify(appended - (appended > 0 && what == 9));
        } else if (what < 14) {
            client_polls(client, what < 13);
        } else if (what == 15) {
            check_caches(clients, versions);
        } else if (session_open_file(table, session, step, at + 1, OPEN_READ) != GFS_OK &&
                   session->open_files != NULL) {
            (void)session_release_file(table, session, session->open_files->handle);
        }
    }
    for (uint32_t c = 0; c < CLIENTS; c++) {
        remove_session(clients[c].session);
    }
    const struct sessions_counters *counters = sessions_counters(table);
    assert_int_equal(counters->watches + counters->open_files + counters->invalidations, 0);
}

static struct session *hold_delegation(uint64_t id, uint64_t file, uint64_t dir)
{
    struct sessions_limits roomy = LIMITS;
    roomy.open_files = roomy.user_open_files = roomy.session_open_files = 100;
    sessions_set_limits(table, &roomy);
    struct session *session = open_session(id, ANN);
    assert_int_equal(session_open_file(table, session, 1, file, OPEN_READ), GFS_OK);
    assert_true(session_delegate(table, session, file) && session_grant_lease(table, session));
    session_delegate_below(session, dir);
    return session;
}

static void a_delegation_outlasts_its_session_and_its_leader_by_one_lease(void **state)
{
    session_end(table, hold_delegation(1, 50, 5), SESSION_ENDING);
    for (int round = 0; round < 2; round++) {
        assert_false(sessions_recall_delegations(table, 50, NULL));
        assert_false(sessions_recall_delegations_below(table, 5, NULL));
        pass(SESSION_NAME_LEASE_MS);
        assert_true(sessions_recall_delegations(table, 50, NULL));
        assert_true(sessions_recall_delegations_below(table, 5, NULL));
        inherit(2 + round, false);
    }
}

static void only_a_change_above_a_delegated_file_begins_an_epoch(void **state)
{
    struct session *session = hold_delegation(1, 50, 5);
    uint64_t epoch = session_delegation_epoch(session);
    assert_true(sessions_recall_delegations_below(table, 6, NULL));
    assert_true(sessions_recall_delegations_below(table, 5, session));
    assert_int_equal(session_delegation_epoch(session), epoch);
    assert_false(sessions_recall_delegations_below(table, 5, NULL));
    assert_true(session_delegation_epoch(session) > epoch);
    assert_false(session_grant_lease(table, session));
    pass(SESSION_NAME_LEASE_MS);
    assert_true(sessions_recall_delegations_below(table, 5, NULL));
}

static void a_record_is_read_back_or_refused(void **state)
{
    struct session_record record = {.id = UINT64_MAX, .owner = UINT64_MAX, .ended = true};
    struct session_record back;
    struct changes changes;
    struct change put;
    size_t at = 0;
    record.timeout_ms = record.origin_epoch = record.pid = UINT32_MAX;
    record.opened_ms = INT64_MIN;
    memset(record.secret, 's', sizeof(record.secret));
    memset(record.user, 'u', sizeof(record.user) - 1);
    memset(record.addr, 'a', sizeof(record.addr) - 1);
    memset(record.name, 'n', sizeof(record.name) - 1);
    for (uint64_t i = 0; i < SCOPE_COUNT * INODE_FILTER_MAX; i++) {
        inode_filter_add(&record.scopes[i % SCOPE_COUNT], i * 1000);
    }
    changes_init(&changes);
    assert_int_equal(changes_reserve(&changes, SESSION_RECORD_MAX_BYTES), GFS_OK);
    session_record_put(&record, &changes);
    assert_in_range(changes.len_bytes, 1, SESSION_RECORD_MAX_BYTES);
    assert_true(changes_next(&changes, &at, &put));
    assert_int_equal(session_record_parse(put.key, put.key_bytes, put.value, put.value_bytes,
                                          &back),
                     GFS_OK);
    for (size_t i = 0; i < SCOPE_COUNT; i++) {
        assert_memory_equal(back.scopes[i].slots, record.scopes[i].slots, INODE_FILTER_BYTES);
    }
    assert_true(back.id == record.id && back.owner == record.owner && back.ended &&
                back.origin_epoch == UINT32_MAX && back.timeout_ms == UINT32_MAX);
    assert_memory_equal(back.secret, record.secret, sizeof(back.secret));
    assert_string_equal(back.name, record.name);
    assert_int_equal(session_record_parse(put.key, 1, put.value, put.value_bytes, &back),
                     GFS_ERR_CORRUPT);
    assert_int_equal(session_record_parse(put.key, put.key_bytes, put.value, 20, &back),
                     GFS_ERR_CORRUPT);
    changes_release(&changes);
}

static void acknowledge_all(struct session *session)
{
    struct invalidation_batch batch;
    session_next_batch(session, &batch);
    session_acknowledge(table, session, batch.sequence);
}

static bool lists_all(void *arg, const struct auth_ids *ids, uint64_t dir)
{
    return true;
}

static void a_change_waits_until_the_name_lease_is_given_up_or_runs_out(void **state)
{
    struct session *holder = open_session(1, ANN);
    session_watch(table, holder, 5, NULL);
    assert_true(session_grant_lease(table, holder));
    assert_true(sessions_recall_leases(table, 5, holder));
    assert_true(sessions_recall_leases(table, 6, NULL));
    assert_false(sessions_recall_leases(table, 5, NULL));
    assert_false(sessions_recall_leases(table, 0, NULL));
    acknowledge_all(holder);
    assert_true(sessions_recall_leases(table, 5, NULL));
    assert_false(session_grant_lease(table, holder));

    pass(2000);
    assert_true(session_grant_lease(table, holder));
    pass(SESSION_NAME_LEASE_MS - 100);
    assert_false(sessions_recall_leases(table, 5, NULL));
    pass(100);
    assert_true(sessions_recall_leases(table, 5, NULL));
}

static void no_name_lease_is_granted_while_an_invalidation_is_due(void **state)
{
    struct session *session = open_session(1, ANN);
    const struct inode_change change = {.sequence = 1,
                                        .inode = 5,
                                        .name = (const uint8_t *)"f",
                                        .name_bytes = 1};
    session_watch(table, session, 5, NULL);
    sessions_changed(table, &change);
    assert_false(session_grant_lease(table, session));
    assert_false(sessions_notify(table, 1, 100, lists_all, NULL));
    pass(2000);
    assert_false(session_grant_lease(table, session));
    acknowledge_all(session);
    assert_true(session_grant_lease(table, session));
}

static void a_name_lease_outlasts_its_watches_its_session_and_its_leader(void **state)
{
    struct session *holder = open_session(1, ANN);
    session_watch(table, holder, 5, NULL);
    assert_true(session_grant_lease(table, holder));
    for (uint64_t inode = 6; inode < 6 + LIMITS.watches; inode++) {
        session_watch(table, holder, inode, NULL);
    }
    assert_false(sessions_is_watched(table, 5));
    assert_false(sessions_recall_leases(table, 5, NULL));
    remove_session(holder);
    assert_false(sessions_recall_leases(table, 5, NULL));
    pass(SESSION_NAME_LEASE_MS);
    assert_true(sessions_recall_leases(table, 5, NULL));

    (void)inherit(2, false);
    assert_false(sessions_recall_leases(table, 5, NULL));
    pass(SESSION_NAME_LEASE_MS);
    assert_true(sessions_recall_leases(table, 5, NULL));
}

static void expect_lease_on_5_for(uint64_t ms)
{
    pass(ms - 100);
    assert_true(sessions_recall_leases(table, 6, NULL));
    assert_false(sessions_recall_path_leases(table, 6, NULL));
    assert_false(sessions_recall_leases(table, 5, NULL));
    pass(100);
    assert_true(sessions_recall_leases(table, 0, NULL));
}

static void a_long_lease_holds_back_only_its_directories_and_paths(void **state)
{
    for (uint64_t id = 1; id <= 4; id++) {
        struct session_record record = {.id = id, .timeout_ms = 3000};
        struct session *holder = NULL;
        inode_filter_add(&record.scopes[SCOPE_NAMES], 5);
        assert_int_equal(sessions_inherit(table, &record, &holder), GFS_OK);
        if (id <= 2) {
            session_reclaimed(table, holder);
            acknowledge_all(holder);
            session_watch(table, holder, 5, NULL);
            session_watch(table, holder, 6, NULL);
            assert_true(session_grant_long_lease(table, holder, 1000));
            assert_true(session_grant_lease(table, holder)); /* which does not shorten it */
        }
        if (id % 2 == 1) {
            remove_session(holder);
        }
        expect_lease_on_5_for(1000);
    }
}

static void only_invalidations_of_own_changes_may_wait(void **state)
{
    struct session *session = open_session(1, ANN);
    session_watch(table, session, 5, NULL);
    for (int delays = 0; delays < 2; delays++) {
        acknowledge_all(session);
        session->delays_own = delays;
        const struct inode_change own = {.sequence = ++appended, .inode = 5, .author = 1};
        sessions_changed(table, &own);
        notify(appended);
        assert_true(session_has_invalidations(session));
        assert_int_equal(session_has_urgent(session), !delays);
    }
    assert_ptr_equal(sessions_next_ready(table), session);
    change(5, NULL, false); /* it is merged with the waiting one */
    notify(appended);
    assert_true(session_has_urgent(session));
    assert_ptr_equal(sessions_next_ready(table), session);
}

#define TEST(name) cmocka_unit_test_setup_teardown(name, begin, end)

int main(void)
{
    const struct CMUnitTest tests[] = {
        TEST(only_time_in_which_the_master_ran_counts_as_silence),
        TEST(the_grace_period_lasts_until_all_have_reclaimed_or_are_gone),
        TEST(an_open_may_come_twice_but_not_after_its_release),
        TEST(limits_hold_in_total_for_a_user_and_for_a_session),
        TEST(only_durable_changes_are_sent_and_until_they_are_acknowledged),
        TEST(a_new_leader_invalidates_everything_whatever_was_acknowledged),
        TEST(a_name_goes_only_to_a_user_who_may_list_it_now),
        TEST(a_full_table_evicts_from_the_largest_cache_but_no_open_file),
        TEST(full_queues_invalidate_everything),
        TEST(no_cache_stays_stale_through_evictions_and_lost_replies),
        TEST(a_change_waits_until_the_name_lease_is_given_up_or_runs_out),
        TEST(no_name_lease_is_granted_while_an_invalidation_is_due),
        TEST(only_invalidations_of_own_changes_may_wait),
        TEST(a_name_lease_outlasts_its_watches_its_session_and_its_leader),
        TEST(a_long_lease_holds_back_only_its_directories_and_paths),
        TEST(a_delegation_outlasts_its_session_and_its_leader_by_one_lease),
        TEST(only_a_change_above_a_delegated_file_begins_an_epoch),
        TEST(a_record_is_read_back_or_refused),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
