/*
 * Write delegations, in the scene with mounts.
 *
 * A process works alone for a while, so that its mount gets delegations. Then another client looks,
 * or joins in, and must find all that has returned. The leader dies meanwhile.
 */
#include <fcntl.h>
#include <inttypes.h>
#include <stdio.h>
#include <string.h>
#include <sys/stat.h>

#include "work_mounts.h"
#include "work_sessions.h"

#define TOP          "writeback"
#define DIRS         4U /* the first is the tree itself */
#define NAMES        4U
#define BURSTS       10U
#define BURST_MAX    30U
#define LOCK_BURSTS  3U
#define LOCK_BURST   60U
#define RECORD_BYTES 10U
#define PATH_BYTES   64U
#define QUIET_US     (2500 * SIM_MS) /* longer than a recall bars new delegations */
#define IDLE_US      (6 * SIM_S)     /* after which a mount has returned its directories */
#define PLAY_MAX_US  (600 * SIM_S)

struct tree {
    bool has_dir[DIRS];
    uint8_t files[DIRS][NAMES]; /* the length, and each byte; 0: the name is free */
};

static struct {
    struct tree trees[MOUNTS_COUNT];
    uint32_t checked; /* the tree that a visitor looks at */
    bool is_visited;
    bool is_locked;
    uint8_t counter;
    uint32_t locks, records;
} scene;

struct path {
    char text[PATH_BYTES];
};

/* NAMES: the directory itself. */
static struct path path_of(uint32_t mount, uint32_t dir, uint32_t name)
{
    struct path path;
    int len = snprintf(path.text, sizeof(path.text), TOP "%u", mount);
    len += dir > 0 ? snprintf(path.text + len, sizeof(path.text) - (size_t)len, "/d%u", dir) : 0;
    if (name < NAMES) {
        snprintf(path.text + len, sizeof(path.text) - (size_t)len, "/f%u", name);
    }
    return path;
}

/* ---- directories ---- */

static uint8_t make_file(struct process *process, const char *path)
{
    uint8_t bytes[UINT8_MAX], value = (uint8_t)(1 + work_draw(UINT8_MAX));
    memset(bytes, value, sizeof(bytes));
    struct kernel_file *file = work_mounts_open(process, path, O_WRONLY | O_CREAT | O_EXCL);
    work_mounts_ok(process, kernel_write(&process->caller, file, 0, bytes, value), "write", path);
    work_mounts_close(process, file, path);
    return value;
}

static void change_dir(struct process *process, uint32_t dir)
{
    struct tree *tree = &scene.trees[process->mount];
    const struct path path = path_of(process->mount, dir, NAMES);
    bool is_empty = memcmp(tree->files[dir], (uint8_t[NAMES]){0}, NAMES) == 0;
    enum gfs_err err = tree->has_dir[dir]
                           ? kernel_remove(&process->caller, path.text)
                           : kernel_make(&process->caller, path.text, S_IFDIR | 0777, NULL);
    if (err != (is_empty ? GFS_OK : GFS_ERR_NOT_EMPTY)) {
        sim_fail("making or removing %s: %s", path.text, gfs_err_name(err));
    }
    tree->has_dir[dir] ^= is_empty;
}

static void change_tree(struct process *process)
{
    struct tree *tree = &scene.trees[process->mount];
    uint32_t dir = (uint32_t)work_draw(DIRS), name = (uint32_t)work_draw(NAMES);
    uint32_t to_dir = (uint32_t)work_draw(DIRS), to_name = (uint32_t)work_draw(NAMES);
    const struct path from = path_of(process->mount, dir, name);
    const struct path to = path_of(process->mount, to_dir, to_name);
    uint8_t *file = &tree->files[dir][name], *target = &tree->files[to_dir][to_name];
    if (dir > 0 && (!tree->has_dir[dir] || work_draw(6) == 0)) {
        change_dir(process, dir);
    } else if (*file == 0) {
        *file = make_file(process, from.text);
    } else if (tree->has_dir[to_dir] && target != file && work_draw(2) == 0) {
        work_mounts_ok(process, kernel_rename(&process->caller, from.text, to.text), "rename",
                       from.text);
        *target = *file;
        *file = 0;
    } else {
        work_mounts_ok(process, kernel_remove(&process->caller, from.text), "remove", from.text);
        *file = 0;
    }
}

/* Returns the open directory, or NULL. */
static struct kernel_file *check_listing(struct process *process, uint32_t dir)
{
    const struct tree *tree = &scene.trees[process->mount];
    const struct path path = path_of(process->mount, dir, NAMES);
    uint64_t wanted = 2; /* the dots */
    for (uint32_t i = 0; i < NAMES; i++) {
        wanted += tree->files[dir][i] != 0;
    }
    for (uint32_t i = 1; dir == 0 && i < DIRS; i++) {
        wanted += tree->has_dir[i];
    }
    struct kernel_file *file = work_mounts_open(process, path.text, O_RDONLY);
    if (file != NULL &&
        work_mounts_ok(process, kernel_list(&process->caller, file), "readdir", path.text) &&
        process->caller.listed_count != wanted) {
        sim_fail("%s lists %" PRIu64 " entries instead of %" PRIu64, path.text,
                 process->caller.listed_count, wanted);
    }
    return file;
}

static void remove_files(struct process *process, uint32_t dir)
{
    for (uint32_t name = 0; name < NAMES; name++) {
        const struct path path = path_of(process->mount, dir, name);
        uint8_t *file = &scene.trees[process->mount].files[dir][name];
        if (*file != 0) {
            work_mounts_ok(process, kernel_remove(&process->caller, path.text), "remove",
                           path.text);
            *file = 0;
        }
    }
}

/* As rm -r does, so that the mount lists ahead. Other changes outdate those listings. */
static void empty_tree(struct process *process)
{
    remove_files(process, 0);
    struct kernel_file *top = check_listing(process, 0);
    for (uint32_t dir = 1; dir < DIRS; dir++) {
        sim_sleep_us(work_draw(10 * SIM_MS));
        for (uint64_t n = work_draw(3); n > 0; n--) {
            change_tree(process);
        }
        work_mounts_tempt_fate();
        if (scene.trees[process->mount].has_dir[dir]) {
            struct kernel_file *below = check_listing(process, dir);
            remove_files(process, dir);
            work_mounts_close(process, below, TOP);
            change_dir(process, dir);
        }
    }
    work_mounts_close(process, top, TOP);
}

/* After a failover, a file that was closed under the close lock may still look empty. */
static void check_length(const char *path, uint64_t length, uint8_t wanted)
{
    if (length != wanted && (length != 0 || !work_mounts_has_had_fault())) {
        sim_fail("%s has %" PRIu64 " bytes instead of %u", path, length, wanted);
    }
}

static void check_by_open(struct process *process, const char *path, uint8_t wanted)
{
    struct kernel_file *file = NULL;
    enum gfs_err err = kernel_open(&process->caller, path, O_RDONLY, &file);
    if (err != (wanted != 0 ? GFS_OK : GFS_ERR_NOT_FOUND)) {
        sim_fail("opening %s of %u bytes: %s", path, wanted, gfs_err_name(err));
    }
    if (file != NULL) {
        uint8_t bytes[UINT8_MAX + 1];
        size_t count = 0;
        work_mounts_ok(process,
                       kernel_read(&process->caller, file, 0, bytes, sizeof(bytes), &count), "read",
                       path);
        check_length(path, count > 0 ? bytes[count - 1] : 0, wanted);
        check_length(path, count, wanted);
        work_mounts_close(process, file, path);
    }
}

static void check_by_stat(const char *path, uint8_t wanted)
{
    char full[sizeof(MOUNTS_DIR) + PATH_BYTES];
    snprintf(full, sizeof(full), MOUNTS_DIR "/%s", path);
    if ((work_mounts_observe(0, full).inode != 0) != (wanted != 0)) {
        sim_fail("%s %s", path, wanted != 0 ? "is missing" : "still exists");
    }
}

/* `process` NULL: without a mount. */
static void check_tree(struct process *process, uint32_t mount, uint32_t count)
{
    for (uint32_t i = (uint32_t)work_draw(DIRS * NAMES); count > 0; count--, i += 7) {
        uint32_t dir = i / NAMES % DIRS, name = i % NAMES;
        const struct path path = path_of(mount, dir, name);
        if (process != NULL) {
            check_by_open(process, path.text, scene.trees[mount].files[dir][name]);
        } else {
            check_by_stat(path.text, scene.trees[mount].files[dir][name]);
        }
    }
}

static void visit(struct process *process)
{
    check_tree(process, scene.checked, 1 + (uint32_t)work_draw(DIRS * NAMES));
}

static void work_in_tree(struct process *process)
{
    uint32_t mount = process->mount;
    change_dir(process, 0);
    for (uint32_t burst = 0; burst < BURSTS; burst++) {
        for (uint64_t n = 1 + work_draw(BURST_MAX); n > 0; n--) {
            change_tree(process);
            work_mounts_tempt_fate();
            sim_sleep_us(work_draw(8) == 0 ? work_draw(20 * SIM_MS) : 0);
        }
        uint64_t kind = work_draw(4);
        if (kind == 0 && !scene.is_visited) {
            scene.is_visited = true;
            scene.checked = mount;
            work_mounts_run((mount + 1) % MOUNTS_COUNT, visit);
            scene.is_visited = false;
        } else if (kind < 3) {
            check_tree(kind == 1 ? process : NULL, mount, 1 + (uint32_t)work_draw(DIRS * NAMES));
        }
        sim_sleep_us(work_draw(2) * QUIET_US);
        if (work_draw(4) == 0) {
            sim_sleep_us(work_draw(2) * IDLE_US);
            empty_tree(process);
        }
    }
    check_tree(NULL, mount, DIRS * NAMES);
}

void work_mounts_writeback_play(void)
{
    uint32_t running = 0;
    work_mounts_allow_faults(work_draw(2) == 0);
    for (uint32_t i = 0; i < MOUNTS_COUNT; i++) {
        work_mounts_spawn(i, work_in_tree, &running);
    }
    work_mounts_wait(&running, PLAY_MAX_US, "a process in a delegated directory hangs");
    work_mounts_allow_faults(false);
}

/* ---- locks and appends ---- */

static void count_under_lock(struct process *process, struct kernel_file *file, bool may_write)
{
    struct kernel_caller *caller = &process->caller;
    uint8_t seen = 0;
    size_t count = 0;
    work_mounts_ok(process, kernel_lock(caller, file, GFS_LOCK_EXCLUSIVE, true), "lock", TOP);
    work_mounts_ok(process, kernel_read(caller, file, 0, &seen, 1, &count), "read", TOP);
    if (scene.is_locked || seen != scene.counter) {
        sim_fail("a lock %s", scene.is_locked ? "has two holders" : "hides an earlier write");
    }
    scene.is_locked = true;
    scene.locks++;
    if (may_write && work_draw(4) == 0) {
        scene.counter++;
        work_mounts_ok(process, kernel_write(caller, file, 0, &scene.counter, 1), "write", TOP);
    }
    work_mounts_tempt_fate();
    sim_sleep_us(work_draw(5 * SIM_MS));
    scene.is_locked = false;
    work_mounts_ok(process, kernel_lock(caller, file, GFS_LOCK_NONE, true), "unlock", TOP);
}

static void append_record(struct process *process, struct kernel_file *file)
{
    static const uint8_t RECORD[RECORD_BYTES] = {1};
    for (uint64_t n = 1 + work_draw(2); n > 0; n--, scene.records++) {
        work_mounts_ok(process, kernel_write(&process->caller, file, 0, RECORD, RECORD_BYTES),
                       "append", TOP);
    }
    work_mounts_ok(process, kernel_fsync(&process->caller, file, false), "fsync", TOP);
}

static void share_files(struct process *process, uint32_t rounds)
{
    struct kernel_file *counter = work_mounts_open(process, TOP ".counter", O_RDWR | O_CREAT);
    struct kernel_file *log = work_mounts_open(process, TOP ".log", O_WRONLY | O_CREAT | O_APPEND);
    for (uint32_t i = 0; i < rounds; i++) {
        count_under_lock(process, counter, true);
        append_record(process, log);
    }
    work_mounts_close(process, counter, TOP);
    work_mounts_close(process, log, TOP);
}

/* An open for reading recalls nothing, so only the lock does. */
static void join_in(struct process *process)
{
    for (uint32_t until = scene.locks + (uint32_t)work_draw(LOCK_BURST); scene.locks < until;) {
        sim_sleep_us(SIM_MS);
    }
    if (work_draw(2) == 0) {
        share_files(process, 1 + (uint32_t)work_draw(3));
        return;
    }
    struct kernel_file *counter = work_mounts_open(process, TOP ".counter", O_RDONLY | O_CREAT);
    for (uint32_t i = 0; i < 5; i++) {
        count_under_lock(process, counter, false);
    }
    work_mounts_close(process, counter, TOP);
}

static void lock_often(struct process *process)
{
    for (uint32_t burst = 0; burst < LOCK_BURSTS; burst++) {
        uint32_t running = 0;
        work_mounts_spawn((uint32_t)work_draw(MOUNTS_COUNT), join_in, &running);
        /* The last close would end the delegation. */
        struct kernel_file *kept = work_mounts_open(process, TOP ".counter", O_RDONLY | O_CREAT);
        share_files(process, LOCK_BURST);
        work_mounts_wait(&running, PLAY_MAX_US, "a lock is not returned");
        work_mounts_close(process, kept, TOP);
        sim_sleep_us(QUIET_US);
    }
}

void work_mounts_locks_play(void)
{
    uint32_t running = 0;
    work_mounts_allow_faults(work_draw(2) == 0);
    work_mounts_spawn(0, lock_often, &running);
    work_mounts_wait(&running, PLAY_MAX_US, "a process with a delegated file hangs");
    work_mounts_allow_faults(false);
    uint64_t size_bytes = work_mounts_observe(0, MOUNTS_DIR "/" TOP ".log").size_bytes;
    if (size_bytes != (uint64_t)scene.records * RECORD_BYTES) {
        sim_fail("%u appends have left %" PRIu64 " bytes", scene.records, size_bytes);
    }
}
