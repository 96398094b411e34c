/* The session and the open file that a request names. */
#include <stdlib.h>
#include <string.h>
#include <utlist.h>

#include "sessions_shell.h"

/* Of the timeout: how long a late session defers the expiry of others. */
#define RETURNING_PART 3U

struct sessions *service_sessions(const struct service *service)
{
    return module_sessions(service)->table;
}

enum gfs_err service_session_find(const struct service *service, const struct rpc_request *rpc,
                                  uint64_t id, struct session **ret_session, const char **ret_why)
{
    struct session *session = sessions_find(service_sessions(service), id);
    if (session == NULL || session->state >= SESSION_ENDING) {
        *ret_why = "it was silent for too long, evicted or closed, or the metadata was restored";
        return GFS_ERR_SESSION_EXPIRED;
    }
    if (session->record.owner != service_requester(rpc)) {
        *ret_why = "the session was opened with another credential";
        return GFS_ERR_ACCESS;
    }
    *ret_session = session;
    return GFS_OK;
}

enum gfs_err service_session_renew(struct service *service, const struct rpc_request *rpc,
                                   uint64_t id, struct session **ret_session, const char **ret_why)
{
    struct session *session = NULL;
    enum gfs_err err = service_session_find(service, rpc, id, &session, ret_why);
    if (err != GFS_OK) {
        return err;
    }
    uint32_t timeout_ms = session->record.timeout_ms;
    bool is_late = session_silent_ms(service_sessions(service), session) > timeout_ms / 2;
    if ((is_late || session->state == SESSION_RECLAIMING) && session_pace_ms(service) > 0) {
        module_sessions(service)->returning_until_ms = loop_now_ms() + timeout_ms / RETURNING_PART;
    }
    if (session->state == SESSION_RECLAIMING) {
        return GFS_ERR_RECLAIM;
    }
    sessions_advance(service_sessions(service), loop_now_ms());
    session_renew(service_sessions(service), session);
    if (!session_save_silence(service, session)) {
        *ret_why = "the session was silent, and its return is being journaled";
        return GFS_ERR_BUSY;
    }
    *ret_session = session;
    return GFS_OK;
}

static enum gfs_err find_open_file(const struct service *service, struct request *request,
                                   const char **ret_why)
{
    const struct request_file *target = &request->file;
    const struct open_file *file =
        request->session != NULL
            ? session_file(service_sessions(service), request->session, request->context->handle)
            : NULL;
    if (file == NULL) {
        *ret_why = "the session has no such open file";
        return request->opens && request->session != NULL ? GFS_OK : GFS_ERR_BAD_HANDLE;
    }
    if (target->access != REQUEST_NO_FILE && target->id != file->inode) {
        *ret_why = "the handle is of another file";
        return GFS_ERR_BAD_HANDLE;
    }
    if (target->access == REQUEST_FILE_WRITE && (file->access & OPEN_WRITE) == 0) {
        *ret_why = "the file is open for reading only";
        return GFS_ERR_BAD_HANDLE;
    }
    request->open_file = file;
    request->is_open_to_read = (file->access & OPEN_READ) != 0;
    request->is_open_to_write = (file->access & OPEN_WRITE) != 0;
    for (uint32_t i = 0; i < request->path_count; i++) {
        request->paths[i].at.base_is_open = request->paths[i].address.base == file->inode;
    }
    return GFS_OK;
}

bool service_session_writes(const struct service *service, const struct session *session,
                            uint64_t inode)
{
    if (session == NULL || !session_has_open(service_sessions(service), session, inode)) {
        return false;
    }
    const struct open_file *file = session->open_files;
    while (file != NULL && (file->inode != inode || (file->access & OPEN_WRITE) == 0)) {
        file = file->next;
    }
    return file != NULL;
}

/* An open file in the trash counts as live, but only the sessions that write it may change it. */
static bool writes_to_trash(const struct service *service, const struct request *request)
{
    const struct request_file *target = &request->file;
    struct inode *inode = NULL;
    return target->access == REQUEST_FILE_WRITE && !target->may_be_gone &&
           request->open_file == NULL && ns_inode(request->ns, target->id, &inode) == GFS_OK &&
           ns_is_held(inode) && ns_is_kept(request->ns, inode) &&
           !service_session_writes(service, request->session, target->id);
}

enum gfs_err request_find_session(struct service *service, struct request *request,
                                  const char **ret_why)
{
    const Gfs__Context *context = request->context;
    enum gfs_err err = GFS_OK;
    if (context != NULL && context->session != 0) {
        err = service_session_renew(service, request->rpc, context->session, &request->session,
                                    ret_why);
        request->session_id = err == GFS_OK ? context->session : 0;
    }
    if (err == GFS_OK && context != NULL && context->handle != 0) {
        err = find_open_file(service, request, ret_why);
    }
    if (err == GFS_OK && writes_to_trash(service, request)) {
        *ret_why = "the file is in the trash";
        err = GFS_ERR_STALE_HANDLE;
    }
    return err;
}

/* ---- ops that outlive a turn --------------------------------------------------------------- */

struct session *op_session(const struct op *op)
{
    const Gfs__Context *context =
        op->service != NULL && op->request != NULL ? request_context(op->request->msg) : NULL;
    struct session *session =
        context != NULL ? sessions_find(service_sessions(op->service), context->session) : NULL;
    return session != NULL && session->state == SESSION_ACTIVE ? session : NULL;
}

enum gfs_err op_session_err(const struct op *op)
{
    const Gfs__Context *context = request_context(op->request->msg);
    if (context == NULL || context->session == 0) {
        return GFS_OK;
    }
    const struct session *session = op_session(op);
    if (session == NULL) {
        return GFS_ERR_SESSION_EXPIRED;
    }
    return context->handle == 0 ||
                   session_file(service_sessions(op->service), session, context->handle)
               ? GFS_OK
               : GFS_ERR_BAD_HANDLE;
}

bool op_has_open(const struct op *op, uint64_t inode)
{
    const struct session *session = op_session(op);
    if (session == NULL) {
        return false;
    }
    const struct open_file *file = session_file(service_sessions(op->service), session,
                                                request_context(op->request->msg)->handle);
    return file != NULL && file->inode == inode;
}

enum gfs_err session_fence(struct service *service, uint64_t session, const uint64_t *files,
                           size_t file_count, bool unknown_files, service_fenced_fn *done)
{
    struct fence *fence = calloc(1, sizeof(*fence) + file_count * sizeof(*files));
    if (fence == NULL) {
        return GFS_ERR_NO_MEMORY;
    }
    fence->session = session;
    fence->began_ms = loop_now_ms();
    fence->done = done;
    fence->unknown_files = unknown_files;
    fence->file_count = file_count;
    if (file_count > 0) {
        memcpy(fence->files, files, file_count * sizeof(*files));
    }
    DL_APPEND(module_sessions(service)->fences, fence);
    return GFS_OK;
}

struct fence *session_fences(const struct service *service)
{
    return module_sessions(service)->fences;
}

void session_fence_end(struct service *service, struct fence *take_fence)
{
    DL_DELETE(module_sessions(service)->fences, take_fence);
    take_fence->done(service, take_fence->session);
    free(take_fence);
}

uint32_t session_pace_ms(const struct service *service)
{
    uint64_t per_s = service_options(service)->session_renewals_per_s;
    uint64_t count = sessions_counters(service_sessions(service))->sessions;
    uint64_t pace_ms = per_s > 0 ? count * 1000 / per_s : 0;
    return pace_ms > SESSION_NAME_LEASE_MS ? (uint32_t)pace_ms : 0;
}
