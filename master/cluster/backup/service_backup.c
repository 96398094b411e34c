/*
 * BACKUP: streams the database in parts (master/cluster/backup), and logs events about that.
 *
 * ORPHANS: chunks that belong to no file, kept after a metadata loss until an operator gives them
 * up.
 */
#include "backup_module.h"
#include "master/cluster/copies/copies.h"
#include "master/cluster/servers/servers_module.h"
#include "rebuild.pb-c.h"

static void on_news(void *arg, const struct backup_news *news)
{
    struct service *service = arg;
    unsigned long long id = news->id;
    switch (news->step) {
    case BACKUP_BEGUN:
        service_event(service, EVENT_BACKUP_BEGUN, "id=%llu", id);
        break;
    case BACKUP_ENDED:
        service_event(service, EVENT_BACKUP_ENDED, "id=%llu parts=%u", id, news->parts);
        break;
    case BACKUP_FAILED:
        service_event(service, EVENT_BACKUP_FAILED, "id=%llu parts=%u why=\"%s\"", id, news->parts,
                      news->err != GFS_OK ? gfs_err_text(news->err) : "the client stopped reading");
        break;
    }
}

static void service_backup_init(struct service *service)
{
    *module_backup(service) = (struct backup_giver){
        .kv = service_parts(service)->kv,
        .data_dir = service_parts(service)->data_dir,
        .loop = service_loop(service),
        .on_news = on_news,
        .arg = service,
        .encrypts = true,
    };
}

static void serve_backup(struct service *service, struct rpc_request *take_request)
{
    if (service_parts(service)->kv == NULL) {
        service_refuse(take_request, GFS_ERR_INVAL, "this master keeps no database");
        return;
    }
    backup_give(module_backup(service), take_request);
}

const struct request_type request_backup = {
    .flags = REQUEST_COPIES_METADATA,
    .serve = serve_backup,
};

/* ---- chunks that no file has --------------------------------------------------------------- */

static void parse_orphans(struct request *request)
{
    request->flags |=
        ((const Gfs__OrphansRequest *)request->msg)->give_up ? REQUEST_NEEDS_CURRENT : 0;
}

static void serve_orphans(struct service *service, struct rpc_request *take_request)
{
    const Gfs__OrphansRequest *msg = (const void *)take_request->msg;
    if (msg->give_up && service_is_full(service, take_request)) {
        return;
    }
    if (msg->give_up && service_adopt_is_busy(service)) {
        service_refuse(take_request, GFS_ERR_STARTING,
                       "the master is looking for chunks that were converted after the backup");
        return;
    }
    struct op *op = op_new(service, take_request);
    if (op == NULL) {
        return;
    }
    const struct ns_origin *origin = ns_origin(service_ns(service));
    Gfs__OrphansReply *reply = op->reply;
    bool were_kept = origin->keeps_unknown || collect_unconfirmed_all(service_collect(service)) > 0;
    if (msg->give_up && origin->keeps_unknown) {
        enum gfs_err err = ns_give_up_unknown(service_ns(service), service_changes(service));
        if (err != GFS_OK) {
            op_fail(op, err, SERVICE_RETRY_MS, NULL);
            return;
        }
        collect_hold(service_collect(service), false);
    }
    if (msg->give_up) {
        collect_confirm(service_collect(service));
        if (were_kept) {
            service_event(service, EVENT_ORPHANS_GIVEN_UP, "count=%zu",
                          collect_quarantined(service_collect(service)));
        }
    }
    reply->kept = origin->keeps_unknown || service_is_outdated(service) ||
                  collect_unconfirmed_all(service_collect(service)) > 0;
    reply->replicas = collect_quarantined(service_collect(service));
    reply->origin = origin->kind;
    reply->as_of_ms = origin->as_of_ms;
    if (msg->give_up) {
        op_commit(op);
    } else {
        op_finish(op);
    }
}

const struct request_type request_orphans = {
    .flags = REQUEST_STATUS,
    .parse = parse_orphans,
    .serve = serve_orphans,
};

/* ---- the export of metadata copies --------------------------------------------------------- */

static enum gfs_err apply_rebuild(struct op *op, struct request *request)
{
    Gfs__RebuildReply *reply = op->reply;
    if (service_parts(op->service)->export_log != NULL) {
        service_tell_progress(op->service, reply);
    }
    return GFS_OK;
}

const struct request_type request_rebuild = {.flags = REQUEST_STATUS, .apply = apply_rebuild};

static void join(struct service *service)
{
    backup_giver_stop(module_backup(service));
}

const struct master_module backup_module = {
    .state_bytes = sizeof(struct backup_giver),
    .start = service_backup_init,
    .join = join,
};
