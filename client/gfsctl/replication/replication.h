/*
 * replication: gfsctl replication. docs/internals/replication.md. Public header of
 * client/gfsctl/replication.
 *
 *   replication (the command) --> pairing, service --> worker --> archive
 */
#ifndef GFSCTL_REPLICATION_H
#define GFSCTL_REPLICATION_H

#include "client/gfsctl/core/core.h"
#include "replication.pb-c.h"

/* One line, and the same as JSON. */
void replication_print(const Gfs__PairInfo *pair);
cJSON *replication_json(Gfs__PairInfo *const *pairs, size_t count);

#endif
