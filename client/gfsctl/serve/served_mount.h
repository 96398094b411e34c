/*
 * served_mount: the mount of `gfsctl serve --mount DIR`. gfs-mount runs as a child. A second child
 * outlives gfsctl, however that ends, and removes the mount if it is still there.
 */
#ifndef GFSCTL_SERVED_MOUNT_H
#define GFSCTL_SERVED_MOUNT_H

#include <limits.h>

#include "child.h"
#include "client/gfsctl/core/core.h"
#include "layout.h"

/* A zeroed struct is not mounted. */
struct served_mount {
    char point[PATH_MAX]; /* absolute */
    bool may_exist;       /* set by the caller: a mount that is there already is its own */
    struct child daemon;
    struct child_guard guard;
};

/* Creates and checks the mount point of --mount. Prints the error. */
enum ctl_exit served_mount_prepare(struct served_mount *mount, const struct ctl *ctl,
                                   const struct layout *layout, const char *point);
/* Returns once it is mounted. masters, credential: as for libgfs. Prints the error; stop it in any
 * case. REQUIRES: the process has one thread. */
enum ctl_exit served_mount_start(struct served_mount *mount, const struct ctl *ctl,
                                 const char *masters, const char *credential);
void served_mount_stop(struct served_mount *mount, const struct ctl *ctl);

#endif
