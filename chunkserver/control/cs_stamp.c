/* cs_stamp: makes the data directory's cluster id and term durable. */
#include <stddef.h>
#include <stdlib.h>

#include "common/process/process.h"
#include "control_inner.h"

struct stamp_job {
    struct storepool_job job;
    struct loop_task task;
    struct chunkserver *cs;
    void (*then)(struct chunkserver *cs);
    enum gfs_err err;
};

static void stamp_done(struct loop_task *task)
{
    struct stamp_job *stamp = container_of(task, struct stamp_job, task);
    struct chunkserver *cs = stamp->cs;
    void (*then)(struct chunkserver * cs) = stamp->then;
    enum gfs_err err = stamp->err;

    free(stamp);
    cs->master.stamping = false;
    if (err != GFS_OK) {
        log_event(LOG_ERROR, "stamp_failed", "error=%s dir=\"%s\"", gfs_err_name(err),
                  cs->dir->path);
        cs_give_up(cs);
        return;
    }
    then(cs);
}

/* Storage thread. */
static void stamp_run(struct storepool_job *job)
{
    struct stamp_job *stamp = (struct stamp_job *)job;

    stamp->err = daemon_dir_stamp(stamp->cs->dir, "chunkserver");
    loop_post(stamp->cs->control.loop, &stamp->task);
}

bool cs_stamp_begin(struct chunkserver *cs, void (*then)(struct chunkserver *cs))
{
    struct stamp_job *stamp = calloc(1, sizeof *stamp);

    if (!stamp)
        return false;
    stamp->cs = cs;
    stamp->then = then;
    stamp->job.fn = stamp_run;
    stamp->task.fn = stamp_done;
    cs->master.stamping = true;
    if (storepool_submit(cs->pool, &stamp->job) == GFS_OK)
        return true;
    cs->master.stamping = false;
    free(stamp);
    return false;
}
