/* The calls of gfs.h about users and their rights. */
#include <stdio.h>

#include "access.pb-c.h"
#include "client/lib/reply/reply_module.h"

static enum gfs_err identity_take(void *arg, const ProtobufCMessage *msg)
{
    const Gfs__WhoamiReply *reply = (const Gfs__WhoamiReply *)msg;
    struct gfs_identity *identity = arg;
    *identity = (struct gfs_identity){.is_proven = reply->is_proven,
                                      .may_all = reply->may_all,
                                      .uid = reply->uid,
                                      .is_squashed = reply->is_squashed};
    snprintf(identity->name, sizeof(identity->name), "%s", reply->name);
    snprintf(identity->groups, sizeof(identity->groups), "%s", reply->groups);
    for (size_t i = 0; i < reply->n_gids && i < GFS_GIDS_MAX; i++)
        identity->gids[identity->gid_count++] = reply->gids[i];
    return GFS_OK;
}

enum gfs_err gfs_whoami(struct gfs *fs, struct gfs_identity *ret_identity)
{
    Gfs__WhoamiRequest msg = GFS__WHOAMI_REQUEST__INIT;
    return reply_ask(fs, GFS_MSG_WHOAMI, &msg.base, "whoami", NULL, identity_take, ret_identity);
}

enum gfs_err gfs_access(struct gfs *fs, const char *path, const struct gfs_identity *who,
                        struct gfs_right **ret_rights, size_t *ret_count)
{
    Gfs__AccessRequest msg = GFS__ACCESS_REQUEST__INIT;
    struct reply_list rights = {0};
    enum gfs_err err = call_check_path("access", path);
    if (err != GFS_OK)
        return err;
    msg.path = call_bytes(path);
    if (who != NULL) {
        msg.is_other = true;
        msg.uid = who->uid;
        msg.gids = (uint32_t *)who->gids;
        msg.n_gids = who->gid_count;
    }
    err = reply_ask(fs, GFS_MSG_ACCESS, &msg.base, "access", path, reply_rights, &rights);
    if (err == GFS_OK) {
        *ret_rights = rights.items;
        *ret_count = rights.count;
    }
    return err;
}
