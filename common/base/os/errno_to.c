#include "errno_to.h"

#include <errno.h>

enum gfs_err errno_to_err(int number)
{
    switch (number) {
    case ENOSPC:
    case EDQUOT:
        return GFS_ERR_NO_SPACE;
    case EMFILE:
    case ENFILE:
        return GFS_ERR_NO_FILES;
    case ENOMEM:
        return GFS_ERR_NO_MEMORY;
    case EIO:
        return GFS_ERR_IO;
    default:
        return GFS_ERR_LOCAL;
    }
}
