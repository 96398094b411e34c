#include "dir_next.h"

#include <errno.h>
#include <stddef.h>

enum gfs_err dir_next(DIR *dir, const char **ret_name)
{
    errno = 0;
    const struct dirent *entry = readdir(dir);
    if (entry == NULL && errno != 0)
        return GFS_ERR_IO;
    *ret_name = entry != NULL ? entry->d_name : NULL;
    return GFS_OK;
}
