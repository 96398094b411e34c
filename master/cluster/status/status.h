/*
 * status: what the master stores for `gfsctl status`: gateways, mounts and the last backups. Public
 * header of master/cluster/status. Layer 6.
 *
 * Nothing but the status depends
 * on these records, and one that cannot be parsed is ignored.
 */
#ifndef MASTER_SERVICE_STATUS_H
#define MASTER_SERVICE_STATUS_H

#include "frontends.h"
#include "master/core/service/core.h"
#include "status.pb-c.h"

/* Adds the frontends and the backups. REQUIRES: reply->now_s is set. */
void service_status_fill(struct op *op, bool hides_paths, Gfs__StatusReply *reply);
/* One that is up, and is not known to run this release. NULL: there is none. */
const Gfs__Frontend *service_status_older_gateway(const struct service *service);

/* ---- service_limits.c ---- */
/* Of a limit that applies to each directory, credential or session: the fullest one. */
void service_limits_measure(const struct service *service, struct limit_use ret_uses[LIMIT_COUNT]);
bool service_limit_is_near(const struct service *service, enum limit limit, struct limit_use use);

/* ---- service_health.c, service_metrics.c ---- */
struct health_input;
/* Calls `use` with all of the input but the masters. Out of memory, it does not. */
void service_with_health(struct service *service,
                         void (*use)(void *arg, const struct health_input *input), void *arg);
/* What service_metrics.tbl lists, as text for monitoring. The loop's thread. */
void service_metrics(struct service *service, FILE *out);

#endif
