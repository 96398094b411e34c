#include "side.h"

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
