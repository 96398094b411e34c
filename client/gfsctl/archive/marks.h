/*
 * marks: each file of a standby says which file of the source it copies. Its size and time cannot
 * tell, because a replacement may have the same. The mark also shows that the file was not written
 * on the standby since. A standby's top directory has one once all of its files do, which
 * holds the moment that the standby shows. So has the top of a tree after --update.
 */
#ifndef GFSCTL_ARCHIVE_MARKS_H
#define GFSCTL_ARCHIVE_MARKS_H

#include "run.h"

#define MARKS_XATTR "trusted.gfs.backup-of"

/* Gives an entry of the source the mark that its copy gets. A restore leaves none. */
void marks_prepare(const struct run *run, Gfs__ArchiveEntry *source);
/* Gives the source's top the mark with this moment. */
void marks_set_moment(Gfs__ArchiveEntry *top, int64_t as_of_ms);
/* That of this directory, or of the nearest at or above the tree's top; 0: unknown. */
int64_t marks_moment_of(const Gfs__ArchiveEntry *dir);
int64_t marks_moment(const struct tree *tree);
/* The target is known to be the source's file, or a copy of it. REQUIRES: marks_prepare. */
bool marks_match(const struct run_pair *pair);
/* Refuses to replace or remove a target that holds data which was written on the standby. For a
 * directory, call it on the main thread. */
bool marks_check_target(struct run *run, const struct run_pair *pair);

#endif
