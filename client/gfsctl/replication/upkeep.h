/* upkeep: the actions of gfsctl replication that check a pair or reconnect it. */
#ifndef GFSCTL_REPLICATION_UPKEEP_H
#define GFSCTL_REPLICATION_UPKEEP_H

#include "roles.h"

roles_fn upkeep_verify, upkeep_redirect;

#endif
