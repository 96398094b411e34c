#include "access.h"

#include "entries.h"
#include "inode.h"

#define MAY_READ   4u
#define MAY_WRITE  2u
#define MAY_SEARCH 1u

bool ns_owns(const struct namespace *ns, const struct ns_user *user, const struct inode *inode)
{
    return user->ids == NULL || ns->owners[inode->owner].uid == auth_uid(user->ids);
}

/* ACL check for a non-owner: the user's own entry decides, else any matching group entry. */
static bool list_may(const struct ns_owner *owner, const struct auth_ids *ids, uint32_t mode,
                     unsigned rights)
{
    unsigned mask = mode >> 3;
    bool is_in_group = false;
    for (uint32_t i = 0; i < owner->acl->count; i++) {
        uint64_t entry = owner->acl->entries[i];
        unsigned kind = acl_kind(entry);
        bool grants = (acl_rights(entry) & mask & rights) == rights;
        uint32_t gid = kind == ACL_GROUP ? owner->gid : acl_id(entry);
        if (kind == ACL_USER && acl_id(entry) == auth_uid(ids)) {
            return grants;
        }
        if ((kind == ACL_GROUP || kind == ACL_NAMED_GROUP) && auth_has_gid(ids, gid)) {
            if (grants) {
                return true;
            }
            is_in_group = true;
        }
    }
    return !is_in_group && (mode & rights) == rights;
}

/* Checks this inode only. The user's first matching class decides, even if a later one allows
 * more. */
static bool may(const struct namespace *ns, const struct ns_user *user, const struct inode *inode,
                unsigned rights)
{
    if (user->ids == NULL) {
        return true;
    }
    const struct ns_owner *owner = &ns->owners[inode->owner];
    bool owns = ns_owns(ns, user, inode);
    if (!owns && owner->acl != NULL && (acl_kind(owner->acl->entries[0]) & ACL_DEFAULT) == 0) {
        return list_may(owner, user->ids, inode->mode, rights);
    }
    unsigned shift = owns ? 6 : auth_has_gid(user->ids, owner->gid) ? 3 : 0;
    return (inode->mode >> shift & rights) == rights;
}

static bool may_change(const struct namespace *ns, const struct ns_user *user,
                       const struct inode *dir)
{
    return may(ns, user, dir, MAY_WRITE | MAY_SEARCH);
}

/* Access to the contents: a file's bytes or a directory's names. */
static bool may_hold(const struct namespace *ns, const struct ns_user *user,
                     const struct inode *inode, unsigned right)
{
    return inode->is_dir ? may(ns, user, inode, right | MAY_SEARCH)
                         : ns_owns(ns, user, inode) || may(ns, user, inode, right);
}

/* All directories above it may be searched. The top of what was removed has none. */
static bool may_reach(const struct namespace *ns, const struct ns_user *user,
                      const struct inode *inode)
{
    const struct inode *dir = inode;
    while ((dir = inode_at(ns, dir->parent)) != NULL) {
        if (!may(ns, user, dir, MAY_SEARCH)) {
            return false;
        }
    }
    return true;
}

static bool is_kept_by_sticky(const struct namespace *ns, const struct ns_user *user,
                              const struct inode *dir, const struct inode *inode)
{
    return (dir->mode & NS_MODE_STICKY) != 0 && !ns_owns(ns, user, inode) &&
           !ns_owns(ns, user, dir);
}

bool ns_may_search(const struct namespace *ns, const struct ns_user *user, const struct inode *dir)
{
    return may(ns, user, dir, MAY_SEARCH);
}

bool ns_may_take(const struct namespace *ns, const struct ns_user *user, const struct inode *inode)
{
    const struct inode *dir = inode_at(ns, inode->parent);
    return dir == NULL || (may_change(ns, user, dir) && !is_kept_by_sticky(ns, user, dir, inode));
}

bool ns_could_take(const struct namespace *ns, const struct ns_user *user, const struct inode *dir,
                   const struct inode *inode)
{
    dir = dir != NULL ? dir : inode_at(ns, inode->parent);
    return dir == NULL || ns_owns(ns, user, dir) ||
           (may_change(ns, user, dir) && !is_kept_by_sticky(ns, user, dir, inode));
}

bool ns_may_see(const struct namespace *ns, const struct ns_user *user, const struct inode *inode)
{
    const struct inode *top = inode;
    if (user->ids == NULL || !ns_is_kept(ns, inode)) {
        return may_reach(ns, user, inode);
    }
    while (top->parent != 0) {
        top = inode_at(ns, top->parent);
    }
    return ns_owns(ns, user, top) && may_reach(ns, user, inode);
}

bool ns_may_list(const struct namespace *ns, const struct ns_user *user, const struct inode *top,
                 const struct inode *inode)
{
    const struct inode *dir = inode;
    while (user->ids != NULL && dir != top && (dir = inode_at(ns, dir->parent)) != NULL) {
        if (!may(ns, user, dir, MAY_READ)) {
            return false;
        }
    }
    return ns_may_see(ns, user, inode);
}

/* ---- paths --------------------------------------------------------------------------------- */

/* How far a path leads, with the rights to go there. */
struct walk {
    struct inode *dir;   /* the last directory that was gone into; NULL: none */
    struct inode *inode; /* what is there; NULL: nothing has this name */
    size_t dir_bytes;    /* of the path */
    size_t bytes;
};

static enum gfs_err deny(struct ns_denial *ret_denial, const char *what, size_t path_bytes)
{
    *ret_denial = (struct ns_denial){what, path_bytes};
    return GFS_ERR_ACCESS;
}

static enum gfs_err go(const struct namespace *ns, const struct ns_user *user, struct path *path,
                       struct walk *ret_walk, struct ns_denial *ret_denial)
{
    struct walk walk = {.inode = inode_at(ns, ns->root)};
    struct path_name name;
    while (walk.inode != NULL && walk.inode->is_dir && path_next(path, &name)) {
        if (!may(ns, user, walk.inode, MAY_SEARCH)) {
            return deny(ret_denial, "search", walk.bytes);
        }
        walk.dir = walk.inode;
        walk.dir_bytes = walk.bytes;
        walk.bytes = (size_t)(name.data + name.len_bytes - path->data);
        walk.inode = entries_find(ns, walk.dir, &name);
    }
    *ret_walk = walk;
    return GFS_OK;
}

static enum gfs_err check_names(const struct namespace *ns, const struct ns_user *user,
                                const struct walk *walk, struct ns_denial *ret_denial)
{
    if (walk->dir == NULL) {
        return GFS_OK;
    }
    if (!may_change(ns, user, walk->dir)) {
        return deny(ret_denial, "write to", walk->dir_bytes);
    }
    if (walk->inode != NULL && is_kept_by_sticky(ns, user, walk->dir, walk->inode)) {
        return deny(ret_denial, "own", walk->bytes);
    }
    return GFS_OK;
}

static enum gfs_err check_deed(const struct namespace *ns, const struct ns_user *user,
                               const struct walk *walk, enum ns_deed deed,
                               struct ns_denial *ret_denial)
{
    bool is_there = walk->inode != NULL;
    switch (deed) {
    case NS_DEED_FIND:
        return GFS_OK;
    case NS_DEED_READ:
        return !is_there || may_hold(ns, user, walk->inode, MAY_READ)
                   ? GFS_OK
                   : deny(ret_denial, "read", walk->bytes);
    case NS_DEED_WRITE:
        return !is_there ? check_names(ns, user, walk, ret_denial)
               : may_hold(ns, user, walk->inode, MAY_WRITE)
                   ? GFS_OK
                   : deny(ret_denial, "write to", walk->bytes);
    case NS_DEED_MAKE:
        return is_there ? GFS_OK : check_names(ns, user, walk, ret_denial);
    case NS_DEED_PLACE:
        return check_names(ns, user, walk, ret_denial);
    case NS_DEED_TAKE:
        return is_there ? check_names(ns, user, walk, ret_denial) : GFS_OK;
    case NS_DEED_OWN:
        return !is_there || ns_owns(ns, user, walk->inode) ? GFS_OK
                                                           : deny(ret_denial, "own", walk->bytes);
    }
    return deny(ret_denial, "own", walk->bytes);
}

enum gfs_err ns_access(const struct namespace *ns, const struct ns_user *user, const void *path,
                       size_t path_bytes, enum ns_deed deed, struct ns_denial *ret_denial)
{
    struct path walked;
    struct walk walk;
    if (user->ids == NULL || path_init(&walked, path, path_bytes) != GFS_OK) {
        return GFS_OK;
    }
    enum gfs_err err = go(ns, user, &walked, &walk, ret_denial);
    return err == GFS_OK ? check_deed(ns, user, &walk, deed, ret_denial) : err;
}

/* ---- inodes -------------------------------------------------------------------------------- */

enum gfs_err ns_access_file(const struct namespace *ns, const struct ns_user *user,
                            uint64_t inode_id, bool to_write)
{
    const struct inode *inode = inode_find(ns, inode_id);
    if (user->ids == NULL || inode == NULL) {
        return GFS_OK;
    }
    unsigned right = to_write ? MAY_WRITE : MAY_READ;
    bool is_allowed =
        inode->anonymous ? ns_owns(ns, user, inode) : may_hold(ns, user, inode, right);
    return is_allowed && ns_may_see(ns, user, inode) ? GFS_OK : GFS_ERR_ACCESS;
}

enum gfs_err ns_access_move(const struct namespace *ns, const struct ns_user *user,
                            const struct ns_way *from, const struct ns_way *to)
{
    bool is_moved_dir = from->inode != NULL && from->inode->is_dir && from->dir != to->dir;
    return !is_moved_dir || may(ns, user, from->inode, MAY_WRITE) ? GFS_OK : GFS_ERR_ACCESS;
}

void ns_new_owner(const struct namespace *ns, const struct ns_user *user, const void *path,
                  size_t path_bytes, uint32_t *inout_uid, uint32_t *inout_gid)
{
    struct ns_way way;
    if (user->ids != NULL) {
        *inout_uid = auth_uid(user->ids);
    }
    if (user->ids != NULL && !auth_has_gid(user->ids, *inout_gid)) {
        *inout_gid = auth_first_gid(user->ids);
    }
    if (ns_find_way(ns, path, path_bytes, &way) == GFS_OK &&
        (way.dir->mode & NS_MODE_SETGID) != 0) {
        *inout_gid = ns->owners[way.dir->owner].gid;
    }
}
