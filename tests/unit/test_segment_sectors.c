/* Segments on disks whose sectors are larger than a page. The system calls below play the disk. */
#include "store_rig.h"

#include <errno.h>
#include <stdatomic.h>
#include <sys/syscall.h>

#define BYTES 70000u

static _Atomic uint32_t sector_bytes;
static _Atomic bool sector_is_reported;
static _Atomic unsigned direct_writes, refused_writes;
static _Atomic bool opened_direct[1024];

int statx(int fd, const char *restrict name, int flags, unsigned mask, struct statx *restrict info)
{
    *info = (struct statx){.stx_mask = sector_is_reported ? STATX_DIOALIGN : 0,
                           .stx_dio_mem_align = 512,
                           .stx_dio_offset_align = sector_bytes};
    return 0;
}

/* Keeps O_DIRECT from the real file system, which may not support it. */
int open(const char *name, int flags, ...)
{
    int fd = openat(AT_FDCWD, name, flags & ~O_DIRECT, 0644);
    if (fd >= 0 && fd < 1024) {
        opened_direct[fd] = flags & O_DIRECT;
    }
    return fd;
}

ssize_t pwrite(int fd, const void *bytes, size_t len_bytes, off_t at)
{
    bool direct = fd < 1024 && opened_direct[fd];
    if (direct && (sector_bytes == 0 || ((size_t)at | len_bytes) % sector_bytes != 0)) {
        refused_writes++;
        errno = EINVAL;
        return -1;
    }
    direct_writes += direct;
    return syscall(SYS_pwrite64, fd, bytes, len_bytes, at);
}

static uint8_t data[BYTES + 100];

/* Closes the store, and opens it on another disk without its index: all commits are read. */
static void move_to(struct rig *rig, uint32_t sector, bool reported)
{
    store_close(rig->store);
    rig_run("rm -rf %s/index", rig->path, NULL);
    sector_bytes = sector;
    sector_is_reported = reported;
    direct_writes = refused_writes = 0;
    rig_open(rig);
}

/* Writes three chunks after those that exist, and checks all. */
static void write_more(struct rig *rig, uint64_t *count)
{
    for (int i = 0; i < 3; i++) {
        ++*count;
        assert_int_equal(rig_write(rig, *count, 0, data + *count, BYTES), GFS_OK);
    }
    for (uint64_t handle = 1; handle <= *count; handle++) {
        rig_expect(rig, handle, 0, BYTES, data + handle);
    }
}

static void commits_are_direct_and_readable_whatever_the_sectors(void **state)
{
    static const uint32_t sectors[] = {16384, 16384, 512, 65536, 4096, 16384};
    uint64_t count = 0;
    for (size_t i = 0; i < sizeof(sectors) / sizeof(sectors[0]); i++) {
        move_to(*state, sectors[i], true);
        write_more(*state, &count);
        assert_int_equal(direct_writes, 3);
        assert_int_equal(refused_writes, 0);
    }
    assert_int_equal(rig_databases(*state, NULL), 1);
}

static void commits_are_buffered_where_direct_writes_cannot_work(void **state)
{
    uint64_t count = 0;
    move_to(*state, 16384, false);
    write_more(*state, &count);
    assert_int_equal(refused_writes, 1);
    move_to(*state, 0, true);
    write_more(*state, &count);
    assert_int_equal(refused_writes + direct_writes, 0);
    move_to(*state, 1u << 20, true);
    write_more(*state, &count);
    assert_int_equal(refused_writes + direct_writes, 0);
}

int main(void)
{
#define SECTOR_TEST(name) cmocka_unit_test_setup_teardown(name, rig_setup, rig_teardown)
    const struct CMUnitTest tests[] = {
        SECTOR_TEST(commits_are_direct_and_readable_whatever_the_sectors),
        SECTOR_TEST(commits_are_buffered_where_direct_writes_cannot_work),
    };
    rig_medium = "segment";
    rig_fill(data, sizeof(data), 1);
    return cmocka_run_group_tests(tests, NULL, NULL);
}
