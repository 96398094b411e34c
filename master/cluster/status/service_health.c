/* STATUS, and the input of common/health for the leader's own metrics. */
#include <sys/param.h>

#include "common/health/health.h"
#include "common/process/process.h"
#include "master/chunks/placement/placement_module.h"
#include "master/chunks/repair/repair_module.h"
#include "master/cluster/lineage/lineage_module.h"
#include "master/cluster/replication/replication.h"
#include "master/cluster/servers/servers_module.h"
#include "master/cluster/signin/signin_module.h"
#include "master/fs/sessions/sessions_module.h"
#include "master/objects/watch/watch_module.h"
#include "status.h"

static void fill_limits(struct op *op, Gfs__StatusReply *reply)
{
    struct limit_use uses[LIMIT_COUNT];
    service_limits_measure(op->service, uses);
    reply->limits = (Gfs__NearLimit **)op_make_list(op, &gfs__near_limit__descriptor, LIMIT_COUNT);
    for (enum limit limit = 0; op->err == GFS_OK && limit < LIMIT_COUNT; limit++) {
        if (!service_limit_is_near(op->service, limit, uses[limit])) {
            continue;
        }
        Gfs__NearLimit *info = reply->limits[reply->n_limits++];
        info->name = (char *)limit_name(limit);
        info->remedy = (char *)limit_remedy(limit);
        info->used = uses[limit].used;
        info->max = uses[limit].max;
        info->percent = limit_percent(uses[limit]);
    }
}

static enum gfs_err apply_status(struct op *op, struct request *request)
{
    const Gfs__StatusRequest *msg = request->msg;
    const struct service *service = op->service;
    const struct master_options *options = service_options(service);
    Gfs__StatusReply *reply = op->reply;
    if (msg->needs_recovery && service_may_be_outdated(service)) {
        return op_refuse(op, GFS_ERR_STARTING, "chunkservers are reporting");
    }
    reply->recovery = service_unfinished_recovery(service);
    reply->lost_from_ms = ns_origin(request->ns)->lost_from_ms;
    reply->lost_until_ms = ns_origin(request->ns)->lost_until_ms;
    reply->was_rebuilt = ns_origin(request->ns)->kind == NS_ORIGIN_CHUNKSERVERS;
    const struct space space = topology_space(service_topology(service), service_registry(service));
    reply->now_ms = service_own_wall_ms();
    reply->now_s = reply->now_ms / 1000;
    reply->is_starting = service_is_starting(service);
    reply->clock_lead_ms =
        clocks_lead_ms(service_registry(service), reply->now_ms - (int64_t)loop_now_ms(),
                       reply->is_starting);
    reply->awaits_count = service_count_is_pending(service);
    reply->sessions_awaited = sessions_counters(service_sessions(service))->unknown;
    reply->is_insecure = credential_state(options->auth, options->insecure).is_open;
    reply->replicas = MIN(service_forecast(service)->replicas, space.writable_servers);
    reply->backup_max_age_s = options->backup_max_age_s;
    reply->upgrade_unfinished = !ns_upgrade_is_finished(request->ns);
    fill_limits(op, reply);
    bool hides_paths = msg->hide_paths || request->user.ids != NULL;
    service_status_fill(op, hides_paths, reply);
    reply->n_pairs = service_pairs_list(op, hides_paths, &reply->pairs);
    reply->n_webhooks = service_webhooks_list(op, &reply->webhooks);
    service_rule_check_fill(op, hides_paths, reply);
    reply->n_failing_providers = service_signin_failing(op, &reply->failing_providers);
    return GFS_OK;
}

const struct request_type request_status = {.flags = REQUEST_STATUS, .apply = apply_status};

/* The reply that a client would get, in the op's memory. */
static const void *ask(struct op *op, enum gfs_msg type, const void *msg)
{
    struct request request = {.msg = msg, .ns = service_ns(op->service)};
    op_make_reply(op, type);
    enum gfs_err err = op->reply != NULL ? request_type_of(type)->apply(op, &request) : op->err;
    if (err != GFS_OK) {
        op->err = err;
    }
    return op->reply;
}

void service_with_health(struct service *service,
                         void (*use)(void *arg, const struct health_input *input), void *arg)
{
    struct op op;
    struct health_input input = {0};
    op_init(&op, service_ns(service), NULL);
    op.service = service;
    input.statfs = ask(&op, GFS_MSG_STATFS, &(Gfs__StatfsRequest)GFS__STATFS_REQUEST__INIT);
    input.servers = ask(&op, GFS_MSG_SERVERS, &(Gfs__ServersRequest)GFS__SERVERS_REQUEST__INIT);
    input.status = ask(&op, GFS_MSG_STATUS, &(Gfs__StatusRequest)GFS__STATUS_REQUEST__INIT);
    if (op.err == GFS_OK) {
        use(arg, &input);
    }
    msg_arena_release(&op.arena);
}
