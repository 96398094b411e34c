#include "buckets.h"

#include <stdlib.h>
#include <string.h>
#include <sys/stat.h>

#include "client/admin/admin.h"
#include "common/objects/objects.h"
#include "policies.h"
#include "reserved.h"

static bool is_setting(const char *name)
{
    return strncmp(name, ARCHIVE_S3_XATTRS, strlen(ARCHIVE_S3_XATTRS)) == 0 &&
           strcmp(name, BUCKET_AREA_XATTR) != 0;
}

static bool has_settings(const Gfs__ArchiveEntry *dir)
{
    bool has_some = false;
    for (size_t i = 0; !has_some && i < dir->attrs->n_xattrs; i++) {
        char *name = entry_text(dir->attrs->xattrs[i]->name);
        has_some = is_setting(name);
        free(name);
    }
    return has_some;
}

/* An empty directory without settings is new: the operator or an interrupted restore made it. */
static bool is_existing_bucket(struct run *run, const struct run_pair *dir)
{
    if (has_settings(dir->target)) {
        return true;
    }
    if (!has_settings(dir->source)) {
        return false;
    }
    Gfs__ArchiveListing *listing = tree_list(&run->target, dir->to, dir->target);
    bool has_entries = listing == NULL || listing->n_entries > 0;
    entry_free(listing);
    return has_entries;
}

static void add_name(char **list, const char *name)
{
    char *longer = *list != NULL ? ctl_format("%s, %s", *list, name) : ctl_format("%s", name);
    free(*list);
    *list = longer;
}

/* Handles the attributes that `named` has. */
static void keep_xattrs(const struct run_pair *dir, const Gfs__ArchiveAttrs *named, char **kept)
{
    for (size_t i = 0; i < named->n_xattrs; i++) {
        char *name = entry_text(named->xattrs[i]->name);
        const ProtobufCBinaryData now = entry_xattr(dir->target, name);
        bool is_acl = strncmp(name, "system.posix_acl_", strlen("system.posix_acl_")) == 0;
        if ((is_acl || is_setting(name)) &&
            entry_compare_bytes(now, entry_xattr(dir->source, name)) != 0) {
            entry_set_xattr(dir->source, name, now.len > 0 ? now.data : NULL, now.len);
            add_name(kept, name + strlen(is_acl ? "system." : ARCHIVE_S3_XATTRS));
        }
        free(name);
    }
}

/* The directory's permissions count as settings, because the master narrows a share to them. */
void buckets_keep_settings(struct run *run, const struct run_pair *dir)
{
    if (!run->is_restore || !entry_is_dir(dir->target) || !is_existing_bucket(run, dir)) {
        return;
    }
    Gfs__ArchiveAttrs *wanted = dir->source->attrs, *archived = entry_clone(wanted);
    const Gfs__ArchiveAttrs *now = dir->target->attrs;
    char *kept = NULL;
    keep_xattrs(dir, archived, &kept);
    keep_xattrs(dir, now, &kept);
    entry_free(archived);
    if (wanted->mode != now->mode || wanted->uid != now->uid || wanted->gid != now->gid) {
        wanted->mode = now->mode;
        wanted->uid = now->uid;
        wanted->gid = now->gid;
        add_name(&kept, "owner and mode");
    }
    if (wanted->retention != NULL && now->retention != NULL
            ? !entry_equal(wanted->retention, now->retention)
            : wanted->retention != now->retention) {
        add_name(&kept, "object lock and default retention");
    }
    entry_free(wanted->retention);
    wanted->retention = now->retention != NULL ? entry_clone(now->retention) : NULL;
    if (policies_keep_retention(dir)) {
        add_name(&kept, "retention policy");
    }
    if (kept != NULL) {
        (void)ctl_fail(run->ctl,
                       "warning: %s keeps its present settings, which differ from the backup's: "
                       "%s; to get the old ones, restore the bucket under a new name",
                       dir->to, kept);
    }
    free(kept);
}

static bool policy_uses_tags(struct gfs *fs, const char *path)
{
    char *dir = ctl_escape(path, false);
    bool uses_tags = false;
    for (char *slash; !uses_tags && (slash = strrchr(dir, '/')) != NULL && slash != dir;) {
        char *policy = NULL;
        size_t len_bytes = 0;
        *slash = '\0';
        enum gfs_err err =
            gfs_getxattr_at(fs, 0, dir, BUCKET_POLICY_XATTR, &policy, &len_bytes, NULL);
        uses_tags =
            err == GFS_OK
                ? object_policy_uses_tags((ProtobufCBinaryData){len_bytes, (uint8_t *)policy})
                : err != GFS_ERR_NO_ATTR;
        gfs_free(policy);
    }
    free(dir);
    return uses_tags;
}

/* A replacement without tags says nothing about those of the backup's object. */
static bool keep_tags(const struct run *run, const struct run_pair *file)
{
    const ProtobufCBinaryData now = entry_xattr(file->target, OBJECT_RECORD_XATTR);
    const ProtobufCBinaryData archived = entry_xattr(file->source, OBJECT_RECORD_XATTR);
    bool is_same_object = file->source->attrs->mtime_ms == file->target->attrs->mtime_ms;
    if (!object_has_tags(now) && !(is_same_object && object_has_tags(archived))) {
        return false;
    }
    ProtobufCBinaryData record = {0};
    entry_need_memory(object_copy_tags(archived, now, &record));
    bool keeps = entry_compare_bytes(record, archived) != 0 &&
                 policy_uses_tags(run->target.ctl->fs, file->to);
    if (keeps) {
        entry_set_xattr(file->source, OBJECT_RECORD_XATTR, record.data, record.len);
    }
    free(record.data);
    return keeps;
}

void buckets_keep_restrictions(const struct run *run, const struct run_pair *file)
{
    if (!run->is_restore || !entry_is_file(file->source) || !entry_is_file(file->target)) {
        return;
    }
    if (keep_tags(run, file)) {
        (void)ctl_fail(run->ctl,
                       "warning: %s keeps its present tags, on which the bucket's policy depends",
                       file->to);
    }
    const ProtobufCBinaryData now = entry_xattr(file->target, BUCKET_ACL_XATTR);
    const ProtobufCBinaryData archived = entry_xattr(file->source, BUCKET_ACL_XATTR);
    bool may_widen = archived.len > 0
                         ? !objects_text_is(archived.data, archived.len, OBJECT_PRIVATE_ACL)
                         : object_acl_hides(now);
    if (may_widen && entry_compare_bytes(now, archived) != 0) {
        entry_set_xattr(file->source, BUCKET_ACL_XATTR, OBJECT_PRIVATE_ACL,
                        strlen(OBJECT_PRIVATE_ACL));
        file->source->attrs->mode &= file->target->attrs->mode | ~(uint32_t)S_IRWXO;
        (void)
            ctl_fail(run->ctl,
                     "warning: %s gets a private ACL, because its ACL has changed since the backup",
                     file->to);
    }
}

void buckets_warn_of_sharing(const struct run *run, const struct run_pair *dir)
{
    size_t root_len = strlen("/buckets/");
    bool is_bucket = has_settings(dir->source) || (strncmp(dir->to, "/buckets/", root_len) == 0 &&
                                                   strchr(dir->to + root_len, '/') == NULL);
    struct gfs *fs = run->target.ctl->fs;
    /* Until an upgrade is finished, and without credentials, the mode still shares it. */
    if (run->is_restore && is_bucket && (dir->source->attrs->mode & (S_IRWXG | S_IRWXO)) != 0 &&
        entry_xattr(dir->source, SHARING_XATTR).len == 0 && gfs_credential_end_ms(fs) != 0 &&
        gateways_check_rule(fs, "") == GFS_OK) {
        (void)ctl_fail(run->ctl,
                       "warning: the backup does not record whom %s was shared with, so it is "
                       "private in S3; to share it by its mode %o and make a public ACL work "
                       "again, run gfsctl s3 share %s",
                       dir->to, dir->source->attrs->mode & ALLPERMS, dir->to);
    }
}
