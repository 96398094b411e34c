#include "pipeline.h"

#include <assert.h>
#include <stdio.h>
#include <string.h>

#include "common/audit/audit.h"
#include "key_stages.h"
#include "master/service/chunks/chunks.h"
#include "master/service/sessions/sessions.h"
#include "master/service/versions/versions.h"

/* ---- authorize ----------------------------------------------------------------------------- */

bool pipeline_authorize(struct service *service, struct request *request)
{
    char buffer[REQUEST_DENIAL_BYTES];
    const char *detail = NULL;
    enum gfs_err err = request_find_session(service, request, &detail);
    if (err == GFS_OK) {
        err = request_authorize(request, buffer, &detail);
    }
    if (err != GFS_OK) { /* the denial waits until the permissions behind it are durable */
        service_fail(service, request->rpc, err, detail);
    }
    return err == GFS_OK;
}

/* Meanwhile the path may lead elsewhere, or have other permissions. */
static void tree_checked(struct service *service, struct rpc_request *take_request, uint64_t top_id)
{
    struct request request;
    request_init(&request, service->parts.ns, take_request);
    if (pipeline_authorize(service, &request) &&
        pipeline_authorize_tree(service, &request, top_id)) {
        service->request_us = clock_now_us();
        pipeline_execute(service, &request);
    }
}

bool pipeline_authorize_tree(struct service *service, const struct request *request,
                             uint64_t checked_top)
{
    if (!request->recursive || request->user.ids == NULL) {
        return true;
    }
    assert(request->path_count > 0);
    const struct inode *top = request->paths[0].at.inode;
    if (top == NULL || !ns_is_populated(top) || inode_id(top) == checked_top) {
        return true;
    }
    service_tree_authorize(service, request->rpc, top, tree_checked);
    return false;
}

/* ---- stages with an op --------------------------------------------------------------------- */

/* Gives the audit log a path for a change whose message has only an inode number. */
static void name_for_audit(struct op *op, const struct request *request)
{
    struct rpc_request *rpc = op->request;
    uint8_t path[GFS_PATH_MAX_BYTES];
    if (rpc->path.len > 0 || !audit_is_change(rpc->type, rpc->msg)) {
        return;
    }
    size_t path_bytes = ns_path(request->ns, request->file.inode, path, sizeof(path));
    if (path_bytes > 1 && path_bytes <= sizeof(path)) { /* else it has no name yet */
        rpc->path = op_copy(op, path, path_bytes);
    }
}

static enum gfs_err before_change(struct service *service, const struct request *request)
{
    enum gfs_err err = GFS_OK;
    if (request->file.changes) {
        err = service_snapshot_touch(service, request->file.inode);
    }
    for (uint32_t i = 0; err == GFS_OK && i < request->path_count; i++) {
        const struct request_path *path = &request->paths[i];
        if (path->effect == REQUEST_CHANGES_INODE) {
            err = path->at.err != GFS_OK ? path->at.err
                                         : service_snapshot_touch(service, path->at.inode);
        } else if (path->effect != REQUEST_READS) {
            err = service_snapshot_touch_name(service, &path->at);
            err = err == GFS_OK ? key_stages_touch(service, path) : err;
        }
    }
    if (err == GFS_OK && request->op_id.len > 0) {
        err = opwindow_reserve(&service->changes);
    }
    return err;
}

/* Failures leave changes only if they stopped halfway, as an undelete that runs out of memory. */
static void fail(struct op *take_op, enum gfs_err err)
{
    struct changes *changes = &take_op->service->changes;
    op_set_failure(take_op, err, 0, take_op->detail[0] != '\0' ? take_op->detail : NULL);
    if (changes_empty(changes)) {
        changes_clear(changes); /* releases the room held for the operation id */
        op_finish(take_op);
    } else {
        op_commit(take_op);
    }
}

/* `end` is op_commit or op_finish. The message may be freed when this returns. */
static void reply(struct op *take_op, const struct request *request, void (*end)(struct op *op))
{
    if (request->then != NULL) {
        request->then(take_op, request);
        return;
    }
    if (take_op->reply == NULL) {
        op_answer_empty(take_op);
    }
    end(take_op);
}

static void record(struct op *op, struct request *request)
{
    struct service *service = op->service;
    for (uint32_t i = 0; i < request->path_count; i++) {
        if (request->paths[i].effect == REQUEST_ADDS_NAME && !changes_empty(&service->changes)) {
            service_snapshot_entered(service, &request->paths[i].at);
        }
    }
    if (request->op_id.len > 0) {
        request->result.kind = op->request->type;
        op_record_done(op, request->op_id, &request->result);
    }
}

static void wake_readers(struct service *service, const struct request *request)
{
    if ((request->type->flags & REQUEST_GROWS_FILE) != 0) {
        service_wait_wake(service, request->file.id);
    }
    if ((request->type->flags & REQUEST_UNLINKS) != 0) {
        service_wait_check(service);
    }
}

static void commit(struct op *take_op, struct request *request, const struct early_plan *plan)
{
    struct service *service = take_op->service;
    record(take_op, request);
    early_commit(take_op, request, plan);
    reply(take_op, request, op_commit);
    wake_readers(service, request);
}

static enum gfs_err check_base_xattr(struct op *op, const struct request *request,
                                     const struct inode *base, const Gfs__Xattr *wanted)
{
    uint8_t buffer[ACL_XATTR_MAX_BYTES];
    const struct ns_bytes name = {wanted->name.data, wanted->name.len};
    struct ns_bytes value = {0};
    enum gfs_err err = base != NULL
                           ? ns_xattr_get(request->ns, &request->user, base, name, buffer, &value)
                           : GFS_ERR_INVAL;
    if (err != GFS_OK && err != GFS_ERR_NO_ATTR) {
        return err;
    }
    if (value.len_bytes == wanted->value.len &&
        (value.len_bytes == 0 || memcmp(value.data, wanted->value.data, value.len_bytes) == 0)) {
        return GFS_OK;
    }
    snprintf(op->detail, sizeof(op->detail), "the attribute of its base has another value");
    return GFS_ERR_PRECONDITION;
}

static enum gfs_err check_condition(struct op *op, const struct request *request)
{
    const Gfs__Condition *wanted = request->condition;
    const struct ns_resolved *at = &request->paths[request->path_count - 1].at;
    const char *why = NULL;
    if (wanted->inode == 0 && wanted->change != 0) {
        snprintf(op->detail, sizeof(op->detail), "a change counter needs an inode number");
        return GFS_ERR_INVAL;
    }
    if (at->err != GFS_OK && at->err != GFS_ERR_NOT_FOUND) {
        return at->err;
    }
    enum gfs_err err = wanted->base_xattr != NULL
                           ? check_base_xattr(op, request, at->base, wanted->base_xattr)
                           : GFS_OK;
    if (err != GFS_OK || wanted->any_inode) {
        return err;
    }
    if (at->inode == NULL) {
        why = wanted->inode != 0 ? "the name is free" : NULL;
    } else if (inode_id(at->inode) != wanted->inode) {
        why = wanted->inode != 0 ? "the name refers to another inode" : "the name is taken";
    } else if (wanted->change != 0 && ns_change(request->ns, at->inode) != wanted->change) {
        why = "its change counter differs";
    }
    if (why == NULL) {
        return GFS_OK;
    }
    snprintf(op->detail, sizeof(op->detail), "%s", why);
    return GFS_ERR_PRECONDITION;
}

static void change(struct op *take_op, struct request *request)
{
    struct service *service = take_op->service;
    const struct request_type *type = request->type;
    struct early_plan plan = {0};
    enum gfs_err err = request->condition != NULL ? check_condition(take_op, request) : GFS_OK;
    bool has_keys = request->path_count > 0 &&
                    request->paths[request->path_count - 1].address.follow == NS_FOLLOW_KEY;
    if (err == GFS_OK && has_keys) {
        err = key_stages_check(take_op, request);
    }
    if (err == GFS_OK && type->check != NULL) {
        err = type->check(take_op, request);
    }
    if (err == GFS_OK) {
        err = before_change(service, request);
    }
    if (err == GFS_OK && request->needs_format) {
        err = request_need_format(take_op, request, RECORD_FORMAT_LINKS);
    }
    size_t count_before = service->changes.count;
    if (err == GFS_OK) {
        early_plan(service, request, &plan);
        ns_set_restoring(request->ns, request_restores(request));
        err = has_keys ? key_stages_apply(take_op, request) : type->apply(take_op, request);
        ns_set_restoring(request->ns, false);
    }
    if (service->changes.count != count_before) {
        service_format_raise(service, request->format_reserved);
    }
    if (err != GFS_OK) {
        fail(take_op, err);
    } else if (request->postponed) {
        assert(request->then != NULL && service->changes.count == count_before);
        changes_clear(&service->changes);
        request->then(take_op, request);
    } else {
        commit(take_op, request, &plan);
    }
}

enum gfs_err pipeline_replay(struct op *op, struct request *request, struct replay_session *session,
                             const struct ns_draw *draw)
{
    struct service *service = op->service;
    request->opens = false; /* the session reclaims its files afterwards */
    enum gfs_err err = request->type->check != NULL ? request->type->check(op, request) : GFS_OK;
    if (err == GFS_OK) {
        err = service_retention_check_request(op, request);
    }
    if (err == GFS_OK) {
        err = before_change(service, request);
    }
    if (err == GFS_OK) {
        err = replay_reserve(session, 1, &service->changes);
    }
    if (err == GFS_OK) {
        struct session_actor outer = service_sessions_enter(service, request);
        ns_draw_again(request->ns, draw);
        err = request->type->apply(op, request);
        ns_draw_again(request->ns, NULL);
        if (err == GFS_OK) {
            record(op, request);
            early_commit_again(service, request, session);
            journal_append(service->parts.journal, &service->changes, NULL);
            wake_readers(service, request);
        }
        service_sessions_leave(service, outer);
    }
    journal_append(service->parts.journal, &service->changes, NULL); /* what snapshots have saved */
    changes_clear(&service->changes);
    return err;
}

/* Runs a stage that changes nothing, if there is one, and replies. */
static void answer(struct op *take_op, struct request *request, request_stage_fn *stage)
{
    size_t count_before = take_op->service->changes.count;
    enum gfs_err err = stage != NULL ? stage(take_op, request) : GFS_OK;
    assert(take_op->service->changes.count == count_before);
    if (err != GFS_OK) {
        fail(take_op, err);
    } else {
        reply(take_op, request, op_finish);
    }
}

static void run(struct op *take_op, struct request *request)
{
    const struct request_type *type = request->type;
    assert((type->apply != NULL) != (type->start != NULL));
    if ((type->flags & REQUEST_READ_ONLY) == 0) {
        op_name_paths(take_op, request);
    }
    request->now_ms = service_wall_ms();
    enum gfs_err err = request_find_file(request);
    if (err == GFS_OK) {
        err = early_admit(take_op, request);
    }
    if (err != GFS_OK) {
        fail(take_op, err);
        return;
    }
    if (request->file.inode != NULL && request->path_count == 0) {
        name_for_audit(take_op, request);
    }
    if (request->op_id.len > 0 && op_find_done(take_op, request->op_id, &request->result)) {
        answer(take_op, request, type->replay);
    } else if ((type->flags & REQUEST_READ_ONLY) == 0 && !service_leases_admit(take_op, request)) {
        return;
    } else if (type->start != NULL) {
        type->start(take_op, request);
    } else if ((type->flags & REQUEST_READ_ONLY) != 0) {
        assert(type->check == NULL);
        answer(take_op, request, type->apply);
    } else {
        change(take_op, request);
    }
}

/* After a crash, a file may have acknowledged records beyond its recorded length (decision 70). A
 * listing waits for that only during the start. */
static bool needs_unknown_length(const struct service *service, const struct request *request)
{
    if (!service_lazy_recovers_any(service) || service->saw_impossible) {
        return false;
    }
    if (request_has(request, REQUEST_LISTS_LENGTHS)) {
        return service_is_starting(service);
    }
    if (!request_has(request, REQUEST_NEEDS_LENGTH)) {
        return false;
    }
    struct inode *file = request->path_count > 0 ? request->paths[0].at.inode : NULL;
    if (request->path_count == 0 && ns_inode_live(request->ns, request->file.id, &file) != GFS_OK) {
        return false;
    }
    return file != NULL && service_lazy_recovers(service, inode_id(file));
}

static void execute(struct service *service, struct request *request)
{
    const struct request_type *type = request->type;
    if (needs_unknown_length(service, request)) {
        service_refuse(request->rpc, GFS_ERR_STARTING,
                       "the master stopped during appends and waits for the chunkservers to report "
                       "the file's length; see gfsctl servers");
        return;
    }
    if (type->serve != NULL) {
        type->serve(service, request->rpc);
        return;
    }
    if ((type->flags & REQUEST_READ_ONLY) == 0 && service_is_full(service, request->rpc)) {
        return;
    }
    struct op *op = op_new(service, request->rpc);
    if (op != NULL) {
        run(op, request);
    }
}

static versions_resume_fn versions_copied;

static void guard(struct service *service, struct request *request,
                  const struct versions_kept *kept)
{
    struct versions_after after;
    if (service_retry_is_too_late(service, request->rpc, request->op_id)) {
        service_refuse(request->rpc, GFS_ERR_TOO_LATE, NULL);
        return;
    }
    if (!service_retention_admit(service, request) ||
        !service_versions_admit(service, request, kept, versions_copied, &after)) {
        return;
    }
    struct session_actor outer = service_sessions_enter(service, request);
    struct replay_session *outer_writer = service->writer;
    service->writer = early_writer(request);
    execute(service, request);
    service->writer = outer_writer;
    service_sessions_leave(service, outer);
    service_versions_end(service, request, &after);
}

/* A tree has not changed since it was authorized, because it was held. */
static void versions_copied(struct service *service, struct rpc_request *take_request,
                            const struct versions_kept *kept)
{
    struct request request;
    request_init(&request, service->parts.ns, take_request);
    if (pipeline_authorize(service, &request) &&
        pipeline_authorize_tree(service, &request, kept->tops[0])) {
        service->request_us = clock_now_us();
        guard(service, &request, kept);
    }
}

void pipeline_execute(struct service *service, struct request *request)
{
    guard(service, request, &(struct versions_kept){0});
}

void pipeline_resume(struct op *take_op)
{
    struct request request;
    if (journal_full(take_op->service->parts.journal)) {
        fail(take_op, GFS_ERR_BUSY);
        return;
    }
    struct service *service = take_op->service;
    const char *why = NULL;
    request_init(&request, service->parts.ns, take_op->request);
    enum gfs_err err = request_find_session(service, &request, &why);
    if (err == GFS_OK && !service_versions_readmit(service, &request)) {
        err = GFS_ERR_BUSY;
    }
    if (err != GFS_OK) {
        op_fail(take_op, err, 0, why);
        return;
    }
    struct session_actor outer = service_sessions_enter(service, &request);
    run(take_op, &request);
    service_sessions_leave(service, outer);
}
