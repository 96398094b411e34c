/* LOCK: takes, releases, tests or waits for a lock. Only the session's scope is journaled. The
 * reply leaves like that of a read, so a master that may no longer be the leader grants nothing. */
#include <stdio.h>

#include "master/chunks/lease/lease_module.h"
#include "master/cluster/lineage/lineage_module.h"
#include "master/cluster/servers/servers_module.h"
#include "master/fs/sessions/sessions.h"
#include "master/fs/sessions/sessions_module.h"
#include "service_locks.h"

#define GRACE_RETRY_MS  100U
#define RECALL_RETRY_MS 1U

/* Sessions of the lost history may hold locks until they notice that they have ended. */
static bool follows_restore(const struct service *service)
{
    const struct lineage_run *origin = service_lineage_origin(service);
    uint64_t timeout_ms = service_options(service)->session_timeout_ms;
    uint64_t age_ms = loop_now_ms() - module_servers(service)->started_ms;
    if (origin == NULL || age_ms >= timeout_ms) {
        return false;
    }
    return lineage_is_first_run(service_parts(service)->lineage) ||
           service_wall_ms() < origin->changed_ms + (int64_t)timeout_ms;
}

/* The lock on a directory also covers those below it. */
static enum gfs_err check_nesting(struct op *op, const struct request *request,
                                  const struct lock_request *lock)
{
    const struct sessions *sessions = service_sessions(op->service);
    const struct inode *dir = NULL;
    if (lock->in_grace || (dir = service_lock_dir(op->service, lock->inode)) == NULL) {
        return GFS_OK;
    }
    for (uint32_t i = 0; i < sessions_counters(sessions)->sessions; i++) {
        struct lock_request there = *lock;
        struct lock_range conflict;
        there.inode = sessions_at(sessions, i)->locked_dir;
        if (there.inode != 0 && there.inode != lock->inode &&
            lock_table_test(service_lock_table(op->service), &there, &conflict) != GFS_OK &&
            (ns_is_below(request->ns, dir, there.inode) ||
             ns_is_below(request->ns, service_lock_dir(op->service, there.inode), lock->inode))) {
            return op_refuse(op, GFS_ERR_EXISTS, "a directory above or below it is locked");
        }
    }
    request->session->locked_dir = lock->inode;
    return GFS_OK;
}

/* The session's open file stands for the permissions. */
static enum gfs_err check_request(struct op *op, const struct request *request,
                                  struct lock_request *ret_lock)
{
    const Gfs__LockRequest *msg = request->msg;
    const struct open_file *file = request->open_file;
    if (file == NULL) {
        return op_refuse(op, GFS_ERR_BAD_HANDLE, "a lock needs an open file of a session");
    }
    struct lock_range range;
    const char *wrong = lock_from_message(msg->lock, request->session->record.id, &range);
    if (wrong != NULL) {
        return op_refuse(op, GFS_ERR_INVAL, "%s", wrong);
    }
    if (msg->lock->inode != file->inode) {
        return op_refuse(op, GFS_ERR_BAD_HANDLE, "the handle is that of another file");
    }
    bool acquires = msg->action == GFS__LOCK_ACTION__LOCK_ACTION_ACQUIRE;
    bool tests = msg->action == GFS__LOCK_ACTION__LOCK_ACTION_TEST;
    if ((acquires || tests) && range.mode == LOCK_MODE_NONE) {
        return op_refuse(op, GFS_ERR_INVAL, "the lock is neither shared nor exclusive");
    }
    if (!tests && msg->action != GFS__LOCK_ACTION__LOCK_ACTION_WAIT && msg->sequence == 0) {
        return op_refuse(op, GFS_ERR_INVAL, "the request has no sequence number");
    }
    bool is_shared = range.mode == LOCK_MODE_SHARED;
    if (acquires && !range.owner.flock &&
        (file->access & (is_shared ? OPEN_READ : OPEN_WRITE)) == 0) {
        return op_refuse(op, GFS_ERR_BAD_HANDLE, "%s",
                         is_shared ? "a shared range needs a file that is open for reading"
                                   : "an exclusive range needs a file that is open for writing");
    }
    *ret_lock = (struct lock_request){.inode = file->inode,
                                      .range = range,
                                      .sequence = msg->sequence,
                                      .ticket = msg->ticket,
                                      .in_grace = service_awaits_locks(op->service, file->inode) ||
                                                  follows_restore(op->service)};
    return acquires ? check_nesting(op, request, ret_lock) : GFS_OK;
}

static void start_waiting(struct op *take_op, const struct request *request)
{
    const Gfs__LockRequest *msg = request->msg;
    struct service *service = take_op->service;
    service_locks_wait(service, op_give_up_request(take_op), request->session->record.id,
                       msg->ticket, msg->wait_ms);
}

static void scope_durable(struct journal_wait *wait, enum gfs_err err)
{
    struct op *op = container_of(wait, struct op, wait);
    struct service *service = op->service;
    struct rpc_request *request = op_give_up_request(op);
    if (err == GFS_OK) {
        pipeline_restart(service, request, false);
    } else {
        service_refuse(request, GFS_ERR_STOPPING, NULL);
    }
}

static void await_scope(struct op *take_op, const struct request *request)
{
    take_op->wait.done = scope_durable;
    journal_barrier(service_journal(take_op->service), &take_op->wait);
}

/* A repetition, or the release of a lock that is not held, must not wake those that wait. */
static enum gfs_err release(struct service *service, const struct lock_request *lock)
{
    struct lock_table *table = service_lock_table(service);
    uint32_t before = lock_table_count(table, lock->range.owner.session);
    enum gfs_err err = lock_table_release(table, lock, loop_now_ms());
    if (lock_table_count(table, lock->range.owner.session) < before) {
        service_locks_released(service, lock->inode, &lock->range.owner);
    }
    return err;
}

/* Spares the new holder a LOOKUP with after_invalidations, if that would not have to wait. */
static void show_file(struct op *op, const struct request *request, Gfs__LockReply *reply)
{
    const Gfs__LockRequest *msg = request->msg;
    struct service *service = op->service;
    uint64_t id = request->open_file->inode;
    uint64_t durable = journal_durable(service_journal(service));
    bool was_restored =
        service_is_starting(service) && ns_origin(request->ns)->kind == NS_ORIGIN_BACKUP;
    struct inode *inode = NULL;
    if (!session_is_up_to_date(service_sessions(service), request->session) ||
        ns_inode(request->ns, id, &inode) != GFS_OK || ns_pending_attr(request->ns, id) > durable ||
        service_lazy_recovers_any(service) || was_restored) {
        return;
    }
    reply->attr = op_make_attr(op, inode);
    if (msg->locates && (request->open_file->access & OPEN_READ) != 0) {
        reply->chunks = service_first_chunk(op, request, inode);
    }
}

/* ---- write delegations ---- */

static enum gfs_err take_locks_back(struct op *op, const struct request *request,
                                    const struct lock_request *lock)
{
    const Gfs__LockRequest *msg = request->msg;
    struct write_delegations *all = service_write_delegations(op->service);
    struct write_delegation *held = write_delegation_find(all, lock->inode);
    if (held == NULL || held->kind != WRITE_DELEGATION_FILE ||
        held->holder->session != request->session_id || lock->sequence <= held->lowest) {
        return GFS_OK;
    }
    if (msg->n_held > GFS_DELEGATED_LOCKS_MAX) {
        return op_refuse(op, GFS_ERR_INVAL, "too many locks in one request");
    }
    struct lock_table *table = service_lock_table(op->service);
    lock_table_close(table, request->session_id, lock->inode, loop_now_ms());
    /* It changes nothing, but earlier requests are then ignored. */
    enum gfs_err err = lock_table_release(table, lock, loop_now_ms());
    for (size_t i = 0; err == GFS_OK && i < msg->n_held; i++) {
        err = msg->held[i]->inode == lock->inode
                  ? service_locks_reclaim(op->service, request->session_id, msg->held[i])
                  : GFS_ERR_INVAL;
    }
    return err == GFS_OK ? write_delegation_end(all, held, NULL) : err;
}

static void refuse_for_now(struct op *take_op, const struct request *request)
{
    op_fail(take_op, GFS_ERR_BUSY, RECALL_RETRY_MS, SESSION_WRITE_RECALL_TEXT);
}

/* The holder's own request is answered, because it must end before the RETURN can begin. */
static void await_return(struct op *op, struct request *request, struct write_delegation *held)
{
    service_recall_write(op->service, held);
    if (held->holder->session != request->session_id) {
        request->then = refuse_for_now;
    }
    ((Gfs__LockReply *)op->reply)->retry_ms = RECALL_RETRY_MS;
}

/* ---- the request ---- */

static enum gfs_err act(struct op *op, struct request *request, struct lock_request *lock)
{
    const Gfs__LockRequest *msg = request->msg;
    struct lock_table *table = service_lock_table(op->service);
    struct lock_range conflict = {0};
    enum gfs_err err;
    Gfs__LockReply *reply = op->reply;
    switch (msg->action) {
    case GFS__LOCK_ACTION__LOCK_ACTION_ACQUIRE:
        lock->is_blocked = service_lock_is_blocked(op->service, lock);
        err = lock_table_acquire(table, lock, loop_now_ms(), &conflict);
        break;
    case GFS__LOCK_ACTION__LOCK_ACTION_RELEASE:
        err = release(op->service, lock);
        break;
    case GFS__LOCK_ACTION__LOCK_ACTION_CANCEL:
        err = lock_table_cancel(table, lock, loop_now_ms());
        break;
    case GFS__LOCK_ACTION__LOCK_ACTION_TEST:
        err = lock_table_test(table, lock, &conflict);
        break;
    case GFS__LOCK_ACTION__LOCK_ACTION_RETURN:
        return take_locks_back(op, request, lock);
    case GFS__LOCK_ACTION__LOCK_ACTION_WAIT:
        request->then = start_waiting;
        return GFS_OK;
    default:
        return op_refuse(op, GFS_ERR_INVAL, "unknown action");
    }
    reply->granted = err == GFS_OK;
    if (reply->granted && msg->wants_attr) {
        show_file(op, request, reply);
    }
    reply->is_delegated =
        reply->granted && msg->wants_delegation &&
        msg->action == GFS__LOCK_ACTION__LOCK_ACTION_ACQUIRE &&
        service_delegate_locks(op->service, request->session, lock->inode, lock->sequence);
    reply->retry_ms = err == GFS_ERR_STARTING ? GRACE_RETRY_MS : 0;
    if (conflict.mode != LOCK_MODE_NONE && err == GFS_ERR_WOULD_BLOCK) {
        reply->conflict = op_make_lock(op, lock->inode, &conflict);
    }
    if (err == GFS_ERR_NO_LOCKS) {
        op_set_detail(
            op,
            "a limit on locks or waiters is reached: the session has %u of %u locked ranges, "
            "all sessions %u of %u, and a file may have %u; %s",
            lock_table_count(table, lock->range.owner.session), LOCK_SESSION_MAX,
            lock_table_total(table), LOCK_TABLE_MAX, LOCK_SET_MAX, limit_remedy(LIMIT_LOCKS));
    }
    if (err == GFS_ERR_INVAL) {
        return op_refuse(op, err, "a later request came first, or the ticket is for another lock");
    }
    return err == GFS_ERR_WOULD_BLOCK || err == GFS_ERR_STARTING ? GFS_OK : err;
}

static enum gfs_err apply(struct op *op, struct request *request)
{
    const Gfs__LockRequest *msg = request->msg;
    struct lock_request lock = {0};
    enum gfs_err err = check_request(op, request, &lock);
    if (err == GFS_OK && msg->action == GFS__LOCK_ACTION__LOCK_ACTION_ACQUIRE) {
        err = session_cover_lock(op->service, request->session, lock.inode);
    }
    if (err == GFS_ERR_WOULD_BLOCK) {
        request->then = await_scope;
        return GFS_OK;
    }
    if (err != GFS_OK) {
        return err;
    }
    struct write_delegation *held =
        write_delegation_find(service_write_delegations(op->service), lock.inode);
    bool needs_table = msg->action == GFS__LOCK_ACTION__LOCK_ACTION_ACQUIRE ||
                       msg->action == GFS__LOCK_ACTION__LOCK_ACTION_TEST;
    if (needs_table && held != NULL && held->kind == WRITE_DELEGATION_FILE) {
        await_return(op, request, held);
        return GFS_OK;
    }
    return act(op, request, &lock);
}

const struct request_type request_lock = {.flags = REQUEST_READ_ONLY, .apply = apply};
