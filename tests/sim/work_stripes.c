/*
 * A part of the scene with races: a chunk so long that its direct stripes, and its conversions,
 * take several requests for each part. Its writer may have too little memory to fall back to
 * replicas.
 */
#include <assert.h>
#include <stdlib.h>
#include <string.h>

#include "client/lib/file/file.h"
#include "sim_coding.h"
#include "sim_int.h"
#include "work_sessions.h"

#define PATH         "/long"
#define CHUNK_BYTES  (8U << 20)
#define LEAST_BYTES  (4U << 20)
#define FAULT_MAX_US (40 * SIM_MS)
#define AWAIT_US     (3 * SIM_S)
#define READ_MAX_US  (60 * SIM_S)

enum gfs_err work_stripes_flush(struct gfs_file *file)
{
    return writer_drain_within(file->cache->writer, UINT32_MAX);
}

static enum gfs_err put(struct gfs *fs, const uint8_t *bytes, size_t len_bytes)
{
    struct gfs_create_options create = work_create_options();
    struct gfs_file *file = NULL;

    create.chunk_size_bytes = CHUNK_BYTES;
    enum gfs_err err =
        gfs_open(fs, PATH, GFS_OPEN_WRITE | GFS_OPEN_CREATE | GFS_OPEN_ATOMIC, &create, &file);
    if (err != GFS_OK) {
        return err;
    }
    sim_after(NULL, work_draw(FAULT_MAX_US), "fault", work_races_fault, NULL);
    err = gfs_write(file, bytes, len_bytes);
    if (err != GFS_OK) {
        gfs_abandon(file);
        return err;
    }
    return gfs_close(file);
}

static void expect(struct gfs *fs, const uint8_t *bytes, size_t len_bytes)
{
    uint64_t until_us = sim->now_us + READ_MAX_US;
    uint8_t *found = malloc(len_bytes + 1);
    size_t found_bytes = 0;

    assert(found != NULL);
    for (;;) {
        struct gfs_file *file = NULL;
        enum gfs_err err = gfs_open(fs, PATH, GFS_OPEN_READ, NULL, &file);

        if (err == GFS_OK) {
            err = gfs_pread(file, 0, found, len_bytes + 1, &found_bytes);
        }
        gfs_abandon(file);
        if (work_sessions_ok(err, "stripes: read")) {
            break;
        }
        if (sim->now_us > until_us) {
            sim_fail("stripes: " PATH " cannot be read: %s", gfs_last_error());
        }
        sim_sleep_us(SIM_S / 10);
    }
    if (found_bytes != len_bytes || memcmp(found, bytes, len_bytes) != 0) {
        sim_fail("stripes: " PATH " has wrong bytes, %zu of %zu", found_bytes, len_bytes);
    }
    free(found);
}

void work_stripes_play(struct gfs *fs)
{
    size_t len_bytes = LEAST_BYTES + (work_draw(4) > 0 ? work_draw(LEAST_BYTES / 8) : 0);
    uint8_t *bytes = malloc(len_bytes);
    uint64_t state = work_value();

    assert(bytes != NULL);
    for (size_t at = 0; at < len_bytes; at += sizeof(state)) {
        uint64_t word = sim_mix64(&state);

        memcpy(bytes + at, &word, len_bytes - at < sizeof(word) ? len_bytes - at : sizeof(word));
    }
    gfs_set_write_memory(fs, work_draw(3) > 0 ? LEAST_BYTES / 2 : 0);
    if (work_sessions_ok(put(fs, bytes, len_bytes), "stripes: put")) {
        expect(fs, bytes, len_bytes);
        (void)work_coding_change(fs);
        work_coding_await_builds(AWAIT_US);
        sim_after(NULL, 0, "fault", work_races_fault, NULL);
        sim_sleep_us(AWAIT_US);
        expect(fs, bytes, len_bytes);
    }
    free(bytes);
}
