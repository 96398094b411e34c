/* service_watch: what the shell's files share. Layer 6. */
#ifndef MASTER_SERVICE_WATCH_H
#define MASTER_SERVICE_WATCH_H

#include "recorder.h"
#include "watch_module.h"
#include "webhooks.h"

#define WATCH_WAITERS_MAX 4096U
#define WATCH_WAIT_MS     1000U
/* Of one reply. */
#define WATCH_PAGE_EVENTS 1000U
#define WATCH_PAGE_BYTES  (GFS_MESSAGE_MAX_BYTES / 2)
#define WATCH_PAGE_SCANS  20000U

struct service_watch {
    bool has_started; /* other modules save changes before that */
    struct change_log log;
    struct recorder recorder;
    struct webhooks webhooks;
    struct change_actor actor;
    const struct request *actor_of;
    struct watch_waiter {
        struct rpc_request *request;
        uint64_t last, until_ms;
    } * waiters;
    size_t waiter_count, waiter_capacity;
};

/* For service_changes. */
struct change_batch service_watch_batch(struct service *service);
/* In the op's memory; NULL as from op_alloc. */
Gfs__ChangeEvent *service_watch_unpack(struct op *op, const struct change_entry *entry);

#endif
