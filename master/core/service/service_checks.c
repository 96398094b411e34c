/* The guard that refuses late retries, and what a module's `check` refuses. */
#include "pipeline.h"
#include "service_core.h"

static void guard(struct service *service, struct request *request)
{
    if (service_retry_is_too_late(service, request->rpc, request->op_id)) {
        service_refuse(request->rpc, GFS_ERR_TOO_LATE, NULL);
        return;
    }
    char detail[RPC_DETAIL_MAX_BYTES];
    struct opwindow_result result;
    enum gfs_err err = request_check(service, request, detail);
    /* A retry may find the file that its first try has protected. */
    if (err == GFS_OK ||
        (request->op_id.len > 0 &&
         opwindow_find(service->parts.window, service_retrier(request->rpc), request->op_id.data,
                       request->op_id.len, request->rpc->type, &result))) {
        pipeline_proceed(service, request);
    } else {
        service_fail(service, request->rpc, err, detail);
    }
}

const struct master_module checks_module = {.guard = guard};
