/*
 * --events: all changes are recorded. One client changes names and follows their events. Whatever
 * became of its calls, the events must be possible in their order, and lead to the names that
 * exist. Then it changes the files of a directory, and an index of their sizes must follow. At last
 * events expire quickly, which must not end the cursor of a quiet directory.
 */
#include <stdio.h>
#include <string.h>

#include "gfs_inode.h"
#include "gfs_watch.h"
#include "work.h"

#define TOP          "/events"
#define INDEXED      "/indexed"
#define SETTLE_TRIES 200U /* an event may wait for a grace period */
#define NAMES        4U
#define TURNS        40U
#define PAUSE_US     (300 * SIM_MS)

static const char *const PATHS[NAMES] = {TOP "/0", TOP "/1", TOP "/2", TOP "/3"};

struct follower {
    struct worker *worker;
    struct gfs_watch *watch;
    uint64_t cursor;
    uint32_t names; /* one bit each */
};

struct index {
    struct worker *worker;
    struct gfs_watch *watch;
    int64_t sizes[NAMES]; /* -1: there is no such file */
};

static const char *const FILE_PATHS[NAMES] = {INDEXED "/0", INDEXED "/1", INDEXED "/2",
                                              INDEXED "/3"};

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

/* ---- an index of files ---- */

static enum gfs_err change_file(struct gfs *fs)
{
    const char *path = FILE_PATHS[work_draw(NAMES)], *other = FILE_PATHS[work_draw(NAMES)];
    const struct gfs_create_options create = work_create_options();
    struct gfs_inode_attr attr = {.struct_size = sizeof(attr)};
    struct gfs_file *file = NULL;
    switch (work_draw(5)) {
    case 0:
        return gfs_truncate(fs, path, work_draw(100));
    case 1:
        return gfs_rename(fs, path, other);
    case 2:
        return gfs_link_at(fs, 0, path, 0, other, &attr, NULL);
    case 3:
        return gfs_unlink(fs, path);
    default:
        break;
    }
    /* As git does: the file gets its name before it is announced. */
    enum gfs_err err = gfs_open(fs, path, GFS_OPEN_WRITE | GFS_OPEN_CREATE, &create, &file);
    gfs_abandon(file);
    err = err == GFS_OK ? gfs_link_at(fs, 0, path, 0, other, &attr, NULL) : err;
    return err == GFS_OK ? gfs_unlink(fs, path) : err;
}

/* False: it has not reached the end. */
static bool update(struct index *self)
{
    struct gfs_change change;
    enum gfs_err err;
    while ((err = gfs_watch_next(self->watch, false, &change, sizeof(change))) == GFS_OK) {
        bool leaves = change.kind == GFS_CHANGE_REMOVED || change.kind == GFS_CHANGE_MOVED_FROM;
        self->sizes[change.path[sizeof(INDEXED)] - '0'] = leaves ? -1 : (int64_t)change.size_bytes;
    }
    return succeeds(self->worker, err);
}

static void wait_for_index(struct index *self, uint32_t name)
{
    for (uint32_t tries = 0; tries < SETTLE_TRIES;) {
        struct gfs_attr attr;
        enum gfs_err err = gfs_stat(self->worker->fs, FILE_PATHS[name], &attr);
        if (!succeeds(self->worker, err) || !update(self)) {
            continue;
        }
        if (self->sizes[name] == (err == GFS_OK ? (int64_t)attr.size_bytes : -1)) {
            return;
        }
        sim_sleep_us(PAUSE_US);
        tries++;
    }
    sim_fail("by its events, %s has the size %lld", FILE_PATHS[name], (long long)self->sizes[name]);
}

static void keep_index(struct worker *worker)
{
    struct index self = {.worker = worker, .sizes = {-1, -1, -1, -1}};
    while (!succeeds(worker, gfs_mkdir(worker->fs, INDEXED, 0, false)) ||
           !succeeds(worker, gfs_watch_open(worker->fs, INDEXED, GFS_WATCH_OLDEST, &self.watch))) {
    }
    for (uint32_t turn = 1; turn <= TURNS; turn++) {
        (void)succeeds(worker, change_file(worker->fs));
        for (uint32_t name = 0; turn % 4 == 0 && name < NAMES; name++) {
            wait_for_index(&self, name);
        }
    }
    gfs_watch_close(self.watch);
}

/* ---- expiry ---- */

/* Nothing changes in /quiet after the cursor, so EVENTS_LOST fails the seed. */
static void outlast_expiry(struct worker *worker)
{
    struct gfs_watch *watch = NULL;
    struct gfs_option_change change;
    while (!succeeds(worker, gfs_mkdir(worker->fs, "/quiet", 0, false)) ||
           !succeeds(worker, gfs_set_option(worker->fs, "watch_keep_s", "1", &change)) ||
           !succeeds(worker, gfs_watch_open(worker->fs, "/quiet", GFS_WATCH_NOW, &watch))) {
    }
    uint64_t cursor = gfs_watch_cursor(watch);
    for (uint32_t turn = 0; turn < TURNS / 2; turn++) {
        gfs_watch_close(watch);
        watch = NULL;
        (void)succeeds(worker, gfs_set_mode(worker->fs, TOP, turn % 2 == 0 ? 0775 : 0755));
        (void)succeeds(worker, gfs_watch_open(worker->fs, "/quiet", cursor, &watch));
        sim_sleep_us(PAUSE_US);
    }
    gfs_watch_close(watch);
}

static void follow_names(struct worker *worker)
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

void work_events_run(struct worker *worker)
{
    static bool may_have_expired; /* then a worker's next life cannot read from the beginning */
    if (!may_have_expired) {
        follow_names(worker);
        keep_index(worker);
    }
    may_have_expired = true;
    outlast_expiry(worker);
}
