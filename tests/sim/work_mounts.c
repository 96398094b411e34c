/* The mounts, processes and faults of the scene with mounts. See work_mounts.h. */
#include "work_mounts.h"

#include <assert.h>
#include <inttypes.h>
#include <stddef.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "sim_fault.h"
#include "work_sessions.h"

#define ROUNDS          150U  /* of all processes together */
#define CROWD           30U   /* processes on one mount, in some seeds */
#define BACKGROUND_MAX  4096U /* as in gfs-mount; each read-ahead of an unavailable file counts */
#define TIMEOUT_MS      3600000U
#define PACED_ONE_IN    3U
#define LIMITED_ONE_IN  11U
#define HIDDEN_ONE_IN   3U /* seeds whose last mount has callers without a thread id */
#define LOCKS_ONE_IN    3U
#define ASYNC_ONE_IN    5U /* seeds whose mounts have `async` or `writeback` */
#define FAULTS_MAX      4U
#define FAULT_MAX_US    (2 * SIM_S)
#define PLAY_MAX_US     (120 * SIM_S)
#define CONVERGE_MAX_US (10 * SIM_S)
#define STEP_US         (20 * SIM_MS)

struct mount {
    struct sim_node *node;
    struct kernel *kernel;
};

struct spawned {
    struct process process;
    process_fn *fn;
    uint32_t *running;
};

static process_fn *const KINDS[] = {
    work_mounts_turn,        work_mounts_turn,         work_mounts_lock,
    work_mounts_log,         work_mounts_log,          work_mounts_replace_file,
    work_mounts_replace_dir, work_mounts_replace_link, work_mounts_race_create,
    work_mounts_interrupt,   work_mounts_miss,         work_mounts_miss,
};

static struct {
    struct mount mounts[MOUNTS_COUNT];
    struct gfs *fs;       /* of the scene */
    struct gfs *observer; /* caches nothing */
    process_fn *kinds[2]; /* few, so that processes meet */
    uint32_t rounds_left;
    bool restarts; /* of daemons */
    uint32_t faults_left;
    uint32_t callers;
    uint32_t reclaim_per_mille; /* of rounds */
    uint64_t think_us;
    bool async_close, async, writeback;
} play;

/* ---- processes ---- */

static void on_kill(struct sim_event *event)
{
    struct process *process = (struct process *)((char *)event - offsetof(struct process, kill));
    kernel_kill(&process->caller);
}

static void process_main(void *take_spawned)
{
    struct spawned *spawned = take_spawned;
    spawned->fn(&spawned->process);
    work_mounts_spare(&spawned->process);
    (*spawned->running)--;
    free(spawned);
}

void work_mounts_spawn(uint32_t mount, process_fn *fn, uint32_t *running)
{
    struct spawned *spawned = calloc(1, sizeof(*spawned));
    assert(spawned != NULL);
    spawned->process.caller.kernel = play.mounts[mount].kernel;
    spawned->process.caller.id = ++play.callers;
    spawned->process.kill.fn = on_kill;
    spawned->process.kill.what = "kill";
    spawned->process.mount = mount;
    spawned->fn = fn;
    spawned->running = running;
    (*running)++;
    sim_begin_in_kernel(sim_spawn(play.mounts[mount].node, "process", process_main, spawned));
}

void work_mounts_wait(const uint32_t *running, uint64_t limit_us, const char *otherwise)
{
    uint64_t until_us = sim->now_us + limit_us;
    while (*running > 0) {
        if (sim->now_us > until_us) {
            sim_task_dump();
            sim_fail("%s", otherwise);
        }
        sim_sleep_us(STEP_US);
    }
}

void work_mounts_run(uint32_t mount, process_fn *fn)
{
    uint32_t running = 0;
    work_mounts_spawn(mount, fn, &running);
    work_mounts_wait(&running, PLAY_MAX_US, "a mount hangs without any load");
}

void work_mounts_endanger(struct process *process)
{
    sim_schedule(&process->kill, NULL, work_draw(100 * SIM_MS >> work_draw(6)));
}

void work_mounts_spare(struct process *process)
{
    sim_cancel(&process->kill);
}

struct gfs *work_mounts_fs(uint32_t mount)
{
    return kernel_fs(play.mounts[mount].kernel);
}

struct gfs *work_mounts_other_fs(void)
{
    return play.fs;
}

bool work_mounts_has_hidden(uint32_t mount)
{
    return mount == MOUNTS_COUNT - 1 && sim->options.seed % HIDDEN_ONE_IN == 0;
}

void work_mounts_think(void)
{
    sim_sleep_us(work_draw(play.think_us));
}

bool work_mounts_ok(const struct process *process, enum gfs_err err, const char *what,
                    const char *path)
{
    if (err != GFS_OK && (err != GFS_ERR_CANCELLED || !process->caller.is_killed)) {
        sim_fail("%s of %s by caller %u on %s says %s", what, path, process->caller.id,
                 sim->current->name, gfs_err_name(err));
    }
    return err == GFS_OK && !process->caller.is_killed;
}

struct kernel_file *work_mounts_open(struct process *process, const char *path, int flags)
{
    struct kernel_file *file = NULL;
    if (!work_mounts_ok(process, kernel_open(&process->caller, path, flags, &file), "open", path)) {
        work_mounts_close(process, file, path);
        return NULL;
    }
    return file;
}

void work_mounts_close(struct process *process, struct kernel_file *file, const char *path)
{
    if (file != NULL) {
        work_mounts_ok(process, kernel_close(&process->caller, file), "close", path);
    }
}

static void run_rounds(struct process *process)
{
    while (play.rounds_left > 0) {
        play.rounds_left--;
        work_mounts_think();
        play.kinds[work_draw(2)](process);
        work_mounts_spare(process);
        if (process->caller.is_killed) {
            process->caller.is_killed = false;
            process->caller.id = ++play.callers;
        }
        if (sim_chance(SIM_STREAM_WORK, play.reclaim_per_mille)) {
            kernel_reclaim(process->caller.kernel, 500);
        }
    }
}

/* ---- mounts ---- */

static void mount_main(struct process *process)
{
    struct mount *mount = &play.mounts[process->mount];
    struct gfs *fs = NULL;
    static const struct gfs_options library = {.timeout_ms = TIMEOUT_MS, .server_timeout_ms = 1000};
    struct vfs_options options = {.root.struct_size = sizeof(options.root),
                                  .root_path = MOUNTS_DIR,
                                  .async_close = play.async_close,
                                  .async = play.async,
                                  .writeback = play.writeback,
                                  .memory_bytes = 2U << 20,
                                  .read_ahead_bytes = 4 * KERNEL_PAGE_BYTES,
                                  .names_max = work_draw(4) == 0 ? 4 : 1000,
                                  .threads = 1 + (uint32_t)work_draw(4)};
    const struct kernel_options kernel = {.checks_permissions = work_draw(4) > 0,
                                          .has_parallel_lookups = work_draw(2) == 0,
                                          .is_recent = work_draw(2) == 0,
                                          .bypasses_all = work_mounts_has_hidden(process->mount),
                                          .cannot_expire = work_draw(5) == 0,
                                          .background_max = process->mount == 0
                                                                ? BACKGROUND_MAX
                                                                : 2 + (uint32_t)work_draw(5),
                                          .read_ahead_pages = 1U << work_draw(5),
                                          .daemon_threads = 1 + (uint32_t)work_draw(3),
                                          .late_per_mille = 100 * (uint32_t)work_draw(3),
                                          .successor = play.restarts ? &library : NULL};
    if (gfs_connect(sim_masters(), &library, &fs) != GFS_OK ||
        gfs_whoami(fs, &options.identity) != GFS_OK ||
        gfs_stat_at(fs, 0, MOUNTS_DIR, &options.root, NULL) != GFS_OK) {
        sim_fail("mounting failed: %s", gfs_last_error());
    }
    options.acts_for_callers = !options.identity.is_proven;
    mount->kernel = kernel_mount(fs, &options, &kernel);
}

static void unmount_main(struct process *process)
{
    struct mount *mount = &play.mounts[process->mount];
    if (play.async) {
        work_mounts_replay_before_unmount(process);
    }
    kernel_unmount(mount->kernel);
    gfs_disconnect(kernel_fs(mount->kernel));
}

void work_mounts_check_cached(struct process *process, const char *path)
{
    char absolute[64];
    snprintf(absolute, sizeof(absolute), MOUNTS_DIR "/%s", path);
    for (uint64_t until_us = sim->now_us + CONVERGE_MAX_US;; sim_sleep_us(10 * STEP_US)) {
        struct gfs_inode_attr real = {.struct_size = sizeof(real)};
        struct gfs_inode_attr shown = real;
        enum gfs_err real_err = gfs_stat_at(play.observer, 0, absolute, &real, NULL);
        enum gfs_err err = kernel_stat(&process->caller, path, &shown);
        if (err == real_err && shown.inode == real.inode && shown.size_bytes == real.size_bytes &&
            shown.mode == real.mode) {
            return;
        }
        if (sim->now_us > until_us) {
            sim_fail("%s stays outdated on %s: %s, inode %" PRIu64 ", %" PRIu64
                     " bytes, mode %o instead of %s, %" PRIu64 ", %" PRIu64 ", %o",
                     path, sim->current->name, gfs_err_name(err), shown.inode, shown.size_bytes,
                     shown.mode, gfs_err_name(real_err), real.inode, real.size_bytes, real.mode);
        }
    }
}

static void check_end(struct process *process)
{
    const struct worker worker = {.node = sim->current};
    play.observer = work_connect(&worker);
    work_mounts_names_check_end(process);
    work_mounts_data_check_end(process);
    gfs_disconnect(play.observer);
}

/* ---- faults ---- */

static void restart(void *node)
{
    sim_boot(node);
}

/* A mount is never paused: its kernel would stand still too. */
static void on_fault(void *arg)
{
    if (play.rounds_left == 0 || play.faults_left == 0) {
        return;
    }
    play.faults_left--;
    uint64_t for_us = work_draw(FAULT_MAX_US);
    const struct sim_node *mount = play.mounts[work_draw(MOUNTS_COUNT)].node;
    struct sim_node *server = sim_server((uint32_t)work_draw(sim->server_count));
    uint64_t kind = work_draw(6);
    if (kind < 2 && !play.async_close) { /* which promises less after a restart */
        work_sessions_fault_master(for_us);
    } else if (kind == 2 && server->up) {
        sim_crash(server, work_draw(2));
        sim_after(NULL, for_us, "restart", restart, server);
    } else if (kind == 3) {
        work_sessions_cut_off(mount, work_draw(2), for_us);
    } else if (kind == 4) {
        sim_fault_slow(sim_master()->index, mount->index);
    } else {
        sim_net_break_one();
    }
    sim_after(NULL, for_us + work_draw(SIM_S), "fault", on_fault, NULL);
}

/* ---- the scene ---- */

static void draw_play(void)
{
    const size_t kinds = sizeof(KINDS) / sizeof(KINDS[0]);
    play.kinds[0] = KINDS[work_draw(kinds)];
    play.kinds[1] = work_draw(2) ? KINDS[work_draw(kinds)] : play.kinds[0];
    play.rounds_left = ROUNDS;
    play.faults_left = sim->options.no_faults ? 0 : (uint32_t)work_draw(FAULTS_MAX + 1);
    play.reclaim_per_mille = 50 * (uint32_t)work_draw(4);
    play.think_us = 100 * SIM_MS >> work_draw(6);
    play.async_close = work_draw(5) == 0;
    play.async = sim->options.seed % ASYNC_ONE_IN == 0 ||
                 (sim->options.faults != NULL && strstr(sim->options.faults, "async") != NULL);
    play.async_close |= play.async;
    play.restarts = sim->options.faults != NULL && strstr(sim->options.faults, "restart") != NULL;
    play.writeback = play.async && !play.restarts && work_draw(8) > 0; /* a crash loses its log */
}

void work_mounts_play(struct gfs *fs)
{
    if (sim->client_count + MOUNTS_COUNT > SIM_CLIENTS_MAX ||
        !work_sessions_ok(gfs_mkdir_at(fs, 0, MOUNTS_DIR, 0777, 0, NULL, NULL), "mkdir")) {
        return;
    }
    draw_play();
    if (sim->options.seed % PACED_ONE_IN == 1) { /* long name leases, as among many mounts */
        struct gfs_option_change change;
        (void)work_sessions_ok(gfs_set_option(fs, "session_renewals_per_s", "1", &change), "set");
    }
    play.fs = fs;
    for (uint32_t i = 0; i < MOUNTS_COUNT; i++) {
        play.mounts[i].node = work_sessions_add_node();
        sim_after(NULL, 0, "start", restart, play.mounts[i].node);
        sim_sleep_us(STEP_US);
        work_mounts_run(i, mount_main);
        work_mounts_run(i, work_mounts_data_prepare);
        work_mounts_run(i, work_mounts_miss_prepare);
    }
    work_mounts_run(0, work_mounts_names_prepare);
    bool is_limited = sim->options.seed % LIMITED_ONE_IN == 0;
    if (is_limited) {
        work_rates_set(fs, 0, 100 + work_draw(400), 1U << 20);
    }
    uint32_t running = 0;
    for (uint32_t i = 0; i < MOUNTS_COUNT; i++) {
        for (uint64_t n = work_draw(12) == 0 ? CROWD : 1 + work_draw(4); n > 0; n--) {
            work_mounts_spawn(i, run_rounds, &running);
        }
        if (play.restarts) {
            work_mounts_spawn(i, work_mounts_restart, &running);
        }
    }
    sim_after(NULL, work_draw(SIM_S), "fault", on_fault, NULL);
    work_mounts_wait(&running, PLAY_MAX_US, "a process on a mount hangs");
    for (uint32_t i = 0; i < MOUNTS_COUNT; i++) {
        kernel_stop_starving(play.mounts[i].kernel);
        work_mounts_run(i, check_end);
    }
    if (is_limited) {
        work_rates_set(fs, 0, 0, 0);
    }
    work_mounts_run(0, work_mounts_release_late);
    work_mounts_run(MOUNTS_COUNT - 1, work_mounts_zero_late);
    if (play.restarts) {
        work_mounts_crash_play();
    }
    work_mounts_run(0, work_mounts_miss_alone);
    work_mounts_run(0, work_mounts_reopen);
    if (work_draw(4) == 0) {
        work_mounts_stuck_play(fs);
    }
    if (sim->options.seed % LOCKS_ONE_IN == 2) {
        work_mounts_locks_play();
    }
    if (play.async) {
        work_mounts_writeback_play();
        work_mounts_replay_play(fs);
    }
    bool kills = play.async && !sim->options.no_faults && work_draw(3) == 0;
    for (uint32_t i = kills; i < MOUNTS_COUNT; i++) {
        work_mounts_run(i, unmount_main);
    }
    if (kills) {
        work_mounts_replay_kill(fs, play.mounts[0].node);
    }
}
