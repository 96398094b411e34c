/*
 * servers: the master's view of chunkservers: registry, replica placement, chunk reports and
 * garbage collection. Door of master/servers. Floor 5, pure.
 */
#ifndef MASTER_SERVERS_H
#define MASTER_SERVERS_H

#include "collect.h"
#include "drain.h"
#include "duty.h"
#include "foreign.h"
#include "part_placement.h"
#include "placement.h"
#include "pressure.h"
#include "registry.h"
#include "registry_name.h"
#include "report.h"
#include "safety.h"
#include "shortage.h"
#include "slow.h"
#include "space.h"
#include "spread.h"

#endif
