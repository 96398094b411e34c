/* links: symbolic links. The cluster follows none; commands that read one file do, as cp(1) does.
 */
#ifndef GFSCTL_LINKS_H
#define GFSCTL_LINKS_H

#include "out.h"

/* Both give heap memory, or NULL: the line was printed. */
/* What the link says. */
char *links_target(const struct ctl *ctl, const char *path);
/* The path of the file or directory that `path` leads to; that itself, if it is no link. */
char *links_follow(const struct ctl *ctl, const char *path);

/* " -> TARGET" behind the name of a link, and `target` of its object; nothing for anything else. */
void links_print(const struct ctl *ctl, const char *path, const struct gfs_attr *attr);
void links_add(const struct ctl *ctl, const char *path, const struct gfs_attr *attr, cJSON *object);

#endif
