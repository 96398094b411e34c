/* The lock table: the queue, retries, deadlocks and limits, and a comparison with Linux. */
#include <errno.h>
#include <fcntl.h>
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>
#include <stdio.h>
#include <stdlib.h>
#include <sys/file.h>
#include <unistd.h>

#include <cmocka.h>

#include "gfs_inode.h"
#include "master/fs/locks/lock_table.h"

#define NONE      LOCK_MODE_NONE
#define SHARED    LOCK_MODE_SHARED
#define EXCLUSIVE LOCK_MODE_EXCLUSIVE
#define INODE     7U

static struct lock_table *table;
static uint64_t sequence;
static uint64_t now_ms;
static struct lock_range conflict;

static void wake(void *watcher)
{
    ++*(int *)watcher;
}

static int begin(void **state)
{
    table = lock_table_new(wake);
    now_ms = 0;
    return table == NULL;
}

static int end(void **state)
{
    lock_table_free(table);
    return 0;
}

static struct lock_request range(uint64_t session, enum lock_mode mode, uint64_t start,
                                 uint64_t last)
{
    return (struct lock_request){
        .inode = INODE,
        .range = {.owner = {.session = session}, .start = start, .end = last, .mode = mode}};
}

static struct lock_request whole(uint64_t session, enum lock_mode mode)
{
    struct lock_request request = range(session, mode, 0, LOCK_LAST_END);
    request.range.owner.flock = true;
    return request;
}

static struct lock_request on(uint64_t inode, struct lock_request request)
{
    request.inode = inode;
    return request;
}

static enum gfs_err acquire(struct lock_request request)
{
    request.sequence = ++sequence;
    return lock_table_acquire(table, &request, now_ms, &conflict);
}

static enum gfs_err queue(uint64_t ticket, struct lock_request request)
{
    request.ticket = ticket;
    return acquire(request);
}

static void release(struct lock_request request)
{
    request.sequence = ++sequence;
    assert_int_equal(lock_table_release(table, &request, now_ms), GFS_OK);
}

static void cancel(uint64_t ticket, struct lock_request request)
{
    request.sequence = ++sequence;
    request.ticket = ticket;
    assert_int_equal(lock_table_cancel(table, &request, now_ms), GFS_OK);
}

static bool is_queued(uint64_t session)
{
    return lock_table_watch(table, session, 1, NULL);
}

static void waiters_get_their_turn_in_order_of_arrival(void **state)
{
    assert_int_equal(acquire(whole(1, EXCLUSIVE)), GFS_OK);
    assert_int_equal(queue(1, whole(2, SHARED)), GFS_ERR_WOULD_BLOCK);
    assert_int_equal(queue(1, whole(3, EXCLUSIVE)), GFS_ERR_WOULD_BLOCK);
    assert_int_equal(queue(1, whole(4, SHARED)), GFS_ERR_WOULD_BLOCK);
    assert_int_equal(queue(1, whole(5, EXCLUSIVE)), GFS_ERR_WOULD_BLOCK);
    assert_int_equal(queue(1, whole(3, EXCLUSIVE)), GFS_ERR_WOULD_BLOCK);
    int woken = 0;
    assert_true(lock_table_watch(table, 2, 1, &woken));
    release(whole(1, NONE));
    assert_int_equal(woken, 1);
    assert_true(!is_queued(2) && is_queued(3) && !is_queued(4) && is_queued(5));
    assert_int_equal(acquire(whole(1, EXCLUSIVE)), GFS_ERR_WOULD_BLOCK);
    assert_int_equal(queue(1, whole(4, SHARED)), GFS_OK);
    assert_int_equal(queue(1, whole(2, SHARED)), GFS_OK);
    release(whole(2, NONE));
    assert_true(is_queued(3));
    lock_table_close(table, 4, INODE, now_ms);
    assert_int_equal(queue(1, whole(5, EXCLUSIVE)), GFS_ERR_WOULD_BLOCK);
    assert_int_equal(conflict.owner.session, 3);
    assert_int_equal(queue(1, whole(3, EXCLUSIVE)), GFS_OK);
}

static void a_turn_passes_on_if_it_is_cancelled_or_not_used(void **state)
{
    assert_int_equal(acquire(whole(1, EXCLUSIVE)), GFS_OK);
    for (uint64_t session = 2; session <= 5; session++) {
        assert_int_equal(queue(1, whole(session, EXCLUSIVE)), GFS_ERR_WOULD_BLOCK);
    }
    int woken = 0;
    assert_true(lock_table_watch(table, 3, 1, &woken));
    cancel(1, whole(3, EXCLUSIVE));
    assert_int_equal(woken, 1);
    release(whole(1, NONE));
    cancel(1, whole(2, EXCLUSIVE));
    assert_true(!is_queued(4) && is_queued(5));
    lock_table_tick(table, LOCK_RESERVE_MS - 1);
    assert_true(is_queued(5));
    lock_table_tick(table, LOCK_RESERVE_MS);
    assert_int_equal(queue(1, whole(4, EXCLUSIVE)), GFS_ERR_WOULD_BLOCK);
    assert_int_equal(queue(1, whole(5, EXCLUSIVE)), GFS_OK);
}

static void a_downgrade_lets_readers_in(void **state)
{
    assert_int_equal(acquire(range(1, EXCLUSIVE, 0, 9)), GFS_OK);
    assert_int_equal(queue(1, range(2, SHARED, 5, 5)), GFS_ERR_WOULD_BLOCK);
    assert_int_equal(acquire(range(1, SHARED, 0, 19)), GFS_OK);
    assert_true(is_queued(2));
    release(range(1, SHARED, 0, 19));
    assert_int_equal(lock_table_count(table, 1), 1);
    assert_int_equal(queue(1, range(2, SHARED, 5, 5)), GFS_OK);
}

static void late_and_repeated_requests_change_nothing(void **state)
{
    struct lock_request first = whole(1, EXCLUSIVE);
    struct lock_request second = whole(2, EXCLUSIVE);
    first.sequence = second.sequence = ++sequence;
    assert_int_equal(lock_table_acquire(table, &first, 0, &conflict), GFS_OK);
    assert_int_equal(lock_table_acquire(table, &first, 0, &conflict), GFS_OK);
    assert_int_equal(lock_table_acquire(table, &second, 0, &conflict), GFS_ERR_WOULD_BLOCK);
    struct lock_request unlock = whole(1, NONE);
    unlock.sequence = ++sequence;
    assert_int_equal(lock_table_release(table, &unlock, 0), GFS_OK);
    assert_int_equal(lock_table_acquire(table, &first, 0, &conflict), GFS_ERR_INVAL);
    assert_int_equal(lock_table_acquire(table, &second, 0, &conflict), GFS_ERR_WOULD_BLOCK);
    assert_int_equal(lock_table_count(table, 1) + lock_table_count(table, 2), 0);
    assert_int_equal(acquire(whole(1, EXCLUSIVE)), GFS_OK);
    assert_int_equal(lock_table_release(table, &unlock, 0), GFS_ERR_INVAL);
    assert_int_equal(lock_table_count(table, 1), 1);
}

static void a_ticket_is_for_one_request(void **state)
{
    assert_int_equal(acquire(range(1, EXCLUSIVE, 0, 9)), GFS_OK);
    assert_int_equal(queue(1, range(2, SHARED, 0, 0)), GFS_ERR_WOULD_BLOCK);
    assert_int_equal(queue(1, range(2, SHARED, 20, 20)), GFS_ERR_INVAL);
    assert_int_equal(queue(1, on(8, range(2, SHARED, 0, 0))), GFS_ERR_INVAL);
    assert_true(is_queued(2));
}

static void the_grace_period_allows_only_reclaims(void **state)
{
    struct lock_request request = range(1, EXCLUSIVE, 0, 9);
    request.in_grace = true;
    assert_int_equal(acquire(request), GFS_ERR_STARTING);
    assert_int_equal(lock_table_test(table, &request, &conflict), GFS_ERR_STARTING);
    struct lock_range held = range(2, SHARED, 9, 20).range;
    assert_int_equal(lock_table_reclaim(table, INODE, &held), GFS_OK);
    assert_int_equal(lock_table_reclaim(table, INODE, &held), GFS_OK);
    assert_int_equal(lock_table_count(table, 2), 1);
    assert_int_equal(lock_table_reclaim(table, INODE, &request.range), GFS_ERR_WOULD_BLOCK);
    assert_int_equal(acquire(range(1, EXCLUSIVE, 0, 9)), GFS_ERR_WOULD_BLOCK);
}

static void a_repeated_grant_stands_although_new_locks_are_blocked(void **state)
{
    struct lock_request request = whole(1, EXCLUSIVE);
    assert_int_equal(acquire(request), GFS_OK);
    request.sequence = sequence;
    request.is_blocked = true;
    assert_int_equal(lock_table_acquire(table, &request, now_ms, &conflict), GFS_OK);
    assert_int_equal(acquire(on(INODE + 1, request)), GFS_ERR_WOULD_BLOCK);
    assert_int_equal(lock_table_total(table), 1);
}

static void files_with_close_locks_are_listed_apart(void **state)
{
    struct lock_request request = whole(1, EXCLUSIVE);
    assert_int_equal(acquire(on(1, request)), GFS_OK);
    request.range.owner.id = GFS_LOCK_OWNER_CLOSE;
    assert_int_equal(acquire(on(2, request)), GFS_OK);
    assert_int_equal(acquire(on(2, request)), GFS_OK);
    assert_int_equal(lock_table_reclaim(table, 3, &request.range), GFS_OK);
    assert_int_equal(lock_table_next_closing(table, 0), 2);
    assert_int_equal(lock_table_next_closing(table, 2), 3);
    assert_int_equal(lock_table_next_closing(table, 3), 0);
    lock_table_close(table, 1, 2, now_ms);
    assert_int_equal(lock_table_next_closing(table, 0), 3);
}

static void a_cycle_across_files_is_a_deadlock(void **state)
{
    enum { COUNT = 50 };
    for (uint64_t i = 1; i <= COUNT; i++) {
        assert_int_equal(acquire(on(i, range(i, EXCLUSIVE, 0, 0))), GFS_OK);
    }
    for (uint64_t i = 1; i < COUNT; i++) {
        assert_int_equal(queue(1, on(i + 1, range(i, SHARED, 0, 0))), GFS_ERR_WOULD_BLOCK);
    }
    struct lock_request closing = on(1, range(COUNT, SHARED, 0, 0));
    assert_int_equal(acquire(closing), GFS_ERR_WOULD_BLOCK);
    assert_int_equal(queue(1, closing), GFS_ERR_DEADLOCK);
    assert_false(is_queued(COUNT));
    cancel(1, on(21, range(20, SHARED, 0, 0)));
    assert_int_equal(queue(1, closing), GFS_ERR_WOULD_BLOCK);
}

static void two_upgrades_deadlock_behind_any_holder_but_flocks_do_not(void **state)
{
    for (uint64_t i = 1; i <= 3; i++) {
        assert_int_equal(acquire(range(i, SHARED, 0, 0)), GFS_OK);
        assert_int_equal(acquire(whole(i, SHARED)), GFS_OK);
    }
    assert_int_equal(queue(1, range(2, EXCLUSIVE, 0, 0)), GFS_ERR_WOULD_BLOCK);
    assert_int_equal(queue(1, range(3, EXCLUSIVE, 0, 0)), GFS_ERR_DEADLOCK);
    assert_int_equal(queue(2, whole(2, EXCLUSIVE)), GFS_ERR_WOULD_BLOCK);
    assert_int_equal(queue(2, whole(3, EXCLUSIVE)), GFS_ERR_WOULD_BLOCK);
}

static void limits_refuse_locks_but_not_unlocks(void **state)
{
    for (uint64_t i = 0; i < LOCK_SET_MAX; i++) {
        struct lock_request request = range(1, SHARED, 4 * i, 4 * i + 2);
        request.range.owner.id = i;
        assert_int_equal(lock_table_reclaim(table, INODE + i % 64, &request.range), GFS_OK);
    }
    for (uint64_t i = LOCK_SET_MAX; i < LOCK_SESSION_MAX; i++) {
        assert_int_equal(acquire(on(100 + i, whole(1, SHARED))), GFS_OK);
    }
    assert_int_equal(acquire(whole(1, SHARED)), GFS_ERR_NO_LOCKS);
    assert_int_equal(acquire(range(1, SHARED, 0, 3)), GFS_OK);
    release(range(1, NONE, 1, 1));
    assert_int_equal(lock_table_count(table, 1), LOCK_SESSION_MAX + 1);
    assert_int_equal(acquire(whole(2, EXCLUSIVE)), GFS_OK);
    for (uint64_t i = 1; i <= LOCK_FILE_WAITERS_MAX; i++) {
        assert_int_equal(queue(i, whole(3, SHARED)), GFS_ERR_WOULD_BLOCK);
    }
    assert_int_equal(queue(1, whole(4, SHARED)), GFS_ERR_NO_LOCKS);
}

static void a_listing_resumes_while_files_come_and_go(void **state)
{
    for (uint64_t i = 1; i <= 3; i++) {
        assert_int_equal(acquire(on(i, whole(1, EXCLUSIVE))), GFS_OK);
    }
    assert_int_equal(queue(1, on(3, whole(2, SHARED))), GFS_ERR_WOULD_BLOCK);
    struct lock_position position = {0};
    struct lock_entry entry;
    assert_true(lock_table_next(table, &position, &entry) && entry.inode == 1);
    release(on(1, whole(1, NONE)));
    assert_true(lock_table_next(table, &position, &entry) && entry.inode == 2);
    assert_int_equal(acquire(on(4, whole(1, EXCLUSIVE))), GFS_OK);
    assert_true(lock_table_next(table, &position, &entry) && entry.inode == 3 && !entry.waiting);
    assert_true(lock_table_next(table, &position, &entry) && entry.range.owner.session == 2 &&
                entry.waiting);
    assert_false(lock_table_next(table, &position, &entry));
}

/* ---- against Linux: each owner is an open file description ---------------------------------- */

#define OWNERS 3U
#define BYTES  24U
#define SEEDS  20U
#define STEPS  300U

static short kernel_type(enum lock_mode mode)
{
    return mode == NONE ? F_UNLCK : mode == SHARED ? F_RDLCK : F_WRLCK;
}

static struct flock kernel_range(const struct lock_range *lock)
{
    return (struct flock){.l_type = kernel_type(lock->mode),
                          .l_start = (off_t)lock->start,
                          .l_len = lock->end == LOCK_LAST_END
                                       ? 0
                                       : (off_t)(lock->end - lock->start + 1)};
}

static bool kernel_set(int fd, const struct lock_range *lock)
{
    struct flock range = kernel_range(lock);
    int operation = lock->mode == NONE ? LOCK_UN : lock->mode == SHARED ? LOCK_SH : LOCK_EX;
    int result =
        lock->owner.flock ? flock(fd, operation | LOCK_NB) : fcntl(fd, F_OFD_SETLK, &range);
    assert_true(result == 0 || errno == EAGAIN);
    return result == 0;
}

/* As lock.proto tells a client to. `own` is the client's table. */
static bool table_set(struct lock_set *own, struct lock_request request)
{
    struct lock_request unlock = request;
    unlock.range.mode = NONE;
    struct lock_range shared = request.range;
    shared.mode = SHARED;
    if (request.range.owner.flock && request.range.mode == EXCLUSIVE &&
        !lock_set_holds_above(own, &shared)) {
        assert_int_equal(lock_set_lower(own, &unlock.range, LOCK_SET_MAX), GFS_OK);
        release(unlock);
    }
    if (request.range.mode != NONE) {
        if (acquire(request) == GFS_ERR_WOULD_BLOCK) {
            return false;
        }
        assert_int_equal(lock_set_raise(own, &request.range, LOCK_SET_MAX), GFS_OK);
    }
    if (lock_set_holds_above(own, &request.range)) {
        assert_int_equal(lock_set_lower(own, &request.range, LOCK_SET_MAX), GFS_OK);
        release(request);
    }
    return true;
}

/* If only one lock conflicts, both must report the same, split and merged alike. */
static void compare_byte(int fd, const struct lock_set *own, struct lock_request probe)
{
    struct flock theirs = kernel_range(&probe.range);
    assert_int_equal(fcntl(fd, F_OFD_GETLK, &theirs), 0);
    enum gfs_err err = lock_table_test(table, &probe, &conflict);
    assert_int_equal(err, theirs.l_type == F_UNLCK ? GFS_OK : GFS_ERR_WOULD_BLOCK);
    const struct lock_range *first = lock_set_conflict(own, &probe.range, NULL);
    assert_int_equal(first == NULL, err == GFS_OK);
    if (first != NULL && lock_set_conflict(own, &probe.range, first) == NULL) {
        struct flock ours = kernel_range(&conflict);
        assert_int_equal(ours.l_type, theirs.l_type);
        assert_int_equal(ours.l_start, theirs.l_start);
        assert_int_equal(ours.l_len, theirs.l_len);
    }
}

static struct lock_request random_request(unsigned *seed, uint64_t session)
{
    enum lock_mode mode = (enum lock_mode)(rand_r(seed) % 3);
    uint64_t start = (uint64_t)rand_r(seed) % BYTES;
    uint64_t last = start + (uint64_t)rand_r(seed) % (rand_r(seed) % 4 == 0 ? BYTES : 4);
    return rand_r(seed) % 5 == 0 ? whole(session, mode)
                                 : range(session, mode, start, last < BYTES ? last : LOCK_LAST_END);
}

static void compare_seed(const char *path, unsigned seed)
{
    int fds[OWNERS];
    struct lock_set own = {0};
    for (unsigned i = 0; i < OWNERS; i++) {
        assert_true((fds[i] = open(path, O_RDWR)) >= 0);
    }
    for (unsigned step = 0; step < STEPS; step++) {
        unsigned who = (unsigned)rand_r(&seed) % OWNERS;
        struct lock_request request = random_request(&seed, who);
        if (rand_r(&seed) % 40 == 0) {
            close(fds[who]);
            assert_true((fds[who] = open(path, O_RDWR)) >= 0);
            lock_table_close(table, who, INODE, 0);
            lock_set_remove_session(&own, who);
        } else {
            assert_int_equal(table_set(&own, request), kernel_set(fds[who], &request.range));
        }
        who = (who + 1) % OWNERS;
        for (uint64_t byte = 0; byte <= BYTES; byte++) {
            compare_byte(fds[who], &own, range(who, EXCLUSIVE, byte, byte));
        }
    }
    for (unsigned i = 0; i < OWNERS; i++) {
        close(fds[i]);
        lock_table_close(table, i, INODE, 0);
    }
    lock_set_release(&own);
}

static void random_requests_end_as_in_linux(void **state)
{
    FILE *file = tmpfile();
    assert_non_null(file);
    char path[64];
    snprintf(path, sizeof(path), "/proc/self/fd/%d", fileno(file));
    for (unsigned seed = 1; seed <= SEEDS; seed++) {
        compare_seed(path, seed);
    }
    assert_int_equal(fclose(file), 0);
}

#define TEST(name) cmocka_unit_test_setup_teardown(name, begin, end)

int main(void)
{
    const struct CMUnitTest tests[] = {
        TEST(waiters_get_their_turn_in_order_of_arrival),
        TEST(a_turn_passes_on_if_it_is_cancelled_or_not_used),
        TEST(a_downgrade_lets_readers_in),
        TEST(late_and_repeated_requests_change_nothing),
        TEST(a_ticket_is_for_one_request),
        TEST(the_grace_period_allows_only_reclaims),
        TEST(a_repeated_grant_stands_although_new_locks_are_blocked),
        TEST(files_with_close_locks_are_listed_apart),
        TEST(a_cycle_across_files_is_a_deadlock),
        TEST(two_upgrades_deadlock_behind_any_holder_but_flocks_do_not),
        TEST(limits_refuse_locks_but_not_unlocks),
        TEST(a_listing_resumes_while_files_come_and_go),
        TEST(random_requests_end_as_in_linux),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
