/* monitor: metrics, health checks, and the log and audit lines of requests. */
#ifndef S3_MONITOR_H
#define S3_MONITOR_H

#include <sys/socket.h>

#include "common/http/http.h"
#include "dispatch.h"

/* With the gateway as their argument. */
#define MONITOR_PAGE_COUNT 3U
extern const struct http_page monitor_pages[MONITOR_PAGE_COUNT];

/* Call about once a second: it asks the master, without waiting, for /readyz. */
void monitor_probe(struct gateway *gateway);
/* A request has ended. Any thread. `peer` is from accept(): a reset socket no longer has one. */
void monitor_record(const struct dispatch *dispatch, const struct sockaddr *peer);

#endif
