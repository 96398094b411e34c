/* metadata: fetches a backup of the metadata from the leader. The functions print their errors. */
#ifndef GFSCTL_BACKUP_METADATA_H
#define GFSCTL_BACKUP_METADATA_H

#include "backup.h"

struct metadata_limits {
    uint64_t keep;
    uint64_t space_bytes; /* 0: a tenth of the file system */
};

/* to: a directory, or "-". */
enum ctl_exit metadata_save(const struct ctl *ctl, const char *to);
/* Adds one to the machine's daily backups, and deletes the oldest ones beyond the limits. The
 * newest stays until its successor is complete. recovery: the id of an unfinished one, or 0. */
enum ctl_exit metadata_save_daily(const struct ctl *ctl, const char *state, const char *disk,
                                  struct metadata_limits limits, uint64_t recovery);

#endif
