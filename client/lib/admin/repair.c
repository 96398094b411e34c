/* The call of gfs.h for the status of re-replication. */
#include <stdlib.h>

#include "client/lib/reply/reply_module.h"
#include "repair.pb-c.h"

struct repair_answer {
    struct gfs_repair *repair;
    struct gfs_blocked blocked;
    struct gfs_repair_limit limit;
};

static enum gfs_err repair_take(void *arg, const ProtobufCMessage *msg)
{
    const Gfs__RepairReply *reply = (const Gfs__RepairReply *)msg;
    struct repair_answer *answer = arg;
    COPY_TEXT(answer->limit.name, reply->limited_by);
    blocked_add(&answer->blocked, reply->blocked);
    return reply_repair((void *)&answer->repair, msg);
}

enum gfs_err gfs_repair_status(struct gfs *fs, struct gfs_repair **ret_repair)
{
    return gfs_repair_status_blocked(fs, ret_repair, NULL, 0);
}

enum gfs_err gfs_repair_status_blocked(struct gfs *fs, struct gfs_repair **ret_repair,
                                       struct gfs_blocked *ret_blocked, size_t blocked_size)
{
    return gfs_repair_status_limit(fs, ret_repair, ret_blocked, blocked_size, NULL, 0);
}

enum gfs_err gfs_repair_status_limit(struct gfs *fs, struct gfs_repair **ret_repair,
                                     struct gfs_blocked *ret_blocked, size_t blocked_size,
                                     struct gfs_repair_limit *ret_limit, size_t limit_size)
{
    Gfs__RepairRequest msg = GFS__REPAIR_REQUEST__INIT;
    struct repair_answer answer = {0};
    enum gfs_err err =
        reply_ask(fs, GFS_MSG_REPAIR, &msg.base, "repair", NULL, repair_take, &answer);
    if (err != GFS_OK) {
        free(answer.repair);
        return err;
    }
    *ret_repair = answer.repair;
    copy_sized(ret_blocked, blocked_size, &answer.blocked, sizeof(answer.blocked));
    copy_sized(ret_limit, limit_size, &answer.limit, sizeof(answer.limit));
    return GFS_OK;
}
