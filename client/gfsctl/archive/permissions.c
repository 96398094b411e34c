#include "settings.h"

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

/* With --delete the tree becomes what it was, so everybody can read what they could read then. */
void permissions_keep(struct run *run, const struct run_pair *pair)
{
    bool is_same_type = entry_is_dir(pair->source)
                            ? entry_is_dir(pair->target)
                            : entry_is_file(pair->source) && entry_is_file(pair->target);
    if (!run->is_restore || run->deletes || !ctl_has(run->ctl, CTL_OPTION_OVERWRITE) ||
        !is_same_type || !may_widen(pair) || !has_something_to_hide(run, pair)) {
        return;
    }
    Gfs__ArchiveAttrs *wanted = pair->source->attrs;
    const Gfs__ArchiveAttrs *now = pair->target->attrs;
    wanted->uid = now->uid;
    wanted->gid = now->gid;
    wanted->mode = now->mode;
    keep_acl(pair, ACCESS_ACL);
    keep_acl(pair, DEFAULT_ACL);
    (void)ctl_fail(run->ctl,
                   "warning: %s keeps its present owner and permissions, because the backup's "
                   "could admit more users; --delete restores those too, but removes newer files",
                   pair->to);
}
