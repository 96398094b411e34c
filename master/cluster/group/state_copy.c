#include <stdatomic.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "common/base/base.h"
#include "common/loop/loop.h"
#include "common/process/process.h"
#include "master/cluster/backup/backup_module.h"
#include "master/cluster/raft/raft_node.h"
#include "state.h"

/* A million files are about 300 MB. At twice this rate, clients wait twice as long for the leader
 * during the copy. */
#define STATE_BYTES_PER_S (8u << 20)

struct state_copy {
    struct state_copy_options options;
    struct state_point point;
    char addr[ADDR_TEXT_MAX_BYTES];
    char path[4352];
    struct loop *work;
    struct loop_task begin;
    struct loop_task copied;
    struct loop_task decide;
    struct loop_task end;
    struct loop_task release;
    bool freed; /* by its owner, who is told nothing more */
    atomic_bool stopping;
    enum gfs_err err;
    char words[BACKUP_DETAIL_BYTES];
};

static bool state_goes_on(void *arg)
{
    return !atomic_load(&((struct state_copy *)arg)->stopping);
}

void state_copy_give_up(struct state_copy *copy)
{
    atomic_store(&copy->stopping, true);
}

static void state_on_begin(struct loop_task *task)
{
    struct state_copy *copy = container_of(task, struct state_copy, begin);
    struct backup_copy_options options = {
        .path = copy->path,
        .bytes_per_s = STATE_BYTES_PER_S,
        .applied_index = copy->point.log.index,
        .auth = copy->options.auth,
        .goes_on = state_goes_on,
        .arg = copy,
    };
    struct backup_head head;
    copy->err = backup_copy(copy->addr, &options, &head, copy->words);
    copy->point.epoch = copy->err == GFS_OK ? head.epoch : 0;
    /* Remove a failed copy: the log may need the space. If that fails, the next copy removes it. */
    if (copy->err != GFS_OK && backup_forget_copy(copy->path) != GFS_OK) {
        log_event(LOG_WARN, "state_not_removed", "path=%s action=\"again\"", copy->path);
    }
    loop_post(copy->options.loop, copy->err == GFS_OK ? &copy->copied : &copy->end);
}

static void state_on_copied(struct loop_task *task)
{
    struct state_copy *copy = container_of(task, struct state_copy, copied);
    if (!copy->freed) {
        copy->options.copied(copy->options.arg);
    }
}

static void state_on_decide(struct loop_task *task)
{
    struct state_copy *copy = container_of(task, struct state_copy, decide);
    copy->err = state_decide(copy->options.data_dir, &copy->point);
    snprintf(copy->words, sizeof(copy->words), "%s", gfs_err_text(copy->err));
    loop_post(copy->options.loop, &copy->end);
}

void state_copy_decide(struct state_copy *copy, uint64_t whole)
{
    copy->point.whole = whole;
    loop_post(copy->work, &copy->decide);
}

static void state_on_end(struct loop_task *task)
{
    struct state_copy *copy = container_of(task, struct state_copy, end);
    if (!copy->freed) {
        copy->options.done(copy->options.arg, copy->err, copy->words);
    }
}

static void state_on_release(struct loop_task *task)
{
    free((char *)task - offsetof(struct state_copy, release));
}

enum gfs_err state_copy_new(const struct state_copy_options *options,
                            struct state_point *take_point, struct state_copy **ret_copy)
{
    struct state_copy *copy = calloc(1, sizeof(*copy));
    if (copy == NULL) {
        raft_point_release(&take_point->log);
        return GFS_ERR_NO_MEMORY;
    }
    copy->options = *options;
    copy->point = *take_point;
    memset(take_point, 0, sizeof(*take_point));
    copy->begin.fn = state_on_begin;
    copy->copied.fn = state_on_copied;
    copy->decide.fn = state_on_decide;
    copy->end.fn = state_on_end;
    copy->release.fn = state_on_release;
    snprintf(copy->addr, sizeof(copy->addr), "%s", options->addr);
    snprintf(copy->path, sizeof(copy->path), "%.4000s/meta.next", options->data_dir);
    enum gfs_err err = loop_new("copy", &copy->work);
    if (err == GFS_OK) {
        err = loop_start(copy->work);
    }
    if (err != GFS_OK) {
        state_copy_free(copy);
        return err;
    }
    loop_post(copy->work, &copy->begin);
    *ret_copy = copy;
    return GFS_OK;
}

void state_copy_free(struct state_copy *copy)
{
    if (copy != NULL) {
        atomic_store(&copy->stopping, true);
        loop_free(copy->work);
        raft_point_release(&copy->point.log);
        copy->freed = true;
        loop_post(copy->options.loop, &copy->release); /* behind what its thread has posted */
    }
}
