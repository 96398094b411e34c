/* profile: what the user's configuration file says of a cluster: $XDG_CONFIG_HOME/gfs.conf, else
 * ~/.config/gfs.conf. Lines before the first `[NAME]` hold for all, the others for --cluster NAME.
 */
#ifndef GFSCTL_PROFILE_H
#define GFSCTL_PROFILE_H

#include <stdint.h>

#include "ctl.h"

struct profile {
    const char *master, *credential, *rack, *near; /* "": not set */
    uint64_t timeout_s;
};

/* cluster NULL: none was named. Without a file all fields are empty, which is an error if a cluster
 * was named. On failure, which is CTL_USAGE, the line was printed. */
enum ctl_exit profile_load(const char *cluster, struct profile *ret_profile);
void profile_release(struct profile *profile);

/* Calls fn for each cluster that the file names. */
void profile_names(void (*fn)(void *arg, const char *name), void *arg);

#endif
