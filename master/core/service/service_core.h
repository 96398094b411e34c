/* service_core: the state of the master's core, which only its own files see. Layer 6. */
#ifndef MASTER_SERVICE_CORE_H
#define MASTER_SERVICE_CORE_H

#include "module.h"

struct service_work;

/* Of service_work.c. */
struct service_works {
    struct service_work *list; /* the first runs next */
    struct loop_task task;
    bool posted;
    struct loop_timer timer;
};

/* All fields: the metadata loop. */
struct service {
    struct service_parts parts;
    void *states[MODULE_COUNT];
    uint32_t module_count;         /* whose `init` has run */
    struct changes changes;        /* of the current request; empty between requests */
    const struct request *current; /* NULL: none */
    uint64_t request_us;           /* when it began */
    struct op *reads;              /* whose replies wait for the journal */
    struct peer *peers;            /* connections whose end the modules await */
    struct service_works works;
    struct loop_timer timer;
    uint64_t random_state;
    uint64_t tick_count;
    uint32_t op_count;
    struct op *spare_op; /* an op is too large for malloc's fast path; may be NULL */
    bool has_started;
    bool stopping;
    bool is_outdated;
};

/* ---- service_modules.c ---- */
/* Allocates the states, and runs `init`, `load` and `start` of each module. */
enum gfs_err modules_start(struct service *service) GFS_MUST_CHECK;
void modules_tick(struct service *service);
void modules_configure(struct service *service);
void modules_stop(struct service *service);
void modules_join(struct service *service);
void modules_release(struct service *service);

/* ---- service_op.c ---- */
/* Starts to track the journal's changes for op_finish. NO_MEMORY. */
enum gfs_err op_reads_init(struct service *service) GFS_MUST_CHECK;
/* Ends the waits of reads that a stalled journal would block. Called each tick. */
void op_reads_tick(struct service *service);
/* Answers waiting reads with STOPPING. Safe without op_reads_init. */
void op_reads_stop(struct service *service);

/* ---- service_work.c ---- */
enum gfs_err service_work_init(struct service *service) GFS_MUST_CHECK;
/* Until then nothing is posted to the loop, which would outlive a start that fails. */
void service_work_start(struct service *service);
void service_work_stop(struct service *service);

/* ---- service_clock.c ---- */
/* Brings ns_uptime_ms up to date. Called before each request. */
void service_clock_advance(struct service *service);

/* ---- service_client.c ---- */
/* It is a retry whose first try may have been done and forgotten. */
bool service_retry_is_too_late(const struct service *service, const struct rpc_request *request,
                               ProtobufCBinaryData id);
/* False: the request is stale. Its client has given this connection up for a newer one, and may
 * already have the answer to a retry. */
bool service_client_heard(struct service *service, const struct rpc_request *request);

/* ---- service_change.c ---- */
/* Runs every module's `check`. */
enum gfs_err request_check(struct service *service, const struct request *request,
                           char ret_detail[RPC_DETAIL_MAX_BYTES]) GFS_MUST_CHECK;

#endif
