#include "store_reserve.h"

#include <fcntl.h>
#include <stdio.h>
#include <sys/stat.h>
#include <sys/statvfs.h>
#include <unistd.h>

#include "common/base/base.h"
#include "common/loop/loop.h"

#define STORE_RESERVE_NAME "reserve"
/* Enough to move one table of a LevelDB, which is as large as a write buffer, into a log and from
 * there into a table. */
#define STORE_RESERVE_BUFFERS 4u
#define STORE_RESERVE_BYTES   (256ull << 20) /* at least, if free_min allows it */
#define STORE_RESERVE_UNIT    (1ull << 20)   /* also what a refill leaves on the disk */
/* With more free space than this, the file is not created yet. */
#define STORE_RESERVE_FROM_BYTES (16ull << 30)
#define STORE_RESERVE_KEEP_US    2000000u

/* A file system that compresses may allocate less than the file's length. */
static uint64_t allocated_bytes(const struct stat *info)
{
    return min_u64((uint64_t)info->st_size, (uint64_t)info->st_blocks * 512);
}

uint64_t store_reserve_least_free_min(uint64_t write_buffer_bytes)
{
    return 2 * (STORE_RESERVE_BUFFERS * write_buffer_bytes);
}

void store_reserve_init(struct store_reserve *reserve, const char *dir,
                        const struct store_options *opts)
{
    uint64_t size = STORE_RESERVE_BUFFERS * opts->write_buffer_bytes;
    size =
        min_u64(size > STORE_RESERVE_BYTES ? size : STORE_RESERVE_BYTES, opts->free_min_bytes / 2);
    /* A conversion checks for its own space. */
    *reserve = (struct store_reserve){
        .dir = dir,
        .size_bytes = opts->convert ? 0 : size / STORE_RESERVE_UNIT * STORE_RESERVE_UNIT,
    };
    pthread_mutex_init(&reserve->lock, NULL);
    snprintf(reserve->path, sizeof(reserve->path), "%s/" STORE_RESERVE_NAME, dir);
    struct stat info;
    reserve->exists = reserve->size_bytes > 0 && stat(reserve->path, &info) == 0 &&
                      (uint64_t)info.st_size <= reserve->size_bytes;
    if (reserve->exists) {
        reserve->held_bytes = allocated_bytes(&info);
    } else {
        (void)unlink(reserve->path);
    }
}

void store_reserve_release(struct store_reserve *reserve)
{
    pthread_mutex_destroy(&reserve->lock);
}

static enum gfs_err space_get(const struct store_reserve *reserve, struct store_space *ret_space)
{
    struct statvfs fs;
    if (statvfs(reserve->dir, &fs) != 0) {
        return GFS_ERR_LOCAL;
    }
    *ret_space = (struct store_space){
        .capacity_bytes = (uint64_t)fs.f_blocks * fs.f_frsize,
        .available_bytes = (uint64_t)fs.f_bavail * fs.f_frsize,
        .held_bytes = reserve->held_bytes,
    };
    return GFS_OK;
}

enum gfs_err store_reserve_space(struct store_reserve *reserve, struct store_space *ret_space)
{
    pthread_mutex_lock(&reserve->lock);
    enum gfs_err err = space_get(reserve, ret_space);
    pthread_mutex_unlock(&reserve->lock);
    return err;
}

static void file_resize(struct store_reserve *reserve, uint64_t bytes)
{
    struct stat info;
    int fd = open(reserve->path, O_WRONLY | O_CREAT | O_CLOEXEC, 0644);
    if (fd < 0) {
        return;
    }
    reserve->exists = true;
    if (bytes > 0) {
        (void)fallocate(fd, 0, 0, (off_t)bytes);
    } else if (ftruncate(fd, 0) == 0) {
        (void)fsync(fd); /* ext4 reuses freed blocks only after a commit */
    }
    if (fstat(fd, &info) == 0) {
        reserve->held_bytes = allocated_bytes(&info);
    }
    close(fd);
}

void store_reserve_use(struct store_reserve *reserve)
{
    struct store_space space;
    pthread_mutex_lock(&reserve->lock);
    if (reserve->exists) {
        if (reserve->held_bytes > 0 && space_get(reserve, &space) == GFS_OK &&
            space.available_bytes < reserve->size_bytes) {
            if (reserve->held_bytes > reserve->lent_bytes) {
                reserve->lent_bytes = reserve->held_bytes;
            }
            file_resize(reserve, 0);
        }
        reserve->needed_until_us = clock_now_us() + STORE_RESERVE_KEEP_US;
    }
    pthread_mutex_unlock(&reserve->lock);
}

static uint64_t above(uint64_t bytes, uint64_t floor)
{
    return bytes - min_u64(bytes, floor);
}

/* What it held before is taken back at nearly any cost, before another program takes it. More is
 * taken only if some space is left for others. */
static uint64_t refill_bytes(const struct store_reserve *reserve, uint64_t available)
{
    if (!reserve->exists && available >= STORE_RESERVE_FROM_BYTES) {
        return 0;
    }
    uint64_t held = reserve->held_bytes;
    uint64_t again = min_u64(reserve->lent_bytes, held + above(available, STORE_RESERVE_UNIT));
    uint64_t grown = min_u64(reserve->size_bytes, held + above(available, reserve->size_bytes / 2));
    return again > grown ? again : grown;
}

void store_reserve_refill(struct store_reserve *reserve)
{
    struct store_space space;
    pthread_mutex_lock(&reserve->lock);
    if (reserve->held_bytes < reserve->size_bytes && clock_now_us() >= reserve->needed_until_us &&
        space_get(reserve, &space) == GFS_OK) {
        uint64_t bytes = refill_bytes(reserve, space.available_bytes);
        if (bytes > reserve->held_bytes) {
            file_resize(reserve, bytes);
        }
    }
    pthread_mutex_unlock(&reserve->lock);
}
