/* Calls of gfs.h on chunkservers: listing and managing them. */
#include "servers.h"

#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "client/lib/session/session.h"
#include "common/process/process.h"
#include "gfs_upgrade.h"
#include "master.pb-c.h"
#include "servers.pb-c.h"

void servers_id_text(const ProtobufCBinaryData *id, char ret_text[37])
{
    ret_text[0] = '\0';
    if (id->len == GFS_UUID_BYTES)
        uuid_format(id->data, ret_text);
}

/* ---- listing ------------------------------------------------------------------------------- */

struct servers_list {
    struct gfs_server_info *servers;
    gfs_version_text *versions; /* in the same block */
    size_t count;
};

static enum gfs_err servers_take(void *arg, const ProtobufCMessage *msg)
{
    const Gfs__ServersReply *reply = (const Gfs__ServersReply *)msg;
    struct servers_list *list = arg;
    struct gfs_server_info *servers =
        calloc(reply->n_servers + 1, sizeof(*servers) + sizeof(gfs_version_text));
    if (servers == NULL)
        return GFS_ERR_NO_MEMORY;
    gfs_version_text *versions = (void *)(servers + reply->n_servers + 1);
    for (size_t i = 0; i < reply->n_servers; i++) {
        const Gfs__ServerInfo *from = reply->servers[i];
        struct gfs_server_info *to = &servers[i];
        servers_id_text(&from->id, to->id);
        snprintf(versions[i], sizeof(versions[i]), "%s", from->version);
        snprintf(to->addr, sizeof(to->addr), "%s", from->addr);
        snprintf(to->rack, sizeof(to->rack), "%s", from->rack);
        snprintf(to->labels, sizeof(to->labels), "%s", from->labels);
        snprintf(to->data_log, sizeof(to->data_log), "%s", from->data_log);
        to->up = from->up;
        to->read_only = from->read_only;
        to->hangs = from->hangs;
        to->duty = (enum gfs_server_duty)from->duty;
        to->maintenance_left_ms = from->maintenance_left_ms;
        to->slow = from->slow;
        to->read_us = from->read_us;
        to->commit_us = from->commit_us;
        to->drain = (struct gfs_drain_info){
            .counted = from->drain_counted,
            .drained = from->drained,
            .chunks = from->drain_chunks,
            .bytes = from->drain_bytes,
            .open_chunks = from->drain_open,
            .blocked_chunks = from->drain_blocked,
            .eta_ms = from->drain_eta_ms,
        };
        snprintf(to->failing, sizeof(to->failing), "%s", from->failing);
        snprintf(to->why, sizeof(to->why), "%s", from->why);
        to->capacity_bytes = from->capacity_bytes;
        to->used_bytes = from->used_bytes;
        to->chunks = from->chunks;
        to->heartbeat_age_ms = from->heartbeat_age_ms;
    }
    list->servers = servers;
    list->versions = versions;
    list->count = reply->n_servers;
    return GFS_OK;
}

enum gfs_err gfs_servers(struct gfs *fs, struct gfs_server_info **ret_servers, size_t *ret_count)
{
    gfs_version_text *versions;
    return gfs_servers_with_versions(fs, ret_servers, &versions, ret_count);
}

enum gfs_err gfs_servers_with_versions(struct gfs *fs, struct gfs_server_info **ret_servers,
                                       gfs_version_text **ret_versions, size_t *ret_count)
{
    Gfs__ServersRequest msg = GFS__SERVERS_REQUEST__INIT;
    struct servers_list list = {0};
    struct call call = {.type = GFS_MSG_SERVERS,
                        .msg = &msg.base,
                        .take = servers_take,
                        .arg = &list,
                        .what = "servers"};
    enum gfs_err err = call_master(fs, &call);
    if (err != GFS_OK)
        return err;
    *ret_servers = list.servers;
    *ret_versions = list.versions;
    *ret_count = list.count;
    return GFS_OK;
}

struct hosts_list {
    struct gfs_fact *hosts;
    size_t count;
};

/* One block: the pairs, then their texts. */
static enum gfs_err hosts_take(void *arg, const ProtobufCMessage *msg)
{
    const Gfs__ServersReply *reply = (const Gfs__ServersReply *)msg;
    struct host_texts {
        char id[37];
        char host[MACHINE_NAME_BYTES];
    };
    struct gfs_fact *hosts =
        calloc(reply->n_servers + 1, sizeof(*hosts) + sizeof(struct host_texts));
    if (hosts == NULL) {
        return GFS_ERR_NO_MEMORY;
    }
    struct host_texts *texts = (struct host_texts *)(hosts + reply->n_servers);
    for (size_t i = 0; i < reply->n_servers; i++) {
        servers_id_text(&reply->servers[i]->id, texts[i].id);
        snprintf(texts[i].host, sizeof(texts[i].host), "%s", reply->servers[i]->host);
        hosts[i] = (struct gfs_fact){.name = texts[i].id, .value = texts[i].host};
    }
    *(struct hosts_list *)arg = (struct hosts_list){hosts, reply->n_servers};
    return GFS_OK;
}

enum gfs_err gfs_server_hosts(struct gfs *fs, struct gfs_fact **ret_hosts, size_t *ret_count)
{
    Gfs__ServersRequest msg = GFS__SERVERS_REQUEST__INIT;
    struct hosts_list list = {0};
    struct call call = {.type = GFS_MSG_SERVERS,
                        .msg = &msg.base,
                        .take = hosts_take,
                        .arg = &list,
                        .what = "servers"};
    enum gfs_err err = call_master(fs, &call);
    if (err == GFS_OK) {
        *ret_hosts = list.hosts;
        *ret_count = list.count;
    }
    return err;
}

static enum gfs_err printable_copy(void *arg, const char *from)
{
    char *text = strdup(from);
    if (text == NULL)
        return GFS_ERR_NO_MEMORY;
    for (char *at = text; *at != '\0'; at++) {
        if (*at != '\n' && (*at < ' ' || *at > '~')) /* addresses are as servers gave them */
            *at = '?';
    }
    *(char **)arg = text;
    return GFS_OK;
}

static enum gfs_err warnings_take(void *arg, const ProtobufCMessage *msg)
{
    return printable_copy(arg, ((const Gfs__ServersReply *)msg)->warnings);
}

static enum gfs_err journal_warning_take(void *arg, const ProtobufCMessage *msg)
{
    return printable_copy(arg, ((const Gfs__ServersReply *)msg)->journal_warning);
}

enum gfs_err gfs_journal_warning(struct gfs *fs, char **ret_text)
{
    Gfs__ServersRequest msg = GFS__SERVERS_REQUEST__INIT;
    struct call call = {.type = GFS_MSG_SERVERS,
                        .msg = &msg.base,
                        .take = journal_warning_take,
                        .arg = ret_text,
                        .what = "servers"};
    msg.limit = 1;
    return call_master(fs, &call);
}

enum gfs_err gfs_server_warnings(struct gfs *fs, char **ret_text)
{
    Gfs__ServersRequest msg = GFS__SERVERS_REQUEST__INIT;
    struct call call = {.type = GFS_MSG_SERVERS,
                        .msg = &msg.base,
                        .take = warnings_take,
                        .arg = ret_text,
                        .what = "servers"};
    msg.limit = 1;
    return call_master(fs, &call);
}

/* ---- duties -------------------------------------------------------------------------------- */

static enum gfs_err ref_take(void *arg, const ProtobufCMessage *msg)
{
    const Gfs__ServerReply *reply = (const Gfs__ServerReply *)msg;
    struct gfs_server_ref *ref = arg;
    servers_id_text(&reply->id, ref->id);
    snprintf(ref->addr, sizeof(ref->addr), "%s", reply->addr);
    return GFS_OK;
}

static enum gfs_err call_on(struct gfs *fs, enum gfs_msg type, const ProtobufCMessage *msg,
                            const char *what, const char *server, struct gfs_server_ref *ret_server)
{
    struct gfs_server_ref ref = {0};
    struct call call = {
        .type = type, .msg = msg, .take = ref_take, .arg = &ref, .what = what, .path = server};
    enum gfs_err err = call_master(fs, &call);
    if (err == GFS_OK && ret_server != NULL)
        *ret_server = ref;
    return err;
}

enum gfs_err gfs_drain(struct gfs *fs, const char *server, struct gfs_server_ref *ret_server)
{
    Gfs__DrainRequest msg = GFS__DRAIN_REQUEST__INIT;
    msg.server = (char *)server;
    return call_on(fs, GFS_MSG_DRAIN, &msg.base, "drain", server, ret_server);
}

enum gfs_err gfs_drain_force(struct gfs *fs, const char *server, struct gfs_server_ref *ret_server)
{
    Gfs__DrainRequest msg = GFS__DRAIN_REQUEST__INIT;
    msg.server = (char *)server;
    msg.force = true;
    return call_on(fs, GFS_MSG_DRAIN, &msg.base, "drain", server, ret_server);
}

enum gfs_err gfs_undrain(struct gfs *fs, const char *server, struct gfs_server_ref *ret_server)
{
    Gfs__UndrainRequest msg = GFS__UNDRAIN_REQUEST__INIT;
    msg.server = (char *)server;
    return call_on(fs, GFS_MSG_UNDRAIN, &msg.base, "undrain", server, ret_server);
}

enum gfs_err gfs_maintenance(struct gfs *fs, const char *server, uint64_t for_ms, bool force,
                             struct gfs_server_ref *ret_server)
{
    Gfs__MaintenanceRequest msg = GFS__MAINTENANCE_REQUEST__INIT;
    msg.server = (char *)server;
    msg.for_ms = for_ms;
    msg.force = force;
    return call_on(fs, GFS_MSG_MAINTENANCE, &msg.base, "maintenance", server, ret_server);
}

enum gfs_err gfs_end_maintenance(struct gfs *fs, const char *server,
                                 struct gfs_server_ref *ret_server)
{
    Gfs__EndMaintenanceRequest msg = GFS__END_MAINTENANCE_REQUEST__INIT;
    msg.server = (char *)server;
    return call_on(fs, GFS_MSG_END_MAINTENANCE, &msg.base, "maintenance", server, ret_server);
}

enum gfs_err gfs_forget(struct gfs *fs, const char *server, bool force,
                        struct gfs_server_ref *ret_server)
{
    Gfs__ForgetRequest msg = GFS__FORGET_REQUEST__INIT;
    msg.server = (char *)server;
    msg.force = force;
    return call_on(fs, GFS_MSG_FORGET, &msg.base, "forget", server, ret_server);
}
