/* links: symbolic links. The cluster follows none; commands that read one file do, as cp(1) does.
 */
#ifndef GFSCTL_LINKS_H
#define GFSCTL_LINKS_H

#include "out.h"

/* The next two return heap memory, or NULL after printing the error. */
/* The link's target. */
char *links_target(const struct ctl *ctl, const char *path);
/* The path of the file or directory that `path` leads to; `path` itself if it is not a link. */
char *links_follow(const struct ctl *ctl, const char *path);

/* " -> TARGET" after a link's name, or `target` in its JSON object; nothing for non-links. */
void links_print(const struct ctl *ctl, const char *path, const struct gfs_attr *attr);
void links_add(const struct ctl *ctl, const char *path, const struct gfs_attr *attr, cJSON *object);

#endif
