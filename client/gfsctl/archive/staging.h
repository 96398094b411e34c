/*
 * staging: a private directory in the root of the target's cluster. A file gets its data and
 * attributes there, and is then renamed into place. Partial files stay for the next run, and a lock
 * keeps a second run out. Failures are printed.
 */
#ifndef GFSCTL_ARCHIVE_STAGING_H
#define GFSCTL_ARCHIVE_STAGING_H

#include "run.h"

struct staging {
    struct run *run;
    char *path;
    struct gfs_file *lock;
};

/* For this target; on the heap. */
char *staging_path(const char *target);
/* Call staging_close after a failure too. */
bool staging_open(struct staging *staging, struct run *run);
/* Any thread. Makes a copy of the source, without its retention. Returns its path, on the heap, or
 * NULL. */
char *staging_make(const struct staging *staging, const struct run_pair *pair, uint64_t *ret_inode);
bool staging_remove(const struct staging *staging);
void staging_close(struct staging *staging);

/* Makes a directory that only administrators can enter, or closes one that exists. */
bool staging_make_private_dir(const struct ctl *ctl, const char *path);
/* Whether the target's chunks are of use for a copy of the source. */
bool staging_can_reuse(const struct run_pair *pair);

#endif
