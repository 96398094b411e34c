/* errno_to: why a call on a file failed, so that who lacks something can wait for it. Floor 1. */
#ifndef COMMON_ERRNO_TO_H
#define COMMON_ERRNO_TO_H

#include "gfs_err.h"

/* NO_SPACE, NO_FILES, NO_MEMORY, IO; LOCAL for all else. */
enum gfs_err errno_to_err(int number);

#endif
