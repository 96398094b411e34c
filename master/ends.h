/* ends: the modes of gfs-master other than serving: backup, restore, rebuild. Floor 7. Each returns
 * false on failure, after reporting it. */
#ifndef MASTER_ENDS_H
#define MASTER_ENDS_H

#include <stdbool.h>

struct master_options;

bool ends_backup(const struct master_options *options);
bool ends_restore(const struct master_options *options);
bool ends_wants_rebuild(const struct master_options *options);
/* True: the data directory is there now, and the master starts in it. */
bool ends_rebuild(const struct master_options *options);
/* Does what DAEMON_RECOVER_NAME asks, if it is there. REQUIRES: the directory is locked. */
bool ends_recover(const struct master_options *options);

#endif
