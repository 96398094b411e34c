/*
 * What a master with outdated metadata refuses, and how an operator ends that state:
 * op/service_lineage.h.
 */
#include "control.h"
#include "master/chunks/lease/lease_module.h"
#include "master/chunks/placement/placing.h"
#include "master/chunks/replicas/replicas.h"
#include "master/cluster/copies/copies.h"
#include "master/cluster/lineage/lineage_module.h"
#include "master/cluster/servers/servers_module.h"
#include "rebuild.pb-c.h"

/* How often the other history may have started since the last epoch that was seen of it. */
#define EPOCHS_AHEAD 1000U
#define REFUSAL                                                                               \
    "chunkservers have seen newer metadata. Start the master on the right directory, or run " \
    "'gfsctl rollback accept'"

static bool needs_current_metadata(const struct request *request)
{
    if (request_has(request, REQUEST_COPIES_METADATA)) {
        /* It would pass for the newest backup; a follower may still copy. */
        return request->rpc->peer_role == GFS_ROLE_CLIENT;
    }
    return request_has(request, REQUEST_NEEDS_CURRENT) ||
           (request->flags & (REQUEST_READ_ONLY | REQUEST_WHILE_OUTDATED)) == 0;
}

/* In the first moments after a restore, files are about to grow to what their replicas have. */
static bool awaits_lengths(const struct service *service, const struct request *request)
{
    bool shows_length = (request->type->flags & REQUEST_SHOWS_LENGTHS) != 0;
    return shows_length && ns_origin(service_ns(service))->kind == NS_ORIGIN_BACKUP &&
           service_is_starting(service) && service_parts(service)->lineage != NULL &&
           lineage_is_first_run(service_parts(service)->lineage) &&
           (!module_lineage(service)->confirmed || service_lengths_are_pending(service) ||
            service_adopt_is_busy(service));
}

/* True if the request may destroy bytes of replicas in place. */
static bool overwrites(const struct service *service, const struct request *request)
{
    const struct request_change *change = &request->change;
    if (!change->overwrites || change->chunk_index == REQUEST_ANY_CHUNK) {
        return change->overwrites;
    }
    struct inode *inode = NULL;
    if (ns_inode(service_ns(service), request->file.id, &inode) != GFS_OK) {
        return false;
    }
    struct inode_attr attr;
    ns_attr(service_ns(service), inode, &attr);
    const struct chunk *chunk = attr.type == INODE_FILE
                                    ? ns_chunk_at(service_ns(service), inode, change->chunk_index)
                                    : NULL;
    return chunk != NULL && chunk->references == 1 && chunk->length_bytes > 0;
}

/* The few servers that are here may be those that missed the latest changes. */
static bool is_in_minority(const struct service *service)
{
    uint32_t known = 0;
    if (service_is_outdated(service) || loop_now_ms() - module_lineage(service)->since_ms >=
                                            service_options(service)->rollback_wait_s * 1000) {
        return false;
    }
    return service_lineage_missing(service, &known) * 2 > known &&
           service_registry(service)->up_count * 2 < known;
}

/* False: the request needs metadata that is known to be current, and has been refused. */
static bool service_rollback_admits(struct service *service, const struct request *request)
{
    struct rpc_request *take_request = request->rpc;
    if (!module_lineage(service)->confirmed && overwrites(service, request) &&
        is_in_minority(service)) {
        service_refuse(take_request, GFS_ERR_STARTING,
                       "no data is overwritten while most chunkservers have not registered since "
                       "the master started: see 'gfsctl rollback'");
        return false;
    }
    if (awaits_lengths(service, request)) {
        service_refuse(take_request, GFS_ERR_STARTING, "chunkservers are reporting");
        return false;
    }
    if (!service_is_outdated(service) || !needs_current_metadata(request)) {
        return true;
    }
    if (module_lineage(service)->accepting) {
        service_refuse(take_request, GFS_ERR_STARTING, "a rollback is being accepted");
    } else {
        service_refuse(take_request, GFS_ERR_OUTDATED, REFUSAL);
    }
    return false;
}

static void guard(struct service *service, struct request *request)
{
    if (service_rollback_admits(service, request)) {
        pipeline_proceed(service, request);
    }
}

/* ---- accepting ----------------------------------------------------------------------------- */

/* The servers register again: they take the new mark, and their replicas are judged anew. */
static void drop_servers(struct service *service)
{
    for (size_t i = 0; i < service_registry(service)->count; i++) {
        struct registry_server *server = service_registry(service)->servers[i];
        if (server->up) {
            struct rpc_conn *conn = server->link;
            rpc_conn_close(conn);
            service_forget_link(service, conn);
        }
    }
}

/* As after a start, replicas are waited for. */
static void await_reports(struct service *service)
{
    module_servers(service)->started_ms = loop_now_ms();
    module_servers(service)->most_have_reported = false;
    service_registry(service)->first_registered_ms = UINT64_MAX;
    for (size_t i = 0; i < service_registry(service)->count; i++) {
        service_registry(service)->servers[i]->known = false;
        service_registry(service)->servers[i]->reported_handle = 0;
    }
    drop_servers(service);
}

static void on_accepted(struct journal_wait *wait, enum gfs_err err)
{
    struct service_lineage *state = container_of(wait, struct service_lineage, wait);
    struct service *service = state->service;
    if (err != GFS_OK || service_is_stopping(service)) {
        return;
    }
    service_event(service, EVENT_ROLLBACK_ACCEPTED, "epoch=%u forked=%d",
                  service_parts(service)->epoch, state->forked);
    service_set_outdated(service, false);
    state->accepting = state->committing = state->forked = false;
    state->confirmed = state->exports = state->told_wait = false;
    state->since_ms = loop_now_ms();
    service_lineage_free_own_versions(service);
    module_lineage(service)->first_epoch = service_parts(service)->epoch;
    await_reports(service);
}

static enum gfs_err begin_run(struct service *service)
{
    struct service_lineage *state = module_lineage(service);
    const struct ns_origin *before = ns_origin(service_ns(service));
    bool is_restore = service_lineage_is_restore(service);
    uint64_t id = placement_random(service_random(service));
    const struct ns_origin origin = {
        .kind = is_restore ? before->kind : NS_ORIGIN_BACKUP,
        .as_of_ms =
            is_restore ? before->as_of_ms : lineage_as_of_ms(service_parts(service)->lineage),
        .epoch = service_parts(service)->epoch,
        .keeps_unknown = true,
        .recovery = id | 1,
        .lost_until_ms = service_wall_ms(),
    };
    const struct lineage_start start = {
        .id = id,
        .random = placement_random(service_random(service)),
        .now_ms = service_wall_ms(),
        .epoch = service_parts(service)->epoch,
        .above_handle = state->seen_handle,
        .announced = true,
        .accepted = true,
        .forked = state->forked && !is_restore,
    };
    enum gfs_err err = ns_begin_again(service_ns(service), &origin, service_changes(service));
    if (err == GFS_OK) {
        err = ns_start(service_ns(service), service_changes(service));
    }
    return err == GFS_OK
               ? lineage_begin(service_parts(service)->lineage, &start, service_changes(service))
               : err;
}

static void accept_step(struct service *service)
{
    struct service_lineage *state = module_lineage(service);
    uint32_t last = lineage_last_epoch(service_parts(service)->lineage);
    uint32_t least = (state->seen_epoch > last ? state->seen_epoch : last) + EPOCHS_AHEAD;
    if (service_parts(service)->epoch <= least) {
        service_epoch_begin(service, least);
        return;
    }
    if (journal_full(service_journal(service))) {
        return;
    }
    enum gfs_err err = begin_run(service);
    state->committing = err == GFS_OK;
    state->wait.done = on_accepted;
    service_save_as(service, service_changes(service), SAVE_NOW,
                    state->committing ? &state->wait : NULL);
    if (err != GFS_OK) {
        state->accepting = false;
        log_event(LOG_ERROR, "rollback_not_accepted", "err=%s", gfs_err_name(err));
    }
}

/* ---- confirmation -------------------------------------------------------------------------- */

static void confirm_step(struct service *service)
{
    struct service_lineage *state = module_lineage(service);
    uint32_t known = 0;
    uint32_t missing = service_lineage_missing(service, &known);
    uint64_t age_ms = loop_now_ms() - state->since_ms;
    const struct master_options *options = service_options(service);
    state->confirmed = missing * 2 <= known && !service_lineage_awaits_servers(service);
    if (state->confirmed && state->deferred) {
        state->deferred = false;
        drop_servers(service);
    }
    /* Reports take minutes in a large cluster, and the operator can do nothing about that. */
    bool is_reporting =
        service_is_starting(service) ||
        (service_registry(service)->up_count >= known && age_ms < options->rollback_wait_s * 1000);
    if (!state->confirmed && !state->told_wait && !is_reporting &&
        age_ms >= options->startup_wait_ms + options->heartbeat_ms * options->dead_missed) {
        state->told_wait = true;
        service_event(service, EVENT_DELETION_WAITS, "servers_missing=%u servers=%u", missing,
                      known);
    }
    if (!state->exports && (state->confirmed || (state->told_wait && missing * 2 < known))) {
        state->exports = true;
        state->partial = missing > 0;
    }
}

static void service_rollback_tick(struct service *service)
{
    const struct service_lineage *state = module_lineage(service);
    if (state->accepting && !state->committing) {
        accept_step(service);
    } else if (!state->confirmed && !service_is_outdated(service)) {
        confirm_step(service);
    }
    if (!service_is_outdated(service) && service_adopt_tick(service)) {
        await_reports(service);
    }
}

/* Call after the known servers are loaded. */
static void service_rollback_init(struct service *service)
{
    module_lineage(service)->since_ms = loop_now_ms();
    confirm_step(service);
}

/* ---- requests ------------------------------------------------------------------------------ */

/* The id keeps a late request from finishing a later recovery. */
static void serve_finish(struct service *service, struct rpc_request *take_request, uint64_t id)
{
    if (service_is_outdated(service)) {
        service_refuse(take_request, GFS_ERR_OUTDATED, REFUSAL);
        return;
    }
    struct op *op = service_is_full(service, take_request) ? NULL : op_new(service, take_request);
    if (op == NULL) {
        return;
    }
    if (service_unfinished_recovery(service) != id) {
        op_finish(op);
    } else if (ns_finish_recovery(service_ns(service), service_changes(service)) != GFS_OK) {
        op_fail(op, GFS_ERR_NO_MEMORY, SERVICE_RETRY_MS, NULL);
    } else {
        service_event(service, EVENT_RECOVERY_FINISHED, "epoch=%u",
                      ns_origin(service_ns(service))->epoch);
        op_commit(op);
    }
}

/* The client repeats the request until the acceptance is durable. */
static void serve_rollback_accept(struct service *service, struct rpc_request *take_request)
{
    uint64_t finished = ((const Gfs__RollbackRequest *)take_request->msg)->finish;
    if (finished != 0) {
        serve_finish(service, take_request, finished);
        return;
    }
    if (service_is_outdated(service) && service_parts(service)->lineage != NULL) {
        module_lineage(service)->accepting = true;
        service_refuse(take_request, GFS_ERR_STARTING, "a rollback is being accepted");
        return;
    }
    struct op *op = op_new(service, take_request);
    if (op != NULL) {
        op_finish(op);
    }
}

const struct request_type request_rollback_accept = {
    .flags = REQUEST_WHILE_OUTDATED,
    .serve = serve_rollback_accept,
};

const struct master_module rollback_module = {
    .start = service_rollback_init,
    .tick = service_rollback_tick,
    .guard = guard,
};
