/*
 * service: makes the daily backups of a master's machine. ctl has the credential of that machine's
 * administrator, whose path tells the state directory. The functions print their errors.
 */
#ifndef GFSCTL_BACKUP_SERVICE_H
#define GFSCTL_BACKUP_SERVICE_H

#include "client/gfsctl/core/core.h"

/* Returns only if it cannot start. `disk` gets the metadata backups. */
enum ctl_exit backup_service_run(struct ctl *ctl, const char *disk);
/* Makes an archive now, and then has the service repeat that. */
enum ctl_exit backup_service_schedule(const struct ctl *ctl, const char *dir);

#endif
