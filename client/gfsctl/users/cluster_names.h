/* cluster_names: the names of users and groups that masters with a CA keep. */
#ifndef GFSCTL_CLUSTER_NAMES_H
#define GFSCTL_CLUSTER_NAMES_H

#include "client/gfsctl/core/core.h"
#include "roster.h"

/* CTL_OK, or the line for a failed call of client/lib/ca. */
enum ctl_exit ca_report(const struct ctl *ctl, enum gfs_err err);

enum gfs_err cluster_names_read(struct gfs *fs, struct roster *ret_roster,
                                uint64_t *ret_version) GFS_MUST_CHECK;
/* Stores what `edit` adds or changes. It starts over if somebody else changed the names meanwhile,
 * so that two users never get the same free id. */
enum ctl_exit cluster_names_edit(const struct ctl *ctl,
                                 enum ctl_exit (*edit)(void *arg, struct roster *roster),
                                 void *arg);

/* Adds an entry for each S3 key, so a name or uid may occur twice. Only administrators may. */
enum gfs_err cluster_names_of_keys(struct gfs *fs, struct roster *inout_keys) GFS_MUST_CHECK;
/* An entry that has the user's name or uid, but not both; NULL: there is none. */
const struct roster_entry *cluster_names_conflict(const struct roster *roster, const char *name,
                                                  uint32_t uid);
/* Stores the users who have only S3 keys, so that their ids stay taken when the keys are gone. */
void cluster_names_keep_key_users(const struct ctl *ctl);

#endif
