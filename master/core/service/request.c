#include "request.h"

#include <assert.h>
#include <string.h>

#define MASTER_REQUEST(number, row) extern const struct request_type row;
#include "msg_requests.h"
#undef MASTER_REQUEST

static const struct request_type *const TYPES[] = {
    NULL,
#define MASTER_REQUEST(number, row) [number] = &(row),
#include "msg_requests.h"
#undef MASTER_REQUEST
};

const struct request_type *request_type_of(enum gfs_msg type)
{
    return (size_t)type < sizeof(TYPES) / sizeof(TYPES[0]) ? TYPES[type] : NULL;
}

const Gfs__Context *request_context(const ProtobufCMessage *msg)
{
    const ProtobufCMessageDescriptor *type = msg->descriptor;
    /* Fields are in the order of their numbers, and the context has the highest. */
    const ProtobufCFieldDescriptor *last =
        type->n_fields ? &type->fields[type->n_fields - 1] : NULL;
    if (last == NULL || last->descriptor != &gfs__context__descriptor) {
        return NULL;
    }
    return *(Gfs__Context *const *)((const char *)msg + last->offset);
}

const Gfs__Caller *request_caller(const struct rpc_request *rpc)
{
    const Gfs__Context *context = request_context(rpc->msg);
    return context != NULL ? context->caller : NULL;
}

/* A credential with a delegation acts as nobody if it names no caller, or one that it may not. */
static void identify(struct request *request)
{
    struct rpc_request *rpc = request->rpc;
    const struct auth_subject *who = rpc_conn_subject(rpc->conn);
    const Gfs__Caller *caller = request->context != NULL ? request->context->caller : NULL;
    if (!auth_delegates(who)) {
        request->refuses_caller = who != NULL && caller != NULL;
    } else if (caller == NULL) {
        rpc->caller = (struct auth_ids){.delegation = &who->delegation};
    } else if (!rpc->is_identified) {
        request->refuses_caller = !auth_act_for(&who->delegation, caller->uid, caller->gid,
                                                caller->groups, caller->n_groups, &rpc->caller);
    }
    request->user = service_user(rpc);
}

static void add_defaults(struct request *request)
{
    struct request_change *change = &request->change;
    if (change->write == REQUEST_NO_WRITE && request->file.access == REQUEST_FILE_WRITE) {
        change->write = REQUEST_WRITES;
    }
    if (change->source == REQUEST_NO_NAME && request->path_count > 0 &&
        request->paths[request->path_count - 1].effect == REQUEST_ADDS_NAME) {
        change->source = REQUEST_NEW_FILE;
    }
}

void request_parse(struct request *ret_request, enum gfs_msg type, const void *msg)
{
    memset(ret_request, 0, offsetof(struct request, paths));
    ret_request->type = request_type_of(type);
    ret_request->msg = msg;
    ret_request->context = request_context(msg);
    assert(ret_request->type != NULL);
    ret_request->flags = ret_request->type->flags;
    if (ret_request->type->parse != NULL) {
        ret_request->type->parse(ret_request);
        add_defaults(ret_request);
    }
    if (ret_request->context != NULL && ret_request->context->session != 0) {
        ret_request->stale_ms = 0; /* only the leader knows the session */
    }
}

struct ns_address request_address(uint64_t base_inode, ProtobufCBinaryData text, Gfs__Follow follow)
{
    return (struct ns_address){
        .base = base_inode,
        .path = text.data,
        .path_bytes = text.len,
        .follow = (enum ns_follow)follow,
    };
}

void request_add_path_at(struct request *request, uint64_t base_inode, ProtobufCBinaryData text,
                         Gfs__Follow follow, enum ns_access_mode access, enum request_effect effect)
{
    assert(request->path_count < REQUEST_PATHS_MAX);
    struct request_path *path = &request->paths[request->path_count++];
    bool is_name =
        access == NS_ACCESS_CREATE || access == NS_ACCESS_REPLACE || access == NS_ACCESS_REMOVE;
    path->address = request_address(base_inode, text, follow);
    path->address.needs_name = is_name;
    if (is_name && path->address.follow == NS_FOLLOW_ALL) {
        path->address.follow = NS_FOLLOW_PARENTS;
    }
    path->access = access;
    path->effect = effect;
    /* Permissions go by the access, and versions by the effect. Retention needs both. */
    assert(access == NS_ACCESS_REMOVE ? request_changes_name(path)
                                      : effect != REQUEST_REMOVES_NAME);
}

void request_add_path(struct request *request, ProtobufCBinaryData text, enum ns_access_mode access,
                      enum request_effect effect)
{
    request_add_path_at(request, 0, text, GFS__FOLLOW__FOLLOW_NONE, access, effect);
}

void request_parse_op_id(struct request *request)
{
    const ProtobufCMessage *msg = request->msg;
    const ProtobufCFieldDescriptor *field =
        protobuf_c_message_descriptor_get_field_by_name(msg->descriptor, "op_id");
    assert(field != NULL && field->type == PROTOBUF_C_TYPE_BYTES);
    request->op_id = *(const ProtobufCBinaryData *)((const char *)msg + field->offset);
}

bool request_path_is_free(const struct request_path *path)
{
    uint32_t missing = ns_resolved_missing(&path->at);
    return missing == 1 || (missing > 1 && ns_is_key(&path->address));
}

static void resolve(struct request *request, struct namespace *ns)
{
    request->ns = ns;
    for (uint32_t i = 0; i < request->path_count; i++) {
        struct request_path *path = &request->paths[i];
        ns_resolve_any(ns, &path->address, NULL, NULL, path->stored_path, &path->at);
    }
}

void request_resolve_keys(struct request *request)
{
    for (uint32_t i = 0; i < request->path_count; i++) {
        struct request_path *path = &request->paths[i];
        if (ns_is_key(&path->address)) {
            ns_resolve_any(request->ns, &path->address, NULL, NULL, path->stored_path, &path->at);
        }
    }
}

void request_init(struct request *ret_request, struct namespace *ns, struct rpc_request *rpc)
{
    request_parse(ret_request, rpc->type, rpc->msg);
    ret_request->rpc = rpc;
    identify(ret_request);
    ret_request->exemptions = request_find_exemptions(ret_request);
    resolve(ret_request, ns);
}

static bool may_see(const struct namespace *ns, const void *user, const struct inode *view)
{
    return ns_may_see(ns, user, view);
}

/* `id` may be that of a live inode, or 0. */
static bool open_view(struct request *request, uint64_t id, bool is_changed)
{
    if (!request_has(request, REQUEST_READS_SNAPSHOTS) || is_changed) {
        request->snapshot_err = GFS_ERR_IN_SNAPSHOT;
    } else if (ns_view_number(id) != 0 && request->snapshot_err == GFS_OK) {
        request->snapshot_err = ns_view_open(request->ns, id, may_see, &request->user);
    }
    return request->snapshot_err == GFS_OK;
}

uint32_t request_enter_snapshots(struct request *request)
{
    uint32_t mark = ns_views_mark(request->ns);
    bool writes = request->change.write != REQUEST_NO_WRITE;
    if (ns_view_number(request->file.id) != 0 && ns_view_exists(request->ns, request->file.id)) {
        (void)open_view(request, request->file.id, writes);
    }
    for (uint32_t i = 0; i < request->path_count; i++) {
        struct request_path *path = &request->paths[i];
        if (path->at.err != GFS_ERR_IN_SNAPSHOT) {
            continue;
        }
        bool is_changed = path->access == NS_ACCESS_REPLACE ||
                          (writes && request->file.access == REQUEST_NO_FILE);
        path->address.enters_snapshots = open_view(request, path->address.base, is_changed);
        ns_resolve_any(request->ns, &path->address, NULL, NULL, path->stored_path, &path->at);
    }
    return mark;
}

void request_reopen_view(struct request *request, const struct ns_user *user)
{
    struct request_path *path = &request->paths[0];
    if (ns_view_open(request->ns, path->address.base, may_see, user) == GFS_OK) {
        ns_resolve_any(request->ns, &path->address, NULL, NULL, path->stored_path, &path->at);
    }
}

enum gfs_err request_find_file(struct request *request)
{
    struct request_file *file = &request->file;
    if (file->access == REQUEST_NO_FILE) {
        return GFS_OK;
    }
    enum gfs_err err = file->access == REQUEST_FILE_WRITE && !file->may_be_gone
                           ? ns_inode_live(request->ns, file->id, &file->inode)
                           : ns_inode(request->ns, file->id, &file->inode);
    return file->may_be_gone ? GFS_OK : err;
}

enum gfs_err service_authorize_public(struct namespace *ns, const struct ns_user *user,
                                      enum gfs_msg type, const ProtobufCMessage *msg)
{
    struct request request;
    if (gfs_msg_right(type) != GFS_RIGHT_FILE) {
        return GFS_OK;
    }
    request_parse(&request, type, msg);
    if (ns == NULL || request.historic || !request_has(&request, REQUEST_PUBLIC)) {
        return GFS_ERR_ACCESS;
    }
    for (uint32_t i = 0; i < request.path_count; i++) {
        if (request.paths[i].access == NS_ACCESS_OWNER) {
            request.paths[i].access = NS_ACCESS_READ;
        }
    }
    request.user = *user;
    resolve(&request, ns);
    return request_authorize_targets(&request);
}
