/* whatif: the prediction behind `gfsctl ok-to-stop`. */
#ifndef CLIENT_WHATIF_H
#define CLIENT_WHATIF_H

#include "gfs.h"

/* gfs_whatif, and the number of chunks for which those servers must stay up. */
enum gfs_err whatif_ask_risk(struct gfs *fs, const char *const *down, size_t count,
                             struct gfs_whatif *ret_whatif, uint64_t *ret_at_risk) GFS_MUST_CHECK;

#endif
