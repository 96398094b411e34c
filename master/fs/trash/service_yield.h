/* service_yield: makes the trash yield to the namespace's limits, and explains refusals. Layer 6.
 */
#ifndef MASTER_SERVICE_YIELD_H
#define MASTER_SERVICE_YIELD_H

#include "master/core/service/core.h"

/* Early evictions from the trash that are not in an event yet. */
struct service_evicted {
    uint64_t records, entries, files, bytes;
    uint64_t tell_ms; /* earliest time for the next event */
};
/* Adds what has left the trash since `before`. */
void service_evicted_count(struct service_evicted *sum, const struct namespace *ns,
                           const struct ns_counters *before);
/* Reports the sum as trash_given_back with cause=value, at most every ten seconds. */
void service_evicted_report(struct service *service, struct service_evicted *sum, const char *cause,
                            const char *value);

/* As ns_yield_link, into service_changes. */
enum gfs_err service_yield_link(struct service *service, const struct inode *file) GFS_MUST_CHECK;

#endif
