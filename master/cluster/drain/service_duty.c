/* What operators want of chunkservers: drain, undrain, maintenance, forget. */
#include <stdio.h>
#include <stdlib.h>

#include "common/health/health.h"
#include "common/process/process.h"
#include "drain.h"
#include "master/chunks/repair/repair_module.h"
#include "master/cluster/servers/servers_module.h"
#include "servers.pb-c.h"

#define DUTY_FORGET_SLICE 5000u

/* ---- requests ------------------------------------------------------------------------------ */

/* Sets op->state to the server or machine that the request names. False: op was answered. */
static bool select_servers(struct op *op, const char *name)
{
    char detail[REGISTRY_NAME_DETAIL_BYTES] = "";
    struct service_duty *duty = op->state = op_alloc(op, 1, sizeof(*duty));
    enum gfs_err err =
        duty != NULL ? registry_select(service_registry(op->service), name, &duty->servers, detail)
                     : GFS_ERR_NO_MEMORY;
    if (err != GFS_OK) {
        op_fail(op, err, 0, detail);
    }
    return err == GFS_OK;
}

static struct registry_server *next_server(const struct op *op, size_t *inout_at)
{
    return registry_next_selected(service_registry(op->service), &service_duty_of(op)->servers,
                                  inout_at);
}

static void fill_reply(struct op *op, const struct registry_server *server)
{
    Gfs__ServerReply *reply = op->reply;
    reply->id = op_copy(op, server->uuid, GFS_UUID_BYTES);
    reply->addr = op_copy_text(op, server->addr);
}

/* Logs and journals the server's new duty, if it changed. */
static void keep(struct service *service, struct registry_server *server)
{
    if (!server->unsaved) {
        return;
    }
    service_event(service, EVENT_SERVER_DUTY, "server=%s addr=%s duty=\"%s\"", server->id,
                  server->addr, duty_text(server->duty));
    service_records_put(service, server);
    service_save(service);
}

/* Changes one server, or leaves it as it is and says why. */
typedef enum gfs_err change_fn(const struct op *op, struct registry_server *server,
                               const char **ret_why);

/* Applies the change to the op's servers and journals it. Servers of a machine that refuse it are
 * skipped; the request fails if all do. False: op was answered. */
static bool change_servers(struct op *op, change_fn *change)
{
    enum gfs_err refusal = GFS_ERR_NO_SUCH_SERVER;
    const char *why = NULL;
    bool changed = false;
    struct registry_server *server;
    for (size_t at = 0; (server = next_server(op, &at)) != NULL;) {
        /* Reserved first, so that a change can always be saved. */
        enum gfs_err err = service_records_reserve(op->service);
        if (err != GFS_OK) {
            op_fail(op, err, 0, NULL);
            return false;
        }
        err = change(op, server, &why);
        if (err != GFS_OK) {
            refusal = err;
            continue;
        }
        if (!changed) {
            fill_reply(op, server);
        }
        changed = true;
        keep(op->service, server);
    }
    if (!changed) {
        op_fail(op, refusal, 0, why);
    }
    return changed;
}

static void serve_change(struct op *op, const char *name, change_fn *change)
{
    if (select_servers(op, name) && change_servers(op, change)) {
        op_finish(op);
    }
}

static enum gfs_err drain_one(const struct op *op, struct registry_server *server,
                              const char **ret_why)
{
    duty_drain(server);
    return GFS_OK;
}

static void drain(struct op *op)
{
    if (change_servers(op, drain_one)) {
        op_finish(op);
    }
}

static void start_drain(struct op *op, struct request *request)
{
    const Gfs__DrainRequest *msg = request->msg;
    if (select_servers(op, msg->server)) {
        service_drain_check(op, msg->force, drain);
    }
}

const struct request_type request_drain = {.start = start_drain};

static enum gfs_err undrain_one(const struct op *op, struct registry_server *server,
                                const char **ret_why)
{
    return duty_undrain(server, ret_why);
}

static void start_undrain(struct op *op, struct request *request)
{
    const Gfs__UndrainRequest *msg = request->msg;
    serve_change(op, msg->server, undrain_one);
}

const struct request_type request_undrain = {
    .flags = REQUEST_WHILE_OUTDATED,
    .start = start_undrain,
};

/* ---- maintenance --------------------------------------------------------------------------- */

static enum gfs_err maintain_one(const struct op *op, struct registry_server *server,
                                 const char **ret_why)
{
    return duty_maintain(server, loop_now_ms() + service_duty_of(op)->for_ms, ret_why);
}

static void maintain(struct op *op)
{
    if (change_servers(op, maintain_one)) {
        service_leaving_add(op); /* the caller will stop the servers right after the reply */
    }
}

struct master_count {
    const struct op *op;
    struct health_majority majority;
};

static enum health_outage outage_of(const struct op *op, const struct registry_server *server)
{
    if (registry_is_selected(&service_duty_of(op)->servers, server)) {
        return HEALTH_OUTAGE_NEW;
    }
    if (server->duty == REGISTRY_IN_SERVICE) {
        return HEALTH_OUTAGE_NONE;
    }
    return server->duty == REGISTRY_MAINTENANCE ? HEALTH_OUTAGE_ANNOUNCED : HEALTH_OUTAGE_UNKNOWN;
}

static void count_master(void *arg, const char *addr, bool is_up)
{
    struct master_count *count = arg;
    const struct registry *registry = service_registry(count->op->service);
    enum health_outage outage = HEALTH_OUTAGE_UNKNOWN;
    for (size_t i = 0; i < registry->count; i++) {
        const struct registry_server *server = registry->servers[i];
        if (!server->forgotten && addr_is_same_host(addr, server->addr) &&
            outage_of(count->op, server) > outage) {
            outage = outage_of(count->op, server);
        }
    }
    health_majority_add(&count->majority, outage, is_up);
}

/* In the same turn of the loop as the change, so that two requests cannot both pass. */
static void maintain_if_majority_stays(struct op *op)
{
    const struct service_group *group = &service_parts(op->service)->group;
    struct master_count count = {.op = op};
    if (group->visit_members != NULL && service_duty_of(op)->servers.kind != REGISTRY_SERVER) {
        group->visit_members(group->arg, count_master, &count);
    }
    if (health_majority_is_lost(&count.majority)) {
        char detail[sizeof(op->detail)];
        snprintf(detail, sizeof(detail), HEALTH_MAJORITY_REFUSAL, count.majority.left,
                 count.majority.masters);
        op_fail(op, GFS_ERR_UNSAFE, 0, detail);
    } else {
        maintain(op);
    }
}

static bool any_in_service(const struct op *op)
{
    const struct registry_server *server;
    for (size_t at = 0; (server = next_server(op, &at)) != NULL;) {
        if (server->duty == REGISTRY_IN_SERVICE) {
            return true;
        }
    }
    return false;
}

static bool keeps_during_maintenance(const struct registry *registry,
                                     const struct registry_server *server)
{
    return server->up && !registry_is_failing(server) && !duty_may_stop(registry, server);
}

static void start_maintenance(struct op *op, struct request *request)
{
    const Gfs__MaintenanceRequest *msg = request->msg;
    if (!select_servers(op, msg->server)) {
        return;
    }
    if (msg->for_ms == 0 || msg->for_ms > SERVICE_MAINTENANCE_MAX_MS) {
        op_fail(op, GFS_ERR_INVAL, 0, "maintenance must last from 1 ms to 365 days");
        return;
    }
    service_duty_of(op)->for_ms = msg->for_ms;
    if (msg->force || !any_in_service(op)) {
        maintain(op);
    } else {
        service_last_begin(op, keeps_during_maintenance, maintain_if_majority_stays);
    }
}

const struct request_type request_maintenance = {
    .flags = REQUEST_WHILE_OUTDATED,
    .start = start_maintenance,
};

static enum gfs_err end_maintenance_one(const struct op *op, struct registry_server *server,
                                        const char **ret_why)
{
    return duty_end_maintenance(server, ret_why);
}

static void start_end_maintenance(struct op *op, struct request *request)
{
    const Gfs__EndMaintenanceRequest *msg = request->msg;
    serve_change(op, msg->server, end_maintenance_one);
}

const struct request_type request_end_maintenance = {
    .flags = REQUEST_WHILE_OUTDATED,
    .start = start_end_maintenance,
};

/* ---- forgetting ---------------------------------------------------------------------------- */

/* Drops what is known of the replicas of a server that was forgotten. */
struct service_forget {
    struct service_work work;
    struct service *service;
    uint16_t slot;
    uint32_t at;
};

static void forget_end(struct service_work *work)
{
    struct service_forget *forget = (struct service_forget *)work;
    service_work_end(forget->service, work);
    free(forget);
}

static void forget_slice(struct service_work *work)
{
    struct service_forget *forget = (struct service_forget *)work;
    struct chunkmap *map = ns_chunkmap(service_ns(forget->service));
    for (uint32_t i = 0; i < DUTY_FORGET_SLICE; i++) {
        struct chunk *chunk = chunkmap_walk(map, &forget->at);
        if (chunk == NULL ||
            !registry_get(service_registry(forget->service), forget->slot)->forgotten) {
            forget_end(work); /* done, or the server is back and reports its replicas */
            return;
        }
        (void)chunk_remove_location(map, chunk, forget->slot);
    }
}

static void forget_begin(struct service *service, struct service_forget *take_forget, uint16_t slot)
{
    *take_forget = (struct service_forget){.work = {.slice = forget_slice, .stop = forget_end},
                                           .service = service,
                                           .slot = slot};
    service_work_begin(service, &take_forget->work);
}

/* Drops the replicas that a new leader, as a follower, saw on servers that were then forgotten. */
static enum gfs_err service_duty_init(struct service *service)
{
    for (size_t i = 0; i < service_registry(service)->count; i++) {
        const struct registry_server *server = service_registry(service)->servers[i];
        if (server->forgotten && module_servers(service)->unheard[server->slot]) {
            struct service_forget *forget = malloc(sizeof(*forget));
            if (forget == NULL) {
                return GFS_ERR_NO_MEMORY;
            }
            forget_begin(service, forget, server->slot);
        }
    }
    return GFS_OK;
}

static void do_forget(struct op *op)
{
    struct service *service = op->service;
    struct registry_server *server =
        registry_get(service_registry(service), service_duty_of(op)->servers.slot);
    struct service_forget *forget = calloc(1, sizeof(*forget));
    const char *why = NULL;
    enum gfs_err err = forget == NULL ? GFS_ERR_NO_MEMORY : duty_forget(server, &why);
    if (err == GFS_OK) {
        err = service_records_reserve(service);
    }
    if (err != GFS_OK) {
        free(forget);
        op_fail(op, err, 0, why);
        return;
    }
    service_event(service, EVENT_SERVER_FORGOTTEN, "server=%s addr=%s", server->id, server->addr);
    fill_reply(op, server);
    registry_forget(service_registry(service), server);
    if (service_registry(service)->forgotten_count <= REGISTRY_FORGOTTEN_MAX) {
        service_records_put(service, server); /* to recognize it if it comes back after all */
    } else {
        service_records_delete(service, server);
    }
    forget_begin(service, forget, server->slot);
    op_commit(op);
}

/* A server that is down counts too: it may come back. */
static bool keeps_without(const struct registry *registry, const struct registry_server *server)
{
    return !server->forgotten;
}

static void start_forget(struct op *op, struct request *request)
{
    const Gfs__ForgetRequest *msg = request->msg;
    const struct service *service = op->service;
    if (!select_servers(op, msg->server)) {
        return;
    }
    if (service_duty_of(op)->servers.kind != REGISTRY_SERVER) {
        op_fail(op, GFS_ERR_INVAL, 0, "forget takes one chunkserver at a time, not a host or rack");
        return;
    }
    const struct registry *registry = service_registry(service);
    const struct registry_server *server =
        registry_get(registry, service_duty_of(op)->servers.slot);
    /* An address otherwise means the server that is up there, which cannot be forgotten. */
    for (size_t i = 0; server->up && i < registry->count; i++) {
        const struct registry_server *other = registry->servers[i];
        if (!other->up && !other->forgotten && strcmp(other->addr, msg->server) == 0) {
            server = other;
            service_duty_of(op)->servers.slot = other->slot;
        }
    }
    const char *why = NULL;
    enum gfs_err err = duty_forget(server, &why);
    if (err != GFS_OK) {
        op_fail(op, err, 0, why);
    } else if (msg->force) {
        do_forget(op);
    } else if (!server->known && service_count_is_pending(service)) {
        op_fail(op, GFS_ERR_UNSAFE, 0,
                "it has not reported since the master started, and the other replicas are not "
                "counted yet; try again later, or use --force");
    } else if (!server->known && service_replica_counts(service).lost > 0) {
        char detail[sizeof(op->detail)];
        snprintf(detail, sizeof(detail),
                 "%llu chunks have no replica now, and it may have some: it has not registered "
                 "since the master started; use --force to proceed anyway",
                 (unsigned long long)service_replica_counts(service).lost);
        op_fail(op, GFS_ERR_UNSAFE, 0, detail);
    } else {
        service_last_begin(op, keeps_without, do_forget);
    }
}

const struct request_type request_forget = {.flags = REQUEST_WHILE_OUTDATED, .start = start_forget};

/* ---- time ---------------------------------------------------------------------------------- */

static void service_duty_tick(struct service *service)
{
    uint64_t now_ms = loop_now_ms();
    for (size_t i = 0; i < service_registry(service)->count; i++) {
        struct registry_server *server = service_registry(service)->servers[i];
        if (duty_tick(server, now_ms)) {
            service_event(service, EVENT_MAINTENANCE_OVER, "server=%s addr=%s state=%s", server->id,
                          server->addr, server->up ? "up" : "down");
        }
    }
    service_records_save(service);
}

const struct master_module duty_module = {
    .init = service_duty_init,
    .tick = service_duty_tick,
};
