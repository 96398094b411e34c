/* errno_to: maps errno of a file operation, so that callers can wait out a shortage. Floor 1. */
#ifndef COMMON_ERRNO_TO_H
#define COMMON_ERRNO_TO_H

#include "gfs_err.h"

/* NO_SPACE, NO_FILES, NO_MEMORY, IO; LOCAL for all else. */
enum gfs_err errno_to_err(int number);

#endif
