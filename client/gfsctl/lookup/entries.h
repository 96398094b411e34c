/* entries: reads a directory of the cluster, one entry at a time. Prints nothing. */
#ifndef GFSCTL_ENTRIES_H
#define GFSCTL_ENTRIES_H

#include "client/gfsctl/core/core.h"

struct entries {
    const char *dir_path; /* borrowed */
    struct gfs_dir *dir;
    enum gfs_err err; /* the end of the directory is no error */

    /* The current entry, valid until the next call. */
    char *path;
    struct gfs_dirent entry;
    struct gfs_inode_attr inode;
};

/* A directory that cannot be opened has no entries, and entries_close returns the error. */
struct entries entries_open(struct gfs *fs, const char *path);
/* False: there are no more, or the listing failed. */
bool entries_next(struct entries *entries);
/* Returns the error that ended the listing, if any. */
enum gfs_err entries_close(struct entries *entries);

#endif
