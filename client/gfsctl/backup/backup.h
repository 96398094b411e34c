/*
 * backup: gfsctl backup, and the service that makes a machine's daily backups. Public header of
 * client/gfsctl/backup.
 *
 *   command --> service --> metadata --> series
 *          \----------\---> history ---/
 */
#ifndef GFSCTL_BACKUP_H
#define GFSCTL_BACKUP_H

#include "client/gfsctl/core/core.h"

/* On the first disk, or in the state directory. */
#define BACKUP_DAILY_DIR "metadata-backups"
/* In the state directory. */
#define BACKUP_ARCHIVE_CONFIG "archive.conf"

/* The path of the newest daily backup of a disk or state directory, on the heap. NULL: none. */
char *backup_newest_daily(const char *dir);

#endif
