/* retention_mode: the names of enum gfs_retention_mode. Part of base.h. Layer 1. */
#ifndef BASE_RETENTION_MODE_H
#define BASE_RETENTION_MODE_H

#include <stdbool.h>
#include <stdint.h>

/* "governance", "compliance", or else "none". */
const char *retention_mode_name(uint64_t mode);
/* False: it is neither of the first two, in any case of letters. */
bool retention_mode_parse(const char *text, uint64_t *ret_mode);

#endif
