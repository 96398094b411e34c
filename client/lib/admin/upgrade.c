/* The state of an upgrade, and finishing it. */

#include "client/lib/reply/reply_module.h"
#include "gfs_upgrade.h"
#include "upgrade.pb-c.h"

static enum gfs_err call_upgrade(struct gfs *fs, enum gfs_msg type,
                                 struct gfs_upgrade_status *ret_status, size_t status_size)
{
    struct gfs_upgrade_status status = {0};
    Gfs__UpgradeRequest msg = GFS__UPGRADE_REQUEST__INIT;
    enum gfs_err err = reply_ask(fs, type, &msg.base, "upgrade", NULL, reply_upgrade, &status);
    if (err == GFS_OK) {
        copy_sized(ret_status, status_size, &status, sizeof(status));
    }
    if (err == GFS_ERR_VERSION) {
        return failure_set(GFS_ERR_UNSUPPORTED,
                           "the leading master runs an older release; upgrade it");
    }
    return err;
}

enum gfs_err gfs_upgrade_status(struct gfs *fs, struct gfs_upgrade_status *ret_status,
                                size_t status_size)
{
    return call_upgrade(fs, GFS_MSG_UPGRADE, ret_status, status_size);
}

enum gfs_err gfs_upgrade_finish(struct gfs *fs)
{
    return call_upgrade(fs, GFS_MSG_UPGRADE_FINISH, NULL, 0);
}
