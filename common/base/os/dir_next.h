/* dir_next: a directory's entries, one by one; unlike readdir it tells its end from an error.
 * Floor 1. */
#ifndef COMMON_BASE_DIR_NEXT_H
#define COMMON_BASE_DIR_NEXT_H

#include <dirent.h>

#include "gfs_err.h"

/* *ret_name: the next entry's, valid until the next call; NULL after the last. IO: there may be
 * more that cannot be read; errno says why. */
enum gfs_err dir_next(DIR *dir, const char **ret_name) GFS_MUST_CHECK;

#endif
