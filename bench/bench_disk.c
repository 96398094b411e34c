#include "bench_disk.h"

#include <errno.h>
#include <fcntl.h>
#include <ftw.h>
#include <stdlib.h>
#include <string.h>
#include <unistd.h>

#include "bench.h"

#define BENCH_DISK_PAGE_BYTES  4096u
#define BENCH_DISK_WRITE_BYTES (1u << 20)
#define BENCH_DISK_READ_BYTES  (4u << 20)
#define BENCH_DISK_WALK_FDS    16

/* Direct where the file system can do that. */
static int bench_disk_open(const char *path, int flags)
{
    int fd = open(path, flags | O_DIRECT | O_CLOEXEC, 0600);
    return fd < 0 && errno == EINVAL ? open(path, flags | O_CLOEXEC, 0600) : fd;
}

static bool bench_disk_end(const char *path, int take_fd, void *take_data, bool ok)
{
    if (!ok)
        bench_fail("%s: %s", path, strerror(errno));
    if (take_fd >= 0)
        close(take_fd);
    free(take_data);
    return ok;
}

bool bench_disk_write(const char *path, uint64_t bytes)
{
    void *data = aligned_alloc(BENCH_DISK_PAGE_BYTES, BENCH_DISK_WRITE_BYTES);
    int fd = bench_disk_open(path, O_WRONLY | O_CREAT | O_TRUNC);
    bool ok = data && fd >= 0 && (fallocate(fd, 0, 0, (off_t)bytes) == 0 || errno == EOPNOTSUPP);
    if (ok)
        bench_fill(data, BENCH_DISK_WRITE_BYTES, 6);
    for (uint64_t done = 0; ok && done < bytes; done += BENCH_DISK_WRITE_BYTES)
        ok = write(fd, data, BENCH_DISK_WRITE_BYTES) == BENCH_DISK_WRITE_BYTES && !fdatasync(fd);
    return bench_disk_end(path, fd, data, ok);
}

bool bench_disk_read(const char *path, double *ret_mb_per_s)
{
    void *data = aligned_alloc(BENCH_DISK_PAGE_BYTES, BENCH_DISK_READ_BYTES);
    int fd = bench_disk_open(path, O_RDONLY);
    double begun_s = bench_now_s();
    uint64_t bytes = 0;
    ssize_t got = -1;
    while (data && fd >= 0 && (got = read(fd, data, BENCH_DISK_READ_BYTES)) > 0)
        bytes += (uint64_t)got;
    if (got == 0)
        *ret_mb_per_s = (double)bytes / 1e6 / (bench_now_s() - begun_s);
    return bench_disk_end(path, fd, data, got == 0);
}

static int bench_disk_evict_one(const char *path, const struct stat *info, int kind,
                                struct FTW *walk)
{
    int fd = kind == FTW_F ? open(path, O_RDONLY | O_CLOEXEC) : -1;
    if (fd < 0)
        return 0; /* a daemon may have removed it since */
    fdatasync(fd);
    posix_fadvise(fd, 0, 0, POSIX_FADV_DONTNEED);
    close(fd);
    return 0;
}

bool bench_disk_evict(const char *dir)
{
    return nftw(dir, bench_disk_evict_one, BENCH_DISK_WALK_FDS, FTW_PHYS) == 0 ||
           bench_fail("%s: %s", dir, strerror(errno));
}
