/*
 * explain: requests about the cluster's health: fsck, why, whatif, top. Door of
 * master/cluster/explain. Floor 6.
 */
#ifndef MASTER_SERVICE_EXPLAIN_ROOM_H
#define MASTER_SERVICE_EXPLAIN_ROOM_H

#include "master/core/service/core.h"

/* ---- service_top.c ---- */

/* ---- service_recount.c ---- */

#endif
