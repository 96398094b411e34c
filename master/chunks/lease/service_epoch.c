/* A new epoch while the master runs: its number is durable before any version uses it. */
#include <pthread.h>
#include <stdlib.h>

#include "common/process/process.h"
#include "lease.h"
#include "lease_module.h"

struct service_epoch {
    struct service *service;
    pthread_t thread;
    enum gfs_err err;
    uint32_t epoch;
    bool joined;
    struct loop_task task;
};

struct service_epochs {
    struct service_epoch *under_way; /* NULL: none */
};

static void epoch_arrived(struct loop_task *task)
{
    struct service_epoch *next = container_of(task, struct service_epoch, task);
    struct service *service = next->service;
    if (!next->joined) {
        pthread_join(next->thread, NULL);
    }
    if (next->err == GFS_OK) {
        service_set_epoch(service, next->epoch);
        lease_set_epoch(service_leases(service), next->epoch);
    }
    log_event(next->err == GFS_OK ? LOG_INFO : LOG_ERROR, "epoch", "number=%u err=%s", next->epoch,
              gfs_err_name(next->err));
    module_epoch(service)->under_way = NULL;
    free(next);
}

static void *write_next_epoch(void *arg)
{
    struct service_epoch *next = arg;
    struct service *service = next->service;
    const struct service_group *group = &service_parts(service)->group;
    next->err = group->epoch_next != NULL
                    ? group->epoch_next(group->arg, next->epoch, &next->epoch)
                    : epoch_next(service_parts(service)->data_dir, next->epoch, &next->epoch);
    loop_post(service_loop(service), &next->task);
    return NULL;
}

void service_epoch_begin(struct service *service, uint32_t least)
{
    if (module_epoch(service)->under_way != NULL) {
        return;
    }
    struct service_epoch *next = calloc(1, sizeof(*next));
    if (next == NULL) {
        return; /* the next tick tries again */
    }
    next->service = service;
    next->epoch = least > service_parts(service)->epoch ? least : service_parts(service)->epoch;
    next->task.fn = epoch_arrived;
    if (pthread_create(&next->thread, NULL, write_next_epoch, next) != 0) {
        free(next);
        return;
    }
    module_epoch(service)->under_way = next;
}

/* Blocks until it is written. */
static void service_epoch_join(struct service *service)
{
    struct service_epoch *next = module_epoch(service)->under_way;
    if (next != NULL && !next->joined) {
        pthread_join(next->thread, NULL);
        next->joined = true;
    }
}

static void service_epoch_free(struct service *service)
{
    free(module_epoch(service)->under_way); /* left over if the loop never ran its task */
}

static void end_tick(struct service *service)
{
    if (lease_epoch_wanted(service_leases(service))) {
        service_epoch_begin(service, 0);
    }
}

const struct master_module epoch_module = {
    .state_bytes = sizeof(struct service_epochs),
    .end_tick = end_tick,
    .join = service_epoch_join,
    .release = service_epoch_free,
};
