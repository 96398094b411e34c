/* libgfs with several masters: fakes that lead, follow, are of another cluster or of the past. */
#include <setjmp.h>
#include <stdarg.h>
#include <stdatomic.h>
#include <stddef.h>
#include <stdint.h>
#include <stdio.h>
#include <string.h>

#include <cmocka.h>

#include "common/rpc/rpc.h"
#include "gfs.h"
#include "master.pb-c.h"
#include "timing.h"

#define MASTERS 3

static struct fake {
    struct loop *loop;
    struct rpc_server *server;
    char addr[ADDR_TEXT_MAX_BYTES];
    atomic_int leader; /* whom it names; -1: nobody */
    atomic_int asked;
    atomic_uint needs_ms; /* a request that has less time is too late */
} fakes[MASTERS];
static struct gfs *fs;

static void answer_lookup(struct fake *fake, struct rpc_request *request)
{
    Gfs__LookupReply reply = GFS__LOOKUP_REPLY__INIT;
    Gfs__Attr attr = GFS__ATTR__INIT;

    attr.inode = 100 + (uint64_t)(fake - fakes);
    attr.type = GFS__FILE_TYPE__FILE_REGULAR;
    attr.goal = 3;
    attr.chunk_size = 1 << 20;
    reply.attr = &attr;
    rpc_reply(request, &reply.base, NULL);
}

static void on_request(void *arg, struct rpc_request *request)
{
    struct fake *fake = arg;
    int leader = atomic_load(&fake->leader);

    atomic_fetch_add(&fake->asked, 1);
    if (request->deadline_ms < loop_now_ms() + atomic_load(&fake->needs_ms))
        rpc_reply_error(request, GFS_ERR_TIMEOUT, 0, "too late");
    else if (leader != (int)(fake - fakes))
        rpc_reply_not_leader(request, leader < 0 ? NULL : fakes[leader].addr, "it follows");
    else
        answer_lookup(fake, request);
}

static void stand(int i, uint32_t term, int leader)
{
    struct rpc_standing standing = {.term = term, .follows = leader != i};

    if (leader >= 0)
        strcpy(standing.leader, fakes[leader].addr);
    atomic_store(&fakes[i].leader, leader);
    rpc_server_set_standing(fakes[i].server, &standing);
}

static void all_follow(uint32_t term, int leader)
{
    for (int i = 0; i < MASTERS; i++)
        if (fakes[i].server)
            stand(i, term, leader);
}

static void fake_start(int i, const char *listen, uint8_t cluster)
{
    struct rpc_identity identity = {.role = GFS_ROLE_MASTER,
                                    .cluster_id = {cluster},
                                    .peer_id = {(uint8_t)(i + 1)}};
    struct rpc_events events = {.on_request = on_request, .arg = &fakes[i]};
    struct rpc_limits limits = {0};

    assert_int_equal(rpc_server_new(listen, &fakes[i].loop, 1, &identity, &limits, &events,
                                    &fakes[i].server),
                     GFS_OK);
    snprintf(fakes[i].addr, sizeof(fakes[i].addr), "%s", rpc_server_addr(fakes[i].server));
}

static void fake_stop(int i)
{
    rpc_server_free(fakes[i].server);
    fakes[i].server = NULL;
}

static int setup(void **state)
{
    memset(fakes, 0, sizeof(fakes));
    for (int i = 0; i < MASTERS; i++) {
        assert_int_equal(loop_new("fake", &fakes[i].loop), GFS_OK);
        assert_int_equal(loop_start(fakes[i].loop), GFS_OK);
        fake_start(i, "127.0.0.1:0", 1);
    }
    return 0;
}

static int teardown(void **state)
{
    gfs_disconnect(fs);
    fs = NULL;
    for (int i = 0; i < MASTERS; i++) {
        fake_stop(i);
        loop_free(fakes[i].loop);
    }
    return 0;
}

static enum gfs_err connect_list(const char *list, uint32_t timeout_ms)
{
    struct gfs_options opts = {.timeout_ms = timeout_ms};
    char all[256];

    snprintf(all, sizeof(all), "%s,%s,%s", fakes[0].addr, fakes[1].addr, fakes[2].addr);
    return gfs_connect(list ? list : all, &opts, &fs);
}

/* Which master answers a stat; -1: none. */
static int served_by(void)
{
    struct gfs_attr attr;

    return gfs_stat(fs, "/f", &attr) == GFS_OK ? (int)(attr.inode - 100) : -1;
}

static void the_leader_is_found_wherever_it_stands(void **state)
{
    for (int leader = 0; leader < MASTERS; leader++) {
        all_follow(7, leader);
        assert_int_equal(connect_list(NULL, 5000), GFS_OK);
        assert_string_equal(gfs_connect_note(fs), "");
        assert_int_equal(served_by(), leader);
        gfs_disconnect(fs);
        fs = NULL;
    }
}

static void one_address_is_enough_to_be_redirected(void **state)
{
    all_follow(7, 2);
    assert_int_equal(connect_list(fakes[0].addr, 5000), GFS_OK);
    assert_int_equal(served_by(), 2);
    int asked = atomic_load(&fakes[0].asked);
    assert_int_equal(served_by(), 2);
    assert_int_equal(atomic_load(&fakes[0].asked), asked);
}

static void a_dead_leader_is_followed_by_the_next(void **state)
{
    all_follow(7, 0);
    assert_int_equal(connect_list(NULL, 10000), GFS_OK);
    assert_int_equal(served_by(), 0);
    fake_stop(0);
    stand(2, 8, 2);
    stand(1, 8, 2);
    uint64_t begin_ms = loop_now_ms();
    assert_int_equal(served_by(), 2);
    assert_in_time(loop_now_ms() - begin_ms < 1000);
}

struct stall {
    struct loop_task task;
    atomic_bool begun, over, ended;
};

static void stand_still(struct loop_task *task)
{
    struct stall *stall = (struct stall *)task;

    atomic_store(&stall->begun, true);
    while (!atomic_load(&stall->over))
        clock_sleep_us(1000);
    atomic_store(&stall->ended, true);
}

/* Of the master that leads in this term: how long a stat takes when it stands still. */
static uint64_t leave_ms(uint32_t term)
{
    struct stall stall = {.task.fn = stand_still};

    all_follow(term, 0);
    assert_int_equal(connect_list(NULL, 10000), GFS_OK);
    assert_int_equal(served_by(), 0);
    loop_post(fakes[0].loop, &stall.task);
    stand(1, term + 1, 1);
    stand(2, term + 1, 1);
    while (!atomic_load(&stall.begun))
        clock_sleep_us(1000);
    uint64_t begin_ms = loop_now_ms();
    assert_int_equal(served_by(), 1);
    uint64_t took_ms = loop_now_ms() - begin_ms;
    atomic_store(&stall.over, true);
    while (!atomic_load(&stall.ended)) /* it lies on this stack */
        clock_sleep_us(1000);
    gfs_disconnect(fs);
    fs = NULL;
    return took_ms;
}

static void a_leader_that_stands_still_is_left_for_the_next(void **state)
{
    uint64_t took_ms = leave_ms(7);

    /* On a busy machine it takes longer, or a late pong to the connect tells the news at once. */
    for (uint32_t term = 9; term < 19 && (took_ms < 200 || took_ms > 780); term += 2)
        took_ms = leave_ms(term);
    assert_true(took_ms >= 200);
    assert_in_time(took_ms <= 780); /* its connection would be given up after 800 */
}

static void what_a_leader_of_the_past_says_is_not_believed(void **state)
{
    const char *const path = "/f";
    struct gfs_attr attr;
    enum gfs_err err;

    all_follow(8, 0);
    assert_true(connect_list(NULL, 3000) == GFS_OK);
    assert_int_equal(served_by(), 0);
    stand(1, 7, 1); /* was cut off: it thinks that it leads, and would answer */
    stand(2, 8, 1);
    stand(0, 8, 1);
    assert_int_equal(served_by(), -1);
    enum gfs_err refusal = gfs_stat_many(fs, &path, 1, &attr, &err);
    assert_int_equal(refusal, GFS_ERR_NOT_LEADER);
    stand(1, 9, 1);
    assert_int_equal(served_by(), 1);
    assert_true(gfs_stat_many(fs, &path, 1, &attr, &err) == GFS_OK);
    assert_int_equal(attr.inode, 101);
}

static void nobody_leads_is_said_of_all(void **state)
{
    all_follow(7, -1);
    fake_stop(1);
    assert_true(connect_list(NULL, 3000) == GFS_ERR_NOT_LEADER);
    for (int i = 0; i < MASTERS; i++)
        assert_non_null(strstr(gfs_last_error(), fakes[i].addr));
    assert_non_null(strstr(gfs_last_error(), "no master leads"));
    assert_non_null(strstr(gfs_last_error(), "refused"));
}

static void the_last_try_has_time_to_hear_the_reason(void **state)
{
    struct gfs_attr attr;

    all_follow(7, 0);
    assert_true(connect_list(NULL, 3000) == GFS_OK);
    all_follow(7, -1);
    for (int i = 0; i < MASTERS; i++)
        atomic_store(&fakes[i].needs_ms, 60);
    assert_true(gfs_stat(fs, "/f", &attr) == GFS_ERR_NOT_LEADER);
    assert_non_null(strstr(gfs_last_error(), "are most of them running?"));
}

static void a_master_of_another_cluster_is_told_and_left_out(void **state)
{
    fake_stop(0);
    fake_start(0, fakes[0].addr, 9);
    stand(0, 99, 0);
    stand(1, 7, 1);
    stand(2, 7, 1);
    assert_int_equal(connect_list(NULL, 5000), GFS_OK);
    /* It is told when it answers before the leader is found; who connects does not wait for it. */
    for (int i = 0; i < 100 && strstr(gfs_connect_note(fs), fakes[0].addr) == NULL; i++) {
        gfs_disconnect(fs);
        assert_int_equal(connect_list(NULL, 5000), GFS_OK);
    }
    assert_non_null(strstr(gfs_connect_note(fs), fakes[0].addr));
    assert_int_equal(served_by(), 1);
    fake_stop(1);
    stand(2, 8, 2);
    assert_int_equal(served_by(), 2);
}

#define MASTERS_TEST(name) cmocka_unit_test_setup_teardown(name, setup, teardown)

int main(void)
{
    const struct CMUnitTest tests[] = {
        MASTERS_TEST(the_leader_is_found_wherever_it_stands),
        MASTERS_TEST(one_address_is_enough_to_be_redirected),
        MASTERS_TEST(a_dead_leader_is_followed_by_the_next),
        MASTERS_TEST(a_leader_that_stands_still_is_left_for_the_next),
        MASTERS_TEST(what_a_leader_of_the_past_says_is_not_believed),
        MASTERS_TEST(nobody_leads_is_said_of_all),
        MASTERS_TEST(the_last_try_has_time_to_hear_the_reason),
        MASTERS_TEST(a_master_of_another_cluster_is_told_and_left_out),
    };

    return cmocka_run_group_tests(tests, NULL, NULL);
}
