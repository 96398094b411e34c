/*
 * uptime: how long the cluster has had a serving master, summed over restarts and failovers. Part
 * of namespace.h. Floor 5, pure.
 *
 * Whatever is deleted after some time is measured by this clock, because the wall clock can be
 * wrong by any amount. The uptime never runs faster than real time. It stands still while no master
 * serves, and falls back to the last saved value at a restart; both only delay a deletion.
 */
#ifndef MASTER_UPTIME_H
#define MASTER_UPTIME_H

#include "namespace.h"

#define NS_CLOCK_SKEW_MS 60000 /* by which the wall times of an earlier leader may be ahead */

/* Always above 0. */
int64_t ns_uptime_ms(const struct namespace *ns);
/* REQUIRES: a serving master adds no more than the real time since its last call. */
void ns_uptime_set(struct namespace *ns, int64_t uptime_ms);
/* Records the uptime. NOT_FOUND: there is no trash, name history or retention that needs it.
 * NO_MEMORY. */
enum gfs_err ns_uptime_save(const struct namespace *ns, struct changes *changes) GFS_MUST_CHECK;

#endif
