/* client/mount/saved: records outlive their process, wherever it dies. */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>

#include <cmocka.h>
#include <signal.h>
#include <stdlib.h>
#include <string.h>
#include <sys/mman.h>
#include <sys/resource.h>
#include <sys/stat.h>
#include <sys/wait.h>
#include <unistd.h>

#include "client/mount/saved/saved_store.h"

#define RECORDS 20000U

static struct saved *open_saved(int fd)
{
    struct saved *saved = NULL;
    const char *why = NULL;
    assert_int_equal(saved_open(fd, &saved, &why), GFS_OK);
    return saved;
}

/* Its length, and then as many bytes of that value. */
static void *add(struct saved *saved, enum saved_type type, uint32_t len_bytes)
{
    static uint8_t tail[SAVED_RECORD_MAX_BYTES];
    memset(tail, (int)len_bytes, len_bytes);
    return saved_add(saved, type, &len_bytes, sizeof(len_bytes), tail, len_bytes);
}

static size_t count_whole(struct saved *saved, enum saved_type type)
{
    size_t count = 0;
    for (const uint32_t *at = NULL; (at = saved_next(saved, type, at)) != NULL; count++) {
        for (uint32_t i = 0; i < *at; i++) {
            assert_true(((const uint8_t *)(at + 1))[i] == (uint8_t)*at);
        }
    }
    return count;
}

static void test_a_successor_finds_the_records_and_frees_their_memory(void **state)
{
    int fd = memfd_create("test", 0);
    struct saved *saved = open_saved(fd);
    for (uint32_t i = 0; i < RECORDS; i++) {
        void *record = add(saved, i % 2 ? SAVED_NAME : SAVED_INODE, i % 250);
        saved_remove(saved, i % 4 == 0 ? record : NULL);
    }
    assert_non_null(add(saved, SAVED_LISTING, SAVED_RECORD_MAX_BYTES - sizeof(uint32_t)));
    saved_close(saved);

    saved = open_saved(fd);
    assert_int_equal(count_whole(saved, SAVED_NAME), RECORDS / 2);
    assert_int_equal(count_whole(saved, SAVED_INODE), RECORDS / 4);
    struct stat full, empty;
    fstat(fd, &full);
    for (enum saved_type type = SAVED_INODE; type <= SAVED_NAME; type++) {
        for (void *at = NULL; (at = saved_next(saved, type, at)) != NULL;) {
            saved_remove(saved, at);
        }
        assert_null(saved_next(saved, type, NULL));
    }
    fstat(fd, &empty);
    assert_true(empty.st_blocks < full.st_blocks / 4);
    assert_int_equal(count_whole(saved, SAVED_LISTING), 1);
    saved_close(saved);
    close(fd);
}

static __attribute__((noreturn)) void churn(int fd, int started_fd, unsigned seed)
{
    struct saved *saved = open_saved(fd);
    void *records[256] = {0};
    for (unsigned turn = 0;; turn++) {
        size_t i = (size_t)rand_r(&seed) % 256;
        saved_remove(saved, records[i]);
        records[i] = add(saved, SAVED_NAME, (uint32_t)rand_r(&seed) % 5000);
        if (turn == 500) {
            close(started_fd);
        }
    }
}

static void test_a_killed_process_leaves_whole_records(void **state)
{
    int fd = memfd_create("test", 0);
    for (unsigned round = 0; round < 10; round++) {
        int started[2];
        char byte;
        assert_int_equal(pipe(started), 0);
        pid_t pid = fork();
        if (pid == 0) {
            churn(fd, started[1], round);
        }
        close(started[1]);
        assert_int_equal(read(started[0], &byte, 1), 0);
        close(started[0]);
        kill(pid, SIGKILL);
        waitpid(pid, NULL, 0);
        struct saved *saved = open_saved(fd);
        assert_true(count_whole(saved, SAVED_NAME) > (size_t)round * 100);
        saved_close(saved);
    }
    close(fd);
}

static void test_incomplete_records_and_later_versions_are_refused(void **state)
{
    int fd = memfd_create("test", 0);
    struct saved *saved = open_saved(fd);
    const char *why = NULL;
    struct rlimit was, limit;
    getrlimit(RLIMIT_FSIZE, &was);
    limit = (struct rlimit){.rlim_cur = 1, .rlim_max = was.rlim_max};
    setrlimit(RLIMIT_FSIZE, &limit);
    const void *record = add(saved, SAVED_NAME, 1);
    setrlimit(RLIMIT_FSIZE, &was);
    assert_null(record);
    assert_false(saved_check(fd, &why));
    assert_non_null(strstr(why, "incomplete"));
    saved_close(saved);

    const uint32_t later[] = {SAVED_VERSION + 1, 0};
    assert_int_equal(pwrite(fd, later, sizeof(later), 0), sizeof(later));
    assert_int_equal(saved_open(fd, &saved, &why), GFS_ERR_UNSUPPORTED);
    assert_non_null(strstr(why, "later release"));
    close(fd);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(test_a_successor_finds_the_records_and_frees_their_memory),
        cmocka_unit_test(test_a_killed_process_leaves_whole_records),
        cmocka_unit_test(test_incomplete_records_and_later_versions_are_refused),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
