#include "side.h"

#include <stdlib.h>
#include <string.h>

static bool begins_with(const char *text, const char *prefix)
{
    return strncmp(text, prefix, strlen(prefix)) == 0;
}

bool side_copies_xattr(const char *name)
{
    static const char *const skipped[] = {"security.selinux", "security.SMACK64", "security.ima",
                                          "security.evm"};
    for (size_t i = 0; i < sizeof skipped / sizeof *skipped; i++) {
        if (begins_with(name, skipped[i])) {
            return false;
        }
    }
    return begins_with(name, "user.") || begins_with(name, "trusted.") ||
           begins_with(name, "security.") || begins_with(name, "system.posix_acl_");
}

const struct side *side_silence(const struct side *side, struct side *copy, struct ctl *ctl)
{
    *ctl = *side->ctl;
    ctl->is_silent = true;
    *copy = (struct side){side->ops, ctl, side->root};
    return copy;
}

enum side_result side_find_xattr(const struct side *side, const char *path, const char *name)
{
    struct side_bytes value = {0};
    enum side_result result = side->ops->get_xattr(side, path, name, &value);
    free(value.data);
    return result;
}

enum side_kind side_kind_of(uint32_t mode)
{
    switch (mode & S_IFMT) {
    case S_IFREG:
        return SIDE_FILE;
    case S_IFDIR:
        return SIDE_DIR;
    case S_IFLNK:
        return SIDE_LINK;
    default:
        return SIDE_OTHER;
    }
}

/* A set-id bit passes to the lost file's user or group only if that file had the bit too, and the
 * source is our own. Otherwise the source's owner would gain the rights of another. */
static bool inherits_id(uint32_t bit, uint32_t mode, uint32_t wanted_id, uint32_t lost_mode)
{
    return !(mode & bit) || (wanted_id == GFS_OWNER_KEEP && (lost_mode & bit));
}

void side_inherit_from_lost(struct side_entry *wanted, const struct side_entry *lost)
{
    if (inherits_id(S_ISUID, wanted->mode, wanted->uid, lost->mode)) {
        wanted->uid = lost->uid;
    }
    if (inherits_id(S_ISGID, wanted->mode, wanted->gid, lost->mode)) {
        wanted->gid = lost->gid;
    }
    wanted->goal = lost->goal;
    wanted->has_exact_goal = true;
    wanted->chunk_size_bytes = lost->chunk_size_bytes;
}
