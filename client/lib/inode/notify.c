#include "notify.h"

#include <stdlib.h>
#include <string.h>

#include "delegations.h"
#include "open_table.h"

/* If the application falls further behind, it is told to invalidate everything. */
#define NOTIFY_QUEUE_MAX 16384U

struct notice {
    struct job job;
    struct inode_client *client;
    struct gfs_invalidation what;
    char name[];
};

static const struct gfs_invalidation ALL = {.struct_size = sizeof(ALL), .data = true};

static void deliver_one(struct job *job)
{
    struct notice *notice = container_of(job, struct notice, job);
    struct inode_client *client = notice->client;
    pthread_mutex_lock(&client->lock);
    client->notice_count--;
    bool is_wanted = !client->is_stopping && !client->is_all_queued;
    pthread_mutex_unlock(&client->lock);
    if (is_wanted) {
        client->invalidate(client->invalidate_arg, &notice->what);
    }
    free(notice);
}

static void deliver_all(struct job *job)
{
    struct inode_client *client = container_of(job, struct inode_client, all_job);
    pthread_mutex_lock(&client->lock);
    client->is_all_queued = false;
    bool is_wanted = !client->is_stopping;
    pthread_mutex_unlock(&client->lock);
    if (is_wanted) {
        client->invalidate(client->invalidate_arg, &ALL);
    }
}

/* Nothing needs to be queued behind an invalidation of everything that has not begun. */
static bool may_queue(const struct inode_client *client)
{
    return client->invalidate != NULL && !client->is_stopping && !client->is_all_queued;
}

static bool is_watched_at_once(const struct inode_client *client)
{
    return inode_has_watcher(client) && !client->is_stopping;
}

static void queue_all(struct inode_client *client)
{
    if (is_watched_at_once(client)) {
        client->watcher.invalidate(client->watcher.arg, &ALL, 0);
    } else if (may_queue(client)) {
        client->is_all_queued = true;
        client->all_job.run = deliver_all;
        workers_post(&client->notifier, &client->all_job);
    }
}

/* The change may have been a truncation. */
static void notify_change(struct open_inode *inode)
{
    shared_caches_invalidate(inode);
    for (struct shared_cache *shared = inode->caches; shared != NULL; shared = shared->next) {
        if (shared->cache->writer != NULL) {
            writer_doubt_leases(shared->cache->writer);
        }
    }
}

void notify_data(struct client_session *session, uint64_t number)
{
    struct open_inode *inode;
    HASH_FIND(hh, session->inodes, &number, sizeof(number), inode);
    if (inode != NULL) {
        notify_change(inode);
    }
    session->data_changes++;
}

void notify_lease(struct client_session *session, uint64_t until_ms)
{
    const struct inode_client *client = session->client;
    if (until_ms == 0) {
        renewal_drop(&session->name_lease);
    }
    if (is_watched_at_once(client)) {
        client->watcher.leased(client->watcher.arg, until_ms, &session->name_lease.granted);
    }
}

void notify_one(struct client_session *session, const Gfs__Invalidation *invalidation)
{
    struct inode_client *client = session->client;
    if (invalidation->data) {
        notify_data(session, invalidation->inode);
    }
    if (invalidation->data || invalidation->name.len > 0) {
        notify_lease(session, 0);
        delegations_return(session, invalidation->inode);
    } else {
        delegations_note_change(session, invalidation->inode, invalidation->change);
    }
    if (invalidation->name.len == 2 && memcmp(invalidation->name.data, "/w", 2) == 0) {
        delegations_recall_locks(session, invalidation->inode);
        if (is_watched_at_once(client)) {
            client->watcher.recalled(client->watcher.arg, invalidation->inode);
        }
    }
    if (!may_queue(client) && !is_watched_at_once(client)) {
        return;
    }
    size_t name_bytes = invalidation->name.len;
    bool fits = client->notice_count < NOTIFY_QUEUE_MAX && name_bytes <= GFS_NAME_MAX_BYTES;
    struct notice *notice = fits ? calloc(1, sizeof(*notice) + name_bytes + 1) : NULL;
    if (notice == NULL) {
        queue_all(client);
        return;
    }
    notice->job.run = deliver_one;
    notice->client = client;
    notice->what.struct_size = sizeof(notice->what);
    notice->what.inode = invalidation->inode;
    notice->what.data = invalidation->data;
    notice->what.no_xattrs = invalidation->no_xattrs;
    /* "/" and "/w" only recall the name lease, or a delegation. */
    if (name_bytes > 0 && invalidation->name.data[0] != '/') {
        notice->what.name = memcpy(notice->name, invalidation->name.data, name_bytes);
    }
    if (is_watched_at_once(client)) {
        client->watcher.invalidate(client->watcher.arg, &notice->what, invalidation->change);
        free(notice);
        return;
    }
    client->notice_count++;
    workers_post(&client->notifier, &notice->job);
}

void notify_all(struct client_session *session)
{
    for (struct open_inode *inode = session->inodes; inode != NULL; inode = inode->hh.next) {
        notify_change(inode);
    }
    session->data_changes++;
    notify_lease(session, 0);
    delegations_return(session, 0);
    queue_all(session->client);
}
