#include "delegations.h"

#include <assert.h>
#include <string.h>
#include <utlist.h>

#include "releases.h"

#define IDLE_MAX    20000U
#define IDLE_MAX_MS 600000U

static void end_idling(struct handle *handle)
{
    struct delegations *all = &handle->session->delegations;
    assert(handle->idle_ms != 0 && all->idle_count > 0);
    DL_DELETE2(all->idle, handle, prev_idle, next_idle);
    all->idle_count--;
    handle->idle_ms = 0;
}

/* It may free the handle, and with the last one its inode. */
static void give_up(struct handle *handle)
{
    handle->delegated_change = 0;
    if (handle->idle_ms != 0) {
        end_idling(handle);
        handle_unref_locked(handle);
    }
}

static struct handle *handles_of(const struct client_session *session, uint64_t number)
{
    struct open_inode *inode;
    HASH_FIND(hh, session->inodes, &number, sizeof(number), inode);
    return inode != NULL ? inode->handles : NULL;
}

/* ---- granting and using ---- */

uint64_t delegations_returns(struct client_session *session)
{
    pthread_mutex_lock(&session->client->lock);
    uint64_t returns = session->delegations.returns;
    pthread_mutex_unlock(&session->client->lock);
    return returns;
}

void delegations_accept(struct handle *handle, uint64_t epoch, uint64_t change, uint64_t returns)
{
    struct client_session *session = handle->session;
    pthread_mutex_lock(&session->client->lock);
    if (session->delegations.returns == returns && epoch >= session->delegations.epoch) {
        delegations_note_epoch(session, epoch);
        handle->delegated_change = change;
    }
    pthread_mutex_unlock(&session->client->lock);
}

static bool is_of(const struct handle *handle, const struct gfs_caller *caller)
{
    const Gfs__Caller *own = handle->context.msg.caller;
    if (own == NULL || caller == NULL) {
        return own == NULL && caller == NULL;
    }
    return own->uid == caller->uid && own->gid == caller->gid &&
           own->n_groups == caller->group_count &&
           (own->n_groups == 0 ||
            memcmp(own->groups, caller->groups, own->n_groups * sizeof(*own->groups)) == 0);
}

void delegations_close(struct handle *take_handle)
{
    struct client_session *session = take_handle->session;
    struct inode_client *client = session->client;
    struct delegations *all = &session->delegations;
    pthread_mutex_lock(&client->lock);
    if (take_handle->delegated_change == 0 || session->has_ended) {
        handle_unref_locked(take_handle);
    } else {
        take_handle->idle_ms = loop_now_ms();
        DL_APPEND2(all->idle, take_handle, prev_idle, next_idle);
        if (++all->idle_count > IDLE_MAX) {
            give_up(all->idle);
        }
    }
    pthread_mutex_unlock(&client->lock);
}

struct handle *delegations_take(struct inode_client *client, uint64_t inode, uint64_t change,
                                const struct gfs_caller *caller)
{
    pthread_mutex_lock(&client->lock);
    struct client_session *session = client->session;
    struct handle *handle = session != NULL ? handles_of(session, inode) : NULL;
    while (handle != NULL && (handle->idle_ms == 0 || !is_of(handle, caller))) {
        handle = handle->next;
    }
    if (handle != NULL) {
        client_session_want_name_lease(session, inode);
        if (handle->delegated_change == change && session->delegations.is_leased &&
            loop_now_ms() < session->name_lease.until_ms) {
            end_idling(handle);
        } else {
            give_up(handle);
            handle = NULL;
        }
    }
    pthread_mutex_unlock(&client->lock);
    return handle;
}

/* ---- ending ---- */

void delegations_note_change(struct client_session *session, uint64_t inode, uint64_t change)
{
    for (struct handle *handle = handles_of(session, inode), *next; handle != NULL; handle = next) {
        next = handle->next;
        if (handle->delegated_change != change) {
            give_up(handle);
        }
    }
}

void delegations_return(struct client_session *session, uint64_t inode)
{
    session->delegations.returns++;
    if (inode != 0) {
        delegations_note_change(session, inode, 0);
        return;
    }
    for (struct open_inode *open = session->inodes, *next; open != NULL; open = next) {
        next = open->hh.next;
        delegations_note_change(session, open->number, 0);
    }
    assert(session->delegations.idle == NULL);
}

void delegations_note_epoch(struct client_session *session, uint64_t epoch)
{
    struct delegations *all = &session->delegations;
    if (all->epoch != 0 && epoch > all->epoch) {
        delegations_return(session, 0);
    }
    all->epoch = max_u64(all->epoch, epoch);
}

void delegations_expire(struct client_session *session, uint64_t now_ms)
{
    const struct delegations *all = &session->delegations;
    while (all->idle != NULL && now_ms >= all->idle->idle_ms + IDLE_MAX_MS) {
        give_up(all->idle);
    }
}
