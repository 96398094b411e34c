/* mount_model DIR STEPS: the namespace model test, with an empty directory as its target. */
#include "tests/unit/fs_model.h"

static const char *dir;
static unsigned steps;

static void the_mount_answers_as_linux_does(void **state)
{
    struct fs_posix mount;
    struct fs_coverage coverage = {0};
    const struct fs_target target = {.apply = fs_posix_apply, .arg = &mount};
    assert_true(fs_posix_init(&mount, dir));
    fs_model_run(&target, 1, steps, &coverage);
    fs_posix_release(&mount);
}

int main(int argc, char **argv)
{
    const struct CMUnitTest tests[] = {cmocka_unit_test(the_mount_answers_as_linux_does)};
    if (argc != 3) {
        return 2;
    }
    dir = argv[1];
    steps = (unsigned)strtoul(argv[2], NULL, 10);
    return cmocka_run_group_tests(tests, NULL, NULL);
}
