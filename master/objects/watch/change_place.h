/*
 * change_place: the path of an event, and who may see it. Layer 5.
 *
 * Its directories may be gone by the time it is read, so an event keeps the permissions of those
 * that not everybody could list.
 */
#ifndef MASTER_CHANGE_PLACE_H
#define MASTER_CHANGE_PLACE_H

#include "master/fs/tree/tree.h"
#include "watch.pb-c.h"

#define CHANGE_RESTRICTIONS_MAX 16U /* an event with more is only for administrators */

struct change_place {
    char path[GFS_PATH_MAX_BYTES + 1];
    struct change_position {
        uint32_t path_bytes;
        uint32_t restriction_count;
        uint32_t last_restricted_bytes;
        uint64_t directory;
        bool is_cut; /* the path is too long, so this is a directory above */
    } at;
    struct change_restriction {
        Gfs__ChangeRestriction msg;
        uint64_t acl[ACL_ENTRIES_MAX];
    } restrictions[CHANGE_RESTRICTIONS_MAX];
    Gfs__ChangeRestriction *list[CHANGE_RESTRICTIONS_MAX];
};

/* Whether the entry is reachable, has the policy, and is not a part of a bucket's own storage. */
bool change_is_watched(const struct namespace *ns, const struct dentry *dentry);
/* The same for the contents of a directory whose parent is watched. */
bool change_is_watched_inside(const struct namespace *ns, const struct inode *dir);
void change_place_init(struct change_place *ret_place, const struct namespace *ns,
                       const struct dentry *dentry);
/* Goes from `dir` to a name in it. A NULL dir does not exist. To go back, restore place->at. */
void change_place_enter(struct change_place *place, const struct namespace *ns,
                        const struct inode *dir, struct path_name name);
/* The event borrows from the place. */
void change_place_fill(struct change_place *place, Gfs__ChangeEvent *inout_event);
/* Whether the user could then have found the name by listing, from a directory with a path that
 * long. */
bool change_was_visible(const Gfs__ChangeEvent *event, const struct ns_user *user,
                        size_t top_bytes);
/* By today's permissions, as far as its directories still exist. */
bool change_is_visible(const struct namespace *ns, const Gfs__ChangeEvent *event,
                       const struct ns_user *user, const struct inode *top, size_t top_bytes);

#endif
