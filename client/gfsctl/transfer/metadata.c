#include "metadata.h"

#include <endian.h>
#include <linux/posix_acl_xattr.h>
#include <linux/xattr.h>
#include <stdlib.h>
#include <string.h>

/* An attribute of the target that has to be set or removed. */
struct change {
    struct change *next;
    char *value; /* NULL: remove it */
    size_t len_bytes;
    char name[];
};

static bool is_access_acl(const char *name)
{
    return strcmp(name, XATTR_NAME_POSIX_ACL_ACCESS) == 0;
}

static bool is_default_acl(const char *name)
{
    return strcmp(name, XATTR_NAME_POSIX_ACL_DEFAULT) == 0;
}

static bool is_acl(const char *name)
{
    return is_access_acl(name) || is_default_acl(name);
}

static void warn(const struct metadata *metadata, const struct side *side, const char *path,
                 const char *name)
{
    char *reason = side->ops->explain(path);
    warnings_report(metadata->warnings, metadata->to_side->ctl,
                    is_acl(name) ? WARNING_ACLS : WARNING_XATTRS, reason);
    free(reason);
}

/* ---- access ACLs, in the format of Linux ---- */

/* NULL: it has no such entry. */
static struct posix_acl_xattr_entry *acl_find(const struct change *acl, enum gfs_acl_kind kind)
{
    struct posix_acl_xattr_entry *entry;
    for (size_t at = sizeof(struct posix_acl_xattr_header); at + sizeof *entry <= acl->len_bytes;
         at += sizeof *entry) {
        entry = (void *)(acl->value + at);
        if (le16toh(entry->e_tag) == kind) {
            return entry;
        }
    }
    return NULL;
}

/* Setting an ACL also sets the mode, and the wanted mode may be narrower than the source's. */
static void acl_set_mode(const struct change *acl, uint32_t mode)
{
    const enum gfs_acl_kind kinds[] = {GFS_ACL_OTHER,
                                       acl_find(acl, GFS_ACL_MASK) ? GFS_ACL_MASK : GFS_ACL_GROUP,
                                       GFS_ACL_OWNER};
    for (unsigned i = 0; i < 3; i++) {
        struct posix_acl_xattr_entry *entry = acl_find(acl, kinds[i]);
        if (entry) {
            entry->e_perm = htole16(mode >> 3 * i & S_IRWXO);
        }
    }
}

/* ---- comparing ---- */

static bool has_name(const struct side_bytes *names, const char *name)
{
    for (size_t at = 0; at < names->len_bytes; at += strlen(names->data + at) + 1) {
        if (strcmp(names->data + at, name) == 0) {
            return true;
        }
    }
    return false;
}

/* The access ACL comes last, since it may take away the permission to set the others. */
static void add_change(struct change **changes, const char *name, struct side_bytes take_value)
{
    struct change *change = ctl_alloc(sizeof *change + strlen(name) + 1);
    while (is_access_acl(name) && *changes) {
        changes = &(*changes)->next;
    }
    change->next = *changes;
    change->value = take_value.data;
    change->len_bytes = take_value.len_bytes;
    memcpy(change->name, name, strlen(name) + 1);
    *changes = change;
}

static void free_changes(struct change *changes)
{
    while (changes) {
        struct change *next = changes->next;
        free(changes->value);
        free(changes);
        changes = next;
    }
}

static enum side_result compare_one(const struct metadata *metadata, const char *name,
                                    bool is_in_target, struct change **changes)
{
    struct side_bytes value = {0};
    struct side_bytes old = {0};
    enum side_result result =
        metadata->from_side->ops->get_xattr(metadata->from_side, metadata->from, name, &value);
    if (result == SIDE_REFUSED) {
        warn(metadata, metadata->from_side, metadata->from, name);
    }
    if (result != SIDE_DONE) {
        return result;
    }
    if (is_access_acl(name)) {
        acl_set_mode(&(struct change){.value = value.data, .len_bytes = value.len_bytes},
                     metadata->wanted.mode);
    }
    if (is_in_target) {
        result = metadata->to_side->ops->get_xattr(metadata->to_side, metadata->to, name, &old);
    }
    if (old.data && old.len_bytes == value.len_bytes &&
        memcmp(old.data, value.data, old.len_bytes) == 0) {
        free(value.data);
    } else {
        add_change(changes, name, value);
    }
    free(old.data);
    return result;
}

/* *changes grows, also on failure. */
static enum ctl_exit compare(const struct metadata *metadata, struct change **changes)
{
    struct side_bytes source = {0};
    struct side_bytes target = {0};
    bool is_good =
        !metadata->wanted.has_xattrs ||
        metadata->from_side->ops->list_xattrs(metadata->from_side, metadata->from, &source);
    if (is_good && metadata->now.has_xattrs &&
        (source.len_bytes > 0 || metadata->removes_xattrs || metadata->removes_acls)) {
        is_good = metadata->to_side->ops->list_xattrs(metadata->to_side, metadata->to, &target);
    }
    for (size_t at = 0; is_good && at < source.len_bytes; at += strlen(source.data + at) + 1) {
        const char *name = source.data + at;
        if (side_copies_xattr(name) && !(metadata->skips_default_acl && is_default_acl(name))) {
            is_good = compare_one(metadata, name, has_name(&target, name), changes) != SIDE_FAILED;
        }
    }
    for (size_t at = 0; is_good && at < target.len_bytes; at += strlen(target.data + at) + 1) {
        const char *name = target.data + at;
        bool removes = is_acl(name) ? metadata->removes_acls : metadata->removes_xattrs;
        if (removes && side_copies_xattr(name) && !has_name(&source, name)) {
            add_change(changes, name, (struct side_bytes){0});
        }
    }
    free(source.data);
    free(target.data);
    return is_good ? CTL_OK : CTL_FAILED;
}

bool metadata_differs(const struct metadata *metadata)
{
    struct change *changes = NULL;
    bool differs = metadata->wanted.mode != metadata->now.mode ||
                   !file_time_matches(metadata->wanted.mtime, metadata->now.mtime) ||
                   compare(metadata, &changes) != CTL_OK || changes;
    free_changes(changes);
    return differs;
}

/* ---- changing ---- */

/* Attributes of the user namespace can be changed only with write permission. */
static enum ctl_exit make_writable(struct metadata *metadata)
{
    struct side_entry writable = metadata->now;
    writable.mode |= S_IWUSR;
    writable.uid = writable.gid = GFS_OWNER_KEEP;
    enum ctl_exit result = metadata->to_side->ops->set_attr(metadata->to_side, metadata->to,
                                                            &writable, &metadata->now);
    metadata->now.mode = writable.mode;
    return result;
}

static enum ctl_exit apply_change(struct metadata *metadata, const struct change *change,
                                  struct side_entry *wanted)
{
    if (!is_acl(change->name) && !(metadata->now.mode & S_IWUSR) &&
        make_writable(metadata) != CTL_OK) {
        return CTL_FAILED;
    }
    enum side_result result =
        metadata->to_side->ops->set_xattr(metadata->to_side, metadata->to, change->name,
                                          change->value, change->len_bytes);
    if (result == SIDE_REFUSED) {
        warn(metadata, metadata->to_side, metadata->to, change->name);
    }
    metadata->now.has_xattrs |= result == SIDE_DONE;
    if (change->value && is_access_acl(change->name)) {
        if (result == SIDE_DONE) {
            metadata->now.mode = (metadata->now.mode & ~ACCESSPERMS) | (wanted->mode & ACCESSPERMS);
        } else {
            const struct modes_acl lost = {change->value, change->len_bytes};
            wanted->mode = modes_limit_acl(wanted->mode, lost, (struct modes_acl){0});
        }
    }
    return result == SIDE_FAILED ? CTL_FAILED : CTL_OK;
}

/* Otherwise every run would compare the contents again (compare_is_unchanged). It may fail. */
static void renew_ctime(const struct metadata *metadata, const struct side_entry *wanted)
{
    if (wanted->kind != SIDE_FILE || wanted->ctime_ms <= metadata->now.ctime_ms ||
        !file_time_matches(wanted->mtime, metadata->now.mtime)) {
        return;
    }
    struct side_entry touched = *wanted, now = *wanted;
    if (file_time_rounds_to(metadata->now.mtime, wanted->mtime)) {
        touched.mtime = metadata->now.mtime; /* the more precise one */
    }
    touched.uid = touched.gid = GFS_OWNER_KEEP;
    now.mtime = FILE_TIME_UNKNOWN;
    (void)metadata->to_side->ops->set_attr(SIDE_SILENT(metadata->to_side), metadata->to, &touched,
                                           &now);
}

enum ctl_exit metadata_apply(struct metadata *metadata)
{
    struct side_entry wanted = metadata->wanted;
    struct change *changes = NULL;
    enum ctl_exit result = compare(metadata, &changes);
    for (const struct change *change = changes; change && result == CTL_OK; change = change->next) {
        result = apply_change(metadata, change, &wanted);
    }
    free_changes(changes);
    if (result == CTL_OK) {
        result = metadata->to_side->ops->set_attr(metadata->to_side, metadata->to, &wanted,
                                                  &metadata->now);
    }
    if (result == CTL_OK) {
        renew_ctime(metadata, &wanted);
        metadata->now.mode = wanted.mode;
    }
    return result;
}
