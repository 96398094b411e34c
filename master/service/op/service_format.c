#include "service_format.h"

#include <stdio.h>
#include <string.h>

#include "service_op.h"

/* Masters greet each other once a second. */
#define FORMAT_MEETING_MS 2500U

static bool is_raised(const struct service *service, uint32_t format)
{
    return ns_format_number(service->parts.ns) >= format;
}

static enum gfs_err ask_group(const struct service *service, uint32_t format,
                              struct ns_readers *ret_readers, char ret_detail[RPC_DETAIL_MAX_BYTES])
{
    const struct service_group *group = &service->parts.group;
    *ret_readers = *ns_format_readers(service->parts.ns, format);
    return group->format_readers != NULL
               ? group->format_readers(group->arg, format, ret_readers, ret_detail)
               : GFS_OK;
}

uint32_t service_peer_format(const struct rpc_conn *conn)
{
    uint64_t features = rpc_conn_peer_features(conn);
    if ((features & GFS_FEATURE_FORMAT_4) != 0) {
        return RECORD_FORMAT_4;
    }
    return (features & GFS_FEATURE_CODING) != 0 ? RECORD_FORMAT_CODING : RECORD_FORMAT_LINKS;
}

static enum gfs_err check_chunkservers(const struct service *service, uint32_t format,
                                       char ret_detail[RPC_DETAIL_MAX_BYTES])
{
    const struct registry *registry = &service->registry;
    for (size_t i = 0; i < registry->count; i++) {
        const struct registry_server *server = registry->servers[i];
        if (server->up && server->newest_format < format) {
            snprintf(ret_detail, RPC_DETAIL_MAX_BYTES,
                     "this needs metadata format %u, but chunkserver %s runs an older release; "
                     "upgrade it",
                     format, server->addr);
            return GFS_ERR_UNSUPPORTED;
        }
    }
    return GFS_OK;
}

enum gfs_err service_format_check_daemons(const struct service *service, uint32_t format,
                                          char ret_detail[RPC_DETAIL_MAX_BYTES])
{
    struct ns_readers readers;
    if (is_raised(service, format)) {
        return GFS_OK;
    }
    enum gfs_err err = ask_group(service, format, &readers, ret_detail);
    if (err == GFS_ERR_STARTING && loop_now_ms() - service->started_ms >= FORMAT_MEETING_MS) {
        return GFS_ERR_UNSUPPORTED;
    }
    if (err == GFS_OK && format > RECORD_FORMAT_LINKS) {
        return check_chunkservers(service, format, ret_detail);
    }
    return err;
}

enum gfs_err service_upgrade_check(const struct service *service, uint32_t format,
                                   const char *feature, char ret_detail[RPC_DETAIL_MAX_BYTES])
{
    if (ns_format_allows(service->parts.ns, format)) {
        return GFS_OK;
    }
    snprintf(ret_detail, RPC_DETAIL_MAX_BYTES,
             "%s would prevent a downgrade; when all daemons are upgraded, " GFS_UPGRADE_ADVICE,
             feature);
    return GFS_ERR_UNSUPPORTED;
}

enum gfs_err service_format_check(const struct service *service, uint32_t format,
                                  char ret_detail[RPC_DETAIL_MAX_BYTES])
{
    enum gfs_err err = service_upgrade_check(service, format, "this feature", ret_detail);
    return err == GFS_OK ? service_format_check_daemons(service, format, ret_detail) : err;
}

enum gfs_err service_upgrade_reserve(struct service *service, uint32_t format,
                                     char ret_detail[RPC_DETAIL_MAX_BYTES])
{
    enum gfs_err err = service_format_check_daemons(service, format, ret_detail);
    if (err != GFS_OK || is_raised(service, format)) {
        return err;
    }
    return ns_format_reserve(&service->changes);
}

enum gfs_err service_format_reserve(struct service *service, uint32_t format,
                                    char ret_detail[RPC_DETAIL_MAX_BYTES])
{
    enum gfs_err err = service_upgrade_check(service, format, "this feature", ret_detail);
    return err == GFS_OK ? service_upgrade_reserve(service, format, ret_detail) : err;
}

void service_format_raise(struct service *service, uint32_t format)
{
    if (!is_raised(service, format)) {
        ns_format_raise(service->parts.ns, format, &service->changes);
        service_event(service, EVENT_FORMAT_RAISED, "format=%u", format);
    }
}

enum gfs_err request_need_format(struct op *op, struct request *request, uint8_t format)
{
    if (request->format_reserved >= format) {
        return GFS_OK;
    }
    bool has_reserved = !is_raised(op->service, request->format_reserved);
    enum gfs_err err = has_reserved ? service_format_check(op->service, format, op->detail)
                                    : service_format_reserve(op->service, format, op->detail);
    if (err == GFS_OK) {
        request->format_reserved = format;
    }
    return err;
}

static void record_readers(struct service *service, uint32_t format)
{
    const struct ns_readers *recorded = ns_format_readers(service->parts.ns, format);
    struct ns_readers readers;
    char detail[RPC_DETAIL_MAX_BYTES];
    if (is_raised(service, format) || journal_full(service->parts.journal)) {
        return;
    }
    (void)ask_group(service, format, &readers, detail);
    if (readers.count == recorded->count &&
        memcmp(readers.ids, recorded->ids, readers.count * sizeof(readers.ids[0])) == 0) {
        return;
    }
    if (ns_format_set_readers(service->parts.ns, format, &readers, &service->changes) == GFS_OK) {
        journal_append(service->parts.journal, &service->changes, NULL);
    }
}

void service_format_tick(struct service *service)
{
    for (uint32_t format = RECORD_FORMAT_LINKS; format <= RECORD_FORMAT; format++) {
        record_readers(service, format);
    }
}
