#include "keep_alive.h"

#include <stddef.h>
#include <utlist.h>

#include "master.pb-c.h"

#define KEEP_ALIVE_MS 10000U /* well below any sensible anonymous_ttl_s */

static void ignore_answer(void *arg, const struct rpc_answer *answer)
{
}

/* An empty commit changes nothing but the time at which the client was last heard from. */
static void send_one(struct keep_alive *keep, const struct keep_alive_file *file)
{
    Gfs__CommitRequest msg = GFS__COMMIT_REQUEST__INIT;
    msg.inode = file->inode;
    msg.context = context_msg(file->context);
    const struct rpc_call_args args = {
        .type = GFS_MSG_COMMIT,
        .msg = &msg.base,
        .timeout_ms = KEEP_ALIVE_MS,
        .done = ignore_answer,
    };
    leader_call(keep->leader, &args);
}

/* Lock held. */
static void enqueue(struct keep_alive *keep, struct keep_alive_file *file)
{
    file->due_ms = loop_now_ms() + KEEP_ALIVE_MS;
    DL_APPEND(keep->files, file);
}

static void send_due(struct keep_alive *keep)
{
    pthread_mutex_lock(&keep->lock);
    uint64_t now_ms = loop_now_ms();
    while (keep->files != NULL && keep->files->due_ms <= now_ms) {
        struct keep_alive_file *file = keep->files;
        send_one(keep, file);
        DL_DELETE(keep->files, file);
        enqueue(keep, file);
    }
    if (keep->files != NULL) {
        loop_timer_arm(&keep->timer, keep->files->due_ms - now_ms);
    } else {
        keep->is_scheduled = false;
    }
    pthread_mutex_unlock(&keep->lock);
}

static void on_timer(struct loop_timer *timer)
{
    send_due(container_of(timer, struct keep_alive, timer));
}

static void on_task(struct loop_task *task)
{
    struct keep_alive *keep = container_of(task, struct keep_alive, task);
    loop_timer_arm(&keep->timer, KEEP_ALIVE_MS);
}

enum gfs_err keep_alive_init(struct keep_alive *keep, struct loop *loop, struct leader *leader)
{
    enum gfs_err err = loop_timer_init(&keep->timer, loop, on_timer);
    if (err == GFS_OK) {
        keep->leader = leader;
        keep->loop = loop;
        keep->task.fn = on_task;
        pthread_mutex_init(&keep->lock, NULL);
    }
    return err;
}

void keep_alive_release(struct keep_alive *keep)
{
    if (keep->loop != NULL) {
        loop_timer_release(&keep->timer);
        pthread_mutex_destroy(&keep->lock);
    }
}

void keep_alive_add(struct keep_alive *keep, struct keep_alive_file *file, uint64_t inode)
{
    file->inode = inode;
    pthread_mutex_lock(&keep->lock);
    enqueue(keep, file);
    bool was_scheduled = keep->is_scheduled;
    keep->is_scheduled = true;
    pthread_mutex_unlock(&keep->lock);
    if (!was_scheduled) {
        loop_post(keep->loop, &keep->task);
    }
}

void keep_alive_remove(struct keep_alive *keep, struct keep_alive_file *file)
{
    pthread_mutex_lock(&keep->lock);
    DL_DELETE(keep->files, file);
    pthread_mutex_unlock(&keep->lock);
}
