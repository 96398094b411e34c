/* libgfs under overload: a deadline counts time without progress, and suspicion ends. */
#include "window_rig.h"

#include <poll.h>

#include "client/lib/session/session.h"
#include "client/lib/write/push_chain.h"
#include "fake_cluster.h"

/* ---- the write window ---------------------------------------------------------------------- */

static void a_writer_tries_until_its_deadline_and_no_longer(void **state)
{
    struct write_window window;
    struct write_mutation m = mutation_of(0, MIB);
    const struct write_result busy = {.err = GFS_ERR_BUSY, .hint_ms = 7000};
    uint64_t now_ms = 10;
    leased(&window, &m, 1);
    for (;;) {
        write_window_pushed(&window, &m, m.attempt, &busy, at(now_ms));
        if (window.err != GFS_OK) {
            break;
        }
        expect_nothing(&window, now_ms);
        now_ms = window.wake_ms;
        expect(&window, now_ms, WRITE_EFFECT_PUSH);
    }
    assert_int_equal(now_ms, 10 + TIMEOUT_MS);
    write_window_release(&window);
}

static void a_write_in_flight_counts_as_uncommitted(void **state)
{
    struct write_window window;
    struct write_mutation m = mutation_of(0, MIB);
    struct write_commit commit;
    struct write_chunk *chunk = leased(&window, &m, 1);
    assert_false(write_window_has_uncommitted(&window, chunk));
    write_window_pushed(&window, &m, m.attempt, &ok, at(3));
    expect(&window, 3, WRITE_EFFECT_WRITE);
    assert_true(write_window_has_uncommitted(&window, chunk));
    assert_true(write_window_written(&window, &m, m.attempt, &ok, at(4)));
    assert_true(write_window_has_uncommitted(&window, chunk));
    assert_int_equal(write_window_commit_list(&window, &commit, 1), 1);
    write_window_committed(&window, &commit, 1);
    assert_false(write_window_has_uncommitted(&window, chunk));
    write_window_release(&window);
}

static void a_writer_waits_for_the_sake_of_others_for_half_of_its_time(void **state)
{
    struct write_window window;
    struct write_mutation m = mutation_of(0, MIB);
    const struct write_result silent = {.err = GFS_ERR_CONN, .blamed = 3};
    struct write_chunk *chunk = leased(&window, &m, 1);
    assert_false(write_window_is_overdue(&window, chunk, TIMEOUT_MS));
    write_window_pushed(&window, &m, m.attempt, &silent, at(10));
    assert_false(write_window_is_overdue(&window, chunk, 10 + TIMEOUT_MS / 2));
    assert_true(write_window_is_overdue(&window, chunk, 11 + TIMEOUT_MS / 2));
    assert_true(write_window_needs_replacement(&window, chunk, 11 + TIMEOUT_MS / 2));
    /* The master has copied or replaced the chunk meanwhile: the new one gets its own time. */
    struct write_lease other = chunk->lease;
    other.handle++;
    expect(&window, TIMEOUT_MS / 4, WRITE_EFFECT_LEASE);
    write_window_leased(&window, chunk, &other, at(TIMEOUT_MS / 4));
    assert_false(write_window_needs_replacement(&window, chunk, 11 + TIMEOUT_MS / 2));
    assert_true(write_window_needs_replacement(&window, chunk, 1 + TIMEOUT_MS * 3 / 4));
    write_window_release(&window);
}

static void a_writer_that_is_about_to_starve_tries_more_often(void **state)
{
    struct write_window window;
    struct write_mutation m = mutation_of(0, MIB);
    const struct write_result busy = {.err = GFS_ERR_BUSY};
    uint32_t tries[2] = {0};
    leased(&window, &m, 1);
    for (uint64_t now_ms = 10; now_ms < TIMEOUT_MS;) {
        tries[now_ms > TIMEOUT_MS / 2]++;
        write_window_pushed(&window, &m, m.attempt, &busy, at(now_ms));
        expect_nothing(&window, now_ms);
        now_ms = window.wake_ms;
        expect(&window, now_ms, WRITE_EFFECT_PUSH);
    }
    assert_true(tries[1] > 3 * tries[0]);
    write_window_release(&window);
}

/* The window's error when the master has no servers after one failed a half-written chunk. */
static enum gfs_err without_servers_after(enum gfs_err err)
{
    struct write_window window;
    struct write_mutation m[2] = {mutation_of(0, MIB), mutation_of(MIB, MIB)};
    const struct write_result failed = {.err = err, .blamed = 1};
    const struct write_result no_servers = {.err = GFS_ERR_NO_SERVERS};
    struct write_chunk *chunk = leased(&window, m, 2);
    write_window_pushed(&window, &m[0], m[0].attempt, &ok, at(3));
    expect(&window, 3, WRITE_EFFECT_WRITE);
    assert_true(write_window_written(&window, &m[0], m[0].attempt, &ok, at(4)));
    write_window_pushed(&window, &m[1], m[1].attempt, &failed, at(5));
    expect(&window, 5, WRITE_EFFECT_LEASE);
    write_window_lease_failed(&window, chunk, &no_servers, at(6));
    write_window_release(&window);
    return window.err;
}

static void a_cluster_that_fills_up_fails_the_writer_at_once(void **state)
{
    assert_int_equal(without_servers_after(GFS_ERR_READ_ONLY), GFS_ERR_NO_SERVERS);
    assert_int_equal(without_servers_after(GFS_ERR_NO_SPACE), GFS_ERR_NO_SERVERS);
    assert_int_equal(without_servers_after(GFS_ERR_CONN), GFS_OK);
}

/* ---- a cluster that serves one request now and then ---------------------------------------- */

#define SLOW_TIMEOUT_MS 2000u
#define SLOW_STEP_MS    160u
#define SLOW_REQUESTS   GFS_APPEND_WINDOW /* together they take longer than the timeout */

static enum gfs_msg slow_type;
static uint64_t slow_next_ms;
static uint32_t slow_served;

static bool serve_slowly(int server, struct rpc_request *request)
{
    if (request->type != slow_type) {
        return false;
    }
    if (loop_now_ms() < slow_next_ms) {
        rpc_reply_error(request, GFS_ERR_BUSY, 0, NULL);
        return true;
    }
    slow_next_ms = loop_now_ms() + SLOW_STEP_MS;
    if (request->type != GFS_MSG_APPEND) {
        return false;
    }
    Gfs__AppendReply reply = GFS__APPEND_REPLY__INIT;
    reply.offset = 100 * slow_served++;
    rpc_reply(request, &reply.base, NULL);
    return true;
}

static void intercept(bool (*fn)(int server, struct rpc_request *request))
{
    pthread_mutex_lock(&fake.lock);
    fake.intercept = fn;
    pthread_mutex_unlock(&fake.lock);
}

static struct gfs_file *create(struct gfs *fs)
{
    struct gfs_file *file;
    int flags = GFS_OPEN_READ | GFS_OPEN_WRITE | GFS_OPEN_CREATE;
    assert_int_equal(gfs_open(fs, "/f", flags, NULL, &file), GFS_OK);
    return file;
}

static struct gfs *connect_impatiently(void)
{
    const struct gfs_options opts = {.timeout_ms = SLOW_TIMEOUT_MS};
    struct gfs *fs;
    assert_true(gfs_connect(fake.addrs[MASTER], &opts, &fs) == GFS_OK);
    return fs;
}

static void appends_continue_while_some_get_through(void **state)
{
    struct gfs_record records[SLOW_REQUESTS];
    size_t done = 0;
    for (size_t i = 0; i < SLOW_REQUESTS; i++) {
        records[i] = (struct gfs_record){"record", 6};
    }
    struct gfs *fs = connect_impatiently();
    struct gfs_file *file = create(fs);
    slow_type = GFS_MSG_APPEND;
    intercept(serve_slowly);
    enum gfs_err err = gfs_append_many(file, records, SLOW_REQUESTS, NULL, &done);
    gfs_abandon(file);
    gfs_disconnect(fs);
    assert_true(err == GFS_OK);
    assert_int_equal(done, SLOW_REQUESTS);
}

static void a_batch_continues_while_some_get_through(void **state)
{
    const char *paths[SLOW_REQUESTS];
    struct gfs_attr attrs[SLOW_REQUESTS];
    enum gfs_err errs[SLOW_REQUESTS];
    for (size_t i = 0; i < SLOW_REQUESTS; i++) {
        paths[i] = "/f";
    }
    assert_int_equal(gfs_close(create(fake.fs)), GFS_OK);
    struct gfs *fs = connect_impatiently();
    slow_type = GFS_MSG_LOOKUP;
    intercept(serve_slowly);
    enum gfs_err err = gfs_stat_many(fs, paths, SLOW_REQUESTS, attrs, errs);
    gfs_disconnect(fs);
    assert_true(err == GFS_OK);
}

/* ---- full push buffers --------------------------------------------------------------------- */

#define REFUSED_PUSHES PUSH_CHAIN_URGENT_REFUSALS
#define PUSH_BYTES     (256u << 10)

static uint32_t refused_pushes;
static size_t refused_bytes, urgent_bytes;
static uint8_t refused_id[FS_ID_BYTES];

/* Refuses all parts of the first few pushes. */
static bool refuse_pushes(int server, struct rpc_request *request)
{
    if (request->type != GFS_MSG_PUSH) {
        return serve_slowly(server, request);
    }
    const Gfs__PushRequest *msg = (const void *)request->msg;
    urgent_bytes += msg->urgent ? request->payload->len_bytes : 0;
    if (msg->offset == 0 && refused_pushes < REFUSED_PUSHES) {
        refused_pushes++;
        memcpy(refused_id, msg->data_id.data, FS_ID_BYTES);
    }
    if (memcmp(refused_id, msg->data_id.data, FS_ID_BYTES) != 0) {
        return false;
    }
    refused_bytes += request->payload->len_bytes;
    rpc_reply_error(request, GFS_ERR_BUSY, 0, NULL);
    return true;
}

static void push_into_full_buffers(bool is_append)
{
    static uint8_t data[PUSH_BYTES], got[PUSH_BYTES];
    size_t got_bytes;
    uint64_t offset;
    for (size_t i = 0; i < PUSH_BYTES; i++) {
        data[i] = (uint8_t)(i + i / 1000);
    }
    struct gfs_file *file = create(fake.fs);
    refused_pushes = 0;
    refused_bytes = urgent_bytes = 0;
    slow_type = GFS_MSG_APPEND;
    intercept(refuse_pushes);
    if (is_append) {
        assert_int_equal(gfs_append(file, data, PUSH_BYTES - GFS_RECORD_HEADER_BYTES, &offset),
                         GFS_OK);
    } else {
        assert_int_equal(gfs_write(file, data, PUSH_BYTES), GFS_OK);
        assert_int_equal(gfs_pread(file, 0, got, PUSH_BYTES, &got_bytes), GFS_OK);
        assert_memory_equal(got, data, PUSH_BYTES);
    }
    assert_int_equal(gfs_close(file), GFS_OK);
    intercept(NULL);
    assert_int_equal(refused_bytes, PUSH_BYTES + (REFUSED_PUSHES - 1) * GFS_BLOCK_SIZE_BYTES);
    assert_int_equal(urgent_bytes, PUSH_BYTES); /* the last try, and no other */
}

static void after_a_refusal_a_write_risks_one_block(void **state)
{
    push_into_full_buffers(false);
}

static void after_a_refusal_an_append_risks_one_block(void **state)
{
    push_into_full_buffers(true);
}

/* ---- suspicion ----------------------------------------------------------------------------- */

static int failing_server;

static bool fail_one_read(int server, struct rpc_request *request)
{
    if (request->type != GFS_MSG_READ) {
        return false;
    }
    failing_server = server;
    fake.intercept = NULL;
    rpc_reply_error(request, GFS_ERR_STOPPING, 0, NULL);
    return true;
}

/* Looks at a fixed moment after the failure, so that expiry cannot end the suspicion. */
static bool stays_suspected(uint64_t failed_ms)
{
    pthread_mutex_lock(&fake.lock);
    int server = failing_server;
    pthread_mutex_unlock(&fake.lock);
    pthread_mutex_lock(&fake.fs->lock);
    bool is_suspected = suspect_has(&fake.fs->suspects, ids[server], failed_ms + 1000);
    pthread_mutex_unlock(&fake.fs->lock);
    return is_suspected;
}

static void a_reader_trusts_a_server_that_answers_again(void **state)
{
    char bytes[5];
    size_t got_bytes;
    struct gfs_file *file = create(fake.fs);
    assert_int_equal(gfs_write(file, "bytes", 5), GFS_OK);
    assert_int_equal(gfs_sync(file), GFS_OK);
    intercept(fail_one_read);
    uint64_t failed_ms = loop_now_ms();
    do {
        assert_true(loop_now_ms() < failed_ms + 10000);
        assert_int_equal(gfs_pread(file, 0, bytes, sizeof(bytes), &got_bytes), GFS_OK);
        poll(NULL, 0, 1);
    } while (stays_suspected(failed_ms));
    assert_null(fake.intercept);
    assert_int_equal(gfs_close(file), GFS_OK);
}

static void only_unreachable_servers_are_probed_one_ping_at_a_time(void **state)
{
    struct suspect_list list = {0};
    suspect_add(&list, ids[0], 30000);
    assert_false(suspect_take_probe(&list, ids[0], 20000));
    suspect_probe_later(&list, ids[0], 100);
    assert_false(suspect_take_probe(&list, ids[0], 99 + SUSPECT_PROBE_MS));
    assert_false(suspect_take_probe(&list, ids[1], 100 + SUSPECT_PROBE_MS));
    assert_true(suspect_take_probe(&list, ids[0], 100 + SUSPECT_PROBE_MS));
    assert_false(suspect_take_probe(&list, ids[0], 20000));
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(a_writer_tries_until_its_deadline_and_no_longer),
        cmocka_unit_test(a_write_in_flight_counts_as_uncommitted),
        cmocka_unit_test(a_writer_waits_for_the_sake_of_others_for_half_of_its_time),
        cmocka_unit_test_setup_teardown(appends_continue_while_some_get_through, set_up, tear_down),
        cmocka_unit_test_setup_teardown(a_batch_continues_while_some_get_through, set_up,
                                        tear_down),
        cmocka_unit_test_setup_teardown(a_reader_trusts_a_server_that_answers_again, set_up,
                                        tear_down),
        cmocka_unit_test(a_writer_that_is_about_to_starve_tries_more_often),
        cmocka_unit_test_setup_teardown(after_a_refusal_a_write_risks_one_block, set_up, tear_down),
        cmocka_unit_test_setup_teardown(after_a_refusal_an_append_risks_one_block, set_up,
                                        tear_down),
        cmocka_unit_test(a_cluster_that_fills_up_fails_the_writer_at_once),
        cmocka_unit_test(only_unreachable_servers_are_probed_one_ping_at_a_time),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
