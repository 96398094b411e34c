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
