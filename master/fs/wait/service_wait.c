/*
 * WAIT: a reader that follows a file is answered when the file grows past its offset.
 *
 *   by_inode: file -> its waiters --grown--> op_finish (when durable)
 *   by_conn:  connection -> how many it has, and which: dropped with it
 *
 * Code that lengthens a file calls service_wait_wake after the change is in the journal; the answer
 * waits for the journal, so nobody is told of bytes that a crash could take back. The length is
 * checked when a waiter is added and at every growth, on one thread, so no wake-up is lost.
 * Removals only set a flag; the timer then finds the waiters whose file is gone. Waiters do not
 * count toward ops_max: they have their own limits.
 */
#include <stdlib.h>
#include <uthash.h>
#include <utlist.h>

#include "wait.h"

#define WAITS_MAX      65536u
#define WAITS_CONN_MAX 256u /* below a connection's request limit, so it stays usable */
#define WAIT_PACE_MS   50u  /* the timer does not run more often */

struct wait_file;
struct wait_conn;

struct waiter {
    struct rpc_request *request;
    struct wait_file *file;
    struct wait_conn *conn;
    uint64_t offset;
    uint64_t until_ms;
    struct waiter *prev, *next;           /* of the file */
    struct waiter *conn_prev, *conn_next; /* of the connection */
};

struct wait_file {
    uint64_t inode;
    struct waiter *waiters;
    UT_hash_handle hh;
};

struct wait_conn {
    const struct rpc_conn *conn;
    struct waiter *waiters;
    uint32_t count;
    UT_hash_handle hh;
};

struct service_waits {
    struct service *service;
    struct wait_file *by_inode;
    struct wait_conn *by_conn;
    uint32_t count;
    uint64_t wakes_ms; /* when the timer fires; UINT64_MAX: not armed */
    bool removals;     /* files were removed since the timer last ran */
    struct loop_timer timer;
};

/* ---- the table ----------------------------------------------------------------------------- */

/* Takes the waiter out and frees it; the request is the caller's. */
static struct rpc_request *take_waiter(struct service_waits *waits, struct waiter *take_waiter)
{
    struct rpc_request *request = take_waiter->request;
    struct wait_file *file = take_waiter->file;
    struct wait_conn *conn = take_waiter->conn;
    DL_DELETE(file->waiters, take_waiter);
    if (file->waiters == NULL) {
        HASH_DEL(waits->by_inode, file);
        free(file);
    }
    DL_DELETE2(conn->waiters, take_waiter, conn_prev, conn_next);
    if (--conn->count == 0) {
        HASH_DEL(waits->by_conn, conn);
        free(conn);
    }
    free(take_waiter);
    waits->count--;
    return request;
}

static struct wait_file *find_or_add_file(struct service_waits *waits, uint64_t inode)
{
    struct wait_file *file;
    HASH_FIND(hh, waits->by_inode, &inode, sizeof(inode), file);
    if (file == NULL && (file = calloc(1, sizeof(*file))) != NULL) {
        file->inode = inode;
        HASH_ADD(hh, waits->by_inode, inode, sizeof(file->inode), file);
    }
    return file;
}

static struct wait_conn *find_or_add_conn(struct service_waits *waits, const struct rpc_conn *of)
{
    struct wait_conn *conn;
    HASH_FIND_PTR(waits->by_conn, &of, conn);
    if (conn == NULL && (conn = calloc(1, sizeof(*conn))) != NULL) {
        conn->conn = of;
        HASH_ADD_PTR(waits->by_conn, conn, conn);
    }
    return conn;
}

/* False: limits, or memory; the request stays the caller's. */
static bool add_waiter(struct service_waits *waits, struct rpc_request *request, uint64_t inode,
                       uint64_t offset, uint64_t until_ms)
{
    if (waits->count >= WAITS_MAX) {
        return false;
    }
    struct waiter *waiter = calloc(1, sizeof(*waiter));
    struct wait_file *file = find_or_add_file(waits, inode);
    struct wait_conn *conn = find_or_add_conn(waits, request->conn);
    if (waiter == NULL || file == NULL || conn == NULL || conn->count >= WAITS_CONN_MAX) {
        free(waiter);
        if (file != NULL && file->waiters == NULL) {
            HASH_DEL(waits->by_inode, file);
            free(file);
        }
        if (conn != NULL && conn->count == 0) {
            HASH_DEL(waits->by_conn, conn);
            free(conn);
        }
        return false;
    }
    request->is_patient = true;
    *waiter = (struct waiter){request, file, conn, offset, until_ms, NULL, NULL, NULL, NULL};
    DL_APPEND(file->waiters, waiter);
    DL_APPEND2(conn->waiters, waiter, conn_prev, conn_next);
    conn->count++;
    waits->count++;
    return true;
}

/* ---- answers ------------------------------------------------------------------------------- */

/* Replies with the current attributes, once they are durable. */
static void answer(struct service *service, struct rpc_request *take_request,
                   const struct inode *inode)
{
    struct op *op = op_new(service, take_request);
    if (op == NULL) {
        return;
    }
    if (inode == NULL) {
        op_fail(op, GFS_ERR_STALE_HANDLE, 0, NULL);
        return;
    }
    Gfs__WaitReply *reply = op->reply;
    reply->attr = op_make_attr(op, inode);
    op_finish(op);
}

/* NULL if the file was removed, or is in a removed directory that is about to be freed. */
static struct inode *find_file(const struct service *service, uint64_t id)
{
    struct inode *inode;
    enum gfs_err err = ns_inode(service_ns(service), id, &inode);
    return err == GFS_OK && !ns_is_removed(service_ns(service), inode) ? inode : NULL;
}

static uint64_t length_of(const struct service *service, const struct inode *inode)
{
    struct inode_attr attr;
    ns_attr(service_ns(service), inode, &attr);
    return attr.length_bytes;
}

void service_wait_wake(struct service *service, uint64_t inode_number)
{
    struct service_waits *waits = module_wait(service);
    struct wait_file *file;
    HASH_FIND(hh, waits->by_inode, &inode_number, sizeof(inode_number), file);
    if (file == NULL) {
        return;
    }
    const struct inode *inode = find_file(service, inode_number);
    uint64_t length = inode != NULL ? length_of(service, inode) : UINT64_MAX;
    struct waiter *waiter = file->waiters;
    while (waiter != NULL) { /* the file's entry goes with its last waiter */
        struct waiter *next = waiter->next;
        if (length > waiter->offset) {
            answer(service, take_waiter(waits, waiter), inode);
        }
        waiter = next;
    }
}

/* ---- the clock ----------------------------------------------------------------------------- */

static void arm(struct service_waits *waits, uint64_t at_ms)
{
    uint64_t now_ms = loop_now_ms();
    at_ms = at_ms > now_ms + WAIT_PACE_MS ? at_ms : now_ms + WAIT_PACE_MS;
    if (at_ms < waits->wakes_ms) {
        waits->wakes_ms = at_ms;
        loop_timer_arm(&waits->timer, at_ms - now_ms);
    }
}

/* Answers the file's expired waiters, or all if the file is gone. Returns the next expiry. */
static uint64_t end_late(struct service *service, struct wait_file *file, uint64_t now_ms)
{
    const struct inode *inode = find_file(service, file->inode);
    uint64_t next_ms = UINT64_MAX;
    struct waiter *waiter = file->waiters;
    while (waiter != NULL) {
        struct waiter *next = waiter->next;
        if (inode == NULL || now_ms >= waiter->until_ms) {
            answer(service, take_waiter(module_wait(service), waiter), inode);
        } else {
            next_ms = waiter->until_ms < next_ms ? waiter->until_ms : next_ms;
        }
        waiter = next;
    }
    return next_ms;
}

static void on_timer(struct loop_timer *timer)
{
    struct service_waits *waits = container_of(timer, struct service_waits, timer);
    uint64_t now_ms = loop_now_ms();
    uint64_t next_ms = UINT64_MAX;
    waits->wakes_ms = UINT64_MAX;
    waits->removals = false;
    struct wait_file *file, *tmp;
    HASH_ITER (hh, waits->by_inode, file, tmp) {
        uint64_t at_ms = end_late(waits->service, file, now_ms);
        next_ms = at_ms < next_ms ? at_ms : next_ms;
    }
    if (next_ms != UINT64_MAX) {
        arm(waits, next_ms);
    }
}

void service_wait_check(struct service *service)
{
    struct service_waits *waits = module_wait(service);
    if (waits->count > 0 && !waits->removals) {
        waits->removals = true;
        arm(waits, 0);
    }
}

/* ---- the request --------------------------------------------------------------------------- */

static void serve_wait(struct service *service, struct rpc_request *take_request)
{
    const Gfs__WaitRequest *msg = (const void *)take_request->msg;
    const struct inode *inode = find_file(service, msg->inode);
    uint64_t now_ms = loop_now_ms();
    if (inode == NULL) {
        answer(service, take_request, NULL);
        return;
    }
    struct inode_attr attr;
    ns_attr(service_ns(service), inode, &attr);
    if (attr.type != INODE_FILE) {
        service_refuse(take_request, GFS_ERR_IS_DIR, NULL);
        return;
    }
    if (attr.length_bytes > msg->offset || msg->timeout_ms == 0) {
        answer(service, take_request, inode);
        return;
    }
    /* Nobody listens any more after the deadline. */
    uint64_t until_ms = now_ms + msg->timeout_ms;
    until_ms = until_ms < take_request->deadline_ms ? until_ms : take_request->deadline_ms;
    if (!add_waiter(module_wait(service), take_request, msg->inode, msg->offset, until_ms)) {
        service_refuse(take_request, GFS_ERR_BUSY, "too many clients are waiting for appends");
        return;
    }
    arm(module_wait(service), until_ms);
}

static void parse_wait(struct request *request)
{
    const Gfs__WaitRequest *msg = request->msg;
    request->file = (struct request_file){.access = REQUEST_FILE_READ, .id = msg->inode};
}

const struct request_type request_wait = {
    .flags = REQUEST_READ_ONLY | REQUEST_NEEDS_LENGTH | REQUEST_WATCHES_CONN,
    .parse = parse_wait,
    .serve = serve_wait,
};

/* ---- life ---------------------------------------------------------------------------------- */

static void service_wait_forget(struct service *service, struct rpc_conn *of)
{
    struct service_waits *waits = module_wait(service);
    struct wait_conn *conn;
    HASH_FIND_PTR(waits->by_conn, &of, conn);
    for (uint32_t left = conn != NULL ? conn->count : 0; left > 0; left--) {
        service_refuse(take_waiter(waits, conn->waiters), GFS_ERR_CONN, NULL);
    }
}

static enum gfs_err service_wait_init(struct service *service)
{
    struct service_waits *waits = module_wait(service);
    waits->service = service;
    waits->wakes_ms = UINT64_MAX;
    return loop_timer_init(&waits->timer, service_loop(service), on_timer);
}

/* Answers all waiters with STOPPING. */
static void service_wait_stop(struct service *service)
{
    struct service_waits *waits = module_wait(service);
    loop_timer_release(&waits->timer);
    while (waits->by_inode != NULL) {
        service_refuse(take_waiter(waits, waits->by_inode->waiters), GFS_ERR_STOPPING, NULL);
    }
}

static void leave(struct service *service, const struct request *request)
{
    if (request->is_committed && request_has(request, REQUEST_GROWS_FILE)) {
        service_wait_wake(service, request->file.id);
    }
    if (request->is_committed && request_has(request, REQUEST_UNLINKS)) {
        service_wait_check(service);
    }
}

const struct master_module wait_module = {
    .state_bytes = sizeof(struct service_waits),
    .init = service_wait_init,
    .stop = service_wait_stop,
    .leave = leave,
    .closed = service_wait_forget,
};
