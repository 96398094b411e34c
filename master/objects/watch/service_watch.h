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

#define RULE_CHECK_ROOTS_MAX (2 * WEBHOOKS_MAX)
#define RULE_CHECK_CAUSES    4U

struct rule_check {
    char roots[RULE_CHECK_ROOTS_MAX][256]; /* the directories that have buckets */
    size_t root_count, at, after_bytes;
    uint8_t after[GFS_NAME_MAX_BYTES];
    struct broken_rules {
        uint64_t count;
        char causes[RULE_CHECK_CAUSES][GFS_NAME_MAX_BYTES + 128];
    } found, result; /* of this round, and of the last one */
};

struct service_watch {
    bool has_started; /* other modules save changes before that */
    bool is_handing_over;
    struct change_log log;
    uint64_t stale; /* of the log, when the webhooks last heard that it began anew */
    struct recorder recorder;
    struct webhooks webhooks;
    struct rule_check rule_check;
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

/* ---- service_rule_check.c ---- */
void service_rule_check_add_root(struct service *service, const char *directory);
/* Checks a slice of the buckets. */
void service_rule_check_run(struct service *service);
/* Objects below the path may have changed without events. A receiver that has a rule there is told
 * so, with the next journal entry. */
void service_rule_check_gap(struct service *service, const char *path);
void service_rule_check_gap_of(struct service *service, const struct webhook *webhook,
                               const char *path);

#endif
