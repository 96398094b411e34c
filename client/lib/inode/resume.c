/*
 * Takes over the session of a process that has died, from its records (save.h). Layer 6.
 *
 * The tables are rebuilt under the client's lock, because a new leader may ask for them at once.
 * Then the predecessor's writes are fenced, and only then is anything released.
 */
#include <assert.h>
#include <stdlib.h>
#include <string.h>
#include <sys/param.h>
#include <utlist.h>

#include "client.h"
#include "common/process/process.h"
#include "keepalive.h"
#include "locks.h"
#include "open_table.h"
#include "releases.h"
#include "replay.h"
#include "save.h"
#include "session.pb-c.h"

/* Each successor's numbers are above all earlier ones, so the master ignores late lock requests. */
#define TAKEOVER_SHIFT  40U
#define FENCE_FILES_MAX 4096U
#define FENCE_POLL_MS   20U

struct resumed {
    struct handle *handle;
    struct gfs_file *file;
    UT_hash_handle hh; /* by the handle's number */
};

struct takeover {
    struct inode_client *client;
    struct saved *saved;
    struct client_session *session; /* NULL: the predecessor had none */
    struct saved_client *record;    /* may be NULL */
    struct resumed *files;
};

static bool is_ours(const struct takeover *self, uint64_t session)
{
    return self->session != NULL && self->session->id == session;
}

/* ---- the tables; with the client's lock ---- */

static void restore_session(struct takeover *self)
{
    struct inode_client *client = self->client;
    struct saved_session *record = saved_next(self->saved, SAVED_SESSION, NULL);
    if (record == NULL) {
        return;
    }
    struct client_session *session =
        keepalive_start(client, record->id, (uint32_t)record->timeout_ms, 0);
    assert(session != NULL);
    session->lease.until_ms = loop_now_ms(); /* in jeopardy, until the master confirms it */
    session->last_number = ++record->takeovers << TAKEOVER_SHIFT;
    session->refs++;
    client->saved_session = record;
    client->session = self->session = session;
}

static void restore_file(struct takeover *self, struct saved_file *record)
{
    Gfs__Caller caller = GFS__CALLER__INIT;
    caller.uid = record->uid;
    caller.gid = record->gid;
    caller.groups = record->groups;
    caller.n_groups = record->group_count;
    struct handle *handle = need_memory(sizeof(*handle));
    *handle = (struct handle){.session = self->session,
                              .read = record->read,
                              .write = record->write,
                              .saved = record};
    enum gfs_err err = context_init(&handle->context, record->has_caller ? &caller : NULL);
    assert(err == GFS_OK);
    handle->context.lease = &self->session->lease;
    handle->context.msg.session = record->session;
    handle->context.msg.handle = record->handle;
    if (record->inode == 0) {
        releases_add(handle);
        return;
    }
    handle->proof.len = record->proof_bytes;
    handle->proof.data =
        memcpy(need_memory(record->proof_bytes), record->proof, record->proof_bytes);
    handle->refs = 1;
    self->session->refs++;
    err = handle_enter(handle, record->inode);
    assert(err == GFS_OK);
    struct resumed *resumed = need_memory(sizeof(*resumed));
    *resumed = (struct resumed){.handle = handle};
    HASH_ADD_KEYPTR(hh, self->files, &handle->context.msg.handle, sizeof(uint64_t), resumed);
}

/* NULL: the lock ends with the last handle of its file, or has ended with its session. */
static struct open_inode *inode_of(const struct takeover *self, const struct saved_lock *record)
{
    struct open_inode *inode = NULL;
    if (is_ours(self, record->session)) {
        HASH_FIND(hh, self->session->inodes, &record->inode, sizeof(record->inode), inode);
    }
    return inode;
}

static struct resumed *find_file(const struct takeover *self, uint64_t number)
{
    struct resumed *resumed;
    HASH_FIND(hh, self->files, &number, sizeof(number), resumed);
    return resumed;
}

static void restore_lock(struct open_inode *inode, struct saved_lock *record)
{
    const struct lock_range range = save_range_of(record);
    enum gfs_err err = lock_set_raise(&inode->locks, &range, UINT32_MAX);
    inode->saved_locks =
        (struct saved_lock **)reallocarray((void *)inode->saved_locks, inode->saved_lock_count + 1,
                                           sizeof(void *));
    assert(err == GFS_OK && inode->saved_locks != NULL);
    inode->saved_locks[inode->saved_lock_count++] = record;
}

static void restore_locks(struct takeover *self)
{
    for (struct saved_lock *at = NULL; (at = saved_next(self->saved, SAVED_LOCK, at)) != NULL;) {
        struct open_inode *inode = inode_of(self, at);
        if (inode != NULL) {
            restore_lock(inode, at);
        } else {
            saved_remove(self->saved, at);
        }
    }
    for (struct saved_lock *at = NULL;
         (at = saved_next(self->saved, SAVED_LOCK_USER, at)) != NULL;) {
        const struct resumed *file =
            is_ours(self, at->session) ? find_file(self, at->number) : NULL;
        if (file == NULL) {
            saved_remove(self->saved, at);
            continue;
        }
        struct lock_user *user = need_memory(sizeof(*user));
        *user = (struct lock_user){.owner = save_range_of(at).owner,
                                   .handle = file->handle,
                                   .saved = at};
        LL_PREPEND(file->handle->inode->lock_users, user);
    }
}

static void restore(struct takeover *self)
{
    struct inode_client *client = self->client;
    self->record = saved_next(self->saved, SAVED_CLIENT, NULL);
    if (self->record != NULL) {
        client->ids = *self->record;
    } else {
        uint8_t random[GFS_UUID_BYTES];
        uuid_make(random);
        memcpy(client->ids.id_prefix, random, sizeof(client->ids.id_prefix));
        self->record =
            saved_add(self->saved, SAVED_CLIENT, &client->ids, sizeof(client->ids), NULL, 0);
    }
    restore_session(self);
    replay_restore(client, self->session);
    for (struct saved_file *at = NULL; (at = saved_next(self->saved, SAVED_FILE, at)) != NULL;) {
        if (is_ours(self, at->session)) {
            restore_file(self, at);
        } else {
            saved_remove(self->saved, at);
        }
    }
    restore_locks(self);
}

/* ---- what the predecessor had begun ---- */

static enum gfs_err fence_take(void *arg, const ProtobufCMessage *msg)
{
    *(bool *)arg = ((const Gfs__FenceReply *)msg)->done;
    return GFS_OK;
}

/* A master of an earlier release refuses it. An ended session is fenced anyway. */
static void fence_files(const struct takeover *self, const uint64_t *inodes, size_t count)
{
    struct client_session *session = self->session;
    Gfs__FenceRequest msg = GFS__FENCE_REQUEST__INIT;
    msg.session = session->id;
    msg.inodes = (uint64_t *)inodes;
    msg.n_inodes = count;
    msg.predecessor = (ProtobufCBinaryData){GFS_UUID_BYTES, self->client->ids.peer_id};
    pthread_mutex_lock(&self->client->lock);
    msg.number = ++session->last_number;
    pthread_mutex_unlock(&self->client->lock);
    bool is_done = false;
    const struct context context = {.msg = GFS__CONTEXT__INIT, .lease = &session->lease};
    const struct call call = {.type = GFS_MSG_FENCE,
                              .msg = &msg.base,
                              .take = fence_take,
                              .arg = &is_done,
                              .what = "fence writes",
                              .context = &context};
    while (session_lease_is_valid(&session->lease)) {
        enum gfs_err err = call_master(self->client->fs, &call);
        if (is_done || (err != GFS_OK && gfs_err_class(err) != GFS_ERR_CLASS_RETRY &&
                        !masters_is_fault(err))) {
            return;
        }
        call_sleep_ms(FENCE_POLL_MS);
    }
}

/* Has the master drop the ticket, and whatever our table lacks of the range. */
static void undo_request(struct descriptor *descriptor, const struct saved_lock *request)
{
    const struct lock_set *held = &descriptor->handle->inode->locks;
    struct lock_range rest = save_range_of(request);
    if (request->number != 0) {
        locks_undo(descriptor, &rest, request->number);
    }
    rest.mode = LOCK_MODE_NONE;
    for (uint32_t i = 0; i < held->count; i++) {
        const struct lock_range *range = &held->ranges[i];
        if (!lock_owners_equal(&range->owner, &rest.owner) || !lock_ranges_overlap(range, &rest)) {
            continue;
        }
        if (range->start > rest.start) {
            struct lock_range gap = rest;
            gap.end = range->start - 1;
            locks_undo(descriptor, &gap, 0);
        }
        if (range->mode == LOCK_MODE_SHARED) {
            locks_undo(descriptor, range, 0);
        }
        if (range->end >= rest.end) {
            return;
        }
        rest.start = range->end + 1;
    }
    locks_undo(descriptor, &rest, 0);
}

static void undo_requests(const struct takeover *self)
{
    for (struct saved_lock *at = NULL;
         (at = saved_next(self->saved, SAVED_LOCK_REQUEST, at)) != NULL;) {
        const struct open_inode *inode = inode_of(self, at);
        if (inode != NULL) {
            undo_request(descriptor_of(find_file(self, inode->handles->context.msg.handle)->file),
                         at);
        }
        saved_remove(self->saved, at);
    }
}

enum gfs_err inode_resume(struct gfs *fs, const struct inode_resume_args *args)
{
    struct takeover self = {.client = inode_client_of(fs), .saved = args->saved};
    if (self.client == NULL) {
        return failure_set(GFS_ERR_NO_MEMORY, "resume a session: out of memory");
    }
    pthread_mutex_lock(&self.client->lock);
    assert(self.client->session == NULL);
    self.client->saved = args->saved;
    self.client->session_pid = args->pid;
    restore(&self);
    pthread_mutex_unlock(&self.client->lock);

    for (struct resumed *at = self.files; at != NULL; at = at->hh.next) {
        enum gfs_err err =
            open_again(at->handle, at->handle->saved->chunk_size_bytes, 0, &at->file);
        assert(err == GFS_OK);
        writer_note_quota(at->file->cache->writer); /* its first write asks */
    }
    for (size_t i = 0; self.session != NULL && i <= args->written_count; i += FENCE_FILES_MAX) {
        fence_files(&self, args->written + i, MIN(args->written_count - i, FENCE_FILES_MAX));
    }
    if (self.record != NULL) {
        memcpy(self.record->peer_id, fs->client_id, GFS_UUID_BYTES);
    }
    undo_requests(&self);
    for (struct resumed *at = self.files; at != NULL; at = at->hh.next) {
        if (!args->claim(args->arg, at->handle->saved->tag, at->file)) {
            gfs_abandon(at->file);
        }
    }
    HASH_FREE_ALL(self.files);
    pthread_mutex_lock(&self.client->lock);
    client_session_unref(self.session);
    pthread_mutex_unlock(&self.client->lock);
    return GFS_OK;
}

void inode_tag_file(struct gfs_file *file, uint64_t tag)
{
    const struct descriptor *descriptor = descriptor_of(file);
    if (descriptor != NULL && descriptor->handle->saved != NULL) {
        descriptor->handle->saved->tag = tag;
    }
}
