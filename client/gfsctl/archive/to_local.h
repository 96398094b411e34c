/*
 * to_local: a backup into a local directory. New contents are stored beside the old ones, and one
 * rename of the manifest switches from the previous backup to this one.
 */
#ifndef GFSCTL_ARCHIVE_TO_LOCAL_H
#define GFSCTL_ARCHIVE_TO_LOCAL_H

#include "run.h"

/* False: it did not reach its end, and has said why. */
bool to_local_run(struct run *run);

#endif
