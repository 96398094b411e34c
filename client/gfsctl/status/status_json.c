/* gfsctl status --json. Every key is always present; what is unknown is null. */
#include "client/gfsctl/core/core.h"
#include "client/gfsctl/replication/replication.h"
#include "status_print.h"

static void add_time(cJSON *object, const char *key, int64_t time_s)
{
    if (time_s != 0) {
        out_add_i64(object, key, time_s);
    } else {
        out_add(object, key, cJSON_CreateNull());
    }
}

static void add_daemon(cJSON *object, const char *state, const char *version, int64_t until_s,
                       bool renews)
{
    out_add_text(object, "state", state);
    out_add_text(object, "version", version);
    add_time(object, "credential_expires", until_s);
    out_add(object, "credential_renews", cJSON_CreateBool(renews));
}

static cJSON *findings_json(const struct health *health, bool wants_hints)
{
    cJSON *array = out_array();
    for (size_t i = 0; i < HEALTH_CHECKS; i++) {
        const struct health_finding *finding = &health->findings[i];
        if (finding->count == 0 || (finding->level == HEALTH_HINT) != wants_hints) {
            continue;
        }
        cJSON *object = out_append_object(array);
        out_add_text(object, "check", finding->check);
        out_add_text(object, "level", health_level_name(finding->level));
        out_add_u64(object, "count", finding->count);
        out_add_text(object, "summary", finding->summary);
        out_add_text(object, "detail", finding->detail);
        out_add_text(object, "next", finding->command);
        out_add_text(object, "cause", finding->cause != NULL ? finding->cause : "");
    }
    return array;
}

static cJSON *masters_json(const struct health_input *input)
{
    const Gfs__MastersReply *reply = input->masters;
    cJSON *array = out_array();
    for (size_t i = 0; i < reply->n_masters; i++) {
        const Gfs__MasterInfo *master = reply->masters[i];
        cJSON *object = out_append_object(array);
        out_add_text(object, "addr", master->addr);
        out_add_text(object, "machine", health_machine_at(input, master->addr));
        out_add_text(object, "role", master->role);
        add_daemon(object, master->state, master->version, master->credential_until_s,
                   master->credential_renews);
    }
    return array;
}

static cJSON *servers_json(const Gfs__ServersReply *reply)
{
    cJSON *array = out_array();
    for (size_t i = 0; i < reply->n_servers; i++) {
        const Gfs__ServerInfo *server = reply->servers[i];
        cJSON *object = out_append_object(array);
        out_add_text(object, "addr", server->addr);
        out_add_text(object, "host", server->host);
        out_add_text(object, "machine", server->host);
        add_daemon(object, health_server_state(server), server->version, server->credential_until_s,
                   server->credential_renews);
    }
    return array;
}

static cJSON *frontends_json(const Gfs__StatusReply *reply, bool wants_gateways)
{
    cJSON *array = out_array();
    for (size_t i = 0; i < reply->n_frontends; i++) {
        const Gfs__Frontend *frontend = reply->frontends[i];
        if ((frontend->kind == GFS__FRONTEND_KIND__FRONTEND_GATEWAY) != wants_gateways) {
            continue;
        }
        cJSON *object = out_append_object(array);
        out_add_id(object, "id", frontend->id);
        out_add_text(object, wants_gateways ? "addr" : "path", frontend->name);
        out_add_text(object, "host", frontend->host);
        out_add_text(object, "machine", health_frontend_machine(frontend));
        out_add_text(object, "ip", frontend->ip);
        out_add_text(object, "user", frontend->user);
        add_daemon(object, frontend->down_since_s != 0 ? "down" : "up", frontend->version,
                   frontend->credential_until_s, frontend->credential_renews);
        add_time(object, "down_since", frontend->down_since_s);
    }
    return array;
}

static cJSON *space_json(const struct health_input *input)
{
    cJSON *object = out_object();
    out_add_u64(object, "capacity", input->statfs->capacity_bytes);
    out_add_u64(object, "used", input->statfs->used_bytes);
    out_add_u64(object, "writable", health_writable_bytes(input));
    out_add_u64(object, "replicas", input->status != NULL ? input->status->replicas : 1);
    const Gfs__ClusterStatus *status = input->statfs->status;
    if (status != NULL) {
        out_add_u64(object, "unusable", status->unusable_bytes);
        out_add_text(object, "limited_by", status->limited_by);
        out_add_u64(object, "too_few_machines", status->too_few_machines);
        out_add_snapshots(object, status->snapshots, status->snapshot_bytes);
    }
    return object;
}

static cJSON *data_json(const Gfs__StatfsReply *fs)
{
    cJSON *object = out_object();
    out_add_u64(object, "files", fs->files);
    out_add_u64(object, "chunks", fs->chunks);
    out_add_u64(object, "under_replicated_chunks", fs->under_replicated);
    out_add_u64(object, "lost_chunks", fs->lost);
    out_add_u64(object, "unsafe_chunks", fs->unsafe_chunks);
    return object;
}

static cJSON *repair_json(const Gfs__RepairReply *repair)
{
    cJSON *object = out_object();
    out_add_u64(object, "left_chunks", repair->left_chunks);
    out_add_u64(object, "left_bytes", repair->left_bytes);
    out_add_u64(object, "rate", repair->rate);
    out_add_u64(object, "waiting_chunks", repair->awaited);
    out_add_u64(object, "blocked_chunks", repair->blocked != NULL ? repair->blocked->chunks : 0);
    add_time(object, "eta_s", (int64_t)repair->eta_s);
    return object;
}

static cJSON *limits_json(const Gfs__StatusReply *reply)
{
    cJSON *array = out_array();
    for (size_t i = 0; i < reply->n_limits; i++) {
        cJSON *object = out_append_object(array);
        out_add_text(object, "name", reply->limits[i]->name);
        out_add_u64(object, "used", reply->limits[i]->used);
        out_add_u64(object, "max", reply->limits[i]->max);
    }
    return array;
}

static cJSON *backups_json(const Gfs__StatusReply *reply)
{
    cJSON *array = out_array();
    for (size_t i = 0; i < reply->n_backups; i++) {
        const Gfs__BackupInfo *backup = reply->backups[i];
        cJSON *object = out_append_object(array);
        out_add_text(object, "kind", health_backup_name(backup));
        out_add_text(object, "path", backup->path);
        out_add_i64(object, "time", backup->time_s);
        out_add_i64(object, "age_s", reply->now_s - backup->time_s);
    }
    return array;
}

#define IF_KNOWN(reply, json) ((reply) != NULL ? (json) : cJSON_CreateNull())

void status_print_json(const struct status *status, const struct health *health)
{
    const struct health_input *input = &status->input;
    cJSON *object = out_object();
    out_add(object, "healthy", cJSON_CreateBool(health->level == HEALTH_HINT));
    out_add_text(object, "health", health_verdict(health));
    out_add(object, "problems", findings_json(health, false));
    out_add(object, "hints", findings_json(health, true));
    out_add(object, "masters", IF_KNOWN(input->masters, masters_json(input)));
    out_add(object, "chunkservers", IF_KNOWN(input->servers, servers_json(input->servers)));
    out_add(object, "gateways", IF_KNOWN(input->status, frontends_json(input->status, true)));
    out_add(object, "mounts", IF_KNOWN(input->status, frontends_json(input->status, false)));
    out_add(object, "space", IF_KNOWN(input->statfs, space_json(input)));
    out_add(object, "data", IF_KNOWN(input->statfs, data_json(input->statfs)));
    out_add(object, "repair", IF_KNOWN(status->repair, repair_json(status->repair)));
    out_add(object, "limits", IF_KNOWN(input->status, limits_json(input->status)));
    out_add(object, "backups", IF_KNOWN(input->status, backups_json(input->status)));
    add_time(object, "daily_backup", input->status != NULL ? input->status->daily_backup_s : 0);
    out_add(object, "replication",
            IF_KNOWN(input->status,
                     replication_json(input->status->pairs, input->status->n_pairs)));
    out_add(object, "ca_rotating", IF_KNOWN(input->status, cJSON_CreateBool(status->is_rotating)));
    out_add(object, "sessions_awaited",
            IF_KNOWN(input->status, cJSON_CreateNumber(input->status->sessions_awaited)));
    out_json(object);
}
