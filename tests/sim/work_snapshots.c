/*
 * --snapshots: an operator takes and removes read-only snapshots while the others work. Each must
 * keep the metadata of a full copy from its moment, and its data must fit the history. See work.h.
 */
#include "check.h"
#include "client/lib/admin/snapshots.h"

#include "master/fs/inodes/internal.h"
#include "master/fs/snapshots/history.h"
#include "tests/unit/tree_dump.h"
#include "work.h"

#define COPIES_MAX 256U
#define NAME_BYTES 12U
#define TURNS      8U
#define PAUSE_US   (1500 * SIM_MS)

static struct full_copy {
    uint64_t dir;
    int64_t time_ms; /* two leaders may each take one of this name */
    char name[NAME_BYTES];
    char *text;
} copies[COPIES_MAX];
static uint32_t copy_count;

void check_snapshots(struct namespace *ns)
{
    for (const struct full_copy *copy = copies; copy < copies + copy_count; copy++) {
        const struct path_name name = {(const uint8_t *)copy->name, strlen(copy->name)};
        const struct inode *snapshot = saved_by_name(ns, copy->dir, name);
        if (snapshot == NULL || ns_rare(ns, snapshot)->snapshot->time_ms != copy->time_ms) {
            continue;
        }
        char *text = tree_dump(ns, copy->dir, copy->name);
        size_t line = 0;
        for (size_t i = 0; text[i] != '\0' && text[i] == copy->text[i]; i++) {
            line = text[i] == '\n' ? i + 1 : line;
        }
        if (strcmp(text, copy->text) != 0) {
            sim_fail("snapshot %s has\n%.200s\ninstead of\n%.200s", copy->name, text + line,
                     copy->text + line);
        }
        free(text);
    }
}

/* NOLINTBEGIN(bugprone-reserved-identifier,cert-dcl37-c,cert-dcl51-cpp): the linker's names */
typeof(history_take) __real_history_take, __wrap_history_take;
bool __wrap_history_has_many_leases(size_t count);

enum gfs_err __wrap_history_take(struct namespace *ns, const struct inode *dir,
                                 struct path_name name, uint32_t periods, int64_t now_ms,
                                 struct changes *changes)
{
    check_snapshots(ns);
    assert(copy_count < COPIES_MAX && name.len_bytes < NAME_BYTES);
    struct full_copy *copy = &copies[copy_count++];
    *copy = (struct full_copy){dir->id, now_ms, .text = tree_dump(ns, dir->id, NULL)};
    memcpy(copy->name, name.data, name.len_bytes);
    return __real_history_take(ns, dir, name, periods, now_ms, changes);
}

bool __wrap_history_has_many_leases(size_t count)
{
    return count > 0 && work_draw(2) == 0;
}
/* NOLINTEND(bugprone-reserved-identifier,cert-dcl37-c,cert-dcl51-cpp) */

/* Takes one, reads it after a pause, and may remove it. */
static void take_turn(struct worker *worker, const char *dir)
{
    char name[NAME_BYTES];
    struct work_copy copy = {.call_us = sim->now_us};
    (void)snprintf(name, sizeof(name), "%u", (unsigned)work_value());
    (void)snprintf(copy.path, sizeof(copy.path), "%s/" GFS_SNAPSHOTS_DIR "/%s", dir, name);
    enum gfs_err err = snapshots_call_create(worker->fs, dir, name);
    copy.return_us = sim->now_us;
    sim_trace("snapshot %s: %s", copy.path, gfs_err_name(err));
    if (!sim->work->final_over) { /* the scenes have faults of their own */
        work_judge(worker, err, "taking", copy.path);
    }
    sim_sleep_us(work_draw(PAUSE_US));
    if (err == GFS_OK && strcmp(dir, WORK_SHARED) == 0) {
        copy.is_read_only = true;
        work_copy_read_tree(worker, &copy);
    }
    if (err == GFS_OK && work_draw(3) == 0) {
        err = snapshots_call_remove(worker->fs, dir, name);
        work_judge(worker, work_is_transient(err) ? GFS_OK : err, "removing", copy.path);
    }
}

void work_snapshots_run(struct worker *worker)
{
    for (uint32_t i = 0; i < TURNS; i++) {
        take_turn(worker, sim->work->final_over || work_draw(2) == 0 ? "/" : WORK_SHARED);
    }
}

static void run_beside(void *inout_is_running)
{
    struct worker worker = {.node = sim_client(0)};
    worker.fs = work_connect(&worker);
    work_snapshots_run(&worker);
    gfs_disconnect(worker.fs);
    *(bool *)inout_is_running = false;
}

void work_snapshots_during(void (*play)(struct gfs *fs), struct gfs *fs)
{
    bool is_running = sim->options.snapshots;
    if (is_running) {
        sim_spawn(sim_client(0), "snapshots", run_beside, &is_running);
    }
    play(fs);
    while (is_running) { /* NOLINT(bugprone-infinite-loop): the other coroutine ends it */
        sim_sleep_us(PAUSE_US);
    }
}
