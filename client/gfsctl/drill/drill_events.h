/* drill_events: what the cluster did by itself during a drill, out of its event log. */
#ifndef GFSCTL_DRILL_EVENTS_H
#define GFSCTL_DRILL_EVENTS_H

#include "drill_cluster.h"
#include "drill_report.h"

/* Returns a mark for the current end of the event log. */
uint64_t drill_events_mark(struct drill_cluster *cluster);
/* Whether an event of that name was logged for the chunk since the mark. */
bool drill_events_has(struct drill_cluster *cluster, uint64_t mark, const char *name,
                      uint64_t handle);
/* Reports in one line how often each event occurred since the mark. */
void drill_events_tell(struct drill_cluster *cluster, uint64_t mark, struct drill_report *report);

#endif
