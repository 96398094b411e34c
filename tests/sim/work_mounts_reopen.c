/*
 * Delegations in the scene with mounts. A process opens a file again and again, until its mount
 * needs no request for that. Then another client makes the file longer, and the very next open must
 * show it. The mount is often cut off first, so that only the end of its lease protects it.
 *
 * The same holds for a listing and a new name. A process also reads many files in a row, so that
 * its mount opens and fetches them ahead, while later ones are overwritten.
 */
#include <fcntl.h>
#include <inttypes.h>
#include <stdio.h>

#include "work_mounts.h"
#include "work_sessions.h"

#define ROUNDS         4U
#define ROW_FILES      24U
#define PATH_BYTES     48U
#define ROW_PATH       "missing/m%u/row%02u"
#define OPENS          12U
#define PAUSE_MAX_US   (30 * SIM_MS)
#define CUT_OFF_MAX_US (900 * SIM_MS)
#define SETTLE_US      (2500 * SIM_MS) /* a mount gets a lease again after a recall */

enum change { TRUNCATE, WRITE, APPEND, ADD_NAME, CHANGES };

struct round {
    struct process *process;
    struct gfs *fs; /* another client */
    enum change change;
    struct gfs_file *file;       /* of the appends; may be NULL */
    struct kernel_file *written; /* on another mount; may be NULL */
    uint64_t size_bytes;         /* before the change */
    uint8_t byte;                /* to write */
    char path[PATH_BYTES], absolute[2 * PATH_BYTES];
};

static struct round *current;

static uint64_t size_at_open(const struct round *round)
{
    struct process *process = round->process;
    struct kernel_file *file = work_mounts_open(process, round->path, O_RDONLY);
    uint64_t size_bytes = 0;
    if (round->change == ADD_NAME) {
        work_mounts_ok(process, kernel_list(&process->caller, file), "readdir", round->path);
        size_bytes = process->caller.listed_count;
    } else {
        work_mounts_ok(process, kernel_seek_end(&process->caller, file, &size_bytes), "lseek",
                       round->path);
    }
    work_mounts_close(process, file, round->path);
    return size_bytes;
}

static void open_to_write(struct process *writer)
{
    if (current->written == NULL) {
        current->written = work_mounts_open(writer, current->path, O_WRONLY);
    }
}

static void write_and_close(struct process *writer)
{
    open_to_write(writer);
    work_mounts_ok(writer,
                   kernel_write(&writer->caller, current->written, current->size_bytes,
                                (const uint8_t *)"c", 1),
                   "write", current->path);
    work_mounts_close(writer, current->written, current->path);
}

/* The other client's calls may time out. */
static enum gfs_err prepare(struct round *round)
{
    if (round->change == ADD_NAME) {
        return gfs_mkdir(round->fs, round->absolute, 0777, 0);
    }
    if (round->change == APPEND) {
        enum gfs_err err = gfs_open(round->fs, round->absolute, GFS_OPEN_WRITE, NULL, &round->file);
        return err == GFS_OK && work_draw(2) ? gfs_append(round->file, "a", 1, &(uint64_t){0})
                                             : err;
    }
    if (round->change == WRITE && work_draw(2)) {
        work_mounts_run(1, open_to_write);
    }
    return GFS_OK;
}

static enum gfs_err lengthen(const struct round *round)
{
    const struct gfs_inode_attr attr = {.struct_size = sizeof(attr),
                                        .size_bytes = round->size_bytes + 1};
    if (round->change == TRUNCATE) {
        return gfs_setattr_at(round->fs, 0, round->absolute, &attr, GFS_SET_SIZE, NULL, NULL);
    }
    if (round->change == ADD_NAME) {
        char path[3 * PATH_BYTES];
        snprintf(path, sizeof(path), "%s/new", round->absolute);
        return gfs_mkdir(round->fs, path, 0777, 0);
    }
    if (round->change == APPEND) {
        return gfs_append(round->file, "b", 1, &(uint64_t){0});
    }
    uint32_t running = 0;
    work_mounts_spawn(1, write_and_close, &running);
    while (running > 0) { /* work_mounts_run would often outlast the lease */
        sim_sleep_us(SIM_MS);
    }
    return GFS_OK;
}

/* async_close promises less after a failover. */
static void disturb(const struct round *round)
{
    if (work_draw(4) > 0) {
        work_sessions_cut_off(sim->current, false, work_draw(CUT_OFF_MAX_US));
    }
    if (!sim->options.no_faults && round->change != WRITE && work_draw(3) == 0) {
        work_sessions_fault_master(work_draw(CUT_OFF_MAX_US));
    }
}

static void play_round(struct round *round)
{
    struct process *process = round->process;
    if (round->change != ADD_NAME) {
        work_mounts_close(process, work_mounts_open(process, round->path, O_WRONLY | O_CREAT),
                          round->path);
    }
    if (prepare(round) != GFS_OK) {
        return;
    }
    sim_sleep_us(SETTLE_US);
    for (uint32_t i = 0; i < OPENS; i++) {
        sim_sleep_us(work_draw(PAUSE_MAX_US));
        round->size_bytes = size_at_open(round);
    }
    disturb(round);
    if (lengthen(round) != GFS_OK) {
        return;
    }
    /* Sometimes the mount has a new lease before the listing. */
    for (uint64_t n = round->change == ADD_NAME ? work_draw(2) * 100 : 0; n > 0; n--) {
        sim_sleep_us(PAUSE_MAX_US);
        work_mounts_close(process, work_mounts_open(process, round->path, O_RDONLY), round->path);
    }
    if (size_at_open(round) <= round->size_bytes) {
        sim_fail("an open of %s on %s shows the earlier %" PRIu64 " bytes", round->path,
                 sim->current->name, round->size_bytes);
    }
}

static void overwrite(struct process *writer)
{
    struct kernel_file *file = work_mounts_open(writer, current->path, O_WRONLY | O_CREAT);
    work_mounts_ok(writer, kernel_write(&writer->caller, file, 0, &current->byte, 1), "write",
                   current->path);
    work_mounts_close(writer, file, current->path);
}

/* It returns soon after the close, while the reader's run of opens lasts. */
static void overwrite_on(uint32_t mount, struct round *round, uint32_t number, uint8_t *bytes)
{
    uint32_t running = 0;
    snprintf(round->path, sizeof(round->path), ROW_PATH, round->process->mount, number);
    round->byte = ++bytes[number];
    work_mounts_spawn(mount, overwrite, &running);
    while (running > 0) {
        sim_sleep_us(SIM_MS);
    }
}

static void read_row(struct process *process)
{
    struct round round = {.process = process};
    uint8_t bytes[ROW_FILES] = {0};
    char path[PATH_BYTES];
    current = &round;
    for (uint32_t i = 0; i < ROW_FILES; i++) {
        struct gfs_inode_attr attr;
        overwrite_on(1, &round, i, bytes);
        work_mounts_ok(process, kernel_stat(&process->caller, round.path, &attr), "stat",
                       round.path);
    }
    sim_sleep_us(SETTLE_US);
    for (uint32_t i = 0; i < ROW_FILES; i++) {
        snprintf(path, sizeof(path), ROW_PATH, process->mount, i);
        struct kernel_file *file = work_mounts_open(process, path, O_RDONLY);
        if (work_draw(12) == 0) {
            overwrite_on(work_draw(2) ? 1 : process->mount, &round,
                         i + (uint32_t)work_draw(ROW_FILES - i), bytes);
            work_mounts_close(process, work_mounts_open(process, path, O_RDONLY), path);
        }
        uint8_t byte = 0;
        work_mounts_ok(process, kernel_read(&process->caller, file, 0, &byte, 1, &(size_t){0}),
                       "read", path);
        if (byte != bytes[i]) {
            sim_fail("%s has %u instead of %u on %s", path, byte, bytes[i], sim->current->name);
        }
        work_mounts_close(process, file, path);
    }
}

void work_mounts_reopen(struct process *process)
{
    for (uint32_t i = 0; i < ROUNDS; i++) {
        struct round round = {.process = process,
                              .fs = work_mounts_other_fs(),
                              .change = (enum change)work_draw(CHANGES)};
        snprintf(round.path, sizeof(round.path), "missing/m%u/reopened%u", process->mount, i);
        snprintf(round.absolute, sizeof(round.absolute), MOUNTS_DIR "/%s", round.path);
        current = &round;
        play_round(&round);
        gfs_abandon(round.file);
    }
    read_row(process);
}
