/*
 * Work too long for one turn of the loop. Jobs run round-robin, one slice per turn, so that other
 * requests are served in between.
 */
#include <utlist.h>

#include "service_core.h"
#include "service_op.h"

#define WORK_PAUSE_MS          5u
#define WORK_BACKLOG_MAX_BYTES (1u << 20) /* journal backlog that pauses work: requests wait */

static void post(struct service *service)
{
    if (service->works.list != NULL && !service->works.posted && service->has_started) {
        service->works.posted = true;
        loop_post(service->parts.loop, &service->works.task);
    }
}

static void run_one(struct loop_task *task)
{
    struct service *service = container_of(task, struct service, works.task);
    service->works.posted = false;
    struct service_work *work = service->works.list;
    if (work == NULL) {
        return;
    }
    DL_DELETE(service->works.list, work);
    DL_APPEND(service->works.list, work);
    if (!work->only_reads &&
        (journal_full(service->parts.journal) ||
         journal_backlog_bytes(service->parts.journal) > WORK_BACKLOG_MAX_BYTES)) {
        loop_timer_arm(&service->works.timer, WORK_PAUSE_MS);
        return;
    }
    work->slice(work);
    /* Not posted: the loop would run hundreds of slices before it looks at its sockets again. */
    if (service->works.list != NULL) {
        loop_timer_arm(&service->works.timer, 0);
    }
}

static void on_timer(struct loop_timer *timer)
{
    post(container_of(timer, struct service, works.timer));
}

void service_work_begin(struct service *service, struct service_work *work)
{
    DL_APPEND(service->works.list, work);
    post(service);
}

void service_work_end(struct service *service, struct service_work *work)
{
    DL_DELETE(service->works.list, work);
}

size_t service_work_count(const struct service *service, void (*slice)(struct service_work *work))
{
    size_t count = 0;
    const struct service_work *work = NULL;
    DL_FOREACH (service->works.list, work) {
        count += slice == NULL || work->slice == slice;
    }
    return count;
}

enum gfs_err service_work_init(struct service *service)
{
    service->works.task.fn = run_one;
    return loop_timer_init(&service->works.timer, service->parts.loop, on_timer);
}

void service_work_start(struct service *service)
{
    post(service);
}

void service_work_stop(struct service *service)
{
    loop_timer_release(&service->works.timer);
    while (service->works.list != NULL) {
        service->works.list->stop(service->works.list);
    }
}
