/* See held_locks.h. Layer 6. */
#include "held_locks.h"

#include <stdlib.h>
#include <utlist.h>

#include "delegations.h"
#include "open_table.h"
#include "reclaim.h"
#include "releases.h"
#include "save.h"

static bool has_user(const struct handle *handle, const struct lock_owner *owner)
{
    const struct lock_user *user = handle->inode->lock_users;
    while (user != NULL && (user->handle != handle || !lock_owners_equal(&user->owner, owner))) {
        user = user->next;
    }
    return user != NULL;
}

static bool is_delegated(const struct handle *handle, const struct lock_range *range)
{
    struct session_lease *lease = &handle->session->lease;
    return delegations_covers_lock(handle->inode, range) && session_lease_is_valid(lease) &&
           !session_lease_in_jeopardy(lease);
}

bool held_locks_may_take(const struct handle *handle, const struct lock_range *range, bool waits,
                         bool *ret_is_granted)
{
    bool has_access =
        range->owner.flock || (range->mode == LOCK_MODE_SHARED ? handle->read : handle->write);
    if (!has_access || !is_delegated(handle, range)) {
        return false;
    }
    *ret_is_granted = lock_set_conflict(&handle->inode->locks, range, NULL) == NULL;
    return *ret_is_granted || !waits;
}

bool held_locks_test(const struct handle *handle, const struct lock_range *range,
                     struct gfs_lock *ret_conflict)
{
    pthread_mutex_lock(&handle->session->client->lock);
    bool is_known = is_delegated(handle, range);
    const struct lock_range *other =
        is_known ? lock_set_conflict(&handle->inode->locks, range, NULL) : NULL;
    if (other != NULL) {
        Gfs__Lock lock;
        reclaim_describe_lock(handle->inode->number, other, &lock);
        lock.session = handle->session->id;
        *ret_conflict = attr_take_lock(&lock);
    }
    pthread_mutex_unlock(&handle->session->client->lock);
    return is_known;
}

enum gfs_err held_locks_enter(struct open_inode *inode, const struct lock_range *range,
                              struct lock_user *take_user, bool is_local,
                              struct inode_extras *extras)
{
    enum gfs_err err = lock_set_raise(&inode->locks, range, LOCK_SET_MAX);

    const struct handle *handle = take_user->handle;
    if (err == GFS_OK && !has_user(handle, &range->owner)) {
        take_user->saved = save_lock(handle, SAVED_LOCK_USER, range, handle->context.msg.handle);
        LL_PREPEND(inode->lock_users, take_user);
    } else {
        free(take_user);
    }
    save_locks(handle);
    if (is_local) {
        client_session_want_name_lease(handle->session, inode->number);
    }
    if (!is_local || !delegations_is_leased(handle->session)) {
        shared_caches_invalidate(inode);
    } else if (extras != NULL) {
        extras->is_local = true;
    }
    return err;
}

void held_locks_forget_user(struct open_inode *inode, const struct lock_owner *owner)
{
    const struct lock_range any = {.owner = *owner, .end = LOCK_LAST_END};
    if (lock_set_holds_above(&inode->locks, &any)) {
        return;
    }
    struct lock_user **link = &inode->lock_users;
    while (*link != NULL) {
        struct lock_user *user = *link;
        if (lock_owners_equal(&user->owner, owner)) {
            *link = user->next;
            save_free_user(user);
        } else {
            link = &user->next;
        }
    }
}

/* A kernel names the owner of an OFD lock by an address that it reuses, and its release of the
 * earlier file may arrive at any time. So on a mount, locks last until the owner's last file. */
bool held_locks_outlast_file(const struct handle *handle, const struct lock_owner *owner)
{
    const struct lock_user *user = handle->inode->lock_users;
    while (user != NULL && !lock_owners_equal(&user->owner, owner)) {
        user = user->next;
    }
    return user != NULL && !owner->flock && inode_has_watcher(handle->session->client);
}

bool held_locks_is_downgrade(const struct handle *handle, const struct lock_range *range)
{
    const struct lock_set *locks = &handle->inode->locks;
    if (range->mode != LOCK_MODE_SHARED || !handle->read || !has_user(handle, &range->owner)) {
        return false;
    }
    for (uint32_t i = 0; i < locks->count; i++) {
        const struct lock_range *held = &locks->ranges[i];
        if (lock_owners_equal(&held->owner, &range->owner) && held->mode == LOCK_MODE_EXCLUSIVE &&
            held->start <= range->start && range->end <= held->end) {
            return true;
        }
    }
    return false;
}
