/* Calls of gfs_inode.h for administrators: the sessions of all clients. */
#include "client/lib/reply/reply_module.h"
#include "gfs_inode.h"
#include "session.pb-c.h"

#define FEATURE "sessions"

enum gfs_err gfs_sessions(struct gfs *fs,
                          void (*each)(void *arg, const struct gfs_session_info *session),
                          void *arg)
{
    Gfs__SessionsRequest msg = GFS__SESSIONS_REQUEST__INIT;
    bool more = true;
    if (each == NULL) {
        return failure_set(GFS_ERR_INVAL, "sessions: the callback is missing");
    }
    while (more) {
        Gfs__SessionsReply *reply = NULL;
        uint64_t before = msg.after;
        enum gfs_err err =
            newer_request(fs, GFS_MSG_SESSIONS, &msg.base, "sessions", NULL, FEATURE, &reply);
        if (err != GFS_OK) {
            return err;
        }
        for (size_t i = 0; i < reply->n_sessions; i++) {
            struct gfs_session_info info = {0};
            (void)reply_session(&info, &reply->sessions[i]->base); /* it only borrows */
            each(arg, &info);
            msg.after = info.id;
        }
        more = reply->more && msg.after > before;
        protobuf_c_message_free_unpacked(&reply->base, NULL);
    }
    return GFS_OK;
}

enum gfs_err gfs_evict(struct gfs *fs, uint64_t session)
{
    uint8_t id[GFS_UUID_BYTES];
    Gfs__EvictRequest msg = GFS__EVICT_REQUEST__INIT;
    msg.session = session;
    msg.op_id = fs_make_id(fs, id);
    return newer_request(fs, GFS_MSG_EVICT, &msg.base, "evict", NULL, FEATURE, NULL);
}
