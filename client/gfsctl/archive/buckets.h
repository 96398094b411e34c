/* buckets: a restore does not change the settings of a bucket that exists. */
#ifndef GFSCTL_ARCHIVE_BUCKETS_H
#define GFSCTL_ARCHIVE_BUCKETS_H

#include "run.h"

/* If the target is such a bucket, copies its settings to dir->source, and warns of differences. */
void buckets_keep_settings(struct run *run, const struct run_pair *dir);
/* Warns if it is a bucket that its mode may have shared, and that the restore leaves private. */
void buckets_warn_of_sharing(const struct run *run, const struct run_pair *dir);
/* Amends the source of a restore, so that it opens no object that was closed since. */
void buckets_keep_restrictions(const struct run *run, const struct run_pair *file);

#endif
