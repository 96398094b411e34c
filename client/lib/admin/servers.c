/* Calls of gfs.h on chunkservers: listing and managing them. */
#include <stdlib.h>
#include <string.h>

#include "client/lib/reply/reply_module.h"
#include "gfs_upgrade.h"
#include "master.pb-c.h"
#include "servers.pb-c.h"

/* ---- listing ------------------------------------------------------------------------------- */

static enum gfs_err list_all(struct gfs *fs, call_take_fn *take, struct reply_list *ret_list)
{
    ProtobufCMessage *all = NULL;
    enum gfs_err err = servers_fetch(fs, "servers", &all);
    if (err != GFS_OK) {
        return err;
    }
    err = take(ret_list, all);
    protobuf_c_message_free_unpacked(all, NULL);
    return err == GFS_OK ? GFS_OK : failure_set(err, "servers: %s", gfs_err_text(err));
}

enum gfs_err gfs_servers(struct gfs *fs, struct gfs_server_info **ret_servers, size_t *ret_count)
{
    gfs_version_text *versions;
    return gfs_servers_with_versions(fs, ret_servers, &versions, ret_count);
}

enum gfs_err gfs_servers_with_versions(struct gfs *fs, struct gfs_server_info **ret_servers,
                                       gfs_version_text **ret_versions, size_t *ret_count)
{
    struct reply_list list = {0};
    enum gfs_err err = list_all(fs, reply_servers, &list);
    if (err != GFS_OK)
        return err;
    *ret_servers = list.items;
    *ret_versions = list.versions;
    *ret_count = list.count;
    return GFS_OK;
}

enum gfs_err gfs_server_hosts(struct gfs *fs, struct gfs_fact **ret_hosts, size_t *ret_count)
{
    struct reply_list list = {0};
    enum gfs_err err = list_all(fs, reply_hosts, &list);
    if (err == GFS_OK) {
        *ret_hosts = list.items;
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
    msg.limit = 1;
    return reply_ask(fs, GFS_MSG_SERVERS, &msg.base, "servers", NULL, journal_warning_take,
                     ret_text);
}

enum gfs_err gfs_server_warnings(struct gfs *fs, char **ret_text)
{
    Gfs__ServersRequest msg = GFS__SERVERS_REQUEST__INIT;
    msg.limit = 1;
    return reply_ask(fs, GFS_MSG_SERVERS, &msg.base, "servers", NULL, warnings_take, ret_text);
}

/* ---- duties -------------------------------------------------------------------------------- */

static enum gfs_err call_on(struct gfs *fs, enum gfs_msg type, const ProtobufCMessage *msg,
                            const char *what, const char *server, struct gfs_server_ref *ret_server)
{
    struct gfs_server_ref ref = {0};
    enum gfs_err err = reply_ask(fs, type, msg, what, server, reply_server_ref, &ref);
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
