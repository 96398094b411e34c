/* history: an archive of the whole cluster in DIR/current, and its hard-linked daily copies. */
#ifndef GFSCTL_BACKUP_HISTORY_H
#define GFSCTL_BACKUP_HISTORY_H

#include "client/gfsctl/core/core.h"

/* Updates the archive as the options of ctl say, and copies it once a day. Without --keep it
 * deletes no copy, so a run by hand cannot shorten a scheduled history. Prints its errors. */
enum ctl_exit history_run(const struct ctl *ctl, const char *dir);
/* The number of daily copies. */
size_t history_count(const char *dir);

#endif
