/* WHOAMI and ACCESS: the caller's identity, what a user may do with a path, and why not more. */
#include <string.h>

#include "access.pb-c.h"
#include "names.h"

static void fill_gids(struct op *op, const struct auth_ids *ids, Gfs__WhoamiReply *reply)
{
    reply->uid = auth_uid(ids);
    reply->n_gids = ids->gid_count;
    reply->gids = op_alloc(op, ids->gid_count, sizeof(*reply->gids));
    if (reply->gids != NULL && ids->gid_count > 0) {
        memcpy(reply->gids, ids->gids, ids->gid_count * sizeof(*reply->gids));
    }
}

void service_whoami(struct service *service, struct rpc_request *take_request)
{
    const struct auth_subject *who = rpc_conn_subject(take_request->conn);
    struct op *op = op_new(service, take_request);
    Gfs__WhoamiReply *reply = op != NULL ? op_alloc(op, 1, sizeof(*reply)) : NULL;
    if (op == NULL) {
        return;
    }
    if (reply != NULL) {
        gfs__whoami_reply__init(reply);
        reply->name = (char *)rpc_conn_peer_user(take_request->conn);
        reply->is_proven = who != NULL;
        reply->may_all = service_user(take_request).ids == NULL;
        op->reply = &reply->base;
    }
    if (reply != NULL && who != NULL) {
        reply->groups = (char *)who->groups;
        reply->is_squashed = who->is_squashed;
        fill_gids(op, &who->ids, reply);
    }
    op_finish(op);
}

/* Finds the user that the request asks about. */
static enum gfs_err take_user(struct op *op, struct auth_ids *ret_ids, struct ns_user *ret_user)
{
    const Gfs__AccessRequest *msg = (const void *)op->request->msg;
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

void service_access(struct service *service, struct rpc_request *take_request)
{
    static const struct {
        const char *name;
        enum ns_deed deed;
    } deeds[] = {{"find", NS_DEED_FIND},
                 {"read", NS_DEED_READ},
                 {"write", NS_DEED_WRITE},
                 {"remove", NS_DEED_TAKE},
                 {"own", NS_DEED_OWN}};
    const size_t count = sizeof(deeds) / sizeof(deeds[0]);
    const Gfs__AccessRequest *msg = (const void *)take_request->msg;
    struct op *op = op_new(service, take_request);
    struct auth_ids ids = {0};
    struct ns_denial denial;
    struct ns_user user;
    enum gfs_err err = op != NULL ? take_user(op, &ids, &user) : GFS_ERR_BUSY;
    if (op == NULL) {
        return;
    }
    if (err != GFS_OK) {
        op_fail(op, err, 0, NULL);
        return;
    }
    Gfs__AccessReply *reply = op_alloc(op, 1, sizeof(*reply));
    Gfs__AccessRight **list = op_alloc(op, count, sizeof(*list));
    Gfs__AccessRight *rights = op_alloc(op, count, sizeof(*rights));
    for (size_t i = 0; op->err == GFS_OK && i < count; i++) {
        gfs__access_right__init(&rights[i]);
        rights[i].name = (char *)deeds[i].name;
        list[i] = &rights[i];
        if (ns_access(service->parts.ns, &user, msg->path.data, msg->path.len, deeds[i].deed,
                      &denial) == GFS_OK) {
            rights[i].is_allowed = true;
        } else if ((rights[i].why = op_alloc(op, 1, SERVICE_ACCESS_BYTES)) != NULL) {
            service_denial_text(&denial, msg->path, rights[i].why);
            service_explain_squashed(take_request, rights[i].why);
        }
    }
    if (op->err == GFS_OK) {
        gfs__access_reply__init(reply);
        reply->rights = list;
        reply->n_rights = count;
        op->reply = &reply->base;
    }
    op_finish(op);
}
