/*
 * tenants: the load that clients report for users, access keys and buckets, their rate limits, and
 * the list of quotas. Public header of master/objects/tenants. Layer 6.
 */
#ifndef MASTER_SERVICE_TENANTS_H
#define MASTER_SERVICE_TENANTS_H

#include "tenant_metrics.h"
#include "tenant_table.h"

#endif
