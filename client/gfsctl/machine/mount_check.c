#include "mount_check.h"

#include <stdlib.h>

static bool shares_file_system(const char *one, const char *other)
{
    struct stat first, second;
    return stat(one, &first) == 0 && stat(other, &second) == 0 && first.st_dev == second.st_dev;
}

static bool is_mount_point(const char *dir)
{
    char *parent = ctl_join(dir, "..");
    struct stat st;
    bool is_mounted = stat(parent, &st) == 0 && !shares_file_system(dir, parent);
    free(parent);
    return is_mounted;
}

const char *mount_check_doubt(const struct settings *settings, const char *dir)
{
    if (shares_file_system(dir, "/")) {
        return "is on the root file system";
    }
    for (int i = SETTING_DISK; i < SETTING_COUNT; i++) {
        if (settings->values[i] != NULL && is_mount_point(settings->values[i])) {
            return is_mount_point(dir) ? NULL
                                       : "is no mount point, unlike another DIR of this machine";
        }
    }
    return NULL;
}
