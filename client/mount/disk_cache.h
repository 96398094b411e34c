/* disk_cache: sets up client/mount/cache for a mount. Layer 7. */
#ifndef MOUNT_DISK_CACHE_H
#define MOUNT_DISK_CACHE_H

#include "mount.h"

/* Does nothing without -o cache_dir. The first daemon refuses a directory that is a mistake, but
 * not one whose disk fails. Logs its failure. REQUIRES: connected, and not serving yet. */
bool disk_cache_start(struct mount *mount);

#endif
