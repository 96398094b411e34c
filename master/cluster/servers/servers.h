/*
 * servers: the registry of chunkservers, their duties, and their queues for garbage collection.
 * Public header of the core of master/cluster/servers. Layer 5, pure.
 */
#ifndef MASTER_CLUSTER_SERVERS_H
#define MASTER_CLUSTER_SERVERS_H

#include "clocks.h"
#include "collect.h"
#include "drain.h"
#include "duty.h"
#include "foreign.h"
#include "pressure.h"
#include "registry.h"
#include "registry_name.h"
#include "shortage_count.h"
#include "slow.h"

#endif
