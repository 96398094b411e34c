/*
 * What gives, takes and moves names. Each function: check everything, reserve memory and room in
 * the changes, then do it; nothing fails after the first change.
 */
#include <assert.h>
#include <string.h>

#include "arrival.h"
#include "master/fs/files/files.h"
#include "master/fs/inodes/inodes.h"
#include "master/fs/inodes/internal.h"
#include "resolve.h"

#define NS_FILE_MODE_DEFAULT 0644u
#define NS_DIR_MODE_DEFAULT  0755u

/* Room in the changes. */
#define NS_MKDIR_ROOM_BYTES(count) \
    (RECORD_SUPER_MAX_BYTES +      \
     (size_t)(count) * (2 * RECORD_INODE_MAX_BYTES + RECORD_NAME_MAX_BYTES))
#define NS_PUBLISH_ROOM_BYTES                                                          \
    (3 * RECORD_INODE_MAX_BYTES + 2 * RECORD_NAME_MAX_BYTES + RECORD_CHUNK_MAX_BYTES + \
     RECORD_PAST_MAX_BYTES)

void ns_dir_changed(struct namespace *ns, struct inode *dir, int64_t now_ms,
                    struct changes *changes)
{
    ns_stamp(ns, dir, NS_STAMP_DATA, now_ms);
    record_put_times(ns, dir, changes);
}

static void ns_init_inode(struct namespace *ns, struct inode *inode, uint32_t goal, uint32_t mode,
                          uint16_t owner, int64_t now_ms)
{
    inode->goal = goal;
    bool is_link = !inode->is_dir && (mode & ~NS_MODE_MASK) == NS_MODE_LINK;
    inode->mode = (mode & NS_MODE_MASK) | (is_link ? NS_MODE_LINK : 0);
    ns_set_owner(ns, inode, owner);
    ns_stamp(ns, inode, NS_STAMP_ALL, now_ms);
}

static enum gfs_err ns_create_check(const struct ns_create_args *args, uint32_t *inout_size)
{
    uint32_t size = args->chunk_size_bytes != 0 ? args->chunk_size_bytes : *inout_size;
    if (size < GFS_CHUNK_SIZE_MIN_BYTES || size > GFS_CHUNK_SIZE_MAX_BYTES ||
        (size & (size - 1)) != 0 || args->goal > GFS_GOAL_MAX) {
        return GFS_ERR_INVAL;
    }
    *inout_size = size;
    return GFS_OK;
}

/* Computes owner and mode of a new file or directory in `dir`. */
static enum gfs_err ns_begin_rights(struct namespace *ns, const struct inode *dir, bool is_dir,
                                    uint32_t uid, uint32_t gid, bool mode_is_exact,
                                    uint32_t *inout_mode, uint16_t *ret_owner)
{
    const struct acl *above = inode_owner(ns, dir)->acl;
    bool inherits = above != NULL && acl_has_default(above) && *inout_mode <= NS_MODE_MASK;
    uint32_t mode = *inout_mode;
    struct acl acl = {0};
    bool is_default = mode == 0 && !mode_is_exact;
    if (is_default && inherits) {
        mode = is_dir ? 0777 : 0666; /* the default ACL limits it */
    } else if (is_default) {
        mode = is_dir ? NS_DIR_MODE_DEFAULT : NS_FILE_MODE_DEFAULT;
    }
    if (inherits) {
        acl_inherit(above, is_dir, &mode, &acl);
    }
    enum gfs_err err = ns_intern_owner(ns, uid, gid, &acl, ret_owner);
    if (err == GFS_OK) {
        *inout_mode = mode;
    }
    return err;
}

enum gfs_err ns_make_file(struct namespace *ns, struct inode *parent, const struct path_name *name,
                          const struct ns_create_args *args, const struct inode *from_dir,
                          int64_t now_ms, struct changes *changes, struct inode **ret_inode)
{
    uint32_t size = policy_chunk_size_bytes(ns, from_dir);
    uint32_t mode = args->mode;
    uint16_t owner = 0;
    enum gfs_err err = ns_create_check(args, &size);
    if (err == GFS_OK && parent != NULL) {
        err = ns_save_arrival(ns, parent, *name, NULL, changes);
    }
    if (err == GFS_OK) {
        err = ns_reserve_inodes(ns, 1);
    }
    if (err == GFS_OK && parent != NULL) {
        err = entries_reserve(ns, name->len_bytes, 1);
    }
    if (err == GFS_OK) {
        err = changes_reserve(changes, RECORD_SUPER_MAX_BYTES + 2 * RECORD_INODE_MAX_BYTES +
                                           RECORD_NAME_MAX_BYTES);
    }
    if (err == GFS_OK) {
        err = ns_begin_rights(ns, from_dir, false, args->uid, args->gid, args->mode_is_exact, &mode,
                              &owner);
    }
    if (err != GFS_OK) {
        return err;
    }
    uint32_t goal = args->goal != 0 ? args->goal : policy_goal(ns, from_dir);
    uint64_t label = from_dir != NULL ? ns_label(ns, from_dir) : 0;
    bool encrypted = args->encrypted || label == LABEL_ENCRYPTED;
    struct inode *inode = args->spare;
    assert(inode == NULL || (parent == NULL && inode->anonymous));
    if (inode != NULL && inode->goal == goal && inode->mode == mode && inode->owner == owner &&
        1U << inode->chunk_shift == size && inode->encrypted == encrypted &&
        ns_label(ns, inode) == (encrypted ? LABEL_ENCRYPTED : label)) {
        inode_dentry(ns, inode)->placement_at = policy_placement_at(ns, from_dir);
        ns_stamp(ns, inode, NS_STAMP_ALL, now_ms); /* stored by ns_publish */
        *ret_inode = inode;
        return GFS_OK;
    }
    inode = ns_add_inode(ns, ns_new_inode_id(ns, changes), false);
    ns_set_since(ns, inode, now_ms);
    ns_init_inode(ns, inode, goal, mode, owner, now_ms);
    inode->chunk_shift = (uint32_t)__builtin_ctz(size);
    inode->encrypted = encrypted;
    if (parent != NULL) {
        entries_insert(ns, parent, name, inode_dentry(ns, inode));
        record_put_inode(ns, inode, changes);
        record_put_name(ns, inode_dentry(ns, inode), changes);
        ns_dir_changed(ns, parent, now_ms, changes);
    } else {
        ns_begin_anonymous(ns, inode, now_ms);
        if (args->scope != 0) {
            ns_set_since(ns, inode, args->scope);
        }
        inode_dentry(ns, inode)->placement_at = policy_placement_at(ns, from_dir);
        record_put_inode(ns, inode, changes);
    }
    *ret_inode = inode;
    return GFS_OK;
}

/* Quota check; an anonymous file is checked as if it were published. */
static enum gfs_err ns_create_room(struct namespace *ns, const struct ns_create_args *args,
                                   const struct inode *parent, const struct inode *there)
{
    struct dir_use gone = there != NULL ? inode_use(ns, there) : (struct dir_use){0};
    uint64_t bytes = args->expected_bytes < NS_LENGTH_MAX ? args->expected_bytes : NS_LENGTH_MAX;
    struct quota_growth growth = {.bytes = (int64_t)(bytes - gone.bytes),
                                  .inodes = 1 - (int64_t)gone.inodes};
    return quota_check(ns, parent, NULL, &growth);
}

/* Checks that a file could have this path. */
static enum gfs_err ns_check_file_name(const struct ns_resolved *at)
{
    return at->err == GFS_OK && at->depth == 0 ? GFS_ERR_IS_DIR : ns_check_parent(at);
}

enum gfs_err ns_create(struct namespace *ns, const struct ns_resolved *at,
                       const struct ns_create_args *args, int64_t now_ms, struct changes *changes,
                       struct inode **ret_inode, bool *ret_created)
{
    assert(args->anonymous || !args->parents);
    enum gfs_err err =
        args->parents && ns_resolved_missing(at) > 1 ? GFS_OK : ns_check_file_name(at);
    if (err != GFS_OK) {
        return err;
    }
    struct inode *parent = at->dir;
    struct inode *there = at->inode;
    if (there != NULL) {
        if (args->exclusive) {
            return GFS_ERR_EXISTS;
        }
        if (there->is_dir) {
            return GFS_ERR_IS_DIR;
        }
        if (!args->anonymous) {
            *ret_inode = there;
            *ret_created = false;
            return GFS_OK;
        }
    }
    struct inode *into = args->anonymous ? NULL : parent;
    err = ns_create_room(ns, args, parent, there);
    if (err != GFS_OK) {
        return err;
    }
    err = ns_make_file(ns, into, &at->name, args, parent, now_ms, changes, ret_inode);
    if (err == GFS_OK) {
        *ret_created = true;
    }
    return err;
}

enum gfs_err ns_create_tmpfile(struct namespace *ns, const struct inode *dir,
                               const struct ns_create_args *args, int64_t now_ms,
                               struct changes *changes, struct inode **ret_file)
{
    enum gfs_err err = dir->is_dir ? ns_create_room(ns, args, dir, NULL) : GFS_ERR_NOT_DIR;
    if (err == GFS_OK) {
        err = ns_make_file(ns, NULL, NULL, args, dir, now_ms, changes, ret_file);
    }
    if (err != GFS_OK) {
        return err;
    }
    struct inode *file = *ret_file;
    const struct inode *root = quota_root(ns, dir);
    ns_end_anonymous(ns, file);
    orphan_begin(ns, file, root != NULL ? root->id : 0);
    file->tmpfile = 1;
    inode_dentry(ns, file)->placement_at = policy_placement_at(ns, dir);
    record_put_inode(ns, file, changes);
    return GFS_OK;
}

enum gfs_err ns_publish_check(const struct namespace *ns, const struct inode *inode,
                              const struct ns_resolved *at, bool replace)
{
    enum gfs_err err = inode->anonymous ? ns_check_file_name(at) : GFS_ERR_INVAL;
    if (err != GFS_OK || at->inode == NULL) {
        return err;
    }
    if (at->inode->is_dir) {
        return GFS_ERR_IS_DIR;
    }
    return replace ? GFS_OK : GFS_ERR_EXISTS;
}

void ns_give_name(struct namespace *ns, struct dentry *dentry, struct inode *dir,
                  const struct path_name *name, int64_t now_ms, struct changes *changes)
{
    struct inode *inode = dentry_inode(ns, dentry);
    assert(!inode->anonymous && !inode->trash && !inode->orphan && inode != ns_root(ns));
    entries_insert(ns, dir, name, dentry);
    ns_stamp(ns, inode, NS_STAMP_CTIME, now_ms);
    dentry_set_since(dentry, now_ms);
    record_put_inode(ns, inode, changes);
    record_put_name(ns, dentry, changes);
    ns_dir_changed(ns, dir, now_ms, changes);
}

void ns_displace(struct namespace *ns, const struct ns_resolved *at, struct ns_memo *take_memo,
                 int64_t now_ms, struct changes *changes)
{
    struct inode *inode = at->inode;
    struct dentry *dentry = entries_lookup(ns, at->dir, &at->name);
    assert(dentry != NULL && dentry_inode(ns, dentry) == inode);
    bool is_last = !inode->has_links || inode_live_dentry(ns, inode, dentry) == NULL;
    bool keep = is_last && take_memo->text != NULL;
    bool is_open = !inode->has_links && orphan_is_due(ns, inode);
    if (inode->has_links || is_open) {
        ns_stamp(ns, inode, NS_STAMP_CTIME, now_ms);
    }
    ns_take_name(ns, dentry, take_memo, keep, now_ms, changes);
    if (is_open) {
        const struct inode *root = quota_root(ns, at->dir);
        orphan_begin(ns, inode, root != NULL ? root->id : 0);
    }
    if (!keep) {
        (void)ns_release_dentry(ns, dentry, take_memo->forgets ? now_ms : CHUNK_AT_ONCE_MS,
                                changes);
    } else if (inode->has_links) {
        link_set_order(ns, dentry, LINK_ORDER_KEPT);
        (void)link_refresh(ns, inode);
        record_put_inode(ns, inode, changes);
    } else if (is_open) {
        record_put_inode(ns, inode, changes);
    }
    assert_slow(!keep || past_dentry(ns, dentry_past(ns, dentry)) == dentry);
}

enum gfs_err ns_publish(struct namespace *ns, struct inode *inode, const struct ns_resolved *at,
                        bool replace, const struct ns_bin *bin, int64_t now_ms,
                        struct changes *changes)
{
    return ns_publish_instead(ns, inode, at, replace, NULL, bin, now_ms, changes);
}

enum gfs_err ns_publish_instead(struct namespace *ns, struct inode *inode,
                                const struct ns_resolved *at, bool replace,
                                const struct inode *leaving, const struct ns_bin *bin,
                                int64_t now_ms, struct changes *changes)
{
    struct inode *parent = at->dir;
    struct inode *there = at->inode;
    struct ns_memo memo = {0};
    enum gfs_err err = ns_publish_check(ns, inode, at, replace);
    if (err == GFS_OK) {
        err = quota_check_publish(ns, inode, parent, there, leaving);
    }
    if (err == GFS_OK) {
        err = ns_save_arrival(ns, parent, at->name, inode, changes);
    }
    if (err == GFS_OK) {
        err = entries_reserve(ns, at->name.len_bytes, 1);
    }
    if (err == GFS_OK) {
        err = changes_reserve(changes, NS_PUBLISH_ROOM_BYTES);
    }
    if (err == GFS_OK && there != NULL) {
        err = ns_memo_init_at(ns, bin, at, 1, &memo);
    }
    if (err != GFS_OK) {
        return err;
    }
    ns_arrive_published(ns, inode, parent, there);
    if (there != NULL) {
        ns_displace(ns, at, &memo, now_ms, changes);
    }
    ns_end_anonymous(ns, inode);
    ns_stamp(ns, inode, NS_STAMP_CTIME, now_ms);
    ns_set_since(ns, inode, now_ms);
    entries_insert(ns, parent, &at->name, inode_dentry(ns, inode));
    record_put_inode(ns, inode, changes);
    record_put_name(ns, inode_dentry(ns, inode), changes);
    ns_dir_changed(ns, parent, now_ms, changes);
    return GFS_OK;
}

enum gfs_err ns_abandon(struct namespace *ns, struct inode *inode, int64_t now_ms,
                        struct changes *changes)
{
    if (!inode->anonymous) {
        return GFS_ERR_INVAL;
    }
    enum gfs_err err = changes_reserve(changes, RECORD_INODE_MAX_BYTES + RECORD_CHUNK_MAX_BYTES);
    if (err != GFS_OK) {
        return err;
    }
    ns_end_anonymous(ns, inode);
    ns_discard(ns, inode, now_ms, changes);
    return GFS_OK;
}

/* ---- directories --------------------------------------------------------------------------- */
/* Room for the directories of the rest of the walk, `count` of them. */
static enum gfs_err ns_mkdir_reserve(struct namespace *ns, const struct path *rest, uint32_t count,
                                     struct changes *changes)
{
    uint32_t classes[NS_NAME_SLABS] = {0};
    struct path walk = *rest;
    struct path_name name;
    while (path_next(&walk, &name)) {
        classes[entries_name_class(name.len_bytes)]++;
    }
    enum gfs_err err = ns_reserve_inodes(ns, count);
    for (uint32_t i = 0; err == GFS_OK && i < NS_NAME_SLABS; i++) {
        if (classes[i] > 0) {
            err = entries_reserve(ns, (i + 1) * 8 - 1, classes[i]);
        }
    }
    if (err == GFS_OK) {
        err = entries_reserve_index(ns, count);
    }
    return err == GFS_OK ? changes_reserve(changes, NS_MKDIR_ROOM_BYTES(count)) : err;
}

static struct inode *ns_make_dir(struct namespace *ns, struct inode *parent,
                                 const struct path_name *name, uint32_t mode, uint16_t owner,
                                 bool implied, int64_t now_ms, struct changes *changes)
{
    struct inode *inode = ns_add_inode(ns, ns_new_inode_id(ns, changes), true);
    inode->implied = implied;
    ns_set_since(ns, inode, now_ms);
    ns_init_inode(ns, inode, 0, mode | (parent->mode & NS_MODE_SETGID), owner, now_ms);
    entries_insert(ns, parent, name, inode_dentry(ns, inode));
    record_put_inode(ns, inode, changes);
    record_put_name(ns, inode_dentry(ns, inode), changes);
    ns_dir_changed(ns, parent, now_ms, changes);
    return inode;
}

/* Makes the first `count` missing names of the path as directories, and advances it past them.
 * Reserves room for all missing names. */
static enum gfs_err ns_make_dirs(struct namespace *ns, struct ns_resolved *inout_at, uint32_t count,
                                 const struct ns_mkdir_args *args, int64_t now_ms,
                                 struct changes *changes)
{
    struct path rest = inout_at->path;
    rest.at = (size_t)(inout_at->name.data - rest.data);
    uint32_t mode = args->implied ? inout_at->dir->mode : args->mode;
    /* A private base keeps others out by itself. So a chmod of it alone shares all that is below.
     */
    if (args->implied && inout_at->dir == inout_at->base && (mode & 077) == 0) {
        mode |= 055;
    }
    uint16_t owner = inout_at->dir->owner;
    enum gfs_err err = ns_save_arrival(ns, inout_at->dir, inout_at->name, NULL, changes);
    if (err == GFS_OK) {
        err = ns_mkdir_reserve(ns, &rest, ns_resolved_missing(inout_at), changes);
    }
    if (err == GFS_OK && !args->implied) {
        err = ns_begin_rights(ns, inout_at->dir, true, args->uid, args->gid, args->mode_is_exact,
                              &mode, &owner);
    }
    if (err != GFS_OK) {
        return err;
    }
    path_next(&rest, &inout_at->name);
    for (uint32_t i = 0; i < count; i++) {
        inout_at->dir = ns_make_dir(ns, inout_at->dir, &inout_at->name, mode, owner, args->implied,
                                    now_ms, changes);
        inout_at->depth += path_next(&rest, &inout_at->name);
    }
    return GFS_OK;
}

enum gfs_err ns_mkdir(struct namespace *ns, const struct ns_resolved *at,
                      const struct ns_mkdir_args *args, int64_t now_ms, struct changes *changes,
                      struct inode **ret_inode)
{
    if (at->err == GFS_OK) {
        if (!args->parents || !at->inode->is_dir) {
            return GFS_ERR_EXISTS;
        }
        *ret_inode = at->inode;
        return GFS_OK;
    }
    uint32_t missing = ns_resolved_missing(at);
    if (missing == 0 || (missing > 1 && !args->parents)) {
        return at->err;
    }
    struct ns_resolved made = *at;
    struct quota_growth growth = {.inodes = missing};
    enum gfs_err err = quota_check(ns, at->dir, NULL, &growth);
    if (err == GFS_OK) {
        err = ns_make_dirs(ns, &made, missing, args, now_ms, changes);
    }
    if (err == GFS_OK) {
        *ret_inode = made.dir;
    }
    return err;
}

enum gfs_err ns_publish_parents(struct namespace *ns, const struct inode *file,
                                struct ns_resolved *inout_at, const struct ns_mkdir_args *args,
                                int64_t now_ms, struct changes *changes)
{
    uint32_t missing = ns_resolved_missing(inout_at);
    if (missing < 2) {
        return GFS_OK;
    }
    assert(file->anonymous);
    struct quota_growth growth = {.bytes = (int64_t)inode_use(ns, file).bytes, .inodes = missing};
    enum gfs_err err = quota_check(ns, inout_at->dir, NULL, &growth);
    if (err == GFS_OK) {
        err = changes_reserve(changes, NS_MKDIR_ROOM_BYTES(missing) + NS_PUBLISH_ROOM_BYTES);
    }
    return err == GFS_OK ? ns_make_dirs(ns, inout_at, missing - 1, args, now_ms, changes) : err;
}

/* May it be removed in this way? */
static enum gfs_err ns_remove_check(const struct namespace *ns, const struct inode *inode,
                                    bool directory, bool recursive)
{
    if (inode == ns_root(ns)) {
        return GFS_ERR_PERM;
    }
    if (!inode->is_dir && directory) {
        return GFS_ERR_NOT_DIR;
    }
    if (inode->is_dir && !directory && !recursive) {
        return GFS_ERR_IS_DIR;
    }
    bool has_entries = ns_is_populated(inode) && !recursive;
    return has_entries || ns_has_snapshots_below(ns, inode) ? GFS_ERR_NOT_EMPTY : GFS_OK;
}

enum gfs_err ns_remove(struct namespace *ns, const struct ns_resolved *at, bool directory,
                       bool recursive, const struct ns_bin *bin, int64_t now_ms,
                       struct changes *changes)
{
    struct inode *inode = at->inode;
    struct ns_memo memo;
    enum gfs_err err = at->err;
    if (err == GFS_OK) {
        err = ns_remove_check(ns, inode, directory, recursive);
    }
    if (err == GFS_OK) {
        err = ns_save_name(ns, at->dir, at->name, NULL, changes);
    }
    if (err == GFS_OK) {
        err = changes_reserve(changes, 2 * RECORD_INODE_MAX_BYTES + RECORD_NAME_MAX_BYTES +
                                           RECORD_CHUNK_MAX_BYTES + RECORD_PAST_MAX_BYTES);
    }
    if (err == GFS_OK) {
        err = ns_memo_init_at(ns, bin, at, 1, &memo);
    }
    if (err != GFS_OK) {
        return err;
    }
    bool has_links_below = inode->is_dir && ns_has_links(ns, inode);
    ns_displace(ns, at, &memo, now_ms, changes);
    ns_dir_changed(ns, at->dir, now_ms, changes);
    if (has_links_below) {
        link_sweep(ns, now_ms, changes);
    }
    return GFS_OK;
}
