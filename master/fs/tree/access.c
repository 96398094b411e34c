#include "access.h"

#include "master/fs/inodes/inodes.h"
#include "master/fs/inodes/internal.h"
#include "resolve.h"
#include "views.h"

#define MAY_READ   4u
#define MAY_WRITE  2u
#define MAY_SEARCH 1u

#define MODE_SETUID 04000u

bool ns_owns(const struct namespace *ns, const struct ns_user *user, const struct inode *inode)
{
    return user->ids == NULL || inode_owner(ns, inode)->uid == auth_uid(user->ids) ||
           auth_is_root(user->ids);
}

bool ns_may_set_uid(const struct ns_user *user, uint32_t uid)
{
    const struct auth_ids *ids = user->ids;
    return ids == NULL || uid == auth_uid(ids) ||
           (auth_is_root(ids) && auth_allows_uid(ids->delegation, uid));
}

bool ns_may_set_gid(const struct ns_user *user, uint32_t gid)
{
    const struct auth_ids *ids = user->ids;
    return ids == NULL || auth_has_gid(ids, gid) ||
           (auth_is_root(ids) && auth_allows_gid(ids->delegation, gid));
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

/* The values are shifts of the mode. */
enum permission_class { CLASS_OTHERS = 0, CLASS_ACL = 1, CLASS_GROUP = 3, CLASS_OWNER = 6 };

/* The user's first matching class decides, even if a later one allows more. */
static enum permission_class class_of(const struct ns_owner *owner, const struct auth_ids *ids)
{
    if (owner->uid == auth_uid(ids)) {
        return CLASS_OWNER;
    }
    if (owner->acl != NULL && (acl_kind(owner->acl->entries[0]) & ACL_DEFAULT) == 0) {
        return CLASS_ACL;
    }
    return auth_has_gid(ids, owner->gid) ? CLASS_GROUP : CLASS_OTHERS;
}

bool ns_permissions_allow(const struct ns_owner *owner, uint32_t mode, const struct ns_user *user,
                          unsigned rights)
{
    if (ns_is_privileged(user)) {
        return true;
    }
    enum permission_class class = class_of(owner, user->ids);
    return class == CLASS_ACL ? list_may(owner, user->ids, mode, rights)
                              : (mode >> class & rights) == rights;
}

const char *ns_deciding_permission(const struct namespace *ns, const struct ns_user *user,
                                   const struct inode *inode)
{
    static const char *const NAMES[] = {[CLASS_OTHERS] = "its mode for others",
                                        [CLASS_ACL] = "its POSIX ACL",
                                        [CLASS_GROUP] = "its group",
                                        [CLASS_OWNER] = "its owner"};
    return ns_is_privileged(user) ? "an administrator"
                                  : NAMES[class_of(inode_owner(ns, inode), user->ids)];
}

/* Checks this inode only. */
static bool mode_allows(const struct namespace *ns, const struct ns_user *user,
                        const struct inode *inode, unsigned rights)
{
    return ns_permissions_allow(inode_owner(ns, inode), inode->mode, user, rights);
}

/* The top of a snapshot has the permissions of then and those of today, or none if it is private.
 */
static bool may(const struct namespace *ns, const struct ns_user *user, const struct inode *inode,
                unsigned rights)
{
    const struct inode *above = inode->is_view ? inode_parent(ns, inode) : NULL;
    if (above != NULL && above->id == inode->id && user->ids != NULL &&
        (ns_view_is_private(ns, inode_id(inode)) || !mode_allows(ns, user, above, rights))) {
        return false;
    }
    return mode_allows(ns, user, inode, rights);
}

bool ns_may(const struct namespace *ns, const struct ns_user *user, const struct inode *inode,
            unsigned rights)
{
    return may(ns, user, inode, rights);
}

bool ns_is_privileged(const struct ns_user *user)
{
    return user->ids == NULL || auth_is_root(user->ids);
}

uint32_t ns_allowed_mode(const struct ns_user *user, uint32_t gid, uint32_t mode)
{
    bool is_member = ns_is_privileged(user) || auth_has_gid(user->ids, gid);
    return is_member ? mode : mode & ~(ns_setid_bits(mode) & NS_MODE_SETGID);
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

/* All directories above the entry may be searched. What is in the trash, or has no name but is
 * open, is for the owner of its top only. */
static bool may_reach(const struct namespace *ns, const struct ns_user *user,
                      const struct dentry *dentry)
{
    for (; user->ids != NULL && dentry->parent != 0; dentry = dentry_above(ns, dentry)) {
        if (!may(ns, user, inode_at(ns, dentry->parent), MAY_SEARCH)) {
            return false;
        }
    }
    const struct inode *top = dentry_inode(ns, dentry);
    return (!dentry->kept && !top->orphan) || ns_owns(ns, user, top);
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

bool ns_may_take(const struct namespace *ns, const struct ns_user *user, const struct inode *dir,
                 const struct inode *inode)
{
    return dir == NULL || (may_change(ns, user, dir) && !is_kept_by_sticky(ns, user, dir, inode));
}

bool ns_could_take(const struct namespace *ns, const struct ns_user *user, const struct inode *dir,
                   const struct inode *inode)
{
    return dir == NULL || ns_owns(ns, user, dir) ||
           (may_change(ns, user, dir) && !is_kept_by_sticky(ns, user, dir, inode));
}

bool ns_may_see(const struct namespace *ns, const struct ns_user *user, const struct inode *inode)
{
    for (uint32_t i = 0; i < inode_dentry_count(ns, inode); i++) {
        const struct dentry *dentry = inode_dentry_at(ns, inode, i);
        if (may_reach(ns, user, dentry) && ns_confine_has_dentry(ns, user->ids, dentry)) {
            return true;
        }
    }
    return false;
}

bool ns_may_pass(const struct namespace *ns, const struct ns_user *user, const struct inode *inode)
{
    return inode->is_dir ? may_reach(ns, user, inode_dentry(ns, inode)) &&
                               ns_confine_passes(ns, user->ids, inode)
                         : ns_may_see(ns, user, inode);
}

bool ns_may_list(const struct namespace *ns, const struct ns_user *user, const struct inode *top,
                 const struct inode *inode)
{
    const struct inode *dir = inode;
    while (user->ids != NULL && dir != top && (dir = inode_parent(ns, dir)) != NULL) {
        if (!may(ns, user, dir, MAY_READ)) {
            return false;
        }
    }
    if (inode->has_links && user->ids != NULL) { /* its primary name may be outside `top` */
        return dir == top && may_reach(ns, user, inode_dentry(ns, inode));
    }
    return ns_may_see(ns, user, inode);
}

bool ns_may_link(const struct namespace *ns, const struct ns_user *user, const struct inode *inode)
{
    const uint32_t setgid_program = NS_MODE_SETGID | MAY_SEARCH << 3;
    bool is_regular = !inode->is_dir && inode->mode <= NS_MODE_MASK;
    return ns_owns(ns, user, inode) || (is_regular && (inode->mode & MODE_SETUID) == 0 &&
                                        (inode->mode & setgid_program) != setgid_program &&
                                        may(ns, user, inode, MAY_READ | MAY_WRITE));
}

/* ---- paths --------------------------------------------------------------------------------- */

/* depth: the denial is about so many components of the path. */
static enum gfs_err deny(const struct ns_resolved *at, uint32_t depth, const char *what,
                         struct ns_denial *ret_denial)
{
    struct path prefix = at->path;
    struct path_name name;
    for (uint32_t i = 0; i < depth; i++) {
        path_next(&prefix, &name);
    }
    *ret_denial = (struct ns_denial){what, prefix.at};
    if (at->links > 0 && prefix.data != at->address.path) {
        ret_denial->path_bytes = at->address.path_bytes;
    }
    return GFS_ERR_ACCESS;
}

/* An inode number gives no more than a path to it would. What has no path is its owner's. */
static bool may_use_base(const struct namespace *ns, const struct ns_user *user,
                         const struct ns_resolved *at)
{
    const struct inode *base = at->base;
    if (base == NULL || inode_id(base) == NS_ROOT_INODE ||
        (at->base_is_open && !ns_view_is_private(ns, inode_id(base)))) {
        return true;
    }
    bool has_path = ns_is_below(ns, base, NS_ROOT_INODE);
    return ns_may_see(ns, user, base) && (has_path || ns_owns(ns, user, base));
}

struct search_check {
    const struct namespace *ns;
    const struct ns_user *user;
    size_t path_bytes;
    const struct inode *last_dir;
    struct ns_denial denial; /* the first one */
};

static void check_step(void *arg, const struct inode *dir, struct path_name name, size_t dir_bytes)
{
    struct search_check *check = arg;
    check->last_dir = dir;
    if (check->denial.what == NULL && !ns_confine_passes(check->ns, check->user->ids, dir)) {
        check->denial = (struct ns_denial){"reach", check->path_bytes};
    }
    if (check->denial.what == NULL && !may(check->ns, check->user, dir, MAY_SEARCH)) {
        check->denial = (struct ns_denial){"search", dir_bytes};
    }
}

/* After a symbolic link, the directories that were searched are not those above the result. */
static enum gfs_err check_search_again(const struct namespace *ns, const struct ns_user *user,
                                       const struct ns_resolved *at, struct ns_denial *ret_denial)
{
    struct search_check check = {.ns = ns, .user = user, .path_bytes = at->address.path_bytes};
    struct ns_resolved again;
    ns_resolve_steps(ns, &at->address, check_step, &check, &again);
    if (again.err != GFS_OK && !ns_confine_has(ns, user->ids, check.last_dir)) {
        check.denial = (struct ns_denial){"reach", check.path_bytes}; /* hides what exists there */
    }
    if (check.denial.what == NULL) {
        return GFS_OK;
    }
    *ret_denial = check.denial;
    return GFS_ERR_ACCESS;
}

/* The denial names the highest directory that may not be searched, so it reveals nothing below. */
static enum gfs_err check_search(const struct namespace *ns, const struct ns_user *user,
                                 const struct ns_resolved *at, struct ns_denial *ret_denial)
{
    if (!may_use_base(ns, user, at)) {
        *ret_denial = (struct ns_denial){"reach", 0};
        return GFS_ERR_ACCESS;
    }
    if (at->links > 0 || (at->inode != NULL && ns_names_parent(&at->address))) {
        return check_search_again(ns, user, at, ret_denial);
    }
    uint32_t denied = at->depth;
    const struct inode *dir = at->dir;
    for (uint32_t depth = at->depth; depth > 0; depth--) {
        if (!may(ns, user, dir, MAY_SEARCH)) {
            denied = depth - 1;
        }
        dir = inode_parent(ns, dir);
    }
    return denied < at->depth ? deny(at, denied, "search", ret_denial) : GFS_OK;
}

static enum gfs_err check_names(const struct namespace *ns, const struct ns_user *user,
                                const struct ns_resolved *at, struct ns_denial *ret_denial)
{
    if (at->dir == NULL) {
        return GFS_OK;
    }
    if (!may_change(ns, user, at->dir)) {
        return deny(at, at->depth - 1, "write to", ret_denial);
    }
    if (at->entry != NULL && is_kept_by_sticky(ns, user, at->dir, at->entry)) {
        return deny(at, at->depth, "own", ret_denial);
    }
    return GFS_OK;
}

static enum gfs_err check_mode(const struct namespace *ns, const struct ns_user *user,
                               const struct ns_resolved *at, enum ns_access_mode mode,
                               struct ns_denial *ret_denial)
{
    bool is_there = at->entry != NULL;
    switch (mode) {
    case NS_ACCESS_STAT:
        return GFS_OK;
    case NS_ACCESS_READ:
        return !is_there || may_hold(ns, user, at->entry, MAY_READ)
                   ? GFS_OK
                   : deny(at, at->depth, "read", ret_denial);
    case NS_ACCESS_WRITE:
        return !is_there ? check_names(ns, user, at, ret_denial)
               : may_hold(ns, user, at->entry, MAY_WRITE)
                   ? GFS_OK
                   : deny(at, at->depth, "write to", ret_denial);
    case NS_ACCESS_CREATE:
        return is_there ? GFS_OK : check_names(ns, user, at, ret_denial);
    case NS_ACCESS_REPLACE:
        return check_names(ns, user, at, ret_denial);
    case NS_ACCESS_REMOVE:
        return is_there ? check_names(ns, user, at, ret_denial) : GFS_OK;
    case NS_ACCESS_OWNER:
        return !is_there || ns_owns(ns, user, at->entry) ? GFS_OK
                                                         : deny(at, at->depth, "own", ret_denial);
    }
    return deny(at, at->depth, "own", ret_denial);
}

/* The directory that a user is confined to is inside, but its name is not. */
static bool stays_inside(const struct namespace *ns, const struct ns_user *user,
                         const struct ns_resolved *at, enum ns_access_mode mode)
{
    if (at->dir == NULL) {
        return at->entry == NULL || (at->base_is_open && at->entry == at->base) ||
               ns_confine_has(ns, user->ids, at->entry);
    }
    return ns_confine_has(ns, user->ids, at->dir) ||
           (at->inode != NULL && at->inode->is_dir && mode != NS_ACCESS_REPLACE &&
            mode != NS_ACCESS_REMOVE && ns_confine_has(ns, user->ids, at->inode));
}

enum gfs_err ns_access(const struct namespace *ns, const struct ns_user *user,
                       const struct ns_resolved *at, enum ns_access_mode mode,
                       struct ns_denial *ret_denial)
{
    if (user->ids == NULL) {
        return GFS_OK;
    }
    if (!stays_inside(ns, user, at, mode)) { /* the denial does not show how far the path exists */
        *ret_denial = (struct ns_denial){"reach", at->address.path_bytes};
        return GFS_ERR_ACCESS;
    }
    enum gfs_err err = check_search(ns, user, at, ret_denial);
    return err == GFS_OK ? check_mode(ns, user, at, mode, ret_denial) : err;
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

bool ns_may_open(const struct namespace *ns, const struct ns_user *user, const struct inode *inode,
                 bool to_read, bool to_write)
{
    unsigned rights = (to_read ? MAY_READ : 0) | (to_write ? MAY_WRITE : 0);
    return ns_access_file(ns, user, inode_id(inode), to_write) == GFS_OK &&
           (inode->anonymous || may(ns, user, inode, rights));
}

enum gfs_err ns_access_move(const struct namespace *ns, const struct ns_user *user,
                            const struct ns_resolved *from, const struct ns_resolved *to)
{
    bool is_moved_dir = ns_resolved_has_name(from) && ns_resolved_has_name(to) &&
                        from->inode != NULL && from->inode->is_dir && from->dir != to->dir;
    return !is_moved_dir || may(ns, user, from->inode, MAY_WRITE) ? GFS_OK : GFS_ERR_ACCESS;
}

void ns_new_owner(const struct namespace *ns, const struct ns_user *user,
                  const struct ns_resolved *at, uint32_t *inout_uid, uint32_t *inout_gid)
{
    if (user->ids != NULL) {
        *inout_uid = auth_uid(user->ids);
    }
    if (user->ids != NULL && !auth_has_gid(user->ids, *inout_gid)) {
        *inout_gid = auth_first_gid(user->ids);
    }
    if (ns_resolved_has_name(at) && (at->dir->mode & NS_MODE_SETGID) != 0) {
        *inout_gid = inode_owner(ns, at->dir)->gid;
    }
}

/* ---- comparing permissions ----------------------------------------------------------------- */

#define ID_STRANGER UINT32_MAX /* no user or group has it */

struct permissions {
    struct ns_owner owner;
    uint32_t mode;
};

/* The users or groups that two sets of permissions name, after a stranger. */
struct id_list {
    uint32_t count;
    uint32_t ids[1 + 2 * (1 + ACL_ENTRIES_MAX)];
};

static struct permissions permissions_of(const struct namespace *ns, const struct inode *inode)
{
    return inode != NULL ? (struct permissions){*inode_owner(ns, inode), inode->mode}
                         : (struct permissions){.mode = NS_MODE_MASK};
}

static void list_ids(const struct ns_owner *owner, struct id_list *users, struct id_list *groups)
{
    users->ids[users->count++] = owner->uid;
    groups->ids[groups->count++] = owner->gid;
    for (uint32_t i = 0; owner->acl != NULL && i < owner->acl->count; i++) {
        uint64_t entry = owner->acl->entries[i];
        if (acl_kind(entry) == ACL_USER || acl_kind(entry) == ACL_NAMED_GROUP) {
            struct id_list *list = acl_kind(entry) == ACL_USER ? users : groups;
            list->ids[list->count++] = acl_id(entry);
        }
    }
}

static unsigned rights_of(const struct permissions *of, const struct auth_ids *ids)
{
    unsigned rights = 0;
    for (unsigned right = MAY_SEARCH; right <= MAY_READ; right <<= 1) {
        if (of->owner.uid == ids->uid ||
            ns_permissions_allow(&of->owner, of->mode, &(struct ns_user){ids}, right)) {
            rights |= right;
        }
    }
    return rights;
}

/* The rights that `one` gives to some user whom `limit` refuses them. One group of a user decides
 * each of the two, so it tries users with two groups, or with one if either names the user. */
static unsigned extra_rights(const struct permissions *one, const struct permissions *limit)
{
    struct id_list users = {1, {ID_STRANGER}}, groups = users;
    struct auth_ids ids = {.has_uid = true, .gid_count = 2};
    unsigned extra = 0;
    list_ids(&one->owner, &users, &groups);
    list_ids(&limit->owner, &users, &groups);
    for (uint32_t user = 0; user < users.count; user++) {
        for (uint32_t first = 0; first < groups.count; first++) {
            for (uint32_t second = user == 0 ? 0 : first; second <= first; second++) {
                ids.uid = users.ids[user];
                ids.gids[0] = groups.ids[first];
                ids.gids[1] = groups.ids[second];
                extra |= rights_of(one, &ids) & ~rights_of(limit, &ids);
            }
        }
    }
    return extra;
}

bool ns_admits_more(const struct namespace *ns, const struct inode *inode,
                    const struct inode *limit, unsigned rights)
{
    if (inode != NULL && inode->owner == limit->owner && inode->mode == limit->mode) {
        return false;
    }
    const struct permissions own = permissions_of(ns, inode), other = permissions_of(ns, limit);
    return (extra_rights(&own, &other) & rights) != 0;
}

uint32_t ns_narrow_mode(const struct namespace *ns, const struct inode *inode,
                        const struct inode *limit)
{
    const struct permissions other = permissions_of(ns, limit);
    struct permissions own = permissions_of(ns, inode);
    own.owner.uid = other.owner.uid;
    struct permissions without_group = own;
    without_group.mode &= ~(ACL_RIGHTS << CLASS_GROUP);
    own.mode &= ~extra_rights(&without_group, &other);
    return own.mode & ~(extra_rights(&own, &other) << CLASS_GROUP);
}
