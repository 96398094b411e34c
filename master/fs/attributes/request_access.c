/* ACCESS: what a user may do with a path, and why not more. */
#include <string.h>

#include "access.pb-c.h"
#include "master/core/service/core.h"
#include "master/fs/retention/retention_module.h"
#include "master/objects/accounts/accounts_module.h"

#define NAMES_MAX 200U /* of the longest kind, they still fit into a reply */

/* Reading and writing follow a symbolic link, and removing does not. */
static void parse(struct request *request)
{
    const Gfs__AccessRequest *msg = request->msg;
    uint64_t base = msg->for_report ? msg->inode : 0;
    request_add_path_at(request, base, msg->path, GFS__FOLLOW__FOLLOW_ALL, NS_ACCESS_STAT,
                        REQUEST_READS);
    request_add_path_at(request, base, msg->path, GFS__FOLLOW__FOLLOW_PARENTS, NS_ACCESS_STAT,
                        REQUEST_READS);
}

static enum gfs_err list_names(struct op *op, const struct inode *inode)
{
    Gfs__AccessReply *reply = op->reply;
    uint8_t path[GFS_PATH_MAX_BYTES];
    reply->names = op_alloc(op, NAMES_MAX, sizeof(*reply->names));
    for (uint32_t i = 0; reply->names != NULL && !ns_is_view(inode); i++) {
        size_t bytes = ns_nth_path(op->ns, inode, i, path, sizeof(path));
        if (bytes == 0) {
            break;
        }
        if (i == NAMES_MAX) {
            return op_refuse(op, GFS_ERR_TOO_LARGE, "it has more than %u hard links", NAMES_MAX);
        }
        if (bytes <= sizeof(path)) {
            reply->names[reply->n_names++] = op_copy(op, path, bytes);
        }
    }
    return GFS_OK;
}

/* Finds the user that the request asks about. */
static enum gfs_err take_user(struct op *op, struct auth_ids *ret_ids, struct ns_user *ret_user)
{
    const Gfs__AccessRequest *msg = (const void *)op->request->msg;
    if (auth_pair_of(rpc_conn_subject(op->request->conn)) != 0) {
        return GFS_ERR_ACCESS;
    }
    *ret_user = service_user(op->request);
    if (msg->for_report && ret_user->ids != NULL) {
        return GFS_ERR_ACCESS;
    }
    if (!msg->is_other) {
        return GFS_OK;
    }
    if (ret_user->ids != NULL && msg->uid != auth_uid(ret_user->ids)) {
        return GFS_ERR_ACCESS;
    }
    if (msg->n_gids > AUTH_GIDS_MAX) {
        return GFS_ERR_INVAL;
    }
    ret_ids->has_uid = true;
    ret_ids->uid = msg->uid;
    ret_ids->gid_count = (uint32_t)msg->n_gids;
    if (msg->n_gids > 0) {
        memcpy(ret_ids->gids, msg->gids, msg->n_gids * sizeof(*msg->gids));
    }
    if (ret_user->ids == NULL) { /* admins only: others are judged by their real groups */
        ret_user->ids = ret_ids;
    }
    return GFS_OK;
}

/* A report names all groups, as a gateway does, so the account adds none. */
static struct auth_ids without_added(struct auth_ids present, const struct auth_ids *named)
{
    uint32_t count = 0;
    for (uint32_t i = 0; i < present.gid_count; i++) {
        if (present.gids[i] == AUTH_ID_NOBODY || auth_has_gid(named, present.gids[i])) {
            present.gids[count++] = present.gids[i];
        }
    }
    present.gid_count = count;
    return present;
}

/* Why the permission does not suffice. NULL: it does. */
static const char *find_obstacle(const struct request *request, const struct ns_resolved *at,
                                 enum ns_access_mode mode)
{
    bool changes = mode == NS_ACCESS_WRITE || mode == NS_ACCESS_REMOVE;
    if (changes && at->address.enters_snapshots) {
        return "snapshots are read-only";
    }
    if (at->err != GFS_OK) {
        return mode == NS_ACCESS_WRITE ? NULL : "it does not exist";
    }
    if (mode == NS_ACCESS_REMOVE && inode_id(at->inode) == NS_ROOT_INODE) {
        return "it is the root";
    }
    struct inode_attr attr;
    ns_attr(request->ns, at->inode, &attr);
    bool is_guarded = changes && (mode == NS_ACCESS_REMOVE || attr.type != INODE_DIR);
    return is_guarded &&
                   ns_retention_check(request->ns, at->inode, request->now_ms, false) != GFS_OK
               ? "a retention or legal hold forbids it"
               : NULL;
}

static enum gfs_err apply(struct op *op, struct request *request)
{
    static const struct {
        const char *name;
        enum ns_access_mode mode;
    } modes[] = {{"find", NS_ACCESS_STAT},
                 {"read", NS_ACCESS_READ},
                 {"write", NS_ACCESS_WRITE},
                 {"remove", NS_ACCESS_REMOVE},
                 {"own", NS_ACCESS_OWNER}};
    const size_t count = sizeof(modes) / sizeof(modes[0]);
    const Gfs__AccessRequest *msg = request->msg;
    struct auth_ids ids = {0};
    struct ns_denial denial;
    struct ns_user user;
    enum gfs_err err = take_user(op, &ids, &user);
    if (err != GFS_OK) {
        return err;
    }
    const struct account_identity identity =
        service_accounts_identify(op->service, &(struct account_holder){.ids = ids});
    const char *problem = user.ids == &ids && !identity.has_expired ? identity.refusal : NULL;
    ids = msg->for_report ? without_added(identity.ids, &ids) : identity.ids;
    const struct ns_resolved *target = &request->paths[0].at;
    if (msg->for_report && (target->err != GFS_OK || !msg->is_other)) {
        return target->err != GFS_OK ? target->err : list_names(op, target->inode);
    }
    if (msg->for_report && ns_view_number(msg->inode) != 0) {
        request_reopen_view(request, &user); /* through a directory that this user may enter */
    }
    Gfs__AccessReply *reply = op->reply;
    Gfs__AccessRight **rights = op_make_list(op, &gfs__access_right__descriptor, count);
    if (rights == NULL) {
        return GFS_ERR_NO_MEMORY;
    }
    for (size_t i = 0; i < count; i++) {
        const struct request_path *path = &request->paths[modes[i].mode == NS_ACCESS_REMOVE];
        rights[i]->name = (char *)modes[i].name;
        if (problem != NULL && !msg->for_report) {
            rights[i]->why = (char *)problem;
        } else if (ns_access(op->ns, &user, &path->at, modes[i].mode, &denial) == GFS_OK) {
            const char *obstacle = find_obstacle(request, &path->at, modes[i].mode);
            if (obstacle != NULL) {
                rights[i]->why = (char *)obstacle;
                continue;
            }
            rights[i]->is_allowed = true;
            rights[i]->why = msg->for_report
                                 ? (char *)ns_deciding_permission(op->ns, &user, target->inode)
                                 : rights[i]->why;
        } else if ((rights[i]->why = op_alloc(op, 1, SERVICE_ACCESS_BYTES)) != NULL) {
            service_denial_text(op->request, &denial, &path->address, rights[i]->why);
        }
    }
    reply->rights = rights;
    reply->n_rights = count;
    return GFS_OK;
}

const struct request_type request_access = {
    .flags = REQUEST_READ_ONLY | REQUEST_SHOWS_ATTR | REQUEST_READS_SNAPSHOTS,
    .parse = parse,
    .apply = apply,
};
