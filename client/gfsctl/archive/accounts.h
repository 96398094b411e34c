/*
 * accounts: the names and ids of users and groups, and the rate limits. They belong to no
 * directory, so they are copied only from / and restored only to /. Failures are printed.
 */
#ifndef GFSCTL_ARCHIVE_ACCOUNTS_H
#define GFSCTL_ARCHIVE_ACCOUNTS_H

#include "run.h"

/* Sets run->accounts, if the source is a whole cluster or an archive of one. */
bool accounts_load(struct run *run, bool with_teams);
/* Into the target's cluster, after its S3 keys. removes: also lifts the other rate limits. */
bool accounts_store(const struct run *run, bool removes);

/* Refuses clusters in which one id stands for two users or groups. */
bool accounts_check_ids(const struct run *run);

#endif
