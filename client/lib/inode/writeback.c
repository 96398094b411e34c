/* Sends the changes that have returned already, and reports their loss. Layer 6. */
#include <assert.h>
#include <stdio.h>
#include <string.h>
#include <unistd.h>

#include "client.h"
#include "inode.pb-c.h"
#include "releases.h"
#include "replay.h"
#include "writeback.pb-c.h"

/* ---- WRITEBACK ---- */

static void make_context(uint64_t session, const struct gfs_caller *caller, Gfs__Caller *ret_caller,
                         Gfs__Context *ret_context)
{
    gfs__context__init(ret_context);
    ret_context->session = session;
    if (caller != NULL) {
        gfs__caller__init(ret_caller);
        ret_caller->uid = caller->uid;
        ret_caller->gid = caller->gid;
        ret_caller->groups = (uint32_t *)caller->groups;
        ret_caller->n_groups = caller->group_count;
        ret_context->caller = ret_caller;
    }
}

static ProtobufCBinaryData pack(const ProtobufCMessage *msg)
{
    uint8_t *data = need_memory(protobuf_c_message_get_packed_size(msg) + 1);
    return (ProtobufCBinaryData){protobuf_c_message_pack(msg, data), data};
}

static ProtobufCBinaryData pack_link(const struct batch_change *change, Gfs__Context *context)
{
    Gfs__LinkRequest msg = GFS__LINK_REQUEST__INIT;
    msg.from_base = change->attr.inode;
    msg.to_base = change->dir;
    msg.to = call_bytes(change->name);
    msg.context = context;
    if (change->file != NULL) {
        context->handle = change->file->context->msg.handle;
        msg.unused_ns = change->attr.mtime_s * 1000000000 + change->attr.mtime_ns;
    }
    return pack(&msg.base);
}

static ProtobufCBinaryData pack_mkdir(const struct batch_change *change, Gfs__Context *context)
{
    Gfs__MkdirRequest msg = GFS__MKDIR_REQUEST__INIT;
    msg.base_inode = change->dir;
    msg.path = call_bytes(change->name);
    msg.mode = change->attr.mode & 07777;
    msg.mode_is_exact = true;
    msg.uid = change->attr.uid;
    msg.gid = change->attr.gid;
    msg.context = context;
    return pack(&msg.base);
}

static ProtobufCBinaryData pack_remove(const struct batch_change *change, Gfs__Context *context)
{
    Gfs__RemoveRequest msg = GFS__REMOVE_REQUEST__INIT;
    msg.base_inode = change->dir;
    msg.path = call_bytes(change->name);
    msg.directory = (change->which & GFS_REMOVE_DIR) != 0;
    msg.context = context;
    return pack(&msg.base);
}

static ProtobufCBinaryData pack_rename(const struct batch_change *change, Gfs__Context *context)
{
    Gfs__RenameRequest msg = GFS__RENAME_REQUEST__INIT;
    msg.from_base = change->dir;
    msg.from = call_bytes(change->name);
    msg.to_base = change->dir2;
    msg.to = call_bytes(change->name2);
    msg.context = context;
    return pack(&msg.base);
}

static ProtobufCBinaryData pack_setattr(const struct batch_change *change, Gfs__Context *context)
{
    Gfs__SetattrRequest msg = GFS__SETATTR_REQUEST__INIT;
    struct attr_times times;
    const char *invalid = attr_give_changes(&change->attr, change->which, &times, &msg);
    assert(invalid == NULL);
    msg.base_inode = change->attr.inode;
    msg.context = context;
    return pack(&msg.base);
}

struct packed_change {
    Gfs__DelegatedChange msg;
    Gfs__InodeGrant inodes;
};

static void pack_change(uint64_t session, const struct batch_change *change,
                        struct packed_change *ret_packed)
{
    Gfs__Caller caller;
    Gfs__Context context;
    make_context(session, change->caller, &caller, &context);
    Gfs__DelegatedChange *msg = &ret_packed->msg;
    gfs__delegated_change__init(msg);
    if (change->is_cancelled) {
        return;
    }
    msg->type = change->type;
    msg->time_ns = change->time_ns;
    switch (change->type) {
    case GFS_MSG_LINK:
        msg->request = pack_link(change, &context);
        break;
    case GFS_MSG_REMOVE:
        msg->request = pack_remove(change, &context);
        break;
    case GFS_MSG_RENAME:
        msg->request = pack_rename(change, &context);
        break;
    case GFS_MSG_SETATTR:
        msg->request = pack_setattr(change, &context);
        break;
    default:
        assert(change->type == GFS_MSG_MKDIR);
        msg->request = pack_mkdir(change, &context);
        msg->inodes = &ret_packed->inodes;
        gfs__inode_grant__init(msg->inodes);
        msg->inodes->first_inode = change->inodes.first_inode;
        msg->inodes->first_number = change->inodes.first_number;
        msg->inodes->proof =
            (ProtobufCBinaryData){sizeof(change->inodes.proof), (uint8_t *)change->inodes.proof};
    }
}

static enum gfs_err batch_take(void *arg, const ProtobufCMessage *msg)
{
    const Gfs__WritebackReply *reply = (const Gfs__WritebackReply *)msg;
    struct inode_batch *batch = arg;
    if (reply->n_granted > batch->wanted_count || reply->n_files > batch->change_count ||
        (reply->inodes != NULL && reply->inodes->proof.len != sizeof(batch->inodes.proof))) {
        return GFS_ERR_PROTO;
    }
    for (batch->file_count = 0; batch->file_count < reply->n_files; batch->file_count++) {
        if (attr_take_inode(reply->files[batch->file_count], &batch->files[batch->file_count]) !=
            GFS_OK) {
            return GFS_ERR_PROTO;
        }
    }
    batch->number = reply->number;
    batch->granted_count = reply->n_granted;
    for (size_t i = 0; i < reply->n_granted; i++) {
        const Gfs__DirectoryDelegation *dir = reply->granted[i];
        batch->granted[i] = (struct inode_dir_grant){
            .inode = dir->inode,
            .change = dir->change,
            .policies = dir->policies,
            .min_inode = dir->min_inode,
            .uid = dir->uid != UINT32_MAX ? dir->uid : geteuid(),
            .gid = dir->gid != UINT32_MAX ? dir->gid : getegid(),
            .is_removable = dir->is_removable,
            .may_chown = dir->may_chown,
        };
    }
    if (reply->inodes != NULL) {
        batch->inodes.first_inode = reply->inodes->first_inode;
        batch->inodes.first_number = reply->inodes->first_number;
        memcpy(batch->inodes.proof, reply->inodes->proof.data, sizeof(batch->inodes.proof));
    }
    snprintf(batch->refusal, sizeof(batch->refusal), "%s", reply->refusal);
    return GFS_OK;
}

static enum gfs_err send_batch(struct client_session *session, uint64_t sequence,
                               struct inode_batch *batch)
{
    struct packed_change packed[GFS_WRITEBACK_CHANGES_MAX];
    Gfs__DelegatedChange *changes[GFS_WRITEBACK_CHANGES_MAX];
    const size_t count = batch->change_count;
    for (size_t i = 0; i < count; i++) {
        pack_change(session->id, batch->changes[i], &packed[i]);
        changes[i] = &packed[i].msg;
    }
    struct context context = {.lease = &session->lease, .features = GFS_FEATURE_FORMAT_5};
    make_context(session->id, batch->caller, &context.caller, &context.msg);
    Gfs__WritebackRequest msg = GFS__WRITEBACK_REQUEST__INIT;
    msg.sequence = sequence;
    msg.first_number = batch->first_number;
    msg.changes = changes;
    msg.n_changes = batch->change_count;
    msg.returned = batch->returned;
    msg.n_returned = batch->returned_count;
    msg.returns_all = batch->returns_all;
    msg.wanted = batch->wanted;
    msg.n_wanted = batch->wanted_count;
    msg.wants_inodes = batch->wants_inodes;
    msg.context = &context.msg;
    const struct call call = {.type = GFS_MSG_WRITEBACK,
                              .msg = &msg.base,
                              .take = batch_take,
                              .arg = batch,
                              .what = "send changes",
                              .context = &context};
    enum gfs_err err = call_master(session->client->fs, &call);
    for (size_t i = 0; i < count; i++) {
        free(packed[i].msg.request.data);
    }
    return err;
}

enum gfs_err inode_write_back(struct gfs *fs, struct inode_batch *inout_batch)
{
    struct inode_client *client = inode_client_of(fs);
    assert(client != NULL && inout_batch->change_count <= GFS_WRITEBACK_CHANGES_MAX);
    pthread_mutex_lock(&client->lock);
    struct client_session *session = inode_client_session(client);
    uint64_t sequence = session != NULL ? ++session->last_number : 0;
    pthread_mutex_unlock(&client->lock);
    enum gfs_err err = GFS_ERR_SESSION_EXPIRED;
    if (session != NULL && (inout_batch->session == 0 || inout_batch->session == session->id)) {
        inout_batch->session = session->id;
        err = send_batch(session, sequence, inout_batch);
    } else {
        failure_set(err, "send changes: the session has ended");
    }
    pthread_mutex_lock(&client->lock);
    client_session_unref(session);
    pthread_mutex_unlock(&client->lock);
    return err;
}

/* ---- losses ---- */

void inode_watch_losses(struct gfs *fs, void (*lost)(void *arg, uint32_t count, const char *why),
                        void *arg)
{
    struct inode_client *client = inode_client_of(fs);
    assert(client != NULL);
    pthread_mutex_lock(&client->lock);
    client->changes_lost = lost;
    client->changes_lost_arg = arg;
    pthread_mutex_unlock(&client->lock);
}

void inode_note_lost_changes(struct gfs *fs, uint32_t count, const char *why)
{
    struct inode_client *client = inode_client_of(fs);
    pthread_mutex_lock(&client->lock);
    replay_note_loss(client, count, why);
    pthread_mutex_unlock(&client->lock);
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
