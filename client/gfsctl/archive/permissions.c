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
    const Gfs__ArchiveAttrs *attrs = entry->attrs;
    return sharing_read(attrs->uid, attrs->gid, attrs->mode, value.data, value.len, ret_sharing);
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

/* who: an entry for a user or group. */
static bool may_enter(const struct sharing *dir, uint64_t who, bool *ret_is_named)
{
    unsigned rights = acl_kind(who) == ACL_USER && acl_id(who) == dir->uid ? ACL_RIGHTS : 0;
    *ret_is_named = rights != 0;
    for (size_t i = 0; i < dir->count; i++) {
        if (acl_kind(dir->entries[i]) == acl_kind(who) && acl_id(dir->entries[i]) == acl_id(who)) {
            rights |= acl_rights(dir->entries[i]);
            *ret_is_named = true;
        }
    }
    return ((*ret_is_named ? rights : dir->other) & S_IXOTH) != 0;
}

static bool admits_a_group(const struct sharing *dir)
{
    bool admits = false;
    for (size_t i = 0; i < dir->count; i++) {
        uint64_t entry = dir->entries[i];
        admits |=
            acl_kind(entry) != ACL_USER && acl_id(entry) != 0 && (acl_rights(entry) & S_IXOTH) != 0;
    }
    return admits;
}

/* Root's ids and the private group of the directory's owner stand for nobody else. */
static bool closes_alike(const struct sharing sides[2], uint64_t who, bool *inout_is_unsure)
{
    bool is_named = false;
    if (acl_id(who) == 0 || (acl_kind(who) != ACL_USER && acl_id(who) == sides[0].uid) ||
        !may_enter(&sides[0], who, &is_named) || may_enter(&sides[1], who, &is_named)) {
        return true;
    }
    *inout_is_unsure = true;
    return !is_named && admits_a_group(&sides[1]);
}

bool permissions_close_alike(const Gfs__ArchiveEntry *dir, const Gfs__ArchiveEntry *above,
                             bool *ret_is_unsure)
{
    struct sharing sides[2];
    *ret_is_unsure = false;
    bool is_alike = read_permissions(dir, &sides[0]) && read_permissions(above, &sides[1]) &&
                    (sides[0].other & ~sides[1].other & S_IXOTH) == 0 &&
                    closes_alike(sides, acl_entry(ACL_USER, sides[0].uid, 0), ret_is_unsure);
    for (size_t side = 0; is_alike && side < 2; side++) {
        for (size_t i = 0; is_alike && i < sides[side].count; i++) {
            is_alike = closes_alike(sides, sides[side].entries[i], ret_is_unsure);
        }
    }
    return is_alike;
}

void permissions_close(Gfs__ArchiveEntry *entry)
{
    entry->attrs->mode &= ~(uint32_t)(S_IRWXG | S_IRWXO);
    entry_set_xattr(entry, ACCESS_ACL, NULL, 0);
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
        permissions_close(pair->source);
    }
    wanted->mode &= common_bits | S_ISVTX;
    wanted->mode |= pair->target->attrs->mode & S_ISVTX;
}
