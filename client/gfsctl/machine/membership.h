/* membership: how this machine's master gets into the group. Both functions print their errors. */
#ifndef GFSCTL_MEMBERSHIP_H
#define GFSCTL_MEMBERSHIP_H

#include "steps.h"

/* Before the master starts. One that has moved, or that comes back to a group without it, begins
 * again with an empty directory, and the old one is kept beside it. */
enum ctl_exit membership_prepare(struct machine *machine);
/* Once it runs. REQUIRES: ctl->fs. */
enum ctl_exit membership_enter(struct machine *machine);

#endif
