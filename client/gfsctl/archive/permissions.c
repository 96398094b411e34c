#include "settings.h"

#include <string.h>
#include <sys/stat.h>

#define ACCESS_ACL  "system.posix_acl_access"
#define DEFAULT_ACL "system.posix_acl_default"

static bool acl_differs(const struct run_pair *pair, const char *name)
{
    return entry_compare_bytes(entry_xattr(pair->source, name), entry_xattr(pair->target, name)) !=
           0;
}

static bool may_widen(const struct run_pair *pair)
{
    const Gfs__ArchiveAttrs *wanted = pair->source->attrs, *now = pair->target->attrs;
    return wanted->uid != now->uid || (wanted->mode & ~now->mode & (S_IRWXG | S_IRWXO)) != 0 ||
           (wanted->gid != now->gid && (wanted->mode & S_IRWXG) != 0) ||
           acl_differs(pair, ACCESS_ACL);
}

/* A file of another owner is no longer the backup's file. An empty directory hides nothing, and
 * may have been made for this restore. */
static bool has_something_to_hide(struct run *run, const struct run_pair *pair)
{
    if (entry_is_file(pair->target)) {
        return pair->source->attrs->uid == pair->target->attrs->uid;
    }
    return tree_has_entries(&run->target, pair->to, pair->target);
}

static void keep_acl(const struct run_pair *pair, const char *name)
{
    const ProtobufCBinaryData now = entry_xattr(pair->target, name);
    entry_set_xattr(pair->source, name, now.len > 0 ? now.data : NULL, now.len);
}

static void keep_all(const struct run_pair *pair)
{
    Gfs__ArchiveAttrs *wanted = pair->source->attrs;
    const Gfs__ArchiveAttrs *now = pair->target->attrs;
    wanted->uid = now->uid;
    wanted->gid = now->gid;
    wanted->mode = now->mode;
    keep_acl(pair, ACCESS_ACL);
    keep_acl(pair, DEFAULT_ACL);
}

/* With --delete the tree becomes what it was, so everybody can read what they could read then. */
void permissions_keep(struct run *run, const struct run_pair *pair)
{
    bool is_same_type = entry_is_dir(pair->source)
                            ? entry_is_dir(pair->target)
                            : entry_is_file(pair->source) && entry_is_file(pair->target);
    if (!run_restores_in_place(run) || run->update != NULL || run->deletes || !is_same_type ||
        !may_widen(pair) || !has_something_to_hide(run, pair)) {
        return;
    }
    keep_all(pair);
    (void)ctl_fail(run->ctl,
                   "warning: %s keeps its present owner and permissions, because the backup's "
                   "could admit more users; --delete restores those too, but removes newer files",
                   pair->to);
}

bool permissions_is_acl(const char *xattr_name)
{
    return strcmp(xattr_name, ACCESS_ACL) == 0 || strcmp(xattr_name, DEFAULT_ACL) == 0;
}

/* False: its ACL is malformed. */
static bool read_permissions(const Gfs__ArchiveEntry *entry, struct sharing *ret_sharing)
{
    const ProtobufCBinaryData value = entry_xattr(entry, ACCESS_ACL);
    uint64_t changes[ACL_XATTR_CHANGES_MAX];
    uint32_t mode = entry->attrs->mode & ALLPERMS;
    struct acl acl = {0};
    size_t count = 0;
    if (value.len > 0 &&
        (acl_xattr_decode(value.data, value.len, mode, 0, changes, &count) != GFS_OK ||
         acl_change(&acl, &mode, changes, count, false) != GFS_OK)) {
        return false;
    }
    *ret_sharing = sharing_of(entry->attrs->uid, entry->attrs->gid, entry->attrs->mode, &acl);
    return true;
}

bool permissions_admit_more(const Gfs__ArchiveEntry *a, const Gfs__ArchiveEntry *b)
{
    struct sharing given, limit;
    if (!read_permissions(a, &given) || !read_permissions(b, &limit)) {
        return true;
    }
    limit.is_found = true; /* narrowing clears it if the other is wider */
    sharing_narrow(&limit, &given);
    return !limit.is_found;
}

/* If each side admits somebody whom the other does not, only the owner is left. */
void permissions_merge(const struct run_pair *pair)
{
    Gfs__ArchiveAttrs *wanted = pair->source->attrs;
    uint32_t common_bits = (wanted->mode & pair->target->attrs->mode) | S_IRWXG | S_IRWXO;
    wanted->uid = pair->target->attrs->uid;
    if (!permissions_admit_more(pair->target, pair->source)) {
        keep_all(pair);
    } else if (permissions_admit_more(pair->source, pair->target)) {
        keep_all(pair);
        wanted->mode &= ~(uint32_t)(S_IRWXG | S_IRWXO);
        entry_set_xattr(pair->source, ACCESS_ACL, NULL, 0);
    }
    wanted->mode &= common_bits | S_ISVTX;
    wanted->mode |= pair->target->attrs->mode & S_ISVTX;
}
