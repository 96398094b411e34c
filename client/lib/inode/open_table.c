#define HASH_NONFATAL_OOM 1
#include "open_table.h"

#include <assert.h>
#include <stdlib.h>
#include <utlist.h>

#include "releases.h"
#include "save.h"

struct handle *handle_new(struct client_session *session, const Gfs__Caller *caller, int flags)
{
    struct handle *handle = calloc(1, sizeof(*handle));
    if (handle == NULL || context_init(&handle->context, caller) != GFS_OK) {
        free(handle);
        return NULL;
    }
    handle->session = session;
    handle->read = (flags & GFS_OPEN_READ) != 0;
    handle->write = (flags & GFS_OPEN_WRITE) != 0;
    handle->refs = 1;
    handle->context.lease = &session->lease;
    handle->context.msg.session = session->id;
    pthread_mutex_lock(&session->client->lock);
    handle->context.msg.handle = ++session->last_number;
    session->refs++;
    pthread_mutex_unlock(&session->client->lock);
    save_handle(handle);
    return handle;
}

void handle_unref(struct handle *handle)
{
    if (handle == NULL) {
        return;
    }
    struct inode_client *client = handle->session->client;
    pthread_mutex_lock(&client->lock);
    handle_unref_locked(handle);
    pthread_mutex_unlock(&client->lock);
}

uint64_t open_table_reclaims(struct client_session *session)
{
    pthread_mutex_lock(&session->client->lock);
    uint64_t reclaims = session->reclaims;
    pthread_mutex_unlock(&session->client->lock);
    return reclaims;
}

uint64_t open_table_data_changes(struct client_session *session)
{
    pthread_mutex_lock(&session->client->lock);
    uint64_t changes = session->data_changes;
    pthread_mutex_unlock(&session->client->lock);
    return changes;
}

static struct open_inode *find_or_add(struct client_session *session, uint64_t number)
{
    struct open_inode *inode;
    HASH_FIND(hh, session->inodes, &number, sizeof(number), inode);
    if (inode != NULL) {
        return inode;
    }
    inode = calloc(1, sizeof(*inode));
    if (inode == NULL) {
        return NULL;
    }
    inode->number = number;
    HASH_ADD(hh, session->inodes, number, sizeof(number), inode);
    if (inode->hh.tbl == NULL) {
        free(inode);
        return NULL;
    }
    pthread_mutex_init(&inode->turn, NULL);
    return inode;
}

enum gfs_err handle_enter(struct handle *handle, uint64_t inode)
{
    handle->inode = find_or_add(handle->session, inode);
    if (handle->inode == NULL) {
        return GFS_ERR_NO_MEMORY;
    }
    DL_APPEND(handle->inode->handles, handle);
    return GFS_OK;
}

enum gfs_err handle_attach(struct handle *handle, uint64_t inode, uint64_t reclaims)
{
    struct client_session *session = handle->session;
    enum gfs_err err = GFS_ERR_RECLAIM;
    pthread_mutex_lock(&session->client->lock);
    if (session->reclaims == reclaims) {
        err = handle_enter(handle, inode);
    }
    pthread_mutex_unlock(&session->client->lock);
    return err;
}

static struct handle *handle_ref(struct handle *handle)
{
    handle->refs++;
    return handle;
}

struct handle *handle_find(struct client_session *session, uint64_t inode,
                           const Gfs__Caller *caller)
{
    struct open_inode *open;
    pthread_mutex_lock(&session->client->lock);
    HASH_FIND(hh, session->inodes, &inode, sizeof(inode), open);
    struct handle *handle = NULL;
    for (struct handle *at = open != NULL ? open->handles : NULL; at != NULL; at = at->next) {
        if (at->idle_ms == 0 && (caller == NULL || at->context.caller.uid == caller->uid) &&
            (handle == NULL || (at->write && !handle->write))) {
            handle = at;
        }
    }
    if (handle != NULL) {
        handle_ref(handle);
    }
    pthread_mutex_unlock(&session->client->lock);
    return handle;
}

/* It has a writer from the start, since a later descriptor may need one. */
static enum gfs_err cache_add(struct handle *handle, const struct file_cache_args *args)
{
    struct shared_cache *shared = calloc(1, sizeof(*shared));
    if (shared == NULL) {
        return failure_set(GFS_ERR_NO_MEMORY, "open %s: out of memory", args->path);
    }
    struct file_cache_args own = *args;
    own.flags = GFS_OPEN_WRITE;
    own.context = &handle->context;
    enum gfs_err err = file_cache_new(handle->session->client->fs, &own, &shared->cache);
    if (err != GFS_OK) {
        free(shared);
        return err;
    }
    shared->session = handle->session;
    shared->inode = handle->inode;
    LL_PREPEND(handle->inode->caches, shared);
    return GFS_OK;
}

/* Reads move to the first handle that can only read. So a read that still uses for_both was begun
 * through a descriptor that is open for writing. */
static void cache_join(struct shared_cache *shared, struct handle *handle)
{
    struct handle **for_reads = handle->write ? &shared->for_both : &shared->for_read;
    if (handle->read && shared->for_read == NULL && *for_reads == NULL) {
        *for_reads = handle_ref(handle);
        reader_set_context(&shared->cache->reader, &handle->context);
    }
    if (handle->write && shared->for_write == NULL) {
        shared->for_write = handle_ref(handle);
        writer_set_context(shared->cache->writer, &handle->context);
    }
    shared->writers += handle->write;
    shared->refs++;
}

/* REQUIRES: the client's lock. */
static bool has_unused_writers(const struct shared_cache *shared)
{
    return shared->writers == 0 && shared->for_write != NULL && shared->for_read != NULL;
}

/* Writes that were abandoned keep the handles, because a reader's sync may still commit them. */
static void release_writers(struct shared_cache *shared)
{
    struct inode_client *client = shared->session->client;
    struct writer *writer = shared->cache->writer;
    struct handle *for_both = NULL;
    struct handle *for_write = NULL;
    if (!writer_lock_if_idle(writer)) {
        return;
    }
    pthread_mutex_lock(&client->lock);
    if (has_unused_writers(shared)) {
        writer_lose_write_access(writer, &shared->for_read->context);
        for_both = shared->for_both;
        for_write = shared->for_write;
        shared->for_both = shared->for_write = NULL;
    }
    pthread_mutex_unlock(&client->lock);
    writer_unlock_idle(writer);
    handle_unref(for_both);
    handle_unref(for_write);
}

/* Uncommitted bytes would fill disks unseen. The master protects the writers of other sessions. */
static void discard_uncommitted(struct shared_cache *shared)
{
    struct inode_client *client = shared->session->client;
    struct open_inode *inode = shared->inode;
    pthread_mutex_lock(&client->lock);
    bool is_alone = shared->writers == 0 && !inode->is_discarding;
    for (const struct shared_cache *other = inode->caches; other != NULL; other = other->next) {
        is_alone = is_alone && (other == shared || other->for_write == NULL);
    }
    inode->is_discarding |= is_alone;
    pthread_mutex_unlock(&client->lock);
    if (is_alone) {
        writer_discard(shared->cache->writer);
        pthread_mutex_lock(&client->lock);
        inode->is_discarding = false;
        pthread_cond_broadcast(&client->drained);
        pthread_mutex_unlock(&client->lock);
    }
}

void shared_caches_invalidate(struct open_inode *inode)
{
    for (struct shared_cache *shared = inode->caches; shared != NULL; shared = shared->next) {
        reader_invalidate(&shared->cache->reader);
    }
}

enum gfs_err shared_cache_get(struct handle *handle, const struct file_cache_args *args,
                              struct shared_cache **ret_shared)
{
    struct inode_client *client = handle->session->client;
    struct open_inode *inode = handle->inode;
    enum gfs_err err = GFS_OK;
    bool is_unused = false;
    pthread_mutex_lock(&client->lock);
    while (handle->write && inode->is_discarding) {
        pthread_cond_wait(&client->drained, &client->lock);
    }
    if (inode->caches == NULL || writer_has_failed(inode->caches->cache->writer)) {
        err = cache_add(handle, args);
    }
    if (err == GFS_OK) {
        assert(inode->caches != NULL);
        /* Also a new one: an invalidation may have overtaken the reply that `args` is from. */
        shared_caches_invalidate(inode);
        cache_join(inode->caches, handle);
        is_unused = has_unused_writers(inode->caches); /* another call has kept the cache alive */
        *ret_shared = inode->caches;
    }
    pthread_mutex_unlock(&client->lock);
    if (is_unused) {
        release_writers(*ret_shared);
    }
    return err;
}

void shared_cache_close(struct shared_cache *shared, const struct handle *handle)
{
    struct inode_client *client = shared->session->client;
    pthread_mutex_lock(&client->lock);
    assert(shared->writers >= handle->write);
    shared->writers -= handle->write;
    bool is_unused = shared->refs > 1 && has_unused_writers(shared);
    pthread_mutex_unlock(&client->lock);
    if (handle->write && writer_has_failed(shared->cache->writer)) {
        discard_uncommitted(shared);
    }
    if (is_unused) {
        release_writers(shared);
    }
    shared_cache_unref(shared);
}

void shared_cache_locate(struct shared_cache *shared, const struct locations_reply *locations,
                         uint64_t data_changes, uint64_t commits)
{
    struct client_session *session = shared->session;
    struct file_cache *cache = shared->cache;
    pthread_mutex_lock(&session->client->lock);
    /* Whatever else the writer has done, it may have done since the reply. */
    if (session->data_changes == data_changes && writer_generation(cache->writer) == commits) {
        reader_accept(&cache->reader, locations, commits);
    }
    pthread_mutex_unlock(&session->client->lock);
}

struct shared_cache *shared_cache_find(struct inode_client *client, uint64_t inode)
{
    struct open_inode *open = NULL;
    struct shared_cache *shared = NULL;
    pthread_mutex_lock(&client->lock);
    if (client->session != NULL && session_lease_is_valid(&client->session->lease)) {
        HASH_FIND(hh, client->session->inodes, &inode, sizeof(inode), open);
    }
    if (open != NULL && open->caches != NULL) {
        shared = open->caches;
        shared->refs++;
    }
    pthread_mutex_unlock(&client->lock);
    return shared;
}

bool open_table_closed_since(struct inode_client *client, uint64_t inode, uint64_t since_us)
{
    pthread_mutex_lock(&client->lock);
    bool has_closed = client->closed_commit_us[inode % CLOSED_COMMIT_SLOTS] >= since_us;
    pthread_mutex_unlock(&client->lock);
    return has_closed;
}

bool open_table_is_empty(struct inode_client *client)
{
    pthread_mutex_lock(&client->lock);
    bool is_empty = client->session == NULL || client->session->inodes == NULL;
    pthread_mutex_unlock(&client->lock);
    return is_empty;
}

void shared_cache_unref(struct shared_cache *shared)
{
    if (shared == NULL) {
        return;
    }
    struct inode_client *client = shared->session->client;
    pthread_mutex_lock(&client->lock);
    bool is_last = --shared->refs == 0;
    if (is_last) {
        uint64_t *slot = &client->closed_commit_us[shared->inode->number % CLOSED_COMMIT_SLOTS];
        uint64_t committed_us = writer_committed_us(shared->cache->writer);
        *slot = committed_us > *slot ? committed_us : *slot;
        shared->session->data_changes += writer_generation(shared->cache->writer) != 0;
        LL_DELETE(shared->inode->caches, shared);
    }
    pthread_mutex_unlock(&client->lock);
    if (is_last) {
        if (writer_was_refused(shared->cache->writer)) {
            discard_uncommitted(shared);
        }
        file_cache_free(shared->cache);
        handle_unref(shared->for_read);
        handle_unref(shared->for_write);
        handle_unref(shared->for_both);
        free(shared);
    }
}

enum gfs_err shared_caches_sync(struct descriptor *descriptor)
{
    enum gfs_err err = gfs_sync(&descriptor->file);
    struct shared_cache *current =
        shared_cache_find(descriptor->handle->session->client, descriptor->file.inode);
    if (current != NULL && current != descriptor->shared && err != GFS_ERR_SESSION_EXPIRED) {
        enum gfs_err current_err = writer_sync(current->cache->writer);
        err = current_err != GFS_OK ? current_err : err;
    }
    shared_cache_unref(current);
    return err;
}
