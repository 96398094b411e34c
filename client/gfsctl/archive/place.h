/* place: brings one name in a cluster up to date, other than a directory. Any thread. Failures are
 * printed. */
#ifndef GFSCTL_ARCHIVE_PLACE_H
#define GFSCTL_ARCHIVE_PLACE_H

#include "staging.h"

struct place {
    struct run *run;
    const struct staging *staging;
    const struct run_pair *pair;
    uint64_t dir;         /* the inode of the target's directory */
    bool is_shared;       /* the target's inode stands for another file of the source */
    bool writes_in_place; /* it is tried first, so that readers of the target go on */
};

/* Makes it another name of this inode. */
enum tally_outcome place_link(const struct place *place, uint64_t inode);
/* Gives the inode the source's attributes. Only a standby loses a legal hold. Prints nothing. */
enum gfs_err place_set_attrs(const struct place *place, uint64_t inode) GFS_MUST_CHECK;
/* Into the trash, with all below it. Prints nothing. */
enum gfs_err place_remove(const struct place *place) GFS_MUST_CHECK;
/* data_check for a call that was to replace the target. */
bool place_check(const struct place *place, enum gfs_err err);

struct place_job {
    struct place place;
    atomic_uint_least64_t *copy; /* NULL: it has one name */
    Gfs__ArchiveEntry *fetched;  /* owned; may be NULL */
};

/* For tally_begin, with the run as `arg`. */
void place_run_job(void *arg, unsigned worker, void *take_job);

#endif
