/*
 * to_cluster: a backup or restore into a cluster. Each file is replaced in one step, with its
 * attributes. The top directory is marked as incomplete until the end.
 */
#ifndef GFSCTL_ARCHIVE_TO_CLUSTER_H
#define GFSCTL_ARCHIVE_TO_CLUSTER_H

#include "run.h"

/* False: it did not reach its end, and has said why. */
bool to_cluster_run(struct run *run);

#endif
