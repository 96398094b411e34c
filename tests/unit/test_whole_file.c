/* whole_file: a file in the place of another; per_second: how many of a second are told. */
#include <errno.h>
#include <fcntl.h>
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/stat.h>
#include <sys/syscall.h>
#include <unistd.h>

#include <cmocka.h>

#include "common/base/base.h"

static char dir[64];

static int setup(void **state)
{
    strcpy(dir, "/tmp/test_whole_file-XXXXXX");
    return mkdtemp(dir) ? chdir(dir) : -1;
}

static int teardown(void **state)
{
    char command[128];
    snprintf(command, sizeof(command), "rm -rf '%s'", dir);
    return chdir("/") == 0 ? system(command) : -1;
}

static void assert_file(const char *path, mode_t mode, const char *want)
{
    struct stat st;
    char text[64] = "";
    FILE *file = fopen(path, "r");
    assert_non_null(file);
    assert_int_equal(fstat(fileno(file), &st), 0);
    assert_int_equal(fread(text, 1, sizeof(text) - 1, file), strlen(want));
    fclose(file);
    assert_string_equal(text, want);
    assert_int_equal(st.st_mode & 0777, mode);
}

static void one_takes_the_place_of_another(void **state)
{
    char path[128];
    assert_true(whole_file_replace("key", 0600, "first", 5)); /* here */
    assert_file("key", 0600, "first");
    snprintf(path, sizeof(path), "%s/key", dir);
    assert_true(whole_file_replace(path, 0600, "2nd", 3));
    assert_file("key", 0600, "2nd");
}

/* What a crash has left may be open to others, or be a link to somewhere else. */
static void what_is_left_of_a_crash_is_not_used(void **state)
{
    FILE *file = fopen("key.tmp", "w");
    assert_non_null(file);
    fputs("longer than what follows", file);
    fclose(file);
    assert_int_equal(chmod("key.tmp", 0666), 0);
    assert_true(whole_file_replace("key", 0600, "new", 3));
    assert_file("key", 0600, "new");
    assert_int_equal(symlink("elsewhere", "key.tmp"), 0);
    assert_true(whole_file_replace("key", 0600, "newer", 5));
    assert_file("key", 0600, "newer");
    assert_int_equal(access("elsewhere", F_OK), -1);
    assert_int_equal(access("key.tmp", F_OK), -1);
}

static void a_failure_leaves_the_old_one(void **state)
{
    assert_false(whole_file_replace("missing/key", 0600, "new", 3));
    assert_int_equal(mkdir("key", 0700), 0);
    assert_false(whole_file_replace("key", 0600, "new", 3));
    assert_int_equal(access("key.tmp", F_OK), -1);
    assert_int_equal(rmdir("key"), 0);
}

/* In place of the C library's: a file system without hard links, or without flags for rename. */
static bool has_links = true, has_rename_flags = true;

int link(const char *from, const char *to)
{
    errno = EPERM;
    return has_links ? linkat(AT_FDCWD, from, AT_FDCWD, to, 0) : -1;
}

int renameat2(int from_dir, const char *from, int to_dir, const char *to, unsigned flags)
{
    errno = EINVAL;
    return has_rename_flags ? (int)syscall(SYS_renameat2, from_dir, from, to_dir, to, flags) : -1;
}

static void a_new_file_gets_its_name_on_any_file_system(void **state)
{
    umask(022);
    for (int kind = 0; kind < 4; kind++) {
        struct whole_file file;
        has_links = kind & 1;
        has_rename_flags = kind & 2;
        assert_true(whole_file_begin(&file, dir, "new"));
        assert_true(whole_file_write(&file, "ours", 4));
        assert_true(whole_file_end(&file));
        assert_file("new", 0640, "ours");
        assert_int_equal(unlink("new"), 0);

        assert_true(whole_file_begin(&file, dir, "new"));
        assert_true(whole_file_replace("new", 0600, "theirs", 6));
        assert_false(whole_file_end(&file));
        assert_int_equal(errno, EEXIST);
        assert_file("new", 0600, "theirs");
        assert_int_equal(unlink("new"), 0);
        assert_int_equal(access("new.part", F_OK), -1);
    }
}

static void so_many_a_second(void **state)
{
    struct per_second limit = {0};
    uint32_t left_out = 7;
    assert_true(per_second_take(&limit, 1, 2, &left_out));
    assert_int_equal(left_out, 0);
    assert_true(per_second_take(&limit, 1, 2, &left_out));
    for (int i = 0; i < 3; i++)
        assert_false(per_second_take(&limit, 1, 2, &left_out));
    assert_true(per_second_take(&limit, 2, 2, &left_out));
    assert_int_equal(left_out, 3);
    assert_true(per_second_take(&limit, 2, 2, &left_out));
    assert_int_equal(left_out, 0);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test_setup_teardown(one_takes_the_place_of_another, setup, teardown),
        cmocka_unit_test_setup_teardown(what_is_left_of_a_crash_is_not_used, setup, teardown),
        cmocka_unit_test_setup_teardown(a_failure_leaves_the_old_one, setup, teardown),
        cmocka_unit_test_setup_teardown(a_new_file_gets_its_name_on_any_file_system, setup,
                                        teardown),
        cmocka_unit_test(so_many_a_second),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
