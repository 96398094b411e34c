#include "service_format.h"

#include <stdio.h>
#include <string.h>

#include "master/cluster/servers/servers_module.h"

/* Masters greet each other once a second. */
#define FORMAT_MEETING_MS 2500U

static bool is_raised(const struct service *service, uint32_t format)
{
    return ns_format_number(service_ns(service)) >= format;
}

static enum gfs_err ask_group(const struct service *service, uint32_t format,
                              struct ns_readers *ret_readers, char ret_detail[RPC_DETAIL_MAX_BYTES])
{
    const struct service_group *group = &service_parts(service)->group;
    *ret_readers = *ns_format_readers(service_ns(service), format);
    return group->format_readers != NULL
               ? group->format_readers(group->arg, format, ret_readers, ret_detail)
               : GFS_OK;
}

static enum gfs_err check_chunkservers(const struct service *service, uint32_t format,
                                       char ret_detail[RPC_DETAIL_MAX_BYTES])
{
    const struct registry *registry = service_registry(service);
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
    if (err == GFS_ERR_STARTING &&
        loop_now_ms() - module_servers(service)->started_ms >= FORMAT_MEETING_MS) {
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
    if (ns_format_allows(service_ns(service), format)) {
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
    return ns_format_reserve(service_changes(service));
}

enum gfs_err service_format_reserve(struct service *service, uint32_t format,
                                    char ret_detail[RPC_DETAIL_MAX_BYTES])
{
    enum gfs_err err = service_upgrade_check(service, format, "this feature", ret_detail);
    return err == GFS_OK ? service_upgrade_reserve(service, format, ret_detail) : err;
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
    const struct ns_readers *recorded = ns_format_readers(service_ns(service), format);
    struct ns_readers readers;
    char detail[RPC_DETAIL_MAX_BYTES];
    if (is_raised(service, format) || journal_full(service_journal(service))) {
        return;
    }
    (void)ask_group(service, format, &readers, detail);
    if (readers.count == recorded->count &&
        memcmp(readers.ids, recorded->ids, readers.count * sizeof(readers.ids[0])) == 0) {
        return;
    }
    if (ns_format_set_readers(service_ns(service), format, &readers, service_changes(service)) ==
        GFS_OK) {
        service_save(service);
    }
}

/* Journals which masters read a format, so that it can be raised while one of them is down. */
static void service_format_tick(struct service *service)
{
    for (uint32_t format = RECORD_FORMAT_LINKS; format <= RECORD_FORMAT; format++) {
        record_readers(service, format);
    }
}

static enum gfs_err prepare(struct op *op, struct request *request)
{
    return request->needs_format ? request_need_format(op, request, RECORD_FORMAT_LINKS) : GFS_OK;
}

const struct master_module format_module = {
    .maintain = service_format_tick,
    .prepare = prepare,
};
