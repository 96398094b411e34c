/* See held_locks.h. Layer 6. */
#include "held_locks.h"

#include <stdlib.h>
#include <utlist.h>

#include "notify.h"
#include "save.h"

static bool has_user(const struct handle *handle, const struct lock_owner *owner)
{
    const struct lock_user *user = handle->inode->lock_users;
    while (user != NULL && (user->handle != handle || !lock_owners_equal(&user->owner, owner))) {
        user = user->next;
    }
    return user != NULL;
}

enum gfs_err held_locks_enter(struct open_inode *inode, const struct lock_range *range,
                              struct lock_user *take_user)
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
    notify_caches(inode);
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
