/* group_journal: the journal's commits, and epochs, as entries that a majority has. */
#include <stdlib.h>

#include "common/loop/loop.h"
#include "entry.h"
#include "group_int.h"

#define JOURNAL_BUSY_US 5000u
#define JOURNAL_LOAD_MS 10000u

/* An entry on its way through the group; its thread waits. */
struct proposed {
    struct raft_node_proposal inner; /* first */
    struct loop_task task;
    struct group *group;
    const uint8_t *data;
    size_t len_bytes;
    uint64_t until_ms; /* if the thread is the metadata loop, which hears no signal meanwhile */
    pthread_mutex_t lock;
    pthread_cond_t ended;
    bool is_ended;
    enum gfs_err err;
};

static void proposed_end(struct raft_node_proposal *inner, enum gfs_err err)
{
    struct proposed *proposed = (struct proposed *)inner;
    if (err == GFS_OK) {
        proposed->group->load_until_ms = 0;
    }
    pthread_mutex_lock(&proposed->lock);
    proposed->err = err;
    proposed->is_ended = true;
    pthread_cond_signal(&proposed->ended);
    pthread_mutex_unlock(&proposed->lock);
}

static void proposed_begin(struct loop_task *task)
{
    struct proposed *proposed = container_of(task, struct proposed, task);
    struct group *group = proposed->group;
    if (group->node == NULL || !group->led || atomic_load(&group->failed)) {
        proposed_end(&proposed->inner, GFS_ERR_CANCELLED);
        return;
    }
    proposed->inner.done = proposed_end;
    group->load_until_ms = proposed->until_ms;
    raft_node_propose(group->node, proposed->data, proposed->len_bytes, &proposed->inner);
}

static enum gfs_err propose_once(struct group *group, const uint8_t *data, size_t len_bytes,
                                 uint64_t until_ms)
{
    struct proposed proposed = {
        .task.fn = proposed_begin,
        .group = group,
        .data = data,
        .len_bytes = len_bytes,
        .until_ms = until_ms,
    };
    pthread_mutex_init(&proposed.lock, NULL);
    pthread_cond_init(&proposed.ended, NULL);
    loop_post(group->loop, &proposed.task);
    pthread_mutex_lock(&proposed.lock);
    while (!proposed.is_ended) {
        pthread_cond_wait(&proposed.ended, &proposed.lock);
    }
    pthread_mutex_unlock(&proposed.lock);
    pthread_cond_destroy(&proposed.ended);
    pthread_mutex_destroy(&proposed.lock);
    return proposed.err;
}

/* After a failed proposal it is unknown whether the entry is in the log. The program will restart
 * (on_anew), so block until then or until it stops, unless the metadata loop may be waiting. */
static enum gfs_err group_propose(struct group *group, const uint8_t *data, size_t len_bytes,
                                  bool may_be_awaited)
{
    bool is_loading = loop_is_current(group->options.loop);
    uint64_t until_ms = is_loading ? loop_now_ms() + JOURNAL_LOAD_MS : 0;
    for (;;) {
        enum gfs_err err = propose_once(group, data, len_bytes, until_ms);
        if (err == GFS_OK) {
            return GFS_OK;
        }
        bool is_refused = err == GFS_ERR_BUSY || err == GFS_ERR_NO_MEMORY; /* not in the log */
        if (!is_refused || atomic_load(&group->stopping) || atomic_load(&group->lost)) {
            break;
        }
        clock_sleep_us(JOURNAL_BUSY_US);
    }
    pthread_mutex_lock(&group->lock);
    while (!atomic_load(&group->stopping) && !atomic_load(&group->failed) &&
           !((is_loading || may_be_awaited) && atomic_load(&group->lost))) {
        pthread_cond_wait(&group->stopped, &group->lock);
    }
    pthread_mutex_unlock(&group->lock);
    return GFS_ERR_CANCELLED;
}

static enum gfs_err group_commit(void *arg, const struct changes *const *list, size_t count)
{
    struct group *group = arg;
    struct entry_cut cut = {.list = list, .count = count};
    uint8_t *entry = malloc(ENTRY_MAX_BYTES);
    if (entry == NULL) {
        return GFS_ERR_NO_MEMORY;
    }
    enum gfs_err err = GFS_OK;
    size_t len_bytes;
    while (err == GFS_OK && (len_bytes = entry_cut_next(&cut, entry)) > 0) {
        err = group_propose(group, entry, len_bytes, false);
    }
    free(entry);
    return err;
}

struct journal_backend group_backend(struct group *group)
{
    return (struct journal_backend){group_commit, group};
}

enum gfs_err group_epoch_next(void *arg, uint32_t least, uint32_t *ret_epoch)
{
    struct group *group = arg;
    uint32_t kept = 0;
    enum gfs_err err = epoch_read(group->options.data_dir, &kept);
    if (err != GFS_OK) {
        return err;
    }
    kept = kept > least ? kept : least;
    if (kept >= EPOCH_MAX) {
        return GFS_ERR_TOO_LARGE;
    }
    uint8_t entry[ENTRY_EPOCH_BYTES];
    entry_put_epoch(kept + 1, entry);
    err = group_propose(group, entry, sizeof(entry), true); /* by service_join */
    if (err == GFS_OK) {
        *ret_epoch = kept + 1;
    }
    return err;
}
