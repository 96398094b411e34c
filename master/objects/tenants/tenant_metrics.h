/* tenant_metrics: tenant_metrics.tbl, for the busiest tenants of each kind. Layer 6. */
#ifndef MASTER_SERVICE_TENANT_METRICS_H
#define MASTER_SERVICE_TENANT_METRICS_H

#include "master/core/service/core.h"

void service_tenants_metrics(const struct service *service, FILE *out);

#endif
