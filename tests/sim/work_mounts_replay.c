/*
 * The options `async` and `writeback` under failovers, in the scene with mounts.
 *
 * One process on each mount, and a client without a session, change two directories. The leader
 * dies just after some of these changes, and sometimes again while they are sent again. No change
 * may be lost or made twice. In the end a mount may die together with the leader.
 */
#include <fcntl.h>
#include <inttypes.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/stat.h>

#include "master/core/service/core.h"
#include "master/fs/sessions/sessions.h"
#include "master/fs/sessions/sessions_module.h"
#include "sim_fault.h"
#include "work_mounts.h"
#include "work_sessions.h"

#define TOP            "replay"
#define SLOTS          6U /* names that only one mount uses */
#define TOKENS         2U /* names that all compete for */
#define REGISTERS      8U /* files whose mode all set in turn */
#define ROUNDS         40U
#define FAULTS_MAX     4U
#define LAST_NAMES     12U
#define PATH_BYTES     64U
#define FILE_BYTES     100U
#define PLAY_MAX_US    (120 * SIM_S)
#define UNHELD_MAX_US  (10 * SIM_S)
#define STALL_US       (200 * SIM_MS)
#define AMBUSH_STEP_US 500U
#define AMBUSH_STEPS   8000U

static struct {
    struct gfs_inode_attr slots[MOUNTS_COUNT][SLOTS]; /* inode 0: the name is free */
    bool is_taken[TOKENS];
    uint32_t modes[REGISTERS]; /* 0: never set */
    bool is_setting_mode;
    uint32_t faults_left;
    bool is_fault_due, has_had_fault;
    uint32_t ambush_steps;
    uint32_t made_count; /* of the last names */
} replay;

/* A path for libgfs. The one for a mount is a part of it. */
struct full_path {
    char text[PATH_BYTES];
};

static struct full_path path_of(const char *kind, uint32_t owner, uint32_t index)
{
    struct full_path path;
    snprintf(path.text, sizeof(path.text), MOUNTS_DIR "/" TOP "/%c/%s%u.%u",
             (strcmp(kind, "last") == 0 ? 'c' : 'a') + index % 2, kind, owner, index);
    return path;
}

static const char *on_mount(const struct full_path *path)
{
    return path->text + sizeof(MOUNTS_DIR);
}

struct gfs_inode_attr work_mounts_observe(uint64_t base, const char *path)
{
    for (;;) {
        struct gfs_inode_attr attr = {.struct_size = sizeof(attr)};
        enum gfs_err err = gfs_stat_at(work_mounts_other_fs(), base, path, &attr, NULL);
        if (err == GFS_ERR_NOT_FOUND || err == GFS_ERR_STALE_HANDLE ||
            work_sessions_ok(err, "stat")) {
            return attr;
        }
    }
}

/* ---- faults ---- */

static void restart(void *node)
{
    sim_boot(node);
}

static void crash_leader(void)
{
    struct sim_node *master = sim_master();
    if (master->up) {
        sim_crash(master, work_draw(2));
        sim_after(NULL, work_draw(300 * SIM_MS), "restart", restart, master);
    }
}

/* A mount has just sent it changes. */
static bool is_replaying(const struct service *service)
{
    const struct write_holder *holder = service_write_delegations(service)->holders;
    for (; holder != NULL; holder = holder->hh.next) {
        if (holder->count > 0 && holder->sequence != 0) {
            return true;
        }
    }
    return false;
}

static void ambush(void *arg)
{
    const struct service *service = sim_service_of(sim_master());
    if (service != NULL && is_replaying(service)) {
        replay.ambush_steps = 0;
        crash_leader();
    }
    if (replay.ambush_steps > 0) {
        replay.ambush_steps--;
        sim_after(NULL, AMBUSH_STEP_US, "ambush", ambush, NULL);
    }
}

static void on_fault(void *arg)
{
    replay.is_fault_due = false;
    replay.has_had_fault = true;
    if (work_draw(3) == 0) {
        work_sessions_fault_master(work_draw(2 * SIM_S));
        return;
    }
    crash_leader();
    if (replay.ambush_steps == 0 && work_draw(2) == 0) {
        replay.ambush_steps = AMBUSH_STEPS;
        ambush(NULL);
    }
}

static void break_connection(void *arg)
{
    sim_net_break_one();
}

void work_mounts_tempt_fate(void)
{
    if (replay.faults_left > 0 && !replay.is_fault_due && work_draw(16) == 0) {
        replay.faults_left--;
        replay.is_fault_due = true;
        /* While the journal stalls, the changes of several mounts are pending together. */
        uint64_t stall_us = work_draw(2) * STALL_US;
        for (uint32_t i = 0; stall_us > 0 && i < sim->master_count; i++) {
            sim_master_at(i)->disk->stall_until_us = sim->now_us + stall_us;
        }
        sim_after(NULL, work_draw(stall_us + 5 * SIM_MS), "fault", on_fault, NULL);
    }
    if (!sim->options.no_faults && work_draw(4) == 0) {
        sim_after(NULL, work_draw(3 * SIM_MS), "break", break_connection, NULL);
    }
}

void work_mounts_allow_faults(bool allows)
{
    replay.faults_left = allows && !sim->options.no_faults ? FAULTS_MAX : 0;
    replay.ambush_steps = 0;
}

bool work_mounts_has_had_fault(void)
{
    return replay.has_had_fault;
}

/* ---- checks ---- */

/* It looks into the leader, because a request would recall the delegations. */
static void check_sent(uint32_t mount, const char *after)
{
    const struct service *service = sim_service_of(sim_master());
    for (uint32_t i = 0; service != NULL && i < SLOTS; i++) {
        const struct full_path path = path_of("slot", mount, i);
        struct ns_resolved at;
        ns_resolve(service_ns(service), path.text, strlen(path.text), &at);
        if ((at.inode != NULL ? inode_id(at.inode) : 0) != replay.slots[mount][i].inode) {
            sim_fail("the master lacks a change of %s after %s", path.text, after);
        }
    }
}

/* The master replaces the time of a delegated change that is a minute off its own clock. */
static bool has_its_mtime(const struct gfs_inode_attr *real, const struct gfs_inode_attr *wanted)
{
    return (real->mtime_s == wanted->mtime_s && real->mtime_ns == wanted->mtime_ns) ||
           (sim_fault_clock_has_jumped() &&
            llabs(real->mtime_s - wanted->mtime_s) * 1000 >= NS_CLOCK_SKEW_MS);
}

static void check_slot(uint32_t mount, uint32_t index)
{
    const struct full_path path = path_of("slot", mount, index);
    const struct gfs_inode_attr *wanted = &replay.slots[mount][index];
    const struct gfs_inode_attr real = work_mounts_observe(0, path.text);
    bool is_same = real.inode == wanted->inode;
    if (is_same && real.inode != 0) {
        is_same = real.mode == wanted->mode && real.size_bytes == wanted->size_bytes &&
                  (real.size_bytes == FILE_BYTES || has_its_mtime(&real, wanted));
    }
    if (!is_same) {
        sim_fail("%s is inode %" PRIu64 ", mode %o, %" PRIu64 " bytes; its mount made %" PRIu64
                 ", %o, %" PRIu64 ", or another mtime",
                 path.text, real.inode, real.mode, real.size_bytes, wanted->inode, wanted->mode,
                 wanted->size_bytes);
    }
}

/* ---- the work of a mount ---- */

static void write_file(struct process *process, struct kernel_file *file, const char *path)
{
    static const uint8_t BYTES[FILE_BYTES] = {1};
    work_mounts_ok(process, kernel_write(&process->caller, file, 0, BYTES, FILE_BYTES), "write",
                   path);
}

static void make_slot(struct process *process, const char *path, struct gfs_inode_attr *ret_attr)
{
    static const uint32_t MODES[] = {S_IFDIR | 0777, S_IFIFO | 0666};
    struct kernel_caller *caller = &process->caller;
    *ret_attr = (struct gfs_inode_attr){.struct_size = sizeof(*ret_attr)};
    if (work_draw(2) == 0) {
        work_mounts_ok(process, kernel_make(caller, path, MODES[work_draw(2)], NULL), "make", path);
        work_mounts_ok(process, kernel_stat(caller, path, ret_attr), "stat", path);
        return;
    }
    struct kernel_file *file = work_mounts_open(process, path, O_WRONLY | O_CREAT | O_EXCL);
    if (work_draw(3) == 0) {
        write_file(process, file, path);
    }
    if (work_draw(2) == 0) {
        work_mounts_ok(process, kernel_fchmod(caller, file, 0666 | work_draw(2)), "fchmod", path);
    }
    work_mounts_ok(process, kernel_fstat(caller, file, ret_attr), "fstat", path);
    work_mounts_close(process, file, path);
}

/* Its data must be durable first, even while it is open. */
static void rename_written(struct process *process, const char *from, const char *to,
                           struct gfs_inode_attr *inout_attr)
{
    struct kernel_file *file = work_mounts_open(process, from, O_WRONLY);
    write_file(process, file, from);
    inout_attr->size_bytes = FILE_BYTES;
    work_mounts_ok(process, kernel_rename(&process->caller, from, to), "rename", from);
    if (work_mounts_observe(inout_attr->inode, "").size_bytes != FILE_BYTES) {
        sim_fail("%s was renamed before its data was durable", from);
    }
    work_mounts_close(process, file, to);
}

static void change_slot(struct process *process)
{
    uint32_t from_index = (uint32_t)work_draw(SLOTS);
    uint32_t to_index = (uint32_t)work_draw(SLOTS);
    const struct full_path from_path = path_of("slot", process->mount, from_index);
    const struct full_path to_path = path_of("slot", process->mount, to_index);
    const char *from = on_mount(&from_path);
    const char *to = on_mount(&to_path);
    struct gfs_inode_attr *source = &replay.slots[process->mount][from_index];
    struct gfs_inode_attr *target = &replay.slots[process->mount][to_index];
    if (source->inode == 0) {
        make_slot(process, from, source);
        return;
    }
    if (source == target ||
        (target->inode != 0 && (S_ISDIR(source->mode) || S_ISDIR(target->mode)))) {
        work_mounts_ok(process, kernel_remove(&process->caller, from), "remove", from);
        source->inode = 0;
        return;
    }
    if (S_ISREG(source->mode) && work_draw(6) == 0) {
        rename_written(process, from, to, source);
    } else {
        work_mounts_ok(process, kernel_rename(&process->caller, from, to), "rename", from);
    }
    *target = *source;
    source->inode = 0;
}

static void hold_token(uint32_t index)
{
    if (replay.is_taken[index]) {
        sim_fail("two clients have created the same name");
    }
    replay.is_taken[index] = true;
    work_mounts_tempt_fate();
    sim_sleep_us(work_draw(10 * SIM_MS));
    replay.is_taken[index] = false;
}

static void take_token(struct process *process)
{
    uint32_t index = (uint32_t)work_draw(TOKENS);
    const struct full_path path = path_of("token", 0, index);
    const char *name = on_mount(&path);
    enum gfs_err err = kernel_make(&process->caller, name, S_IFIFO | 0666, NULL);
    if (err != GFS_ERR_EXISTS && work_mounts_ok(process, err, "mkfifo", name)) {
        hold_token(index);
        work_mounts_ok(process, kernel_remove(&process->caller, name), "remove", name);
    }
}

static void set_mode(struct process *process, struct kernel_file *const files[REGISTERS])
{
    if (replay.is_setting_mode) {
        return;
    }
    /* Each is used for a while only, so that a wrong order of its last changes stays visible. */
    uint32_t index = replay.faults_left * 2 % REGISTERS + (uint32_t)work_draw(2);
    uint32_t mode = 0600 | (uint32_t)work_draw(0100);
    replay.is_setting_mode = true;
    work_mounts_ok(process, kernel_fchmod(&process->caller, files[index], mode), "fchmod", TOP);
    replay.modes[index] = mode;
    replay.is_setting_mode = false;
}

static void sync_mount(struct process *process, struct kernel_file *file)
{
    struct kernel_caller *caller = &process->caller;
    if (work_draw(2) == 0) {
        work_mounts_ok(process, kernel_fsync(caller, file, false), "fsync", TOP);
        check_sent(process->mount, "an fsync");
        return;
    }
    enum gfs_lock_type type = work_draw(2) ? GFS_LOCK_SHARED : GFS_LOCK_EXCLUSIVE;
    work_mounts_ok(process, kernel_lock(caller, file, type, true), "lock", TOP);
    change_slot(process);
    work_mounts_ok(process, kernel_lock(caller, file, GFS_LOCK_NONE, true), "unlock", TOP);
    check_sent(process->mount, "an unlock");
}

static void run_mount(struct process *process)
{
    struct kernel_file *files[REGISTERS];
    for (uint32_t i = 0; i < REGISTERS; i++) {
        const struct full_path path = path_of("mode", 0, i);
        files[i] = work_mounts_open(process, on_mount(&path), O_RDONLY);
    }
    const struct full_path own_path = path_of("own", process->mount, 0);
    struct kernel_file *own = work_mounts_open(process, on_mount(&own_path), O_RDWR | O_CREAT);
    for (uint32_t round = 0; round < ROUNDS; round++) {
        uint64_t kind = work_draw(16);
        if (kind < 3) {
            take_token(process);
        } else if (kind < 6) {
            set_mode(process, files);
        } else if (kind == 6) {
            sync_mount(process, own);
        } else {
            change_slot(process);
        }
        work_mounts_tempt_fate();
        sim_sleep_us(work_draw(4) == 0 ? work_draw(60 * SIM_MS) : 0);
    }
    work_mounts_ok(process, kernel_fsync(&process->caller, own, false), "fsync", TOP);
    work_mounts_close(process, own, TOP);
    for (uint32_t i = 0; i < REGISTERS; i++) {
        work_mounts_close(process, files[i], TOP);
    }
}

/* It needs no reclaim, and so is the first to reach a new leader. */
static void run_rival(struct gfs *fs, const uint32_t *running)
{
    while (*running > 0) {
        uint32_t index = (uint32_t)work_draw(TOKENS);
        const struct full_path path = path_of("token", 0, index);
        enum gfs_err err = gfs_mknod_at(fs, 0, path.text, S_IFIFO | 0666, 0, NULL, NULL);
        if (err == GFS_OK) {
            hold_token(index);
            work_sessions_ok(gfs_remove_at(fs, 0, path.text, 0, NULL), "remove");
        } else if (err != GFS_ERR_EXISTS) {
            work_sessions_ok(err, "mkfifo");
        }
        sim_sleep_us(work_draw(100 * SIM_MS));
    }
}

/* ---- a mount and the leader die together ---- */

static void make_last_names(struct process *process)
{
    work_mounts_ok(process, kernel_make(&process->caller, TOP "/c", S_IFDIR | 0777, NULL), "mkdir",
                   TOP);
    work_mounts_ok(process, kernel_make(&process->caller, TOP "/d", S_IFDIR | 0777, NULL), "mkdir",
                   TOP);
    sim_sleep_us(work_draw(200 * SIM_MS)); /* for the delegations */
    for (uint32_t i = 0; i < LAST_NAMES; i++) {
        const struct full_path path = path_of("last", 0, i);
        const char *name = on_mount(&path);
        work_mounts_ok(process, kernel_make(&process->caller, name, S_IFDIR | 0777, NULL), "mkdir",
                       name);
        replay.made_count++;
    }
}

static void kill_both(void *node)
{
    sim_crash(node, true);
    crash_leader();
}

/* Returns how many of the last names exist. */
static uint32_t check_prefix(uint32_t seen_count)
{
    uint32_t count = 0;
    for (uint32_t i = 0; i < LAST_NAMES; i++) {
        const struct full_path path = path_of("last", 0, i);
        bool is_there = work_mounts_observe(0, path.text).inode != 0;
        if (is_there && count < i) {
            sim_fail("%s has outlived an earlier change", path.text);
        }
        if (!is_there && i < seen_count) {
            sim_fail("%s was seen, and then lost", path.text);
        }
        count += is_there;
    }
    return count;
}

/* Returns how long that took. */
static uint64_t make_patiently(struct gfs *fs, const char *path)
{
    uint64_t began_us = sim->now_us;
    while (gfs_mkdir(fs, path, 0777, true) != GFS_OK) {
        if (sim->now_us - began_us > PLAY_MAX_US) {
            sim_fail("%s cannot be made: %s", path, gfs_last_error());
        }
    }
    return sim->now_us - began_us;
}

void work_mounts_replay_kill(struct gfs *fs, struct sim_node *mount)
{
    uint32_t running = 0;
    uint32_t seen_count = 0;
    work_mounts_spawn(0, make_last_names, &running);
    for (uint64_t until = 1 + work_draw(LAST_NAMES); replay.made_count < until;) {
        sim_sleep_us(AMBUSH_STEP_US);
    }
    if (work_draw(4) == 0) {
        uint32_t count = replay.made_count;
        const struct full_path path = path_of("last", 0, count - 1);
        seen_count = work_mounts_observe(0, path.text).inode != 0 ? count : 0;
    }
    sim_after(NULL, 0, "kill", kill_both, mount);
    sim_sleep_us(SIM_MS);
    uint64_t killed_us = sim->now_us;
    if (make_patiently(fs, "/unheld") > UNHELD_MAX_US) {
        sim_fail("a dead mount holds back a directory that it did not change");
    }
    if (check_prefix(seen_count) < replay.made_count && sim->now_us - killed_us < UNHELD_MAX_US) {
        sim_fail("a name was missing while its session could still send it");
    }
}

/* ---- unmounting ---- */

void work_mounts_replay_before_unmount(struct process *process)
{
    for (uint32_t i = 0; i < 4; i += 2) { /* the first asks for the directory */
        const struct full_path path = path_of("unmounted", process->mount, i);
        const char *name = on_mount(&path);
        work_mounts_ok(process, kernel_make(&process->caller, name, S_IFDIR | 0777, NULL), "mkdir",
                       name);
    }
}

/* ---- the scene ---- */

static void prepare(struct process *process)
{
    static const char *const DIRS[] = {TOP, TOP "/a", TOP "/b"};
    for (size_t i = 0; i < sizeof(DIRS) / sizeof(DIRS[0]); i++) {
        work_mounts_ok(process, kernel_make(&process->caller, DIRS[i], S_IFDIR | 0777, NULL),
                       "mkdir", DIRS[i]);
    }
    for (uint32_t i = 0; i < REGISTERS; i++) {
        const struct full_path path = path_of("mode", 0, i);
        work_mounts_close(process, work_mounts_open(process, on_mount(&path), O_RDWR | O_CREAT),
                          TOP);
    }
}

void work_mounts_replay_play(struct gfs *fs)
{
    uint32_t running = 0;
    work_mounts_run(0, prepare);
    work_mounts_allow_faults(true);
    for (uint32_t i = 0; i < MOUNTS_COUNT; i++) {
        work_mounts_spawn(i, run_mount, &running);
    }
    if (work_draw(2) == 0) {
        run_rival(fs, &running);
    }
    work_mounts_wait(&running, PLAY_MAX_US, "a process on a mount hangs");
    work_mounts_allow_faults(false);
    for (uint32_t i = 0; i < MOUNTS_COUNT * SLOTS; i++) {
        check_slot(i / SLOTS, i % SLOTS);
    }
    for (uint32_t i = 0; i < REGISTERS; i++) {
        const struct full_path path = path_of("mode", 0, i);
        if (replay.modes[i] != 0 &&
            (work_mounts_observe(0, path.text).mode & ALLPERMS) != replay.modes[i]) {
            sim_fail("%s has the mode of an earlier change", path.text);
        }
    }
}
