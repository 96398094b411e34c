/* policies: what a directory itself sets. */
#ifndef GFSCTL_ARCHIVE_POLICIES_H
#define GFSCTL_ARCHIVE_POLICIES_H

#include "run.h"

bool policies_retain(const Gfs__ArchiveEntry *dir);
/* Gives the source the target's retention policy. Returns whether they differed. */
bool policies_keep_retention(const struct run_pair *dir);
/* In a restore, likewise those of its policies that may keep files safer. Warns if they differed.
 */
void policies_keep_safety(const struct run *run, const struct run_pair *dir);
/* Gives the target the source's, even if its cluster cannot meet them now. Prints the failure. */
bool policies_copy(const struct ctl *ctl, const struct run_pair *dir, bool with_quotas);

#endif
