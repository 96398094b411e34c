/* Which way a read of a segment takes: mapping, direct I/O or pread. The page cache is a mock, so
 * that the results do not depend on the file system. */
#include "store_rig.h"

#include <dlfcn.h>
#include <errno.h>
#include <fcntl.h>
#include <sys/mman.h>
#include <sys/syscall.h>

#include "common/kv/kv.h"

#define BLOCKS      16u
#define CHUNK_BYTES (BLOCKS * GFS_BLOCK_SIZE_BYTES)

static uint8_t data[CHUNK_BYTES], got[CHUNK_BYTES];

/* The store reads on the caller's thread; its own threads are not affected. */
static __thread struct {
    bool is_cached, refuses_direct, fails;
    unsigned direct_reads, preads;
} disk;

int mincore(void *start, size_t len_bytes, unsigned char *states)
{
    memset(states, disk.is_cached, len_bytes / (size_t)getpagesize());
    return 0;
}

int open(const char *path, int flags, ...)
{
    int (*real)(const char *, int, ...) = dlsym(RTLD_NEXT, "open");
    va_list args;
    va_start(args, flags);
    int mode = flags & O_CREAT ? va_arg(args, int) : 0;
    va_end(args);
    if ((flags & O_DIRECT) && (flags & O_ACCMODE) == O_RDONLY) {
        if (disk.refuses_direct) {
            errno = EINVAL;
            return -1;
        }
        disk.direct_reads++;
        flags &= ~O_DIRECT;
    }
    return real(path, flags, mode);
}

ssize_t pread(int fd, void *bytes, size_t len_bytes, off_t at)
{
    bool is_data = len_bytes >= GFS_BLOCK_SIZE_BYTES; /* not the fault handler's /proc/self/maps */
    disk.preads += is_data;
    if (disk.fails && is_data) {
        errno = EIO;
        return -1;
    }
    return syscall(SYS_pread64, fd, bytes, len_bytes, at);
}

static int setup(void **state)
{
    memset(&disk, 0, sizeof(disk));
    rig_setup(state);
    rig_fill(data, CHUNK_BYTES, 1);
    assert_int_equal(rig_write(*state, 1, 0, data, CHUNK_BYTES), GFS_OK);
    assert_int_equal(rig_write(*state, 2, 0, data, 1000), GFS_OK);
    return 0;
}

static void expect(struct rig *rig, uint32_t offset, uint32_t length, unsigned direct_reads,
                   unsigned preads)
{
    disk.direct_reads = disk.preads = 0;
    assert_int_equal(rig_read(rig, 1, offset, length, got), GFS_OK);
    assert_memory_equal(got, data + offset, length);
    assert_int_equal(disk.direct_reads, direct_reads);
    assert_int_equal(disk.preads, preads);
}

static void only_the_first_large_read_is_direct(void **state)
{
    expect(*state, 0, GFS_BLOCK_SIZE_BYTES, 0, 1);
    expect(*state, 7, CHUNK_BYTES - 9, 1, 1);
    expect(*state, 0, CHUNK_BYTES, 0, BLOCKS);
}

static void cached_records_are_not_copied(void **state)
{
    disk.is_cached = true;
    expect(*state, 0, CHUNK_BYTES, 0, 0);
    expect(*state, 70000, 4096, 0, 0);
}

static void a_file_system_without_direct_reads_is_read_with_pread(void **state)
{
    disk.refuses_direct = true;
    expect(*state, 0, CHUNK_BYTES, 0, BLOCKS);
}

static void an_overwritten_block_divides_a_run(void **state)
{
    const uint32_t at = 8 * GFS_BLOCK_SIZE_BYTES;
    rig_fill(data + at, GFS_BLOCK_SIZE_BYTES, 2);
    assert_int_equal(rig_write(*state, 1, at, data + at, GFS_BLOCK_SIZE_BYTES), GFS_OK);
    assert_int_equal(rig_write(*state, 2, 0, data, 1000), GFS_OK);
    expect(*state, 0, CHUNK_BYTES, 2, 3);
}

static void a_bad_sector_is_no_damage(void **state)
{
    disk.fails = true;
    assert_int_equal(rig_read(*state, 1, 0, CHUNK_BYTES, got), GFS_ERR_IO);
    assert_int_equal(disk.direct_reads, 1);
    assert_false(rig_is_corrupt(*state, 1));
    disk.fails = false;
    expect(*state, 0, CHUNK_BYTES, 0, BLOCKS);
}

static void damage_is_found(struct rig *rig, const char *command)
{
    rig_run(command, rig->path, "data-*/segment");
    assert_int_equal(rig_read(rig, 1, 0, CHUNK_BYTES, got), GFS_ERR_CORRUPT);
    assert_true(rig_is_corrupt(rig, 1));
}

#define OVERWRITE "printf 0123456789 | dd status=none conv=notrunc bs=1 seek=500000 of=$(ls %s/%s)"

static void a_direct_read_is_verified(void **state)
{
    damage_is_found(*state, OVERWRITE);
    assert_int_equal(disk.direct_reads, 1);
}

static void a_mapped_read_is_verified(void **state)
{
    disk.is_cached = true;
    damage_is_found(*state, OVERWRITE);
    assert_int_equal(disk.preads, 1);
}

static void a_truncated_file_is_an_error(void **state)
{
    damage_is_found(*state, "truncate -s 500000 %s/%s");
}

/* Truncation raises the same SIGBUS as a page that was evicted and cannot be read again. */
static void a_page_lost_under_the_mapping_is_an_io_error(void **state)
{
    struct rig *rig = *state;
    uint64_t faults = kv_fault_count();
    assert_int_equal(kv_fault_survive(), GFS_OK);
    rig_run("truncate -s 500000 %s/%s", rig->path, "data-*/segment");
    disk.is_cached = disk.fails = true;
    assert_int_equal(rig_read(rig, 1, 0, CHUNK_BYTES, got), GFS_ERR_IO);
    assert_true(kv_fault_count() > faults);
    assert_false(rig_is_corrupt(rig, 1));
}

#define TEST(name) cmocka_unit_test_setup_teardown(name, setup, rig_teardown)

int main(void)
{
    const struct CMUnitTest tests[] = {
        TEST(only_the_first_large_read_is_direct),
        TEST(cached_records_are_not_copied),
        TEST(a_file_system_without_direct_reads_is_read_with_pread),
        TEST(an_overwritten_block_divides_a_run),
        TEST(a_bad_sector_is_no_damage),
        TEST(a_direct_read_is_verified),
        TEST(a_mapped_read_is_verified),
        TEST(a_truncated_file_is_an_error),
    };
    /* Last: a fault is never forgotten. */
    const struct CMUnitTest faults[] = {TEST(a_page_lost_under_the_mapping_is_an_io_error)};
    rig_medium = "segment";
    int failed = cmocka_run_group_tests_name("clear", tests, NULL, NULL);
    rig_encrypt();
    failed += cmocka_run_group_tests_name("encrypted", tests, NULL, NULL);
    return failed + cmocka_run_group_tests_name("faults", faults, NULL, NULL);
}
