/* The calls of gfs.h about users and their rights. */
#include <stdio.h>
#include <stdlib.h>

#include "access.pb-c.h"
#include "client/lib/session/session.h"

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
    struct call call = {.type = GFS_MSG_WHOAMI,
                        .msg = &msg.base,
                        .take = identity_take,
                        .arg = ret_identity,
                        .what = "whoami"};
    return call_master(fs, &call);
}

struct rights {
    struct gfs_right *list;
    size_t count;
};

static enum gfs_err rights_take(void *arg, const ProtobufCMessage *msg)
{
    const Gfs__AccessReply *reply = (const Gfs__AccessReply *)msg;
    struct rights *rights = arg;
    free(rights->list);
    rights->count = reply->n_rights;
    rights->list = calloc(reply->n_rights + 1, sizeof(rights->list[0]));
    if (rights->list == NULL)
        return GFS_ERR_NO_MEMORY;
    for (size_t i = 0; i < reply->n_rights; i++) {
        const Gfs__AccessRight *from = reply->rights[i];
        struct gfs_right *to = &rights->list[i];
        to->is_allowed = from->is_allowed;
        snprintf(to->name, sizeof(to->name), "%s", from->name);
        snprintf(to->why, sizeof(to->why), "%s", from->why);
    }
    return GFS_OK;
}

enum gfs_err gfs_access(struct gfs *fs, const char *path, const struct gfs_identity *who,
                        struct gfs_right **ret_rights, size_t *ret_count)
{
    Gfs__AccessRequest msg = GFS__ACCESS_REQUEST__INIT;
    struct rights rights = {0};
    struct call call = {.type = GFS_MSG_ACCESS,
                        .msg = &msg.base,
                        .take = rights_take,
                        .arg = &rights,
                        .what = "access",
                        .path = path};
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
    err = call_master(fs, &call);
    if (err != GFS_OK) {
        free(rights.list);
        return err;
    }
    *ret_rights = rights.list;
    *ret_count = rights.count;
    return GFS_OK;
}
