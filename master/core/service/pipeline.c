#include "pipeline.h"

#include <assert.h>
#include <string.h>

#include "common/audit/audit.h"
#include "key_stages.h"
#include "service_core.h"

static const struct master_module *const GUARDS[] = {
#define GUARD(name) &name##_module,
#include "guards.tbl"
#undef GUARD
};

enum guard_id {
#define GUARD(name) GUARD_##name,
#include "guards.tbl"
#undef GUARD
    GUARD_COUNT
};

/* ---- the modules' part in a stage ---------------------------------------------------------- */

static enum gfs_err identify(struct service *service, struct request *request, const char **ret_why)
{
    enum gfs_err err = GFS_OK;
    FOR_MODULES_WITH (identify) {
        err = err == GFS_OK ? module->identify(service, request, ret_why) : err;
    }
    return err;
}

/* One request may resume another. The result is for `leave`. */
static const struct request *enter(struct service *service, struct request *request)
{
    const struct request *outer = service->current;
    service->current = request;
    FOR_MODULES_WITH (enter) {
        module->enter(service, request);
    }
    return outer;
}

static void leave(struct service *service, const struct request *outer)
{
    FOR_MODULES_WITH (leave) {
        module->leave(service, service->current);
    }
    service->current = outer;
}

/* False: the op has ended. */
static bool admit(struct op *take_op, const struct request *request)
{
    FOR_MODULES_WITH (admit) {
        if (!module->admit(take_op, request)) {
            return false;
        }
    }
    return true;
}

/* ---- stages with an op --------------------------------------------------------------------- */

static enum gfs_err before_change(struct service *service, const struct request *request)
{
    enum gfs_err err = GFS_OK;
    if (request->file.changes) {
        err = service_before_change(service, request->file.inode);
    }
    for (uint32_t i = 0; err == GFS_OK && i < request->path_count; i++) {
        const struct request_path *path = &request->paths[i];
        if (path->effect == REQUEST_CHANGES_INODE) {
            err = path->at.err != GFS_OK ? path->at.err
                                         : service_before_change(service, path->at.inode);
        } else if (path->effect != REQUEST_READS) {
            err = service_before_name_change(service, &path->at);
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
    end(take_op);
}

static void record(struct op *op, struct request *request)
{
    struct service *service = op->service;
    op->is_applied = true;
    for (uint32_t i = 0; i < request->path_count; i++) {
        if (request->paths[i].effect == REQUEST_ADDS_NAME && !changes_empty(&service->changes)) {
            service_name_added(service, &request->paths[i].at);
        }
    }
    if (request->op_id.len > 0) {
        request->result.kind = op->request->type;
        op_record_done(op, request->op_id, &request->result);
    }
    FOR_MODULES_WITH (commit) {
        module->commit(op, request);
    }
}

static enum gfs_err check_base_xattr(struct op *op, const struct request *request,
                                     const struct inode *base, const Gfs__Xattr *wanted)
{
    uint8_t buffer[NS_RARE_BUFFER_BYTES];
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
    return op_refuse(op, GFS_ERR_PRECONDITION, "the attribute of its base has another value");
}

static enum gfs_err check_condition(struct op *op, const struct request *request)
{
    const Gfs__Condition *wanted = request->condition;
    const struct ns_resolved *at = &request->paths[request->path_count - 1].at;
    const char *why = NULL;
    if (wanted->inode == 0 && wanted->change != 0) {
        return op_refuse(op, GFS_ERR_INVAL, "a change counter needs an inode number");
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
    return op_refuse(op, GFS_ERR_PRECONDITION, "%s", why);
}

void service_format_raise(struct service *service, uint32_t format)
{
    if (ns_format_number(service->parts.ns) < format) {
        ns_format_raise(service->parts.ns, format, &service->changes);
        service_event(service, EVENT_FORMAT_RAISED, "format=%u", format);
    }
}

/* The stages from `check` to `apply`. */
static enum gfs_err apply(struct op *op, struct request *request)
{
    struct service *service = op->service;
    const struct request_type *type = request->type;
    enum gfs_err err = request->condition != NULL ? check_condition(op, request) : GFS_OK;
    bool has_keys = request->path_count > 0 &&
                    request->paths[request->path_count - 1].address.follow == NS_FOLLOW_KEY;
    if (err == GFS_OK && has_keys) {
        err = key_stages_check(op, request);
    }
    if (err == GFS_OK && type->check != NULL) {
        err = type->check(op, request);
    }
    if (err == GFS_OK) {
        err = before_change(service, request);
    }
    FOR_MODULES_WITH (prepare) {
        err = err == GFS_OK ? module->prepare(op, request) : err;
    }
    if (err != GFS_OK) {
        return err;
    }
    size_t count_before = service->changes.count;
    unsigned former = ns_add_exemptions(request->ns, request->exemptions);
    err = has_keys ? key_stages_apply(op, request) : type->apply(op, request);
    ns_reset_exemptions(request->ns, former);
    if (service->changes.count != count_before) {
        assert(err != GFS_OK || !request->postponed);
        service_format_raise(service, request->format_reserved);
    }
    return err;
}

static void change(struct op *take_op, struct request *request)
{
    struct service *service = take_op->service;
    enum gfs_err err = apply(take_op, request);
    if (err != GFS_OK) {
        fail(take_op, err);
    } else if (request->postponed) {
        assert(request->then != NULL);
        service_end_change(service);
        request->then(take_op, request);
    } else {
        record(take_op, request);
        reply(take_op, request, op_commit);
        request->is_committed = true;
    }
}

static enum gfs_err authorize_returned(struct op *op, struct request *request)
{
    char buffer[REQUEST_DENIAL_BYTES];
    const char *why = NULL;
    enum gfs_err err = identify(op->service, request, &why);
    if (err == GFS_OK) {
        err = request_authorize(request, buffer, &why);
    }
    op->exemptions = request->exemptions;
    return err != GFS_OK && why != NULL ? op_refuse(op, err, "%s", why) : err;
}

enum gfs_err pipeline_replay(struct op *op, struct request *request, const struct ns_draw *draw)
{
    struct service *service = op->service;
    request->opens = false;    /* the session reclaims its files afterwards */
    request->condition = NULL; /* it held when the change was acknowledged */
    enum gfs_err err = request->is_replayed ? GFS_OK : authorize_returned(op, request);
    const struct request *outer = enter(service, request);
    if (err == GFS_OK) {
        err = request_check(service, request, op->detail);
    }
    if (err == GFS_OK) {
        ns_draw_again(request->ns, draw);
        err = apply(op, request);
        ns_draw_again(request->ns, NULL);
    }
    if (err == GFS_OK) {
        record(op, request);
    }
    service_save(service);
    changes_clear(&service->changes);
    request->is_committed = err == GFS_OK;
    leave(service, outer);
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
    take_op->exemptions = request->exemptions;
    enum gfs_err err = request_find_file(request);
    if (err != GFS_OK) {
        fail(take_op, err);
        return;
    }
    if (request->file.inode != NULL && audit_is_change(request->rpc->type, request->rpc->msg)) {
        op_name_file(take_op, request);
    }
    if (request->op_id.len > 0 && op_find_done(take_op, request->op_id, &request->result)) {
        answer(take_op, request, type->replay);
    } else if ((type->flags & REQUEST_READ_ONLY) == 0 && !admit(take_op, request)) {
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

static void execute(struct service *service, struct request *request)
{
    const struct request_type *type = request->type;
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

/* ---- stages without an op ------------------------------------------------------------------ */

void pipeline_proceed(struct service *service, struct request *request)
{
    if (request->next_guard < GUARD_COUNT) {
        GUARDS[request->next_guard++]->guard(service, request);
        return;
    }
    const struct request *outer = enter(service, request);
    execute(service, request);
    leave(service, outer);
}

static void authorize(struct service *service, struct request *request)
{
    char buffer[REQUEST_DENIAL_BYTES];
    const char *detail = NULL;
    service_clock_advance(service);
    uint32_t views = request_enter_snapshots(request);
    enum gfs_err err = identify(service, request, &detail);
    if (err == GFS_OK) {
        err = request_authorize(request, buffer, &detail);
        FOR_MODULES_WITH (doubts_denial) {
            if ((err == GFS_ERR_ACCESS || err == GFS_ERR_PERM) &&
                module->doubts_denial(service, request)) {
                err = GFS_ERR_BUSY;
                detail = "a mount may have changed the permissions, and has yet to send that";
            }
        }
    }
    if (err == GFS_OK) {
        pipeline_proceed(service, request);
    } else { /* the denial waits until the permissions behind it are durable */
        service_fail(service, request->rpc, err, detail);
    }
    ns_views_release(service->parts.ns, views);
}

void pipeline_continue(struct service *service, struct rpc_request *take_request,
                       uint64_t checked_top, const void *saved)
{
    struct request request;
    request_init(&request, service->parts.ns, take_request);
    request.next_guard = GUARD_locks;
    request.checked_top = checked_top;
    request.saved = saved;
    service->request_us = clock_now_us();
    authorize(service, &request);
}

void pipeline_restart(struct service *service, struct rpc_request *take_request, bool has_waited)
{
    service->request_us = clock_now_us();
    bool has_failed = journal_failed(service->parts.journal);
    if (service->stopping || (has_failed && service->parts.group.leads != NULL)) {
        service_refuse(take_request, GFS_ERR_STOPPING, NULL);
    } else if (has_failed) {
        service_refuse(take_request, GFS_ERR_IO, "the master's journal failed");
    } else if (service->request_us / 1000 >= take_request->deadline_ms) {
        service_refuse(take_request, GFS_ERR_TIMEOUT, "waited too long at the master");
    } else if (!service_client_heard(service, take_request)) {
        service_refuse(take_request, GFS_ERR_CONN, "the client has a newer connection");
    } else {
        struct request request;
        request_init(&request, service->parts.ns, take_request);
        request.has_waited = has_waited;
        authorize(service, &request);
    }
}

void pipeline_receive(struct service *service, struct rpc_request *take_request)
{
    if (request_type_of(take_request->type) == NULL) {
        service_refuse(take_request, GFS_ERR_PROTO, "not a request to a master");
        return;
    }
    FOR_MODULES_WITH (receive) {
        if (!service->stopping && !module->receive(service, take_request)) {
            return;
        }
    }
    pipeline_restart(service, take_request, false);
}

static enum gfs_err identify_again(struct op *op, bool is_resumed, struct request *ret_request,
                                   const char **ret_why)
{
    request_init(ret_request, op->service->parts.ns, op->request);
    ret_request->is_resumed = is_resumed;
    enum gfs_err err = request_check_rollback(ret_request, ret_why);
    return err == GFS_OK ? identify(op->service, ret_request, ret_why) : err;
}

static enum gfs_err check_again(struct op *op, bool is_resumed)
{
    struct request request;
    const char *why = NULL;
    enum gfs_err err = identify_again(op, is_resumed, &request, &why);
    return err != GFS_OK && why != NULL ? op_refuse(op, err, "%s", why) : err;
}

enum gfs_err pipeline_check_waiter(struct op *op)
{
    return op->request == NULL || op->is_applied ? GFS_OK : check_again(op, false);
}

enum gfs_err pipeline_check_again(struct op *op)
{
    return check_again(op, true);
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
    enum gfs_err err = identify_again(take_op, true, &request, &why);
    if (err != GFS_OK) {
        op_fail(take_op, err, 0, why);
        return;
    }
    const struct request *outer = enter(service, &request);
    run(take_op, &request);
    leave(service, outer);
}
