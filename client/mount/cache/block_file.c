/* The files of the disk cache. Layer 6. */
#include "block_file.h"

#include <errno.h>
#include <fcntl.h>
#include <inttypes.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/param.h>
#include <sys/uio.h>
#include <time.h>
#include <unistd.h>

#include "common/base/base.h"

#define US_PER_S 1000000U

struct trailer {
    uint32_t crc, check;
};

/* A range as it lies in the file. */
struct layout {
    size_t count; /* of pieces */
    off_t offset;
    size_t len_bytes;
    struct trailer trailers[BLOCK_FILE_PIECES];
    struct iovec parts[2 * BLOCK_FILE_PIECES];
};

unsigned block_file_shard(struct block_id id)
{
    return (unsigned)(id.low % BLOCK_FILE_SHARDS);
}

void block_file_path(struct block_id id, char ret_path[BLOCK_FILE_PATH_BYTES])
{
    snprintf(ret_path, BLOCK_FILE_PATH_BYTES, "%02x/%016" PRIx64 "%016" PRIx64,
             block_file_shard(id), id.high, id.low);
}

bool block_file_parse(unsigned shard, const char *name, struct block_id *ret_id)
{
    char high[17] = "";
    if (strspn(name, "0123456789abcdef") != 32 || name[32] != '\0') {
        return false;
    }
    memcpy(high, name, 16);
    *ret_id = (struct block_id){strtoull(high, NULL, 16), strtoull(name + 16, NULL, 16)};
    return block_file_shard(*ret_id) == shard;
}

static uint64_t to_us(const struct timespec *time)
{
    return (uint64_t)time->tv_sec * US_PER_S + (uint64_t)time->tv_nsec / 1000;
}

uint64_t block_file_now_us(void)
{
    struct timespec now;
    clock_gettime(CLOCK_REALTIME, &now);
    return to_us(&now);
}

uint64_t block_file_used_us(const struct stat *st)
{
    return to_us(&st->st_mtim);
}

/* Some file systems count blocks only once they are written back. */
uint64_t block_file_disk_bytes(const struct stat *st)
{
    return MAX((uint64_t)st->st_blocks * 512, (uint64_t)st->st_size);
}

/* The kernel's own time stamps are too coarse to order the blocks of a scan. */
static void mark_used(int fd)
{
    struct timespec times[2] = {{.tv_nsec = UTIME_OMIT}};
    clock_gettime(CLOCK_REALTIME, &times[1]);
    futimens(fd, times);
}

static void lay_out(const struct block_range *range, struct layout *ret_layout)
{
    size_t first = range->offset / GFS_BLOCK_SIZE_BYTES;
    size_t count = howmany(range->len_bytes, GFS_BLOCK_SIZE_BYTES);
    *ret_layout = (struct layout){.count = count,
                                  .offset = (off_t)(range->offset + first * sizeof(struct trailer)),
                                  .len_bytes = range->len_bytes + count * sizeof(struct trailer)};
    for (size_t i = 0; i < count; i++) {
        size_t at = i * GFS_BLOCK_SIZE_BYTES;
        ret_layout->parts[2 * i] =
            (struct iovec){range->data + at, MIN(range->len_bytes - at, GFS_BLOCK_SIZE_BYTES)};
        ret_layout->parts[2 * i + 1] =
            (struct iovec){&ret_layout->trailers[i], sizeof(struct trailer)};
    }
}

/* Never 0, which is what a missing piece has. */
static uint32_t check_of(const struct block_range *range, size_t piece, uint32_t crc)
{
    const uint64_t words[] = {range->id.high, range->id.low,
                              range->offset + piece * GFS_BLOCK_SIZE_BYTES, crc};
    return crc32c(0, words, sizeof(words)) | 1U;
}

static int verify(const struct block_range *range, const struct layout *layout)
{
    for (size_t i = 0; i < layout->count; i++) {
        const struct trailer *trailer = &layout->trailers[i];
        const struct iovec *data = &layout->parts[2 * i];
        if (trailer->check == 0) {
            return ENOENT;
        }
        if (trailer->check != check_of(range, i, trailer->crc) ||
            trailer->crc != crc32c(0, data->iov_base, data->iov_len)) {
            return EBADMSG;
        }
    }
    return 0;
}

int block_file_read(int dir, const struct block_range *range)
{
    char path[BLOCK_FILE_PATH_BYTES];
    struct layout layout;
    block_file_path(range->id, path);
    lay_out(range, &layout);
    int fd = openat(dir, path, O_RDONLY | O_CLOEXEC | O_NOFOLLOW | O_NOATIME);
    if (fd < 0) {
        return errno;
    }
    ssize_t got_bytes = preadv(fd, layout.parts, 2 * (int)layout.count, layout.offset);
    int code = got_bytes < 0 ? errno : ENOENT;
    if (got_bytes == (ssize_t)layout.len_bytes) {
        code = verify(range, &layout);
    }
    if (code == 0) {
        mark_used(fd);
    }
    close(fd);
    return code;
}

static int create(int dir, struct block_id id)
{
    const int flags = O_WRONLY | O_CREAT | O_CLOEXEC | O_NOFOLLOW;
    char path[BLOCK_FILE_PATH_BYTES];
    block_file_path(id, path);
    int fd = openat(dir, path, flags, 0600);
    if (fd >= 0 || errno != ENOENT) {
        return fd;
    }
    const char shard[] = {path[0], path[1], '\0'};
    return mkdirat(dir, shard, 0700) == 0 ? openat(dir, path, flags, 0600) : -1;
}

int block_file_write(int dir, const struct block_range *range, uint64_t *inout_bytes)
{
    struct layout layout;
    lay_out(range, &layout);
    for (size_t i = 0; i < layout.count; i++) {
        layout.trailers[i] = (struct trailer){range->crcs[i], check_of(range, i, range->crcs[i])};
    }
    int fd = create(dir, range->id);
    if (fd < 0) {
        return errno;
    }
    struct stat before, after;
    bool has_size = fstat(fd, &before) == 0;
    ssize_t put_bytes = pwritev(fd, layout.parts, 2 * (int)layout.count, layout.offset);
    int code = put_bytes < 0 ? errno : ENOSPC;
    mark_used(fd);
    if (has_size && fstat(fd, &after) == 0) {
        *inout_bytes += block_file_disk_bytes(&after) - block_file_disk_bytes(&before);
    }
    close(fd);
    return put_bytes == (ssize_t)layout.len_bytes ? 0 : code;
}
