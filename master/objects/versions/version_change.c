/* Applies a plan of version_plan.h beside snapshots, mounts and the trash. */

#include "master/fs/retention/retention_module.h"
#include "master/fs/sessions/sessions.h"
#include "master/fs/sessions/sessions_module.h"
#include "versions_impl.h"

struct requested {
    struct op *op;
    struct request *request;
    request_stage_fn *publish;
    struct service_bin bins[2];
};

enum gfs_err service_version_object(struct op *op, const struct request *request,
                                    struct ns_object *ret_object)
{
    const struct request_path *path = &request->paths[request->path_count - 1];
    if (path->at.base == NULL) {
        return path->at.err;
    }
    const struct ns_bytes key = {path->address.path, path->address.path_bytes};
    enum gfs_err err = ns_object_init(request->ns, path->at.base, key, ret_object);
    if (err == GFS_OK && (!ns_is_key(&path->address) || ret_object->archive == NULL)) {
        return op_refuse(op, GFS_ERR_INVAL, "it needs a key in a bucket that keeps versions");
    }
    return err;
}

/* ---- before ---- */

enum gfs_err service_version_check(struct op *op, const struct request *request,
                                   const struct ns_object *object,
                                   const struct ns_version_plan *plan)
{
    struct ns_version_name name;
    ns_version_resolve(request->ns, object, NULL, &name);
    const struct inode *current = name.at.inode;
    enum gfs_err err =
        service_retention_check(request, ns_key_shadowed_file(request->ns, &name.at), op->detail);
    for (uint32_t i = 0; err == GFS_OK && i < plan->count; i++) {
        const struct ns_version_step *step = &plan->steps[i];
        if (step->kind == NS_STEP_ARCHIVE) {
            current = NULL;
        } else if (step->kind == NS_STEP_DROP) {
            ns_version_resolve(request->ns, object, &step->id, &name);
            err = service_retention_check(request, name.at.inode, op->detail);
        } else if (step->kind != NS_STEP_MARK) {
            err = service_retention_check(request, current, op->detail);
        }
    }
    return err;
}

enum gfs_err version_prepare_name(struct service *service, const struct ns_object *object,
                                  const struct version_id *id)
{
    const struct namespace *ns = service_ns(service);
    struct ns_version_name name;
    ns_version_resolve(ns, object, id, &name);
    bool may_change = true;
    if (name.at.dir != NULL && name.at.inode != NULL &&
        ns_file_format(name.at.inode) != NS_FORMAT_REGULAR) {
        may_change =
            sessions_recall_path_leases(service_sessions(service), inode_id(name.at.dir), NULL);
    }
    for (const struct inode *dir = name.at.dir; dir != NULL;
         dir = dir != name.at.base ? ns_parent(ns, dir) : NULL) {
        may_change &= sessions_recall_leases(service_sessions(service), inode_id(dir), NULL);
    }
    if (!may_change) {
        return GFS_ERR_BUSY;
    }
    enum gfs_err err = service_before_name_change(service, &name.at);
    return err == GFS_OK ? service_before_key_change(service, &name.at) : err;
}

enum gfs_err service_version_prepare(struct service *service, const struct ns_object *object,
                                     const struct ns_version_plan *plan)
{
    enum gfs_err err = plan->count > 0 ? version_prepare_name(service, object, NULL) : GFS_OK;
    for (uint32_t i = 0; err == GFS_OK && i < plan->count; i++) {
        if (plan->steps[i].kind != NS_STEP_PUBLISH && plan->steps[i].kind != NS_STEP_DROP_CURRENT) {
            err = version_prepare_name(service, object, &plan->steps[i].id);
        }
    }
    return err;
}

enum gfs_err version_make_archive(struct service *service, const struct inode *bucket)
{
    struct namespace *ns = service_ns(service);
    struct ns_version_name name;
    ns_archive_resolve(ns, bucket, &name);
    if (ns_resolved_missing(&name.at) == 0) {
        return GFS_ERR_NOT_DIR;
    }
    if (journal_full(service_journal(service)) ||
        !sessions_recall_leases(service_sessions(service), inode_id(name.at.dir), NULL)) {
        return GFS_ERR_BUSY;
    }
    enum gfs_err err = service_before_name_change(service, &name.at);
    if (err == GFS_OK) {
        err = ns_archive_make(ns, &name.at, service_wall_ms(), service_changes(service));
        service_name_added(service, &name.at);
        service_save(service);
    }
    return err;
}

enum gfs_err version_order(struct service *service, const struct ns_object *object, bool is_new)
{
    struct namespace *ns = service_ns(service);
    const struct inode *file = ns_version_current(ns, object).file;
    enum gfs_err err = file != NULL ? service_before_change(service, file) : GFS_OK;
    if (err == GFS_OK) {
        err = ns_version_order(ns, object, is_new, service_wall_ms(), service_changes(service));
    }
    service_save(service);
    return err;
}

/* ---- the change ---- */

static const struct ns_bin *no_bin(void *service, const struct ns_resolved *at, bool moves)
{
    return NULL;
}

static void entered(void *service, const struct ns_resolved *at)
{
    service_name_added(service, at);
}

struct ns_version_change version_change_of(struct service *service, const struct ns_object *object)
{
    return (struct ns_version_change){.ns = service_ns(service),
                                      .object = object,
                                      .now_ms = service_wall_ms(),
                                      .changes = service_changes(service),
                                      .arg = service,
                                      .bin = no_bin,
                                      .entered = entered};
}

static const struct ns_bin *requested_bin(void *arg, const struct ns_resolved *at, bool moves)
{
    struct requested *requested = arg;
    return service_bin(requested->op, at, moves, &requested->bins[moves]);
}

static void requested_entered(void *arg, const struct ns_resolved *at)
{
    entered(((struct requested *)arg)->op->service, at);
}

static enum gfs_err requested_publish(void *arg)
{
    struct requested *requested = arg;
    request_resolve_keys(requested->request);
    return requested->publish(requested->op, requested->request);
}

enum gfs_err service_version_apply(struct op *op, struct request *request,
                                   const struct ns_object *object,
                                   const struct ns_version_plan *plan, request_stage_fn *publish)
{
    struct requested requested = {.op = op, .request = request, .publish = publish};
    struct ns_version_change change = version_change_of(op->service, object);
    request_new_owner(request, &change.uid, &change.gid);
    change.arg = &requested;
    change.bin = requested_bin;
    change.entered = requested_entered;
    change.publish = requested_publish;
    request->result.inode = plan->id.stamp;
    request->result.created = !version_id_is_null(plan->id);
    return ns_plan_apply(&change, plan);
}

uint64_t service_version_seed(const struct request *request)
{
    uint64_t seed = 0;
    for (size_t i = 0; i < request->op_id.len; i++) {
        seed = object_serial(seed + request->op_id.data[i]);
    }
    return seed;
}

Gfs__Version *service_version_reply(struct op *op, const struct request *request, uint64_t serial)
{
    Gfs__Version *version = op_make_message(op, &gfs__version__descriptor);
    if (version != NULL) {
        version->stamp = request->result.inode;
        version->serial = request->result.created ? serial : serial & VERSION_ID_MARKER;
    }
    return version;
}
