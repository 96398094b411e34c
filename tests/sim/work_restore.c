/*
 * --snapshots: an operator changes a directory and rolls it back, and leaders fail in the middle.
 * The directory must end as its snapshot shows it, and nobody may see it in between. See work.h.
 */
#include "client/lib/admin/snapshots.h"

#include "master/fs/inodes/internal.h"
#include "master/fs/rollback/rollback.h"
#include "master/fs/snapshots/history.h"
#include "sim_overload.h"
#include "tests/unit/tree_dump.h"
#include "work.h"

#define TOP          "/restored"
#define TURNS        3U
#define CHANGES      8U
#define NAME_BYTES   12U
#define CRASH_ONE_IN 25U /* steps */
#define LOOK_US      (3 * SIM_MS)

/* Made in this order after the snapshot, and removed in this order by the rollback. */
struct markers {
    char first[NAME_BYTES], last[NAME_BYTES];
    char snapshot[NAME_BYTES];
    bool is_watched, is_watching;
};

static void boot(void *node)
{
    sim_boot(node);
}

static void crash(void *arg)
{
    struct sim_node *node = arg;
    if (node->up && !sim->healed && !sim_overload_is_only_fault()) {
        sim_crash(node, work_draw(2) == 0);
        sim_after(NULL, work_draw(SIM_S), "restart", boot, node);
    }
}

/* As a schedule does. A request for that would wait until the rollback has ended. */
static void try_to_expire(const struct rollback *job, int64_t now_ms, struct changes *changes)
{
    const struct inode *snapshot = saved_by_number(job->ns, job->target.snapshot);
    if (snapshot == NULL) {
        return; /* the end of the rollback reports it */
    }
    const ProtobufCBinaryData name = ns_rare(job->ns, snapshot)->snapshot->name;
    if (history_remove(job->ns, job->target.dir, (struct path_name){name.data, (uint32_t)name.len},
                       now_ms, changes) == GFS_OK) {
        sim_fail("a snapshot can expire while it is being restored");
    }
}

/* NOLINTBEGIN(bugprone-reserved-identifier,cert-dcl37-c,cert-dcl51-cpp): the linker's names */
typeof(rollback_step) __real_rollback_step, __wrap_rollback_step;
typeof(rollback_record) __real_rollback_record, __wrap_rollback_record;

/* The trees are small, so each step pretends to have taken a slice, and some a pause. */
bool __wrap_rollback_step(struct rollback *job, int64_t now_ms, struct changes *changes)
{
    bool goes_on = __real_rollback_step(job, now_ms, changes);
    job->work += UINT32_MAX;
    if (!job->is_dry) {
        try_to_expire(job, now_ms, changes);
    }
    if (!job->is_dry && work_draw(CRASH_ONE_IN) == 0) {
        sim_after(NULL, work_draw(50 * SIM_MS), "crash in a rollback", crash, sim->current);
    }
    return goes_on && (job->is_dry || work_draw(4) > 0);
}

enum gfs_err __wrap_rollback_record(struct namespace *ns, struct ns_rollback *target,
                                    struct changes *changes)
{
    const struct ns_rollback *ending = ns_rollback(ns);
    const struct inode *snapshot = ending != NULL ? saved_by_number(ns, ending->snapshot) : NULL;
    if (ending != NULL && snapshot == NULL) {
        sim_fail("a snapshot was removed while it was being restored");
    }
    if (ending != NULL) {
        const ProtobufCBinaryData stored = ns_rare(ns, snapshot)->snapshot->name;
        char *name = strndup((const char *)stored.data, stored.len);
        char *now = tree_dump_restorable(tree_dump(ns, ending->dir, NULL));
        char *then = tree_dump_restorable(tree_dump(ns, ending->dir, name));
        if (strcmp(now, then) != 0) {
            sim_fail("a rollback has left\n%.600s\ninstead of\n%.600s", now, then);
        }
        free(name);
        free(now);
        free(then);
    }
    return __real_rollback_record(ns, target, changes);
}
/* NOLINTEND(bugprone-reserved-identifier,cert-dcl37-c,cert-dcl51-cpp) */

static enum gfs_err write_file(struct worker *worker, const char *path)
{
    const struct gfs_create_options create = work_create_options();
    const uint64_t value = work_value();
    struct gfs_file *file = NULL;
    enum gfs_err err = gfs_open(worker->fs, path, GFS_OPEN_WRITE | GFS_OPEN_CREATE, &create, &file);
    err = err == GFS_OK ? gfs_pwrite(file, work_draw(3) * 100, &value, sizeof(value)) : err;
    err = err == GFS_OK ? gfs_sync(file) : err;
    gfs_abandon(file);
    return err;
}

static void draw_path(char ret_path[WORK_PATH_BYTES])
{
    static const char *const paths[] = {"f", "g", "m", "m/f", "m/n", "m/n/g", "n", "n/f"};
    (void)snprintf(ret_path, WORK_PATH_BYTES, TOP "/%s",
                   paths[work_draw(sizeof(paths) / sizeof(*paths))]);
}

/* Many make no sense, and fail. */
static void change_some(struct worker *worker)
{
    for (uint32_t i = 0; i < CHANGES; i++) {
        char path[WORK_PATH_BYTES], other[WORK_PATH_BYTES];
        draw_path(path);
        draw_path(other);
        uint64_t what = work_draw(8);
        enum gfs_err err = what < 3    ? write_file(worker, path)
                           : what == 3 ? gfs_mkdir(worker->fs, path, 0, true)
                           : what == 4 ? gfs_remove_tree(worker->fs, path)
                           : what == 5 ? gfs_truncate(worker->fs, path, 0)
                                       : gfs_rename(worker->fs, path, other);
        sim_trace("change %llu of %s: %s", (unsigned long long)what, path, gfs_err_name(err));
    }
}

static void look(struct worker *worker, const struct markers *made)
{
    struct gfs_dir *dir = NULL;
    struct gfs_dirent entry;
    bool has_first = false;
    if (gfs_opendir(worker->fs, TOP, &dir) != GFS_OK) {
        return;
    }
    while (gfs_readdir(dir, &entry) == GFS_OK) {
        has_first |= strcmp(entry.name, made->first) == 0;
        if (!has_first && strcmp(entry.name, made->last) == 0) {
            sim_fail("a listing shows " TOP " in the middle of a rollback");
        }
    }
    gfs_closedir(dir);
}

static struct markers markers;

static void watch(void *arg)
{
    struct worker worker = {.node = sim->current};
    worker.fs = work_connect(&worker);
    for (const struct markers own = markers;
         markers.is_watched && strcmp(own.first, markers.first) == 0;) {
        if (work_draw(40) == 0) {
            sim_trace("removing it: %s",
                      gfs_err_name(snapshots_call_remove(worker.fs, TOP, own.snapshot)));
        }
        look(&worker, &own);
        sim_sleep_us(LOOK_US + work_draw(10 * LOOK_US));
    }
    gfs_disconnect(worker.fs);
    markers.is_watching = false;
}

static bool mark(struct worker *worker, char ret_name[NAME_BYTES], char letter)
{
    char path[WORK_PATH_BYTES];
    (void)snprintf(ret_name, NAME_BYTES, "%c%.10s", letter, markers.snapshot);
    (void)snprintf(path, sizeof(path), TOP "/%s", ret_name);
    return gfs_mkdir(worker->fs, path, 0, false) == GFS_OK;
}

static void take_turn(struct worker *worker)
{
    char keep[NAME_BYTES];
    markers = (struct markers){0};
    (void)snprintf(markers.snapshot, NAME_BYTES, "%u", (unsigned)work_value());
    (void)snprintf(keep, NAME_BYTES, "%u", (unsigned)work_value());
    change_some(worker);
    if (snapshots_call_create(worker->fs, TOP, markers.snapshot) != GFS_OK) {
        return;
    }
    change_some(worker);
    markers.is_watched = mark(worker, markers.first, 'a') && mark(worker, markers.last, 'z');
    markers.is_watching = true;
    sim_spawn(worker->node, "watch", watch, NULL);
    Gfs__SnapshotsRollbackRequest msg = GFS__SNAPSHOTS_ROLLBACK_REQUEST__INIT;
    Gfs__SnapshotsRollbackReply *reply = NULL;
    msg.name = (ProtobufCBinaryData){strlen(markers.snapshot), (uint8_t *)markers.snapshot};
    msg.keep = (ProtobufCBinaryData){strlen(keep), (uint8_t *)keep};
    enum gfs_err err = snapshots_call_rollback(worker->fs, TOP, msg, &reply);
    sim_trace("rollback to %s: %s", markers.snapshot, gfs_err_name(err));
    work_judge(worker, err == GFS_ERR_NOT_FOUND ? GFS_OK : err, "the rollback", TOP);
    if (err == GFS_OK && reply->failed > 0) {
        sim_fail("a rollback says: %s", reply->entries[0]->text);
    }
    gfs__snapshots_rollback_reply__free_unpacked(reply, NULL);
    for (markers.is_watched = false; markers.is_watching;) {
        sim_sleep_us(LOOK_US);
    }
}

void work_restore_run(struct worker *worker)
{
    for (uint32_t i = 0; i < TURNS; i++) {
        if (gfs_mkdir(worker->fs, TOP, 0, true) == GFS_OK) {
            take_turn(worker);
        }
    }
}
