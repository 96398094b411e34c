/* acl: reads a file's access ACL. The caller frees its data. */
#ifndef GFSCTL_ACL_H
#define GFSCTL_ACL_H

#include "client/gfsctl/core/core.h"
#include "modes.h"

/* Of `fd` if `path` is NULL. One that cannot be read counts as none. */
struct modes_acl acl_of_local(int fd, const char *path);
/* Of the open `file` if `path` is NULL. A missing file has none. */
enum gfs_err acl_of_cluster(struct gfs *fs, const char *path, struct gfs_file *file,
                            struct modes_acl *ret_acl) GFS_MUST_CHECK;

#endif
