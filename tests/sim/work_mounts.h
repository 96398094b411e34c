/*
 * work_mounts: a scene (work_scene.c) with faults of its own. Processes on three mounts
 * (sim_kernel.h) share files and names, while masters and chunkservers restart, links fail and
 * processes are killed. No fault outlasts a session, so no call may fail.
 *
 *   work_mounts.c        the mounts, their processes, the faults, the end
 *   work_mounts_data.c   close-to-open and lock hand-over of data and size; followers of a log
 *   work_mounts_names.c  close-to-open of names; races of O_CREAT; interrupted changes
 *   work_mounts_missing.c  missing names and attributes that a daemon answers by itself
 *   work_mounts_reopen.c  opens under a delegation
 *   work_mounts_stuck.c  unavailable files hold up nobody else
 *   work_mounts_replay.c changes that have returned survive the death of leaders
 *   work_mounts_writeback.c  write delegations of directories and files
 *   work_mounts_restart.c  crashes and upgrades of the daemons
 */
#ifndef TESTS_SIM_WORK_MOUNTS_H
#define TESTS_SIM_WORK_MOUNTS_H

#include "sim_kernel.h"
#include "work.h"

#define MOUNTS_DIR   "/mounts"
#define MOUNTS_COUNT 3U

struct process {
    struct kernel_caller caller;
    struct sim_event kill; /* scheduled: it is mortal */
    uint32_t mount;
};

typedef void process_fn(struct process *process);

/* Starts a process on that mount. `running` counts it until it ends. */
void work_mounts_spawn(uint32_t mount, process_fn *fn, uint32_t *running);
/* Runs one to its end. */
void work_mounts_run(uint32_t mount, process_fn *fn);
/* Fails the seed, with `otherwise`, unless *running drops to 0 within that time. */
void work_mounts_wait(const uint32_t *running, uint64_t limit_us, const char *otherwise);
/* The process may be killed from now on, until the end of its round or work_mounts_spare. */
void work_mounts_endanger(struct process *process);
void work_mounts_spare(struct process *process);
/* True for GFS_OK. Fails the seed on any error but the interruption of a killed process. */
bool work_mounts_ok(const struct process *process, enum gfs_err err, const char *what,
                    const char *path);
/* NULL: the process is killed. */
struct kernel_file *work_mounts_open(struct process *process, const char *path, int flags);
void work_mounts_close(struct process *process, struct kernel_file *file, const char *path);
struct gfs *work_mounts_fs(uint32_t mount);
/* A client on a machine without a mount. */
struct gfs *work_mounts_other_fs(void);
/* Whether those who use the log on that mount have no thread id. */
bool work_mounts_has_hidden(uint32_t mount);
/* A short time. */
void work_mounts_think(void);
/* Without an open, the mount must soon show what the cluster has at this path. */
void work_mounts_check_cached(struct process *process, const char *path);

/* Each kind of work has rounds, which many processes run at once. */
void work_mounts_data_prepare(struct process *process);
void work_mounts_turn(struct process *process);
void work_mounts_lock(struct process *process);
void work_mounts_log(struct process *process);
void work_mounts_release_late(struct process *process);
void work_mounts_zero_late(struct process *process);
void work_mounts_data_check_end(struct process *process);

void work_mounts_names_prepare(struct process *process);
void work_mounts_replace_file(struct process *process);
void work_mounts_replace_dir(struct process *process);
void work_mounts_replace_link(struct process *process);
void work_mounts_race_create(struct process *process);
void work_mounts_interrupt(struct process *process);
void work_mounts_names_check_end(struct process *process);

void work_mounts_miss_alone(struct process *process);
void work_mounts_miss_prepare(struct process *process);
void work_mounts_miss(struct process *process);
/* REQUIRES: no other work runs. */
void work_mounts_reopen(struct process *process);

/* The next three have faults of their own, and use these. */
void work_mounts_allow_faults(bool allows);
void work_mounts_tempt_fate(void);
bool work_mounts_has_had_fault(void);
/* Without a mount, until the cluster answers. A missing name has inode 0. */
struct gfs_inode_attr work_mounts_observe(uint64_t base, const char *path);
void work_mounts_locks_play(void);
/* For mounts with `async` or `writeback`. */
void work_mounts_writeback_play(void);
void work_mounts_replay_play(struct gfs *fs);
/* These follow it. The second kills the first mount, whose machine this is. */
void work_mounts_replay_before_unmount(struct process *process);
void work_mounts_replay_kill(struct gfs *fs, struct sim_node *mount);

/* Runs beside the rounds. */
void work_mounts_restart(struct process *process);

/* Without other faults. */
void work_mounts_crash_play(void);
void work_mounts_stuck_play(struct gfs *fs);

#endif
