/* Asks for early replies, and waits until those changes are durable. Layer 6. */
#include "client.h"
#include "releases.h"
#include "replay.h"

enum gfs_err inode_ask_early_replies(struct gfs *fs,
                                     void (*lost)(void *arg, uint32_t count, const char *why),
                                     void *arg)
{
    struct inode_client *client = inode_client_of(fs);
    if (client == NULL) {
        return failure_set(GFS_ERR_NO_MEMORY, "ask for early replies: out of memory");
    }
    pthread_mutex_lock(&client->lock);
    client->wants_early_replies = true;
    client->changes_lost = lost;
    client->changes_lost_arg = arg;
    pthread_mutex_unlock(&client->lock);
    return GFS_OK;
}

static enum gfs_err sync_take(void *arg, const ProtobufCMessage *msg)
{
    *(uint64_t *)arg = ((const Gfs__SyncReply *)msg)->durable;
    return GFS_OK;
}

/* A new leader answers only after the replay, so by then each change is durable or given up. */
enum gfs_err inode_sync_changes(struct gfs *fs)
{
    struct inode_client *client = inode_client_of(fs);
    if (client == NULL) {
        return GFS_OK;
    }
    pthread_mutex_lock(&client->lock);
    struct client_session *session = client->session;
    if (session == NULL || session->log.count == 0) {
        pthread_mutex_unlock(&client->lock);
        return GFS_OK;
    }
    session->refs++;
    pthread_mutex_unlock(&client->lock);

    uint64_t durable = 0;
    Gfs__SyncRequest msg = GFS__SYNC_REQUEST__INIT;
    msg.session = session->id;
    const struct context context = {.msg = GFS__CONTEXT__INIT, .lease = &session->lease};
    const struct call call = {.type = GFS_MSG_SYNC,
                              .msg = &msg.base,
                              .take = sync_take,
                              .arg = &durable,
                              .what = "sync",
                              .context = &context};
    enum gfs_err err = call_master(fs, &call);

    pthread_mutex_lock(&client->lock);
    replay_confirm(session, durable);
    if (err == GFS_ERR_SESSION_EXPIRED ||
        err == GFS_ERR_VERSION) { /* or the master was downgraded */
        replay_give_up(session, gfs_err_text(err));
    }
    if (session->log.count == 0) {
        err = GFS_OK;
    }
    client_session_unref(session);
    pthread_mutex_unlock(&client->lock);
    return err;
}

enum gfs_err inode_take_lost_changes(struct gfs *fs)
{
    struct inode_client *client = inode_client_of(fs);
    if (client == NULL) {
        return GFS_OK;
    }
    pthread_mutex_lock(&client->lock);
    bool has_lost = client->has_lost_changes;
    saved_remove(client->saved, client->saved_loss);
    client->saved_loss = NULL;
    client->has_lost_changes = false;
    pthread_mutex_unlock(&client->lock);
    return has_lost ? failure_set(GFS_ERR_IO, "sync: earlier changes may be lost") : GFS_OK;
}
