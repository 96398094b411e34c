/*
 * status: what the master stores for `gfsctl status`: gateways, mounts and the last backups. Public
 * header of master/service/status. Layer 6.
 *
 * Nothing but the status depends
 * on these records, and one that cannot be parsed is ignored.
 */
#ifndef MASTER_SERVICE_STATUS_H
#define MASTER_SERVICE_STATUS_H

#include "master/service/op/op.h"
#include "status.pb-c.h"

/* Adds the frontends and the backups. REQUIRES: reply->now_s is set. */
void service_status_fill(struct op *op, bool hides_paths, Gfs__StatusReply *reply);

#endif
