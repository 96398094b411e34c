/*
 * group_resign: a transfer after which the leader keeps its memory. The raft loop.
 *
 *   serves --on_resign--> resigning --group_resigned--> resigned --Raft's transfer--> follows
 *                             \--- too slow: Raft's transfer --> on_lost
 *
 * Invariants:
 * - `led` is cleared only if memory has exactly the entries applied so far. All later ones are
 * news.
 * - It never serves again in the same term. If the transfer fails, it steps down.
 */
#include <assert.h>

#include "common/process/process.h"
#include "group_int.h"

#define RESIGN_MS 3000U

static void ask_task(struct loop_task *task)
{
    struct group *group = container_of(task, struct group, resignation.ask);
    group->events.on_resign(group->events.arg);
}

void group_transfer(struct group *group, uint64_t to, raft_node_done *done, void *arg)
{
    struct group_resignation *resignation = &group->resignation;
    enum gfs_err err = atomic_load(&group->has_resigned)
                           ? GFS_ERR_BUSY
                           : raft_node_check_transfer(group->node, to);
    if (err != GFS_OK) {
        done(arg, err);
        return;
    }
    assert(resignation->done == NULL);
    atomic_store(&group->has_resigned, true);
    resignation->done = done;
    resignation->arg = arg;
    resignation->to = to;
    resignation->until_ms = loop_now_ms() + RESIGN_MS;
    resignation->ask.fn = ask_task;
    loop_post(group->options.loop, &resignation->ask);
}

static void transfer(struct group *group)
{
    raft_node_done *done = group->resignation.done;
    group->resignation.done = NULL;
    if (done != NULL) {
        raft_node_transfer(group->node, group->resignation.to, done, group->resignation.arg);
    }
    raft_node_step_down(group->node);
}

static void answer_task(struct loop_task *task)
{
    struct group *group = container_of(task, struct group, resignation.answer);
    if (!atomic_load(&group->stopping) && !atomic_load(&group->lost)) {
        assert(group->led && group->term == group->lead_term);
        group->led = false;
        transfer(group);
    }
}

void group_resigned(struct group *group)
{
    assert(atomic_load(&group->has_resigned) && !group->follow.is_paused);
    group->follow.is_paused = true;
    group->resignation.answer.fn = answer_task;
    loop_post(group->loop, &group->resignation.answer);
}

void group_resign_tick(struct group *group, uint64_t now_ms)
{
    if (group->resignation.done != NULL && now_ms >= group->resignation.until_ms) {
        log_event(LOG_WARN, "hand_over_slow", "action=\"begins anew\"");
        transfer(group);
    }
}

void group_resign_end(struct group *group)
{
    if (group->resignation.done != NULL) {
        group->resignation.done(group->resignation.arg, GFS_ERR_CANCELLED);
        group->resignation.done = NULL;
    }
}
