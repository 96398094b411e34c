/*
 * Work too long for one turn of the loop. Jobs run round-robin, one slice per turn, so that other
 * requests are served in between.
 */
#include <utlist.h>

#include "service_op.h"

#define WORK_PAUSE_MS          5u
#define WORK_BACKLOG_MAX_BYTES (1u << 20) /* journal backlog that pauses work: requests wait */

static void post(struct service *service)
{
    if (service->works != NULL && !service->work_posted) {
        service->work_posted = true;
        loop_post(service->parts.loop, &service->work_task);
    }
}

static void run_one(struct loop_task *task)
{
    struct service *service =
        (struct service *)((char *)task - offsetof(struct service, work_task));
    service->work_posted = false;
    struct service_work *work = service->works;
    if (work == NULL) {
        return;
    }
    DL_DELETE(service->works, work);
    DL_APPEND(service->works, work);
    if (!work->only_reads &&
        (journal_full(service->parts.journal) ||
         journal_backlog_bytes(service->parts.journal) > WORK_BACKLOG_MAX_BYTES)) {
        loop_timer_arm(&service->work_timer, WORK_PAUSE_MS);
        return;
    }
    work->slice(work);
    /* Not posted: the loop would run hundreds of slices before it looks at its sockets again. */
    if (service->works != NULL) {
        loop_timer_arm(&service->work_timer, 0);
    }
}

static void on_timer(struct loop_timer *timer)
{
    post((struct service *)((char *)timer - offsetof(struct service, work_timer)));
}

void service_work_begin(struct service *service, struct service_work *work)
{
    DL_APPEND(service->works, work);
    post(service);
}

void service_work_end(struct service *service, struct service_work *work)
{
    DL_DELETE(service->works, work);
}

enum gfs_err service_work_init(struct service *service)
{
    service->work_task.fn = run_one;
    return loop_timer_init(&service->work_timer, service->parts.loop, on_timer);
}

void service_work_stop(struct service *service)
{
    loop_timer_release(&service->work_timer);
    while (service->works != NULL) {
        service->works->stop(service->works);
    }
}
