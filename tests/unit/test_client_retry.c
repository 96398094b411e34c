/* Retries of writes after coding, and of operations, against a cluster of fakes. */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>

#include <cmocka.h>

#include "fake_cluster.h"

/* The details of the errors that the first WRITEs get. The chunk is coded after the last one. */
static const char *const *details;

static bool fail_write(int server, struct rpc_request *request)
{
    if (request->type != GFS_MSG_WRITE || *details == NULL) {
        return false;
    }
    rpc_reply_error(request, GFS_ERR_STALE_VERSION, 0, *details++);
    fake.chunks[0].codings += *details == NULL;
    return true;
}

static void check_write(const char *const *failures, enum gfs_err expected)
{
    const struct gfs_options opts = {.timeout_ms = 60000, .server_timeout_ms = 60000};
    struct gfs *fs;
    struct gfs_file *file;
    pthread_mutex_lock(&fake.lock);
    details = failures;
    fake.intercept = fail_write;
    pthread_mutex_unlock(&fake.lock);

    assert_int_equal(gfs_connect(fake.addrs[MASTER], &opts, &fs), GFS_OK);
    assert_int_equal(gfs_open(fs, "/f", GFS_OPEN_WRITE | GFS_OPEN_CREATE, NULL, &file), GFS_OK);
    assert_int_equal(gfs_write(file, "data", 4), GFS_OK);
    assert_int_equal(gfs_close(file), expected);
    gfs_disconnect(fs);

    pthread_mutex_lock(&fake.lock);
    const struct fake_chunk chunk = fake.chunks[0];
    pthread_mutex_unlock(&fake.lock);
    assert_int_equal(chunk.codings, 1);
    assert_int_equal(chunk.length[0], expected == GFS_OK ? 4 : 0);
}

static void a_write_that_never_started_is_repeated(void **state)
{
    check_write((const char *[]){GFS_WRITE_NOT_STARTED, GFS_WRITE_NOT_STARTED, NULL}, GFS_OK);
}

static void a_write_that_may_have_been_applied_is_too_late(void **state)
{
    check_write((const char *[]){"", NULL}, GFS_ERR_TOO_LATE);
}

static void a_refused_retry_says_nothing_about_the_first_try(void **state)
{
    check_write((const char *[]){"", GFS_WRITE_NOT_STARTED, NULL}, GFS_ERR_TOO_LATE);
}

static uint16_t ages_s[3];
static size_t removal_count;

static bool fail_removal(int server, struct rpc_request *request)
{
    static const enum gfs_err ERRORS[] = {GFS_ERR_BUSY, GFS_ERR_STOPPING, GFS_ERR_TOO_LATE};
    if (request->type != GFS_MSG_REMOVE) {
        return false;
    }
    ages_s[removal_count] = request->retry_age_s;
    rpc_reply_error(request, ERRORS[removal_count++], 0, NULL);
    return true;
}

static void only_a_retry_after_an_open_outcome_states_its_age(void **state)
{
    struct gfs *fs;
    pthread_mutex_lock(&fake.lock);
    fake.intercept = fail_removal;
    pthread_mutex_unlock(&fake.lock);
    assert_int_equal(gfs_connect(fake.addrs[MASTER], NULL, &fs), GFS_OK);
    assert_int_equal(gfs_unlink(fs, "/f"), GFS_ERR_TOO_LATE);
    gfs_disconnect(fs);
    assert_true(ages_s[0] == 0 && ages_s[1] == 0 && ages_s[2] > 0);
}

#define TEST(name) cmocka_unit_test_setup_teardown(name, set_up, tear_down)

int main(void)
{
    const struct CMUnitTest tests[] = {
        TEST(a_write_that_never_started_is_repeated),
        TEST(a_write_that_may_have_been_applied_is_too_late),
        TEST(a_refused_retry_says_nothing_about_the_first_try),
        TEST(only_a_retry_after_an_open_outcome_states_its_age),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
