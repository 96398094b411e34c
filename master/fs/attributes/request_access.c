/* ACCESS: what a user may do with a path, and why not more. */
#include <string.h>

#include "access.pb-c.h"
#include "master/core/service/core.h"
#include "master/objects/accounts/accounts_module.h"

static void parse(struct request *request)
{
    const Gfs__AccessRequest *msg = request->msg;
    request_add_path(request, msg->path, NS_ACCESS_STAT, REQUEST_READS);
}

/* Finds the user that the request asks about. */
static enum gfs_err take_user(struct op *op, struct auth_ids *ret_ids, struct ns_user *ret_user)
{
    const Gfs__AccessRequest *msg = (const void *)op->request->msg;
    if (auth_pair_of(rpc_conn_subject(op->request->conn)) != 0) {
        return GFS_ERR_ACCESS;
    }
    *ret_user = service_user(op->request);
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
    const struct request_path *path = &request->paths[0];
    struct auth_ids ids = {0};
    struct ns_denial denial;
    struct ns_user user;
    enum gfs_err err = take_user(op, &ids, &user);
    if (err != GFS_OK) {
        return err;
    }
    Gfs__AccessReply *reply = op->reply;
    Gfs__AccessRight **rights = op_make_list(op, &gfs__access_right__descriptor, count);
    if (rights == NULL) {
        return GFS_ERR_NO_MEMORY;
    }
    if (user.ids == &ids) {
        (void)service_accounts_admit(op->service, &ids); /* for the present groups */
    }
    for (size_t i = 0; i < count; i++) {
        rights[i]->name = (char *)modes[i].name;

        if (ns_access(request->ns, &user, &path->at, modes[i].mode, &denial) == GFS_OK) {
            rights[i]->is_allowed = true;
        } else if ((rights[i]->why = op_alloc(op, 1, SERVICE_ACCESS_BYTES)) != NULL) {
            service_denial_text(op->request, &denial, &path->address, rights[i]->why);
        }
    }
    reply->rights = rights;
    reply->n_rights = count;
    return GFS_OK;
}

const struct request_type request_access = {
    .flags = REQUEST_READ_ONLY | REQUEST_SHOWS_ATTR,
    .parse = parse,
    .apply = apply,
};
