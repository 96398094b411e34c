#include "grow.h"

#include <stddef.h>

#include "common/process/process.h"
#include "master/cluster/group/group.h"

#define GROW_AGAIN_MS 500u

_Static_assert(sizeof(((struct grow *)NULL)->detail) >= GROUP_DETAIL_BYTES, "it fits");

static struct grow *grow_of(struct loop_task *task)
{
    return container_of(task, struct grow, task);
}

/* The caller sees its connection break at the restart, and asks again. */
static void grown_task(struct loop_task *task)
{
    struct grow *grow = grow_of(task);
    struct rpc_request *request = grow->request;
    if (grow->ended) {
        return;
    }
    if (grow->err == GFS_OK) {
        log_event(LOG_INFO, "group_of_one", "addr=%s action=\"begins anew\"", grow->options.listen);
        grow->options.on_grown(grow->options.arg);
        return;
    }
    log_event(LOG_WARN, "no_group", "err=%s detail=\"%s\"", gfs_err_name(grow->err), grow->detail);
    grow->request = NULL;
    rpc_reply_error(request, grow->err, 0, grow->detail);
}

static void disk_task(struct loop_task *task)
{
    struct grow *grow = grow_of(task);
    const struct grow_options *options = &grow->options;
    grow->err = group_begin_alone(options->data_dir, options->listen, options->term, grow->detail);
    grow->task.fn = grown_task;
    loop_post(options->loop, &grow->task);
}

static void asked_task(struct loop_task *task)
{
    struct rpc_request *request = container_of(task, struct rpc_request, task);
    struct grow *grow = request->arg;
    enum gfs_err err = grow->ended             ? GFS_ERR_STOPPING
                       : grow->request != NULL ? GFS_ERR_BUSY
                                               : GFS_OK;
    if (err == GFS_OK && grow->disk == NULL) {
        err = loop_new("grow", &grow->disk);
        if (err == GFS_OK) {
            err = loop_start(grow->disk);
        }
    }
    if (err != GFS_OK) {
        rpc_reply_error(request, err, GROW_AGAIN_MS, NULL);
        return;
    }
    grow->request = request;
    grow->task.fn = disk_task;
    loop_post(grow->disk, &grow->task);
}

bool grow_takes(struct grow *grow, struct rpc_request *request)
{
    if (request->type == GFS_MSG_MASTER_HELLO) {
        rpc_reply_error(request, GFS_ERR_INVAL, 0, "a single master, not in a group");
        return true;
    }
    if (!group_adds(request)) {
        return false;
    }
    request->arg = grow;
    request->task.fn = asked_task;
    loop_post(grow->options.loop, &request->task);
    return true;
}

void grow_end(struct grow *grow)
{
    grow->ended = true;
    loop_free(grow->disk);
    grow->disk = NULL;
    if (grow->request != NULL) {
        rpc_reply_error(grow->request, GFS_ERR_STOPPING, GROW_AGAIN_MS, NULL);
        grow->request = NULL;
    }
}
