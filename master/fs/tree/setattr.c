#include "setattr.h"

#include <assert.h>
#include <stdlib.h>
#include <string.h>

#include "access.h"
#include "common/objects/objects.h"
#include "master/fs/files/files.h"
#include "master/fs/inodes/inodes.h"
#include "master/fs/inodes/internal.h"

static void set_times(struct namespace *ns, struct inode *inode, const struct ns_setattr_args *args,
                      int64_t now_ms)
{
    bool mtime_now = args->set_mtime && args->mtime_ms == 0 && !args->mtime_is_exact;
    ns_stamp(ns, inode,
             NS_STAMP_CTIME | (mtime_now ? NS_STAMP_MTIME : 0U) |
                 (args->atime_now ? NS_STAMP_ATIME : 0U),
             now_ms);
    if (args->set_mtime && !mtime_now) {
        bool differs =
            inode->mtime_ms != args->mtime_ms || inode->mtime_extra_ns != args->mtime_extra_ns;
        inode->mtime_sets += differs && !inode->is_dir && !inode->anonymous;
        inode->mtime_ms = args->mtime_ms;
        inode->mtime_extra_ns = args->mtime_extra_ns;
    }
    if (args->set_atime && !args->atime_now) {
        inode->atime_ms = args->atime_ms;
        inode->atime_extra_ns = args->atime_extra_ns;
    }
}

bool ns_sets_rights(const struct ns_setattr_args *args)
{
    return args->set_mode || args->set_uid || args->set_gid || args->acl_count > 0;
}

static bool is_time(int64_t time_ms, uint32_t extra_ns)
{
    return time_ms == ns_clamp_time(time_ms) && extra_ns < NS_NS_PER_MS;
}

static bool are_valid(const struct inode *inode, const struct ns_setattr_args *args)
{
    bool becomes_link = args->rare != NULL && args->rare->target.len > 0;
    enum ns_file_format format = ns_file_format(inode);
    return (!args->set_mode || (args->mode | args->mode_x) <= NS_MODE_MASK) &&
           (!args->set_mtime || is_time(args->mtime_ms, args->mtime_extra_ns)) &&
           (!args->set_atime || is_time(args->atime_ms, args->atime_extra_ns)) &&
           (!becomes_link || format == NS_FORMAT_LINK ||
            (format == NS_FORMAT_REGULAR && inode->anonymous));
}

/* Before the changes of the ACL. */
static uint32_t new_mode(const struct inode *inode, const struct ns_setattr_args *args,
                         uint32_t gid)
{
    uint32_t mode = inode->mode;
    bool is_outsider =
        !ns_is_privileged(&(struct ns_user){.ids = args->user}) && !auth_has_gid(args->user, gid);
    if (args->clears_setid && !inode->is_dir) {
        mode &= ~ns_setid_bits(mode);
    }
    if (args->set_mode) {
        uint32_t mode_x = inode->is_dir || (mode & 0111) != 0 ? args->mode_x : 0;
        uint32_t dir_keep = inode->is_dir ? args->mode_keep >> 16 : 0; /* GFS_MODE_X */
        mode = args->mode | mode_x | (mode & (args->mode_keep | dir_keep | ~NS_MODE_MASK));
    }
    bool keeps_setgid = inode->is_dir && args->keeps_dir_setgid;
    bool changes_access = args->set_mode;
    for (size_t i = 0; i < args->acl_count; i++) {
        changes_access |= (acl_kind(args->acl[i]) & ACL_DEFAULT) == 0;
    }
    if (is_outsider && !keeps_setgid && changes_access) {
        mode &= ~NS_MODE_SETGID;
    }
    if (args->rare != NULL && args->rare->target.len > 0 &&
        ns_file_format(inode) != NS_FORMAT_LINK) {
        mode = NS_MODE_LINK | 0777;
    }
    return mode;
}

enum gfs_err ns_setattr_prepare(struct namespace *ns, const struct inode *inode,
                                const struct ns_setattr_args *args, struct changes *changes,
                                struct ns_attr_change *ret_change)
{
    if (!are_valid(inode, args)) {
        return GFS_ERR_INVAL;
    }
    struct ns_owner to = *inode_owner(ns, inode);
    struct acl acl = to.acl != NULL ? *to.acl : (struct acl){0};
    to.uid = args->set_uid ? args->uid : to.uid;
    to.gid = args->set_gid ? args->gid : to.gid;
    struct ns_attr_change change = {
        .args = args,
        .mode = new_mode(inode, args, to.gid),
        .owner = inode->owner,
    };
    enum gfs_err err = ns_save(ns, inode, changes);
    if (err == GFS_OK) {
        err = changes_hold(changes, RECORD_INODE_MAX_BYTES);
    }
    if (err != GFS_OK) {
        return err;
    }
    if (args->acl_count > 0) {
        err = acl_change(&acl, &change.mode, args->acl, args->acl_count, inode->is_dir);
    }
    if (err == GFS_OK && args->rare != NULL) {
        err = rare_prepare(ns, inode, args->rare, changes, &change.rare);
    }
    if (err == GFS_OK && (args->set_uid || args->set_gid || args->acl_count > 0)) {
        err = ns_intern_owner(ns, to.uid, to.gid, &acl, &change.owner);
    }
    ns_hold_owner(ns, change.owner);
    if (err != GFS_OK) {
        ns_setattr_cancel(ns, &change, changes);
        return err;
    }
    *ret_change = change;
    return GFS_OK;
}

void ns_setattr_apply(struct namespace *ns, struct inode *inode, struct ns_attr_change *change,
                      int64_t now_ms, struct changes *changes)
{
    NS_OBSERVE(ns, ns_sets_rights(change->args) ? NS_PERMISSIONS_CHANGING : NS_ATTRIBUTES_CHANGING,
               inode_dentry(ns, inode), changes);
    changes_unhold(changes, RECORD_INODE_MAX_BYTES);
    if (change->owner != inode->owner || change->mode != inode->mode ||
        change->args->rare != NULL) {
        inode->implied = 0; /* pruning it would undo this change */
    }
    ns_set_owner(ns, inode, change->owner);
    ns_release_owner(ns, change->owner);
    inode->mode = change->mode;
    if (change->args->ends_retention_due) {
        retention_set_due(ns, inode, false);
    }
    set_times(ns, inode, change->args, now_ms);
    record_put_inode(ns, inode, changes);
    if (change->args->rare != NULL) {
        rare_apply(ns, inode, &change->rare, changes);
    }
}

void ns_setattr_cancel(struct namespace *ns, struct ns_attr_change *change, struct changes *changes)
{
    changes_unhold(changes, RECORD_INODE_MAX_BYTES);
    ns_release_owner(ns, change->owner);
    rare_cancel(&change->rare, changes);
}

/* The sharing of a bucket after the change; false: the value stays. Until an upgrade is finished it
 * follows the permissions, because these alone decide in the previous release. */
static bool next_sharing(const struct namespace *ns, const struct inode *dir,
                         const struct ns_setattr_args *args, struct ns_bytes value,
                         struct sharing *ret_sharing)
{
    const struct ns_owner *from = inode_owner(ns, dir);
    bool is_found = objects_text_is(value.data, value.len_bytes, SHARING_FOUND);
    if (is_found || objects_text_is(value.data, value.len_bytes, SHARING_CURRENT)) {
        *ret_sharing = sharing_of(from->uid, from->gid, dir->mode, from->acl);
        ret_sharing->is_found = is_found;
    } else if (!ns_sets_rights(args) || !sharing_parse(value.data, value.len_bytes, ret_sharing)) {
        return false;
    }
    uint32_t gid = args->set_gid ? args->gid : from->gid;
    uint32_t mode = new_mode(dir, args, gid);
    struct acl acl = from->acl != NULL ? *from->acl : (struct acl){0};
    if (args->acl_count > 0 &&
        acl_change(&acl, &mode, args->acl, args->acl_count, true) != GFS_OK) {
        return false; /* the whole change fails */
    }
    struct sharing now = sharing_of(args->set_uid ? args->uid : from->uid, gid, mode, &acl);
    if (ns_format_allows(ns, RECORD_FORMAT_4)) {
        sharing_narrow(ret_sharing, &now);
    } else {
        now.is_found = true;
        *ret_sharing = now;
    }
    return true;
}

enum gfs_err ns_setattr(struct namespace *ns, struct inode *inode,
                        const struct ns_setattr_args *args, int64_t now_ms, struct changes *changes)
{
    const struct ns_bytes name = {(const uint8_t *)SHARING_XATTR, strlen(SHARING_XATTR)};
    struct ns_setattr_args all = *args;
    uint8_t buffer[NS_RARE_BUFFER_BYTES];
    Gfs__RareRecord rare = args->rare != NULL ? *args->rare : ns_rare_whole(ns, inode, buffer);
    ProtobufCBinaryData xattrs = {0};
    struct ns_bytes value;
    struct sharing sharing;
    bool changes_bucket = inode->is_dir && (ns_sets_rights(args) || args->rare != NULL) &&
                          xattr_list_find(ns_rare(ns, inode)->xattrs, name, &value);
    enum gfs_err err = GFS_OK;
    if (inode->is_dir && xattr_list_find(rare.xattrs, name, &value) &&
        next_sharing(ns, inode, args, value, &sharing)) {
        char text[SHARING_TEXT_BYTES];
        value = (struct ns_bytes){(const uint8_t *)text, sharing_format(&sharing, text)};
        err = xattr_list_edit(rare.xattrs, name, &value, &xattrs);
        rare.xattrs = xattrs;
        all.rare = &rare;
    }
    struct ns_attr_change change;
    if (err == GFS_OK) {
        err = ns_setattr_prepare(ns, inode, &all, changes, &change);
    }
    if (err == GFS_OK) {
        ns_setattr_apply(ns, inode, &change, now_ms, changes);
        if (changes_bucket) {
            ns_note_bucket_change(ns);
        }
    }
    free(xattrs.data);
    return err;
}

/* ---- links and special files --------------------------------------------------------------- */

enum gfs_err ns_check_target(struct ns_bytes target)
{
    if (target.len_bytes == 0) {
        return GFS_ERR_NOT_FOUND;
    }
    if (target.len_bytes > NS_TARGET_MAX_BYTES) {
        return GFS_ERR_NAME_TOO_LONG;
    }
    return memchr(target.data, 0, target.len_bytes) == NULL ? GFS_OK : GFS_ERR_INVAL;
}

static enum gfs_err check_mknod(const struct ns_mknod_args *args)
{
    switch (args->format) {
    case NS_FORMAT_LINK:
        return ns_check_target(args->target);
    case NS_FORMAT_DIR:
        return GFS_ERR_PERM;
    case NS_FORMAT_REGULAR:
    case NS_FORMAT_FIFO:
    case NS_FORMAT_SOCKET:
    case NS_FORMAT_CHAR:
    case NS_FORMAT_BLOCK:
        return args->mode <= NS_MODE_MASK && args->target.len_bytes == 0 ? GFS_OK : GFS_ERR_INVAL;
    default:
        return GFS_ERR_INVAL;
    }
}

enum gfs_err ns_mknod(struct namespace *ns, const struct ns_resolved *at,
                      const struct ns_mknod_args *args, int64_t now_ms, struct changes *changes,
                      struct inode **ret_inode)
{
    const struct ns_create_args create = {
        .mode = args->format == NS_FORMAT_LINK ? NS_MODE_LINK | 0777 : args->mode,
        .mode_is_exact = true,
        .uid = args->uid,
        .gid = args->gid,
        .exclusive = true,
        .encrypted = args->encrypted,
    };
    Gfs__RareRecord record = GFS__RARE_RECORD__INIT;
    record.target = (ProtobufCBinaryData){args->target.len_bytes, (uint8_t *)args->target.data};
    if (args->format == NS_FORMAT_CHAR || args->format == NS_FORMAT_BLOCK) {
        record.rdev = args->rdev;
    }
    enum gfs_err err = check_mknod(args);
    if (err == GFS_OK) {
        err = at->err == GFS_OK ? GFS_ERR_EXISTS : changes_hold(changes, RECORD_INODE_MAX_BYTES);
    }
    if (err != GFS_OK) {
        return err;
    }
    struct ns_rare_change rare = {0};
    struct inode *inode = NULL;
    bool created = false;
    err = rare_prepare(ns, NULL, &record, changes, &rare);
    if (err == GFS_OK) {
        err = ns_create(ns, at, &create, now_ms, changes, &inode, &created);
    }
    changes_unhold(changes, RECORD_INODE_MAX_BYTES);
    if (err != GFS_OK) {
        rare_cancel(&rare, changes);
        return err;
    }
    assert(created);
    if (ns_file_format(inode) != args->format) {
        inode->mode |= args->format;
        record_put_inode(ns, inode, changes);
    }
    rare_apply(ns, inode, &rare, changes);
    *ret_inode = inode;
    return GFS_OK;
}
