/*
 * Unavailable files in the scene with mounts. Their only replica is on a server that is down, and
 * the first mount has more readers of them than threads. Some readers are
 * killed, and the files' invalidations wait for locked pages. A healthy file must stay readable and
 * up to date meanwhile, and the surviving readers must get their data in the end.
 */
#include <fcntl.h>
#include <stdio.h>
#include <string.h>

#include "work_mounts.h"
#include "work_sessions.h"

#define LOST_FILES     8U
#define FILE_BYTES     (3 * KERNEL_PAGE_BYTES)
#define PATH_BYTES     32U
#define LOST           "lost"
#define HEALTHY        "healthy"
#define HEALTHY_MAX_US (20 * SIM_S)
#define RETURN_MAX_US  (60 * SIM_S)
#define SILENT_US      (300 * SIM_MS) /* twice that is within a mount's server_timeout_ms */
#define EARLY_ONE_IN   3U             /* seeds */

static struct {
    uint32_t next_file;
    struct kernel_file *healthy; /* open on the first mount */
    uint8_t letter;              /* that it is filled with */
} stuck;

static bool is_filled(const uint8_t *bytes, size_t count, uint8_t letter)
{
    return count == FILE_BYTES && bytes[0] == letter && memcmp(bytes, bytes + 1, count - 1) == 0;
}

static bool put(struct gfs *fs, const char *path, uint32_t goal, uint8_t letter)
{
    const struct gfs_create_options create = {.goal = goal, .chunk_size_bytes = 1U << 20};
    uint8_t bytes[FILE_BYTES];
    struct gfs_file *file = NULL;
    memset(bytes, letter, sizeof(bytes));
    bool is_written =
        gfs_open(fs, path, GFS_OPEN_WRITE | GFS_OPEN_CREATE, &create, &file) == GFS_OK &&
        gfs_pwrite(file, 0, bytes, sizeof(bytes)) == GFS_OK;
    return gfs_close(file) == GFS_OK && is_written;
}

/* The server with the only replica. NULL: the files could not be made. */
static struct sim_node *prepare(struct gfs *fs)
{
    char path[PATH_BYTES];
    struct gfs_chunk_info *chunks = NULL;
    size_t count = 0;
    stuck.letter = 'a';
    bool is_made = put(fs, MOUNTS_DIR "/" HEALTHY, sim->work->goal, stuck.letter) &&
                   put(fs, MOUNTS_DIR "/" LOST, 1, 'l');
    for (uint32_t i = 0; is_made && i < LOST_FILES; i++) {
        snprintf(path, sizeof(path), MOUNTS_DIR "/" LOST "%u", i);
        is_made = gfs_snapshot(fs, MOUNTS_DIR "/" LOST, path) == GFS_OK;
    }
    if (!is_made || gfs_chunks(fs, MOUNTS_DIR "/" LOST, &chunks, &count) != GFS_OK) {
        return NULL;
    }
    struct sim_node *holder = NULL;
    for (uint32_t i = 0; chunks[0].replica_count == 1 && i < sim->server_count; i++) {
        if (sim_server(i)->up && strcmp(sim_server(i)->addr, chunks[0].replicas[0].addr) == 0) {
            holder = sim_server(i);
        }
    }
    gfs_free(chunks);
    return holder;
}

static void read_lost(struct process *process)
{
    char path[PATH_BYTES];
    uint8_t bytes[FILE_BYTES];
    size_t count = 0;
    snprintf(path, sizeof(path), LOST "%u", stuck.next_file++ % LOST_FILES);
    struct kernel_file *file = work_mounts_open(process, path, O_RDONLY);
    if (work_draw(2)) {
        sim_schedule(&process->kill, sim->current, work_draw(3 * SIM_S));
    }
    enum gfs_err err = kernel_read(&process->caller, file, 0, bytes, sizeof(bytes), &count);
    if (work_mounts_ok(process, err, "read", path) && !is_filled(bytes, count, 'l')) {
        sim_fail("%s has other data after its server came back", path);
    }
    work_mounts_close(process, file, path);
}

static void open_healthy(struct process *process)
{
    stuck.healthy = work_mounts_open(process, HEALTHY, O_RDONLY);
}

static void close_healthy(struct process *process)
{
    work_mounts_close(process, stuck.healthy, HEALTHY);
}

/* Without an open, so only an invalidation can end it. */
static void follow_healthy(struct process *process)
{
    uint8_t bytes[FILE_BYTES];
    size_t count = 0;
    do {
        sim_sleep_us(SIM_S / 10);
        enum gfs_err err =
            kernel_read(&process->caller, stuck.healthy, 0, bytes, sizeof(bytes), &count);
        work_mounts_ok(process, err, "read", HEALTHY);
    } while (!is_filled(bytes, count, stuck.letter));
}

static void check_healthy(const char *otherwise)
{
    uint32_t running = 0;
    work_mounts_spawn(0, follow_healthy, &running);
    work_mounts_wait(&running, HEALTHY_MAX_US, otherwise);
}

/* Changes their data without the missing server. */
static bool extend_lost(struct gfs *fs, uint64_t size_bytes)
{
    char path[PATH_BYTES];
    bool is_done = true;
    for (uint32_t i = 0; is_done && i < LOST_FILES; i++) {
        snprintf(path, sizeof(path), MOUNTS_DIR "/" LOST "%u", i);
        is_done = work_sessions_ok(gfs_truncate(fs, path, size_bytes), "truncate");
    }
    return is_done;
}

static void kill_server(void *node)
{
    sim_crash(node, false);
}

static void start_server(void *node)
{
    sim_boot(node);
}

static void start_readers(uint32_t *readers)
{
    for (uint64_t n = LOST_FILES + work_draw(LOST_FILES); n > 0; n--) {
        work_mounts_spawn(0, read_lost, readers);
    }
}

/* The mount drops no pages of a file with a stalled read. So the server is only silent at first,
 * and the invalidations are in the kernel before the reads stall. */
static void invalidate_before_stall(struct gfs *fs, struct sim_node *holder, uint32_t *readers)
{
    holder->paused_until_us = sim->now_us + RETURN_MAX_US;
    start_readers(readers);
    sim_sleep_us(SILENT_US);
    (void)extend_lost(fs, 3U << 19);
    sim_sleep_us(SILENT_US);
    sim_after(NULL, 0, "kill", kill_server, holder);
}

void work_mounts_stuck_play(struct gfs *fs)
{
    struct sim_node *holder = prepare(fs);
    if (holder == NULL) {
        return;
    }
    uint32_t readers = 0;
    work_mounts_run(0, open_healthy);
    if (sim->options.seed % EARLY_ONE_IN == 2) {
        invalidate_before_stall(fs, holder, &readers);
    } else {
        sim_after(NULL, 0, "kill", kill_server, holder);
        start_readers(&readers);
    }
    sim_sleep_us(work_draw(2 * SIM_S));
    check_healthy("readers of unavailable files hold up the reader of a healthy one");
    stuck.letter++;
    if (extend_lost(fs, 2U << 20) &&
        put(fs, MOUNTS_DIR "/" HEALTHY, sim->work->goal, stuck.letter)) {
        check_healthy("unavailable files hold up the invalidation of a healthy one");
    }
    sim_after(NULL, 0, "restart", start_server, holder);
    work_mounts_wait(&readers, RETURN_MAX_US, "a read hangs although its server is back");
    work_mounts_run(0, close_healthy);
}
