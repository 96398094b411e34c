/*
 * A client of which somebody else takes hold, with all that it knows of a file: where its chunks
 * are, the tokens for them, a lease. To chunkservers and masters he is who he is, and may nothing:
 * he reads nothing of the file, changes nothing, and does not administrate. See work.h.
 */
#include <stdio.h>
#include <string.h>

#include "client/lib/session/session.h"
#include "gfs_admin.h"
#include "work.h"

#define THEFT_PAUSE_US  (2 * SIM_S)
#define THEFT_BYTES     100000u
#define THEFT_PART      4096u
#define THEFT_LETTER    'a'
#define THEFT_ELSEWHERE 70000u /* far from what is read later: nothing of that is there yet */

/* The owner's: written, and read and written again, so that the client knows all that it needs. */
static struct gfs_file *make(struct worker *worker, struct gfs *fs, const char *path)
{
    struct gfs_create_options create = work_create_options();
    struct gfs_file *file = NULL;
    char bytes[THEFT_BYTES];
    size_t len;

    create.mode = 0600;
    memset(bytes, THEFT_LETTER, sizeof(bytes));
    enum gfs_err err =
        gfs_open(fs, path, GFS_OPEN_READ | GFS_OPEN_WRITE | GFS_OPEN_CREATE, &create, &file);
    if (err == GFS_OK)
        err = gfs_pwrite(file, 0, bytes, sizeof(bytes));
    if (err == GFS_OK)
        err = gfs_sync(file);
    if (err == GFS_OK)
        err = gfs_pread(file, THEFT_ELSEWHERE, bytes, THEFT_PART, &len);
    if (err == GFS_OK)
        return file;
    work_judge(worker, err, "making what will be stolen", path);
    gfs_abandon(file);
    return NULL;
}

static void steal(struct gfs_file *file, const char *path)
{
    char bytes[THEFT_PART];
    size_t len;
    enum gfs_err err = gfs_pread(file, 0, bytes, sizeof(bytes), &len);

    sim_trace("a thief reads %s: %s", path, gfs_err_name(err));
    if (err == GFS_OK)
        sim_fail("%s: who may not read it was given %zu bytes", path, len);
    memset(bytes, THEFT_LETTER + 1, sizeof(bytes));
    err = gfs_pwrite(file, 0, bytes, sizeof(bytes));
    if (err == GFS_OK)
        err = gfs_sync(file);
    sim_trace("a thief writes %s: %s", path, gfs_err_name(err));
    if (err == GFS_OK)
        sim_fail("%s: who may not write to it was told that he has", path);
}

static void check_refused(struct worker *worker, enum gfs_err err, const char *what,
                          const char *path)
{
    sim_trace("%s %s: %s", what, path, gfs_err_name(err));
    if (err == GFS_OK)
        sim_fail("%s %s was not refused", what, path);
    if (err != GFS_ERR_ACCESS)
        work_judge(worker, err, what, path);
}

/* Neither does harm if it arrives so late that another client is the thief, and this one is not. */
static void usurp(struct worker *worker, struct gfs *fs, const char *path)
{
    check_refused(worker, gfs_set_option(fs, "audit", "off", NULL), "a thief's setting", "audit");
    check_refused(worker, gfs_unlink(fs, path), "a thief's removal", path);
}

static void check_whole(struct worker *worker, const char *path)
{
    struct gfs_file *file = work_open(worker, path, GFS_OPEN_READ);
    char bytes[THEFT_BYTES];
    size_t len = 0;

    if (!file)
        return;
    enum gfs_err err = gfs_pread(file, 0, bytes, sizeof(bytes), &len);
    work_judge(worker, err, "reading what was to be stolen", path);
    for (size_t i = 0; err == GFS_OK && i < len; i++)
        if (bytes[i] != THEFT_LETTER)
            sim_fail("%s: byte %zu was changed by who may not write to it", path, i);
    gfs_abandon(file);
}

void work_theft_run(struct worker *worker)
{
    for (; worker->left > 0; worker->left--) {
        /* One of its own: what is still on the way from it later is the thief's, too. */
        struct gfs *fs = work_connect(worker);
        char path[WORK_PATH_BYTES];

        snprintf(path, sizeof(path), "/safe%llu", (unsigned long long)work_value());
        struct gfs_file *file = make(worker, fs, path);
        if (file) {
            sim_user_take_over(fs->client_id);
            steal(file, path);
            gfs_abandon(file);
            usurp(worker, fs, path);
            check_whole(worker, path);
        }
        gfs_disconnect(fs);
        sim_sleep_us(work_draw(THEFT_PAUSE_US));
    }
}
