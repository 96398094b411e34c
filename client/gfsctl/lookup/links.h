/* links: symbolic links. Commands that read one file follow them, as cp(1) does. */
#ifndef GFSCTL_LINKS_H
#define GFSCTL_LINKS_H

#include "client/gfsctl/core/core.h"

/* For the calls of gfs_inode.h, where they have to see paths as those of gfs.h do. */
extern const struct gfs_call links_not_followed;

/* The next three return heap memory, or NULL after printing the error. */
/* The link's target. */
char *links_target(const struct ctl *ctl, const char *path);
/* The path of the file or directory that `path` leads to; `path` itself if it is not a link. */
char *links_follow(const struct ctl *ctl, const char *path);
/* The same, but the last component may be missing. */
char *links_canonical(const struct ctl *ctl, const char *path);

/* Opens the file that the first operand leads to for reading, and runs `use` on it. */
enum ctl_exit links_read_operand(const struct ctl *ctl,
                                 enum ctl_exit (*use)(const struct ctl *ctl,
                                                      struct gfs_file *file));

/* A new link needs a free name. To replace `path`, make it under this name, which is on the heap.
 */
char *links_temporary_name(const char *path);
/* Renames the new link, or removes it and prints the error. */
enum ctl_exit links_replace(const struct ctl *ctl, const char *temporary, const char *path);

/* " -> TARGET" after a link's name, or `target` in its JSON object; nothing for non-links. */
void links_print(const struct ctl *ctl, const char *path, const struct gfs_attr *attr);
void links_add(const struct ctl *ctl, const char *path, const struct gfs_attr *attr, cJSON *object);

#endif
