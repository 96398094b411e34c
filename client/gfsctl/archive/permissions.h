/* permissions: a restore into a tree that is in use opens nothing that was closed since. */
#ifndef GFSCTL_ARCHIVE_PERMISSIONS_H
#define GFSCTL_ARCHIVE_PERMISSIONS_H

#include "run.h"

/* If the source's could admit more users, gives it the target's owner, mode and ACLs, and warns. */
void permissions_keep(struct run *run, const struct run_pair *pair);

#endif
