/* drill_inventory: every name, attribute and byte of a small cluster, as ordinary calls show them.
 */
#ifndef GFSCTL_DRILL_INVENTORY_H
#define GFSCTL_DRILL_INVENTORY_H

#include "client/gfsctl/core/core.h"

/* Writes a line for each name, with a SHA-256 for its bytes. */
enum gfs_err drill_inventory(struct gfs *fs, const char *path, FILE *out) GFS_MUST_CHECK;

#endif
