/* roles: the actions of gfsctl replication that pair directories and switch their roles. */
#ifndef GFSCTL_REPLICATION_ROLES_H
#define GFSCTL_REPLICATION_ROLES_H

#include "client/gfsctl/core/core.h"
#include "replication.pb-c.h"

/* pair: that of the directory. Only the first two accept NULL. */
typedef enum ctl_exit roles_fn(const struct ctl *ctl, const char *dir, const Gfs__PairInfo *pair);
roles_fn roles_token, roles_start, roles_promote, roles_demote, roles_stop;

#endif
