#include "service_format.h"

#include <stdio.h>
#include <string.h>

#include "service_op.h"

/* Masters greet each other once a second. */
#define FORMAT_MEETING_MS 2500U

static bool is_raised(const struct service *service)
{
    return ns_format_number(service->parts.ns) == RECORD_FORMAT;
}

static enum gfs_err ask_group(const struct service *service, struct ns_readers *ret_readers,
                              char ret_detail[RPC_DETAIL_MAX_BYTES])
{
    const struct service_group *group = &service->parts.group;
    *ret_readers = *ns_format_readers(service->parts.ns);
    return group->format_readers != NULL
               ? group->format_readers(group->arg, ret_readers, ret_detail)
               : GFS_OK;
}

enum gfs_err service_format_reserve(struct service *service, char ret_detail[RPC_DETAIL_MAX_BYTES])
{
    struct ns_readers readers;
    if (is_raised(service)) {
        return GFS_OK;
    }
    enum gfs_err err = ask_group(service, &readers, ret_detail);
    if (err == GFS_ERR_STARTING && loop_now_ms() - service->started_ms >= FORMAT_MEETING_MS) {
        err = GFS_ERR_UNSUPPORTED;
    }
    return err == GFS_OK ? ns_format_reserve(&service->changes) : err;
}

void service_format_raise(struct service *service)
{
    if (!is_raised(service)) {
        ns_format_raise(service->parts.ns, &service->changes);
        service_event(service, EVENT_FORMAT_RAISED, "format=%u", RECORD_FORMAT);
    }
}

enum gfs_err request_need_format(struct op *op, struct request *request)
{
    enum gfs_err err = GFS_OK;
    if (!request->format_reserved) {
        err = service_format_reserve(op->service, op->detail);
        request->format_reserved = err == GFS_OK;
    }
    return err;
}

void service_format_tick(struct service *service)
{
    const struct ns_readers *recorded = ns_format_readers(service->parts.ns);
    struct ns_readers readers;
    char detail[RPC_DETAIL_MAX_BYTES];
    if (is_raised(service) || journal_full(service->parts.journal)) {
        return;
    }
    (void)ask_group(service, &readers, detail);
    if (readers.count == recorded->count &&
        memcmp(readers.ids, recorded->ids, readers.count * sizeof(readers.ids[0])) == 0) {
        return;
    }
    if (ns_format_set_readers(service->parts.ns, &readers, &service->changes) == GFS_OK) {
        journal_append(service->parts.journal, &service->changes, NULL);
    }
}
