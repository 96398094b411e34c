#include "service_locks.h"

#include <assert.h>
#include <stdlib.h>
#include <uthash.h>
#include <utlist.h>

#include "close_waits.h"
#include "master/fs/sessions/sessions.h"
#include "master/fs/sessions/sessions_module.h"

#define WAIT_MAX_MS       60000U
#define SESSION_POLLS_MAX 256U /* below a connection's request limit, so it stays usable */

/* A WAIT that is not answered yet. Each belongs to a waiter of the table, which limits them. */
struct poll {
    struct service_locks *locks;
    struct poller *poller;
    struct rpc_request *request;
    uint64_t ticket;
    uint64_t until_ms;
    struct poll *prev, *next;
};

/* A session that has polls. */
struct poller {
    uint64_t session;
    uint32_t count;
    UT_hash_handle hh;
};

struct service_locks {
    struct lock_table *table;
    struct poll *polls;
    struct poller *pollers;
    struct close_waits close_waits;
};

struct lock_table *service_lock_table(const struct service *service)
{
    return module_locks(service)->table;
}

const struct inode *service_lock_dir(const struct service *service, uint64_t id)
{
    struct inode *inode = NULL;
    struct inode_attr attr = {0};
    if (ns_inode(service_ns(service), id, &inode) == GFS_OK) {
        ns_attr(service_ns(service), inode, &attr);
    }
    return attr.type == INODE_DIR ? inode : NULL;
}

/* ---- messages ------------------------------------------------------------------------------ */

const char *lock_from_message(const Gfs__Lock *lock, uint64_t session, struct lock_range *ret_range)
{
    if (lock == NULL) {
        return "the request names no lock";
    }
    if ((uint32_t)lock->type > LOCK_MODE_EXCLUSIVE) {
        return "unknown type of lock";
    }
    if (!lock->flock && lock->start > lock->end) {
        return "the range ends before it starts";
    }
    *ret_range = (struct lock_range){
        .owner = {.session = session, .id = lock->owner, .flock = lock->flock},
        .start = lock->flock ? 0 : lock->start,
        .end = lock->flock ? LOCK_LAST_END : lock->end,
        .mode = (enum lock_mode)lock->type,
        .pid = lock->pid,
    };
    return NULL;
}

Gfs__Lock *op_make_lock(struct op *op, uint64_t inode, const struct lock_range *range)
{
    Gfs__Lock *lock = op_make_message(op, &gfs__lock__descriptor);
    if (lock != NULL) {
        lock->inode = inode;
        lock->session = range->owner.session;
        lock->owner = range->owner.id;
        lock->flock = range->owner.flock;
        lock->type = (Gfs__LockType)range->mode;
        lock->start = range->start;
        lock->end = range->end;
        lock->pid = range->pid;
    }
    return lock;
}

/* ---- waiting ------------------------------------------------------------------------------- */

/* The reply grants nothing, so it needs no proof of leadership. */
static void answer_wait(struct rpc_request *take_request)
{
    static const Gfs__LockReply reply = GFS__LOCK_REPLY__INIT;
    rpc_reply(take_request, &reply.base, NULL);
}

static void wake(void *take_poll)
{
    struct poll *poll = take_poll;
    answer_wait(poll->request);
    DL_DELETE(poll->locks->polls, poll);
    assert(poll->poller->count > 0);
    if (--poll->poller->count == 0) {
        HASH_DEL(poll->locks->pollers, poll->poller);
        free(poll->poller);
    }
    free(poll);
}

/* NULL: the session has too many, or memory is out. */
static struct poll *add_poll(struct service_locks *locks, uint64_t session)
{
    struct poll *poll = calloc(1, sizeof(*poll));
    struct poller *poller;
    HASH_FIND(hh, locks->pollers, &session, sizeof(session), poller);
    if (poll != NULL && poller == NULL && (poller = calloc(1, sizeof(*poller))) != NULL) {
        poller->session = session;
        HASH_ADD(hh, locks->pollers, session, sizeof(poller->session), poller);
    }
    if (poll == NULL || poller == NULL || poller->count >= SESSION_POLLS_MAX) {
        free(poll);
        return NULL;
    }
    poller->count++;
    poll->locks = locks;
    poll->poller = poller;
    DL_APPEND(locks->polls, poll);
    return poll;
}

void service_locks_wait(struct service *service, struct rpc_request *take_request, uint64_t session,
                        uint64_t ticket, uint32_t wait_ms)
{
    struct service_locks *locks = module_locks(service);
    if (!lock_table_watch(locks->table, session, ticket, NULL) || wait_ms == 0) {
        answer_wait(take_request);
        return;
    }
    struct poll *poll = add_poll(locks, session);
    if (poll == NULL) {
        service_refuse(take_request, GFS_ERR_BUSY, "too many requests of the session wait");
        return;
    }
    take_request->is_patient = true;
    poll->request = take_request;
    poll->ticket = ticket;
    poll->until_ms = loop_now_ms() + (wait_ms < WAIT_MAX_MS ? wait_ms : WAIT_MAX_MS);
    (void)lock_table_watch(locks->table, session, ticket, poll);
}

static void end_polls(struct service_locks *locks, uint64_t until_ms)
{
    struct poll *poll, *next;
    DL_FOREACH_SAFE (locks->polls, poll, next) {
        if (poll->until_ms <= until_ms) {
            (void)lock_table_watch(locks->table, poll->poller->session, poll->ticket, NULL);
        }
    }
}

/* A request that opens a file whose close lock another session holds waits once for its release. */
static void guard(struct service *service, struct request *request)
{
    if (close_waits_admit(&module_locks(service)->close_waits, request)) {
        pipeline_proceed(service, request);
    }
}

static const struct inode *closing_below(const struct service *service, uint64_t top_id)
{
    return close_waits_below(&module_locks(service)->close_waits, top_id, false);
}

bool service_lock_is_blocked(struct service *service, const struct lock_request *lock)
{
    return lock_owner_is_close(&lock->range.owner) && lock->ticket == 0 &&
           close_waits_blocks_lock(&module_locks(service)->close_waits, lock->inode);
}

void service_locks_released(struct service *service, uint64_t inode, const struct lock_owner *owner)
{
    if (lock_owner_is_close(owner)) {
        close_waits_released(&module_locks(service)->close_waits, inode);
    }
}

/* ---- life ---------------------------------------------------------------------------------- */

static enum gfs_err service_locks_init(struct service *service)
{
    module_locks(service)->table = lock_table_new(wake);
    if (module_locks(service)->table == NULL) {
        return GFS_ERR_NO_MEMORY;
    }
    return close_waits_init(&module_locks(service)->close_waits, service,
                            module_locks(service)->table);
}

static void service_locks_tick(struct service *service)
{
    uint64_t now_ms = loop_now_ms();
    lock_table_tick(module_locks(service)->table, now_ms);
    end_polls(module_locks(service), now_ms);
}

static void service_locks_stop(struct service *service)
{
    close_waits_stop(&module_locks(service)->close_waits);
    end_polls(module_locks(service), UINT64_MAX);
    assert(module_locks(service)->polls == NULL && module_locks(service)->pollers == NULL);
}

static void service_locks_free(struct service *service)
{
    lock_table_free(module_locks(service)->table);
}

/* ---- for sessions -------------------------------------------------------------------------- */

enum gfs_err service_locks_reclaim(struct service *service, uint64_t session, const Gfs__Lock *lock)
{
    struct lock_range range;
    if (lock_from_message(lock, session, &range) != NULL || range.mode == LOCK_MODE_NONE) {
        return GFS_ERR_INVAL;
    }
    if (service_lock_dir(service, lock->inode) != NULL) {
        sessions_find(service_sessions(service), session)->locked_dir = lock->inode;
    }
    return lock_table_reclaim(module_locks(service)->table, lock->inode, &range);
}

static void service_locks_closed(struct service *service, uint64_t session, uint64_t inode)
{
    lock_table_close(module_locks(service)->table, session, inode, loop_now_ms());
}

uint32_t service_locks_count(const struct service *service, uint64_t session)
{
    return lock_table_count(module_locks(service)->table, session);
}

void service_locks_measure(const struct service *service, struct limit_use inout_uses[LIMIT_COUNT])
{
    uint32_t total = lock_table_total(module_locks(service)->table), most = 0;
    for (uint32_t i = 0; total > 0 && i < sessions_counters(service_sessions(service))->sessions;
         i++) {
        uint32_t count =
            service_locks_count(service, sessions_at(service_sessions(service), i)->record.id);
        most = count > most ? count : most;
    }
    inout_uses[LIMIT_LOCKS] = (struct limit_use){total, LOCK_TABLE_MAX};
    inout_uses[LIMIT_SESSION_LOCKS] = (struct limit_use){most, LOCK_SESSION_MAX};
}

const struct master_module locks_module = {
    .state_bytes = sizeof(struct service_locks),
    .init = service_locks_init,
    .tick = service_locks_tick,
    .stop = service_locks_stop,
    .release = service_locks_free,
    .guard = guard,
    .closing_below = closing_below,
    .file_closed = service_locks_closed,
};
