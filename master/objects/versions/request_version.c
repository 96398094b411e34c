/* VERSION_LOOKUP and VERSION_REMOVE: one version of a key. Layer 6. */

#include "master/fs/attributes/attributes.h"
#include "object.pb-c.h"
#include "versions_module.h"

static struct version_id id_of(const Gfs__Version *version)
{
    return (struct version_id){version->stamp, version->serial};
}

static enum gfs_err find(const struct request *request, const struct ns_object *object,
                         const Gfs__Version *wanted, struct ns_version *ret_version)
{
    if (wanted != NULL) {
        return ns_version_find(request->ns, object, id_of(wanted), ret_version);
    }
    *ret_version = ns_version_current(request->ns, object);
    return ret_version->file != NULL ? GFS_OK
                                     : ns_version_archived(request->ns, object, NULL, ret_version);
}

/* The permissions of the archive apply to the versions in it. */
static enum gfs_err check_access(const struct request *request, const struct ns_object *object,
                                 const struct ns_version *version, enum ns_access_mode access)
{
    struct ns_version_name name;
    struct ns_denial denial;
    if (version->file == NULL || version->is_current) {
        return GFS_OK;
    }
    ns_version_resolve(request->ns, object, &version->id, &name);
    return ns_access(request->ns, &request->user, &name.at, access, &denial);
}

/* ---- VERSION_LOOKUP ---- */

static void parse_lookup(struct request *request)
{
    const Gfs__VersionLookupRequest *msg = request->msg;
    request_add_path_at(request, msg->bucket_inode, msg->key, GFS__FOLLOW__FOLLOW_KEY,
                        NS_ACCESS_STAT, REQUEST_READS);
}

static enum gfs_err apply_lookup(struct op *op, struct request *request)
{
    const Gfs__VersionLookupRequest *msg = request->msg;
    struct ns_object object;
    struct ns_version version = {0};
    enum gfs_err err = service_version_object(op, request, &object);
    if (err == GFS_OK) {
        err = find(request, &object, msg->version, &version);
    }
    if (err == GFS_OK) {
        err = check_access(request, &object, &version, NS_ACCESS_STAT);
    }
    if (err != GFS_OK || version.file == NULL) {
        return err != GFS_OK ? err : GFS_ERR_NOT_FOUND;
    }
    Gfs__LookupReply *reply = op->reply;
    Gfs__Version *found = op_make_message(op, &gfs__version__descriptor);
    if (found == NULL) {
        return GFS_ERR_NO_MEMORY;
    }
    found->stamp = version.id.stamp;
    found->serial = version.id.serial;
    found->is_current = version.is_current;
    reply->version = found;
    reply->attr = op_make_attr(op, version.file);
    return msg->xattr.len > 0
               ? service_fetch_xattr(op, request, version.file, msg->xattr, &reply->xattr)
               : GFS_OK;
}

const struct request_type request_version_lookup = {
    .flags = REQUEST_READ_ONLY | REQUEST_SHOWS_LENGTHS,
    .parse = parse_lookup,
    .apply = apply_lookup,
    /* The reply also shows what is absent from the archive. */
    .depends = read_require_all,
};

/* ---- VERSION_REMOVE ---- */

static void parse_remove(struct request *request)
{
    const Gfs__VersionRemoveRequest *msg = request->msg;
    request_add_path_at(request, msg->bucket_inode, msg->key, GFS__FOLLOW__FOLLOW_KEY,
                        NS_ACCESS_REPLACE, REQUEST_READS);
    request->op_id = msg->op_id;
    request->change.adds_version = msg->version == NULL; /* a delete marker */
    request->change.removed_version = msg->version;
}

static enum gfs_err make_plan(struct op *op, const struct request *request,
                              struct ns_object *ret_object, struct ns_version_plan *ret_plan)
{
    const Gfs__VersionRemoveRequest *msg = request->msg;
    enum gfs_err err = service_version_object(op, request, ret_object);
    if (err != GFS_OK) {
        return err;
    }
    if (msg->version != NULL) {
        return ns_plan_remove(request->ns, ret_object, id_of(msg->version), ret_plan);
    }
    if (request_is_exempt(request, EXEMPT_VERSIONING)) {
        const struct ns_version current = ns_version_current(request->ns, ret_object);
        *ret_plan = (struct ns_version_plan){.steps = {{NS_STEP_ARCHIVE, current.id}},
                                             .count = current.file != NULL};
        return GFS_OK;
    }
    return ns_plan_add(request->ns, ret_object, true, service_version_seed(request),
                       request->now_ms, ret_plan);
}

static bool is_as_seen(const struct namespace *ns, const struct inode *file,
                       const Gfs__Condition *seen)
{
    return seen == NULL || seen->any_inode ||
           (file != NULL && inode_id(file) == seen->inode &&
            (seen->change == 0 || ns_change(ns, file) == seen->change));
}

static enum gfs_err check_remove(struct op *op, struct request *request)
{
    const Gfs__VersionRemoveRequest *msg = request->msg;
    struct ns_object object;
    struct ns_version_plan plan;
    struct ns_version version = {0};
    enum gfs_err err = make_plan(op, request, &object, &plan);
    if (err == GFS_OK) {
        err = find(request, &object, msg->version, &version);
    }
    if (err == GFS_OK && msg->version != NULL) {
        err = check_access(request, &object, &version, NS_ACCESS_REMOVE);
    }
    if (err != GFS_OK) {
        return err;
    }
    if (!is_as_seen(request->ns, version.file, msg->condition)) {
        return op_refuse(op, GFS_ERR_PRECONDITION, "the version has changed");
    }
    err = plan.count > 0 ? service_version_check(op, request, &object, &plan) : GFS_ERR_NOT_FOUND;
    return err == GFS_OK ? service_version_prepare(op->service, &object, &plan) : err;
}

/* The result of a removal by id holds the serial number, since the client knows the stamp. */
static enum gfs_err set_reply(struct op *op, struct request *request)
{
    const Gfs__VersionRemoveRequest *msg = request->msg;
    Gfs__VersionReply *reply = op->reply;
    uint64_t serial = object_serial(service_version_seed(request)) | VERSION_ID_MARKER;
    reply->version = service_version_reply(op, request, serial);
    if (reply->version != NULL && msg->version != NULL) {
        reply->version->stamp = msg->version->stamp;
        reply->version->serial = request->result.inode;
    }
    return GFS_OK;
}

static enum gfs_err apply_remove(struct op *op, struct request *request)
{
    struct ns_object object;
    struct ns_version_plan plan;
    enum gfs_err err = make_plan(op, request, &object, &plan);
    if (err == GFS_OK) {
        err = service_version_apply(op, request, &object, &plan, NULL);
    }
    if (err != GFS_OK) {
        return err;
    }
    if (((const Gfs__VersionRemoveRequest *)request->msg)->version != NULL) {
        request->result.inode = plan.id.serial;
    }
    return set_reply(op, request);
}

const struct request_type request_version_remove = {
    .flags = REQUEST_UNLINKS,
    .parse = parse_remove,
    .replay = set_reply,
    .check = check_remove,
    .apply = apply_remove,
};
