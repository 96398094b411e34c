#include "newer_call.h"

#include <string.h>

#include "common/pack/pack.h"

enum gfs_err newer_call(struct gfs *fs, const struct call *call, const char *feature)
{
    enum gfs_err err = call_master(fs, call);
    return err == GFS_ERR_VERSION
               ? failure_set(GFS_ERR_UNSUPPORTED, "the master's release has no %s", feature)
               : err;
}

static enum gfs_err take_copy(void *arg, const ProtobufCMessage *msg)
{
    ProtobufCMessage *copy = pack_copy(msg);
    if (copy == NULL) {
        return GFS_ERR_NO_MEMORY;
    }
    *(ProtobufCMessage **)arg = copy;
    return GFS_OK;
}

enum gfs_err newer_call_copy(struct gfs *fs, const struct call *call, const char *feature,
                             void *ret_reply)
{
    struct call copying = *call;
    copying.take = ret_reply != NULL ? take_copy : NULL;
    copying.arg = ret_reply;
    return newer_call(fs, &copying, feature);
}

enum gfs_err newer_request(struct gfs *fs, enum gfs_msg type, const ProtobufCMessage *msg,
                           const char *what, const char *path, const char *feature, void *ret_reply)
{
    const struct call call = {.type = type, .msg = msg, .what = what, .path = path};
    return newer_call_copy(fs, &call, feature, ret_reply);
}

enum gfs_err newer_ask(struct gfs *fs, enum gfs_msg type, const ProtobufCMessage *msg,
                       const char *feature, void *ret_reply)
{
    return newer_request(fs, type, msg, feature, NULL, feature, ret_reply);
}

const char *newer_detail(enum gfs_err err)
{
    const char *text = strstr(gfs_last_error(), gfs_err_text(err));
    const char *detail = text != NULL ? text + strlen(gfs_err_text(err)) : "";
    return strncmp(detail, ": ", 2) == 0 ? detail + 2 : gfs_last_error();
}
