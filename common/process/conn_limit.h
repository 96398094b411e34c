/* conn_limit: how many connections the process serves, for a warning and metrics. Layer 4. */
#ifndef COMMON_CONN_LIMIT_H
#define COMMON_CONN_LIMIT_H

#include <stdint.h>

/* rpc_events.on_connections; any thread. Warns at 80 % of `max`, and again only after the count was
 * below 70 %. */
void conn_limit_note(void *arg, uint64_t count, uint64_t max);
/* As last noted; both are 0 before the first connection. */
uint64_t conn_limit_count(void);
uint64_t conn_limit_max(void);

#endif
