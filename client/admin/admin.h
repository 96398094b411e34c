/*
 * admin: the calls that inspect and manage the cluster: servers, repair, backups, policies, the
 * trash, users. Public header of client/admin. Layer 6.
 */
#ifndef CLIENT_ADMIN_H
#define CLIENT_ADMIN_H

#include "blocked.h"
#include "gateways.h"
#include "heartbeat.h"
#include "newer_call.h"
#include "servers.h"
#include "status.h"
#include "whatif.h"

struct gfs_backup;
/* Call before the first read. A master with a data key otherwise encrypts the backup. */
void backup_decline_encryption(struct gfs_backup *backup);

#endif
