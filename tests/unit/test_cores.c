/* cores: CPU quotas from a tree like /sys/fs/cgroup, and the thread counts that follow. */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/stat.h>
#include <unistd.h>

#include <cmocka.h>

#include "chunkserver/server/cs_options.h"
#include "common/base/os/cores.h"
#include "common/base/os/ram.h"
#include "master/core/service/service.h"

#define V2 "30 20 0:26 / v2 rw,nosuid shared:4 - cgroup2 cgroup2 rw,nsdelegate\n"

static char folder[32];

/* Paths are relative to the folder. */
static int setup(void **state)
{
    strcpy(folder, "/tmp/cores-test-XXXXXX");
    return mkdtemp(folder) != NULL ? chdir(folder) : -1;
}

static int teardown(void **state)
{
    char command[64];
    snprintf(command, sizeof(command), "rm -rf %s", folder);
    return chdir("/") == 0 ? system(command) : -1;
}

static void put(const char *path, const char *text)
{
    char dir[128];
    for (const char *slash = strchr(path, '/'); slash != NULL; slash = strchr(slash + 1, '/')) {
        snprintf(dir, sizeof(dir), "%.*s", (int)(slash - path), path);
        mkdir(dir, 0755);
    }
    FILE *file = fopen(path, "w");
    assert_non_null(file);
    fputs(text, file);
    assert_int_equal(fclose(file), 0);
}

static unsigned quota(const char *cgroup, const char *mountinfo)
{
    put("cgroup", cgroup);
    put("mountinfo", mountinfo);
    return cores_quota("cgroup", "mountinfo");
}

static void the_lowest_quota_of_nested_groups_counts_rounded_up(void **state)
{
    put("v2/a/b/c/cpu.max", "max 100000\n");
    assert_int_equal(quota("0::/a/b/c\n", V2), 0);
    put("v2/a/b/cpu.max", "800000 100000\n");
    assert_int_equal(quota("0::/a/b/c\n", V2), 8);
    put("v2/a/cpu.max", "125000 50000\n");
    assert_int_equal(quota("0::/a/b/c\n", V2), 3);
    put("v2/a/b/c/cpu.max", "1000 100000\n");
    assert_int_equal(quota("0::/a/b/c\n", V2), 1);
    assert_int_equal(quota("0::/\n", V2), 0);
}

static void version_1_has_it_in_the_cpu_hierarchy(void **state)
{
    const char *mounts = V2 "31 20 0:27 / set rw - cgroup cgroup rw,cpuset\n"
                            "32 20 0:28 / v\\0401 rw - cgroup cgroup rw,cpu,cpuacct\n";
    put("set/a/b/cpu.cfs_quota_us", "100000\n");
    put("set/a/b/cpu.cfs_period_us", "100000\n");
    put("v 1/a/b/cpu.cfs_quota_us", "-1\n");
    put("v 1/a/b/cpu.cfs_period_us", "100000\n");
    put("v 1/a/cpu.cfs_quota_us", "600000\n");
    put("v 1/a/cpu.cfs_period_us", "100000\n");
    assert_int_equal(quota("3:cpuset:/a/b\n2:cpu,cpuacct:/a/b\n0::/\n", mounts), 6);
    assert_int_equal(quota("3:cpuset:/a/b\n2:cpu,cpuacct:/\n0::/\n", mounts), 0);
}

static void a_container_sees_only_its_subtree(void **state)
{
    const char *subtree = "30 20 0:26 /pods/one v2 rw - cgroup2 cgroup2 rw\n";
    put("v2/cpu.max", "400000 100000\n");
    put("v2/inner/cpu.max", "200000 100000\n");
    assert_int_equal(quota("0::/\n", V2), 4);
    assert_int_equal(quota("0::/pods/one\n", subtree), 4);
    assert_int_equal(quota("0::/pods/one/inner\n", subtree), 2);
    assert_int_equal(quota("0::/pods/one2\n", subtree), 0);
    assert_int_equal(quota("0::/../other\n", V2), 0);
}

static void what_cannot_be_read_is_no_quota(void **state)
{
    assert_int_equal(cores_quota("missing", "missing"), 0);
    put("v2/cpu.max", "100000 0\n");
    assert_int_equal(quota("0::/\n", V2), 0);
    put("v2/cpu.max", "100000 100000\n");
    assert_int_equal(quota("\n0\n0:\n", V2), 0);
    assert_int_equal(quota("0::/\n", "\n - \n1 2 - cgroup2 a b\n1 2 3 / v2 - cgroup2\n"), 0);
    assert_true(cores_usable() >= 1);
}

static void thread_counts_follow_the_cores(void **state)
{
    static const unsigned rows[][3] = {{1, 0, 4},  {2, 0, 4},  {3, 0, 4},   {4, 2, 4},
                                       {12, 6, 6}, {16, 8, 8}, {64, 8, 32}, {512, 8, 32}};
    for (size_t i = 0; i < sizeof(rows) / sizeof(rows[0]); i++) {
        struct cs_options options = {.net_threads = CONFIG_AUTO, .store_threads = CONFIG_AUTO};
        cs_options_fit(&options, rows[i][0]);
        assert_int_equal(options.net_threads, rows[i][1]);
        assert_int_equal(options.store_threads, rows[i][2]);
    }
    struct cs_options given = {.net_threads = 0, .store_threads = 1};
    cs_options_fit(&given, 64);
    assert_int_equal(given.net_threads, 0);
    assert_int_equal(given.store_threads, 1);
    assert_int_equal(master_options_net_threads(7), 0);
    assert_int_equal(master_options_net_threads(8), 2);
    assert_int_equal(master_options_net_threads(64), 4);
}

#define TEST(name) cmocka_unit_test_setup_teardown(name, setup, teardown)

static uint64_t ram_limit(const char *cgroup, const char *mountinfo)
{
    put("cgroup", cgroup);
    put("mountinfo", mountinfo);
    return ram_limit_bytes("cgroup", "mountinfo");
}

static void the_lowest_limit_on_memory_counts(void **state)
{
    put("v2/m/n/memory.max", "max\n");
    assert_int_equal(ram_limit("0::/m/n\n", V2), 0);
    put("v2/m/memory.max", "68719476736\n");
    assert_int_equal(ram_limit("0::/m/n\n", V2), 64ULL << 30);
    put("v2/m/n/memory.high", "1048576\n");
    assert_int_equal(ram_limit("0::/m/n\n", V2), 1 << 20);
    put("v1/m/memory.limit_in_bytes", "4096\n");
    assert_int_equal(ram_limit("4:memory:/m\n", "31 20 0:27 / v1 rw - cgroup cgroup rw,memory\n"),
                     4096);
    assert_true(ram_usable_bytes() > 0);
}

static void the_masters_limits_follow_its_memory(void **state)
{
    struct master_options options = {.metadata_memory = CONFIG_AUTO, .xattr_memory = CONFIG_AUTO};
    options.cached_inodes_max = CONFIG_AUTO;
    master_options_fit_memory(&options, 64ULL << 30);
    assert_int_equal(options.cached_inodes_max, 32 << 20);
    assert_int_equal(options.metadata_memory, 56ULL << 30);
    assert_int_equal(options.xattr_memory, 40ULL << 30);
    options.xattr_memory = options.cached_inodes_max = CONFIG_AUTO;
    master_options_fit_memory(&options, 512 << 20);
    assert_int_equal(options.cached_inodes_max, 2000000);
    assert_int_equal(options.metadata_memory, 56ULL << 30);
    assert_int_equal(options.xattr_memory, 1 << 30);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        TEST(the_lowest_quota_of_nested_groups_counts_rounded_up),
        TEST(version_1_has_it_in_the_cpu_hierarchy),
        TEST(a_container_sees_only_its_subtree),
        TEST(what_cannot_be_read_is_no_quota),
        cmocka_unit_test(thread_counts_follow_the_cores),
        TEST(the_lowest_limit_on_memory_counts),
        cmocka_unit_test(the_masters_limits_follow_its_memory),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
