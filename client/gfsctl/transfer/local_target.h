/* local_target: where get puts a file or tree on the local disk. */
#ifndef GFSCTL_LOCAL_TARGET_H
#define GFSCTL_LOCAL_TARGET_H

#include "client/gfsctl/core/core.h"

/* As mkdir -p. Prints its failure. */
enum ctl_exit local_target_make_dirs(const struct ctl *ctl, const char *path);
/* Decides whether the source goes into the directory `local` or takes that name. A `local` that
 * ends in a slash is created with its parents. Prints its failure. */
enum ctl_exit local_target_prepare(const struct ctl *ctl, const char *local, bool *ret_is_dir);

#endif
