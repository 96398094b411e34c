/* glob: patterns of names in the cluster, as a shell expands them for local files: * ? [...], and a
 * leading dot must be matched explicitly. A name that exists as it is written is never taken for a
 * pattern. */
#ifndef GFSCTL_GLOB_H
#define GFSCTL_GLOB_H

#include "client/gfsctl/core/core.h"

/* attr: the match's attributes. Returning CTL_FAILED stops the search without failing it. */
typedef enum ctl_exit glob_fn(void *arg, const char *path, const struct gfs_attr *attr);

bool glob_is_pattern(const char *text);
/* Calls fn for each path that matches, in byte order, as they are met: memory does not grow with
 * their number. NOT_FOUND: there is none. gfs_last_error tells of failures. */
enum gfs_err glob_find(const struct ctl *ctl, const char *pattern, glob_fn *fn, void *arg);
/* The same, but prints the failure. */
enum ctl_exit glob_each(const struct ctl *ctl, const char *pattern, glob_fn *fn, void *arg);

#endif
