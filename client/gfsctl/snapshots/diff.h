/* diff: prints what differs between two moments of a directory. Layer 7. */
#ifndef GFSCTL_SNAPSHOTS_DIFF_H
#define GFSCTL_SNAPSHOTS_DIFF_H

#include "client/gfsctl/core/core.h"

/* tops: the attributes of `dir` at the two moments. */
enum ctl_exit diff_print(const struct ctl *ctl, const char *dir,
                         const struct gfs_inode_attr tops[2]);

#endif
