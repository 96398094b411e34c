#include "service.h"

#include <stdlib.h>
#include <string.h>

#include "common/base/base.h"
#include "common/process/process.h"
#include "master/journal/journal.h"
#include "service_impl.h"

/* ---- dispatch ------------------------------------------------------------------------------ */

/* `resume` continues a request that has to wait for a close lock; NULL: it has waited. */
static void admit(struct service *service, struct rpc_request *take_request,
                  service_admit_fn *resume)
{
    struct request request;
    request_init(&request, service->parts.ns, take_request);
    if (service_foreign_admits(service, &request) && pipeline_authorize(service, &request) &&
        service_rollback_admits(service, &request) &&
        (resume == NULL || service_locks_admit(service, &request, resume)) &&
        pipeline_authorize_tree(service, &request, 0)) {
        uint32_t type = take_request->type; /* the handler may free the request */
        uint64_t began_us = service->request_us = clock_now_us();
        service_clock_advance(service);
        bool may_change = (request.type->flags & REQUEST_READ_ONLY) == 0;
        pipeline_execute(service, &request);
        if (may_change) {
            service_yield_check(service);
        }
        service_top_end(service, type, began_us);
    }
}

static void handle(struct service *service, struct rpc_request *take_request,
                   service_admit_fn *resume)
{
    if (request_type_of(take_request->type) == NULL) {
        service_refuse(take_request, GFS_ERR_PROTO, "not a request to a master");
    } else if (service->stopping) {
        service_refuse(take_request, GFS_ERR_STOPPING, NULL);
    } else if (journal_failed(service->parts.journal)) {
        service_refuse(take_request, GFS_ERR_IO, "the master's journal failed");
    } else if (loop_now_ms() >= take_request->deadline_ms) {
        service_refuse(take_request, GFS_ERR_TIMEOUT, "waited too long at the master");
    } else if (!service_client_heard(service, take_request)) {
        service_refuse(take_request, GFS_ERR_CONN, "the client has a newer connection");
    } else {
        admit(service, take_request, resume);
    }
}

static void handle_again(struct service *service, struct rpc_request *take_request)
{
    handle(service, take_request, NULL);
}

static void handle_first(struct service *service, struct rpc_request *take_request)
{
    handle(service, take_request, handle_again);
}

static void arrive(struct service *service, struct rpc_request *take_request)
{
    if (service_sessions_admit(service, take_request, handle_first)) {
        handle_first(service, take_request);
    }
}

static void request_task(struct loop_task *task)
{
    struct rpc_request *request =
        (struct rpc_request *)((char *)task - offsetof(struct rpc_request, task));
    arrive(request->arg, request);
}

/* Attached to connections of chunkservers and of clients that WAIT, so that the metadata loop
 * learns when they close. */
struct peer {
    struct service *service;
    struct rpc_conn *conn;
    struct loop_task task;
};

static void watch_conn(struct service *service, struct rpc_conn *conn)
{
    if (rpc_conn_user(conn) != NULL) {
        return;
    }
    struct peer *peer = calloc(1, sizeof(*peer));
    if (peer != NULL) { /* without it, the heartbeat timeout notices the close */
        peer->service = service;
        peer->conn = conn;
        rpc_conn_set_user(conn, peer);
    }
}

void service_on_request(void *arg, struct rpc_request *take_request)
{
    struct service *service = arg;
    const struct request_type *type = request_type_of(take_request->type);
    if (type != NULL && (type->flags & REQUEST_WATCHES_CONN) != 0) {
        watch_conn(service, take_request->conn);
    }
    if (loop_is_current(service->parts.loop)) {
        arrive(service, take_request);
        return;
    }
    take_request->arg = service;
    take_request->task.fn = request_task;
    loop_post(service->parts.loop, &take_request->task);
}

static void close_task(struct loop_task *task)
{
    struct peer *peer = (struct peer *)((char *)task - offsetof(struct peer, task));
    service_forget_link(peer->service, peer->conn);
    service_wait_forget(peer->service, peer->conn);
    rpc_conn_unref(peer->conn);
    free(peer);
}

void service_on_close(void *arg, struct rpc_conn *conn)
{
    struct service *service = arg;
    struct peer *peer = rpc_conn_user(conn);
    if (peer == NULL) {
        return;
    }
    rpc_conn_set_user(conn, NULL);
    rpc_conn_ref(conn);
    peer->task.fn = close_task;
    loop_post(service->parts.loop, &peer->task);
}

void service_on_denied(void *arg, const struct rpc_denied *denied)
{
    service_post_denial(arg, denied);
}

const char *service_next_down(const struct service *service, size_t *inout_cursor)
{
    while (*inout_cursor < service->registry.count) {
        const struct registry_server *server = service->registry.servers[(*inout_cursor)++];
        if (!server->up && !server->forgotten) {
            return server->addr;
        }
    }
    return NULL;
}

void service_note_probe(struct service *service, const char *addr, const char *detail)
{
    for (size_t i = 0; i < service->registry.count; i++) {
        struct registry_server *server = service->registry.servers[i];
        if (!server->up && !server->forgotten && strcmp(server->addr, addr) == 0) {
            service_check_clock(service, server, detail);
        }
    }
}

/* ---- life ---------------------------------------------------------------------------------- */

/* Logs the rebuild once: a rebuilt database without events is on its first start. */
static void tell_rebuilt(struct service *service)
{
    struct event event;
    const struct ns_origin *origin = ns_origin(service->parts.ns);
    if (origin->kind == NS_ORIGIN_CHUNKSERVERS && !events_find(service->events, 0, &event)) {
        struct ns_counters counters;
        ns_counters(service->parts.ns, &counters);
        service_event(service, EVENT_METADATA_REBUILT, "files=%llu chunks=%llu",
                      (unsigned long long)counters.files, (unsigned long long)counters.chunks);
    }
}

static void begin_registry(struct service *service)
{
    const struct master_options *options = service->parts.options;
    struct registry *known = service->parts.registry;
    registry_init(&service->registry, options->heartbeat_ms * options->dead_missed);
    if (known != NULL) {
        service->registry = *known;
        registry_lead(&service->registry);
        memset(known, 0, sizeof(*known));
        service->parts.registry = NULL;
        /* The shadow knew where replicas were, but not their current state or unfinished writes:
         * that needs a new report. */
        for (size_t i = 0; i < service->registry.count; i++) {
            service->unheard[service->registry.servers[i]->slot] = true;
        }
    }
}

/* The part of the setup that cannot fail. */
static void begin(struct service *service, const struct service_parts *parts)
{
    service->parts = *parts;
    service->random_state = parts->random_seed;
    service->first_epoch = parts->epoch;
    service->started_ms = loop_now_ms();
    changes_init(&service->changes);
    begin_registry(service);
    service_backup_init(service);
}

/* Stops the parts that have timers; safe if some were never started. */
static void stop_timed(struct service *service)
{
    service_maintain_stop(service);
    op_reads_stop(service);
    service_tell_stop(service);
    service_wait_stop(service);
    service_locks_stop(service);
    service_sessions_stop(service);
    service_work_stop(service);
    service_repair_stop(service);
    service_convert_stop(service);
}

static enum gfs_err init_leases(struct service *service)
{
    const struct master_options *options = service->parts.options;
    struct lease_options lease_options = {
        .lease_ms = (uint32_t)options->lease_ms,
        .min_replicas = (uint32_t)options->min_replicas,
        .waiters_max = (uint32_t)options->ops_max,
        .epoch = service->parts.epoch,
        .version_offset = service->parts.version_offset,
    };
    return lease_table_new(&lease_options, &service->leases);
}

static enum gfs_err init_collect(struct service *service)
{
    enum gfs_err err =
        collect_new(service->parts.options->collect_quarantine_s * 1000, &service->collect);
    if (err == GFS_OK) {
        collect_hold(service->collect, ns_origin(service->parts.ns)->keeps_unknown);
    }
    return err;
}

/* A module may use those before it. */
static enum gfs_err (*const INITS[])(struct service *service) = {
    init_leases,          op_reads_init,         init_collect,
    service_work_init,    service_wait_init,     service_count_init,
    service_drain_init,   service_settle_init,   service_sweep_init,
    service_trash_init,   service_removed_init,  service_records_load,
    service_repair_init,  service_heat_init,     service_events_init,
    service_top_init,     service_tenants_init,  service_history_init,
    service_clients_init, service_options_init,  service_tell_init,
    service_lazy_init,    service_spares_init,   service_maintain_init,
    service_clock_init,   service_retain_init,   service_locks_init,
    service_fence_init,   service_sessions_init, service_access_keys_init,
    service_ca_init,      service_yield_init,    service_limits_init,
    service_compare_init, service_status_init,   early_init,
    service_convert_init, service_adopt_init,    service_direct_init,
    service_duty_init,
};

enum gfs_err service_new(const struct service_parts *parts, struct service **ret_service)
{
    struct service *service = calloc(1, sizeof(*service));
    if (service == NULL) {
        return GFS_ERR_NO_MEMORY;
    }
    begin(service, parts);
    enum gfs_err err = GFS_OK;
    for (size_t i = 0; err == GFS_OK && i < sizeof(INITS) / sizeof(INITS[0]); i++) {
        err = INITS[i](service);
    }
    if (err != GFS_OK) {
        stop_timed(service); /* in a group the loop goes on for a while */
        service_free(service);
        return err;
    }
    service_rollback_init(service);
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
    stop_timed(service);
    service_snapshot_stop(service);
    service_cow_stop(service);
    service_leaving_stop(service);
    if (!service->saw_impossible && !journal_failed(service->parts.journal)) {
        service_lazy_tick(service, service_settle_want);
        service_spares_tick(service);
    }
    journal_hurry(service->parts.journal);
    lease_table_close(service->leases);
    service_run_effects(service);
    service_events_save(service);
}

bool service_is_idle(const struct service *service)
{
    const struct journal *journal = service->parts.journal;
    return service->op_count == 0 && journal_durable(journal) == journal_appended(journal);
}

void service_join(struct service *service)
{
    if (service == NULL) {
        return;
    }
    backup_giver_stop(&service->backups);
    service_tell_join(service);
    service_epoch_join(service);
}

void service_free(struct service *service)
{
    if (service == NULL) {
        return;
    }
    service_epoch_free(service);
    service_yield_free(service);
    service_tell_free(service);
    service_adopt_free(service);
    service_wait_free(service);
    service_locks_free(service);
    service_fence_free(service);
    service_stable_free(service);
    service_versions_free(service);
    service_sessions_free(service);
    replay_table_release(&service->replays);
    service_cow_free(service);
    service_convert_free(service);
    service_settle_free(service);
    service_compare_free(service);
    service_status_free(service);
    service_lengths_free(service);
    service_direct_free(service);
    service_lineage_free_own_versions(service);
    service_removed_free(service);
    service_retain_free(service);
    service_repair_free(service);
    service_heat_free(service);
    service_tenants_free(service);
    service_options_free(service);
    service_access_keys_free(service);
    service_ca_free(service);
    service_recount_free(service);
    events_free(service->events);
    collect_free(service->collect);
    lease_table_free(service->leases);
    registry_release(&service->registry);
    changes_release(&service->changes);
    service_free_blocks(service);
    free(service);
}
