#include "service.h"

#include <stdlib.h>
#include <sys/param.h>

#include "common/loop/loop.h"
#include "worker.h"

#define POLL_MS    2000U
#define REFUSED_MS 15000U /* the masters log every refusal */
#define SLICE_US   100000U

struct task {
    struct worker *worker;
    atomic_uint_least64_t interval_ms;
    pthread_t thread;
    struct task *next;
};

static void pause_ms(uint64_t length_ms, const atomic_bool *is_over)
{
    uint64_t now_us = clock_now_us(), until_us = now_us + length_ms * 1000;
    for (; now_us < until_us && !*is_over && !interrupt_pending(); now_us = clock_now_us()) {
        clock_sleep_us(MIN(until_us - now_us, SLICE_US));
    }
}

/* There is always a pause, in which the standby can take snapshots of its own. */
static void *work(void *arg)
{
    struct task *task = arg;
    struct worker *worker = task->worker;
    COPY_TEXT(worker->failure.subject, worker->info->path);
    while (!worker->is_over && !interrupt_pending()) {
        uint64_t began_us = clock_now_us();
        (void)worker_round(worker);
        pause_ms(MIN(task->interval_ms / 4, POLL_MS), &worker->is_over);
        while (clock_now_us() - began_us < task->interval_ms * 1000 && !worker->is_over &&
               !interrupt_pending()) {
            clock_sleep_us(SLICE_US);
        }
    }
    return NULL;
}

static void collect(struct task **tasks, bool waits)
{
    while (*tasks != NULL) {
        struct task *task = *tasks;
        if ((waits ? pthread_join : pthread_tryjoin_np)(task->thread, NULL) != 0) {
            tasks = &task->next;
            continue;
        }
        *tasks = task->next;
        worker_free(task->worker);
        free(task);
    }
}

static void claim(const struct ctl *ctl, const Gfs__ReplicationListReply *list, struct task **tasks)
{
    uint64_t rate = list->bytes_per_s;
    for (struct task *task = *tasks; task != NULL; task = task->next) {
        uint64_t wanted = task->worker->is_over ? 0 : task->worker->peer_bytes_per_s;
        rate = rate == 0 || (wanted != 0 && wanted < rate) ? wanted : rate;
        task->interval_ms = list->interval_ms;
    }
    bwlimit_set(rate);
    for (size_t i = 0; i < list->n_pairs; i++) {
        const Gfs__PairInfo *pair = list->pairs[i];
        struct worker *worker = pair->is_joined && !pair->is_served
                                    ? worker_new(ctl, pair->state->id, GFS__PAIR_STEP__STEP_CLAIM)
                                    : NULL;
        if (worker != NULL) {
            struct task *task = ctl_alloc(sizeof *task);
            *task =
                (struct task){.worker = worker, .interval_ms = list->interval_ms, .next = *tasks};
            memory_check(pthread_create(&task->thread, NULL, work, task) == 0);
            *tasks = task;
        }
    }
}

/* With --credential alone it serves that credential's cluster, whatever the environment says. */
static enum gfs_err connect_to_own(struct ctl *ctl, char *ret_masters)
{
    if (ret_masters != NULL && enrolment_masters(ctl->credential, ret_masters)) {
        ctl->master = ret_masters;
    }
    return connect_quietly(ctl, &ctl->fs);
}

enum ctl_exit service_run(struct ctl *ctl)
{
    const Gfs__ReplicationListRequest msg = GFS__REPLICATION_LIST_REQUEST__INIT;
    struct task *tasks = NULL;
    char masters[AUTH_MASTERS_BYTES] = "";
    bool is_listed = ctl->credential != NULL && ctl->master == NULL && ctl->cluster == NULL;
    enum gfs_err last_err = GFS_OK;
    ctl->shows_progress = false;
    ctl->go_on = "replication goes on by itself";
    for (bool has_worked = false; !interrupt_pending();) {
        Gfs__ReplicationListReply *list = NULL;
        enum gfs_err err =
            ctl->fs == NULL ? connect_to_own(ctl, is_listed ? masters : NULL) : GFS_OK;
        if (err == GFS_OK) {
            err = archive_call_pair(ctl->fs, GFS_MSG_REPLICATION_LIST, &msg.base, NULL, &list);
        }
        if (err == GFS_OK && list->n_pairs > 0 && !has_worked) {
            interrupt_install(); /* until now there was nothing to clean up */
            has_worked = true;
        }
        if (err == GFS_OK) {
            claim(ctl, list, &tasks);
        } else if (err != last_err) {
            (void)ctl_fail_line(ctl, err, gfs_last_error(), NULL);
        }
        last_err = err;
        for (struct task *task = tasks; err != GFS_OK && task != NULL; task = task->next) {
            task->worker->is_over = task->worker->given_up = true;
        }
        collect(&tasks, err != GFS_OK);
        if (err != GFS_OK) { /* the credential or the masters may have been replaced */
            gfs_disconnect(ctl->fs);
            ctl->fs = NULL;
        }
        uint64_t retry_ms = connect_is_silence(err) ? POLL_MS : REFUSED_MS;
        pause_ms(list != NULL ? MIN(list->interval_ms, POLL_MS) : retry_ms, ctl->given_up);
        gfs__replication_list_reply__free_unpacked(list, NULL);
    }
    collect(&tasks, true);
    ctl->master = NULL;
    return CTL_OK;
}
