/* The state of an upgrade, and finishing it. */
#include <stdio.h>

#include "blocked.h"
#include "client/lib/session/session.h"
#include "gfs_upgrade.h"
#include "upgrade.pb-c.h"

static enum gfs_err take_status(void *arg, const ProtobufCMessage *msg)
{
    const Gfs__UpgradeReply *reply = (const Gfs__UpgradeReply *)msg;
    struct gfs_upgrade_status *status = arg;
    status->is_finished = reply->is_finished;
    status->format = reply->format;
    status->newest_format = reply->newest_format;
    snprintf(status->obstacle, sizeof(status->obstacle), "%s", reply->obstacle);
    return GFS_OK;
}

static enum gfs_err call_upgrade(struct gfs *fs, enum gfs_msg type,
                                 struct gfs_upgrade_status *ret_status)
{
    Gfs__UpgradeRequest msg = GFS__UPGRADE_REQUEST__INIT;
    const struct call call = {
        .type = type, .msg = &msg.base, .what = "upgrade", .take = take_status, .arg = ret_status};
    enum gfs_err err = call_master(fs, &call);
    if (err == GFS_ERR_VERSION) {
        return failure_set(GFS_ERR_UNSUPPORTED,
                           "the leading master runs an older release; upgrade it");
    }
    return err;
}

enum gfs_err gfs_upgrade_status(struct gfs *fs, struct gfs_upgrade_status *ret_status,
                                size_t status_size)
{
    struct gfs_upgrade_status status = {0};
    enum gfs_err err = call_upgrade(fs, GFS_MSG_UPGRADE, &status);
    if (err == GFS_OK) {
        copy_sized(ret_status, status_size, &status, sizeof(status));
    }
    return err;
}

enum gfs_err gfs_upgrade_finish(struct gfs *fs)
{
    struct gfs_upgrade_status status;
    return call_upgrade(fs, GFS_MSG_UPGRADE_FINISH, &status);
}
