/*
 * format_module: the metadata's format. Public header of
 * master/cluster/format. Layer 6.
 */
#ifndef MASTER_CLUSTER_FORMAT_MODULE_H
#define MASTER_CLUSTER_FORMAT_MODULE_H

#include "master/core/service/core.h"
#include "service_format.h"

#endif
