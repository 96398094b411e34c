/* service_masters: MASTERS requests to a single master, which answers as a group of one. */
#include "common/process/process.h"
#include "group.pb-c.h"
#include "master/core/service/core.h"

static enum gfs_err apply_masters(struct op *op, struct request *request)
{
    struct service *service = op->service;
    Gfs__MastersReply *reply = op->reply;
    Gfs__MasterInfo **list = op_make_list(op, &gfs__master_info__descriptor, 1);
    if (list != NULL) {
        Gfs__MasterInfo *info = list[0];
        info->addr = (char *)rpc_conn_local_addr(op->request->conn);
        info->role = (char *)"leader";
        const struct credential_state credential =
            credential_state(service_options(service)->auth, false);
        info->credential_until_s = credential.until_s;
        info->credential_renews = credential.renews;
        info->index = journal_durable(service_journal(service));
        info->state = (char *)"up";
        info->newest_format = RECORD_FORMAT;
        info->version = (char *)version_number();
        reply->format = ns_format_number(request->ns);
        reply->masters = list;
        reply->n_masters = 1;
    }
    return GFS_OK;
}

const struct request_type request_masters = {.flags = REQUEST_STATUS, .apply = apply_masters};

static void serve_masters_change(struct service *service, struct rpc_request *take_request)
{
    service_refuse(take_request, GFS_ERR_INVAL,
                   "this is the only master: add another one first (gfsctl masters add)");
}

const struct request_type request_masters_change = {
    .flags = REQUEST_WHILE_OUTDATED,
    .serve = serve_masters_change,
};
