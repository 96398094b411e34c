/*
 * work_fresh: writers meet in new files, each at its own offset, and wait a while before they sync.
 * So most of the time some chunk holds acknowledged bytes of which the master knows nothing. Runs
 * only where overload is the only fault: every call must succeed. See sim_overload.h.
 */
#include <stdio.h>
#include <string.h>

#include "sim_overload.h"
#include "work.h"

#define FRESH_FILE_US     (700 * SIM_MS) /* then the writers turn to the next file */
#define FRESH_PAUSE_US    (600 * SIM_MS)
#define FRESH_PIECES      3u
#define FRESH_PIECE_BYTES 512u

static void require(enum gfs_err err, const char *what, const char *path)
{
    if (err != GFS_OK) {
        sim_overload_check(err, what, path);
    }
}

/* The gaps between pieces make each write send the one before. */
static uint64_t offset_of(const struct worker *worker, uint32_t piece)
{
    return ((uint64_t)worker->index * FRESH_PIECES + piece) * 2 * FRESH_PIECE_BYTES;
}

static void verify(const struct worker *worker, struct gfs_file *file, const char *path,
                   const uint8_t written[FRESH_PIECE_BYTES])
{
    for (uint32_t i = 0; i < FRESH_PIECES; i++) {
        uint8_t read[FRESH_PIECE_BYTES];
        size_t read_bytes = 0;

        require(gfs_pread(file, offset_of(worker, i), read, sizeof(read), &read_bytes), "read",
                path);
        if (read_bytes != sizeof(read) || memcmp(read, written, sizeof(read)) != 0) {
            sim_fail("piece %u of worker %u in %s is not what it wrote", i, worker->index, path);
        }
    }
}

static void write_and_verify(struct worker *worker, const char *path)
{
    const struct gfs_create_options create = work_create_options();
    uint8_t written[FRESH_PIECE_BYTES];
    struct gfs_file *file = NULL;
    int flags = GFS_OPEN_READ | GFS_OPEN_WRITE | GFS_OPEN_CREATE;

    memset(written, 1 + (int)(work_value() % 255), sizeof(written));
    require(gfs_open(worker->fs, path, flags, &create, &file), "open", path);
    for (uint32_t i = 0; i < FRESH_PIECES; i++) {
        require(gfs_pwrite(file, offset_of(worker, i), written, sizeof(written)), "write", path);
        sim_sleep_us(work_draw(FRESH_PAUSE_US));
    }
    if (work_draw(4) == 0) {
        verify(worker, file, path, written);
    }
    require(gfs_sync(file), "sync", path);
    verify(worker, file, path, written);
    require(gfs_close(file), "close", path);
}

void work_fresh_run(struct worker *worker)
{
    while (!sim->healed) {
        char path[WORK_PATH_BYTES];

        snprintf(path, sizeof(path), "/fresh%llu",
                 (unsigned long long)(sim->now_us / FRESH_FILE_US));
        write_and_verify(worker, path);
    }
}
