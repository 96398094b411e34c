/*
 * files: commands about names and files: ls, stat, find, du, mkdir, rm, mv, append, tail, trash,
 * policy, snapshot. Door of client/gfsctl/files.
 */
#ifndef GFSCTL_FILES_ROOM_H
#define GFSCTL_FILES_ROOM_H

#include "client/gfsctl/core/core.h"

enum ctl_exit compare_run(struct ctl *ctl); /* scrub --compare */
/* For stat. The text ends the line. */
void retention_print(const struct gfs_inode_attr *attr);
void retention_add_json(cJSON *object, const struct gfs_inode_attr *attr);

#endif
