#include "settings.h"

#include <stdlib.h>
#include <string.h>
#include <sys/stat.h>

#include "client/gfsctl/archive_tree/archive_tree.h"
#include "client/lib/admin/admin.h"
#include "common/objects/objects.h"

#define BUCKET_BLOCK_ALL                                                                   \
    "<PublicAccessBlockConfiguration><BlockPublicAcls>true</BlockPublicAcls>"              \
    "<IgnorePublicAcls>true</IgnorePublicAcls><BlockPublicPolicy>true</BlockPublicPolicy>" \
    "<RestrictPublicBuckets>true</RestrictPublicBuckets></PublicAccessBlockConfiguration>"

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
    return has_settings(dir->target) ||
           (has_settings(dir->source) && tree_has_entries(&run->target, dir->to, dir->target));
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
        bool is_acl = permissions_is_acl(name);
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
    if (!run->is_restore || run->update != NULL || !entry_is_dir(dir->target) ||
        !is_existing_bucket(run, dir)) {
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
        run->keeps_settings = true;
        (void)ctl_fail(run->ctl,
                       "warning: %s keeps its present settings, which differ from the backup's: "
                       "%s; to get the old ones, restore the bucket under a new name",
                       dir->to, kept);
    }
    free(kept);
}

static bool consider_key(void *ret_uses_tags, const struct gfs_s3_key *key)
{
    bool uses_tags =
        key->policy != NULL &&
        object_policy_uses_tags((ProtobufCBinaryData){strlen(key->policy), (uint8_t *)key->policy});
    *(bool *)ret_uses_tags = uses_tags;
    return !uses_tags;
}

/* The length of the path of the nearest directory above whose setting matches, or cannot be read;
 * 0: there is none. */
static size_t find_setting(struct gfs *fs, const char *path, const char *name,
                           bool (*matches)(ProtobufCBinaryData value))
{
    char *dir = ctl_escape(path, false);
    size_t found_len = 0;
    for (char *slash; found_len == 0 && (slash = strrchr(dir, '/')) != NULL && slash != dir;) {
        char *value = NULL;
        size_t len_bytes = 0;
        *slash = '\0';
        enum gfs_err err = gfs_getxattr_at(fs, 0, dir, name, &value, &len_bytes, NULL);
        if (err == GFS_OK ? matches((ProtobufCBinaryData){len_bytes, (uint8_t *)value})
                          : err != GFS_ERR_NO_ATTR && err != GFS_ERR_NOT_FOUND) {
            found_len = strlen(dir);
        }
        gfs_free(value);
    }
    free(dir);
    return found_len;
}

static bool policy_uses_tags(struct gfs *fs, const char *path)
{
    bool uses_tags = find_setting(fs, path, BUCKET_POLICY_XATTR, object_policy_uses_tags) > 0;
    enum gfs_err err = uses_tags ? GFS_OK : gfs_s3_keys(fs, NULL, NULL, consider_key, &uses_tags);
    return uses_tags || err != GFS_OK;
}

static bool blocks_acls(ProtobufCBinaryData block)
{
    return strcasestr((const char *)block.data, "BlockPublicAcls>true") != NULL;
}

/* A block that comes from the backup itself has let the backup's ACLs stand. */
static bool is_blocked(const struct run *run, const struct run_pair *file)
{
    char *acl = entry_text(entry_xattr(file->source, BUCKET_ACL_XATTR));
    bool is_public = strstr(acl, "AllUsers=") != NULL || strstr(acl, "AuthenticatedUsers=") != NULL;
    free(acl);
    size_t bucket_len =
        is_public ? find_setting(run->target.ctl->fs, file->to, BUCKET_BLOCK_XATTR, blocks_acls)
                  : 0;
    return bucket_len > 0 && (run->keeps_settings || bucket_len < strlen(run->target.path));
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
    memory_check(object_copy_tags(archived, now, &record));
    bool keeps = entry_compare_bytes(record, archived) != 0 &&
                 policy_uses_tags(run->target.ctl->fs, file->to);
    if (keeps) {
        entry_set_xattr(file->source, OBJECT_RECORD_XATTR, record.data, record.len);
    }
    free(record.data);
    return keeps;
}

/* An ACL of release 0.4.0 is bound to the bucket that the object was in, if its path shows that. */
static void bind_acl(const struct run *run, const struct run_pair *file)
{
    const struct tree *source = &run->source;
    const ProtobufCBinaryData acl = entry_xattr(file->source, BUCKET_ACL_XATTR);
    if (!object_acl_is_unbound(acl) || gateways_check_rule(run->target.ctl->fs, "") != GFS_OK) {
        return;
    }
    const char *below = paths_inside(file->to, run->target.path);
    char *path = source->head != NULL
                     ? ctl_format("%s/%s/%s", source->head->origin, source->inside, below)
                     : ctl_format("%s/%s", source->path, below);
    char *root = strstr(path, TREE_BUCKETS_DIR "/"), *rest = NULL;
    const char *bucket =
        root != NULL ? strtok_r(root + strlen(TREE_BUCKETS_DIR), "/", &rest) : NULL;
    if (bucket != NULL) {
        char *bound = object_acl_bind(acl, bucket);
        memory_check(bound != NULL);
        entry_set_xattr(file->source, BUCKET_ACL_XATTR, bound, bound != NULL ? strlen(bound) : 0);
        free(bound);
    }
    free(path);
}

void buckets_keep_restrictions(const struct run *run, const struct run_pair *file)
{
    bind_acl(run, file);
    if (run->update != NULL) {
        return;
    }
    if (run->is_restore && file->target == NULL && is_blocked(run, file)) {
        entry_set_xattr(file->source, BUCKET_ACL_XATTR, OBJECT_PRIVATE_ACL,
                        strlen(OBJECT_PRIVATE_ACL));
        file->source->attrs->mode &= ~(uint32_t)S_IRWXO;
        (void)ctl_fail(run->ctl,
                       "warning: %s gets a private ACL, because its bucket blocks public ones",
                       file->to);
    }
    if (!run->is_restore || !entry_is_file(file->source) || !entry_is_file(file->target)) {
        return;
    }
    if (keep_tags(run, file)) {
        (void)ctl_fail(run->ctl, "warning: %s keeps its present tags, on which a policy depends",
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

static void keep_versioning(const struct run *run, const struct run_pair *dir)
{
    if (dir->target == NULL) {
        return;
    }
    const ProtobufCBinaryData status = entry_xattr(dir->target, BUCKET_VERSIONING_XATTR);
    bool has_object_lock = dir->target->attrs->retention != NULL;
    const ProtobufCBinaryData enabled = {strlen("Enabled"), (uint8_t *)"Enabled"};
    bool would_lose = entry_xattr(dir->source, BUCKET_VERSIONING_XATTR).len == 0 ||
                      (!run->updates_standby && entry_compare_bytes(status, enabled) == 0);
    if (status.len > 0 && (has_object_lock || (would_lose && !run->deletes))) {
        entry_set_xattr(dir->source, BUCKET_VERSIONING_XATTR, status.data, status.len);
    }
}

bool buckets_set_dir_attrs(const struct run *run, const struct run_pair *dir, uint64_t inode)
{
    const struct ctl *ctl = run->target.ctl;
    keep_versioning(run, dir);
    return data_check(ctl, archive_call_set(ctl->fs, dir->to, inode, dir->source->attrs));
}

/* ---- settings that two sides have changed ---- */

/* Each of these takes two different values, where an empty one stands for none. It returns the
 * stricter one on the heap, and `a` if that will do. */
typedef ProtobufCBinaryData stricter_fn(ProtobufCBinaryData a, ProtobufCBinaryData b);

static ProtobufCBinaryData copy_of(ProtobufCBinaryData value)
{
    return entry_bytes(value.data, value.len);
}

static ProtobufCBinaryData copy_text(const char *text)
{
    return entry_bytes(text, strlen(text));
}

static bool has_word(ProtobufCBinaryData value, const char *word)
{
    return value.len > 0 && memmem(value.data, value.len, word, strlen(word)) != NULL;
}

static ProtobufCBinaryData private_acl(ProtobufCBinaryData a, ProtobufCBinaryData b)
{
    return copy_text(OBJECT_PRIVATE_ACL);
}

/* A list of both policies loses neither text. It is no valid policy, so it admits only the owner.
 */
static ProtobufCBinaryData stricter_policy(ProtobufCBinaryData a, ProtobufCBinaryData b)
{
    if ((a.len > 0 && a.data[0] == '[') || (!has_word(a, "Allow") && !has_word(b, "Deny"))) {
        return copy_of(a);
    }
    if (!has_word(b, "Allow") && !has_word(a, "Deny")) {
        return copy_of(b);
    }
    char *first = entry_text(a), *second = entry_text(b);
    char *both = ctl_format("[%s%s%s]", first, a.len > 0 && b.len > 0 ? "," : "", second);
    free(first);
    free(second);
    return (ProtobufCBinaryData){strlen(both) + 1, (uint8_t *)both};
}

static ProtobufCBinaryData stricter_block(ProtobufCBinaryData a, ProtobufCBinaryData b)
{
    if (a.len == 0 || b.len == 0) {
        return copy_of(a.len > 0 ? a : b);
    }
    return copy_text(BUCKET_BLOCK_ALL);
}

static ProtobufCBinaryData stricter_ownership(ProtobufCBinaryData a, ProtobufCBinaryData b)
{
    return copy_of(has_word(b, "Enforced") ? b : a);
}

static ProtobufCBinaryData stricter_sharing(ProtobufCBinaryData a, ProtobufCBinaryData b)
{
    struct sharing sharing, limit;
    char text[SHARING_TEXT_BYTES];
    if (!sharing_parse(a.data, a.len, &sharing)) {
        return copy_of(a);
    }
    if (!sharing_parse(b.data, b.len, &limit)) {
        limit = (struct sharing){0};
    }
    bool is_found = sharing.is_found;
    sharing_narrow(&sharing, &limit);
    sharing.is_found = is_found;
    return entry_bytes(text, sharing_format(&sharing, text));
}

static ProtobufCBinaryData stricter_versioning(ProtobufCBinaryData a, ProtobufCBinaryData b)
{
    return copy_of(a.len == 0 || has_word(b, "Enabled") ? b : a);
}

/* A rule that one side has removed must not expire that side's objects. */
static ProtobufCBinaryData no_rules(ProtobufCBinaryData a, ProtobufCBinaryData b)
{
    return copy_text("");
}

static const struct {
    const char *name;
    stricter_fn *stricter;
    bool gives_access;
} merged_settings[] = {
    {BUCKET_ACL_XATTR, private_acl, true},
    {BUCKET_POLICY_XATTR, stricter_policy, true},
    {BUCKET_BLOCK_XATTR, stricter_block, true},
    {BUCKET_OWNERSHIP_XATTR, stricter_ownership, true},
    {SHARING_XATTR, stricter_sharing, true},
    {BUCKET_VERSIONING_XATTR, stricter_versioning, false},
    {BUCKET_LIFECYCLE_XATTR, no_rules, false},
};

static ProtobufCBinaryData stricter_setting(size_t index, const Gfs__ArchiveEntry *a,
                                            const Gfs__ArchiveEntry *b)
{
    const char *name = merged_settings[index].name;
    const ProtobufCBinaryData first = entry_xattr(a, name), second = entry_xattr(b, name);
    /* Unlike an object, a bucket without an ACL is private. */
    bool is_private = first.len == 0 && entry_is_dir(a) && strcmp(name, BUCKET_ACL_XATTR) == 0;
    return is_private || entry_compare_bytes(first, second) == 0
               ? copy_of(first)
               : merged_settings[index].stricter(first, second);
}

bool buckets_admit_more(const Gfs__ArchiveEntry *a, const Gfs__ArchiveEntry *b)
{
    bool admits_more = false;
    for (size_t i = 0; i < sizeof merged_settings / sizeof *merged_settings; i++) {
        const ProtobufCBinaryData value = stricter_setting(i, a, b);
        admits_more |= merged_settings[i].gives_access &&
                       entry_compare_bytes(value, entry_xattr(a, merged_settings[i].name)) != 0;
        free(value.data);
    }
    return admits_more;
}

void buckets_merge(const struct run_pair *pair, Gfs__ArchiveEntry *merged)
{
    for (size_t i = 0; i < sizeof merged_settings / sizeof *merged_settings; i++) {
        const ProtobufCBinaryData value = stricter_setting(i, pair->target, pair->source);
        entry_set_xattr(merged, merged_settings[i].name, value.len > 0 ? value.data : NULL,
                        value.len);
        free(value.data);
    }
}
