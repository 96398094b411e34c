/*
 * admin: the calls that inspect and manage the cluster: servers, repair, backups, policies, the
 * trash, users. Public header of client/lib/admin. Layer 6.
 */
#ifndef CLIENT_ADMIN_H
#define CLIENT_ADMIN_H

#include "account_calls.h"
#include "client/lib/reply/reply_module.h"
#include "gateways.h"
#include "heartbeat.h"
#include "snapshots.h"
#include "status.h"
#include "watch.h"
#include "whatif.h"

struct gfs_backup;
/* Call before the first read. A master with a data key otherwise encrypts the backup. */
void backup_decline_encryption(struct gfs_backup *backup);

struct gfs_policy;
/* For a result of gfs_policy_get about a file: whether its goal was set on the file itself. */
bool policy_goal_is_set(const struct gfs_policy *policy);
/* Whether it has label=encrypted. */
bool policy_encrypts(const struct gfs_policy *policy);

#endif
