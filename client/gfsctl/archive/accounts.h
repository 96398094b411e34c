/*
 * accounts: the names and ids of users and groups, their accounts, and the rate limits. They belong
 * to no directory, so they are copied only from / and restored only to /. The standby of another
 * directory gets just the names and the users' restrictions. Failures are printed.
 */
#ifndef GFSCTL_ARCHIVE_ACCOUNTS_H
#define GFSCTL_ARCHIVE_ACCOUNTS_H

#include "run.h"

#define ACCOUNTS_RESTRICTIONS_FORMAT 5U /* from which a standby takes restrictions alone */

/* Sets run->accounts, if the run copies any. */
bool accounts_load(struct run *run, bool with_teams);
/* Before a restore into another cluster. Without --force, refuses an owner of a file or key whose
 * id belongs to somebody else there. If the run copies no accounts, it reserves those ids. keys:
 * may be NULL. */
bool accounts_claim_owners(struct run *run, const Gfs__AccessKeysReply *keys);
/* Into the target's cluster, before its files and S3 keys. Sets run->conflicts. */
bool accounts_store(struct run *run);
/* After its S3 keys. removes: also lifts the other rate limits. */
bool accounts_store_limits(const struct run *run, bool removes);
/* Whether the target has received all that may restrict this user. */
bool accounts_cover(const struct run *run, const char *user);

/* Refuses clusters in which one id stands for two users or groups. */
bool accounts_check_ids(const struct run *run);
/* Refuses a target whose later restrictions the source's accounts would undo. */
bool accounts_check_demotion(struct run *run);

#endif
