/* groups: the commands by task, in the order of gfsctl --help and the manual. */
#ifndef GFSCTL_GROUPS_H
#define GFSCTL_GROUPS_H

#include "client/gfsctl/core/core.h"

/* title: of the group that the command opens, or NULL if it continues one. */
typedef void groups_fn(const char *title, const struct ctl_command *command);

/* Calls fn once for every command. */
void groups_each(groups_fn *fn);

#endif
