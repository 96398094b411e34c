/*
 * lineage_module: whether the metadata is current, and the history that proves it. Public header of
 * master/cluster/lineage. Layer 6.
 */
#ifndef MASTER_CLUSTER_LINEAGE_MODULE_H
#define MASTER_CLUSTER_LINEAGE_MODULE_H

#include "lineage.h"
#include "lineage_state.h"
#include "master/core/service/core.h"
#include "service_lineage.h"

#endif
