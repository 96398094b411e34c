/* The attributes that come back, and those that keep their present values: see restore.h. Layer 5.
 */
#include <stdlib.h>
#include <string.h>

#include "restore.h"

#define SETTINGS_PREFIX "system.s3."
#define OBJECT_PREFIX   "user.s3."

static struct ns_bytes bytes_of(const char *text)
{
    return (struct ns_bytes){(const uint8_t *)text, strlen(text)};
}

static bool are_equal(struct ns_bytes one, struct ns_bytes other)
{
    return one.len_bytes == other.len_bytes &&
           (one.len_bytes == 0 || memcmp(one.data, other.data, one.len_bytes) == 0);
}

static bool contains(struct ns_bytes value, const char *text)
{
    return value.len_bytes > 0 && memmem(value.data, value.len_bytes, text, strlen(text)) != NULL;
}

/* Empty: it has none. */
static struct ns_bytes setting(const struct namespace *ns, const struct inode *inode,
                               const char *name)
{
    struct ns_bytes value = {0};
    (void)xattr_list_find(rare_of(ns, inode)->xattrs, bytes_of(name), &value);
    return value;
}

static bool has_prefix(struct ns_bytes name, const char *prefix)
{
    return name.len_bytes >= strlen(prefix) && memcmp(name.data, prefix, strlen(prefix)) == 0 &&
           !are_equal(name, bytes_of(BUCKET_AREA_XATTR));
}

/* Whether `other` has each attribute of `one` with that prefix. */
static bool is_subset(ProtobufCBinaryData one, ProtobufCBinaryData other, const char *prefix)
{
    struct xattr_entry entry;
    struct ns_bytes value;
    for (size_t at = 0; xattr_list_next(one, &at, &entry);) {
        if ((*prefix == '\0' || has_prefix(entry.name, prefix)) &&
            !(xattr_list_find(other, entry.name, &value) && are_equal(value, entry.value))) {
            return false;
        }
    }
    return true;
}

static bool have_same(ProtobufCBinaryData one, ProtobufCBinaryData other, const char *prefix)
{
    return is_subset(one, other, prefix) && is_subset(other, one, prefix);
}

static bool have_same_retention(const Gfs__RetentionRecord *one, const Gfs__RetentionRecord *other)
{
    if (one == NULL || other == NULL) {
        return one == other;
    }
    return one->mode == other->mode && one->until_ms == other->until_ms &&
           one->legal_hold == other->legal_hold && one->days == other->days &&
           one->years == other->years;
}

/* ---- buckets ---- */

static bool is_bucket(const struct namespace *ns, const struct inode *inode)
{
    return inode->is_dir &&
           (rare_of(ns, inode)->retention != NULL ||
            !is_subset(rare_of(ns, inode)->xattrs, (ProtobufCBinaryData){0}, SETTINGS_PREFIX));
}

static bool keeps_settings(const struct restore *restore, const struct inode *dir)
{
    return restore->is_todays &&
           (is_bucket(restore->ns, dir) || is_bucket(restore->ns, restore->source));
}

bool restore_has_same_settings(const struct restore *restore, const struct inode *dir)
{
    const Gfs__RareRecord *then = rare_of(restore->ns, restore->source);
    const Gfs__RareRecord *now = rare_of(restore->ns, dir);
    return dir->mode == restore->source->mode && dir->owner == restore->source->owner &&
           have_same(then->xattrs, now->xattrs, SETTINGS_PREFIX) &&
           have_same_retention(then->retention, now->retention);
}

/* Whether a change of the setting may have added `grant`, or removed `denial`. */
static bool may_have_opened(struct ns_bytes then, struct ns_bytes now, const char *grant,
                            const char *denial)
{
    return !are_equal(then, now) &&
           ((grant != NULL && contains(now, grant)) || (denial != NULL && contains(then, denial)));
}

static bool shares_more(struct ns_bytes then, struct ns_bytes now)
{
    struct sharing former, present;
    char text[SHARING_TEXT_BYTES];
    if (!sharing_parse(now.data, now.len_bytes, &present)) {
        return false;
    }
    if (!sharing_parse(then.data, then.len_bytes, &former)) {
        return present.other != 0 || present.count > 0;
    }
    sharing_narrow(&present, &former);
    size_t bytes = sharing_format(&present, text);
    return !are_equal(now, (struct ns_bytes){(uint8_t *)text, bytes});
}

bool restore_admits_more(const struct namespace *ns, const struct inode *source,
                         const struct inode *dir)
{
    const struct ns_bytes acl = setting(ns, dir, BUCKET_ACL_XATTR);
    return inode_owner(ns, dir)->uid != inode_owner(ns, source)->uid ||
           ns_admits_more(ns, dir, source, RESTORE_READING) ||
           shares_more(setting(ns, source, SHARING_XATTR), setting(ns, dir, SHARING_XATTR)) ||
           (!are_equal(acl, bytes_of(OBJECT_PRIVATE_ACL)) &&
            may_have_opened(setting(ns, source, BUCKET_ACL_XATTR), acl, "", NULL)) ||
           may_have_opened(setting(ns, source, BUCKET_POLICY_XATTR),
                           setting(ns, dir, BUCKET_POLICY_XATTR), "Allow", "Deny") ||
           may_have_opened(setting(ns, source, BUCKET_BLOCK_XATTR),
                           setting(ns, dir, BUCKET_BLOCK_XATTR), NULL, "true");
}

bool restore_would_expose(const struct restore *restore, const struct inode *dir)
{
    return keeps_settings(restore, dir) && restore_admits_more(restore->ns, restore->source, dir);
}

/* ---- objects ---- */

/* Whether the snapshot's ACL could open an object that its owner has closed since. */
static bool has_closed_acl(const struct restore *restore, const struct inode *file)
{
    const struct ns_bytes then = setting(restore->ns, restore->source, BUCKET_ACL_XATTR);
    const struct ns_bytes now = setting(restore->ns, file, BUCKET_ACL_XATTR);
    return !restore->is_standby && !are_equal(then, now) &&
           (then.len_bytes > 0
                ? !are_equal(then, bytes_of(OBJECT_PRIVATE_ACL))
                : object_acl_hides((ProtobufCBinaryData){now.len_bytes, (uint8_t *)now.data}));
}

/* The value of the nearest directory above the file that has one. */
static struct ns_bytes setting_above(const struct namespace *ns, const struct inode *file,
                                     const char *name)
{
    struct ns_bytes value = {0};
    for (const struct inode *dir = inode_parent(ns, file); dir != NULL && value.len_bytes == 0;
         dir = inode_parent(ns, dir)) {
        value = setting(ns, dir, name);
    }
    return value;
}

void restore_note_former(struct restore *restore, const struct inode *former)
{
    if (ns_file_format(former) == ns_file_format(restore->source)) {
        restore->former_goal = former->goal;
        restore->was_encrypted =
            former->encrypted || ns_label(restore->ns, former) == LABEL_ENCRYPTED;
        restore->was_private = !former->is_dir && has_closed_acl(restore, former);
    }
}

/* ---- setting them ---- */

struct wanted {
    uint32_t mode;
    uint16_t owner;
    const struct inode *times;
    uint32_t mtime_sets;
    Gfs__RareRecord rare;
    uint8_t *edited; /* owns rare.xattrs, unless it is NULL */
    enum gfs_err err;
};

static void edit(struct wanted *wanted, struct ns_bytes name, const struct ns_bytes *value)
{
    ProtobufCBinaryData list;
    if (wanted->err == GFS_OK &&
        (wanted->err = xattr_list_edit(wanted->rare.xattrs, name, value, &list)) == GFS_OK) {
        free(wanted->edited);
        wanted->edited = list.data;
        wanted->rare.xattrs = list;
    }
}

/* REQUIRES: nothing was edited yet. */
static void keep_xattrs(struct wanted *wanted, ProtobufCBinaryData now, const char *prefix)
{
    const ProtobufCBinaryData then = wanted->rare.xattrs;
    struct xattr_entry entry;
    assert(wanted->edited == NULL);
    for (size_t at = 0; xattr_list_next(then, &at, &entry);) {
        if (has_prefix(entry.name, prefix)) {
            edit(wanted, entry.name, NULL);
        }
    }
    for (size_t at = 0; xattr_list_next(now, &at, &entry);) {
        if (has_prefix(entry.name, prefix)) {
            edit(wanted, entry.name, &entry.value);
        }
    }
}

static bool has_same_mtime(const struct inode *one, const struct inode *other)
{
    return one->mtime_ms == other->mtime_ms && one->mtime_extra_ns == other->mtime_extra_ns;
}

/* Archives and ETags identify a file's bytes by its inode, size, mtime and mtime_sets. If that
 * counter went back, later bytes could pass for undone ones. A standby has its primary's. */
static uint32_t next_mtime_sets(const struct restore *restore, const struct inode *times,
                                const struct inode *inode)
{
    if (restore->is_standby || inode->mtime_sets == times->mtime_sets) {
        return times->mtime_sets;
    }
    return inode->mtime_sets + !has_same_mtime(inode, times);
}

/* Whether the file would derive another ETag and version id than it had. */
static bool changes_identity(const struct restore *restore, const struct inode *file)
{
    return file->id != restore->id ||
           (next_mtime_sets(restore, restore->source, file) != restore->source->mtime_sets &&
            !ns_identify(restore->ns, restore->source).is_recorded);
}

static void keep_identity(const struct restore *restore, struct wanted *wanted,
                          const struct inode *copy)
{
    struct ns_bytes record = {0};
    if (!xattr_list_find(wanted->rare.xattrs, bytes_of(OBJECT_RECORD_XATTR), &record) &&
        setting_above(restore->ns, copy, SHARING_XATTR).len_bytes == 0 &&
        setting_above(restore->ns, copy, BUCKET_VERSIONING_XATTR).len_bytes == 0) {
        return;
    }
    uint8_t *fixed = ns_identity_of_copy(restore->source, restore->id, &record);
    if (fixed == NULL) {
        wanted->err = GFS_ERR_NO_MEMORY;
    }
    edit(wanted, bytes_of(OBJECT_RECORD_XATTR), &record);
    free(fixed);
}

static void adjust_for_file(const struct restore *restore, struct wanted *wanted,
                            const struct inode *file, const Gfs__RareRecord *now)
{
    const struct namespace *ns = restore->ns;
    bool is_new = restore->is_new;
    if (restore_is_protected(restore, file)) {
        keep_xattrs(wanted, now->xattrs, OBJECT_PREFIX);
        wanted->rare.retention = now->retention;
        wanted->times = file;
    } else if (ns_file_format(file) == NS_FORMAT_REGULAR && changes_identity(restore, file)) {
        keep_identity(restore, wanted, file);
    }
    const struct ns_bytes acl = setting(ns, restore->source, BUCKET_ACL_XATTR);
    bool is_blocked = is_new && !restore->is_standby && contains(acl, "Users=") &&
                      contains(setting_above(ns, file, BUCKET_BLOCK_XATTR), "BlockPublicAcls>true");
    if (restore->was_private || is_blocked || (!is_new && has_closed_acl(restore, file))) {
        const struct ns_bytes private = bytes_of(OBJECT_PRIVATE_ACL);
        edit(wanted, bytes_of(BUCKET_ACL_XATTR), &private);
        wanted->mode &= (is_new ? 0 : file->mode) | ~07U;
    }
}

/* Admits only the users whom the directory admits both today and in the snapshot. */
static void keep_closed(const struct restore *restore, struct wanted *wanted,
                        const struct inode *dir)
{
    const struct namespace *ns = restore->ns;
    wanted->mode = ns_narrow_mode(ns, dir, restore->source);
    wanted->owner = dir->owner;
    if (inode_owner(ns, dir)->uid != inode_owner(ns, restore->source)->uid &&
        ns_admits_more(ns, NULL, restore->source, RESTORE_READING)) {
        wanted->mode &= ~077U;
        wanted->owner = 0; /* root, because neither owner may see all of it */
    }
}

static enum gfs_err apply(const struct restore *restore, const struct wanted *wanted,
                          struct inode *inode, unsigned differences)
{
    struct namespace *ns = restore->ns;
    struct changes *changes = restore->changes;
    struct ns_rare_change rare = {0};
    enum gfs_err err = ns_save(ns, inode, changes);
    err = err == GFS_OK ? rare_prepare_unlimited(ns, &wanted->rare, changes, &rare) : err;
    err = err == GFS_OK ? changes_reserve(changes, RECORD_INODE_MAX_BYTES) : err;
    if (err != GFS_OK) {
        rare_cancel(&rare, changes);
        return err;
    }
    bool is_visible = !inode->is_dir || (differences & RESTORE_ATTRS) != 0;
    if (is_visible) {
        NS_OBSERVE(ns, NS_PERMISSIONS_CHANGING, inode_dentry(ns, inode), changes);
    }
    Gfs__InodeRecord record = GFS__INODE_RECORD__INIT;
    ns_stamp(ns, inode, NS_STAMP_CTIME, restore->now_ms);
    attrs_to_record(ns, wanted->times, &record);
    record.ctime_ms = inode->ctime_ms;
    record.ctime_extra_ns = inode->ctime_extra_ns;
    record.mode = wanted->mode;
    record.mtime_sets = wanted->mtime_sets;
    attrs_from_record(inode, &record);
    ns_set_owner(ns, inode, wanted->owner);
    record_put_inode(ns, inode, changes);
    rare_apply(ns, inode, &rare, changes);
    if (is_visible && is_bucket(ns, inode)) {
        ns_note_bucket_change(ns);
    }
    return GFS_OK;
}

enum gfs_err restore_attrs(const struct restore *restore, struct inode *inode,
                           unsigned *ret_differences)
{
    const struct namespace *ns = restore->ns;
    const struct inode *source = restore->source;
    uint8_t buffers[2][NS_RARE_BUFFER_BYTES];
    const Gfs__RareRecord now = rare_whole(ns, inode, buffers[0]);
    struct wanted wanted = {.mode = source->mode,
                            .owner = source->owner,
                            .times = source,
                            .rare = rare_whole(ns, source, buffers[1])};
    unsigned differences = 0;
    wanted.rare.saved = NULL;
    if (!inode->is_dir) {
        adjust_for_file(restore, &wanted, inode, &now);
    } else if (keeps_settings(restore, inode)) {
        differences = restore_has_same_settings(restore, inode) ? 0 : RESTORE_KEPT_SETTINGS;
        keep_xattrs(&wanted, now.xattrs, SETTINGS_PREFIX);
        wanted.rare.retention = now.retention;
        wanted.mode = inode->mode;
        wanted.owner = inode->owner;
    } else if (restore->stays_closed) {
        differences = RESTORE_KEPT_CLOSED;
        keep_closed(restore, &wanted, inode);
    }
    if (inode->is_dir && wanted.rare.retention == NULL) { /* object lock is for good */
        wanted.rare.retention = now.retention;
    }
    if (restore->is_new || wanted.mode != inode->mode || wanted.owner != inode->owner ||
        !have_same(wanted.rare.xattrs, now.xattrs, "") ||
        !have_same_retention(wanted.rare.retention, now.retention)) {
        differences |= RESTORE_ATTRS;
    }
    wanted.mtime_sets = next_mtime_sets(restore, wanted.times, inode);
    if (!has_same_mtime(wanted.times, inode) || wanted.mtime_sets != inode->mtime_sets ||
        wanted.times->atime_ms != inode->atime_ms) {
        differences |= RESTORE_TIMES;
    }
    enum gfs_err err = wanted.err;
    if (err == GFS_OK && restore->changes != NULL &&
        (differences & (RESTORE_ATTRS | RESTORE_TIMES)) != 0) {
        err = apply(restore, &wanted, inode, differences);
    }
    free(wanted.edited);
    *ret_differences = differences;
    return err;
}
