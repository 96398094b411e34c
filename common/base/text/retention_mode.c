#include "retention_mode.h"

#include <strings.h>

#include "gfs_inode.h"

const char *retention_mode_name(uint64_t mode)
{
    if (mode == GFS_RETENTION_GOVERNANCE) {
        return "governance";
    }
    return mode == GFS_RETENTION_COMPLIANCE ? "compliance" : "none";
}

bool retention_mode_parse(const char *text, uint64_t *ret_mode)
{
    for (uint64_t mode = GFS_RETENTION_GOVERNANCE; mode <= GFS_RETENTION_COMPLIANCE; mode++) {
        if (strcasecmp(text, retention_mode_name(mode)) == 0) {
            *ret_mode = mode;
            return true;
        }
    }
    return false;
}
