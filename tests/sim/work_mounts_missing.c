/*
 * Missing names and known attributes in the scene with mounts. A process looks for a name until its
 * mount can answer without the master. Then the name appears, and the very next call must find it.
 */
#include <fcntl.h>
#include <stdio.h>
#include <sys/stat.h>

#include "work_mounts.h"
#include "work_sessions.h"

#define ROUNDS_MAX      8U
#define PATH_BYTES      48U
#define PROBE_US        (40 * SIM_MS)
#define CUT_OFF_MAX_US  (600 * SIM_MS)
#define CONVERGE_MAX_US (10 * SIM_S)
#define SETTLE_US       (2500 * SIM_MS) /* a mount gets a name lease again after a change elsewhere */

struct round {
    struct process *process;
    struct gfs *fs; /* another client */
    char top[PATH_BYTES];
    char dir[2 * PATH_BYTES];
    char wanted[3 * PATH_BYTES], spare[3 * PATH_BYTES];
};

static uint32_t rounds;

static void expect(struct process *process, const char *path, bool exists)
{
    struct kernel_file *file = NULL;
    enum gfs_err err = kernel_open(&process->caller, path, O_RDONLY, &file);
    if (err != (exists ? GFS_OK : GFS_ERR_NOT_FOUND)) {
        sim_fail("the open of %s by caller %u on %s says %s, but it %s", path, process->caller.id,
                 sim->current->name, gfs_err_name(err), exists ? "exists" : "is missing");
    }
    work_mounts_close(process, file, path);
}

static void make_here(struct process *process, const char *path, uint32_t type)
{
    work_mounts_ok(process, kernel_make(&process->caller, path, type | 0777, NULL), "creation",
                   path);
}

/* The other client's calls may time out. */
static bool make_elsewhere(const struct round *round, const char *path, bool is_dir)
{
    char absolute[4 * PATH_BYTES];
    snprintf(absolute, sizeof(absolute), MOUNTS_DIR "/%s", path);
    return (is_dir ? gfs_mkdir_at(round->fs, 0, absolute, 0777, 0, NULL, NULL)
                   : gfs_mknod_at(round->fs, 0, absolute, S_IFREG | 0777, 0, NULL, NULL)) == GFS_OK;
}

static bool move_elsewhere(const struct round *round, const char *from, const char *to)
{
    char source[4 * PATH_BYTES], target[4 * PATH_BYTES];
    snprintf(source, sizeof(source), MOUNTS_DIR "/%s", from);
    snprintf(target, sizeof(target), MOUNTS_DIR "/%s", to);
    return gfs_rename_at(round->fs, 0, source, 0, target, 0, NULL) == GFS_OK;
}

static void probe(const struct round *round, const char *path, uint64_t for_us)
{
    for (uint64_t until_us = sim->now_us + for_us; sim->now_us < until_us;) {
        sim_sleep_us(work_draw(2 * PROBE_US));
        expect(round->process, path, false);
    }
}

static uint32_t count_links(struct process *process, struct kernel_file *file, const char *path)
{
    struct gfs_inode_attr attr = {0};
    work_mounts_ok(process, kernel_fstat(&process->caller, file, &attr), "fstat", path);
    return attr.nlink;
}

/* The mount's own changes show at once, also in what it has cached. */
static void change_here(const struct round *round, struct kernel_file *dir)
{
    struct process *process = round->process;
    uint32_t before = count_links(process, dir, round->dir);
    make_here(process, round->wanted, S_IFDIR);
    uint32_t after = count_links(process, dir, round->dir);
    kernel_reclaim(process->caller.kernel, 1000);
    expect(process, round->wanted, true);
    struct kernel_file *made = work_mounts_open(process, round->wanted, O_RDONLY);
    work_mounts_ok(process, kernel_remove(&process->caller, round->wanted), "removal",
                   round->wanted);
    if (after != before + 1 || count_links(process, dir, round->dir) != before ||
        count_links(process, made, round->wanted) != 0) {
        sim_fail("%s on %s shows an outdated number of links", round->dir, sim->current->name);
    }
    work_mounts_close(process, made, round->wanted);
    expect(process, round->wanted, false);
}

static void await_chmod(const struct round *round, struct kernel_file *dir)
{
    char absolute[4 * PATH_BYTES];
    struct gfs_inode_attr attr = {.struct_size = sizeof(attr), .mode = 0775};
    snprintf(absolute, sizeof(absolute), MOUNTS_DIR "/%s", round->dir);
    if (gfs_setattr_at(round->fs, 0, absolute, &attr, GFS_SET_MODE, NULL, NULL) != GFS_OK) {
        return;
    }
    for (uint64_t until_us = sim->now_us + CONVERGE_MAX_US; attr.mode != (S_IFDIR | 0775);
         sim_sleep_us(PROBE_US)) {
        if (sim->now_us > until_us) {
            sim_fail("the mode of %s stays outdated on %s", round->dir, sim->current->name);
        }
        work_mounts_ok(round->process, kernel_fstat(&round->process->caller, dir, &attr), "fstat",
                       round->dir);
    }
}

static void change_elsewhere(const struct round *round)
{
    if (work_draw(2)) { /* or the invalidation nearly always arrives before the next call */
        work_sessions_cut_off(sim->current, false, work_draw(CUT_OFF_MAX_US));
    }
    uint64_t kind = work_draw(4);
    if (kind == 0) {
        char moved[2 * PATH_BYTES];
        snprintf(moved, sizeof(moved), "%s/moved", round->top);
        if (move_elsewhere(round, round->dir, moved)) {
            expect(round->process, round->dir, false);
        }
        return;
    }
    if (kind == 1 ? move_elsewhere(round, round->spare, round->wanted)
                  : make_elsewhere(round, round->wanted, work_draw(2))) {
        /* After the invalidation, the next lease must not bring the miss back. */
        if (work_draw(3) == 0) {
            char other[4 * PATH_BYTES];
            snprintf(other, sizeof(other), "%s/other", round->dir);
            probe(round, other, SETTLE_US);
        }
        expect(round->process, round->wanted, true);
    }
}

static void play_round(struct round *round)
{
    struct process *process = round->process;
    make_here(process, round->top, S_IFDIR);
    make_here(process, round->dir, S_IFDIR);
    make_here(process, round->spare, S_IFIFO);
    struct kernel_file *dir = work_mounts_open(process, round->dir, O_RDONLY);
    if (work_draw(2)) {
        work_mounts_ok(process, kernel_list(&process->caller, dir), "readdir", round->dir);
    }
    probe(round, round->wanted, work_draw(4) == 0 ? SETTLE_US : 4 * PROBE_US);
    if (work_draw(2)) {
        kernel_reclaim(process->caller.kernel, 1000);
        expect(process, round->spare, true);
        change_here(round, dir);
    }
    if (work_draw(4) == 0) {
        await_chmod(round, dir);
    }
    expect(process, round->dir, true);
    change_elsewhere(round);
    work_mounts_close(process, dir, round->dir);
}

static void miss(struct process *process)
{
    struct round round = {.process = process, .fs = work_mounts_other_fs()};
    snprintf(round.top, sizeof(round.top), "missing/m%u/%u", process->mount, rounds++);
    snprintf(round.dir, sizeof(round.dir), "%s/d", round.top);
    snprintf(round.wanted, sizeof(round.wanted), "%s/wanted", round.dir);
    snprintf(round.spare, sizeof(round.spare), "%s/spare", round.dir);
    play_round(&round);
}

void work_mounts_miss(struct process *process)
{
    if (rounds < ROUNDS_MAX && work_draw(4) == 0) {
        miss(process);
    }
}

/* Beside other work a mount seldom has a name lease. */
void work_mounts_miss_alone(struct process *process)
{
    sim_sleep_us(SETTLE_US);
    miss(process);
}

/* Each mount has its own directory, so that it does not disturb the leases of the others. */
void work_mounts_miss_prepare(struct process *process)
{
    char path[PATH_BYTES];
    if (process->mount == 0) {
        make_here(process, "missing", S_IFDIR);
    }
    snprintf(path, sizeof(path), "missing/m%u", process->mount);
    make_here(process, path, S_IFDIR);
}
