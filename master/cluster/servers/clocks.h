/* clocks: the wall time on which the chunkservers' machines agree. Layer 5, pure. */
#ifndef MASTER_CLOCKS_H
#define MASTER_CLOCKS_H

#include "registry.h"

/* How far this master's wall clock is ahead of the latest time that most machines have reached.
 * 0: by at most a minute, or no machine reports its time. own_offset_ms is as in registry_load.
 * With `awaits_servers`, one that has not reported yet has reached no time. */
int64_t clocks_lead_ms(const struct registry *registry, int64_t own_offset_ms, bool awaits_servers);
/* That time as such an offset. 0: fewer than two machines report, so none outvotes this master. */
int64_t clocks_agreed_offset_ms(const struct registry *registry);

#endif
