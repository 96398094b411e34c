/* lost_machine: takes a machine that is gone out of the cluster, for token create --replace. */
#ifndef GFSCTL_LOST_MACHINE_H
#define GFSCTL_LOST_MACHINE_H

#include "client/gfsctl/core/core.h"
#include "common/auth/auth.h"

/* Prints each step, or why it refuses. It may be repeated after any step. ret_role: what the
 * replacement's token needs. ret_name: that in the machine's credentials. */
enum ctl_exit lost_machine_remove(const struct ctl *ctl, const char *name, enum auth_role *ret_role,
                                  char ret_name[AUTH_NAME_BYTES]);

#endif
