/*
 * replication: the directories that are paired with another cluster. Public header of
 * master/cluster/replication. Layer 6.
 */
#ifndef MASTER_REPLICATION_H
#define MASTER_REPLICATION_H

#include "master/core/service/core.h"
#include "replication.pb-c.h"

/* In the op's memory. Returns their number. */
size_t service_pairs_list(struct op *op, bool hides_paths, Gfs__PairInfo ***ret_pairs);
uint64_t service_pairs_longest_lag_s(const struct service *service);

#endif
