#include "status.h"

#include <inttypes.h>
#include <stdio.h>
#include <string.h>
#include <sys/param.h>

#include "common/health/health.h"
#include "frontends.h"
#include "master/objects/accounts/accounts_module.h"

#define BACKUP_KINDS           4U
#define BACKUP_KINDS_LISTED    2U
#define LISTED_MAX             1000U /* so that a reply fits a message */
#define TIMEOUT_MIN_S          2U
#define HEARTBEATS_PER_TIMEOUT 3U

struct last_backup {
    int64_t time_s; /* 0: none */
    int64_t incomplete_s, failed_s;
    uint64_t next_s;
    char path[256];
};

struct service_status {
    struct frontends frontends;
    struct last_backup backups[BACKUP_KINDS];
};

/* ---- loading ------------------------------------------------------------------------------- */

static void keep_backup(struct service_status *status, const Gfs__BackupInfo *info)
{
    if ((unsigned)info->kind < BACKUP_KINDS) {
        struct last_backup *backup = &status->backups[info->kind];
        backup->time_s = info->time_s;
        backup->incomplete_s = info->incomplete_s;
        backup->failed_s = info->failed_s;
        backup->next_s = info->next_s;
        COPY_TEXT(backup->path, info->path);
    }
}

static enum gfs_err load(struct service *service, const struct change *stored)
{
    bool is_backup = record_is(RECORD_TYPE_LAST_BACKUP, stored->key, stored->key_bytes);
    ProtobufCMessage *record = protobuf_c_message_unpack(is_backup ? &gfs__backup_info__descriptor
                                                                   : &gfs__frontend__descriptor,
                                                         NULL, stored->value_bytes, stored->value);
    enum gfs_err err = GFS_OK;
    if (record != NULL && is_backup) {
        keep_backup(module_status(service), (const Gfs__BackupInfo *)record);
    } else if (record != NULL) {
        err = frontends_restore(&module_status(service)->frontends, (const Gfs__Frontend *)record);
    }
    protobuf_c_message_free_unpacked(record, NULL);
    return err;
}

static void service_status_free(struct service *service)
{
    frontends_release(&module_status(service)->frontends);
}

/* ---- frontends ----------------------------------------------------------------------------- */

static bool is_gateway(const Gfs__Frontend *info)
{
    return info->kind == GFS__FRONTEND_KIND__FRONTEND_GATEWAY;
}

static void report_down(void *arg, const Gfs__Frontend *info)
{
    service_event(arg, EVENT_FRONTEND_DOWN, "kind=%s ip=%s id=%016" PRIx64,
                  is_gateway(info) ? "gateway" : "mount", info->ip, info->id);
}

/* The master refuses the heartbeats of such a mount, and nothing is wrong with the cluster. */
static bool is_signed_out(void *arg, const Gfs__Frontend *info)
{
    const Gfs__Account *user = accounts_by_name(module_accounts(arg), ACCOUNT_USER, info->user);
    if (user == NULL || is_gateway(info)) {
        return false;
    }
    const struct account_holder holder = account_holder_of(user->number, NULL, 0);
    return (user->claims != NULL && info->credential_until_s <= service_wall_ms() / 1000) ||
           service_accounts_identify(arg, &holder).refusal != NULL;
}

static void service_status_tick(struct service *service)
{
    if (!journal_full(service_journal(service))) { /* otherwise heartbeats are refused */
        frontends_tick(&module_status(service)->frontends, service_wall_ms() / 1000,
                       service_changes(service), is_signed_out, report_down, service);
        service_save_if_changed(service);
    }
}

static const char *user_of(const struct rpc_request *request)
{
    const struct auth_subject *subject = rpc_conn_subject(request->conn);
    return subject != NULL ? subject->name : "";
}

/* The reply does not wait for the journal: the next heartbeat replaces a record that is lost. */
static void serve_heartbeat(struct service *service, struct rpc_request *take_request)
{
    const Gfs__FrontendHeartbeatRequest *msg = (const void *)take_request->msg;
    if (msg->frontend == NULL || msg->frontend->id == 0) {
        service_refuse(take_request, GFS_ERR_INVAL, "a frontend needs an id");
        return;
    }
    if (service_is_full(service, take_request)) {
        return;
    }
    char ip[ADDR_TEXT_MAX_BYTES];
    const char *addr = rpc_conn_peer_addr(take_request->conn);
    const char *port = strrchr(addr, ':');
    snprintf(ip, sizeof(ip), "%.*s", port != NULL ? (int)(port - addr) : 0, addr);
    Gfs__Frontend info = *msg->frontend;
    info.ip = ip;
    info.user = (char *)user_of(take_request);
    info.timeout_s =
        (uint32_t)MAX(service_options(service)->session_timeout_ms / 1000, TIMEOUT_MIN_S);
    info.down_since_s = 0;
    info.newest_format = service_peer_format(take_request->conn);
    info.is_refused = false;
    enum gfs_err err = frontends_heartbeat(&module_status(service)->frontends, &info, msg->is_first,
                                           service_changes(service));
    service_save_if_changed(service);
    if (err != GFS_OK) {
        service_refuse(take_request, err, NULL);
        return;
    }
    Gfs__FrontendHeartbeatReply reply = GFS__FRONTEND_HEARTBEAT_REPLY__INIT;
    reply.interval_ms = info.timeout_s * 1000 / HEARTBEATS_PER_TIMEOUT;
    reply.wall_ms = service_wall_ms();
    rpc_reply(take_request, &reply.base, NULL);
}

const struct request_type request_frontend_heartbeat = {.flags = REQUEST_WHILE_OUTDATED,
                                                        .serve = serve_heartbeat};

static enum gfs_err apply_leave(struct op *op, struct request *request)
{
    const Gfs__FrontendLeaveRequest *msg = request->msg;
    return frontends_leave(&module_status(op->service)->frontends, msg->id, user_of(op->request),
                           service_changes(op->service));
}

const struct request_type request_frontend_leave = {.flags = REQUEST_WHILE_OUTDATED,
                                                    .apply = apply_leave};

static enum gfs_err apply_clear(struct op *op, struct request *request)
{
    const Gfs__FrontendClearRequest *msg = request->msg;
    Gfs__FrontendClearReply *reply = op->reply;
    reply->cleared = frontends_clear(&module_status(op->service)->frontends, msg->id,
                                     service_changes(op->service));
    return GFS_OK;
}

const struct request_type request_frontend_clear = {.flags = REQUEST_WHILE_OUTDATED,
                                                    .apply = apply_clear};

/* ---- gateways of older releases ------------------------------------------------------------ */

const Gfs__Frontend *service_status_older_gateway(const struct service *service)
{
    for (const struct frontend *at = module_status(service)->frontends.by_id; at != NULL;
         at = at->hh.next) {
        if (is_gateway(&at->info) && at->info.down_since_s == 0 &&
            at->info.newest_format < RECORD_FORMAT) {
            return &at->info;
        }
    }
    return NULL;
}

/* Gateways enforce bucket policies, and those before format 4 ignore parts of a Deny. */
static bool ignores_rules(const struct service *service, uint32_t peer_format)
{
    return peer_format != 0 && peer_format < RECORD_FORMAT_4 &&
           ns_format_number(service_ns(service)) >= RECORD_FORMAT_4;
}

/* Its heartbeats pass, because they tell a gateway from other clients, and status lists it. */
static bool refuse_older_gateway(struct service *service, struct rpc_request *rpc)
{
    if (!ignores_rules(service, service_peer_format(rpc->conn)) ||
        rpc->type == GFS_MSG_FRONTEND_HEARTBEAT || rpc->type == GFS_MSG_FRONTEND_LEAVE) {
        return true;
    }
    uint64_t id;
    memcpy(&id, rpc->peer_id, sizeof(id));
    const struct frontend *frontend = frontends_find(&module_status(service)->frontends, id);
    if (frontend == NULL || !is_gateway(&frontend->info)) {
        return true;
    }
    service_refuse(rpc, GFS_ERR_UNSUPPORTED,
                   "this gateway is too old to enforce the cluster's access rules; upgrade it");
    return false;
}

/* ---- backups ------------------------------------------------------------------------------- */

static enum gfs_err apply_backup_done(struct op *op, struct request *request)
{
    const Gfs__BackupInfo *msg = request->msg;
    struct last_backup last = module_status(op->service)->backups[GFS__BACKUP_KIND__BACKUP_ARCHIVE];
    Gfs__BackupInfo info = GFS__BACKUP_INFO__INIT;
    info.kind = msg->kind;
    info.path = msg->path;
    info.time_s = request->now_ms / 1000;
    bool has_failed = msg->kind == GFS__BACKUP_KIND__BACKUP_FAILED_ARCHIVE;
    if (has_failed || msg->kind == GFS__BACKUP_KIND__BACKUP_INCOMPLETE_ARCHIVE) {
        /* The last complete one stays. */
        info.kind = GFS__BACKUP_KIND__BACKUP_ARCHIVE;
        info.path = last.path;
        info.incomplete_s = has_failed ? last.incomplete_s : info.time_s;
        info.failed_s = has_failed ? info.time_s : last.failed_s;
        info.time_s = last.time_s;
        info.next_s = last.next_s;
    } else if (msg->kind == GFS__BACKUP_KIND__BACKUP_SCHEDULED_ARCHIVE) {
        info.kind = GFS__BACKUP_KIND__BACKUP_ARCHIVE;
        info.next_s = msg->next_s;
    } else if (msg->kind == GFS__BACKUP_KIND__BACKUP_ARCHIVE && strcmp(msg->path, "/") != 0 &&
               (last.next_s != 0 || last.failed_s != 0)) {
        return GFS_OK; /* an archive of one directory must not hide the state of the schedule */
    }
    if ((unsigned)info.kind >= BACKUP_KINDS || strlen(msg->path) > GFS_PATH_MAX_BYTES) {
        return GFS_ERR_INVAL;
    }
    const uint8_t key[] = {RECORD_PREFIX(LAST_BACKUP), (uint8_t)info.kind};
    enum gfs_err err = record_store(service_changes(op->service), key, sizeof(key), &info.base);
    if (err == GFS_OK) {
        keep_backup(module_status(op->service), &info);
    }
    return err;
}

const struct request_type request_backup_done = {.apply = apply_backup_done};

/* ---- the reply to STATUS ------------------------------------------------------------------- */

/* gfsctl join puts the machine's name into the credentials. A machine that is named after its first
 * address goes by its present one, as its chunkservers do. */
static const char *machine_of(const Gfs__Frontend *info)
{
    const char *prefix = is_gateway(info) ? "s3@" : "mount@";
    if (strncmp(info->user, prefix, strlen(prefix)) != 0) {
        return "";
    }
    const char *name = info->user + strlen(prefix);
    return machine_is_word(name) ? name : info->ip;
}

static void list_frontend(struct op *op, const Gfs__Frontend *info, bool hides_paths,
                          Gfs__StatusReply *reply)
{
    Gfs__Frontend *copy = reply->n_frontends < LISTED_MAX ? op_alloc(op, 1, sizeof(*copy)) : NULL;
    if (copy == NULL) {
        return;
    }
    *copy = *info;
    copy->is_refused = is_gateway(info) && ignores_rules(op->service, info->newest_format);
    copy->host = op_copy_text(op, info->host);
    copy->name = op_copy_text(op, hides_paths && !is_gateway(info) ? "" : info->name);
    copy->version = op_copy_text(op, info->version);
    copy->machine = op_copy_text(op, machine_of(info));
    copy->ip = op_copy_text(op, info->ip);
    copy->user = op_copy_text(op, hides_paths ? "" : info->user);
    reply->frontends[reply->n_frontends++] = copy;
}

enum rank { RANK_DOWN, RANK_EXPIRING, RANK_GATEWAY, RANK_MOUNT, RANKS };

static enum rank rank_of(const Gfs__Frontend *info, int64_t now_s)
{
    if (info->down_since_s != 0) {
        return RANK_DOWN;
    }
    if (health_is_expiring(info->credential_until_s, info->credential_renews, now_s)) {
        return RANK_EXPIRING;
    }
    return is_gateway(info) ? RANK_GATEWAY : RANK_MOUNT;
}

static void fill_frontends(struct op *op, bool hides_paths, Gfs__StatusReply *reply)
{
    const struct frontend *first = module_status(op->service)->frontends.by_id;
    reply->gateways = op_make_message(op, &gfs__frontend_counts__descriptor);
    reply->mounts = op_make_message(op, &gfs__frontend_counts__descriptor);
    reply->frontends = (Gfs__Frontend **)op_alloc(op, LISTED_MAX, sizeof(Gfs__Frontend *));
    if (op->err != GFS_OK) {
        return;
    }
    for (enum rank rank = 0; rank < RANKS; rank++) {
        for (const struct frontend *at = first; at != NULL; at = at->hh.next) {
            if (rank_of(&at->info, reply->now_s) != rank) {
                continue;
            }
            Gfs__FrontendCounts *counts = is_gateway(&at->info) ? reply->gateways : reply->mounts;
            counts->up += rank != RANK_DOWN;
            counts->down += rank == RANK_DOWN;
            list_frontend(op, &at->info, hides_paths, reply);
        }
    }
}

void service_status_fill(struct op *op, bool hides_paths, Gfs__StatusReply *reply)
{
    fill_frontends(op, hides_paths, reply);
    reply->archive_incomplete_s =
        module_status(op->service)->backups[GFS__BACKUP_KIND__BACKUP_ARCHIVE].incomplete_s;
    reply->archive_failed_s =
        module_status(op->service)->backups[GFS__BACKUP_KIND__BACKUP_ARCHIVE].failed_s;
    reply->daily_backup_s =
        module_status(op->service)->backups[GFS__BACKUP_KIND__BACKUP_DAILY].time_s;
    reply->backups =
        (Gfs__BackupInfo **)op_make_list(op, &gfs__backup_info__descriptor, BACKUP_KINDS_LISTED);
    for (unsigned kind = 0; op->err == GFS_OK && kind < BACKUP_KINDS_LISTED; kind++) {
        const struct last_backup *backup = &module_status(op->service)->backups[kind];
        if (backup->time_s != 0) {
            Gfs__BackupInfo *info = reply->backups[reply->n_backups++];
            info->kind = (Gfs__BackupKind)kind;
            info->path = op_copy_text(op, hides_paths ? "" : backup->path);
            info->time_s = backup->time_s;
            info->next_s = backup->next_s;
        }
    }
}

const struct master_module status_module = {
    .state_bytes = sizeof(struct service_status),
    .load = load,
    .each_second = service_status_tick,
    .receive = refuse_older_gateway,
    .release = service_status_free,
};
