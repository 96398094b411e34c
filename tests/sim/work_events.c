/*
 * --events: all changes are recorded. One client changes names and follows their events. Whatever
 * became of its calls, the events must be possible in their order, and lead to the names that
 * exist.
 */
#include <stdio.h>
#include <string.h>

#include "gfs_watch.h"
#include "work.h"

#define TOP      "/events"
#define NAMES    4U
#define TURNS    40U
#define PAUSE_US (300 * SIM_MS)

static const char *const PATHS[NAMES] = {TOP "/0", TOP "/1", TOP "/2", TOP "/3"};

struct follower {
    struct worker *worker;
    struct gfs_watch *watch;
    uint64_t cursor;
    uint32_t names; /* one bit each */
};

static bool succeeds(struct worker *worker, enum gfs_err err)
{
    if (err == GFS_OK || err == GFS_ERR_EXISTS || err == GFS_ERR_NOT_FOUND ||
        err == GFS_ERR_WOULD_BLOCK) {
        return true;
    }
    work_judge(worker, err, "following", TOP);
    sim_sleep_us(PAUSE_US);
    return false;
}

/* False: it has not reached the end. */
static bool catch_up(struct follower *self)
{
    struct gfs_change change;
    enum gfs_err err;
    while ((err = gfs_watch_next(self->watch, false, &change, sizeof(change))) == GFS_OK) {
        uint32_t bit = 1U << (change.path[sizeof(TOP)] - '0');
        bool adds = change.kind == GFS_CHANGE_CREATED || change.kind == GFS_CHANGE_MOVED_TO;
        if (change.cursor <= self->cursor || adds == ((self->names & bit) != 0)) {
            sim_fail("an event of kind %d about %s cannot follow the earlier ones", change.kind,
                     change.path);
        }
        self->cursor = change.cursor;
        self->names ^= bit;
    }
    return succeeds(self->worker, err);
}

static void compare(struct follower *self, uint32_t index)
{
    struct gfs_attr attr;
    uint64_t before = self->cursor;
    enum gfs_err err = gfs_stat(self->worker->fs, PATHS[index], &attr);
    if (succeeds(self->worker, err) && catch_up(self) && self->cursor == before &&
        (err == GFS_OK) != (self->names >> index & 1)) {
        sim_fail("%s is %s, unlike its events", PATHS[index], gfs_err_name(err));
    }
}

void work_events_run(struct worker *worker)
{
    struct follower self = {.worker = worker};
    const struct gfs_policy_change on = {.key = "events", .value = 1};
    while (!succeeds(worker, gfs_policy_set(worker->fs, "/", &on, 1, true)) ||
           !succeeds(worker, gfs_mkdir(worker->fs, TOP, 0, false)) ||
           !succeeds(worker, gfs_watch_open(worker->fs, TOP, GFS_WATCH_OLDEST, &self.watch))) {
    }
    for (uint32_t turn = 0; turn < TURNS; turn++) {
        uint32_t index = (uint32_t)work_draw(NAMES);
        enum gfs_err err =
            (self.names >> index & 1) == 0 ? gfs_mkdir(worker->fs, PATHS[index], 0, false)
            : work_draw(2) == 0
                ? gfs_rmdir(worker->fs, PATHS[index])
                : gfs_rename_new(worker->fs, PATHS[index], PATHS[(index + 1) % NAMES]);
        if (succeeds(worker, err) && catch_up(&self)) {
            compare(&self, index);
        }
        sim_sleep_us(work_draw(PAUSE_US));
    }
    gfs_watch_close(self.watch);
}
