#include "service.h"

#include <assert.h>
#include <stdlib.h>
#include <utlist.h>

#include "common/base/base.h"
#include "master/core/journal/journal.h"
#include "pipeline.h"
#include "service_core.h"

/* ---- dispatch ------------------------------------------------------------------------------ */

static void request_task(struct loop_task *task)
{
    struct rpc_request *request = container_of(task, struct rpc_request, task);
    pipeline_receive(request->arg, request);
}

/* Attached to connections of chunkservers and of clients that WAIT, so that the metadata loop
 * learns when they close. */
struct peer {
    struct service *service;
    struct rpc_conn *conn;
    struct loop_task opened, closed;
    struct peer *prev, *next; /* the metadata loop */
};

static void open_task(struct loop_task *task)
{
    struct peer *peer = container_of(task, struct peer, opened);
    DL_APPEND(peer->service->peers, peer);
}

/* False: out of memory. */
static bool watch_conn(struct service *service, struct rpc_conn *conn)
{
    if (rpc_conn_user(conn) != NULL) {
        return true;
    }
    struct peer *peer = malloc(sizeof(*peer));
    if (peer == NULL) {
        return false;
    }
    *peer = (struct peer){.service = service, .conn = rpc_conn_ref(conn), .opened.fn = open_task};
    rpc_conn_set_user(conn, peer);
    loop_post(service->parts.loop, &peer->opened);
    return true;
}

void service_on_request(void *arg, struct rpc_request *take_request)
{
    struct service *service = arg;
    const struct request_type *type = request_type_of(take_request->type);
    if (type != NULL && (type->flags & REQUEST_WATCHES_CONN) != 0 &&
        !watch_conn(service, take_request->conn)) {
        service_refuse(take_request, GFS_ERR_BUSY, "the master is out of memory");
        return;
    }
    if (loop_is_current(service->parts.loop)) {
        pipeline_receive(service, take_request);
        return;
    }
    take_request->arg = service;
    take_request->task.fn = request_task;
    loop_post(service->parts.loop, &take_request->task);
}

static void close_task(struct loop_task *task)
{
    struct peer *peer = container_of(task, struct peer, closed);
    FOR_MODULES_WITH (closed) {
        module->closed(peer->service, peer->conn);
    }
    DL_DELETE(peer->service->peers, peer);
    rpc_conn_unref(peer->conn);
    free(peer);
}

void service_on_close(void *arg, struct rpc_conn *conn)
{
    struct peer *peer = rpc_conn_user(conn);
    if (peer == NULL) {
        return;
    }
    rpc_conn_set_user(conn, NULL);
    peer->closed.fn = close_task;
    loop_post(peer->service->parts.loop, &peer->closed);
}

/* ---- life ---------------------------------------------------------------------------------- */

/* Logs the rebuild once: a rebuilt database without events is on its first start. */
static void tell_rebuilt(struct service *service)
{
    struct event event;
    const struct ns_origin *origin = ns_origin(service->parts.ns);
    if (origin->kind == NS_ORIGIN_CHUNKSERVERS &&
        !events_find(service_events(service), 0, &event)) {
        struct ns_counters counters;
        ns_counters(service->parts.ns, &counters);
        service_event(service, EVENT_METADATA_REBUILT, "files=%llu chunks=%llu",
                      (unsigned long long)counters.files, (unsigned long long)counters.chunks);
    }
}

static void on_tick(struct loop_timer *timer)
{
    struct service *service = container_of(timer, struct service, timer);
    if (!journal_failed(service->parts.journal)) {
        modules_tick(service);
        service_events_save(service);
        journal_hurry(service->parts.journal);
        op_reads_tick(service);
    }
    loop_timer_arm(&service->timer, SERVICE_TICK_MS);
}

enum gfs_err service_new(const struct service_parts *parts, struct service **ret_service)
{
    struct service *service = calloc(1, sizeof(*service));
    if (service == NULL) {
        return GFS_ERR_NO_MEMORY;
    }
    service->parts = *parts;
    service->random_state = parts->random_seed;
    changes_init(&service->changes);
    enum gfs_err err = loop_timer_init(&service->timer, parts->loop, on_tick);
    if (err == GFS_OK) {
        err = op_reads_init(service);
    }
    if (err == GFS_OK) {
        err = service_work_init(service);
    }
    if (err == GFS_OK) {
        err = modules_start(service);
    }
    if (err != GFS_OK) {
        service_stop(service); /* in a group the loop goes on for a while */
        service_free(service);
        return err;
    }
    service->has_started = true;
    modules_configure(service);
    service_work_start(service);
    loop_timer_arm(&service->timer, SERVICE_TICK_MS);
    tell_rebuilt(service);
    service_event(service, EVENT_MASTER_STARTED, "epoch=%u version=%s", parts->epoch,
                  version_number());
    *ret_service = service;
    return GFS_OK;
}

void service_stop(struct service *service)
{
    if (service->stopping) {
        return;
    }
    service->stopping = true;
    loop_timer_release(&service->timer);
    op_reads_stop(service);
    service_work_stop(service);
    modules_stop(service);
    if (service->has_started) {
        journal_hurry(service->parts.journal);
        service_events_save(service);
    }
}

bool service_is_idle(const struct service *service)
{
    const struct journal *journal = service->parts.journal;
    return service->op_count == 0 && journal_durable(journal) == journal_appended(journal);
}

bool service_wind_down(struct service *service)
{
    assert(service->stopping);
    for (const struct peer *peer = service->peers; peer != NULL; peer = peer->next) {
        rpc_conn_close(peer->conn);
    }
    journal_hurry(service->parts.journal);
    return service->peers == NULL && service_is_idle(service) && changes_empty(&service->changes) &&
           !journal_failed(service->parts.journal);
}

void service_join(struct service *service)
{
    if (service != NULL) {
        modules_join(service);
    }
}

void service_free(struct service *service)
{
    if (service == NULL) {
        return;
    }
    modules_release(service);
    changes_release(&service->changes);
    free(service->spare_op);
    free(service);
}
