/* WHOAMI: the caller's identity. */
#include <string.h>

#include "access.pb-c.h"
#include "master/core/service/core.h"
#include "master/objects/accounts/accounts_module.h"

static void fill_gids(struct op *op, const struct auth_ids *ids, Gfs__WhoamiReply *reply)
{
    reply->uid = auth_uid(ids);
    reply->n_gids = ids->gid_count;
    reply->gids = op_alloc(op, ids->gid_count, sizeof(*reply->gids));
    if (reply->gids != NULL && ids->gid_count > 0) {
        memcpy(reply->gids, ids->gids, ids->gid_count * sizeof(*reply->gids));
    }
}

static enum gfs_err apply(struct op *op, struct request *request)
{
    const struct auth_subject *who = rpc_conn_subject(op->request->conn);
    Gfs__WhoamiReply *reply = op->reply;
    reply->name = (char *)rpc_conn_peer_user(op->request->conn);
    reply->is_proven = who != NULL;
    reply->may_all = request->user.ids == NULL;
    if (who != NULL) {
        const struct auth_ids *ids =
            request->user.ids != NULL && !auth_delegates(who) ? request->user.ids : &who->ids;
        reply->groups =
            ids != &who->ids ? service_accounts_group_names(op, who, ids) : (char *)who->groups;
        reply->is_squashed = who->is_squashed;
        fill_gids(op, ids, reply);
    }
    return GFS_OK;
}

const struct request_type request_whoami = {
    .flags = REQUEST_READ_ONLY | REQUEST_WHILE_EMPTY,
    .apply = apply,
};
