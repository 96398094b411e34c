/* modes: the permissions of a copy that replaces another file. */
#ifndef GFSCTL_MODES_H
#define GFSCTL_MODES_H

#include <stdbool.h>
#include <stddef.h>
#include <stdint.h>

#include "client/gfsctl/core/core.h"

/* The file that a copy replaces. */
struct modes_old {
    bool exists; /* false: nothing limits the copy */
    uint32_t mode, gid;
    uint32_t goal; /* the copy gets at least this one; 0: any */
};

/* Group and others gain nothing if they could not read the old file. */
uint32_t modes_limit(uint32_t mode, const struct modes_old *old);
/* The same for a copy whose group is not the old file's: its members were others there. */
uint32_t modes_limit_other_group(uint32_t mode, const struct modes_old *old);

/* An access ACL in the format of Linux; len_bytes 0: none. */
struct modes_acl {
    char *data;
    size_t len_bytes;
};

/* Of `fd` if `path` is NULL. One that cannot be read counts as none. Free its data. */
struct modes_acl modes_read_local_acl(int fd, const char *path);
/* Likewise in the cluster, of the open `file` if `path` is NULL. A missing file has none. */
enum gfs_err modes_read_acl(struct gfs *fs, const char *path, struct gfs_file *file,
                            struct modes_acl *ret_acl) GFS_MUST_CHECK;

/* Limits the mode of a file that has the ACL `now`, so that nobody gains what `lost` withheld. */
uint32_t modes_limit_acl(uint32_t mode, struct modes_acl lost, struct modes_acl now);

#endif
