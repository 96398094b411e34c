#include "releases.h"

#include <assert.h>
#include <stdlib.h>
#include <sys/param.h>
#include <utlist.h>

#include "reclaim.h"
#include "save.h"

/* After so many closes of read-only files that are at most a delay apart, releases wait that long
 * for each other. A mount's always wait that long for a request that carries them. */
#define RUN_CLOSES       16U
#define RELEASE_DELAY_MS 10U

/* ---- sessions ---- */

static void free_handle(struct handle *handle)
{
    saved_remove(handle->session->client->saved, handle->saved);
    context_release(&handle->context);
    location_unref(handle->location);
    free(handle->proof.data);
    free(handle);
}

void releases_free(struct client_session *session, uint32_t most)
{
    for (uint32_t i = 0; i < most && session->released != NULL; i++) {
        struct handle *handle = session->released;
        DL_DELETE(session->released, handle);
        free_handle(handle);
    }
}

void client_session_unref(struct client_session *session)
{
    if (session != NULL && --session->refs == 0) {
        assert(session->has_ended && session->inodes == NULL);
        releases_free(session, UINT32_MAX);
        reclaim_parts_free(session->parts);
        free(session);
    }
}

void client_session_wake(struct client_session *session)
{
    if (!session->is_posted && !session->has_ended) {
        session->is_posted = true;
        session->refs++;
        loop_post(session->client->fs->loop, &session->task);
    }
}

void client_session_want_name_lease(struct client_session *session, uint64_t dir)
{
    uint64_t now_ms = loop_now_ms();
    uint64_t due_ms = renewal_due_ms(&session->name_lease, now_ms);
    renewal_want(&session->name_lease, dir, now_ms);
    if (renewal_due_ms(&session->name_lease, now_ms) < due_ms) {
        client_session_wake(session);
    }
}

/* ---- handles ---- */

static bool carries_releases(const struct client_session *session)
{
    return session->leader_takes_releases && inode_has_watcher(session->client);
}

void releases_add(struct handle *take_handle)
{
    struct client_session *session = take_handle->session;
    if (session->has_ended) {
        free_handle(take_handle);
        return;
    }
    uint64_t now_ms = loop_now_ms();
    if (carries_releases(session)) {
        /* The timer is armed for an earlier release_ms, unless that has passed. */
        bool is_armed = session->release_ms > now_ms;
        if (session->released == NULL) {
            session->release_ms = now_ms + RELEASE_DELAY_MS;
        }
        DL_APPEND(session->released, take_handle);
        if (!is_armed) {
            client_session_wake(session);
        }
        return;
    }
    bool goes_on = !take_handle->write && now_ms - session->closed_ms <= RELEASE_DELAY_MS;
    session->close_run = goes_on ? MIN(session->close_run + 1, RUN_CLOSES) : 0;
    session->closed_ms = now_ms;
    bool waits = session->close_run == RUN_CLOSES;
    bool goes_along = waits && session->released != NULL;
    DL_APPEND(session->released, take_handle);
    if (!goes_along) {
        session->release_ms = waits ? now_ms + RELEASE_DELAY_MS : 0;
        client_session_wake(session);
    }
}

void releases_carry(struct client_session *session, struct carried_releases *carried,
                    Gfs__Context *context)
{
    pthread_mutex_lock(&session->client->lock);
    while (session->released != NULL && session->releasing == 0 && carries_releases(session) &&
           context->n_released < CARRIED_RELEASES_MAX) {
        struct handle *handle = session->released;
        DL_DELETE(session->released, handle);
        DL_APPEND(carried->handles, handle);
        carried->numbers[context->n_released++] = handle->context.msg.handle;
    }
    pthread_mutex_unlock(&session->client->lock);
    context->released = carried->numbers;
}

void releases_end(struct carried_releases *carried, Gfs__Context *context, enum gfs_err err)
{
    if (carried->handles == NULL) {
        return;
    }
    struct inode_client *client = carried->handles->session->client;
    pthread_mutex_lock(&client->lock);
    for (struct handle *handle = carried->handles, *next; handle != NULL; handle = next) {
        next = handle->next;
        if (err == GFS_OK || err == GFS_ERR_NOT_FOUND) {
            free_handle(handle);
        } else {
            releases_add(handle);
        }
    }
    pthread_mutex_unlock(&client->lock);
    carried->handles = NULL;
    context->n_released = 0;
}

static void detach(struct handle *handle)
{
    struct open_inode *inode = handle->inode;
    if (handle->saved != NULL) {
        handle->saved->inode = 0;
    }
    struct lock_user **link = &inode->lock_users;
    while (*link != NULL) {
        struct lock_user *user = *link;
        if (user->handle == handle) {
            *link = user->next;
            save_free_user(user);
        } else {
            link = &user->next;
        }
    }
    DL_DELETE(inode->handles, handle);
    if (inode->handles == NULL) {
        assert(inode->caches == NULL && inode->lock_users == NULL);
        HASH_DEL(handle->session->inodes, inode);
        lock_set_release(&inode->locks);
        save_locks(handle);
        pthread_mutex_destroy(&inode->turn);
        free(inode);
    }
}

void handle_unref_locked(struct handle *handle)
{
    struct client_session *session = handle->session;
    if (--handle->refs == 0) {
        if (handle->inode != NULL) {
            detach(handle);
        }
        releases_add(handle);
        client_session_unref(session);
    }
}
