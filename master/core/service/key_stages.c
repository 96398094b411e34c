#include "key_stages.h"

#include "service_bin.h"

static bool changes_key(const struct request_path *path)
{
    return ns_is_key(&path->address) && ns_resolved_has_name(&path->at) &&
           (path->effect == REQUEST_ADDS_NAME || path->effect == REQUEST_REMOVES_NAME);
}

enum gfs_err key_stages_check(struct op *op, const struct request *request)
{
    for (uint32_t i = 0; i < request->path_count; i++) {
        const struct request_path *path = &request->paths[i];
        bool creates = path->access == NS_ACCESS_CREATE || path->access == NS_ACCESS_REPLACE;
        if (ns_is_key(&path->address) && creates && path->at.err == GFS_ERR_NOT_FOUND &&
            path->at.dir == NULL) {
            return op_refuse(
                op, GFS_ERR_INVAL,
                "an escaped name that the key needs belongs to a file of another type");
        }
    }
    return GFS_OK;
}

enum gfs_err key_stages_touch(struct service *service, const struct request_path *path)
{
    return changes_key(path) ? service_before_key_change(service, &path->at) : GFS_OK;
}

static enum gfs_err make_parents(struct op *op, struct request *request,
                                 const struct ns_resolved *at)
{
    struct service_bin store;
    size_t count_before = service_changes(op->service)->count;
    enum gfs_err err = ns_key_make_parents(request->ns, at, service_bin(op, at, true, &store),
                                           service_wall_ms(), service_changes(op->service));
    if (service_changes(op->service)->count != count_before) {
        service_name_added(op->service, at);
        request_resolve_keys(request); /* the file that was moved may be the source of a rename */
    }
    return err;
}

/* Without memory, an empty directory stays; no listing shows it. */
static void prune(struct op *op, const struct request *request, const struct ns_resolved *at,
                  const struct inode *stop, const struct ns_bin *bin)
{
    enum gfs_err ignored = ns_key_prune(request->ns, &request->user, at->dir, stop, bin,
                                        service_wall_ms(), service_changes(op->service));
    (void)ignored;
}

/* A shadowed file that stays becomes the object once the plain one is removed, so only that case
 * is an error. */
static enum gfs_err clean_up(struct op *op, const struct request *request,
                             const struct request_path *path)
{
    struct service_bin store;
    const struct ns_resolved *at = &path->at;
    const struct ns_bin *bin = request->skips_trash ? NULL : service_bin(op, at, true, &store);
    enum gfs_err err = ns_key_remove_shadowed(request->ns, &request->user, at, bin,
                                              service_wall_ms(), service_changes(op->service));
    if (path->effect != REQUEST_REMOVES_NAME) {
        return GFS_OK;
    }
    prune(op, request, at, at->base, bin);
    return err;
}

enum gfs_err key_stages_apply(struct op *op, struct request *request)
{
    const struct changes *changes = service_changes(op->service);
    /* Only the last path of a request can be one that does not exist yet. */
    const struct request_path *last = &request->paths[request->path_count - 1];
    const struct inode *existing = last->at.dir;
    bool makes_parents = changes_key(last) && last->effect == REQUEST_ADDS_NAME &&
                         ns_resolved_missing(&last->at) > 1;
    enum gfs_err err = makes_parents ? make_parents(op, request, &last->at) : GFS_OK;
    if (err != GFS_OK) {
        return err;
    }
    size_t count_before = changes->count;
    err = request->type->apply(op, request);
    if (err != GFS_OK && makes_parents) {
        prune(op, request, &last->at, existing, NULL);
    }
    bool has_changed = changes->count != count_before;
    for (uint32_t i = request->path_count; err == GFS_OK && has_changed && i-- > 0;) {
        if (changes_key(&request->paths[i]) && (request->paths[i].at.shadowed != NULL ||
                                                request->paths[i].effect == REQUEST_REMOVES_NAME)) {
            err = clean_up(op, request, &request->paths[i]);
        }
    }
    return err;
}
