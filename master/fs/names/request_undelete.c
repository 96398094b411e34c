/* UNDELETE: brings an entry back from the trash, to its old path or another. */

#include "master/core/service/core.h"
#include "master/fs/attributes/attributes.h"
#include "trash.pb-c.h"

#define NOT_IN_TRASH "nothing in the trash had this path"
#define PARENTS_MAX  32U /* that are compared with the former ones */

static void parse(struct request *request)
{
    const Gfs__UndeleteRequest *msg = request->msg;
    request_add_path(request, msg->to.len > 0 ? msg->to : msg->path, NS_ACCESS_REPLACE,
                     REQUEST_ADDS_NAME);
    request->op_id = msg->op_id;
    request->change.source = REQUEST_RESTORED;
    request->change.trash_path = &msg->path;
    request->change.restores_tree = msg->recursive && msg->to.len > 0;
}

static enum gfs_err authorize(struct request *request)
{
    const Gfs__UndeleteRequest *msg = request->msg;
    struct ns_trash_entry entry;
    struct inode *inode = NULL;
    enum gfs_err err = request_authorize_targets(request);
    if (err != GFS_OK ||
        ns_trash_find(request->ns, msg->path.data, msg->path.len, &entry, &inode) != GFS_OK) {
        return err;
    }
    if (!ns_may_see(request->ns, &request->user, inode) ||
        !ns_confine_has_path(request->user.ids, entry.path, entry.path_bytes)) {
        request->denied_why = NOT_IN_TRASH;
        return GFS_ERR_NOT_FOUND;
    }
    return ns_owns(request->ns, &request->user, inode) ? GFS_OK : GFS_ERR_ACCESS;
}

/* Whether a later directory has the name of one above the entry, and admits more users. */
static bool would_expose(const struct request *request, const struct ns_trash_entry *entry)
{
    uint8_t path[GFS_PATH_MAX_BYTES];
    const struct namespace *ns = request->ns;
    const struct ns_resolved *at = &request->paths[0].at;
    const struct inode *dir = at->inode == NULL ? at->dir : NULL;
    for (unsigned i = 0; dir != NULL && i < PARENTS_MAX; i++, dir = ns_parent(ns, dir)) {
        const struct ns_address address = {.path = path,
                                           .path_bytes = ns_path(ns, dir, path, sizeof(path))};
        struct inode *former = NULL;
        if (address.path_bytes <= sizeof(path) &&
            ns_lookup_at(ns, &(struct ns_user){0}, &address, entry->removed_ms - 1,
                         &(struct ns_trace){0}, &former) == GFS_OK &&
            former != dir && ns_admits_more(ns, dir, former, NS_MAY_SEARCH)) {
            return true;
        }
    }
    return false;
}

/* A file that comes back may have other names, which a running snapshot must copy first. */
static enum gfs_err check(struct op *op, struct request *request)
{
    const Gfs__UndeleteRequest *msg = request->msg;
    struct ns_trash_entry entry;
    struct inode *inode = NULL;
    if (ns_trash_find(request->ns, msg->path.data, msg->path.len, &entry, &inode) != GFS_OK) {
        return GFS_OK;
    }
    enum gfs_err err =
        msg->to.len == 0 ? object_access_check_undelete(op, request, &entry, inode) : GFS_OK;
    if (err == GFS_OK && msg->to.len == 0 && would_expose(request, &entry)) {
        return op_refuse(op, GFS_ERR_PERM,
                         "it was removed from an earlier directory of this name, which admitted "
                         "fewer users; choose its place with --to");
    }
    return err == GFS_OK && service_is_copying(op->service)
               ? service_before_change(op->service, inode)
               : err;
}

static enum gfs_err set_reply(struct op *op, struct request *request)
{
    struct inode *inode = NULL;
    enum gfs_err err = ns_inode(request->ns, request->result.inode, &inode);
    if (err == GFS_OK) {
        Gfs__UndeleteReply *reply = op->reply;
        reply->attr = op_make_attr(op, inode);
    }
    return err;
}

static const char *undelete_detail(enum gfs_err err)
{
    return err == GFS_ERR_NOT_FOUND   ? NOT_IN_TRASH
           : err == GFS_ERR_EXISTS    ? "the name is taken"
           : err == GFS_ERR_TOO_LARGE ? "a directory above it was removed too often; use get --at"
                                      : "";
}

/* Directories created before memory ran out stay. */
static enum gfs_err apply(struct op *op, struct request *request)
{
    const Gfs__UndeleteRequest *msg = request->msg;
    struct ns_undelete_args args = {
        .path = msg->path.data,
        .path_bytes = msg->path.len,
        .to = msg->to.len > 0 ? msg->to.data : NULL,
        .to_bytes = request->paths[0].address.path_bytes,
        .recursive = msg->recursive,
    };
    struct inode *inode = NULL;
    request_new_owner(request, &args.uid, &args.gid);
    enum gfs_err err =
        ns_undelete(request->ns, &args, service_wall_ms(), service_changes(op->service), &inode);
    if (err != GFS_OK) {
        return op_refuse(op, err, "%s", undelete_detail(err));
    }
    request->result.inode = inode_id(inode);
    return set_reply(op, request);
}

const struct request_type request_undelete = {
    .parse = parse,
    .authorize = authorize,
    .replay = set_reply,
    .check = check,
    .apply = apply,
};
