/*
 * A directory with quotas, and a label, that change: files are put, written, cut, made longer,
 * moved in and out, copied, removed and brought back by everybody, and refused where there is no
 * room. Whether what is used stays below the quotas is watched by check_quota.c. See work.h.
 */
#include <stdio.h>
#include <string.h>

#include "common/base/base.h"
#include "work.h"

#define QUOTA_NAMES     5u
#define QUOTA_BYTES_MAX 60000u
#define QUOTA_FILES_MAX 8u
#define QUOTA_PAUSE_US  (120 * SIM_MS)

/* Half of them are below a directory of their own, which is moved with all that is in it. */
static void quota_path(char ret_path[WORK_PATH_BYTES])
{
    static const char *const places[] = {WORK_QUOTA_DIR, WORK_QUOTA_DIR "/d", "/quota-out",
                                         "/quota-out/d"};

    snprintf(ret_path, WORK_PATH_BYTES, "%s/f%u", places[work_draw(4)],
             (uint32_t)work_draw(QUOTA_NAMES));
}

static enum gfs_err quota_put(struct worker *worker, const char *path, bool atomic)
{
    static char bytes[QUOTA_BYTES_MAX];
    struct gfs_create_options create = work_create_options();
    size_t len = (size_t)work_draw(QUOTA_BYTES_MAX / 2);
    struct gfs_file *file;
    enum gfs_err err;

    create.expected_bytes = work_draw(2) ? len : 0;
    err = gfs_open(worker->fs, path,
                   GFS_OPEN_WRITE | GFS_OPEN_CREATE | (atomic ? (int)GFS_OPEN_ATOMIC : 0), &create,
                   &file);
    if (err != GFS_OK)
        return err;
    err = gfs_pwrite(file, atomic ? 0 : work_draw(QUOTA_BYTES_MAX / 4), bytes, len);
    if (err == GFS_OK)
        return gfs_close(file);
    gfs_abandon(file);
    return err;
}

static enum gfs_err quota_set(struct worker *worker)
{
    struct gfs_policy_change changes[] = {
        {.key = "quota_bytes", .unset = work_draw(8) == 0, .value = work_draw(QUOTA_BYTES_MAX)},
        {.key = "trash_s", .unset = work_draw(2) == 0, .value = work_draw(4)},
        {.key = "quota_files", .unset = work_draw(8) == 0, .value = work_draw(QUOTA_FILES_MAX)},
    };

    return gfs_policy_set(worker->fs, WORK_QUOTA_DIR, changes, 3, false);
}

/* Servers with an odd number have it. */
static enum gfs_err label_set(struct worker *worker)
{
    struct gfs_policy_change change = {.key = "label", .unset = work_draw(3) == 0, .word = "odd"};

    return gfs_policy_set(worker->fs, WORK_QUOTA_DIR, &change, 1, true);
}

static enum gfs_err quota_do(struct worker *worker, const char *path, const char *other)
{
    switch (work_draw(11)) {
    case 0:
        return work_draw(3) ? quota_set(worker) : label_set(worker);
    case 1:
    case 2:
        return quota_put(worker, path, true);
    case 3:
        return quota_put(worker, path, false);
    case 4:
        return gfs_truncate(worker->fs, path, work_draw(QUOTA_BYTES_MAX / 2));
    case 5:
        return gfs_rename(worker->fs, path, other);
    case 6:
        return work_draw(2) ? gfs_rename(worker->fs, "/quota-out/d", WORK_QUOTA_DIR "/d")
                            : gfs_rename(worker->fs, WORK_QUOTA_DIR "/d", "/quota-out/d");
    case 7:
        return gfs_mkdir(worker->fs, work_draw(2) ? WORK_QUOTA_DIR "/d" : "/quota-out/d", 0, true);
    case 8:
        return gfs_snapshot(worker->fs, path, other);
    case 9:
        if (work_draw(2)) { /* or there is seldom anything to restore */
            enum gfs_err err = quota_put(worker, path, true);

            err = err == GFS_OK ? gfs_unlink(worker->fs, path) : err;
            return err == GFS_OK ? gfs_undelete(worker->fs, path, other, false) : err;
        }
        return gfs_undelete(worker->fs, path, work_draw(2) ? other : NULL, false);
    default:
        return work_draw(6) ? gfs_unlink(worker->fs, path)
                            : gfs_remove_tree(worker->fs, WORK_QUOTA_DIR "/d");
    }
}

/* What names and quotas may say at any time. */
static bool is_a_no(enum gfs_err err)
{
    switch (err) {
    case GFS_ERR_QUOTA:
    case GFS_ERR_CANNOT_MEET:
    case GFS_ERR_NOT_FOUND:
    case GFS_ERR_EXISTS:
    case GFS_ERR_NOT_EMPTY:
    case GFS_ERR_IS_DIR:
    case GFS_ERR_LOOP:
    case GFS_ERR_STALE_HANDLE:
        return true;
    default:
        return false;
    }
}

void work_quota_run(struct worker *worker)
{
    static const char *const dirs[] = {WORK_QUOTA_DIR, "/quota-out"};

    for (size_t i = 0; i < 2; i++)
        work_judge(worker, gfs_mkdir(worker->fs, dirs[i], 0, true), "mkdir", dirs[i]);
    for (uint32_t left = 2 * worker->left; left > 0; left--) {
        char path[WORK_PATH_BYTES], other[WORK_PATH_BYTES];
        enum gfs_err err;

        worker->left = (left + 1) / 2;
        quota_path(path);
        quota_path(other);
        err = quota_do(worker, path, other);
        sim_trace("quota op on %s, %s: %s", path, other, gfs_err_name(err));
        if (!is_a_no(err))
            work_judge(worker, err, "an operation below a quota", path);
        if (err == GFS_OK)
            sim->work->done++;
        else
            sim->work->failed++;
        if (work_draw(3) == 0)
            sim_sleep_us(work_draw(QUOTA_PAUSE_US));
    }
    worker->left = 0;
}
