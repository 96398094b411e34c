#include "gateways.h"

#include "access_key.pb-c.h"
#include "client/lib/reply/reply_module.h"
#include "common/loop/loop.h"
#include "common/objects/objects.h"

void gateways_outlast_caches(void)
{
    clock_sleep_us(BUCKET_OUTLAST_US);
}

enum gfs_err gateways_check_rule(struct gfs *fs, const char *rule)
{
    uint32_t format = SHARING_FORMAT;
    enum gfs_err err = rule != NULL ? gfs_metadata_format(fs, &format) : GFS_OK;
    if (err == GFS_OK && format < SHARING_FORMAT) {
        return failure_set(GFS_ERR_UNSUPPORTED,
                           "release 0.4.0 would not fully enforce %s " GFS_UPGRADE_ADVICE, rule);
    }
    return err;
}

enum gfs_err gateways_find_user(struct gfs *fs, const char *name)
{
    Gfs__AccessKeyUserRequest msg = GFS__ACCESS_KEY_USER_REQUEST__INIT;
    msg.name = (char *)name;
    return newer_request(fs, GFS_MSG_ACCESS_KEY_USER, &msg.base, "user", NULL, "lookup of users",
                         NULL);
}
