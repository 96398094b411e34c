#include "change_place.h"

#include "common/objects/objects.h"
#include "master/fs/inodes/internal.h"

#define MAY_SEARCH 1U
#define MAY_LIST   5U
#define ALL_LIST   0555U

static bool is_bucket_storage(const struct namespace *ns, const struct dentry *dentry)
{
    static const struct ns_bytes mark = {(const uint8_t *)SHARING_XATTR, sizeof(SHARING_XATTR) - 1};
    struct ns_bytes value;
    return dentry->name_bytes == strlen(GFS_OBJECT_PRIVATE_DIR) &&
           memcmp(dentry_name(ns, dentry).data, GFS_OBJECT_PRIVATE_DIR, dentry->name_bytes) == 0 &&
           xattr_list_find(ns_rare(ns, ns_dentry_dir(ns, dentry))->xattrs, mark, &value);
}

bool change_is_watched(const struct namespace *ns, const struct dentry *dentry)
{
    const struct inode *inode = dentry_inode(ns, dentry);
    const struct inode *dir = inode->is_dir ? inode : ns_dentry_dir(ns, dentry);
    struct policy_value policy;
    if (dir == NULL || !ns_policy(ns, dir, POLICY_EVENTS, &policy) || policy.value == 0) {
        return false;
    }
    for (; dentry->parent != 0; dentry = inode_dentry(ns, ns_dentry_dir(ns, dentry))) {
        if (is_bucket_storage(ns, dentry)) {
            return false;
        }
    }
    return dentry_inode(ns, dentry)->id == NS_ROOT_INODE;
}

bool change_is_watched_inside(const struct namespace *ns, const struct inode *dir)
{
    struct policy_value policy;
    return !is_bucket_storage(ns, inode_dentry(ns, dir)) &&
           !(dir->has_policy && ns_policy(ns, dir, POLICY_EVENTS, &policy) && policy.from == dir &&
             policy.value == 0);
}

static bool has_permissions(const struct change_restriction *restriction,
                            const struct ns_owner *owner, uint32_t mode)
{
    const Gfs__ChangeRestriction *msg = &restriction->msg;
    return msg->uid == owner->uid && msg->gid == owner->gid && msg->mode == mode &&
           msg->n_acl == (owner->acl != NULL ? owner->acl->count : 0) &&
           (owner->acl == NULL ||
            memcmp(restriction->acl, owner->acl->entries, msg->n_acl * sizeof(uint64_t)) == 0);
}

/* Directories in a row with the same permissions count as the deepest of them. */
static void restrict_by(struct change_place *place, const struct ns_owner *owner, uint32_t mode)
{
    static const struct ns_owner root = {0};
    uint32_t count = place->at.restriction_count, before_bytes = place->at.last_restricted_bytes;
    place->at.last_restricted_bytes = place->at.path_bytes;
    if (count == CHANGE_RESTRICTIONS_MAX ||
        (count > 0 && has_permissions(&place->restrictions[count - 1], owner, mode))) {
        return;
    }
    if (count > 0) {
        place->restrictions[count - 1].msg.path_bytes = before_bytes;
    }
    bool is_last = ++place->at.restriction_count == CHANGE_RESTRICTIONS_MAX;
    struct change_restriction *added = &place->restrictions[count];
    owner = is_last ? &root : owner;
    gfs__change_restriction__init(&added->msg);
    added->msg.uid = owner->uid;
    added->msg.gid = owner->gid;
    added->msg.mode = is_last ? 0 : mode;
    if (owner->acl != NULL) {
        added->msg.n_acl = owner->acl->count;
        added->msg.acl =
            memcpy(added->acl, owner->acl->entries, owner->acl->count * sizeof(uint64_t));
    }
    place->list[count] = &added->msg;
}

void change_place_enter(struct change_place *place, const struct namespace *ns,
                        const struct inode *dir, struct path_name name)
{
    struct change_position *at = &place->at;
    at->is_cut |= at->path_bytes + 1 + name.len_bytes > GFS_PATH_MAX_BYTES;
    if (at->is_cut) {
        return;
    }
    if (dir != NULL && ((dir->mode & ALL_LIST) != ALL_LIST || ns_acl(ns, dir) != NULL)) {
        restrict_by(place, &ns->owners[dir->owner], dir->mode);
    }
    at->directory = dir != NULL ? dir->id : 0;
    place->path[at->path_bytes++] = '/';
    memcpy(place->path + at->path_bytes, name.data, name.len_bytes);
    at->path_bytes += name.len_bytes;
    place->path[at->path_bytes] = '\0';
}

void change_place_init(struct change_place *ret_place, const struct namespace *ns,
                       const struct dentry *dentry)
{
    enum { NAMES_MAX = GFS_PATH_MAX_BYTES / 2 + 1 }; /* more do not fit into a path */
    const struct dentry *names[NAMES_MAX];
    size_t depth = 0;
    for (; dentry->parent != 0; dentry = inode_dentry(ns, ns_dentry_dir(ns, dentry))) {
        names[depth++ % NAMES_MAX] = dentry;
    }
    ret_place->at = (struct change_position){0};
    ret_place->path[0] = '\0';
    while (depth > 0 && !ret_place->at.is_cut) {
        dentry = names[--depth % NAMES_MAX];
        change_place_enter(ret_place, ns, ns_dentry_dir(ns, dentry), dentry_name(ns, dentry));
    }
}

void change_place_fill(struct change_place *place, Gfs__ChangeEvent *inout_event)
{
    const struct change_position *at = &place->at;
    place->path[at->path_bytes] = '\0';
    inout_event->path = at->path_bytes > 0 ? place->path : (char *)"/";
    inout_event->directory = at->directory;
    inout_event->restrictions = place->list;
    inout_event->n_restrictions = at->restriction_count;
    if (at->restriction_count > 0) {
        place->list[at->restriction_count - 1]->path_bytes = at->last_restricted_bytes;
    }
    if (at->is_cut) {
        inout_event->kind = GFS__CHANGE_KIND__CHANGE_MODIFIED;
        inout_event->format = NS_FORMAT_DIR;
        inout_event->is_incomplete = true;
    }
}

bool change_was_visible(const Gfs__ChangeEvent *event, const struct ns_user *user, size_t top_bytes)
{
    for (size_t i = 0; i < event->n_restrictions; i++) {
        const Gfs__ChangeRestriction *dir = event->restrictions[i];
        struct acl acl = {0};
        for (; acl.count < dir->n_acl && acl.count < ACL_ENTRIES_MAX; acl.count++) {
            acl.entries[acl.count] = dir->acl[acl.count];
        }
        const struct ns_owner owner = {.uid = dir->uid,
                                       .gid = dir->gid,
                                       .acl = acl.count > 0 ? &acl : NULL};
        if (!ns_permissions_allow(&owner, dir->mode, user,
                                  dir->path_bytes < top_bytes ? MAY_SEARCH : MAY_LIST)) {
            return false;
        }
    }
    return true;
}

bool change_is_visible(const struct namespace *ns, const Gfs__ChangeEvent *event,
                       const struct ns_user *user, const struct inode *top, size_t top_bytes)
{
    struct path path;
    struct path_name name;
    const char *below = event->path + top_bytes;
    if (ns_is_privileged(user)) {
        return true;
    }
    if (path_init_relative(&path, below, strlen(below)) != GFS_OK) {
        return false;
    }
    const struct inode *dir = top;
    for (uint32_t depth = 1; dir != NULL && depth < path.depth && path_next(&path, &name);
         depth++) {
        dir = entries_find(ns, dir, &name);
        dir = dir != NULL && dir->is_dir ? dir : NULL;
        if (dir != NULL && !ns_may(ns, user, dir, MAY_LIST)) {
            return false;
        }
    }
    return (dir != NULL && dir->id == event->directory) ||
           change_was_visible(event, user, top_bytes);
}
