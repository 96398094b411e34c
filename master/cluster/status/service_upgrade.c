/*
 * service_upgrade: UPGRADE and UPGRADE_FINISH. Finishing raises the metadata's format in one
 * journal entry, so a crash leaves the upgrade either finished or untouched.
 */
#include <inttypes.h>
#include <stdio.h>

#include "master/cluster/format/format_module.h"
#include "master/cluster/servers/servers.h"
#include "master/cluster/servers/servers_module.h"
#include "master/fs/sessions/sessions.h"
#include "master/fs/sessions/sessions_module.h"
#include "master/objects/keys/keys.h"
#include "status.h"
#include "upgrade.pb-c.h"

/* A gateway that is in use fetches keys at least every three seconds. */
#define GATEWAY_SILENCE_MS 10000U

static enum gfs_err check_absent_servers(const struct service *service,
                                         char ret_detail[RPC_DETAIL_MAX_BYTES])
{
    for (size_t i = 0; i < service_registry(service)->count; i++) {
        const struct registry_server *server = service_registry(service)->servers[i];
        if (!server->up && !server->forgotten && server->newest_format < RECORD_FORMAT) {
            snprintf(ret_detail, RPC_DETAIL_MAX_BYTES,
                     "chunkserver %s is down and may run an older release; start it or forget it",
                     server->addr);
            return service_is_starting(service) ? GFS_ERR_STARTING : GFS_ERR_UNSUPPORTED;
        }
    }
    return GFS_OK;
}

static enum gfs_err check_sessions(const struct service *service,
                                   char ret_detail[RPC_DETAIL_MAX_BYTES])
{
    for (const struct session *session = sessions_after(service_sessions(service), 0);
         session != NULL; session = sessions_after(service_sessions(service), session->record.id)) {
        bool is_older = session->client_release == SESSION_CLIENT_OLDER;
        bool is_live = session->state == SESSION_ACTIVE || session->state == SESSION_RECLAIMING;
        if (is_live && session->client_release != SESSION_CLIENT_CURRENT) {
            snprintf(ret_detail, RPC_DETAIL_MAX_BYTES,
                     "client '%.60s' at %.60s (pid %" PRIu32 ") %s", session->record.name,
                     session->record.addr, session->record.pid,
                     is_older ? "runs an older release; upgrade it or stop it"
                              : "has not been heard from yet, and may run an older release");
            return is_older ? GFS_ERR_UNSUPPORTED : GFS_ERR_STARTING;
        }
    }
    return GFS_OK;
}

static enum gfs_err check_gateways(const struct service *service,
                                   char ret_detail[RPC_DETAIL_MAX_BYTES])
{
    const struct service_access_keys *keys = module_keys(service);
    if (keys->older_gateway[0] == '\0' ||
        loop_now_ms() - keys->older_gateway_ms > GATEWAY_SILENCE_MS) {
        return GFS_OK;
    }
    snprintf(
        ret_detail, RPC_DETAIL_MAX_BYTES,
        "the S3 gateway connected from %s runs an older release; upgrade it, and wait %u seconds",
        keys->older_gateway, GATEWAY_SILENCE_MS / 1000);
    return GFS_ERR_UNSUPPORTED;
}

static enum gfs_err check_listed_gateways(const struct service *service,
                                          char ret_detail[RPC_DETAIL_MAX_BYTES])
{
    const Gfs__Frontend *gateway = service_status_older_gateway(service);
    if (gateway == NULL) {
        return GFS_OK;
    }
    bool is_older = gateway->newest_format != 0;
    snprintf(ret_detail, RPC_DETAIL_MAX_BYTES, "the S3 gateway connected from %s %s", gateway->ip,
             is_older ? "runs an older release; upgrade it or stop it"
                      : "has not been heard from yet, and may run an older release");
    return is_older ? GFS_ERR_UNSUPPORTED : GFS_ERR_STARTING;
}

static enum gfs_err find_obstacle(const struct service *service,
                                  char ret_detail[RPC_DETAIL_MAX_BYTES])
{
    enum gfs_err err = service_format_check_daemons(service, RECORD_FORMAT, ret_detail);
    if (err == GFS_OK) {
        err = check_absent_servers(service, ret_detail);
    }
    if (err == GFS_OK) {
        err = check_sessions(service, ret_detail);
    }
    if (err == GFS_OK) {
        err = check_gateways(service, ret_detail);
    }
    if (err == GFS_OK) {
        err = check_listed_gateways(service, ret_detail);
    }
    return err;
}

static enum gfs_err apply_status(struct op *op, struct request *request)
{
    char obstacle[RPC_DETAIL_MAX_BYTES];
    Gfs__UpgradeReply *reply = op->reply;
    reply->is_finished = ns_upgrade_is_finished(request->ns);
    reply->format = ns_format_number(request->ns);
    reply->newest_format = RECORD_FORMAT;
    if (!reply->is_finished && find_obstacle(op->service, obstacle) != GFS_OK) {
        reply->obstacle = op_copy_text(op, obstacle);
    }
    return GFS_OK;
}

const struct request_type request_upgrade = {.flags = REQUEST_STATUS, .apply = apply_status};

static enum gfs_err apply_finish(struct op *op, struct request *request)
{
    if (!ns_upgrade_is_finished(request->ns)) {
        enum gfs_err err = find_obstacle(op->service, op->detail);
        if (err == GFS_OK) {
            err = service_upgrade_reserve(op->service, RECORD_FORMAT, op->detail);
        }
        if (err != GFS_OK) {
            return err;
        }
        service_format_raise(op->service, RECORD_FORMAT);
    }
    return apply_status(op, request);
}

const struct request_type request_upgrade_finish = {.apply = apply_finish};
