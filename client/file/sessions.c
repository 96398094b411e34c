/* Calls of gfs_inode.h for administrators: the sessions of all clients. */
#include <stdlib.h>

#include "client/session/session.h"
#include "gfs_inode.h"
#include "session.pb-c.h"

struct page {
    uint8_t *data; /* the packed reply */
    size_t len_bytes;
};

static enum gfs_err take_page(void *arg, const ProtobufCMessage *msg)
{
    struct page *page = arg;
    page->data = malloc(protobuf_c_message_get_packed_size(msg) + 1);
    if (page->data == NULL) {
        return GFS_ERR_NO_MEMORY;
    }
    page->len_bytes = protobuf_c_message_pack(msg, page->data);
    return GFS_OK;
}

/* A master of an older release does not know the request. */
static enum gfs_err call_sessions(struct gfs *fs, const struct call *call)
{
    enum gfs_err err = call_master(fs, call);
    return err == GFS_ERR_VERSION
               ? failure_set(GFS_ERR_UNSUPPORTED, "the master's release has no sessions")
               : err;
}

static enum gfs_err fetch_page(struct gfs *fs, uint64_t after, Gfs__SessionsReply **ret_reply)
{
    Gfs__SessionsRequest msg = GFS__SESSIONS_REQUEST__INIT;
    struct page page = {0};
    const struct call call = {.type = GFS_MSG_SESSIONS,
                              .msg = &msg.base,
                              .take = take_page,
                              .arg = &page,
                              .what = "sessions"};
    msg.after = after;
    enum gfs_err err = call_sessions(fs, &call);
    if (err != GFS_OK) {
        return err;
    }
    Gfs__SessionsReply *reply = gfs__sessions_reply__unpack(NULL, page.len_bytes, page.data);
    free(page.data);
    if (reply == NULL) {
        (void)failure_set(GFS_ERR_NO_MEMORY, "sessions: out of memory");
        return GFS_ERR_NO_MEMORY;
    }
    *ret_reply = reply;
    return GFS_OK;
}

static struct gfs_session_info info_of(const Gfs__SessionInfo *from)
{
    return (struct gfs_session_info){
        .struct_size = sizeof(struct gfs_session_info),
        .id = from->session,
        .user = from->user,
        .addr = from->addr,
        .name = from->name,
        .state = from->state,
        .opened_ms = from->opened_ms,
        .silent_ms = from->silent_ms,
        .pid = from->pid,
        .open_files = from->open_files,
        .locks = from->locks,
    };
}

enum gfs_err gfs_sessions(struct gfs *fs,
                          void (*each)(void *arg, const struct gfs_session_info *session),
                          void *arg)
{
    uint64_t after = 0;
    bool more = true;
    if (each == NULL) {
        return failure_set(GFS_ERR_INVAL, "sessions: the callback is missing");
    }
    while (more) {
        Gfs__SessionsReply *reply = NULL;
        uint64_t before = after;
        enum gfs_err err = fetch_page(fs, after, &reply);
        if (err != GFS_OK) {
            return err;
        }
        for (size_t i = 0; i < reply->n_sessions; i++) {
            const struct gfs_session_info info = info_of(reply->sessions[i]);
            each(arg, &info);
            after = info.id;
        }
        more = reply->more && after > before;
        gfs__sessions_reply__free_unpacked(reply, NULL);
    }
    return GFS_OK;
}

enum gfs_err gfs_evict(struct gfs *fs, uint64_t session)
{
    uint8_t id[GFS_UUID_BYTES];
    Gfs__EvictRequest msg = GFS__EVICT_REQUEST__INIT;
    const struct call call = {.type = GFS_MSG_EVICT, .msg = &msg.base, .what = "evict"};
    fs_make_id(fs, id);
    msg.session = session;
    msg.op_id = (ProtobufCBinaryData){.len = sizeof(id), .data = id};
    return call_sessions(fs, &call);
}
